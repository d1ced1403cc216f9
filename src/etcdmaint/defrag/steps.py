"""One step of a run: look at its record and its cluster, do one thing, change the record.

A run is its record. A crash, a timeout and a lost answer are therefore the same case: the next step finds
a member in flight, waits until it is idle, takes its outcome from evidence, and the run goes on. A step
that cannot be done now raises; `sweep` waits and takes the next one.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection
from dataclasses import replace
from datetime import datetime
from typing import Any

from etcdmaint.defrag._alarm_warning import Blocker
from etcdmaint.defrag._checks import checklist
from etcdmaint.defrag._checks.context import Candidate, PendingCall, run_checks
from etcdmaint.defrag._checks.member import warn_of_transfer
from etcdmaint.defrag._checks.reading import CacheWarmup
from etcdmaint.defrag._checks.result import NoRoom, RunCheckResult, Verdict
from etcdmaint.defrag._dry_run import predict_obstacles
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag._member.turns import Turns
from etcdmaint.defrag.admission import Admission
from etcdmaint.defrag.alarms import last_seen, settle_alarms
from etcdmaint.defrag.defragment import Defragmenter
from etcdmaint.defrag.members import gone, next_member
from etcdmaint.defrag.record import Ending, MemberRow, Outcome, Phase, Role, RunOver, RunState
from etcdmaint.errors import (
    ClusterNotHealthy,
    EtcdError,
    NoDiskSpace,
    PermissionDenied,
    StopRequested,
)
from etcdmaint.quantities import format_part, format_size


class Steps:
    """The steps of one run, and what this process remembers between two of them."""

    def __init__(self, lock: RunLock, admission: Admission) -> None:
        self._lock = lock
        self._deps = lock.deps
        self._record = lock.record
        self._view = lock.view
        self._admission = admission
        self._candidate = Candidate(lock, Turns(lock))
        self._members = Defragmenter(lock, self._candidate.turns)
        self._reading = CacheWarmup(self._candidate)
        self.over: RunOver | None = None
        """Why the run is cut short."""
        self._ending = Ending.FAILED
        """How it ended, once its phase is terminal."""
        self._began = 0.0
        self._warns_ahead = not (self._deps.request.of_policy or self._deps.is_rescue)

    async def step(self) -> Ending | None:
        """Do the next thing for the run; how it ended, once it has.

        Raises what defers the run, RunOver where nothing that it waits for would help, and StopRequested.
        """
        record = self._record
        if record.unsaved:
            await record.save()
        state = record.state
        if state.phase.terminal:
            return self._ending
        if state.phase is Phase.NEW:
            waits = "waiting for the first check of the cluster"
            await record.save(phase=Phase.PENDING, reason="Accepted", message=waits)
        elif state.in_flight is None and self.over is None and self._deps.stop.is_set():
            raise StopRequested("asked to stop")
        elif not self._admission.granted:
            if self.over is not None:
                # The cluster is not its own to touch.
                record.alarm_left = last_seen(self._lock, Blocker.FAILED)
                await self._conclude()
            elif self._deps.request.dry_run and not state.begun:
                self._admission.yield_to_rescue()
                await self._dry_run()
            else:
                await self._admission.ask()
                self._forget_waits()
                self._began = self._deps.clock.monotonic()
        elif state.in_flight is not None and self.over is None:
            await self._members.resolve(state.in_flight)
        elif self.over or state.with_outcome(Outcome.FAILED) or not state.waiting_members:
            await self._finish()
        else:
            await self._next_member()
        return None

    def _forget_waits(self) -> None:
        """Look for compactions anew. The time that has passed was no wait for one, or for a backup."""
        self._candidate.compactions.forget()
        self._candidate.backups.stop_waiting()

    async def _next_member(self) -> None:
        """Decide about the members in their order, up to the first that has its turn (D30)."""
        it = self._candidate
        observation = await it.require(checklist.BEFORE_MEMBER)
        it.leadership.confirm(observation)
        # After the gate, so that a run whose member is still absent asks for no place.
        if self._admission.take_place():
            self._forget_waits()
        await it.require(checklist.WITH_SLOT)
        if await self._reading.has_just_ended():
            return None
        waiting = {row.member_id for row in self._record.state.waiting_members}
        for missing in gone(waiting, observation):
            return await self._members.record_gone(self._record.state.row(missing))
        if self._warns_ahead and observation.leader in waiting:
            await warn_of_transfer(it)
            self._warns_ahead = False
        # A member that has just restarted has the most time until it is restarted again.
        # One that has read its file may lose it again.
        first = set(self._deps.presence.restarts if self._deps.presence else ())
        first |= self._reading.asked - {observation.leader}
        first -= {member.id for member in observation.down}
        while (member_id := next_member(waiting & first or waiting, observation)) is not None:
            waiting.discard(member_id)
            row = self._record.state.row(member_id)
            if any(member.id == member_id for member in observation.down):
                return await self._members.record_down(row)
            result = await checklist.check_member(it, row)
            if result.verdict is not Verdict.SKIP:
                return await self._follow(result)
            self._record.amend_row(it.row)
            self._record.end_forecasts()
        return None

    async def _follow(self, result: RunCheckResult) -> None:
        """Wait, move leadership off the member, have it read its file, or defragment it."""
        it, row = self._candidate, self._candidate.row
        if isinstance(result.error, NoRoom):
            await self._admission.make_way(result.error)
        if not result.enforce():
            return
        if result.move_leader:
            intent = PendingCall(self._lock, it.seen, row, self._deps.timing.transfer_timeout)
            if (await run_checks(checklist.BEFORE_MOVE_LEADER, intent)).enforce():
                await it.leadership.move(intent.seen, row)
            return
        if not await self._reading.read():
            return
        if sentence := it.leadership.outcomes.get(row.member_id, result.message):
            # The role that it had when its turn came, though it may have moved on since.
            row = replace(row, role=Role.LEADER, message=f"{row.message}; {sentence}")
        await self._members.defragment(it.seen, row, it.expected)

    async def _dry_run(self) -> None:
        """A dry run: every member's decision, and what would stop the run (D8)."""
        it, rows = self._candidate, []
        it.compactions.forget()  # It has not waited for those that an earlier attempt saw.
        for member in (await it.require(checklist.BEFORE_RUN)).members:
            row = MemberRow(name=it.seen.name(member.id), member_id=member.id)
            if (await checklist.check_member(it, row)).verdict is Verdict.GO:
                it.row = replace(it.row, outcome=Outcome.SKIPPED, reason="WouldDefragment")
            rows.append(it.row)
        await predict_obstacles(it, rows, _failure(rows))
        due = sum(row.reason == "WouldDefragment" for row in rows)
        summary = f"dry run: {format_part(due, len(rows), 'member')} would be defragmented"
        self._ending, now = Ending.DONE, self._deps.clock.now()
        left = last_seen(self._lock, Blocker.DRY_RUN)
        self._record.alarm_left = left and left.after(*self._record.state.obstacles)
        await self._record.save(
            phase=Phase.COMPLETE,
            reason="Complete",
            message=". ".join((summary, *self._record.state.notes)),
            rows=tuple(rows),
            dry_run=True,
            started_at=now,
            completed_at=now,
        )

    async def _finish(self) -> None:
        """End a run that holds its cluster: alarms, the lock, and the terminal phase last (D34, D40)."""
        if not self._lock.locked and self.over is None:
            # Another client may have defragmented a member during the last turn (D64).
            with contextlib.suppress(EtcdError, ClusterNotHealthy):
                self._lock.check_foreign(await self._view.observe())
        alarm_left = await settle_alarms(self._lock)
        self._record.note(await self._lock.release())
        took = self._deps.clock.monotonic() - self._began
        self._deps.instrumentation.sweep_overhead_seconds(took - self._members.rpc_seconds)
        await self._conclude(alarm_left=alarm_left)

    async def _conclude(self, *, alarm_left: bool = False) -> None:
        """Write the terminal phase: who dies before it leaves a run that ends the same way."""
        over, now = self.over, self._deps.clock.now()
        why = str(over) if over else "a member before this one failed"
        self._record.amend(rows=stopped_rows(self._record.state, why, now))
        self._record.end_forecasts()
        end = concluded(self._record.state, over, defragment=self._deps.request.defragment)
        if end["phase"] is Phase.FAILED and (left := self._record.alarm_left):
            self._record.alarm_left = left.after(end["reason"], *self._troubles())
        self._record.amend(**end, completed_at=now)
        self._ending = over.ending if over else ending_of(self._record.state)
        if alarm_left and self._ending is Ending.DONE:
            self._ending = Ending.ALARM_LEFT
        await self._record.save()

    def _troubles(self) -> list[str]:
        """The reasons of the members that have failed, and of the wait that the deadline has ended."""
        state = self._record.state
        troubles = [row.reason for row in state.with_outcome(Outcome.FAILED)]
        if self.over and self.over.reason == "DeadlineExceeded":
            troubles.append(state.reason)
        return troubles


