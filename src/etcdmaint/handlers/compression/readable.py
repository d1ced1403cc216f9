"""Computes the condition Readable: whether every API server can read the compressed values (*frames*) in etcd.

An API server before Kubernetes 1.38 can read a frame only through a gateway, a proxy that decompresses it. So
this searches etcd for frames, and checks each API server's *route*: whether it reads through a gateway.
`CompressionController._act` calls it for the action CHECK_READABLE.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

from etcdmaint.api.conditions import Condition
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import EtcdmaintError, InvalidInput
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.etcd.types import KeyValue
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes
from etcdmaint.quantities import format_list
from etcdmaint.rollout.reconcile.advice import WATCH_ALL_NAMESPACES_ADVICE
from etcdmaint.rollout.reconcile.frames_left import (
    has_server_before_1_38,
    maybe_compressed_by_api_servers,
)
from etcdmaint.rollout.reconcile.observation import RolloutState
from etcdmaint.rollout.servers.readers import probe_routes, readable_condition, servers_before_1_38
from etcdmaint.rollout.servers.routes import RouteChecker
from etcdmaint.storage.frames.gateway_keys import stored_name, stored_resource
from etcdmaint.storage.frames.value_search import ValueSearch, is_encrypted, is_frame

# A search that finds nothing reads the whole resource. So it is repeated only at every sixth check of the
# routes: once an hour.
_CHECKS_PER_SEARCH: Final = 6

Matches = Callable[[KeyValue], bool]


class ReadableCheck:
    """Searches for frames, and keeps its searches between reconciles.

    Routes without a fault are checked again after `every` seconds.
    """

    def __init__(self, deps: ControllerDependencies, prefix: str, every: float) -> None:
        self.prefix = prefix
        self._deps = deps
        self._every = every
        self._checker = RouteChecker(deps.api, deps.clock, prefix, every)
        self._searches: dict[tuple[str, Matches], ValueSearch] = {}
        self._next_search_at: dict[tuple[str, Matches], float] = {}
        self._evidence: object = None

    async def observe(
        self,
        observation: RolloutState,
        cluster: ClusterClient,
        checked: Mapping[str, GatewayRoutes],
    ) -> RolloutState:
        """Return the observation `observation` with the resources that have frames, and with the
        condition Readable.

        `checked` has the routes that the gateways' condition Converged already reports on. Those resources are
        searched only if an API server bypasses the gateways.
        """
        # After a new audit or a new gateway policy, search again at once.
        evidence = observation.audit, observation.gateways and observation.gateways.policy_revision
        if evidence != self._evidence:
            self._evidence = evidence
            self._next_search_at = {}
        routes = {stored_name(name): each for name, each in checked.items()}
        names = [
            n
            for n in observation.resources_maybe_compressed
            if n not in routes or routes[n].is_bypassed
        ]
        try:
            with_frames = [name for name in names if await self._finds(cluster, name, is_frame)]
            observation = replace(
                observation,
                resources_found_compressed=tuple(
                    name for name in with_frames if name not in routes
                ),
            )
            # From Kubernetes 1.38 on, an API server reads frames itself.
            if not has_server_before_1_38(observation):
                return observation
            bypassed = {name: routes[name] for name in with_frames if name in routes}
            condition = await self._judge(observation, cluster, bypassed) if with_frames else None
            return replace(
                observation, readable=condition or await self._find_hidden(observation, cluster)
            )
        except EtcdmaintError as error:
            message = (
                f"it is not known whether every API server can read {format_list(names)}: {error}"
            )
            return replace(observation, readable=Condition(None, error.reason, message))

    async def _judge(
        self, observation: RolloutState, cluster: ClusterClient, bypassed: dict[str, GatewayRoutes]
    ) -> Condition | None:
        """Check the routes of the resources with frames, and return a condition if there is a problem."""
        # An operator that watches single namespaces may not check the API servers.
        if observation.watches_single_namespaces:
            return Condition(
                None,
                "ApiServerUnknown",
                f"etcd holds compressed values, and {WATCH_ALL_NAMESPACES_ADVICE}",
            )
        others = await probe_routes(
            self._checker, cluster, observation.resources_found_compressed or ()
        )
        return readable_condition(bypassed | others, await servers_before_1_38(self._deps.api))

    async def _find_hidden(
        self, observation: RolloutState, cluster: ClusterClient
    ) -> Condition | None:
        """Return a condition if encrypted values may contain frames that API servers have written.

        The operator cannot see such a frame, and no gateway can decompress it.
        """
        names = sorted(maybe_compressed_by_api_servers(observation))
        if not (hidden := [n for n in names if await self._finds(cluster, n, is_encrypted)]):
            return None
        message = (
            f"the encrypted {format_list(hidden)} may still be compressed, and an API server is older than "
            "1.38. Run `etcdmaint storage verify-downgrade` with the keys. If it verifies them, delete this "
            "object, and create it again"
        )
        return Condition(None, "NotVerified", message)

    async def _finds(self, cluster: ClusterClient, name: str, matches: Matches) -> bool:
        """Return whether the resource has a value that `matches`. By default, a miss counts for an hour."""
        key = (name, matches)
        now = self._deps.clock.monotonic()
        if now < self._next_search_at.get(key, now):
            return False
        try:
            start = Keyspace(self.prefix.encode()).prefix(*stored_resource(name))
        except InvalidInput:
            return False  # A selector need not name a resource.
        search = self._searches.setdefault(key, ValueSearch(start, matches))
        _, found = await ask_any_voter(cluster, search.finds)
        if not found:
            self._next_search_at[key] = now + _CHECKS_PER_SEARCH * self._every
        return found
