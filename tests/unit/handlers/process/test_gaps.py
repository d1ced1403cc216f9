"""After a gap in its watches, the whole operator lists again: only a list shows what was deleted meanwhile.

It runs on the virtual clock, beside the model of an API server. kopf is a fake that delivers no event.
"""

import asyncio
import contextvars
from collections import Counter
from types import SimpleNamespace

import kopf
import pytest
from prometheus_client import REGISTRY
from yarl import URL

from etcdmaint import operator
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.handlers.process import kopf_setup
from etcdmaint.kube import client
from etcdmaint.kube.leases import LeaseTiming
from etcdmaint.observability import metrics
from tests.life.virtual.api import Api
from tests.life.virtual.etcd import Etcd
from tests.life.virtual.store import Store
from tests.unit.cli.virtual_time import virtual_loop
from tests.unit.clock import START

ACCESS = SimpleNamespace(
    server="https://api.invalid",
    namespace="default",
    login=None,
    configuration=SimpleNamespace(connection_pool_maxsize=1),
)
CLUSTERS = {"etcdconnections", "etcdclusters"}
KINDS = CLUSTERS | {"etcddefrags", "etcddefragpolicies", "storagecompressionconfigurations"}


class Scene:
    """`lists` counts the operator's own lists by kind. `middlewares` are those of kopf's session."""

    def __init__(self, monkeypatch):
        self.loop = virtual_loop(monkeypatch)
        self.lists, self.middlewares, self.api = Counter(), (), None
        self.kopf_fails = asyncio.Event()
        monkeypatch.setattr(client, "open_session", lambda *_, **__: self)
        monkeypatch.setattr(kopf_setup, "open_session", self._open_for_kopf)
        monkeypatch.setattr(kopf, "spawn_tasks", self._spawn)
        # These are shared by the whole process.
        monkeypatch.setattr(REGISTRY, "register", lambda _: None)
        for each in (metrics.BUILD_INFO, metrics.LEADER):
            monkeypatch.setattr(each, "_metrics", {})

    def lists_after(self, gap, *, leads=True):
        """Return the lists of the start, and those that follow the gap within five seconds."""
        return self.loop.run_until_complete(self._play(gap, leads))

    async def _play(self, gap, leads):
        etcd = Etcd(Store([]), 0xC1, "3.7", 100 << 20, 1e-6, contextvars.copy_context())
        etcd.add(1, "m1").start()
        etcd.lead(etcd.members[0])
        self.api = Api(etcd, START.timestamp())
        if not leads:
            spec = {"holderIdentity": "another", "leaseDurationSeconds": 137}
            lease = {"metadata": {"name": "etcdmaint"}, "spec": spec}
            self.api.serve("POST", "/apis/coordination.k8s.io/v1/namespaces/default/leases", lease)
        replica = operator.Operator(operator.OperatorOptions(), ACCESS, LeaseTiming(), AddressMap())
        running = asyncio.create_task(replica.run())
        try:
            await asyncio.sleep(5)
            first, self.lists = self.lists, Counter()
            await gap()
            await asyncio.sleep(5)
            assert not running.done()
            return first, self.lists
        finally:
            running.cancel()
            await asyncio.wait([running])

    async def request(self, method, url, **options):
        if (plural := URL(url).name) in KINDS:
            self.lists[plural] += 1
        return await self.api.request(method, url, **options)

    def _open_for_kopf(self, _access, *middlewares):
        self.middlewares = middlewares

    async def _spawn(self, *, registry, **_):
        if not self.middlewares:
            (login,) = registry._activities.get_all_handlers()
            await login.fn()
        self.kopf_fails.clear()
        return [asyncio.create_task(self.kopf_fails.wait())]


@pytest.fixture
def scene(monkeypatch):
    return Scene(monkeypatch)


@pytest.mark.parametrize(
    ("leads", "kinds"), [(True, KINDS), (False, CLUSTERS)], ids=["leader", "standby"]
)
def test_after_a_restart_of_kopf_every_controller_lists_again(scene, leads, kinds):
    async def restart():
        scene.kopf_fails.set()

    first, again = scene.lists_after(restart, leads=leads)
    assert set(first) == kinds
    assert again == dict.fromkeys(kinds, 1)


def test_after_a_gap_in_one_watch_only_the_controller_of_that_kind_lists_again(scene):
    async def answer(_request):
        return SimpleNamespace(ok=True, status=200)

    async def watch_and_list():
        guard, url = scene.middlewares[0], URL("/apis/etcdmaint.io/v1alpha1/etcdconnections")
        for query in ({"watch": "true"}, {"limit": "100"}):
            await guard(SimpleNamespace(url=url.with_query(query)), answer)

    _, again = scene.lists_after(watch_and_list)
    assert again == {"etcdconnections": 1}
