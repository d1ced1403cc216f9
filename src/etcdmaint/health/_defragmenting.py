"""Tells a member that is being defragmented from one that is down.

It keeps its connections and may answer no Status, but it serves /metrics.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from etcdmaint.errors import EtcdError, RPCTimeout
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health._backups import BackupState, backup_of

DEFRAGMENTING = "DefragmentationInFlight"
BEHIND_BACKUP = (
    "A backup is reading a snapshot from that member, and a defragmentation cannot end before a backup "
    "that began earlier"
)
MAYBE_BEHIND_BACKUP = (
    "If a backup of that member runs, end it. A defragmentation waits for an earlier backup, and this "
    "release of etcd may not show one"
)
_METRICS_SECONDS = 2.0


def may_be_blocked(answer: MemberStatus | EtcdError | None) -> bool:
    """Whether a call timed out. With a password that is the login, so the member counts as not reached."""
    return isinstance(answer, EtcdError) and any(
        isinstance(each, RPCTimeout) for each in (answer, answer.__cause__)
    )


async def find_defragmenting(
    cluster: ClusterClient,
    statuses: Mapping[int, MemberStatus | EtcdError],
    timeout: float | None = None,
) -> dict[int, MemberMetrics]:
    """Return the metrics of the members that gave no status because they are being defragmented."""
    blocked = [each for each, answer in statuses.items() if may_be_blocked(answer)]
    asked = (cluster.metrics(each, timeout=timeout or _METRICS_SECONDS) for each in blocked)
    pages = zip(blocked, await asyncio.gather(*asked), strict=True)
    return {each: page for each, page in pages if page and page.defrag_inflight}


def with_backup(sentence: str, metrics: MemberMetrics | None) -> str:
    """Add to a sentence on a defragmentation that a backup may hold it up."""
    if metrics and metrics.snapshot_streams:
        return f"{sentence}. {BEHIND_BACKUP}"
    if metrics and backup_of(metrics) is BackupState.UNKNOWN:
        return f"{sentence}. {MAYBE_BEHIND_BACKUP}"
    return sentence
