"""Lets runs, policies and `runtime/precedence.py` ask about an etcd, whichever kind of object leads to it."""

from collections.abc import Sequence
from dataclasses import dataclass

from etcdmaint.api.raw_objects import ClusterKey
from etcdmaint.handlers.clusters.controller import EtcdController
from etcdmaint.handlers.clusters.managed_etcd import ManagedEtcd


@dataclass(frozen=True, slots=True)
class Etcds:
    """All etcds that this process knows. No method sends a request or waits."""

    controllers: Sequence[EtcdController] = ()
    """One for each kind."""

    def _find(self, cluster: ClusterKey) -> ManagedEtcd | None:
        return next(filter(None, (each.find(cluster) for each in self.controllers)), None)

    def is_rescuing(self) -> bool:
        """Return whether this process is running a rescue."""
        return any(
            etcd.protection.protector.is_rescuing
            for controller in self.controllers
            for etcd in controller
        )

    def is_urgent(self, cluster: ClusterKey) -> bool:
        """Return whether the work for this cluster must not wait for the rescue of another."""
        etcd = self._find(cluster)
        return etcd is not None and etcd.is_urgent

    def is_in_write_burst(self, cluster: ClusterKey) -> bool:
        """Return whether early compaction is absorbing a burst of writes to this cluster."""
        etcd = self._find(cluster)
        return etcd is not None and etcd.protection.is_in_write_burst

    def set_probes_unknown(self, cluster: ClusterKey, unknown: bool) -> None:
        """Have the next status say whether a defragmentation could read the members' liveness probes."""
        if (etcd := self._find(cluster)) and etcd.measuring:
            etcd.measuring.probes_unknown = unknown

    def on_run_ended(self, cluster: ClusterKey) -> None:
        """Have the next measurement scrape /metrics, because a defragmentation may have seen another quota."""
        if (etcd := self._find(cluster)) and etcd.measuring:
            etcd.measuring.etcd.reread_metrics()
