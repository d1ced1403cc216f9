"""A full etcd is asked to count its freed pages, but only for a policy that waits for them."""

import copy
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.errors import PermissionDenied, RevisionCompacted
from tests.unit.handlers.etcds import working
from tests.unit.handlers.policies import CLUSTER, STOPS, World, full
from tests.unit.kube.fakes import merged


@pytest.mark.parametrize(
    ("scene", "calls"), [("full", 3), ("no right", 1), ("paused", 0), ("no policy", 0), ("well", 0)]
)
async def test_the_members_commit_before_they_are_measured(scene, calls):
    async with working() as world:
        await world.connect(annotations={"etcdmaint.io/paused": str(scene == "paused")})
        world.policies.all_watched = scene != "no policy"
        refusal = PermissionDenied if scene == "no right" else RevisionCompacted
        world.etcd.compact = AsyncMock(side_effect=refusal("refused"))
        it = world.measured
        well = replace(full(), healthy=Condition(True, "Healthy", ""))
        it.measurement = well if scene == "well" else full()
        assert (await it.measure()).answered
    sent = [(call.args, call.kwargs["physical"]) for call in world.etcd.compact.call_args_list]
    assert sent == [((-1,), True)] * calls


@pytest.mark.parametrize("edit", [*STOPS.values(), {"spec": {"when": {"noSpace": False}}}])
async def test_a_policy_waits_for_space_between_its_real_runs(edit):
    world, found = World(), full()
    found.members = (found.members[0].model_copy(update={"db_size_in_use": 99}),)
    world.put(schedule=None, when={})
    async with world.running():
        assert not world.policies.awaits_free_space(CLUSTER)
        world.policies.on_measured(CLUSTER, found, compacted=True)
        await world.clock.advance(1)
        assert not world.policies.awaits_free_space(CLUSTER)
        await world.finish(world.api.created[0])
        assert world.policies.awaits_free_space(CLUSTER)
        assert not world.policies.awaits_free_space(replace(CLUSTER, namespace="tenant"))
        (it,) = world.policies
        edited = world.api.put(world.policies.resource, merged(copy.deepcopy(it.obj), edit))
        world.policies.on_update(copy.deepcopy(edited))
        assert not world.policies.awaits_free_space(CLUSTER)
