"""Who may begin on a cluster: one run at a time, the oldest first, when nothing stands against it (D3).

The queue is about order inside one process, and spares the members of a cluster the questions of a hundred
runs that wait for it. The lock keeps runs of different processes apart, and also those of different
namespaces: two etcds can have the same cluster ID, so the queue compares their IDs only where there is no lock.

A run that has begun keeps others off its etcd until it ends or makes way. It has one of the process's places
only while it works: one that waits for long gives its place up, and needs one again before its next member.
A silent member without /metrics may still work. It keeps the place, except against a run for a full etcd.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import partial

from etcdmaint.defrag._absence import counts_as_defragmenting, may_defragment_unseen
from etcdmaint.defrag._checks import quota
from etcdmaint.defrag._checks.checklist import BEFORE_RETURN, BEFORE_RUN, GATE, HEALTH
from etcdmaint.defrag._checks.context import CheckContext
from etcdmaint.defrag._checks.result import BoundedWait, NoRoom
from etcdmaint.defrag._cluster.view import PAUSED
from etcdmaint.defrag._hold import end_hold
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.record import MemberRow, Phase
from etcdmaint.errors import EtcdmaintError, KubeError, LockHeld, LockLost, StopRequested
from etcdmaint.etcd.types import Member
from etcdmaint.health.observation import Observation
from etcdmaint.quantities import format_count


class Queued(LockHeld):
    """Another run of this process goes first."""

    reason = "Queued"


class _NoPlace(LockHeld):
    """A run has given its place up, and none is free. It checks its cluster before it asks again."""

    reason = "Queued"


@dataclass(slots=True, eq=False)
class Ticket:
    """One run's entry in the queue. It is unrelated to the tickets that lock a full etcd.

    `order` sorts by age, namespace and name. Runs that had begun when they arrived sort first.
    The flags make seven states:

        State      Flags                   The run
        ASIDE      deferred                is refused by its cluster, and holds up nobody
        IN_LINE    none                    waits for its turn on its etcd
        NEXT       crowded                 waits only for a place
        WORKING    running                 has its etcd and a place
        RESTING    running, idle           has its etcd, and has given its place up
        RETURNING  running, idle, crowded  has its etcd, and waits for a place again
        OVERDRAWN  running, idle, at_work  has given its place up, but counts since its member works

    In any state, a run also counts while it is `silent` or `at_work`: a resumed one may not reach its etcd.
    """

    name: str
    order: tuple[str, str]
    cluster_ref: str
    cluster_id: int | None = None
    """The etcd cluster that the reference has led to: two names for one etcd share a place."""
    deferred: bool = False
    """Whether its cluster refuses it for now: then it holds up no other run."""
    running: bool = False
    """Whether it keeps other runs off its etcd."""
    crowded: bool = False
    """Whether it waits only for a place among those of this process."""
    unlocked: bool = False
    """Whether it runs without a lock, because its etcd is full."""
    in_flight: bool = False
    """Whether it has arrived with a member in flight. It then goes before others that have begun."""
    idle: bool = False
    """Whether it has begun, and only waits. It then needs no place, and begins no member."""
    at_work: bool = False
    """Whether it waits for a member that is being defragmented. That counts even if the run is idle."""
    silent: bool = False
    """Whether its member may be at work, though nothing shows it. That holds up no run for a full etcd."""
    full: bool = False
    """Whether its etcd was full when it last looked."""

    @property
    def has_place(self) -> bool:
        """Whether it counts against the limit."""
        return self.silent or self.at_work or (self.running and not self.idle)

    @property
    def namespace(self) -> str:
        """The namespace of the run's object."""
        return self.name.rpartition("/")[0]

    def goes_before(self, other: Ticket) -> bool:
        """Whether the other run has to wait for this one."""
        if self.namespace != other.namespace:
            return False
        later = (not self.in_flight, self.order) > (not other.in_flight, other.order)
        if self.deferred or (later and not self.running):
            return False
        if None not in (self.cluster_id, other.cluster_id):
            return self.cluster_id == other.cluster_id
        # Of one that has begun, and has not found its cluster again yet, it may be any in its namespace.
        begun = not self.order[0] and self.cluster_id is None
        return begun or self.cluster_ref == other.cluster_ref


