"""Finds what a compaction copies after a purge or a rewrite: the values that share pages with deleted ones.

etcd's file is sorted by revision, and both go in that order. So only values whose revisions lie
between those of the deleted objects are copied, and a few at both ends.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain, groupby, islice, repeat
from typing import NamedTuple

from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room import NEIGHBORS, copied_beside
from etcdmaint.storage._packed_rows import PackedList, PackedRows
from etcdmaint.storage.usage import size_of


class _Gap(NamedTuple):
    """In bytes. `object` follows the gap. `earlier` is the most of earlier gaps that can come beside it."""

    object: int
    copied_before: int
    copied: int
    earlier: int
    last_page: int
    """The last values that stay before the object."""


class Neighbors:
    """The values around the objects that are deleted, whose `revisions` are sorted.

    Gap n holds the other values that were written between object n - 1 and object n. `slack` is the bytes
    that are added to each gap with any value.
    """

    def __init__(self, revisions: Iterable[int], slack: int = 0) -> None:
        self._slack = slack
        self._revisions = revisions
        self._values = PackedRows()
        # The most that was written in one transaction with an object. Their order in the file is not known.
        self._with_one = 0

    def take(self, entries: Iterable[KeyValue]) -> None:
        """Note where these values lie. All of the store must be given before `copied` is called."""
        self._values.extend((entry.mod_revision, size_of(entry)) for entry in entries)

    def copied(self, first: int, end: int) -> int:
        """Return the most bytes that are copied for the objects with the numbers `first` to `end` - 1."""
        gaps = self._gaps
        # The pages at both ends also hold objects of other portions, and the gaps between those.
        low, high = max(0, first - NEIGHBORS), min(len(gaps) - 1, end + NEIGHBORS)
        in_gaps = gaps[high].copied_before + gaps[high].copied - gaps[low].copied_before
        # Once the earlier objects are removed, any value before them can be a neighbor.
        before = max(sum(gap.object for gap in gaps[low:first]), gaps[low].earlier)
        after = sum(gap.object for gap in gaps[end:high])
        return in_gaps + before + after + 2 * (copied_beside(0) + self._with_one)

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
        values = self._values.drain()
        value, before, total, most = next(values, None), 0, 0, 0
        last = deque[int](maxlen=NEIGHBORS)
        for revision, objects in groupby(chain(self._revisions, [math.inf])):
            together, size, largest = list[int](), 0, 0
            while value and value[0] <= revision:
                if value[0] == revision:
                    together.append(value[1])
                else:
                    size, largest = size + value[1], max(largest, value[1])
                    last.append(value[1])
                value = next(values, None)
            self._with_one = max(self._with_one, sum(together[1:]))
            # The largest of a transaction may be those that stay, each between deleted ones.
            number = sum(1 for _ in objects)
            staying = together[number:]
            last.extend(staying)
            # A gap is touched from both sides.
            copied = min(size, 2 * copied_beside(largest)) + sum(staying)
            copied += self._slack * (bool(size) + min(number, len(staying)))
            size, largest = size + sum(staying), max([largest, *staying])
            for own in islice(chain(together, repeat(0)), number):
                yield _Gap(own, before, copied, min(total, NEIGHBORS * most), sum(last))
                before, total, most = before + copied, total + size, max(most, largest)
                copied = size = 0
