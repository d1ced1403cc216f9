"""Finds out which user creates the objects of a resource, from the requests that API servers are serving.

A stored object does not name its creator. API Priority and Fairness lists the requests of the moment, so
polling it samples them. A writer that is slow may never be seen. No body of a request is read.

A *brake* denies new objects for a while, to stop a flood of them. Its *scope* names the resource, and perhaps a
namespace.
"""

from __future__ import annotations

import asyncio
import math
from collections import Counter
from collections.abc import AsyncIterator, Collection, Iterator
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Final

from etcdmaint.api.brake import BrakeScope
from etcdmaint.clock import Clock
from etcdmaint.compression.resources import alias_target, resource_display_name
from etcdmaint.kube.api_servers.known_servers import published_addresses
from etcdmaint.kube.client import KubeApi

_DUMP: Final = "/debug/api_priority_and_fairness/dump_requests?includeRequestDetails=1"
# Pause between polls, because a dump takes a lock in the API server that every request needs.
_POLL_SECONDS: Final = 0.05
_REMEMBERED_SECONDS: Final = 300.0
# A user is the only candidate with this share of at least so many requests.
_MIN_REQUESTS = 10
_MIN_SHARE = 0.8
_MAX_REQUESTS: Final = 400


class CreatorSampler:
    """Samples the requests that create objects in one brake scope, and ranks the users who send them."""

    def __init__(self, scope: BrakeScope, clock: Clock) -> None:
        self.scope = scope
        self._clock = clock
        self._seen: dict[tuple[str, str], tuple[float, dict[str, str]]] = {}
        """When each request was seen, and its row, by its user and the time of its arrival."""

    def _users(self, **cells: str) -> Counter[str]:
        """Count the recent requests by user. `cells` are column values that a request's row must have."""
        since = self._clock.monotonic() - _REMEMBERED_SECONDS
        rows = (row for seen_at, row in self._seen.values() if seen_at >= since)
        return Counter(row["UserName"] for row in rows if cells.items() <= row.items())

    @property
    def dominant_user(self) -> str:
        """The user who has sent nearly all recent requests, or "" if there is none or too few were seen."""
        users = self._users()
        min_requests = _MIN_SHARE * users.total() if users.total() >= _MIN_REQUESTS else math.inf
        return next((user for user, requests in users.items() if requests >= min_requests), "")

    def note_nothing_stored(self, since: float) -> None:
        """Mark the requests seen since this time as idle: the caller has seen no new objects meanwhile."""
        for seen_at, row in self._seen.values():
            if seen_at >= since:
                row["Idle"] = "yes"

    @property
    def users_seen_without_growth(self) -> Collection[str]:
        """The users who were seen while nothing was stored."""
        return self._users(Idle="yes")

    def candidates(self, namespace: str, without: Collection[str]) -> tuple[str, ...]:
        """Return the users who may be the writer, the likeliest first, except those in `without`.

        A candidate has at least two requests, and a quarter of those of the remaining users. Most patches
        create nothing, so they come last. So do other namespaces, which the writer may have left.
        """
        ranked = list[str]()
        for where in ({"Namespace": namespace}, {}) if namespace else ({},):
            for verb in ({"Verb": "create"}, {}):
                users = self._users(**where, **verb)
                min_requests = max(
                    2, sum(n for user, n in users.items() if user not in without) / 4
                )
                ranked += (
                    u for u, n in users.most_common() if n >= min_requests and u not in without
                )
        return tuple(dict.fromkeys(ranked))

    async def observe(self, api: KubeApi, seconds: float) -> None:
        """Poll for at most so many seconds. Raises KubeError.

        Every API server must answer: the flood may go through one, and an innocent client through another.
        """
        began = self._clock.monotonic()
        async with _api_servers(api) as servers:
            while (now := self._clock.monotonic()) < began + seconds:
                for dump in await asyncio.gather(*(server.get_text(_DUMP) for server in servers)):
                    # Each poll counts a user once, so a few requests that hang weigh little.
                    rows = {row["UserName"]: row for row in _requests_in(dump, self.scope)}
                    for user, row in rows.items():
                        self._seen.setdefault((user, row["ArriveTime"]), (now, row))
                self._seen = dict(list(self._seen.items())[-_MAX_REQUESTS:])
                # Stop early once one user dominates, and this call has seen enough requests itself.
                if (
                    self.dominant_user
                    and sum(seen_at >= began for seen_at, _ in self._seen.values()) >= _MIN_REQUESTS
                ):
                    return
                await self._clock.sleep(_POLL_SECONDS)


@asynccontextmanager
async def _api_servers(api: KubeApi) -> AsyncIterator[list[KubeApi]]:
    """Yield a client for each API server, or only `api` if at most one address is published."""
    addresses = await published_addresses(api)
    async with AsyncExitStack() as stack:
        servers = [api.for_server(address) for address in addresses] if len(addresses) > 1 else []
        for server in servers:
            stack.push_async_callback(server.close)
        yield servers or [api]


def _requests_in(dump: str, scope: BrakeScope) -> Iterator[dict[str, str]]:
    """Parse a dump, and yield each create or patch request in the scope, as its cells by column name."""
    header, *rows = ([cell.strip() for cell in line.split(",")] for line in dump.split("\n"))
    for cells in (row for row in rows if len(row) == len(header)):
        request = dict(zip(header, cells, strict=True))
        resource = request.get("APIVersion", "").rpartition("/")[0], request.get("Resource", "")
        if (
            request.get("Verb") in ("create", "patch")
            and not request["SubResource"]
            # An alias counts as the resource that stores it: events.k8s.io's Events as the core group's.
            and resource_display_name(*(alias_target(*resource) or resource)) == scope.resource
            and scope.namespace in ("", request["Namespace"])
        ):
            yield request
