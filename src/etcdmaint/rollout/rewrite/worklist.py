"""Lists the values that a rewrite stores again, and computes how many of them fit into one batch.

A *batch* is the writes between two compactions. Its compaction *copies* the other values on the pages that it
frees, and those copies need room too. etcd's file is sorted by revision, so the values are taken oldest first:
a compaction then frees whole pages, and copies little. A rewritten value moves to the end of the file, so one
scan serves all batches. `batches.py` and `batch_plan.py` use the list.
"""

from __future__ import annotations

import asyncio
from array import array
from bisect import bisect_left
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import accumulate

from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import PAGE_BYTES, QuotaUsage, ValueSizes, room_in_batch
from etcdmaint.health.room.pages import PagePacker
from etcdmaint.rollout.plan import PendingValue
from etcdmaint.storage.packed_rows import PackedList, PackedRows
from etcdmaint.storage.room.neighbors import Neighbors
from etcdmaint.storage.scan import ALL_KEYS, ScanProgress, Span
from etcdmaint.storage.usage import entry_file_bytes

KeyScanner = Callable[[ScanProgress, Callable[[Iterable[KeyValue]], object]], Awaitable[None]]
"""Reads some keys, as `Scanner.feed` does."""


def largest_count_that_fits(most: int, fits: Callable[[int], bool]) -> int:
    """Return a number up to `most` that fits while the next does not, or 0. It searches by bisection."""
    if not most or fits(most):
        return most
    return bisect_left(range(1, most), True, key=lambda number: not fits(number))


class Worklist:
    """The values to write, and their neighbors in the file. All sizes are bytes of the file.

    Fill it by a scan of the sorted `spans`, through `record_scanned` and `add`, before you ask
    anything. `first` and `end` select values as in a slice.
    Without `has_exact_sizes`, their new sizes are upper bounds.
    """

    def __init__(self, spans: Sequence[Span] = ()) -> None:
        self.spans = tuple(spans)
        self.has_exact_sizes = True
        self._pending = PackedRows()
        self._lengths = PackedRows()
        self._sizes = Counter[int]()
        # A page is copied whole, also if little stays on it.
        self._neighbors = Neighbors(self._revisions(), slack=PAGE_BYTES)

    def record_scanned(self, entries: Sequence[KeyValue]) -> None:
        """Record the revision and size of scanned values, whether they are to be written or not."""
        self._neighbors.take(entries)
        self._lengths.extend((kv.mod_revision, len(kv.key) + len(kv.value)) for kv in entries)
        self._sizes.update(map(entry_file_bytes, entries))

    def add(self, pending: Iterable[PendingValue]) -> None:
        """Record values that are to be written again."""
        self._pending.extend(pending)

    @property
    def has_scanned_all_keys(self) -> bool:
        """Whether every key was read."""
        return self.spans == (ALL_KEYS,)

    async def read_other_keys(self, feed: KeyScanner) -> None:
        """Scan the keys outside `spans`, unless that was done. Raises what `feed` raises."""
        # Pair the end of each span with the start of the next. In etcd's ranges, b"\0" is both the first key
        # and "no end".
        edges = [b"\0", *(edge for span in self.spans for edge in span), b"\0"]
        others = tuple(
            span for span in zip(edges[::2], edges[1::2], strict=True) if span[0] != span[1]
        )
        if others:
            await feed(ScanProgress(others), lambda entries: self.record_scanned(list(entries)))
        self.spans = (ALL_KEYS,)
        await asyncio.to_thread(self.db_size_after_defrag, 0)  # The first call sorts all values.

    @cached_property
    def values(self) -> Sequence[PendingValue]:
        """The values to write, the oldest first."""
        return PackedList(self._pending.drain(), PendingValue._make)

    def new_bytes(self, first: int, end: int) -> int:
        """Return what these values take once they are written."""
        return self._new_sums[end] - self._new_sums[first]

    def old_bytes(self, first: int, end: int) -> int:
        """Return what these values take before, or 0 unless every key was read."""
        return self._old_sums[end] - self._old_sums[first] if self.has_scanned_all_keys else 0

    def db_size_after_defrag(self, values_written: int) -> int:
        """Estimate the file's size after `values_written` values are written, a compaction and a
        defragmentation.

        Return 0 if that is not known.
        """
        if not self.has_scanned_all_keys or (values_written and not self.has_exact_sizes):
            return 0
        # The share of the store that is not rewritten yet shrinks like the whole. For example, with 75 % left
        # of a store that packs into 400 MB, and 20 MB of new values, the file has 320 MB.
        unwritten = 1 - self.old_bytes(0, values_written) / max(1, self._stored.total_bytes)
        return int(unwritten * self._packed_bytes) + self.new_bytes(0, values_written)

    def writable_bytes(
        self, usage: QuotaUsage, first: int, end: int, size: int, staying: int = 0
    ) -> int:
        """Return the bytes that can be written, if these values are one batch that writes `size` bytes.

        Values that are not written after all are copied like any neighbor. They take `staying` bytes.
        """
        if not self.has_scanned_all_keys:
            return room_in_batch(usage, size, end - first)
        copied_neighbors = self._neighbors.copied(first, end) + staying
        last_page_bytes = self._last_page_sums[end] - self._last_page_sums[first]
        return room_in_batch(
            replace(usage, values=self._stored),
            size,
            end - first,
            neighbor_bytes=copied_neighbors,
            preceding_page_bytes=last_page_bytes,
        )

    def end_of_batch(self, usage: QuotaUsage, first: int) -> int:
        """Return the index after the last value of a batch that begins now, at `first`."""

        def fits(number: int) -> bool:
            size = self.new_bytes(first, first + number)
            return size <= self.writable_bytes(usage, first, first + number, size)

        return first + largest_count_that_fits(len(self.values) - first, fits)

    def fits_at_once(self, usage: QuotaUsage) -> bool:
        """Whether all values can be written without a compaction."""
        return self.end_of_batch(usage, 0) == len(self.values)

    def _revisions(self) -> Iterator[int]:
        for value in self.values:
            yield value.revision

    @cached_property
    def _stored(self) -> ValueSizes:
        return ValueSizes.from_size_counts(self._sizes.items())

    @cached_property
    def _packed_bytes(self) -> int:
        """What all scanned values take in a defragmented file. They share pages, so their order matters."""
        pages = PagePacker()
        pages.add_all(length for _, length in self._lengths.drain())
        return pages.bytes

    @cached_property
    def _last_page_sums(self) -> Sequence[int]:
        return array("Q", accumulate(self._neighbors.last_pages(), initial=0))

    @cached_property
    def _old_sums(self) -> Sequence[int]:
        """Running totals of the values' present sizes."""
        return array("Q", accumulate(self._neighbors.object_sizes(), initial=0))

    @cached_property
    def _new_sums(self) -> Sequence[int]:
        """Running totals of what the values take once they are written."""
        pages = PagePacker()
        sums = array("Q", [0])
        for value in self.values:
            pages.add(len(value.key) + value.size)
            sums.append(pages.bytes)
        return sums
