"""When gateways have a policy; the publisher itself is tested in tests/etcd."""

from collections.abc import AsyncIterator
from unittest.mock import Mock

import pytest

from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.errors import ClusterNotFound, LeadershipLost
from etcdmaint.handlers.compression import controller as compression
from tests.unit.api.compression_cases import entry
from tests.unit.handlers.compression.gateways import WITHOUT, Policies
from tests.unit.handlers.compression.world import V1_38, World
from tests.unit.kube.fakes import FakeLeadership

COMPRESS = WITHOUT | {"gateway": {"compress": ["configmaps"]}}


@pytest.fixture
def policies(monkeypatch: pytest.MonkeyPatch) -> Policies:
    found = Policies()
    monkeypatch.setattr(compression, "GatewayPublisher", lambda *_: found)
    return found


@pytest.fixture
async def world(monkeypatch: pytest.MonkeyPatch, policies: Policies) -> AsyncIterator[World]:
    async with World(monkeypatch).running() as made:
        made.put(spec=COMPRESS)
        await made.until(lambda: made.said("Converged") == ("True", "Converged"))
        assert policies == {7: ("configmaps",)}
        yield made


def delete(world: World, name: str = "policy") -> None:
    """As `kubectl delete` does, and the watch tells."""
    del world.api.objects[COMPRESSIONS.plural, "ns", name]
    world.controller.on_delete(f"uid-{name}")


async def test_no_event_warns_of_a_file_that_no_api_server_needs(world: World) -> None:
    """That of today's API servers would be refused."""
    assert world.said("Published") == ("False", "MinCompatibilityTooLow")
    assert world.events == []


async def test_the_policy_stays_when_spec_gateway_goes(world: World, policies: Policies) -> None:
    world.put(spec=WITHOUT, generation=2)
    await world.until(lambda: world.said("Converged") == ("", ""))
    assert policies == {7: ("configmaps",)}


async def test_a_new_process_removes_a_policy_that_only_verifies(
    world: World, policies: Policies, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The status says that there is a policy."""
    world.controller.on_delete("uid-policy")  # That process has ended.
    policies[7] = ()
    async with World(monkeypatch, world.api).running() as again:
        again.put(spec=WITHOUT, generation=2)
        await again.until(lambda: not policies)


async def test_a_faulty_spec_in_between_does_not_hide_the_policy(
    world: World, policies: Policies
) -> None:
    """Gateways go by the last good one."""
    world.put(spec=COMPRESS | entry(resources=["configmaps"], minSize=63), generation=2)
    await world.until(lambda: world.said("Valid") == ("False", "InvalidSpec"))
    assert policies
    assert world.said("Converged") == ("Unknown", "InvalidSpec")
    world.put(spec=WITHOUT, generation=3)
    await world.until(lambda: world.said("Converged") == ("", ""))


async def test_the_policy_stays_when_the_object_is_deleted(
    world: World, policies: Policies
) -> None:
    delete(world)
    await world.a_few_rounds()
    assert policies == {7: ("configmaps",)}


async def test_a_younger_object_for_the_same_etcd_takes_nothing_with_it(
    world: World, policies: Policies
) -> None:
    """The older one's policy stays."""
    world.put("younger", COMPRESS, creationTimestamp="2026-11-30T11:00:00Z")
    await world.until(lambda: world.said("Converged", "younger")[1] == "NotThisCluster")
    delete(world, "younger")
    await world.a_few_rounds()
    assert policies == {7: ("configmaps",)}


async def test_a_reconcile_dials_once_for_the_proof_the_gateways_and_the_api_servers(
    world: World,
) -> None:
    world.api.version = V1_38
    world.connections.clear()
    await world.until(lambda: world.said("Fits") == ("True", "Fits"))
    assert [each.closed for each in world.connections] == [True]


async def test_the_policy_is_not_written_without_the_lease(world, policies, monkeypatch):
    monkeypatch.setattr(FakeLeadership, "assert_held", Mock(side_effect=LeadershipLost("lost")))
    policies.clear()
    await world.a_few_rounds()
    assert not policies


async def test_a_deletion_after_that_of_the_connection_does_not_stop_the_controller(world):
    world.error = ClusterNotFound("it is deleted")
    await world.until(lambda: world.said("Converged")[0] == "Unknown")
    delete(world)
    await world.a_few_rounds()
    world.put("next")
    await world.until(lambda: world.said("Published", "next") == ("True", "Published"))
