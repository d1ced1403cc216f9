"""Finds the live values that a compaction may copy, to predict the room that it needs.

etcd's file is sorted by revision. A compaction deletes the entries of keys that were overwritten or deleted
since. bbolt is copy-on-write, so it writes a copy of each page that loses an entry, with the live values on it.
Only live values that lie next to a deleted entry are copied, which can be far fewer than all.

etcd does not list those entries, so they are inferred from the keys at the last compaction and the keys now.
For example, if a key had the mod_revision 7 then and has 90 now, revision 7 loses an entry, and the live values
of the revisions around 7 may be copied.
"""

from __future__ import annotations

import heapq
from array import array
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from itertools import groupby
from operator import itemgetter
from typing import Final, NamedTuple

from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import NEIGHBORS_PER_VALUE, PAGE_BYTES, ValueSizes
from etcdmaint.storage.packed_rows import PackedRows
from etcdmaint.storage.usage import entry_file_bytes

# How far copying reaches on each side of a deleted entry. A value counts as at most one page of this distance,
# so the reach covers at least NEIGHBORS_PER_VALUE values, however large they are.
_REACH_BYTES: Final = NEIGHBORS_PER_VALUE * PAGE_BYTES
# The size in a row that only marks a revision, and stands for no live value.
_MARKER: Final = 0
# A copied value can reuse the page that was freed 3,000 entries before it. Twice that allows for a slow read.
_WINDOW_ENTRIES: Final = 6000


class _Revision(NamedTuple):
    """What a compaction does to one revision, which as a transaction may have written several keys."""

    is_new: bool
    """Whether it was written after the last compaction."""
    deleted_entries: int
    """How many of its entries are known to be deleted."""
    live_sizes: list[int]
    """The bytes in the file of each of its values that stay."""


def _largest(sizes: Iterable[int], reach: float) -> Iterator[int]:
    """Yield the largest of these sizes, or of a Counter of them, until they cover a `reach`."""
    for size, number in sorted(Counter(sizes).items(), reverse=True):
        for _ in range(number):
            if reach <= 0:
                return
            yield size
            reach -= min(size, PAGE_BYTES)


def _near_deletions(has_deletion: bytearray, widths: array[int]) -> bytearray:
    """Mark the revisions within `_REACH_BYTES` of one with a deleted entry, given each one's live bytes."""
    is_near = bytearray(len(has_deletion))
    indexes = range(len(has_deletion))
    for direction in (indexes, reversed(indexes)):
        distance = _REACH_BYTES
        for index in direction:
            is_near[index] |= has_deletion[index] or distance < _REACH_BYTES
            distance = 0 if has_deletion[index] else distance + widths[index]
    return is_near


class AdjacentValues:
    """Compares the store at the `compacted` revision with the store at a later `revision`.

    Pass the keys of the first to `add_compacted_keys` and the values of the second to `take`. Then ask
    `sizes` or `peak_copied_bytes`, with the number of keys that were deleted in between.
    """

    def __init__(self, compacted: int, revision: int) -> None:
        self._compacted = compacted
        self._revision = revision
        # The revision and size of each live value, and a `_MARKER` row for each key at the last compaction.
        self._rows = PackedRows()
        # By revision: how many of the keys that it created have been written again since.
        self._replaced = Counter[int]()
        # Each put raises a key's version by one. So the sum of the versions now, less their sum at the last
        # compaction, counts the puts in between, apart from those of deleted keys.
        self._puts = 0

    def add_compacted_keys(self, entries: Iterable[KeyValue]) -> None:
        """Record keys of the compacted revision. They need no values."""
        for entry in entries:
            self._rows.extend([(entry.mod_revision, _MARKER)])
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
        is_near, possibly_near = self._locate(deleted_keys)
        copied = Counter(possibly_near)
        for near, (is_new, deleted_entries, live_sizes) in zip(
            is_near, self._revisions(), strict=True
        ):
            if near:
                is_whole = is_new or deleted_entries or len(live_sizes) <= 1
                # A transaction that is known to lose no key is touched only at its ends.
                copied.update(
                    live_sizes
                    if is_whole
                    else _largest(live_sizes, 2 * (_REACH_BYTES + PAGE_BYTES))
                )
        return ValueSizes.from_size_counts(copied.items())

    def peak_copied_bytes(self, deleted_keys: float) -> int:
        """Return the most bytes of those values that a compaction copies before it uses pages again.

        etcd compacts in the order of the file, so values that lie far apart do not add up.
        """
        is_near, possibly_near = self._locate(deleted_keys)
        # The latest revisions, each with its number of entries and the bytes that are copied of it.
        window = deque[tuple[int, int]]()
        window_entries = 0
        window_bytes = 0
        max_bytes = 0
        for near, revision in zip(is_near, self._revisions(), strict=True):
            while window:
                oldest_entries, oldest_bytes = window[0]
                if window_entries - oldest_entries < _WINDOW_ENTRIES:
                    break
                window.popleft()
                window_entries -= oldest_entries
                window_bytes -= oldest_bytes
            entries = len(revision.live_sizes) + revision.deleted_entries
            copied_bytes = sum(revision.live_sizes) if near else 0
            window.append((entries, copied_bytes))
            window_entries += entries
            window_bytes += copied_bytes
            max_bytes = max(max_bytes, window_bytes)
        return max_bytes + sum(each * number for each, number in possibly_near.items())

    def _locate(self, deleted_keys: float) -> tuple[bytearray, Counter[int]]:
        """Return for each revision whether it is near a deleted entry, and sizes of other values that may be.

        The versions can prove more writes than the revisions show, because a transaction can lose one
        key and keep another. Where those writes lie is unknown. To be safe, each is assumed to copy
        `_REACH_BYTES` of the largest new values that are not counted yet.
        """
        has_deletion = bytearray()
        widths = array("H")
        # All writes in between, less those that the loop finds. A deleted key counts twice, as a put and a
        # deletion.
        unlocated_writes = self._puts + 2 * deleted_keys
        for is_new, deleted_entries, live_sizes in self._revisions():
            has_deletion.append(deleted_entries > 0)
            widths.append(min(_REACH_BYTES, sum(min(size, PAGE_BYTES) for size in live_sizes)))
            if is_new:
                unlocated_writes -= len(live_sizes) + deleted_entries
        is_near = _near_deletions(has_deletion, widths)
        others = Counter[int]()
        for near, (is_new, _, live_sizes) in zip(is_near, self._revisions(), strict=True):
            if is_new and not near:
                others.update(live_sizes)
        return is_near, Counter(_largest(others, unlocated_writes * _REACH_BYTES))

    def _revisions(self) -> Iterator[_Revision]:
        """Yield the revisions in the order of the file."""
        # Every revision since the compaction is in the file, even if no live value shows it.
        new = ((each, _MARKER) for each in range(self._compacted + 1, self._revision + 1))
        for revision, rows in groupby(heapq.merge(self._rows, new), itemgetter(0)):
            sizes = [size for _, size in rows]
            live_sizes = [size for size in sizes if size != _MARKER]
            if revision > self._compacted:
                # A revision wrote at least one key. If none of its values stays, it loses at least one.
                deleted_entries = max(self._replaced[revision], 0 if live_sizes else 1)
                yield _Revision(is_new=True, deleted_entries=deleted_entries, live_sizes=live_sizes)
            else:
                # It had one key for each marker at the last compaction. Those that are not live now go.
                deleted_entries = sizes.count(_MARKER) - len(live_sizes)
                yield _Revision(
                    is_new=False, deleted_entries=deleted_entries, live_sizes=live_sizes
                )
