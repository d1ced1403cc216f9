"""Defines the contexts that the checks of a run read and fill in, and runs a list of checks.

A *check* is a function from a context to a `RunCheckResult`. `checklist.py` has the lists. If a request of a
check gets no answer, its error is raised, and the run waits.

A *turn* is one member's defragmentation.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import TypeVar

from etcdmaint.api.vocabulary import MemberOutcome
from etcdmaint.defrag.checks.result import GO, RunCheckResult, Verdict
from etcdmaint.defrag.cluster.inputs import QuotaCheckInputs
from etcdmaint.defrag.duration.turn_limit import PastTurn
from etcdmaint.defrag.locking.run_lock import RunLock
from etcdmaint.defrag.member.backups import BackupWaits
from etcdmaint.defrag.member.compactions import CompactionWaits
from etcdmaint.defrag.member.control_plane import ControlPlaneFinder
from etcdmaint.defrag.member.leadership import LeaderTransfers
from etcdmaint.defrag.member.turns import TurnHistory
from etcdmaint.defrag.record import MemberRow
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.fit import CopySize

_Context = TypeVar("_Context")
Check = Callable[[_Context], RunCheckResult | Awaitable[RunCheckResult]]
Checks = tuple[Check[_Context], ...]


class CheckContext:
    """The context for checks of the whole cluster.

    `observation` has the members' answers in the last health check.
    """

    observation: ClusterStatus

    def __init__(self, lock: RunLock) -> None:
        self.deps = lock.deps
        self.record_writer = lock.record_writer
        self.cluster_view = lock.cluster_view
        self.lock = lock
        self.defragmented_when_caught_up = 0
        """How many members were defragmented when the voters were last seen to have caught up."""

    async def require(self, checks: Checks[CheckContext]) -> ClusterStatus:
        """Run the checks, and return the members' answers. Raises the error that defers or ends the run."""
        (await run_checks(checks, self)).enforce()
        return self.observation


class MemberCheckContext(CheckContext):
    """The context for deciding about the member that may be next. One instance serves a whole run.

    The checks fill in the member's `row`, the `earlier_turns` on this etcd, the `expected_defrag_seconds`
    seconds of its defragmentation, and the `quota_inputs` for the rules in `quota.py`.
    """

    row: MemberRow
    earlier_turns: tuple[PastTurn, ...]
    quota_inputs: QuotaCheckInputs

    def __init__(self, lock: RunLock, turns: TurnHistory) -> None:
        super().__init__(lock)
        self.turns = turns
        self.leadership = LeaderTransfers(lock)
        self.compactions = CompactionWaits(self.deps, self.cluster_view)
        self.backups = BackupWaits(lock)
        self.expected_defrag_seconds = 0.0
        self.is_rate_assumed = False
        """Whether no earlier turn has shown the rate from which `expected_defrag_seconds` follows."""
        self.control_plane = ControlPlaneFinder(lock)
        self._sample: tuple[int, CopySize | None] | None = None
        """The bytes in use when the copy was last sampled, and the result."""

    async def sampled_copy(self) -> CopySize | None:
        """Return the size of the member's copy by a sample, or None if that cannot be read.

        All members have the same values, so one sample serves until the bytes in use differ by a twentieth.
        """
        member_id = self.row.member_id
        status = self.observation.status(member_id)
        if status is None or self.deps.sample_copy is None:
            return None
        in_use = status.db_size_in_use
        if self._sample is None or abs(in_use - self._sample[0]) > in_use / 20:
            copy = await self.deps.sample_copy(
                self.cluster_view.cluster.client(member_id),
                self.cluster_view.target.kubernetes_prefix,
                status,
                self.observation.metrics.get(member_id),
            )
            self._sample = in_use, copy
        return self._sample[1]

    def skip(self, reason: str, message: str) -> RunCheckResult:
        """Mark the member's row as Skipped, and return the verdict SKIP."""
        self.row = self.row.with_final_outcome(
            MemberOutcome.SKIPPED, reason, message, self.deps.clock.now()
        )
        return RunCheckResult(Verdict.SKIP, reason, message)


class PendingCall(CheckContext):
    """The context for the last checks before Defragment or MoveLeader is sent to the member in `row`.

    `timeout` is the call's, in seconds. `was_leader` says whether the member was the leader when the
    call was decided.
    """

    def __init__(
        self, lock: RunLock, observation: ClusterStatus, row: MemberRow, timeout: float
    ) -> None:
        super().__init__(lock)
        self.observation = observation
        self.row = row
        self.timeout = timeout
        self.was_leader = observation.leader == row.member_id


async def run_checks(checks: Checks[_Context], context: _Context) -> RunCheckResult:
    """Return the first result that is not GO, or else the last one, with all warnings up to it."""
    result = GO
    for check in checks:
        if not isinstance(outcome := check(context), RunCheckResult):
            outcome = await outcome
        result = replace(outcome, warnings=(*result.warnings, *outcome.warnings))
        if result.verdict is not Verdict.GO:
            break
    return result


def only_if(condition: Callable[[_Context], bool], *checks: Check[_Context]) -> Check[_Context]:
    """Combine `checks` into one check, which passes without running them if `condition` is false."""
    return lambda context: run_checks(checks, context) if condition(context) else GO
