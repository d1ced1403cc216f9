"""Which sizes the operator takes from the members' Pods, and what that costs."""

import asyncio

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS, ConnectionMember
from etcdmaint.api.custom_resources.defrag import ClusterRef
from etcdmaint.api.names import MEMORY_SIZE_ANNOTATION
from etcdmaint.api.vocabulary import ClusterKind, SizeSource
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.etcd.types import Member
from etcdmaint.kube.client import Forbidden, Unavailable
from etcdmaint.kube.pods.volume import CLAIMS
from etcdmaint.kube.resources import ETCD_CLUSTERS, ETCD_MEMBERS, PODS
from etcdmaint.kube.targets import host_status, pod_hosts
from etcdmaint.kube.targets.clusters import TargetFinder
from etcdmaint.kube.targets.cozystack import read_cluster
from tests.unit.kube.fakes import FakeApi
from tests.unit.kube.targets import objects
from tests.unit.kube.targets.pods import bitnami, claim_of, cozystack, druid, kamaji, limited

GIB = 1 << 30


class Scene(FakeApi):
    """`gets` has each request. `faults` has the error for a plural, or None for no answer at all."""

    def __init__(self):
        super().__init__()
        self.gets, self.faults, self.members = [], {}, []
        self.clusters = TargetFinder(self, AddressMap(), clock=self.clock)

    async def get(self, resource, namespace, name, **_):
        self.gets.append((resource.plural, namespace, name))
        if resource.plural in self.faults:
            raise self.faults[resource.plural] or await asyncio.Future()
        return await super().get(resource, namespace, name)

    def run(self, pod, **claim):
        """Add a Pod, its claim and its member."""
        name, spec = pod["metadata"]["name"], pod["spec"]
        self.put(CLAIMS, claim_of(pod, **claim))
        url = f"http://{name}.{spec['subdomain']}.ns.svc.cluster.local"
        urls = (f"http://{name}.etcd.ns.svc:2379", f"{url}:2379")
        self.members.append(Member(len(self.members) + 1, name, (f"{url}:2380",), urls))
        return self.put(PODS, pod)

    async def hosts(self, endpoint="http://etcd:2379", **status):
        metadata = {"name": "etcd", "generation": 1, "creationTimestamp": "2026-01-01T00:00:00Z"}
        obj = {"metadata": metadata, "spec": {"endpoints": [endpoint]}, "status": status}
        self.put(ETCD_CONNECTIONS, obj)
        ref = ClusterRef(name="etcd", kind=ClusterKind.ETCD_CONNECTION)
        self.target = await self.clusters.find("ns", ref)
        self.gets.clear()
        return self.target.hosts

    async def read(self, **given):
        hosts = await self.hosts(**given)
        self.clock.time += 300
        await hosts.refresh(self.members)
        return sizes(hosts)


def sizes(hosts):
    """Each member's memory and volume in GiB."""
    return {
        member_id: tuple(size and size.bytes / GIB for size in (host.memory, host.volume))
        for member_id, host in hosts.items()
    }


def etcd_of(pod):
    return pod["spec"]["containers"][0]


@pytest.fixture
def scene():
    return Scene()


@pytest.mark.parametrize(
    ("shape", "count"), [(bitnami, 5000), (kamaji, 10000), (cozystack, 20000), (druid, None)]
)
async def test_each_member_has_the_limit_and_the_claim_of_its_own_pod(scene, shape, count):
    scene.run(shape("etcd-0"))
    scene.run(shape("etcd-1", "4Gi"), size="16Gi")
    scene.run(shape("etcd-2", None))
    assert await scene.read() == {1: (2, 8), 2: (4, 16), 3: (None, 8)}
    host = scene.target.hosts[1]
    assert host.snapshot_count == count
    assert (host.memory.source, host.volume.source) == (SizeSource.POD, SizeSource.POD)
    assert host.memory.measured_at == scene.clock.now()
    assert sorted(each[0] for each in scene.gets) == [CLAIMS.plural] * 3 + ["pods"] * 3


