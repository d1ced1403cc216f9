"""Learns at which revisions a key had its writes, while `key_history.py` samples its old values. Pure.

etcd reads a key by revision, but a sample has to give each write the same chance. Revisions that are drawn
evenly would mostly meet a slow writer, and miss a burst. A key's `version` counts its writes, so each value
that is read shows where the others lie, and improves the next draws.
"""

from __future__ import annotations

from bisect import bisect_right, insort
from typing import NamedTuple


class _Point(NamedTuple):
    """The key had so many `updates` by this `revision`."""

    updates: float
    revision: int


class Timeline:
    """A key's `updates` from the revision `start` to `end`. Between two known points, they count as even."""

    def __init__(self, start: int, end: int, updates: int) -> None:
        self._points = [_Point(0, start), _Point(updates, end)]

    def add(self, revision: int, updates: int) -> None:
        """Note that the key had so many updates at a revision. On average, it was halfway to the next."""
        insort(self._points, _Point(updates + 0.5, revision))

    def revision_at(self, share: float) -> int:
        """Return the revision by which the key had a share of its updates, from 0 to below 1.

        Example: of 100 updates, it had 30 by revision 1000, and all by 1070. Then it had half by 1020.
        """
        updates = share * self._points[-1].updates
        place = bisect_right(self._points, updates, key=lambda each: each.updates)
        lower = self._points[place - 1]
        upper = self._points[place]
        part = (updates - lower.updates) / (upper.updates - lower.updates)
        return lower.revision + int(part * (upper.revision - lower.revision))
