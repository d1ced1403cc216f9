"""Drives one defragmentation run: repeats its steps until the run ends, and waits when a step cannot go on.

A *run* defragments the members of one etcd cluster, one at a time. The run's *record* is its saved progress:
in the operator, the status of the EtcdDefrag. A member is *in flight* from when it may have been asked to
defragment until its outcome is known.

The operator, the command line and the rescue of a full etcd all start their runs here, and pass what differs
between them in `RunDependencies`. `steps.py` has the steps. This file only retries, or gives up.
"""

from __future__ import annotations

import contextlib
import math

from etcdmaint.clock import Clock, _accompanied, wait_for_event
from etcdmaint.defrag.admission import Admission
from etcdmaint.defrag.checks.result import BoundedWait
from etcdmaint.defrag.cluster.view import PAUSED, ClusterView, Connect
from etcdmaint.defrag.locking.run_lock import RunLock
from etcdmaint.defrag.locking.tickets import TicketLock
from etcdmaint.defrag.member.absence import describe_absence, reports_absence
from etcdmaint.defrag.member.outcome import StillAtWork
from etcdmaint.defrag.record import RunGone, RunOutcome, RunOver, RunResult, RunState
from etcdmaint.defrag.record_writer import RecordWriter
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.defrag.run_queue import Queued, RunQueue
from etcdmaint.defrag.steps import RunSteps, outcome_of_run
from etcdmaint.errors import (
    AuthenticationFailed,
    AuthenticationRequired,
    ClusterNotFound,
    ClusterNotHealthy,
    ClusterNotReady,
    EtcdmaintError,
    KubeError,
    LeadershipLost,
    LockHeld,
    LockLost,
    PermissionDenied,
    StopRequested,
)
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.transport.calls import RpcObserver


