"""The heartbeat fails as a check when the event loop gets to nothing any more, and only then."""

import asyncio

import pytest

from etcdmaint.observability.heartbeat import Heartbeat
from tests.unit.clock import FakeClock, settle


async def test_it_is_fresh_for_30_seconds_and_stale_until_the_next_beat() -> None:
    clock = FakeClock(stepped=True)
    heartbeat = Heartbeat(clock, lambda _: None)
    clock.time += 30
    assert heartbeat() is None
    clock.time += 1
    assert heartbeat() == "the event loop last ran 31 s ago, more than 30 s"
    beating = asyncio.create_task(heartbeat.run())
    await settle()
    await clock.advance(1)
    assert heartbeat() is None
    beating.cancel()


async def test_it_beats_and_says_how_late() -> None:
    clock = FakeClock(stepped=True)
    lags: list[float] = []
    beating = asyncio.create_task(Heartbeat(clock, lags.append).run())
    for _ in range(3):
        await settle()
        clock.time += 1.25
        await clock.advance(0)
    beating.cancel()
    assert lags == pytest.approx([0.25, 0.25, 0.25])
