"""An EtcdCluster of another operator as the target: its members' own names, by an address map."""

from datetime import datetime, timedelta
from pathlib import Path

import pytest

from tests.cluster.conftest import OperatorFactory
from tests.cluster.cozystack import Cozystack
from tests.cluster.objects import (
    DEFRAG_API,
    ask,
    condition,
    connect,
    create,
    defrag,
    defragmentations,
    events_of,
    path_of,
    phase_of,
    runs,
    status_of,
    waits_for,
)
from tests.cluster.operators import until
from tests.cluster.other_operator import OtherOperator
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.etcd.protecting import QUOTA, fill

pytestmark = pytest.mark.cluster


@pytest.fixture
def cozystack(
    plane: ControlPlane, namespace: str, etcd_cluster_factory: EtcdClusterFactory
) -> Cozystack:
    return Cozystack(plane, namespace, etcd_cluster_factory)


def test_a_cluster_that_is_scaling_paused_or_bootstrapping_is_waited_for(
    plane: ControlPlane,
    namespace: str,
    cozystack: Cozystack,
    start_operator: OperatorFactory,
    tmp_path: Path,
) -> None:
    """Each state has a reason of its own, and the run goes on after the last."""
    observed = {"replicas": 5}
    cozystack.patch("etcdclusters", "etcd", {"status": {"observed": observed}}, "/status")
    start_operator(etcd_address_map=cozystack.address_map(tmp_path))
    ask(plane, namespace, kind="EtcdCluster")
    until(lambda: waits_for(plane, namespace) == "Scaling", "scaling")
    observed["replicas"] = 0
    cozystack.patch("etcdclusters", "etcd", {"status": {"observed": observed}}, "/status")
    until(lambda: waits_for(plane, namespace) == "ScaledToZero", "scaled to zero")
    observed["replicas"] = 3
    status = {"observed": observed, "clusterID": None}
    cozystack.patch("etcdclusters", "etcd", {"status": status}, "/status")
    until(lambda: waits_for(plane, namespace) == "Bootstrapping", "bootstrapping")
    snapshot = {
        "apiVersion": DEFRAG_API,
        "kind": "EtcdSnapshot",
        "metadata": {"name": "nightly"},
        "spec": {"clusterRef": {"name": "etcd"}},
        "status": {"phase": "Started"},
    }
    cozystack.post("etcdsnapshots", snapshot)
    cozystack.patch(
        "etcdclusters", "etcd", {"status": {"clusterID": cozystack.cluster_id}}, "/status"
    )
    until(lambda: waits_for(plane, namespace) == "SnapshotInProgress", "a snapshot")
    pause = {"metadata": {"annotations": {"etcdmaint.io/paused": "true"}}}
    cozystack.patch("etcdclusters", "etcd", pause)
    done = {"status": {"phase": "Complete"}}
    cozystack.patch("etcdsnapshots", "nightly", done, "/status")
    until(lambda: waits_for(plane, namespace) == "Paused", "paused")
    assert phase_of(plane, namespace) == "Pending"
    assert defragmentations(cozystack.etcd) == [0, 0, 0]
    pause = {"metadata": {"annotations": {"etcdmaint.io/paused": None}}}
    cozystack.patch("etcdclusters", "etcd", pause)
    until(lambda: phase_of(plane, namespace) == "Complete", "complete")
    # Per-member headless names, two of them in one cluster, are each reached by the map.
    assert {row["name"] for row in status_of(plane, namespace)["members"]} == set(cozystack.names)
    reasons = ["Scaling", "ScaledToZero", "Bootstrapping", "SnapshotInProgress", "Paused"]
    assert [reason for reason in deferrals(plane, namespace) if reason in reasons] == reasons
    assert defragmentations(cozystack.etcd) == [1, 1, 1]


def deferrals(plane: ControlPlane, namespace: str) -> list[str]:
    """For what the run has waited, by its Events, oldest first."""
    found = plane.api.request("GET", f"/api/v1/namespaces/{namespace}/events")["items"]
    found.sort(key=lambda event: int(event["metadata"]["resourceVersion"]))
    told = [event["message"] for event in found if event["reason"] == "DefragDeferred"]
    return [message.partition(":")[0] for message in told]


