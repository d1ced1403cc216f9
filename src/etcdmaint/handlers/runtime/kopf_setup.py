"""How kopf behaves in this operator: its settings and its login.

It only watches. A Kubernetes API that is away or answers 401 must not end the watches, so it is asked again
for ever; and the election is the operator's own, so there is no peering.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta

import aiohttp
import kopf

from etcdmaint.kube.auth.access import ApiAccess
from etcdmaint.kube.auth.session import open_session
from etcdmaint.kube.resources import FIELD_MANAGER

_CREDENTIALS_KEEP = timedelta(minutes=10)


class EndlessBackoff:
    """Pauses between attempts, without end: doubling to 30 s, jittered. May be iterated again."""

    def __iter__(self) -> Iterator[float]:
        pause = 0.5
        while True:
            yield pause * random.uniform(0.75, 1.25)  # noqa: S311  # to spread the load
            pause = min(30.0, pause * 2)


def make_settings(*, instance: str, namespaces: Sequence[str]) -> kopf.OperatorSettings:
    """The settings, in force before kopf's first request."""
    settings = kopf.OperatorSettings()
    settings.peering.standalone = True
    # Else kopf kills the process ten minutes after it has failed, also if it runs again by then.
    settings.process.ultimate_exiting_timeout = None
    settings.posting.enabled = False
    settings.posting.reporting_component = FIELD_MANAGER
    settings.posting.reporting_instance = instance
    # A thousand objects at a start would each keep a task, and all that was read of them, for 5 s.
    settings.queueing.idle_timeout = 0.01
    settings.queueing.error_delays = (1, 2, 3, 5, 8, 13, 21, 34, 60)
    # Each new watch checks whether etcd was restored.
    settings.watching.server_timeout = 45
    settings.watching.client_timeout = 55
    settings.watching.connect_timeout = 10
    settings.watching.reconnect_backoff = 1.0
    settings.watching.chunk_size = 100
    settings.networking.request_timeout = 30
    settings.networking.connect_timeout = 10
    settings.networking.error_backoffs = EndlessBackoff()
    settings.networking.enforce_retry_after = True
    settings.networking.trust_env = False
    # With Roles only there are no rights to list kinds or namespaces.
    settings.scanning.disabled = bool(namespaces)
    return settings


async def whole_answer(
    request: aiohttp.ClientRequest, handler: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    """Read an answer to its end, as long as kopf still asks again when that fails; watches have none.

    kopf reads it later, and takes an API server that ends in the middle, its own new login at that moment
    or a gateway's page for the end of everything.
    """
    response = await handler(request)
    if response.status < 400 and response.content_type != "application/json":
        response.close()
        raise aiohttp.ClientConnectionError(f"the answer is {response.content_type}")
    if request.url.query.get("watch") == "true":
        return response
    try:
        await response.read()
    except aiohttp.ClientPayloadError as error:
        raise aiohttp.ClientConnectionError(f"the answer was cut short: {error}") from error
    return response


def register_login(
    registry: kopf.OperatorRegistry, access: ApiAccess, *middlewares: aiohttp.ClientMiddlewareType
) -> None:
    """Log in with the very credentials that our own requests use.

    The session expires after ten minutes: a 401 that was a mistake must not end the watches.
    """
    again = False

    @kopf.on.login(registry=registry, errors=kopf.ErrorsMode.TEMPORARY, backoff=5)
    async def login(**_: object) -> kopf.AiohttpSession:
        nonlocal again
        if again:  # otherwise a server that refuses is asked as fast as it answers
            await asyncio.sleep(random.uniform(0.5, 1.5))  # noqa: S311  # to spread the load
        again = True
        return kopf.AiohttpSession(
            server=access.server,
            default_namespace=access.namespace,
            expiration=datetime.now(UTC) + _CREDENTIALS_KEEP,
            aiohttp_session=open_session(access, *middlewares, whole_answer),
        )
