"""A run that waits for an absent member has no place under the limit, and still excludes others.

The limit is one run. Each etcd is a fake.
"""

import asyncio
from dataclasses import replace
from functools import partial

import pytest

from etcdmaint.defrag.locking.tickets import refill
from etcdmaint.defrag.record import RunOutcome
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.defrag.run_queue import RunQueue
from etcdmaint.errors import LockHeld
from tests.unit.defrag.lost_calls import other_client

from .places import asked, elsewhere, start
from .pretended import Fault, Process, Rival, World, now, timeless

WAYS = ["refuses", "hangs"]
MOMENTS = ["in flight", "between turns"]


class Absence:
    """A run whose member goes away in the first turn, or right after it."""

    def __init__(self, moment="between turns", way="refuses", **world):
        self.queue = RunQueue(limit=1)
        self.world = World([1.0] * 3, **world)
        self.process = Process(self.world, "1", on_turn=partial(self._leave, moment, way))

    def _leave(self, moment, way, turn):
        if turn.row.in_flight == (moment == "in flight"):
            self.process.on_turn = None
            member = self.world.members[turn.row.member_id if turn.row.in_flight else 3]
            field = "stopped" if way == "refuses" else "down"
            if turn.row.in_flight:
                self.world.strikes["defragment"] = Fault.ANSWER_LOST
                asyncio.get_running_loop().call_later(0.5, setattr, member, field, True)
                self.world.tells &= way == "refuses"
            else:
                setattr(member, field, True)

    async def begin(self):
        self.run = start(self.process, self.queue)
        await asyncio.sleep(90)
        assert (self.world.state.waiting, asked(self.world)) == (True, 1)
        return self

    def end(self):
        for member in self.world.members.values():
            member.stopped = member.down = False

    async def restart_operator(self):
        self.run.cancel()
        await asyncio.wait([self.run])
        self.queue = RunQueue(limit=1)
        self.process = Process(self.world, "2")

    def resume(self):
        self.run = start(self.process, self.queue, state=self.world.state, age_seconds=now())

    async def crowd(self, takes=200.0):
        """Another etcd's run takes the place, and then the member returns."""
        other = elsewhere(self.queue, takes)
        await asyncio.sleep(5)
        self.end()
        await asyncio.sleep(40)
        assert (self.world.state.reason, asked(self.world)) == ("Queued", 1)
        assert "which is the limit of --max-concurrent-runs" in self.world.state.message
        return other


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("moment", MOMENTS)
def test_another_etcd_gets_the_place_and_the_run_needs_one_to_go_on(moment, way):
    async def main():
        it = await Absence(moment, way).begin()
        assert (it.queue.free, it.queue.has_room("a", (), full=False), it.queue.running) == (
            1,
            True,
            1,
        )
        _, other = await it.crowd()
        assert it.world.lock()
        assert (await other).state.defragmented == 2
        assert asked(it.world) == 1
        assert (await it.run).state.defragmented == 3

    timeless(main())


@pytest.mark.parametrize("moment", MOMENTS)
@pytest.mark.parametrize("name", ["a/second", "b/second"])
@pytest.mark.parametrize("full", [False, True])
def test_it_keeps_other_runs_off_its_etcd_with_or_without_a_lock(moment, name, full):
    """The second run has a free place and a healthy etcd, until the first one next looks."""

    async def main():
        it = await Absence(moment, nospace=full).begin()
        await asyncio.sleep(200)
        assert bool(it.world.lock()) != full
        it.process.still_until = now() + 60
        it.end()
        second = Rival(it.world, "1")
        later = start(second, it.queue, name, rule=DefragRule(all=True), created="2026")
        await asyncio.sleep(50)
        assert (it.queue.free, second.own.reason, asked(it.world)) == (1, "Queued", 1)
        first = (await it.run).state
        assert first.defragmented == 3
        assert (await later).state.started_at >= first.completed_at

    timeless(main())


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("moment", MOMENTS)
def test_a_resumed_run_takes_no_place_for_its_wait(moment, way):
    async def main():
        it = await Absence(moment, way).begin()
        await it.restart_operator()
        it.resume()
        if (moment, way) == ("in flight", "hangs"):
            await asyncio.sleep(15)  # Its first look at that member has to time out.
        for _ in range(300):
            await asyncio.sleep(0.1)
            assert it.queue.free == 1
        assert it.world.lock().epoch == "2"
        await it.crowd()
        assert (await it.run).state.defragmented == 3

    timeless(main())


