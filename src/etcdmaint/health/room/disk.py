"""Works out how much room a member's disk has, for checks, forecasts, advice, runs and protection.

A volume's size is *stated* by a person, or *recorded* by an earlier measurement. Its free space is then an
estimate. A command on the member's host measures the disk itself. `hosts` says which of these counts.
The *log* is etcd's write-ahead log (WAL), which consists of files called *segments*. All sizes are in bytes.

etcd removes old segments only after a raft snapshot, and leaves `STEADY_SEGMENTS` of them. A *steady* log
is no longer than that, and a longer one *piles up*. `NEARLY_FULL_SHARE` is 80 %.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Protocol

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.etcd.host import Host, HostCapacity, smallest_capacity
from etcdmaint.etcd.local.disk import MeasuredDisk
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.raft_log import STEADY_SEGMENTS, WAL_SEGMENT_BYTES
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.room.fit import disk_need, disk_when_full, wal_size
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE
from etcdmaint.quantities import format_size

# A file at its quota still grows by a commit or two.
QUOTA_OVERRUN_BYTES = 2 << 20


class Volumes(Protocol):
    """What a `Target` knows of the members' volumes."""

    @property
    def volume_size(self) -> int | None:
        """The size of each member's volume, if the user has stated it."""

    @property
    def fields_set_by_flags(self) -> frozenset[str]:
        """Has "volume_size" if that comes from a command's flag."""

    @property
    def hosts(self) -> Mapping[int, Host]:
        """What is recorded of the members' hosts, by member ID."""

    @property
    def fallback_volume(self) -> HostCapacity | None:
        """The size that counts for a member without a measurement of its own."""

    @property
    def has_volume_size(self) -> bool:
        """Whether any of those gives a size."""

    @property
    def measure_disk(self) -> Callable[[MemberStatus], MeasuredDisk | None] | None:
        """A function that measures the volume of a member on this host, if there is one."""


