"""The operator's policy for gateways, in a real etcd; each test has keys of its own there."""

import itertools
from collections.abc import AsyncIterator, Iterator
from typing import Any, cast

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.compression import GatewaysStatus, StorageCompressionSpec
from etcdmaint.compression.frame import MAX_PLAINTEXT_BYTES, decode, encode
from etcdmaint.compression.gateway_policy import (
    GatewayPolicy,
    GatewayRecord,
    gateway_transformers,
    policy_key,
    records_prefix,
    verified_frame,
)
from etcdmaint.compression.policy_file import REQUEST_HEADROOM_BYTES
from etcdmaint.errors import LeaseNotFound, PermissionDenied, RPCTimeout
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient, voter_clients
from etcdmaint.handlers.compression.gateways.publisher import GatewayPublisher
from etcdmaint.kube.api_servers.gateway_routes import GatewayRoutes
from etcdmaint.kube.client import Forbidden, KubeApi
from etcdmaint.kube.resources import LEASES, NAMESPACES
from etcdmaint.rollout.servers import routes as compression_routes
from etcdmaint.storage.frames.gateway_keys import read_keys, replace_policy
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.etcd.compacting import connect
from tests.unit.clock import FakeClock
from tests.unit.kube.fakes import FakeApi

pytestmark = pytest.mark.etcd

CHECK_EVERY = 600.0
NUMBERS = itertools.count(1)


@pytest.fixture(scope="module")
def etcd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[EtcdCluster]:
    """One for all tests that need no other."""
    with EtcdCluster(tmp_path_factory.mktemp("etcd"), size=1) as cluster:
        yield cluster


@pytest.fixture
async def client(etcd: EtcdCluster) -> AsyncIterator[ClusterClient]:
    async with await connect(etcd) as connected:
        yield connected


class Publisher(GatewayPublisher):
    """The one of a Kubernetes cluster whose API servers are in order, unless `routes` says otherwise."""

    def __init__(
        self, monkeypatch: pytest.MonkeyPatch, prefix: str = "", uid: str = "ours"
    ) -> None:
        self.prefix = prefix or f"/registry-{next(NUMBERS)}"
        self.clock, self.api = FakeClock(), FakeApi()
        self.api.put(NAMESPACES, {"metadata": {"name": "kube-system", "namespace": "", "uid": uid}})
        self.routes: dict[str, GatewayRoutes] = {}

        async def check(_: object, __: str, plural: str, *___: object) -> GatewayRoutes:
            return self.routes.get(plural, GatewayRoutes(1, 1))

        monkeypatch.setattr(compression_routes, "check_routes", check)
        super().__init__(cast("KubeApi", self.api), self.clock, self.prefix, CHECK_EVERY)

    async def publish(
        self, cluster: ClusterClient, *compress: str, select: tuple[str, ...] = ("configmaps",)
    ) -> tuple[Condition, GatewaysStatus]:
        """What an object with this one entry comes to."""
        entry = {"resources": select, "algorithm": "Deflate"}
        spec = {"resources": [entry], "gateway": {"compress": compress}}
        return await self.converge(
            cluster, StorageCompressionSpec.model_validate(spec), edited=False
        )

    def record(self, etcd: EtcdCluster, name: str, revision: int) -> None:
        """Have a gateway that goes by the policy of this revision."""
        record = GatewayRecord(name, "1.0.0", revision)
        where = records_prefix(self.prefix) + name.encode()
        etcd.leader().gateway.put(where, record.render())

    def stored(self, etcd: EtcdCluster) -> bytes | None:
        """The policy as it lies in etcd."""
        return etcd.leader().gateway.get_value(policy_key(self.prefix))


