"""Bounds what a compaction copies after a purge or a rewrite: the values that share pages with removed ones.

A compaction copies each page from which it removes a revision, with the *neighbors* on that page. etcd's file
is sorted by revision, and a purge or a rewrite takes its objects in that order. So only the values in the
*gaps* between those objects are copied, and a few at both ends. The bound says how many objects one *batch*,
the work between two compactions, may take.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain, groupby, islice, repeat
from typing import NamedTuple

from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import NEIGHBORS_PER_VALUE, max_copied_for_one_revision
from etcdmaint.storage.packed_rows import PackedList, PackedRows
from etcdmaint.storage.usage import entry_file_bytes


class _Gap(NamedTuple):
    """The values that stay between two deleted objects. All fields are in bytes."""

    object: int
    """The size of the deleted object that follows the gap."""
    copied_before: int
    """The sum of `copied` over all earlier gaps."""
    copied: int
    """The most that is copied of this gap."""
    earlier: int
    """The most of the earlier gaps' values that can become neighbors, once the objects between are removed."""
    last_page: int
    """The size of the last few values that stay before the object."""


class Neighbors:
    """The values around the objects that are deleted, whose `revisions` are sorted.

    A page has at least two values, and one that is left alone is merged with the next page. So a removal copies
    up to NEIGHBORS (3) values. `max_copied_for_one_revision(n)` is their bytes if each has at most n, and at
    least a page.

    Gap n holds the other values that were written between object n - 1 and object n. `slack` is the bytes
    that are added to each gap with any value.
    """

    def __init__(self, revisions: Iterable[int], slack: int = 0) -> None:
        self._slack = slack
        self._revisions = revisions
        self._values = PackedRows()
        # The most that was written in the same transaction as an object. The order within one is not known.
        self._max_transaction_bytes = 0

    def take(self, entries: Iterable[KeyValue]) -> None:
        """Record the revision and size of these values. Give it the whole store before calling `copied`."""
        self._values.extend((entry.mod_revision, entry_file_bytes(entry)) for entry in entries)

    def copied(self, first: int, end: int) -> int:
        """Return the most bytes that are copied for the objects with the numbers `first` to `end` - 1."""
        gaps = self._gaps
        # The pages at both ends also hold objects of other portions, and the gaps between those.
        low = max(0, first - NEIGHBORS_PER_VALUE)
        high = min(len(gaps) - 1, end + NEIGHBORS_PER_VALUE)
        # The sum of `copied` over the gaps `low` to `high`.
        in_gaps = gaps[high].copied_before + gaps[high].copied - gaps[low].copied_before
        # Once the earlier objects are removed, any value before them can be a neighbor.
        before = max(sum(gap.object for gap in gaps[low:first]), gaps[low].earlier)
        after = sum(gap.object for gap in gaps[end:high])
        # At each of the two ends, allow for one more page, and for the rest of a transaction.
        return (
            in_gaps
            + before
            + after
            + 2 * (max_copied_for_one_revision(0) + self._max_transaction_bytes)
        )

    def object_sizes(self) -> Iterator[int]:
        """Yield what each object takes in the file, and then 0."""
        return (gap.object for gap in self._gaps)

    def last_pages(self) -> Iterator[int]:
        """Yield for each object the bytes of the last page that stays before it, and then for the end."""
        return (gap.last_page for gap in self._gaps)

    @cached_property
    def _gaps(self) -> Sequence[_Gap]:
        return PackedList(self._measure_gaps(), _Gap._make)

    def _measure_gaps(self) -> Iterator[_Gap]:
        """Walk the store's values and the objects' revisions together, and yield the gap before each object.

        A last gap follows the last object.
        """
        values = self._values.drain()  # Each is (revision, bytes).
        value = next(values, None)
        copied_before = 0
        earlier_bytes = 0
        largest_earlier = 0
        last_staying = deque[int](maxlen=NEIGHBORS_PER_VALUE)
        for revision, objects in groupby(chain(self._revisions, [math.inf])):
            same_revision = list[int]()
            gap_bytes = 0
            largest = 0
            while value and value[0] <= revision:
                if value[0] == revision:
                    same_revision.append(value[1])
                else:
                    gap_bytes = gap_bytes + value[1]
                    largest = max(largest, value[1])
                    last_staying.append(value[1])
                value = next(values, None)
            # Values are sorted by revision and then by size, so the smallest of a transaction come first.
            self._max_transaction_bytes = max(self._max_transaction_bytes, sum(same_revision[1:]))
            # The largest of a transaction may be those that stay, each between deleted ones.
            object_count = sum(1 for _ in objects)
            staying = same_revision[object_count:]
            last_staying.extend(staying)
            # Only the values at a gap's two ends share a page with a deleted object. For example, of a gap of
            # 100 values of 8 KiB, 2 * 3 are copied, which is 48 KiB.
            copied = min(gap_bytes, 2 * max_copied_for_one_revision(largest)) + sum(staying)
            copied += self._slack * (bool(gap_bytes) + min(object_count, len(staying)))
            gap_bytes = gap_bytes + sum(staying)
            largest = max([largest, *staying])
            for object_bytes in islice(chain(same_revision, repeat(0)), object_count):
                yield _Gap(
                    object_bytes,
                    copied_before,
                    copied,
                    min(earlier_bytes, NEIGHBORS_PER_VALUE * largest_earlier),
                    sum(last_staying),
                )
                copied_before = copied_before + copied
                earlier_bytes = earlier_bytes + gap_bytes
                largest_earlier = max(largest_earlier, largest)
                # Further objects of the same revision have no gap before them.
                copied = gap_bytes = 0
