"""Runs the rescue without a person, and keeps its tickets ready. The protector calls it.

*Tickets* are keys that are written while etcd has room, and serve as the lock under NOSPACE, when etcd accepts
only deletions. Any number of healers may protect one cluster: the tickets let one work at a time. None keeps a
record. The sizes, the alarm and a ticket that is still held show a successor what remains to do.

A member is *cut off* if it runs out of this client's reach, so that it is not defragmented, and its full file
arms NOSPACE again. A *hold* is when protection leaves etcd full on purpose. It is recorded by deleting most
tickets, so refilling them ends it.

A *rescue* compacts, defragments and disarms NOSPACE. A *brake* can then make the API server deny new objects of
the writer that has filled etcd.
"""

from __future__ import annotations

import contextlib
import math
import uuid
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from functools import partial

from etcdmaint.api.conditions import Condition
from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.compaction.manual import ManualCompaction
from etcdmaint.defrag.cluster.view import ClusterConnection, Connect
from etcdmaint.defrag.duration.turn_limit import predict, recent_turns
from etcdmaint.defrag.locking.lock import blocking_lock_value, format_holder, read_lock
from etcdmaint.defrag.locking.tickets import (
    TicketLock,
    Tickets,
    has_room_for_tickets,
    read_tickets,
    refill,
)
from etcdmaint.defrag.member.turns import read_turns
from etcdmaint.defrag.presence import CUT_OFF_REMEDY, MemberPresence, is_connected_to_peers
from etcdmaint.defrag.record import RunOutcome, RunOver
from etcdmaint.defrag.root_role import require_root
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import (
    EtcdError,
    ForeignDefragmentation,
    MemberUnreachable,
    RPCTimeout,
)
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health.observation import observe
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.protection.brakes.late_brake import LateBrake
from etcdmaint.protection.incidents import RESCUED
from etcdmaint.protection.reasons import NotProtected
from etcdmaint.protection.rescue.live_data import LiveDataMeter, live_data_too_large
from etcdmaint.protection.rescue.obstacles import MeasureLiveBytes
from etcdmaint.protection.rescue.rescue import Rescue, RescueOutcome
from etcdmaint.quantities import format_size

_LONGEST_BACKOFF = 900.0
_SUPPLY_INTERVAL = 300.0
_ROOT_INTERVAL = 60.0
_OBSTACLE_INTERVAL = 3.0
_LONGEST_COMPACTION = 3600.0
"""Seconds. Giving up earlier would only queue another walk of the keys behind this one."""

_FindObstacle = Callable[[MeasureLiveBytes], Awaitable[Condition | None]]
_FindRemaining = Callable[
    [ClusterClient, MemberClient, MeasureLiveBytes], Awaitable[Condition | None]
]

_NO_TICKETS = Condition(
    False,
    NotProtected.NO_TICKETS,
    "Not rescued: etcd has no tickets for an automatic rescue, and none can be written while it is full. "
    "Run `etcdmaint rescue`.",
)
_NO_ROOM = Condition(
    False,
    NotProtected.NO_TICKETS,
    "etcd's file is at its quota, so writing the tickets for an automatic rescue would raise NOSPACE. "
    "Run `etcdmaint defrag`.",
)


@dataclass(slots=True)
class _Unreported:
    """A ticket that is still held after NOSPACE has gone, since when, and what its holder has done.

    `overdue`: the holder has had time to release it and to report, so this process reports the `action`.
    """

    number: int
    since: float
    action: str
    overdue: bool = False


