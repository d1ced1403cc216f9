"""Which etcd an object's connections follow after another has taken its address. gRPC's channels are faked."""

import json
from contextlib import suppress
from dataclasses import dataclass, field

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ClusterRef
from etcdmaint.api.names import ACCEPT_CLUSTER_ID_ANNOTATION
from etcdmaint.api.vocabulary import ClusterKind
from etcdmaint.compression.frame import encode
from etcdmaint.diagnosis.findings.connection_failure import connection_failure_finding
from etcdmaint.errors import (
    ClusterNotHealthy,
    MemberUnreachable,
    PermissionDenied,
    RPCTimeout,
    UnknownCluster,
    WrongMember,
)
from etcdmaint.etcd.cluster import ClusterClient, voter_clients
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.handlers.clusters.connection_status import status_if_worth_writing
from etcdmaint.health.measurement import unreachable
from etcdmaint.kube.resources import ETCD_CLUSTERS, ETCD_MEMBERS
from etcdmaint.kube.targets.clusters import TargetFinder
from etcdmaint.kube.targets.cozystack import CLUSTER_LABEL
from tests.unit.clock import START
from tests.unit.kube.fakes import FakeApi
from tests.unit.kube.targets import objects

KEY = b"/registry/namespaces/kube-system"
DEFAULTS = {"name": "default", "peer": "http://localhost:2380"}
LOOPBACK = {"name": "s1", "peer": "http://0.0.0.0:2380"}
ELSEWHERE = {"name": "birch", "peer": "http://birch:2380"}


def namespace(uid, **labels):
    metadata = {"name": "kube-system", "uid": uid, "labels": labels}
    return json.dumps({"kind": "Namespace", "apiVersion": "v1", "metadata": metadata}).encode()


@dataclass(eq=False)
class Etcd:
    """An etcd with one member, and a channel to it."""

    cluster_id: int
    name: str = "alder"
    peer: str = "http://alder:2380"
    keys: dict = field(default_factory=dict)
    methods: set = field(default_factory=set)
    read_error: Exception | None = None

    def unary_unary(self, path):
        method = path.rpartition("/")[2]
        return lambda request, **_: Call(self._answer(method, request).SerializeToString())

    unary_stream = unary_unary

    def _answer(self, method, request):
        self.methods.add(method)
        header = {"cluster_id": self.cluster_id, "member_id": self.cluster_id + 100}
        if method == "MemberList":
            member = {
                "id": header["member_id"],
                "name": self.name,
                "peer_urls": [self.peer],
                "client_urls": ["http://a:2379"],
            }
            return pb.MemberListResponse(header=header, members=[member])
        if method == "Range":
            if self.read_error:
                raise self.read_error
            key = pb.RangeRequest.FromString(request).key
            kvs = [{"key": key, "value": self.keys[key]}] if key in self.keys else []
            return pb.RangeResponse(header=header, kvs=kvs)
        return pb.PutResponse(header=header)


@dataclass
class Call:
    data: bytes

    async def read(self):
        return self.data

    def __await__(self):
        return self.read().__await__()

    def cancel(self):
        pass


class Scene:
    """An EtcdConnection, all of whose addresses lead to `etcd`."""

    def __init__(self):
        self.etcd = None
        self.api = FakeApi()
        self.obj = {
            "metadata": {"name": "e", "generation": 1, "creationTimestamp": START.isoformat()},
            "spec": {"endpoints": ["a"]},
        }
        self.restart()

    def restart(self):
        self.clusters = TargetFinder(self.api, AddressMap())

    def edit(self, **spec):
        self.obj["spec"] |= spec
        self.obj["metadata"]["generation"] += 1

    async def connect(self, kind=ClusterKind.ETCD_CONNECTION, name="e"):
        self.api.put(ETCD_CONNECTIONS, self.obj)
        self.target = await self.clusters.find("ns", ClusterRef(name=name, kind=kind))
        return await ClusterClient.connect(self.target)

    async def measure(self, etcd):
        """Lead to this etcd, write the status, and return the condition Reachable if etcd is refused."""
        self.etcd = etcd
        found = unreachable(MemberUnreachable("not surveyed"))
        refusal = None
        try:
            async with await self.connect() as cluster:
                known = self.target.access.memory.known_cluster
                await known.refresh_kube_system_digest(
                    cluster.cluster_id, voter_clients(cluster).values(), 0
                )
                found.cluster_id = cluster.cluster_id
                found.fingerprint = known.fingerprint
        except ClusterNotHealthy as error:
            found = unreachable(error)
            refusal = found.reachable
        self.obj["status"] = status_if_worth_writing(self.obj, found, START) or self.obj["status"]
        assert etcd.methods <= {"MemberList", "Range"}
        return refusal


