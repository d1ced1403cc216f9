"""The operator dies at any point of a run, and another process finishes what it began."""

import re

import pytest

from tests.cluster.conftest import OperatorFactory
from tests.cluster.killing import Killer
from tests.cluster.objects import ask, connect, defragmentations, phase_of, status_of, waits_for
from tests.cluster.operator_proxy import ApiProxy, Write
from tests.cluster.operators import grant_in, until
from tests.cluster.turns import STALLABLE, filled, first_turn_stalled, in_flight
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.sampling import soak

pytestmark = pytest.mark.cluster

# The stamps Pending and Running, two a member, and the end.
STATUS_WRITES = 2 + 2 * 3 + 1
# Dying before a write is what dying after the last one is, but for an RPC in between: so not all.
# The sample: an RPC without its outcome. tests/unit/defrag/test_runner_model.py dies at every await.
SOME_DEATHS = [(4, False)]
OTHER_DEATHS = [(2, False), (8, False), (9, False), (1, True), (2, True), (3, True), (4, True)]
POD = "etcdmaint-0"


@pytest.mark.timeout(900)
@pytest.mark.parametrize("deaths", [SOME_DEATHS, *soak(OTHER_DEATHS)], ids=["some", "others"])
def test_killed_before_and_after_every_status_write_the_run_is_finished_with_one_rpc_a_member(
    plane: ControlPlane,
    namespace: str,
    proxy: ApiProxy,
    start_operator: OperatorFactory,
    etcd_cluster_factory: EtcdClusterFactory,
    deaths: list[tuple[int, bool]],
) -> None:
    """Whatever was written last, nothing is done twice and nothing left out."""
    etcd = etcd_cluster_factory()
    connect(plane, namespace, etcd)
    for round_, (nth, carried_out) in enumerate(deaths, start=1):
        name = f"run-{round_}"
        killer = Killer(proxy, name, nth, carried_out=carried_out)
        killer.victim = start_operator(pod=POD, kubeconfig=proxy.kubeconfig)
        killer.victim.wait_leading()
        ask(plane, namespace, name=name)
        until(lambda killer=killer: killer.done, f"killed at write {nth}")
        killer.victim.stop()
        proxy.before = proxy.after = None
        heir = start_operator(pod=POD, kubeconfig=proxy.kubeconfig)
        until(lambda name=name: phase_of(plane, namespace, name) in ("Complete", "Failed"), name)
        heir.stop()
        status = status_of(plane, namespace, name)
        where = f"{'after' if carried_out else 'before'} write {nth}"
        assert status["phase"] == "Complete", (where, status)
        assert defragmentations(etcd) == [round_] * 3, where


@pytest.mark.parametrize("of_a_tenant", [*soak(False), True])
def test_killed_while_a_member_defragments_the_run_waits_for_it_and_sends_no_second_rpc(
    of_a_tenant: bool,
    plane: ControlPlane,
    namespace: str,
    proxy: ApiProxy,
    start_operator: OperatorFactory,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """The member goes on by itself; its successor counts it as defragmented."""
    etcd = filled(etcd_cluster_factory)
    connect(plane, namespace, etcd)
    # A tenant's members are read before they are used, and one that is being defragmented does not answer.
    own = f"{namespace}-own" if of_a_tenant else namespace
    if of_a_tenant:
        plane.api.create_namespace(own)
        grant_in(plane, "operator", own)
    victim = start_operator(
        pod=POD, kubeconfig=proxy.kubeconfig, timing=STALLABLE, lease_namespace=own
    )
    with first_turn_stalled(proxy, etcd) as held:
        ask(plane, namespace)
        member = in_flight(held)
        victim.kill()
        heir = start_operator(pod=POD, lease_namespace=own)
        heir.wait_leading()
        until(
            lambda: any(r["message"] == "leads" for r in heir.records()), "the heir has looked", 10
        )
        until(lambda: waits_for(plane, namespace) == "WaitingForMember", "the heir waits")
        assert phase_of(plane, namespace) == "Running"
        assert member.defragmenting()
        assert sum(defragmentations(etcd)) == 0
    until(lambda: phase_of(plane, namespace) in ("Complete", "Failed"), "over")
    assert phase_of(plane, namespace) == "Complete", status_of(plane, namespace)
    assert defragmentations(etcd) == [1, 1, 1]


def test_a_conflict_on_every_status_write_changes_nothing_but_the_time(
    plane: ControlPlane,
    namespace: str,
    proxy: ApiProxy,
    start_operator: OperatorFactory,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """Each write is computed anew on the object as it is then."""
    etcd = etcd_cluster_factory()
    connect(plane, namespace, etcd)
    provoked: list[str] = []
    seen: set[str] = set()

    def provoke(write: Write) -> None:
        if not write.is_status or write.name != "now":
            return
        # A write that is repeated in the next second has other times.
        text = re.sub(r"[\d-]+T[\d:.]+Z", "", str(write.body["status"]))
        if text in seen:
            return
        seen.add(text)
        provoked.append(text)
        path = write.path.removesuffix("/status")
        patch = {"metadata": {"annotations": {"example.com/number": str(len(provoked))}}}
        plane.api.request("PATCH", path, patch)

    proxy.before = provoke
    operator = start_operator(kubeconfig=proxy.kubeconfig)
    ask(plane, namespace)
    until(lambda: phase_of(plane, namespace) in ("Complete", "Failed"), "over")
    assert phase_of(plane, namespace) == "Complete"
    assert defragmentations(etcd) == [1, 1, 1]
    assert len(provoked) >= STATUS_WRITES
    assert (operator.metric("etcdmaint_status_write_conflicts_total") or 0) >= STATUS_WRITES


def test_a_paused_predecessor_that_wakes_up_does_nothing_and_stands_by(
    plane: ControlPlane,
    namespace: str,
    proxy: ApiProxy,
    start_operator: OperatorFactory,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """Stopped between intent and RPC, it must not send the RPC when it goes on."""
    etcd = etcd_cluster_factory()
    connect(plane, namespace, etcd)
    first = start_operator(kubeconfig=proxy.kubeconfig)
    first.wait_leading()
    second = start_operator()
    stopped: list[str] = []

    def stop(write: Write) -> None:
        done = sum(row.get("outcome") == "Defragmented" for row in write.rows)
        if write.in_flight and done == 1 and not stopped:
            stopped.append(write.in_flight)
            first.server.pause()

    proxy.after = stop
    ask(plane, namespace)
    until(lambda: phase_of(plane, namespace) in ("Complete", "Failed"), "over")
    assert phase_of(plane, namespace) == "Complete"
    assert second.leads()
    before = status_of(plane, namespace)
    assert defragmentations(etcd) == [1, 1, 1]
    first.server.resume()
    until(lambda: "this replica stands by" in first.server.log_text(), "it notices")
    assert first.terminate() == 0
    assert defragmentations(etcd) == [1, 1, 1]
    assert status_of(plane, namespace) == before
    assert second.leads()
