"""Keeps kopf from resuming a watch after a restore of etcd has taken the cluster back to an earlier revision.

An API server does not refuse a watch from a revision that it has not reached. It waits for that revision, and
reports no change until then. So `WatchGuard` makes such a watch expire, and kopf lists all objects again.

The guard writes that answer itself, because no request is sure to get it. An API server without a watch cache
answers even a watch from revision 1, with all history, until etcd is compacted.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from http import HTTPStatus

import aiohttp
from aiohttp.base_protocol import BaseProtocol
from yarl import URL

from etcdmaint.errors import KubeError
from etcdmaint.kube.client import KubeApi, Unavailable

log = logging.getLogger(__name__)

_EXPIRED = b'{"type": "ERROR", "object": {"kind": "Status", "reason": "Expired", "code": 410}}\n'
"""The event with which an API server ends a watch from too old a revision. kopf then lists anew."""
_EMPTY_WATCH = {"resourceVersion": "0", "fieldSelector": "metadata.name=etcdmaint-no-such-object"}
"""An API server accepts this at any revision, and sends no object."""


class WatchGuard:
    """Inspects each request of kopf's HTTP session, as an aiohttp middleware.

    It calls `on_gap` with a kind's plural whenever events may have been missed: when kopf lists the kind again,
    and when the kind's permissions or CRD are taken away or given back.
    """

    def __init__(self, api: KubeApi, server: str, on_gap: Callable[[str], None]) -> None:
        self._api = api
        self._prefix = URL(server).path.rstrip("/")
        self._on_gap = on_gap
        self._refused: set[str] = set()
        """The paths whose last request was forbidden, or found no CRD."""
        self._resumable: dict[str, bool] = {}
        """For each path that was watched since its last list: whether the API has answered all along."""

    async def __call__(
        self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        """Send the request, and report when access to its kind is lost or comes back."""
        response = await self._send(request, handler)
        path = request.url.path
        # Lists and watches have a query. Discovery has none, and expects a 404.
        is_gone = response.status == HTTPStatus.NOT_FOUND and bool(request.url.query)
        if (is_gone or response.status == HTTPStatus.FORBIDDEN) != (path in self._refused):
            # The path has just become refused, or is allowed again.
            self._refused ^= {path}
            self._on_gap(path.rpartition("/")[2])
        if is_gone:
            # A 404 would end kopf. It retries this error until the CRD is back, or kopf is restarted.
            response.close()
            self._resumable[path] = False
            raise aiohttp.ClientConnectionError("the CRD of this kind is not installed")
        return response

    async def _send(
        self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        """Send the request. A watch that may have missed events expires at once."""
        path = request.url.path
        query = request.url.query
        if query.get("watch") != "true":
            response = await handler(request)
            # This is no watch. If the path was watched before, kopf is listing the kind again.
            if response.ok and self._resumable.pop(path, None) is not None:
                self._on_gap(path.rpartition("/")[2])
            return response
        resumable = self._resumable.get(path)
        # If this request fails, the next watch must expire. During an outage etcd may be restored, and then
        # pass the watch's revision again, which no comparison would show.
        self._resumable[path] = False
        if resumable is False or (resumable and await self._is_behind(request)):
            return await _expire(request, handler)
        response = await handler(request)
        self._resumable[path] = response.status < 500
        return response

    async def _is_behind(self, watch: aiohttp.ClientRequest) -> bool:
        """Return whether the API server has not reached the watch's revision, or is unavailable."""
        path = watch.url.path.removeprefix(self._prefix)
        try:
            page = await self._api.get_json(f"{path}?limit=1")
        except KubeError as error:
            return isinstance(error, Unavailable)
        watch_revision = watch.url.query.get("resourceVersion", "")
        server_revision = str(page.get("metadata", {}).get("resourceVersion", ""))
        behind = (
            watch_revision.isdecimal()
            and server_revision.isdecimal()
            and int(server_revision) < int(watch_revision)
        )
        if behind:
            log_fields = {"path": path, "from": watch_revision, "to": server_revision}
            log.warning(
                "the API server has gone back, as after a restore of etcd", extra=log_fields
            )
        return behind


async def _expire(
    watch: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """Send an empty watch in place of this one. Pass on its failure, or answer that the watch has expired.

    A list would not do. While only watches fail, kopf must back off, and not list all objects each second.
    """
    watch.url = watch.url.update_query(_EMPTY_WATCH)
    response = await handler(watch)
    if response.ok:
        response.close()
        protocol = BaseProtocol(asyncio.get_running_loop())
        response.content = aiohttp.StreamReader(protocol, limit=len(_EXPIRED))
        response.content.feed_data(_EXPIRED)
        response.content.feed_eof()
    return response
