"""Decides whether each member has the disk and memory for one more fill of its quota. Pure.

A *fill* is the writes that etcd accepts until NOSPACE. That alarm stops a writer before the raft log fills the
disk or the memory, and no compaction shortens that log: only a raft snapshot does. So each *action* that lets
the writer go on asks here first: an early compaction, a rescue, or a policy's run on a full etcd.

The action may go on if one of three rules holds for the disk, and one for the memory:

1. `_costs_no_more_than_nospace`, which needs no size of the host.
2. `_disk_for_good` or `_memory_for_good` fits. That needs no /metrics.
3. `_disk_after_fill` or `_memory_after_fill` fits.

All sizes are in bytes. docs/decisions/0405 has the measurements behind the numbers.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from etcdmaint.etcd.host import Host
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.raft_log import (
    BASE_MEMORY_BYTES,
    ENTRIES_FOR_FOLLOWERS,
    INDEX_BYTES_PER_KEY,
    OPEN_SEGMENTS,
    STEADY_SEGMENTS,
    STEADY_WAL_BYTES,
    WAL_SEGMENT_BYTES,
)
from etcdmaint.etcd.target import SettingNames, Target
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.disk import Disk, Volumes, disk_of, estimated_disk
from etcdmaint.health.room.fit import disk_need, wal_of_history, wal_size
from etcdmaint.health.room.hosts import OLD_SNAPSHOT_COUNT, hosts_of, with_other_volume
from etcdmaint.health.versions import parse_version
from etcdmaint.quantities import format_size

# The default of --snapshot-count from 3.6 on.
_DEFAULT_COUNT = 10_000
# The default of --max-request-bytes.
_LARGEST_ENTRY = 3 << 19
# What etcd allocates of the disk in advance.
_OPEN = OPEN_SEGMENTS * WAL_SEGMENT_BYTES
# etcd removes the segments before a snapshot within so many seconds.
_PURGE_SECONDS = 30
# Go rounds an allocation up by as much as a quarter, and lets the heap grow to twice the live data.
_HEAP_FOR_A_BYTE = 2.5
# A member must be able to restart, and then reads its whole log. From 3.6 on, that takes almost twice the
# memory of a running member. An older one has the whole log in memory anyway.
_SHARE_OF_MEMORY = 0.5
_OLD_SHARE_OF_MEMORY = 0.8

CACHE_SECONDS = 150
"""kube-apiserver doubles a watch cache until it holds 75 seconds of changes, so it holds up to twice that."""


@dataclass(frozen=True, slots=True)
class FillingWrites:
    """The writes that fill etcd, of all clients together.

    `entry_bytes` is the bytes of a raft entry, or None if no write is left that shows it. `rate` is
    the bytes that are stored a second, and `recent_bytes` those of the last `CACHE_SECONDS`.
    `logged_per_stored_byte` is above 1 if transactions fail, because etcd logs those too.
    """

    entry_bytes: float | None = None
    rate: float = 0.0
    recent_bytes: float = 0.0
    logged_per_stored_byte: float = 1.0


@dataclass(frozen=True, slots=True)
class NextFill:
    """The bytes of `writes` that an action admits until NOSPACE, beside so much `live` data.

    `copy` is the second file that a rescue then writes.
    """

    writes: int
    live: int = 0
    copy: int = 0
    writes_without_action: int | None = None
    """The writes that come without the action too; None if etcd is full."""

    @classmethod
    def after_rescue(cls, quota: int, live: int = 0) -> NextFill:
        """Return the fill that follows a rescue. Without a size of the `live` data, assume the worst."""
        if live:
            return cls(max(0, quota - live), live, rescue_copy_bytes(live))
        # A copy is 1.1 times the live data, so with the writes it is at most 1.1 quotas.
        return cls(quota, quota, rescue_copy_bytes(quota) - quota)


@dataclass(frozen=True, slots=True)
class Overload:
    """A member whose raft log could exhaust its disk, or its memory if `is_about_memory`.

    `why` begins with a verb, and has the member for its subject.
    """

    why: str
    is_about_memory: bool = False
    member: str = "a member"
    size_is_unknown: bool = False
    """Whether it rests only on a size that is not known."""


ANY_OVERLOAD = Overload("could fill its disk or memory with its raft log")
"""Represents an overload that another process has found."""
ANY_WRITER = "the client that fills etcd"

_UNKNOWN_VOLUME = Overload("could fill its volume, whose size is not known", size_is_unknown=True)
_UNKNOWN_MEMORY = Overload(
    "could run out of memory, whose size is not known", is_about_memory=True, size_is_unknown=True
)


def overloads(
    target: Target, observation: ClusterStatus, quota: int, fill: NextFill, writer: FillingWrites
) -> list[Overload]:
    """Return what the members lack for the fill: by their names, and first what rests on a known size.

    `quota` is the `smallest_quota`. Without one, no NOSPACE would stop the writer, and the list is empty.
    A member that does not answer gets the log when it is back, so another's figures are judged by its host.
    """
    hosts = hosts_of(target, observation)
    disks = disks_of(with_other_volume(target, observation), observation)
    found = list[Overload]()
    other = next((status for _, status in observation.voter_statuses()), None)
    for member in sorted(observation.members, key=str) if quota else ():
        own = observation.status(member.id)
        if status := own or other:
            metrics = observation.metrics.get(member.id if own else status.header.member_id)
            case = _Case(status, metrics, hosts[member.id], quota, fill, writer)
            disk = disks.get(member.id)
            if not own and (volume := case.host.volume):
                disk = estimated_disk(volume, status, metrics)
            of_disk = _disk_overloads(case, disk)
            of_memory = _memory_overloads(case, has_controllers=bool(target.controllers))
            name = f"member {observation.name(member.id)}"
            found += (replace(each, member=name) for each in (*of_disk, *of_memory))
    return sorted(found, key=lambda each: each.size_is_unknown)


def overload_to_warn_of(
    target: Target, observation: ClusterStatus, quota: int, entry: float | None
) -> Overload | None:
    """Return the overload of which a person is warned before a rescue, or None.

    An unknown size counts only once a log is longer than NOSPACE alone lets it get. Most commands know no size.
    """
    if not (entry or is_raft_log_size_known(target, observation)):
        return None
    logs = (each.raft_log for each in observation.metrics.values() if each and each.raft_log)
    is_long = any(each.excess_wal_bytes > quota for each in logs)
    found = overloads(target, observation, quota, NextFill(quota), FillingWrites(entry))
    return next((each for each in found if is_long or not each.size_is_unknown), None)


def is_raft_log_size_known(target: Target, observation: ClusterStatus) -> bool:
    """Return whether the present log of any member is measured, or bounded by its /metrics."""
    is_measured = any(each.measured for each in disks_of(target, observation).values())
    return is_measured or any(each and each.raft_log for each in observation.metrics.values())


def describe_overload(
    overload: Overload, fields: SettingNames, writer: str = ANY_WRITER, *, is_full: bool = True
) -> str:
    """Say why the writer may not go on, and what a person does. It continues a sentence."""
    field, flag = (
        each.memory_size if overload.is_about_memory else each.volume_size
        for each in (fields, SettingNames())
    )
    why = f"with further writes, {overload.member} {overload.why}"
    # Nothing can be edited in a full cluster, so each message names a command's flag too.
    rescue = f"`etcdmaint rescue {flag}=SIZE`" if overload.size_is_unknown else "`etcdmaint rescue`"
    stop = f"{writer}. Then run `etcdmaint compact --interval=5s`, or {rescue} if etcd is full"
    if is_full:
        stop = f"{writer}, and run {rescue}"
    if overload.size_is_unknown:
        return f"{why}: set {field}. If you cannot, stop {stop}"
    if overload is ANY_OVERLOAD:
        return f"{why}. Stop {stop}"
    setting = field if field == flag else f"{field} ({flag} of a command)"
    return f"{why}. Stop {stop}. If that size is wrong, also correct {setting}"


def rescue_copy_bytes(live: int) -> int:
    """Return the size of the copy that a rescue's defragmentation writes for so much live data."""
    return disk_need(0, live, 0).copy


