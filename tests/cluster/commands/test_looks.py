"""What the looks add to the raft log of a real etcd, and how members of different releases bear etcdmaint.

The members hold a copy of the API server's keys, so that nobody else writes to them.
"""

import base64
import re
import subprocess
from collections import Counter
from contextlib import contextmanager

import pytest

from tests.cluster import objects, policies
from tests.cluster.operators import until
from tests.controlplane import build
from tests.controlplane.etcd import VERSIONS
from tests.controlplane.gateway import text
from tests.controlplane.quota import fill_exactly
from tests.etcd import protecting
from tests.etcd.commandline import endpoints, patient
from tests.etcd.compact_command import command
from tests.etcd.compacting import compacted_to

pytestmark = pytest.mark.cluster

PRICES = b"/registry/configmaps/%s/prices"
# Each with its exit code.
LOOKS = {
    "status": 0,
    "top --for=100ms": 0,
    "storage scan --history": 0,
    "storage estimate": 0,
    "storage get configmap/prices -n {namespace} --history": 0,
    "storage export configmap/prices -n {namespace}": 0,
    "storage verify-downgrade --kubeconfig={kubeconfig}": 15,
    "storage purge configmaps -n {namespace} --dry-run --kubeconfig={kubeconfig}": 0,
    "storage purge events --in-etcd --dry-run": 0,
    "defrag --all --dry-run": 0,
}
MIXED = [("3.4", "3.5", 1), ("3.4", "3.5", 2), ("3.5", "3.6", 1), ("3.6", "3.7", 2)]


@pytest.fixture
def etcd(etcd_cluster_factory, plane, namespace, old, new, upgraded):
    """Three members in a rolling upgrade, with history that nothing compacts."""
    prices = {"metadata": {"name": "prices"}, "data": {"all": "x" * 40_000}}
    event = {"metadata": {"name": "raised"}, "involvedObject": {"namespace": namespace}}
    plane.api.request("POST", f"/api/v1/namespaces/{namespace}/configmaps", prices)
    plane.api.request("POST", f"/api/v1/namespaces/{namespace}/events", event)
    cluster = etcd_cluster_factory(
        version=old,
        quota_backend_bytes=16 << 20,
        unsafe_no_fsync=old != "3.4",  # With it, 3.4.13 loses the end of its log when it stops.
        extra_arguments=["--bcrypt-cost=4"],
    )
    writer = cluster.leader().gateway
    for folder in ("namespaces", f"configmaps/{namespace}", f"events/{namespace}"):
        start = f"/registry/{folder}".encode()
        span = {"key": text(start + b"/"), "range_end": text(start + b"0")}
        for each in plane.etcd.members[0].gateway.post("/v3/kv/range", span)["kvs"]:
            key = base64.b64decode(each["key"])
            for _ in range(80 if key.endswith(b"/prices") else 1):
                writer.put(key, base64.b64decode(each["value"]))
    writer.post("/v3/lease/grant", {"TTL": 3600})
    for member in cluster.members[:upgraded]:
        member.stop()
        member.server.arguments[0] = str(build.program(VERSIONS[new]))
        member.start()
        cluster.wait_healthy()
    # A look reads a follower, and only a newer member proposes what an older one cannot apply.
    if (leader := cluster.leader()) is not cluster.members[2]:
        cluster.etcdctl("move-leader", cluster.members[2].id_hex, member=leader)
    for member in cluster.members:
        until(lambda: "not_decided" not in member.gateway.get("/version")[1], "a cluster version")  # noqa: B023  # used at once
    return cluster


def calls(cluster):
    counts = Counter()
    for member in cluster.members:
        for series, count in member.metrics().items():
            if method := re.match(r'grpc_server_started_total.*grpc_method="(\w+)"', series):
                counts[method[1]] += count
    return counts


@contextmanager
def only_looking(cluster, what):
    """The block adds nothing to the raft log but logins and reads of the alarms. An election adds one entry."""
    before = cluster.leader().status()
    earlier = calls(cluster)
    yield
    assert all(member.answers for member in cluster.members), what
    after = cluster.leader().status()
    sent = calls(cluster) - earlier
    allowed = sent["Authenticate"] + sent["Alarm"] + after.raft_term - before.raft_term
    assert after.raft_index - before.raft_index <= allowed, (what, sent)
    assert (after.revision, set(after.errors)) == (before.revision, set(before.errors)), what


