"""The planner of early compaction, on a simulated store. tests/etcd/protection/test_twins.py has real ones."""

import math
from dataclasses import dataclass, field

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdmaint.health.room.fit import ValueSizes, copied_by_compaction
from etcdmaint.protection.early_compaction.decision import CompactionInputs, step_size
from etcdmaint.protection.early_compaction.goal import choose_goal
from etcdmaint.protection.early_compaction.growth import GrowthTracker, Retention
from etcdmaint.protection.early_compaction.regular_compactor import should_wait_for_regular_round
from tests.unit.protection.early_compaction.planning import DEFAULT, QUOTA, status


def size_of_step(growth, wanted, values, *, bulk=0, gains_little=False):
    seen = CompactionInputs(
        DEFAULT, live_values=values, keys_per_revision=1, mostly_new_objects=gains_little
    )
    return step_size(growth, seen, growth.bytes_free_for_copies, wanted, bulk)


@dataclass
class Run:
    """The largest share in use, what each early round kept, the pauses, and the regular rounds (W: won)."""

    peak: float = 0.0
    kept: list = field(default_factory=list)
    pauses: list = field(default_factory=list)
    rounds: str = ""


def simulate(
    fills_in, *, live=0.05, takes=0.0, retention=DEFAULT, regular=math.inf, seconds=1800, begins=0.0
):
    """From `begins` on, write 100 revisions a second. A compaction frees its pages when it ends."""
    growth, run, at, due = GrowthTracker(), Run(), 0.0, regular
    compacted = freed = key_revision = 0
    ends, early_since, regular_revision = 0.0, False, 0
    growth.compaction_seconds = takes

    def revision_at(moment):
        return int(100 * max(0, moment - begins)) + 2

    def used_at(moment):
        return QUOTA * (live + (revision_at(moment) - freed) / 100 / fills_in)

    while at < seconds:
        revision, running = revision_at(at), freed < compacted
        run.peak = max(run.peak, used_at(min(at, ends) if running else at) / QUOTA)
        freed = compacted if at >= ends else freed
        if at >= due:
            run.rounds += "-" if early_since else "W"
            if not early_since:
                compacted, key_revision = max(compacted, regular_revision), revision
                ends = at + takes
            due, early_since, regular_revision = due + regular, False, revision
        size = max(run.peak * QUOTA, used_at(at))
        growth.add(at, status(revision, used_at(at), size), QUOTA, obscured=running)
        free = freed == compacted and not should_wait_for_regular_round(
            growth, retention, key_revision
        )
        if free and (cut := choose_goal(growth, retention, compacted)):
            compacted, key_revision, ends, early_since = cut.revision, revision, at + takes, True
            run.kept.append(at - cut.at)
        run.pauses.append(growth.seconds_until_next_sample(15))
        at += min(run.pauses[-1], max(0.5, ends - at) if freed < compacted else math.inf)
    return run


@pytest.mark.parametrize(
    ("fills_in", "least"), [(600, 300), (300, 170), (120, 75), (60, 30), (35, 10)]
)
def test_a_burst_stays_below_the_quota_and_keeps_what_fits(fills_in, least):
    run = simulate(fills_in)
    assert run.peak < 0.92
    assert min(run.kept) >= least


@settings(derandomize=True, max_examples=40, deadline=None)
@given(st.floats(0.05, 0.85), st.floats(0, 60), st.floats(0.1, 1), st.floats(0, 15))
def test_a_writer_within_the_published_rule_is_absorbed(live, takes, pace, begins):
    fills_in = (10 + 2 * takes + 15) / (0.9 - live) / pace
    run = simulate(fills_in, live=live, takes=takes, begins=100 + begins, seconds=1200)
    assert run.peak < 0.98
    assert min(run.kept, default=10) >= 10


def test_the_first_compaction_of_a_burst_is_not_spent_on_the_idle_time_before_it():
    growth = GrowthTracker()
    growth.compaction_seconds = 12
    for at in (0, 15, 19, 23):
        growth.add(at, status(4000 + 100 * at, (0.55 + at / 120) * QUOTA), QUOTA)
    assert choose_goal(growth, DEFAULT, 0) is None
    growth.add(25, status(6500, (0.55 + 25 / 120) * QUOTA), QUOTA)
    assert choose_goal(growth, DEFAULT, 0).at == 15


@pytest.mark.parametrize(("times", "cut"), [((0, *range(15, 22)), 15), (range(22), 11)])
def test_a_burst_between_two_samples_does_not_wait_until_the_later_one_is_old(times, cut):
    """It fills etcd after 29 seconds. When the sample of second 15 is old enough, no step has room."""
    growth = GrowthTracker()
    for at in times:
        growth.add(at, status(100 + 400 * at, (0.48 + 0.018 * at) * QUOTA), QUOTA)
    assert choose_goal(growth, Retention(10, 2), compacted_revision=100).at == cut


@pytest.mark.parametrize("pause", [0.49, 0.52, 0.55, 0.66])
def test_a_steady_writer_does_not_make_every_decision_wait_for_the_next_sample(pause):
    """At each sample, another one is about to be ten seconds old."""
    growth = GrowthTracker()
    growth.compaction_seconds = 0.4
    for number in range(int(16 / pause)):
        at = number * pause
        growth.add(at, status(100 + 200 * number, (0.5 + 0.018 * at) * QUOTA), QUOTA)
    assert choose_goal(growth, Retention(10, 2), compacted_revision=100) is not None


