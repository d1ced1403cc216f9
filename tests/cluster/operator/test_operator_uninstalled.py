"""An uninstall deletes the operator's rights while its Pods still run."""

import pytest

from tests.cluster.objects import ask, connect, defragmentations, phase_of
from tests.cluster.operators import grant_in, until
from tests.cluster.turns import STALLABLE, filled, first_turn_stalled, in_flight, lock_is_free
from tests.sampling import soak

pytestmark = pytest.mark.cluster

REFUSED = (
    "etcdmaint_kubernetes_request_duration_seconds_count"
    '{resource="etcddefrags",result="forbidden",verb="get"}'
)


@pytest.mark.parametrize(
    "signalled", [*soak(True), False], ids=["with SIGTERM", "SIGTERM comes late"]
)
def test_without_its_rights_it_begins_no_second_member_and_the_lock_ends(
    plane, namespace, proxy, start_operator, etcd_cluster_factory, signalled
):
    etcd = filled(etcd_cluster_factory)
    connect(plane, namespace, etcd)
    # The Lease outlasts the test, as it outlasts a Pod's grace period: its loss is not what stops the run.
    operator = start_operator(
        kubeconfig=proxy.kubeconfig,
        timing=STALLABLE,
        lease_duration=600.0,
        renew_deadline=500.0,
    )
    with first_turn_stalled(proxy, etcd) as held:
        ask(plane, namespace)
        in_flight(held)
        plane.kubectl("delete", "rolebindings", "--all", f"--namespace={namespace}")
        right = ("patch", "etcd-operator.cozystack.io", "etcddefrags/status", namespace)
        until(lambda: not plane.api.may("operator", *right), "the rights are gone")
        if signalled:
            operator.signal_stop()
    until(lambda: sum(defragmentations(etcd)), "the member is done")
    if not signalled:
        until(lambda: (operator.metric(REFUSED) or 0) >= 10, "it has tried to go on")
        operator.signal_stop()
    assert operator.wait_exit() == 0
    assert lock_is_free(etcd)
    assert sorted(defragmentations(etcd)) == [0, 0, 1]
    assert phase_of(plane, namespace) == "Running"

    grant_in(plane, "operator", namespace)
    plane.kubectl("delete", "leases", "--all", f"--namespace={namespace}")
    start_operator()
    until(lambda: phase_of(plane, namespace) != "Running", "a new install has ended the run")
    assert (phase_of(plane, namespace), defragmentations(etcd)) == ("Complete", [1, 1, 1])
