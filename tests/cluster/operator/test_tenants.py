"""Nothing that a tenant writes in its namespace reaches another namespace's etcd or objects."""

import copy

import pytest
import yaml

from tests.cluster.objects import (
    ROOT,
    ask,
    condition,
    connect,
    create,
    defragmentations,
    path_of,
    phase_of,
    status_of,
    waits_for,
)
from tests.cluster.operators import CONTROL_PLANE, bind, grant_in, until
from tests.cluster.other_operator import OtherOperator
from tests.cluster.secrets import put_secret
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.tls import ClusterTls

pytestmark = [pytest.mark.cluster, pytest.mark.etcd]

REFUSED = "NamespaceNotAllowed"
COMPRESSION = "StorageCompressionConfiguration"
RULE = {
    "freeSpaceAbove": "1",
    "quotaUsageAbove": "1%",
    "fragmentationAbove": "1%",
    "minReclaim": "1",
}


def reference(name):
    return {"clusterRef": {"kind": "EtcdConnection", "name": name}}


def every_field(name, endpoints):
    """Yield kind, name and spec of objects that ask for as much as they can of the etcd at these endpoints."""
    connection = {
        "endpoints": endpoints,
        "metricsPort": int(endpoints[0].rpartition(":")[2]),
        "volumeSize": "1Ti",
        "memorySize": "1Ti",
        "snapshotCount": 1,
        "quotaBackendBytes": "1Mi",
        "maxTurn": "30m",
        "controlPlane": {"renewDeadline": "10m", "enforce": False},
        "compaction": {"interval": "10s"},
        "quotaProtection": {
            "earlyCompaction": True,
            "rescue": True,
            "minHistory": "10s",
            "minHistoryWhenCritical": "10s",
        },
    }
    yield "EtcdConnection", name, connection
    elsewhere = {"endpoints": endpoints, "kubernetesStorage": {"prefix": "/elsewhere"}}
    yield "EtcdConnection", f"{name}-prefix", elsewhere
    login = {
        "credentialsSecretRef": {"name": "any", "passwordKey": "root"},
        "allowPlaintextPassword": True,
    }
    yield "EtcdConnection", f"{name}-login", {"endpoints": endpoints, "auth": login}
    tls = {
        "caSecretRef": {"name": "any", "key": "ca.crt"},
        "clientCertSecretRef": {
            "name": "any",
            "certificateKey": "cert.pem",
            "privateKeyKey": "key.pem",
        },
        "serverName": "localhost",
    }
    bare = [url.removeprefix("http://") for url in endpoints]
    yield "EtcdConnection", f"{name}-tls", {"endpoints": bare, "tls": tls}
    run = {"ttlSecondsAfterFinished": 3600, "leaderTransfer": "Never", "dryRun": False}
    for rule, suffix in (({"all": True}, ""), (RULE, "-prefix")):
        spec = {**reference(name + suffix), **run, "rule": rule}
        yield "EtcdDefrag", name + suffix, {**spec, "maxTurn": "30m"}
        policy = {
            "schedule": {"cron": "* * * * *", "timezone": "UTC", "jitterSeconds": 0},
            "when": {
                "noSpace": True,
                "quotaUsageAbove": "1%",
                "fragmentationAbove": "1%",
                "minIntervalSeconds": 300,
            },
            "suspend": False,
            "concurrencyPolicy": "Allow",
            "startingDeadlineSeconds": 60,
            "historyLimit": 1,
        }
        yield "EtcdDefragPolicy", name + suffix, {**spec, **policy}
    entry = {"resources": ["configmaps"], "algorithm": "Deflate", "minSize": 64, "rewrite": "Eager"}
    compression = {
        **reference(name),
        "stage": "beta",
        "resources": [entry],
        "gateway": {"compress": ["configmaps"]},
        "migration": {"enabled": True},
        "audit": {"interval": "1h", "bytesPerSecond": "1Mi"},
    }
    yield COMPRESSION, name, compression


def fields(spec, above=""):
    """The paths of the leaves of a spec."""
    if isinstance(spec, list):
        return {path for each in spec for path in fields(each, above)}
    if not isinstance(spec, dict):
        return {above}
    return {path for key, value in spec.items() for path in fields(value, f"{above}.{key}")}


def example(schema):
    """A value with every field of a schema."""
    properties = schema.get("items", schema).get("properties")
    return properties and {name: example(each) for name, each in properties.items()}