class RunQueue:
    """The runs of one process. All methods return at once; those who must wait ask again."""

    def __init__(self, limit: int = 8) -> None:
        self._limit = limit
        self._tickets: list[Ticket] = []

    @property
    def running(self) -> int:
        """How many runs are under way, with a place or idle."""
        return sum(ticket.running for ticket in self._tickets)

    @property
    def free(self) -> int:
        """How many more could begin, those that wait for a place left out."""
        return self._limit - sum(ticket.has_place or ticket.crowded for ticket in self._tickets)

    @property
    def has_room_if_full(self) -> bool:
        """Whether silent members have places, and a run for a full etcd would get one without them."""
        taken = sum(each.has_place and not each.silent for each in self._tickets)
        return taken < self._limit and any(each.silent for each in self._tickets)

    def has_room(self, namespace: str, coming: Iterable[str], *, full: bool = False) -> bool:
        """Whether a new run of this namespace would get a place now, or the next one that is free.

        `coming` has the namespace of each run that is about to ask for a place. `full`: its etcd is full.
        """
        if full and self.has_room_if_full:
            return True
        taken = Counter(each.namespace for each in self._tickets if each.has_place or each.crowded)
        taken.update(coming)
        own, most = taken.pop(namespace, 0), max(1, self._limit - 1)
        return own + sum(min(count, most) for count in taken.values()) < self._limit

    def arrive(self, name: str, created: str, cluster_ref: str) -> Ticket:
        """Take a place; with `created` empty before all others."""
        ticket = Ticket(name, (created, name), cluster_ref)
        self._tickets.append(ticket)
        return ticket

    def check(self, ticket: Ticket) -> None:
        """Raise Queued, naming the run to wait for, when another one goes first as far as is known."""
        ticket.crowded = False
        if ticket.running:
            return
        for other in self._tickets:
            if other is not ticket and other.goes_before(ticket):
                raise Queued(f"waiting for {other.name}, which goes first")
        if not ticket.idle:
            self._require_place(ticket, Queued)

    def _require_place(self, ticket: Ticket, refusal: type[LockHeld]) -> None:
        others = [each for each in self._tickets if each is not ticket]
        if ticket.full and self.has_room_if_full:
            # Runs for other etcds cannot take a silent member's place, so it is promised to none of them.
            others = [each for each in others if not each.silent and (each.has_place or each.full)]
        places = Counter(each.namespace for each in others if each.has_place)

        def rank(each: Ticket) -> tuple[int, bool]:
            # A place that is free goes to a namespace with fewer runs, so that none can keep them all.
            # After that, it goes to a run that keeps others off its etcd.
            return places[each.namespace], not each.running

        promised = sum(each.crowded and rank(each) < rank(ticket) for each in others)
        ticket.crowded = places.total() + promised >= self._limit
        if ticket.crowded:
            limit = format_count(self._limit, "run is", "runs are")
            state = "under way" if places.total() >= self._limit else "under way or next"
            message = f"{limit} {state}, which is the limit of --max-concurrent-runs"
            if any(each.silent for each in others):
                message += ". A run whose member does not answer keeps its place"
            raise refusal(message)

    def take_place(self, ticket: Ticket, *, urgent: bool = False) -> None:
        """Give an idle run a place again, or raise LockHeld. An `urgent` one may exceed the limit."""
        ticket.at_work = ticket.silent = False
        if ticket.idle and not urgent:
            self._require_place(ticket, _NoPlace)
        ticket.idle = ticket.crowded = False

    def start(self, ticket: Ticket, cluster_id: int) -> None:
        """Start on the cluster that the run's reference has led to, or raise Queued."""
        ticket.cluster_id, ticket.deferred, ticket.unlocked = cluster_id, False, False
        self.check(ticket)
        ticket.running = True

    def is_running(self, name: str, *, besides: Ticket) -> bool:
        """Whether another run of this name is under way."""
        return any(t.running and t.name == name and t is not besides for t in self._tickets)

    def go_without_lock(self, ticket: Ticket) -> None:
        """Raise Queued while another run without a lock may be on the same etcd, in any namespace."""
        for other in self._tickets:
            if other.running and other.unlocked and other.cluster_id == ticket.cluster_id:
                raise Queued("etcd is full, and another run without a lock may be working on it")
        ticket.unlocked = True

    def leave(self, ticket: Ticket) -> None:
        """The run is over, or its process stops."""
        self._tickets.remove(ticket)


