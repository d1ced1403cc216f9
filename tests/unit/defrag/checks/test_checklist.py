"""The order of the checks, and what a run does with their results. etcd is a fake."""

import asyncio
from dataclasses import replace

import pytest

from tests.unit.defrag.interference import SLOW, Scene
from tests.unit.defrag.pretended import MIB, Fault, World
from tests.unit.defrag.steps import member, target

OBSTACLES = {
    "Paused": target(pause_message="by an annotation"),
    "SnapshotInProgress": Scene.turn_unhealthy,
    "MembersDiffer": member(lost_writes=3),
    "UnsafeEtcdVersion": member(version="3.5.2"),
    "BelowThreshold": member(in_use=590 * MIB),
    "NoDiskSpace": target(volume_size=650 * MIB),
    "TurnTooLong": target(max_turn=1.0),
}


@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize("first", OBSTACLES)
def test_a_run_and_its_dry_run_name_the_first_obstacle(first, dry_run):
    scene, reasons = Scene(), list(OBSTACLES)
    for reason in reasons[reasons.index(first) :]:
        OBSTACLES[reason](scene)
    state = scene.run(dry_run=dry_run).state
    assert (state.row(2).reason if state.rows else state.reason) == first
    assert "defragment" not in scene.writes


def test_a_member_that_its_compaction_makes_due_is_not_skipped():
    scene = Scene(World([0.1]), shown={"compactions_begun": 1})
    only = scene.world.members[1]
    only.in_use = only.db_size
    scene.before("status", scene.shown.clear, when=lambda: scene.state.reason == "Compacting")
    # An idle etcd counts its free pages only after a write.
    scene.before("txn", lambda: setattr(only, "in_use", 100 * MIB))
    assert scene.run().state.defragmented == 1


@pytest.mark.parametrize(
    ("in_use", "reason"), [(1890, "BelowThreshold"), (900, "NoDiskSpace"), (50, "WouldDefragment")]
)
def test_a_repeated_dry_run_judges_a_member_whose_compaction_has_ended(in_use, reason):
    scene = Scene(shown={"compactions_begun": 1})
    vars(scene.world.members[1]).update(db_size=1900 * MIB, in_use=in_use * MIB)
    scene.target = replace(scene.target, volume_size=2800 * MIB)
    scene.before("probes", scene.shown.clear)
    scene.before("probes", lambda: scene.world.strikes.update(probes=Fault.REQUEST_LOST))
    assert scene.run(dry_run=True, wait_limit_seconds=None).state.row(1).reason == reason
    assert not scene.writes


def test_leadership_is_not_moved_after_the_deadline():
    scene = Scene()
    scene.before("look", when=lambda: scene.state.defragmented == 2, takes=3600)
    assert scene.run().state.reason == "DeadlineExceeded"
    assert "move leader" not in scene.writes


def test_a_run_that_only_checks_the_alarms_defragments_no_member():
    scene = Scene()
    assert {row.reason for row in scene.run(defragment=False).state.rows} == {"NotSelected"}
    assert "defragment" not in scene.writes


def test_a_member_that_is_accepted_as_down_but_defragments_is_waited_for():
    scene = Scene()
    scene.world.members[2].busy = asyncio.Event()
    assert scene.run(accept_down=frozenset({"m2"})).state.reason == "DefragmentationInFlight"
    assert scene.writes == []


def test_a_stop_is_heard_when_the_last_checks_are_repeated():
    scene = Scene()
    scene.before("intent")
    scene.before("txn", scene.ask_to_stop, takes=SLOW)
    scene.run()
    assert "defragment" not in scene.writes


@pytest.mark.parametrize("answers", [False, True])
def test_the_record_says_whether_the_awaited_member_is_at_work(answers):
    scene, waits = Scene(World([0.1] * 3, strikes={"defragment": Fault.ANSWER_LOST})), []
    first = scene.world.members[2]

    def set_trouble(on):
        scene.shown["defrag_inflight"], first.stopped = on, on and not answers

    scene.on_record = lambda state: state.in_flight and state.waiting and waits.append(state)
    scene.before("refresh", lambda: set_trouble(True), when=lambda: first.asked)
    scene.before("refresh", lambda: set_trouble(False), when=lambda: waits)
    scene.run()
    assert [state.member_at_work for state in waits] == [answers]
