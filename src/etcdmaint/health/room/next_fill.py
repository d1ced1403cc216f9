"""Decides whether each member has the disk and the memory for clients to fill the quota once more. Does no I/O.

etcd keeps every write in its raft log, on the disk and partly in memory, until the next raft snapshot, which
comes every --snapshot-count entries. With 100,000 entries of 100 kB, that is 10 GB. Normally NOSPACE stops such
a writer long before. But if we compact early, or rescue a full etcd by compacting and defragmenting it, the
writer goes on and the log keeps growing, until a member may die. So callers first ask `overloads` about the
next "fill": the writes that etcd will accept until it reaches NOSPACE again.

A member can take the fill if one of these rules holds for its disk, and one for its memory:

1. The writer's log never gets longer than NOSPACE alone would let it get. This needs no size of the host.
2. The host can hold the longest log that this writer can cause. This needs no /metrics.
3. The host can hold the present log and this one fill. Callers ask again before the next.

The public functions come first, then rule 1, the disk and the memory. All sizes are in bytes.
docs/decisions/0405-the-raft-log.md has the measurements behind the numbers.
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
_NEW_SNAPSHOT_COUNT = 10_000
# The default of --max-request-bytes.
_MAX_ENTRY_BYTES = 1536 * 1024
# The write-ahead log (WAL) consists of segment files, of which etcd allocates two in advance.
_PREALLOCATED_WAL_BYTES = OPEN_SEGMENTS * WAL_SEGMENT_BYTES
# etcd removes the segments before a snapshot within so many seconds.
_PURGE_SECONDS = 30
# Go rounds an allocation up by as much as a quarter, and lets the heap grow to twice the live data.
_HEAP_PER_LIVE_BYTE = 2.5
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
    """The bytes of `writes` that etcd accepts until NOSPACE if we make room, beside so much `live` data.

    `copy` is the second file that the defragmentation writes when etcd is then full.
    """

    writes: int
    live: int = 0
    copy: int = 0
    writes_without_action: int | None = None
    """The writes that etcd accepts even if we make no room; None if etcd is full."""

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
    """Return what each member lacks for the fill, sorted by member, with overloads of unknown sizes last.

    `quota` is the `smallest_quota`. Without one, no NOSPACE would stop the writer, and the list is empty.
    """
    hosts = hosts_of(target, observation)
    disks = disks_of(with_other_volume(target, observation), observation)
    found = list[Overload]()
    any_status = next((status for _, status in observation.voter_statuses()), None)
    if not quota:
        return []
    for member in sorted(observation.members, key=str):
        # A member that does not answer gets the log when it is back, so we judge its host by another's figures.
        own_status = observation.status(member.id)
        status = own_status or any_status
        if status is None:
            continue
        metrics = observation.metrics.get(member.id if own_status else status.header.member_id)
        case = _MemberCase(status, metrics, hosts[member.id], quota, fill, writer)
        disk = disks.get(member.id)
        if not own_status and case.host.volume:
            disk = estimated_disk(case.host.volume, status, metrics)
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
class _MemberCase:
    """One member before one fill."""

    status: MemberStatus
    metrics: MemberMetrics | None
    host: Host
    quota: int
    fill: NextFill
    writer: FillingWrites

    @property
    def is_before_3_6(self) -> bool:
        return keeps_log_in_memory(self.status.version)

    @property
    def snapshot_count(self) -> int:
        return self.host.snapshot_count or (
            OLD_SNAPSHOT_COUNT if self.is_before_3_6 else _NEW_SNAPSHOT_COUNT
        )

    @property
    def heap_goal(self) -> float:
        """The size to which Go lets the heap grow, which is twice its live data; infinite if not known."""
        if self.metrics and self.metrics.heap_goal_bytes:
            return self.metrics.heap_goal_bytes
        return math.inf

    @property
    def entry_bytes(self) -> float:
        """The bytes of an entry, or a bound if no write shows them."""
        if self.writer.entry_bytes is not None:
            return self.writer.entry_bytes
        # If the heap is smaller than the writes that filled etcd, the entries that etcd keeps for slow
        # followers are all from those writes. They fit into the live half of the heap, which bounds their size.
        if self.heap_goal < self.quota - self.fill.live:
            return self.heap_goal / 2 / ENTRIES_FOR_FOLLOWERS
        return _MAX_ENTRY_BYTES

    @property
    def longest_log_on_disk(self) -> float:
        """The log at a raft snapshot, and what is logged until etcd has removed it."""
        until_purged = _PURGE_SECONDS * self.writer.rate * self.writer.logged_per_stored_byte
        return self.snapshot_count * self.entry_bytes + until_purged

    @property
    def longest_log_in_memory(self) -> float:
        """The entries that the member has in memory at a raft snapshot, or after a restart at that moment."""
        if self.is_before_3_6:
            return (self.snapshot_count + ENTRIES_FOR_FOLLOWERS) * self.entry_bytes
        return max(self.snapshot_count, ENTRIES_FOR_FOLLOWERS) * self.entry_bytes

    @property
    def logged_by_fill(self) -> float:
        return self.fill.writes * self.writer.logged_per_stored_byte


def _costs_no_more_than_nospace(case: _MemberCase, longest: float) -> bool:
    """Rule 1: return whether `longest`, the most that this writer piles up, is within what NOSPACE lets in.

    Without protection, NOSPACE lets the writer log the quota less the live data. etcd also keeps
    `STEADY_WAL_BYTES` of any writer. A host that survives without protection has room for the larger
    of the two.
    """
    return longest <= max(case.quota - case.fill.live, STEADY_WAL_BYTES)


# The disk


def _disk_overloads(case: _MemberCase, disk: Disk | None) -> Iterator[Overload]:
    is_harmless = _costs_no_more_than_nospace(case, case.longest_log_on_disk)
    if disk is None:
        if not is_harmless:
            yield _UNKNOWN_VOLUME
        return
    if is_harmless:
        fits = not _outgrows_tiny_volume(case, disk)
    else:
        # A log that is longer than without protection must not make the kubelet evict Pods.
        room = disk.size - (disk.volume.kubelet_reserve_bytes if disk.volume else 0)
        fits = min(_disk_for_longest_log(case, disk), _disk_after_fill(case, disk)) <= room
    # A volume without the log takes nothing more from a fill.
    if disk.wal and not (fits or _fills_up_regardless(case, disk)):
        size = case.host.volume or format_size(disk.size)
        why = f"could fill its volume of {size} with its write-ahead log"
        if disk.volume and (kept := disk.volume.kubelet_reserve_bytes):
            why += f", or leave less than the {format_size(kept)} that the kubelet wants free"
        yield Overload(why)


def _disk_for_longest_log(case: _MemberCase, disk: Disk) -> float:
    """Rule 2: return the size of a volume that holds this writer's longest log, however long it writes."""
    return (
        _disk_without_log(case, disk)
        + _PREALLOCATED_WAL_BYTES
        + max(STEADY_WAL_BYTES, case.longest_log_on_disk)
    )


