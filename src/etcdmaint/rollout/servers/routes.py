"""Checks whether each API server reads a resource through a gateway, or directly from etcd.

A *gateway* is a proxy that compresses values for API servers before Kubernetes 1.38. Such an API server cannot
read them if it *bypasses* the gateway. To find out, each API server is asked for an object that does not exist.
Each gateway counts such *probes* in its *record*, a key in etcd.

A resource's `GatewayRoutes` are the result. They are *proven* if they have no `fault`: every API server uses a
gateway. `bypassing_addresses` has the addresses of those that bypass, and `unverified_reason` says what the
answers cannot rule out.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime
from functools import partial

from etcdmaint.clock import Clock
from etcdmaint.compression.gateway_policy import GatewayRecord, records_prefix
from etcdmaint.compression.kubectl_names import unmatched_selector_warning
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.etcd.types import prefix_end
from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes, check_routes
from etcdmaint.kube.api_servers.known_servers import KnownApiServers, known_servers
from etcdmaint.kube.api_servers.kubeadm_flags import (
    KubeadmSettings,
    read_kubeadm_settings,
    why_upgrade_bypasses_gateways,
)
from etcdmaint.kube.client import Forbidden, KubeApi, MaybeUnreadable
from etcdmaint.storage.frames.gateway_keys import stored_resource


class RouteChecker:
    """Caches the `routes` of the API servers that store below `prefix`, by resource.

    They are checked again after `interval_seconds` seconds, while one has a fault, and when an API server has
    started: it may have other flags.
    """

    def __init__(self, api: KubeApi, clock: Clock, prefix: str, interval_seconds: float) -> None:
        self.prefix = prefix
        self.routes: dict[str, GatewayRoutes] = {}
        self.checked_at: datetime | None = None
        self._api = api
        self._clock = clock
        self._every = interval_seconds
        self._due = 0.0
        self._restart_marks = frozenset[str]()

    async def refresh(
        self, cluster: ClusterClient, names: Sequence[str], compressed: Collection[str] = ()
    ) -> bool:
        """Check these resources if that is due, and return whether it was. Raises EtcdError and KubeError.

        For those that are `compressed` now, a bypass has to be seen twice: a gateway may only be late in
        reporting what it has seen.
        """
        now = self._clock.monotonic()
        cached = self.checked_at is not None
        proven = {name for name, each in self.routes.items() if not each.fault}
        try:
            known = await known_servers(self._api, needs_pods=False, cached=cached)
            # These change when an API server restarts.
            marks = known.restart_marks
            fresh = cached and now < self._due and marks == self._restart_marks
            if fresh and self.routes.keys() == proven == set(names):
                return False
            routes = await self._check_all(cluster, names, compressed, known)
            # Compression can begin on a new proof, so that must not rest on the watch cache.
            if cached and any(not routes[name].fault for name in names if name not in proven):
                current = await known_servers(self._api, needs_pods=False)
                if current != known:
                    routes = await self._check_all(cluster, names, compressed, current)
        except Forbidden as error:
            routes = dict.fromkeys(names, GatewayRoutes(fault=str(error)))
            marks = frozenset()
        self.routes = routes
        self._restart_marks = marks
        self.checked_at, self._due = self._clock.now(), now + self._every
        return True

    async def _check_all(
        self,
        cluster: ClusterClient,
        names: Sequence[str],
        compressed: Collection[str],
        known: KnownApiServers,
    ) -> dict[str, GatewayRoutes]:
        """Check each resource. A flag that kubeadm would drop at its next upgrade counts as a fault too."""
        try:
            settings = await read_kubeadm_settings(self._api)
        except (MaybeUnreadable, Forbidden) as error:
            # kubeadm-config may be a frame, and the API server may bypass.
            settings = KubeadmSettings(fault=str(error))
        dropped = partial(why_upgrade_bypasses_gateways, settings, known.pods)
        routes = {}
        for name in names:
            checked = await self._check(cluster, name, known)
            if checked.is_bypassed and name in compressed:
                checked = await self._check(cluster, name, known)
            # `dropped` says why kubeadm may change the flags that lead through a gateway. Those of an API
            # server that already bypasses do not matter.
            doubt = dropped() and dropped(checked.bypassing_addresses)
            routes[name] = replace(
                checked,
                fault=checked.fault or doubt,
                unverified_reason=checked.unverified_reason or doubt,
            )
        return routes

    async def _check(
        self, cluster: ClusterClient, name: str, known: KnownApiServers
    ) -> GatewayRoutes:
        """Probe one resource. An apparent bypass does not count while gateways cannot write their records."""
        plural, _, group = name.partition(".")
        if unmatched := unmatched_selector_warning((group, plural)):
            return GatewayRoutes(fault=unmatched)
        probes = partial(count_probes, cluster, self.prefix)
        try:
            prefix = Keyspace(self.prefix.encode()).prefix(*stored_resource(name))
            routes = await check_routes(self._api, group, plural, prefix, probes, known)
        except (InvalidInput, Forbidden) as error:
            return GatewayRoutes(fault=str(error))
        if routes.is_bypassed and (fault := await why_gateways_cannot_report(cluster)):
            return replace(routes, fault=fault, is_bypassed=False, bypassing_addresses=())
        return routes


async def why_gateways_cannot_report(cluster: ClusterClient) -> str:
    """Return why gateways cannot write their records, or "". An uncounted probe then proves nothing."""
    _, alarms = await ask_any_voter(cluster, lambda member: member.alarms())
    return f"gateways cannot report while etcd has the alarm {alarms[0].kind}" if alarms else ""


async def read_gateway_records(cluster: ClusterClient, prefix: str) -> list[GatewayRecord]:
    """Read the records of the gateways that run for this storage prefix."""
    start = records_prefix(prefix)
    _, answer = await ask_any_voter(cluster, lambda member: member.range(start, prefix_end(start)))
    return [record for kv in answer.kvs if (record := GatewayRecord.parse(kv.value))]


async def count_probes(cluster: ClusterClient, prefix: str, key: str) -> int:
    """Count the requests for a key that all gateways have seen."""
    return sum(record.probes.get(key, 0) for record in await read_gateway_records(cluster, prefix))
