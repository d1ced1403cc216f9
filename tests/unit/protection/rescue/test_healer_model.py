"""Two healers share a full etcd (`pretended`), with a fault before and after every change.

With ETCDMAINT_EXAMPLES set, it also comes between any two reads.

The model asserts at each Defragment that no other member is at it, and that the sender holds the ticket.
tests/etcd/protection/test_protect.py does the same on real servers.
"""

import asyncio
import os
from dataclasses import replace

import pytest

from etcdmaint.defrag.locking.tickets import (
    HOLD_BELOW_TICKETS,
    TICKETS_KEY,
    TICKETS_RESERVED_FOR_PERSON,
)
from etcdmaint.defrag.record import RunOutcome, RunOver
from etcdmaint.errors import KubeError, RPCTimeout
from tests.unit.defrag.pretended import (
    Fault,
    Process,
    now,
    timeless,
)
from tests.unit.protection.healers import TAKEOVER, hold, keep_healing, tickets
from tests.unit.protection.healers import prepared as prepared
from tests.unit.protection.rescues import FakeHistory, heal, look


async def both(world):
    ends = await asyncio.gather(*(keep_healing(world, n) for n in "ab"), return_exceptions=True)
    for end in ends:
        if isinstance(end, Exception):
            raise end
    await asyncio.gather(*world.working)


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault", [Fault.DIES_AFTER, Fault.STANDS_STILL_FOR_LONG, Fault.ANSWER_LOST, Fault.NOSPACE_GOES]
)
def test_it_heals_with_a_fault_at_every_step(prepared, fault):
    async def once(faults):
        world = await prepared()
        world.faults = faults
        await both(world)
        assert not world.nospace, world.trail
        assert len(tickets(world)) >= 200
        return world

    undisturbed = timeless(once({}))
    assert [member.asked for member in undisturbed.members.values()] == [1, 1, 1]
    assert undisturbed.ticket_holder is None
    changes = {"txn", "confirm", "defragment", "defragmented", "move leader", "disarm"}
    names = undisturbed.awaited[-undisturbed.awaits :]
    every = os.environ.get("ETCDMAINT_EXAMPLES")
    steps = [at for at in range(len(names)) if every or changes & {*names[at : at + 2]}]
    assert len(steps) > 25
    for at in steps:
        timeless(once({at: fault}))


KEPT = HOLD_BELOW_TICKETS + TICKETS_RESERVED_FOR_PERSON


@pytest.mark.parametrize("left", [0, HOLD_BELOW_TICKETS, KEPT, KEPT + 5, KEPT + 8])
def test_automation_leaves_the_reserve_to_a_person(prepared, left):
    async def main():
        world = await prepared(left)
        assert (await keep_healing(world, "a", 300))[-1] == "NoTickets"
        assert len(tickets(world)) >= min(left, KEPT)
        if left:
            assert (await heal(world, FakeHistory(world))).ending is RunOutcome.DONE

    timeless(main())


@pytest.mark.parametrize("left", [2, 3, 8, 256])
def test_a_person_can_break_a_held_ticket_however_few_are_left(prepared, left):
    async def main():
        world = await prepared(left)
        await hold(world)
        with pytest.raises(RunOver, match="held by a rescue"):
            await look(world, FakeHistory(world))
        del world.keys[TICKETS_KEY]  # the model then accepts a run without a ticket
        assert (await heal(world, FakeHistory(world), break_lock=True)).ending is RunOutcome.DONE

    timeless(main())


def test_a_run_waits_out_a_ticket_that_a_restored_snapshot_holds(prepared):
    async def main():
        world = await prepared()
        await hold(world)
        world.nospace = False
        started = []
        process = Process(world, "operator", on_turn=lambda _: started.append(now()))
        rule = replace(process.dependencies().request.rule, all=True)
        assert (await process.sweep(rule=rule).run()).ending is RunOutcome.DONE
        assert TAKEOVER <= started[0] < 2 * TAKEOVER

    timeless(main())


def test_a_run_whose_record_is_in_the_full_etcd_makes_way_after_its_member(prepared):
    class Stacked(Process):
        async def record(self, state):
            if self.world.nospace:
                raise KubeError("database space exceeded")
            await super().record(state)

    async def main():
        world = await prepared()
        world.nospace, world.strikes = False, {"defragment": Fault.NOSPACE_COMES}
        process = Stacked(world, "operator")
        rule = replace(process.dependencies().request.rule, all=True)
        with pytest.raises(KubeError):
            await process.sweep(rule=rule).run()
        assert world.lock() is None
        assert now() < 25
        again = asyncio.create_task(process.sweep(rule=rule).run(world.state))
        await asyncio.sleep(10)
        assert len(tickets(world)) == 256
        assert await keep_healing(world, "a") == ["Rescued"]
        assert (await again).ending is RunOutcome.DONE

    timeless(main())


def test_a_rescue_is_reported_also_if_etcd_is_too_busy_to_answer_after_it(prepared, monkeypatch):
    async def busy(*_):
        raise RPCTimeout("no answer")

    async def main():
        monkeypatch.setattr(FakeHistory, "publish", busy)
        assert await keep_healing(await prepared(), "a") == ["Rescued"]

    timeless(main())


@pytest.mark.parametrize("left", [0, KEPT, KEPT + 8])
def test_an_unattended_run_leaves_the_reserve_and_needs_no_tickets_where_none_were(prepared, left):
    async def main():
        world = await prepared(left)
        if not left:
            del world.keys[TICKETS_KEY]
        process = Process(world, "operator")
        rule = replace(process.dependencies().request.rule, all=True)
        result = await process.sweep(rule=rule, unattended=True, wait_limit_seconds=60.0).run()
        assert len(tickets(world)) >= min(left, KEPT)
        assert (result.state.defragmented == 3) == (not left)
        assert ("left for `etcdmaint rescue`" in result.state.message) == bool(left)

    timeless(main())


def test_a_holder_keeps_its_ticket_through_a_compaction_longer_than_the_takeover(
    prepared, monkeypatch
):
    compact, walks = FakeHistory.compact, []

    async def slow(*arguments):
        walks.append(now())
        await asyncio.sleep(3 * TAKEOVER)
        await compact(*arguments)

    async def main():
        monkeypatch.setattr(FakeHistory, "compact", slow)
        world = await prepared()
        await both(world)
        assert (len(walks), [member.asked for member in world.members.values()]) == (1, [1, 1, 1])

    timeless(main())