@pytest.mark.parametrize("reason", ["Running", "WaitingForMember"])
def test_a_resumed_run_takes_its_lock_over_while_no_place_is_free(reason):
    async def main():
        it = await Absence("in flight").begin()
        await it.restart_operator()
        it.world.state = replace(it.world.state, reason=reason)
        elsewhere(it.queue, 200.0)
        await asyncio.sleep(5)
        it.resume()
        await asyncio.sleep(1)
        assert it.world.lock().epoch == "2"
        await asyncio.sleep(200)
        assert (it.world.lock().epoch, it.world.state.reason) == ("2", "WaitingForMember")

    timeless(main())


@pytest.mark.parametrize("tells", [True, False])
def test_a_member_at_work_keeps_the_place_past_its_timeout(tells):
    async def main():
        queue = RunQueue(limit=1)
        world = World([300.0] * 3, tells=tells, strikes={"defragment": Fault.ANSWER_LOST})
        start(Process(world, "1"), queue)
        await asyncio.sleep(55)
        assert (world.state.reason, queue.free) == ("WaitingForMember", 0)
        await asyncio.sleep(45)
        assert queue.free == 0

    timeless(main())


def test_a_member_that_is_found_at_work_again_counts_beyond_the_limit():
    async def main():
        it = Absence("in flight")
        it.world.members[2].takes = it.world.members[3].takes = 900.0
        await it.begin()
        assert "The run waits until" in it.world.state.message
        elsewhere(it.queue, 200.0)
        await asyncio.sleep(5)
        it.end()
        await asyncio.sleep(20)
        assert it.queue.free == -1
        assert it.world.state.message.endswith("it is still being defragmented")

    timeless(main())


def test_a_short_wait_keeps_the_place():
    async def main():
        it = Absence()
        run = start(it.process, it.queue)
        other, _ = elsewhere(it.queue)
        await asyncio.sleep(10)
        it.end()
        await run
        assert (asked(it.world), asked(other)) == (3, 0)

    timeless(main())


def test_with_a_place_again_it_judges_the_cluster_as_it_is_then():
    async def main():
        it = await Absence().begin()
        _, other = await it.crowd()
        it.world.members[1].down = True
        await other
        await asyncio.sleep(60)
        assert (it.world.state.reason, asked(it.world), it.queue.free) == ("RPCTimeout", 1, 1)
        it.world.members[3].db_size = it.world.members[3].in_use
        it.end()
        assert (await it.run).state.row(3).reason == "BelowThreshold"

    timeless(main())


def test_it_gets_the_next_place_before_a_run_that_has_not_begun():
    async def main():
        it = await Absence().begin()
        await it.crowd()
        third, run = elsewhere(it.queue, name="a/a", cluster_id=3)
        # The place becomes free while only the other run asks for it.
        it.process.still_until = now() + 400
        it.world.leases = dict.fromkeys(it.world.leases, (900.0, now() + 900))
        await it.run
        assert (asked(it.world), asked(third)) == (3, 0)
        assert (await run).ending is RunOutcome.DONE

    timeless(main())


def test_a_namespace_with_fewer_runs_still_goes_first():
    queue = RunQueue(limit=2)
    idle, first, second = (queue.arrive(f"a/{n}", "2026", f"ref{n}") for n in range(3))
    queue.start(idle, 1)
    idle.gave_up_slot = True
    queue.start(first, 2)
    queue.start(second, 3)
    other = queue.arrive("b/now", "2027", "ref")
    with pytest.raises(LockHeld, match="limit"):
        queue.check(other)
    queue.leave(first)
    with pytest.raises(LockHeld, match="limit"):
        queue.take_slot(idle)
    queue.start(other, 4)


