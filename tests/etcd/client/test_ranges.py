"""Ranges of real etcd: each key once, in pages of a bounded size."""

from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing, asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.errors import (
    FutureRevision,
    MessageTooLarge,
    PermissionDenied,
    RevisionCompacted,
    RPCTimeout,
)
from etcdmaint.etcd import ranges
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access, Login, Tls
from etcdmaint.etcd.types import Chunk, KeyValue, RangeResult
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.tls import ClusterTls
from tests.etcd.compacting import started_rpcs
from tests.etcd.planting import client_of, plant, values
from tests.sampling import soak

pytestmark = pytest.mark.etcd

ALL = (b"\0", b"\0")
PLANTED = dict(sorted(values().items()))


@pytest.fixture(scope="module", params=["3.7", "3.5", *soak("3.6")])
def cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[EtcdCluster]:
    folder = tmp_path_factory.mktemp("ranges")
    with EtcdCluster(folder, size=1, version=request.param) as started:
        plant(started, PLANTED.items())
        yield started


@asynccontextmanager
async def reader_of(cluster: EtcdCluster, **options: object) -> AsyncIterator[RangeReader]:
    async with client_of(cluster) as client:
        yield RangeReader(client, **options)


async def read(
    reader: RangeReader, start: bytes = b"\0", end: bytes = b"\0", revision: int = 0
) -> list[KeyValue]:
    found: list[KeyValue] = []
    async with aclosing(reader.read(start, end, revision)) as chunks:
        async for chunk in chunks:
            assert chunk.size >= sum(len(each.key) + len(each.value) for each in chunk.entries)
            found += chunk.entries
    return found


async def rest_of(chunks: AsyncIterator[Chunk]) -> None:
    async for _ in chunks:
        pass


async def test_all_keys_come_once_in_order_with_their_values(cluster: EtcdCluster) -> None:
    async with reader_of(cluster) as reader:
        revision = await reader.newest_revision()
        found = await read(reader, revision=revision)
        again = await read(reader, revision=revision)
        assert await reader.count(*ALL) == len(PLANTED)
    assert [(each.key, each.value) for each in found] == list(PLANTED.items())
    assert found == again
    assert all(each.version == 1 and 1 < each.mod_revision <= revision for each in found)


async def test_a_reader_with_low_memory_reads_the_same_in_small_pages(cluster: EtcdCluster) -> None:
    """The operator audits in little memory."""
    sizes, found = [], []
    async with (
        reader_of(cluster, low_memory=True) as reader,
        aclosing(reader.read(*ALL, await reader.newest_revision())) as chunks,
    ):
        async for chunk in chunks:
            sizes.append(len(chunk.entries))
            found += [(each.key, each.value) for each in chunk.entries]
    assert found == list(PLANTED.items())
    assert max(sizes) <= 250


async def test_a_range_has_its_own_keys_and_no_others(cluster: EtcdCluster) -> None:
    async with reader_of(cluster) as reader:
        found = await read(reader, b"/registry/pods/", b"/registry/pods0")
        assert [each.key for each in found] == [key for key in PLANTED if b"/pods/" in key]
        assert await read(reader, b"/registry/nothing/", b"/registry/nothing0") == []


async def test_a_revision_is_read_as_it_was(cluster: EtcdCluster) -> None:
    async with reader_of(cluster) as reader:
        revision = await reader.newest_revision()
        await reader.client.put(b"/registry/pods/ns-1/framed-0", b"written later")
        await reader.client.put(b"/registry/pods/later", b"written later")
        try:
            found = await read(reader, revision=revision)
        finally:
            await reader.client.put(
                b"/registry/pods/ns-1/framed-0", PLANTED[b"/registry/pods/ns-1/framed-0"]
            )
            await reader.client.delete_range(b"/registry/pods/later")
        assert [(each.key, each.value) for each in found] == list(PLANTED.items())
        with pytest.raises(FutureRevision):
            await read(reader, revision=revision + 1000)


async def test_a_revision_compacted_away_in_the_middle_is_told(cluster: EtcdCluster) -> None:
    large = [(b"/large/%02d" % number, bytes([number]) * 1_000_000) for number in range(30)]
    async with reader_of(cluster) as reader:
        for key, value in large:
            await reader.client.put(key, value)
        revision = await reader.newest_revision()
        async with aclosing(reader.read(b"/large/", b"/large0", revision)) as chunks:
            first = await anext(chunks)
            await reader.client.put(b"/other", b"x")
            await reader.client.compact(revision + 1, physical=True)
            try:
                with pytest.raises(RevisionCompacted):
                    await rest_of(chunks)
            finally:
                await reader.client.delete_range(b"/large/", b"/large0")
                await reader.client.delete_range(b"/other")
        assert 0 < len(first.entries) < 30


async def test_large_values_take_the_memory_of_a_few(cluster: EtcdCluster) -> None:
    async with reader_of(cluster) as reader:
        for number in range(20):
            await reader.client.put(b"/huge/%02d" % number, bytes(1_500_000))
        sizes = []
        async with aclosing(reader.read(b"/huge/", b"/huge0", 0)) as chunks:
            async for chunk in chunks:
                sizes.append(chunk.size)
        await reader.client.delete_range(b"/huge/", b"/huge0")
    assert sum(sizes) > 30_000_000
    # The first page has eight values, before the reader knows how large they are.
    assert max(sizes) <= 16_000_000


