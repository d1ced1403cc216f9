"""Estimates the room in the quota and on the disk that a write, a compaction or a defragmentation needs. Pure.

etcd arms NOSPACE by the size of its file, which shrinks only in a defragmentation. Each change needs room
before it frees any:

- A write adds a revision, and the old one stays until it is compacted.
- A compaction copies each page from which it deletes, with the values that stay on it. The old page is free
  only some commits later, and not at all while a snapshot is read.
- A defragmentation writes a second file beside the first and the write-ahead log (WAL).

A *batch* is the writes or deletions between two compactions. A value's *neighbors* are the values that are
copied when it is compacted. All sizes are in bytes.
Sources: etcd's kvstore_compaction.go and wal.go, and bbolt's node.go.

The *headroom* is what can be added to the bytes in use below 90 % of the quota (`HEADROOM_LIMIT`). The *file's
room* is by how much the file may grow, leaving a *reserve* below the quota for other clients. A *purge* deletes
many objects in batches.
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
_VALUES_IN_FLIGHT: Final = 3000
# A page holds at least two values. One that is left alone is merged with the next page, which is copied too.
NEIGHBORS_PER_VALUE: Final = 3
# A purge leaves other clients at least this share of the quota, however little is left.
_LEAST_FILE_RESERVE: Final = 0.01
# The share of the free pages that a purge writes to before it compacts. The rest is for other clients.
_FREE_PAGES_USED: Final = 0.75

# The framing of a transaction's three operations on a key, and that of an entry of the log with its record.
_LOGGED_FOR_A_KEY = 32
_LOGGED_FOR_AN_ENTRY = 128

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
    copied = 0.0
    in_flight = math.inf if snapshot else _VALUES_IN_FLIGHT
    for size, number in values.size_counts:
        neighbors_of_each = max(NEIGHBORS_PER_VALUE, PAGE_BYTES / size)
        touched = min(number, in_flight, deleted * neighbors_of_each)
        copied += touched * size
        in_flight -= touched
        deleted = max(0.0, deleted - touched / neighbors_of_each)
    return math.ceil(copied)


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


def room_after(usage: QuotaUsage, size: int, values: int) -> int:
    """Return the bytes that can be written, leaving room to compact so many values of `size` bytes together."""
    return min(
        headroom(usage), allowed_file_growth(usage) - _copied_after_writing(usage, size, values)
    )


def _copied_after_writing(usage: QuotaUsage, size: int, values: int) -> int:
    """Return the most that the compaction after a write of so many values, of `size` bytes together, copies."""
    # The new values lie between the history of other clients, and those that they replace beside live ones.
    of_new = min(size, size * _VALUES_IN_FLIGHT // max(values, 1))
    copied = max(of_new, copied_by_compaction(usage.values, values))
    if size + copied <= _LEAST_FILE_RESERVE * usage.quota:
        # So little does not decide whether the compaction of earlier history fits.
        return copied
    return max(copied, copied_by_compaction(usage.values, values + usage.uncompacted_revisions))


def has_room(usage: QuotaUsage, size: int, values: int) -> bool:
    """Whether so many values, of `size` bytes together, can be written and then compacted."""
    return size <= room_after(usage, size, values)


def room_in_batch(
    usage: QuotaUsage, size: int, values: int, beside: float = math.inf, before: float = math.inf
) -> int:
    """Return the bytes that a batch can write, like `room_after`, for a rewrite in the order of last change.

    `beside` is the bytes of the neighbors of the replaced revisions. `before` adds up, for each of those
    revisions, the last page that stays before it. Both are infinite if they are not known. No page counts as
    reused: a backup may begin after the writes, and the regular compactor does not wait for its end.
    """
    largest_page = copied_by_compaction(usage.values, 1)

    def copied(history: int) -> int:
        of_history = copied_by_compaction(usage.values, history, snapshot=True)
        once = min(
            beside + of_history, copied_by_compaction(usage.values, values + history, snapshot=True)
        )
        # A commit can leave one revision on a page. That joins the last page that stays, which is copied again.
        again = (min(before, values * largest_page) + history * largest_page) / _REVISIONS_IN_COMMIT
        # The new values lie between the history of other clients.
        return int(size + once + again)

    # So little does not decide whether the compaction of earlier history fits.
    is_little = size + copied(0) <= _LEAST_FILE_RESERVE * usage.quota
    return min(
        headroom(usage),
        allowed_file_growth(usage) - copied(0 if is_little else usage.uncompacted_revisions),
    )


# Deletions


def purge_reserve(usage: QuotaUsage, *, last_resort: bool = False) -> int:
    """Return by how much a purge that begins now keeps the file below the quota.

    That is the usual reserve, or half of what is left: nothing else makes a file this full smaller.
    As a `last_resort`, a file that is within the usual reserve keeps only the least one.
    """
    usual = _FILE_RESERVE * usage.quota
    smallest = _LEAST_FILE_RESERVE * usage.quota
    wanted = 0 if last_resort and usage.bytes_below_quota < usual else usage.bytes_below_quota / 2
    return int(max(smallest, min(usual, wanted)))


def smaller_purge_reserve(usage: QuotaUsage, reserve: int) -> int:
    """Return the reserve to use next, when the batches of a purge no longer grow with `reserve`.

    That is half of what is left now. If that is no smaller, it is the last resort of `purge_reserve`.
    """
    # True if halving again would not lower the reserve.
    is_halved = purge_reserve(usage) >= reserve
    return min(reserve, purge_reserve(usage, last_resort=is_halved))


def tombstones_need_portions(usage: QuotaUsage, size: int) -> bool:
    """Return whether tombstones of `size` bytes together would use up the reserve of the file.

    A tombstone is the record of a deletion, and is small enough for any free page. Without any room, deleting
    in portions would only keep etcd full.
    """
    room = usage.bytes_below_quota - purge_reserve(usage)
    return room > 0 and size > room + _FREE_PAGES_USED * _free_pages(usage)


def logged_by_deletions(key_bytes: int, keys: int, in_a_revision: int) -> int:
    """Return what the write-ahead log grows by if so many keys are deleted.

    Each key is there three times: it is compared, deleted, and else read.
    """
    return 3 * key_bytes + _LOGGED_FOR_A_KEY * keys + _LOGGED_FOR_AN_ENTRY * keys // in_a_revision


def _free_pages(usage: QuotaUsage) -> int:
    return max(0, usage.quota - usage.bytes_below_quota - usage.in_use)


@dataclass(frozen=True, slots=True)
class PurgeRound:
    """One batch of a purge: the deletions between two compactions.

    `start` is etcd's usage before them, and `reserve` its `purge_reserve`. A deletion adds no live data, so it
    needs no headroom, only room in the file.
    """

    start: QuotaUsage
    reserve: int

    def room_after(self, usage: QuotaUsage, size: int, values: int, copied: float) -> int:
        """Return the bytes that can be written, if this batch then has deleted so many values.

        `size` is what is about to be written. `copied` is the most that their compaction copies, where
        their neighbors are known, and else infinite. Free pages do not count: they may be too fragmented.
        """
        written = max(0, usage.in_use - self.start.in_use) + size
        copied = min(copied, _copied_after_writing(usage, written, values))
        return int(usage.bytes_below_quota - self.reserve - copied)

    def leaves_room(self, usage: QuotaUsage, size: int) -> bool:
        """Return whether the file keeps room for later batches if `size` more bytes are written.

        A batch takes half of the file's room, or the pages that earlier batches have freed, for as long as
        the file's size shows that etcd uses them. So batches grow as space comes back.
        """
        start = self.start
        growth = (start.bytes_below_quota - self.reserve) / 2
        written = usage.in_use - start.in_use + size
        return (
            written <= max(growth, _FREE_PAGES_USED * _free_pages(start))
            and start.bytes_below_quota - usage.bytes_below_quota <= growth
        )


# Defragmentation


def wal_size(status: MemberStatus, metrics: MemberMetrics | None, more: int = 0) -> int:
    """Estimate what a member's WAL takes of the disk, after `more` bytes of further writes.

    etcd keeps four full segments, and all that it has logged since its last raft snapshot. When the next one
    comes is not known, so a longer log is expected to grow by as much again, at most.
    """
    if metrics is None:
        return _with_open_segments(min(more, STEADY_WAL_BYTES))
    log = metrics.raft_log or RaftLog(metrics.wal_bytes or 0)
    revision = status.header.revision
    # The counters begin when the process starts. The revisions from before that were logged too, unless they
    # were restored from a backup: then the raft index is lower than their number.
    earlier_revisions = (
        0 if metrics.puts is None else min(max(0, revision - 1 - metrics.puts), status.raft_index)
    )
    ever_logged = (
        status.db_size * earlier_revisions / max(revision, 1) + log.bytes_since_start + more
    )
    since_snapshot = log.bytes_since_snapshot + min(more, log.excess_wal_bytes)
    return _with_open_segments(max(since_snapshot, min(ever_logged, STEADY_WAL_BYTES)))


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
    # The member runs, so a WAL that the volume cannot be holding is smaller than estimated, or elsewhere.
    usual = (segments * WAL_SEGMENT_BYTES for segments in (STEADY_SEGMENTS, OPEN_SEGMENTS))
    # So take the first that fits: the estimate, the segments that etcd always keeps, the open ones, or none.
    wal = next((size for size in (wal, *usual, 0) if size <= wal and file + size <= volume), 0)
    return DiskNeed(file, in_use * 11 // 10, wal, reserve)
