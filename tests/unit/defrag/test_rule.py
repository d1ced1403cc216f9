"""When a member is worth defragmenting: the table of the EtcdDefrag page, at its edges."""

from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.defrag.rule import (
    UNKNOWN_QUOTA,
    DefragRule,
    MemberSizes,
    effective_quota,
    evaluate,
    still_due,
    why_volume_is_too_small,
)
from etcdmaint.defrag.run import Timing

MIB = 1 << 20
GIB = 1 << 30
sizes = st.integers(min_value=0, max_value=64 * GIB)


@pytest.mark.parametrize(
    ("rule", "db", "used", "quota", "due"),
    [
        pytest.param(DefragRule(), 300, 100, 2048, False, id="reclaimable-equal-to-freeSpaceAbove"),
        pytest.param(DefragRule(), 301, 100, 2048, True, id="reclaimable-over-freeSpaceAbove"),
        pytest.param(DefragRule(all=True), 1, 1, 2048, True, id="all-takes-everything"),
        pytest.param(DefragRule(), 2000, 1990, 2048, False, id="full-but-not-fragmented"),
        pytest.param(
            DefragRule(quota_usage_above=Fraction(4, 5)),
            1640,
            1600,
            2048,
            True,
            id="over-quota-share",
        ),
        pytest.param(
            DefragRule(quota_usage_above=Fraction(1, 2)),
            1024,
            900,
            2048,
            False,
            id="at-quota-share",
        ),
        pytest.param(
            DefragRule(quota_usage_above=Fraction(4, 5)), 1640, 1608, 2048, True, id="at-minReclaim"
        ),
        pytest.param(
            DefragRule(quota_usage_above=Fraction(4, 5)),
            1640,
            1609,
            2048,
            False,
            id="below-minReclaim",
        ),
        pytest.param(
            DefragRule(quota_usage_above=Fraction(4, 5)),
            1640,
            1600,
            None,
            False,
            id="no-quota-never-fires",
        ),
    ],
)
def test_a_member_is_due_exactly_by_the_table(
    rule: DefragRule, db: int, used: int, quota: int | None, due: bool
) -> None:
    """Strict over freeSpaceAbove and the share, at least minReclaim under pressure."""
    member = MemberSizes(db * MIB, used * MIB, quota * MIB if quota else None)
    assert evaluate(rule, member)[0] is due


def test_a_skipped_member_is_told_with_its_numbers() -> None:
    due, message = evaluate(DefragRule(), MemberSizes(150 * MIB, 100 * MIB, 2 * GIB))
    assert not due
    assert "50Mi reclaimable" in message
    assert "200Mi" in message


@given(db=sizes, used=sizes, quota=sizes)
def test_the_quota_arm_never_takes_less_than_min_reclaim(db: int, used: int, quota: int) -> None:
    """Under pressure smaller wins are taken, but never a no-op."""
    rule = DefragRule(quota_usage_above=Fraction(1, 100))
    if evaluate(rule, MemberSizes(db, used, quota or None))[0]:
        assert db - used >= rule.min_reclaim


@given(db=sizes, used=sizes)
def test_after_an_interruption_all_means_a_tenth_of_the_file(db: int, used: int) -> None:
    """`all` alone would defragment a member again that has just been done."""
    due = still_due(DefragRule(all=True), MemberSizes(db, used, None))
    assert due is (max(0, db - used) * 10 > db)


@pytest.mark.parametrize(
    ("status", "fallbacks", "quota"),
    [
        (8 * GIB, (GIB,), 8 * GIB),
        (-1, (GIB,), None),
        (0, (GIB, 3), GIB),
        (0, (None, -1), None),
        (0, (None, None, 0, 5 * GIB), 5 * GIB),
        (0, (None, None), UNKNOWN_QUOTA),
    ],
)
def test_the_quota_is_taken_from_the_first_who_knows(
    status: int, fallbacks: tuple[int | None, ...], quota: int | None
) -> None:
    assert effective_quota(status, *fallbacks) == quota


def test_room_on_the_disk_counts_the_copy_and_a_reserve() -> None:
    """dbSize + 1.1 x inUse + min(512 MiB, 10 %) must fit."""
    member = MemberSizes(4 * GIB, 4 * GIB, None)
    needed = 4 * GIB + 4 * GIB * 11 // 10 + 512 * MIB
    assert why_volume_is_too_small(member, needed, urgent=False, wal=0, copy=0) is None
    lacking = why_volume_is_too_small(member, needed - 1, urgent=False, wal=0, copy=0)
    assert lacking is not None
    assert "4Gi" in lacking


@pytest.mark.parametrize(
    ("in_use", "expected", "seconds"),
    [(0, 0, 60), (300_000_000, 10, 60), (1_000_000_000, 20, 130), (1_000_000_000, 100, 300)],
)
def test_the_members_timeout_follows_its_live_bytes_and_the_expected_time(
    in_use: int, expected: float, seconds: float
) -> None:
    """max(60 s, 30 s + inUse / 10 MB/s, 3 times the expected time)."""
    assert Timing().member_timeout(in_use, expected) == seconds


@given(in_use=st.lists(st.integers(0, 16 * GIB), min_size=1, max_size=9))
def test_a_sweep_of_a_healthy_cluster_always_fits_its_deadline(in_use: list[int]) -> None:
    """For 1 to 9 members of up to 16 GiB, with the waiting budget to spare."""
    timing = Timing()
    timeouts = [timing.member_timeout(size) for size in in_use]
    assert timing.deadline(timeouts) >= 3600
    spare = timing.deadline(timeouts) - timing.longest_run_seconds(timeouts)
    assert spare >= timing.waiting_budget - 1e-6


def test_a_quota_that_nobody_tells_is_not_guessed() -> None:
    """The quota arm does not fire, and the message says where to state it."""
    nearly_full = MemberSizes(6 * GIB, 6 * GIB - 100 * MIB, UNKNOWN_QUOTA)
    due, message = evaluate(DefragRule(quota_usage_above=Fraction(8, 10)), nearly_full)
    assert not due
    assert "quotaBackendBytes" in message


@pytest.mark.parametrize(
    ("db", "used", "due"),
    [(1000, 550, False), (1000, 549, True), (100, 1, True), (60, 29, False), (60, 28, True)],
)
def test_a_member_is_due_when_too_much_of_its_file_is_free(db: int, used: int, due: bool) -> None:
    """Strictly over the share, and at least minReclaim, whatever freeSpaceAbove says."""
    rule = DefragRule(free_space_above=1 << 60, fragmentation_above=Fraction(45, 100))
    found, message = evaluate(rule, MemberSizes(db * MIB, used * MIB, None))
    assert found is due
    assert f"{'' if used * 100 < db * 55 else 'not '}over 45%" in message


@given(db=sizes, used=sizes)
def test_whoever_the_usual_alert_is_about_is_due_by_the_examples(db: int, used: int) -> None:
    """It fires where more than 100 MiB are in use and less than half of the file."""
    alert = used > 100 * MIB and used * 2 < db
    rule = DefragRule(fragmentation_above=Fraction(45, 100), min_reclaim=100 * MIB)
    assert evaluate(rule, MemberSizes(db, used, None))[0] or not alert


def test_a_member_that_is_skipped_with_half_its_file_free_names_the_field() -> None:
    due, message = evaluate(DefragRule(), MemberSizes(300 * MIB, 110 * MIB, None))
    assert not due
    assert message.endswith("63% of the file is free: see --fragmentation-above")
