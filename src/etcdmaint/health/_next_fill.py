"""The one rule for whether a member can bear one more fill of its quota. Pure.

NOSPACE stops a writer before the raft log fills the disk or the memory, and no compaction shortens that log.
So whatever lets the writer go on asks here first. All sizes are in bytes.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace

from etcdmaint.etcd._local_disk import SEGMENT
from etcdmaint.etcd._raft_log import (
    OPEN_SEGMENTS,
    STEADY_LOG,
    STEADY_SEGMENTS,
    LogForecast,
    RaftLog,
)
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health._disk import Disk, Volumes, disk_of
from etcdmaint.health.observation import Observation
from etcdmaint.health.quota import NEARLY_FULL
from etcdmaint.health.room import disk_need
from etcdmaint.health.versions import parse_version
from etcdmaint.quantities import format_size

# A host's memory is not known. One that bears a full etcd is taken to bear so much more of its log.
_QUOTAS_IN_MEMORY, _LEAST_IN_MEMORY = 2, 4 << 30


@dataclass(frozen=True, slots=True)
class Overload:
    """What a member cannot bear. `why` begins with a verb, and has the member for its subject."""

    why: str
    of_memory: bool = False
    member: str = "a member"


ANY_OVERLOAD = Overload("could fill its disk or memory with its raft log")
"""Stands for one that another process has found."""
ANY_WRITER = "the client that fills etcd"


@dataclass(frozen=True, slots=True)
class NextFill:
    """The `writes` that an action lets in until NOSPACE, of which `anyway` would come without it.

    `copy` is what a rescue then writes beside the file. `goes_on`: the writer is known to be still at work.
    """

    writes: int
    anyway: int = 0
    copy: int = 0
    goes_on: bool = False
    is_early: bool = False
    """Whether the action is an early compaction, and does not end an outage."""

    @classmethod
    def after_rescue(cls, quota: int, live: int = 0, *, goes_on: bool = False) -> NextFill:
        """Without a size of the `live` data, writes and copy are together as large as they can be."""
        copy = copy_of(live) if live else copy_of(quota) - quota
        return cls(max(0, quota - live), copy=copy, goes_on=goes_on)


def copy_of(live: int) -> int:
    """Return what a rescue writes for so much live data."""
    return disk_need(0, live, 0).copy


def describe_overload(found: Overload, writer: str = ANY_WRITER, *, is_full: bool = True) -> str:
    """Say why the writer may not go on, and what a person does. It continues a sentence."""
    then = ". Then run `etcdmaint compact --interval=5s`, or `etcdmaint rescue` if etcd is full"
    if is_full:
        then = ", and run `etcdmaint rescue`"
    return f"with further writes, {found.member} {found.why}. Stop {writer}{then}"


def keeps_log_in_memory(version: str) -> bool:
    """Whether all entries since the last raft snapshot are in memory. From 3.6 on, only 5,000 are."""
    return (parse_version(version) or (3, 6)) < (3, 6)


def smallest_quota(quotas: Iterable[int | None]) -> int:
    """Return the quota that ends a fill for all members; 0 if none is known to have one."""
    return min((each for each in quotas if each and each > 0), default=0)


def disks_of(volumes: Volumes, seen: Observation) -> dict[int, Disk]:
    """Return the members' disks that are known."""
    ids = (each.id for each in seen.members)
    return {i: disk for i in ids if (disk := disk_of(volumes, seen.status(i), seen.metrics.get(i)))}


def first_overload(
    volumes: Volumes, seen: Observation, quota: int, fill: NextFill
) -> Overload | None:
    """Return why any member cannot bear a fill. `quota` is the `smallest_quota`."""
    return _first(seen, disks_of(volumes, seen), quota, fill)


def overload_by_one_reading(
    seen: Observation, disks: Mapping[int, Disk], quota: int, *, whole_log: bool = False
) -> Overload | None:
    """As `first_overload`, for a command that has not watched the members. NOSPACE alone lets in one quota.

    `whole_log`: as if each member still held all that it has logged.
    """

    def assume(log: RaftLog) -> RaftLog:
        log = RaftLog(log.logged, counted=log.logged) if whole_log else log
        return replace(log, let_in=max(0, log.counted - quota))

    return _first(seen, disks, quota, NextFill(quota), assume)


def _first(
    seen: Observation,
    disks: Mapping[int, Disk],
    quota: int,
    fill: NextFill,
    assume: Callable[[RaftLog], RaftLog] = lambda log: log,
) -> Overload | None:
    for member in sorted(seen.members, key=str) if quota else ():
        if status := seen.status(member.id):
            metrics = seen.metrics.get(member.id)
            log = assume((metrics.log if metrics else None) or RaftLog())
            if found := _overload(status, disks.get(member.id), log, quota, fill):
                return replace(found, member=f"member {seen.name(member.id)}")
    return None


