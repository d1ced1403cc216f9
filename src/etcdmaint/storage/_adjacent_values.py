"""Finds the values that lie beside old revisions. A compaction copies no others.

etcd's file is sorted by revision. It holds what was live at the last compaction, and every revision since.
"""

from __future__ import annotations

import heapq
from array import array
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from itertools import groupby
from operator import itemgetter
from typing import Final

from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room import NEIGHBORS, PAGE, ValueSizes
from etcdmaint.storage._packed_rows import PackedRows
from etcdmaint.storage.usage import size_of

# The bytes within which values are copied, on each side of a deleted one. None counts for more than a page.
_REACH: Final = NEIGHBORS * PAGE
# A copy can take the place of one that lies 3,000 entries before it. Twice that allows for a slow read.
_STRETCH: Final = 6000


def _largest(sizes: Iterable[int], reach: float) -> Iterator[int]:
    """Yield the largest of these sizes, or of a Counter of them, until they cover a `reach`."""
    for size, number in sorted(Counter(sizes).items(), reverse=True):
        for _ in range(number):
            if reach <= 0:
                return
            yield size
            reach -= min(size, PAGE)


class AdjacentValues:
    """Compares the store at the `compacted` revision with the store at a later `revision`."""

    def __init__(self, compacted: int, revision: int) -> None:
        self._compacted, self._revision = compacted, revision
        # The revision and size of each value. A key of the compacted revision has the size 0.
        self._rows = PackedRows()
        self._replaced = Counter[int]()
        self._puts = 0

    def take_before(self, entries: Iterable[KeyValue]) -> None:
        """Note keys of the compacted revision. They need no values."""
        for entry in entries:
            self._rows.extend([(entry.mod_revision, 0)])
            self._puts -= entry.version

    def take(self, entries: Iterable[KeyValue]) -> None:
        """Note values of the later revision."""
        for entry in entries:
            self._rows.extend([(entry.mod_revision, size_of(entry))])
            if self._compacted < entry.create_revision < entry.mod_revision:
                self._replaced[entry.create_revision] += 1
            self._puts += entry.version

    def sizes(self, deleted_keys: float) -> ValueSizes:
        """Return the values that may be near a deleted revision, once both readings are complete."""
        is_near, elsewhere = self._locate(deleted_keys)
        found = Counter(elsewhere)
        for near, (is_new, lost, staying) in zip(is_near, self._revisions(), strict=True):
            if near:
                is_whole = is_new or lost or len(staying) <= 1
                # A transaction that is known to lose no key is touched only at its ends.
                found.update(staying if is_whole else _largest(staying, 2 * (_REACH + PAGE)))
        return ValueSizes.of(found.items())

    def densest(self, deleted_keys: float) -> int:
        """Return the most bytes of those values that a compaction copies before it uses pages again.

        etcd compacts in the order of the file, so values that lie far apart do not add up.
        """
        is_near, elsewhere = self._locate(deleted_keys)
        stretch, entries, size, most = deque[tuple[int, int]](), 0, 0, 0
        for near, (_, lost, staying) in zip(is_near, self._revisions(), strict=True):
            while stretch and entries - stretch[0][0] >= _STRETCH:
                passed = stretch.popleft()
                entries, size = entries - passed[0], size - passed[1]
            stretch.append((len(staying) + lost, sum(staying) if near else 0))
            entries, size = entries + stretch[-1][0], size + stretch[-1][1]
            most = max(most, size)
        return most + sum(each * number for each, number in elsewhere.items())

    def _locate(self, deleted_keys: float) -> tuple[bytearray, Counter[int]]:
        """Return which revisions are near a deleted one, and the sizes of other values that may be."""
        deletes, widths, unplaced = bytearray(), array("H"), self._puts + 2 * deleted_keys
        for is_new, lost, staying in self._revisions():
            deletes.append(lost > 0)
            widths.append(min(_REACH, sum(min(size, PAGE) for size in staying)))
            unplaced -= len(staying) + lost if is_new else 0
        is_near = bytearray(len(deletes))
        for direction in (range(len(deletes)), reversed(range(len(deletes)))):
            distance = _REACH
            for at in direction:
                is_near[at] |= deletes[at] or distance < _REACH
                distance = 0 if deletes[at] else distance + widths[at]
        others = Counter[int]()
        for near, (is_new, _, staying) in zip(is_near, self._revisions(), strict=True):
            if is_new and not near:
                others.update(staying)
        # A transaction can lose one key and keep another. Only the versions show that, and not where.
        return is_near, Counter(_largest(others, unplaced * _REACH))

    def _revisions(self) -> Iterator[tuple[bool, int, list[int]]]:
        """For each revision in the file, yield whether it is new, the keys that it loses, and what stays."""
        new = ((each, 0) for each in range(self._compacted + 1, self._revision + 1))
        for revision, rows in groupby(heapq.merge(self._rows, new), itemgetter(0)):
            sizes = [size for _, size in rows]
            staying = [size for size in sizes if size]
            if revision > self._compacted:
                yield True, self._replaced[revision] or int(not staying), staying
            else:
                yield False, sizes.count(0) - len(staying), staying
