"""What the chart's Deployment would run, run: its command, as its account, with its rights alone.

Only the port, and where the API server is, are the test's own. A run is carried out on a real etcd,
everything is scraped, and the API server is taken away.
"""

import contextlib
import json
import os
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.chart import CHART, helm, named, of_kind, rendered, wait_bound
from tests.cluster.objects import CRDS
from tests.cluster.replicas import Replica, sample
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.processes import NotReady, wait_until
from tests.unit.observability.promtool import complaints
from tests.unit.observability.reference import documented

pytestmark = [pytest.mark.cluster, pytest.mark.etcd]

# Asked for often, so that a lost API server and a new leader are noticed in seconds; and held so long
# that no busy machine lets it lapse.
SETTINGS = (
    "--set=leaderElection.leaseDuration=300s",
    "--set=leaderElection.renewDeadline=200s",
    "--set=leaderElection.retryPeriod=2s",
)
LEASE = "/apis/coordination.k8s.io/v1/namespaces/sys/leases/x-etcdmaint"
CONNECTIONS = "/apis/etcdmaint.io/v1alpha1/namespaces"
DEFRAGS = "/apis/etcd-operator.cozystack.io/v1alpha2/namespaces"


@pytest.fixture(scope="module")
def plane(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ControlPlane]:
    """An API server of this module's own, since the chart's CRDs are the whole cluster's."""
    with ControlPlane(tmp_path_factory.mktemp("chart")) as plane:
        for name in ("sys", "team-a"):
            plane.api.create_namespace(name)
        folder = tmp_path_factory.mktemp("helm")
        install = ("install", "x", str(CHART), "--namespace=sys", *SETTINGS)
        helm(*install, folder=folder, kubeconfig=plane.kubeconfig())
        for crd in CRDS:
            plane.wait_established(crd)
        yield plane


@contextmanager
def deployed(
    plane: ControlPlane, folder: Path, *settings: str
) -> Iterator[tuple[Replica, Replica]]:
    """Both of the Deployment's replicas, with these values; the first one leads."""
    admin = plane.kubeconfig()
    upgrade = ("upgrade", "x", str(CHART), "--namespace=sys", *SETTINGS, *settings)
    helm(*upgrade, folder=folder, kubeconfig=admin)
    manifests = rendered(folder, *SETTINGS, *settings)
    pod = named(manifests, "Deployment", "x-etcdmaint")["spec"]["template"]["spec"]
    groups = ["system:serviceaccounts", "system:serviceaccounts:sys"]
    user = f"system:serviceaccount:sys:{pod['serviceAccountName']}"
    kubeconfig = plane.kubeconfig(user, groups)
    wait_bound(plane, manifests, pod["serviceAccountName"])
    (container,) = pod["containers"]
    first, second = (
        Replica(name, container["args"], folder, kubeconfig) for name in ("pod-1", "pod-2")
    )
    try:
        first.start()
        first.wait_until(first.leads, "leads", 120.0)
        second.start()
        second.wait_until(lambda: second.get("/readyz")[0] == 200, "ready", 120.0)
        yield first, second
    finally:
        first.end()
        second.end()
        # Nobody is left to let it go.
        plane.kubectl("delete", "lease", "x-etcdmaint", "--namespace=sys", "--ignore-not-found")


def connect(plane: ControlPlane, etcd: EtcdCluster, name: str) -> None:
    """An EtcdConnection, and a run on it."""
    connection = {
        "apiVersion": "etcdmaint.io/v1alpha1",
        "kind": "EtcdConnection",
        "metadata": {"name": name},
        "spec": {"endpoints": list(etcd.client_urls)},
    }
    run = {
        "apiVersion": "etcd-operator.cozystack.io/v1alpha2",
        "kind": "EtcdDefrag",
        "metadata": {"name": name},
        "spec": {
            "clusterRef": {"kind": "EtcdConnection", "name": name},
            "rule": {"all": True},
            "ttlSecondsAfterFinished": 3600,
        },
    }
    plane.api.request("POST", f"{CONNECTIONS}/team-a/etcdconnections", connection)
    plane.api.request("POST", f"{DEFRAGS}/team-a/etcddefrags", run)


def status(plane: ControlPlane, name: str) -> dict[str, Any]:
    run = plane.api.request("GET", f"{DEFRAGS}/team-a/etcddefrags/{name}")
    found: dict[str, Any] = run.get("status", {})
    return found


@pytest.mark.parametrize(
    ("name", "settings"),
    [("everywhere", ()), ("in-one-namespace", ("--set=watchNamespaces={team-a}",))],
)
def test_the_deployments_command_does_its_work_with_the_charts_rights_alone(
    plane: ControlPlane,
    tmp_path: Path,
    etcd_cluster_factory: EtcdClusterFactory,
    name: str,
    settings: tuple[str, ...],
) -> None:
    etcd = etcd_cluster_factory(size=1)
    etcd.fill(bytes_live=200_000, bytes_deleted=2_000_000)
    connect(plane, etcd, name)
    with deployed(plane, tmp_path, *settings) as (first, second):
        over = ("Complete", "Failed")
        wait_until(lambda: status(plane, name).get("phase") in over, "the run is over", 120.0)
        assert status(plane, name)["phase"] == "Complete", status(plane, name)
        assert etcd.members[0].defrag_count() == 1
        key = ('namespace="team-a"', f'name="{name}"', 'kind="EtcdConnection"')
        first.wait_until(
            lambda: sample(first.get("/metrics")[1], "etcdmaint_member_db_size_bytes", *key),
            "sizes are measured",
            120.0,
        )
        # The run's last phase is written before it is counted.
        with contextlib.suppress(NotReady):
            first.wait_until(lambda: counted(first.get("/metrics")[1], key), "counted", 60.0)
        check_the_counts(first.get("/metrics")[1], key)
        plane.kubectl("delete", "--namespace=team-a", "etcdconnection", name)
        reclaimed = ("etcdmaint_member_db_reclaimed_bytes_total", *key)
        first.wait_until(
            lambda: sample(first.get("/metrics")[1], *reclaimed) is None, "its series is gone", 60.0
        )
        # No verb was missing, whoever asked: our own requests by their count, kopf by its log.
        for replica in (first, second):
            text = replica.get("/metrics")[1]
            requests = "etcdmaint_kubernetes_request_duration_seconds_count"
            assert sample(text, requests, 'result="success"')
            assert not sample(text, requests, 'result="forbidden"')
            assert "orbidden" not in replica.log_text()
            assert "ermission" not in replica.log_text()
            assert "Traceback" not in replica.log_text()
        assert sample(second.get("/metrics")[1], "leader_election_master_status") == 0