@pytest.fixture
def scene(monkeypatch):
    scene = Scene()

    class Connection:
        channel = None

        def __init__(self, *_, **__):
            pass

        async def ready(self, *_):
            self.channel = scene.etcd
            return self.channel

        async def close(self):
            pass

    monkeypatch.setattr("etcdmaint.etcd.transport.calls.MemberConnection", Connection)
    return scene


def holding(value, key=KEY):
    return {"keys": {key: value}}


OURS = holding(namespace("1"))
SECRET = holding(b"k8s:enc:aesgcm:v1:key:one")


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(
    ("ours", "other", "is_followed"),
    [
        pytest.param({}, {}, True, id="same names and peers"),
        pytest.param({}, {"name": "birch"}, False, id="same peers only"),
        pytest.param({}, {"peer": "http://birch:2380"}, False, id="same names only"),
        pytest.param({}, ELSEWHERE, False, id="neither has kube-system"),
        pytest.param(DEFAULTS, DEFAULTS, False, id="etcd's defaults"),
        pytest.param(LOOPBACK, LOOPBACK, False, id="same name, on no machine"),
        pytest.param(DEFAULTS | OURS, DEFAULTS | OURS, True, id="defaults, same UID"),
        pytest.param(OURS, ELSEWHERE, False, id="empty"),
        pytest.param(OURS, ELSEWHERE | holding(namespace("2")), False, id="another UID"),
        pytest.param(OURS, ELSEWHERE | holding(namespace("1", a="b")), True, id="same UID"),
        pytest.param(SECRET, ELSEWHERE | SECRET, True, id="same ciphertext"),
        pytest.param(SECRET, ELSEWHERE | holding(b"k8s:enc:aesgcm:v1:key:two"), False, id="other"),
        pytest.param(holding(b"x"), ELSEWHERE | holding(b"x"), False, id="no Namespace"),
    ],
)
async def test_another_cluster_id_is_followed_only_with_evidence(
    scene, ours, other, is_followed, restarts
):
    assert await scene.measure(Etcd(7, **ours)) is None
    for _ in range(2):
        if restarts:
            scene.restart()
        assert (await scene.measure(Etcd(8, **other)) is None) is is_followed
    assert int(scene.obj["status"]["clusterID"], 16) == (8 if is_followed else 7)


THEIRS = holding(namespace("2"))


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(
    ("ours", "other", "is_followed"),
    [
        pytest.param(OURS, {"name": "birch"} | THEIRS, False, id="another name and UID"),
        pytest.param(OURS, {"name": "birch"}, False, id="another name, and empty"),
        pytest.param(OURS, ELSEWHERE | OURS, True, id="a replaced member"),
        pytest.param({}, ELSEWHERE, True, id="a replaced member without Kubernetes"),
        pytest.param(SECRET, holding(b"k8s:enc:aesgcm:v1:key:two"), True, id="encrypted anew"),
    ],
)
async def test_the_same_cluster_id_is_refused_if_the_names_and_kube_system_differ(
    scene, ours, other, is_followed, restarts
):
    assert await scene.measure(Etcd(7, **ours)) is None
    for _ in range(2):
        if restarts:
            scene.restart()
        assert (await scene.measure(Etcd(7, **other)) is None) is is_followed