async def test_the_policy_says_what_gateways_do_and_is_written_once(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A policy that is written anew for no reason has gateways repeat writes."""
    publisher = Publisher(monkeypatch)
    _, first = await publisher.publish(client, "configmaps", select=("configmaps", "pods"))
    assert first.policy_revision
    publisher.record(etcd, "a", first.policy_revision)
    said, again = await publisher.publish(client, "configmaps", select=("configmaps", "pods"))
    assert (said.status, said.reason) == (True, "Converged")
    assert again.policy_revision == first.policy_revision
    policy = GatewayPolicy.parse(publisher.stored(etcd) or b"")
    assert (policy.compress, policy.owner) == (("configmaps",), "ours")
    assert set(policy.policy.selected) == {("", "configmaps"), ("", "pods")}


async def test_the_policy_of_another_cluster_is_never_touched(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Neither replaced nor removed, and the condition says whose it is."""
    other = Publisher(monkeypatch, uid="theirs")
    await other.publish(client, "configmaps")
    theirs = other.stored(etcd)
    publisher = Publisher(monkeypatch, other.prefix)
    said, _ = await publisher.publish(client, "configmaps")
    assert (said.status, said.reason) == (False, "PolicyOwned")
    assert "has the UID theirs" in said.message
    await publisher.remove_policy(client)
    assert theirs is not None
    assert publisher.stored(etcd) == theirs


async def test_a_policy_that_nobody_can_read_is_replaced(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise gateways would go by none for ever."""
    publisher = Publisher(monkeypatch)
    etcd.leader().gateway.put(policy_key(publisher.prefix), b"rubbish")
    await publisher.publish(client, "configmaps")
    assert GatewayPolicy.parse(publisher.stored(etcd) or b"").compress == ("configmaps",)


async def test_the_own_policy_is_withdrawn_and_that_below_another_prefix_stays(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two clusters with two prefixes in one etcd."""
    one, other = Publisher(monkeypatch), Publisher(monkeypatch, uid="theirs")
    for each in (one, other):
        await each.publish(client, "configmaps")
    await one.remove_policy(client)
    assert one.stored(etcd) is None
    assert other.stored(etcd) is not None
    # Also where there is nothing to withdraw.
    await one.remove_policy(client)


async def test_what_another_client_writes_meanwhile_is_not_overwritten(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """By compare-and-swap; the next attempt sees whose it is."""
    publisher = Publisher(monkeypatch)
    await publisher.publish(client, "configmaps")
    theirs, txn = GatewayPolicy(b"", owner="theirs").render(), MemberClient.txn

    async def late(self: MemberClient, *arguments: Any) -> Any:
        etcd.leader().gateway.put(policy_key(publisher.prefix), theirs)
        return await txn(self, *arguments)

    monkeypatch.setattr(MemberClient, "txn", late)
    said, _ = await publisher.publish(client)
    assert (said.status, said.reason) == (None, "PolicyChanged")
    assert publisher.stored(etcd) == theirs
    said, _ = await publisher.publish(client)
    assert said.reason == "PolicyOwned"


async def test_each_policy_has_a_fresh_lease_that_does_not_expire_and_none_is_left(
    etcd, client, monkeypatch
):
    """Also one that an earlier release wrote with a lease of an hour."""
    publisher = Publisher(monkeypatch)
    (member,), key = voter_clients(client).values(), policy_key(publisher.prefix)
    await publisher.publish(client, "configmaps")
    leases = [(await member.lease_grant(3600))[0]]
    await member.put(key, publisher.stored(etcd), lease=leases[0])
    for compress in (["configmaps"], []):
        await publisher.publish(client, *compress)
        leases.append((await member.range(key)).kvs[0].lease)
        left = etcd.leader().gateway.post("/v3/lease/timetolive", {"ID": str(leases[-1])})["TTL"]
        assert int(left) > 280 * 365 * 86400
    await publisher.remove_policy(client)
    assert len(set(leases)) == 3
    for lease in leases:
        with pytest.raises(LeaseNotFound):
            await member.lease_keep_alive(lease)
    assert (await read_keys(client, publisher.prefix)).resources == ["configmaps"]


async def test_with_frames_only_a_bypass_or_a_person_stops_compression(etcd, client, monkeypatch):
    """Each step is taken by a new operator process."""
    prefix, door = Publisher(monkeypatch).prefix, etcd.leader().gateway
    proven, absent, bypass = (
        GatewayRoutes(2, 2),
        GatewayRoutes(2, 1, "away"),
        GatewayRoutes(2, 1, "past", is_bypassed=True),
    )

    async def compresses(*steps):
        found = []
        for routes in steps:
            publisher = Publisher(monkeypatch, prefix)
            publisher.routes["configmaps"] = routes
            await publisher.publish(client, "configmaps")
            found.append(bool(GatewayPolicy.parse(publisher.stored(etcd)).compress))
        return found

    assert await compresses(absent, proven, absent, proven) == [False, True, False, True]
    door.put(f"{prefix}/configmaps/d/a".encode(), b"small")
    door.put(f"{prefix}/configmaps/d/b".encode(), encode(b"x" * 4000))
    assert await compresses(absent, bypass, bypass, absent) == [True, False, False, True]
    door.delete(policy_key(prefix))
    assert await compresses(absent, absent, proven) == [False, False, True]


async def test_a_gateway_that_reports_late_once_is_no_bypass(client, monkeypatch):
    publisher = Publisher(monkeypatch)
    await publisher.publish(client, "configmaps")
    answers = [GatewayRoutes(1, 1), GatewayRoutes(1, 0, "past", is_bypassed=True)]

    async def check(*_):
        return answers.pop()

    monkeypatch.setattr(compression_routes, "check_routes", check)
    publisher.clock.time += CHECK_EVERY
    assert (await publisher.publish(client, "configmaps"))[1].compressed == ("configmaps",)
    assert not answers


async def test_a_gateway_that_is_behind_is_named(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One that cannot read the policy has none, so it is behind too."""
    publisher = Publisher(monkeypatch)
    said, status = await publisher.publish(client, "configmaps")
    assert (said.status, said.reason) == (False, "NoGateway")
    for name, revision in (("a", status.policy_revision or 0), ("b", 1), ("c", 0)):
        publisher.record(etcd, name, revision)
    said, status = await publisher.publish(client, "configmaps")
    assert (said.status, said.reason) == (False, "GatewaysBehind")
    assert said.message.endswith("is not applied yet by b, c")
    assert [each.name for each in status.gateways] == ["a", "b", "c"]


async def test_a_gateway_that_follows_at_once_is_not_called_late(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Whoever changes the policy does not wait for the operator's next look."""
    publisher = Publisher(monkeypatch)
    _, status = await publisher.publish(client)
    publisher.record(etcd, "a", status.policy_revision or 0)
    (member,) = voter_clients(client).values()

    async def follow(_: float) -> None:
        policy = (await member.range(policy_key(publisher.prefix))).kvs[0]
        publisher.record(etcd, "a", policy.mod_revision)

    monkeypatch.setattr(publisher.clock, "sleep", follow)
    said, _ = await publisher.publish(client, "configmaps")
    assert said.reason == "Converged"


async def test_no_gateway_is_missed_where_nothing_is_selected(
    client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The way back ends without an alert, also when the gateways are removed."""
    publisher = Publisher(monkeypatch)
    spec = StorageCompressionSpec.model_validate({"resources": [], "gateway": {}})
    said, _ = await publisher.converge(client, spec, edited=False)
    assert (said.status, said.reason) == (True, "Converged")


@pytest.mark.parametrize(
    ("select", "compress", "verified", "told"),
    [
        (("configmaps",), ("configmaps", "pods"), ("configmaps",), "names pods, which no entry"),
        (("*.apps",), ("deployments.apps",), (), "names deployments.apps, which no entry"),
        (("*.apps", "*."), (), (), "gateways ignore wildcards, and the policy has only *.apps, *."),
        (("*.apps", "configmaps"), ("configmaps",), ("configmaps",), ""),
    ],
)
async def test_gateways_follow_only_what_an_entry_selects_by_name(
    etcd: EtcdCluster,
    client: ClusterClient,
    monkeypatch: pytest.MonkeyPatch,
    select: tuple[str, ...],
    compress: tuple[str, ...],
    verified: tuple[str, ...],
    told: str,
) -> None:
    """Each resource is proven for itself, and what is asked for in vain is told."""
    publisher = Publisher(monkeypatch)
    _, status = await publisher.publish(client, *compress, select=select)
    publisher.record(etcd, "a", status.policy_revision or 0)
    said, status = await publisher.publish(client, *compress, select=select)
    assert status.verified == verified
    assert status.compressed == tuple(name for name in compress if name in verified)
    assert said.status is not bool(told)
    assert told in said.message


async def test_what_an_api_server_reads_past_the_gateways_is_verified_and_not_compressed(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The others are compressed all the same, and it is as soon as the way is right."""
    publisher = Publisher(monkeypatch)
    names = ("configmaps", "pods")
    publisher.routes["pods"] = GatewayRoutes(2, 1, "API server b reads past", is_bypassed=True)
    _, status = await publisher.publish(client, *names, select=names)
    publisher.record(etcd, "a", status.policy_revision or 0)
    said, status = await publisher.publish(client, *names, select=names)
    assert (said.reason, said.message) == ("NotThroughGateways", "API server b reads past")
    assert (status.verified, status.compressed) == (names, ("configmaps",))
    assert (status.api_servers, status.through_gateways) == (2, 1)
    publisher.routes.clear()
    _, status = await publisher.publish(client, *names, select=names)
    assert status.compressed == names
    # A way that was right is looked at again, later.
    publisher.routes["pods"] = GatewayRoutes(2, 1, "API server b reads past", is_bypassed=True)
    assert (await publisher.publish(client, *names, select=names))[1].compressed == names
    publisher.clock.time += CHECK_EVERY
    assert (await publisher.publish(client, *names, select=names))[1].compressed == ("configmaps",)


async def test_before_a_resource_is_compressed_its_way_is_checked_anew(
    client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An API server has lost its flags since the last check."""
    publisher = Publisher(monkeypatch)
    _, status = await publisher.publish(client)
    assert status.through_gateways == 1
    publisher.routes["configmaps"] = GatewayRoutes(1, 0, "it reads past them")
    _, status = await publisher.publish(client, "configmaps")
    assert status.compressed == ()


async def test_an_api_server_that_has_started_is_looked_at_at_once(
    client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`kubeadm upgrade` may have removed its flags."""
    publisher = Publisher(monkeypatch)

    def start(process: str) -> None:
        metadata = {"name": "apiserver-b", "namespace": "kube-system"}
        publisher.api.put(LEASES, {"metadata": metadata, "spec": {"holderIdentity": process}})

    start("b_1")
    assert (await publisher.publish(client, "configmaps"))[1].compressed == ("configmaps",)
    publisher.routes["configmaps"] = GatewayRoutes(
        2, 1, "API server b reads past", is_bypassed=True
    )
    assert (await publisher.publish(client, "configmaps"))[1].compressed == ("configmaps",)
    start("b_2")
    assert (await publisher.publish(client, "configmaps"))[1].compressed == ()


async def test_nothing_is_compressed_while_it_is_not_known_what_an_upgrade_would_do(
    client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An operator that may no longer read kubeadm's flags goes by what it knows."""
    publisher = Publisher(monkeypatch)
    assert (await publisher.publish(client, "configmaps"))[1].compressed == ("configmaps",)

    async def refuse(*_: object) -> str:
        raise Forbidden("get configmaps: no")

    monkeypatch.setattr(compression_routes, "read_kubeadm_settings", refuse)
    publisher.clock.time += CHECK_EVERY
    assert (await publisher.publish(client, "configmaps"))[1].compressed == ()


async def test_what_the_api_server_encrypts_is_told_and_the_others_are_compressed(
    etcd: EtcdCluster, client: ClusterClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With a reason of its own, since no gateway and no flag changes it."""
    publisher = Publisher(monkeypatch)
    key = f"{publisher.prefix}/configmaps/default/a".encode()
    etcd.leader().gateway.put(key, b"k8s:enc:secretbox:v1:box:...")
    names = ("configmaps", "pods")
    said, status = await publisher.publish(client, *names, select=names)
    fault = "the API server encrypts configmaps, and encrypted values do not compress"
    assert (said.status, said.reason, said.message) == (False, "Encrypted", fault)
    assert status.compressed == ("pods",)


async def test_encryption_that_begins_later_is_found_at_any_key_and_stops_nothing(
    etcd, client, monkeypatch
):
    """Another API server may still write plain values, which would grow too."""
    monkeypatch.setattr("etcdmaint.handlers.compression.gateways.publisher._SEARCH_BYTES", 1500)
    publisher, door = Publisher(monkeypatch), etcd.leader().gateway
    await publisher.publish(client, "configmaps")
    folder = f"{publisher.prefix}/configmaps/default/".encode()
    for name in (b"a", b"b", b"c"):
        door.put(folder + name, b"x" * 1000)
    door.put(folder + b"d", b"k8s:enc:secretbox:v1:box:...")
    for reason in ("NoGateway", "Encrypted", "Encrypted"):
        said, status = await publisher.publish(client, "configmaps")
        assert (said.reason, status.compressed) == (reason, ("configmaps",))
    assert said.message.endswith("etcd grows with each update of configmaps")
    door.delete(folder + b"d")
    assert (await publisher.publish(client, "configmaps"))[0].reason == "NoGateway"


async def test_no_value_is_compressed_that_etcd_would_not_take_uncompressed(
    etcd_cluster_factory: EtcdClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The limit follows etcd's --max-request-bytes, also when etcd is restarted with another one."""
    limit = 1 << 20
    etcd = etcd_cluster_factory(size=1, extra_arguments=[f"--max-request-bytes={limit}"])
    publisher = Publisher(monkeypatch)

    async def largest() -> int:
        async with await connect(etcd) as cluster:
            await publisher.publish(cluster, "configmaps")
        policy = GatewayPolicy.parse(publisher.stored(etcd) or b"")
        key, value = f"{publisher.prefix}/configmaps/a/b".encode(), b"x" * policy.max_value_bytes
        transformer = gateway_transformers(policy.policy, publisher.prefix.encode()).for_key(key)
        assert verified_frame(transformer, value + b"x", key) is None
        etcd.leader().gateway.put(key, decode(verified_frame(transformer, value, key)))
        return policy.max_value_bytes

    assert limit // 2 - REQUEST_HEADROOM_BYTES <= await largest() <= limit - REQUEST_HEADROOM_BYTES
    (member,) = etcd.members
    member.kill()
    member.server.arguments.remove(f"--max-request-bytes={limit}")
    member.start()
    publisher.clock.time += CHECK_EVERY
    assert await largest() == MAX_PLAINTEXT_BYTES


async def test_an_etcd_that_is_almost_full_goes_on(
    etcd_cluster_factory: EtcdClusterFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    """To find out how large a value may be must not arm NOSPACE."""
    etcd = etcd_cluster_factory(size=1)
    (member,) = etcd.members
    member.stop()
    quota = member.db_file.stat().st_size + MAX_PLAINTEXT_BYTES // 2
    member.server.arguments.append(f"--quota-backend-bytes={quota}")
    member.start()
    door = member.gateway
    async with await connect(etcd) as cluster:
        await Publisher(monkeypatch).publish(cluster, "configmaps")
    assert not door.post("/v3/maintenance/alarm", {"action": "GET"}).get("alarms")


async def test_gateways_that_cannot_report_to_a_full_etcd_are_no_bypass(etcd, client, monkeypatch):
    """Stopping would fill etcd again as soon as the alarm is disarmed."""
    publisher, door = Publisher(monkeypatch), etcd.leader().gateway
    await publisher.publish(client, "configmaps")
    publisher.record(etcd, "a", 1)
    door.put(f"{publisher.prefix}/configmaps/d/a".encode(), encode(b"x" * 4000))
    publisher.routes["configmaps"] = GatewayRoutes(1, 0, "it reads past", is_bypassed=True)
    publisher.clock.time += CHECK_EVERY
    alarm = {"memberID": str(etcd.leader().id), "alarm": "NOSPACE", "action": "ACTIVATE"}
    door.post("/v3/maintenance/alarm", alarm)
    try:
        for reason in ("NotThroughGateways", "NoGateway"):
            said, status = await publisher.publish(client, "configmaps")
            assert (said.reason, status.compressed) == (reason, ("configmaps",))
            assert said.message.startswith(
                "gateways cannot report while etcd has the alarm NOSPACE"
            )
            door.delete(records_prefix(publisher.prefix) + b"a")
    finally:
        etcd.etcdctl("alarm", "disarm")
    assert not (await publisher.publish(client, "configmaps"))[1].compressed


@pytest.mark.parametrize(("fault", "written"), [(PermissionDenied, False), (RPCTimeout, True)])
async def test_a_failed_write_leaves_its_lease_only_if_the_policy_may_have_it(
    etcd, client, monkeypatch, fault, written
):
    """The operator tries again and again, and these leases never expire."""
    keys, txn, leases = await read_keys(client, Publisher(monkeypatch).prefix), MemberClient.txn, []

    async def failing(self, compare, success):
        leases.append(success[0].lease)
        if written:
            await txn(self, compare, success)
        raise fault("it has failed")

    monkeypatch.setattr(MemberClient, "txn", failing)
    with pytest.raises(fault):
        await replace_policy(client, keys, GatewayPolicy(b"", owner="ours"))
    left = etcd.leader().gateway.post("/v3/lease/timetolive", {"ID": str(leases[0])})["TTL"]
    assert (int(left) > 0) is written
