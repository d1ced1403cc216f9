"""The cluster changes after a run has checked it. The tests judge by the calls that reach a fake etcd."""

from dataclasses import replace

import pytest

from etcdmaint.defrag.record import Ending

from .interference import SLOW, Scene


def test_a_follower_that_has_become_leader_hands_over_before_it_is_blocked():
    """D30, D31."""
    scene = Scene()
    scene.world.members[2].db_size *= 2
    scene.before("intent", lambda: setattr(scene.world, "leader", 2), takes=SLOW)
    assert scene.run().ending is Ending.DONE
    calls = [call for call in scene.writes if call in ("defragment", "move leader")]
    assert calls == ["defragment", "defragment", "move leader", "defragment"]


def test_health_is_checked_again_after_a_slow_comparison_of_the_members():
    """D10."""
    scene = Scene()
    scene.before("status", lambda: None, when=lambda: scene.state.begun)
    scene.before("range", scene.turn_unhealthy, takes=3.0)
    scene.run()
    assert "defragment" not in scene.writes


def test_leadership_is_not_moved_by_a_health_check_that_has_grown_old():
    """D31."""
    scene = Scene()
    scene.before(
        "probes", scene.turn_unhealthy, when=lambda: scene.state.defragmented == 2, takes=SLOW
    )
    scene.run()
    assert not {"move leader", "defragment"} & {*scene.writes}


@pytest.mark.parametrize("tickets", [False, True])
def test_a_former_holder_of_the_lock_does_not_disarm(tickets):
    """D37, D40."""
    scene = Scene()
    if tickets:
        scene.fill()
    scene.before("defragment", lambda: scene.world.set_nospace(True))
    scene.before("alarms", scene.lose_lock, when=lambda: scene.state.defragmented == 3)
    assert scene.run().ending is Ending.ALARM_LEFT
    assert "disarm" not in scene.writes


@pytest.mark.parametrize("full", [False, True])
@pytest.mark.parametrize("metrics", [False, True])
def test_a_dry_run_only_reads(metrics, full):
    """D8: even a compaction that etcd refuses holds up writes."""
    scene = Scene()
    scene.world.tells = metrics
    if full:
        scene.fill()
    assert {row.reason for row in scene.run(dry_run=True).state.rows} == {"WouldDefragment"}
    assert scene.writes == []


def test_a_pause_holds_from_the_next_member_on():
    """D9."""
    scene = Scene()
    paused = replace(scene.target, paused="by an annotation")
    scene.before("defragmented", lambda: setattr(scene, "target", paused))
    assert scene.run().state.reason == "Paused"
    assert "defragment" not in scene.writes
