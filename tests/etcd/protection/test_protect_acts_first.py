"""An automatic rescue of a store that has too many resources for a quick sample."""

import pytest

from tests.etcd.compacting import compacted_to
from tests.etcd.full_members import fill_with_values
from tests.etcd.protecting import QUOTA, is_full, protect, wait_said, write_tickets

pytestmark = pytest.mark.etcd


def key(namespace, batch, number):
    return b"/registry/%s.example.com/kind%ds/a/%d-%d" % (namespace, batch % 80, batch, number)


def filled(factory, key_of, size, **options):
    cluster = factory(size=1, quota_backend_bytes=QUOTA // 2, **options)
    write_tickets(cluster)
    fill_with_values(cluster, key_of, size)
    return cluster, cluster.members[0]


def test_live_data_costs_no_history_and_no_defragmentation(etcd_cluster_factory):
    cluster, member = filled(
        etcd_cluster_factory, lambda batch, n: key((b"kept", b"flood")[n % 2], batch, n), 6000
    )
    before = compacted_to(member)
    with protect(cluster) as first:
        wait_said(first, "Not rescued: live data needs about")
    assert "History was dropped" not in first.log_text()
    with protect(cluster) as restarted:
        wait_said(restarted, "Not rescued: live data needs about")
        assert (member.defrag_count(), compacted_to(member)) == (0, before)
        cluster.etcdctl("del", "--prefix", "/registry/flood.")
        wait_said(restarted, "Rescued:")
    assert member.defrag_count() == 1


def test_half_empty_pages_are_not_taken_for_live_data(etcd_cluster_factory):
    """Small live values lie between the history, so the compaction frees no page."""
    cluster, member = filled(
        etcd_cluster_factory,
        lambda batch, n: key(b"kept", batch if n % 4 else 0, n),
        400,
        extra_arguments=["--compaction-batch-limit=100", "--compaction-sleep-interval=1ms"],
    )
    with protect(cluster) as service:
        service.wait_until(lambda: "escued:" in service.log_text(), "ends", 120)
    assert (is_full(cluster), member.defrag_count()) == (False, 1)
