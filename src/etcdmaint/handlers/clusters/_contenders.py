"""Takes part in the compaction election in every replica, with or without the Lease.

It writes neither a status nor an Event. The leader's controllers join the same compactors, and report.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.compaction.compactor import Compactors
from etcdmaint.errors import EtcdError
from etcdmaint.handlers.clusters._compaction_interval import wanted_interval
from etcdmaint.handlers.clusters.compaction import CompactionRequest
from etcdmaint.handlers.clusters.etcd_monitor import ConnectionIntervals, EtcdMonitor
from etcdmaint.handlers.runtime.controller import Controller, Tracked
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef
from etcdmaint.observability import metrics


@dataclass(slots=True, eq=False, kw_only=True)
class Contender(Tracked):
    """An object that may ask for compaction."""

    etcd: EtcdMonitor
    compaction: CompactionRequest


class ContenderController(Controller[Contender]):
    """Has the clusters of all objects of one kind compacted."""

    polls = True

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
        is_wanted = partial(self._may_compact, ref.uid)
        request = CompactionRequest(
            self._deps, self._compactors, ref, etcd, "", is_wanted, posts_events=False
        )
        return Contender(ref, obj, etcd=etcd, compaction=request)

    async def _may_compact(self, uid: str) -> bool:
        if not await self._is_wanted(uid):
            return False
        it = self._tracked[uid]
        return it.compaction.is_current(it.obj)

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

    async def release(self, it: Contender) -> None:
        """Leave the election, and close the connection."""
        it.compaction.release()
        await it.etcd.close()

    def show_metrics(self) -> None:
        """On a standby, show the one stall that the leader cannot see, because it trusts the key."""
        for it in self:
            if it.compaction.compactor and it.compaction.compactor.progress.wins_in_vain:
                metrics.COMPACTION_STALLED.show(True, *it.ref.key)


class ConnectionContenders(ContenderController):
    """For EtcdConnections."""

    resource = ETCD_CONNECTIONS


class ClusterContenders(ContenderController):
    """For EtcdClusters."""

    resource = ETCD_CLUSTERS
