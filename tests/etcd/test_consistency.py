"""Real members that differ are found, and nothing is changed in their cluster."""

import pytest

from etcdmaint.etcd.access import Access
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health.consistency import Comparison, compare_members
from tests.etcd.dialling import at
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