async def test_the_advised_annotation_accepts_an_etcd_with_the_same_cluster_id_for_good(scene):
    await scene.measure(Etcd(7, **OURS))
    refusal = await scene.measure(Etcd(7, "birch", **THEIRS))
    assert "the same ID as yours, but other members and another Namespace" in refusal.message
    assert f"{ACCEPT_CLUSTER_ID_ANNOTATION}={7:016x}`" in refusal.message
    for annotations in {ACCEPT_CLUSTER_ID_ANNOTATION: f"{7:016x}"}, {}:
        scene.obj["metadata"]["annotations"] = annotations
        assert await scene.measure(Etcd(7, "birch", **THEIRS)) is None
    assert await scene.measure(Etcd(7, **OURS))


async def test_an_open_client_neither_uses_nor_remembers_a_stranger_with_the_same_ids(scene):
    await scene.measure(Etcd(7, **OURS))
    async with await scene.connect() as cluster:
        known = scene.target.access.memory.known_cluster
        before = known.fingerprint
        scene.etcd = Etcd(7, "birch", **THEIRS)
        await known.refresh_kube_system_digest(7, voter_clients(cluster).values(), 10**6)
        with pytest.raises(WrongMember, match="member birch answered, not alder"):
            await cluster.client(107).compact(5)
        with pytest.raises(UnknownCluster):
            await cluster.refresh()
    assert known.fingerprint == before
    assert scene.etcd.methods == {"MemberList", "Range"}


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(
    ("ours", "other", "is_followed"),
    [
        pytest.param(OURS, THEIRS, False, id="another UID"),
        pytest.param(OURS, {}, False, id="no kube-system"),
        pytest.param(OURS, holding(namespace("1", a="b")), True, id="restored"),
        pytest.param(OURS, holding(encode(namespace("1", a="b" * 2000))), True, id="compressed"),
        pytest.param(OURS, SECRET, True, id="encrypted since"),
        pytest.param(SECRET, OURS, True, id="decrypted since"),
        pytest.param(SECRET, holding(b"k8s:enc:aesgcm:v1:key:two"), True, id="encrypted anew"),
        pytest.param(OURS, holding(b"x"), True, id="in an unknown format"),
        pytest.param({}, {}, True, id="without Kubernetes"),
        pytest.param({}, OURS, True, id="Kubernetes has come"),
        pytest.param(OURS, {"read_error": PermissionDenied("no")}, True, id="not to be read"),
    ],
)
async def test_an_etcd_with_default_flags_is_refused_only_if_it_lacks_the_known_uid(
    scene, ours, other, is_followed, restarts
):
    assert await scene.measure(Etcd(7, **DEFAULTS, **ours)) is None
    for _ in range(2):
        if restarts:
            scene.restart()
        assert (await scene.measure(Etcd(7, **DEFAULTS, **other)) is None) is is_followed
    if is_followed:
        async with await scene.connect() as cluster:
            await cluster.client(107).put(b"key", b"")


@pytest.mark.parametrize("earlier_key", [None, "/tenant/namespaces/kube-system"])
async def test_a_standby_learns_the_key_of_a_uid_that_it_already_knows(scene, earlier_key):
    """The status of 0.14.0 has no such key, and a standby never reads kube-system for itself."""
    await scene.measure(Etcd(7, **DEFAULTS, **OURS))
    stored = scene.obj["status"]["fingerprint"]
    scene.obj["status"]["fingerprint"] = stored | {"uidKey": earlier_key}
    scene.restart()
    await (await scene.connect()).close()
    scene.obj["status"]["fingerprint"] = stored
    assert await scene.measure(Etcd(7, **DEFAULTS, **THEIRS))


async def test_an_etcd_with_its_own_peer_url_may_get_another_kube_system(scene):
    await scene.measure(Etcd(7, **OURS))
    assert await scene.measure(Etcd(7, **THEIRS)) is None


async def test_another_prefix_does_not_make_an_etcd_with_default_flags_a_stranger(scene):
    etcd = Etcd(7, **DEFAULTS, **OURS)
    await scene.measure(etcd)
    scene.edit(kubernetesStorage={"prefix": "/tenant"})
    scene.restart()
    assert await scene.measure(etcd) is None


