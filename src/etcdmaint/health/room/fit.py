"""Estimates how much space a write, a compaction, a deletion or a defragmentation needs. Does no I/O.

etcd raises NOSPACE by the size of its file, and everything that frees space needs some first:

- A write or a deletion adds a revision, and the old one stays until it is compacted.
- etcd's storage (bbolt) is copy-on-write. To remove a revision, a compaction copies its page with the values
  that stay on it, here called its neighbors. The old page can be reused only some commits later, and not at
  all while a client downloads a snapshot.
- A defragmentation writes a second file beside the first and the write-ahead log (WAL).

So before we write, we check two limits. dbSizeInUse must stay below 90 % of the quota (`headroom`). And dbSize,
including the copies of the next compaction, must stay below 95 % (`allowed_file_growth`), which leaves a
reserve for other clients. Work that does not fit at once is done in batches, with a compaction after each.

The file has one section for each of the four operations. All sizes are in bytes.
Sources: etcd's kvstore_compaction.go and wal.go, and bbolt's node.go.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.raft_log import (
    FULL_WAL_SEGMENT_BYTES,
    OPEN_SEGMENTS,
    STEADY_SEGMENTS,
    STEADY_WAL_BYTES,
    WAL_SEGMENT_BYTES,
    RaftLog,
)
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.room.quota import HEADROOM_LIMIT

PAGE_BYTES: Final = 4096

# The share of the quota by which the file stays below it, for the writes of other clients.
_FILE_RESERVE: Final = 0.05
# etcd compacts 1,000 revisions in a commit, and the pages that one commit frees can be used three later.
_REVISIONS_IN_COMMIT: Final = 1000
# So about this many copied values take new space before the first freed pages are reused.
_VALUES_IN_FLIGHT: Final = 3000
# A page holds at least two values. One that is left alone is merged with the next page, which is copied too.
NEIGHBORS_PER_VALUE: Final = 3
# A purge, which deletes many objects in batches, may cut the reserve down to this share of the quota.
_MIN_FILE_RESERVE: Final = 0.01
# The share of the free pages that a purge writes to before it compacts. The rest is for other clients.
_FREE_PAGES_USED: Final = 0.75

# The framing of a transaction's three operations on a key, and that of an entry of the log with its record.
_WAL_BYTES_PER_KEY = 32
_WAL_BYTES_PER_ENTRY = 128

# What a defragmentation leaves free on the volume, unless a tenth of the volume is less.
_DISK_RESERVE: Final = 512 << 20


@dataclass(frozen=True, slots=True)
class ValueSizes:
    """The live values of a store, as pairs of the bytes that one takes in the file and their number.

    The largest come first. Without any pair, the sizes are not known.
    """

    size_counts: tuple[tuple[int, float], ...] = ()

    @classmethod
    def from_size_counts(cls, classes: Iterable[tuple[int, float]]) -> ValueSizes:
        """Sort pairs of a size and a number."""
        return cls(tuple(sorted(classes, reverse=True)))

    @property
    def count(self) -> int:
        """The number of values."""
        return round(sum(number for _, number in self.size_counts))

    @property
    def total_bytes(self) -> int:
        """The size of a file that holds only these values."""
        return round(sum(size * number for size, number in self.size_counts))


@dataclass(frozen=True, slots=True)
class QuotaUsage:
    """What the fullest member has in use, and its quota, in bytes.

    `bytes_below_quota` is by how much the largest file is below its quota. `values` is what the store holds.
    `uncompacted_revisions` is the number of earlier revisions that the compaction after a write also deletes.

    If a volume fills before the quota, it takes the quota's place in these figures. `limiting_disk_text` then
    says whose it is, and how much it has free.
    """

    in_use: int = 0
    quota: int = sys.maxsize
    bytes_below_quota: int = sys.maxsize
    values: ValueSizes = ValueSizes()
    uncompacted_revisions: int = 0
    limiting_disk_text: str = ""

    def share(self, growth: int = 0) -> float:
        """Return the share of the quota that would be in use with `growth` bytes more."""
        return (self.in_use + growth) / self.quota

    @property
    def shortage_text(self) -> str:
        """The sentences that say how little room is left, without the last period."""
        if self.limiting_disk_text:
            return f"Member {self.limiting_disk_text}. A full disk stops the member"
        file_share = 1 - self.bytes_below_quota / self.quota
        return f"Its file takes {file_share:.0%} of the quota, and {self.share():.0%} is in use"

    @property
    def enlarge_advice(self) -> str:
        """The advice that gives the file more room, as a phrase."""
        if self.limiting_disk_text:
            return "enlarge the volume, or give its true size with --volume-size"
        return "raise --quota-backend-bytes"


# Compaction


def copied_by_compaction(values: ValueSizes, deleted: float, *, snapshot: bool = False) -> int:
    """Return the most by which a compaction grows the file when it deletes so many revisions.

    Their neighbors are not known, so the largest values are assumed. For example, 100 revisions among 1,000
    values of 8 KiB copy 300 of them. While a `snapshot` is read, no copy can reuse the pages of an earlier one.
    """
    copied_bytes = 0.0
    copies_left = math.inf if snapshot else _VALUES_IN_FLIGHT
    for size, number in values.size_counts:
        neighbors_of_each = max(NEIGHBORS_PER_VALUE, PAGE_BYTES / size)
        copied_count = min(number, copies_left, deleted * neighbors_of_each)
        copied_bytes += copied_count * size
        copies_left -= copied_count
        deleted = max(0.0, deleted - copied_count / neighbors_of_each)
    return math.ceil(copied_bytes)


def max_copied_for_one_revision(largest: int) -> int:
    """Return the most that the compaction of one revision copies, among values of at most `largest` bytes."""
    return max(NEIGHBORS_PER_VALUE * largest, PAGE_BYTES)


def deletable_revisions(values: ValueSizes, free: float, wanted: int, *, snapshot: bool) -> int:
    """Return how many of the `wanted` revisions one compaction can delete within `free` bytes."""
    fitting = 0
    too_many = wanted + 1
    while too_many - fitting > 1:
        middle = (fitting + too_many) // 2
        if copied_by_compaction(values, middle, snapshot=snapshot) <= free:
            fitting = middle
        else:
            too_many = middle
    return fitting


# Writes


def keeps_headroom(usage: QuotaUsage, growth: int) -> bool:
    """Whether etcd keeps its headroom with `growth` more bytes of live data, once it is compacted."""
    return growth <= headroom(usage)


def headroom(usage: QuotaUsage) -> int:
    """Return the bytes that can be added to those in use before NOSPACE could not be disarmed any more."""
    return int(HEADROOM_LIMIT * usage.quota) - usage.in_use


def allowed_file_growth(usage: QuotaUsage) -> int:
    """Return by how much the file may grow. Free pages do not count: they may be too fragmented to use."""
    return int(usage.bytes_below_quota - _FILE_RESERVE * usage.quota)


def room_after(usage: QuotaUsage, size: int, count: int) -> int:
    """Return the bytes that can be written, leaving room to compact `count` values of `size` bytes together."""
    file_room = allowed_file_growth(usage) - _copied_after_writing(usage, size, count)
    return min(headroom(usage), file_room)


def _copied_after_writing(usage: QuotaUsage, size: int, count: int) -> int:
    """Return the most that the compaction after a write of `count` values, of `size` bytes together, copies."""
    # The new values can be copied themselves, because they share pages with other clients' old revisions.
    new_values_copied = min(size, size * _VALUES_IN_FLIGHT // max(count, 1))
    # Removing the revisions that they have replaced copies the neighbors of those.
    copied = max(new_values_copied, copied_by_compaction(usage.values, count))
    if _is_negligible(usage, size + copied):
        return copied
    return max(copied, copied_by_compaction(usage.values, count + usage.uncompacted_revisions))


def _is_negligible(usage: QuotaUsage, growth: int) -> bool:
    """Return whether a write is too small to decide whether the compaction of the earlier history fits.

    The copies for that history are then not charged to the write.
    """
    return growth <= _MIN_FILE_RESERVE * usage.quota


def has_room(usage: QuotaUsage, size: int, count: int) -> bool:
    """Return whether `count` values, of `size` bytes together, can be written and then compacted."""
    return size <= room_after(usage, size, count)


def room_in_batch(
    usage: QuotaUsage,
    size: int,
    count: int,
    neighbor_bytes: float = math.inf,
    preceding_page_bytes: float = math.inf,
) -> int:
    """Return the bytes that can be written, like `room_after`, when values are rewritten in the file's order.

    The batch has `count` values of `size` bytes together. A caller that has scanned the keys knows what lies
    around their old revisions: `neighbor_bytes` is the size of the neighbors, and `preceding_page_bytes` adds
    up, for each old revision, the last page that stays before it. Without them, the largest values are assumed.

    No page counts as reused, because a snapshot download may begin after the writes, and kube-apiserver's
    compaction does not wait for its end.
    """
    largest_page = copied_by_compaction(usage.values, 1)

    def copied_with(earlier_revisions: int) -> int:
        """Return what is copied by compacting the batch together with so many earlier revisions."""
        for_earlier = copied_by_compaction(usage.values, earlier_revisions, snapshot=True)
        worst_case = copied_by_compaction(usage.values, count + earlier_revisions, snapshot=True)
        neighbors = min(neighbor_bytes + for_earlier, worst_case)
        # Each commit of the compaction can leave a single revision on a page. bbolt merges that into the
        # preceding page, and so copies this page a second time. That affects one revision per commit.
        preceding_pages = min(preceding_page_bytes, count * largest_page)
        copied_twice = (preceding_pages + earlier_revisions * largest_page) / _REVISIONS_IN_COMMIT
        # The new values can be copied too, because they share pages with other clients' old revisions.
        return int(size + neighbors + copied_twice)

    copied = copied_with(earlier_revisions=0)
    if not _is_negligible(usage, size + copied):
        copied = copied_with(usage.uncompacted_revisions)
    return min(headroom(usage), allowed_file_growth(usage) - copied)


# Deletions


def purge_reserve(usage: QuotaUsage, *, last_resort: bool = False) -> int:
    """Return by how many bytes a purge that begins now keeps the file below the quota.

    That is the usual 5 % of the quota. In a file above 90 %, the purge must still be able to work, because
    nothing else frees space there. So it reserves only half of what is left, but at least 1 %. As a
    `last_resort`, it reserves just that 1 % in a file that is already above 95 %.
    """
    usual = _FILE_RESERVE * usage.quota
    smallest = _MIN_FILE_RESERVE * usage.quota
    wanted = 0 if last_resort and usage.bytes_below_quota < usual else usage.bytes_below_quota / 2
    return int(max(smallest, min(usual, wanted)))


def smaller_purge_reserve(usage: QuotaUsage, reserve: int) -> int:
    """Return the reserve to use next, when the batches of a purge no longer grow with `reserve`.

    That is half of what is left now. If that is no smaller, it is the last resort of `purge_reserve`.
    """
    halving_gains_nothing = purge_reserve(usage) >= reserve
    return min(reserve, purge_reserve(usage, last_resort=halving_gains_nothing))


def tombstones_need_portions(usage: QuotaUsage, size: int) -> bool:
    """Return whether tombstones of `size` bytes together would use up the reserve of the file.

    A tombstone is the record of a deletion, and is small enough for any free page. Without any room, deleting
    in portions would only keep etcd full.
    """
    room = usage.bytes_below_quota - purge_reserve(usage)
    return room > 0 and size > room + _FREE_PAGES_USED * _free_page_bytes(usage)


def logged_by_deletions(key_bytes: int, keys: int, in_a_revision: int) -> int:
    """Return what the write-ahead log grows by if so many keys are deleted.

    A transaction names each key three times: to compare it, to delete it, and to read it if it has changed.
    """
    return 3 * key_bytes + _WAL_BYTES_PER_KEY * keys + _WAL_BYTES_PER_ENTRY * keys // in_a_revision


def _free_page_bytes(usage: QuotaUsage) -> int:
    return max(0, usage.quota - usage.bytes_below_quota - usage.in_use)


@dataclass(frozen=True, slots=True)
class PurgeRound:
    """One batch of a purge: the deletions between two compactions.

    `start` is etcd's usage before them, and `reserve` the result of `purge_reserve`. A deletion adds no live
    data, so only the limit on dbSize applies.
    """

    start: QuotaUsage
    reserve: int

    def room_after(self, usage: QuotaUsage, size: int, count: int, copied: float) -> int:
        """Return the bytes that can be written, leaving room to compact the `count` deletions of this batch.

        `size` is what is about to be written. `copied` is the most that the compaction copies, if the caller
        knows the neighbors, and else infinite. Free pages do not count, because they may be too fragmented.
        """
        written = max(0, usage.in_use - self.start.in_use) + size
        copied = min(copied, _copied_after_writing(usage, written, count))
        return int(usage.bytes_below_quota - self.reserve - copied)

    def leaves_room(self, usage: QuotaUsage, size: int) -> bool:
        """Return whether the file keeps room for later batches if `size` more bytes are written.

        A batch may grow the file by half of what is left above the reserve. It may write more than that into
        the pages that earlier batches have freed, so batches get larger as space comes back. If the file grows
        all the same, etcd is not using those pages, and the batch ends.
        """
        start = self.start
        max_file_growth = (start.bytes_below_quota - self.reserve) / 2
        max_written = max(max_file_growth, _FREE_PAGES_USED * _free_page_bytes(start))
        written = usage.in_use - start.in_use + size
        file_growth = start.bytes_below_quota - usage.bytes_below_quota
        return written <= max_written and file_growth <= max_file_growth


# Defragmentation


def wal_size(status: MemberStatus, metrics: MemberMetrics | None, more: int = 0) -> int:
    """Estimate what a member's WAL takes of the disk, after `more` bytes of further writes.

    The WAL consists of segment files. etcd keeps the last four full ones (`STEADY_WAL_BYTES`), or all that it
    has logged since its last raft snapshot if that is more. When the next snapshot comes is not known, so the
    part beyond those four is expected to double at most.
    """
    if metrics is None:
        return _with_open_segments(min(more, STEADY_WAL_BYTES))
    log = metrics.raft_log or RaftLog(bytes_since_start=metrics.wal_bytes or 0)
    ever_logged = _logged_before_start(status, metrics) + log.bytes_since_start + more
    always_kept = min(ever_logged, STEADY_WAL_BYTES)
    since_snapshot = log.bytes_since_snapshot + min(more, log.excess_wal_bytes)
    return _with_open_segments(max(since_snapshot, always_kept))


def _logged_before_start(status: MemberStatus, metrics: MemberMetrics) -> float:
    """Estimate the bytes logged before the process started, as those revisions' share of dbSize."""
    if metrics.puts is None:
        return 0
    revision = status.header.revision
    earlier_revisions = max(0, revision - 1 - metrics.puts)
    # Revisions that were restored from a backup were never logged. The raft index does not count them.
    logged_revisions = min(earlier_revisions, status.raft_index)
    return status.db_size * logged_revisions / max(revision, 1)


