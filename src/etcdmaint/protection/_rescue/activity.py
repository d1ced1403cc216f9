"""Tells a rescue that is at work from one that waits or is refused."""

from __future__ import annotations

from dataclasses import dataclass

from etcdmaint.defrag.record import RunState


@dataclass(slots=True)
class RescueActivity:
    """A rescue is at work from the start of the outage until it is held up, and again once a sweep begins."""

    is_at_work: bool = False

    def begin(self) -> None:
        """Note that the first attempt of an outage begins."""
        self.is_at_work = True

    def pause(self) -> None:
        """Note that the rescue waits, is refused, or has ended."""
        self.is_at_work = False

    def note_sweep(self, state: RunState) -> None:
        """Follow the record of one of the rescue's sweeps."""
        if state.begun:
            self.is_at_work = state.member_at_work or not state.waiting
        elif state.phase.terminal:
            # A sweep that has never started was refused.
            self.is_at_work = state.started_at is not None