def _disk_after_fill(case: _MemberCase, disk: Disk) -> float:
    """Rule 3: return the size of a volume that holds one more fill, even if no raft snapshot comes."""
    log = _max_present_log(case, disk) + case.logged_by_fill
    if log > STEADY_WAL_BYTES:
        return _disk_without_log(case, disk) + _PREALLOCATED_WAL_BYTES + log
    # etcd keeps its last few segments even after a snapshot, so a short log can take more than its length.
    kept = min(
        wal_size(case.status, case.metrics, int(case.logged_by_fill)),
        STEADY_SEGMENTS * WAL_SEGMENT_BYTES,
    )
    return _disk_without_log(case, disk) + max(kept, wal_of_history(int(log)))


def _disk_without_log(case: _MemberCase, disk: Disk) -> int:
    """Return the space for a full database file, a reserve, and the copy that its defragmentation writes."""
    file = max(case.quota, case.status.db_size)
    file_and_reserve = disk_need(file, in_use=0, volume=disk.size).total
    writes_anyway = case.fill.writes_without_action
    if writes_anyway is not None:
        wal_anyway = min(disk.wal + writes_anyway, max(disk.wal, case.longest_log_on_disk))
        # If the copy will not fit even when we make no room, it is no reason against making room.
        if file + wal_anyway + case.fill.copy > disk.size:
            return file_and_reserve
    return file_and_reserve + case.fill.copy


def _max_present_log(case: _MemberCase, disk: Disk) -> float:
    """Return an upper bound for the bytes in the member's log now; infinite if there is none.

    etcd does not report that length. Unless the disk is measured, we infer it from the heap. Before 3.6, the
    heap holds the whole log. From 3.6 on, it holds the last 5,000 entries, which are at least half of the log
    at the default --snapshot-count. With a count that is ten times as high, the log can be ten times as long.
    """
    if disk.measured:
        return max(0, disk.wal - _PREALLOCATED_WAL_BYTES)
    if case.metrics is None or case.metrics.raft_log is None:
        return math.inf
    log = case.metrics.raft_log
    if case.is_before_3_6:
        return log.max_bytes_since_snapshot
    count_factor = max(1, case.snapshot_count / _NEW_SNAPSHOT_COUNT)
    counters = case.metrics.raft_log_counters
    if counters and not counters.snapshots and case.status.raft_index > case.snapshot_count:
        # The last snapshot came before a restart, so the counters have missed a part of the log.
        scaled_bound = case.heap_goal * count_factor
    else:
        scaled_bound = min(log.bytes_since_start, log.max_bytes_since_snapshot * count_factor)
    return max(log.max_bytes_since_snapshot, scaled_bound)


def _outgrows_tiny_volume(case: _MemberCase, disk: Disk) -> bool:
    """Return whether the fill overflows a volume that is too small for the segments that etcd always keeps.

    Rule 1 takes room for those segments for granted, but a new member may not have written them all yet.
    If the member does not seem to fit even without the fill, the size is taken to be wrong.
    """
    if case.quota + STEADY_SEGMENTS * WAL_SEGMENT_BYTES <= disk.size:
        return False
    without_fill = disk.taken_when_full(case.quota, writes=0)
    with_fill = disk.taken_when_full(case.quota, writes=case.fill.writes)
    return without_fill <= disk.size < with_fill


