"""Watches the values that gateways have compressed (*frames*), for as long as an etcd has any.

A gateway is a proxy in front of etcd that compresses values. Frames outlast their
StorageCompressionConfiguration and the operator's process. So this controller goes by *markers*, keys in etcd
that name the resources that may have frames. It reports on the EtcdConnection, in Events and metrics.
The gateways' policy outlasts its object too. This controller then goes on probing the API servers for it.

A resource is *stopped* if it has a marker, but the gateways' policy no longer compresses it. Then etcd grows,
and API servers before 1.38 still need a gateway to read it. This controller also exports what gateways report
in etcd, because their own metrics are served on loopback only.

Each running gateway has a *record* in etcd. `keys.stored` is the gateways' policy there, and
`keys.marked_resources` the resources with markers. A resource's *routes* say which API servers read it through
a gateway, and which read it `bypassing_addresses`. Their `unverified_reason` says what that check cannot rule
out: an API server that was not asked, or flags that kubeadm would drop. A resource is not `is_resource_served`
if the API server lacks it, as after its CRD was deleted.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from etcdmaint.api.compression import (
    COMPRESSIONS,
    DEFAULT_AUDIT_BYTES_PER_SECOND,
    AuditStatus,
    StorageCompressionStatus,
)
from etcdmaint.api.conditions import Condition
from etcdmaint.api.connection import ETCD_CONNECTIONS
from etcdmaint.api.defrag import ClusterRef
from etcdmaint.api.objects import nested_mapping
from etcdmaint.api.vocabulary import ClusterKind, EventSeverity
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import prefix_end
from etcdmaint.handlers.compression.audit import background_scanner
from etcdmaint.handlers.compression.controller import (
    CompressionController,
    CompressionIntervals,
    TrackedConfiguration,
)
from etcdmaint.handlers.compression.gateway import GatewayPublisher
from etcdmaint.handlers.runtime.controller import Controller, TrackedObject
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.health.room.fit import keeps_headroom
from etcdmaint.kube.api_servers.cluster_identity import why_not_proven_own_etcd
from etcdmaint.kube.client import Json, NotFound
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.observability import metrics
from etcdmaint.quantities import format_list
from etcdmaint.rollout.gateway_control import controls_gateways
from etcdmaint.rollout.published_policy import can_compress, read_version
from etcdmaint.rollout.reconcile.report import reversible_condition
from etcdmaint.rollout.servers.fleet import read_api_servers
from etcdmaint.rollout.servers.readers import (
    probe_routes,
    readable_condition,
    route_faults_to_report,
    servers_before_1_38,
)
from etcdmaint.rollout.servers.routes import RouteChecker
from etcdmaint.storage.frames.count import FrameCount
from etcdmaint.storage.frames.gateway_keys import GatewayKeys, mark, read_keys, unmark
from etcdmaint.storage.room.quota_usage import quota_usage
from etcdmaint.storage.scan import ScanProgress, merge_ranges

# Values are counted at every sixth check of the routes: once an hour.
_CHECKS_PER_COUNT: Final = 6


@dataclass(slots=True, eq=False)
class FrameState(TrackedObject):
    """Holds what is known of the frames in one EtcdConnection's etcd.

    - `has_had_gateways`: whether gateways are or were configured for this etcd.
    - `keys`: the gateways' policy, records and markers in etcd. None while this etcd is not watched.
    - `orphan_policy_publisher`: maintains the gateways' policy while no configuration controls it.
    - `counted_resources`: the resources that were stopped at the last count of frames.
      None before the first count.
    - `next_count_at`: the monotonic time of the next count.
    - `uncompressed_growth_bytes`: by how many bytes etcd's file would grow if the counted frames were stored
      uncompressed.
    - `conditions`: the last findings. They go into Events and metrics, and into no status.
    """

    has_had_gateways: bool = False
    keys: GatewayKeys | None = None
    route_checker: RouteChecker | None = None
    orphan_policy_publisher: GatewayPublisher | None = None
    counted_resources: list[str] | None = None
    next_count_at: float = 0.0
    uncompressed_growth_bytes: int = 0
    conditions: dict[str, Condition] = field(default_factory=dict)


class FrameController(Controller[FrameState]):
    """Checks each EtcdConnection that has spec.kubernetesStorage, or whose etcd has had gateways.

    The base class calls `track` for a new EtcdConnection, and then `reconcile`: again after the seconds that it
    returns, or on `reconcile_requested.set()`. Iterating over a controller yields the states of its objects. So
    `_configurations` yields the StorageCompressionConfigurations, which are all known once it is
    `has_listed_all`.
    """

    resource = ETCD_CONNECTIONS

    def __init__(
        self,
        deps: ControllerDependencies,
        intervals: CompressionIntervals,
        configurations: CompressionController,
    ) -> None:
        super().__init__(deps)
        self._intervals = intervals
        self._configurations = configurations
        configurations.listeners.append(self._on_configuration)

    def track(self, ref: ObjectRef, obj: Json) -> FrameState:
        """Return the state for a new EtcdConnection. All that a restart must know is in etcd."""
        return FrameState(
            ref, obj, has_had_gateways=any(_controls(each, ref) for each in self._configurations)
        )

    def _on_configuration(self, configuration: TrackedConfiguration, _: bool) -> None:
        """Begin to watch the EtcdConnection for which a configuration asks for gateways."""
        for state in self:
            if not state.has_had_gateways and _controls(configuration, state.ref):
                state.has_had_gateways = True
                state.reconcile_requested.set()

    async def reconcile(self, tracked: FrameState) -> float | None:
        """Check the etcd (`_examine`), and post a Warning for each new problem."""
        if tracked.is_being_deleted or not (
            tracked.has_had_gateways or "kubernetesStorage" in nested_mapping(tracked.obj, "spec")
        ):
            return None
        ref = ClusterRef(kind=ClusterKind.ETCD_CONNECTION, name=tracked.ref.name)
        try:
            target = await self._deps.clusters.find(tracked.ref.namespace, ref)
            async with await self._deps.dial(
                target, timeout=self._intervals.rpc_timeout
            ) as cluster:
                conditions = await self._examine(tracked, cluster, target)
        except EtcdmaintError:
            tracked.keys = None
            if tracked.has_had_gateways:
                raise
            # No gateway is known here, and the EtcdConnection's status already reports the error.
            return self._intervals.route_check
        for kind, condition in conditions.items():
            previous = tracked.conditions.get(kind)
            if condition.status is False and (
                previous is None or previous.reason != condition.reason
            ):
                self._deps.events.post(
                    tracked.ref, EventSeverity.WARNING, condition.reason, condition.message
                )
        tracked.conditions = conditions
        # `interval` is the short period (30 s by default), and `route_check` the long one between
        # checks of routes.
        return self._intervals.interval if tracked.has_had_gateways else self._intervals.route_check

    async def _examine(
        self, state: FrameState, cluster: ClusterClient, target: Target
    ) -> dict[str, Condition]:
        """Read the gateways' keys, update the markers, and return the conditions.

        They are about the stopped resources, and about those of a policy that no configuration controls.
        """
        prefix = target.kubernetes_prefix
        timeout = self._intervals.rpc_timeout
        keys = await read_keys(cluster, prefix)
        if not (keys.stored or keys.records or keys.marked_resources):
            state.keys = keys
            return {}
        state.has_had_gateways = True
        if await why_not_proven_own_etcd(cluster, self._deps.api, prefix, timeout=timeout):
            # This may be another cluster's etcd, whose API servers cannot be checked from here.
            state.keys = None
            return {}
        state.keys = keys
        kept: Sequence[str] = ()
        if keys.stored and await self._object_is_gone():
            await self._keep_policy(state, cluster, keys)
            keys = await read_keys(cluster, prefix)
            kept = keys.policy.compressed_or_paused
        else:
            state.orphan_policy_publisher = None
        state.keys = keys = await self._update_markers(state, cluster, keys)
        conditions = {}
        if kept:
            message = (
                f"no StorageCompressionConfiguration asks gateways to compress {format_list(kept)}. Their "
                "policy stays, because etcd could fill without it: run `etcdmaint gateway status`"
            )
            conditions["Configured"] = Condition(False, "ConfigurationMissing", message)
        if stopped := keys.stopped:
            message = (
                f"{format_list(stopped)} still have compressed values, and are now written uncompressed, so "
                "etcd grows: run `etcdmaint gateway status`"
            )
            conditions["Compressing"] = Condition(False, "CompressionStopped", message)
        conditions |= await self._readable(state, cluster, keys, kept)
        if stopped:
            conditions["Reversible"] = await _reversible(
                cluster, target, state.uncompressed_growth_bytes
            )
        return conditions

    async def _keep_policy(
        self, state: FrameState, cluster: ClusterClient, keys: GatewayKeys
    ) -> None:
        """Maintain a policy that no configuration controls, or remove it if API servers have taken over."""
        if (
            state.orphan_policy_publisher is None
            or state.orphan_policy_publisher.prefix != keys.prefix
        ):
            state.orphan_policy_publisher = GatewayPublisher(
                self._deps.api, self._deps.clock, keys.prefix, self._intervals.route_check
            )
        is_in_use = keys.records and keys.policy.compress
        is_obsolete = not is_in_use and await self._api_servers_compress()
        self._deps.leadership.assert_held()
        if is_obsolete:
            await state.orphan_policy_publisher.remove_policy(cluster)
        else:
            await state.orphan_policy_publisher.maintain_orphan_policy(cluster)

    async def _api_servers_compress(self) -> bool:
        """Return whether all API servers need no gateway, and one has loaded a policy file of its own."""
        if not await self._api_servers_read_frames():
            return False
        return bool((await read_api_servers(self._deps.api)).loaded_policy_hashes)

    async def _object_is_gone(self) -> bool:
        """Return whether it is certain that no configuration asks for a gateway policy.

        One may have been deleted while no operator ran. An operator for single namespaces can never be certain.
        """
        if self._deps.namespaces or not self._configurations.has_listed_all:
            return False
        if any(controls_gateways(each.obj) for each in self._configurations):
            return False
        try:
            objects = await self._deps.api.list(COMPRESSIONS, "")
            return not any(map(controls_gateways, objects))
        except NotFound:
            return True

    async def _update_markers(
        self, state: FrameState, cluster: ClusterClient, keys: GatewayKeys
    ) -> GatewayKeys:
        """Count frames if that is due, set and remove markers to match, and return the updated keys."""
        stopped = keys.stopped
        now = self._deps.clock.monotonic()
        with_frames: Sequence[str] = ()
        if (
            not keys.records
            and (stopped or state.counted_resources is None)
            and await self._api_servers_read_frames()
        ):
            # No gateway runs, and no API server needs one. Remove the markers without a count.
            state.counted_resources = []
        # Count once at the start. Count again if other resources are stopped now, or the last count is old.
        elif state.counted_resources is None or (
            stopped and (stopped != state.counted_resources or now >= state.next_count_at)
        ):
            count = FrameCount(Keyspace(keys.prefix.encode()))
            # Earlier releases wrote no markers, so the first count is of everything.
            prefixes = (
                [count.keyspace.root]
                if state.counted_resources is None
                else map(keys.prefix_of, keys.resources)
            )
            progress = ScanProgress(merge_ranges([(each, prefix_end(each)) for each in prefixes]))
            timeout = 2 * self._intervals.rpc_timeout
            await background_scanner(
                self._deps, cluster, DEFAULT_AUDIT_BYTES_PER_SECOND, timeout
            ).feed(progress, count.add)
            with_frames = list(count.resources)
            state.uncompressed_growth_bytes = count.file_growth
            state.next_count_at = now + _CHECKS_PER_COUNT * self._intervals.route_check
        else:
            state.counted_resources = stopped
            return keys
        self._deps.leadership.assert_held()
        await mark(cluster, keys, with_frames)
        for name in set(stopped).difference(with_frames):
            await unmark(cluster, keys, name)
        keys = await read_keys(cluster, keys.prefix)
        # Remember only those found with frames. So any other that is still stopped causes a new count.
        state.counted_resources = [name for name in keys.stopped if name in with_frames]
        return keys

    async def _api_servers_read_frames(self) -> bool:
        """Return whether all API servers run Kubernetes 1.38 or later, and so need no gateway."""
        if not _reads_frames(await self._deps.api.server_version()):
            return False
        fleet = await read_api_servers(self._deps.api)
        return not fleet.fault and all(_reads_frames(each.version) for each in fleet.servers)

    async def _readable(
        self, state: FrameState, cluster: ClusterClient, keys: GatewayKeys, kept: Sequence[str]
    ) -> dict[str, Condition]:
        """Return the condition Readable: whether every API server can read the stopped and `kept` resources.

        Resources that a configuration covers in its condition Converged are skipped. If none is left, there is
        no condition.
        """
        names = {*keys.stopped, *kept}
        for each in self._configurations:
            gateways = StorageCompressionStatus.from_object(each.obj).gateways
            if (
                each.etcd.cluster_id == cluster.cluster_id
                and gateways
                and not each.is_being_deleted
            ):
                names.difference_update(gateways.verified)
        if not names:
            return {}
        if state.route_checker is None or state.route_checker.prefix != keys.prefix:
            state.route_checker = RouteChecker(
                self._deps.api, self._deps.clock, keys.prefix, self._intervals.route_check
            )
        routes = await probe_routes(state.route_checker, cluster, sorted(names))
        direct = {address for each in routes.values() for address in each.bypassing_addresses}
        old = await servers_before_1_38(self._deps.api, direct) if direct else ()
        # `reads_now`: each API server was seen to use a gateway, or is not `old` (before 1.38) and needs none.
        # `stays_readable`: no served resource has a `unverified_reason` either.
        reads_now = readable_condition(routes, old) is None
        stays_readable = reads_now and not any(
            each.is_resource_served and each.unverified_reason for each in routes.values()
        )
        if not (stays_readable or await self._api_servers_read_frames()):
            # Alerts match this status and reason, so they are also used if an API server is merely unproven.
            # A `unverified_reason` can advise giving kubeadm the flags of the API servers' manifests. Unless
            # `reads_now`, those flags may be wrong, so show the faults instead.
            doubts = (each.unverified_reason for each in routes.values() if each.unverified_reason)
            faults = dict.fromkeys(doubts if reads_now else route_faults_to_report(routes.values()))
            message = f"etcd holds compressed values, and {'; '.join(faults)}"
            return {"Readable": Condition(False, "NotThroughGateways", message)}
        return {"Readable": Condition(True, "Readable", "every API server can read them")}

    def show_metrics(self) -> None:
        """Set the gauges of each watched etcd. An unwatched one gets none, and an alert relies on that."""
        for state in self:
            if state.keys is None:
                continue
            labels = state.ref.namespace, state.ref.name
            metrics.GATEWAY_RESOURCES.add_series(len(state.keys.resources), *labels)
            for kind, condition in state.conditions.items():
                status = "Unknown" if condition.status is None else str(condition.status)
                metrics.GATEWAY_CONDITION.add_series(1, *labels, kind, status, condition.reason)
            for record in state.keys.records:
                for resource, damaged_at in record.damaged_at.items():
                    metrics.GATEWAY_LAST_DAMAGE.add_series(
                        damaged_at, *labels, record.name, resource
                    )


def _controls(configuration: TrackedConfiguration, connection: ObjectRef) -> bool:
    """Return whether a configuration asks for gateways, and names this EtcdConnection."""
    spec = nested_mapping(configuration.obj, "spec")
    return (
        "gateway" in spec
        and configuration.ref.namespace == connection.namespace
        and nested_mapping(spec, "clusterRef").get("name") == connection.name
    )


def _reads_frames(version: Json) -> bool:
    server = read_version(version)
    return server is not None and can_compress(server)


async def _reversible(cluster: ClusterClient, target: Target, growth: int) -> Condition:
    """Return the condition Reversible: whether the quota has room for `growth` bytes more."""
    try:
        usage = await quota_usage(cluster, target.quota_bytes)
    except ClusterNotHealthy as error:
        return Condition(None, error.reason, str(error))
    return reversible_condition(AuditStatus(reversible=keeps_headroom(usage, growth)))