def watch_compactions(cluster, *flags):
    earlier = calls(cluster)["Watch"]
    with subprocess.Popen(command(cluster, "compact", "--watch", *flags), env=patient()) as process:
        try:
            until(lambda: calls(cluster)["Watch"] > earlier, "it watches")
        finally:
            process.kill()


def history(number):
    return b"/registry/events/default/k%d" % (number % 3)


def fill_with_history(cluster):
    door = cluster.members[0].gateway
    fill_exactly(cluster, lambda number: door.put(history(number), bytes(200_000)))


def is_full(cluster):
    return bool(cluster.leader().gateway.post("/v3/maintenance/alarm", {}).get("alarms"))


@pytest.mark.parametrize(("old", "new", "upgraded"), [("3.7", "3.7", 0), *MIXED])
def test_a_look_adds_only_logins_and_reads_of_the_alarms(
    etcd, etcdmaint, diagnose, plane, namespace, start_operator
):
    def look(*flags):
        codes = {}
        for line in LOOKS:
            words = line.format(namespace=namespace, kubeconfig=plane.kubeconfig()).split()
            with only_looking(etcd, line):
                codes[line] = etcdmaint(*words, endpoints(etcd), *flags).code
        with only_looking(etcd, "diagnose"):
            diagnose(endpoints(etcd), *flags)
        with only_looking(etcd, "compact --watch"):
            watch_compactions(etcd, *flags)
        return codes

    assert look() == LOOKS

    # What the chart's mode `observe` leaves: no compaction, no protection, and a policy of dry runs.
    with only_looking(etcd, "the operator"):
        objects.connect(plane, namespace, etcd, kubernetesStorage={})
        policies.ask_overdue(plane, namespace, "trial", dryRun=True, rule={"all": True})
        operator = start_operator()
        name = until(lambda: objects.runs(plane, namespace), "a dry run")[0]["metadata"]["name"]
        until(lambda: objects.phase_of(plane, namespace, name) == "Complete", "it has ended")
        operator.stop()

    fill_with_history(etcd)
    until(lambda: all(member.status().errors for member in etcd.members), "all know the alarm")
    # A member of 3.5 proposes only the hash of a password, which one of 3.4 takes for an empty password.
    etcd.enable_auth(through=etcd.members[2])
    codes = look("--user=root:root", "--allow-plaintext-password")
    assert codes["top --for=100ms"] == 0


@pytest.mark.parametrize(("old", "new", "upgraded"), MIXED)
def test_members_of_different_releases_are_maintained_and_start_again(
    etcd, etcdmaint, diagnose, plane, namespace, start_operator
):
    """The running operator must see etcd fill, so the second fill writes until etcd refuses."""

    def run(*words):
        said = etcdmaint(*words, endpoints(etcd))
        assert said.code == 0, said.everything

    key = PRICES % namespace.encode()
    prices = etcd.leader().gateway.get_value(key)
    run("compact", "--interval=1s")
    assert compacted_to(etcd.leader()) > 80
    diagnose("--deep", endpoints(etcd))
    run("defrag", "--all")
    assert objects.defragmentations(etcd) == [1, 1, 1]
    fill_with_history(etcd)
    run("rescue", "--yes")
    assert not is_full(etcd)

    objects.connect(plane, namespace, etcd, quotaProtection={"rescue": True})
    operator = start_operator()
    path = objects.path_of("etcdconnections", namespace, "etcd")

    def is_protected():
        condition = objects.condition(plane.api.request("GET", path), "Protected")
        return condition.get("status") == "True"

    until(is_protected, "protection is ready")
    protecting.fill(etcd, history, 20_000)
    until(lambda: not is_full(etcd), "the operator has rescued it")
    objects.ask(plane, namespace)
    until(lambda: objects.phase_of(plane, namespace) == "Complete", "the run has ended")
    operator.stop()

    for member in etcd.members:
        assert member.answers
        member.stop()
        member.start()
        etcd.wait_healthy()
        assert member.gateway.get_value(key) == prices
    revision = etcd.leader().gateway.put(b"/probe", b"")
    until(lambda: all(each.status().revision >= revision for each in etcd.members), "applied")
    hashes = etcd.etcdctl("endpoint", "hashkv", f"--rev={revision}").stdout.splitlines()
    assert len({line.split(", ")[1] for line in hashes}) == 1
