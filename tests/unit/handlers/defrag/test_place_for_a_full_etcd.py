"""Places that are only kept or promised hold up no policy of a full etcd."""

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from tests.unit.clock import settle
from tests.unit.handlers.policies import CLUSTER, World, full


@pytest.mark.parametrize(("is_silent", "runs"), [(True, 1), (False, 0)])
async def test_a_policy_makes_its_run_for_a_full_etcd(is_silent, runs):
    world = World(limit=1)
    other = world.deps.queue.arrive("ns/other", "", "ns/EtcdConnection/other")
    world.deps.queue.start(other, 2)
    other.member_may_be_defragmenting = other.gave_up_slot = is_silent
    world.put(when={})
    async with world.running():
        world.policies.on_measured(CLUSTER, full(), compacted=True)
        await world.clock.advance(5)
    assert len(world.api.created) == runs


async def test_a_scheduled_run_waits_for_that_place():
    world = World(limit=1)
    world.deps.queue.arrive(
        "ns/other", "", "ns/EtcdConnection/other"
    ).member_may_be_defragmenting = True
    world.put()
    async with world.running():
        await world.clock.advance(3700)
    assert world.api.created == []


async def test_policies_that_wait_for_a_rescue_keep_no_place_from_a_full_etcd():
    world = World(limit=2)
    precedence, queue = world.deps.rescue_priority, world.deps.queue
    others = [queue.arrive(f"ns/run-{n}", "", f"ns/EtcdConnection/{n}") for n in range(2)]
    for number, ticket in enumerate(others):
        queue.start(ticket, number)
        world.api.put(ETCD_CONNECTIONS, {"metadata": {"name": f"e{number}"}, "spec": {}})
        world.put(f"p{number}", clusterRef={"name": f"e{number}", "kind": "EtcdConnection"})
    world.put(schedule=None, when={})
    async with world.running():
        await world.clock.advance(3601)
        assert sum(it.waiting_for_slot_since is not None for it in world.policies) == 2
        precedence.is_rescuing = lambda: True
        precedence.is_urgent = CLUSTER.key.__eq__
        for _ in range(3):
            precedence.record_heartbeat(0.1)
        for ticket in others:
            queue.leave(ticket)
        world.policies.on_measured(CLUSTER, full(), compacted=True)
        await settle()
    assert [run["spec"]["clusterRef"]["name"] for run in world.api.created] == ["etcd"]
