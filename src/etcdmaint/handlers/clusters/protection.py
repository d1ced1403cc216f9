"""Runs quota protection for the objects that ask for it, in every replica, with or without the Lease.

While no replica leads, it samples all other EtcdConnections too: a full etcd may be why none can.
"""

from __future__ import annotations

import asyncio
import math
from abc import abstractmethod
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial

from etcdmaint.api.conditions import Condition
from etcdmaint.api.connection import ETCD_CONNECTIONS, EtcdConnection, EtcdConnectionStatus
from etcdmaint.api.fields import MIN_KUBERNETES_COMPACTION_INTERVAL
from etcdmaint.api.metadata import generation_of
from etcdmaint.api.objects import ClusterKey, part_of
from etcdmaint.api.protection import Incident, QuotaProtectionSpec, annotated_protection
from etcdmaint.api.vocabulary import Severity
from etcdmaint.diagnosis.latest_writer import latest_writer
from etcdmaint.errors import AuthenticationFailed, InvalidInput, TLSFailed
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.handlers.clusters._compaction_interval import interval_of
from etcdmaint.handlers.clusters.etcd_monitor import ConnectionIntervals, EtcdMonitor
from etcdmaint.handlers.clusters.incidents import IncidentWriter
from etcdmaint.handlers.clusters.late_braking import LateBraking
from etcdmaint.handlers.clusters.rescue_environment import RescueEnvironment
from etcdmaint.handlers.runtime.controller import Controller, Tracked
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef
from etcdmaint.kube.targets.cozystack import paused_by
from etcdmaint.observability import metrics
from etcdmaint.observability._reclaimed import count_reclaimed
from etcdmaint.observability._rescues import RescueCounter
from etcdmaint.observability.protection import show_last_rescue, show_protection, show_sizes
from etcdmaint.protection._early_compaction.growth import Retention
from etcdmaint.protection._reasons import NotProtected
from etcdmaint.protection._rescue.progress import LoggedProgress
from etcdmaint.protection.protector import Protection, Protector, rescue_dependencies

_PAUSE_OF_BURST = 60.0  # seconds
_OF_SECRETS = (TLSFailed.reason, AuthenticationFailed.reason)
_UNPROVEN = Condition(None, "Starting", "Quota protection has yet to sample the cluster again.")


@dataclass(slots=True, eq=False, kw_only=True)
class ProtectedCluster(Tracked):
    """An object that leads to an etcd cluster. `condition` is None if it asks for no protection."""

    etcd: EtcdMonitor
    protector: Protector
    incidents: IncidentWriter
    stop: asyncio.Event
    allowed: Protection | None = None
    """What the last version that was parsed allows. It holds until the next one is `parsed`."""
    parsed: bool = False
    condition: Condition | None = None
    condition_generation: int = 0
    off: bool = False
    """Whether it is known to ask for no protection."""
    reread_at: float = -math.inf
    burst_at: float = -math.inf
    """When only early compaction last kept etcd from filling up."""

    @property
    def was_full(self) -> bool:
        """Whether NOSPACE was armed when etcd last answered."""
        return AlarmKind.NOSPACE in self.protector.sampler.alarms

    @property
    def proven(self) -> Condition | None:
        """The condition, which is True only while the step that found it still describes the present."""
        if self.condition is None or self.condition.status is False:
            return self.condition
        if self.condition.status is None:
            # A rescue that is under way may have met an obstacle since.
            latest = self.protector.condition
            return latest if latest.status is False else self.condition
        if self.failures.count or self.condition_generation != generation_of(self.obj):
            return _UNPROVEN
        # The step that is under way may know better. A rescue can take minutes.
        return self.protector.condition


