"""Asks every API server which compression file it has loaded, and whether that is the wanted one.

The *fleet* is all API servers of the cluster. It has *converged* when each has the policy's file.
An API server reads the file once, when it starts, and reports its hash at /metrics. Kubernetes does not compare
the hashes. API servers with different files undo each other's writes, and one older than 1.38 cannot read them.

A *frame* is a compressed value. A *gateway* is a proxy in front of etcd that compresses for older API servers.
An API server is *behind* one if it reads through it, which a *probe* shows: a read that the gateway counts.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from etcdmaint.api.compression import ApiServerRow
from etcdmaint.api.conditions import Condition
from etcdmaint.clock import Clock
from etcdmaint.compression.policy import Policy
from etcdmaint.compression.resources import Keyspace, resource_display_name
from etcdmaint.errors import InvalidInput, KubeError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.kube.api_servers.gateway_routes import send_and_count_probes, served_resource
from etcdmaint.kube.api_servers.known_servers import ApiServerPod, KnownApiServers, known_servers
from etcdmaint.kube.client import Forbidden, Json, KubeApi
from etcdmaint.rollout.plan import group_and_plural
from etcdmaint.rollout.published_policy import can_compress, read_version
from etcdmaint.rollout.servers.routes import count_probes, read_gateway_records

BEHIND_GATEWAY: Final = "BehindGateway"
# How many resources are probed for a gateway, apart from those that the policy names. Without a gateway, each
# probe takes seconds.
_MORE_RESOURCES: Final = 3
_LABEL: Final = re.compile(r'(\w+)="([^"]*)"')
_STARTED: Final = re.compile(r"^process_start_time_seconds (\S+)", re.MULTILINE)
_FRAMES: Final = ("deflate", "stored")


@dataclass(frozen=True, slots=True)
class LoadedPolicy:
    """What the metrics of one API server show about compression.

    `hash` is that of its file, or "" without one.
    `process_start_time` is its start time, which differs after a restart.
    Since then, it has read or written compressed values of the resources in `resources_seen_compressed`, and
    has found that its file selects those in `selected_resources`.
    """

    hash: str = ""
    process_start_time: str = ""
    resources_seen_compressed: frozenset[str] = frozenset()
    selected_resources: frozenset[str] = frozenset()

    @classmethod
    def parse(cls, metrics: str) -> LoadedPolicy:
        """Read the page /metrics, with the labels of Kubernetes 1.38."""
        framed = set[str]()
        selected = set[str]()
        for labels in _samples(metrics, "operations_total"):
            is_frame = labels.get("outcome") in _FRAMES
            if is_frame:
                framed.add(labels["resource"])
            # Reading a compressed value does not show that the present file selects its resource.
            if not is_frame or labels.get("operation") == "to_storage":
                selected.add(labels["resource"])
        digest = next((each["hash"] for each in _samples(metrics, "last_config_info")), "")
        started = _STARTED.search(metrics)
        return cls(digest, started[1] if started else "", frozenset(framed), frozenset(selected))


def _samples(metrics: str, name: str) -> Iterator[dict[str, str]]:
    """Yield the labels of each sample of a compression metric that is not 0."""
    pattern = rf"^apiserver_storage_compression_{name}\{{([^}}]*)\}} (?!0$)"
    for labels in re.findall(pattern, metrics, re.MULTILINE):
        yield dict(_LABEL.findall(labels))


@dataclass(frozen=True, slots=True)
class ObservedApiServer:
    """One API server at `host:port`, with its answer to /version. `fault` says why `loaded_policy` is None."""

    address: str
    version: Json = field(default_factory=dict)
    loaded_policy: LoadedPolicy | None = None
    fault: str = ""


@dataclass(frozen=True, slots=True)
class ApiServerSet:
    """The API servers that publish an address. `incomplete_reason` says why there may be more."""

    servers: tuple[ObservedApiServer, ...] = ()
    incomplete_reason: str = ""
    pods: tuple[ApiServerPod, ...] = field(default=(), compare=False)
    """Also those of the API servers that are down."""

    @property
    def fault(self) -> str:
        """Why the file of some API server is not known; "" if all are."""
        faults = [f"API server {each.address} {each.fault}" for each in self.servers if each.fault]
        return "; ".join(filter(None, [*faults, self.incomplete_reason]))

    @property
    def addresses_before_1_38(self) -> list[str]:
        """The addresses of the API servers whose release cannot compress."""
        versions = ((each.address, read_version(each.version)) for each in self.servers)
        return [address for address, version in versions if version and not can_compress(version)]

    @property
    def loaded_policy_hashes(self) -> frozenset[str]:
        """The hashes of the compression files that are loaded."""
        return frozenset(each.loaded_policy.hash for each in self.servers if each.loaded_policy) - {
            ""
        }

    @property
    def resources_seen_compressed(self) -> frozenset[str]:
        """The resources of which any API server has seen frames."""
        return frozenset().union(
            *(
                each.loaded_policy.resources_seen_compressed
                for each in self.servers
                if each.loaded_policy
            )
        )


async def read_api_servers(api: KubeApi, known: KnownApiServers | None = None) -> ApiServerSet:
    """Ask each API server at its own address. They are listed unless they are `known`.

    Raises KubeError while the Kubernetes API does not answer.
    """
    try:
        known = known or await known_servers(api)
    except Forbidden as error:
        return ApiServerSet(incomplete_reason=f"the API servers cannot be listed: {error}")
    # One after the other: each page of metrics has megabytes.
    servers = [await read_server(api, address) for address in known.addresses or (api.address,)]
    return ApiServerSet(tuple(servers), known.incomplete_reason, known.pods)


async def read_server(api: KubeApi, address: str) -> ObservedApiServer:
    """Ask one API server. Its file counts as loaded once it is ready."""
    server = api.for_server(address)
    version: Json = {}
    try:
        version = await server.server_version()
        await server.get_text("/readyz")
        return ObservedApiServer(
            address, version, LoadedPolicy.parse(await server.get_text("/metrics"))
        )
    except KubeError as error:
        how = "denies access" if isinstance(error, Forbidden) else "is not ready"
        return ObservedApiServer(address, version, fault=f"{how}: {error}")
    finally:
        await server.close()


def has_policy(server: ObservedApiServer, policy: Policy) -> bool:
    """Whether an API server follows this policy. One without a file compresses nothing."""
    if server.loaded_policy is None:
        return False
    return server.loaded_policy.hash == policy.hash or not (
        server.loaded_policy.hash or policy.compresses
    )


def converged_condition(
    api_servers: ApiServerSet, policy: Policy, behind: Collection[str] = ()
) -> Condition:
    """The condition Converged. `behind` has the addresses of API servers that compress behind a gateway."""
    if behind:
        message = (
            f"API server {', '.join(sorted(behind))} compresses and reads etcd through a gateway, so even "
            "updates that change nothing are written: connect it to etcd directly"
        )
        return Condition(False, BEHIND_GATEWAY, message)
    others = [
        s.address for s in api_servers.servers if s.loaded_policy and not has_policy(s, policy)
    ]
    if others:
        differ = (
            len({each.loaded_policy.hash for each in api_servers.servers if each.loaded_policy}) > 1
        )
        message = (
            f"the policy is not loaded by API server {', '.join(others)}: with kubeadm, run `etcdmaint "
            "compression install` on its host"
        )
        if old := api_servers.addresses_before_1_38:
            message = f"API server {', '.join(old)} cannot compress: upgrade it to Kubernetes 1.38"
            if len(old) == len(api_servers.servers):
                message += ", or run `etcdmaint gateway enable RESOURCE`"
        return Condition(False, "FilesDiffer" if differ else "NotLoaded", message)
    if api_servers.fault:
        return Condition(None, "ApiServerUnknown", api_servers.fault)
    return Condition(True, "Converged", "every API server has loaded the policy")


def server_rows(api_servers: ApiServerSet, policy: Policy) -> tuple[ApiServerRow, ...]:
    """List the API servers as the status does."""
    return tuple(
        ApiServerRow(
            address=each.address,
            version=each.version.get("gitVersion"),
            hash=each.loaded_policy.hash if each.loaded_policy else None,
            current=has_policy(each, policy) if each.loaded_policy else None,
        )
        for each in api_servers.servers
    )


class ApiServersObserver:
    """Caches the fleet. It asks again if a server has restarted or was not ready, or after
    `interval_seconds` seconds.
    """

    def __init__(self, api: KubeApi, clock: Clock, interval_seconds: float) -> None:
        self._api = api
        self._clock = clock
        self._every = interval_seconds
        self._due = 0.0
        self._restart_marks = frozenset[str]()
        # The addresses of the API servers behind a gateway.
        # None until `converged` has probed this `api_servers`.
        self._behind: list[str] | None = None
        self.api_servers = ApiServerSet()

    async def refresh(self, *, force: bool = False) -> ApiServerSet:
        """Return the fleet, and ask it first if that is due. Raises KubeError.

        With `force`, it always asks, and lists the API servers without the watch cache.
        """
        known = None
        # `read_api_servers` tries again, and reports a missing right.
        with suppress(Forbidden):
            known = await known_servers(self._api, needs_pods=False, cached=not force)
        moment = self._clock.monotonic()
        # These change when an API server restarts, and so may have loaded another file.
        marks = known.restart_marks if known else frozenset()
        if force or self.api_servers.fault or marks != self._restart_marks or moment >= self._due:
            self.api_servers = await read_api_servers(self._api, known)
            self._behind = None
            self._restart_marks, self._due = marks, moment + self._every
        return self.api_servers

    async def converged(self, cluster: ClusterClient, prefix: str, policy: Policy) -> Condition:
        """The condition Converged, as of the last `refresh`. Raises EtcdError and KubeError."""
        if self._behind is None:
            # Gateways keep records in etcd. Without any, no API server can be behind one.
            servers = (
                self.api_servers.servers if await read_gateway_records(cluster, prefix) else ()
            )
            self._behind = [
                each.address
                for each in servers
                if await self._is_behind(each, cluster, prefix, policy)
            ]
        return converged_condition(self.api_servers, policy, self._behind)

    async def _is_behind(
        self, server: ObservedApiServer, cluster: ClusterClient, prefix: str, policy: Policy
    ) -> bool:
        """Whether a gateway sees this API server read a resource that the API server compresses."""
        if server.loaded_policy is None or not server.loaded_policy.hash:
            return False
        names = sorted(server.loaded_policy.selected_resources)[:_MORE_RESOURCES]
        if has_policy(server, policy):
            names += [
                resource_display_name(*each)
                for each, rule in policy.selected.items()
                if rule.compresses
            ]
        api = self._api.for_server(server.address)
        probes = partial(count_probes, cluster, prefix)
        try:
            for name in dict.fromkeys(name for name in names if "*" not in name):
                # The keys of a built-in resource that is newer than this release are not known.
                with suppress(InvalidInput):
                    keys = Keyspace(prefix.encode()).prefix(*group_and_plural(name))
                    resource = await served_resource(api, *group_and_plural(name))
                    if resource and await send_and_count_probes(
                        api, resource, keys.decode(), probes
                    ):
                        return True
        finally:
            await api.close()
        return False
