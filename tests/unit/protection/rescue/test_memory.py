"""The automatic rescue stops no member for lack of memory, and never twice."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.defrag.record import RunOutcome
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health.room.batches import Batches, LiveBatches
from etcdmaint.health.room.members import read_members
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.protection.readiness import AllowedActions
from etcdmaint.protection.rescue.memory import why_memory_may_run_out
from tests.unit.clock import FakeClock
from tests.unit.defrag.pretended import MIB, QUOTA, timeless
from tests.unit.protection.full_member import judge_of, live_data_of
from tests.unit.protection.healers import Healer, Replica, client, heal, keep_healing
from tests.unit.protection.healers import prepared as prepared
from tests.unit.protection.parts import GIB, TARGET, cluster_of, rescuer, using
from tests.unit.protection.restarting import beside, by_a_person, in_its_turn


@pytest.mark.parametrize(
    ("memory", "live", "heaviest", "counted", "reason"),
    [
        pytest.param(32, 2, 2, False, None, id="the bytes in use fit"),
        pytest.param(8, 2, 2, False, None, id="the sample fits"),
        pytest.param(4, 2, 0.1, True, None, id="the count fits"),
        pytest.param(4, 2, 2, True, "InsufficientMemory", id="nothing fits"),
    ],
)
async def test_it_counts_only_if_no_cheaper_bound_fits(
    monkeypatch, memory, live, heaviest, counted, reason
):
    target = replace(TARGET, memory_size=memory * GIB)
    judge, cluster, sample = await judge_of(monkeypatch, 8, target)
    meter = live_data_of(estimate=live * GIB, batches=Batches(live * GIB, int(heaviest * GIB)))
    found = await judge.find_before_compaction(cluster, None, sample, meter, HEADROOM_LIMIT)
    assert (meter.batches.called, found and found.reason) == (counted, reason)


@pytest.mark.parametrize(("keys", "reason"), [(4000, "InsufficientMemory"), (200_000, "Protected")])
async def test_protected_says_beforehand_that_large_values_cannot_be_rescued(
    monkeypatch, keys, reason
):
    one, _ = rescuer(monkeypatch, FakeClock(stepped=True), live=400 * MIB)
    cluster = cluster_of(using(0, db_size=GIB, db_size_in_use=500 * MIB, db_size_quota=2 * GIB))
    cluster.metrics.return_value = MemberMetrics(keys=keys)
    await one.step(cluster, replace(TARGET, memory_size=GIB), AllowedActions(rescue=True))
    assert one.condition.reason == reason


async def heal_with(world, memory, heaviest):
    """Let one replica try until it has an outcome. 100 MiB of live data remain."""
    replica = Replica(world, "a", holder="a")
    replica.target = replace(replica.target, memory_size=memory and memory * MIB)
    count = AsyncMock(return_value=LiveBatches(Batches(100 * MIB, heaviest * MIB), 0))
    deps = replace(replica.dependencies(wait_limit_seconds=0.0), count_batches=count)
    one = Healer(replica, deps)
    outcome = await heal(one, client(replica), MemberSizes(QUOTA, 0, QUOTA))
    await asyncio.sleep(1000)
    if world.nospace:
        assert await heal(one, client(replica), MemberSizes(QUOTA, 0, QUOTA)) is None
    return outcome


@pytest.mark.parametrize("away", [30, 10**6], ids=["restarts", "stays down"])
@pytest.mark.parametrize("memory", [None, 600])
def test_after_a_death_that_memory_may_explain_no_replica_defragments_any_member(
    prepared, memory, away
):
    async def main():
        world = await prepared()
        async with beside(in_its_turn(world, world.members[2], 1, away)):
            outcome = await heal_with(world, memory, heaviest=100)
            assert outcome.reason == "InsufficientMemory"
            assert "m2 stopped in its defragmentation" in outcome.message
            assert set(await keep_healing(world, "b")) == {"NoTickets"}
        assert [member.asked for member in world.members.values()] == [0, 1, 0]

    timeless(main())


@pytest.mark.parametrize(("memory", "heaviest"), [(1024, 100), (600, 40), (None, 20)])
def test_a_restart_that_memory_cannot_explain_ends_no_rescue(prepared, memory, heaviest):
    async def main():
        world = await prepared()
        async with beside(in_its_turn(world, world.members[2], 1, 30)):
            assert (await heal_with(world, memory, heaviest)).reason == "Rescued"

    timeless(main())


def test_a_person_may_try_again(prepared):
    async def main():
        world = await prepared()
        async with beside(in_its_turn(world, world.members[2], 1, 30)):
            await heal_with(world, None, heaviest=100)
            assert (await by_a_person(world).preview()).has_enough_tickets
            assert (await by_a_person(world).carry_out(0)).ending is RunOutcome.DONE
        assert world.members[2].asked == 2

    timeless(main())


def test_a_death_in_an_earlier_outage_ends_no_rescue(prepared):
    async def main():
        world = await prepared()
        replica = Replica(world, "a", holder="a")
        replica.target = replace(replica.target, memory_size=None)
        deps = replica.dependencies(wait_limit_seconds=0.0)
        one = Healer(replica, deps)
        full = MemberSizes(QUOTA, 0, QUOTA)
        async with beside(in_its_turn(world, world.members[2], 1, 30)):
            assert (await heal(one, client(replica), full)).reason == "InsufficientMemory"
        await by_a_person(world).carry_out(0)
        await one.prepare(client(replica), 1, MemberSizes(100 * MIB, 100 * MIB, QUOTA))
        world.resize(2000 * MIB, 2000 * MIB)
        world.nospace = True
        assert (await heal(one, client(replica), full)).reason == "Rescued"

    timeless(main())


@pytest.mark.parametrize(("live", "is_refused"), [(150, True), (10, False)])
async def test_no_count_drives_a_heap_beyond_the_memory(live, is_refused):
    cluster = cluster_of(using(0, db_size=2 * GIB, db_size_in_use=2 * GIB, db_size_quota=2 * GIB))
    cluster.metrics.return_value = MemberMetrics(heap_goal_bytes=468 * MIB)
    target = replace(TARGET, memory_size=433 * MIB)
    count = AsyncMock(return_value=Batches(live * MIB, MIB))
    estimate = AsyncMock(return_value=live * MIB)
    why = await why_memory_may_run_out(target, await read_members(cluster, 1), estimate, count)
    assert not count.called
    assert ("needs up to 1.0Gi of memory" in why) if is_refused else not why
