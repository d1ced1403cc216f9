"""When the controller looks for frames that an API server cannot read. etcd and the probes are fakes."""

from unittest.mock import AsyncMock

import pytest

from etcdmaint.handlers.compression import controller, readable
from etcdmaint.handlers.runtime.dependencies import ControllerDependencies
from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes
from etcdmaint.rollout.servers.fleet import LoadedPolicy, ObservedApiServer
from etcdmaint.storage.frames.gateway_keys import read_keys
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, MARKER
from tests.unit.handlers.compression.gateways import Policies
from tests.unit.handlers.compression.world import AUDITED, CONFLICT, LATER, V1_38, World
from tests.unit.rollout.policies import V1_37
from tests.unit.storage.fake_etcd import FakeEtcd

UNREADABLE, ABSENT = ("False", "FramesUnreadable"), ("", "")
DIRECT = GatewayRoutes(
    1, 0, "it reads etcd directly", is_bypassed=True, bypassing_addresses=("b:6443",)
)


@pytest.fixture
def etcd():
    """Gateways have left a compressed ConfigMap."""
    etcd = FakeEtcd()
    etcd.close, etcd.range = AsyncMock(), AsyncMock(wraps=etcd.range)
    etcd.write(MARKER, b"")
    etcd.write(KEY, FRAME)
    return etcd


@pytest.fixture
async def world(monkeypatch, etcd):
    world, policies = World(monkeypatch), Policies()
    policies.checked_routes = {}
    monkeypatch.setattr(ControllerDependencies, "dial", AsyncMock(return_value=etcd))
    monkeypatch.setattr(controller, "read_keys", read_keys)
    monkeypatch.setattr(controller, "GatewayPublisher", lambda *_: policies)
    monkeypatch.setattr(readable, "probe_routes", AsyncMock(return_value={"configmaps": DIRECT}))
    monkeypatch.setattr(
        readable, "servers_before_1_38", AsyncMock(return_value=DIRECT.bypassing_addresses)
    )
    async with world.running():
        yield world


def was_searched(etcd):
    return any(call.args[0].startswith(b"/registry/configmaps/") for call in etcd.range.mock_calls)


@pytest.mark.parametrize("asked", [V1_37, V1_38], ids=["all are old", "only another is old"])
async def test_one_old_api_server_is_reported_until_the_frames_are_gone(world, etcd, asked):
    world.api.version, world.other_servers = (
        asked,
        [ObservedApiServer("b:6443", V1_37, LoadedPolicy())],
    )
    world.put(spec=AUDITED)
    await world.until(lambda: world.said("Readable") == UNREADABLE)
    etcd.write(KEY, BARE)
    await world.until(lambda: world.said("Readable") == ABSENT)


@pytest.mark.parametrize(("spec", "searches"), [({}, False), ({"gateway": {}}, True)])
async def test_with_new_api_servers_only_the_way_back_from_gateways_looks_for_frames(
    world, etcd, spec, searches
):
    world.api.version = V1_38
    world.put(spec=AUDITED | spec)
    await world.until(lambda: world.said("Ready") != ABSENT)
    assert (was_searched(etcd), world.said("Readable")) == (searches, ABSENT)


async def test_an_object_that_loses_a_conflict_does_not_report_the_frames_too(world):
    world.put("older", AUDITED)
    world.put("younger", AUDITED, creationTimestamp=LATER)
    await world.until(lambda: world.said("Readable", "older") == UNREADABLE)
    await world.until(lambda: world.said("Published", "younger") == CONFLICT)
    assert world.said("Readable", "younger") == ABSENT


async def test_a_search_that_finds_nothing_is_repeated_after_an_hour(world, etcd):
    etcd.write(KEY, BARE)
    world.put(spec=AUDITED)
    await world.until(lambda: was_searched(etcd))
    etcd.write(KEY, FRAME)
    await world.a_few_rounds()
    assert world.said("Readable") == ABSENT
    world.clock.time += 3600
    await world.until(lambda: world.said("Readable") == UNREADABLE)
