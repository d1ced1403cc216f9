"""How kopf is told to behave."""

import asyncio
import itertools
from collections.abc import AsyncIterator
from datetime import UTC, datetime

import aiohttp
import kopf
import pytest
from aiohttp import web
from kubernetes.aio.client.configuration import Configuration

from etcdmaint.handlers.process import kopf_setup
from etcdmaint.kube.auth.access import ApiAccess


def test_patience_with_the_api_server_has_no_end_and_begins_anew_each_time() -> None:
    """A LIST that fails longer than the back-offs last would end the operator."""
    patience = kopf_setup.EndlessBackoff()
    first = list(itertools.islice(patience, 1000))
    assert max(first) <= 37.5
    assert min(first[10:]) >= 22.0
    assert next(iter(patience)) < 1.0


async def logged_in(server: str) -> kopf.AiohttpSession:
    configuration = Configuration(host=server, api_key={"BearerToken": "Bearer x.y"})
    configuration.proxy = None
    registry = kopf.OperatorRegistry()
    kopf_setup.register_login(registry, ApiAccess(configuration, "ns"))
    (handler,) = registry._activities.get_all_handlers()
    info = await handler.fn()
    assert isinstance(info, kopf.AiohttpSession)
    return info


async def test_kopf_logs_in_again_after_ten_minutes(half_an_answer: str) -> None:
    info = await logged_in(half_an_answer)
    async with info.aiohttp_session as session, session.get(f"{half_an_answer}/none") as response:
        assert response.status == 404
    assert info.expiration is not None
    left = info.expiration - datetime.now(UTC)
    assert 500 < left.total_seconds() <= 600
    assert "x.y" not in repr(info)


@pytest.fixture
async def half_an_answer() -> AsyncIterator[str]:
    """A server that begins each answer; it breaks off, but a watch it keeps open."""

    async def answer(request: web.Request) -> web.StreamResponse:
        begun = web.StreamResponse(headers={"Content-Type": "application/json"})
        begun.content_length = 1000
        await begun.prepare(request)
        await begun.write(b'{"kind": ')
        assert request.transport is not None
        if request.query.get("watch") == "true":
            await asyncio.Event().wait()
        request.transport.abort()
        return begun

    async def page(request: web.Request) -> web.Response:
        return web.Response(text="<html>log in</html>", content_type="text/html")

    app = web.Application()
    app.router.add_get("/apis", answer)
    app.router.add_get("/apis/page", page)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    yield f"http://127.0.0.1:{runner.addresses[0][1]}/apis"
    await runner.cleanup()


async def test_an_answer_that_is_cut_short_fails_where_kopf_asks_again(half_an_answer: str) -> None:
    """Read later, as kopf does, it would end the operator."""
    async with (await logged_in(half_an_answer)).aiohttp_session as session:
        with pytest.raises(aiohttp.ClientConnectionError):
            await session.request(method="get", url=half_an_answer)


@pytest.mark.parametrize("query", ["", "?watch=true"])
async def test_a_gateways_page_fails_where_kopf_asks_again(half_an_answer: str, query: str) -> None:
    """It is no list and no event."""
    async with (await logged_in(half_an_answer)).aiohttp_session as session:
        with pytest.raises(aiohttp.ClientConnectionError, match="text/html"):
            await session.request(method="get", url=f"{half_an_answer}/page{query}")


async def test_a_watch_is_begun_without_waiting_for_its_end(half_an_answer: str) -> None:
    async with (await logged_in(half_an_answer)).aiohttp_session as session, asyncio.timeout(60):
        response = await session.request(method="get", url=f"{half_an_answer}?watch=true")
        assert await response.content.readany() == b'{"kind": '
        response.close()
