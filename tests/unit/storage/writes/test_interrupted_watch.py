"""A client writes ten times a second. The rate stays true, whenever its member can be watched."""

import asyncio
import math
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from etcdmaint.errors import ConnectionLost
from etcdmaint.etcd.types import KeyValue
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.writes import activity as module
from etcdmaint.storage.writes.activity import WriteActivity, follow
from tests.unit.clock import FakeClock

RATE = 10


@pytest.fixture(autouse=True)
def no_limit_on_real_cpu_time(monkeypatch):
    monkeypatch.setattr(module, "_CPU_SHARE", math.inf)


class Member:
    def __init__(self, clock, away):
        self.clock = clock
        self.away = away

    async def reader(self):
        return SimpleNamespace(client=self)

    def refuse_while_away(self):
        if self.away[0] <= self.clock.time < self.away[1]:
            raise ConnectionLost("connection reset")

    async def range(self, *_, **__):
        return SimpleNamespace(kvs=[])

    @asynccontextmanager
    async def watch(self, *_, **__):
        self.refuse_while_away()
        yield self.changes()

    async def changes(self):
        while True:
            await self.clock.sleep(1 / RATE)
            self.refuse_while_away()
            revision = round(self.clock.time * RATE)
            change = SimpleNamespace(kv=KeyValue(b"/app/key", b"x", 2, 1, revision))
            yield SimpleNamespace(events=[change])


async def watched_for_eight_seconds(away, confirms_after=0):
    clock = FakeClock(stepped=True)
    activity = WriteActivity(clock, ObjectReader(Keyspace()))
    await clock.advance(confirms_after)
    following = asyncio.create_task(follow(Member(clock, away), activity))
    await clock.advance(8 - confirms_after)
    following.cancel()
    return activity


@pytest.mark.parametrize(
    ("away", "share_seen", "fault"),
    [
        pytest.param((2, 99), 0.25, "connection reset", id="for good"),
        pytest.param((2, 5.5), 0.5, "", id="for a while"),
        pytest.param((0.05, 3.5), 0.5, "", id="before the first write"),
    ],
)
async def test_the_time_in_which_a_member_is_away_does_not_lower_the_rate(away, share_seen, fault):
    activity = await watched_for_eight_seconds(away)
    assert activity.writes_per_second == pytest.approx(RATE, rel=0.06)
    assert activity.share_seen == pytest.approx(share_seen, abs=0.03)
    assert activity.fault == fault


async def test_the_wait_for_a_slow_member_to_confirm_the_watch_does_not_lower_the_rate():
    activity = await watched_for_eight_seconds(away=(99, 99), confirms_after=5)
    assert activity.writes_per_second == pytest.approx(RATE, rel=0.06)
    assert activity.share_seen == 1


@pytest.mark.parametrize("writes", [1, 4, 16, 400])
def test_a_burst_before_the_member_goes_away_is_not_taken_for_a_flood(writes):
    clock = FakeClock()
    activity = WriteActivity(clock, ObjectReader(Keyspace()))
    clock.time = 1.5
    activity.add(KeyValue(b"/app/key", b"x", 2, 1, n + 1) for n in range(writes))
    activity.interrupt("connection reset")
    clock.time = 8
    assert activity.writes_per_second == pytest.approx(writes / 8)
    assert activity.share_seen == 1


async def test_fading_during_an_interruption_changes_neither_the_rate_nor_the_share():
    activity = await watched_for_eight_seconds(away=(2, 99))
    before = activity.writes_per_second, activity.share_seen
    activity.fade(0.5)
    assert (activity.writes_per_second, activity.share_seen) == pytest.approx(before)
