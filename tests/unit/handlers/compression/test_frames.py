"""What the operator does about the frames of several resources and objects. The servers are fakes."""

from unittest.mock import Mock

import pytest

from etcdmaint.api.custom_resources.compression import COMPRESSIONS
from etcdmaint.compression.frame import encode
from etcdmaint.compression.gateway_policy import markers_prefix
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.target import Target
from etcdmaint.handlers.compression import frames
from etcdmaint.handlers.compression.controller import CompressionController, CompressionIntervals
from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes
from etcdmaint.rollout.servers.fleet import ApiServerSet
from etcdmaint.rollout.servers.readers import readable_condition, servers_before_1_38
from etcdmaint.storage.frames.gateway_keys import read_keys
from tests.unit.cli.compressed_pods import BARE, FRAME, KEY, POD
from tests.unit.cli.fake_servers import FakeServer, objects_of, servers
from tests.unit.handlers.compression.migrating import Scene
from tests.unit.handlers.compression.world import V1_38
from tests.unit.rollout.policies import V1_37
from tests.unit.storage.fake_etcd import FakeEtcd


class Cluster(Scene):
    """Two API servers, of which the one that is asked is new."""

    get_json = None

    def __init__(self, versions=(V1_38, V1_37), missing=""):
        super().__init__()
        found = (
            servers(version=each, host=host).servers[0]
            for host, each in zip("ab", versions, strict=True)
        )
        self.fleet, self.deps.namespaces = ApiServerSet(tuple(found), missing), ()
        self.configurations = CompressionController(
            self.deps, CompressionIntervals(), migration_object="", control_plane_namespaces=()
        )
        self.frames = frames.FrameTask(
            Mock(deps=self.deps), Mock(), CompressionIntervals(), self.configurations
        )

    def for_server(self, address):
        return FakeServer(next(s for s in self.fleet.servers if s.address == address), self)

    async def list(self, resource, *where, **how):
        found = objects_of(self.fleet, self.server_now()).get(resource.plural)
        return found or await super().list(resource, *where, **how)

    async def marked_after_a_count(self, *marked):
        for name in marked:
            self.etcd.write(markers_prefix("/registry") + name.encode(), b"")
        keys = await read_keys(self.etcd, "/registry")
        return (await self.frames._update_markers(self.etcd, keys)).marked_resources


@pytest.fixture(autouse=True)
def _put(monkeypatch):
    monkeypatch.setattr(MemberClient, "put", FakeEtcd.put)


@pytest.mark.parametrize("marked", [(), ("configmaps", "nodes", "pods")])
@pytest.mark.parametrize(
    ("values", "left"),
    [
        ((FRAME, FRAME), {"configmaps", "pods"}),
        ((BARE, FRAME), {"pods"}),
        ((FRAME, BARE), {"configmaps"}),
        ((BARE, BARE), set()),
    ],
    ids=["both", "the last", "the first", "none"],
)
async def test_the_markers_name_just_the_resources_with_frames(marked, values, left):
    cluster = Cluster()
    for key, value in zip((KEY, POD), values, strict=True):
        cluster.etcd.write(key, value)
    assert await cluster.marked_after_a_count(*marked) == left


@pytest.mark.parametrize(
    ("versions", "missing", "stays"),
    [
        ((V1_38, V1_38), "", False),
        ((V1_38, V1_38), "c", True),
        ((V1_38, V1_37), "", True),
        ((V1_37, V1_38), "", True),
    ],
)
async def test_frames_are_watched_until_every_api_server_reads_them(versions, missing, stays):
    cluster = Cluster(versions, missing)
    cluster.etcd.write(KEY, FRAME)
    assert bool(await cluster.marked_after_a_count("configmaps")) is stays


@pytest.mark.parametrize(("in_use", "is_reversible"), [(0.885, True), (0.892, False)])
async def test_reversible_counts_the_pages_of_the_uncompressed_values(in_use, is_reversible):
    """Their bytes are 0.6 % of the quota, and their pages 1.2 %."""
    cluster = Cluster()
    for number in range(30):
        cluster.etcd.write(POD + b"%d" % number, encode(b'{"a":"%s"}' % (b"x" * 2100)))
    cluster.etcd.fill(in_use)
    await cluster.frames._update_markers(cluster.etcd, await read_keys(cluster.etcd, "/registry"))
    condition = await frames._reversible(
        cluster.etcd, Target(seeds=()), cluster.frames.markers.uncompressed_growth_bytes
    )
    assert condition.status is is_reversible


@pytest.mark.parametrize("is_watched", [True, False])
@pytest.mark.parametrize("with_gateway", [None, "a", "b"])
async def test_the_policy_stays_while_any_object_may_have_written_it(
    monkeypatch, with_gateway, is_watched
):
    cluster = Cluster()
    monkeypatch.setattr(CompressionController, "has_listed_all", True)
    for name in "ab":
        spec = {"gateway": {}} if name == with_gateway else {}
        obj = {"metadata": {"name": name, "generation": 1}, "spec": spec}
        cluster.put(COMPRESSIONS, obj)
        if is_watched:
            cluster.configurations.on_update(obj)
    if is_watched:
        cluster.objects.clear()
    assert await cluster.frames._is_policy_orphaned() is (with_gateway is None)


@pytest.mark.parametrize(
    ("versions", "old"), [((V1_38, V1_37), "b"), ((V1_37, V1_38), "a"), ((V1_37, V1_37), "ab")]
)
async def test_every_old_api_server_is_found(versions, old):
    assert await servers_before_1_38(Cluster(versions)) == [f"{host}:6443" for host in old]


@pytest.mark.parametrize("name", ["configmaps", "pods"])
@pytest.mark.parametrize(
    ("route", "status"),
    [
        (GatewayRoutes(2, 1, "direct", bypassing_addresses=("b",)), False),
        (GatewayRoutes(2, 1, "down"), None),
    ],
)
def test_one_resource_that_may_be_unreadable_is_enough(name, route, status):
    routes = dict.fromkeys(("configmaps", "pods"), GatewayRoutes(2, 2)) | {name: route}
    found = readable_condition(routes, ["b"])
    assert (found.status, name in found.message) == (status, True)
