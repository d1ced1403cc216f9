"""What every check returns: go, wait, skip or fail, and why."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, auto

from etcdmaint.errors import ClusterNotReady, EtcdmaintError


class Verdict(Enum):
    """SKIP leaves out one member. WAIT and FAIL hold for the whole run."""

    GO = auto()
    WAIT = auto()
    SKIP = auto()
    FAIL = auto()


@dataclass(frozen=True, slots=True)
class RunCheckResult:
    """Each of the `warnings` has a reason, what may happen, and why."""

    verdict: Verdict
    reason: str = ""
    message: str = ""
    warnings: tuple[tuple[str, str, str], ...] = ()
    error: EtcdmaintError | None = None
    """Its class tells `Sweep` how to wait or fail. After a WAIT without one, the checks begin anew at once."""
    move_leader: bool = False
    keys_expire_in: float = 0.0
    """For a skipped leader, the seconds until the keys that hold it back have expired."""

    def enforce(self) -> bool:
        """Raise the error, if there is one. Return whether the verdict is GO."""
        if self.error:
            raise self.error
        return self.verdict is Verdict.GO


GO = RunCheckResult(Verdict.GO)


def wait(error: EtcdmaintError) -> RunCheckResult:
    """Defer the run."""
    return RunCheckResult(Verdict.WAIT, error.reason, str(error), error=error)


def fail(error: EtcdmaintError) -> RunCheckResult:
    """End the run."""
    return RunCheckResult(Verdict.FAIL, error.reason, str(error), error=error)


class NoRoom(ClusterNotReady):
    """A turn of this member, of `expected` seconds, waits without the lock, perhaps until the deadline."""

    def __init__(self, reason: str, message: str, member_id: int, expected: float) -> None:
        super().__init__(reason, message)
        self.member_id, self.expected = member_id, expected


class BoundedWait(ClusterNotReady):
    """A wait that ends by itself. It does not count against a command's `--wait`."""
