"""The life of one run: step after step until it has ended, waiting where a step cannot be taken now.

This is the one entry for whoever wants a cluster defragmented. It must not know who asked: what it needs
from outside it asks of the Protocols in `run`.
"""

from __future__ import annotations

import contextlib
import math

from etcdmaint.clock import Clock, _accompanied, wait_for_event
from etcdmaint.defrag._absence import describe_absence, reports_absence
from etcdmaint.defrag._checks.result import BoundedWait
from etcdmaint.defrag._cluster.view import PAUSED, ClusterView, Connect
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag._locking.tickets import TicketLock
from etcdmaint.defrag._member.evidence import StillAtWork
from etcdmaint.defrag.admission import Admission, Queued, RunQueue
from etcdmaint.defrag.record import Ending, RunGone, RunOver, RunResult, RunState
from etcdmaint.defrag.record_writer import RecordWriter
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.defrag.steps import Steps, ending_of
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
from etcdmaint.etcd.client import RpcObserver
from etcdmaint.etcd.cluster import ClusterClient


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


class Sweep:
    """One run. `run` may be called once."""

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
        self._told = -math.inf
        """When the record was last written because of a wait."""
        self._told_kind: tuple[bool, bool] | None = None
        """What that status said: (the member is at work, the member is absent)."""

    async def run(self, state: RunState | None = None) -> RunResult:
        """Carry the run on from `state` until it has ended or is asked to stop.

        Raises LeadershipLost when this process may not act any more: the lock then waits for a successor.
        Raises RunGone when the object that asked for the run is not there, and KubeError when the record
        could not be written for long, under NOSPACE, or for lack of a right after a request to stop:
        then the lock is given back, unless a member may be at it.
        """
        state = state or RunState()
        if state.phase.terminal:
            return RunResult(state, ending_of(state))
        self._record.resume(state)
        self._view.start()
        admission = Admission(self._lock, self._queue)
        try:
            steps = Steps(self._lock, admission)
            ending = await _accompanied(self._take_steps(steps, admission), self._lock.keep())
        except StopRequested:
            await self._lock.release()
            ending = Ending.STOPPED
        except (RunGone, KubeError):
            await self._lock.release()
            raise
        finally:
            admission.leave()
            await self._view.close()
        return RunResult(self._record.durable, ending)

    async def _take_steps(self, steps: Steps, admission: Admission) -> Ending:
        """Take steps until the run ends, and return how it ended.

        A step that cannot go on raises an error, and this loop waits and tries again. To cut the run short,
        the loop sets `steps.over`, and the following steps end the run.
        """
        timer = _WaitTimer(self._deps.clock)
        while True:
            self._deps.leadership.assert_held()
            try:
                if (ending := await steps.step()) is not None:
                    return ending
                timer.reset()
            except RunOver as over:
                steps.over = over
            except LockLost as lost:
                steps.over = RunOver(Ending.HELD, lost.reason, str(lost))
            except StopRequested:
                # After a failed write, take another step, which saves the record first.
                if not self._record.unsaved:
                    raise
            except (LeadershipLost, RunGone):
                raise
            except EtcdmaintError as error:
                await self._wait_or_give_up(steps, admission, error, timer.seconds_waited(error))

    async def _wait_or_give_up(
        self, steps: Steps, admission: Admission, error: EtcdmaintError, waited: float
    ) -> None:
        """Handle the `error` of a step, after `waited` seconds without progress: sleep, or set `steps.over`.

        Raises StopRequested, or `error` itself, if the run must be left without a terminal phase.
        """
        # A run that is asked to stop keeps waiting only while a member may be defragmenting.
        if self._deps.stop.is_set() and not self._record.at_stake:
            raise StopRequested("asked to stop") from error
        if await self._gives_up_saving(error, waited):
            # `run` releases the lock for others. Unsaved progress is found out again, as after a crash.
            raise error
        if steps.over is None and (over := self._hopeless(error, waited)):
            steps.over = over
        else:
            await admission.before_wait(error, waited)
            await self._wait(error, waited)

    async def _gives_up_saving(self, error: EtcdmaintError, waited: float) -> bool:
        """Return whether `error` is a failed write of the record that is not worth another attempt."""
        write_failed = self._record.unsaved and isinstance(error, KubeError)
        if not write_failed or self._record.state.in_flight:
            return False
        # An uninstall deletes the operator's rights while it stops, and they do not come back.
        if self._deps.stop.is_set() and error.reason == "Forbidden":
            return True
        return waited >= self._deps.timing.settle_limit or await self._lock.blocks_rescue()

    def _hopeless(self, error: EtcdmaintError, waited: float) -> RunOver | None:
        """Why the run does not wait any longer for what has deferred it, or None."""
        state, request, timing = self._record.state, self._deps.request, self._deps.timing
        # A Secret may be mended while a run waits, the flags of a command line are not.
        flags = request.patience is not None
        login = isinstance(error, AuthenticationFailed | AuthenticationRequired)
        missing = isinstance(error, ClusterNotFound) and self._view.age >= timing.missing_grace
        if missing or (flags and login) or isinstance(error, PermissionDenied):
            return RunOver(Ending.FAILED, error.reason, str(error))
        if self._view.remaining <= 0:
            told = f"the deadline is over, still waiting: {error.reason}: {error}"
            reason = "OutcomeUnknown" if state.in_flight else "DeadlineExceeded"
            return RunOver(Ending.FAILED, reason, told)
        if request.patience is None or state.in_flight or isinstance(error, BoundedWait):
            return None
        if error.reason == PAUSED and self._deps.is_rescue and self._lock.held:
            # A rescue has its ticket until it ends, and can be run again.
            return RunOver(Ending.DEFERRED, error.reason, str(error))
        grace = 0.0
        if state.begun:
            grace = timing.settle_limit if state.defragmented else timing.transfer_timeout
        if waited < request.patience + grace:
            return None
        ending = Ending.FAILED
        if isinstance(error, LockHeld):
            ending = Ending.HELD
        elif isinstance(error, ClusterNotHealthy | ClusterNotReady):
            ending = Ending.DEFERRED
        return RunOver(ending, error.reason, str(error))

    async def _wait(self, error: EtcdmaintError, waited: float) -> None:
        """Say what the run waits for, and let some time pass."""
        clock, timing, state = self._deps.clock, self._deps.timing, self._record.state
        quick = state.begun and not isinstance(error, KubeError)
        if not isinstance(error, KubeError) and (not state.begun or waited >= timing.note_after):
            await self._tell(error)
        # Members settle within a moment. Whatever else is waited for costs the Kubernetes API several requests.
        shortest = timing.quick_interval if quick else timing.queue_interval
        pause = min(timing.gate_interval, max(shortest, waited / (10 if quick else 4)))
        if isinstance(error, BoundedWait | Queued):
            # These can end at any moment, so the pause grows only to `queue_interval`.
            pause = min(timing.queue_interval, max(shortest, waited))
        if 0 < self._view.remaining < pause:
            pause = self._view.remaining
        if self._deps.stop.is_set():
            await clock.sleep(pause)
        else:
            await wait_for_event(clock, pause, self._deps.stop)

    async def _tell(self, error: EtcdmaintError) -> None:
        """Say in the record why the run does not go on (D19).

        Written when the reason is new, and each minute: it may be about another member by now.
        With a member in flight, only once in each process, and when it goes silent or is back at work.
        """
        record, now = self._record, self._deps.clock.monotonic()
        new = record.state.reason != error.reason
        at_work = isinstance(error, StillAtWork)
        absent = reports_absence(error, self._lock)
        message = describe_absence(error, self._lock) if absent else str(error)
        record.amend(reason=error.reason, message=message, member_at_work=at_work)
        kind = at_work, absent
        changed = kind != self._told_kind
        # The object of a run that is asked to stop may be gone. A write would then end the wait.
        worth_it = record.state.in_flight is None or (changed and not self._deps.stop.is_set())
        stale = worth_it and now - self._told >= self._deps.timing.tell_again
        if new or (stale and message != record.durable.message):
            self._told = now
            self._told_kind = kind
            with contextlib.suppress(KubeError):
                await record.save()
