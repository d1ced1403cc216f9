"""What quota protection tells a policy's run of a burst."""

from unittest.mock import AsyncMock, Mock

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.handlers.clusters.etcds import Etcds
from tests.unit.handlers.etcds import World


async def test_a_burst_outlasts_an_update_of_the_connection_unless_that_ends_early_compaction():
    world = World()
    await world.connect(quotaProtection={"earlyCompaction": True})
    obj = await world.api.get(ETCD_CONNECTIONS, "ns", "etcd")
    controller, it = world.connections, world.protection
    it._step = AsyncMock(return_value=(0, Condition(True, "Protected", "")))
    it.protector = Mock(is_quota_near=False)
    await it.reconcile()
    it.protector.is_quota_near = True
    controller.on_update(obj)
    assert Etcds([controller]).is_in_write_burst(it.ref.key)
    obj["spec"]["quotaProtection"] = {"rescue": True}
    controller.on_update(obj)
    await it.reconcile()
    assert not Etcds([controller]).is_in_write_burst(it.ref.key)
