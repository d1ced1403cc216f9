"""What the checks look at, and how a list of them is run. A call that gets no answer raises its error."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import TypeVar

from etcdmaint.defrag._checks.result import GO, RunCheckResult, Verdict
from etcdmaint.defrag._cluster.inputs import MemberInputs
from etcdmaint.defrag._duration.turn_limit import Turn
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag._member.backups import BackupWaits
from etcdmaint.defrag._member.compactions import CompactionWaits
from etcdmaint.defrag._member.control_plane import ControlPlaneFinder
from etcdmaint.defrag._member.leadership import Leadership
from etcdmaint.defrag._member.turns import Turns
from etcdmaint.defrag.record import MemberRow, Outcome
from etcdmaint.health.observation import Observation

_It = TypeVar("_It")
Check = Callable[[_It], RunCheckResult | Awaitable[RunCheckResult]]
Checks = tuple[Check[_It], ...]


class CheckContext:
    """The parts of a run, and what the members said in its last health check."""

    seen: Observation

    def __init__(self, lock: RunLock) -> None:
        self.deps, self.record, self.view, self.lock = lock.deps, lock.record, lock.view, lock
        self.settled = 0
        """After how many defragmentations the members were seen to have caught up."""

    async def require(self, checks: Checks[CheckContext]) -> Observation:
        """Return what the members say. Raises what defers or ends the run."""
        (await run_checks(checks, self)).enforce()
        return self.seen


class Candidate(CheckContext):
    """The member that may be next. The checks fill in its `row` and `expected` seconds."""

    row: MemberRow
    earlier_turns: tuple[Turn, ...]
    inputs: MemberInputs

    def __init__(self, lock: RunLock, turns: Turns) -> None:
        super().__init__(lock)
        self.turns, self.leadership = turns, Leadership(lock)
        self.compactions = CompactionWaits(self.deps, self.view)
        self.backups = BackupWaits(lock)
        self.expected = 0.0
        self.control_plane = ControlPlaneFinder(lock)

    def skip(self, reason: str, message: str) -> RunCheckResult:
        """Leave the member out."""
        self.row = self.row.ended(Outcome.SKIPPED, reason, message, self.deps.clock.now())
        return RunCheckResult(Verdict.SKIP, reason, message)


class PendingCall(CheckContext):
    """A member that is about to get a call of at most `timeout` seconds, because of what was `seen`."""

    def __init__(self, lock: RunLock, seen: Observation, row: MemberRow, timeout: float) -> None:
        super().__init__(lock)
        self.seen, self.row, self.timeout = seen, row, timeout
        self.led = seen.leader == row.member_id


async def run_checks(checks: Checks[_It], it: _It) -> RunCheckResult:
    """Return the first result that is not GO, or else the last one, with all warnings up to it."""
    result = GO
    for check in checks:
        if not isinstance(found := check(it), RunCheckResult):
            found = await found
        result = replace(found, warnings=(*result.warnings, *found.warnings))
        if result.verdict is not Verdict.GO:
            break
    return result


def only_if(condition: Callable[[_It], bool], *checks: Check[_It]) -> Check[_It]:
    """Return one check that runs these if the condition holds."""
    return lambda it: run_checks(checks, it) if condition(it) else GO