def test_a_member_whose_container_restarted_too_often_is_left_alone(
    plane: ControlPlane,
    namespace: str,
    cozystack: Cozystack,
    start_operator: OperatorFactory,
    tmp_path: Path,
) -> None:
    """The other operator would delete it if it stalled."""
    pods = f"/api/v1/namespaces/{namespace}/pods"
    for index, name in enumerate(cozystack.names):
        container = {"name": "etcd", "image": "etcd"}
        body = {"metadata": {"name": name}, "spec": {"containers": [container]}}
        plane.api.request("POST", pods, body)
        status = {
            "containerStatuses": [
                {
                    "name": "etcd",
                    "ready": True,
                    "restartCount": 5 if index == 1 else 4,
                    "image": "etcd",
                    "imageID": "x",
                }
            ]
        }
        path = f"{pods}/{name}/status"
        plane.api.request("PATCH", path, {"status": status})
    start_operator(etcd_address_map=cozystack.address_map(tmp_path))
    ask(plane, namespace, kind="EtcdCluster")
    until(lambda: phase_of(plane, namespace) in ("Complete", "Failed"), "over")
    rows = {row["name"]: row for row in status_of(plane, namespace)["members"]}
    assert rows[cozystack.names[1]]["reason"] == "RestartCountTooHigh"
    assert defragmentations(cozystack.etcd) == [1, 0, 1]


def test_runs_and_policies_are_left_to_another_controller_without_a_write_unless_taken_over(
    plane, namespace, cozystack, start_operator, tmp_path
):
    other = OtherOperator(plane, namespace)
    other.hold_lease()
    spec = {"clusterRef": {"name": "etcd"}, "schedule": {"cron": "* * * * *"}}
    create(plane, namespace, "EtcdDefragPolicy", "often", spec)
    policy = other.schedule("often")
    addresses = cozystack.address_map(tmp_path)
    first = start_operator(etcd_address_map=addresses)
    first.wait_leading()
    ask(plane, namespace, kind="EtcdCluster")
    ask(plane, namespace, name="dry", kind="EtcdCluster", dryRun=True)
    until(lambda: events_of(plane, namespace) == ["DefragDeferred"], "it waits")
    assert status_of(plane, namespace) == {"observedGeneration": 0}
    written = [other.reconcile(name, cozystack.names) for name in ("now", "dry")]
    until(lambda: events_of(plane, namespace) == ["DefragDeferred"] * 2, "it is left alone")
    until(lambda: "OtherControllerConflict" in events_of(plane, namespace, "dry"), "a warning")
    assert first.metric('etcdmaint_gate_deferrals_total{reason="OtherController"}') >= 2
    first.wait_metric('etcdmaint_policies{reason="OtherController"} 1.0')
    assert first.terminate() == 0
    assert plane.api.request("GET", path_of("etcddefragpolicies", namespace, "often")) == policy
    assert [defrag(plane, namespace, name) for name in ("now", "dry")] == written
    assert defragmentations(cozystack.etcd) == [0, 0, 0]
    start_operator(etcd_address_map=addresses, take_over=True)
    until(lambda: phase_of(plane, namespace) in ("Complete", "Failed"), "it is taken over")


def test_a_run_that_another_controller_enters_later_is_left_to_it(
    plane, namespace, cozystack, start_operator, tmp_path
):
    operator = start_operator(etcd_address_map=cozystack.address_map(tmp_path))
    ask(plane, namespace, kind="EtcdCluster", annotations={"etcdmaint.io/paused": "true"})
    until(lambda: waits_for(plane, namespace) == "Paused", "this operator has the run")
    written = OtherOperator(plane, namespace).reconcile("now", cozystack.names)
    cozystack.patch("etcddefrags", "now", {"metadata": {"annotations": None}})
    until(lambda: "OtherController" in deferrals(plane, namespace), "it is left alone")
    until(lambda: not defrag(plane, namespace)["metadata"].get("finalizers"), "it is let go")
    assert status_of(plane, namespace) == written["status"]
    assert defragmentations(cozystack.etcd) == [0, 0, 0]
    assert operator.complaints() == []


