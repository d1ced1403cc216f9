"""A policy with `dryRun` shows what it would do, ahead of its schedule."""

import copy
from contextlib import asynccontextmanager

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.handlers.defrag.policy_controller import PolicyController
from etcdmaint.kube.client import Unavailable
from tests.unit.clock import settle
from tests.unit.handlers.policies import Defrags, World


class Connections(Defrags):
    resource = ETCD_CONNECTIONS


def connect(world, healthy="True", **metadata):
    condition = {"type": "Healthy", "status": healthy, "observedGeneration": 1}
    obj = {
        "metadata": {"name": "etcd", "generation": 1, **metadata},
        "spec": {},
        "status": {"conditions": [condition]},
    }
    return copy.deepcopy(world.api.put(ETCD_CONNECTIONS, obj))


@asynccontextmanager
async def operator(world):
    world.defrags, connections = Defrags(world.deps), Connections(world.deps)
    world.policies = PolicyController(world.deps, world.defrags)
    world.policies.follow_clusters(connections)
    async with world.running(connections):
        await world.clock.advance(2)
        yield connections


def made(world):
    return ["dry" if run["spec"].get("dryRun") else "real" for run in world.api.created]


@pytest.fixture
async def world():
    found = World()
    connect(found)
    found.put(dryRun=True, historyLimit=0)
    return found


async def test_it_comes_once_also_over_a_restart_and_the_schedule_stays(world):
    async with operator(world):
        assert made(world) == ["dry"]
        await world.finish(world.api.created[0])
    async with operator(world):
        await world.clock.advance(3500)
        assert made(world) == ["dry"]
        await world.clock.advance(200)
        assert made(world) == ["dry", "dry"]
        await world.finish(world.api.created[1])
        await world.clock.advance(600)
    assert made(world) == ["dry", "dry"]


async def test_another_rule_gets_its_own_after_the_first(world):
    async with operator(world):
        world.policies.on_update(world.put(generation=2, dryRun=True, rule={"all": True}))
        await settle()
        (first,) = world.api.created
        await world.finish(first)
    assert [run["spec"].get("rule") for run in world.api.created] == [None, {"all": True}]


@pytest.mark.parametrize("refusal", [None, Unavailable("no answer")])
async def test_the_end_of_the_trial_starts_no_run_before_the_schedule(world, refusal):
    world.api.refusal = refusal
    async with operator(world):
        for run in world.api.created:
            await world.finish(run)
        world.api.refusal = None
        world.policies.on_update(world.put(generation=2))
        await world.clock.advance(3500)
        assert "real" not in made(world)
        await world.clock.advance(200)
    assert made(world).count("real") == 1


@pytest.mark.parametrize(
    "state",
    [{"healthy": "False"}, {"generation": 2}, {"annotations": {"etcdmaint.io/paused": "true"}}],
)
async def test_it_waits_for_a_connection_that_is_known_to_work(world, state):
    connect(world, **state)
    async with operator(world) as connections:
        assert (made(world), world.events) == ([], [])
        connections.on_update(connect(world))
        await settle()
    assert made(world) == ["dry"]


async def test_a_suspended_policy_makes_none(world):
    world.put(dryRun=True, suspend=True)
    async with operator(world):
        assert made(world) == []
