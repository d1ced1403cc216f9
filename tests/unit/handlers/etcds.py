"""Both controllers that know etcd clusters, beside stand-ins for the API server and for etcd."""

import asyncio
import copy
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace
from typing import Any

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.compaction.daemon import Compactors
from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import MemberStatus, RangeResult
from etcdmaint.handlers.clusters.controller import EtcdController
from etcdmaint.handlers.clusters.managed_etcd import LeaderDependencies
from etcdmaint.handlers.clusters.measuring import MeasuringDependencies
from etcdmaint.handlers.monitor.dialer import Dialer
from etcdmaint.handlers.monitor.etcd_monitor import ConnectionIntervals
from etcdmaint.handlers.protection.protectors import ProtectionTask
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.health.measurement import Measurement
from etcdmaint.kube.resources import ETCD_CLUSTERS, ObjectRef
from tests.unit.clock import FakeClock, settle
from tests.unit.compaction.stepped import FakeCluster, WatchedStore
from tests.unit.health.observations import MIB, status
from tests.unit.kube.fakes import FakeApi, FakeLeadership
from tests.unit.members import figures

Json = dict[str, Any]
COMPACT = "etcdmaint.io/compaction-interval"
_ROOMY = figures(3, 300 * MIB, 100 * MIB, 2048 * MIB)._asdict()
"""The figures of the learner, which is listed before the voter."""


@dataclass
class Etcd(WatchedStore):
    """A member whose other keys can be read as well."""

    kubernetes: bool = False
    """Whether an API server stores its objects here."""
    asked: list[bytes] = field(default_factory=list)

    async def range(self, key: bytes, *, revision: int = 0, **_: object) -> RangeResult:
        if key == COMPACT_REV_KEY:
            return await super().range(key, revision=revision)
        if not revision:
            self.asked.append(key)
        self._fail("range")
        self._read_at(revision)
        found = self.kubernetes and key == b"/registry/namespaces/kube-system"
        return RangeResult(self.header, kvs=(key,) if found else ())


@dataclass
class Cluster(FakeCluster):
    """A connection."""

    quota: int = 0
    """What /metrics tells where Status does not."""
    metrics_answer: bool = True
    metrics_asked: int = 0
    closed: bool = False
    measured: int = 0
    raft_index: int = 1000
    tells_history: bool = False
    """Whether Status has the store's revision, and /metrics how far it is compacted."""
    lagging: int | None = None
    """The compacted revision in the voter's /metrics, if that is an old one."""
    changed: Json = field(default_factory=dict)
    """Fields of every member's status."""

    async def statuses(self, timeout: float) -> dict[int, MemberStatus]:
        self.measured += 1
        log = {"raft_index": self.raft_index, "raft_applied_index": self.raft_index}
        found = {
            each.id: status(each.id, leader=0, **log, **_ROOMY if each.is_learner else {})
            for each in self.members
        }
        found = {n: replace(each, **self.changed) for n, each in found.items()}
        if self.tells_history:
            head = self.stores[0].revision
            found = {
                n: replace(each, header=replace(each.header, revision=head), raft_index=10**9)
                for n, each in found.items()
            }
        return {
            n: replace(each, db_size_quota=0) if self.quota else each for n, each in found.items()
        }

    async def metrics(self, member_id: int, *, timeout: float) -> MemberMetrics | None:
        self.metrics_asked += 1
        if not self.metrics_answer:
            return None
        compacted = self.lagging or self.stores[0].compacted or -1
        return MemberMetrics(
            quota=self.quota, compacted_revision=compacted if self.tells_history else None
        )

    async def refresh(self) -> None:
        if self.error is not None:
            raise self.error

    async def close(self) -> None:
        self.closed = True


class Policies:
    """Stands for `PolicyController`, and notes what was measured."""

    def __init__(self) -> None:
        self.all_watched = False
        self.measured: list[Measurement] = []
        self.compacted: list[bool] = []

    def follow_clusters(self, controller: EtcdController) -> None:
        pass

    def needs_measurements(self, cluster: ObjectRef) -> bool:
        return self.all_watched

    def awaits_free_space(self, cluster: ObjectRef) -> bool:
        return self.all_watched

    def on_measured(self, cluster: ObjectRef, found: Measurement, *, compacted: bool) -> None:
        self.measured.append(found)
        self.compacted.append(compacted)


