"""The one rule for whether a member can bear one more fill of its quota. Pure.

NOSPACE stops a writer before the raft log fills the disk or the memory, and no compaction shortens that log.
So whatever lets the writer go on asks here first. All sizes are in bytes.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from etcdmaint.etcd._raft_log import RaftLog
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health._disk import Disk
from etcdmaint.health.versions import parse_version
from etcdmaint.quantities import format_size

# A host's memory is not known. One that bears a full etcd is taken to bear so much more of its log.
_QUOTAS_IN_MEMORY, _LEAST_IN_MEMORY = 2, 4 << 30


@dataclass(frozen=True, slots=True)
class Overload:
    """What a member cannot bear. `why` begins with a verb, and has the member for its subject."""

    why: str
    of_memory: bool = False
    piles_up: bool = False


def keeps_log_in_memory(version: str) -> bool:
    """Whether all entries since the last raft snapshot are in memory. From 3.6 on, only 5,000 are."""
    return (parse_version(version) or (3, 6)) < (3, 6)


def with_whole_log(metrics: MemberMetrics | None) -> MemberMetrics | None:
    """Return the reading as if the member still held all that it has logged."""
    if metrics is None or metrics.log is None:
        return metrics
    return replace(metrics, log=RaftLog(metrics.log.logged, counted=metrics.log.logged))


def overload_of(
    status: MemberStatus,
    disk: Disk | None,
    quota: int,
    writes: int,
    *,
    let_in: int = 0,
    goes_on: bool = False,
    has_piled_up: bool = False,
) -> Overload | None:
    """Return why a member cannot bear the `writes` that fill its quota once more, or None.

    `let_in` is the part of its held log that NOSPACE would have kept out. A log that does not pile up is
    an obstacle only if the writer is known to go on, since most bursts end. If that writer `has_piled_up`
    the log, it will do so again after a snapshot.
    """
    piles_up = bool(disk and (disk.piles_up or has_piled_up))
    if disk and disk.taken_when_full(quota, writes, piles_up=piles_up) > disk.size:
        # If the member seems not to fit as it is, the size is wrong or the log is elsewhere.
        is_plausible = disk.taken_when_full(quota, 0) <= disk.size
        if piles_up or (goes_on and is_plausible):
            why = f"could fill its volume of {format_size(disk.size)} with its write-ahead log"
            return Overload(why, piles_up=piles_up)
    limit = max(_QUOTAS_IN_MEMORY * quota, _LEAST_IN_MEMORY)
    if keeps_log_in_memory(status.version) and let_in + writes > limit:
        why = (
            f"could keep over {format_size(limit)} more of its log in memory. "
            "Before 3.6, etcd frees that only after --snapshot-count requests"
        )
        return Overload(why, of_memory=True)
    return None


def overload_at_first_sight(
    status: MemberStatus, disk: Disk | None, metrics: MemberMetrics | None, quota: int
) -> Overload | None:
    """As `overload_of`, for a command that has not watched the member. NOSPACE alone lets in one quota."""
    held = metrics.log.counted if metrics and metrics.log else 0
    return overload_of(status, disk, quota, quota, let_in=max(0, held - quota))
