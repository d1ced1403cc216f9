"""The kept connection to a real member's /metrics, while that member hangs, restarts and stops."""

import contextlib

import pytest

from etcdmaint.etcd.metrics_finder import MetricsFinder
from etcdmaint.etcd.transport import metrics_connections
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.transport.metrics_connections import MetricsConnections
from tests.controlplane.tls import ClusterTls
from tests.etcd.dialling import at, freeze, tls_of
from tests.sampling import soak

pytestmark = pytest.mark.etcd


@pytest.mark.parametrize("version", ["3.7", *soak("3.4"), *soak("3.5"), *soak("3.6")])
async def test_a_kept_connection_hides_no_change_of_its_member(
    etcd_cluster_factory, tmp_path, monkeypatch, version
):
    monkeypatch.setattr(metrics_connections, "KEPT", 600)
    tls = ClusterTls(tmp_path)
    # Without fsync, etcd 3.4 has lost its log at a restart.
    (member,) = etcd_cluster_factory(
        size=1, tls=tls, version=version, unsafe_no_fsync=False
    ).members
    member_id = member.id
    with contextlib.closing(MetricsConnections()) as pages:
        access = Access(tls=tls_of(tls))
        finder = MetricsFinder(access, None, pages)

        async def read(timeout=60):
            return await finder.read(member_id, [at(member)], timeout)

        def kept():
            return pages._unused[at(member)].streams

        await read()
        first = await read()
        connection = kept()
        member.gateway.put(b"key", b"value")
        assert (await read()).puts == first.puts + 1
        assert kept() is connection

        await freeze(member)
        assert await read(0.3) is None
        assert member_id in access.memory.metrics_endpoints
        member.resume()
        assert await read()

        assert kept()
        member.kill()
        member.start()
        assert (await read()).process_start_unix_time > first.process_start_unix_time

        assert kept()
        member.stop()
        assert await read() is None
        assert member_id not in access.memory.metrics_endpoints
