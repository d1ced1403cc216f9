"""What a person has changed counts before history is dropped, also if the watch has not told of it."""

from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target
from etcdmaint.protection.early_compaction import prevention
from tests.unit.handlers.etcds import World, working

KEY = ("etcdconnections", "ns", "etcd")
PAUSED = {"etcdmaint.io/paused": "true"}
CHANGES = {
    "nothing": lambda api, obj: None,
    "API away": lambda api, obj: setattr(api, "outages", 100),
    "API silent": lambda api, obj: setattr(api, "get", AsyncMock(side_effect=TimeoutError)),
    "paused": lambda api, obj: obj["metadata"].update(annotations=PAUSED),
    "deleted": lambda api, obj: api.objects.clear(),
    "another object": lambda api, obj: obj["metadata"].update(uid="other"),
    "turned off": lambda api, obj: obj["spec"].pop("quotaProtection"),
}


@pytest.mark.parametrize("change", CHANGES)
async def test_protection_reads_its_object_first_and_needs_no_answer(change, monkeypatch):
    world = World()
    await world.connect(quotaProtection={"earlyCompaction": True, "rescue": True})
    it = world.protection
    it.generation, it.etcd.target = 1, Target(seeds=(Endpoint("one"),))
    monkeypatch.setattr(world, "find", AsyncMock(return_value=it.etcd.target))
    CHANGES[change](world.api, world.api.objects[KEY])
    sampler = Mock(sizes={0: Mock()})
    early = prevention.EarlyCompactionDriver(it.protector._deps, sampler, it.protector._log_guard)
    early.compactor = Mock(start_compaction=AsyncMock(return_value=False))
    await early._run(Mock(members=()), it.etcd.target, 5, 0)
    rescues = not (await it.protector._deps.environment.look()).pause_message
    goes_on = change == "nothing" or change.startswith("API")
    assert (early.compactor.start_compaction.called, rescues) == (goes_on, goes_on)


async def test_a_regular_compaction_reads_the_pause_first():
    async with working() as world:
        await world.connect(compaction={"interval": "10s"})
        (compactor,) = world.compactors
        world.api.objects[KEY]["metadata"]["annotations"] = PAUSED
        state = compactor.state
        await world.clock.advance(10)
        assert (compactor.state, world.condition()["reason"]) == (state, "Paused")


async def test_a_replica_whose_rescue_is_refused_reads_the_member_list_again():
    """A standby may still take a member for the learner that it was minutes ago."""
    world = World()
    await world.connect(quotaProtection={"rescue": True})
    it = world.protection
    cluster = await it.etcd.open(it.generation)
    cluster.refresh = AsyncMock()
    it.protector = Mock(
        step=AsyncMock(return_value=1.0),
        condition=Condition(False, "Learner", ""),
        sampler=Mock(sizes=dict.fromkeys(cluster.members), alarms={"NOSPACE"}),
        is_quota_near=False,
        incidents=(),
    )
    for _ in range(10):
        await it.reconcile()
        await world.clock.advance(1)
    assert cluster.refresh.await_count == 1
