"""The disk of a real member that runs on this host is found and measured."""

import asyncio
import os
import random
from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.local.disk import LocalDisks
from etcdmaint.etcd.transport.access import Access
from tests.etcd.advised import MIB
from tests.etcd.advised import start as start
from tests.etcd.full_members import fill_with_history

pytestmark = pytest.mark.etcd


def status_of(cluster):
    async def ask():
        async with MemberClient(Endpoint.parse(cluster.client_urls[0]), Access()) as client:
            return await client.status()

    return asyncio.run(ask())


@pytest.mark.parametrize("version", ["3.4", "3.7"])
def test_a_directory_counts_only_for_the_member_that_runs_on_it(
    etcd_cluster_factory, tmp_path, version
):
    cluster = etcd_cluster_factory(size=1, version=version)
    member, disks = cluster.members[0], LocalDisks()
    member.gateway.put(b"large", b"x" * MIB)
    member.stop()  # which commits, so that the size stands still
    member.start()
    status = status_of(cluster)
    assert disks.measure(replace(status, db_size=50 * MIB)) is None
    found = disks.measure(status)
    assert found.free_bytes > 0
    assert found.wal_bytes > MIB
    for other in ("member_id", "cluster_id"):
        assert disks.measure(replace(status, header=replace(status.header, **{other: 7}))) is None
    assert LocalDisks(tmp_path / "no proc").measure(status) is None
    member.stop()
    member.start()
    assert disks.measure(status_of(cluster))
    member.stop()
    assert disks.measure(status) is None
    member.start()
    assert disks.measure(status_of(cluster))


def test_a_failed_copy_is_deleted_and_the_volume_enlarged(start, monkeypatch):
    """The member and its files are real. The free space is a fake, since only root can mount a volume."""
    scene = start(quota=4)
    fill_with_history(scene.cluster)
    (leftover := scene.first.db_file.with_name("db.tmp.7")).write_bytes(random.randbytes(MIB))
    with monkeypatch.context() as patch:
        full = SimpleNamespace(f_blocks=50_000, f_frsize=4096, f_bfree=0, f_bavail=0)
        patch.setattr(os, "statvfs", lambda _: full)
        scene.refused("defrag --all --yes", "free on its volume. Delete")
        assert scene.first.defrag_count() == 0
        assert scene.diagnose() == "READ-ONLY"
        assert "etcdmaint rescue" not in scene.text
        assert leftover.samefile(scene.step(r"Delete (\S+db.tmp.7)")[1])
        leftover.unlink()
        scene.step("Enlarge the volume")
    scene.diagnose()
    scene.step("etcdmaint rescue")
    scene.assert_works()