async def test_the_advised_annotation_accepts_an_etcd_with_default_flags_for_good(scene):
    await scene.measure(Etcd(7, **DEFAULTS, **OURS))
    refusal = await scene.measure(Etcd(7, **DEFAULTS, **THEIRS))
    assert "the same ID as yours, but not your Namespace kube-system. It may" in refusal.message
    for annotations in {ACCEPT_CLUSTER_ID_ANNOTATION: f"{7:016x}"}, {}:
        scene.obj["metadata"]["annotations"] = annotations
        assert await scene.measure(Etcd(7, **DEFAULTS, **THEIRS)) is None
    assert await scene.measure(Etcd(7, **DEFAULTS, **OURS))


async def test_an_open_client_neither_uses_nor_remembers_a_stranger_with_default_flags(scene):
    await scene.measure(Etcd(7, **DEFAULTS, **OURS))
    async with await scene.connect() as cluster:
        await cluster.client(107).put(b"key", b"")
        known = scene.target.access.memory.known_cluster
        before = known.fingerprint
        scene.etcd = Etcd(7, **DEFAULTS, **THEIRS)
        await cluster.refresh()
        await known.refresh_kube_system_digest(7, voter_clients(cluster).values(), 10**6)
        with pytest.raises(WrongMember, match="without your Namespace kube-system"):
            await cluster.client(107).compact(5)
        with pytest.raises(UnknownCluster):
            await cluster.refresh()
    assert known.fingerprint == before
    assert scene.etcd.methods == {"MemberList", "Range"}


@pytest.mark.parametrize(("stored", "is_written"), [(OURS, True), (THEIRS, False)])
async def test_a_failed_read_of_kube_system_refuses_nobody_and_is_repeated_before_a_write(
    scene, stored, is_written
):
    await scene.measure(Etcd(7, **DEFAULTS, **OURS))
    scene.etcd = Etcd(7, **DEFAULTS, **stored, read_error=RPCTimeout("it defragments"))
    async with await scene.connect() as cluster:
        with pytest.raises(MemberUnreachable, match="Put was not sent"):
            await cluster.client(107).put(b"key", b"")
        assert "Put" not in scene.etcd.methods
        scene.etcd.read_error = None
        with suppress(WrongMember):
            await cluster.client(107).put(b"key", b"")
    assert ("Put" in scene.etcd.methods) is is_written


async def test_an_open_client_follows_a_renamed_member(scene):
    await scene.measure(Etcd(7, **OURS))
    async with await scene.connect() as cluster:
        scene.etcd = Etcd(7, "birch", **OURS)
        await cluster.refresh()
        await cluster.client(107).put(b"key", b"")
    assert "Put" in scene.etcd.methods


async def test_a_compressed_namespace_under_another_prefix_is_evidence(scene):
    scene.edit(kubernetesStorage={"prefix": "/tenant"})
    key = b"/tenant/namespaces/kube-system"
    value = namespace("1", padding="x" * 2000)
    assert len(encode(value)) < len(value)
    await scene.measure(Etcd(7, **holding(value, key)))
    assert await scene.measure(Etcd(8, **ELSEWHERE, **holding(encode(value), key))) is None


async def test_a_status_as_old_as_the_backup_leads_to_the_restored_etcd(scene):
    await scene.measure(Etcd(7, **OURS))
    backup = scene.obj["status"]
    for cluster_id in (8, 9):
        assert await scene.measure(Etcd(cluster_id, f"new-{cluster_id}", **OURS)) is None
        scene.obj["status"] = backup
    assert await scene.measure(Etcd(10, **ELSEWHERE))


async def test_a_restored_status_with_only_an_id_leaves_the_process_its_evidence(scene):
    await scene.measure(Etcd(7, **OURS))
    backup = {key: value for key, value in scene.obj["status"].items() if key != "fingerprint"}
    await scene.measure(Etcd(8, **OURS))
    scene.obj["status"] = backup
    assert await scene.measure(Etcd(9, **ELSEWHERE, **OURS)) is None


async def test_diagnose_does_not_take_a_refused_etcd_for_a_member_that_is_down(scene):
    await scene.measure(Etcd(7))
    scene.etcd = Etcd(8, **ELSEWHERE)
    with pytest.raises(ClusterNotHealthy) as refusal:
        await scene.connect()
    finding = connection_failure_finding(
        refusal.value, way="--connection", leaderless=False, login=False
    )
    assert "birch=http://birch:2380" in finding.cause
    assert not finding.steps


