"""The rule for room beside real members: what a compaction copies, and what the WAL takes."""

import contextlib

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.compression.resources import Keyspace
from etcdmaint.health import room
from etcdmaint.storage.value_sizes import ValueSizeSampler
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints
from tests.etcd.compacting import connect
from tests.etcd.histories import SMALL, committed_size
from tests.etcd.planting import plant

pytestmark = pytest.mark.etcd


def plant_between(cluster, number, size):
    """Store small ConfigMaps between Secrets of this size; return the keys of the ConfigMaps."""
    keys = [b"/registry/configmaps/shop/c%d" % n for n in range(number)]
    secrets = [(b"/registry/secrets/shop/s%d" % n, b"x" * size) for n in range(number)]
    plant(cluster, [p for key, s in zip(keys, secrets, strict=True) for p in (s, (key, SMALL))])
    return keys


@pytest.mark.parametrize(
    ("number", "size", "every", "snapshot"),
    [(200, 100_000, 1, False), (200, 100_000, 10, False), (12_000, 700, 1, True)],
)
async def test_a_compaction_copies_no_more_than_the_rule_says(
    etcd_cluster_factory, number, size, every, snapshot
):
    cluster = etcd_cluster_factory(size=1)
    (member,) = cluster.members
    replaced = plant_between(cluster, number, size)[::every]
    plant(cluster, [(key, b"") for key in replaced])
    async with await connect(cluster) as client:
        values = await ValueSizeSampler(SystemClock()).read(client, Keyspace())
    with cluster.hold_snapshot(member) if snapshot else contextlib.nullcontext():
        before = committed_size(member)
        member.gateway.compact(member.status().revision)
        grown = committed_size(member) - before
    bound = room.copied_by_compaction(values, len(replaced), snapshot=snapshot)
    assert bound / 5 < grown < bound * 1.15


@pytest.mark.parametrize("hot", [b"/app/hot/%d", b"/app/objects/0-%d", b"/app/state/%d"])
async def test_a_few_large_values_do_not_stand_for_many_small_ones(etcd_cluster_factory, hot):
    cluster = etcd_cluster_factory(size=1)
    plant(cluster, [(b"/app/objects/%d" % n, b"x" * 1200) for n in range(6000)])
    plant(cluster, [(hot % n, b"x" * 150_000) for n in range(15)])
    async with await connect(cluster) as client:
        values = await ValueSizeSampler(SystemClock()).read(client, Keyspace())
    (member,) = cluster.members
    member.gateway.post("/v3/maintenance/hash", {}, 60)  # It commits the large values first.
    assert values.bytes == pytest.approx(member.status().db_size, rel=0.2)


@pytest.mark.parametrize("version", ["3.4", "3.7"])
async def test_the_wal_is_as_large_as_the_rule_says(etcd_cluster_factory, version):
    cluster = etcd_cluster_factory(size=1, version=version)
    (member,) = cluster.members
    with BulkWriter(member.gateway) as writer:
        for _ in range(160):
            writer.put([b"key"], b"x" * 500_000)
    async with await connect(cluster) as client:
        status, metrics = await client.client(member.id).status(), await client.metrics(member.id)
    expected = pytest.approx(room.wal_size(status, metrics), rel=0.02)
    files = (member.data_dir / "member" / "wal").iterdir
    wait_until(lambda: sum(each.stat().st_size for each in files()) == expected, "the WAL", 30)


def test_a_rewrite_stops_before_its_compaction_would_fill_etcd(etcd_cluster_factory, etcdmaint):
    """G24: the values need a fortieth of the quota, and the Secrets beside them are copied."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=32 << 20)
    plant_between(cluster, 200, 100_000)
    said = etcdmaint("storage", "rewrite", "--to=bare", "--yes", endpoints(cluster))
    assert (said.code, "large values that lie beside them" in said.err) == (3, True)
    (member,) = cluster.members
    member.gateway.compact(member.status().revision)
    assert committed_size(member) < 32 << 20
