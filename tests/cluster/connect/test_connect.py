"""`etcdmaint connect` on a control-plane host, and the commands that use what it has made.

The host is a folder with kubeadm's files. The members advertise an address that is not the host's own,
as kubeadm's do; an address map leads from there to where they really listen.
"""

import base64
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.etcd.types import Member
from etcdmaint.kube.targets.probes import find_pod
from tests.cluster.objects import ROOT, path_of
from tests.cluster.operators import CONTROL_PLANE, bind, grant_in
from tests.cluster.team import wait_schema
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.certificates import LOOPBACK
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls
from tests.etcd.commandline import PatientCommandLine
from tests.unit.cli.commandline import Said
from tests.unit.kube.targets.objects import pod

pytestmark = pytest.mark.cluster

NAMESPACE = "kube-system"
CONNECTION = path_of("etcdconnections", NAMESPACE, "kube-etcd")
POLICY = path_of("etcddefragpolicies", NAMESPACE, "kube-etcd")
SECRETS = f"/api/v1/namespaces/{NAMESPACE}/secrets"
HOST = "cp.example"
PROOF = b"/registry/namespaces/kube-system"


class ControlPlaneHost:
    """What `etcdmaint` finds there, and whom it is to the Kubernetes API."""

    def __init__(
        self, folder: Path, etcd: EtcdCluster, plane: ControlPlane, etcdmaint: PatientCommandLine
    ) -> None:
        self.etcd = etcd
        self.pki = folder / "etc/kubernetes/pki/etcd"
        self._plane = plane
        self._etcdmaint = etcdmaint
        self._map = folder / "addresses"
        ports = [url.rpartition(":")[2] for url in etcd.client_urls]
        self._map.write_text("".join(f"{HOST}:{port} 127.0.0.1:{port}\n" for port in ports))
        self._place = (
            "--profile=kubeadm",
            f"--root={folder}",
            f"--endpoints={etcd.members[0].client_url}",
        )
        self.advertised = sorted(f"https://{HOST}:{port}" for port in ports)
        assert etcd.tls is not None
        self.authority = etcd.tls.authority
        self.authority.write(self.pki)
        self.renew_certificate()

    def renew_certificate(self) -> None:
        """As `kubeadm certs renew` does."""
        self.authority.issue("root", names=()).write(self.pki, "healthcheck-client")

    def connect(self, *arguments: str) -> Said:
        """With the rights that the example gives its Job."""
        return self.run("connector", "connect", *self._place, *arguments)

    def by_object(self, *arguments: str) -> Said:
        """With the operator's own rights, as by `kubectl exec`."""
        return self.run("operator", *arguments, f"--connection={NAMESPACE}/kube-etcd")

    def run(self, user: str, *arguments: str) -> Said:
        return self._etcdmaint(
            *arguments,
            f"--etcd-address-map={self._map}",
            environment={"KUBECONFIG": str(self._plane.kubeconfig(user))},
        )


@pytest.fixture(scope="module")
def etcd(plane: ControlPlane, tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdCluster]:
    folder = tmp_path_factory.mktemp("etcd")
    tls = ClusterTls(folder / "tls", server_names=[*LOOPBACK, HOST])
    cluster = EtcdCluster(
        folder, tls=tls, advertise=lambda _, url: [url.replace("127.0.0.1", HOST)]
    )
    with cluster:
        # To the API server, as far as anybody can tell, it is its own.
        stored = plane.etcd.members[0].gateway.get_value(PROOF)
        assert stored is not None
        cluster.members[0].gateway.put(PROOF, stored)
        wait_schema(plane)
        yield cluster


@pytest.fixture(scope="module")
def rights(plane: ControlPlane) -> None:
    documents = yaml.safe_load_all((ROOT / "examples/connect-job.yaml").read_text())
    role = next(each for each in documents if each["kind"] == "Role")
    bind(plane, "connector", role["rules"], "connector", NAMESPACE)
    grant_in(plane, "operator", NAMESPACE)
    bind(plane, "operator", CONTROL_PLANE, "operator-control-plane", NAMESPACE)


