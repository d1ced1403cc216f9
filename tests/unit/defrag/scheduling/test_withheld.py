"""The condition Active says why a policy makes no run, and the run comes when it says."""

import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from etcdmaint.api.fields import format_time
from etcdmaint.api.vocabulary import PolicyResult
from tests.unit.defrag.scheduling.policies import MIB, NIGHTLY, START, World, measured

FRAGMENTED = {"fragmentationAbove": "45%"}
SPARSE = {"db": 1000, "used": 300}
DENSE = {"db": 1000, "used": 900}
EACH_MINUTE = {"cron": "* * * * *"}
OVERRIDE = "allow-unsafe-version"


def look(world, times=1, *, healthy=True, **sizes):
    for _ in range(times):
        sample = replace(measured(world.now + timedelta(seconds=30), **sizes), healthy=healthy)
        world.samples = (*world.samples, sample)[-2:]
        world.advance(30)


def failure(reason, message=""):
    end = {"type": "Failed", "status": "True", "reason": reason, "message": message}
    return {"phase": "Failed", "conditions": [end]}


def after_a_run(result, sizes=SPARSE, **spec):
    """A policy whose first run is over, while its condition holds again."""
    world = World(**{"when": FRAGMENTED, **spec})
    world.result = result
    look(world, 9, **sizes)
    assert len(world.made) == 1
    return world


def row(**fields):
    return {"phase": "Complete", "members": [{"name": "a", "memberID": f"{1:016x}", **fields}]}


DONE = row(outcome="Defragmented", finishedAt=format_time(START + timedelta(minutes=2)))
SKIPPED = row(outcome="Skipped", reason="ExpiringKeys", dbSizeBefore=1000 * MIB)
TIMED = {
    "The policy cools down until": DONE,
    "The leader triggers no run until": SKIPPED,
    "No run is made until": failure("NoDiskSpace"),
}


def named_time(world):
    found = re.search(r"until (\S+ \S+) UTC", world.message())
    return datetime.fromisoformat(found[1]).replace(tzinfo=UTC)


@pytest.mark.parametrize("words", TIMED)
def test_the_run_comes_at_the_time_that_the_message_names(words):
    world = after_a_run(TIMED[words])
    assert world.message().startswith(words)
    until = named_time(world)
    world.advance((until - world.now).total_seconds() - 1)
    assert len(world.made) == 1
    world.advance(1)
    assert len(world.made) == 2


@pytest.mark.parametrize(
    ("interval", "words"), [(3600, "The policy cools down"), (200, "No run is made")]
)
def test_of_two_waits_the_one_that_ends_last_is_named(interval, words):
    world = after_a_run(
        DONE | failure("MemberFailed"), when=FRAGMENTED | {"minIntervalSeconds": interval}
    )
    assert world.message().startswith(words)
    world.advance((named_time(world) - world.now).total_seconds())
    assert len(world.made) == 2


@pytest.mark.parametrize("words", TIMED)
def test_a_wait_is_written_once_whatever_the_sizes_do_and_goes_when_it_is_over(words):
    world = after_a_run(TIMED[words])
    writes = world.writes
    until = named_time(world)
    for sizes in (SPARSE, DENSE, DENSE):
        look(world, db=sizes["db"], used=sizes["used"])
    assert world.writes == writes
    world.advance((until - world.now).total_seconds())
    assert world.message().startswith("No run is due.")


@pytest.mark.parametrize("sizes", [SPARSE, DENSE])
def test_a_new_operator_writes_nothing_while_it_takes_its_first_measurements(sizes):
    world = after_a_run(DONE)
    look(world, 2, **sizes)
    writes = world.writes
    world.samples = ()
    world.advance(5)
    look(world, 3, **sizes)
    assert world.writes == writes


def test_a_rest_is_named_before_a_share_is_exceeded_again():
    """Otherwise the message promises a run that the rest withholds."""
    world = World(when=FRAGMENTED)
    world.result = DONE
    look(world, 2, **SPARSE)
    look(world, 7, **DENSE)
    assert world.message().startswith("The policy cools down until 2026-10-01 01:02:00 UTC")
    writes = world.writes
    look(world, 3, **SPARSE)
    assert (len(world.made), world.writes) == (1, writes)


@pytest.mark.parametrize(("when", "writes"), [({}, 2), (FRAGMENTED, 3)])
def test_a_night_with_its_run_costs_two_writes_and_one_for_the_end_of_a_rest(when, writes):
    world = World(schedule=NIGHTLY, when=when)
    world.result = row(outcome="Defragmented", finishedAt="2026-10-01T03:01:00Z")
    look(world, 600, **DENSE)
    assert (len(world.made), world.writes) == (1, 1 + writes)
    assert world.message() == (
        "No run is due. The next is made at 2026-10-02 03:00:00 UTC, or when spec.when is met and there "
        "is enough to reclaim."
    )


STATES = {
    "waits until other runs end": ({"room": False}, SPARSE),
    "waits until another EtcdDefrag for this etcd ends": ({"busy": True}, SPARSE),
    "until etcd is reachable and healthy again": ({}, SPARSE | {"healthy": False}),
    "too little to reclaim": ({}, {"db": 1900, "used": 1890}),
}


