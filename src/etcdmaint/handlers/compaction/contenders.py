"""Takes part in the compaction election from every replica, with or without the leader Lease.

Compactors elect one of them through a key in etcd, once in each interval. That election and its compaction are
a *round*. These controllers write neither a status nor an Event.

For each EtcdConnection or EtcdCluster:

1. A controller keeps a `Contender`: the object, a connection to its etcd, and a `CompactionRequest`.
2. While the object asks for compaction, that request hands a `Participant` to the process's `Compactors`. The
   participant has the connection and the interval.
3. All participants of one object share a `Compactor`, which runs the rounds.

In the leading replica, the controllers of `cluster_object.py` add a second participant, and report from the
shared compactor. They have their own connection, which the compactor can use if the other one fails or is
denied. This module's participant outlasts a change of the Lease, so that such a change does not move a round.
Two participants still give one round in an interval. But each of them reads the object before that round.
"""

from __future__ import annotations

from functools import partial

from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.objects import ClusterKey
from etcdmaint.compaction.compactor import Compactors
from etcdmaint.errors import EtcdError
from etcdmaint.handlers.compaction.compactors import CompactionRequest
from etcdmaint.handlers.compaction.controller import CompactingController, Contender
from etcdmaint.handlers.compaction.interval import active_interval_seconds
from etcdmaint.handlers.monitor.etcd_monitor import ConnectionIntervals, EtcdMonitor
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef


class ContenderController(CompactingController[Contender]):
    """Has the clusters of all objects of one kind compacted.

    The base class calls `track` for a new object, and then `reconcile`, again after the seconds that it
    returns. Its `may_compact` is asked before each round. While the process lacks CPU time, it delays a
    reconcile for which `cluster_if_delayable` returns a cluster, in favour of a *rescue*: the work to
    free a full etcd.
    """

    def __init__(
        self, deps: ControllerDependencies, compactors: Compactors, intervals: ConnectionIntervals
    ) -> None:
        super().__init__(deps)
        self._compactors = compactors
        self._intervals = intervals
        # The base class logs a missing kind only if this was True. The leader's controller logs that already.
        self._installed = False

    def track(self, ref: ObjectRef, obj: Json) -> Contender:
        """Return the state for a new object, without connecting yet."""
        etcd = EtcdMonitor(self._deps, ref, self._intervals)
        is_wanted = partial(self.may_compact, ref.uid)
        # "" means that no reason of the condition Compacting is taken over from an earlier process.
        request = CompactionRequest(
            self._deps, self._compactors, ref, etcd, "", is_wanted, posts_events=False
        )
        return Contender(ref, obj, etcd=etcd, compaction=request)

    def cluster_if_delayable(self, tracked: Contender) -> ClusterKey | None:
        """Return the cluster while it is not connected. Only the attempt to connect may wait for a rescue."""
        return tracked.ref.key if tracked.etcd.client is None else None

    async def reconcile(self, tracked: Contender) -> float | None:
        """Stay connected and in the election, for as long as the object asks for compaction."""
        if not (interval := active_interval_seconds(self.resource, tracked.obj)):
            tracked.compaction.stop()
            await tracked.etcd.close()
            return None
        compactor = tracked.compaction.compactor
        # The last round has failed. `reread_everything` has the object, its Secrets and the member
        # list read again.
        if compactor is not None and compactor.progress.error is not None:
            tracked.etcd.reread_everything()
        await tracked.etcd.open(tracked.generation)
        try:
            await tracked.compaction.reconcile(tracked.obj, interval)
        except EtcdError:  # the leader reports it
            tracked.etcd.reread_everything()
        return self._intervals.interval if tracked.etcd.client else self._intervals.retry


class ConnectionContenders(ContenderController):
    """Has the etcds of EtcdConnections compacted."""

    resource = ETCD_CONNECTIONS


class ClusterContenders(ContenderController):
    """Has the etcds of EtcdClusters compacted."""

    resource = ETCD_CLUSTERS
