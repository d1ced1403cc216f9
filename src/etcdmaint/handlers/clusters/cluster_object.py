"""What EtcdConnections and EtcdClusters have in common: each leads to an etcd cluster."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.connection import ConnectionCondition, EtcdConnectionStatus, ForecastStatus
from etcdmaint.api.metadata import is_paused
from etcdmaint.api.objects import ClusterKey, part_of
from etcdmaint.compaction.compactor import Compactors
from etcdmaint.compaction.election import wait_for_compaction
from etcdmaint.compaction.progress import longest_gap
from etcdmaint.errors import EtcdError, NamespaceNotAllowed, SpaceExceeded
from etcdmaint.etcd.cluster import voters_of
from etcdmaint.etcd.types import AlarmKind, format_id
from etcdmaint.handlers.clusters._compacting_controller import CompactingController, Contender
from etcdmaint.handlers.clusters._compaction_interval import wanted_interval
from etcdmaint.handlers.clusters.compaction import CompactionRequest
from etcdmaint.handlers.clusters.etcd_monitor import PROBE_TIMEOUT, ConnectionIntervals, EtcdMonitor
from etcdmaint.handlers.policy import PolicyController
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.handlers.runtime.limiter import ConcurrencyLimiter
from etcdmaint.health._compacted import needs_compactor, with_stall
from etcdmaint.health.measurement import Measurement
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability import metrics
from etcdmaint.observability._reclaimed import show_reclaimed

_AT_ONCE = 32


@dataclass(slots=True, eq=False, kw_only=True)
class ClusterObject(Contender):
    """An object that leads to an etcd cluster, and what is kept of it between two measurements."""

    measurement: Measurement | None = None
    fault: str = ""
    """What is wrong with the annotation that asks for compaction; of an EtcdConnection the CRD judges that."""
    was_full: bool = False
    """Whether NOSPACE was armed when etcd last answered."""


class ClusterObjectController(CompactingController[ClusterObject]):
    """Measures the clusters of all objects of one kind, and has them compacted."""

    def __init__(
        self,
        deps: Dependencies,
        compactors: Compactors,
        policies: PolicyController,
        intervals: ConnectionIntervals,
    ) -> None:
        super().__init__(deps)
        self._compactors = compactors
        self._policies = policies
        self._intervals = intervals
        self._limit = ConcurrencyLimiter(_AT_ONCE, spare=_AT_ONCE // 4)

    def track(self, ref: ObjectRef, obj: Json) -> ClusterObject:
        """No connection is made yet; what was told of compaction is in the status of an EtcdConnection."""
        told = find_condition(
            EtcdConnectionStatus.of(obj).conditions, ConnectionCondition.COMPACTING
        )
        etcd = EtcdMonitor(self._deps, ref, self._intervals)
        reason = str((told or {}).get("reason"))
        is_wanted = partial(self.may_compact, ref.uid)
        compaction = CompactionRequest(self._deps, self._compactors, ref, etcd, reason, is_wanted)
        return ClusterObject(ref, obj, etcd=etcd, compaction=compaction)

    def routine_for(self, it: ClusterObject) -> ClusterKey | None:
        """Measuring is routine. The rounds of a compactor have a task of their own."""
        return it.ref.key

    async def measure(self, it: ClusterObject) -> Measurement:
        """Measure the cluster of one object; at most 32 of a namespace are measured at the same time."""
        async with self._limit.place(it.ref.namespace):
            await self._refresh_sizes(it)
            if compactor := it.compaction.compactor:
                it.etcd.note_compaction(compactor.progress.outcome.revision)
            found = await it.etcd.measure(it.generation, compaction_gap=self._compaction_gap(it))
        if found.answered:
            it.was_full = AlarmKind.NOSPACE in found.alarms
        return found

    def note_run(self, cluster: ClusterKey) -> None:
        """A run has ended, and may have seen another quota: the next measurement reads /metrics too."""
        if it := self.find(cluster):
            it.etcd.reread_metrics()

    def _compaction_gap(self, it: ClusterObject) -> float:
        """An API server compacts at its own interval, however long the object's is."""
        if part_of(it.obj, "spec").get("kubernetesStorage"):
            return 0.0
        interval = wanted_interval(self.resource, it.obj)
        return longest_gap(interval) if interval else 0.0

    def _share_compaction_state(
        self, it: ClusterObject, found: Measurement, *, api_server: bool
    ) -> None:
        """Give the check Compaction and the policies the same answer as the condition Compacting."""
        if it.compaction.stalled:
            found.checks = with_stall(found.checks)
        if it.compaction.stalled is not None:
            compacted = not it.compaction.stalled
        else:
            compacted = not needs_compactor(
                it.etcd.witness.seen, found.checks, api_server=api_server
            )
        self._policies.on_measured(it.ref, found, compacted=compacted)

    async def _refresh_sizes(self, it: ClusterObject) -> None:
        """Have a full etcd count the pages that a compaction has freed. It does so only at a later commit."""
        full = it.measurement is not None and it.measurement.healthy.reason == SpaceExceeded.reason
        paused = is_paused(it.obj["metadata"].get("annotations"))
        if full and not paused and it.etcd.client and self._policies.awaits_free_space(it.ref):
            with suppress(EtcdError):
                await wait_for_compaction(voters_of(it.etcd.client).values(), PROBE_TIMEOUT)

    def show_metrics(self) -> None:
        """What was measured of each cluster and its members, and whether its compaction has stalled."""
        for it in self:
            labels = it.ref.key
            metrics.COMPACTION_STALLED.show(it.compaction.stalled, *labels)
            metrics.COMPACTION_WITHHELD.show(1 if it.compaction.is_withheld else None, *labels)
            metrics.COMPACTION_INVALID_INTERVAL.show(1 if it.fault else None, *labels)
            if it.etcd.client is None and isinstance(it.etcd.error, NamespaceNotAllowed):
                metrics.CLUSTER_REFUSED.show(1, *labels)
            if (found := it.measurement) is None:
                continue
            metrics.CLUSTER_REACHABLE.show(found.reachable.status, *labels)
            metrics.CLUSTER_HEALTHY.show(found.healthy.status, *labels)
            metrics.CLIENT_CERTIFICATE_EXPIRATION.show(found.certificate_expires, *labels)
            # Not the whole status: to read its samples of two days takes a millisecond for each object.
            forecast = ForecastStatus.model_validate(dict(part_of(it.obj, "status", "forecast")))
            metrics.CLUSTER_FULL.show(forecast.in_use_full_at, *labels, "in_use")
            metrics.CLUSTER_FULL.show(forecast.file_full_at, *labels, "file")
            if found.cluster_id is not None:
                metrics.CLUSTER_INFO.show(1, *labels, format_id(found.cluster_id))
                metrics.CLUSTER_REVISION.show(found.revision or None, *labels)
            if found.answered:
                for alarm in AlarmKind:
                    metrics.CLUSTER_ALARM.show(alarm in found.alarms, *labels, alarm)
            for check in found.checks:
                urgent = str(check.urgent).lower()
                metrics.CLUSTER_CHECK.show(1, *labels, check.name, check.result, urgent)
            for member in found.members:
                of_member = (*labels, format_id(member.member_id))
                metrics.MEMBER_REACHABLE.show(member.role is not None, *of_member)
                metrics.MEMBER_DB_SIZE.show(member.db_size, *of_member)
                metrics.MEMBER_DB_SIZE_IN_USE.show(member.db_size_in_use, *of_member)
                show_reclaimed(labels, member.member_id)
                usage = found.volume_usage.get(member.member_id)
                metrics.MEMBER_VOLUME_USAGE.show(usage, *of_member)
                metrics.MEMBER_QUOTA.show(member.quota, *of_member)
