"""Watches each protected etcd for floods, reports them, and has them braked where that is allowed.

A *flood* is a stream of new objects that is filling etcd. Compaction does not help, because they are live data.
A *brake* (an EtcdBrake) denies such objects for a while. `FloodWatch` finds floods, and `BrakingStep` sets
brakes.

This controller uses the connection and the samples of quota protection, but has its own tasks, so that a brake
never waits for a compaction. Only the leading replica runs it, because counting objects stalls etcd.

The operator has to guess which user floods. A *brake test* checks that guess, by whether the flood stops under
a brake on that user. `tracked.brake_tests` has these tests, and `tracked.is_testing_brake` means that one waits
for its result, or that its short brake still exists. `tracked.action_message` is a sentence on what is
done about the fastest flood.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from etcdmaint.api.conditions import Condition
from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.protection import FloodSource
from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import RPCTimeout
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.protection.brakes import AutomaticBrakes
from etcdmaint.handlers.protection.braking_step import (
    BRAKE_READ_INTERVAL_SECONDS,
    FAST_PASS_SECONDS,
    BrakingStep,
)
from etcdmaint.handlers.protection.protectors import ProtectedCluster, ProtectionController
from etcdmaint.handlers.protection.watched_store import FloodAndBrakeState
from etcdmaint.handlers.runtime.controller import Controller
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.handlers.runtime.limiter import ConcurrencyLimiter
from etcdmaint.kube.client import Json
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef
from etcdmaint.observability import metrics
from etcdmaint.observability.protection import show_flood
from etcdmaint.protection.brakes.flood_watch import FLOOD_REASON, FloodWatch
from etcdmaint.protection.reasons import NotProtected

# One read of the latest revisions can take 10 MiB of memory.
_MAX_CONCURRENT_READS: Final = 4


class FloodController(Controller[FloodAndBrakeState]):
    """Watches the protected etcds of all objects of one kind.

    `on_condition_changed` is called with an object's UID when its condition Protected should be
    written at once.

    The base class calls `track` for a new object, keeps the result (`tracked`, `tracked`) in
    `_tracked` by UID, and calls `reconcile` repeatedly. Each such call is a *pass*. `flood_watch.floods` has
    the floods of all resources, and `flood_watch.flood` is the fastest, preferring those that are
    growing right now.
    """

    aligns_wakeups = True

    def __init__(self, deps: ControllerDependencies, protection: ProtectionController) -> None:
        super().__init__(deps)
        self._protection = protection
        # One namespace gets 4 reads at once, and all together the `extra_in_total` ones more.
        self._tenant_limit = ConcurrencyLimiter(
            _MAX_CONCURRENT_READS, extra_in_total=_MAX_CONCURRENT_READS // 2
        )
        self._control_plane_limit = ConcurrencyLimiter(_MAX_CONCURRENT_READS, extra_in_total=0)
        self._installed = False  # another controller logs a kind that is missing
        self.on_condition_changed: Callable[[str], None] = lambda uid: None

    def track(self, ref: ObjectRef, obj: Json) -> FloodAndBrakeState:
        """Return the state for a new object, without reading anything yet."""
        deps = self._deps
        watch = FloodWatch(deps.clock)
        brakes = AutomaticBrakes(deps, ref)
        return FloodAndBrakeState(
            ref, obj, flood_watch=watch, brakes=brakes, tracked_since=deps.clock.monotonic()
        )

    def protected_condition(self, uid: str) -> Condition | None:
        """Return the condition Protected: that of quota protection, changed to report a flood or the brakes."""
        protected = self._protection.protected_condition(uid)
        store = self._tracked.get(uid)
        if protected is None or store is None:
            return protected
        if flooded := store.flood_watch.condition:
            return replace(flooded, message=f"{flooded.message} {store.action_message}".rstrip())
        denied = " ".join(f"An EtcdBrake denies new {b.scope}." for b in store.brakes.in_force[:5])
        if denied and protected.status:
            return Condition(True, "Braked", f"{denied} {protected.message}")
        # Name the brakes here too. The flood itself can make a sample time out, and the next is minutes away.
        # An unknown size limits no brake.
        if denied and protected.reason in ("LiveDataUnknown", NotProtected.SIZE_UNKNOWN):
            return replace(protected, message=f"{denied} {protected.message}")
        return protected

    def flood_source(self, uid: str) -> FloodSource | None:
        """Return the source of the flood that the condition Protected reports, for `status.flood`."""
        store = self._tracked.get(uid)
        if (
            store is None
            or store.flood_watch.flood is None
            or self._protection.protected_condition(uid) is None
        ):
            return None
        source = store.flood_watch.flood.source
        return FloodSource(
            # For keys that are no Kubernetes objects, `source.resource` is their prefix.
            resource=source.resource if source.is_object else None,
            prefix=None if source.is_object else source.resource,
            namespace=source.namespace or None,
            writer=source.writer or None,
        )

    async def reconcile(self, tracked: FloodAndBrakeState) -> float | None:
        """Look for floods, manage the brakes, and post Events. Return the seconds until the next pass."""
        protected = self._protection.active_protection(tracked.ref.uid)
        if protected is None or protected.etcd.client is None or protected.etcd.target is None:
            tracked.flood_watch.forget()
            self._notify_if_changed(tracked)
            # Quota protection may be about to connect for a new object, so check again sooner.
            is_new = (
                self._deps.clock.monotonic() < tracked.tracked_since + BRAKE_READ_INTERVAL_SECONDS
            )
            return FAST_PASS_SECONDS if is_new else BRAKE_READ_INTERVAL_SECONDS
        keyspace = Keyspace(protected.etcd.target.kubernetes_prefix.encode())
        try:
            await self._step(tracked, protected, protected.etcd.client, keyspace)
        except TimeoutError:
            raise RPCTimeout("etcd took too long to show what fills it") from None
        finally:
            self._report_floods(tracked)
        # While any brake is on record, the brakes are read every READ_SECONDS (10 s).
        pause = BRAKE_READ_INTERVAL_SECONDS if tracked.has_brake_records else math.inf
        pause = min(
            pause,
            tracked.flood_watch.seconds_until_next_step,
            protected.protector.seconds_until_next_sample,
        )
        # `reads_fresh_sizes`: automatic brakes are allowed, and 70 % of the quota is in use, so one
        # may be needed soon.
        # Then, and during a brake test, passes come every SHORT_SECONDS (2 s).
        return (
            min(pause, FAST_PASS_SECONDS)
            if tracked.flood_watch.reads_fresh_sizes or tracked.is_testing_brake
            else pause
        )

    async def _step(
        self,
        tracked: FloodAndBrakeState,
        protected: ProtectedCluster,
        cluster: ClusterClient,
        keyspace: Keyspace,
    ) -> None:
        """Let `FloodWatch` look for floods, and then run one `BrakingStep`."""
        protector = protected.protector
        watch = tracked.flood_watch
        # No tenant's etcd may delay the watch on the control plane's.
        trusted = tracked.ref.namespace in (self._deps.clusters.control_plane_namespaces or ())
        async with (self._control_plane_limit if trusted else self._tenant_limit).slot(
            tracked.ref.namespace
        ):
            await watch.step(
                cluster,
                keyspace,
                protector.sampler.sizes,
                # A brake test needs the latest writes, to see whether the flood goes on or has come back.
                at_once=tracked.is_testing_brake or bool(tracked.brake_tests and watch.flood),
            )
        is_wanted = partial(self._is_wanted, tracked.ref.uid)
        report = partial(self._report_floods, tracked)
        await BrakingStep(
            self._deps, tracked, cluster, keyspace, protector, is_wanted, report
        ).run()

    def _report_floods(self, tracked: FloodAndBrakeState) -> None:
        """Post an Event for each flood that is due for one, and have a changed condition written."""
        for flood in tracked.take_floods_to_report(self._deps.clock.monotonic()):
            message = (
                f"{flood.describe()} "
                f"{tracked.action_message if flood is tracked.flood_watch.flood else ''}"
            )
            self._deps.events.post(
                tracked.ref, EventSeverity.WARNING, FLOOD_REASON, message.rstrip()
            )
        self._notify_if_changed(tracked)

    def _notify_if_changed(self, tracked: FloodAndBrakeState) -> None:
        """Have the status written at once if more than the figures of the condition have changed."""
        condition = self.protected_condition(tracked.ref.uid)
        fingerprint = (
            f"{condition.reason} {tracked.action_message}"
            if tracked.flood_watch.flood and condition
            else ""
        )
        fingerprint += "".join(sorted(str(brake.scope) for brake in tracked.brakes.in_force))
        if tracked.update_fingerprint(fingerprint):
            self.on_condition_changed(tracked.ref.uid)

    def show_metrics(self) -> None:
        """Set the gauges of each etcd's fastest flood, and of each brake that is in force."""
        for store in self:
            show_flood(store.flood_watch.flood, self._deps.clock.now(), *store.ref.key)
            # Of several brakes with the same labels, export the one that ends last.
            by_end = sorted(store.brakes.in_force, key=lambda brake: brake.until)
            latest = {(each.scope, each.automatic): each for each in by_end}
            for (scope, _), brake in latest.items():
                labels = scope.resource, scope.namespace, scope.user, scope.manager
                metrics.BRAKE_END.add_series(
                    brake.until, *store.ref.key, *labels, str(brake.automatic).lower()
                )


class ConnectionFloods(FloodController):
    """Watches the etcds of EtcdConnections."""

    resource = ETCD_CONNECTIONS


class ClusterFloods(FloodController):
    """Watches the etcds of EtcdClusters. Their floods are reported, and never braked."""

    resource = ETCD_CLUSTERS
