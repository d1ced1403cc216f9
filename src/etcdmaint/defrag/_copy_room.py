"""Whether a member's disk has room for the copy that a defragmentation writes (D24)."""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.defrag.rule import MemberSizes, lacking_room
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health._disk import disk_of
from etcdmaint.health.observation import Observation
from etcdmaint.health.room import wal_size
from etcdmaint.quantities import format_size
from etcdmaint.target import Target


def why_copy_does_not_fit(
    target: Target,
    status: MemberStatus | None,
    metrics: MemberMetrics | None,
    sizes: MemberSizes,
    *,
    urgent: bool,
) -> str | None:
    """Say what is lacking once the member has these `sizes`; None also if its disk is not known.

    A stated size needs a reserve, because the log is estimated. A measurement does not.
    """
    if status is None:
        return None
    growth = sizes.db_size - status.db_size
    if target.volume_size:
        wal = wal_size(status, metrics, growth)
        if not urgent and metrics and (log := metrics.log):
            # What can wait also leaves room for a log that was not counted, if it is as long as usual.
            usual = replace(metrics, log=replace(log, counted=log.mean))
            wal = max(wal, wal_size(status, usual))
        return lacking_room(sizes, target.volume_size, urgent=urgent, wal=wal)
    if (disk := disk_of(target, status, metrics)) is None:
        return None
    copy, free = disk.copy_of(sizes.db_size_in_use), disk.free_after(growth, growth)
    if copy <= free:
        return None
    why = f"its copy needs {format_size(copy)}, and it has {disk}"
    if growth > 0:
        why += f", or about {format_size(max(free, 0))} at its quota"
    if disk.leftovers:
        why += f". Delete {disk.leftover_names}, which a failed defragmentation has left"
    return why


def unknown_disks(target: Target, seen: Observation) -> list[str]:
    """Name the voters that answer, and whose disk is neither stated nor measured."""
    voices = () if target.volume_size else seen.voices()
    return sorted(name for name, status in voices if disk_of(target, status) is None)
