"""Notices when the CRD of one of the operator's kinds is installed or deleted.

kopf reads the API server's discovery only at its start, because `make_settings` turns off its watch of CRDs.
So kopf must start again to watch a new kind, or to stop asking for a deleted one.
"""

from __future__ import annotations

import logging
from collections.abc import Collection
from contextlib import suppress
from http import HTTPStatus

import aiohttp

from etcdmaint.api.names import Resource
from etcdmaint.clock import Clock
from etcdmaint.errors import KubeError
from etcdmaint.kube.client import KubeApi, NotFound

log = logging.getLogger(__name__)

_POLL_SECONDS = 10.0


class ServedKinds:
    """Compares the kinds that kopf asks for with those that the API server serves.

    It sees kopf's requests as an aiohttp middleware. It sends no request while kopf watches every kind.
    """

    def __init__(self, api: KubeApi, clock: Clock, kinds: Collection[Resource]) -> None:
        self._api = api
        self._clock = clock
        self._kinds = kinds
        self._found: dict[str, bool] = {}
        """For each plural that kopf has asked for since its start: False if the last answer was 404."""
        self._discovered: dict[str, bool] = {}
        """For each path of the discovery that kopf has asked for since its start: whether it has the answer."""
        self._last_changes: dict[str, bool] = {}

    async def __call__(
        self, request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
    ) -> aiohttp.ClientResponse:
        """Send the request, and record what it has asked for."""
        url = request.url
        # Lists and watches have a query. Discovery has none.
        if url.query:
            self._found.setdefault(url.name, True)
            response = await handler(request)
            self._found[url.name] = response.status != HTTPStatus.NOT_FOUND
        else:
            self._discovered[url.path] = False
            response = await handler(request)
            self._discovered[url.path] = response.ok or response.status == HTTPStatus.NOT_FOUND
        return response

    async def wait_for_change(self) -> bool:
        """Wait until kopf must start again. Call this at each start of kopf.

        Return False if kopf has already been started again for the same change, which has not helped.
        """
        self._found.clear()
        self._discovered.clear()
        while True:
            await self._clock.sleep(_POLL_SECONDS)
            # A new start would only repeat a login or a discovery that is slow.
            if not (self._discovered and all(self._discovered.values())):
                continue
            # The controllers report an API server that fails.
            with suppress(KubeError):
                changes = await self._changes()
                is_new = changes != self._last_changes
                self._last_changes = changes
                if changes:
                    log.info("the installed kinds have changed", extra={"installed": changes})
                    return is_new

    async def _changes(self) -> dict[str, bool]:
        """Return True for each served kind that kopf does not ask for, and False for the opposite."""
        unwatched = [kind for kind in self._kinds if not self._found.get(kind.plural)]
        versions = {kind.api_version for kind in unwatched}
        served = {version: await self._plurals(version) for version in sorted(versions)}
        return {
            kind.kind: kind.plural not in self._found
            for kind in unwatched
            if (kind.plural in served[kind.api_version]) != (kind.plural in self._found)
        }

    async def _plurals(self, api_version: str) -> set[str]:
        try:
            discovery = await self._api.get_json(f"/apis/{api_version}")
        except NotFound:
            return set()
        return {each["name"] for each in discovery.get("resources") or ()}
