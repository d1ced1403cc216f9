"""Whether a compaction of a full etcd fits the disk. A fake member has the values, and no pages."""

from contextlib import nullcontext
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.compaction.election import ElectionState, RoundResult, run_round
from etcdmaint.errors import NoDiskSpace, RPCTimeout
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.target import ControllerDeadline
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.protection.entry_sizes.past_writes import PastWrites
from etcdmaint.protection.readiness import AllowedActions
from etcdmaint.protection.rescue import copies
from etcdmaint.protection.rescue.live_data import LiveDataMeter
from tests.unit.clock import FakeClock
from tests.unit.compaction.stepped import WatchedStore
from tests.unit.defrag.pretended import MIB, QUOTA, timeless
from tests.unit.protection.full_member import FullMember, judge_of, live_data_of
from tests.unit.protection.parts import GIB, TARGET, cluster_of, using
from tests.unit.protection.protected import Protected

LARGE, SMALL = (
    ValueSizes.from_size_counts([(MIB, 2000)]),
    ValueSizes.from_size_counts([(2048, 1_000_000)]),
)


def full(size, **metrics):
    cluster = cluster_of(using(0, db_size=size, db_size_in_use=size))
    cluster.metrics = AsyncMock(return_value=MemberMetrics(**metrics))
    return cluster


@pytest.mark.parametrize(
    ("volume", "values", "snapshots", "counted", "fits"),
    [
        (0, LARGE, 0, False, True),
        (1, LARGE, 0, False, True),
        (5, LARGE, 0, False, True),
        (3, LARGE, 0, True, False),
        (3, SMALL, 0, True, True),
        (3, SMALL, 1, True, False),
        (3, None, 0, True, False),
    ],
)
async def test_values_are_counted_unless_all_bytes_in_use_fit(
    volume, values, snapshots, counted, fits
):
    seen = await copies.read_members(full(2 * GIB, snapshot_streams=snapshots), 5)
    target, count = replace(TARGET, volume_size=volume * GIB), AsyncMock(return_value=values)
    lacking = await copies.why_disk_may_fill(target, seen, count)
    assert (count.called, not lacking) == (counted, fits)


async def test_the_copies_of_the_compaction_and_the_defragmentation_are_not_added(monkeypatch):
    target = replace(TARGET, volume_size=11 * GIB)
    judge, cluster, sample = await judge_of(monkeypatch, 8, target)
    live = live_data_of(estimate=LARGE.total_bytes, values=LARGE)
    assert await judge.find_before_compaction(cluster, None, sample, live, HEADROOM_LIMIT) is None


def test_a_rescue_waits_until_the_large_values_are_gone_whatever_the_estimate_says(monkeypatch):
    scene = Protected(monkeypatch)
    scene.fill()
    scene.use(1.0)
    scene.target, scene.values = replace(scene.target, volume_size=QUOTA + GIB), LARGE

    async def main():
        assert (await scene.step(AllowedActions(rescue=True)), scene.writes) == ("NoDiskSpace", [])
        scene.values = ValueSizes.from_size_counts([(MIB, 10)])
        await scene.sleep(5)
        assert await scene.step(AllowedActions(rescue=True)) == "Rescued"

    timeless(main())


def test_a_regular_round_counts_again_only_after_deletions(monkeypatch):
    monkeypatch.setattr(copies, "read_compacted", AsyncMock(return_value=0))
    member = FullMember((b"/app/flood/%d" % n, 200_000) for n in range(100))
    scene = full(20 * MIB), replace(TARGET, volume_size=30 * MIB), member
    check = copies.RoundDiskCheck(FakeClock(), 5)

    async def main():
        for _ in range(2):
            member.load.clear()
            with pytest.raises(NoDiskSpace, match="has about 10Mi free"):
                await check.require_room(*scene, member.revision)
        assert not member.load
        member.delete(b"flood")
        await check.require_room(*scene, member.revision)

    timeless(main())


@pytest.mark.parametrize(
    ("past", "controllers", "is_refused"),
    [
        (PastWrites(MIB, 2000), None, True),
        (PastWrites(1000, 2_000_000), None, False),
        (PastWrites(1000, 2_000_000), ControllerDeadline(), True),
        pytest.param(PastWrites(1000, 2000), None, True, id="heartbeats after a burst"),
    ],
)
async def test_with_unknown_memory_a_regular_round_frees_only_a_harmless_writer(
    monkeypatch, past, controllers, is_refused
):
    monkeypatch.setattr(copies, "read_compacted", AsyncMock(return_value=0))
    monkeypatch.setattr(copies, "read_past_writes", AsyncMock(return_value=past))
    monkeypatch.setattr(
        LiveDataMeter,
        "count_values",
        AsyncMock(return_value=ValueSizes.from_size_counts([(MIB, 9)])),
    )
    cluster = cluster_of(using(0, db_size=2 * GIB, db_size_in_use=2 * GIB, db_size_quota=2 * GIB))
    cluster.metrics = AsyncMock(return_value=None)
    target = replace(TARGET, memory_size=None, controllers=controllers)
    with pytest.raises(NoDiskSpace, match="--memory-size") if is_refused else nullcontext():
        await copies.RoundDiskCheck(FakeClock(), 5).require_room(cluster, target, Mock(), 5)


async def test_a_regular_round_does_not_take_silence_for_room(monkeypatch):
    monkeypatch.setattr(copies, "read_compacted", AsyncMock(return_value=0))
    cluster, target = full(GIB), replace(TARGET, volume_size=2 * GIB)
    cluster.statuses = AsyncMock(return_value={1: RPCTimeout("busy")})
    with pytest.raises(RPCTimeout):
        await copies.RoundDiskCheck(FakeClock(), 5).require_room(cluster, target, Mock(), 5)


@pytest.mark.parametrize(
    ("nospace", "result"), [(False, RoundResult.WON), (True, RoundResult.ERROR)]
)
async def test_only_a_round_under_nospace_asks_for_room_and_the_next_has_a_newer_revision(
    nospace, result
):
    store = WatchedStore(revision=10)
    store.nospace = nospace
    held = await run_round(
        store, ElectionState(0, 5), require_room=AsyncMock(side_effect=NoDiskSpace(""))
    )
    assert (held.result, bool(store.compactions)) == (result, not nospace)
    assert held.state.revision == store.revision
