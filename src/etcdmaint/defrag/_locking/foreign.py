"""Tells the defragmentations of other clients from those of this run (D64)."""

from __future__ import annotations

from etcdmaint.defrag.record import RunState
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.observation import Observation


def shrank_unasked(state: RunState, status: MemberStatus | None) -> bool:
    """Whether the file of a member that this run has not asked yet is smaller than it was (D64)."""
    return status is not None and any(
        status.db_size < (row.db_size_before or 0)
        for row in state.waiting_members
        if row.member_id == status.header.member_id and not row.in_flight
    )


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
