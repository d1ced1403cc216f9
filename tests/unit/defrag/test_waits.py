"""How often a run asks while it waits, and what it writes meanwhile. etcd is a fake."""

import asyncio
from dataclasses import replace

import pytest

from etcdmaint.defrag.run_queue import RunQueue

from .places import elsewhere, start
from .pretended import Fault, Process, World, timeless


def test_a_queued_run_that_has_begun_asks_once_a_second():
    async def main():
        queue, world = RunQueue(limit=1), World([5.0] * 3)
        process = Process(world, "1")
        start(process, queue)
        await asyncio.sleep(3)
        process.target = replace(process.target, pause_message="an annotation pauses it")
        await asyncio.sleep(10)
        elsewhere(queue, 200.0)
        await asyncio.sleep(1)
        process.target = replace(process.target, pause_message=None)
        await asyncio.sleep(10)
        pauses, sleep = [], process.sleep
        process.sleep = lambda seconds: pauses.append(seconds) or sleep(seconds)
        await asyncio.sleep(30)
        assert (world.state.begun, world.state.reason) == (True, "Queued")
        # The others are the fake's calls, and the keeper of the lock.
        assert {each for each in pauses if 0.001 < each < 15} == {1.0}

    timeless(main())


@pytest.mark.parametrize("stops", [False, True])
def test_a_run_that_is_asked_to_stop_writes_nothing_while_it_waits_for_its_member(stops):
    """Its object may be gone, and a write that finds this would end the wait."""

    async def main():
        world = World([900.0] * 3, strikes={"defragment": Fault.ANSWER_LOST})
        run = start(Process(world, "1"), RunQueue())
        await asyncio.sleep(30)
        assert world.state.message.endswith("it is still being defragmented")
        world.stopping, writes = stops, world.awaited.count("record")
        world.members[world.state.in_flight.member_id].stopped = True
        await asyncio.sleep(90)
        assert (world.awaited.count("record") - writes, run.done()) == (0 if stops else 1, False)

    timeless(main())