def _fills_up_regardless(case: _MemberCase, disk: Disk) -> bool:
    """Return whether the volume is certain to fill before NOSPACE, even if we make no room.

    Holding back our compaction would then stop no writer, and only let the database file grow too.
    """
    writes_anyway = case.fill.writes_without_action
    if writes_anyway is None:
        return False
    # "Certain" needs a lower bound for the WAL. A snapshot may come and cut it to the segments that etcd keeps.
    min_wal = min(disk.wal, STEADY_SEGMENTS * WAL_SEGMENT_BYTES)
    counters = case.metrics.raft_log_counters if case.metrics else None
    if counters and not counters.snapshots:
        # Before a member's first snapshot, its raft index tells how many entries will be logged until then.
        entries_left = max(0, case.snapshot_count - case.status.raft_index)
        logged_until_snapshot = int(min(writes_anyway, entries_left * case.entry_bytes))
        # Up to a segment of those may go into space that is allocated already.
        min_wal = max(min_wal, disk.wal + logged_until_snapshot - WAL_SEGMENT_BYTES)
    return case.quota + min_wal > disk.size


# The memory


def _memory_overloads(case: _MemberCase, *, has_controllers: bool) -> Iterator[Overload]:
    """Yield an overload if etcd's log may not fit into memory, alone or with kube-apiserver's watch caches."""
    memory = case.host.memory
    shared_bytes = case.host.memory_with_api_server
    usable_share = _OLD_SHARE_OF_MEMORY if case.is_before_3_6 else _SHARE_OF_MEMORY
    cached = _cached_by_api_server(case)
    log_breaks_rule_1 = not _costs_no_more_than_nospace(case, case.longest_log_in_memory)
    cache_breaks_rule_1 = not _costs_no_more_than_nospace(case, cached)
    if not (log_breaks_rule_1 or cache_breaks_rule_1):
        return
    need = min(_memory_for_longest_log(case), _memory_after_fill(case))
    if memory is None:
        # Where Kubernetes' controllers run, so does an API server.
        if log_breaks_rule_1 or has_controllers:
            yield _UNKNOWN_MEMORY
    elif log_breaks_rule_1 and need > memory.bytes * usable_share:
        why = f"could run out of its {format_size(memory.bytes)} of memory ({memory.origin})"
        yield Overload(why, is_about_memory=True)
    # If either takes more than it does without protection, the two must fit together.
    elif shared_bytes and need + _HEAP_PER_LIVE_BYTE * cached > shared_bytes:
        why = f"and kube-apiserver could run out of their {format_size(shared_bytes)} of memory"
        yield Overload(why, is_about_memory=True)


def _memory_for_longest_log(case: _MemberCase) -> float:
    """Rule 2: return the memory that holds this writer's longest log, however long it writes."""
    kept = case.longest_log_in_memory
    if not case.is_before_3_6:
        # The other half of the log is in memory only after a restart, for which the share leaves room.
        kept = max(ENTRIES_FOR_FOLLOWERS * case.entry_bytes, kept / 2)
    return _memory_for(case, kept)


def _memory_after_fill(case: _MemberCase) -> float:
    """Rule 3: return the memory that holds one more fill, even if etcd drops no entry meanwhile.

    We start from the heap's goal, because resident memory includes the mapped file, and the heap in use swings
    with each collection. Without /metrics, a log that is measured on the disk bounds the heap. Without either,
    the result is infinite.
    """
    measure = case.host.measure_log
    log = measure() if measure and case.heap_goal == math.inf else None
    if log is None:
        return case.heap_goal + _HEAP_PER_LIVE_BYTE * case.logged_by_fill
    kept: float = log.bytes_since_snapshot
    # etcd also keeps entries from before its last snapshot, for slow followers. The exception is a member
    # before 3.6 whose index is within the count: it has made no snapshot itself, so it has no such entries.
    if case.status.raft_index > case.snapshot_count or not case.is_before_3_6:
        kept += log.bytes_for_followers + log.purged_entries * case.entry_bytes
    return _memory_for(case, kept + case.logged_by_fill)


def _memory_for(case: _MemberCase, kept: float) -> float:
    """Return the memory of a member that keeps so many bytes of entries."""
    keys = case.metrics.keys if case.metrics else None
    # Without the number of keys, the live data bounds their index.
    index = case.fill.live if keys is None else INDEX_BYTES_PER_KEY * keys
    return BASE_MEMORY_BYTES + index + _HEAP_PER_LIVE_BYTE * kept


def _cached_by_api_server(case: _MemberCase) -> float:
    """Return the most that kube-apiserver's watch caches hold during the fill.

    They grow with the writer's rate, and not with the size of an entry. They cannot hold more than was written:
    the latest writes, which are at least those that have filled etcd, and the fill.
    """
    written = max(case.writer.recent_bytes, case.quota - case.fill.live) + case.fill.writes
    return min(CACHE_SECONDS * case.writer.rate, written)