@pytest.mark.soak
def test_the_lease_of_a_release_without_that_controller_only_delays_a_run(
    plane, namespace, cozystack, start_operator, tmp_path
):
    OtherOperator(plane, namespace).hold_lease()
    operator = start_operator(
        etcd_address_map=cozystack.address_map(tmp_path), other_controller_wait=6.0
    )
    operator.wait_leading()
    spec = {"clusterRef": {"name": "etcd"}, "schedule": {"cron": "0 3 1 1 *"}}
    create(plane, namespace, "EtcdDefragPolicy", "yearly", spec)
    created = ask(plane, namespace, kind="EtcdCluster")["metadata"]["creationTimestamp"]
    until(lambda: phase_of(plane, namespace) == "Complete", "complete")
    started = datetime.fromisoformat(status_of(plane, namespace)["startedAt"])
    assert started - datetime.fromisoformat(created) >= timedelta(seconds=5)
    policy = path_of("etcddefragpolicies", namespace, "yearly")
    active = until(lambda: condition(plane.api.request("GET", policy), "Active"), "a status")
    assert active["reason"] == "Scheduled"


def test_an_etcd_is_rescued_although_another_controller_fails_every_run_for_it(
    plane, namespace, etcd_cluster_factory, start_operator
):
    """The running operator must see etcd fill, so the test writes until etcd refuses."""
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA // 2)
    other = OtherOperator(plane, namespace)
    other.hold_lease()
    connect(plane, namespace, etcd, quotaProtection={"rescue": True})
    operator = start_operator(connection_intervals={"interval": 1.0})
    until(lambda: 'reason="Protected"} 1' in operator.metrics(), "the tickets are there")
    ask(plane, namespace, annotations={"etcdmaint.io/paused": "true"})
    until(lambda: waits_for(plane, namespace) == "Paused", "the Lease is ignored", 50)
    assert other.reconcile("now", [])["status"]["phase"] == "Failed"
    until(lambda: "OtherControllerConflict" in events_of(plane, namespace), "a warning")
    fill(etcd)
    until(lambda: "NoSpace" in events_of(plane, namespace, "etcd"), "it is rescued")
    until(lambda: defragmentations(etcd) == [1], "it is defragmented")
    assert [run["metadata"]["name"] for run in runs(plane, namespace)] == ["now"]


def test_an_annotation_has_an_etcdcluster_rescued(
    plane, namespace, etcd_cluster_factory, start_operator, tmp_path
):
    """The running operator must see etcd fill, so the test writes until etcd refuses."""
    found = Cozystack(plane, namespace, etcd_cluster_factory, quota_backend_bytes=QUOTA // 2)

    def annotate(text, name="quota-protection"):
        annotations = {f"etcdmaint.io/{name}": text}
        found.patch("etcdclusters", "etcd", {"metadata": {"annotations": annotations}})

    annotate("resque")
    operator = start_operator(
        etcd_address_map=found.address_map(tmp_path), connection_intervals={"interval": 1.0}
    )
    until(lambda: "InvalidQuotaProtection" in events_of(plane, namespace, "etcd"), "it is refused")
    annotate("rescue")
    until(lambda: 'reason="SizeUnknown"} 0' in operator.metrics(), "no Pod has a memory limit")
    annotate("8Gi", "memory-size")
    until(lambda: 'reason="Protected"} 1' in operator.metrics(), "the tickets are there")
    fill(found.etcd)
    until(lambda: 'type="NoSpace"' in operator.metrics(), "it is rescued")
    until(lambda: "NoSpace" in events_of(plane, namespace, "etcd"), "an Event says so")
    assert [member.defrag_count() for member in found.etcd.members] == [1, 1, 1]
