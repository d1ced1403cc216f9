"""The cluster changes after a run has checked it. The tests judge by the calls that reach a fake etcd."""

from contextlib import suppress
from dataclasses import replace

import pytest

from etcdmaint.api.vocabulary import LeaderTransfer
from etcdmaint.defrag.record import RunOutcome
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.defrag.run import Timing
from etcdmaint.errors import LeadershipLost
from etcdmaint.etcd.types import DesiredMember
from tests.unit.defrag.interference import SLOW, Scene
from tests.unit.defrag.pretended import Fault, World, now


def test_a_follower_that_has_become_leader_hands_over_before_it_is_blocked():
    scene = Scene()
    scene.world.members[2].db_size *= 2
    scene.before("intent", lambda: setattr(scene.world, "leader", 2), takes=SLOW)
    assert scene.run().ending is RunOutcome.DONE
    calls = [call for call in scene.writes if call in ("defragment", "move leader")]
    assert calls == ["defragment", "defragment", "move leader", "defragment"]


def test_health_is_checked_again_after_a_slow_comparison_of_the_members():
    scene = Scene()
    scene.before("status", when=lambda: scene.state.begun)
    scene.before("range", scene.turn_unhealthy, takes=3.0)
    scene.run()
    assert "defragment" not in scene.writes


def test_leadership_is_not_moved_by_a_health_check_that_has_grown_old():
    scene = Scene()
    scene.before(
        "probes", scene.turn_unhealthy, when=lambda: scene.state.defragmented == 2, takes=SLOW
    )
    scene.run()
    assert not {"move leader", "defragment"} & {*scene.writes}


@pytest.mark.parametrize("tickets", [False, True])
def test_a_former_holder_of_the_lock_does_not_disarm(tickets):
    scene = Scene()
    if tickets:
        scene.fill()
    scene.before("defragment", lambda: scene.world.set_nospace(True))
    scene.before("alarms", scene.lose_lock, when=lambda: scene.state.defragmented == 3)
    assert scene.run().ending is RunOutcome.ALARM_LEFT
    assert "disarm" not in scene.writes


@pytest.mark.parametrize("full", [False, True])
@pytest.mark.parametrize("metrics", [False, True])
def test_a_dry_run_only_reads(metrics, full):
    """Even a compaction that etcd refuses holds up writes."""
    scene = Scene()
    scene.world.tells = metrics
    if full:
        scene.fill()
    assert {row.reason for row in scene.run(dry_run=True).state.rows} == {"WouldDefragment"}
    assert scene.writes == []


def test_a_pause_holds_from_the_next_member_on():
    scene = Scene()
    paused = replace(scene.target, pause_message="by an annotation")
    scene.before("defragmented", lambda: setattr(scene, "target", paused))
    assert scene.run().state.reason == "Paused"
    assert "defragment" not in scene.writes


@pytest.mark.parametrize("change", ["turn_unhealthy", "ask_to_stop", "lose_lock", "lose_lease"])
@pytest.mark.parametrize("holds", ["the lock", "a ticket", "nothing"])
def test_what_changes_while_the_intent_is_written_stops_the_defragmentation(holds, change):
    """Without the lock, not even a fresh health check is relied on."""
    scene = Scene()
    if holds == "a ticket":
        scene.fill()
    scene.world.nospace = holds != "the lock"
    scene.before("intent", getattr(scene, change), takes=SLOW * (holds == "the lock"))
    with suppress(LeadershipLost):
        scene.run()
    assert "defragment" not in scene.writes


def test_a_member_that_is_elected_while_the_lock_is_marked_is_not_blocked():
    """The process stands still after what was to be its last check."""
    scene = Scene()
    scene.world.members[2].db_size *= 2
    scene.before("intent")
    scene.before("txn", lambda: setattr(scene.world, "leader", 2), takes=SLOW)
    scene.before("defragmented", scene.ask_to_stop)
    scene.run()
    assert (scene.state.defragmented, scene.world.members[2].asked) == (1, 0)


def test_a_member_that_goes_down_after_the_intent_is_left_out_where_that_is_accepted():
    scene = Scene(World([0.1] * 3, accepted_down=frozenset({"m2"})))
    scene.before("intent", lambda: setattr(scene.world.members[2], "down", True), takes=SLOW)
    assert scene.run(accept_down=scene.world.accepted_down).state.row(2).reason == "MemberDown"
    assert [member.asked for member in scene.world.members.values()] == [1, 0, 1]