def overload_of(
    status: MemberStatus, disk: Disk, quota: int, writes: int, *, goes_on: bool = False
) -> Overload | None:
    """Return why a member cannot bear the `writes` that fill its quota once more, or None."""
    log = (disk.metrics.log if disk.metrics else None) or RaftLog()
    return _overload(
        status, disk, log, quota, NextFill(writes, goes_on=goes_on, is_early=not status.errors)
    )


def _overload(
    status: MemberStatus, disk: Disk | None, log: RaftLog, quota: int, fill: NextFill
) -> Overload | None:
    if disk and _fills_volume(disk, _as_measured(disk, log), quota, fill):
        return Overload(
            f"could fill its volume of {format_size(disk.size)} with its write-ahead log"
        )
    limit = max(_QUOTAS_IN_MEMORY * quota, _LEAST_IN_MEMORY)
    # A snapshot frees the memory at once.
    kept = min((log.let_in or 0) + fill.writes, _until_snapshot(log, fill))
    if keeps_log_in_memory(status.version) and kept > limit:
        why = (
            f"could keep over {format_size(limit)} more of its log in memory. "
            "Before 3.6, etcd frees that only after --snapshot-count requests"
        )
        return Overload(why, of_memory=True)
    return None


def _longest(log: RaftLog, fill: NextFill) -> float:
    """An early compaction lets in little, and the next one asks again. A rescue needs more certainty."""
    return log.forecast.assumed if fill.is_early else log.forecast.seen


def _until_snapshot(log: RaftLog, fill: NextFill) -> float:
    longest = _longest(log, fill)
    return longest - log.forecast.until_purged if longest < math.inf else longest


def _as_measured(disk: Disk, log: RaftLog) -> RaftLog:
    """Correct a count by the segments that lie on the disk."""
    if not disk.measured:
        return log
    if not disk.wal:
        return RaftLog()  # It is on another volume.
    on_disk = disk.wal - OPEN_SEGMENTS * SEGMENT
    if disk.piles_up and on_disk > log.at_most + log.released + SEGMENT:
        is_foreseen = on_disk <= log.forecast.assumed + SEGMENT
        return RaftLog(counted=on_disk, forecast=log.forecast if is_foreseen else LogForecast())
    counted = min(log.at_most, on_disk + SEGMENT)
    return replace(log, counted=counted, unplaced=0, released=min(log.released, on_disk))


def _fills_volume(disk: Disk, log: RaftLog, quota: int, fill: NextFill) -> bool:
    assumed, longest = log.forecast.assumed, _longest(log, fill)
    expected = log.at_most if assumed == math.inf else min(assumed, log.at_most + fill.writes)
    if not (log.piled_up or expected > STEADY_LOG):
        # Most bursts end. If the member seems not to fit as it is, the size is wrong or the log is elsewhere.
        now, then = (disk.taken_when_full(quota, writes) for writes in (0, fill.writes))
        return fill.goes_on and now <= disk.size < then

    def taken(writes: float) -> float:
        now = log.counted + log.released
        grown = max(log.at_most + writes, now + min(writes, log.forecast.until_purged))
        kept = max(now, min(grown, longest))
        return max(quota, disk.status.db_size) + OPEN_SEGMENTS * SEGMENT + kept

    # A file system keeps some of a volume.
    room = disk.size - disk_need(0, 0, disk.size).reserve
    if taken(math.inf) <= room:
        return False
    if fill.is_early:
        # Where NOSPACE does not come in time, a hold only lets the file grow too.
        least = min(log.counted + fill.anyway, _until_snapshot(log, fill)) - SEGMENT
        wal = max(OPEN_SEGMENTS * SEGMENT + least, min(disk.wal, STEADY_SEGMENTS * SEGMENT))
        ends_before_quota = quota + wal > disk.size
        # Early compaction keeps the file nearly full. Half of the reserve has to do then.
        file = max(disk.status.db_size, int(NEARLY_FULL * quota))
        fits_as_it_is = file + OPEN_SEGMENTS * SEGMENT + longest <= (room + disk.size) / 2
        if ends_before_quota or (fits_as_it_is and taken(fill.anyway) > room):
            return False
    can_be_rescued = taken(fill.anyway) + fill.copy <= disk.size
    return taken(fill.writes) + fill.copy * can_be_rescued > room
