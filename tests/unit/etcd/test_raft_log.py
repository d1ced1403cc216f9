"""What one reading of /metrics shows of a member's raft log."""

import pytest

from etcdmaint.etcd.metrics import parse_metrics
from etcdmaint.etcd.raft_log import RaftLog, RaftLogCounters

MIB, MB = 1 << 20, 10**6


def test_without_a_snapshot_the_log_is_all_that_was_logged():
    assert RaftLogCounters(900 * MIB).estimate_log(1900 * MIB, keys=0) == RaftLog(
        900 * MIB, 900 * MIB, 900 * MIB
    )


def test_the_heap_shows_the_log_from_before_a_restart():
    assert (
        RaftLogCounters(MIB).estimate_log(2128 * MIB, keys=0).max_bytes_since_snapshot == 1000 * MIB
    )


@pytest.mark.parametrize(("stored", "at_most"), [(None, 2128), (9000 * MIB, 1064)])
def test_after_a_snapshot_the_heap_bounds_the_log(stored, at_most):
    log = RaftLogCounters(9000 * MIB, snapshots=8, put_bytes=stored).estimate_log(
        2128 * MIB, keys=0
    )
    assert log == RaftLog(9000 * MIB, 1000 * MIB, at_most * MIB)


def test_the_index_of_many_keys_is_not_taken_for_a_log_that_piles_up():
    assert (
        not RaftLogCounters(9000 * MIB, snapshots=8)
        .estimate_log(2128 * MIB, keys=4_000_000)
        .excess_wal_bytes
    )


def test_the_log_after_a_snapshot_is_no_longer_than_all_that_was_logged():
    assert RaftLogCounters(5 * MIB, snapshots=1).estimate_log(2128 * MIB, keys=0) == RaftLog(
        5 * MIB, 5 * MIB, 5 * MIB
    )


@pytest.mark.parametrize(
    "name", ["disk_wal_write_bytes_total", "snap_fsync_duration_seconds_count"]
)
def test_a_page_with_one_of_the_counters_tells_nothing(name):
    assert parse_metrics(f"etcd_{name} 1\n").raft_log_counters is None


@pytest.mark.parametrize(
    ("entries", "twice", "logged"),
    [
        pytest.param(10_000, True, 402.56, id="small values count once"),
        pytest.param(10_100, True, 418.427184, id="deletions add little"),
        pytest.param(20_000, True, 800, id="failed transactions count"),
        pytest.param(10_000, False, 800, id="from 3.6 on the counter is right"),
    ],
)
def test_what_etcd_counts_twice_is_counted_once(entries, twice, logged):
    put_bytes = {"puts": 10_000, "put_bytes": 400 * MB if twice else None}
    reading = RaftLogCounters(800 * MB, applied_index=entries, **put_bytes)
    assert reading.bytes_logged_since(RaftLogCounters()) == round(logged * MB)


@pytest.mark.parametrize(
    ("version", "twice"), [("3.4.37", True), ("3.5.21", True), ("3.6.5", False)]
)
def test_the_page_has_the_counters(version, twice):
    found = parse_metrics(
        f'etcd_server_version{{server_version="{version}"}} 1\n'
        "etcd_snap_db_fsync_duration_seconds_count 9\n"
        "etcd_snap_fsync_duration_seconds_count 2\n"
        "etcd_disk_wal_write_bytes_total 700\n"
        "etcd_debugging_mvcc_total_put_size_in_bytes 300\n"
        "go_memstats_next_gc_bytes 1.2e+03\n"
    )
    assert found.raft_log_counters == RaftLogCounters(700, 2, put_bytes=300 if twice else None)
    assert (found.heap_goal_bytes, found.raft_log) == (
        1200,
        found.raft_log_counters.estimate_log(1200, keys=0),
    )
