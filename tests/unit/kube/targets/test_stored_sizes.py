"""A connection that was stored with a size below 1Mi is refused by the name of that field."""

import pytest

from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.defrag import ClusterRef
from etcdmaint.errors import ClusterNotReady
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.kube.targets.clusters import Clusters
from tests.unit.kube.fakes import FakeApi
from tests.unit.kube.targets.objects import cluster


@pytest.mark.parametrize("field", ["volumeSize", "memorySize"])
async def test_the_condition_names_the_field_and_a_size_to_write(field):
    api = FakeApi()
    spec = {"endpoints": ["http://etcd.invalid:2379"], field: 20}
    created = "2026-01-01T00:00:00Z"
    api.put(ETCD_CONNECTIONS, cluster(spec=spec, status={}, metadata__creationTimestamp=created))
    ref = ClusterRef.model_validate({"kind": "EtcdConnection", "name": "c"})
    told = f"spec.{field}.* is only 20 bytes: write a size such as"
    with pytest.raises(ClusterNotReady, match=told) as refusal:
        await Clusters(api, AddressMap()).find("n", ref)
    assert refusal.value.reason == "InvalidConnection"
