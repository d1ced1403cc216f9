"""When the state of its cluster makes a policy act, and with which rule."""

from dataclasses import replace
from datetime import timedelta
from fractions import Fraction
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.api.fields import format_time
from etcdmaint.api.vocabulary import MemberRole, PolicyResult, RunCause
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.defrag.scheduling.policy_record import exceeds_threshold
from tests.unit.defrag.scheduling.policies import MIB, World, measured

FRAGMENTED = {"noSpace": False, "fragmentationAbove": "45%"}
FULL = {"quotaUsageAbove": "80%"}


def rows(**fields: Any) -> dict[str, Any]:
    """The result of a run that defragmented member 1."""
    row = {
        "name": "a",
        "memberID": f"{1:016x}",
        "outcome": "Defragmented",
        "role": "leader",
        **fields,
    }
    return {"phase": "Complete", "members": [row]}


def look(world: World, seconds: float = 30, **sizes: Any) -> None:
    """One more measurement, and what follows from it."""
    world.samples = (*world.samples, measured(world.now + timedelta(seconds=seconds), **sizes))[-2:]
    world.advance(seconds)


def test_a_share_counts_when_two_measurements_in_a_row_exceed_it() -> None:
    """The run has the share that fired."""
    world = World(when=FRAGMENTED)
    look(world, db=1000, used=500)
    look(world, db=1000, used=900)
    look(world, db=1000, used=500)
    assert world.made == []
    look(world, db=1000, used=500)
    (run,) = world.made
    assert (run.cause, run.threshold_overrides, run.tick) == (
        RunCause.FRAGMENTATION,
        {"fragmentationAbove": "45%"},
        None,
    )
    assert run.name.startswith("nightly-when-")


def test_no_run_is_made_that_would_skip_everybody() -> None:
    """The file is nearly full of data, so there is nothing to win."""
    world = World(when=FULL)
    for _ in range(3):
        look(world, db=1900, used=1890)
    assert world.made == []
    for _ in range(2):
        look(world, db=1900, used=1800)
    assert [run.cause for run in world.made] == [RunCause.QUOTA_USAGE]


def test_an_armed_alarm_counts_at_once_and_the_lower_share_wins() -> None:
    world = World(when={}, rule={"quotaUsageAbove": "70%"})
    look(world, db=2048, used=2047, no_space=True)
    (run,) = world.made
    assert (run.cause, run.threshold_overrides) == (RunCause.NO_SPACE, {"quotaUsageAbove": "70%"})


def test_a_rule_for_all_members_stays_as_it_is() -> None:
    world = World(when={}, rule={"all": True})
    look(world, db=2048, used=1, no_space=True)
    assert world.made[0].threshold_overrides == {}


@pytest.mark.parametrize("why", ["busy", "unhealthy"])
def test_nothing_is_made_beside_another_run_or_for_an_unhealthy_cluster(why: str) -> None:
    world = World(when=FRAGMENTED)
    world.busy = why == "busy"
    for _ in range(3):
        look(world, db=1000)
        if why == "unhealthy":
            object.__setattr__(world.samples[-1], "healthy", False)
            world.made.clear()
    assert world.made == []


def test_a_member_that_was_just_defragmented_makes_no_share_fire() -> None:
    world = World(when={**FRAGMENTED, "minIntervalSeconds": 7200})
    world.result = rows(dbSizeAfter=500 * MIB, finishedAt="2026-10-01T00:02:00Z")
    for _ in range(200):
        look(world, db=1000)
    assert len(world.made) == 1
    for _ in range(60):
        look(world, db=1000)
    assert len(world.made) == 2


def test_a_run_that_leaves_its_condition_standing_counts_as_in_vain() -> None:
    """By its own figures, since an idle etcd does not tell what is in use."""
    world = World(when={**FULL, "minIntervalSeconds": 0})
    world.result = rows(dbSizeAfter=1800 * MIB, quotaBytes=2048 * MIB)
    for _ in range(8):
        look(world, db=1900, used=1000)
    assert len(world.made) == 1
    assert world.status.failures == 1
    assert PolicyResult.BACKING_OFF in world.told


def test_a_run_that_could_not_take_a_due_member_was_in_vain() -> None:
    world = World(when={**FULL, "minIntervalSeconds": 0})
    world.result = rows(outcome="Skipped", reason="RestartCountTooHigh")
    for _ in range(8):
        look(world, db=1900, used=1000)
    assert len(world.made) == 1
    assert world.status.failures == 1


def after_empty_runs(count, **spec):
    """The runs read another quota than is measured."""
    world = World(when=FULL, historyLimit=0, **spec)
    world.result = rows(
        outcome="Skipped", reason="BelowThreshold", dbSizeBefore=1700 * MIB, quotaBytes=4096 * MIB
    )
    while len(world.made) < count or world.ends:
        look(world, db=1700, used=1600)
    return world