class Admission:
    """Lets one run in, when its cluster may be touched and nobody else works on it."""

    def __init__(self, lock: RunLock, queue: RunQueue) -> None:
        self._lock = lock
        self._deps = lock.deps
        self._record = lock.record
        self._view = lock.view
        self._queue = queue
        request = self._deps.request
        created = "" if self._record.state.begun else request.created
        self._ticket = queue.arrive(request.name, created, request.cluster_ref)
        self._ticket.in_flight = self._record.at_stake
        # Until the first look at that member, or other runs would begin beside it after each restart.
        self._ticket.silent = self._record.at_stake
        self._ticket.idle = self._record.state.begun and self._record.state.waiting
        # It touches nothing, so it is in nobody's way.
        self._ticket.deferred = request.dry_run
        self.granted = False
        self._lacking: NoRoom | None = None
        self._away = False
        """Whether the run has begun, and has given its lock back."""
        self._rescue_first_until = -math.inf
        """Until when a run without a place leaves its full etcd to a rescue."""
        self._next_look = -math.inf
        """When a queued run may ask again whether its etcd is full."""

    async def make_way(self, lacking: NoRoom) -> None:
        """Leave the cluster to other runs until there is room: that can take until the deadline."""
        self._lacking = lacking
        await self._give_lock_back(stays_first=False)

    async def before_wait(self, error: EtcdmaintError, waited: float) -> None:
        """Give the place up if the wait is long.

        Between two members, also make way: for anyone if the run is paused, and else only for a rescue.
        """
        if not self._record.state.begun or self._deps.is_rescue:
            return
        self._review_place(error, waited)
        if self._record.at_stake:
            return
        if error.reason == PAUSED:
            await self._give_lock_back(stays_first=False)
        elif waited >= self._deps.timing.note_after and await self._blocks_rescue():
            if self._ticket.crowded:
                head_start = 2 * self._deps.timing.gate_interval
                self._rescue_first_until = self._deps.clock.monotonic() + head_start
            await self._give_lock_back(stays_first=True)

    def _review_place(self, error: EtcdmaintError, waited: float) -> None:
        ticket = self._ticket
        if self._away and not ticket.running:
            return  # It has nothing to give up, and comes back through the queue.
        ticket.crowded &= isinstance(error, Queued | _NoPlace)
        if isinstance(error, BoundedWait | KubeError):
            return  # The first is part of the work. The second holds up all runs alike.
        ticket.at_work = counts_as_defragmenting(error, self._lock)
        # At once for a resumed run, which must not need a place to take its lock over.
        is_long = not self.granted or waited >= self._deps.timing.gate_interval
        if is_long or self._record.state.in_flight:
            # Otherwise it stays as it is: the short wait after a member's turn keeps the place.
            ticket.silent = not ticket.at_work and may_defragment_unseen(error, self._lock)
        if (is_long or ticket.silent) and not ticket.at_work:
            ticket.idle = True

    def take_place(self) -> bool:
        """Return whether the run had given its place up, and has one again. Raises LockHeld if none is free."""
        was_idle = self._ticket.idle
        self._ticket.full = self._is_full()
        self._queue.take_place(self._ticket, urgent=self._is_urgent())
        return was_idle

    def _is_urgent(self) -> bool:
        """Whether etcd is full, and a rescue has had its chance. A wait would then prolong the outage."""
        had_chance = self._deps.clock.monotonic() >= self._rescue_first_until
        return self._is_full() and had_chance and not self._lock.held

    def _is_full(self) -> bool:
        seen = self._view.observed
        return seen is not None and seen.is_full

    async def _blocks_rescue(self) -> bool:
        # A run that passes the gate and has a place would take the lock again at once.
        if not (self._lock.held and (self._view.refused or self._ticket.crowded)):
            return False
        if seen := self._view.observed:
            return seen.is_full
        return await self._lock.blocks_rescue()

    async def _give_lock_back(self, *, stays_first: bool) -> None:
        self.granted, self._away = False, True
        await self._lock.release()
        if not stays_first:
            self._ticket.running, self._ticket.deferred = False, True
            self._ticket.idle = self._ticket.crowded = self._ticket.silent = False

    def leave(self) -> None:
        """Give the place in the queue to others."""
        self._queue.leave(self._ticket)

    async def ask(self) -> None:
        """Let the run in, or raise what stands against it now."""
        begun = self._record.state.begun
        stays_first = self._away and self._ticket.running
        try:
            if self._away:
                await self._check_return()
                self.take_place()
            elif begun:
                # A member in flight may block. It is dealt with first, whether the run is paused or not,
                # and every turn has a gate of its own.
                await (await self._view.reach(heed_pause=False)).refresh()
            else:
                await self._check_queue()
                self.yield_to_rescue()
                await self.check()
                self._ticket.full = self._is_full()
            self._queue.start(self._ticket, self._view.cluster.cluster_id)
            before = self._deps.clock.monotonic()
            await self._lock.take(partial(self._queue.is_running, besides=self._ticket))
            if not self._lock.held:
                self._queue.go_without_lock(self._ticket)
            if self._away or not begun:
                await self._refresh_sizes(self._deps.clock.monotonic() - before)
                await (self._resume() if begun else self._begin())
        except BaseException as error:
            if self._record.unsaved and not self._away:
                # The failed write may have arrived. Keep the lock: the next step repeats the write.
                raise
            self._ticket.running = stays_first
            # After a restart, the run whose member the lock names may stand behind this one.
            overtaken = begun and self._lock.behind_sibling and not isinstance(error, Queued)
            self._ticket.deferred = not stays_first and (
                overtaken or not isinstance(error, LockHeld)
            )
            self._ticket.crowded &= isinstance(error, Queued | _NoPlace)
            if self._away or not begun:
                await self._lock.release()
            if isinstance(error, Queued) and not self._away:
                # Those who wait for their turn keep no connection.
                await self._view.close()
            raise
        self.granted, self._lacking, self._away = True, None, False

    def yield_to_rescue(self) -> None:
        """Raise Queued while a run that has not begun would slow the rescue of another etcd."""
        if not self._ticket.full and self._deps.yields_to_rescue():
            raise Queued("the operator is short of CPU, and first rescues another etcd")

    async def _check_queue(self) -> None:
        """Raise Queued while another run goes first.

        A run that waits only for a silent member's place asks now and then whether its own etcd is full.
        """
        try:
            self._queue.check(self._ticket)
        except Queued:
            clock = self._deps.clock
            may_pass = self._ticket.crowded and self._queue.has_room_if_full
            if not may_pass or clock.monotonic() < self._next_look:
                raise
            await self._view.reach()
            self._ticket.full = (await self._view.observe(activity=False)).is_full
            self._next_look = clock.monotonic() + self._deps.timing.gate_interval
            self._queue.check(self._ticket)

    async def _check_return(self) -> None:
        """Raise while a run that has made way would only wait again."""
        await self._view.reach()
        turn = self._lacking
        if turn is None and not self._ticket.running:
            await self._check_queue()
        observation = await CheckContext(self._lock).require(HEALTH if turn else BEFORE_RETURN)
        if turn and observation.status(turn.member_id):
            inputs = self._view.load.inputs(self._view.target, turn.member_id, turn.expected)
            quota.check_writes(inputs).enforce()

    async def _resume(self) -> None:
        """Judge the cluster again under the lock. Another client may have made its files smaller."""
        observation = await CheckContext(self._lock).require(HEALTH)
        waiting = {row.member_id for row in self._record.state.waiting_members}
        for member in observation.members:
            if member.id in waiting:
                self._record.amend_row(self._new_row(observation, member))

    async def check(self) -> Observation:
        """The gate, and whether there is time enough for the whole sweep."""
        return await CheckContext(self._lock).require(BEFORE_RUN)

    async def _refresh_sizes(self, took: float) -> None:
        try:
            await self._lock.refresh_sizes(took)
        except LockLost as lost:
            # Nothing has been touched under it: whoever has it now is waited for.
            raise LockHeld(str(lost)) from lost

    async def _begin(self) -> None:
        """Judge the cluster again under the lock, and record that the run has begun (D1)."""
        observation = await CheckContext(self._lock).require(GATE)
        if self._lock.locked:
            await end_hold(self._lock, self._lock.client(), observation)
        if self._deps.stop.is_set():
            # Do not begin during a shutdown: the record would stay Running beside another run (D3).
            raise StopRequested("asked to stop")
        rows = tuple(self._new_row(observation, member) for member in observation.members)
        count = len(self._deps.request.rule.members or rows)
        members = f"{count} members, one at a time" if count > 1 else "one member"
        message = f"the run has started: {members}"
        if not self._deps.request.defragment:
            message = "the health check has passed"
        now = self._deps.clock.now()
        await self._record.save(
            phase=Phase.RUNNING, reason="Running", message=message, rows=rows, started_at=now
        )

    def _new_row(self, observation: Observation, member: Member) -> MemberRow:
        """Record a voter's sizes now, so that a successor can compute the run's deadline."""
        row = MemberRow(name=observation.name(member.id), member_id=member.id)
        if member.is_learner:
            return row
        sizes = member_sizes(self._view.target, observation, member.id)
        return replace(
            row, db_size_before=sizes.db_size, db_size_in_use_before=sizes.db_size_in_use
        )
