"""Finds the values that lie beside old revisions. A compaction copies no others.

etcd's file is sorted by revision. It holds what was live at the last compaction, and every revision since.
"""

from __future__ import annotations

import heapq
from array import array
from collections import Counter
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


class ValuesBeside:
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
        found, others = Counter[int](), Counter[int]()
        for near, (is_new, _, staying) in zip(is_near, self._revisions(), strict=True):
            if near or is_new:
                (found if near else others).update(staying)
        # A transaction can lose one key and keep another. Only the versions show that, and not where.
        reach = unplaced * _REACH
        for size in (each for each in sorted(others, reverse=True) for _ in range(others[each])):
            if reach <= 0:
                break
            found[size] += 1
            reach -= min(size, PAGE)
        return ValueSizes.of(found.items())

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
