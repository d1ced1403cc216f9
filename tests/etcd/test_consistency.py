"""Real members that differ are found, and nothing is changed in their cluster."""

import pytest

from etcdmaint.cli.connection import ConnectionOptions
from etcdmaint.cli.hashing import compare_hashes_at
from etcdmaint.defrag.run import Target
from etcdmaint.etcd.access import Access
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health.consistency import Comparison, compare_members
from tests.etcd.commandline import LOCK
from tests.etcd.dialling import at, seeds
from tests.etcd.diverging import change_value, lose_writes, secede

pytestmark = pytest.mark.etcd


async def compared(*members, **options):
    async with await ClusterClient.connect([*map(at, members)], Access(), timeout=20) as client:
        return await compare_members(client, timeout=20, **options)


async def test_a_member_that_lost_writes_is_named_only_against_a_majority(etcd_cluster_factory):
    cluster = etcd_cluster_factory()
    first, second, odd = cluster.members
    assert await compared(first) == Comparison()
    lose_writes(cluster, odd)
    for thorough in (False, True):
        (found,) = (await compared(odd, thorough=thorough)).differences
        assert (found.reason, found.member_ids) == ("MembersDiffer", (odd.id,))
        assert found.message.startswith("etcd-2 differs")
    (found,) = (await compared(first, skip={second.id})).differences
    assert found.member_ids == ()
    assert "member remove" not in found.advice
    odd.stop()
    cluster.wait_healthy()
    without = await compared(*cluster.members)
    assert (without.differences, "etcd-2" in without.unchecked) == ((), True)


async def test_a_key_that_is_missing_at_the_same_revision_is_found(etcd_cluster_factory):
    cluster = etcd_cluster_factory()
    odd = cluster.followers()[0]
    for key in (b"/shop/first", b"/shop/other"):
        odd.gateway.put(key, b"")
    change_value(odd, b"/shop/other", b"/shop/first")
    (found,) = (await compared(odd)).differences
    assert found.member_ids == (odd.id,)
    assert "number of keys" in found.message


async def test_two_clusters_with_one_id_are_found_whichever_is_given_first(etcd_cluster_factory):
    cluster = etcd_cluster_factory()
    alone, other = cluster.followers()
    secede(alone)
    for given in ((alone, other), (other, alone), (other,)):
        (found,) = (await compared(*given)).differences
        assert found.reason == "SplitCluster"


@pytest.mark.parametrize("version", ["3.5", "3.7"])
async def test_checksums_find_a_changed_value_under_the_rules_of_a_defragmentation(
    etcd_cluster_factory, monkeypatch, version
):
    cluster = etcd_cluster_factory(version=version)
    odd, other = cluster.followers()
    connection = ConnectionOptions(Target(seeds=tuple(seeds(cluster))), 20, 20)
    hash_kv, asked, compacting = MemberClient.hash_kv, [], False

    async def watched(client, revision, **options):
        assert b"checksums" in other.gateway.get_value(LOCK)
        asked.append(client.identity.member_id)
        found = await hash_kv(client, revision, **options)
        if compacting and len(asked) == 1:
            await client.compact(revision - 1)
        return found

    monkeypatch.setattr(MemberClient, "hash_kv", watched)
    odd.gateway.put(b"/shop/price", b"one hundred")
    assert await compare_hashes_at(connection) == Comparison()
    assert (len(asked), asked[-1]) == (3, cluster.leader().id)
    change_value(odd, b"one hundred", b"two hundred")
    assert await compared(odd) == Comparison()
    (found,) = (await compare_hashes_at(connection)).differences
    assert found.member_ids == (odd.id,)

    asked, compacting = [], True
    unequal = await compare_hashes_at(connection)
    assert (unequal.differences, "different revisions" in unequal.unchecked) == ((), True)
    assert other.gateway.get_value(LOCK) is None

    asked.clear()
    assert "--max-turn" in (await compare_hashes_at(connection, 1e-6)).unchecked
    other.gateway.put(LOCK, b'{"holder":"team-a/etcdmaint","epoch":"1"}')
    assert "held by team-a" in (await compare_hashes_at(connection)).unchecked
    odd.kill()
    assert odd.name in (await compare_hashes_at(connection)).unchecked
    assert not asked
