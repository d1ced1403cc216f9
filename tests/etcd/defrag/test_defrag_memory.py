"""The memory of a real member in its defragmentation, and a rescue that would be in vain."""

import random
import re

import pytest

from etcdmaint.quantities import parse_bytes
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.quota import fill_exactly
from tests.etcd.commandline import endpoints
from tests.etcd.compacting import compacted_to

pytestmark = pytest.mark.etcd

MIB = 1 << 20


def peak_of(member):
    """The most memory that Go has taken from the system for its heap."""
    return member.metric("go_memstats_heap_sys_bytes")


def full_cluster(factory, quota, live_share):
    """Values of 100 KB take this share of the quota, and the history of one small key takes the rest."""
    cluster = factory(size=1, quota_backend_bytes=quota, extra_env={"GOGC": "100"})
    (member,) = cluster.members
    live = int(live_share * quota / 100_400)

    def write(number):
        key, size = (
            (b"/mill/reports/%d" % number, 100_000) if number < live else (b"/mill/beat", 20_000)
        )
        with BulkWriter(member.gateway) as writer:
            writer.put([key], random.randbytes(size))

    fill_exactly(cluster, write)
    return cluster, member


def test_a_rescue_waits_for_the_memory_that_it_names(etcdmaint, etcd_cluster_factory):
    cluster, member = full_cluster(etcd_cluster_factory, 64 * MIB, 0.8)
    for command in (("defrag", "--all"), ("rescue", "--yes")):
        said = etcdmaint(*command, endpoints(cluster), "--memory-size=128Mi")
        text = " ".join(said.everything.split())
        assert (said.code, member.defrag_count(), compacted_to(member) <= 0) == (1, 0, True), text
    need = parse_bytes(
        re.search(r"needs (?:about|up to) (\S+) of memory, and it has 128Mi", text)[1]
    )
    said = etcdmaint("rescue", "--yes", endpoints(cluster), f"--memory-size={2 * need}")
    assert said.code == 0, said.everything
    assert 128 * MIB < peak_of(member) < need


def test_a_rescue_in_vain_is_refused_and_the_way_out_works(etcdmaint, etcd_cluster_factory):
    cluster, member = full_cluster(etcd_cluster_factory, 8 * MIB, 0.93)
    said = etcdmaint("rescue", "--yes", endpoints(cluster))
    text = " ".join(said.err.split())
    assert (said.code, member.defrag_count(), compacted_to(member) <= 0) == (4, 0, True), text
    assert "With --without-alarm, this command drops the history, and lets etcd use" in text
    assert etcdmaint("rescue", "--yes", "--without-alarm", endpoints(cluster)).code == 0
    member.gateway.put(b"again", b"writable")
