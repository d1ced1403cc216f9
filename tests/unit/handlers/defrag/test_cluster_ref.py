"""What a clusterRef without a kind means, to a run and to a policy."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ETCD_DEFRAGS
from etcdmaint.api.custom_resources.defrag_policy import DEFRAG_POLICIES
from etcdmaint.api.vocabulary import RunPhase
from etcdmaint.chart.other_objects import describe_other_active_objects
from etcdmaint.defrag.record import RunState
from etcdmaint.errors import StopRequested
from etcdmaint.handlers.defrag.policy_controller import PolicyController
from etcdmaint.kube.client import Forbidden, NotFound, Unavailable
from etcdmaint.kube.resources import ETCD_CLUSTERS
from tests.unit.handlers.authority import authority_of
from tests.unit.handlers.defrag.environments import Api, asked, environment
from tests.unit.handlers.discovery import SERVED, discovering
from tests.unit.handlers.policies import CLUSTER, World


async def waiting_run(api, kind):
    resolver, obj = discovering(api, SERVED[kind]), asked("EtcdCluster")
    assert await resolver.resolve(obj) == ("ns", "etcd", kind)
    return replace(
        environment(api, obj, resolver=resolver), resolved_cluster_ref=resolver.reference(obj)
    )


@pytest.mark.parametrize("answer", [Unavailable("away"), Forbidden("no"), NotFound("starts"), []])
async def test_a_failed_discovery_never_leads_to_the_connection(answer):
    api = Api()
    run = await waiting_run(api, "EtcdConnection")
    resolver = discovering(api, answer)
    with pytest.raises(Unavailable, match="whether the kind EtcdCluster is installed"):
        await run.look()
    assert await resolver.resolve(asked()) == CLUSTER.key
    api.put(ETCD_CLUSTERS, {"metadata": {"name": "etcd"}})
    assert await resolver.resolve(asked("EtcdCluster")) == ("ns", "etcd", "EtcdCluster")


@pytest.mark.parametrize(("first", "then"), [tuple(SERVED), tuple(reversed(SERVED))])
@pytest.mark.parametrize("phase", [RunPhase.PENDING, RunPhase.RUNNING, RunPhase.COMPLETE])
async def test_a_run_that_has_begun_keeps_its_cluster_through_a_restart(first, then, phase):
    api = Api()
    await (await waiting_run(api, first)).record(RunState(phase=phase))
    found = await discovering(api, SERVED[then]).resolve(await api.get(ETCD_DEFRAGS, "ns", "now"))
    assert found[-1] == (then if phase is RunPhase.PENDING else first)


async def test_a_waiting_run_heeds_the_connection_until_etcd_clusters_are_installed():
    api = Api()
    paused = {"name": "etcd", "annotations": {"etcdmaint.io/paused": "true"}}
    api.put(ETCD_CONNECTIONS, asked(metadata=paused, spec={"endpoints": ["10.0.0.1"]}))
    run = await waiting_run(api, "EtcdConnection")
    assert "EtcdConnection" in (await run.look()).pause_message
    authority = authority_of(api, api.clock, resolver=run.deps.resolver)
    assert not authority.deferral_to_writer(asked("EtcdCluster"), "manager")
    discovering(api, SERVED["EtcdCluster"])
    with pytest.raises(StopRequested):
        await run.look()
    assert authority.deferral_to_writer(asked("EtcdCluster"), "manager")


async def test_a_policy_makes_runs_for_the_connection_until_etcd_clusters_are_installed():
    world = World()
    deps = replace(world.deps, resolver=discovering(world.api, SERVED["EtcdConnection"]))
    world.policies = PolicyController(deps, world.defrags)
    world.put(clusterRef={"name": "etcd"}, when={})
    async with world.running():
        assert world.policies.needs_measurements(CLUSTER)
        await world.clock.advance(3700)
        await world.finish(world.api.created[0])
        discovering(world.api, SERVED["EtcdCluster"])
        await world.clock.advance(3600)
        assert not world.policies.needs_measurements(CLUSTER)
    (run,) = world.api.created
    assert run["spec"]["clusterRef"] == {"name": "etcd", "kind": "EtcdConnection"}
    assert world.events == ["StampedRun", "ClusterNotFound"]


@pytest.mark.parametrize("kind", SERVED)
@pytest.mark.parametrize(
    ("resource", "spec"), [(DEFRAG_POLICIES, {}), (COMPRESSIONS, {"migration": {"enabled": True}})]
)
async def test_the_check_before_a_trial_sees_the_same_cluster(kind, resource, spec):
    api = Api()
    discovering(api, SERVED[kind])
    obj = asked("EtcdCluster")
    api.put(resource, obj | {"kind": resource.kind, "spec": obj["spec"] | spec})
    header = {"kind": "EtcdConnection", "metadata": {"namespace": "ns", "name": "etcd"}}
    change = SimpleNamespace(managed=SimpleNamespace(header=header), resulting_fields={})
    assert len(await describe_other_active_objects(api, None, [change], ())) == (
        kind == "EtcdConnection"
    )
