"""A defragmentation that meets a compaction, which takes seconds as in a large cluster."""

from dataclasses import replace

import pytest

from etcdmaint.cli.defrag.outcome import print_run_advice
from etcdmaint.etcd.cluster import ClusterClient
from tests.controlplane import scale
from tests.etcd import sweeping
from tests.etcd.compacting import started_rpcs
from tests.etcd.sweeping import MIB, QUICK

pytestmark = pytest.mark.etcd


def compacting(factory, seconds, version="3.7"):
    """Return an etcd that walks its live keys, and then frees 10 MiB."""
    keys = 600 if version == "3.4" else 100
    flags = scale.slow(seconds, keys, version=version)
    cluster = factory(size=1, version=version, extra_arguments=flags)
    gateway = cluster.members[0].gateway
    for n in range(keys):
        gateway.put(b"/live/%d" % n, b"x")
    for _ in range(10):
        gateway.put(b"/purged", b"x" * MIB)
    # The burst leaves free pages by chance, and so does the first write behind large values.
    gateway.put(b"/purged", b"")
    head = max(gateway.put(b"/live/%d" % n, b"x" * 2000) for n in range(6))
    gateway.post("/v3/maintenance/defragment", {}, 60)
    gateway.compact(head, physical=False)
    return cluster


@pytest.mark.parametrize(
    ("version", "metrics"),
    [("3.7", True), ("3.7", False), ("3.4", True), ("3.5", True)],
)
async def test_a_run_without_patience_awaits_the_compaction_that_makes_its_member_due(
    etcd_cluster_factory, monkeypatch, version, metrics
):
    async def unread(*_, **__):
        return None

    if not metrics:
        monkeypatch.setattr(ClusterClient, "metrics", unread)
    cluster = compacting(etcd_cluster_factory, 7, version)
    world = sweeping.World(sweeping.target(cluster))
    result = await sweeping.run(world, sweeping.request(wait_limit_seconds=0.0))
    assert result.state.defragmented == 1, result.state
    assert cluster.members[0].status().db_size < MIB
    assert (started_rpcs(cluster.members[0], "Compact") == 1) == metrics


async def test_the_wait_is_bounded_and_the_result_says_so(etcd_cluster_factory):
    world = sweeping.World(sweeping.target(compacting(etcd_cluster_factory, 3000)))
    asked = sweeping.request(rule=replace(sweeping.SMALL, all=True))
    result = await sweeping.run(world, asked, timing=replace(QUICK, settle_limit=1.0))
    assert result.state.defragmented == 1
    assert "A later run may give back more" in result.state.message


async def test_a_dry_run_names_no_upper_limit_during_a_compaction(etcd_cluster_factory, capsys):
    world = sweeping.World(sweeping.target(compacting(etcd_cluster_factory, 3000)))
    print_run_advice(
        await sweeping.run(world, sweeping.request(dry_run=True)),
        sweeping.SMALL,
        full=False,
        waited=False,
    )
    assert "known only after the compaction" in capsys.readouterr().err