class _WaitTimer:
    """Measures for how long the steps of a run have made no progress."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._since: float | None = None
        self._is_bounded = False

    def reset(self) -> None:
        """End the wait, because a step has succeeded."""
        self._since = None

    def seconds_waited(self, error: EtcdmaintError) -> float:
        """Return the age of the wait that `error` continues, or begin a new wait."""
        # A BoundedWait ends by itself and does not count against `--wait`, so it is timed separately.
        is_bounded = isinstance(error, BoundedWait)
        if self._since is None or is_bounded != self._is_bounded:
            self._since = self._clock.monotonic()
            self._is_bounded = is_bounded
        return self._clock.monotonic() - self._since


class Runner:
    """Carries out one defragmentation run. Call `run` only once.

    It builds the parts that the steps share. `_record` has the progress in memory (`state`) and as last saved
    (`saved_state`), and is `needs_save` while a write is owed. `_view` has the connection, and the seconds
    `seconds_until_deadline` until the deadline. `Admission` queues the run and takes `_lock`, and its
    `before_wait` may give that lock back. A rescue passes `tickets`, the lock of a full etcd, to keep them
    across its runs.
    """

    def __init__(
        self,
        deps: RunDependencies,
        *,
        queue: RunQueue | None = None,
        observer: RpcObserver | None = None,
        break_lock: bool = False,
        connect: Connect = ClusterClient.connect,
        tickets: TicketLock | None = None,
    ) -> None:
        self._deps = deps
        self._queue = queue or RunQueue()
        self._record = RecordWriter(deps)
        self._view = ClusterView(deps, self._record, observer, connect)
        self._lock = RunLock(deps, self._record, self._view, break_lock=break_lock, tickets=tickets)
        self._wait_saved_at = -math.inf
        """When the reason for a wait was last written to the record, in monotonic time."""
        self._saved_member_state: tuple[bool, bool] | None = None
        """What that write said: (the member is still defragmenting, the member is absent)."""

    async def run(self, state: RunState | None = None) -> RunResult:
        """Start the run, or resume it from `state`, and return when it has ended or was asked to stop.

        Raises LeadershipLost if this process may no longer act. The lock then stays for the next leader.

        After these errors the lock is released, unless a member is in flight:
        - RunGone: the object that asked for the run no longer exists.
        - KubeError: the record cannot be written, and that has lasted for `settle_limit`, or etcd is full,
          or the run is stopping and the write is forbidden.
        """
        state = state or RunState()
        if state.phase.is_terminal:
            return RunResult(state, outcome_of_run(state))
        self._record.resume(state)
        self._view.start()
        admission = Admission(self._lock, self._queue)
        try:
            steps = RunSteps(self._lock, admission)
            ending = await _accompanied(self._take_steps(steps, admission), self._lock.keep_alive())
        except StopRequested:
            await self._lock.release()
            ending = RunOutcome.STOPPED
        except (RunGone, KubeError):
            await self._lock.release()
            raise
        finally:
            admission.leave()
            await self._view.close()
        return RunResult(self._record.saved_state, ending)

    async def _take_steps(self, steps: RunSteps, admission: Admission) -> RunOutcome:
        """Take steps until the run ends, and return how it ended.

        A step that cannot go on raises an error, and this loop waits and tries again. To cut the run short,
        the loop sets `steps.abort_error`, and the following steps end the run.
        """
        timer = _WaitTimer(self._deps.clock)
        while True:
            self._deps.leadership.assert_held()
            try:
                if (ending := await steps.step()) is not None:
                    return ending
                timer.reset()
            except RunOver as over:
                steps.abort_error = over
            except LockLost as lost:
                steps.abort_error = RunOver(RunOutcome.HELD, lost.reason, str(lost))
            except StopRequested:
                # After a failed write, take another step, which saves the record first.
                if not self._record.needs_save:
                    raise
            except (LeadershipLost, RunGone):
                raise
            except EtcdmaintError as error:
                await self._wait_or_give_up(steps, admission, error, timer.seconds_waited(error))

    async def _wait_or_give_up(
        self, steps: RunSteps, admission: Admission, error: EtcdmaintError, waited: float
    ) -> None:
        """Handle the `error` of a step, after `waited` seconds without progress: sleep, or set
        `steps.abort_error`.

        Raises StopRequested, or `error` itself, if the run must be left without a terminal phase.
        """
        # A run that is asked to stop keeps waiting only while a member may be defragmenting.
        if self._deps.stop.is_set() and not self._record.has_member_in_flight:
            raise StopRequested("asked to stop") from error
        if await self._gives_up_saving(error, waited):
            # `run` releases the lock for others. Unsaved progress is found out again, as after a crash.
            raise error
        if steps.abort_error is None and (over := self._reason_to_give_up(error, waited)):
            steps.abort_error = over
        else:
            await admission.before_wait(error, waited)
            await self._wait(error, waited)

    async def _gives_up_saving(self, error: EtcdmaintError, waited: float) -> bool:
        """Return whether `error` is a failed write of the record that is not worth another attempt."""
        write_failed = self._record.needs_save and isinstance(error, KubeError)
        if not write_failed or self._record.state.in_flight:
            return False
        # An uninstall deletes the operator's rights while it stops, and they do not come back.
        if self._deps.stop.is_set() and error.reason == "Forbidden":
            return True
        # `blocks_rescue`: this run holds the lock of a full etcd, so its wait would prolong the outage.
        return waited >= self._deps.timing.settle_limit or await self._lock.blocks_rescue()

    def _reason_to_give_up(self, error: EtcdmaintError, waited: float) -> RunOver | None:
        """Return why the run must end after `waited` seconds of `error`, or None to keep waiting."""
        state = self._record.state
        request = self._deps.request
        timing = self._deps.timing
        # `wait_limit_seconds` limits each wait of a command or a rescue. An EtcdDefrag has none, and
        # also waits out a failed login, because its Secret may be corrected meanwhile.
        has_wait_limit = request.wait_limit_seconds is not None
        login_failed = isinstance(error, AuthenticationFailed | AuthenticationRequired)
        not_found = (
            isinstance(error, ClusterNotFound)
            and self._view.run_age_seconds >= timing.missing_cluster_grace
        )
        if not_found or (has_wait_limit and login_failed) or isinstance(error, PermissionDenied):
            return RunOver(RunOutcome.FAILED, error.reason, str(error))
        if self._view.seconds_until_deadline <= 0:
            message = f"the deadline is over, still waiting: {error.reason}: {error}"
            reason = "OutcomeUnknown" if state.in_flight else "DeadlineExceeded"
            return RunOver(RunOutcome.FAILED, reason, message)
        # Only the deadline limits these. A BoundedWait, as for a compaction, ends by itself.
        if request.wait_limit_seconds is None or state.in_flight or isinstance(error, BoundedWait):
            return None
        if error.reason == PAUSED and self._deps.is_rescue and self._lock.has_key_or_ticket:
            # A rescue does not release the lock during a pause. So it ends, and can be run again later.
            return RunOver(RunOutcome.DEFERRED, error.reason, str(error))
        # A run that has begun waits longer: by default 300 s more once it has defragmented a member, and 5 s
        # more before that.
        grace = 0.0
        if state.begun:
            grace = timing.settle_limit if state.defragmented else timing.transfer_timeout
        if waited < request.wait_limit_seconds + grace:
            return None
        ending = RunOutcome.FAILED
        if isinstance(error, LockHeld):
            ending = RunOutcome.HELD
        elif isinstance(error, ClusterNotHealthy | ClusterNotReady):
            ending = RunOutcome.DEFERRED
        return RunOver(ending, error.reason, str(error))

    async def _wait(self, error: EtcdmaintError, waited: float) -> None:
        """Record what the run waits for, and sleep until the next attempt.

        The sleep grows with the wait. By default, after 20 s of waiting it is usually 2 s for a run that has
        begun and 5 s for any other, and it is never over 15 s.
        """
        clock = self._deps.clock
        timing = self._deps.timing
        state = self._record.state
        poll_quickly = state.begun and not isinstance(error, KubeError)
        if not isinstance(error, KubeError) and (
            not state.begun or waited >= timing.record_wait_after
        ):
            await self._record_wait(error)
        # Poll quickly in a run that has begun, because members recover within moments. In other waits, each
        # attempt costs several requests to the Kubernetes API.
        shortest = timing.quick_interval if poll_quickly else timing.queue_interval
        pause = min(
            timing.longest_retry_interval, max(shortest, waited / (10 if poll_quickly else 4))
        )
        if isinstance(error, BoundedWait | Queued):
            # These can end at any moment, so the pause grows only to `queue_interval`.
            pause = min(timing.queue_interval, max(shortest, waited))
        if 0 < self._view.seconds_until_deadline < pause:
            pause = self._view.seconds_until_deadline
        if self._deps.stop.is_set():
            # Waiting for an event that is already set would return at once.
            await clock.sleep(pause)
        else:
            await wait_for_event(clock, pause, self._deps.stop)

    async def _record_wait(self, error: EtcdmaintError) -> None:
        """Write to the record why the run is waiting.

        A new reason is written at once. A new message for the same reason, which may name another member, is
        written at most once a minute. While a member is in flight, a new message is written only once in
        each process, and when the member stops answering or is seen defragmenting again.
        """
        record = self._record
        now = self._deps.clock.monotonic()
        is_new_reason = record.state.reason != error.reason
        at_work = isinstance(error, StillAtWork)
        absent = reports_absence(error, self._lock)
        message = describe_absence(error, self._lock) if absent else str(error)
        record.amend(reason=error.reason, message=message, member_at_work=at_work)
        member_state = at_work, absent
        changed = member_state != self._saved_member_state
        # If the run is asked to stop, its object may be gone. A write would then raise RunGone, and end the
        # wait for the member in flight.
        may_refresh = record.state.in_flight is None or (changed and not self._deps.stop.is_set())
        refresh_due = (
            may_refresh and now - self._wait_saved_at >= self._deps.timing.wait_message_interval
        )
        if is_new_reason or (refresh_due and message != record.saved_state.message):
            self._wait_saved_at = now
            self._saved_member_state = member_state
            with contextlib.suppress(KubeError):
                await record.save()
