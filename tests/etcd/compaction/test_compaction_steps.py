"""The compaction of a migration, a rewrite or a purge, on an etcd in which it would copy too much at once."""

import asyncio

import pytest

from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.compaction.steps.stepped import read_voter_history
from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import PutOp
from etcdmaint.protection.requested_compaction.meter import CompactionMeter
from etcdmaint.protection.requested_compaction.stepping import compact_until_now
from tests.controlplane import scale
from tests.etcd.commandline import endpoints
from tests.etcd.compacting import compactions, connect, rpcs
from tests.etcd.dialling import seeds
from tests.etcd.histories import (
    QUOTA,
    SMALL,
    committed_size,
    expire_events_between_secrets,
    fill,
    settle,
)
from tests.etcd.planting import client_of, plant

pytestmark = pytest.mark.etcd


async def compact(cluster):
    """Return the history afterwards."""
    await compact_until_now(ConnectionOptions(Target(seeds=seeds(cluster)), 20, 20), 0.01)
    async with await connect(cluster) as client:
        return await read_voter_history(client)


@pytest.fixture
def cluster(etcd_cluster_factory):
    """Its quota really is small, so that one batch can fill it."""
    return etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA, extra_arguments=scale.unscaled())


async def test_one_compaction_of_this_history_fills_etcd(cluster):
    await fill(cluster, 0.7)
    (member,) = cluster.members
    member.gateway.compact(member.status().revision)
    assert member.status().db_size > QUOTA


async def test_steps_stay_below_the_quota_and_hold_one_round_of_the_election(cluster):
    await fill(cluster, 0.7)
    history = await compact(cluster)
    assert (history.key_version, history.key_revision) == (1, history.compacted_revision)
    assert history.uncompacted_revisions == 1, "the write of that key"
    assert committed_size(cluster.members[0]) < 0.95 * QUOTA


async def test_old_revisions_are_found_inside_transactions(cluster):
    async with client_of(cluster) as client:
        for n in range(115):
            secret = PutOp(b"/registry/secrets/a/%d" % n, b"x" * 100_000)
            await client.txn([], [secret, PutOp(b"/registry/leases/a/pulse", b"")])
    settle(cluster)
    assert (await compact(cluster)).uncompacted_revisions == 1
    assert committed_size(cluster.members[0]) < 0.95 * QUOTA


async def test_the_ends_of_leases_are_compacted_one_by_one(cluster):
    expire_events_between_secrets(cluster, 0.6, leases=12)
    assert (await compact(cluster)).uncompacted_revisions == 1
    assert committed_size(cluster.members[0]) < 0.95 * QUOTA


async def test_the_end_of_a_lease_whose_copies_would_fill_etcd_is_not_compacted(cluster):
    expire_events_between_secrets(cluster, 0.7, leases=1)
    with pytest.raises(ClusterNotHealthy, match="no room for the pages that a compaction copies"):
        await compact(cluster)
    assert committed_size(cluster.members[0]) < 0.8 * QUOTA


async def test_large_values_that_lie_elsewhere_cost_no_further_walk(cluster):
    await fill(cluster, 0.7, between=False)
    assert (await compact(cluster)).uncompacted_revisions == 1
    assert len(compactions(cluster.members[0])) == 1


async def test_history_after_the_large_values_is_not_taken_in_their_small_steps(cluster):
    await fill(cluster, 0.7)
    (member,) = cluster.members
    for _ in range(600):
        member.gateway.put(b"/registry/leases/a/pulse", b"")
    assert (await compact(cluster)).uncompacted_revisions == 1
    *_, (before, _), (last, _) = compactions(member)
    assert last - before > 100
    assert committed_size(member) < 0.95 * QUOTA


async def test_steps_wait_until_no_snapshot_is_read(cluster, monkeypatch):
    await fill(cluster, 0.7)
    (member,), waits, probes = cluster.members, asyncio.Event(), []

    async def wait(_):
        probes.append(rpcs(member, "Compact", "OutOfRange"))
        if len(probes) == 3:
            waits.set()

    monkeypatch.setattr(CompactionMeter, "wait_for_snapshot", wait)
    async with asyncio.TaskGroup() as group:
        with cluster.hold_snapshot(member):
            group.create_task(compact(cluster))
            await asyncio.wait_for(waits.wait(), 60)
            assert len(compactions(member)) == 0
            assert probes[0] == probes[2] > 0, "only before the wait"
    assert committed_size(member) < 0.95 * QUOTA


async def test_where_no_step_fits_nothing_is_compacted_until_nospace_is_armed(cluster):
    await fill(cluster, 0.7)
    (member,) = cluster.members
    # The quota is lowered, since writes cannot bring a file so near to it without passing it by chance.
    member.server.arguments.append(f"--quota-backend-bytes={int(member.status().db_size / 0.98)}")
    member.stop()
    member.start()
    with pytest.raises(ClusterNotHealthy, match="no room for the pages that a compaction copies"):
        await compact(cluster)
    assert len(compactions(member)) == 0
    alarm = {"action": "ACTIVATE", "memberID": str(member.id), "alarm": "NOSPACE"}
    member.gateway.post("/v3/maintenance/alarm", alarm)
    assert (await compact(cluster)).uncompacted_revisions == 0
    assert len(compactions(member)) == 1


def test_a_small_rewrite_leaves_no_history_that_would_fill_etcd(cluster, etcdmaint):
    asyncio.run(fill(cluster, 0.6))
    plant(cluster, [(b"/registry/configmaps/a/c", SMALL)])
    said = etcdmaint(
        "storage", "rewrite", "--to=bare", "--history=10ms", "--yes", endpoints(cluster)
    )
    assert (said.code, said.out) == (0, "1 value was written back uncompressed.\n"), said.everything
    (member,) = cluster.members
    member.gateway.compact(member.status().revision)
    assert committed_size(member) < 0.95 * QUOTA


async def test_the_end_of_a_lease_whose_keys_lie_beside_no_large_value_is_compacted(cluster):
    door = cluster.members[0].gateway
    lease = int(door.post("/v3/lease/grant", {"TTL": 3600})["ID"])
    for n in range(60):
        door.put(b"/registry/events/a/%d" % n, b"", lease)
    for n in range(10):
        door.put(b"/registry/pods/a/%d" % n, b"p" * 4000)
    door.compact(door.status().revision)
    for n in range(100):
        door.put(b"/registry/secrets/a/%d" % n, b"x" * 100_000)
        door.put(b"/registry/leases/a/pulse", b"")
        if n == 10:
            door.post("/v3/lease/revoke", {"ID": lease})
    settle(cluster)
    assert (await compact(cluster)).uncompacted_revisions == 1
    assert committed_size(cluster.members[0]) < 0.95 * QUOTA