def test_a_run_that_had_nothing_to_do_delays_no_other():
    world = after_empty_runs(1)
    assert (world.status.last_run.reason, world.message()[:13]) == ("NothingToDo", "No run is due")
    world.result = rows(dbSizeAfter=MIB, finishedAt=format_time(world.now))
    for _ in range(2):
        look(world, db=1700, used=100)
    assert len(world.made) == 2
    look(world, 200, db=100)
    assert world.status.failures is None


def test_runs_that_keep_finding_nothing_become_rare():
    """With pauses of 0, 5, 10, 20, 40, 80 and 160 minutes."""
    world = after_empty_runs(8)
    assert 315 < world.elapsed / 60 < 345
    assert "found nothing to do" in world.message()


@pytest.mark.parametrize("need", [{"db": 1800}, {"db": 1700, "no_space": True}])
def test_empty_runs_hold_back_no_file_that_grows_or_is_full(need):
    world = after_empty_runs(5)
    for _ in range(2):
        look(world, used=1000, **need)
    assert len(world.made) == 6


def test_empty_runs_hold_back_no_file_that_grows_slowly():
    world = after_empty_runs(5)
    for size in range(1700, 1800, 10):
        look(world, db=size, used=1000)
    assert len(world.made) == 6


def test_empty_runs_do_not_lengthen_the_wait_after_a_failure():
    world = after_empty_runs(5)
    world.result = rows(outcome="Skipped", reason="RestartCountTooHigh")
    while len(world.made) < 6 or world.ends:
        look(world, db=1700, used=1600)
    assert world.status.failures == 1


def test_a_small_file_that_crosses_its_share_at_each_compaction_keeps_the_message():
    world = World(when=FRAGMENTED)
    messages = []
    for step in range(40):
        look(world, db=40, used=18 + step % 10)
        messages.append(world.message())
    (message,) = set(messages[1:])
    assert "spec.rule.minReclaim" in message


def test_empty_runs_do_not_hold_back_the_schedule():
    world = after_empty_runs(5, schedule={"cron": "0 1 * * *"})
    look(world, 3600 - world.elapsed, db=1700, used=1600)
    assert world.made[-1].cause is RunCause.SCHEDULE


@pytest.mark.parametrize("when", [FRAGMENTED, FULL])
def test_a_share_that_is_met_with_too_little_to_reclaim_names_both_fields(when):
    world = World(when=when)
    for _ in range(2):
        look(world, db=40, used=16, quota=48)
    assert f"spec.when.{list(when)[-1]}, but" in world.message()
    assert "spec.rule.minReclaim" in world.message()
    world.edit(rule={"minReclaim": "8Mi", "fragmentationAbove": "45%"})
    look(world, db=40, used=16, quota=48)
    assert len(world.made) == 1


def test_a_dry_run_for_an_alarm_counts_once() -> None:
    """When the next measurement shows that it is still armed."""
    world = World(when={}, dryRun=True)
    for _ in range(8):
        look(world, db=2048, used=2047, no_space=True)
    assert len(world.made) == 1
    assert world.status.failures == 1


def test_an_alarm_that_outlives_its_run_counts_as_in_vain() -> None:
    world = World(when={})
    for _ in range(60):
        look(world, db=2048, used=2047, no_space=True)
    assert len(world.made) == 3
    assert world.status.failures == 3
    assert world.status.last_run is not None
    for _ in range(80):
        look(world, db=1000, used=900)
    assert len(world.made) == 3


def test_a_moment_without_a_measurement_does_not_end_the_back_off() -> None:
    """An alarm that is not seen is not known to be over."""
    world = World(when={})
    for _ in range(60):
        look(world, db=2048, used=2047, no_space=True)
    made = len(world.made)
    world.samples = (replace(measured(world.now, db=2048), healthy=False),)
    world.advance(30)
    look(world, db=2048, used=2047, no_space=True)
    assert len(world.made) == made
    assert world.status.failures


def test_a_dry_run_proves_nothing() -> None:
    """Its condition always stands."""
    world = World(when={**FRAGMENTED, "minIntervalSeconds": 0}, dryRun=True)
    for _ in range(30):
        look(world, db=1000)
    assert world.status.failures == len(world.made) == 2
    assert world.status.last_successful_time is None


@given(db=st.integers(0, 1 << 40), used=st.integers(0, 1 << 40), quota=st.integers(1, 1 << 40))
def test_a_share_is_exceeded_strictly(db: int, used: int, quota: int) -> None:
    when = World(when={**FULL, "fragmentationAbove": "45%"}).spec_when
    sizes = MemberSizes(db, used, quota)
    assert exceeds_threshold(when, RunCause.QUOTA_USAGE, sizes) is (db * 100 > 80 * quota)
    assert exceeds_threshold(when, RunCause.FRAGMENTATION, sizes) is (
        max(0, db - used) * 100 > 45 * db
    )
    assert Fraction(4, 5) == when.quota_usage_above


