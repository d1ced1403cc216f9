"""Which runs a policy makes beside a paused one. The API server is a fake."""

import copy
from dataclasses import replace

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.vocabulary import RunPhase
from etcdmaint.defrag.record import RunState
from etcdmaint.handlers.runtime.run_status import status_from_state
from tests.unit.handlers.policies import CLUSTER, World, full


def by_hand(name):
    reference = {"name": "etcd", "kind": "EtcdConnection"}
    return {"metadata": {"name": name}, "spec": {"clusterRef": reference}}


def waits(world, run, reason="Paused", phase=RunPhase.RUNNING):
    status = status_from_state(run, RunState(phase=phase, reason=reason), world.clock.now())
    world.defrags.on_update(copy.deepcopy(world.api.put(ETCD_DEFRAGS, run | {"status": status})))


async def made_after(world, found):
    for _ in range(4):
        world.policies.on_measured(CLUSTER, found, compacted=True)
        await world.clock.advance(30)
    return len(world.api.created)


@pytest.mark.parametrize("phase", [RunPhase.PENDING, RunPhase.RUNNING])
@pytest.mark.parametrize(
    ("reasons", "made"), [(["Paused"], 1), (["WaitingForMember"], 0), (["Paused", "Running"], 0)]
)
async def test_a_full_etcd_gets_a_run_if_all_others_have_stopped_for_a_pause(reasons, made, phase):
    world = World()
    world.put(schedule=None, when={})
    async with world.running():
        for reason in reasons:
            waits(world, by_hand(reason.lower()), reason, phase)
        assert await made_after(world, full()) == made


async def test_only_nospace_replaces_its_own_paused_run_and_only_once():
    world = World()
    world.put(schedule=None, when={"quotaUsageAbove": "80%"}, rule={"all": True})
    nearly_full = replace(full(), healthy=Condition(True, "Healthy", ""))
    async with world.running():
        assert await made_after(world, nearly_full) == 1
        waits(world, world.api.created[0])
        assert await made_after(world, nearly_full) == 1
        assert await made_after(world, full()) == 2
        waits(world, world.api.created[1])
        assert await made_after(world, full()) == 2
