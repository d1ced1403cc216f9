"""One member defragmented: the intent, the last checks, the RPC, and what became of it.

Defragment can neither be cancelled nor asked for twice. So everything that can be checked is checked before
it is sent, and without an answer the member stays in flight in the record: whoever carries the run on, this
process or another, waits until it is idle and judges by evidence (D33, D36).
"""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

from etcdmaint.api import _stored_text as stored_text
from etcdmaint.defrag._checks.checklist import BEFORE_DEFRAGMENT
from etcdmaint.defrag._checks.context import PendingCall, run_checks
from etcdmaint.defrag._cluster.replacement import is_replaced
from etcdmaint.defrag._duration.stopwatch import Stopwatch
from etcdmaint.defrag._duration.turn_limit import restarted_message
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag._member.evidence import Conclusion, Resolution, StillAtWork, weigh
from etcdmaint.defrag._member.turn_report import FinishedTurn, TurnReport
from etcdmaint.defrag._member.turns import Turns
from etcdmaint.defrag._presence import is_running
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.record import IN_FLIGHT, OUTCOME_UNKNOWN, Ending, MemberRow, Outcome, RunOver
from etcdmaint.defrag.run import MemberTurn
from etcdmaint.errors import (
    ClusterNotHealthy,
    ConnectionLost,
    EtcdError,
    LockLost,
    MemberUnreachable,
    NoDiskSpace,
    WrongMember,
)
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health._defragmenting import with_backup
from etcdmaint.health.observation import Observation, activity
from etcdmaint.quantities import format_size