def test_a_second_run_in_one_minute_is_neither_made_nor_reported() -> None:
    world = World(when={**FRAGMENTED, "minIntervalSeconds": 0})
    world.now = world.now.replace(second=0)
    world.lasts = timedelta(seconds=1)
    world.result = rows(dbSizeAfter=500 * MIB, dbSizeInUseBefore=500 * MIB)
    for _ in range(13):
        look(world, 5, db=1000)
    assert world.told.count(PolicyResult.CREATED) == len(world.made) == 2


@pytest.mark.parametrize("change", ["grows", "follows", "six hours", "edited", "NOSPACE"])
def test_a_skipped_leader_triggers_no_run_until_something_has_changed(change):
    world, sizes = World(when=FULL, historyLimit=0), {"db": 1700, "used": 1100}
    world.result = rows(
        outcome="Skipped", reason="ExpiringKeys", dbSizeBefore=1700 * MIB, quotaBytes=2048 * MIB
    )
    for _ in range(60):
        look(world, 240, **sizes)
    assert (len(world.made), world.status.failures) == (1, None)
    if change == "follows":
        (member,) = world.samples[-1].members
        follower = member.model_copy(update={"role": MemberRole.FOLLOWER})
        world.samples = tuple(replace(each, members=(follower,)) for each in world.samples)
        world.advance(1)
    elif change == "edited":
        world.edit(leaderTransfer="Auto")
    sizes |= {"grows": {"db": 1800}, "NOSPACE": {"no_space": True}}.get(change, {})
    look(world, 9000 if change == "six hours" else 30, **sizes)
    assert len(world.made) == 2


def skip_leader(world, used, **fields):
    sizes = {"dbSizeBefore": 1700 * MIB, "dbSizeInUseBefore": used * MIB}
    world.result = rows(outcome="Skipped", reason="ExpiringKeys", **sizes, **fields)
    look(world, 60, db=1700, used=used)


def test_a_skipped_leader_is_asked_again_at_a_new_low_but_not_at_each_compaction():
    world = World(when=FULL, historyLimit=0)
    for used in [1400] * 10 + [1000, 1400, 1400, 1400, 1400] * 20:
        skip_leader(world, used)
    assert len(world.made) == 2
    skip_leader(world, 100)
    assert len(world.made) == 3


@pytest.mark.parametrize(("ttl", "pauses"), [(3600, [60, 120, 240, 360]), (40, [5, 10, 20, 40])])
def test_a_skipped_leader_is_asked_again_when_its_keys_have_expired_and_ever_less_often(
    ttl, pauses
):
    world, waited = World(when=FULL, historyLimit=0), []
    while len(waited) < len(pauses):
        made, skipped = len(world.made), world.status.skipped_leader
        skip_leader(world, 1100, keysExpireAt=format_time(world.now + timedelta(seconds=60 + ttl)))
        if skipped and len(world.made) > made:
            waited.append((world.now - skipped.skipped_at) / timedelta(minutes=1))
    assert waited == pauses


def stay_full(world, looks, used, **sizes):
    for _ in range(looks):
        look(world, db=2048, used=used, no_space=True, **sizes)


@pytest.mark.parametrize(("quota", "too_much", "enough"), [(2048, 1850, 1840), (0, 1030, 1020)])
def test_freed_space_ends_the_back_off_once(quota, too_much, enough):
    """Also if the run that came too early is deleted by then."""
    world = World(when={}, historyLimit=0)
    stay_full(world, 7, 2047, quota=quota)
    stay_full(world, 2, too_much, quota=quota)
    assert len(world.made) == 1
    stay_full(world, 1, enough, quota=quota)
    assert len(world.made) == 2
    stay_full(world, 20, 100, quota=quota)
    assert len(world.made) == world.status.failures == 2


@pytest.mark.parametrize("why", ["failed", "dry", "free before", "not due"])
def test_freed_space_ends_no_other_back_off(why):
    rule = {"freeSpaceAbove": "1Gi", "quotaUsageAbove": "80%", "minReclaim": "1Gi"}
    world = World(when={}, dryRun=why == "dry", rule=rule if why == "not due" else {})
    world.result = {"phase": "Failed" if why == "failed" else "Complete"}
    stay_full(world, 7, 1600 if why == "free before" else 2047)
    stay_full(world, 5, 1500)
    assert len(world.made) == 1


def test_a_policy_is_not_healthy_until_the_alarm_is_seen_to_be_gone():
    world = World(when={})
    for _ in range(25):
        stay_full(world, 1, 2047)
        assert world.reason("Healthy") == "NoSpaceAlarm"
    world.samples = ()
    world.advance(1)
    assert world.reason("Healthy") == "NoSpaceAlarm"
    look(world, db=100)
    assert world.reason("Healthy") == "LastRunSucceeded"
