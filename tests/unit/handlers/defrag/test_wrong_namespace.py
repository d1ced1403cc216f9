"""An object that misses the control plane's connection is told where that is."""

import pytest

from etcdmaint.api.custom_resources.defrag import ClusterRef
from etcdmaint.api.vocabulary import ClusterKind
from etcdmaint.errors import ClusterNotFound
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.handlers.defrag.policy_runs import cluster_fault
from etcdmaint.kube.targets.clusters import TargetFinder
from tests.unit.kube.fakes import FakeApi


@pytest.mark.parametrize("kind", ClusterKind)
@pytest.mark.parametrize(
    ("namespace", "name", "is_told"),
    [("default", "kube-etcd", True), ("kube-system", "kube-etcd", False), ("shop", "etcd", False)],
)
async def test_a_run_and_a_policy_are_pointed_to_kube_system(kind, namespace, name, is_told):
    with pytest.raises(ClusterNotFound) as raised:
        await TargetFinder(FakeApi(), AddressMap()).find(
            namespace, ClusterRef(name=name, kind=kind)
        )
    _, of_policy = cluster_fault((namespace, name, kind), None)
    for message in (str(raised.value), of_policy):
        assert ("use the namespace kube-system" in message) == is_told
