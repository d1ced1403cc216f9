"""What a run makes sure of between one change of a fake etcd and the next."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.defrag.record import RunOutcome
from etcdmaint.defrag.runner import Runner
from etcdmaint.health.leadership.lease_sample import TRANSFER_KEY
from etcdmaint.health.leadership.leases import LeaseSample

from . import pretended
from .interference import Scene
from .pretended import MIB, Fault, World, now, timeless


@pytest.mark.parametrize("accepted", [(), ("m2",)])
def test_without_metrics_a_member_is_waited_for_until_its_backend_answers(accepted, monkeypatch):
    """Status may answer during a defragmentation. A member that does so is not down."""
    status = pretended.PretendedClient.status

    async def unblocked(self, *, timeout):
        other = pretended.PretendedClient(self._process, self._member)
        other._free = AsyncMock()
        return await status(other, timeout=timeout)

    monkeypatch.setattr(pretended.PretendedClient, "status", unblocked)
    scene = Scene(World([0.1, 120.0, 0.1], tells=False))
    assert scene.run(accept_down=frozenset(accepted)).state.defragmented == 3


def test_a_member_that_is_removed_during_its_turn_ends_the_run():
    scene = Scene(World([0.1] * 3, strikes={"defragmented": Fault.ANSWER_LOST}))
    scene.before("defragmented", lambda: scene.world.members.pop(2))
    assert scene.run().state.reason == "MemberGone"
    assert "defragment" not in scene.writes


def test_a_member_is_judged_by_its_sizes_after_a_compaction():
    """An idle etcd counts the freed pages only at a later write."""
    scene = Scene(World([0.1]), shown={"compactions_begun": 1})
    member = scene.world.members[1]
    member.in_use = member.db_size
    scene.before("metrics", scene.shown.clear, when=lambda: now() > 5)
    scene.before("txn", lambda: setattr(member, "in_use", 100 * MIB))
    assert scene.run().state.defragmented == 1


def test_a_transfer_that_prolongs_keys_is_recorded_before_it_is_asked_for(monkeypatch):
    """Later runs must not prolong them again."""
    monkeypatch.setattr(LeaseSample, "seconds_until_prolonged_expire", 3600)
    scene = Scene()
    scene.before("move leader", when=lambda: TRANSFER_KEY in scene.world.keys)
    scene.run()
    assert "move leader" in scene.writes


def test_without_a_lock_another_client_is_noticed_during_the_last_turn_too():
    scene = Scene(World([0.1] * 3, nospace=True))
    other = scene.world.members[2]
    scene.before(
        "defragmented",
        lambda: setattr(other, "count", 2),
        when=lambda: scene.state.defragmented == 2,
    )
    assert scene.run().state.reason == "ForeignDefragmentation"


@pytest.mark.parametrize("too_large", [False, True])
def test_with_an_unknown_quota_etcd_checks_it_by_a_put_that_is_not_carried_out(
    too_large, monkeypatch
):
    monkeypatch.setattr(pretended, "QUOTA", 0)
    scene = Scene(World([0.1], nospace=True))
    scene.before("disarm")
    scene.before("txn", lambda: scene.world.set_nospace(too_large))
    revision = scene.world.revision
    assert scene.run().ending is (RunOutcome.ALARM_LEFT if too_large else RunOutcome.DONE)
    assert (scene.writes, scene.world.revision) == (["txn"], revision)


def test_a_silent_member_that_may_be_down_still_gets_the_time_of_its_turn():
    """Without /metrics, nothing tells it from one that is at work."""
    scene = Scene(World([0.1, 50.0, 0.1], tells=False, strikes={"defragment": Fault.ANSWER_LOST}))
    assert scene.run(accept_down=frozenset({"m2"})).state.defragmented == 3


def test_a_successor_waits_for_a_silent_member_in_flight_even_if_it_may_be_down():
    world = World([0.1, 200.0, 0.1], tells=False, strikes={"defragment": Fault.DIES_AFTER})

    async def main():
        await asyncio.wait([asyncio.create_task(Scene(world).sweep().run())])
        return await Scene(world, "two").sweep(accept_down=frozenset({"m2"})).run(world.state)

    assert timeless(main()).state.defragmented == 3


@pytest.mark.parametrize("obstacle", ["snapshot", "lag"])
def test_after_a_pause_the_lock_is_not_taken_again_before_the_cluster_is_healthy(obstacle):
    scene = Scene()
    target, paused = scene.target, replace(scene.target, pause_message="by an annotation")

    def resume():
        scene.target = target
        if obstacle == "snapshot":
            scene.turn_unhealthy()
        else:
            scene.world.members[2].lags_until = float("inf")

    scene.before("defragmented", lambda: setattr(scene, "target", paused))
    scene.before("revoke")
    scene.before("look", resume)
    scene.run()
    assert scene.writes == []


def test_the_overhead_of_a_paused_run_is_its_time_without_its_turns():
    scene = Scene(world=World([30.0, 30.0, 30.0]))
    target, paused = scene.target, replace(scene.target, pause_message="by an annotation")
    scene.before("defragmented", lambda: setattr(scene, "target", paused))
    scene.before("revoke")
    scene.before("look", lambda: setattr(scene, "target", target))
    metrics = Mock()

    async def main():
        deps = replace(scene.dependencies(), instrumentation=metrics)
        state = (await Runner(deps, connect=scene.connect).run()).state
        return (state.completed_at - state.started_at).total_seconds()

    seconds = timeless(main())
    assert not scene.planned
    metrics.sweep_overhead_seconds.assert_called_once_with(pytest.approx(seconds - 90, abs=0.1))