@pytest.fixture
def host(
    etcd: EtcdCluster,
    plane: ControlPlane,
    rights: None,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[ControlPlaneHost]:
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    yield ControlPlaneHost(tmp_path, etcd, plane, PatientCommandLine(capsys, monkeypatch))
    plane.kubectl(
        *("delete", "--namespace", NAMESPACE, "--ignore-not-found"),
        *("secret/kube-etcd-ca", "secret/kube-etcd-client", "etcdconnection/kube-etcd"),
        *("etcddefragpolicy/kube-etcd", "pod/etcd-a", "--force"),
    )


def stored(plane: ControlPlane, secret: str, key: str) -> bytes:
    data = plane.api.request("GET", f"{SECRETS}/{secret}")["data"]
    return base64.b64decode(data[key])


def change(plane: ControlPlane, **parts: Any) -> None:
    plane.api.request("PATCH", CONNECTION, parts)


def test_a_hosts_etcd_is_made_known_and_renewed_and_maintained_by_that(
    host: ControlPlaneHost, plane: ControlPlane
) -> None:
    """From no object at all to a defragmentation, without typing an address."""
    said = host.connect()
    assert said.code == 0
    assert "set spec.volumeSize" in said.err
    assert said.out.splitlines() == [
        "Secret kube-system/kube-etcd-ca created",
        "Secret kube-system/kube-etcd-client created",
        "EtcdConnection kube-system/kube-etcd created",
    ]
    spec = plane.api.request("GET", CONNECTION)["spec"]
    assert spec["endpoints"] == host.advertised
    assert spec["kubernetesStorage"] == {"prefix": "/registry"}

    change(plane, spec={"volumeSize": "20Gi"})
    host.renew_certificate()
    said = host.connect()
    assert said.out.splitlines() == [
        "Secret kube-system/kube-etcd-ca unchanged",
        "Secret kube-system/kube-etcd-client changed: tls.crt, tls.key",
        "EtcdConnection kube-system/kube-etcd unchanged",
    ]
    for key, file in (("tls.crt", "healthcheck-client.crt"), ("tls.key", "healthcheck-client.key")):
        assert stored(plane, "kube-etcd-client", key) == (host.pki / file).read_bytes()
    assert plane.api.request("GET", CONNECTION)["spec"]["volumeSize"] == "20Gi"

    said = host.by_object("status")
    assert said.code == 0, said.err
    assert all(member.name in said.out for member in host.etcd.members)

    before = [member.defrag_count() for member in host.etcd.members]
    said = host.by_object("defrag", "--all")
    assert said.code == 0, said.err
    assert [member.defrag_count() - 1 for member in host.etcd.members] == before


def test_with_a_policy_it_is_looked_after_and_to_renew_changes_nothing_of_that(
    host: ControlPlaneHost, plane: ControlPlane
) -> None:
    """Compaction, each night, and before it is full; what a person has changed stays."""
    said = host.connect("--protect")
    assert said.code == 0, said.err
    assert said.out.splitlines()[-1] == "EtcdDefragPolicy kube-system/kube-etcd created"
    example = yaml.safe_load((ROOT / "examples/etcddefragpolicy.yaml").read_text())
    found = plane.api.request("GET", POLICY)["spec"]
    assert {field: found[field] for field in ("schedule", "rule")} == {
        field: example["spec"][field] for field in ("schedule", "rule")
    }
    assert found["when"]["quotaUsageAbove"] == "80%"
    assert plane.api.request("GET", CONNECTION)["spec"]["compaction"] == {"interval": "5m"}
    change(plane, spec={"compaction": {"interval": "10m"}})
    for arguments in ((), ("--policy",), ("--protect",)):
        assert host.connect(*arguments).code == 0
        assert plane.api.request("GET", CONNECTION)["spec"]["compaction"] == {"interval": "10m"}
        assert plane.api.request("GET", POLICY)["spec"] == found


def test_what_the_object_says_counts_as_for_the_operator(
    host: ControlPlaneHost, plane: ControlPlane
) -> None:
    """A volume without room, and the annotation that stops everything."""
    host.connect()
    change(plane, spec={"volumeSize": "1Mi"})
    host.etcd.leader().gateway.put(b"/large", b"x" * (1 << 20))
    wait_until(
        lambda: all(m.gateway.status().db_size > 1 << 20 for m in host.etcd.members),
        "each file is larger than the volume",
        30,
    )
    before = [member.defrag_count() for member in host.etcd.members]
    said = host.by_object("defrag", "--all")
    assert "the volume has 1Mi" in said.out
    change(plane, metadata={"annotations": {"etcdmaint.io/paused": "true"}})
    for command in (["defrag", "--all"], ["compact", "--interval=1s"]):
        said = host.by_object(*command)
        assert said.code == 3, said.everything
        assert "etcdmaint.io/paused" in said.err
    assert [member.defrag_count() for member in host.etcd.members] == before


def test_the_control_planes_probes_limit_a_turn_as_for_the_operator(
    host: ControlPlaneHost, plane: ControlPlane
) -> None:
    """In the operator's Pod there are no static manifests, but the same API server to ask."""
    host.connect()
    unknown = "The time that liveness probes allow is not known: set --max-turn"
    assert unknown in host.by_object("defrag", "--all", "--dry-run").everything
    etcd = pod("etcd", "a", urls=",".join(host.advertised), failureThreshold=8)
    plane.api.request("POST", f"/api/v1/namespaces/{NAMESPACE}/pods", etcd)
    said = host.by_object("defrag", "--all", "--dry-run", "--max-turn=5m")
    assert "--max-turn is longer than a liveness probe allows" in said.everything
    assert "after 1m11s" in said.everything


def test_the_printed_objects_can_be_applied_by_kubectl(
    host: ControlPlaneHost, plane: ControlPlane
) -> None:
    printed = host.connect("-o", "yaml")
    assert printed.code == 0
    assert "private key" in printed.err
    plane.apply(printed.out)
    assert [line.split()[-1] for line in host.connect().out.splitlines()] == ["unchanged"] * 3


def test_another_clusters_api_server_does_not_get_the_key(
    host: ControlPlaneHost, plane: ControlPlane
) -> None:
    """Whoever can read the Secret can do everything with this etcd."""
    gateway = host.etcd.members[0].gateway
    proof = gateway.get_value(PROOF)
    assert proof is not None
    uid = plane.api.request("GET", f"/api/v1/namespaces/{NAMESPACE}")["metadata"]["uid"]
    gateway.put(PROOF, proof.replace(uid.encode(), uid[::-1].encode()))
    try:
        said = host.connect()
    finally:
        gateway.put(PROOF, proof)
    assert (said.code, said.out) == (1, "")
    assert "nothing is created" in said.err
    assert "it is another API server's etcd" in said.err
    found = plane.kubectl("get", "secrets", "--namespace", NAMESPACE, "--output=name").stdout
    assert "kube-etcd" not in found


def test_another_etcd_is_connected_and_renewed_under_a_name_of_its_own(host, plane):
    gateway = host.etcd.members[0].gateway
    proof = gateway.get_value(PROOF)
    named = ("--name=kube-system/app", f"--kubeconfig={plane.kubeconfig()}")
    gateway.delete(PROOF)
    try:
        assert "--name NAMESPACE/NAME" in host.connect("--protect").err
        first = host.connect(*named, "--protect")
        host.renew_certificate()
        second = host.connect(*named)
    finally:
        gateway.put(PROOF, proof)
    assert (first.code, first.out.count(" created")) == (0, 4), first.err
    assert "Secret kube-system/app-client changed" in second.out
    assert second.out.endswith("EtcdConnection kube-system/app unchanged\n")
    assert host.run("operator", "status", "--connection=kube-system/app").code == 0
    plane.kubectl("delete", "--namespace", NAMESPACE, "etcdconnection,etcddefragpolicy", "app")


def test_an_object_that_is_not_there_is_named(host: ControlPlaneHost) -> None:
    said = host.by_object("status")
    assert said.code == 1
    assert "there is no EtcdConnection kube-system/kube-etcd" in said.err


def test_renew_copies_certificates_and_changes_no_spec(host, plane):
    said = host.connect("--renew")
    assert (said.code, said.out) == (1, "")
    assert "nothing to renew: there is no EtcdConnection kube-system/kube-etcd" in said.err
    assert "kube-etcd" not in plane.kubectl("get", "ec,secrets", "-n", "kube-system").stdout
    assert host.connect("--renew", "--policy").code == 2
    host.connect()
    change(plane, spec={"endpoints": ["https://mine.example:2379"]})
    before = plane.api.request("GET", CONNECTION)
    host.authority.issue("root", names=(), days=4000).write(host.pki, "healthcheck-client")
    renewed = (host.pki / "healthcheck-client.crt").read_bytes()
    assert "kube-etcd-client changed" in host.connect("--renew").out
    # A host that is not renewed yet, and a certificate that etcd refuses.
    host.renew_certificate()
    assert "expires later" in host.connect("--renew").out
    type(host.authority)().issue("root", days=5000).write(host.pki, "healthcheck-client")
    assert host.connect("--renew").code == 1
    assert stored(plane, "kube-etcd-client", "tls.crt") == renewed
    assert plane.api.request("GET", CONNECTION) == before


def test_on_k3s_only_a_new_connection_gets_the_controllers_limit(
    host, plane, tmp_path, monkeypatch
):
    """At this rate, even an empty database takes longer than the controllers wait."""
    monkeypatch.setattr("etcdmaint.defrag.duration.turn_limit.ASSUMED_BYTES_PER_SECOND", 100)
    server = tmp_path / "var/lib/rancher/k3s/server"
    host.authority.issue("root", names=()).write(server / "tls/etcd", "client")
    (server / "tls/etcd/server-ca.crt").write_bytes(host.authority.certificate)
    (server / "db/etcd").mkdir(parents=True)
    (server / "db/etcd/config").write_text("quota-backend-bytes: 12345678")
    assert "k3s exits" in host.connect("--profile=k3s", "--quota-backend-bytes=1Gi").err
    said = host.connect("--profile=k3s")
    assert said.out.endswith("kube-etcd unchanged\n")
    assert "is configured with 12345678" in said.err
    assert "TurnTooLong" in host.by_object("defrag", "--all", "--dry-run", "-o", "json").out
    change(plane, spec={"controlPlane": None})
    host.connect("--profile=k3s")
    assert plane.api.request("GET", CONNECTION)["spec"]["controlPlane"] == {"renewDeadline": "10s"}
    said = host.by_object("defrag", "--all", "--dry-run", "-o", "json")
    assert "lose their leader election" in said.out


@pytest.mark.usefixtures("rights")
async def test_a_members_pod_is_found_wherever_it_may_be_read(plane):
    """By a StatefulSet's DNS name (Bitnami, Kamaji), or by its address."""
    plane.kubectl("create", "namespace", "tenant-db")
    plane.kubectl("create", "serviceaccount", "default", "--namespace=tenant-db", check=False)
    pods = "/api/v1/namespaces/tenant-db/pods"
    spec = pod("etcd")["spec"] | {"hostname": "db-0", "subdomain": "headless"}
    plane.api.request("POST", pods, {"metadata": {"name": "db-0"}, "spec": spec})
    plane.api.request("PATCH", f"{pods}/db-0/status", {"status": {"podIP": "192.0.2.7"}})
    bind(
        plane,
        "connector",
        [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get", "list"]}],
        "pods",
        "tenant-db",
    )
    for user, address, namespace, found in (
        ("connector", "db-0.headless.tenant-db.svc.cluster.local", "elsewhere", True),
        ("connector", "db-0.headless", "tenant-db", True),
        ("connector", "192.0.2.7", "tenant-db", True),
        ("connector", "db-0.other.tenant-db.svc", "tenant-db", False),
        ("connector", "db-0.example", "tenant-db", False),
        ("operator", "192.0.2.7", "tenant-db", False),
    ):
        member = Member(1, "first", client_urls=(f"http://{address}:2379",))
        async with KubernetesOptions(str(plane.kubeconfig(user))).api() as api:
            assert bool(await find_pod(api, member, namespace, watched_namespaces=())) == found, (
                address
            )


def test_an_etcd_for_events_gets_its_own_connection(host, plane, tmp_path):
    def by_name(_, url):
        return [url.replace("127.0.0.1", HOST)]

    with EtcdCluster(tmp_path / "events", size=1, tls=host.etcd.tls, advertise=by_name) as events:
        (member,) = events.members
        with (tmp_path / "addresses").open("a") as addresses:
            addresses.write(f"{member.advertised[0]} {member.client_url}\n")
        server = pod("kube-apiserver", None)
        server["spec"]["containers"][0]["args"] = [
            f"--etcd-servers={host.etcd.client_urls[0]}",
            f"--etcd-servers-overrides=/events#{member.client_url}",
        ]
        (manifests := tmp_path / "etc/kubernetes/manifests").mkdir()
        (manifests / "kube-apiserver.yaml").write_text(yaml.safe_dump(server))
        assert (
            "EtcdDefragPolicy kube-system/kube-etcd-events created" in host.connect("--policy").out
        )
        said = host.run("operator", "status", f"--connection={NAMESPACE}/kube-etcd-events")
        assert said.code == 0, said.err
        assert "etcd-1" not in said.out
    plane.kubectl(
        "delete", "--namespace", NAMESPACE, "etcdconnection,etcddefragpolicy", "kube-etcd-events"
    )
    said = host.connect()
    assert said.code == 0
    assert f"/events at {member.client_url} is not connected" in said.err


def test_only_protect_turns_protection_on_and_it_keeps_a_veto(host, plane):
    def spec():
        return plane.api.request("GET", CONNECTION)["spec"]

    assert "NOT protected" in host.connect("--policy").err
    assert not spec().keys() & {"compaction", "quotaProtection"}
    assert "Quota protection is on" in host.connect("--protect").err
    assert "NOT protected" not in host.connect("--policy").err
    assert spec()["quotaProtection"] == {"earlyCompaction": True, "rescue": True}
    change(plane, spec={"quotaProtection": {"rescue": False}})
    assert "set rescue there to true" in host.connect("--protect").err
    assert spec()["quotaProtection"] == {"earlyCompaction": True, "rescue": False}