@pytest.mark.parametrize(
    ("claim", "volume"),
    [
        ({"provisioner": "driver.longhorn.io"}, 8),
        ({"provisioner": "kubernetes.io/gce-pd"}, 8),
        ({"provisioner": "rancher.io/local-path"}, None),
        ({"provisioner": "openebs.io/local"}, None),
        ({"provisioner": "cluster.local/nfs-subdir-external-provisioner"}, None),
        ({"provisioner": "nfs.csi.k8s.io"}, None),
        ({"provisioner": "hostpath.csi.k8s.io"}, None),
        ({"provisioner": ""}, None),
        ({"mode": "ReadWriteMany"}, None),
    ],
)
async def test_a_capacity_that_may_be_only_nominal_is_unknown(scene, claim, volume):
    scene.run(bitnami("etcd-0"), **claim)
    assert await scene.read() == {1: (2, volume)}


async def test_a_claim_that_two_members_share_is_unknown(scene):
    first, second = scene.run(kamaji("etcd-0")), scene.run(kamaji("etcd-1"))
    second["spec"]["volumes"] = first["spec"]["volumes"]
    assert await scene.read() == {1: (2, None), 2: (2, None)}


@pytest.mark.parametrize(
    ("empty_dir", "expected"),
    [
        ({"medium": "Memory", "sizeLimit": "512Mi"}, (1.5, 0.5)),
        ({"medium": "Memory", "sizeLimit": "4Gi"}, (1 / GIB, 4)),
        ({"medium": "Memory"}, (None, None)),
        ({"sizeLimit": "4Gi"}, (2, None)),
    ],
)
async def test_a_volume_in_memory_is_taken_from_the_limit(scene, empty_dir, expected):
    scene.run(cozystack("etcd-0"))["spec"]["volumes"] = [{"name": "data", "emptyDir": empty_dir}]
    assert await scene.read() == {1: expected}


async def test_a_larger_size_counts_once_it_is_applied_and_a_smaller_at_once(scene):
    pod = scene.run(kamaji("etcd-0", "4Gi"))
    claim = scene.objects[CLAIMS.plural, "ns", "data-etcd-0"]
    claim["spec"]["resources"]["requests"]["storage"] = "16Gi"
    pod["status"] = {"containerStatuses": [{"name": "etcd", **limited("2Gi")}]}
    assert await scene.read() == {1: (2, 8)}
    claim["status"]["capacity"]["storage"] = "16Gi"
    pod["status"] = {"containerStatuses": [{"name": "etcd", **limited("4Gi")}]}
    assert await scene.read() == {1: (4, 16)}
    etcd_of(pod).update(limited("1Gi"))
    assert await scene.read() == {1: (1, 16)}
    del etcd_of(pod)["resources"], pod["status"]
    assert await scene.read() == {1: (None, 16)}


@pytest.mark.parametrize(
    ("container", "whole", "applied", "memory"),
    [
        (None, "2Gi", None, 2),
        ("1Gi", "2Gi", None, 1),
        pytest.param(None, "4Gi", "2Gi", 2, id="it is being raised"),
        pytest.param(None, "1Gi", "2Gi", 1, id="it is being lowered"),
    ],
)
async def test_the_limit_of_the_whole_pod_counts_too(scene, container, whole, applied, memory):
    pod = scene.run(kamaji("etcd-0", container))
    pod["spec"] |= limited(whole)
    pod["status"] = limited(applied)
    assert await scene.read() == {1: (memory, 8)}


def with_log_on(scene, volume, flag="--wal-dir=/wal/etcd", mount="/wal"):
    """Run a Pod that mounts this volume too. The claim `wal` has 1Gi."""
    pod = scene.run(kamaji("etcd-0"))
    claim = claim_of(pod, "1Gi")
    claim["metadata"]["name"] = "wal"
    scene.put(CLAIMS, claim)
    etcd_of(pod)["command"].append(flag)
    etcd_of(pod)["volumeMounts"].append({"name": "wal", "mountPath": mount})
    pod["spec"]["volumes"].append({"name": "wal", **volume})


WAL_CLAIM = {"persistentVolumeClaim": {"claimName": "wal"}}