@pytest.mark.parametrize("words", STATES)
def test_a_state_that_withholds_a_run_is_named_until_it_ends(words):
    world = World(when=FRAGMENTED | {"quotaUsageAbove": "80%"})
    fields, sizes = STATES[words]
    vars(world).update(fields)
    look(world, 20, **sizes)
    assert (words in world.message(), world.made, world.writes) == (True, [], 2)
    world.room = True
    world.busy = False
    look(world, 2, **SPARSE)
    assert world.message().startswith(f"EtcdDefrag {world.made[0].name} has not ended.")


def test_another_run_and_one_bad_measurement_are_no_news_while_nothing_is_due():
    world = World(when=FRAGMENTED)
    world.busy = True
    for healthy in (True, True, False, True, True):
        look(world, healthy=healthy, **DENSE)
    assert world.writes == 1


def test_an_overdue_measurement_is_named_beside_the_schedule():
    world = World(schedule=NIGHTLY, when=FRAGMENTED)
    world.unmeasured = True
    world.advance(600)
    assert "until the operator measures this etcd again" in world.message()
    assert world.message().endswith("The next scheduled run is at 2026-10-01 03:00:00 UTC.")


@pytest.mark.parametrize(
    ("reason", "words"),
    [
        ("WriteBurst", "burst of writes ends"),
        ("NoRoomForWrites", "has room"),
        ("ProtectionHolds", "stop the writer"),
        ("Paused", "pause is lifted"),
        ("ReadingFile", "has not ended"),
    ],
)
def test_the_lasting_wait_of_its_run_is_repeated(reason, words):
    world = World(when=FRAGMENTED)
    look(world, 2, **SPARSE)
    (run,) = world.runs.values()
    run["status"] = {"phase": "Pending", "conditions": [{"type": "Progressing", "reason": reason}]}
    world.advance(1)
    assert words in world.message()


def test_a_missed_run_is_named_until_the_next_one():
    world = World(schedule=NIGHTLY, startingDeadlineSeconds=3600)
    for seconds in (0, 5 * 3600, 3600):
        world.advance(seconds)
    assert world.message().startswith("The run of 2026-10-01 03:00:00 UTC was missed")
    assert (world.message().endswith("2026-10-02 03:00:00 UTC."), world.writes) == (True, 2)
    world.run_until(START + timedelta(hours=28))
    assert world.message() == "No run is due. The next is made at 2026-10-03 03:00:00 UTC."


def test_no_scheduled_run_is_promised_that_the_back_off_will_withhold():
    world = World(schedule=EACH_MINUTE)
    world.result = failure("NoDiskSpace")
    world.lasts = timedelta(seconds=10)
    world.run_until(START + timedelta(seconds=80), step=10)
    assert world.message().startswith("No run is made until 2026-10-01 00:06:10 UTC")
    assert "scheduled" not in world.message()


def test_a_refused_creation_says_once_when_it_is_tried_again():
    world = World(schedule=NIGHTLY)
    world.answer = PolicyResult.STAMP_FAILED, "denied by a webhook"
    world.run_until(START + timedelta(hours=4))
    assert world.message() == (
        "denied by a webhook. The policy tries again when a run is due, but not before "
        "2026-10-01 03:05:00 UTC."
    )


def test_a_suspension_names_what_ends_it():
    world = World(schedule=NIGHTLY, suspend=True)
    world.advance()
    assert world.message().endswith("To resume it, set spec.suspend to false.")
    world.edit(suspend=False)
    world.annotate(paused="true")
    world.advance()
    assert world.message().endswith("To resume it, remove its annotation etcdmaint.io/paused.")


def test_a_cluster_that_is_paused_and_dry_runs_are_named_at_once():
    world = World(schedule=NIGHTLY, when=FRAGMENTED)
    world.cluster_fault = PolicyResult.CLUSTER_PAUSED, "It is paused."
    world.advance()
    assert world.message() == "It is paused."
    world.cluster_fault = None
    world.advance()
    assert world.message().startswith("No run is due.")
    world.annotate(**{"dry-run": "true"})
    world.advance()
    assert world.message().startswith("The policy makes only dry runs")


def test_the_first_dry_run_says_that_it_waits_for_its_connection():
    world = World(schedule=NIGHTLY, dryRun=True, clusterRef={"name": "e", "kind": "EtcdConnection"})
    world.advance()
    assert "until the EtcdConnection is Healthy" in world.message()


def test_the_advice_for_an_unsafe_release_outlasts_its_run():
    world = after_a_run(
        failure("UnsafeEtcdVersion", "Upgrade; nothing was touched"), historyLimit=0
    )
    assert not world.runs
    assert world.message("Healthy").endswith("has failed: UnsafeEtcdVersion. Upgrade.")


@pytest.mark.parametrize("reason", ["UnsafeEtcdVersion", "NoDiskSpace"])
def test_a_new_override_ends_the_wait_after_an_unsafe_release_once(reason):
    world = after_a_run(failure(reason))
    world.annotate(**{OVERRIDE: "3.5.4"})
    look(world, 1, **SPARSE)
    assert len(world.made) == 1 + (reason == "UnsafeEtcdVersion")
    look(world, 16, **SPARSE)
    assert len(world.made) == 2