def test_the_normal_history_is_kept_where_it_fits_beside_slow_compactions():
    assert min(simulate(400, live=0.48, takes=18).kept) >= 75


@pytest.mark.parametrize(("fills_in", "live"), [(1000, 0.05), (20_000, 0.85), (50_000, 0.93)])
def test_nothing_is_done_where_regular_compaction_comes_in_time(fills_in, live):
    assert simulate(fills_in, live=live, regular=300, seconds=7200).kept == []


def test_slow_growth_that_nothing_compacts_is_stopped_with_room_to_spare():
    run = simulate(20_000, seconds=40_000)
    assert run.peak < 0.85
    assert min(run.kept) > 10_000


def test_far_from_the_quota_a_regular_compactor_has_time_to_win_after_each_round():
    """It loses its next round, and wins the one after. The rounds of other replicas count alike."""
    growth = GrowthTracker()
    for at in range(0, 2000, 15):
        growth.add(at, status(2 + at, (0.85 + at * 1e-5) * QUOTA), QUOTA)
    assert choose_goal(growth, DEFAULT, 0) is not None
    assert should_wait_for_regular_round(growth, DEFAULT, key_revision=1300)
    assert not should_wait_for_regular_round(growth, DEFAULT, key_revision=1000)
    growth.add(2000, status(2002, 0.9 * QUOTA), QUOTA)
    assert not should_wait_for_regular_round(growth, DEFAULT, key_revision=2002)


def test_the_least_history_is_kept_even_if_etcd_fills_up():
    run = simulate(60, retention=Retention(100, 100), seconds=300)
    assert run.peak > 1
    assert min(run.kept) >= 100


def test_samples_come_faster_only_as_the_time_left_shrinks():
    assert set(simulate(100_000).pauses) == {15}
    pauses = simulate(120, seconds=80).pauses
    assert pauses == sorted(pauses, reverse=True)
    assert pauses[-1] < 2


def test_revisions_from_before_a_restore_are_not_compacted_to():
    growth = GrowthTracker()
    for at, revision, share in [(0, 500, 0.1), (50, 900, 0.2), (100, 400, 0.5), (105, 950, 0.95)]:
        growth.add(at, status(revision, share * QUOTA), QUOTA)
    assert choose_goal(growth, DEFAULT, 0) is None


def test_early_rounds_leave_a_regular_compactor_time_to_win_again():
    run = simulate(1500, retention=Retention(75, 10, known_regular_interval=300), seconds=3600)
    assert 0 < len(run.kept) <= 3600 / 600
    assert min(run.kept) >= 300


def test_pages_that_a_snapshot_holds_are_not_growth():
    growth = GrowthTracker()
    for at in range(60):
        growth.add(
            at, status(2 + at, (0.7 + at / 300) * QUOTA), QUOTA, obscured=True, write_rate=100
        )
    assert growth.bytes_per_second == pytest.approx(100)


def test_free_pages_beside_which_the_file_grows_are_no_room():
    growth = GrowthTracker()
    for at, used, size in [(0, 50, 88), (1, 51, 89), (2, 52, 90), (3, 40, 90), (4, 41, 90)]:
        growth.add(at, status(2 + at, used * QUOTA / 100, size * QUOTA / 100), QUOTA)
    assert growth.seconds_until_full_at(QUOTA / 100) == pytest.approx(100 - 41 - 38)


@pytest.mark.parametrize(
    ("share", "fills_in", "size", "step"),
    [
        (0.85, 10**5, 500, 10_000),
        (0.85, 10**5, 20_000, 1340),
        (0.85, 10**3, 20_000, 1311),
        (0.85, 10**5, 400_000, 120),
        (0.85, 10**3, 400_000, 118),
        (0.95, 10**3, 400_000, 37),
        (0.998, 10**3, 400_000, 10_000),
    ],
)
def test_a_step_is_smaller_where_its_copies_do_not_fit_unless_etcd_fills_first(
    share, fills_in, size, step
):
    growth = GrowthTracker()
    for at in (-10, 0):
        growth.add(at, status(1000 + 20 * at, (share + at / fills_in) * QUOTA), QUOTA)
    values = ValueSizes.from_size_counts([(size, 0.6 * QUOTA / size)])
    assert size_of_step(growth, 10_000, values) == pytest.approx(step, rel=0.02)
    careful = size_of_step(growth, 10_000, values, gains_little=True)
    assert copied_by_compaction(values, careful, snapshot=True) <= (1 - share) * QUOTA / 2


def test_no_step_is_small_enough_if_one_revision_may_have_deleted_too_much():
    growth = GrowthTracker()
    growth.add(0, status(100, 0.85 * QUOTA), QUOTA)
    values = ValueSizes.from_size_counts([(100_000, 0.4 * QUOTA / 100_000)])
    assert [size_of_step(growth, 50, values, bulk=each) for each in (0, 4000)] == [50, 0]


@pytest.mark.parametrize(("new_share", "is_cut"), [(0, False), (0.5, True), (1, False)])
def test_history_between_new_objects_is_cut_while_their_copies_still_fit(new_share, is_cut):
    """A writer creates each object and updates it at once, as Helm does. It began a minute ago."""
    growth = GrowthTracker()
    growth.new_object_share = new_share
    for at in range(61):
        growth.add(at, status(1000 + 25 * at, (0.587 + 0.0041 * at) * QUOTA), QUOTA)
    assert (choose_goal(growth, Retention(75, 10), 1000) is not None) is is_cut
