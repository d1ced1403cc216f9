"""Keeps kopf from resuming a watch in a history that a restore of etcd has replaced.

An API server does not refuse a watch from a revision that it has not reached. It waits for that revision, and
tells of no change before it.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from http import HTTPStatus

import aiohttp
from yarl import URL

from etcdmaint.kube.client import KubeApi, KubeError, Unavailable

log = logging.getLogger(__name__)

_EXPIRED = "1"
"""The API server answers a watch from this revision with 410 Gone, and kopf then lists anew."""


class WatchGuard:
    """A middleware for kopf's session. `on_gap` is given the plural of each kind that kopf lists again.

    It is also given each kind whose permissions or CRD are taken away, or given back.
    """

    def __init__(self, api: KubeApi, server: str, on_gap: Callable[[str], None]) -> None:
        self._api = api
        self._prefix = URL(server).path.rstrip("/")
        self._on_gap = on_gap
        self._refused: set[str] = set()
        self._resumable: dict[str, bool] = {}
        """For each path that was watched since its last list: whether the API has answered all along."""

    async def __call__(
        self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        """Send the request; a watch that may have missed something is sent so that it expires."""
        response, path = await self._send(request, handler), request.url.path
        # Lists and watches have a query. Discovery has none, and expects a 404.
        is_gone = response.status == HTTPStatus.NOT_FOUND and bool(request.url.query)
        if (is_gone or response.status == HTTPStatus.FORBIDDEN) != (path in self._refused):
            self._refused ^= {path}
            self._on_gap(path.rpartition("/")[2])
        if is_gone:
            # A 404 ends kopf. After this error, it asks again until the CRD is back or it sees the deletion.
            response.close()
            self._resumable[path] = False
            raise aiohttp.ClientConnectionError("the CRD of this kind is not installed")
        return response

    async def _send(
        self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        path, query = request.url.path, request.url.query
        if query.get("watch") != "true":
            response = await handler(request)
            if response.ok and self._resumable.pop(path, None) is not None:
                self._on_gap(path.rpartition("/")[2])
            return response
        resumable = self._resumable.get(path)
        # After an outage, a restored etcd may have passed the revision already.
        self._resumable[path] = False
        if resumable is False or (resumable and await self._is_behind(request)):
            request.url = request.url.update_query(resourceVersion=_EXPIRED)
            return await handler(request)
        response = await handler(request)
        self._resumable[path] = response.status < 500
        return response

    async def _is_behind(self, watch: aiohttp.ClientRequest) -> bool:
        """Whether the API server has not reached the revision of the watch, or does not say."""
        path = watch.url.path.removeprefix(self._prefix)
        try:
            page = await self._api.document(f"{path}?limit=1")
        except KubeError as error:
            return isinstance(error, Unavailable)
        since = watch.url.query.get("resourceVersion", "")
        present = str(page.get("metadata", {}).get("resourceVersion", ""))
        behind = since.isdecimal() and present.isdecimal() and int(present) < int(since)
        if behind:
            about = {"path": path, "from": since, "to": present}
            log.warning("the API server has gone back, as after a restore of etcd", extra=about)
        return behind