def check_the_counts(text: str, key: tuple[str, ...]) -> None:
    """One run of one member is told in full."""
    assert sample(text, "etcdmaint_runs_terminal_total", 'phase="Complete"') == 1
    assert sample(text, "etcdmaint_members_processed_total", 'outcome="Defragmented"') == 1
    assert (sample(text, "etcdmaint_member_reclaimed_bytes_total") or 0) > 1_000_000
    of_member = sample(text, "etcdmaint_member_db_reclaimed_bytes_total", *key)
    assert of_member == sample(text, "etcdmaint_member_reclaimed_bytes_total")
    assert sample(text, "etcdmaint_member_defrag_duration_seconds_count") == 1
    assert sample(text, "etcdmaint_sweep_overhead_seconds_count") == 1
    assert (sample(text, "etcdmaint_runs", 'phase="Complete"') or 0) >= 1
    assert sample(text, "etcdmaint_active_runs") == 0
    assert sample(text, "etcdmaint_cluster_healthy", *key) == 1
    assert sample(text, "etcdmaint_last_success_timestamp_seconds", *key)
    rpcs = ("etcdmaint_etcd_rpc_duration_seconds_count", 'method="Defragment"', 'code="OK"')
    assert sample(text, *rpcs) == 1


def counted(text: str, key: tuple[str, ...]) -> bool:
    """Whether everything is told by now."""
    try:
        check_the_counts(text, key)
    except AssertionError:
        return False
    return True


class TestTheDefaults:
    """These share two replicas, and each disturbs them more than the one before."""

    @pytest.fixture(scope="class")
    @staticmethod
    def replicas(plane: ControlPlane, tmp_path_factory) -> Iterator[tuple[Replica, Replica]]:
        with deployed(plane, tmp_path_factory.mktemp("replicas")) as both:
            yield both

    def test_with_nothing_but_the_charts_crds_the_first_minute_has_no_warning(
        self, replicas: tuple[Replica, Replica]
    ) -> None:
        """A log that warns of what is as it should be is not read when it counts."""
        leader, _ = replicas
        for replica in replicas:
            began = sample(replica.get("/metrics")[1], "process_start_time_seconds")
            assert began is not None
            replica.wait_until(lambda began=began: time.time() - began > 60, "a minute old", 120.0)
        lines = [
            json.loads(line) for replica in replicas for line in replica.log_text().splitlines()
        ]
        assert [line for line in lines if line["level"] != "info"] == []
        absent = [
            json.loads(line) for line in leader.log_text().splitlines() if "not installed" in line
        ]
        assert [line["kind"] for line in absent] == ["EtcdCluster"]

    def test_a_live_scrape_has_the_names_of_the_reference_and_passes_promtool(
        self,
        replicas: tuple[Replica, Replica],
    ) -> None:
        known = documented().keys()
        for replica in replicas:
            lines = replica.get("/metrics")[1].splitlines()
            served = {line.split()[2] for line in lines if line.startswith("# TYPE")}
            ours = {name for name in served if not name.startswith(("process_", "python_"))}
            assert ours <= known
            assert len(ours) > 15
            assert complaints(replica.get("/metrics")[1]) == ""

    def test_a_replica_that_lost_the_api_server_is_not_ready_but_alive_and_heals(
        self, plane: ControlPlane, replicas: tuple[Replica, Replica]
    ) -> None:
        _, standby = replicas
        assert standby.get("/readyz") == (200, "ok\n")
        plane.pause()
        try:
            standby.wait_until(lambda: standby.get("/readyz")[0] == 503, "not ready", 120.0)
            assert standby.get("/readyz")[1].startswith("kubernetes")
            assert standby.get("/healthz") == (200, "ok\n")
        finally:
            plane.resume()
        standby.wait_until(lambda: standby.get("/readyz")[0] == 200, "ready again", 120.0)

    def test_a_leader_that_is_told_to_end_hands_over_at_once(
        self, plane: ControlPlane, replicas: tuple[Replica, Replica]
    ) -> None:
        first, second = replicas
        os.kill(first.pid, signal.SIGTERM)
        wait_until(lambda: not first.running, "ended", 120.0)
        # Well before the Lease would have run out, since it was let go.
        second.wait_until(second.leads, "leads", 60.0)
        lease = plane.api.request("GET", LEASE)
        assert lease["spec"]["holderIdentity"] == "pod-2"


def test_the_account_is_the_one_that_the_bindings_name(tmp_path: Path) -> None:
    manifests = rendered(tmp_path)
    pod = named(manifests, "Deployment", "x-etcdmaint")["spec"]["template"]["spec"]
    (binding,) = (
        each
        for each in of_kind(manifests, "ClusterRoleBinding")
        if each["metadata"]["name"] == "x-etcdmaint"
    )
    assert [each["name"] for each in binding["subjects"]] == [pod["serviceAccountName"]]
