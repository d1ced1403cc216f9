"""What the controller of policies hands on: the override to a run, and missing measurements to the message."""

import copy

import pytest

from etcdmaint.api.conditions import find_condition
from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag_policy import DEFRAG_POLICIES
from etcdmaint.kube.client import Unavailable
from tests.unit.handlers.policies import CLUSTER, World, full

OVERRIDE = {"etcdmaint.io/allow-unsafe-version": "3.5.5"}


def annotate(world, policy, annotations):
    policy = copy.deepcopy(policy)
    policy["metadata"]["annotations"] = annotations
    world.api.put(DEFRAG_POLICIES, policy)


@pytest.mark.parametrize("own", [OVERRIDE, {}])
async def test_a_run_gets_the_override_of_its_policy_and_no_other_annotation(own):
    """The author of a connection may have no right to ask for a run."""
    world = World()
    world.api.put(ETCD_CONNECTIONS, {"metadata": {"name": "etcd", "annotations": OVERRIDE}})
    annotate(world, world.put(), {"argocd.argoproj.io/tracking-id": "a", **own})
    async with world.running():
        await world.clock.advance(3700)
    (run,) = world.api.created
    assert run["metadata"].get("annotations", {}) == own


async def test_an_override_that_was_just_removed_is_not_passed_on():
    """The watch has not told of the removal yet."""
    world = World()
    annotate(world, world.put(), OVERRIDE)
    async with world.running():
        await world.clock.advance(3000)
        check = world.check_policy

        async def remove(obj, age):
            world.api.objects["etcddefragpolicies", "ns", "hourly"]["metadata"]["annotations"] = {}
            await check(obj, age)

        world.check_policy = remove
        await world.clock.advance(700)
    (run,) = world.api.created
    assert "annotations" not in run["metadata"]


async def test_a_policy_says_so_when_measurements_have_been_missing_for_five_minutes():
    world = World()
    world.put(when={"noSpace": False, "quotaUsageAbove": "80%"})

    def is_said():
        return "measures" in find_condition(world.status().conditions, "Active")["message"]

    async with world.running():
        await world.clock.advance(240)
        assert not is_said()
        await world.clock.advance(130)
        assert is_said()
        for _ in range(2):
            world.policies.on_measured(CLUSTER, full(), compacted=True)
            await world.clock.advance(30)
        assert not is_said()


@pytest.mark.parametrize("spec", [{}, {"schedule": None, "when": {}}], ids=["schedule", "full"])
async def test_a_run_whose_creation_keeps_failing_is_said_to_be_due(spec):
    """The API server answers 500 while an admission webhook is down."""
    world = World()
    world.put(**spec)

    async def wait(minutes):
        for _ in range(minutes):
            if spec:
                world.policies.on_measured(CLUSTER, full(), compacted=True)
            await world.clock.advance(60)
        policy = world.api.objects["etcddefragpolicies", "ns", "hourly"]
        message = find_condition(world.status().conditions, "Active")["message"]
        return message, policy["metadata"]["resourceVersion"]

    async with world.running():
        await world.clock.advance(10)
        world.api.refusal = Unavailable("failed calling webhook", status=500)
        message, version = await wait(65)
        assert message.startswith("A run is due, but")
        assert await wait(10) == (message, version)
        world.api.refusal = None
        message, _ = await wait(6)
    (run,) = world.api.created
    assert message.startswith(f"EtcdDefrag {run['metadata']['name']} has not ended")
