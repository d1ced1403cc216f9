"""Finds the live values that a compaction may copy, to predict the room that it needs.

etcd's file is sorted by revision. It holds what was live at the last compaction, and every revision since. A
compaction deletes old revisions, and rewrites the pages that they are on. So it copies only the live values
that lie next to a deleted revision in the file.

One revision may have written several keys. It *loses* those that were overwritten or deleted since, and its
other values are *staying*. An *unlocated* write is one that the keys' versions prove, but whose revision is not
known.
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
from etcdmaint.health.room.fit import NEIGHBORS_PER_VALUE, PAGE_BYTES, ValueSizes
from etcdmaint.storage.packed_rows import PackedRows
from etcdmaint.storage.usage import entry_file_bytes

# The bytes within which values are copied, on each side of a deleted one. None counts for more than a page.
_REACH: Final = NEIGHBORS_PER_VALUE * PAGE_BYTES
# A copied value can reuse the page that was freed 3,000 entries before it. Twice that allows for a slow read.
_WINDOW_ENTRIES: Final = 6000


def _largest(sizes: Iterable[int], reach: float) -> Iterator[int]:
    """Yield the largest of these sizes, or of a Counter of them, until they cover a `reach`."""
    for size, number in sorted(Counter(sizes).items(), reverse=True):
        for _ in range(number):
            if reach <= 0:
                return
            yield size
            reach -= min(size, PAGE_BYTES)


class AdjacentValues:
    """Compares the store at the `compacted` revision with the store at a later `revision`.

    Pass the keys of the first to `add_compacted_keys` and the values of the second to `take`. Then ask
    `sizes` or `peak_copied_bytes`, with the number of keys that were deleted in between.
    """

    def __init__(self, compacted: int, revision: int) -> None:
        self._compacted = compacted
        self._revision = revision
        # The revision and size of each value. A key of the compacted revision has the size 0.
        self._rows = PackedRows()
        # By revision: how many of the keys that it created have been written again since.
        self._replaced = Counter[int]()
        # The puts between the two revisions, by the keys' versions.
        self._puts = 0

    def add_compacted_keys(self, entries: Iterable[KeyValue]) -> None:
        """Record keys of the compacted revision. They need no values."""
        for entry in entries:
            self._rows.extend([(entry.mod_revision, 0)])
            self._puts -= entry.version

    def take(self, entries: Iterable[KeyValue]) -> None:
        """Record values of the later revision."""
        for entry in entries:
            self._rows.extend([(entry.mod_revision, entry_file_bytes(entry))])
            if self._compacted < entry.create_revision < entry.mod_revision:
                self._replaced[entry.create_revision] += 1
            self._puts += entry.version

    def sizes(self, deleted_keys: float) -> ValueSizes:
        """Return the values that may be near a deleted revision, once both readings are complete."""
        is_near, unlocated = self._locate(deleted_keys)
        copied = Counter(unlocated)
        for near, (is_new, lost, staying) in zip(is_near, self._revisions(), strict=True):
            if near:
                is_whole = is_new or lost or len(staying) <= 1
                # A transaction that is known to lose no key is touched only at its ends.
                copied.update(staying if is_whole else _largest(staying, 2 * (_REACH + PAGE_BYTES)))
        return ValueSizes.from_size_counts(copied.items())

    def peak_copied_bytes(self, deleted_keys: float) -> int:
        """Return the most bytes of those values that a compaction copies before it uses pages again.

        etcd compacts in the order of the file, so values that lie far apart do not add up.
        """
        is_near, unlocated = self._locate(deleted_keys)
        window = deque[tuple[int, int]]()
        entries = 0
        window_bytes = 0
        max_bytes = 0
        for near, (_, lost, staying) in zip(is_near, self._revisions(), strict=True):
            while window and entries - window[0][0] >= _WINDOW_ENTRIES:
                oldest = window.popleft()
                entries = entries - oldest[0]
                window_bytes = window_bytes - oldest[1]
            window.append((len(staying) + lost, sum(staying) if near else 0))
            entries = entries + window[-1][0]
            window_bytes = window_bytes + window[-1][1]
            max_bytes = max(max_bytes, window_bytes)
        return max_bytes + sum(each * number for each, number in unlocated.items())

    def _locate(self, deleted_keys: float) -> tuple[bytearray, Counter[int]]:
        """Return which revisions are near a deleted one, and the sizes of other values that may be."""
        deletes = bytearray()
        widths = array("H")
        # All writes in between, less those that the loop finds. A deleted key counts twice, as a put and a
        # deletion.
        unlocated_writes = self._puts + 2 * deleted_keys
        for is_new, lost, staying in self._revisions():
            deletes.append(lost > 0)
            widths.append(min(_REACH, sum(min(size, PAGE_BYTES) for size in staying)))
            unlocated_writes -= len(staying) + lost if is_new else 0
        is_near = bytearray(len(deletes))
        # In both directions, mark the revisions that are within `_REACH` bytes of one that loses a key.
        for direction in (range(len(deletes)), reversed(range(len(deletes)))):
            distance = _REACH
            for index in direction:
                is_near[index] |= deletes[index] or distance < _REACH
                distance = 0 if deletes[index] else distance + widths[index]
        others = Counter[int]()
        for near, (is_new, _, staying) in zip(is_near, self._revisions(), strict=True):
            if is_new and not near:
                others.update(staying)
        # A transaction can lose one key and keep another. Only the versions show that, and not where.
        return is_near, Counter(_largest(others, unlocated_writes * _REACH))

    def _revisions(self) -> Iterator[tuple[bool, int, list[int]]]:
        """Yield for each revision in the file: whether it is new, how many keys it loses, and what stays.

        *New* is after the compacted revision. What stays is the sizes of its live values.
        """
        new = ((each, 0) for each in range(self._compacted + 1, self._revision + 1))
        for revision, rows in groupby(heapq.merge(self._rows, new), itemgetter(0)):
            sizes = [size for _, size in rows]
            staying = [size for size in sizes if size]
            if revision > self._compacted:
                # A revision wrote at least one key. If none of its values stays, it loses at least one.
                yield True, self._replaced[revision] or int(not staying), staying
            else:
                yield False, sizes.count(0) - len(staying), staying
