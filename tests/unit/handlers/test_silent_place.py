"""The place that a silent member keeps holds up no policy of a full etcd."""

import pytest

from tests.unit.handlers.policies import CLUSTER, World, full


@pytest.mark.parametrize(("is_silent", "runs"), [(True, 1), (False, 0)])
async def test_a_policy_makes_its_run_for_a_full_etcd(is_silent, runs):
    world = World(limit=1)
    other = world.deps.queue.arrive("ns/other", "", "ns/EtcdConnection/other")
    world.deps.queue.start(other, 2)
    other.silent = other.idle = is_silent
    world.put(when={})
    async with world.running():
        world.policies.on_measured(CLUSTER, full(), compacted=True)
        await world.clock.advance(5)
    assert len(world.api.created) == runs


async def test_a_scheduled_run_waits_for_that_place():
    world = World(limit=1)
    world.deps.queue.arrive("ns/other", "", "ns/EtcdConnection/other").silent = True
    world.put()
    async with world.running():
        await world.clock.advance(3700)
    assert world.api.created == []