def keeps_log_in_memory(version: str) -> bool:
    """Return whether this release keeps all entries since the last raft snapshot in memory.

    From 3.6 on, it keeps only 5,000. An unknown release counts as a new one.
    """
    return (parse_version(version) or (3, 6)) < (3, 6)


def smallest_quota(quotas: Iterable[int | None]) -> int:
    """Return the quota that ends a fill for all members; 0 if none is known to have one."""
    return min((each for each in quotas if each and each > 0), default=0)


def disks_of(volumes: Volumes, observation: ClusterStatus) -> dict[int, Disk]:
    """Return the members' disks that are known."""
    ids = (each.id for each in observation.members)
    return {
        i: disk
        for i in ids
        if (disk := disk_of(volumes, observation.status(i), observation.metrics.get(i)))
    }


@dataclass(frozen=True, slots=True)
class _Case:
    """One member before one fill."""

    status: MemberStatus
    metrics: MemberMetrics | None
    host: Host
    quota: int
    fill: NextFill
    writer: FillingWrites

    @property
    def is_old(self) -> bool:
        return keeps_log_in_memory(self.status.version)

    @property
    def snapshot_count(self) -> int:
        return self.host.snapshot_count or (OLD_SNAPSHOT_COUNT if self.is_old else _DEFAULT_COUNT)

    @property
    def heap_goal(self) -> float:
        return (self.metrics and self.metrics.heap_goal_bytes) or math.inf

    @property
    def entry(self) -> float:
        """The bytes of an entry, or a bound if no write shows them."""
        if self.writer.entry_bytes is not None:
            return self.writer.entry_bytes
        # A heap that is too small for the last fill has 5,000 of its entries, in half of its size.
        if self.heap_goal < self.quota - self.fill.live:
            return self.heap_goal / 2 / ENTRIES_FOR_FOLLOWERS
        return _LARGEST_ENTRY

    @property
    def longest_on_disk(self) -> float:
        """The log at a raft snapshot, and what is logged until etcd has removed it."""
        until_purged = _PURGE_SECONDS * self.writer.rate * self.writer.logged_per_stored_byte
        return self.snapshot_count * self.entry + until_purged

    @property
    def longest_in_memory(self) -> float:
        """The entries that the member has in memory at a raft snapshot, or after a restart at that moment."""
        if self.is_old:
            return (self.snapshot_count + ENTRIES_FOR_FOLLOWERS) * self.entry
        return max(self.snapshot_count, ENTRIES_FOR_FOLLOWERS) * self.entry

    @property
    def logged_by_fill(self) -> float:
        return self.fill.writes * self.writer.logged_per_stored_byte


