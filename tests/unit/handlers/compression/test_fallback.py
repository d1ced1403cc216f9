"""A clusterRef without a kind finds the EtcdConnection, and displaces no object that works without that."""

import pytest

from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.api.object_name import ObjectName
from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.errors import ClusterNotFound
from etcdmaint.handlers.compression import controller
from etcdmaint.kube.client import Forbidden, NotFound
from etcdmaint.kube.resources import ETCD_CLUSTERS
from etcdmaint.rollout.by_command.compression_object import CompressionObject
from tests.unit.handlers.compression.gateways import CONFIGMAPS, Policies
from tests.unit.handlers.compression.world import (
    AUDITED,
    CONFLICT,
    LATER,
    NOTHING,
    PUBLISHED,
    World,
    entry,
)
from tests.unit.handlers.discovery import SERVED, discovering

NO_KIND = {"clusterRef": {"name": "etcd", "kind": "EtcdCluster"}}
"""As the CRD fills it in."""
NOT_FOUND = ("Unknown", "ClusterNotFound")


@pytest.fixture
async def world(monkeypatch):
    """A cluster without the kind EtcdCluster."""
    world = World(monkeypatch)
    world.kinds.remove("EtcdCluster")
    discovering(world.api, SERVED["EtcdConnection"])
    return world


def restarted(world, monkeypatch, served):
    """Return a new process on the same API server, whose discovery gives this answer."""
    discovering(world.api, served)
    successor = World(monkeypatch, world.api)
    successor.kinds = world.kinds
    return successor


@pytest.mark.parametrize(
    ("answer", "groups", "published"),
    [
        (SERVED["EtcdConnection"], [], PUBLISHED),
        (SERVED["EtcdCluster"], [], NOT_FOUND),
        (NotFound("only compression is installed"), [COMPRESSIONS.api_version], PUBLISHED),
        (NotFound("starts"), [], NOT_FOUND),
        (NotFound("starts"), [COMPRESSIONS.api_version, ETCD_CLUSTERS.api_version], NOT_FOUND),
        (Forbidden("no"), [COMPRESSIONS.api_version], NOT_FOUND),
    ],
)
async def test_the_connection_is_meant_only_if_etcd_cluster_is_proven_absent(
    world, answer, groups, published
):
    discovering(world.api, answer, groups)
    world.put(spec=NOTHING | NO_KIND)
    async with world.running():
        await world.a_few_rounds()
    assert world.said("Published") == published


@pytest.mark.parametrize(
    ("idle", "working"),
    [
        (("idle", "ns"), ("working", "ns")),
        (("idle", "kube-system"), ("working", "ns")),
        (("kube-etcd", "kube-system"), ("working", "kube-system")),
        (("kube-etcd", "kube-system"), ("working", "ns")),
        (("idle", "default"), ("working", "ns")),
    ],
)
async def test_an_upgrade_displaces_no_object_that_works(world, monkeypatch, idle, working):
    """The idle one is older, and may be in a control-plane namespace or be named by the chart."""
    gateways = Policies()
    monkeypatch.setattr(controller, "GatewayPublisher", lambda *_: gateways)
    # The earlier release took clusterRef literally, as this one does where EtcdCluster is installed.
    discovering(world.api, SERVED["EtcdCluster"])
    world.put(idle[0], CONFIGMAPS | NO_KIND | {"gateway": {}}, namespace=idle[1])
    spec = AUDITED | CONFIGMAPS | {"gateway": {"compress": ["configmaps"]}}
    world.put(working[0], spec, namespace=working[1], creationTimestamp=LATER)
    async with world.running():
        await world.a_few_rounds()
    assert world.said("Published", *idle) == NOT_FOUND
    key = (COMPRESSIONS.plural, working[1], working[0])
    version = world.api.objects[key]["metadata"]["resourceVersion"]

    upgraded = restarted(world, monkeypatch, SERVED["EtcdConnection"])
    async with upgraded.running():
        for _ in range(40):
            await upgraded.clock.advance(1)
            assert gateways == {7: ("configmaps",)}
    assert upgraded.said("Published", *idle) == CONFLICT
    assert upgraded.said("Converged", *working) == ("True", "Converged")
    assert world.api.objects[key]["metadata"]["resourceVersion"] == version


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("answer", [Forbidden("no"), SERVED["EtcdCluster"]])
async def test_the_loser_stays_one_when_the_fallback_ends(world, monkeypatch, restarts, answer):
    """It remembers the ID of the etcd that it no longer finds."""
    world.put("older", NOTHING | NO_KIND)
    world.put("working", AUDITED, creationTimestamp=LATER)
    async with world.running():
        await world.until(lambda: world.said("Published", "older") == CONFLICT)
        if not restarts:
            discovering(world.api, answer)
            await world.a_few_rounds()
    if restarts:
        world = restarted(world, monkeypatch, answer)
        async with world.running():
            await world.a_few_rounds()
    assert world.said("Published", "older") == CONFLICT
    assert ("working", "Conflict") not in world.events
    assert list(world.maps) == ["working-storage-compression"]


