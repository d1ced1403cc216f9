"""Estimates what compression would save, and whether turning it on fits into the quota.

`Estimator` compresses the values of a scan, and `forecast_file` predicts etcd's file from its counts. The names
call a compressed value a frame, and an uncompressed one bare.

Every value is framed once, which serves every `minSize`, since a value's frame does not depend on it. The
result shows how well stored objects compress, which is a side channel for Secrets: they are left out
unless the caller asks for them.

Rewriting a value writes it once more before the old one can go: etcd grows first. It refuses writes
when its *file* reaches the quota, and a file never shrinks by itself. So what counts is how large the
file gets before the old revisions are compacted away.
"""

from __future__ import annotations

import math
from array import array
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from typing import Final

from etcdmaint.compression.frame import MAX_PLAINTEXT_BYTES
from etcdmaint.compression.resources import INTERNAL_RESOURCES, ResourceTable
from etcdmaint.compression.stored_value import FRAMED_CONTENTS, examine
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import PAGE_BYTES, QuotaUsage, ValueSizes, has_room
from etcdmaint.health.room.pages import PagePacker
from etcdmaint.storage.object_reader import Examiner, ObjectReader

MIN_SIZES: Final = (256, 512, 1024, 2048, 4096, 8192, 16384)
SECRETS: Final = "secrets"


# To keep the histogram of sizes small, each size is counted as the largest of its bucket.
_BUCKET_BYTES: Final = 256


@dataclass(slots=True)
class Saving:
    """The number of `values` that one `minSize` would compress, and their bytes `bare` and `framed`."""

    values: int = 0
    bare: int = 0
    framed: int = 0


@dataclass(slots=True)
class ResourceEstimate:
    """The counts of one resource, and in `savings` what each `minSize` would frame of it.

    - `values`, `bytes`: the number and total size of the plaintexts. `sizes` has each one's size.
    - `too_large_to_frame`: the values that are too large for a frame. `framed`: those that are frames already.
    - `unread`: the values whose plaintext could not be read.

    If the resource is not `included`, only its `values` are counted.
    """

    name: str
    included: bool
    savings: dict[int, Saving]
    examine: Examiner = examine
    sizes: array[int] = field(default_factory=lambda: array("I"))
    values: int = 0
    bytes: int = 0
    too_large_to_frame: int = 0
    framed: int = 0
    unread: int = 0

    def quantile(self, share: float) -> int:
        """Return the size that this share of the plaintexts does not exceed, or 0 if there are none."""
        return sorted(self.sizes)[math.ceil(share * len(self.sizes)) - 1] if self.sizes else 0


