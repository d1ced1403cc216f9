"""What a run, a compaction or a restart has outdated is not acted on. Fakes stand in for the servers."""

import copy
from contextlib import asynccontextmanager

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.custom_resources.defrag_policy import DEFRAG_POLICIES
from etcdmaint.handlers.clusters.etcds import Etcds
from tests.unit.handlers.etcds import working
from tests.unit.handlers.policies import CLUSTER, World, full

MIB = 1 << 20
SIZES = {"db_size": 300 * MIB, "db_size_in_use": 200 * MIB}


@asynccontextmanager
async def just_scraped(**spec):
    """An etcd that was never compacted, and whose next regular scrape is five minutes away."""
    async with working() as world:
        world.quota = 2048 * MIB
        world.tells_history = True
        world.etcd.revision = 50_000
        await world.connect()
        (connection,) = world.dialled
        connection.changed = dict(SIZES)
        await world.clock.advance(30)
        asked = connection.metrics_asked
        while connection.metrics_asked == asked:
            await world.clock.advance(30)
        if spec:
            await world.connect(2, **spec)
        yield world, connection


@pytest.mark.parametrize(
    "change", [{"raft_term": 99}, {"version": "3.5.30"}, {"db_size": 201 * MIB}, "run"]
)
async def test_the_next_regular_measurement_has_the_new_quota(change):
    async with just_scraped() as (world, connection):
        connection.quota = 4096 * MIB
        asked = connection.metrics_asked
        if change == "run":
            Etcds([world.connections]).on_run_ended(CLUSTER.key)
        else:
            connection.changed |= change
        count = len(world.policies.measured)
        await world.clock.advance(120)
        quotas = [
            {each.quota for each in found.members} for found in world.policies.measured[count:]
        ]
        assert quotas == [{4096 * MIB}] * 4
        assert connection.metrics_asked == asked + len(connection.members)


async def test_a_compaction_ends_the_failed_check_and_further_ones_cost_no_scrape():
    async with just_scraped() as (world, connection):
        assert "Compaction" in world.condition("ChecksPassed")["message"]
        asked = connection.metrics_asked
        for in_use in (100, 200, 100, 200, 100, 50):
            world.etcd.revision += 20_000
            world.etcd.compacted = world.etcd.revision - 10
            connection.changed["db_size_in_use"] = in_use * MIB
            await world.clock.advance(30)
            assert "Compaction" not in world.condition("ChecksPassed")["message"]
            assert world.policies.compacted[-1]
        assert connection.metrics_asked == asked + len(connection.members)


async def test_the_operators_own_compaction_counts_although_it_frees_little():
    async with just_scraped(compaction={"interval": "40s"}) as (world, _):
        while not world.etcd.compacted:
            assert "Compaction" in world.condition("ChecksPassed")["message"]
            await world.clock.advance(1)
        await world.clock.advance(30)
        assert "Compaction" not in world.condition("ChecksPassed")["message"]


async def measure_twice(world):
    found = full()
    found.healthy = Condition(True, "Healthy", "")
    for _ in range(2):
        await world.clock.advance(29)
        world.policies.on_measured(CLUSTER, found, compacted=True)
        await world.clock.advance(1)


NEARLY_FULL = {"schedule": None, "when": {"quotaUsageAbove": "80%"}, "rule": {"all": True}}


@pytest.mark.parametrize(("defragmented", "at_once"), [(1, 0), (0, 1)])
async def test_sizes_from_before_a_persons_run_trigger_no_other(defragmented, at_once):
    world = World()
    ended = []
    world.policies._on_run_ended = ended.append
    spec = {"clusterRef": world.put(**NEARLY_FULL)["spec"]["clusterRef"]}
    run = world.api.put(ETCD_DEFRAGS, {"metadata": {"name": "by-hand"}, "spec": spec})
    async with world.running():
        await measure_twice(world)
        await world.finish(run, defragmented=defragmented)
        await world.clock.advance(70)
        assert (len(world.api.created), ended) == (at_once, [CLUSTER.key])
        await measure_twice(world)
        assert len(world.api.created) == 1


async def test_sizes_from_a_pause_trigger_no_run():
    """The command line may have defragmented since, and leaves no EtcdDefrag."""
    world = World()

    def pause(value):
        policy = world.put(**NEARLY_FULL)
        policy["metadata"]["annotations"] = {"etcdmaint.io/paused": value}
        return copy.deepcopy(world.api.put(DEFRAG_POLICIES, policy))

    pause("true")
    async with world.running():
        await measure_twice(world)
        world.policies.on_update(pause("false"))
        await world.clock.advance(70)
        assert not world.api.created
        await measure_twice(world)
        assert len(world.api.created) == 1
