"""What a gateway's process says of itself, and its certificates, in front of real etcds."""

import asyncio
import resource
import socket
import time
from contextlib import ExitStack
from pathlib import Path

import grpc
import pytest
from prometheus_client.parser import text_string_to_metric_families

from etcdmaint.compression.frame import is_framed
from etcdmaint.errors import EtcdError, FutureRevision, MemberUnreachable
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.proto import etcd_pb2 as pb
from etcdmaint.etcd.transport.access import Access, Tls
from etcdmaint.etcd.types import PutOp
from etcdmaint.gateway.compressor import PolicyFollower, ValueTransformer
from etcdmaint.gateway.server import HANDSHAKES
from etcdmaint.storage.frames.gateway_keys import read_from
from tests.controlplane.certificates import LOOPBACK
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.processes import wait_until
from tests.controlplane.tls import ClusterTls
from tests.etcd.dialling import tls_of
from tests.etcd.gateways import GatewayProcess, policy, publish
from tests.unit.gateway.fakes import Recorder
from tests.unit.gateway.wire import message

pytestmark = pytest.mark.etcd

KEY = b"/registry/configmaps/default/a"
VALUE = b'{"kind":"ConfigMap","text":"%s"}' % (b"x" * 4000)


def status(url: str) -> bytes:
    """The answer to Maintenance/Status, as it is on the wire."""
    with grpc.insecure_channel(url.removeprefix("http://")) as channel:
        answer = channel.unary_unary("/etcdserverpb.Maintenance/Status")(b"", timeout=10)
    assert isinstance(answer, bytes)
    return answer