class AutomaticRescuer:
    """Heals one cluster. Its methods raise EtcdmaintError, and can be called again.

    The protector repeats `prepare` while etcd accepts writes, and `heal` under NOSPACE. `_retry_at` is the
    back-off: no rescue begins before it, and infinity means none in this outage. `_saw_outage` says that `heal`
    has met an outage that this process has not ended.

    `_live` measures the live data of one outage. `_presence` remembers across rescues which members have come
    and gone. `_tickets.holder` describes another client that has the lock, and is "" once its time has run out.
    """

    def __init__(
        self, deps: RunDependencies, connect: Connect, on_wait: Callable[[], None]
    ) -> None:
        self.is_overtaken = False
        """Whether the last call of `heal` found that another client has taken a ticket."""
        self.blocked_seconds = 0.0
        """For how long rescues have blocked members in all. The protector resets it for each outage."""
        self._deps = deps
        self._connect = connect
        self._on_wait = on_wait
        self._timeout = deps.timing.rpc_timeout
        self._tickets = TicketLock(deps.clock, deps.timing, automatic=True)
        self._live = LiveDataMeter(deps.clock, self._timeout)
        self._presence = MemberPresence(deps.clock, deps.timing.absence_limit)
        self._failures = 0
        self._dropped_history_note = ""
        """A sentence on the history that this process dropped in this outage, before it met an obstacle."""
        # The monotonic times from which on each of these is due again.
        self._retry_at = self._refill_at = self._check_rights_at = (
            self._check_cut_off_at
        ) = -math.inf
        self._saw_outage = False
        self._unreported: _Unreported | None = None

    def schedule_ticket_check(self) -> None:
        """Have `prepare` read the tickets again: a restore may have removed them."""
        self._refill_at = -math.inf

    async def check_rights(self, member: MemberClient) -> None:
        """Raise PermissionDenied unless this user may defragment. etcd 3.4 and 3.5.21 let anyone compact."""
        if self._deps.clock.monotonic() >= self._check_rights_at:
            with contextlib.suppress(RPCTimeout):
                await require_root(member, self._timeout)
            self._check_rights_at = self._deps.clock.monotonic() + _ROOT_INTERVAL

    async def prepare(
        self, member: MemberClient, member_id: int, sizes: MemberSizes
    ) -> Condition | None:
        """While etcd accepts writes: refill the tickets, and release one whose holder is gone.

        Return why there can be no tickets, or None.
        """
        clock = self._deps.clock
        timing = self._deps.timing
        self._presence.note_writes()
        # The outage is over, so the back-off ends. With a cut-off member, NOSPACE may soon come back.
        if not self._presence.cut_off:
            self._failures = 0
            self._retry_at = -math.inf
        if clock.monotonic() < self._refill_at:
            return None
        self._live = LiveDataMeter(clock, self._timeout)
        self._dropped_history_note = ""
        # Forget the members' past once none has come or gone for a long time. But not while NOSPACE was
        # disarmed without one (`disarmed_without`): it arms the alarm again when it is back.
        unchanged = clock.monotonic() - self._presence.changed_at
        if unchanged > _LONGEST_BACKOFF and not self._presence.disarmed_without:
            self._presence = MemberPresence(clock, timing.absence_limit)
        await self._tickets.release_once(member)
        if not has_room_for_tickets(sizes):
            self._unreported = None
            return (
                None
                if self._tickets.has_enough_tickets(await self._tickets.read(member))
                else _NO_ROOM
            )
        # A full member can have its whole quota in use.
        size = sizes.quota or sizes.db_size
        turns = recent_turns(await read_turns(member, timeout=self._timeout), clock.now())
        longest = timing.member_timeout(size, predict(member_id, size, (), turns).seconds)
        tickets = await refill(member, longest + timing.lock_margin, timeout=self._timeout)
        if tickets.held:
            await self._watch_holder(member, tickets.lowest)
        else:
            self._refill_at = clock.monotonic() + _SUPPLY_INTERVAL
            self._unreported = None
        self._saw_outage = False
        return None

    async def _watch_holder(self, member: MemberClient, number: int) -> None:
        """Watch a ticket that is held without NOSPACE, and free it once its time has run out.

        That is no fault at first: every rescue disarms the alarm before it releases its ticket.
        """
        clock = self._deps.clock
        unreported = self._unreported
        if unreported is None or unreported.number != number:
            action = await self._finish_rescue(member)
            unreported = self._unreported = _Unreported(number, clock.monotonic(), action)
        held_for = clock.monotonic() - unreported.since
        tickets = await self._tickets.read(member)
        if tickets.lowest != number:
            self._unreported = None
        # The holder's time has not run out yet.
        elif self._tickets.holder(tickets):
            unreported.overdue = held_for >= 2 * self._timeout
        else:
            await self._tickets.require_free(member)
            unreported.overdue = True

    async def _finish_rescue(self, member: MemberClient) -> str:
        """Publish the compacted revision for a holder that may have died before it could.

        Return a sentence on what that holder did, or "" if nothing shows it.
        """
        history = ManualCompaction(self._timeout, _LONGEST_COMPACTION)
        compacted = await history.compacted(member)
        tickets_at_compaction = await read_tickets(
            member, timeout=self._timeout, revision=compacted
        )
        # The lock was held at the revision to which history is compacted, so a rescue chose that revision.
        if compacted and tickets_at_compaction.held:
            await history.publish(member, compacted)
            return f"{RESCUED}: dropped history up to revision {compacted}, disarmed NOSPACE."
        return f"{RESCUED}: disarmed NOSPACE." if self._saw_outage else ""

    def take_unreported_action(self) -> str:
        """Return, once, the action of a rescue whose process has not released its ticket or reported it."""
        unreported = self._unreported
        if unreported is None or not unreported.overdue:
            return ""
        action = unreported.action
        unreported.action = ""
        return action and f"{action} The process that did this has not reported it."

    @property
    def live_data(self) -> LiveDataMeter:
        """What is known of the live data during this outage."""
        return self._live

    async def heal(
        self,
        member: MemberClient,
        sizes: MemberSizes,
        find_obstacle: _FindObstacle,
        brake: LateBrake | None,
        find_remaining: _FindRemaining,
    ) -> Condition | None:
        """Under NOSPACE: rescue if that may help now, and say how it ended. None while it waits.

        `find_obstacle` is asked before any history is dropped, and is given a way to measure the live data.
        `find_remaining` is asked likewise before the first defragmentation.
        The rescue ends with the `brake`, if there is one.
        """
        self._saw_outage = True
        self._refill_at = -math.inf
        deps = self._deps
        await self._tickets.release_once(member)
        tickets = await self._tickets.read(member)
        holder = self._tickets.holder(tickets)
        taken = self._tickets.times_taken
        # A ticket that we have `abandoned_number`, that is, left to expire, looks like another client's.
        self.is_overtaken = bool(holder) and tickets.lowest != self._tickets.abandoned_number
        if not (holder or self._tickets.has_enough_tickets(tickets)):
            return _NO_TICKETS
        lock = await read_lock(member, timeout=self._timeout)
        other = blocking_lock_value(lock, deps.leadership.holder, "")
        if other or holder:
            self.say(
                f"waiting: the cluster is held by {format_holder(other.holder) if other else holder}"
            )
            return None
        outcome = await self._attempt(member, sizes, tickets, find_obstacle, brake, find_remaining)
        # `times_taken` counts how often we have taken the lock.
        # So this attempt took none, and has not rescued etcd.
        if self._tickets.times_taken == taken and not (outcome and outcome.status):
            # The checks ran without a ticket. What they have met may be the rescue of another client.
            self.is_overtaken = (await self._tickets.read(member)).lowest != tickets.lowest
        return None if self.is_overtaken else outcome

    async def _attempt(
        self,
        member: MemberClient,
        sizes: MemberSizes,
        tickets: Tickets,
        find_obstacle: _FindObstacle,
        brake: LateBrake | None,
        find_remaining: _FindRemaining,
    ) -> Condition | None:
        """Start a rescue, unless live data is too large, the back-off lasts, or there is an obstacle."""
        deps = self._deps
        # The share of the quota that a file may keep. A brake stops the writer, so it can allow more than 90 %.
        share = brake.max_quota_share if brake else HEADROOM_LIMIT
        if size := await self._live.size_if_too_large(member, sizes, tickets, share):
            obstacle = live_data_too_large(size, sizes.quota or 0, leases=self._live.leases)
            return replace(
                obstacle, message=f"Not rescued: {obstacle.message}.{self._dropped_history_note}"
            )
        await self._check_cut_off()
        if deps.clock.monotonic() < self._retry_at:
            return None
        self._check_rights_at = -math.inf
        await self.check_rights(member)
        if blocked := await find_obstacle(lambda: self._live.measure(member)):
            self._retry_at = deps.clock.monotonic() + _OBSTACLE_INTERVAL
            return replace(blocked, message=blocked.message + self._dropped_history_note)
        return await self._rescue(brake, find_remaining)

    async def _require_no_obstacle(
        self, find: _FindRemaining, cluster: ClusterClient, member: MemberClient, compacted: int
    ) -> None:
        """Raise RunOver if `find` shows that defragmenting the members cannot help."""
        if obstacle := await find(cluster, member, partial(self._live.measure, member, compacted)):
            raise RunOver(RunOutcome.UNSAFE, obstacle.reason, obstacle.message)

    async def _check_cut_off(self) -> None:
        """End the backoff once the members that arm NOSPACE from out of reach answer, or have stopped."""
        clock = self._deps.clock
        timing = self._deps.timing
        presence = self._presence
        due = self._check_cut_off_at <= clock.monotonic() < self._retry_at < math.inf
        if not (presence.cut_off and due):
            return
        async with ClusterConnection(timing.dial_timeout, None, self._connect) as connection:
            observation = await observe(
                await connection.connect(await self._deps.environment.look()),
                timeout=self._timeout,
                metrics_timeout=timing.metrics_timeout,
                also_down=presence.members_to_leave_out,
            )
        self._check_cut_off_at = clock.monotonic() + _OBSTACLE_INTERVAL
        presence.record_statuses(observation.statuses)
        if all(is_connected_to_peers(observation, each) is False for each in presence.cut_off):
            presence.cut_off.clear()
            self._failures = 0
            self._retry_at = -math.inf

    async def _rescue(self, brake: LateBrake | None, find: _FindRemaining) -> Condition | None:
        """Run one rescue, set the back-off, and return the new condition, or None if it is unchanged."""
        deps = self._deps
        taken = self._tickets.times_taken
        request = replace(deps.request, uid=str(uuid.uuid4()))
        rescue = Rescue(
            replace(deps, request=request, presence=self._presence),
            history=ManualCompaction(self._timeout, _LONGEST_COMPACTION),
            reporter=self,
            connect=self._connect,
            tickets=self._tickets,
            brake=brake,
            before_defrag=partial(self._require_no_obstacle, find),
            on_wait=self._on_wait,
        )
        self._live.allow_recount()
        self._live.defragmented = False
        try:
            rescued = await rescue.carry_out(0.0)
        except EtcdError as error:
            # Once the alarm is gone, all clients retry at once, and etcd may be too busy to answer.
            rescued = rescue.outcome_after_error(error)
            if not rescued.disarmed:
                raise
        finally:
            self.blocked_seconds += rescue.blocked_seconds
            # An attempt that the health check refuses costs no ticket, and is soon repeated.
            self._failures += self._tickets.times_taken > taken
            # 8 s after the first failure, then doubling up to 15 minutes.
            backoff = min(_LONGEST_BACKOFF, 2.0 ** min(self._failures + 2, 10))
            self._retry_at = deps.clock.monotonic() + backoff
        self._live.defragmented = rescued.ending is RunOutcome.ALARM_LEFT and not rescued.disarmed
        # Another attempt would take a member down again, so none is made in this outage.
        if rescue.would_harm_a_member:
            self._retry_at = math.inf
        elif rescued.reason == ForeignDefragmentation.reason:
            self._retry_at += deps.timing.lock_margin
        elif rescued.has_cut_off_member:
            why = f"Not rescued: {rescued.message}. {CUT_OFF_REMEDY}."
            return Condition(False, MemberUnreachable.reason, why)
        elif rescued.disarmed:
            self._failures = 0
            self._retry_at = -math.inf
            self._saw_outage = False
            self._live = LiveDataMeter(deps.clock, self._timeout)
            self._dropped_history_note = ""
            return Condition(True, RESCUED, _describe_rescue(rescued))
        # No failure to report: NOSPACE is gone without us, another client is at work, or this process stops.
        if rescued.ending in (RunOutcome.DONE, RunOutcome.HELD, RunOutcome.STOPPED):
            return None
        if rescued.ending is RunOutcome.UNSAFE and rescued.compacted_revision:
            self._dropped_history_note = (
                f" History was dropped up to revision {rescued.compacted_revision}."
            )
        return Condition(
            False, rescued.reason, f"Not rescued: {rescued.message}.{self._dropped_history_note}"
        )

    def say(self, text: str) -> None:
        """Report a step of the rescue."""
        self._deps.recorder.event(EventSeverity.NORMAL, "Rescue", text)

    async def count_down(self, seconds: float, what: str) -> None:
        """Wait before history is dropped."""
        await self._deps.clock.sleep(seconds)


def _describe_rescue(rescued: RescueOutcome) -> str:
    """Return the sentences that say what a successful rescue has done."""
    steps = (
        [f"dropped history up to revision {rescued.compacted_revision}"]
        if rescued.compacted_revision
        else []
    )
    if members := sum(run.state.defragmented for run in rescued.runs):
        reclaimed = format_size(sum(run.state.reclaimed_bytes for run in rescued.runs))
        steps.append(f"defragmented {members} member{'s' * (members > 1)} ({reclaimed} reclaimed)")
    left_out = (f"{note}." for note in rescued.notes_on_down_members)
    done = f"{RESCUED}: {', '.join([*steps, 'disarmed NOSPACE'])}."
    braked = rescued.brake_outcome.message if rescued.brake_outcome else ""
    return " ".join(filter(None, (done, *left_out, braked)))