class ProtectionController(Controller[ProtectedCluster]):
    """Protects the clusters of all objects of one kind."""

    polls = True

    def __init__(self, deps: Dependencies, intervals: ConnectionIntervals) -> None:
        super().__init__(deps)
        self._intervals = intervals
        self._leaderless = False
        self._installed = False  # the leader's controller logs a kind that is missing
        self.on_condition: Callable[[str], None] = lambda uid: None

    @abstractmethod
    def asked_for(self, obj: Json) -> tuple[QuotaProtectionSpec, float]:
        """Return what the object allows, and its compaction interval or 0. Raises InvalidInput."""

    def track(self, ref: ObjectRef, obj: Json) -> ProtectedCluster:
        """No connection is made yet."""
        deps, stop = self._deps, asyncio.Event()
        etcd = EtcdMonitor(deps, ref, self._intervals)
        allows = partial(self._allows, ref.uid)
        environment = RescueEnvironment(
            deps, ref, lambda: etcd.target, partial(allows, rescue=True)
        )
        progress = LoggedProgress(str(ref))
        rescues = rescue_dependencies(environment, progress, deps.clock, stop, deps.timing)
        protector = Protector(
            replace(
                rescues,
                is_wanted=partial(allows, rescue=False),
                instrumentation=RescueCounter(),
                count_reclaimed=partial(count_reclaimed, ref.key),
            ),
            latest_writer,
            partial(ClusterClient.connect, observer=deps.observer),
            LateBraking(deps, ref).offer,
        )
        incidents = IncidentWriter(deps, ref)
        return ProtectedCluster(
            ref, obj, etcd=etcd, protector=protector, incidents=incidents, stop=stop
        )

    def on_update(self, obj: Json) -> ProtectedCluster:
        """Have the object parsed again."""
        it = super().on_update(obj)
        it.parsed = False
        return it

    async def _allows(self, uid: str, *, rescue: bool) -> bool:
        """Whether the object still allows the rescue, or else early compaction."""
        # A rescue follows an edited spec by itself.
        if not await self._is_wanted(uid, same_spec=not rescue):
            return False
        try:
            spec, _ = self.asked_for(self._tracked[uid].obj)
        except InvalidInput:
            return False
        return spec.rescue if rescue else spec.early_compaction

    def stop(self, it: ProtectedCluster) -> None:
        """A rescue is not cut off: it ends after the member in flight."""
        it.stop.set()
        it.changed.set()

    def is_settled(self, it: ProtectedCluster) -> bool:
        """Whether it was asked to stop."""
        return it.stop.is_set()

    def routine_for(self, it: ProtectedCluster) -> ClusterKey | None:
        """Only dialling an etcd that does not answer is routine, unless it fell silent in a burst."""
        is_dialling = it.etcd.client is None and it.etcd.error is not None
        return it.ref.key if is_dialling and not self.holds_burst(it.ref.key) else None

    async def drain(self, timeout: float) -> bool:
        """Ask every rescue to stop after its member; whether all have within the seconds."""
        rescues = [it.task for it in self if it.task and it.protector.sampler.alarms]
        for it in self:
            self.stop(it)
        return not rescues or not (await asyncio.wait(rescues, timeout=timeout))[1]

    def set_leaderless(self, leaderless: bool) -> None:
        """Begin or end to show sizes and alarms in place of a leader."""
        if leaderless != self._leaderless:
            self._leaderless = leaderless
            for it in self:
                it.changed.set()

    def condition_of(self, uid: str) -> Condition | None:
        """The condition Protected; None for an object that asks for no protection."""
        it = self._tracked.get(uid)
        return it.proven if it else None

    def protected(self, uid: str) -> ProtectedCluster | None:
        """Return the state of an object that asks for protection, unless it is paused."""
        it = self._tracked.get(uid)
        return it if it and it.condition and it.condition.reason != NotProtected.PAUSED else None

    def holds_burst(self, key: ClusterKey) -> bool:
        """Whether early compaction is holding a burst of writes to a cluster, or the burst only pauses."""
        if (it := self.find(key)) is None:
            return False
        return _is_in_burst(it) or self._deps.clock.monotonic() - it.burst_at < _PAUSE_OF_BURST

    async def reconcile(self, it: ProtectedCluster) -> float | None:
        """Take one step of the protection, and record its incidents."""
        try:
            if not it.parsed:
                it.allowed, it.parsed = None, True
            allowed = it.allowed = it.allowed or _protection(*self.asked_for(it.obj))
        except InvalidInput as error:
            invalid = Condition(False, NotProtected.INVALID, f"Not protected: {error}")
            if it.condition != invalid:
                self._deps.events.post(it.ref, Severity.WARNING, invalid.reason, invalid.message)
            self._set_condition(it, invalid)
            await self.release(it)
            return None
        protected = allowed != Protection()
        it.off = not protected
        watched = protected or (self._leaderless and self.resource is ETCD_CONNECTIONS)
        if it.stop.is_set() or it.deleting or not watched:
            self._set_condition(it, None)
            await self.release(it)
            return None
        pause, condition = await self._step(it, allowed)
        self._set_condition(it, condition if protected else None)
        if _is_in_burst(it):
            it.burst_at = self._deps.clock.monotonic()
        if pause:
            await it.incidents.write(it.protector.incidents)
        return pause

    async def _step(self, it: ProtectedCluster, allowed: Protection) -> tuple[float, Condition]:
        etcd, now = it.etcd, self._deps.clock.monotonic()
        cluster = await etcd.open(it.generation, urgent=it.protector.urgent, own_dial=it.was_full)
        if cluster is None or etcd.target is None:
            assert etcd.error is not None
            it.protector.unreachable(Condition(False, etcd.error.reason, str(etcd.error)))
            return self._intervals.retry, it.protector.condition
        # An annotation does not change the generation, by which the target is read again.
        etcd.target = replace(etcd.target, paused=paused_by(self.resource.kind, it.obj))
        pause = await it.protector.step(cluster, etcd.target, allowed)
        answering = len(it.protector.sampler.sizes)
        # Reading the object again can take long, which is left for when the quota is far.
        silent = answering < len(cluster.members) and pause >= self._intervals.rpc_timeout
        # Without the leader's measurements, the member list can be minutes old, and be the only obstacle.
        refused = it.protector.sampler.alarms and it.protector.condition.status is False
        renewable = (
            it.protector.condition.reason in _OF_SECRETS and pause >= self._intervals.rpc_timeout
        )
        if (silent or renewable or not answering) and now >= it.reread_at:
            it.reread_at = now + self._intervals.retry
            etcd.distrust()
        elif refused and now >= it.reread_at:
            it.reread_at = now + self._intervals.retry
            etcd.reread_members()
        return min(pause, self._intervals.interval), it.protector.condition

    def _set_condition(self, it: ProtectedCluster, condition: Condition | None) -> None:
        before, it.condition = it.condition, condition
        edited = condition is not None and it.condition_generation != it.generation
        it.condition_generation = it.generation
        if edited or (before and before.reason) != (condition and condition.reason):
            self.on_condition(it.ref.uid)

    async def release(self, it: ProtectedCluster) -> None:
        """Close the connection."""
        it.protector.sampler.sizes.clear()
        await it.etcd.close()

    def show_metrics(self) -> None:
        """The state of each protection, and without a leader the sizes and alarms."""
        for it in self:
            if (condition := it.proven) is not None:
                show_protection(it.protector, condition, *it.ref.key)
                show_last_rescue(_incidents(it), self._deps.clock.now(), *it.ref.key)
            elif it.off:
                metrics.PROTECTION_ENABLED.show(False, *it.ref.key)
            if self._leaderless and (it.protector.sampler.sizes or it.etcd.error):
                show_sizes(it.protector.sampler, it.etcd.client, *it.ref.key)


