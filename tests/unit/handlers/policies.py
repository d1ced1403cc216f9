"""The controller of policies, beside a fake API server."""

import asyncio
import copy
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS, ConnectionMember
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.custom_resources.defrag_policy import DEFRAG_POLICIES, EtcdDefragPolicyStatus
from etcdmaint.api.vocabulary import MemberRole
from etcdmaint.defrag.run_queue import RunQueue
from etcdmaint.errors import ClusterNotReady
from etcdmaint.handlers.defrag.policy_controller import PolicyController
from etcdmaint.handlers.runtime.authority import Deferral
from etcdmaint.handlers.runtime.controller import Controller, TrackedObject
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.health.measurement import Measurement
from etcdmaint.kube.client import Conflict, Unavailable
from etcdmaint.kube.resources import ObjectRef
from tests.unit.clock import FakeClock, settle
from tests.unit.kube.fakes import FakeApi, FakeLeadership

Json = dict[str, Any]
HOURLY = {"cron": "0 * * * *"}
CLUSTER = ObjectRef(ETCD_CONNECTIONS, "ns", "etcd", "uid-etcd")


class Api(FakeApi):
    """Also creates. `lost` creates are carried out, and not answered."""

    def __init__(self, clock: Any) -> None:
        super().__init__(clock)
        self.created: list[Json] = []
        self.lost = 0
        self.refusal: Exception | None = None
        self.reads = 0

    async def get(self, *arguments: Any, **options: Any) -> Json:
        self.reads += 1
        await asyncio.sleep(0)  # as a real answer, it lets others go on
        return await super().get(*arguments, **options)

    async def create(
        self, resource: Any, namespace: str, body: Json, *, strict: bool = False
    ) -> Json:
        assert strict
        if self.refusal is not None:
            raise self.refusal
        if (resource.plural, namespace, body["metadata"]["name"]) in self.objects:
            raise Conflict("exists already")
        found = self.put(resource, copy.deepcopy(body))
        self.created.append(found)
        if self.lost:
            self.lost -= 1
            raise Unavailable("no answer")
        return copy.deepcopy(found)


class Defrags(Controller[TrackedObject]):
    """Knows the EtcdDefrags, and carries none out."""

    resource = ETCD_DEFRAGS

    def track(self, ref: ObjectRef, obj: Json) -> TrackedObject:
        return TrackedObject(ref, obj)

    async def reconcile(self, tracked: TrackedObject) -> float | None:
        return None


class World:
    """Stands for the operator's other parts, too."""

    def __init__(self, limit: int = 8) -> None:
        self.clock = FakeClock(stepped=True)
        self.api = Api(self.clock)
        self.events: list[str] = []
        self.refused: ClusterNotReady | None = None
        self.deferral: Deferral | None = None
        self.checks = 0
        deps = ControllerDependencies(
            api=self.api,
            clusters=None,
            events=self,
            leadership=FakeLeadership(),
            clock=self.clock,
            coexistence=self,
            queue=RunQueue(limit),
            list_interval_seconds=1e9,
        )
        self.deps = deps
        self.defrags = Defrags(deps)
        self.policies = PolicyController(deps, self.defrags)
        self.api.put(ETCD_CONNECTIONS, {"metadata": {"name": "etcd"}, "spec": {}})

    def post(self, ref: object, severity: object, reason: str, message: str) -> None:
        """Stands for `EventSink`."""
        self.events.append(reason)

    async def policy_deferral(self, obj: Json, writer: str, written: object) -> Deferral | None:
        """Stands for `Authority`."""
        return self.deferral

    async def check_policy(self, obj: Json, age: float) -> None:
        """Stands for `Authority`."""
        self.checks += 1
        if self.refused is not None:
            raise self.refused

    def put(self, name: str = "hourly", generation: int = 1, **spec: Any) -> Json:
        before = self.api.objects.get(("etcddefragpolicies", "ns", name), {})
        reference = {"name": "etcd", "kind": "EtcdConnection"}
        obj = {
            "metadata": {
                "name": name,
                "generation": generation,
                "creationTimestamp": "2026-01-01T00:00:00Z",
            },
            "spec": {"clusterRef": reference, "schedule": HOURLY, **spec},
            "status": copy.deepcopy(before.get("status", {})),
        }
        return copy.deepcopy(self.api.put(DEFRAG_POLICIES, obj))

    def status(self, name: str = "hourly") -> EtcdDefragPolicyStatus:
        return EtcdDefragPolicyStatus.from_object(
            self.api.objects["etcddefragpolicies", "ns", name]
        )

    async def finish(self, run: Json, **status: Any) -> None:
        """The run is over."""
        name = run["metadata"]["name"]
        obj = copy.deepcopy(self.api.objects["etcddefrags", "ns", name])
        now = self.clock.now().strftime("%Y-%m-%dT%H:%M:%SZ")
        obj["status"] = {"phase": "Complete", "completedAt": now, **status}
        self.defrags.on_update(copy.deepcopy(self.api.put(ETCD_DEFRAGS, obj)))
        await settle()

    @asynccontextmanager
    async def running(self, *others: Controller[Any]) -> AsyncIterator[None]:
        async with asyncio.TaskGroup() as group:
            working = (self.defrags, self.policies, *others)
            tasks = [group.create_task(each.run()) for each in working]
            await settle()
            yield
            for task in tasks:
                task.cancel()


def full(cluster_id: int = 1) -> Measurement:
    """A cluster whose NOSPACE alarm is armed."""
    member = ConnectionMember(
        member_id=1, role=MemberRole.LEADER, db_size=100, db_size_in_use=1, quota=100
    )
    armed = Condition(False, "NoSpaceAlarm", "armed")
    return Measurement(Condition(True, "AllMembersAnswer", ""), armed, cluster_id, (member,))


STOPS = {
    "suspend": {"spec": {"suspend": True}},
    "dryRun": {"spec": {"dryRun": True}},
    "paused": {"metadata": {"annotations": {"etcdmaint.io/paused": "true"}}},
    "dry-run": {"metadata": {"annotations": {"etcdmaint.io/dry-run": "true"}}},
}
