"""The planner of early compaction, on a simulated store. tests/bench/bench_protection.py has real ones."""

import math

import pytest

from etcdmaint.etcd.types import Header, MemberStatus
from etcdmaint.protection.growth import Growth, Retention

QUOTA = 1 << 30
DEFAULT = Retention(75, 10)


def status(revision, used, size=None):
    return MemberStatus(Header(1, 1, revision), "3.7.3", int(size or used), int(used), 1, 0, 0, 1)


def simulate(fills_in, *, live=0.05, retention=DEFAULT, regular=math.inf, seconds=1800):
    """Write 100 revisions a second; return the largest share in use, what each round kept, and the pauses."""
    growth, at, compacted, size, kept, pauses, due = Growth(), 0.0, 0, 0, [], [], regular
    while at < seconds:
        revision = int(100 * at) + 1
        if at >= due:
            compacted, due = max(compacted, int(100 * (due - regular))), due + regular
        used = QUOTA * (live + (revision - compacted) / 100 / fills_in)
        size = max(size, used)
        growth.add(at, status(revision, used, size), QUOTA)
        if cut := growth.plan(retention, compacted):
            compacted = cut.revision
            kept.append((revision - compacted + 1) / 100)
        pauses.append(growth.pause(15))
        at += pauses[-1]
    return size / QUOTA, kept, pauses


@pytest.mark.parametrize(
    ("fills_in", "least"), [(600, 350), (300, 170), (120, 75), (60, 30), (35, 10)]
)
def test_a_burst_stays_below_the_quota_and_keeps_what_fits(fills_in, least):
    share, kept, _ = simulate(fills_in)
    assert share < 0.92
    assert min(kept) >= least


@pytest.mark.parametrize(("fills_in", "live"), [(1000, 0.05), (20_000, 0.85), (50_000, 0.93)])
def test_nothing_is_done_where_regular_compaction_comes_in_time(fills_in, live):
    assert simulate(fills_in, live=live, regular=300, seconds=7200)[1] == []


def test_slow_growth_that_nothing_compacts_is_stopped_with_room_to_spare():
    share, kept, _ = simulate(20_000, seconds=40_000)
    assert share < 0.82
    assert min(kept) > 10_000


def test_the_least_history_is_kept_even_if_etcd_fills_up():
    share, kept, _ = simulate(60, retention=Retention(100, 100), seconds=300)
    assert share > 1
    assert min(kept) >= 100


def test_samples_come_faster_only_as_the_time_left_shrinks():
    assert set(simulate(100_000)[2]) == {15}
    pauses = simulate(120, seconds=80)[2]
    assert pauses == sorted(pauses, reverse=True)
    assert pauses[-1] < 2


def test_revisions_from_before_a_restore_are_not_compacted_to():
    growth = Growth()
    for at, revision, share in [(0, 500, 0.1), (50, 900, 0.2), (100, 400, 0.5), (105, 950, 0.95)]:
        growth.add(at, status(revision, share * QUOTA), QUOTA)
    assert growth.plan(DEFAULT, 0) is None


def test_early_rounds_leave_a_regular_compactor_time_to_win_again():
    _, kept, _ = simulate(1500, retention=Retention(75, 10, regular=300), seconds=3600)
    assert 0 < len(kept) <= 3600 / 600
    assert min(kept) >= 300
