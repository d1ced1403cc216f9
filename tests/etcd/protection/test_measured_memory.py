"""The memory, the --snapshot-count and the log of a real member that runs on this host are measured."""

import asyncio
import contextlib
from pathlib import Path

import pytest

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.local.disk import LocalDisks
from etcdmaint.etcd.local.host import LocalHosts
from etcdmaint.etcd.transport.access import Access
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.memory import limit_heap, memory_cgroup, start_in
from tests.controlplane.processes import wait_until
from tests.etcd.aged_twins import raft_snapshots
from tests.etcd.host_twins import NEEDS_ROOT

pytestmark = pytest.mark.etcd
MIB = 1 << 20
LIMIT = 700 * MIB


def measure(cluster):
    async def status():
        async with MemberClient(Endpoint.parse(cluster.client_urls[0]), Access()) as client:
            return await client.status()

    return LocalHosts(LocalDisks()).measure(asyncio.run(status()))


@pytest.mark.parametrize(
    ("options", "count"),
    [
        ({}, None),
        ({"extra_arguments": ["--snapshot-count", "1234"]}, 1234),
        ({"extra_env": {"ETCD_SNAPSHOT_COUNT": "4321"}}, 4321),
    ],
    ids=["default", "flag", "variable"],
)
def test_a_member_without_a_limit_has_at_most_the_hosts_memory(
    etcd_cluster_factory, options, count
):
    host = measure(etcd_cluster_factory(size=1, **options))
    total = int(Path("/proc/meminfo").read_text().split()[1]) * 1024
    assert LIMIT < host.memory.bytes < total
    assert host.snapshot_count == count


@pytest.mark.parametrize("limit", ["RLIMIT_DATA", pytest.param("cgroup", marks=NEEDS_ROOT)])
def test_a_limit_counts_however_much_of_it_the_member_uses(tmp_path, limit):
    cluster = EtcdCluster(tmp_path, size=1)
    (member,) = cluster.members
    with contextlib.ExitStack() as stack:
        if limit == "cgroup":
            start_in(member.server, stack.enter_context(memory_cgroup(LIMIT)))
        else:
            limit_heap(member.server, LIMIT)
        stack.enter_context(cluster)
        # The kernel's counters of a cgroup and of a process differ by a few pages for each CPU.
        assert measure(cluster).memory.bytes == pytest.approx(LIMIT, abs=16 * MIB)
        for number in range(100):
            member.gateway.put(b"%d" % number, b"x" * MIB)
        assert measure(cluster).memory.bytes == pytest.approx(LIMIT, abs=16 * MIB)


@pytest.mark.parametrize("version", ["3.5", "3.6", "3.7"])
def test_the_log_is_measured_from_the_last_raft_snapshot(etcd_cluster_factory, version):
    """Both parts of the log span two segments."""
    cluster = etcd_cluster_factory(
        size=1, version=version, extra_arguments=["--snapshot-count=100"]
    )
    (member,) = cluster.members
    earlier = raft_snapshots(member)
    for _ in range(70):
        member.gateway.put(b"large", b"x" * MIB)
    while member.status().raft_index < 120:
        member.gateway.put(b"small", b"x")
    wait_until(lambda: raft_snapshots(member) != earlier, "a snapshot")
    for _ in range(60):
        member.gateway.put(b"large", b"x" * MIB)
    log = measure(cluster).measure_log()
    assert 60 * MIB < log.bytes_since_snapshot < 60.1 * MIB
    assert 70 * MIB < log.bytes_for_followers < 70.1 * MIB
    assert log.purged_entries == 0
