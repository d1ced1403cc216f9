"""The rule for room beside real members: what a compaction copies, and what the WAL takes."""

import contextlib

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.health.room import fit as room
from etcdmaint.health.room.wal import wal_size
from etcdmaint.keyspace import Keyspace
from etcdmaint.rollout.plan import PendingValue
from etcdmaint.rollout.rewrite.worklist import Worklist
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from etcdmaint.storage.scan import ALL_KEYS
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
    assert values.total_bytes == pytest.approx(committed_size(member), rel=0.2)


@pytest.mark.parametrize("version", ["3.4", "3.7"])
async def test_the_wal_is_as_large_as_the_rule_says(etcd_cluster_factory, version):
    cluster = etcd_cluster_factory(size=1, version=version)
    (member,) = cluster.members
    with BulkWriter(member.gateway) as writer:
        for _ in range(160):
            writer.put([b"key"], b"x" * 500_000)
    async with await connect(cluster) as client:
        status, metrics = await client.client(member.id).status(), await client.metrics(member.id)
    expected = pytest.approx(wal_size(status, metrics), rel=0.02)
    files = (member.data_dir / "member" / "wal").iterdir
    wait_until(lambda: sum(each.stat().st_size for each in files()) == expected, "the WAL", 30)


@pytest.mark.parametrize(
    ("number", "size"), [(300, 100_000), (6000, 1100), (6000, 1900), (3000, 2100)]
)
async def test_beside_a_backup_a_batch_copies_no_more_than_its_neighbors_allow(
    etcd_cluster_factory, number, size
):
    """Small values leave pages partly empty, which are copied whole."""
    cluster = etcd_cluster_factory(size=1)
    with BulkWriter(cluster.members[0].gateway) as writer:
        assert writer.put_each((b"%05d" % n for n in range(number)), bytes(size)) == []
    grown, bound = await compact_a_batch(cluster, slice(0, number // 2, 3))
    assert bound / 3 < grown < bound * 1.1


async def test_beside_a_backup_each_commit_can_copy_the_values_before_a_long_run(
    etcd_cluster_factory,
):
    """It depends on where a commit ends within a page, so each run begins at another place."""
    cluster = etcd_cluster_factory(size=1)
    with BulkWriter(cluster.members[0].gateway) as writer:
        for run in range(5):
            assert (
                writer.put_each((b"large/%d/%d" % (run, n) for n in range(3)), bytes(500_000)) == []
            )
            assert (
                writer.put_each((b"small/%d/%d" % (run, n) for n in range(6001)), bytes(640)) == []
            )
    grown, bound = await compact_a_batch(cluster, slice(15, None))
    assert 15 * 500_000 < grown < bound


async def compact_a_batch(cluster, keys):
    """Replace a slice of the keys, and compact beside a backup. Return the growth, and the rule's bound."""
    (member,) = cluster.members
    async with await connect(cluster) as client:
        stored = (await client.client(member.id).range(b"\0", b"\0")).kvs
    work = Worklist([ALL_KEYS])
    work.record_scanned(stored)
    work.add(PendingValue(kv.mod_revision, kv.key, 0) for kv in stored[keys])
    batch = work.values
    plant(cluster, [(value.key, b"") for value in batch])
    with cluster.hold_snapshot(member):
        before = committed_size(member)
        member.gateway.compact(member.status().revision)
        grown = committed_size(member) - before
    usage = room.QuotaUsage(0, 2 << 30, 1 << 30)
    bound = room.allowed_file_growth(usage) - work.writable_bytes(
        usage, 0, len(batch), work.new_bytes(0, len(batch))
    )
    return grown, bound


def test_a_rewrite_leaves_room_for_the_large_values_that_its_compactions_copy(
    etcd_cluster_factory, etcdmaint
):
    """The values need a fortieth of the quota, and the Secrets beside them are copied."""
    quota = 32 << 20
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=quota)
    plant_between(cluster, 200, 100_000)
    said = etcdmaint(
        "storage", "rewrite", "--to=bare", "--history=10ms", "--yes", endpoints(cluster)
    )
    assert (said.code, said.out) == (0, "200 values were written back uncompressed.\n"), said.err
    (member,) = cluster.members
    with cluster.hold_snapshot(member):
        member.gateway.compact(member.status().revision)
    assert committed_size(member) < quota