@pytest.mark.parametrize(
    ("call", "change"),
    [("probes", "ask_to_stop"), ("probes", "lose_lock"), ("confirm", "lose_lease")],
)
def test_leadership_is_moved_only_by_a_run_that_may_still_act(call, change):
    scene = Scene()
    scene.before(call, getattr(scene, change), when=lambda: scene.state.defragmented == 2)
    with suppress(LeadershipLost):
        scene.run()
    assert "move leader" not in scene.writes


def test_leadership_that_has_moved_by_itself_is_not_moved_again():
    scene = Scene()
    scene.before("status", when=lambda: scene.state.defragmented == 2)
    scene.before("probes", lambda: setattr(scene.world, "leader", 2), takes=SLOW)
    assert scene.run().state.defragmented == 3
    assert "move leader" not in scene.writes


def test_leadership_stays_where_a_transfer_is_forbidden():
    scene = Scene()
    assert scene.run(leader_transfer=LeaderTransfer.NEVER).state.defragmented == 3
    assert "move leader" not in scene.writes


@pytest.mark.parametrize("done", [0, 2], ids=["defragment", "move leader"])
def test_nothing_is_sent_on_a_ticket_that_was_taken_over_while_the_process_stood_still(done):
    scene = Scene()
    scene.fill()
    scene.before(
        "confirm", scene.move_tickets, when=lambda: scene.state.defragmented == done, takes=700
    )
    assert scene.run().ending is RunOutcome.HELD
    assert scene.writes == []


@pytest.mark.parametrize("call", ["alarms", "txn"])
def test_a_replica_that_has_lost_its_lease_does_not_disarm(call):
    """Before it renews its ticket, or meanwhile."""
    scene = Scene()
    scene.fill()
    scene.before(call, scene.lose_lease, when=lambda: scene.state.defragmented == 3)
    with pytest.raises(LeadershipLost):
        scene.run()
    assert scene.writes == ["txn"] * (call == "txn")


def test_a_run_does_not_begin_if_the_cluster_has_turned_unhealthy_as_it_took_the_lock():
    scene = Scene()
    scene.before("txn", scene.turn_unhealthy)
    result = scene.run()
    assert (result.state.reason, result.state.rows) == ("SnapshotInProgress", ())


def test_nothing_is_written_while_a_desired_member_is_missing():
    scene = Scene()
    scene.target = replace(
        scene.target, desired_members=tuple(DesiredMember(name=f"m{i}") for i in range(1, 5))
    )
    assert scene.run().state.reason == "MembersDisagree"
    assert scene.writes == []


def test_a_run_that_cannot_end_before_its_deadline_writes_nothing():
    scene = Scene()
    assert scene.run(age_seconds=Timing().deadline_floor - 200).state.reason == "DeadlineExceeded"
    assert scene.writes == []


def test_a_member_that_has_caught_up_only_for_a_moment_is_waited_for():
    scene = Scene()
    first = scene.world.members[2]
    scene.before("refresh", when=lambda: first.count and now() > first.lags_until)
    scene.before("refresh", lambda: setattr(first, "lags_until", now() + 5))
    scene.before("defragment", when=lambda: now() > first.lags_until and first.count)
    assert scene.run().ending is RunOutcome.DONE
    assert scene.writes.count("defragment") == 2


def test_a_member_whose_answer_was_lost_must_be_idle_more_than_once():
    """It may not have begun yet."""
    scene = Scene(World([1.5] * 3, strikes={"defragment": Fault.ANSWER_LOST}))
    scene.before("defragment", lambda: scene.shown.update(defrag_inflight=0))
    scene.before("metrics")
    scene.before("metrics", scene.shown.clear)
    assert scene.run().state.defragmented == 3


def test_without_metrics_each_member_is_probed_for_a_compaction_only_once():
    scene = Scene(World([0.1] * 3, tells=False))
    assert scene.run().ending is RunOutcome.DONE
    assert scene.writes.count("compact") == 3


def test_a_run_that_has_ended_asks_nothing():
    scene = Scene()
    scene.run(rule=DefragRule(members=frozenset({"m2"})))
    scene.world.awaited.clear()
    assert (scene.run().ending, scene.world.awaited) == (RunOutcome.DONE, [])
