"""Controllers that note their calls, beside a fake API server."""

import asyncio
import copy
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.handlers.runtime.controller import Controller, TrackedObject
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef
from tests.unit.clock import FakeClock, settle
from tests.unit.kube.fakes import FakeApi, FakeLeadership

Json = dict[str, Any]


class Connections(Controller[TrackedObject]):
    """Notes what it is called for; `work` is what it does then."""

    resource = ETCD_CONNECTIONS

    def __init__(self, deps: ControllerDependencies) -> None:
        super().__init__(deps)
        self.reconciled: list[str] = []
        self.released: list[str] = []
        self.pause: float | None = None
        self.work: Callable[[str], None] = lambda name: None
        self.status: Json | None = None

    def track(self, ref: ObjectRef, obj: Json) -> TrackedObject:
        return TrackedObject(ref, obj)

    async def reconcile(self, tracked: TrackedObject) -> float | None:
        self.reconciled.append(tracked.ref.name)
        self.work(tracked.ref.name)
        await self.write_status(tracked, lambda obj: self.status)
        return self.pause

    async def release(self, tracked: TrackedObject) -> None:
        self.released.append(tracked.ref.name)


class Clusters(Connections):
    resource = ETCD_CLUSTERS


class House:
    """Controllers beside one API server."""

    def __init__(self, **deps: Any) -> None:
        self.clock, self.api = FakeClock(stepped=True), FakeApi()
        self.deps = ControllerDependencies(
            api=self.api,  # a stand-in of its shape
            clusters=None,  # nothing is dialled here
            events=None,  # nothing is told
            leadership=FakeLeadership(),
            clock=self.clock,
            coexistence=None,  # of no matter here
            **deps,
        )
        self.connections, self.clusters = Connections(self.deps), Clusters(self.deps)

    def put(self, name: str = "etcd", generation: int = 1, **metadata: Any) -> Json:
        found = self.api.objects.get(("etcdconnections", "ns", name), {})
        status = copy.deepcopy(found.get("status", {}))
        meta = {"name": name, "generation": generation, **metadata}
        return copy.deepcopy(self.api.put(ETCD_CONNECTIONS, {"metadata": meta, "status": status}))

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(each.run()) for each in (self.connections, self.clusters)]
            await settle()
            yield
            for task in tasks:
                task.cancel()
