"""The life of one run: step after step until it has ended, waiting where a step cannot be taken now.

This is the one entry for whoever wants a cluster defragmented. It must not know who asked: what it needs
from outside it asks of the Protocols in `run`.
"""

from __future__ import annotations

import contextlib
import math

from etcdmaint.clock import _accompanied, wait_for_event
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
        """Step after step. What defers one is waited for, here and nowhere else."""
        clock, record, limit = self._deps.clock, self._record, self._deps.timing.settle_limit
        deferred: float | None = None
        bounded = False
        while True:
            self._deps.leadership.assert_held()
            try:
                if (ending := await steps.step()) is not None:
                    return ending
                deferred = None
            except RunOver as over:
                steps.over = over
            except LockLost as lost:
                steps.over = RunOver(Ending.HELD, lost.reason, str(lost))
            except StopRequested:
                if not record.unsaved:
                    raise
            except (LeadershipLost, RunGone):
                raise
            except EtcdmaintError as error:
                if self._deps.stop.is_set() and not record.at_stake:
                    raise StopRequested("asked to stop") from error
                if deferred is None or bounded != isinstance(error, BoundedWait):
                    deferred, bounded = clock.monotonic(), isinstance(error, BoundedWait)
                waited = clock.monotonic() - deferred
                unwritten = record.unsaved and isinstance(error, KubeError)
                # An uninstall deletes the operator's rights while it stops, and they do not come back.
                denied = self._deps.stop.is_set() and error.reason == "Forbidden"
                if (
                    unwritten
                    and not record.state.in_flight
                    and (denied or waited >= limit or await self._lock.blocks_rescue())
                ):
                    # Others may have the cluster. What is known is found out again, as after a crash.
                    raise
                if steps.over is None and (hopeless := self._hopeless(error, waited)):
                    steps.over = hopeless
                else:
                    await admission.before_wait(error, waited)
                    await self._wait(error, waited)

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