# How a run ends, by its record.

_OWN_WORD = frozenset(
    {NoDiskSpace.reason, PermissionDenied.reason, "MemberGone", "MemberRestarted"}
)
"""Reasons of a failed member that are those of its run as well."""
_LEFT_OUT = frozenset({NoDiskSpace.reason, "TurnTooLong", "MemberRestarted"})
"""Reasons of a member that is due and was skipped, which fails the run."""


def only_skipped(state: RunState) -> bool:
    """Whether the run failed only because it skipped a member that was due."""
    return state.reason in _LEFT_OUT and not state.with_outcome(Outcome.FAILED)


def stopped_rows(state: RunState, why: str, now: datetime) -> tuple[MemberRow, ...]:
    """The rows, with an outcome for the members that will not have their turn any more (D34)."""

    def stopped(row: MemberRow) -> MemberRow:
        if row.in_flight:
            return replace(
                row,
                outcome=Outcome.FAILED,
                reason="OutcomeUnknown",
                message="the run ended before the outcome was known",
                finished_at=now,
            )
        if row.outcome is Outcome.PENDING:
            return replace(row, outcome=Outcome.SKIPPED, reason="SweepStopped", message=why)
        return row

    return tuple(map(stopped, state.rows))


def concluded(state: RunState, over: RunOver | None, *, defragment: bool = True) -> dict[str, Any]:
    """The terminal phase with its reason and message; `over` where the run was cut short."""
    failure = (over.reason, str(over)) if over else _failure(state.rows)
    total = len(state.rows)
    summary = f"{format_part(state.defragmented, total, 'member')} defragmented"
    if not total:
        summary = "nothing was touched"
    elif not defragment:
        summary = "checked the alarms"
    if state.defragmented:
        summary += f", {format_size(state.reclaimed_bytes)} reclaimed"
    if failure is None:
        message = ". ".join((summary, *state.notes))
        return {"phase": Phase.COMPLETE, "reason": "Complete", "message": message}
    reason, why = failure
    if reason == PermissionDenied.reason:
        why = f"give the etcd user the role root: {why}"
    message = ". ".join((f"{why.rstrip('.')}; {summary}", *state.notes))
    told = message if total else ". ".join((why.rstrip("."), *state.notes))
    return {"phase": Phase.FAILED, "reason": reason, "message": message, "failure": told}


def ending_of(state: RunState) -> Ending:
    """How a run stands, by its record alone."""
    if not state.phase.terminal:
        return Ending.STOPPED
    return Ending.DONE if state.phase is Phase.COMPLETE else Ending.FAILED


def _failure(rows: Collection[MemberRow]) -> tuple[str, str] | None:
    """Why the run failed by its members' rows, or None when it did not."""
    for row in rows:
        if row.outcome is Outcome.FAILED:
            reason = row.reason if row.reason in _OWN_WORD else "MemberFailed"
            return reason, f"member {row.name}: {row.reason}: {row.message}"
    for row in rows:
        if row.reason in _LEFT_OUT:
            return row.reason, f"member {row.name}: {row.message}"
    return None
