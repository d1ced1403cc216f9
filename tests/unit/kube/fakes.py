"""A clock that only moves when it is told to, and an API server of a few dictionaries."""

import asyncio
import copy
import itertools
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import datetime
from typing import Any

from aiohttp import web

from etcdmaint.api.names import Resource
from etcdmaint.errors import LeadershipLost
from etcdmaint.kube.client import Conflict, Forbidden, NotFound, Unavailable
from etcdmaint.kube.resources import ObjectRef
from tests.unit.clock import START, FakeClock

EPOCH = START


class FakeLeadership:
    """Held until it is said to be lost, or until a moment of a clock."""

    holder = "ns/etcdmaint/uid"
    epoch = "0-test"

    def __init__(self, clock: FakeClock | None = None, until: float = float("inf")) -> None:
        self._clock = clock
        self._until = until

    def assert_held(self) -> None:
        if self._clock is not None and self._clock.time >= self._until:
            raise LeadershipLost("lost")


def merged(target: Any, patch: Any) -> Any:
    """RFC 7386."""
    if not isinstance(patch, dict):
        return patch
    result = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        result[key] = merged(result.get(key), value)
        if value is None:
            del result[key]
    return result


class FakeApi:
    """Stands for `KubeApi`: objects by resource, namespace and name, with resourceVersions.

    `disturb` is called before each write is carried out, and may change the object or raise.
    """

    def __init__(self, clock: FakeClock | None = None) -> None:
        self.clock = clock or FakeClock()
        self.objects: dict[tuple[str, str, str], dict[str, Any]] = {}
        self.conflicts = 0
        self.writes: list[tuple[str, str, Any]] = []
        self.outages = 0
        self.forbidden: set[str] = set()
        """Namespaces and plurals that may not be listed."""
        self.lists: list[str] = []
        """The plurals that were listed."""
        self.disturb: Callable[[], None] = lambda: None
        self._versions = itertools.count(1)

    def put(self, resource: Resource, obj: dict[str, Any]) -> dict[str, Any]:
        """Store an object as it is, with a new version."""
        metadata = obj["metadata"]
        metadata.setdefault("namespace", "ns")
        metadata.setdefault("uid", f"uid-{metadata['name']}")
        metadata["resourceVersion"] = str(next(self._versions))
        self.objects[resource.plural, metadata["namespace"], metadata["name"]] = obj
        return obj

    def server_now(self) -> datetime:
        return self.clock.now()

    def age_seconds(self, obj: dict[str, Any]) -> float:
        return 60.0

    async def get(self, resource: Resource, namespace: str, name: str, **_: Any) -> dict[str, Any]:
        self._answer()
        return copy.deepcopy(self._find(resource, namespace, name))

    async def iterate(self, resource: Resource, namespace: str) -> AsyncIterator[dict[str, Any]]:
        for obj in await self.list(resource, namespace):
            yield obj

    async def list(self, resource: Resource, namespace: str = "", **_: Any) -> list[dict[str, Any]]:
        self.lists.append(resource.plural)
        self._answer()
        if self.forbidden & {namespace, resource.plural}:
            raise Forbidden(f"list {resource.plural}: no")
        return [
            copy.deepcopy(obj)
            for (plural, where, _name), obj in self.objects.items()
            if plural == resource.plural and namespace in ("", where)
        ]

    async def patch_status(
        self, ref: ObjectRef, status: dict[str, Any], resource_version: str
    ) -> dict[str, Any]:
        self._answer()
        self.disturb()
        obj = self._find(ref.resource, ref.namespace, ref.name)
        if obj["metadata"]["resourceVersion"] != resource_version:
            self.conflicts += 1
            raise Conflict("changed")
        obj["status"] = merged(obj.get("status", {}), status)
        self.writes.append(("patch", ref.name, status))
        return copy.deepcopy(self.put(ref.resource, obj))

    async def delete(self, ref: ObjectRef, *, resource_version: str = "") -> None:
        self._answer()
        obj = self._find(ref.resource, ref.namespace, ref.name)
        if obj["metadata"]["uid"] != ref.uid:
            raise Conflict("another object")
        if resource_version and obj["metadata"]["resourceVersion"] != resource_version:
            raise Conflict("changed")
        self.writes.append(("delete", ref.name, None))
        obj["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
        self._collect(ref)

    async def merge(self, ref: ObjectRef, change: dict[str, Any]) -> dict[str, Any]:
        self._answer()
        self.disturb()
        obj = self._find(ref.resource, ref.namespace, ref.name)
        if obj["metadata"]["resourceVersion"] != change["metadata"].pop("resourceVersion"):
            raise Conflict("changed")
        self.writes.append(("merge", ref.name, change))
        obj = self.put(ref.resource, merged(obj, change))
        self._collect(ref)
        return copy.deepcopy(obj)

    def _collect(self, ref: ObjectRef) -> None:
        """Drop what is deleted and has no finalizer."""
        metadata = self._find(ref.resource, ref.namespace, ref.name)["metadata"]
        if metadata.get("deletionTimestamp") and not metadata.get("finalizers"):
            del self.objects[ref.resource.plural, ref.namespace, ref.name]

    def _find(self, resource: Resource, namespace: str, name: str) -> dict[str, Any]:
        found = self.objects.get((resource.plural, namespace, name))
        if found is None:
            raise NotFound(f"{resource.plural} {name} not found")
        return found

    def _answer(self) -> None:
        if self.outages > 0:
            self.outages -= 1
            raise Unavailable("away")


class Crowd:
    """A real HTTP server that answers nobody but watches before it is told to, and counts who waits."""

    def __init__(self) -> None:
        self.url = ""
        self.waiting = self.most = 0
        self.let_in = asyncio.Event()
        self._came = asyncio.Condition()

    async def until(self, waiting: int) -> None:
        """Return when so many wait."""
        async with self._came:
            await self._came.wait_for(lambda: self.waiting >= waiting)

    async def _answer(self, request: web.Request) -> web.Response:
        if request.query.get("watch") != "true":
            async with self._came:
                self.waiting += 1
                self.most = max(self.most, self.waiting)
                self._came.notify_all()
            await self.let_in.wait()
            self.waiting -= 1
        return web.json_response({})

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        """It answers at `url` meanwhile."""
        app = web.Application()
        app.router.add_route("*", "/{tail:.*}", self._answer)
        runner = web.AppRunner(app, shutdown_timeout=0.1)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        self.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        try:
            yield
        finally:
            await runner.cleanup()
