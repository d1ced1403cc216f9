"""Has another operator's EtcdCluster compacted and measured, where an annotation or a policy asks for it.

Nothing is ever written to the object: neither a status nor a finalizer. Events and a metric tell what is wrong.
"""

from __future__ import annotations

from etcdmaint.api.vocabulary import Severity
from etcdmaint.errors import InvalidInput
from etcdmaint.handlers.clusters._compaction_interval import interval_of
from etcdmaint.handlers.clusters.cluster_object import ClusterObject, ClusterObjectController
from etcdmaint.kube.resources import ETCD_CLUSTERS


class ClusterController(ClusterObjectController):
    """Knows all EtcdClusters; one that asks for nothing costs nothing."""

    resource = ETCD_CLUSTERS

    async def reconcile(self, it: ClusterObject) -> float:
        """Compact the cluster if its annotation asks for it, and measure it if a policy acts on it."""
        interval = self._interval(it)
        found = None
        if self._policies.watches(it.ref):
            found = await self.measure(it)
        elif interval:
            await it.etcd.open(it.generation)
        it.measurement = found
        compacting = await it.compaction.reconcile(it.obj, interval)
        if found is not None:
            found.compacting = compacting
            self._share_compaction_state(it, found, api_server=False)
        elif not interval:
            await it.etcd.close()
            return self._intervals.interval  # a policy may name it later
        compactor = it.compaction.compactor
        if compactor is not None and compactor.progress.error is not None:
            it.etcd.distrust()
        return self._intervals.interval if it.etcd.client else self._intervals.retry

    def _interval(self, it: ClusterObject) -> float:
        """Seconds between two compactions, 0 for none; what cannot be read is told once."""
        try:
            interval = interval_of(self.resource, it.obj)
        except InvalidInput as error:
            if it.fault != str(error):
                it.fault = str(error)
                self._deps.events.post(
                    it.ref, Severity.WARNING, "InvalidCompactionInterval", f"Not compacted: {error}"
                )
            return 0.0
        it.fault = ""
        return interval
