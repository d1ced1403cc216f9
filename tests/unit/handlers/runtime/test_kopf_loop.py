"""The real kopf fails, and only kopf starts again. The API server is a fake that can expire a list."""

import asyncio
from collections import Counter
from contextlib import asynccontextmanager
from types import SimpleNamespace

import kopf
import pytest
from aiohttp import web
from kubernetes.aio.client.configuration import Configuration
from prometheus_client import REGISTRY

from etcdmaint.clock import SystemClock
from etcdmaint.handlers.runtime._kopf_loop import keep_kopf_running
from etcdmaint.handlers.runtime.kopf_setup import make_settings, register_login
from etcdmaint.kube.auth.access import ApiAccess
from tests.unit.clock import FakeClock, settle

CRDS = "customresourcedefinitions"
GROUPS = {"apiextensions.k8s.io": [CRDS], "example.com": ["cats", "dogs"]}


def restarts():
    return REGISTRY.get_sample_value("etcdmaint_watch_restarts_total")


class Api:
    """Answers the first list of one kind with 410, once the dogs are watched."""

    def __init__(self, expires):
        self.expires, self.watches, self.watched = expires, Counter(), asyncio.Event()

    async def answer(self, request):
        _, *path = request.path.strip("/").split("/")
        if not path:
            v1 = {"version": "v1"}
            groups = [{"name": name, "preferredVersion": v1, "versions": [v1]} for name in GROUPS]
            return web.json_response({"versions": ["v1"], "groups": groups})
        if path[-1] == "v1":
            kinds = GROUPS.get(path[0], ["namespaces"])
            usual = {"namespaced": False, "verbs": ["list", "watch", "patch"]}
            found = [{"name": n, "kind": n, "singularName": n, **usual} for n in kinds]
            return web.json_response({"resources": found})
        if request.query.get("watch"):
            return await self._watch(request, path[-1])
        if path[-1] == self.expires:
            await self.watched.wait()
            self.expires = None
            return web.json_response({"kind": "Status", "code": 410}, status=410)
        items = [{"metadata": {"name": "rex", "uid": "1"}}] if path[-1] == "dogs" else []
        return web.json_response({"metadata": {"resourceVersion": "5"}, "items": items})

    async def _watch(self, request, plural):
        await web.StreamResponse(headers={"Content-Type": "application/json"}).prepare(request)
        self.watches[plural] += 1
        if plural == "dogs":
            self.watched.set()
        try:
            await asyncio.Event().wait()
        finally:
            self.watches[plural] -= 1

    @asynccontextmanager
    async def serving(self):
        app = web.Application()
        app.router.add_get("/{tail:.*}", self.answer)
        runner = web.AppRunner(app, shutdown_timeout=0.1, handler_cancellation=True)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        try:
            yield f"http://127.0.0.1:{runner.addresses[0][1]}"
        finally:
            await runner.cleanup()


async def until(condition):
    async with asyncio.timeout(60):
        while not condition():  # noqa: ASYNC110  # kopf sets no event for these
            await asyncio.sleep(0.02)


@pytest.mark.slow
@pytest.mark.parametrize("expires", [CRDS, "cats"])
async def test_an_expired_list_restarts_all_of_kopf_and_nothing_else(expires, monkeypatch):
    api, registry, stop = Api(expires), kopf.OperatorRegistry(), asyncio.Event()
    rescues, listed, before, loop = [], [], restarts(), asyncio.get_running_loop()
    monkeypatch.setattr(loop, "add_signal_handler", lambda *_: None)

    async def start_rescue(**_):
        rescues.append(asyncio.create_task(stop.wait()))

    for plural in GROUPS["example.com"]:
        kopf.on.event("example.com", "v1", plural, registry=registry)(start_rescue)

    def spawn():
        settings = make_settings(instance="x", namespaces=())
        return kopf.spawn_tasks(
            registry=registry, settings=settings, clusterwide=True, identity="x", stop_flag=stop
        )

    others = asyncio.all_tasks()
    async with api.serving() as url:
        configuration = Configuration(host=url)
        configuration.proxy = None
        register_login(registry, ApiAccess(configuration, "ns"))
        running = asyncio.create_task(
            keep_kopf_running(spawn, stop, SystemClock(), lambda: listed.append(+api.watches))
        )
        await until(lambda: len(rescues) == 2 and api.watches == {CRDS: 1, "cats": 1, "dogs": 1})
        assert (restarts() - before, listed) == (1, [{}])
        assert not any(each.done() for each in rescues)
        # kopf's timer would send SIGKILL.
        assert not [each for each in loop._scheduled if "pthread_kill" in repr(each)]
        stop.set()
        await running
    await until(lambda: asyncio.all_tasks() <= others)
    assert restarts() - before == 1


async def test_restarts_slow_down_until_kopf_has_run_for_a_while():
    clock, stop, kopf_runs = FakeClock(stepped=True), asyncio.Event(), SimpleNamespace(seconds=0)
    starts = []

    async def spawn():
        starts.append(clock.monotonic())
        return [asyncio.create_task(clock.sleep(kopf_runs.seconds))]

    running = asyncio.create_task(keep_kopf_running(spawn, stop, clock, lambda: None))

    async def pass_time(seconds):
        for _ in range(seconds):
            await clock.advance(1)
            await settle()

    await pass_time(200)
    assert starts[1] - starts[0] < 5 < 20 < starts[-1] - starts[-2] < 45
    kopf_runs.seconds = 400
    await pass_time(500)
    assert 400 <= starts[-1] - starts[-2] < 405
    stop.set()
    await pass_time(400)
    assert running.done()