def disk_when_full(
    status: MemberStatus, metrics: MemberMetrics | None, quota: int, writes: int
) -> int:
    """Return what a member takes of its disk once `writes` more bytes have filled its quota."""
    return max(quota, status.db_size) + wal_size(status, metrics, max(0, writes))


def wal_of_history(file: int) -> int:
    """Return the size of a WAL that still holds all writes that filled this file."""
    return _with_open_segments(file)


def _with_open_segments(logged: float) -> int:
    """Return the disk space of a WAL with so many logged bytes, including the segments allocated in advance."""
    return (int(logged / FULL_WAL_SEGMENT_BYTES) + OPEN_SEGMENTS) * WAL_SEGMENT_BYTES


def largest_copy(in_use: int) -> int:
    """Return the size of a defragmented file if its values are packed as loosely as they can be.

    A compaction can leave three values of just over half a page on two pages. The copy puts two there.
    """
    return in_use * 3 // 2


@dataclass(frozen=True, slots=True)
class CopySize:
    """The size of a defragmented file by a sample of its values: the low end, and the estimate."""

    least: int
    likely: int


@dataclass(frozen=True, slots=True)
class DiskNeed:
    """What a member's volume must hold while the member is defragmented."""

    file: int
    copy: int
    wal: int
    reserve: int

    @property
    def total(self) -> int:
        """The sum of the four parts."""
        return self.file + self.copy + self.wal + self.reserve


def disk_need(
    file: int, in_use: int, volume: int, wal: int = 0, *, urgent: bool = False
) -> DiskNeed:
    """Return what a defragmentation needs of a volume. If `urgent`, a small copy needs a small reserve."""
    reserve = min(_DISK_RESERVE, volume // 10)
    if urgent:
        reserve = min(reserve, in_use)
    copy = in_use * 11 // 10  # The usual estimate. `largest_copy` is the worst case.
    return DiskNeed(file, copy, wal_that_fits(wal, file=file, volume=volume), reserve)


def wal_that_fits(estimate: int, *, file: int, volume: int) -> int:
    """Return the estimated size of the WAL, lowered to what the volume can be holding beside the file.

    The member runs, so a WAL that does not fit must be smaller than estimated. We then assume the segments that
    etcd always keeps, or only the open ones. If not even those fit, the WAL is on another volume, and takes 0.
    """
    for size in (estimate, STEADY_SEGMENTS * WAL_SEGMENT_BYTES, OPEN_SEGMENTS * WAL_SEGMENT_BYTES):
        if size <= estimate and file + size <= volume:
            return size
    return 0