def test_a_member_without_a_quorum_is_heard_while_the_policy_cannot_be_read(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """The process lives and is not ready, and Status passes unchanged."""
    cluster = etcd_cluster_factory(size=3)
    alone, *others = cluster.members
    for member in others:
        member.kill()
    wait_until(lambda: b"no leader" in status(alone.client_url), "it has no leader")
    gateway = GatewayProcess(tmp_path, cluster, members=[alone])
    try:
        gateway.server.start()
        gateway.server.wait_until(lambda: gateway.page("healthz")[0] == 200, "alive")
        code, text = gateway.page("readyz")
        assert (code, text[:8]) == (503, "policy: ")
        assert status(gateway.urls[0]) == status(alone.client_url)
        for member in others:
            member.server.start()
        gateway.server.wait_until(lambda: gateway.page("readyz") == (200, "ok\n"), "ready")
    finally:
        gateway.stop()


def test_the_soft_limit_of_open_files_does_not_limit_the_connections(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """An API server has a connection to each member for every custom resource."""
    cluster = etcd_cluster_factory(size=1)
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard // 2, hard))
    try:
        with GatewayProcess(tmp_path, cluster) as gateway:
            limits = resource.prlimit(gateway.server.pid, resource.RLIMIT_NOFILE)
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    assert limits == (hard, hard)


async def test_renewed_certificates_count_for_the_next_connection(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """Towards clients and towards etcd, without a restart, and open connections go on."""
    tls = ClusterTls(tmp_path / "tls")
    cluster = etcd_cluster_factory(size=1, tls=tls)
    folder = tls.ca_file.parent
    access = Access(tls=tls_of(tls))

    def shown() -> bytes | None:
        context = tls.client_context()
        context.set_alpn_protocols(["h2"])
        with (
            socket.create_connection(("127.0.0.1", endpoint.port)) as plain,
            context.wrap_socket(plain) as secured,
        ):
            return secured.getpeercert(binary_form=True)

    with GatewayProcess(tmp_path, cluster) as gateway:
        endpoint = Endpoint.parse(gateway.urls[0])
        async with MemberClient(endpoint, access) as before:
            await before.put(KEY, VALUE)
            first = shown()
            tls.authority.issue("", names=LOOPBACK, organizations=["etcd"]).write(folder, "server")
            assert shown() != first

            tls.authority.issue("root", names=(), expired=True).write(folder, "client")
            async with MemberClient(endpoint, access) as client:
                with pytest.raises(MemberUnreachable):
                    await client.range(KEY)
            tls.authority.issue("root", names=()).write(folder, "client")
            async with MemberClient(endpoint, access) as client:
                assert (await client.range(KEY)).kvs[0].value == VALUE
            assert (await before.range(KEY)).kvs[0].value == VALUE


async def test_a_scrape_tells_what_the_gateway_does_and_nothing_of_what_is_stored(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """No number of bytes and no ratio, from which the content of a Secret could be guessed."""
    cluster = etcd_cluster_factory(size=1)
    revision = publish(cluster, policy("configmaps"))
    with GatewayProcess(tmp_path, cluster) as gateway:
        gateway.follow(revision)
        async with MemberClient(Endpoint.parse(gateway.urls[0]), Access()) as client:
            await client.txn([], [PutOp(KEY, VALUE)])
            await client.range(KEY)
            with pytest.raises(FutureRevision):
                await client.range(KEY, revision=1 << 40)
            families = list(text_string_to_metric_families(gateway.page("metrics")[1]))
        assert is_framed(cluster.leader().gateway.get_value(KEY) or b"")
        found = {
            (sample.name, *sorted(sample.labels.values())): sample.value
            for family in families
            for sample in family.samples
        }
        name = "etcdmaint_gateway_"
        assert found[f"{name}calls_total", "OK", "Txn"] == 1
        assert found[f"{name}calls_total", "OK", "Range"] == 1
        assert found[f"{name}calls_total", "OUT_OF_RANGE", "Range"] == 1
        assert found[f"{name}connections",] == 1
        assert found[f"{name}policy_revision",] == revision
        sizes = {"bytes", "ratio", "saved", "size"}
        own = {family.name for family in families if not family.name.startswith("process_")}
        assert {each for each in own if sizes & set(each.split("_"))} == {f"{name}buffered_bytes"}


@pytest.mark.parametrize("version", ["3.5", "3.7"])
async def test_with_authentication_only_the_own_and_the_listed_names_are_served(
    etcd_cluster_factory, tmp_path, version
):
    """From the moment it is enabled, also on a connection that is open."""
    tls = ClusterTls(tmp_path / "tls")
    cluster = etcd_cluster_factory(size=1, tls=tls, version=version)

    def client_of(name):
        files = (tls.ca_file, *tls.authority.issue(name, names=()).write(tmp_path, name))
        access = Access(tls=Tls(*(file.read_bytes() for file in files)))
        return MemberClient(Endpoint.parse(gateway.urls[0]), access)

    with GatewayProcess(tmp_path, cluster, arguments=["--allow-client-name=listed"]) as gateway:
        async with client_of("monitor") as early, client_of("monitor") as late:
            await early.put(KEY, VALUE)
            cluster.enable_auth(users={"monitor": ("unused", [])})
            for client, told in ((early, "'monitor' is neither"), (late, "PERMISSION_DENIED")):
                with pytest.raises(EtcdError, match=told):
                    await client.put(KEY, b"refused")
                with pytest.raises(EtcdError, match=told):
                    await client.range(KEY)
                with pytest.raises(EtcdError):
                    async with client.watch(KEY, start_revision=1) as batches:
                        await anext(aiter(batches))
        for name in ("root", "listed"):
            async with client_of(name) as client:
                assert (await client.range(KEY)).kvs[0].value == VALUE


async def test_a_value_that_does_not_survive_compression_is_reported_in_etcd(
    etcd_cluster_factory, monkeypatch
):
    """The operator turns the record into a metric."""
    cluster = etcd_cluster_factory(size=1)
    revision, at = publish(cluster, policy("configmaps")), Endpoint.parse(cluster.client_urls[0])
    monkeypatch.setattr("etcdmaint.compression.gateway_policy.decode", lambda _: b"other")
    values, begun = ValueTransformer("/registry", Recorder()), int(time.time())
    follower = PolicyFollower(values, "a", [at], lambda _: MemberClient(at, Access()))
    put = pb.RequestOp(request_put=pb.PutRequest(key=KEY, value=VALUE))
    write = message(pb.TxnRequest(success=[put]).SerializeToString())

    async def record(holds):
        while True:
            for each in filter(
                holds, (await read_from(client, "/registry", serializable=False)).records
            ):
                return each

    async with (
        asyncio.timeout(30),
        MemberClient(at, Access()) as client,
        asyncio.TaskGroup() as group,
    ):
        task = group.create_task(follower.run())
        await record(lambda each: each.policy_revision == revision)
        assert values.compress_request(b"/etcdserverpb.KV/Txn", write) == (write, 0)
        assert (await record(lambda each: each.damaged_at)).damaged_at["configmaps"] >= begun
        task.cancel()


def test_sigterm_does_not_wait_for_the_connections_to_a_silent_member(
    etcd_cluster_factory, tmp_path
):
    """The kubelet starts the next gateway only when this one has ended."""
    cluster = etcd_cluster_factory(size=1)
    with GatewayProcess(tmp_path, cluster) as gateway, ExitStack() as cleanup:
        member, port = cluster.leader(), Endpoint.parse(gateway.urls[0]).port
        member.pause()
        cleanup.callback(member.resume)
        for _ in range(200):
            cleanup.enter_context(socket.create_connection(("127.0.0.1", port)))
        wait_until(lambda: gateway.metric("process_open_fds") > 200, "all are accepted")
        gateway.server.stop()
        assert gateway.server.log.read_text().count("no connection within") <= HANDSHAKES


def test_each_gateway_follows_only_the_policy_below_its_own_prefix(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """Two clusters share one etcd. `make soak` has their API servers too."""
    cluster = etcd_cluster_factory(size=1)
    with (
        GatewayProcess(tmp_path, cluster) as usual,
        GatewayProcess(tmp_path, cluster, arguments=["--storage-prefix=/other"]) as other,
    ):
        gateways = {"/registry": usual, "/other": other}
        for compressing in gateways:
            for prefix, gateway in gateways.items():
                names = ("configmaps",) if prefix == compressing else ()
                gateway.follow(publish(cluster, policy(*names), prefix))
            for prefix, gateway in gateways.items():
                key = f"{prefix}/configmaps/default/a".encode()
                stored, read = asyncio.run(written_through(gateway.urls[0], cluster, key))
                assert (is_framed(stored), read) == (prefix == compressing, VALUE)


async def written_through(url: str, cluster: EtcdCluster, key: bytes) -> tuple[bytes, bytes]:
    """Write VALUE as an API server does. Return what etcd has, and what the gateway gives back."""
    async with MemberClient(Endpoint.parse(url), Access(), timeout=30.0) as client:
        await client.txn([], [PutOp(key, VALUE)])
        (read,) = (await client.range(key)).kvs
    return cluster.leader().gateway.get_value(key), read.value