@dataclass(frozen=True, slots=True)
class Disk:
    """A member's volume.

    `wal` is what the log takes of it; 0 if the log is elsewhere. `measured` is False if `free` and `wal` are
    estimates. `leftovers` has the path and size of each copy that a failed defragmentation has left.
    `volume` is the size that the estimates rest on.
    """

    status: MemberStatus
    metrics: MemberMetrics | None
    free: int
    wal: int
    measured: bool = False
    leftovers: tuple[tuple[str, int], ...] = ()
    volume: HostCapacity | None = None

    @property
    def size(self) -> int:
        """What etcd can have of the volume. Other programs' files do not count."""
        return self.status.db_size + self.wal + self.free

    @property
    def usage(self) -> float:
        """The share of `size` that is taken."""
        return 1 - self.free / max(self.size, 1)

    @property
    def wal_is_piling_up(self) -> bool:
        """Whether the log is known to be longer than etcd keeps it anyway, so that each write enlarges it."""
        # etcd allocates a segment before it removes an old one.
        if self.measured and (not self.wal or self.wal // WAL_SEGMENT_BYTES > STEADY_SEGMENTS + 1):
            return bool(self.wal)
        return bool(
            self.metrics and self.metrics.raft_log and self.metrics.raft_log.excess_wal_bytes
        )

    def free_after(self, growth: int, writes: int) -> int:
        """Return the free bytes after the file has grown by `growth`, and `writes` more bytes were logged."""
        wal_now, wal_then = (
            wal_size(self.status, self.metrics, more) for more in (0, max(0, writes))
        )
        # After a restart, a measured log can be larger than any estimate.
        logged = max(0, wal_then - max(wal_now, self.wal)) if self.wal else 0
        return self.free - max(0, growth) - logged

    def taken_when_full(self, quota: int, writes: int) -> int:
        """Return what the member needs of `size` once so many bytes of `writes` have filled its quota."""
        if self.measured:
            return self.size - self.free_after(quota - self.status.db_size, writes)
        return disk_when_full(self.status, self.metrics, quota, writes)

    @property
    def db_size_when_full(self) -> int:
        """The size of the file at which the volume is full, if the log grows with it."""
        # The smallest growth of file and log alike that leaves no free space.
        room = bisect_left(range(self.free), True, key=lambda n: self.free_after(n, n) <= 0)
        return self.status.db_size + room

    @property
    def room_for_writes(self) -> int:
        """By how much the file may grow if a command writes now.

        A log on this volume takes each write too, and may need its next segment at any moment.
        """
        return max(0, self.free - WAL_SEGMENT_BYTES) // 2 if self.wal else self.free

    def fills_before_quota(self, quota: int | None) -> bool:
        """Return whether the volume fills before NOSPACE stops the writes. True for an unknown or no quota."""
        if not quota or quota < 0:
            return True
        below_quota = quota - self.status.db_size
        return self.free_after(max(below_quota, QUOTA_OVERRUN_BYTES), below_quota) < 0

    def db_size_limit_before_quota(self, quota: int | None) -> int | None:
        """Return `db_size_when_full` if the volume is known to fill before the quota is reached, else None."""
        return self.db_size_when_full if quota and self.fills_before_quota(quota) else None

    @property
    def lacks_room_for_wal_segment(self) -> bool:
        """Whether the log is seen to have no room for another segment, without which etcd exits."""
        # A steady log's spare segment is about to be removed, and its room then serves the next.
        has_spare = self.wal // WAL_SEGMENT_BYTES > STEADY_SEGMENTS and not self.wal_is_piling_up
        return self.measured and self.wal > 0 and self.free < WAL_SEGMENT_BYTES and not has_spare

    def is_nearly_full(self, quota: int | None) -> bool:
        """Return whether a person should free space on the volume, or enlarge it."""
        return self.lacks_room_for_wal_segment or (
            self.usage > NEARLY_FULL_SHARE and self.fills_before_quota(quota)
        )

    def space_for_copy(self, in_use: int) -> int:
        """Return the size of the copy that a defragmentation writes for `in_use` bytes of data."""
        return disk_need(self.status.db_size, in_use, self.size).copy

    @property
    def leftover_names(self) -> str:
        """The `leftovers` with their sizes, or ""."""
        return format_files(self.leftovers)

    @property
    def free_space_text(self) -> str:
        """A phrase that gives the free space, and the size of a segment if the log has no room for one."""
        segment = f", and a new segment of its log needs {format_size(WAL_SEGMENT_BYTES)}"
        return f"{self}{segment if self.lacks_room_for_wal_segment else ''}"

    def __str__(self) -> str:
        free = format_size(max(self.free, 0))
        if self.measured:
            return f"{free} free on its volume"
        log = f", if its write-ahead log takes {format_size(self.wal)}" if self.wal else ""
        return f"about {free} free on its volume of {self.volume or format_size(self.size)}{log}"


def format_files(files: tuple[tuple[str, int], ...]) -> str:
    """Return the paths of these files as a phrase, each with its size."""
    return " and ".join(f"{path} ({format_size(size)})" for path, size in files)


def disk_of(
    volumes: Volumes, status: MemberStatus | None, metrics: MemberMetrics | None = None
) -> Disk | None:
    """Return a member's disk as it is now; None if it is unknown."""
    if status is None:
        return None
    measure = None if _is_overridden(volumes, status.db_size) else volumes.measure_disk
    if not (here := measure and measure(status)):
        volume = volume_of(volumes, status.header.member_id, status.db_size)
        return estimated_disk(volume, status, metrics) if volume else None
    disk = Disk(status, metrics, here.free_bytes, here.wal_bytes, True, here.failed_defrag_copies)
    if (size := volumes.volume_size) and status.db_size <= size < disk.size:
        stated = estimated_disk(HostCapacity(size, SizeSource.STATED), status, metrics)
        # The measured log can be longer than the estimate.
        return min(disk, stated, key=lambda each: each.free)
    return disk


def volume_of(volumes: Volumes, member_id: int, file: int = 0) -> HostCapacity | None:
    """Return the smaller of a member's stated and recorded size, or None.

    A size that is given for the whole volume must be wrong if the member's `file` is larger, and is left out.
    A measurement stays in force then. It shows that other files had left little room, and none shows more.
    """
    stated = HostCapacity(volumes.volume_size, SizeSource.STATED) if volumes.volume_size else None
    recorded = volumes.hosts.get(member_id, Host()).volume or volumes.fallback_volume
    return smallest_capacity(
        size
        for size in (stated, None if _is_overridden(volumes, file) else recorded)
        if size and (size.bytes >= file or size.source not in (SizeSource.STATED, SizeSource.POD))
    )


def _is_overridden(volumes: Volumes, file: int) -> bool:
    """Whether a flag gives the size. One that the `file` exceeds must not hide a measurement."""
    return "volume_size" in volumes.fields_set_by_flags and (volumes.volume_size or -1) >= file


def estimated_disk(
    volume: HostCapacity, status: MemberStatus, metrics: MemberMetrics | None
) -> Disk:
    """Return the disk of a member on a volume of this size."""
    wal = disk_need(status.db_size, 0, volume.bytes, wal_size(status, metrics)).wal
    return Disk(status, metrics, max(0, volume.bytes - status.db_size - wal), wal, volume=volume)
