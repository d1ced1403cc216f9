"""Watches the values that gateways have compressed, for as long as they exist.

They outlast their StorageCompressionConfiguration and the operator's process, so this goes by the markers in
etcd, and reports on the EtcdConnection: in Events and metrics. It also passes on what gateways report, since
their own metrics are served on loopback only.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from etcdmaint.api.compression import (
    COMPRESSIONS,
    DEFAULT_AUDIT_RATE,
    AuditStatus,
    CompressionCondition,
    StorageCompressionStatus,
)
from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.defrag import ClusterRef
from etcdmaint.api.objects import part_of
from etcdmaint.api.vocabulary import ClusterKind, Severity
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import prefix_end
from etcdmaint.handlers.compression.audit import background_scanner
from etcdmaint.handlers.compression.controller import (
    CompressionController,
    CompressionIntervals,
    TrackedConfiguration,
)
from etcdmaint.handlers.compression.gateway import GatewayPublisher
from etcdmaint.handlers.runtime.controller import Controller, Tracked
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.health.room import can_hold
from etcdmaint.kube.client import Json, NotFound
from etcdmaint.kube.cluster_identity import unproven_reason
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability import metrics
from etcdmaint.quantities import format_list
from etcdmaint.rollout._readers import faults_of, old_servers, probe_routes, readable_condition
from etcdmaint.rollout.fleet import read_fleet
from etcdmaint.rollout.policy import can_compress, read_version
from etcdmaint.rollout.report import reversible
from etcdmaint.rollout.routes import RouteChecker
from etcdmaint.storage.frame_count import FrameCount
from etcdmaint.storage.gateway_keys import GatewayKeys, mark, read_keys, unmark
from etcdmaint.storage.quota_usage import quota_usage
from etcdmaint.storage.scan import ScanProgress, spans_of
from etcdmaint.target import Target

# Values are counted at every sixth check of the routes: once an hour.
_CHECKS_PER_COUNT: Final = 6


@dataclass(slots=True, eq=False)
class FrameState(Tracked):
    """One EtcdConnection. `keys` is None while its etcd is not watched.

    `counted` has the resources that were no longer compressed at the last count, and is None before the first.
    """

    used: bool = False
    keys: GatewayKeys | None = None
    checker: RouteChecker | None = None
    counted: list[str] | None = None
    count_due: float = 0.0
    growth: int = 0
    conditions: dict[str, Condition] = field(default_factory=dict)


class FrameController(Controller[FrameState]):
    """Looks at each EtcdConnection that has spec.kubernetesStorage, or whose etcd has had gateways."""

    resource = ETCD_CONNECTIONS

    def __init__(
        self,
        deps: Dependencies,
        intervals: CompressionIntervals,
        configurations: CompressionController,
    ) -> None:
        super().__init__(deps)
        self._intervals = intervals
        self._configurations = configurations
        configurations.listeners.append(self._on_configuration)

    def track(self, ref: ObjectRef, obj: Json) -> FrameState:
        """All that a restart must know is in etcd."""
        return FrameState(ref, obj, used=any(_controls(each, ref) for each in self._configurations))

    def _on_configuration(self, configuration: TrackedConfiguration, _: bool) -> None:
        for it in self:
            if not it.used and _controls(configuration, it.ref):
                it.used = True
                it.changed.set()

    async def reconcile(self, it: FrameState) -> float | None:
        """Read the gateways' keys, and look after the resources that they no longer compress."""
        if it.deleting or not (it.used or "kubernetesStorage" in part_of(it.obj, "spec")):
            return None
        ref = ClusterRef(kind=ClusterKind.ETCD_CONNECTION, name=it.ref.name)
        try:
            target = await self._deps.clusters.find(it.ref.namespace, ref)
            async with await self._deps.dial(
                target, timeout=self._intervals.rpc_timeout
            ) as cluster:
                conditions = await self._examine(it, cluster, target)
        except EtcdmaintError:
            it.keys = None
            if it.used:
                raise
            # The status of the EtcdConnection says why.
            return self._intervals.routes
        for kind, each in conditions.items():
            known = it.conditions.get(kind)
            if each.status is False and (known is None or known.reason != each.reason):
                self._deps.events.post(it.ref, Severity.WARNING, each.reason, each.message)
        it.conditions = conditions
        return self._intervals.interval if it.used else self._intervals.routes

    async def _examine(
        self, it: FrameState, cluster: ClusterClient, target: Target
    ) -> dict[str, Condition]:
        prefix, timeout = target.kubernetes_prefix, self._intervals.rpc_timeout
        keys = await read_keys(cluster, prefix)
        if not (keys.stored or keys.records or keys.marked):
            it.keys = keys
            return {}
        it.used = True
        if await unproven_reason(cluster, self._deps.api, prefix, timeout=timeout):
            it.keys = None
            return {}
        it.keys = keys
        if keys.stored and await self._object_is_gone():
            self._deps.leadership.assert_held()
            await GatewayPublisher(self._deps.api, self._deps.clock, prefix, 0).withdraw(cluster)
            keys = await read_keys(cluster, prefix)
        it.keys = keys = await self._update_markers(it, cluster, keys)
        if not (stopped := keys.stopped):
            return {}
        message = (
            f"{format_list(stopped)} still have compressed values, and are now written uncompressed, so etcd "
            "grows: run `etcdmaint gateway status`"
        )
        return {
            "Compressing": Condition(False, "CompressionStopped", message),
            **await self._readable(it, cluster, keys),
            "Reversible": await _reversible(cluster, target, it.growth),
        }

    async def _object_is_gone(self) -> bool:
        """Whether it is certain that no object has a policy, as after one was deleted while no operator ran."""
        if self._deps.namespaces or not self._configurations.listed:
            return False
        if any(_may_have_policy(each.obj) for each in self._configurations):
            return False
        try:
            objects = await self._deps.api.list(COMPRESSIONS, "")
            return not any(map(_may_have_policy, objects))
        except NotFound:
            return True

    async def _update_markers(
        self, it: FrameState, cluster: ClusterClient, keys: GatewayKeys
    ) -> GatewayKeys:
        """Count frames if that is due, and have the markers say which resources hold any."""
        stopped, now = keys.stopped, self._deps.clock.monotonic()
        found: Sequence[str] = ()
        if (
            not keys.records
            and (stopped or it.counted is None)
            and await self._api_servers_read_frames()
        ):
            it.counted = []
        elif it.counted is None or (stopped and (stopped != it.counted or now >= it.count_due)):
            count = FrameCount(Keyspace(keys.prefix.encode()))
            # Earlier releases wrote no markers, so the first count is of everything.
            prefixes = (
                [count.keyspace.root] if it.counted is None else map(keys.prefix_of, keys.resources)
            )
            progress = ScanProgress(spans_of([(each, prefix_end(each)) for each in prefixes]))
            timeout = 2 * self._intervals.rpc_timeout
            await background_scanner(self._deps, cluster, DEFAULT_AUDIT_RATE, timeout).feed(
                progress, count.add
            )
            found = list(count.resources)
            it.growth = count.file_growth
            it.count_due = now + _CHECKS_PER_COUNT * self._intervals.routes
        else:
            it.counted = stopped
            return keys
        self._deps.leadership.assert_held()
        await mark(cluster, keys, found)
        for name in set(stopped).difference(found):
            await unmark(cluster, keys, name)
        keys = await read_keys(cluster, keys.prefix)
        it.counted = [name for name in keys.stopped if name in found]
        return keys

    async def _api_servers_read_frames(self) -> bool:
        """Whether all of them run Kubernetes 1.38 or later, and so need no gateway."""
        if not _reads_frames(await self._deps.api.server_version()):
            return False
        fleet = await read_fleet(self._deps.api)
        return not fleet.fault and all(_reads_frames(each.version) for each in fleet.servers)

    async def _readable(
        self, it: FrameState, cluster: ClusterClient, keys: GatewayKeys
    ) -> dict[str, Condition]:
        """Check the routes of the resources that no object reports on in its condition Converged."""
        names = set(keys.stopped)
        for each in self._configurations:
            gateways = StorageCompressionStatus.of(each.obj).gateways
            if each.etcd.cluster_id == cluster.cluster_id and gateways:
                names.difference_update(gateways.verified)
        if not names:
            return {}
        if it.checker is None or it.checker.prefix != keys.prefix:
            it.checker = RouteChecker(
                self._deps.api, self._deps.clock, keys.prefix, self._intervals.routes
            )
        routes = await probe_routes(it.checker, cluster, sorted(names))
        direct = {address for each in routes.values() for address in each.direct}
        old = await old_servers(self._deps.api, direct) if direct else ()
        reads_now = readable_condition(routes, old) is None
        lasts = reads_now and not any(each.served and each.doubt for each in routes.values())
        if not (lasts or await self._api_servers_read_frames()):
            # Alerts go by this status and reason, also where an API server is only not proven.
            # A doubt can advise copying the flags of the manifests, so it waits until those are proven.
            doubts = (each.doubt for each in routes.values() if each.doubt)
            faults = dict.fromkeys(doubts if reads_now else faults_of(routes.values()))
            message = f"etcd holds compressed values, and {'; '.join(faults)}"
            return {"Readable": Condition(False, "NotThroughGateways", message)}
        return {"Readable": Condition(True, "Readable", "every API server can read them")}

    def show_metrics(self) -> None:
        """Show nothing of an etcd that is not watched: an alert goes by that."""
        for it in self:
            if it.keys is None:
                continue
            labels = it.ref.namespace, it.ref.name
            metrics.GATEWAY_RESOURCES.show(len(it.keys.resources), *labels)
            for kind, each in it.conditions.items():
                status = "Unknown" if each.status is None else str(each.status)
                metrics.GATEWAY_CONDITION.show(1, *labels, kind, status, each.reason)
            for record in it.keys.records:
                for resource, at in record.damaged_at.items():
                    metrics.GATEWAY_LAST_DAMAGE.show(at, *labels, record.name, resource)


def _controls(configuration: TrackedConfiguration, connection: ObjectRef) -> bool:
    spec = part_of(configuration.obj, "spec")
    return (
        "gateway" in spec
        and configuration.ref.namespace == connection.namespace
        and part_of(spec, "clusterRef").get("name") == connection.name
    )


def _reads_frames(version: Json) -> bool:
    server = read_version(version)
    return server is not None and can_compress(server)


def _may_have_policy(obj: Json) -> bool:
    """Whether an object asks for gateways, unless it is for another etcd and has never published."""
    status = StorageCompressionStatus.of(obj)
    converged = find_condition(status.conditions, CompressionCondition.CONVERGED)
    foreign = converged and converged.get("reason") == "NotThisCluster" and status.gateways is None
    return "gateway" in part_of(obj, "spec") and not foreign


async def _reversible(cluster: ClusterClient, target: Target, growth: int) -> Condition:
    try:
        usage = await quota_usage(cluster, target.quota_bytes)
    except ClusterNotHealthy as error:
        return Condition(None, error.reason, str(error))
    return reversible(AuditStatus(reversible=can_hold(usage, growth)))
