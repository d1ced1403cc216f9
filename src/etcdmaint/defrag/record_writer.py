"""Every change of a run's record goes through here: it is made durable first, and told then.

The events of a run are the differences between two records that were written. So nothing is told that a
successor would not find in the record, and nothing is told twice.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from etcdmaint.api import _stored_text as stored_text
from etcdmaint.api.vocabulary import Severity
from etcdmaint.defrag._alarm_warning import AlarmLeft, alarm_warning
from etcdmaint.defrag.record import READING_FILE, MemberRow, Outcome, Phase, RunState
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import SpaceExceeded


class RecordWriter:
    """Holds the state of the run; every change goes through here."""

    def __init__(self, deps: RunDependencies) -> None:
        self._deps = deps
        self.state = self.durable = RunState()
        """What is known, and what was read or written last."""
        self.unsaved = False
        """Whether a write has failed: what it would have said is to be made durable before anything else."""
        self.alarm_left: AlarmLeft | None = None
        """Why NOSPACE stays armed. It is told once the run's end is durable."""
        self._warned: set[str] = set()

    def resume(self, state: RunState) -> None:
        """Go on from a state that is durable."""
        self.state = self.durable = state

    @property
    def at_stake(self) -> bool:
        """Whether a member may be defragmenting, or the durable record says so."""
        return (self.state.in_flight or self.durable.in_flight) is not None

    def amend(self, **changes: Any) -> None:
        """Change the record in memory: it is written with the next `save`."""
        self.state = replace(self.state, **changes)

    def amend_row(self, row: MemberRow) -> None:
        """Replace the row of the same member, in memory."""
        rows = (row if old.member_id == row.member_id else old for old in self.state.rows)
        self.amend(rows=tuple(rows))

    def take_back(self, row: MemberRow) -> None:
        """The member was not asked after all: it is due again, as the record says before anything else."""
        self.amend_row(row)
        self.amend(reason="Running", message=f"member {row.name} is due")
        self.unsaved = True

    def event(self, severity: Severity, reason: str, message: str) -> None:
        """Tell at once what is not in the record."""
        self._deps.recorder.event(severity, reason, message)

    def note(self, sentence: str, reason: str = "") -> None:
        """Keep a sentence with the result. Code finds it by its reason."""
        if sentence and sentence not in self.state.notes:
            self.amend(notes=(*self.state.notes, sentence))
            self.amend(note_reasons={**self.state.note_reasons, sentence: reason})

    def note_once(self, what: str, why: str, reason: str = "") -> bool:
        """Keep a sentence with the result, with the first `why` only; whether it is new."""
        if any(note.startswith(what) for note in self.state.notes):
            return False
        self.note(f"{what}: {why}", reason)
        return True

    def warn(self, reason: str, what: str, why: str) -> None:
        """Keep a warning with the result, and tell it once if the run has begun."""
        if self.note_once(what, why, reason) and self.state.begun and what not in self._warned:
            self._warned.add(what)
            self.event(Severity.WARNING, reason, f"{what}: {why}")

    def end_forecasts(self) -> None:
        """Drop the notes that predict a turn. It is over, or does not take place."""
        self.amend(notes=tuple(n for n in self.state.notes if not stored_text.is_forecast(n)))

    async def save(self, **changes: Any) -> None:
        """Change the record, and return when it is durable. Raises what `Environment.record` raises."""
        if self.durable.phase.terminal:
            raise AssertionError("a terminal phase is absorbing")
        self.amend(**changes)
        self.unsaved = True
        await self._deps.environment.record(self.state)
        before, self.durable, self.unsaved = self.durable, self.state, False
        self._tell_members(before)
        self._tell_run(before)

    def _tell_members(self, before: RunState) -> None:
        pending = {row.member_id for row in before.with_outcome(Outcome.PENDING)}
        for row in self.durable.rows:
            if row.member_id not in pending or row.outcome is Outcome.PENDING:
                continue
            reclaimed = max(0, row.reclaimed_bytes or 0)
            self._deps.instrumentation.member_finished(row.outcome, row.reason, reclaimed)
            if reclaimed and self._deps.count_reclaimed:
                self._deps.count_reclaimed(row.member_id, reclaimed)
            if row.outcome is Outcome.DEFRAGMENTED:
                told = f"member {row.name}: {row.message}"
                self._deps.recorder.event(Severity.NORMAL, "MemberDefragmented", told)
            elif row.outcome is Outcome.FAILED:
                told = f"member {row.name}: {row.reason}: {row.message}"
                self._deps.recorder.event(Severity.WARNING, "MemberFailed", told)

    def _tell_run(self, before: RunState) -> None:
        state = self.durable
        if state.phase.terminal:
            if state.phase is Phase.COMPLETE:
                severity = Severity.WARNING if state.obstacles else Severity.NORMAL
                # A rescue checks by dry runs. Their summary would read as if it changed nothing.
                if not (state.dry_run and self._deps.is_rescue):
                    self._deps.recorder.event(severity, "Complete", state.message)
            else:
                told = f"{state.reason}: {state.message}"
                self._deps.recorder.event(Severity.WARNING, "DefragFailed", told)
            if self.alarm_left and self._deps.request.unattended:
                told = alarm_warning(self.alarm_left, self._deps.request.cluster_ref)
                self._deps.recorder.event(Severity.WARNING, SpaceExceeded.reason, told)
            self._deps.instrumentation.run_finished(state.phase, state.reason)
        elif state.begun and not before.begun:
            self._deps.recorder.event(Severity.NORMAL, "Running", state.message)
        elif state.reason == READING_FILE != before.reason:
            self._deps.recorder.event(Severity.NORMAL, READING_FILE, state.message)
        elif state.waiting and state.reason != before.reason:
            self._deps.instrumentation.deferred(state.reason)
            told = f"{state.reason}: {state.message}"
            self._deps.recorder.event(Severity.WARNING, "DefragDeferred", told)
