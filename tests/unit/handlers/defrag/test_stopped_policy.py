"""No real run of a policy begins while that is suspended, or makes dry runs."""

import copy
from contextlib import nullcontext

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag_policy import DEFRAG_POLICIES
from etcdmaint.errors import ClusterNotReady
from tests.unit.clock import settle
from tests.unit.handlers.defrag.environments import Api, asked, environment
from tests.unit.handlers.policies import STOPS, World
from tests.unit.kube.fakes import merged

RUNS = {
    "waiting": {"status": {"phase": "Pending"}},
    "begun": {"status": {"phase": "Running"}},
    "dry": {"spec": {"dryRun": True}},
    "a person's": {"metadata": {"ownerReferences": None}},
}
pytestmark = [pytest.mark.parametrize("stop", STOPS), pytest.mark.parametrize("which", RUNS)]


async def test_a_run_asks_its_policy_before_it_begins(stop, which):
    api = Api()
    api.put(ETCD_CONNECTIONS, asked(metadata={"name": "etcd"}, spec={"endpoints": ["10.0.0.1"]}))
    policy = api.put(DEFRAG_POLICIES, {"metadata": {"name": "p"}})
    owner = {"kind": "EtcdDefragPolicy", "name": "p", "uid": "uid-p", "controller": True}
    run = environment(api, merged(asked(metadata={"ownerReferences": [owner]}), RUNS[which]))
    await run.look()
    api.put(DEFRAG_POLICIES, merged(policy, STOPS[stop]))
    refused = pytest.raises(ClusterNotReady, match="EtcdDefragPolicy p ")
    with refused if which == "waiting" else nullcontext():
        await run.look()


async def test_a_policy_deletes_only_its_real_run_that_waits(stop, which):
    world = World()
    world.put()

    async def change(controller, obj, patch):
        controller.on_update(
            copy.deepcopy(world.api.put(controller.resource, merged(copy.deepcopy(obj), patch)))
        )
        await settle()

    async with world.running():
        await world.clock.advance(3700)
        await change(world.defrags, world.api.created[0], RUNS[which])
        await change(world.policies, world.put(generation=2), STOPS[stop])
        await world.clock.advance(120)
    deleted = [write for write in world.api.writes if write[0] == "delete"]
    assert len(deleted) == world.events.count("WithdrewRun") == (which == "waiting")
    assert not world.status().failures
