"""Waiting for an event ends in the same way on the machine's clock and on any other."""

import asyncio

import pytest

from etcdmaint.clock import SystemClock, wait_for_event
from tests.unit.clock import settle


class OtherClock(SystemClock):
    """As any clock but the machine's, it is asked to sleep."""


@pytest.fixture(params=[SystemClock, OtherClock])
def clock(request):
    return request.param()


@pytest.mark.parametrize("seconds", [-1, 0, 0.01])
async def test_a_wait_ends_without_the_event_when_its_time_is_over(clock, seconds):
    began = clock.monotonic()
    assert await wait_for_event(clock, seconds, asyncio.Event()) is False
    assert clock.monotonic() - began >= seconds * 0.9


async def test_the_event_ends_a_wait(clock):
    event = asyncio.Event()
    asyncio.get_running_loop().call_soon(event.set)
    assert await wait_for_event(clock, 1000, event) is True


async def test_other_tasks_run_although_the_event_has_come_already(clock):
    event, other = asyncio.Event(), asyncio.Event()
    event.set()
    asyncio.get_running_loop().call_soon(other.set)
    assert await wait_for_event(clock, 1000, event)
    assert other.is_set()


async def test_a_wait_can_be_cancelled_and_lets_an_outer_timeout_pass(clock):
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await wait_for_event(clock, 0, asyncio.Event())


async def test_a_clock_that_sleeps_in_its_own_way_decides_when_the_time_is_over():
    class Hurried(SystemClock):
        async def sleep(self, seconds):
            pass

    waiting = asyncio.create_task(wait_for_event(Hurried(), 1000, asyncio.Event()))
    await settle()
    assert waiting.result() is False


async def test_a_wait_on_the_machines_clock_starts_no_task():
    event, before = asyncio.Event(), asyncio.all_tasks()
    waiting = asyncio.create_task(wait_for_event(SystemClock(), 1000, event))
    await settle()
    assert asyncio.all_tasks() - before == {waiting}
    event.set()
    await waiting