@pytest.mark.parametrize("version", ["3.7", "3.5"])
async def test_large_values_behind_small_ones_come_in_small_chunks(etcd_cluster_factory, version):
    """By then, the reader asks for dozens of keys at once. Even ten of these values are too many."""
    flags = ["--max-request-bytes=5000000"]
    cluster = etcd_cluster_factory(size=1, version=version, extra_arguments=flags)
    small, large = (
        [b"/%s/%03d" % (name, n) for n in range(count)] for name, count in ((b"a", 200), (b"b", 11))
    )
    plant(cluster, [(key, b"") for key in small])

    before = started_rpcs(cluster.members[0], "Txn")
    async with client_of(cluster) as client:
        for key in large:
            header = await client.put(key, bytes(4_000_000))
        for reader in (RangeReader(client), RangeReader(client, low_memory=True)):
            chunks = [chunk async for chunk in reader.read(*ALL, header.revision)]
            assert [each.key for chunk in chunks for each in chunk.entries] == small + large
            assert max(chunk.size for chunk in chunks) <= 32 << 20
        whole = await client.range(*ALL, timeout=30)
        assert ([each.key for each in whole.kvs], whole.header) == (small + large, header)
        some = await client.range(*ALL, limit=210, timeout=30)
        assert (some.kvs, some.count, some.more) == (whole.kvs[:210], 211, True)
    # On etcd 3.4, a transaction that only reads can raise NOSPACE.
    assert started_rpcs(cluster.members[0], "Txn") == before


async def test_one_value_may_be_larger_than_a_part(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, extra_arguments=["--max-request-bytes=40000000"])
    async with reader_of(cluster, timeout=60) as reader:
        await reader.client.put(b"a", bytes(33 << 20), timeout=60)
        assert [len(each.value) for each in await read(reader)] == [33 << 20]
    assert started_rpcs(cluster.members[0], "Txn") == 0


async def test_a_range_that_has_shrunk_since_it_was_refused_needs_no_transaction(
    etcd_cluster_factory, monkeypatch
):
    cluster = etcd_cluster_factory(size=1)
    async with client_of(cluster) as client:
        await client.put(b"a", b"stays")
        unary, refusals = client.unary, [MessageTooLarge("the deleted values")]

        async def refuse_once(*arguments):
            if refusals:
                raise refusals.pop()
            return await unary(*arguments)

        monkeypatch.setattr(client, "unary", refuse_once)
        found = await client.range(*ALL)
    assert ([each.value for each in found.kvs], found.count, found.more) == ([b"stays"], 1, False)
    assert started_rpcs(cluster.members[0], "Txn") == 0


async def test_a_request_that_is_too_large_itself_is_refused(etcd_cluster_factory):
    async with client_of(etcd_cluster_factory(size=1)) as client:
        with pytest.raises(MessageTooLarge):
            await client.range(b"k" * 2_200_000)


async def test_a_command_reads_with_its_command_timeout(etcd_cluster_factory):
    (member,) = etcd_cluster_factory(size=1).members
    target = Target(seeds=(Endpoint.parse(member.client_url),))
    async with await ConnectionOptions(
        target, dial_timeout=30, command_timeout=1
    ).open() as cluster:
        client = cluster.client(member.id)
        member.pause()
        try:
            with pytest.raises(RPCTimeout, match=r"no answer within (1|0\.\d+) s"):
                await client.range(*ALL, count_only=True)
        finally:
            member.resume()


async def test_pages_are_taken_from_parts_that_etcd_can_count_quickly(
    cluster: EtcdCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """etcd counts the rest of a range with every page."""
    monkeypatch.setattr(ranges, "_PART_KEYS", 100)
    counted: list[int] = []

    async with client_of(cluster) as client:
        ask = client.range

        async def counting(*arguments: Any, **options: Any) -> RangeResult:
            answer = await ask(*arguments, **options)
            counted.append(answer.count)
            return answer

        monkeypatch.setattr(client, "range", counting)
        found = await read(RangeReader(client, low_memory=True))
    assert [(each.key, each.value) for each in found] == list(PLANTED.items())
    assert sum(counted) < 12 * len(PLANTED)


async def test_a_stalled_member_ends_a_read_in_time(
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    cluster = etcd_cluster_factory(size=1)
    plant(cluster, [(b"/large/%02d" % number, bytes(1_000_000)) for number in range(20)])
    async with reader_of(cluster, timeout=3.0) as reader:
        chunks = reader.read(b"\0", b"\0", 0)
        async with aclosing(chunks):
            await anext(chunks)
            cluster.members[0].pause()
            try:
                with pytest.raises(RPCTimeout):
                    await rest_of(chunks)
            finally:
                cluster.members[0].resume()


@pytest.mark.parametrize("version", ["3.7", "3.6", "3.5"])
async def test_ranges_are_read_with_a_login_and_refused_without_the_right(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path, version: str
) -> None:
    tls = ClusterTls(tmp_path, client_certificates=False)
    cluster = etcd_cluster_factory(size=1, version=version, tls=tls)
    cluster.members[0].gateway.put(b"/registry/pods/a/b", b"x")
    cluster.enable_auth(users={"nobody": ("secret", [])})
    endpoint = Endpoint.parse(cluster.client_urls[0])
    for user, password, allowed in (("root", "root", True), ("nobody", "secret", False)):
        access = Access(tls=Tls(tls.authority.certificate), login=Login(user, password))
        async with MemberClient(endpoint, access) as client:
            reader = RangeReader(client)
            if allowed:
                assert [each.key for each in await read(reader)] == [b"/registry/pods/a/b"]
            else:
                with pytest.raises(PermissionDenied):
                    await read(reader)
