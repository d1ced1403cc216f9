"""Bounds the bytes that a compaction copies after objects were deleted or rewritten in bulk.

bbolt is copy-on-write: to remove an old revision from a page, it copies the other values on that page. Near the
quota, those copies can raise NOSPACE. So callers ask how much a run of objects would copy, and compact in time.

etcd's file is sorted by revision, and callers take their objects in that order. With O for an object that is
removed, and v for a value that stays, the file looks like this, and only the v's near an O are copied:

    v v | O | v v v v v v v v | O | O | v
    gap 0     gap 1               2   gap 3
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain, groupby, islice, repeat
from typing import NamedTuple

from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import NEIGHBORS_PER_VALUE, max_copied_for_one_revision
from etcdmaint.storage.packed_rows import PackedList, PackedRows
from etcdmaint.storage.usage import entry_file_bytes


class _Gap(NamedTuple):
    """The values that stay between two deleted objects. All fields are in bytes."""

    object_bytes: int
    """The size of the deleted object that follows the gap."""
    copied_before: int
    """The sum of `copied` over all earlier gaps."""
    copied: int
    """The most that is copied of this gap."""
    earlier_neighbors: int
    """The most of the earlier gaps' values that can become neighbors, once the objects between are removed."""
    last_page: int
    """The size of the last few values that stay before the object, which may share its page."""


@dataclass(slots=True)
class _Stretch:
    """The values of one gap, and the revision after it, which has `object_count` objects to delete."""

    object_count: int
    gap_bytes: int = 0
    largest_bytes: int = 0
    last_sizes: deque[int] = field(default_factory=lambda: deque(maxlen=NEIGHBORS_PER_VALUE))
    transaction: list[int] = field(default_factory=list)
    """The sizes of all values of that revision, the smallest first."""


class Neighbors:
    """The values around the objects that are deleted, whose `revisions` are sorted.

    A page has at least two values, and one that is left alone is merged with the next page. So a removal copies
    up to NEIGHBORS_PER_VALUE (3) values, and at least one page.

    A page is copied whole even if little stays on it. To allow for that, `slack` bytes are added to each gap
    that has any value.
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
        # The pages at both ends also hold objects outside this run, and the gaps between those. So widen the
        # run by as many objects as one removal can copy.
        low = max(0, first - NEIGHBORS_PER_VALUE)
        high = min(len(gaps) - 1, end + NEIGHBORS_PER_VALUE)
        # The sum of `copied` over the gaps `low` to `high`.
        in_gaps = gaps[high].copied_before + gaps[high].copied - gaps[low].copied_before
        # Once the earlier objects are removed, any value before them can be a neighbor.
        before = max(sum(gap.object_bytes for gap in gaps[low:first]), gaps[low].earlier_neighbors)
        after = sum(gap.object_bytes for gap in gaps[end:high])
        # At each of the two ends, allow for one more page, and for the rest of a transaction.
        return (
            in_gaps
            + before
            + after
            + 2 * (max_copied_for_one_revision(0) + self._max_transaction_bytes)
        )

    def object_sizes(self) -> Iterator[int]:
        """Yield what each object takes in the file, and then 0."""
        return (gap.object_bytes for gap in self._gaps)

    def last_pages(self) -> Iterator[int]:
        """Yield for each object the bytes of the last page that stays before it, and then for the end."""
        return (gap.last_page for gap in self._gaps)

    @cached_property
    def _gaps(self) -> Sequence[_Gap]:
        return PackedList(self._measure_gaps(), _Gap._make)

    def _measure_gaps(self) -> Iterator[_Gap]:
        """Yield the gap before each object, and one more after the last object."""
        copied_before = 0
        earlier_bytes = 0
        largest_earlier = 0
        last_staying = deque[int](maxlen=NEIGHBORS_PER_VALUE)
        for stretch in self._stretches():
            # The keys of a transaction cannot be told apart here. To be safe, its smallest values are taken
            # for the objects, and its largest for those that stay, each between deleted ones.
            staying = stretch.transaction[stretch.object_count :]
            self._max_transaction_bytes = max(
                self._max_transaction_bytes, sum(stretch.transaction[1:])
            )
            last_staying.extend([*stretch.last_sizes, *staying])
            copied = self._copied_of_gap(stretch, staying)
            gap_bytes = stretch.gap_bytes + sum(staying)
            largest = max([stretch.largest_bytes, *staying])
            # An object whose value was not seen has the size 0.
            for object_bytes in islice(chain(stretch.transaction, repeat(0)), stretch.object_count):
                yield _Gap(
                    object_bytes=object_bytes,
                    copied_before=copied_before,
                    copied=copied,
                    earlier_neighbors=min(earlier_bytes, NEIGHBORS_PER_VALUE * largest_earlier),
                    last_page=sum(last_staying),
                )
                copied_before += copied
                earlier_bytes += gap_bytes
                largest_earlier = max(largest_earlier, largest)
                # Further objects of the same revision have no gap before them.
                copied = 0
                gap_bytes = 0

    def _copied_of_gap(self, stretch: _Stretch, staying: list[int]) -> int:
        """Return the most bytes that are copied of a gap, and of what is `staying` of the next transaction.

        Only the values at a gap's two ends share a page with a deleted object. For example, of a gap of
        100 values of 8 KiB, 2 * 3 are copied, which is 48 KiB.
        """
        at_ends = min(stretch.gap_bytes, 2 * max_copied_for_one_revision(stretch.largest_bytes))
        gaps_with_values = min(stretch.object_count, len(staying))
        if stretch.gap_bytes:
            gaps_with_values += 1
        return at_ends + sum(staying) + self._slack * gaps_with_values

    def _stretches(self) -> Iterator[_Stretch]:
        """Cut the store's values after each revision that has objects to delete."""
        values = self._values.drain()
        value = next(values, None)
        # An imaginary object after all revisions closes the last gap.
        for object_revision, objects in groupby(chain(self._revisions, [math.inf])):
            stretch = _Stretch(object_count=sum(1 for _ in objects))
            while value:
                revision, size = value
                if revision > object_revision:
                    break
                if revision == object_revision:
                    stretch.transaction.append(size)
                else:
                    stretch.gap_bytes += size
                    stretch.largest_bytes = max(stretch.largest_bytes, size)
                    stretch.last_sizes.append(size)
                value = next(values, None)
            yield stretch