def _costs_no_more_than_nospace(case: _Case, longest: float) -> bool:
    """Rule 1: return whether `longest`, the most that this writer piles up, is within what NOSPACE lets in.

    Without protection, NOSPACE lets the writer log the quota less the live data. etcd also keeps
    `STEADY_WAL_BYTES` of any writer. A host that survives without protection has room for the larger
    of the two.
    """
    return longest <= max(case.quota - case.fill.live, STEADY_WAL_BYTES)


# The disk


def _disk_overloads(case: _Case, disk: Disk | None) -> Iterator[Overload]:
    is_harmless = _costs_no_more_than_nospace(case, case.longest_on_disk)
    if disk is None:
        if not is_harmless:
            yield _UNKNOWN_VOLUME
        return
    if is_harmless:
        fits = not _lacks_steady_log(case, disk)
    else:
        # A log that is longer than without protection must not make the kubelet evict Pods.
        room = disk.size - (disk.volume.kubelet_reserve_bytes if disk.volume else 0)
        fits = min(_disk_for_good(case, disk), _disk_after_fill(case, disk)) <= room
    # A volume without the log takes nothing more from a fill.
    if disk.wal and not (fits or _ends_before_nospace(case, disk)):
        size = case.host.volume or format_size(disk.size)
        why = f"could fill its volume of {size} with its write-ahead log"
        if disk.volume and (kept := disk.volume.kubelet_reserve_bytes):
            why += f", or leave less than the {format_size(kept)} that the kubelet wants free"
        yield Overload(why)