class World:
    """`lead_to` is where every object leads, or why it leads nowhere; `dialled` are the connections made."""

    def __init__(self, api: FakeApi | None = None, clock: FakeClock | None = None) -> None:
        self.clock, self.api, self.etcd = (
            clock or FakeClock(stepped=True),
            api or FakeApi(),
            Etcd(revision=10),
        )
        self.lead_to: EtcdmaintError | None = None
        self.cluster_id = 0xC0FFEE
        self.control_plane_namespaces = ()
        self.quota = 0
        self.metrics_answer = True
        self.tells_history = False
        self.dialled: list[Cluster] = []
        self.events: list[tuple[str, str]] = []
        world = self

        class FakeDependencies(ControllerDependencies):
            async def dial(self, target: Target, **_: Any) -> Cluster:
                await asyncio.sleep(0)
                client = Cluster([world.etcd], world.cluster_id, quota=world.quota)
                client.metrics_answer = world.metrics_answer
                client.tells_history = world.tells_history
                world.dialled.append(client)
                return client

        deps = self.deps = FakeDependencies(
            api=self.api,
            clusters=self,
            events=self,
            leadership=FakeLeadership(),
            clock=self.clock,
            coexistence=None,  # of no matter here
        )
        self.compactors = Compactors(self.clock, lambda *_: None)
        self.policies = Policies()
        self.leader = LeaderDependencies(MeasuringDependencies(self.policies, lambda *_: False))
        shared = (deps, self.compactors, ConnectionIntervals())
        self.connections = EtcdController(ETCD_CONNECTIONS, *shared)
        self.clusters = EtcdController(ETCD_CLUSTERS, *shared)

    @property
    def protection(self) -> ProtectionTask:
        """The protection of the only EtcdConnection."""
        (etcd,) = self.connections
        return etcd.protection

    @property
    def measured(self) -> Any:
        """The task that measures the only etcd."""
        (etcd,) = *self.connections, *self.clusters
        return etcd.measuring

    def dialer(self) -> Dialer:
        return Dialer(self.clock, self.deps.dial_limit, "ns")

    async def find(self, namespace: str, ref: Any) -> Target:
        """Stands for `Clusters`."""
        if self.lead_to is not None:
            raise self.lead_to
        if ref.kind == "EtcdConnection":
            obj = await self.api.get(ETCD_CONNECTIONS, namespace, ref.name)
            seeds = tuple(Endpoint.parse(text) for text in obj["spec"]["endpoints"])
        else:
            seeds = (Endpoint("etcd", 2379),)
        return Target(seeds=seeds)

    def post(self, ref: object, severity: object, reason: str, message: str) -> None:
        """Stands for `EventSink`."""
        self.events.append((reason, message))

    @property
    def reasons(self) -> list[str]:
        return [reason for reason, _ in self.events]

    async def connect(self, generation: int = 1, **changes: Any) -> None:
        """An EtcdConnection as a person writes it."""
        spec = {"endpoints": ["one:2379"], **changes}
        annotations = spec.pop("annotations", {})
        before = self.api.objects.get(("etcdconnections", "ns", "etcd"), {})
        metadata = {
            "name": "etcd",
            "generation": generation,
            "creationTimestamp": "2026-01-01T00:00:00Z",
            "annotations": annotations,
        }
        obj = {"metadata": metadata, "spec": spec, "status": before.get("status", {})}
        self.connections.on_update(copy.deepcopy(self.api.put(ETCD_CONNECTIONS, obj)))
        await settle()

    async def annotate(self, interval: str) -> None:
        """An EtcdCluster of another operator, with our annotation."""
        obj = {"metadata": {"name": "etcd", "uid": "c", "annotations": {COMPACT: interval}}}
        self.clusters.on_update(copy.deepcopy(self.api.put(ETCD_CLUSTERS, obj)))
        await settle()

    def condition(self, kind: str = "Compacting") -> Json:
        found = self.api.objects["etcdconnections", "ns", "etcd"]["status"]["conditions"]
        return next((each for each in found if each["type"] == kind), {})


@asynccontextmanager
async def working(api: FakeApi | None = None, world: World | None = None) -> AsyncIterator[World]:
    world = world or World(api)
    async with asyncio.TaskGroup() as group:
        work = (world.compactors, world.connections, world.clusters)
        tasks = [group.create_task(each.run()) for each in work]
        tasks += [group.create_task(each.lead(world.leader)) for each in work[1:]]
        await settle()
        yield world
        for task in tasks:
            task.cancel()
