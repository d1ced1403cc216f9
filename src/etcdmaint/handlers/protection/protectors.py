"""Runs quota protection for the objects that ask for it, in every replica, with or without the leader Lease.

Quota protection samples an etcd's size. It compacts early if a *burst* of writes would fill the quota, and it
*rescues* an etcd that is full: compacts, defragments and disarms NOSPACE. `Protector` in
`protection/protector.py` does that. This controller keeps it connected, calls `Protector.step` from
`reconcile`, and keeps the condition Protected for the leader to write.

While no replica leads, it also samples all other EtcdConnections, because a full etcd may be why none can lead.

`protector.sampler` has the `sizes` of the members that have answered, and etcd's `alarms`. `protector.urgent`
means that the quota is so near that slow work has to wait. A *pause* is the seconds until the next step.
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
from etcdmaint.api.objects import ClusterKey, nested_mapping
from etcdmaint.api.protection import Incident, QuotaProtectionSpec, parse_protection_annotation
from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.diagnosis.measuring.latest_writer import latest_writer
from etcdmaint.errors import AuthenticationFailed, InvalidInput, TLSFailed
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.handlers.compaction.interval import parse_interval_seconds
from etcdmaint.handlers.monitor.etcd_monitor import ConnectionIntervals, EtcdMonitor
from etcdmaint.handlers.protection.incidents import IncidentWriter
from etcdmaint.handlers.protection.late_braking import LateBraking
from etcdmaint.handlers.protection.rescue_environment import RescueEnvironment
from etcdmaint.handlers.runtime.controller import Controller, TrackedObject
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef
from etcdmaint.kube.targets.cozystack import memory_size_annotation, pause_message
from etcdmaint.observability import metrics
from etcdmaint.observability.observers import RescueCounter
from etcdmaint.observability.protection import show_last_rescue, show_protection, show_sizes
from etcdmaint.observability.reclaimed import count_reclaimed
from etcdmaint.protection.early_compaction.growth import Retention
from etcdmaint.protection.protector import AllowedActions, Protector, rescue_dependencies
from etcdmaint.protection.reasons import NotProtected
from etcdmaint.protection.rescue.progress import LoggedProgress

# For this many seconds after a burst was last seen, it counts as only pausing.
_PAUSE_OF_BURST = 60.0
# The Secrets are read again after this share of the time for which a size has been unknown.
_REREAD_SHARE = 0.2
# The failures that a renewed Secret may fix.
_CREDENTIAL_REASONS = (TLSFailed.reason, AuthenticationFailed.reason)
_UNPROVEN = Condition(None, "Starting", "Quota protection has yet to sample the cluster again.")


@dataclass(slots=True, eq=False, kw_only=True)
class ProtectedCluster(TrackedObject):
    """Holds the protection of one EtcdConnection or EtcdCluster."""

    etcd: EtcdMonitor
    protector: Protector
    incident_writer: IncidentWriter
    stop: asyncio.Event
    """Set to end the protection. A rescue first waits for the member that is being defragmented."""
    allowed_protection: AllowedActions | None = None
    """What the object allows, as of the last version that was parsed."""
    is_spec_parsed: bool = False
    """False if the object may have changed since `allowed_protection` was parsed."""
    condition: Condition | None = None
    """The condition Protected after the last step, or None if the object asks for no protection."""
    condition_generation: int = 0
    """The generation of the spec that `condition` is about."""
    is_protection_off: bool = False
    """Whether it is known to ask for no protection."""
    reread_at: float = -math.inf
    """The earliest time at which a failure may have the object or the member list read again."""
    size_unknown_since: float = math.inf
    """Since when the reason of the protector's condition is an unknown size."""
    last_burst_at: float = -math.inf
    """When only early compaction last kept etcd from filling up."""

    @property
    def was_full(self) -> bool:
        """Whether NOSPACE was armed when etcd last answered."""
        return AlarmKind.NOSPACE in self.protector.sampler.alarms

    @property
    def reportable_condition(self) -> Condition | None:
        """The condition Protected as it can be reported now.

        A stored True is not repeated blindly. It becomes Unknown after a failed reconcile or an edit of the
        spec.
        """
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
    """Protects the etcds of all objects of one kind.

    `on_condition_changed` is called with an object's UID when its condition Protected should be
    written at once.

    The base class calls `track` for a new object, and then `reconcile` in a task for each, again after each
    pause or on `reconcile_requested.set()`. It calls `stop` when the object is gone, and `release` when the
    task ends. Its `_is_wanted` tries to read the object anew, and says whether it still exists and is
    not paused. With `same_spec`, it must not have been edited either.
    """

    aligns_wakeups = True

    def __init__(self, deps: ControllerDependencies, intervals: ConnectionIntervals) -> None:
        super().__init__(deps)
        self._intervals = intervals
        self._leaderless = False
        self._installed = False  # the leader's controller logs a kind that is missing
        self.on_condition_changed: Callable[[str], None] = lambda uid: None

    @abstractmethod
    def protection_settings(self, obj: Json) -> tuple[QuotaProtectionSpec, float]:
        """Return what the object allows, and its compaction interval or 0. Raises InvalidInput."""

    def track(self, ref: ObjectRef, obj: Json) -> ProtectedCluster:
        """Build the `Protector` for a new object, without connecting yet."""
        deps = self._deps
        stop = asyncio.Event()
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
                # The connection says what cannot be checked. Only EtcdDefrags tell it of the probes.
                report_probes_unknown=(lambda _: None)
                if ref.resource is ETCD_CONNECTIONS
                else None,
            ),
            latest_writer,
            partial(ClusterClient.connect, observer=deps.observer),
            LateBraking(deps, ref).offer,
        )
        incidents = IncidentWriter(deps, ref)
        return ProtectedCluster(
            ref, obj, etcd=etcd, protector=protector, incident_writer=incidents, stop=stop
        )

    def on_update(self, obj: Json) -> ProtectedCluster:
        """Store a new version of the object, and have the next reconcile parse it."""
        tracked = super().on_update(obj)
        tracked.is_spec_parsed = False
        return tracked

    async def _allows(self, uid: str, *, rescue: bool) -> bool:
        """Return whether the object still allows a rescue, or with `rescue=False` early compaction."""
        # An edit need not stop a rescue, which reads the object again by itself.
        if not await self._is_wanted(uid, same_spec=not rescue):
            return False
        try:
            spec, _ = self.protection_settings(self._tracked[uid].obj)
        except InvalidInput:
            return False
        return spec.rescue if rescue else spec.early_compaction

    def stop(self, tracked: ProtectedCluster) -> None:
        """Ask the protection to end. A rescue first waits for the member that is being defragmented."""
        tracked.stop.set()
        tracked.reconcile_requested.set()

    def needs_no_task(self, tracked: ProtectedCluster) -> bool:
        """Return whether the protection was asked to end, so that its task may end."""
        return tracked.stop.is_set()

    def cluster_if_delayable(self, tracked: ProtectedCluster) -> ClusterKey | None:
        """Return the cluster while connecting to it fails. Only those attempts may wait for another's rescue.

        They must not wait if etcd has stopped answering during a burst of writes.
        """
        is_dialling = tracked.etcd.client is None and tracked.etcd.error is not None
        return (
            tracked.ref.key if is_dialling and not self.is_in_write_burst(tracked.ref.key) else None
        )

    async def drain(self, timeout: float) -> bool:
        """Ask every protection to end. Return whether all rescues did within `timeout` seconds."""
        rescues = [
            tracked.task for tracked in self if tracked.task and tracked.protector.sampler.alarms
        ]
        for tracked in self:
            self.stop(tracked)
        return not rescues or not (await asyncio.wait(rescues, timeout=timeout))[1]

    def set_leaderless(self, leaderless: bool) -> None:
        """Set whether no replica leads. This controller then samples and exports sizes and alarms instead."""
        if leaderless != self._leaderless:
            self._leaderless = leaderless
            for tracked in self:
                tracked.reconcile_requested.set()

    def protected_condition(self, uid: str) -> Condition | None:
        """Return the condition Protected, or None for an object that asks for no protection."""
        tracked = self._tracked.get(uid)
        return tracked.reportable_condition if tracked else None

    def active_protection(self, uid: str) -> ProtectedCluster | None:
        """Return the state of an object that asks for protection, unless it is paused."""
        tracked = self._tracked.get(uid)
        return (
            tracked
            if tracked and tracked.condition and tracked.condition.reason != NotProtected.PAUSED
            else None
        )

    def is_in_write_burst(self, key: ClusterKey) -> bool:
        """Return whether early compaction has absorbed a burst of writes to a cluster in the last minute."""
        if (tracked := self.find(key)) is None:
            return False
        return (
            _is_in_burst(tracked)
            or self._deps.clock.monotonic() - tracked.last_burst_at < _PAUSE_OF_BURST
        )

    async def reconcile(self, tracked: ProtectedCluster) -> float | None:
        """Take one step of the protection (`_step`), record its incidents, and return the next pause."""
        try:
            if not tracked.is_spec_parsed:
                tracked.allowed_protection = None
                tracked.is_spec_parsed = True
            allowed = tracked.allowed_protection = tracked.allowed_protection or _protection(
                *self.protection_settings(tracked.obj)
            )
        except InvalidInput as error:
            invalid = Condition(False, NotProtected.INVALID, f"Not protected: {error}")
            if tracked.condition != invalid:
                self._deps.events.post(
                    tracked.ref, EventSeverity.WARNING, invalid.reason, invalid.message
                )
            self._set_condition(tracked, invalid)
            await self.release(tracked)
            return None
        # An empty `AllowedActions` allows neither early compaction nor a rescue.
        is_protected = allowed != AllowedActions()
        tracked.is_protection_off = not is_protected
        is_sampled = is_protected or (self._leaderless and self.resource is ETCD_CONNECTIONS)
        if tracked.stop.is_set() or tracked.is_being_deleted or not is_sampled:
            self._set_condition(tracked, None)
            await self.release(tracked)
            return None
        pause, condition = await self._step(tracked, allowed)
        self._set_condition(tracked, condition if is_protected else None)
        if _is_in_burst(tracked):
            tracked.last_burst_at = self._deps.clock.monotonic()
        # The pause is 0 only right after a rescue. The next step then writes new tickets: keys that stand in
        # for the lock under NOSPACE, and must exist before it. That must not wait for the Kubernetes API: the
        # writer may fill etcd again within seconds.
        if pause:
            await tracked.incident_writer.write(tracked.protector.incidents)
        return pause

    async def _step(
        self, tracked: ProtectedCluster, allowed: AllowedActions
    ) -> tuple[float, Condition]:
        """Connect, and call `Protector.step`. Return the next pause, and the condition Protected.

        If the step suggests that the connection is outdated, have the object or the member list read again.
        """
        etcd = tracked.etcd
        now = self._deps.clock.monotonic()
        # `redial_after_failure`: for a full etcd, try to connect even if another controller's attempt
        # has just failed.
        cluster = await etcd.open(
            tracked.generation,
            urgent=tracked.protector.is_quota_near,
            redial_after_failure=tracked.was_full,
        )
        if cluster is None or etcd.target is None:
            assert etcd.error is not None
            tracked.protector.note_unreachable(Condition(False, etcd.error.reason, str(etcd.error)))
            return self._intervals.retry, tracked.protector.condition
        # The target is read again for a new generation, but a pause annotation makes none. So add it here.
        etcd.target = replace(
            etcd.target, pause_message=pause_message(self.resource.kind, tracked.obj)
        )
        pause = await tracked.protector.step(cluster, etcd.target, allowed)
        answering = len(tracked.protector.sampler.sizes)
        # Reading the object again can take long. So wait for a long pause, which means that the quota is far.
        member_missing = answering < len(cluster.members) and pause >= self._intervals.rpc_timeout
        # Without the leader's measurements, the member list can be minutes old. That alone can block a rescue.
        rescue_refused = (
            tracked.protector.sampler.alarms and tracked.protector.condition.status is False
        )
        credentials_failed = (
            tracked.protector.condition.reason in _CREDENTIAL_REASONS
            and pause >= self._intervals.rpc_timeout
        )
        if (member_missing or credentials_failed or not answering) and now >= tracked.reread_at:
            tracked.reread_at = now + self._intervals.retry
            etcd.reread_everything()  # This has the object, its Secrets and the member list read again.
        elif rescue_refused and now >= tracked.reread_at:
            tracked.reread_at = now + self._intervals.retry
            etcd.reread_members()
        if tracked.was_full or pause >= self._intervals.rpc_timeout:
            self._look_for_sizes(tracked, now)
        return min(pause, self._intervals.interval), tracked.protector.condition

    def _look_for_sizes(self, tracked: ProtectedCluster, now: float) -> None:
        """While a size is unknown, have the object and its Secrets read again, ever less often.

        After an upgrade, the chart's Job stores its measurements in a Secret, which changes no generation.
        """
        if tracked.protector.condition.reason != NotProtected.SIZE_UNKNOWN:
            tracked.size_unknown_since = math.inf
            return
        since = tracked.size_unknown_since = min(tracked.size_unknown_since, now)
        tracked.etcd.reread_target(max(_REREAD_SHARE * (now - since), self._intervals.retry))

    def _set_condition(self, tracked: ProtectedCluster, condition: Condition | None) -> None:
        """Store the condition, and call `on_condition_changed` if its reason or the spec has changed."""
        previous = tracked.condition
        tracked.condition = condition
        edited = condition is not None and tracked.condition_generation != tracked.generation
        tracked.condition_generation = tracked.generation
        if edited or (previous and previous.reason) != (condition and condition.reason):
            self.on_condition_changed(tracked.ref.uid)

    async def release(self, tracked: ProtectedCluster) -> None:
        """Drop the sampled sizes, and close the connection."""
        tracked.protector.sampler.sizes.clear()
        await tracked.etcd.close()

    def show_metrics(self) -> None:
        """Set the gauges of each protection, and while no replica leads also those of sizes and alarms."""
        for tracked in self:
            if (condition := tracked.reportable_condition) is not None:
                show_protection(tracked.protector, condition, *tracked.ref.key)
                show_last_rescue(_incidents(tracked), self._deps.clock.now(), *tracked.ref.key)
            elif tracked.is_protection_off:
                metrics.PROTECTION_ENABLED.add_series(False, *tracked.ref.key)
            if self._leaderless and (tracked.protector.sampler.sizes or tracked.etcd.error):
                show_sizes(tracked.protector.sampler, tracked.etcd.client, *tracked.ref.key)


