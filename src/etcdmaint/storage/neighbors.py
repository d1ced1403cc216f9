"""Finds what a compaction copies after a purge: the values that share pages with the deleted ones.

etcd's file is sorted by revision, and a purge deletes in that order. So only values whose revisions lie
between those of the deleted objects are copied, and a few at both ends.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from itertools import accumulate

from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room import NEIGHBORS, copied_beside
from etcdmaint.storage.usage import size_of


class Neighbors:
    """The values around the objects that are deleted, whose `revisions` are sorted.

    Gap n holds the other values that were written between object n - 1 and object n.
    """

    def __init__(self, revisions: Sequence[int]) -> None:
        self._revisions = revisions
        self._object_bytes = [0] * len(revisions)
        self._gap_bytes = [0] * (len(revisions) + 1)
        self._largest_in_gap = [0] * (len(revisions) + 1)
        self._copied_before: list[int] = []
        self._earlier: list[int] = []

    def take(self, entries: Iterable[KeyValue]) -> None:
        """Note where these values lie. All of the store must be given before `copied` is called."""
        for entry in entries:
            at, size = bisect_left(self._revisions, entry.mod_revision), size_of(entry)
            if at < len(self._revisions) and self._revisions[at] == entry.mod_revision:
                self._object_bytes[at] += size
            else:
                self._gap_bytes[at] += size
                self._largest_in_gap[at] = max(self._largest_in_gap[at], size)

    def copied(self, first: int, end: int) -> int:
        """Return the most bytes that are copied for the objects with the numbers `first` to `end` - 1."""
        if not self._copied_before:
            # A gap is touched from both sides.
            gaps = zip(self._gap_bytes, self._largest_in_gap, strict=True)
            each = (min(size, 2 * copied_beside(largest)) for size, largest in gaps)
            self._copied_before = list(accumulate(each, initial=0))
            largest = accumulate(self._largest_in_gap, max, initial=0)
            earlier = zip(accumulate(self._gap_bytes, initial=0), largest, strict=True)
            self._earlier = [min(size, NEIGHBORS * most) for size, most in earlier]
        # The pages at both ends also hold objects of other portions, and the gaps between those.
        low, high = max(0, first - NEIGHBORS), min(len(self._revisions), end + NEIGHBORS)
        in_gaps = self._copied_before[high + 1] - self._copied_before[low]
        # Once the earlier objects are removed, any value before them can be a neighbor.
        before = max(sum(self._object_bytes[low:first]), self._earlier[low])
        return in_gaps + before + sum(self._object_bytes[end:high]) + 2 * copied_beside(0)
