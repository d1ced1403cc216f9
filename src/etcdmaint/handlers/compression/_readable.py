"""Looks for frames that an API server before 1.38 meets without a gateway: the condition Readable."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

from etcdmaint.api.conditions import Condition
from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import EtcdmaintError, InvalidInput
from etcdmaint.etcd.cluster import ClusterClient, ask_any
from etcdmaint.etcd.types import KeyValue
from etcdmaint.handlers.runtime.dependencies import Dependencies
from etcdmaint.kube.api_servers import Routes
from etcdmaint.quantities import format_list
from etcdmaint.rollout._advice import WATCH_ALL
from etcdmaint.rollout._frames_left import given_to_api_servers, has_old_server
from etcdmaint.rollout._readers import old_servers, probe_routes, readable_condition
from etcdmaint.rollout.observation import Observation
from etcdmaint.rollout.routes import RouteChecker
from etcdmaint.storage._value_search import ValueSearch, is_encrypted, is_frame
from etcdmaint.storage.gateway_keys import stored_name, stored_resource

# To find nothing, a whole resource is read. That is repeated at every sixth check of the routes: once an hour.
_CHECKS_PER_SEARCH: Final = 6

Matches = Callable[[KeyValue], bool]


class ReadableCheck:
    """Keeps its searches between reconciles. Routes without a fault are checked again after `every` seconds."""

    def __init__(self, deps: Dependencies, prefix: str, every: float) -> None:
        self.prefix = prefix
        self._deps = deps
        self._every = every
        self._checker = RouteChecker(deps.api, deps.clock, prefix, every)
        self._searches: dict[tuple[str, Matches], ValueSearch] = {}
        self._due: dict[tuple[str, Matches], float] = {}
        self._evidence: object = None

    async def observe(
        self, seen: Observation, cluster: ClusterClient, checked: Mapping[str, Routes]
    ) -> Observation:
        """Add the result. `checked` are the routes on which the gateways' condition Converged reports."""
        evidence = seen.audit, seen.gateways and seen.gateways.policy_revision
        if evidence != self._evidence:
            self._evidence, self._due = evidence, {}
        routes = {stored_name(name): each for name, each in checked.items()}
        names = [n for n in seen.may_have_frames if n not in routes or routes[n].bypassed]
        try:
            found = [name for name in names if await self._finds(cluster, name, is_frame)]
            seen = replace(seen, with_frames=tuple(name for name in found if name not in routes))
            if not has_old_server(seen):
                return seen
            bypassed = {name: routes[name] for name in found if name in routes}
            condition = await self._judge(seen, cluster, bypassed) if found else None
            return replace(seen, readable=condition or await self._find_hidden(seen, cluster))
        except EtcdmaintError as error:
            message = (
                f"it is not known whether every API server can read {format_list(names)}: {error}"
            )
            return replace(seen, readable=Condition(None, error.reason, message))

    async def _judge(
        self, seen: Observation, cluster: ClusterClient, bypassed: dict[str, Routes]
    ) -> Condition | None:
        if seen.namespaced:
            return Condition(
                None, "ApiServerUnknown", f"etcd holds compressed values, and {WATCH_ALL}"
            )
        others = await probe_routes(self._checker, cluster, seen.with_frames or ())
        return readable_condition(bypassed | others, await old_servers(self._deps.api))

    async def _find_hidden(self, seen: Observation, cluster: ClusterClient) -> Condition | None:
        """No gateway helps with a frame inside the encryption."""
        names = sorted(given_to_api_servers(seen))
        if not (hidden := [n for n in names if await self._finds(cluster, n, is_encrypted)]):
            return None
        message = (
            f"the encrypted {format_list(hidden)} may still be compressed, and an API server is older than "
            "1.38. Run `etcdmaint storage verify-downgrade` with the keys. If it verifies them, delete this "
            "object, and create it again"
        )
        return Condition(None, "NotVerified", message)

    async def _finds(self, cluster: ClusterClient, name: str, matches: Matches) -> bool:
        key, now = (name, matches), self._deps.clock.monotonic()
        if now < self._due.get(key, now):
            return False
        try:
            start = Keyspace(self.prefix.encode()).prefix(*stored_resource(name))
        except InvalidInput:
            return False  # A selector need not name a resource.
        search = self._searches.setdefault(key, ValueSearch(start, matches))
        _, found = await ask_any(cluster, search.finds)
        if not found:
            self._due[key] = now + _CHECKS_PER_SEARCH * self._every
        return found
