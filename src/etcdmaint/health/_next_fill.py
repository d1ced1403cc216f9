"""Decides whether each member has the disk and memory for one more fill of its quota. Pure.

A *fill* is the writes that etcd accepts until NOSPACE. That alarm stops a writer before the raft log fills the
disk or the memory, and no compaction shortens that log: only a raft snapshot does. So whatever lets the writer
go on (a rescue, an early compaction) asks here first. All sizes are in bytes.

A *rescue* compacts and defragments a full etcd, and disarms NOSPACE. An *early compaction* drops old revisions
before they fill it. Quota *protection* does both without a person, unless it is on *hold*: it then lets etcd
fill, so that NOSPACE stops the writer.

The *action* is that rescue or early compaction. The log lies on the disk in *segments*. etcd allocates
`OPEN_SEGMENTS` in advance, and never trims the log below `STEADY_LOG` bytes. Of a `RaftLog`:
- `counted` follows the last snapshot for certain, and `at_most` perhaps. `released` came before it, and may
  still be on the disk. `piled_up` is what is known to exceed `STEADY_LOG`.
- `let_in` was logged since protection first let a writer go on.
- `forecast` is how long the log gets: `seen` by the member's own snapshots, `assumed` perhaps by a default.
  Both include `until_purged`, what is logged between a snapshot and the removal of the old segments.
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

# A host's memory is not known. One that has enough for a full etcd is assumed to have enough for
# this much more of its log: two quotas, and at least 4 GiB.
_QUOTAS_IN_MEMORY = 2
_LEAST_IN_MEMORY = 4 << 30


@dataclass(frozen=True, slots=True)
class Overload:
    """A member whose raft log could exhaust its disk, or its memory if `of_memory`.

    `why` begins with a verb, and has the member for its subject.
    """

    why: str
    of_memory: bool = False
    member: str = "a member"


ANY_OVERLOAD = Overload("could fill its disk or memory with its raft log")
"""Represents an overload that another process has found."""
ANY_WRITER = "the client that fills etcd"


@dataclass(frozen=True, slots=True)
class NextFill:
    """The bytes of `writes` that an action admits until NOSPACE, of which `anyway` would come without it.

    `copy` is the second file that a rescue then writes. `goes_on`: the writer is known to be still writing.
    `writes` counts only what is stored, although etcd logs failed transactions too.
    """

    writes: int
    anyway: int = 0
    copy: int = 0
    goes_on: bool = False
    is_early: bool = False
    """Whether the action is an early compaction, and does not end an outage."""

    @classmethod
    def after_rescue(cls, quota: int, live: int = 0, *, goes_on: bool = False) -> NextFill:
        """Return the fill that follows a rescue.

        Without a size of the `live` data, writes and copy are together as large as they can be.
        """
        # A copy is 1.1 times the live data, so with the writes it is at most 1.1 quotas. Without `live`, the
        # writes count as one quota, and the copy as the remaining 0.1.
        copy = copy_of(live) if live else copy_of(quota) - quota
        return cls(max(0, quota - live), copy=copy, goes_on=goes_on)


def copy_of(live: int) -> int:
    """Return the size of the copy that a rescue's defragmentation writes for so much live data."""
    return disk_need(0, live, 0).copy


def describe_overload(overload: Overload, writer: str = ANY_WRITER, *, is_full: bool = True) -> str:
    """Say why the writer may not go on, and what a person does. It continues a sentence."""
    next_step = (
        ". Then run `etcdmaint compact --interval=5s`, or `etcdmaint rescue` if etcd is full"
    )
    if is_full:
        next_step = ", and run `etcdmaint rescue`"
    return f"with further writes, {overload.member} {overload.why}. Stop {writer}{next_step}"


def keeps_log_in_memory(version: str) -> bool:
    """Return whether this release keeps all entries since the last raft snapshot in memory.

    From 3.6 on, it keeps only 5,000. An unknown release counts as a new one.
    """
    return (parse_version(version) or (3, 6)) < (3, 6)


def smallest_quota(quotas: Iterable[int | None]) -> int:
    """Return the quota that ends a fill for all members; 0 if none is known to have one."""
    return min((each for each in quotas if each and each > 0), default=0)


def disks_of(volumes: Volumes, observation: Observation) -> dict[int, Disk]:
    """Return the members' disks that are known."""
    ids = (each.id for each in observation.members)
    return {
        i: disk
        for i in ids
        if (disk := disk_of(volumes, observation.status(i), observation.metrics.get(i)))
    }


def first_overload(
    volumes: Volumes, observation: Observation, quota: int, fill: NextFill
) -> Overload | None:
    """Return the overload of the first member, by name, that lacks disk or memory for the fill; or None.

    `quota` is the `smallest_quota`.
    """
    return _first_overload(observation, disks_of(volumes, observation), quota, fill)


def overload_by_one_reading(
    observation: Observation, disks: Mapping[int, Disk], quota: int, *, whole_log: bool = False
) -> Overload | None:
    """Return the first overload by a whole quota of writes, for a command that has not watched the members.

    NOSPACE alone admits one quota, so what is logged beyond that counts as admitted by protection. `whole_log`
    assumes that each member still has all that it has logged.
    """

    def assume(log: RaftLog) -> RaftLog:
        log = RaftLog(log.logged, counted=log.logged) if whole_log else log
        return replace(log, let_in=max(0, log.counted - quota))

    return _first_overload(observation, disks, quota, NextFill(quota), assume)


