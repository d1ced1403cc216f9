"""What every controller and every run needs from this process, and how a status is written."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field

from etcdmaint.clock import Clock
from etcdmaint.defrag.admission import RunQueue
from etcdmaint.defrag.run import Instrumentation, LeadershipCheck, Timing
from etcdmaint.etcd.client import RpcObserver
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.runtime._precedence import Precedence
from etcdmaint.handlers.runtime.authority import Authority
from etcdmaint.handlers.runtime.connection_pool import ConnectionPool
from etcdmaint.kube.client import Conflict, Json, KubeApi, merge_patch, read_exactly
from etcdmaint.kube.events import EventSink
from etcdmaint.kube.leases import LeaseTiming
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.kube.targets._resolver import ClusterResolver
from etcdmaint.kube.targets.clusters import Clusters
from etcdmaint.target import Target


@dataclass(frozen=True, slots=True, kw_only=True)
class Dependencies:
    """The Kubernetes API, etcd clusters, events, time, and whether this process may act."""

    api: KubeApi
    clusters: Clusters
    events: EventSink
    leadership: LeadershipCheck
    authority: Authority
    clock: Clock
    observer: RpcObserver | None = None
    instrumentation: Instrumentation = field(default_factory=Instrumentation)
    queue: RunQueue = field(default_factory=RunQueue)
    """Of the runs that this process carries out."""
    timing: Timing = field(default_factory=Timing)
    """Of those runs."""
    namespaces: Sequence[str] = ()
    """Those that are watched; empty for all."""
    list_interval: float = 600.0
    """Seconds between two lists of a kind, which correct what watching missed."""
    connections: ConnectionPool = field(default_factory=ConnectionPool)
    lease_timing: LeaseTiming = field(default_factory=LeaseTiming)
    resolver: ClusterResolver = field(default_factory=ClusterResolver)
    precedence: Precedence = field(default_factory=Precedence)

    async def dial(
        self, target: Target, *, timeout: float, keepalive: float = 10.0
    ) -> ClusterClient:
        """Connect to what a clusterRef has led to; seconds. Raises EtcdError and ClusterNotHealthy."""
        return await ClusterClient.connect(
            target.seeds,
            target.access,
            timeout=timeout,
            observer=self.observer,
            metrics_port=target.metrics_port,
            keepalive=keepalive,
        )

    async def update_status(
        self, ref: ObjectRef, obj: Json, wanted: Callable[[Json], Json | None]
    ) -> Json:
        """Make the status what `wanted` makes of the object, None to leave it; the object as it is then.

        Writes only what differs, by compare-and-swap. Raises NotFound when the object is gone or another one
        has its name, and what `wanted`, KubeApi and the leadership check raise.
        """
        while True:
            status = wanted(obj)
            patch = {} if status is None else merge_patch(obj.get("status"), status)
            if not patch:
                return obj
            self.leadership.assert_held()
            try:
                return await self.api.patch_status(ref, patch, obj["metadata"]["resourceVersion"])
            except Conflict:  # another client has written meanwhile
                obj = await read_exactly(self.api, ref)
