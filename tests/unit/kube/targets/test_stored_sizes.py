"""A connection that was stored with a size below 1Mi, as 0.12.0 has allowed for `volumeSize`."""

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ClusterRef
from etcdmaint.errors import ClusterNotReady
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.health.room.disk import volume_of
from etcdmaint.kube.targets.clusters import TargetFinder
from tests.unit.kube.fakes import FakeApi
from tests.unit.kube.targets.objects import cluster


async def find(field):
    api = FakeApi()
    spec = {"endpoints": ["http://etcd.invalid:2379"], field: 20}
    created = "2026-01-01T00:00:00Z"
    api.put(ETCD_CONNECTIONS, cluster(spec=spec, status={}, metadata__creationTimestamp=created))
    ref = ClusterRef.model_validate({"kind": "EtcdConnection", "name": "c"})
    return await TargetFinder(api, AddressMap()).find("n", ref)


async def test_a_volume_size_without_a_unit_leaves_the_connection_usable():
    target = await find("volumeSize")
    assert (target.volume_size, volume_of(target, 1, file=20_480)) == (20, None)


async def test_the_condition_names_the_memory_size_and_a_size_to_write():
    told = "spec.memorySize.* is only 20 bytes: write a size such as"
    with pytest.raises(ClusterNotReady, match=told) as refusal:
        await find("memorySize")
    assert refusal.value.reason == "InvalidConnection"
