"""The rule for room. tests/etcd/compaction/test_room.py compares it with what real members copy and log."""

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdmaint.defrag.rule import MemberSizes, why_volume_is_too_small
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.raft_log import RaftLog
from etcdmaint.health.room import fit as room
from etcdmaint.health.room.fit import QuotaUsage, ValueSizes
from etcdmaint.health.room.wal import wal_size
from etcdmaint.storage.savings.forecast import FullestMemberSizes, forecast_file
from tests.unit.health.observations import status

MB, MIB, GIB = 10**6, 1 << 20, 1 << 30
SMALL = ValueSizes.from_size_counts([(2048, 500_000)])
LARGE = ValueSizes.from_size_counts([(200, 800), (100_000, 800)])
stores = st.lists(st.tuples(st.integers(60, MIB), st.integers(1, 10**6)), max_size=4).map(
    ValueSizes.from_size_counts
)
quick = settings(derandomize=True, max_examples=60)


def test_small_values_need_room_for_three_commits_unless_a_snapshot_is_read():
    assert room.copied_by_compaction(SMALL, 10**6) == 3000 * 2048
    assert room.copied_by_compaction(SMALL, 10**6, snapshot=True) == SMALL.total_bytes


def test_a_small_write_has_no_room_beside_large_values():
    usage = QuotaUsage(80 * MIB, 128 * MIB, 48 * MIB)
    assert room.has_room(usage, 3 * MIB, 800)
    assert not room.has_room(replace(usage, values=LARGE), 3 * MIB, 800)
    assert room.has_room(replace(usage, values=LARGE), MIB // 4, 60)


@quick
@given(stores, st.integers(0, GIB), st.integers(0, 10**6), st.booleans())
def test_a_step_is_the_largest_whose_copies_fit(values, free, wanted, snapshot):
    step = room.deletable_revisions(values, free, wanted, snapshot=snapshot)
    assert room.copied_by_compaction(values, step, snapshot=snapshot) <= min(
        free, values.total_bytes + 1
    )
    assert step == wanted or room.copied_by_compaction(values, step + 1, snapshot=snapshot) > free


@quick
@given(stores, st.integers(1, GIB), st.integers(1, 10**5))
def test_an_estimate_says_what_a_migration_will_find(values, written, number):
    usage = QuotaUsage(GIB, 2 * GIB, GIB, values)
    forecast = forecast_file(
        FullestMemberSizes(GIB, GIB, 2 * GIB),
        live=GIB,
        written=written,
        then=GIB,
        values=number,
        sizes=values,
    )
    assert forecast.fits == room.has_room(usage, written, number)


@pytest.mark.parametrize(
    ("log", "more", "segments"),
    [
        pytest.param(RaftLog(), 0, 2, id="new"),
        pytest.param(RaftLog(126 * MB, 126 * MB), 0, 3, id="young"),
        pytest.param(RaftLog(126 * MB, 126 * MB), GIB, 6, id="young, later"),
        pytest.param(RaftLog(10**11, 5 * MB), 0, 6, id="steady, as on a real etcd 3.7"),
        pytest.param(RaftLog(10**11, 5 * MB), GIB, 6, id="steady, later"),
        pytest.param(RaftLog(10**11, 1000 * MB), 0, 17, id="piled up"),
        pytest.param(RaftLog(10**11, 1000 * MB), 200 * MB, 20, id="piled up, later"),
        pytest.param(RaftLog(10**11, 400 * MB), 2 * GIB, 10, id="a little, much later"),
        pytest.param(
            RaftLog(10**11, max_bytes_since_snapshot=1000 * MB), GIB, 6, id="only a bound"
        ),
    ],
)
def test_the_wal_holds_the_writes_since_the_last_raft_snapshot(log, more, segments):
    assert wal_size(status(1), MemberMetrics(raft_log=log), more) == segments * 64 * MB


def test_the_wal_counts_unless_the_volume_cannot_be_holding_it():
    member = MemberSizes(120 * MIB, 60 * MIB, None)
    assert why_volume_is_too_small(member, 350 * MIB, urgent=False, wal=0, copy=0) is None
    assert "write-ahead log" in why_volume_is_too_small(
        member, 350 * MIB, wal=192_000_000, urgent=False, copy=0
    )
    assert why_volume_is_too_small(member, 230 * MIB, wal=192_000_000, urgent=False, copy=0) is None
    assert why_volume_is_too_small(member, 2 * GIB, wal=25 * GIB, urgent=False, copy=0) is None


@pytest.mark.parametrize(("raft_index", "segments"), [(680, 4), (5, 2)], ids=["kept", "restored"])
def test_a_restart_resets_the_counters_and_not_the_wal(raft_index, segments):
    """A real etcd 3.7 with this file had four segments."""
    one = status(1, db_size=160 * MIB, db_size_in_use=160 * MIB)
    one = replace(one, raft_index=raft_index, header=replace(one.header, revision=670))
    assert wal_size(one, MemberMetrics(wal_bytes=500, puts=0)) == segments * 64_000_000


@pytest.mark.parametrize(("more", "segments"), [(0, 2), (100 * MB, 3), (GIB, 6)])
def test_without_metrics_only_further_writes_count_toward_the_wal(more, segments):
    assert wal_size(status(1), None, more) == segments * 64 * MB
