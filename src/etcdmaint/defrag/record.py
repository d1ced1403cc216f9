"""The record of a run: all that a process needs to carry it on (D2).

It is the status of an EtcdDefrag, or the memory of a command line. This module has only data; `record_writer`
makes it durable.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import StrEnum

from etcdmaint.api import _stored_text as stored_text
from etcdmaint.api.vocabulary import Outcome as Outcome
from etcdmaint.api.vocabulary import Phase as Phase
from etcdmaint.api.vocabulary import Role as Role

# Words that the object has as well: handed on to whoever speaks of runs.
from etcdmaint.api.vocabulary import Severity as Severity
from etcdmaint.errors import EtcdmaintError

IN_FLIGHT = "InFlight"
"""The reason of a Pending row whose Defragment may have been sent (D32)."""

OUTCOME_UNKNOWN = frozenset(
    {"RPCTimeout", "ConnectionLost", "RPCFailed", "NotEtcd", "OutcomeUnknown"}
)
"""Reasons of errors that do not prove that the member is not defragmenting (D33)."""

AT_WORK = frozenset({"", "Accepted", "Running"})
"""Reasons of a run that waits for nothing."""
READING_FILE = "ReadingFile"
"""The reason of a wait that is part of the work."""
ALARM_KEPT = ("AlarmKept", "LearnerFull")
ABOUT_ALARM = (*ALARM_KEPT, "AlarmDisarmed", "AlarmArmed", "MemberDown", "MemberCutOff")
_IN_MEMORY = {"shown": False}


@dataclass(frozen=True, slots=True, kw_only=True)
class MemberRow:
    """What is recorded of one member; sizes in bytes, None while unknown."""

    name: str
    member_id: int
    role: Role | None = None
    outcome: Outcome = Outcome.PENDING
    reason: str = ""
    message: str = ""
    db_size_before: int | None = None
    db_size_in_use_before: int | None = None
    quota_bytes: int | None = None
    db_size_after: int | None = None
    reclaimed_bytes: int | None = None
    started_at: datetime | None = None
    finished_at: datetime | None = None
    keys_expire_at: datetime | None = None

    @property
    def in_flight(self) -> bool:
        """Whether a Defragment may have been sent and its outcome is not known yet."""
        return self.outcome is Outcome.PENDING and self.reason == IN_FLIGHT

    def ended(self, outcome: Outcome, reason: str, message: str, now: datetime) -> MemberRow:
        """The row once the run is done with the member."""
        return replace(self, outcome=outcome, reason=reason, message=message, finished_at=now)


@dataclass(frozen=True, slots=True, kw_only=True)
class RunState:
    """The whole record of a run: what a resumed run starts from (D2).

    `reason` and `message` say why the run stands where it stands: what it waits for while it is Pending
    or Running, how it ended when it is over. `notes` are sentences worth keeping with the result: an
    alarm that stays armed and why (D41), a release to be wary of (D17). The last five fields are not stored.
    `failure` is the message of a failed run for a caller that may have touched the cluster itself.
    `obstacles` is what a dry run has found against the real one, by reason. The notes say it too.
    """

    phase: Phase = Phase.NEW
    reason: str = ""
    message: str = ""
    rows: tuple[MemberRow, ...] = ()
    notes: tuple[str, ...] = ()
    started_at: datetime | None = None
    completed_at: datetime | None = None
    note_reasons: dict[str, str] = field(default_factory=dict, compare=False, metadata=_IN_MEMORY)
    failure: str = field(default="", compare=False, metadata=_IN_MEMORY)
    member_at_work: bool = field(default=False, compare=False, metadata=_IN_MEMORY)
    dry_run: bool = field(default=False, compare=False, metadata=_IN_MEMORY)
    obstacles: dict[str, str] = field(default_factory=dict, compare=False, metadata=_IN_MEMORY)

    @property
    def begun(self) -> bool:
        """Whether the run has passed the gate and is not over."""
        return self.phase is Phase.RUNNING

    @property
    def waiting(self) -> bool:
        """Whether `reason` says what the run waits for."""
        return not (self.phase.terminal or self.reason in AT_WORK)

    @property
    def in_flight(self) -> MemberRow | None:
        """The member that may be defragmenting, if there is one."""
        return next((row for row in self.rows if row.in_flight), None)

    @property
    def waiting_members(self) -> tuple[MemberRow, ...]:
        """The rows of members that have no outcome yet."""
        return self.with_outcome(Outcome.PENDING)

    @property
    def alarm_notes(self) -> str:
        """What the notes say of NOSPACE, the latest first; "" for nothing."""
        return "; ".join(reversed(self.noted(*ABOUT_ALARM)))

    def noted(self, *reasons: str) -> list[str]:
        """The notes that have one of these reasons."""
        known = self.note_reasons
        return [n for n in self.notes if known.get(n, stored_text.note_reason(n)) in reasons]

    def row(self, member_id: int) -> MemberRow:
        """The member's row."""
        return next(row for row in self.rows if row.member_id == member_id)

    def with_outcome(self, outcome: Outcome) -> tuple[MemberRow, ...]:
        """The rows that have this outcome."""
        return tuple(row for row in self.rows if row.outcome is outcome)

    @property
    def defragmented(self) -> int:
        """How many members were defragmented."""
        return len(self.with_outcome(Outcome.DEFRAGMENTED))

    @property
    def reclaimed_bytes(self) -> int:
        """The sum over the members whose size afterwards is known. One that grew counts as zero."""
        return sum(max(0, row.reclaimed_bytes or 0) for row in self.rows)


class Ending(StrEnum):
    """How a call of the sweep ended; the command line's exit code follows from it."""

    DONE = "Done"
    FAILED = "Failed"
    DEFERRED = "Deferred"
    UNSAFE = "Unsafe"
    HELD = "Held"
    ALARM_LEFT = "AlarmLeft"
    STOPPED = "Stopped"
    """Asked to stop; the record is as it was and a later call goes on from it."""


@dataclass(frozen=True, slots=True)
class RunResult:
    """What a call of the sweep gives back."""

    state: RunState
    ending: Ending

    def as_error(self) -> RunOver:
        """Return the error for a caller that cannot go on after this ending."""
        why = self.state.failure or self.state.message or self.ending.value
        return RunOver(self.ending, self.state.reason, why)


class RunOver(EtcdmaintError):
    """Ends the run as failed: nothing that it waits for would help."""

    def __init__(self, ending: Ending, reason: str, message: str) -> None:
        super().__init__(message)
        self.ending = ending
        self.reason = reason  # type: ignore[misc]  # each has its own word


class RunGone(EtcdmaintError):
    """The object that asked for the run is not there any more."""
