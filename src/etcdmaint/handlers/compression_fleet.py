"""Reports whether all API servers have loaded the file of a StorageCompressionConfiguration."""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from functools import partial
from typing import Final

from etcdmaint.api.compression import ApiServerRow
from etcdmaint.api.conditions import Condition
from etcdmaint.clock import Clock
from etcdmaint.compression.policy import Policy
from etcdmaint.compression.resources import Keyspace, named
from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.handlers.compression_routes import count_probes, read_records
from etcdmaint.kube.api_servers import api_server_processes, probes_seen, served_resource
from etcdmaint.kube.client import Forbidden, KubeApi
from etcdmaint.kube.fleet import Fleet, FleetServer, read_fleet
from etcdmaint.storage.migration_plan import group_and_plural

BEHIND_GATEWAY: Final = "BehindGateway"
# Beside those that the policy names. Each takes seconds where no gateway is in the way.
_MORE_RESOURCES: Final = 3


def has_policy(server: FleetServer, policy: Policy) -> bool:
    """Whether an API server follows this policy. One without a file compresses nothing."""
    if server.loaded is None:
        return False
    return server.loaded.hash == policy.hash or not (server.loaded.hash or policy.compresses)


def converged(fleet: Fleet, policy: Policy, behind: Collection[str] = ()) -> Condition:
    """The condition Converged. `behind` has the addresses of API servers that compress behind a gateway."""
    if behind:
        message = (
            f"API server {', '.join(sorted(behind))} compresses and reads etcd through a gateway, so even "
            "updates that change nothing are written: connect it to etcd directly"
        )
        return Condition(False, BEHIND_GATEWAY, message)
    others = [s.address for s in fleet.servers if s.loaded and not has_policy(s, policy)]
    if others:
        differ = len({each.loaded.hash for each in fleet.servers if each.loaded}) > 1
        message = (
            f"the policy is not loaded by API server {', '.join(others)}: with kubeadm, run `etcdmaint "
            "compression install` on its host"
        )
        return Condition(False, "FilesDiffer" if differ else "NotLoaded", message)
    if fleet.fault:
        return Condition(None, "ApiServerUnknown", fleet.fault)
    return Condition(True, "Converged", "every API server has loaded the policy")


def server_rows(fleet: Fleet, policy: Policy) -> tuple[ApiServerRow, ...]:
    """List the API servers as the status does."""
    return tuple(
        ApiServerRow(
            address=each.address,
            version=each.version.get("gitVersion"),
            hash=each.loaded.hash if each.loaded else None,
            current=has_policy(each, policy) if each.loaded else None,
        )
        for each in fleet.servers
    )


class FleetObserver:
    """Asks the API servers again when one has restarted or was not ready, and else after `every` seconds."""

    def __init__(self, api: KubeApi, clock: Clock, every: float) -> None:
        self._api = api
        self._clock = clock
        self._every = every
        self._due = 0.0
        self._processes = frozenset[str]()
        self._behind: list[str] | None = None
        self.fleet = Fleet()

    async def refresh(self, *, now: bool = False) -> Fleet:
        """Ask them if that is due, or `now`. Raises KubeError."""
        processes = frozenset[str]()
        # `read_fleet` reports it.
        with suppress(Forbidden):
            processes = await api_server_processes(self._api)
        moment = self._clock.monotonic()
        if now or self.fleet.fault or processes != self._processes or moment >= self._due:
            self.fleet, self._behind = await read_fleet(self._api), None
            self._processes, self._due = processes, moment + self._every
        return self.fleet

    async def converged(self, cluster: ClusterClient, prefix: str, policy: Policy) -> Condition:
        """The condition Converged, as of the last `refresh`. Raises EtcdError and KubeError."""
        if self._behind is None:
            servers = self.fleet.servers if await read_records(cluster, prefix) else ()
            self._behind = [
                each.address
                for each in servers
                if await self._is_behind(each, cluster, prefix, policy)
            ]
        return converged(self.fleet, policy, self._behind)

    async def _is_behind(
        self, server: FleetServer, cluster: ClusterClient, prefix: str, policy: Policy
    ) -> bool:
        """Whether a gateway sees this API server read a resource that the API server compresses."""
        if server.loaded is None or not server.loaded.hash:
            return False
        names = sorted(server.loaded.selected)[:_MORE_RESOURCES]
        if has_policy(server, policy):
            names += [named(*each) for each, rule in policy.selected.items() if rule.compresses]
        api, probes = self._api.at(server.address), partial(count_probes, cluster, prefix)
        try:
            for name in dict.fromkeys(name for name in names if "*" not in name):
                # The keys of a built-in resource that is newer than this release are not known.
                with suppress(InvalidInput):
                    keys = Keyspace(prefix.encode()).prefix(*group_and_plural(name))
                    resource = await served_resource(api, *group_and_plural(name))
                    if resource and await probes_seen(api, resource, keys.decode(), probes):
                        return True
        finally:
            await api.close()
        return False
