"""Carries the wait for a compaction from one leading replica to the next, in the status of an EtcdConnection.

A process holds its first round after a whole interval. If none lives that long, nothing is compacted, and no
process sees a stall by its own clock.
"""

from __future__ import annotations

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.connection import AwaitedCompaction, ConnectionCondition, EtcdConnectionStatus
from etcdmaint.compaction.manual import read_history
from etcdmaint.compaction.progress import Progress, longest_gap
from etcdmaint.etcd.cluster import ClusterClient, ask_any
from etcdmaint.kube.client import Json


class CompactionWait:
    """The wait that begins with a restart, a failover or the end of a pause, and ends with any compaction.

    `awaited` is its record for the status. `is_overdue` says that an earlier leader began it over two
    intervals ago.
    """

    def __init__(self, obj: Json, interval: float) -> None:
        status = EtcdConnectionStatus.of(obj)
        self._inherited = status.compaction.awaited if status.compaction else None
        self.awaited = self._inherited
        self.is_overdue = False
        self._interval = interval
        self._must_begin = bool(find_condition(status.conditions, ConnectionCondition.COMPACTING))

    async def update(self, progress: Progress, cluster: ClusterClient) -> bool:
        """Return whether etcd shows a compaction that ends an overdue wait. Raises EtcdError."""
        now = progress.clock.now()
        compacted = progress.outcome.revision
        revision = max(progress.revision, compacted)
        if progress.outcome.is_current or progress.interval != self._interval:
            self.awaited = None
        elif self._must_begin or self.is_overdue:
            # Without /metrics, the progress has only a lower bound, which differs from process to process.
            _, history = await ask_any(cluster, read_history)
            compacted = history.compacted_revision
            head = history.revision
            revision = max(revision, compacted, history.key_revision or 0)
            # A store that has not reached the awaited revision was restored.
            if self.awaited is None or not revision <= self.awaited.after_revision <= head:
                begun = AwaitedCompaction(since=now, after_revision=revision)
                self.awaited = begun if self._must_begin else None
        elif self.awaited is not None and revision > self.awaited.after_revision:
            self.awaited = None
        self._must_begin = False
        if (inherited := self._inherited) is None:
            return False
        is_late = (now - inherited.since).total_seconds() > longest_gap(self._interval)
        self.is_overdue = is_late and self.awaited is inherited
        if compacted <= inherited.after_revision:
            return False
        self._inherited = None
        return is_late