def _disk_for_good(case: _Case, disk: Disk) -> float:
    """Rule 2: return the volume that bears this writer for good, because it holds the writer's longest log."""
    return _beside_the_log(case, disk) + _OPEN + max(STEADY_WAL_BYTES, case.longest_on_disk)


def _disk_after_fill(case: _Case, disk: Disk) -> float:
    """Rule 3: return the volume that bears one more fill, even if no raft snapshot comes meanwhile.

    The next action asks again. Until then, NOSPACE stops the writer.
    """
    log = _present_log(case, disk) + case.logged_by_fill
    if log > STEADY_WAL_BYTES:
        return _beside_the_log(case, disk) + _OPEN + log
    # A short log takes whole segments, among which those from before the last snapshot stay.
    kept = min(
        wal_size(case.status, case.metrics, int(case.logged_by_fill)),
        STEADY_SEGMENTS * WAL_SEGMENT_BYTES,
    )
    return _beside_the_log(case, disk) + max(kept, wal_of_history(int(log)))


def _beside_the_log(case: _Case, disk: Disk) -> int:
    """Return the bytes of a full file, a rescue's copy and the file system's reserve."""
    file = max(case.quota, case.status.db_size)
    copy = case.fill.copy
    # To leave out an early compaction gains nothing if there is no room for the copy at NOSPACE either.
    if case.fill.writes_without_action is not None:
        wal = min(disk.wal + case.fill.writes_without_action, max(disk.wal, case.longest_on_disk))
        copy *= file + wal + copy <= disk.size
    return disk_need(file, 0, disk.size).total + copy


def _present_log(case: _Case, disk: Disk) -> float:
    """Return the most that the log has now: as measured, or as the heap bounds it; else infinity."""
    if disk.measured:
        return max(0, disk.wal - _OPEN)
    if not (case.metrics and (log := case.metrics.raft_log)):
        return math.inf
    if case.is_old:
        return log.max_bytes_since_snapshot
    # The heap has the same 5,000 entries, of a log that is so much longer.
    longer = max(1, case.snapshot_count / _DEFAULT_COUNT)
    reading = case.metrics.raft_log_counters
    # The last snapshot came before a restart, so the counters have missed a part of the log.
    if reading and not reading.snapshots and case.status.raft_index > case.snapshot_count:
        return max(log.max_bytes_since_snapshot, case.heap_goal * longer)
    return max(
        log.max_bytes_since_snapshot,
        min(log.bytes_since_start, log.max_bytes_since_snapshot * longer),
    )


def _lacks_steady_log(case: _Case, disk: Disk) -> bool:
    """Return whether a young member's log outgrows a volume that has no room even for `STEADY_WAL_BYTES`.

    Rule 1 takes that room for granted. If the member seems not to fit as it is, the size is wrong.
    """
    if case.quota + STEADY_SEGMENTS * WAL_SEGMENT_BYTES <= disk.size:
        return False
    now, then = (disk.taken_when_full(case.quota, writes) for writes in (0, case.fill.writes))
    return now <= disk.size < then