async def test_the_advised_annotation_accepts_that_etcd_and_no_other(scene):
    await scene.measure(Etcd(7))
    refusal = await scene.measure(Etcd(8, **ELSEWHERE))
    assert refusal.reason == "UnknownCluster"
    assert f"-n ns etcdconnection e {ACCEPT_CLUSTER_ID_ANNOTATION}={8:016x}`" in refusal.message
    for wrong in ("true", "9"):
        scene.obj["metadata"]["annotations"] = {ACCEPT_CLUSTER_ID_ANNOTATION: wrong}
        assert await scene.measure(Etcd(8, **ELSEWHERE))
    scene.obj["metadata"]["annotations"] = {ACCEPT_CLUSTER_ID_ANNOTATION: f"{8:016x}"}
    assert await scene.measure(Etcd(8, **ELSEWHERE)) is None
    assert await scene.measure(Etcd(9, "cedar"))
    # A GitOps tool may take the annotation away again.
    scene.obj["metadata"]["annotations"] = {}
    scene.restart()
    assert await scene.measure(Etcd(8, **ELSEWHERE)) is None


@pytest.mark.parametrize(
    ("edit", "accepts"),
    [
        ({"maxTurn": "1m"}, False),
        ({"endpoints": ["http://a:2379"]}, False),
        ({"endpoints": ["a", "b"]}, False),
        ({"endpoints": ["b"]}, True),
    ],
)
async def test_an_edit_accepts_another_etcd_only_if_it_replaces_all_endpoints(scene, edit, accepts):
    await scene.measure(Etcd(7))
    scene.edit(**edit)
    for _ in range(2):
        assert (await scene.measure(Etcd(8, **ELSEWHERE)) is None) is accepts
        scene.restart()


async def test_a_status_without_a_fingerprint_admits_only_its_cluster_id(scene):
    await scene.measure(Etcd(7))
    del scene.obj["status"]["fingerprint"]
    scene.restart()
    assert await scene.measure(Etcd(8))
    assert await scene.measure(Etcd(7)) is None
    assert await scene.measure(Etcd(8)) is None


async def test_a_fingerprint_that_an_earlier_release_has_left_behind_is_ignored(scene):
    await scene.measure(Etcd(7))
    scene.obj["status"]["clusterID"] = f"{8:016x}"
    scene.restart()
    assert await scene.measure(Etcd(7))
    assert await scene.measure(Etcd(8, **ELSEWHERE)) is None


async def test_an_etcd_cluster_is_the_etcd_that_its_own_status_names(scene):
    scene.etcd = Etcd(8)
    cluster = objects.cluster(metadata__namespace="ns", status__observed={"replicas": 1})
    scene.api.put(ETCD_CLUSTERS, cluster)
    labels = {CLUSTER_LABEL: "c"}
    member = objects.member("c-0", metadata__labels=labels, metadata__ownerReferences=[])
    scene.api.put(ETCD_MEMBERS, member)
    name = cluster["metadata"]["name"]
    with pytest.raises(ClusterNotHealthy, match=f"etcdcluster {name} "):
        await scene.connect(ClusterKind.ETCD_CLUSTER, name)
    cluster["status"]["clusterID"] = "8"
    scene.api.put(ETCD_CLUSTERS, cluster)
    await (await scene.connect(ClusterKind.ETCD_CLUSTER, name)).close()


@pytest.mark.parametrize(
    "write",
    [
        lambda member: member.put(b"key", b""),
        lambda member: member.compact(5),
        lambda member: member.disarm(1, AlarmKind.NOSPACE),
    ],
    ids=["put", "compact", "disarm"],
)
async def test_an_open_client_sends_no_write_to_the_etcd_that_has_taken_its_address(scene, write):
    scene.etcd = Etcd(7)
    async with await scene.connect() as cluster:
        scene.etcd = Etcd(8)
        with pytest.raises(WrongMember):
            await write(cluster.client(107))
    assert scene.etcd.methods <= {"MemberList", "Status"}
