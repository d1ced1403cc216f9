"""Estimates when etcd reaches its quota, from the bytes that were written in a few seconds. Pure."""

from __future__ import annotations

from datetime import UTC, datetime

from etcdmaint.diagnosis.summary import ClusterSummary
from etcdmaint.storage.activity import Activity
from etcdmaint.storage.usage import file_bytes

BY_OPERATOR = "as the operator has measured for hours"
SOON_SECONDS = 72 * 3600.0
HISTORY_SECONDS = 600.0
"""kube-apiservers keep between five and ten minutes of history."""
# Less may be a coincidence, and tells nothing about the next hours.
_ENOUGH_WRITES, _ENOUGH_BYTES = 50, 256 << 10


def time_left(
    report: ClusterSummary, now: Activity, growth: float = 0.0
) -> tuple[float | None, str]:
    """Return the seconds until etcd is full and what says so; None if that is not known, or not soon.

    `growth` is that of the size in use, in bytes a second. It includes what no watch shows, such as leases.
    """
    seconds, source = _by_writes(report, now, growth)
    if report.forecast is not None and (seconds is None or seconds > HISTORY_SECONDS):
        moments = (report.forecast.in_use_full_at, report.forecast.file_full_at)
        left = [(each - datetime.now(UTC)).total_seconds() for each in moments if each]
        if left and min(left) < SOON_SECONDS:
            return max(min(left), 0.0), BY_OPERATOR
    return seconds, source


def _by_writes(report: ClusterSummary, now: Activity, growth: float) -> tuple[float | None, str]:
    rooms = [
        each.quota - each.db_size_in_use
        for each in report.members
        if each.quota and each.quota > 0 and each.db_size_in_use is not None
    ]
    if (room := min(rooms, default=0)) <= 0:
        return None, ""
    groups = now.groups.values()
    size = sum(each.bytes for each in groups)
    pages = sum(each.writes * file_bytes(round(each.bytes / each.writes)) for each in groups)
    written = max(now.scale * pages, growth)
    condition = f"if as much is written as in these {max(now.seconds, 1):.0f} seconds"
    if written * HISTORY_SECONDS > room:
        return room / written, f"{condition}, before old revisions are compacted"
    if now.counted < _ENOUGH_WRITES and max(size, growth * now.seconds) < _ENOUGH_BYTES:
        return None, ""
    history = report.history
    if (
        history
        and not (history.compacted_revision or history.key_version)
        and written * SOON_SECONDS > room
    ):
        return room / written, f"{condition}, and nothing compacts it"
    # Without writes of keys, no compaction gives the growth back.
    grown = now.scale * now.grown * pages / size if size else growth
    if grown * SOON_SECONDS > room:
        return room / grown, f"{condition}, and nothing is deleted"
    return None, ""
