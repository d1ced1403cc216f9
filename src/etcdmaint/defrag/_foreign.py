"""Tells the defragmentations of other clients from those of this run (D64)."""

from __future__ import annotations

from etcdmaint.defrag.evidence import shrank_unasked
from etcdmaint.defrag.record import RunState
from etcdmaint.health.observation import Observation


class DefragCounts:
    """How many defragmentations each member had when the run began, and ours since."""

    def __init__(self) -> None:
        self._counts: dict[int, int] = {}

    def foreign(self, state: RunState, observation: Observation) -> list[int]:
        """Return the members that another client has defragmented."""
        found = []
        for member_id, metrics in observation.metrics.items():
            if metrics is None or metrics.defrag_count is None:
                foreign = shrank_unasked(state, observation.status(member_id))
            else:
                known = metrics.defrag_count
                if state.begun:
                    known = self._counts.get(member_id, known)
                # A member that has restarted counts from zero.
                self._counts[member_id] = min(known, metrics.defrag_count)
                foreign = metrics.defrag_count > known
            if foreign:
                found.append(member_id)
        return found

    def expect(self, member_id: int) -> None:
        """The next defragmentation that this member counts is our own."""
        if member_id in self._counts:
            self._counts[member_id] += 1
