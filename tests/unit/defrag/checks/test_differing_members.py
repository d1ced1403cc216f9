"""A run changes nothing while members differ, whenever that begins (`pretended`)."""

import asyncio

import pytest

from etcdmaint.defrag.record import RunOutcome
from etcdmaint.errors import RPCTimeout
from tests.unit.defrag.pretended import PretendedClient, Process, World, timeless


@pytest.mark.parametrize("after", [0, 1, 2, 3])
def test_no_member_is_defragmented_or_made_leader_and_the_alarm_stays(after):
    world = World([0.1, 0.1, 0.1], nospace=True)

    def diverge(state):
        if state.defragmented == after:
            world.members[2].lost_writes = 3

    result = timeless(Process(world, "one", on_record=diverge).sweep(wait_limit_seconds=0.0).run())
    assert (result.state.defragmented, world.nospace) == (after, True)
    assert (world.leader == 1) == (after < 3)
    assert "m2 differs" in result.state.message


def test_a_run_that_waits_goes_on_when_the_member_is_repaired():
    world = World([0.1, 0.1, 0.1])
    world.members[2].lost_writes = 3

    async def main():
        running = asyncio.create_task(Process(world, "one").sweep().run())
        await asyncio.sleep(100)
        assert world.state.reason == "MembersDiffer"
        world.members[2].lost_writes = 0
        return await running

    assert timeless(main()).state.defragmented == 3


def test_members_that_cannot_be_compared_are_defragmented_and_disarmed(monkeypatch):
    async def silent(self, *, timeout, **_):
        await asyncio.sleep(timeout)
        raise RPCTimeout("no answer")

    monkeypatch.setattr(PretendedClient, "member_list", silent)
    world = World([0.1, 0.1, 0.1], nospace=True)
    result = timeless(Process(world, "one").sweep(wait_limit_seconds=0.0).run())
    assert (result.ending, result.state.defragmented, world.nospace) == (RunOutcome.DONE, 3, False)