@pytest.mark.parametrize(
    ("volume", "how", "memory", "log"),
    [
        (WAL_CLAIM, {}, 2, GIB),
        (WAL_CLAIM, {"flag": "--wal-dir=", "mount": "/var/run/etcd/member/wal"}, 2, GIB),
        (WAL_CLAIM, {"flag": "--wal-dir=/var/run/etcd/wal"}, 2, "with the data"),
        (WAL_CLAIM, {"flag": "--wal-dir=/on/no/volume"}, 2, None),
        ({"emptyDir": {}}, {}, 2, None),
        ({"emptyDir": {"medium": "Memory", "sizeLimit": "512Mi"}}, {}, 1.5, GIB // 2),
    ],
)
async def test_a_separate_log_has_the_size_of_its_own_volume(scene, volume, how, memory, log):
    with_log_on(scene, volume, **how)
    assert await scene.read() == {1: (memory, 8)}
    found = scene.target.hosts[1].log_volume
    assert (found.size and found.size.bytes if found else "with the data") == log


async def test_the_logs_volume_stays_while_its_claim_cannot_be_read(scene):
    with_log_on(scene, WAL_CLAIM)
    await scene.read()
    scene.faults[CLAIMS.plural] = Unavailable("etcd is full")
    await scene.read()
    assert scene.target.hosts[1].log_volume.size.bytes == GIB


async def test_a_successor_learns_of_the_log_from_the_status(scene):
    with_log_on(scene, WAL_CLAIM, "--max-wals=0", "/var/run/etcd/member/wal")
    await scene.read()
    host = scene.target.hosts[1]
    (entry,) = host_status.to_status({1: host}, [ConnectionMember(member_id=1)])
    assert (entry.to_wire()["maxWals"], entry.to_wire()["logVolumeBytes"]) == (0, GIB)
    assert host_status.hosts_sized_by_pods([entry]) == {1: host}


async def test_no_secret_or_config_map_of_a_pod_is_read(scene):
    container = etcd_of(scene.run(bitnami("etcd-0")))
    container["envFrom"] = [{"secretRef": {"name": "a"}}, {"configMapRef": {"name": "b"}}]
    container["env"][-1] = {
        "name": "ETCD_SNAPSHOT_COUNT",
        "valueFrom": {"configMapKeyRef": {"name": "b", "key": "count"}},
    }
    assert await scene.read() == {1: (2, 8)}
    assert scene.target.hosts[1].snapshot_count is None
    assert {each[0] for each in scene.gets} == {"pods", CLAIMS.plural}


@pytest.mark.parametrize(
    ("name", "url", "endpoint", "found"),
    [
        ("a", "http://etcd-0.etcd-headless:2379", "http://etcd:2379", True),
        ("default", "http://localhost:2379", "http://etcd-0.etcd-headless.ns.svc:2379", True),
        ("etcd-0", "http://etcd-0.another.ns.svc:2379", "http://etcd:2379", False),
        ("etcd-0", "http://etcd-0.etcd-headless.other.svc:2379", "http://etcd:2379", False),
        ("etcd-0", "http://etcd-0.etcd-headless:2379", "http://etcd.other.svc:2379", False),
        ("../../other/pods/etcd-0", "http://etcd-0.etcd-headless.other:2379", "http://a", False),
    ],
)
async def test_a_member_leads_only_to_its_pod_in_the_objects_namespace(
    scene, name, url, endpoint, found
):
    scene.run(bitnami("etcd-0"))
    scene.put(
        PODS, bitnami("etcd-0", "1Gi") | {"metadata": {"name": "etcd-0", "namespace": "other"}}
    )
    scene.members = [Member(1, name, client_urls=(url,))]
    assert await scene.read(endpoint=endpoint) == ({1: (2, 8)} if found else {})
    assert {each[1] for each in scene.gets} <= {"ns"}


async def test_members_on_hosts_cost_no_request(scene):
    scene.members = [Member(n, f"node-{n}", client_urls=(f"http://192.0.2.{n}",)) for n in (1, 2)]
    assert await scene.read(endpoint="http://192.0.2.1:2379") == {}
    assert (scene.gets, scene.lists) == ([], [])


async def test_the_pods_are_read_every_five_minutes_and_for_other_members(scene):
    scene.run(kamaji("etcd-0"))
    hosts = await scene.hosts()
    await asyncio.gather(hosts.read_if_members_changed(scene.members), hosts.refresh(scene.members))
    for _ in range(20):
        scene.clock.time += 30
        await hosts.read_if_members_changed(scene.members)
        await hosts.refresh(scene.members)
    assert len(scene.gets) == 3 * 2
    scene.run(kamaji("etcd-1", "1Gi"))
    await hosts.read_if_members_changed(scene.members[1:])
    assert sizes(hosts) == {2: (1, 8)}


@pytest.mark.parametrize("plural", ["pods", CLAIMS.plural])
@pytest.mark.parametrize("fault", [Unavailable("away"), Forbidden("no", status=403), None])
async def test_the_last_sizes_stay_while_the_api_server_gives_none(
    scene, monkeypatch, plural, fault
):
    pod = scene.run(kamaji("etcd-0"))
    assert await scene.read() == {1: (2, 8)}
    scene.faults[plural] = fault
    with monkeypatch.context() as patch:
        patch.setattr(pod_hosts, "_TIMEOUT_SECONDS", 0.05)
        assert await scene.read() == {1: (2, 8)}
    scene.faults.clear()
    etcd_of(pod).update(limited("1Gi"))
    await scene.target.hosts.refresh(scene.members)
    # A missing right is not asked for at each measurement.
    assert sizes(scene.target.hosts) == {1: (2 if isinstance(fault, Forbidden) else 1, 8)}


async def test_the_last_sizes_stay_while_a_pod_is_missing(scene):
    scene.run(kamaji("etcd-0"))
    await scene.read()
    del scene.objects["pods", "ns", "etcd-0"]
    assert await scene.read() == {1: (2, 8)}


async def test_a_new_process_takes_the_pods_sizes_from_the_status_of_the_same_endpoints(scene):
    row = {"memberID": f"{1:016x}", "memoryBytes": GIB, "memorySource": "Pod"}
    row |= {"volumeBytes": GIB, "volumeSource": "Stated"}
    status = {"hosts": [row], "observedEndpoints": ["http://etcd:2379"]}
    assert sizes(await scene.hosts("http://other:2379", **status)) == {}
    assert sizes(await scene.hosts(**status)) == {1: (1, None)}
    scene.run(kamaji("etcd-0", None))
    assert await scene.read(**status) == {1: (None, 8)}
    assert sizes(await scene.hosts(**status)) == {1: (None, 8)}


async def test_an_etcdcluster_has_its_pods_sizes_for_one_more_request_a_minute(scene):
    """The other operator does not enlarge a claim when storage.size grows."""
    observed = {"replicas": 1, "storage": {"size": "16Gi"}}
    scene.put(ETCD_CLUSTERS, objects.cluster(metadata__namespace="ns", status__observed=observed))
    scene.put(ETCD_MEMBERS, objects.member("c-a", 7))
    scene.run(cozystack("c-a"))
    for _ in range(3):
        target = await scene.clusters.find("ns", ClusterRef(name="c"))
    assert (sizes(target.hosts), target.volume_size) == ({7: (2, 8)}, 16 * GIB)
    assert [each[0] for each in scene.gets].count(CLAIMS.plural) == 1
    del scene.objects["pods", "ns", "c-a"]
    assert sizes((await scene.clusters.find("ns", ClusterRef(name="c"))).hosts) == {7: (2, 8)}


@pytest.mark.parametrize(
    ("stated", "medium", "memory"),
    [
        ("8Gi", "", 8 * GIB),
        ("8Gi", "Memory", 7 * GIB),
        ("8 GB", "", None),
        ("800m", "", None),
        ("8", "", None),
    ],
)
def test_an_annotation_states_the_memory_of_an_etcdcluster(stated, medium, memory):
    cluster = objects.cluster(
        metadata__annotations={MEMORY_SIZE_ANNOTATION: stated},
        status__observed={"replicas": 1, "storage": {"size": "1Gi", "medium": medium}},
    )
    target = read_cluster(cluster, [objects.member("c-a", 7)], [])
    assert target.memory_size == memory
    assert MEMORY_SIZE_ANNOTATION in target.setting_names.memory_size
