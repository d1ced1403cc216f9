"""Measures the volume of a data directory on which no etcd runs. It only reads."""

from __future__ import annotations

import os
from pathlib import Path

from etcdmaint.etcd._local_disk import MeasuredDisk


def measure_directory(snap: Path) -> MeasuredDisk | None:
    """Return the disk that holds this `member/snap`; None if it cannot be measured."""
    if not hasattr(os, "statvfs"):
        return None
    try:
        volume, folder = os.statvfs(snap), snap.stat()
        segments = (each.stat() for each in snap.parent.glob("wal/*.wal"))
        wal = sum(each.st_size for each in segments if each.st_dev == folder.st_dev)
        # bbolt's files end in a hole.
        copies = [(str(each), 512 * each.stat().st_blocks) for each in snap.glob("db.tmp.*")]
    except OSError:
        return None
    # etcd runs as the directory's owner, and root may also write the blocks that are reserved.
    free = volume.f_frsize * (volume.f_bavail if folder.st_uid else volume.f_bfree)
    return MeasuredDisk(free, wal, tuple(sorted(copies))) if volume.f_blocks else None
