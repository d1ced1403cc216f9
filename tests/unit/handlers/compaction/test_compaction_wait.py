"""Restarts that come sooner than the interval are a stall. Fakes stand in for the servers."""

from contextlib import asynccontextmanager

import pytest

from etcdmaint.api.names import PAUSED_ANNOTATION
from etcdmaint.errors import MemberUnreachable
from tests.unit.handlers.etcds import World, working

EVERY = {"compaction": {"interval": "15m"}}
INTERVAL = 900
SHORT_LIFE = 700
STALLED = "CompactionStalled"
either = pytest.mark.parametrize("pages", [True, False], ids=["metrics", "blind"])


class Operator:
    """One process after the other, with the same etcd, objects and clock."""

    def __init__(self, pages=True):
        self.pages = pages
        self.reasons = []
        self.last = World()
        self.etcd = self.last.etcd

    @asynccontextmanager
    async def process(self, lead_to=None, **spec):
        world = World(self.last.api, self.last.clock)
        world.etcd = self.etcd
        world.tells_history = True
        world.metrics_answer = self.pages
        world.lead_to = lead_to
        self.last = world
        async with working(world=world):
            await world.connect(**EVERY | spec)
            yield world
        self.reasons += world.reasons

    async def live(self, times=1, seconds=SHORT_LIFE, **how):
        """Return the reason of the condition at the end of each life."""
        reasons = []
        for _ in range(times):
            self.etcd.write(5)
            async with self.process(**how) as world:
                await world.clock.advance(seconds)
                reasons.append(world.condition()["reason"])
        return reasons


def is_stalled(world):
    it = world.measured
    return it.compaction.is_stalled


@either
async def test_further_restarts_get_no_fresh_intervals_until_a_round_is_held(pages):
    operator = Operator(pages)
    assert await operator.live(5) == ["Starting"] * 3 + [STALLED] * 2
    async with operator.process() as world:
        await world.clock.advance(INTERVAL - 10)
        assert is_stalled(world)
        assert not world.etcd.compactions
        assert "restarts, or set a shorter interval" in world.condition()["message"]
        await world.clock.advance(60)
        assert not is_stalled(world)
    assert await operator.live(2) == ["Starting"] * 2
    assert operator.reasons == [STALLED, "CompactionResumed"]


@pytest.mark.parametrize("first_life", [SHORT_LIFE, INTERVAL + 60])
async def test_one_restart_gets_fresh_intervals_however_long_the_operator_was_away(first_life):
    operator = Operator()
    await operator.live(seconds=first_life)
    await operator.last.clock.advance(10 * INTERVAL)
    assert await operator.live(seconds=INTERVAL + 60) == ["WonLast"]
    assert not operator.reasons


async def test_the_end_of_a_pause_gets_fresh_intervals_once():
    operator = Operator()
    await operator.live(2)
    async with operator.process(annotations={PAUSED_ANNOTATION: "true"}) as world:
        await world.clock.advance(3 * INTERVAL)
        await world.connect(**EVERY)
        await world.clock.advance(SHORT_LIFE)
    assert await operator.live(2) == ["Starting", STALLED]


@either
@pytest.mark.parametrize("by_the_key", [True, False])
async def test_compactions_between_two_processes_are_no_stall(pages, by_the_key):
    operator = Operator(pages)
    for _ in range(6):
        await operator.live()
        operator.etcd.compacted = operator.etcd.revision
        if by_the_key:
            operator.etcd.tell(b"%d" % operator.etcd.compacted)
    assert not operator.reasons


async def test_writes_to_an_aged_etcd_without_metrics_are_not_taken_for_compactions():
    operator = Operator(pages=False)
    operator.etcd.revision = 500_000
    operator.etcd.compacted = 499_900
    assert await operator.live(6) == ["Starting"] * 3 + [STALLED] * 3
    assert operator.reasons == [STALLED]


@either
async def test_a_compaction_by_hand_ends_the_stall(pages):
    operator = Operator(pages)
    await operator.live(4)
    async with operator.process() as world:
        await world.clock.advance(10)
        world.etcd.compacted = world.etcd.revision
        await world.clock.advance(SHORT_LIFE)
        assert not is_stalled(world)
    assert await operator.live(2) == ["Starting"] * 2
    assert operator.reasons == [STALLED, "CompactionResumed"]


async def test_the_advised_shorter_interval_ends_the_stall():
    operator = Operator()
    await operator.live(4)
    assert await operator.live(2, compaction={"interval": "5m"}) == ["WonLast"] * 2
    assert operator.reasons == [STALLED, "CompactionResumed"]


async def test_a_process_that_never_reaches_etcd_hands_the_wait_on():
    operator = Operator()
    await operator.live(2)
    await operator.live(lead_to=MemberUnreachable("no answer"))
    assert await operator.live() == [STALLED]


async def test_a_restore_begins_another_wait():
    operator = Operator()
    operator.etcd.revision = 5000
    operator.etcd.compacted = 4000
    await operator.live(3)
    operator.etcd.revision = 100
    operator.etcd.compacted = 50
    assert await operator.live(3) == ["Starting", "Starting", STALLED]
