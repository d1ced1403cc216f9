"""Replicas compact without the Lease. Fakes stand in for etcd and the Kubernetes API."""

import asyncio
import copy
from itertools import pairwise

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.compaction.daemon import Compactors
from etcdmaint.handlers.clusters.controller import EtcdController
from etcdmaint.handlers.monitor.etcd_monitor import ConnectionIntervals
from etcdmaint.kube.client import Unavailable
from etcdmaint.kube.resources import ETCD_CLUSTERS
from tests.unit.clock import settle
from tests.unit.handlers.etcds import COMPACT, World

EVERY = 300


class Scene(World):
    def __init__(self):
        super().__init__()
        self.tasks, self.heads, self.compacted_at = [], {}, []

    def ask(self, interval="5m", generation=1, **annotations):
        """Store an object of each kind. No watch tells of it."""
        spec = {"endpoints": ["one:2379"], "compaction": {"interval": interval}}
        metadata = {"name": "etcd", "creationTimestamp": "2026-01-01T00:00:00Z"}
        of_cluster = metadata | {"annotations": annotations | {COMPACT: interval}}
        self.api.put(ETCD_CLUSTERS, {"metadata": of_cluster})
        metadata |= {"generation": generation, "annotations": annotations}
        return copy.deepcopy(self.api.put(ETCD_CONNECTIONS, {"metadata": metadata, "spec": spec}))

    async def start(self, *parts):
        self.tasks.append(asyncio.gather(*parts))
        await settle()
        return self.tasks[-1]

    async def replica(self, kind=ETCD_CONNECTIONS, compactors=None):
        compactors = compactors or Compactors(self.clock, lambda *_: None)
        self.controller = EtcdController(kind, self.deps, compactors, ConnectionIntervals())
        return await self.start(compactors.run(), self.controller.run())

    async def write_for(self, seconds):
        """Each compaction must keep all that was written in the last interval."""
        for _ in range(seconds // 30):
            self.heads[self.clock.monotonic()] = self.etcd.revision
            self.etcd.write(1)
            await self.clock.advance(30)
            for revision, _ in self.etcd.compactions[len(self.compacted_at) :]:
                self.compacted_at.append(self.clock.monotonic())
                assert revision <= self.heads[self.clock.monotonic() - EVERY]

    @property
    def gaps(self):
        return [later - earlier for earlier, later in pairwise(self.compacted_at)]


@pytest.fixture
async def scene():
    scene = Scene()
    scene.ask()
    yield scene
    for each in scene.tasks:
        each.cancel()
    await asyncio.gather(*scene.tasks, return_exceptions=True)
    await settle()


@pytest.mark.parametrize("later", [30, 270])
@pytest.mark.parametrize("successor", ["standby", "new"])
async def test_the_next_replica_compacts_within_two_intervals(scene, later, successor):
    winner = await scene.replica()
    await scene.write_for(later)
    if successor == "standby":
        await scene.replica()
    await scene.write_for(2 * EVERY)
    winner.cancel()
    if successor == "new":
        await scene.replica()
    await scene.write_for(2 * EVERY)
    assert scene.gaps == [EVERY, EVERY + later, EVERY]
    assert (scene.api.writes, scene.events) == ([], [])


async def test_gaining_and_losing_the_lease_does_not_move_a_round(scene):
    await scene.replica(compactors=scene.compactors)
    await scene.write_for(450)
    term = await scene.start(scene.controller.lead(scene.leader))
    assert scene.condition()["reason"] == "WonLast"
    await scene.write_for(EVERY)
    term.cancel()
    await scene.write_for(EVERY)
    assert scene.gaps == [EVERY, EVERY]


async def test_while_the_api_is_away_the_last_settings_hold(scene):
    await scene.replica()
    scene.api.outages, scene.lead_to = 10**6, Unavailable("no answer")
    await scene.write_for(4 * EVERY)
    assert scene.gaps == [EVERY] * 3


@pytest.mark.parametrize("kind", [ETCD_CONNECTIONS, ETCD_CLUSTERS], ids=lambda kind: kind.kind)
@pytest.mark.parametrize(
    "edit", [{"interval": "0s"}, {"interval": "1h"}, {"etcdmaint.io/paused": "true"}]
)
async def test_an_edit_that_no_watch_has_told_stops_the_next_round(scene, kind, edit):
    await scene.replica(kind)
    await scene.write_for(2 * EVERY + 30)
    scene.ask(generation=1 + ("interval" in edit), **edit)
    await scene.write_for(2 * EVERY)
    assert len(scene.etcd.txns) == 2


@pytest.mark.parametrize("interval", ["0s", "1h"])
async def test_an_edit_counts_although_the_api_goes_away_right_after_it(scene, interval):
    await scene.replica(compactors=scene.compactors)
    await scene.start(scene.controller.lead(scene.leader))
    edited = scene.ask(interval, 2)
    scene.api.outages, scene.lead_to = 10**6, Unavailable("no answer")
    scene.controller.on_update(edited)
    await scene.write_for(2 * EVERY)
    assert scene.etcd.txns == []


async def test_a_standby_refuses_a_short_interval_beside_kubernetes_without_an_event(scene):
    scene.etcd.kubernetes = True
    scene.ask("10s")
    await scene.replica()
    await scene.write_for(60)
    assert (scene.etcd.txns, scene.events) == ([], [])