@pytest.mark.parametrize("tickets", [False, True])
@pytest.mark.parametrize("fills", ["while its member is absent", "while it waits for a place"])
def test_it_makes_way_for_a_rescue_and_needs_no_place_on_a_full_etcd(tickets, fills):
    async def main():
        it = Absence()
        if tickets:
            await refill(other_client(it.world), 120, timeout=5)
        await it.begin()
        if fills == "while its member is absent":
            _, other = elsewhere(it.queue, 200.0)
            it.world.set_nospace(True)
            await asyncio.sleep(16)
            assert it.world.lock() is None
            it.end()
        else:
            _, other = await it.crowd()
            it.world.set_nospace(True)
            await asyncio.sleep(25)
            assert (it.world.lock(), it.world.ticket_holder, asked(it.world)) == (None, None, 1)
        assert (await it.run).state.defragmented == 3
        assert not other.done()

    timeless(main())


def test_a_run_that_has_exceeded_the_limit_for_a_member_at_work_needs_a_place_for_the_next():
    async def main():
        it = Absence("in flight")
        it.world.members[2].takes = it.world.members[3].takes = 150.0
        await it.begin()
        _, other = elsewhere(it.queue, 200.0)
        await asyncio.sleep(5)
        it.end()
        await other
        assert asked(it.world) == 1
        assert (await it.run).state.defragmented == 3

    timeless(main())


def test_nobody_is_told_to_start_a_member_that_may_be_at_work():
    async def main():
        world = World([300.0] * 3, tells=False, strikes={"defragment": Fault.ANSWER_LOST})
        start(Process(world, "1"), RunQueue(limit=1))
        await asyncio.sleep(55)
        assert world.state.reason == "WaitingForMember"
        assert "start it" not in world.state.message

    timeless(main())


def test_without_a_place_it_makes_way_when_paused_and_comes_back_through_the_queue():
    async def main():
        it = await Absence().begin()
        _, other = await it.crowd()
        it.process.target = replace(it.process.target, pause_message="an annotation pauses it")
        await asyncio.sleep(16)
        assert (it.world.state.reason, it.world.lock(), it.queue.free) == ("Paused", None, 0)
        it.process.target = replace(it.process.target, pause_message=None)
        await asyncio.sleep(30)
        assert (it.world.state.reason, it.world.lock()) == ("Queued", None)
        await other
        assert (await it.run).state.defragmented == 3

    timeless(main())


def test_a_run_that_is_paused_while_its_member_is_absent_takes_no_lock_without_a_place():
    async def main():
        it = await Absence().begin()
        elsewhere(it.queue, 200.0)
        it.process.target = replace(it.process.target, pause_message="an annotation pauses it")
        await asyncio.sleep(16)
        it.end()
        it.process.target = replace(it.process.target, pause_message=None)
        looks = it.world.awaited.count("status")
        await asyncio.sleep(30)
        assert (it.world.state.reason, it.world.lock()) == ("Queued", None)
        assert it.world.awaited.count("status") == looks, "who waits in the queue asks no member"

    timeless(main())


def test_without_a_place_it_stops_at_once_when_it_is_deleted():
    async def main():
        it = await Absence().begin()
        await it.crowd()
        it.world.stopping = True
        assert (await asyncio.wait_for(it.run, 1)).ending is RunOutcome.STOPPED
        assert (it.world.lock(), it.queue.running) == (None, 1)

    timeless(main())


def test_without_a_place_it_fails_at_its_deadline_and_gives_the_lock_back():
    async def main():
        it = await Absence().begin()
        await it.crowd(takes=9000.0)
        state = (await it.run).state
        assert (state.reason, it.world.lock(), round(now())) == ("DeadlineExceeded", None, 3600)
        assert "which is the limit" in state.message

    timeless(main())


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("moment", MOMENTS)
def test_the_wait_says_when_it_ends_and_what_a_person_can_do(moment, way):
    async def main():
        it = await Absence(moment, way).begin()
        assert "The run waits until 2026-01-01 01:00 UTC" in it.world.state.message
        assert "start it if it is down" in it.world.state.message
        state = (await it.run).state
        assert (f"{state.completed_at:%H:%M}", asked(it.world)) == ("01:00", 1)
        assert "The run waits until" not in state.message

    timeless(main())


def test_a_successor_with_another_deadline_corrects_the_message():
    async def main():
        it = await Absence("in flight").begin()
        await it.restart_operator()
        it.world.state = replace(it.world.state, message="The run waits until noon")
        it.resume()
        await asyncio.sleep(10)
        assert "until 2026-01-01 01:00 UTC" in it.world.state.message

    timeless(main())
