"""When a watch is resumed, and when it is made to expire. The answers stand in for an API server."""

import json
from unittest.mock import AsyncMock, Mock

import aiohttp
import pytest
from yarl import URL

from etcdmaint.handlers.process.watch_guard import WatchGuard

SERVER, PATH = "https://proxy/clusters/one", "/apis/etcdmaint.io/v1alpha1/etcdconnections"
WATCH = "watch=true&resourceVersion=500"
GONE = 410


def guarded(revision):
    api = Mock(get_json=AsyncMock(return_value={"metadata": {"resourceVersion": str(revision)}}))
    gaps = []
    guard = WatchGuard(api, SERVER, gaps.append)

    async def send(query, status=200):
        """Return the revision that was sent, or the code of the event that the guard answers with."""
        request = Mock(url=URL(f"{SERVER}{PATH}?{query}"))
        answer = Mock(status=status, ok=status < 400, content=None)
        handler = AsyncMock(side_effect=[answer if status else aiohttp.ClientConnectionError()])
        if content := (await guard(request, handler)).content:
            assert request.url.query["resourceVersion"] == "0"
            answer.close.assert_called_once()
            return json.loads(await content.read())["object"]["code"]
        return request.url.query.get("resourceVersion")

    return send, gaps, api


@pytest.mark.parametrize(("revision", "resumed_at"), [(500, "500"), (900, "500"), (499, GONE)])
async def test_a_watch_is_resumed_only_at_a_revision_that_the_server_has_reached(
    revision, resumed_at
):
    send, _, api = guarded(revision)
    assert [await send(WATCH), await send(WATCH)] == ["500", resumed_at]
    api.get_json.assert_awaited_once_with(f"{PATH}?limit=1")


async def test_after_an_outage_all_is_listed_although_etcd_has_passed_the_old_revision():
    send, gaps, _ = guarded(900)
    await send("limit=100")
    await send(WATCH)
    with pytest.raises(aiohttp.ClientConnectionError):
        await send(WATCH, status=0)
    assert [await send(WATCH, status=401), await send(WATCH), gaps] == ["0", GONE, []]
    await send("limit=100")
    await send("limit=100&continue=x")
    assert (await send(WATCH), gaps) == ("500", ["etcdconnections"])


async def test_a_kind_is_listed_once_when_its_permissions_go_and_once_when_they_return():
    send, gaps, _ = guarded(900)
    for status, lists in (200, 0), (403, 1), (403, 1), (200, 2), (200, 2):
        await send(WATCH, status)
        assert gaps == ["etcdconnections"] * lists


@pytest.mark.parametrize("query", [WATCH, "limit=100"])
async def test_a_kind_whose_crd_is_gone_is_asked_for_again(query):
    send, gaps, _ = guarded(900)
    for _ in range(2):
        with pytest.raises(aiohttp.ClientConnectionError, match="CRD"):
            await send(query, 404)
    assert gaps == ["etcdconnections"]
    assert (await send(WATCH), len(gaps)) == (GONE, 2)


async def test_discovery_is_told_that_a_group_is_gone():
    send, gaps, _ = guarded(900)
    await send("", 404)
    assert gaps == []
