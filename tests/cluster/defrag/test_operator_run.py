"""EtcdDefrags carried out by a real operator on real servers, as a person would see it."""

import pytest

from tests.cluster.conftest import OperatorFactory
from tests.cluster.objects import (
    ask,
    condition,
    connect,
    defrag,
    defragmentations,
    events_of,
    phase_of,
    status_of,
)
from tests.cluster.operator_proxy import ApiProxy
from tests.cluster.operators import until
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.fixtures import EtcdClusterFactory

pytestmark = [pytest.mark.cluster, pytest.mark.core]


def test_an_etcddefrag_defragments_each_member_once_and_says_what_it_did(
    plane: ControlPlane,
    namespace: str,
    proxy: ApiProxy,
    start_operator: OperatorFactory,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """Phases, rows, sums, exactly one RPC a member, and few writes to the Kubernetes API."""
    etcd = etcd_cluster_factory()
    etcd.fill(bytes_live=200_000, bytes_deleted=2_000_000)
    connect(plane, namespace, etcd)
    # A member that answers late is waited for, and that would cost writes as well.
    timing = {"rpc_timeout": 30.0, "metrics_timeout": 30.0}
    operator = start_operator(kubeconfig=proxy.kubeconfig, timing=timing)
    ask(plane, namespace)
    until(lambda: phase_of(plane, namespace) in ("Complete", "Failed"), "over")
    found = defrag(plane, namespace)
    assert found is not None
    status = found["status"]
    assert status["phase"] == "Complete", status
    assert defragmentations(etcd) == [1, 1, 1]
    assert status["defragmented"] == 3
    assert [row["outcome"] for row in status["members"]] == ["Defragmented"] * 3
    assert all(row["dbSizeAfter"] < row["dbSizeBefore"] for row in status["members"])
    assert status["reclaimedBytes"] == sum(row["reclaimedBytes"] for row in status["members"])
    assert condition(found, "Complete")["status"] == "True"
    assert condition(found, "Progressing")["status"] == "False"
    until(lambda: "Complete" in events_of(plane, namespace), "told")
    told = events_of(plane, namespace)
    assert told.count("MemberDefragmented") == 3
    until(
        lambda: not (defrag(plane, namespace) or found)["metadata"].get("finalizers"), "freed", 10
    )
    assert operator.complaints() == []
    assert status_of(plane, namespace) == status
    # And all of it has come through: the CRD knows each field that is written.
    last = proxy.status_writes("now")[-1].body["status"]
    assert {key: status[key] for key in last} == last
    writes = proxy.run_writes("now")
    assert len(writes) <= 5 + 2 * 3, [(w.method, w.path, w.body) for w in writes]