class Estimator:
    """Compresses every value that a compression policy could select, and counts the savings.

    Savings are counted for each of `MIN_SIZES` and for `min_size`, the one that is planned for. The pages of
    etcd's file are counted for that one alone:

    - `live`: all live revisions as they are. `pages_after_compression`: all of them once they are compressed.
    - `written`: what enabling compression would write, in `rewritten` values.

    `on_frame` gets each value that would be written, and its new size. One thread at a time may add.
    """

    def __init__(
        self,
        object_reader: ObjectReader,
        *,
        min_size: int,
        include_secrets: bool,
        frame_size: Callable[[bytes], int],
        on_frame: Callable[[KeyValue, int], object] | None,
    ) -> None:
        def make(name: str, resource: tuple[str, str] | None) -> ResourceEstimate:
            secret = resource == ("", SECRETS) and not include_secrets
            # No policy can select the API server's internal records.
            if resource is None or resource in INTERNAL_RESOURCES or secret:
                return ResourceEstimate(name, False, {})
            return ResourceEstimate(
                name,
                included=True,
                savings=self._no_savings(),
                examine=object_reader.examiner_for(*resource),
            )

        self.live = PagePacker()
        self.written = PagePacker()
        self.pages_after_compression = PagePacker()
        self.rewritten = 0
        self._sizes = Counter[int]()
        self._min_size = min_size
        self._frame_size = frame_size
        self._on_frame = on_frame
        self._min_sizes = sorted({*MIN_SIZES, min_size})
        # `_table.row(key)` returns the counts of the key's resource, which `make` creates at its first key.
        self._table = ResourceTable(object_reader.keyspace, make)

    def _no_savings(self) -> dict[int, Saving]:
        return {min_size: Saving() for min_size in self._min_sizes}

    @property
    def rows(self) -> dict[str, ResourceEstimate]:
        """The resources that a policy could select, by name."""
        return {name: row for name, row in self._table.rows.items() if row.included}

    @property
    def savings(self) -> dict[int, Saving]:
        """The savings of all resources together, by `minSize`."""
        totals = self._no_savings()
        for row in self.rows.values():
            for min_size, saving in row.savings.items():
                totals[min_size].values += saving.values
                totals[min_size].bare += saving.bare
                totals[min_size].framed += saving.framed
        return totals

    @property
    def sizes(self) -> ValueSizes:
        """The bytes that the live values take in the file: for each bucket, its pages divided by its values."""
        return ValueSizes.from_size_counts(
            (PagePacker.bytes_of(size, n) // n, n) for size, n in self._sizes.items()
        )

    @property
    def secrets_left_out(self) -> int:
        """How many Secrets were not compressed."""
        row = self._table.rows.get(SECRETS)
        return 0 if row is None or row.included else row.values

    def add(self, entries: Iterable[KeyValue]) -> None:
        """Compress and count these entries. Raises KmsUnavailable."""
        for entry in entries:
            size_after = len(entry.key) + self._count_saving(entry)
            size_now = len(entry.key) + len(entry.value)
            self.live.add(size_now)
            self._sizes[_largest_of_bucket(size_now)] += 1
            self.pages_after_compression.add(size_after)

    def _count_saving(self, entry: KeyValue) -> int:
        """Count what each `minSize` saves on a value. Return its stored size under the planned `min_size`."""
        row = self._table.row(entry.key)
        stored_bytes = len(entry.value)
        if not row.included:
            row.values += 1
            return stored_bytes
        plaintext = self._plaintext(row, entry.key, entry.value)
        if plaintext is None:
            return stored_bytes
        # Encryption adds as much to a compressed value as to an uncompressed one.
        encryption_bytes = stored_bytes - len(plaintext)
        compressed_bytes = encryption_bytes + self._frame_size(plaintext)
        for min_size, saving in row.savings.items():
            if len(plaintext) >= min_size:
                saving.values += 1
                saving.bare += stored_bytes
                saving.framed += compressed_bytes
        if len(plaintext) < self._min_size:
            return stored_bytes
        self.written.add(len(entry.key) + compressed_bytes)
        self.rewritten += 1
        if self._on_frame:
            self._on_frame(entry, compressed_bytes)
        return compressed_bytes

    def _plaintext(self, row: ResourceEstimate, key: bytes, value: bytes) -> bytes | None:
        """Count a value in its row. Return its plaintext if it could be framed, else None."""
        form, plaintext, _ = row.examine(value, key)
        if plaintext is None:
            row.unread += 1
            return None
        size = len(plaintext)
        row.values += 1
        row.bytes += size
        row.sizes.append(size)
        if form.content in FRAMED_CONTENTS:
            row.framed += 1
        elif size > MAX_PLAINTEXT_BYTES:
            row.too_large_to_frame += 1
        elif size >= self._min_sizes[0]:
            return plaintext
        return None


def _largest_of_bucket(size: int) -> int:
    return (size // _BUCKET_BYTES + 1) * _BUCKET_BYTES - 1


@dataclass(frozen=True, slots=True)
class FullestMemberSizes:
    """The sizes of the fullest member, in bytes: `used` is its file, and `in_use` the part that is not free.

    `quota` is None if it has none, or if that is not known (`quota_known` is False).
    """

    used: int
    in_use: int
    quota: int | None
    quota_known: bool = True


@dataclass(frozen=True, slots=True)
class FileForecast:
    """What becomes of etcd's file, in bytes, when the frames are `written`.

    - `live`: the file now, if it were compacted and defragmented.
    - `peak`: the file after the rewrite, before anything is compacted.
    - `then`: the file once it is compacted and defragmented. At least that much is in use before, since pages
      that are half empty count in full.
    - `batches`: how many the rewrite needs. 0 if it fits as it is, and None if it cannot fit.
    """

    fill: FullestMemberSizes
    live: int
    written: int
    peak: int
    then: int
    batches: int | None
    effort: str = field(default="", metadata={"shown": False})
    """The batches in words, or "". `forecast_file` knows only totals, and leaves this empty.

    The estimate command replaces it, together with `batches`, where it knows the order of values in the file.
    """

    @property
    def fits(self) -> bool | None:
        """Whether it fits as it is; None where the quota is not known."""
        known = self.fill.quota is not None or self.fill.quota_known
        return self.batches == 0 if known else None

    @property
    def conclusion(self) -> str:
        """The forecast in words: whether the rewrite fits, and what to do if not."""
        if self.fits is None:
            return "the quota is not known: give it with --quota-backend-bytes"
        if self.batches == 0:
            return "fits"
        if self.batches is None:
            return (
                "does not fit: compacted and defragmented it is still nearly full; "
                "raise the quota first"
            )
        if self.effort and self.batches == 1:
            return "needs a compaction first, and perhaps a defragmentation"
        if self.effort:
            return (
                f"does not fit at once, with the copies and the reserve. It takes {self.effort}. "
                "It may need defragmentations"
            )
        more = "batch" if self.batches == 1 else "batches, compacting after each"
        return f"does not fit: compact and defragment first, then {self.batches} {more}"


def forecast_file(
    fill: FullestMemberSizes,
    *,
    live: int,
    written: int,
    then: int,
    values: int,
    sizes: ValueSizes,
) -> FileForecast:
    """Predict how large the file gets during a rewrite, and how many batches that needs.

    `live`, `written` and `then` are the bytes of the live revisions now, of the frames, and of the live
    revisions afterwards. `values` is the number of frames, and `sizes` describes the stored values.

    If the rewrite has no room as the file is now, the batches are counted for a compacted and defragmented
    file. `has_room` also allows for the pages that the compaction after the writes copies.
    """
    # New values fill the file's free pages first. It grows only if they need more.
    peak = max(fill.used, fill.in_use + written)
    batches: int | None = 0
    if fill.quota is not None and written > 0:
        now = QuotaUsage(fill.in_use, fill.quota, fill.quota - fill.used, sizes)
        if not has_room(now, written, values):
            defragmented = replace(now, in_use=live, bytes_below_quota=fill.quota - live)
            batches = _batches(defragmented, written, values)
    return FileForecast(
        fill=fill, live=live, written=written, peak=peak, then=then, batches=batches
    )


def _batches(usage: QuotaUsage, written: int, values: int) -> int | None:
    """Return the fewest equal batches of which one has room; None if not even one value has."""
    max_batches = values or math.ceil(written / PAGE_BYTES)

    def fits(batches: int) -> bool:
        return has_room(usage, math.ceil(written / batches), math.ceil(values / batches))

    fewest = bisect_left(range(max_batches + 1), True, lo=1, key=fits)
    return fewest if fewest <= max_batches else None