async def test_a_loser_with_an_invalid_policy_stays_one_while_its_etcd_cannot_be_reached(
    world, monkeypatch
):
    """Its status does not say Conflict, and still has the ID of the etcd."""
    world.ids["broken"] = world.ids["etcd"]
    reference = {"clusterRef": {"name": "broken", "kind": "EtcdCluster"}}
    world.put("older", entry(algorithm="None", minSize=63) | reference)
    world.put("working", AUDITED, creationTimestamp=LATER)
    async with world.running():
        await world.a_few_rounds()
    assert world.said("Published", "older") == ("False", "InvalidSpec")

    successor = restarted(world, monkeypatch, SERVED["EtcdConnection"])
    find = successor.find

    async def find_unless_broken(namespace, ref):
        if ref.name == "broken":
            raise ClusterNotFound("its EtcdConnection was deleted")
        return await find(namespace, ref)

    successor.find = find_unless_broken
    async with successor.running():
        await successor.a_few_rounds()
    assert successor.said("Published", "working") == PUBLISHED


async def test_an_older_object_for_a_real_etcd_cluster_still_wins(world):
    discovering(world.api, SERVED["EtcdCluster"])
    world.kinds.add("EtcdCluster")
    world.put("older", NOTHING | NO_KIND)
    world.put("younger", AUDITED, creationTimestamp=LATER)
    async with world.running():
        await world.a_few_rounds()
    assert world.said("Published", "younger") == CONFLICT


async def test_the_older_of_two_without_a_kind_wins_and_a_tenants_does_not_count(world):
    world.put("tenant", NOTHING | NO_KIND)
    world.put("older", NOTHING | NO_KIND, namespace="kube-system")
    world.put("younger", NOTHING | NO_KIND, namespace="kube-system", creationTimestamp=LATER)
    async with world.running():
        await world.a_few_rounds()
    assert world.said("Published", "older", "kube-system") == PUBLISHED
    assert world.said("Published", "younger", "kube-system") == CONFLICT
    assert world.said("Published", "tenant") == CONFLICT


async def test_the_commands_edit_the_object_that_the_operator_follows(world):
    """Otherwise they would create a second one, which displaces it."""
    commands = CompressionObject(world.api, ObjectName("ns", "etcd"), TERMINAL)
    world.put("older", NOTHING | NO_KIND)
    migration = {"migration": {"enabled": True}}
    edited = await commands.replace_spec(await commands.find(), migration)
    assert (edited["metadata"]["name"], edited["spec"]) == ("older", migration | NO_KIND)
    discovering(world.api, SERVED["EtcdCluster"])
    assert await commands.find() is None
    discovering(world.api, SERVED["EtcdConnection"])
    world.put("working", AUDITED, creationTimestamp=LATER)
    assert (await commands.find())["metadata"]["name"] == "working"
