"""What is learned in an outage ends with it, also while protection is paused. The etcd is pretended."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.errors import MemberUnreachable, NoDiskSpace, RPCTimeout
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.protection import overload_finder, protector
from etcdmaint.protection.entry_sizes.past_writes import PastWrites
from etcdmaint.protection.outage import Outage
from etcdmaint.protection.phases import NoNews, Rescued
from etcdmaint.protection.rescue.live_data import LiveDataMeter
from etcdmaint.protection.rescue.rescue import Rescue
from etcdmaint.protection.writer_search import WriterSearch
from etcdmaint.storage.writes.watch_cost import WIDE_LOADED_BYTES
from tests.unit.clock import FakeClock
from tests.unit.defrag.pretended import QUOTA, PretendedClient, timeless
from tests.unit.protection.parts import GIB, TARGET, cluster_of, rescuer, using
from tests.unit.protection.protected import BOTH, RESCUE, fill, with_tickets

NO_RESCUE = replace(BOTH, rescue=False)


@pytest.fixture
def scene(monkeypatch):
    scene = with_tickets(monkeypatch)
    timeless(scene.step(RESCUE))
    return scene


async def give_up(scene):
    """Fill etcd, and let a member's disk refuse the copy. No further attempt is made in that outage."""
    with pytest.MonkeyPatch.context() as disk:
        disk.setattr(PretendedClient, "defragment", AsyncMock(side_effect=NoDiskSpace("full")))
        assert await fill(scene) == "NoDiskSpace"


async def step_while_paused(scene):
    target = scene.target
    scene.target = replace(target, pause_message="an annotation pauses it")
    assert await scene.step(RESCUE) == "Paused"
    scene.target = target


async def end_outage_while_paused(scene):
    """A person ends it with etcdctl, which writes no tickets."""
    scene.use(0.1)
    scene.world.set_nospace(False)
    await step_while_paused(scene)


def test_a_rescue_that_has_given_up_is_tried_in_the_next_outage(scene):
    async def main():
        await give_up(scene)
        await end_outage_while_paused(scene)
        return await fill(scene)

    assert timeless(main()) == "Rescued"


def test_after_a_pause_within_the_same_outage_it_still_has_given_up_and_says_why(scene):
    async def main():
        await give_up(scene)
        asked = [each.asked for each in scene.world.members.values()]
        await step_while_paused(scene)
        await scene.sleep(3600)
        assert await scene.step(RESCUE) == "NoDiskSpace"
        assert [each.asked for each in scene.world.members.values()] == asked

    timeless(main())


def test_an_outage_that_takes_over_the_back_off_says_why_the_rescue_has_given_up(scene):
    """It does so while a member is cut off."""
    standby = scene.protector._standby

    async def main():
        await give_up(scene)
        standby.backoff_for_new_outage = lambda: standby._backoff
        await end_outage_while_paused(scene)
        return await fill(scene)

    assert timeless(main()) == "NoDiskSpace"


async def read_late(scene):
    with pytest.MonkeyPatch.context() as link:
        link.setattr(PretendedClient, "range", AsyncMock(side_effect=RPCTimeout("no answer")))
        assert await scene.step(RESCUE) == "RPCTimeout"


async def fail_to_dial(scene):
    scene.protector.note_unreachable(Condition(False, "MemberUnreachable", "no member answers"))
    assert scene.protector.condition.reason == "MemberUnreachable"


async def turn_the_rescue_off(scene):
    assert await scene.step(NO_RESCUE) == "RescueOff"


@pytest.mark.parametrize("is_locked", [False, True])
@pytest.mark.parametrize("trouble", [read_late, fail_to_dial, turn_the_rescue_off])
def test_once_a_trouble_is_over_it_says_again_why_it_has_given_up(scene, trouble, is_locked):
    async def main():
        await give_up(scene)
        refusal = scene.protector.condition
        await trouble(scene)
        if is_locked:
            scene.move_tickets(1)
        scene.events.clear()
        for _ in range(3):
            await scene.step(RESCUE)
            assert scene.protector.condition == refusal
        assert scene.events.count("NoDiskSpace") == 1

    timeless(main())


def test_the_error_that_has_ended_a_rescue_shows_during_the_back_off(scene, monkeypatch):
    monkeypatch.setattr(Rescue, "carry_out", rescue := AsyncMock(side_effect=RPCTimeout("late")))

    async def main():
        return await fill(scene), await scene.step(RESCUE)

    assert timeless(main()) == ("RPCTimeout", "RPCTimeout")
    assert rescue.await_count == 1


@pytest.mark.parametrize(
    ("allowed", "in_use", "is_sampled"),
    [(RESCUE, 1, True), (RESCUE, 0.8, False), (NO_RESCUE, 1, False)],
)
def test_a_sample_that_the_rescue_needs_is_taken_during_the_search_for_the_writer(
    scene, monkeypatch, allowed, in_use, is_sampled
):
    monkeypatch.setattr(
        LiveDataMeter, "estimate", estimate := AsyncMock(side_effect=RPCTimeout("busy"))
    )
    seen = []

    async def search(*_, **__):
        await asyncio.sleep(3)
        seen.append((estimate.called, scene.world.nospace))

    monkeypatch.setattr(WriterSearch, "search", search)
    scene.world.resize(QUOTA, int(in_use * QUOTA))
    scene.world.nospace = True
    assert timeless(scene.step(allowed)) == ("Rescued" if allowed.rescue else "RescueOff")
    assert seen == [(is_sampled, True)]