def _ends_before_nospace(case: _Case, disk: Disk) -> bool:
    """Return whether the volume is certain to fill before NOSPACE, if etcd is not compacted early.

    A hold would then stop no writer, and only let the file grow too.
    """
    if case.fill.writes_without_action is None:
        return False
    wal = min(disk.wal, STEADY_SEGMENTS * WAL_SEGMENT_BYTES)
    reading = case.metrics.raft_log_counters if case.metrics else None
    # Only the raft index of a member without any snapshot shows that none comes before NOSPACE.
    if reading and not reading.snapshots:
        entries_left = max(0, case.snapshot_count - case.status.raft_index)
        wal = max(
            wal,
            disk.wal
            - WAL_SEGMENT_BYTES
            + int(min(case.fill.writes_without_action, entries_left * case.entry)),
        )
    return case.quota + wal > disk.size


# The memory


def _memory_overloads(case: _Case, *, has_controllers: bool) -> Iterator[Overload]:
    memory = case.host.memory
    shared = case.host.memory_with_api_server
    share = _OLD_SHARE_OF_MEMORY if case.is_old else _SHARE_OF_MEMORY
    cached = _cached_by_api_server(case)
    keeps_more = not _costs_no_more_than_nospace(case, case.longest_in_memory)
    caches_more = not _costs_no_more_than_nospace(case, cached)
    if not (keeps_more or caches_more):
        return
    need = min(_memory_for_good(case), _memory_after_fill(case))
    if memory is None:
        # Where Kubernetes' controllers run, so does an API server.
        if keeps_more or has_controllers:
            yield _UNKNOWN_MEMORY
    elif keeps_more and need > memory.bytes * share:
        why = f"could run out of its {format_size(memory.bytes)} of memory ({memory.origin})"
        yield Overload(why, is_about_memory=True)
    # If either takes more than it does without protection, the two must fit together.
    elif shared and need + _HEAP_FOR_A_BYTE * cached > shared:
        why = f"and kube-apiserver could run out of their {format_size(shared)} of memory"
        yield Overload(why, is_about_memory=True)


def _memory_for_good(case: _Case) -> float:
    """Rule 2: return the memory that bears this writer for good, because it holds all that etcd keeps."""
    kept = case.longest_in_memory
    if not case.is_old:
        # The other half of the log is in memory only after a restart, for which the share leaves room.
        kept = max(ENTRIES_FOR_FOLLOWERS * case.entry, kept / 2)
    return _memory_for(case, kept)


def _memory_after_fill(case: _Case) -> float:
    """Rule 3: return the memory that bears one more fill, even if etcd drops no entry meanwhile.

    The heap's goal is what the member may take now. Resident memory also has the mapped file, and the heap in
    use swings with each collection. Without /metrics, a measured log bounds the heap. Else this is infinite.
    """
    measure = case.host.measure_log
    if case.heap_goal < math.inf or not (log := measure and measure()):
        return case.heap_goal + _HEAP_FOR_A_BYTE * case.logged_by_fill
    kept: float = log.bytes_since_snapshot
    # Before 3.6, only the count causes a snapshot. One with a lower index is not this process's own, and the
    # process has no entry from before it.
    if case.status.raft_index > case.snapshot_count or not case.is_old:
        kept += log.bytes_for_followers + log.purged_entries * case.entry
    return _memory_for(case, kept + case.logged_by_fill)


def _memory_for(case: _Case, kept: float) -> float:
    """Return the memory of a member that keeps so many bytes of entries."""
    keys = case.metrics.keys if case.metrics else None
    # Without the number of keys, the live data bounds their index.
    index = case.fill.live if keys is None else INDEX_BYTES_PER_KEY * keys
    return BASE_MEMORY_BYTES + index + _HEAP_FOR_A_BYTE * kept


def _cached_by_api_server(case: _Case) -> float:
    """Return the most that kube-apiserver's watch caches hold during the fill.

    They grow with the writer's rate, and not with the size of an entry. They cannot hold more than was written:
    the latest writes, which are at least those that have filled etcd, and the fill.
    """
    written = max(case.writer.recent_bytes, case.quota - case.fill.live) + case.fill.writes
    return min(CACHE_SECONDS * case.writer.rate, written)