class ConnectionProtection(ProtectionController):
    """An EtcdConnection asks by its spec."""

    resource = ETCD_CONNECTIONS

    def asked_for(self, obj: Json) -> tuple[QuotaProtectionSpec, float]:
        """Read spec.quotaProtection."""
        if not part_of(obj, "spec", "quotaProtection"):
            return QuotaProtectionSpec(), 0.0
        spec = EtcdConnection.parse(obj).spec
        interval = spec.compaction.interval if spec.compaction else 0.0
        if spec.kubernetes_storage and not interval:
            interval = MIN_KUBERNETES_COMPACTION_INTERVAL  # the API server's own default
        return spec.quota_protection or QuotaProtectionSpec(), interval


class ClusterProtection(ProtectionController):
    """An EtcdCluster asks by an annotation."""

    resource = ETCD_CLUSTERS

    def asked_for(self, obj: Json) -> tuple[QuotaProtectionSpec, float]:
        """Read the annotations. A compaction interval that is invalid is reported elsewhere."""
        annotations = part_of(obj, "metadata", "annotations")
        spec = annotated_protection(annotations)
        try:
            return spec, interval_of(self.resource, obj)
        except InvalidInput:
            return spec, 0.0


def _incidents(it: ProtectedCluster) -> tuple[Incident, ...]:
    """Return those that this process has seen, and those that any has recorded."""
    if not (recorded := part_of(it.obj, "status").get("incidents")):
        return it.protector.incidents
    status = EtcdConnectionStatus.model_validate({"incidents": recorded})
    return (*it.protector.incidents, *status.incidents)


def _is_in_burst(it: ProtectedCluster) -> bool:
    return bool(it.allowed and it.allowed.retention) and it.protector.urgent


def _protection(spec: QuotaProtectionSpec, interval: float) -> Protection:
    retention = Retention(spec.keep, spec.keep_when_critical, interval)
    return Protection(retention if spec.early_compaction else None, spec.rescue)
