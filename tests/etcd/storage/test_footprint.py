"""The estimate of live data, against the file that a real defragmentation leaves."""

import asyncio
import random

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.diagnosis.measuring import inventory
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.snapshot.database_file import DatabaseFile
from etcdmaint.etcd.types import PutOp, prefix_end
from etcdmaint.keyspace import Keyspace
from etcdmaint.protection.rescue.live_data import LiveDataMeter, live_data_too_large
from etcdmaint.storage.footprint import Footprint
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.sampling.live_sample import sample_live
from tests.controlplane.etcd import EtcdCluster
from tests.etcd.planting import client_of
from tests.sampling import soak
from tests.unit.storage.stores import cluster_store, drawn_store, ordinary_store

pytestmark = pytest.mark.etcd

# The size of the nth value. Three of 1,150 bytes share a page, and only two of 1,170.
SIZES = {
    "three a page": lambda n: 1150,
    "two a page": lambda n: 1170,
    "one a page": lambda n: 2100,
    "large beside small": lambda n: (1900, 100)[n % 2],
    "random": lambda n: int(random.Random(n).lognormvariate(7, 1)),
}
# The first pages, and the buckets of etcd's own.
OWN_BYTES = 8 * 4096


@pytest.fixture(scope="module")
def etcd(tmp_path_factory):
    with EtcdCluster(tmp_path_factory.mktemp("footprint"), size=1) as cluster:
        yield cluster


def defragmented(etcd):
    """Return the size of the file without any history."""
    gateway = etcd.members[0].gateway
    # A compaction keeps the deletions of its own revision.
    gateway.put(b"last", b"")
    revision = gateway.post("/v3/kv/range", {"key": "AA=="})["header"]["revision"]
    gateway.post("/v3/kv/compaction", {"revision": revision, "physical": True})
    gateway.post("/v3/maintenance/defragment", {})
    return gateway.status().db_size


async def holding(etcd, client, values):
    """Replace all keys by these, and return the size of the defragmented file."""
    await client.delete_range(b"/", prefix_end(b"/"))
    for first in range(0, len(values), 50):
        puts = [PutOp(key, bytes(size)) for key, size in values[first : first + 50]]
        await client.txn([], puts)
    return await asyncio.to_thread(defragmented, etcd)


@pytest.mark.parametrize(
    "sizes", ["three a page", "large beside small", *soak("two a page", "one a page", "random")]
)
async def test_every_way_to_measure_has_the_real_size_in_its_range(
    etcd, sizes, monkeypatch, tmp_path
):
    async with client_of(etcd) as client:
        await client.delete_range(b"/", prefix_end(b"/"))
        values = {
            b"/shop/requests/%06d" % (n * 7 % 400): b"x" * SIZES[sizes](n) for n in range(400)
        }
        for key, value in values.items():
            await client.put(key, value)
        real = await asyncio.to_thread(defragmented, etcd)
        monkeypatch.setattr(inventory, "_READ_SECONDS", 60)
        read, sampled = (
            inventory.Inventory(
                client, 4 * real, ObjectReader(Keyspace()), link=RequestPipeline(), compacted=0
            )
            for _ in "ab"
        )
        await read.count_live()
        monkeypatch.setattr(inventory, "READ_WHOLE_BYTES", 0)
        await sampled.count_live()
        by_operator = await LiveDataMeter(SystemClock(), 30).measure(client)
    etcd.etcdctl("snapshot", "save", str(tmp_path / "db"))
    footprint = Footprint()
    with DatabaseFile.open(tmp_path / "db") as file:
        for current, _ in file.revisions():
            footprint.add_in_order(current)
    assert (read.estimated, sampled.estimated) == (False, True)
    for least, _, most in (read.live_size, sampled.live_size, footprint.estimate()):
        assert least <= real <= most + OWN_BYTES
    assert by_operator == read.live_size.likely == pytest.approx(real, abs=OWN_BYTES)
    assert footprint.estimate().likely == pytest.approx(real, abs=OWN_BYTES)


@pytest.mark.parametrize("seed", [*range(3), *soak(*range(3, 30))])
async def test_samples_hold_the_real_size_for_any_mix_and_order_of_sizes(etcd, seed, monkeypatch):
    monkeypatch.setattr(inventory, "READ_WHOLE_BYTES", 0)
    values, prefix = drawn_store(seed), b"/registry/example.com/"
    async with client_of(etcd) as client:
        real = await holding(etcd, client, values)
        by_operator = await sample_live(client, Keyspace())
        by_diagnose = inventory.Inventory(
            client, 4 * real, ObjectReader(Keyspace()), link=RequestPipeline(), compacted=0
        )
        await by_diagnose.count_live()
        of_prefix = await sample_live(client, Keyspace(), prefix)
    assert of_prefix.count == len(values)
    ranges = by_operator.size, by_operator.below(prefix), of_prefix.size, by_diagnose.live_size
    for least, _, most in ranges:
        assert least <= real <= most + OWN_BYTES, ranges


@pytest.mark.parametrize("seed", [0, *soak(1, 2, 3)])
async def test_an_ordinary_file_at_85_percent_is_known_within_15_percent_of_the_quota(etcd, seed):
    async with client_of(etcd) as client:
        real = await holding(etcd, client, ordinary_store(seed))
        least, _, most = (await sample_live(client, Keyspace())).size
    assert least <= real <= most <= least + 0.15 * real / 0.85


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(2))
async def test_a_sample_holds_the_real_size_where_neighbours_are_alike(etcd, seed):
    async with client_of(etcd) as client:
        real = await holding(etcd, client, cluster_store(seed))
        least, _, most = (await sample_live(client, Keyspace())).size
    assert least <= real <= most


async def test_the_operator_counts_leases_and_sees_them_go_without_a_revision(etcd, monkeypatch):
    monkeypatch.setattr("etcdmaint.protection.rescue.live_data._PAUSE_FACTOR", 0)
    live = LiveDataMeter(SystemClock(), 30)
    async with client_of(etcd) as client:
        await client.delete_range(b"/", prefix_end(b"/"))
        leases = await asyncio.gather(*(client.lease_grant(3600) for _ in range(1000)))
        real = await asyncio.to_thread(defragmented, etcd)
        size = await live.measure(client)
        assert real - OWN_BYTES <= size <= real
        message = live_data_too_large(size, size, leases=live.leases).message
        assert message.startswith("1000 leases and live data need about")
        assert "delete objects" not in message
        await asyncio.gather(*(client.lease_revoke(lease) for lease, _ in leases))
        assert await live.measure(client) == pytest.approx(4096, rel=0.01), "the page of one key"