class ConnectionProtection(ProtectionController):
    """Protects the etcds of EtcdConnections, which ask for it in their spec."""

    resource = ETCD_CONNECTIONS

    def protection_settings(self, obj: Json) -> tuple[QuotaProtectionSpec, float]:
        """Read spec.quotaProtection."""
        if not nested_mapping(obj, "spec", "quotaProtection"):
            return QuotaProtectionSpec(), 0.0
        spec = EtcdConnection.parse(obj).spec
        interval = spec.compaction.interval if spec.compaction else 0.0
        if spec.kubernetes_storage and not interval:
            interval = MIN_KUBERNETES_COMPACTION_INTERVAL  # the API server's own default
        return spec.quota_protection or QuotaProtectionSpec(), interval


class ClusterProtection(ProtectionController):
    """Protects the etcds of EtcdClusters, which ask for it in an annotation."""

    resource = ETCD_CLUSTERS

    def on_update(self, obj: Json) -> ProtectedCluster:
        """Also have the target read again if the stated memory has changed, which makes no generation."""
        tracked = self._tracked.get(obj["metadata"]["uid"])
        if tracked and memory_size_annotation(tracked.obj) != memory_size_annotation(obj):
            tracked.etcd.reread_everything()
        return super().on_update(obj)

    def protection_settings(self, obj: Json) -> tuple[QuotaProtectionSpec, float]:
        """Read the annotations. A compaction interval that is invalid is reported elsewhere."""
        annotations = nested_mapping(obj, "metadata", "annotations")
        spec = parse_protection_annotation(annotations)
        try:
            return spec, parse_interval_seconds(self.resource, obj)
        except InvalidInput:
            return spec, 0.0


def _incidents(tracked: ProtectedCluster) -> tuple[Incident, ...]:
    """Return the incidents that this process has seen, and those that any replica has put into the status."""
    if not (recorded := nested_mapping(tracked.obj, "status").get("incidents")):
        return tracked.protector.incidents
    status = EtcdConnectionStatus.model_validate({"incidents": recorded})
    return (*tracked.protector.incidents, *status.incidents)


def _is_in_burst(tracked: ProtectedCluster) -> bool:
    """Return whether early compaction is allowed, and the quota is so near that it is urgent."""
    return (
        bool(tracked.allowed_protection and tracked.allowed_protection.retention)
        and tracked.protector.is_quota_near
    )


def _protection(spec: QuotaProtectionSpec, interval: float) -> AllowedActions:
    """Convert the spec, and the regular compaction interval, into the settings of `Protector`."""
    retention = Retention(spec.keep_seconds, spec.keep_seconds_when_critical, interval)
    return AllowedActions(retention if spec.early_compaction else None, spec.rescue)
