"""Takes part in the compaction election in every replica, with or without the Lease.

It writes neither a status nor an Event. The leader's controllers join the same compactors, and report.
They must join too: they are released classes that also compact without a contender. The leader still holds one
round an interval, and reads the object twice before it.
"""

from __future__ import annotations

from functools import partial

from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.objects import ClusterKey
from etcdmaint.compaction.compactor import Compactors
from etcdmaint.errors import EtcdError
from etcdmaint.handlers.clusters._compacting_controller import CompactingController, Contender
from etcdmaint.handlers.clusters._compaction_interval import wanted_interval
from etcdmaint.handlers.clusters.compaction import CompactionRequest
from etcdmaint.handlers.clusters.etcd_monitor import ConnectionIntervals, EtcdMonitor
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef
from etcdmaint.observability import metrics


class ContenderController(CompactingController[Contender]):
    """Has the clusters of all objects of one kind compacted."""

    def __init__(
        self, deps: Dependencies, compactors: Compactors, intervals: ConnectionIntervals
    ) -> None:
        super().__init__(deps)
        self._compactors = compactors
        self._intervals = intervals
        self._installed = False  # the leader's controller logs a kind that is missing

    def track(self, ref: ObjectRef, obj: Json) -> Contender:
        """No connection is made yet."""
        etcd = EtcdMonitor(self._deps, ref, self._intervals)
        is_wanted = partial(self.may_compact, ref.uid)
        request = CompactionRequest(
            self._deps, self._compactors, ref, etcd, "", is_wanted, posts_events=False
        )
        return Contender(ref, obj, etcd=etcd, compaction=request)

    def routine_for(self, it: Contender) -> ClusterKey | None:
        """Only dialling an etcd that does not answer is routine."""
        return it.ref.key if it.etcd.client is None else None

    async def reconcile(self, it: Contender) -> float | None:
        """Stay connected, and in the election, for as long as the object asks for it."""
        if not (interval := wanted_interval(self.resource, it.obj)):
            it.compaction.stop()
            await it.etcd.close()
            return None
        compactor = it.compaction.compactor
        if compactor is not None and compactor.progress.error is not None:
            it.etcd.distrust()
        await it.etcd.open(it.generation)
        try:
            await it.compaction.reconcile(it.obj, interval)
        except EtcdError:  # the leader reports it
            it.etcd.distrust()
        return self._intervals.interval if it.etcd.client else self._intervals.retry

    def show_metrics(self) -> None:
        """On a standby, show a stall of its own rounds. A leader of an earlier release trusts the key."""
        for it in self:
            if it.compaction.compactor and it.compaction.compactor.progress.wins_in_vain:
                metrics.COMPACTION_STALLED.show(True, *it.ref.key)


class ConnectionContenders(ContenderController):
    """For EtcdConnections."""

    resource = ETCD_CONNECTIONS


class ClusterContenders(ContenderController):
    """For EtcdClusters."""

    resource = ETCD_CLUSTERS