@pytest.mark.parametrize(
    ("memory", "heap", "allowed", "is_wide"),
    [
        (4 * GIB, GIB, RESCUE, True),
        (4 * GIB, 2 * GIB, RESCUE, False),
        (4 * GIB, None, RESCUE, False),
        (None, GIB, RESCUE, False),
        (4 * GIB, GIB, NO_RESCUE, False),
    ],
)
async def test_only_a_rescue_with_ample_memory_searches_in_wide_steps(
    monkeypatch, memory, heap, allowed, is_wide
):
    one, _ = rescuer(monkeypatch, FakeClock(stepped=True))
    monkeypatch.setattr(WriterSearch, "search", search := AsyncMock(return_value=None))
    monkeypatch.setattr(Outage, "try_rescue", AsyncMock(return_value=NoNews.BACKING_OFF))
    cluster = cluster_of(using(100, errors=("memberID:1 alarm:NOSPACE ",)))
    cluster.metrics.return_value = heap and MemberMetrics(heap_goal_bytes=heap)
    await one.step(cluster, replace(TARGET, memory_size=memory), allowed)
    may_load = search.call_args.args[2]
    assert bool(may_load and await may_load(WIDE_LOADED_BYTES)) == is_wide


@pytest.mark.parametrize("is_ample", [True, False])
def test_a_member_with_ample_memory_has_its_history_read_for_the_hold_during_the_search(
    scene, monkeypatch, is_ample
):
    read, seen = AsyncMock(return_value=PastWrites(1 << 20, 2000)), []

    async def search(*_):
        await asyncio.sleep(3)
        seen.append(read.called)

    monkeypatch.setattr(WriterSearch, "search", search)
    monkeypatch.setattr(overload_finder, "read_past_writes", read)
    monkeypatch.setattr(protector, "has_memory_to_load", AsyncMock(return_value=is_ample))
    scene.target = replace(scene.target, memory_size=4 * GIB)
    scene.use(1)
    scene.world.nospace = True
    assert timeless(scene.step(RESCUE)) == "LogFillsMemory"
    assert (seen, read.call_count) == ([is_ample], 1)
    assert bool(read.call_args.args[1]) == is_ample


def test_the_live_data_of_the_last_outage_does_not_count_in_the_next(scene, monkeypatch):
    counts = {}

    async def count_once(meter, *_):
        return counts.setdefault(meter, scene.live)

    for name in "estimate", "upper_estimate", "measure":
        monkeypatch.setattr(LiveDataMeter, name, count_once)

    async def main():
        little, scene.live = scene.live, QUOTA
        assert await fill(scene) == "LiveDataTooLarge"
        scene.live = little
        await end_outage_while_paused(scene)
        return await fill(scene)

    assert timeless(main()) == "Rescued"


@pytest.mark.parametrize(
    ("outcome", "was_forestalled"), [(Rescued("Rescued."), False), (NoNews.OVERTAKEN, True)]
)
async def test_the_standby_learns_once_who_has_ended_an_outage(
    monkeypatch, outcome, was_forestalled
):
    protector, standby = rescuer(monkeypatch, FakeClock(stepped=True))
    standby.heal.return_value = outcome
    healed = using(100, db_size=1000, db_size_in_use=1000)
    for status in using(100, errors=("memberID:1 alarm:NOSPACE ",)), healed, healed:
        await protector.step(cluster_of(status), TARGET, RESCUE)
    standby.note_end_of_outage.assert_called_once_with(was_forestalled=was_forestalled)
    assert standby.presence.note_writes.call_count == 2


@pytest.mark.parametrize(
    ("before", "seconds", "reason"),
    [(100, 3, "Rescued"), (1500, 3, "LogFillsMemory"), (100, 200, "LogFillsMemory")],
)
def test_the_heap_that_wide_reads_leave_causes_no_hold(scene, monkeypatch, before, seconds, reason):
    async def search(*_):
        await asyncio.sleep(seconds)
        scene.shown["heap_goal_bytes"] = 1500 << 20

    monkeypatch.setattr(WriterSearch, "search", search)
    scene.target = replace(scene.target, memory_size=12 * GIB)
    scene.entry = 1 << 20
    scene.shown["heap_goal_bytes"] = before << 20
    assert timeless(fill(scene)) == reason


def test_a_member_that_goes_away_during_the_search_ends_no_protection(scene, monkeypatch):
    async def goes_away(cluster, *_):
        monkeypatch.setattr(type(cluster), "client", Mock(side_effect=MemberUnreachable("gone")))
        return True

    monkeypatch.setattr(protector, "has_memory_to_load", goes_away)
    assert timeless(fill(scene)) == "MemberUnreachable"
