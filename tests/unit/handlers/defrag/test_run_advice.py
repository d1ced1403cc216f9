"""The advice of an EtcdDefrag names an object that a person can change. Its own spec is immutable.

The sweep runs on a pretended etcd, with the names that the run's real environment gives it.
"""

from dataclasses import replace

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.vocabulary import RunPhase
from etcdmaint.defrag.record import RunState
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.etcd.target import ControllerDeadline
from etcdmaint.handlers.runtime.run_status import read_run_state
from etcdmaint.health.control_plane.probes import Probe, Probes
from etcdmaint.rollout.migration.by_api import defrag_manifest
from tests.unit.defrag.pretended import Process, World, timeless
from tests.unit.handlers.defrag.environments import Api, asked, environment

MIB = 1 << 20
POLICY = {"kind": "EtcdDefragPolicy", "name": "nightly", "uid": "uid-nightly", "controller": True}
BY_HAND = asked()
OF_POLICY = asked(metadata={"ownerReferences": [POLICY]})
OF_MIGRATION = defrag_manifest(BY_HAND["metadata"], BY_HAND["spec"]["clusterRef"])
WITH_LIMIT = asked(spec=BY_HAND["spec"] | {"maxTurn": "1s"})
OBJECTS_TO_CHANGE = [
    (BY_HAND, "a new EtcdDefrag"),
    (OF_MIGRATION, "a new EtcdDefrag"),
    (OF_POLICY, "EtcdDefragPolicy nightly"),
]


def status_text(run, *, probes=None, target=None, **request):
    """Carry the run out on three members of 1000 MiB, and return all sentences of its result."""

    async def sweep():
        api = Api()
        api.put(ETCD_CONNECTIONS, asked(metadata={"name": "etcd"}, spec={"endpoints": ["etcd"]}))
        fields = (await environment(api, run).look()).setting_names
        world = World([1.0, 1.0, 1.0])
        world.resize(1000 * MIB, 400 * MIB)
        process = Process(world, "1", liveness=probes or Probes())
        process.target = replace(process.target, setting_names=fields, **(target or {}))
        return (await process.sweep(**request).run()).state

    state = timeless(sweep())
    return "\n".join([state.message, *(row.message for row in state.rows)])


@pytest.mark.parametrize("run", [BY_HAND, OF_MIGRATION, OF_POLICY])
def test_the_time_limit_is_set_in_the_connection(run):
    assert "is not known: set spec.maxTurn of the EtcdConnection" in status_text(run)
    text = status_text(run, target={"max_turn": 1.0})
    assert "spec.maxTurn of the EtcdConnection allows 1s" in text
    assert "give spec.maxTurn of the EtcdConnection another value" in text
    text = status_text(run, target={"controllers": ControllerDeadline(2, enforce=True)})
    assert "spec.controlPlane.renewDeadline of the EtcdConnection allows 2s" in text


def test_a_time_limit_in_the_run_itself_takes_a_new_run():
    text = status_text(WITH_LIMIT, max_turn=1.0)
    assert "spec.maxTurn of this EtcdDefrag allows 1s" in text
    assert "give spec.maxTurn of a new EtcdDefrag another value" in text
    text = status_text(
        WITH_LIMIT, probes=Probes(liveness_probes=(Probe(owner="etcd"),)), max_turn=900.0
    )
    assert "spec.maxTurn of this EtcdDefrag is longer than a liveness probe allows" in text


@pytest.mark.parametrize(("run", "source"), OBJECTS_TO_CHANGE)
def test_the_rule_is_changed_where_the_run_came_from(run, source):
    text = status_text(run, rule=DefragRule(free_space_above=900 * MIB))
    assert f"60% of the file is free: see spec.rule.fragmentationAbove of {source}" in text


@pytest.mark.parametrize(
    ("run", "step"),
    [(BY_HAND, "create a new EtcdDefrag"), (OF_POLICY, "edit EtcdDefragPolicy nightly")],
)
async def test_a_fault_in_the_spec_says_once_where_to_correct_it(run, step):
    api = Api()
    recorder = environment(api, run)
    state = RunState(phase=RunPhase.PENDING, reason="ClusterNotFound", message="there is none")
    for _ in range(2):
        await recorder.record(state)
        state = read_run_state(await api.get(ETCD_DEFRAGS, "ns", "now"))
    assert state.message == f"there is none. The spec of a run is immutable: to change it, {step}"
