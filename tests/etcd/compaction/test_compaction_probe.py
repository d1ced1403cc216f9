"""The health probe on real etcd servers: what counts as reachable, and who answers for it."""

import asyncio
import json
import subprocess
import sys
from pathlib import Path

import pytest

from etcdmaint.errors import EtcdError
from etcdmaint.etcd.transport.access import Access, Login, Tls
from etcdmaint.handlers.monitor.surveyor import health_read_error
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.tls import ClusterTls
from tests.etcd.compacting import connect, until

pytestmark = pytest.mark.etcd

PROGRAM = Path(sys.executable).with_name("etcdmaint")


async def test_a_member_held_in_its_defragmentation_does_not_make_it_unreachable(
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """The others answer; without a quorum nobody does."""
    cluster = etcd_cluster_factory()
    cluster.fill(bytes_live=6_000_000)
    held = cluster.followers()[0]
    async with await connect(cluster) as client:
        with cluster.hold_snapshot(held):
            defragment = asyncio.create_task(
                client.client(held.id).defragment(timeout=30, last_check=lambda: None)
            )
            await until(held.defragmenting, "it is held")
            assert await health_read_error(client, "/registry") is None
        await defragment
        others = [member for member in cluster.members if member is not cluster.members[0]]
        for other in others:
            other.pause()
        try:
            assert isinstance(await health_read_error(client, "/registry"), EtcdError)
        finally:
            for other in others:
                other.resume()


async def test_a_user_without_rights_finds_it_reachable(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """PermissionDenied is an answer."""
    tls = ClusterTls(tmp_path / "pki", client_certificates=False)
    cluster = etcd_cluster_factory(size=1, tls=tls)
    cluster.enable_auth(users={"nobody": ("secret", [])})
    access = Access(tls=Tls(ca=tls.ca_file.read_bytes()), login=Login("nobody", "secret"))
    async with await connect(cluster, access) as client:
        assert await health_read_error(client, "/registry") is None


def test_status_says_whether_reads_are_answered(etcd_cluster_factory: EtcdClusterFactory) -> None:
    """Beside the members, which answer their Status without a quorum as well."""
    cluster = etcd_cluster_factory()

    def read_error() -> str | None:
        command = [str(PROGRAM), "--endpoints", cluster.client_urls[0], "status", "-o", "json"]
        command += ["--command-timeout", "4s"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        found = json.loads(done.stdout)["readError"]
        assert isinstance(found, str | None)
        return found

    assert read_error() is None
    for member in cluster.members[1:]:
        member.kill()
    assert read_error()