STILL_AT_WORK = "it is still being defragmented"
"""Ends the message of a run that waits for a member that answers, and has not finished."""
# gRPC's words for a peer that went silent at some earlier moment, as after a power cut. A process that is
# killed while it waits for a slow disk looks the same. That shows after one ping and its timeout.
_UNNOTICED_SECONDS = 20.0
_SILENT_PEER = re.compile(r"ping timeout|keepalive|connection timed out", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class _Asked:
    """A Defragment that this process has sent, and when; `failure`: what came for an answer."""

    turn: MemberTurn
    at: float
    failure: EtcdError | None = None
    lost_after: float = 0.0
    """The seconds after which the connection was found broken. The member had stopped by then."""


class Defragmenter:
    """Defragments one member after the other, and finds out what became of each."""

    def __init__(self, lock: RunLock, turns: Turns) -> None:
        self._lock = lock
        self._deps = lock.deps
        self._record = lock.record
        self._view = lock.view
        self._turns = turns
        self._asked: _Asked | None = None
        self._worked = 0.0
        """For how many seconds the member in flight was seen at work."""
        self._report = TurnReport(lock, turns)
        self.rpc_seconds = 0.0

    async def defragment(self, observation: Observation, row: MemberRow, expected: float) -> None:
        """Record the intent, look at everything once more, and send the RPC (D32, D37)."""
        state, clock = self._record.state, self._deps.clock
        named = self._deps.request.rule.members
        rows = [each for each in state.rows if not named or each.name in named]
        turn = MemberTurn(
            row=replace(row, reason=IN_FLIGHT, started_at=clock.now()),
            position=sum(r.outcome is not Outcome.PENDING for r in rows) + 1,
            total=len(rows),
            expected_seconds=expected,
            timeout_seconds=self._view.allow(
                row.member_id, row.db_size_in_use_before or 0, expected
            ),
            endpoint=str(self._view.cluster.endpoint(row.member_id)),
            only_member=sum(not member.is_learner for member in observation.members) == 1,
            patience_seconds=self._view.remaining,
        )
        self._record.amend_row(turn.row)
        done, sent = None, False
        try:
            await self._record.save(
                reason="Running", message=f"member {row.name} is being defragmented"
            )
            it = PendingCall(self._lock, observation, row, turn.timeout_seconds)
            if (await run_checks(BEFORE_DEFRAGMENT, it)).enforce():
                self._deps.recorder.turn(turn)
                # Checked again after a terminal that stood still, or a process that was stopped.
                if not self._view.outdated or (await run_checks(BEFORE_DEFRAGMENT, it)).enforce():
                    self._deps.leadership.assert_held()
                    sent = True
                    done = await self._send(turn)
        except (MemberUnreachable, WrongMember, LockLost):
            # Who the member is, or that the lock is ours, could not be proven, so nothing was sent (D34).
            sent = False
            raise
        finally:
            if not sent:
                self._record.take_back(row)
        if done is not None:
            await self._record_outcome(done)

    async def _send(self, turn: MemberTurn) -> MemberRow | None:
        """Send Defragment, once; the member's row with its outcome, None where that is not known (D33)."""
        row, clock = turn.row, self._deps.clock
        client = self._view.cluster.client(row.member_id)
        asked, self._asked = _Asked(turn, clock.monotonic()), None
        self._lock.expect(row.member_id)
        stopwatch, self._worked = Stopwatch(clock), 0.0
        try:
            await stopwatch.time(
                client.defragment(turn.timeout_seconds, last_check=self._lock.assert_fresh)
            )
        except (MemberUnreachable, WrongMember):
            raise
        except EtcdError as error:
            lost_after = clock.monotonic() - asked.at if isinstance(error, ConnectionLost) else 0.0
            self._asked = replace(asked, failure=error, lost_after=lost_after)
            unnoticed = _UNNOTICED_SECONDS if _SILENT_PEER.search(error.details) else 0.0
            self._worked = max(0.0, stopwatch.seconds - unnoticed)
            return None if error.reason in OUTCOME_UNKNOWN else self._failed(row, error)
        finally:
            seconds = clock.monotonic() - asked.at
            self.rpc_seconds += seconds
        self._asked, self._worked = asked, stopwatch.seconds
        self._deps.instrumentation.defragment_seconds(seconds)
        return await self._measure(row, f"in {seconds:.1f} s")

    async def resolve(self, row: MemberRow) -> None:
        """Find out what became of a member that may have been asked, and record it (D33, D36)."""
        asked = self._asked
        try:
            found = await investigate(
                self._lock, row, asked=asked is not None, failure=asked.failure if asked else None
            )
        except ClusterNotHealthy as waiting:
            if isinstance(waiting, StillAtWork):
                self._worked = self._age(row)
            elif await is_replaced(self._view, waiting.__cause__, self._deps.timing.rpc_timeout):
                message = f"another etcd has replaced the cluster of member {row.name}, as after a restore"
                raise RunOver(Ending.FAILED, "OutcomeUnknown", message) from waiting
            elif await self._stays_down(row):
                await self._turns.learn(row, self._worked, restarted=True, presumed=True)
                return await self.record_down(row)
            raise
        how = "after all" if asked else "while no operator ran"
        if found.resolution is Resolution.DEFRAGMENTED:
            done = await self._measure(row, how)
        elif found.resolution is Resolution.INFERRED:
            done = await self._measure(row, f"{how}, by its size", reason="InferredFromSize")
        elif found.resolution is Resolution.RESTARTED:
            done = await self._restarted(row)
        elif found.resolution is Resolution.PRESUMED_RESTARTED:
            done = await self._restarted(row, presumed=True)
        elif found.resolution is Resolution.GONE:
            return await self.record_gone(row)
        elif asked is not None and asked.failure is not None:
            # It was asked, whatever came of it: not again by this process.
            done = self._failed(row, asked.failure)
        else:
            self._record.amend_row(replace(row, reason="", message=found.why, started_at=None))
            told = f"member {row.name} is due again: {found.why}"
            return await self._record.save(reason="Running", message=told)
        return await self._record_outcome(done)

    def _age(self, row: MemberRow) -> float:
        """Return the seconds since the turn began."""
        clock = self._deps.clock
        if self._asked is not None:
            return clock.monotonic() - self._asked.at
        return max(0.0, (clock.now() - (row.started_at or clock.now())).total_seconds())

    async def _stays_down(self, row: MemberRow) -> bool:
        """Whether the member in flight has stopped, and the run may go on without it (D28)."""
        presence, asked = self._deps.presence, self._asked
        if asked is None or not (presence or self._deps.request.accept_down):
            return False
        seen = await self._view.observe()
        down = [member for member in seen.down if member.id == row.member_id]
        if not down or (presence and presence.expected(row.member_id)):
            return False
        # It may only be cut off from this host, and still at work. Its peers know.
        if (runs := is_running(seen, row.member_id)) is not None:
            return not runs
        accepted = down[0].is_among(self._deps.request.accept_down)
        return accepted and self._age(row) > asked.turn.timeout_seconds

    async def _measure(self, row: MemberRow, how: str, *, reason: str = "") -> MemberRow:
        """The row as Defragmented, with the size that the member has now (D35)."""
        clock, timing = self._deps.clock, self._deps.timing
        began = clock.monotonic()
        after: int | None = None
        while after is None and clock.monotonic() - began < timing.answer_limit:
            try:
                client = self._view.cluster.client(row.member_id)
                after = (await client.status(timeout=timing.rpc_timeout)).db_size
            except EtcdError:
                await clock.sleep(timing.quick_interval)
        why = stored_text.without_prediction(row.message)
        if after is None:
            reason = "AfterSizeUnavailable"
            message = f"{why}; done {how}, its size afterwards could not be read"
        else:
            message = f"{why}; done {how}, now {format_size(after)}"
        done = row.ended(Outcome.DEFRAGMENTED, reason, message, clock.now())
        before = row.db_size_before
        reclaimed = None if before is None or after is None else before - after
        return replace(done, db_size_after=after, reclaimed_bytes=reclaimed)

    async def _restarted(self, row: MemberRow, *, presumed: bool = False) -> MemberRow:
        """The row of a member that restarted in its turn; later runs get to know of it (D34)."""
        now, seconds = self._deps.clock.now(), self._worked
        at_most = self._asked.lost_after if self._asked else 0.0
        await self._turns.learn(row, seconds, restarted=True, presumed=presumed, at_most=at_most)
        message = restarted_message(seconds, row.db_size_in_use_before or 0, presumed=presumed)
        return row.ended(Outcome.FAILED, "MemberRestarted", message, now)

    def _failed(self, row: MemberRow, error: EtcdError) -> MemberRow:
        """The row as Failed, with what the error means for its member (D34)."""
        message = str(error)
        if isinstance(error, NoDiskSpace):
            message += (
                "; the member exits at its next write, make room on its disk first. Delete the unfinished "
                "copy, member/snap/db.tmp.* in its data directory. Another run needs a larger volume"
            )
        if error.reason in OUTCOME_UNKNOWN:
            message += "; the member is idle again and was not defragmented"
        now = self._deps.clock.now()
        return row.ended(Outcome.FAILED, error.reason, message, now)

    async def record_gone(self, row: MemberRow) -> None:
        """Record that a member is not there any more that the run counts on (D39)."""
        message, now = "the member was removed while the run went on", self._deps.clock.now()
        gone_row = row.ended(Outcome.FAILED, "MemberGone", message, now)
        await self._record_outcome(gone_row)

    async def record_down(self, row: MemberRow) -> None:
        """Record that the run goes on without a member that is down (D28)."""
        message, now = "it is down, and was left out", self._deps.clock.now()
        await self._record_outcome(row.ended(Outcome.SKIPPED, "MemberDown", message, now))

    async def _record_outcome(self, row: MemberRow) -> None:
        """Learn from a member's turn, and make its outcome durable."""
        was_in_flight = self._record.state.row(row.member_id).in_flight
        self._record.amend_row(row)
        asked, self._asked = self._asked, None
        if row.outcome is Outcome.DEFRAGMENTED:
            message = f"member {row.name} was defragmented"
            if asked is not None:
                # After a broken connection, the member may have worked on for any time.
                cut_off = isinstance(asked.failure, ConnectionLost)
                await self._turns.learn(row, 0.0 if cut_off else self._worked)
        else:
            message = f"member {row.name}: {row.message}"
        block = FinishedTurn(
            row, self._worked, is_answered=asked is not None and asked.failure is None
        )
        # With such a reason, the request may never have reached the member.
        was_blocked = was_in_flight and row.reason not in OUTCOME_UNKNOWN
        if was_blocked:
            self._report.report_at_once(block)
        self._record.end_forecasts()
        await self._record.save(reason="Running", message=message)
        if asked is not None:
            self._deps.recorder.turn(replace(asked.turn, row=row))
        if was_blocked:
            await self._report.complete(block)


async def investigate(
    lock: RunLock, row: MemberRow, *, asked: bool, failure: EtcdError | None = None
) -> Conclusion:
    """What became of the member; `asked`: this process itself has sent the RPC, and got `failure`.

    Raises ClusterNotHealthy, `WaitingForMember`, while it may still be defragmenting.
    """
    view, timing = lock.view, lock.deps.timing
    metrics: MemberMetrics | None = None
    try:
        cluster = await view.reach_somehow()
        for sample in range(timing.idle_samples):
            if sample:
                await lock.deps.clock.sleep(timing.idle_interval)
            await cluster.refresh()
            if row.member_id not in {member.id for member in cluster.members}:
                return Conclusion(Resolution.GONE)
            metrics, error = await activity(
                cluster, row.member_id, timing.rpc_timeout, timing.metrics_timeout
            )
            if error is not None:
                raise error
            if metrics is not None and metrics.defrag_inflight:
                raise StillAtWork("", with_backup(STILL_AT_WORK, metrics))
    except (EtcdError, ClusterNotHealthy) as error:
        told = f"member {row.name} may still be defragmenting: {error}"
        kind = StillAtWork if isinstance(error, StillAtWork) else ClusterNotHealthy
        raise kind("WaitingForMember", told) from error
    seen = Observation(
        members=cluster.members,
        statuses={
            row.member_id: await cluster.client(row.member_id).status(timeout=timing.rpc_timeout)
        },
        metrics={row.member_id: metrics},
    )
    # Under NOSPACE the lock cannot be written.
    full = seen.is_full
    return weigh(
        row,
        lock.evidence,
        metrics,
        member_sizes(view.target, seen, row.member_id),
        lock.deps.request.rule,
        failure=failure,
        marked=not (asked or full),
    )
