"""Compacts and measures the etcd of another operator's EtcdCluster, if an annotation or a policy asks for it.

Nothing is ever written to the object, neither a status nor a finalizer. Events and metrics report problems.
"""

from __future__ import annotations

from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.errors import InvalidInput
from etcdmaint.handlers.clusters.cluster_object import ClusterObject, ClusterObjectController
from etcdmaint.handlers.compaction.interval import interval_of
from etcdmaint.kube.resources import ETCD_CLUSTERS


class ClusterController(ClusterObjectController):
    """Reconciles all EtcdClusters. It does not connect to one that asks for nothing."""

    resource = ETCD_CLUSTERS

    async def reconcile(self, it: ClusterObject) -> float:
        """Compact the cluster if its annotation asks for it, and measure it if a policy acts on it."""
        interval = self._interval(it)
        measurement = None
        if self._policies.watches(it.ref):
            measurement = await self.measure(it)
        elif interval:
            await it.etcd.open(it.generation)
        it.measurement = measurement
        compacting = await it.compaction.reconcile(it.obj, interval)
        if measurement is not None:
            measurement.compacting = compacting
            self._share_compaction_state(it, measurement, api_server=False)
        elif not interval:
            await it.etcd.close()
            return self._intervals.interval  # a policy may name it later
        compactor = it.compaction.compactor
        if compactor is not None and compactor.progress.error is not None:
            it.etcd.distrust()
        return self._intervals.interval if it.etcd.client else self._intervals.retry

    def _interval(self, tracked: ClusterObject) -> float:
        """Return the seconds between two compactions, or 0 for none. An invalid annotation gets one Event."""
        try:
            interval = interval_of(self.resource, tracked.obj)
        except InvalidInput as error:
            if tracked.fault != str(error):
                tracked.fault = str(error)
                self._deps.events.post(
                    tracked.ref,
                    EventSeverity.WARNING,
                    "InvalidCompactionInterval",
                    f"Not compacted: {error}",
                )
            return 0.0
        tracked.fault = ""
        return interval