def test_the_tenant_below_uses_every_field_of_every_kind():
    used, defined = set(), set()
    for kind, _, spec in every_field("x", ["http://127.0.0.1:1"]):
        used |= fields(spec, kind)
    for file in (ROOT / "crds").glob("*.yaml"):
        crd = yaml.safe_load(file.read_text())["spec"]
        schema = crd["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
        if crd["scope"] == "Namespaced":
            defined |= fields(example(schema), crd["names"]["kind"])
    assert used == defined


@pytest.fixture
def twins(tmp_path):
    """Two etcds from one manifest, which have the same cluster ID."""
    both = [EtcdCluster(tmp_path / name, size=1) for name in ("a", "b")]
    first, second = (each.members[0] for each in both)
    second.server.arguments = [
        each.replace(second.peer_url, first.peer_url) if each.startswith("--initial") else each
        for each in second.server.arguments
    ]
    with both[0], both[1]:
        yield both


@pytest.fixture
def tenants(plane, namespace):
    """Two namespaces that the operator watches, besides its own."""
    names = [f"{namespace}-{each}" for each in "ab"]
    for name in names:
        plane.api.create_namespace(name)
        grant_in(plane, "operator", name)
    bind(plane, "operator", CONTROL_PLANE, "operator-control-plane", "kube-system")
    yield names
    for name in names:
        plane.api.delete_namespace(name)


def test_a_tenant_that_uses_every_field_affects_no_other_namespace(
    plane, namespace, tenants, twins, start_operator, tmp_path
):
    """It aims them at the cluster's own etcd, and at its twin of another tenant's etcd."""
    (tenant, neighbour), (twin, neighbours) = tenants, twins

    def read(plural, where, name):
        return plane.api.request("GET", path_of(plural, where, name))

    def reason(kind, *which):
        return condition(read(*which), kind).get("reason")

    tls = ClusterTls(tmp_path / "tls")
    pair = {"tls_crt": tls.client.certificate, "tls_key": tls.client.key}
    put_secret(plane, tenant, "any", ca_crt=tls.authority.certificate, password="any", **pair)
    OtherOperator(plane, tenant).hold_lease()
    for name, etcd in (("own", plane.etcd), ("twin", twin)):
        for kind, called, spec in every_field(name, etcd.client_urls):
            create(plane, tenant, kind, called, copy.deepcopy(spec))

    # A status is no way around the rules either.
    dead, (own,) = ["http://127.0.0.1:1"], plane.etcd.members
    header = own.gateway.post("/v3/maintenance/status", {})["header"]
    remembering = connect(plane, tenant, dead, name="remembered")
    remembering["status"] = {
        "clusterID": f"{int(header['cluster_id']):016x}",
        "observedEndpoints": dead,
        "members": [{"memberID": f"{own.id:016x}", "endpoint": own.client_url}],
    }
    path = path_of("etcdconnections", tenant, "remembered")
    plane.api.request("PUT", f"{path}/status", remembering)
    ask(plane, tenant, name="remembered", cluster="remembered")

    nothing = {**reference("etcd"), "resources": []}
    connect(plane, namespace, plane.etcd)
    connect(plane, neighbour, neighbours, compaction={"interval": "1h"})
    for where in (namespace, neighbour):
        create(plane, where, COMPRESSION, "etcd", nothing)
        create(plane, where, "EtcdDefragPolicy", "etcd", {**reference("etcd"), "when": {}})
    ask(plane, neighbour)
    for value in (b"old", b"new"):
        neighbours.leader().gateway.put(b"key", value)

    def traces():
        keys = plane.etcd.etcdctl("get", "--prefix", "--keys-only", "etcdmaint.io/").stdout
        return defragmentations(plane.etcd), keys

    before = traces()
    operator = start_operator(
        namespaces=[namespace, *tenants],
        connection_intervals={"interval": 5.0},
        timing={"longest_retry_interval": 3.0, "queue_interval": 1.0},
    )

    for name in ("own", "own-prefix", "remembered"):
        until(lambda n=name: reason("Ready", "etcdconnections", tenant, n) == REFUSED, "refused")
        until(lambda n=name: waits_for(plane, tenant, n) == REFUSED, "its run is refused")
        labels = f'kind="EtcdConnection",name="{name}",namespace="{tenant}"'
        operator.wait_metric(f"etcdmaint_cluster_refused{{{labels}}} 1.0")
    until(lambda: phase_of(plane, tenant, "twin") == "Complete", "its own etcd is defragmented")
    until(lambda: reason("Compacting", "etcdconnections", tenant, "twin") == "WonLast", "compacted")

    until(lambda: phase_of(plane, neighbour) == "Complete", "the neighbour's run")
    for where in (namespace, neighbour):
        assert reason("Reachable", "etcdconnections", where, "etcd") == "AllMembersAnswer"
        assert reason("Active", "etcddefragpolicies", where, "etcd") == "Scheduled"
        assert reason("Published", f"{COMPRESSION.lower()}s", where, "etcd") == "Published"
    ids = [
        read("etcdconnections", *which)["status"]["clusterID"]
        for which in ((tenant, "twin"), (neighbour, "etcd"))
    ]
    assert ids[0] == ids[1]
    assert reason("Compacting", "etcdconnections", neighbour, "etcd") == "Starting"
    assert neighbours.leader().gateway.get_value(b"compact_rev_key") is None
    assert defragmentations(neighbours) == [1]
    for where, name, won in ((tenant, "twin", 1), (neighbour, "etcd", 0)):
        labels = f'cluster="{ids[0]}",kind="EtcdConnection",name="{name}",namespace="{where}"'
        rounds = operator.metric(f'etcdmaint_compaction_rounds_total{{{labels},result="won"}}')
        assert min(rounds, 1) == won
    assert traces() == before


def test_the_lock_keeps_the_runs_of_two_namespaces_on_one_etcd_apart(
    plane, namespace, tenants, etcd_cluster_factory, start_operator
):
    """Both have the same holder, and neither may take the other for its predecessor."""
    etcd = etcd_cluster_factory(size=1)
    for each in tenants:
        connect(plane, each, etcd)
    # The first run stays between taking the lock and its member for some seconds.
    start_operator(namespaces=[namespace, *tenants], timing={"commit_interval": 6.0})
    ask(plane, tenants[0])
    until(lambda: etcd.leader().gateway.get_value(b"etcdmaint.io/lock"), "the lock is taken")
    ask(plane, tenants[1])
    for each in tenants:
        until(lambda each=each: phase_of(plane, each) in ("Complete", "Failed"), "over")
    first, second = (status_of(plane, each) for each in tenants)
    assert (first["phase"], second["phase"]) == ("Complete", "Complete")
    assert first["completedAt"] <= second["startedAt"]
