"""Only protection begins a hold, and it does not outlive its outage. The etcd is a fake.

0.7.0 records a hold by deleting all but 30 or 31 tickets, and takes 1 to 31 for one. It knows no other key.
"""

from dataclasses import replace

import pytest

from etcdmaint.defrag.locking.tickets import FULL_TICKET_COUNT
from etcdmaint.defrag.record import RunOutcome, RunState
from etcdmaint.defrag.rule import DefragRule
from tests.unit.defrag.pretended import MIB, QUOTA, Fault, timeless

from .protected import BOTH, RESCUE, Protected, fill, on_volume, with_log, with_tickets

POLICY = {"unattended": True, "created_by_policy": True}


@pytest.fixture
def scene(monkeypatch):
    return with_tickets(monkeypatch)


def hold_as_released(scene):
    scene.move_tickets(len(scene.tickets) - 30 - int(scene.tickets[-30][-1:]) % 2)


def run(scene, *, full=None, **asked):
    """Return the reason of a new run. `full` is what is in use of files that have raised NOSPACE."""
    scene.own = RunState()
    for member in scene.world.members.values():
        member.lags_until = 0
    if full:
        scene.world.resize(QUOTA, full)
        scene.world.nospace = True
    return scene.run(**asked).state.reason


@pytest.mark.parametrize("asked", [{}, POLICY])
def test_a_run_that_gets_the_lock_ends_the_hold_of_an_earlier_outage(scene, asked):
    hold_as_released(scene)
    scene.world.resize(scene.live, scene.live)
    assert (run(scene, **asked), len(scene.tickets)) == ("Complete", FULL_TICKET_COUNT)
    assert (run(scene, full=scene.live), scene.world.nospace) == ("Complete", False)


def test_it_does_so_before_the_next_outage_can_overtake_it(scene):
    hold_as_released(scene)
    scene.before("defragmented", lambda: scene.world.set_nospace(True))
    assert (run(scene), scene.state.defragmented, scene.world.nospace) == ("Complete", 3, False)


def test_files_at_their_quota_get_the_tickets_only_after_their_defragmentation(scene):
    hold_as_released(scene)
    scene.world.resize(QUOTA - 4096, scene.live)
    before = []
    scene.before("defragment", lambda: before.append(len(scene.tickets)))
    assert (run(scene), before, len(scene.tickets)) == ("Complete", [30], FULL_TICKET_COUNT)


def test_a_run_that_disarms_replaces_what_it_has_spent(scene):
    assert run(scene, full=scene.live, **POLICY) == "Complete"
    assert len(scene.tickets) == FULL_TICKET_COUNT - 1  # Its release takes one.


def test_neither_a_dry_run_nor_a_run_without_tickets_writes_any(scene):
    hold_as_released(scene)
    assert (run(scene, dry_run=True), len(scene.tickets)) == ("Complete", 30)
    scene.world.keys.clear()
    assert (run(scene), scene.tickets) == ("Complete", [])


def test_early_compaction_alone_ends_a_hold_once_etcd_takes_writes(scene):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    allowed = replace(BOTH, rescue=False)

    async def main():
        first = await fill(scene, allowed)
        scene.target = replace(scene.target, volume_size=1 << 50)
        scene.use(0.1)
        scene.world.set_nospace(False)
        await scene.step(allowed)
        return first, await fill(scene, allowed), scene.protector.is_on_hold_near_quota

    assert timeless(main()) == ("NoDiskSpace", "RescueOff", False)


def test_a_hold_that_no_check_confirms_lapses_after_a_minute_while_etcd_is_nearly_full(scene):
    on_volume(scene, 8192)
    with_log(scene, 5200)

    async def main():
        reasons = [await scene.grow(BOTH)]
        for seconds, share in (55, 0.89), (10, 0.9):
            await scene.sleep(seconds)
            scene.use(share)
            # Without early compaction, nothing asks again whether the disks have room.
            reasons.append(await scene.step(RESCUE))
        return reasons

    assert timeless(main()) == ["NoDiskSpace", "NoDiskSpace", "Protected"]


def test_runs_that_fail_make_no_hold(scene):
    scene.move_tickets(FULL_TICKET_COUNT - 48)
    for _ in range(4):
        assert run(scene, full=QUOTA, rule=DefragRule(all=True)) == "Complete"
        assert scene.world.nospace
    assert len(scene.tickets) in range(32, 37)
    assert (timeless(scene.step(BOTH)), scene.protector.is_on_hold_near_quota) == (
        "NoTickets",
        False,
    )
    assert (run(scene, full=scene.live), scene.world.nospace) == ("Complete", False)


@pytest.mark.parametrize("full", [None, QUOTA], ids=["that passed", "that failed"])
def test_a_hold_of_the_last_release_binds_also_after_a_run(scene, full):
    scene.move_tickets(20)
    run(scene, full=full)
    hold_as_released(scene)
    assert (run(scene, full=scene.live), len(scene.tickets)) == ("ProtectionHolds", 30)


@pytest.mark.parametrize("left", [FULL_TICKET_COUNT, 34, 32])
def test_a_hold_binds_the_last_release_also_after_failed_runs(scene, left):
    scene.move_tickets(FULL_TICKET_COUNT - left)
    on_volume(scene, 8192)
    with_log(scene, 5200)
    assert (timeless(fill(scene)), len(scene.tickets)) == ("NoDiskSpace", 30)


def test_a_hold_binds_a_run_that_has_passed_its_check_and_not_yet_taken_a_ticket(scene):
    run(scene, full=scene.live)
    calls = scene.world.awaited
    reads = calls[: calls.index("grant")].count("range")  # The last finds the ticket to take.
    calls.clear()
    scene.before(
        "range", lambda: hold_as_released(scene), when=lambda: calls.count("range") == reads - 1
    )
    assert run(scene, full=scene.live) == "ProtectionHolds"
    assert (len(scene.tickets), scene.state.defragmented) == (29, 0)


def test_no_lost_request_after_the_last_turn_passes_an_armed_alarm_for_done(monkeypatch):
    def play(lost=None):
        scene = Protected(monkeypatch, alike=True)
        scene.fill()
        world, scene.live, scene.own = scene.world, 10 * MIB, RunState()
        world.resize(QUOTA, scene.live)
        if lost is not None:
            world.faults[lost + world.awaits - len(world.awaited)] = Fault.REQUEST_LOST
        return scene.run().ending, world

    calls = play()[1].awaited
    after_the_turns = range(len(calls) - calls[::-1].index("defragmented"), calls.index("disarm"))
    outcomes = {(ending, world.nospace) for ending, world in map(play, after_the_turns)}
    assert outcomes <= {(RunOutcome.DONE, False), (RunOutcome.ALARM_LEFT, True)}
    assert outcomes


def test_a_policys_run_goes_on_after_a_turn_that_has_left_no_headroom(scene):
    on_volume(scene, 8192)
    scene.before("defragmented", lambda: with_log(scene, 5200))
    reason = run(scene, full=int(0.91 * QUOTA), rule=DefragRule(all=True), **POLICY)
    assert (reason, scene.state.defragmented) == ("NoDiskSpace", 1)