def _first_overload(
    observation: Observation,
    disks: Mapping[int, Disk],
    quota: int,
    fill: NextFill,
    assume: Callable[[RaftLog], RaftLog] = lambda log: log,
) -> Overload | None:
    """Return the first member's overload, with each log adjusted by `assume`. Without a quota, return None."""
    for member in sorted(observation.members, key=str) if quota else ():
        if status := observation.status(member.id):
            metrics = observation.metrics.get(member.id)
            log = assume((metrics.log if metrics else None) or RaftLog())
            if overload := _overload(status, disks.get(member.id), log, quota, fill):
                return replace(overload, member=f"member {observation.name(member.id)}")
    return None


def overload_of(
    status: MemberStatus, disk: Disk, quota: int, writes: int, *, goes_on: bool = False
) -> Overload | None:
    """Return the overload that one member gets from the `writes` that fill its quota once more, or None."""
    log = (disk.metrics.log if disk.metrics else None) or RaftLog()
    return _overload(
        status, disk, log, quota, NextFill(writes, goes_on=goes_on, is_early=not status.errors)
    )


def _overload(
    status: MemberStatus, disk: Disk | None, log: RaftLog, quota: int, fill: NextFill
) -> Overload | None:
    """Check one member's disk, if it is known, and then its memory."""
    if disk and _fills_volume(disk, _as_measured(disk, log), quota, fill):
        return Overload(
            f"could fill its volume of {format_size(disk.size)} with its write-ahead log"
        )
    limit = max(_QUOTAS_IN_MEMORY * quota, _LEAST_IN_MEMORY)
    # A snapshot frees the memory at once.
    in_memory = min((log.let_in or 0) + fill.writes, _until_snapshot(log, fill))
    if keeps_log_in_memory(status.version) and in_memory > limit:
        why = (
            f"could keep over {format_size(limit)} more of its log in memory. "
            "Before 3.6, etcd frees that only after --snapshot-count requests"
        )
        return Overload(why, of_memory=True)
    return None


def _longest_log(log: RaftLog, fill: NextFill) -> float:
    """Return how long the log is predicted to get; infinity if that is unknown.

    An early compaction admits little, and the next one asks again, so it may assume a default --snapshot-count.
    A rescue relies only on the snapshots that were seen.
    """
    return log.forecast.assumed if fill.is_early else log.forecast.seen


def _until_snapshot(log: RaftLog, fill: NextFill) -> float:
    """Return the predicted size of the log at the next raft snapshot; infinity if that is unknown."""
    longest = _longest_log(log, fill)
    return longest - log.forecast.until_purged if longest < math.inf else longest


def _as_measured(disk: Disk, log: RaftLog) -> RaftLog:
    """Return the log's count, corrected by the segments that were measured on the disk."""
    if not disk.measured:
        return log
    if not disk.wal:
        return RaftLog()  # It is on another volume.
    on_disk = disk.wal - OPEN_SEGMENTS * SEGMENT
    if disk.piles_up and on_disk > log.at_most + log.released + SEGMENT:
        # The disk has more than was counted. Keep the forecast only if it covers that much.
        is_predicted = on_disk <= log.forecast.assumed + SEGMENT
        return RaftLog(counted=on_disk, forecast=log.forecast if is_predicted else LogForecast())
    counted = min(log.at_most, on_disk + SEGMENT)
    return replace(log, counted=counted, unplaced=0, released=min(log.released, on_disk))


def _fills_volume(disk: Disk, log: RaftLog, quota: int, fill: NextFill) -> bool:
    """Return whether the file and the log could fill the volume during this fill.

    The cases, in order: a log that stays within `STEADY_LOG`; a volume with room for the longest predicted log;
    an early compaction whose refusal would not help; and else the need after `fill.writes`.
    """
    assumed = log.forecast.assumed
    longest = _longest_log(log, fill)
    expected = log.at_most if assumed == math.inf else min(assumed, log.at_most + fill.writes)
    if not (log.piled_up or expected > STEADY_LOG):
        # The log stays within the segments that etcd keeps anyway. Most bursts end, so only a writer that
        # goes on counts. If the member seems not to fit as it is, the size is wrong or the log is elsewhere.
        now, then = (disk.taken_when_full(quota, writes) for writes in (0, fill.writes))
        return fill.goes_on and now <= disk.size < then

    def disk_needed(writes: float) -> float:
        """Return the bytes of a full file and the log, after so many bytes of further writes."""
        now = log.counted + log.released
        grown = max(log.at_most + writes, now + min(writes, log.forecast.until_purged))
        log_size = max(now, min(grown, longest))
        return max(quota, disk.status.db_size) + OPEN_SEGMENTS * SEGMENT + log_size

    # A file system keeps some of a volume.
    room = disk.size - disk_need(0, 0, disk.size).reserve
    if disk_needed(math.inf) <= room:
        return False
    if fill.is_early:
        # An overload puts protection on hold. If the volume fills before NOSPACE comes, that stops no
        # writer, and only lets the file grow too.
        log_anyway = min(log.counted + fill.anyway, _until_snapshot(log, fill)) - SEGMENT
        wal = max(OPEN_SEGMENTS * SEGMENT + log_anyway, min(disk.wal, STEADY_SEGMENTS * SEGMENT))
        ends_before_quota = quota + wal > disk.size
        # Early compaction keeps the file nearly full. Half of the reserve has to do then.
        file = max(disk.status.db_size, int(NEARLY_FULL * quota))
        fits_as_it_is = file + OPEN_SEGMENTS * SEGMENT + longest <= (room + disk.size) / 2
        # Nor does a hold help a member that fits while it is compacted early, but not once its file is full.
        if ends_before_quota or (fits_as_it_is and disk_needed(fill.anyway) > room):
            return False
    # Room for the rescue's copy is required only if there would be such room without the action.
    can_be_rescued = disk_needed(fill.anyway) + fill.copy <= disk.size
    return disk_needed(fill.writes) + fill.copy * can_be_rescued > room
