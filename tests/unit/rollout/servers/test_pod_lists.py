"""Periodic checks have etcd send no list of Pods, and a watch cache that lags or fails proves nothing.

All servers are fakes: a real watch cache cannot be held at an old state.
"""

from unittest.mock import AsyncMock

import pytest

from etcdmaint.compression.policy import Policy
from etcdmaint.kube.api_servers import gateway_routes as api_servers
from etcdmaint.kube.api_servers.known_servers import known_servers
from etcdmaint.kube.client import MaybeUnreadable, Unavailable
from etcdmaint.kube.resources import CONFIG_MAPS, LEASES, PODS
from etcdmaint.rollout.servers import fleet
from etcdmaint.rollout.servers.kubeadm import survives_upgrade
from etcdmaint.rollout.servers.routes import RouteChecker
from tests.unit.clock import FakeClock
from tests.unit.kube.api_servers.fakes import ApiServers
from tests.unit.storage.fake_etcd import FakeEtcd

EVERY = 600


class Cluster(ApiServers):
    """The API server `a` of kubeadm. Its watch cache has the Pods in `frozen`, unless that is None."""

    def __init__(self):
        super().__init__({})
        self.frozen, self.lists_from_etcd = None, 0
        self.run("a")
        metadata = {"name": "kubeadm-config", "namespace": "kube-system"}
        self.put(CONFIG_MAPS, {"metadata": metadata, "data": {"ClusterConfiguration": "{}"}})
        self.checker = RouteChecker(self, self.clock, "/registry", EVERY)

    def run(self, host, *flags, component="kube-apiserver"):
        metadata = {"name": host, "namespace": "kube-system", "labels": {"component": component}}
        container = {"command": ["kube-apiserver", f"--advertise-address={host}", *flags]}
        self.put(PODS, {"metadata": metadata, "spec": {"containers": [container]}})

    async def list(self, resource, namespace="", *, cached=False, **selectors):
        if resource is PODS and cached and self.frozen is not None:
            return self.frozen
        self.lists_from_etcd += resource is PODS and not cached
        return await super().list(resource, namespace, **selectors)

    async def freeze(self):
        self.frozen = await self.list(PODS, cached=True)

    async def fault(self):
        await self.checker.refresh(FakeEtcd(), ["configmaps"])
        return self.checker.routes["configmaps"].fault


@pytest.fixture
def cluster(monkeypatch):
    monkeypatch.setattr(api_servers, "send_and_count_probes", AsyncMock(return_value=99))
    monkeypatch.setattr(fleet, "read_server", AsyncMock(return_value=fleet.ObservedApiServer("a")))
    return Cluster()


@pytest.mark.parametrize("seen", [99, 0], ids=["proven", "bypassed"])
async def test_each_check_of_the_routes_lists_once_and_only_the_first_from_etcd(cluster, seen):
    api_servers.send_and_count_probes.return_value = seen
    for cluster.clock.time in (0, 30, EVERY + 30):
        assert bool(await cluster.fault()) is not bool(seen)
    assert sorted(cluster.lists) == sorted(["leases", "endpointslices", "pods"] * 3)
    assert cluster.lists_from_etcd == 1


async def test_the_fleet_is_listed_once_and_from_etcd_only_before_a_step_of_a_migration(cluster):
    observer = fleet.ApiServersObserver(cluster, FakeClock(), EVERY)
    await survives_upgrade(cluster, await observer.refresh(), Policy())
    assert cluster.lists == ["leases", "endpointslices", "pods"]
    await survives_upgrade(cluster, fleet.ApiServerSet(), Policy())
    assert cluster.lists_from_etcd == 0
    await cluster.freeze()
    cluster.run("b")
    assert "1 of 2" in (await observer.refresh(force=True)).fault


async def test_new_flags_show_although_the_cache_lags(cluster):
    assert not await cluster.fault()
    await cluster.freeze()
    cluster.run("a", "--etcd-servers=https://elsewhere:2379")
    assert "elsewhere" in await cluster.fault()


async def test_a_deleted_pod_does_not_count_although_the_cache_lags(cluster):
    cluster.run("b")
    assert "1 of 2" in await cluster.fault()
    await cluster.freeze()
    del cluster.objects["pods", "kube-system", "b"]
    assert not await cluster.fault()


async def test_no_proof_begins_while_the_cache_hides_an_api_server_that_is_down(cluster):
    api_servers.send_and_count_probes.return_value = 0
    assert await cluster.fault()
    await cluster.freeze()
    cluster.run("b")
    api_servers.send_and_count_probes.return_value = 99
    for _ in range(2):
        assert "1 of 2" in await cluster.fault()


def without_cache(cluster, broken, unselected=None):
    """Answer as Kubernetes 1.31 and 1.32 do while the watch cache of a resource does not start."""
    works = cluster.list

    async def answer(resource, namespace="", *, labels="", **options):
        if resource is broken and labels:
            raise Unavailable("storage is (re)initializing", status=429, cause="CacheNotReady")
        if resource is broken and unselected:
            raise unselected
        return await works(resource, namespace, **options)

    cluster.list = answer


async def test_a_bypass_is_seen_although_the_cache_of_pods_does_not_say_why_it_fails(cluster):
    without_cache(cluster, PODS, MaybeUnreadable("illegal base64 data", status=500))
    assert "illegal base64" in await cluster.fault()
    api_servers.send_and_count_probes.return_value = 0
    await cluster.fault()
    assert cluster.checker.routes["configmaps"].is_bypassed


async def test_a_cache_that_only_starts_changes_no_result(cluster):
    expected = await known_servers(cluster)
    cluster.run("etcd", component="etcd")
    without_cache(cluster, PODS)
    assert await known_servers(cluster, cached=True) == expected


async def test_leases_that_cannot_be_read_are_told_from_a_cache_that_starts(cluster):
    without_cache(cluster, LEASES, MaybeUnreadable("illegal base64 data", status=500))
    with pytest.raises(MaybeUnreadable):
        await cluster.fault()


async def test_a_name_of_kubectl_gets_the_name_that_a_policy_needs(cluster):
    await cluster.checker.refresh(FakeEtcd(), ["deployments"])
    assert cluster.checker.routes["deployments"].fault.endswith("write 'deployments.apps'")
