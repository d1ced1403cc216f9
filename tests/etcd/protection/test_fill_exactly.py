"""The way in which other tests fill an etcd gives the same file whenever etcd commits."""

import pytest

from tests.controlplane.quota import fill_exactly

pytestmark = pytest.mark.etcd

QUOTA = 8 << 20


@pytest.mark.parametrize(("size", "share", "interval"), [(1, 0.9, "1ms"), (3, 1.0, "400ms")])
def test_each_member_has_the_share_in_use(etcd_cluster_factory, monkeypatch, size, share, interval):
    monkeypatch.setenv("ETCDMAINT_COMMIT_EVERY", interval)
    cluster = etcd_cluster_factory(size=size, quota_backend_bytes=QUOTA)
    gateway = cluster.members[0].gateway
    written = fill_exactly(cluster, lambda n: gateway.put(b"/k/%d" % n, b"x" * 60_000), share)
    for member in cluster.members:
        assert f"--backend-batch-interval={interval}" in member.server.command()
        assert member.metric("etcd_server_quota_backend_bytes") == QUOTA
        assert member.status().db_size_in_use / QUOTA == pytest.approx(share, abs=0.015)
    assert ("NOSPACE" in cluster.etcdctl("alarm", "list").stdout) == (share == 1)
    assert [bool(gateway.get_value(b"/k/%d" % n)) for n in (written - 1, written)] == [True, False]
