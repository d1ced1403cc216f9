"""Protection lets a writer go on only while the members can bear its raft log. The etcd is a fake."""

import math
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.protection import IncidentCause
from etcdmaint.cli.runs._log_warning import log_warning
from etcdmaint.etcd._local_disk import MeasuredDisk
from etcdmaint.etcd._raft_log import LogForecast, RaftLog
from etcdmaint.health.room import ValueSizes
from etcdmaint.protection._rescue.live_data import LiveData
from etcdmaint.protection.contents import Contents
from tests.unit.defrag.pretended import MIB, timeless

from .protected import BOTH, RESCUE, fill, on_volume, runs, with_tickets

AGE = 900_000 * MIB
"""What a member has logged in some weeks."""


@pytest.fixture
def scene(monkeypatch):
    return with_tickets(monkeypatch)


def holds(scene, counted, mean=0, earlier=0):
    """So many MiB follow the last snapshot, and `earlier` ones came before it."""
    scene.shown["log"] = RaftLog(AGE + (earlier + counted) * MIB, counted * MIB, mean * MIB)


@pytest.mark.parametrize("version", ["3.5.21", "3.7.3"])
@pytest.mark.parametrize(("held", "reason"), [(3300, "Protected"), (5200, "NoDiskSpace")])
def test_history_stays_if_further_writes_would_fill_the_disk(scene, version, held, reason):
    runs(scene, version)
    on_volume(scene, 8192)
    holds(scene, held)
    assert timeless(scene.grow(BOTH)) == reason
    assert bool(scene.compactions) is (reason == "Protected")
    assert math.isinf(scene.protector._prevention.held_for_disk_at) is (reason == "Protected")


@pytest.mark.parametrize(
    ("counted", "mean", "reason"),
    [
        pytest.param(3300, 0, "Rescued", id="a fill and the reserve fit"),
        pytest.param(3700, 0, "NoDiskSpace", id="the reserve does not"),
        pytest.param(7000, 0, "NoDiskSpace", id="the log seems larger than the volume"),
        pytest.param(0, 4500, "Rescued", id="a mean refuses nothing"),
    ],
)
def test_the_rescue_needs_room_for_one_more_fill(scene, counted, mean, reason):
    on_volume(scene, 8192)
    holds(scene, counted, mean)
    assert timeless(fill(scene)) == reason
    assert ("defragment" in scene.writes) is (reason == "Rescued")


def test_live_data_makes_the_next_fill_smaller_and_its_copy_needs_that_room(scene):
    on_volume(scene, 8192)
    holds(scene, 3700)
    scene.live = 1000 * MIB
    assert timeless(fill(scene)) == "NoDiskSpace"


@pytest.mark.parametrize(("held", "reason"), [(3300, "NoDiskSpace"), (4400, "Protected")])
def test_early_compaction_leaves_room_for_a_copy_unless_that_is_lost(
    scene, monkeypatch, held, reason
):
    on_volume(scene, 8192)
    holds(scene, held)
    monkeypatch.setattr(Contents, "latest", ValueSizes.of([(MIB, 1600)]))
    assert timeless(scene.grow(replace(BOTH, rescue=False))) == reason


@pytest.mark.parametrize(("seen", "reason"), [(600, "Rescued"), (math.inf, "NoDiskSpace")])
def test_a_log_that_etcd_releases_holds_nothing_but_a_rescue_must_have_seen_that(
    scene, seen, reason
):
    on_volume(scene, 4096)
    scene.shown["log"] = RaftLog(AGE, 380 * MIB, forecast=LogForecast(600 * MIB, seen * MIB, MIB))

    async def main():
        return await scene.grow(BOTH), await fill(scene, BOTH)

    assert timeless(main()) == ("Protected", reason)


def test_a_short_log_of_large_entries_is_expected_to_grow(scene):
    on_volume(scene, 4096)
    scene.shown["log"] = RaftLog(AGE, MIB, forecast=LogForecast(9000 * MIB, 9000 * MIB, MIB))
    assert timeless(fill(scene)) == "NoDiskSpace"


@pytest.mark.parametrize(
    ("volume", "longest"),
    [
        pytest.param(2156, math.inf, id="the disk is full before the quota"),
        pytest.param(2800, 600, id="the log fits beside the file only while that is compacted"),
    ],
)
def test_early_compaction_goes_on_where_a_hold_would_spare_nothing(scene, volume, longest):
    on_volume(scene, volume)
    scene.shown["log"] = RaftLog(AGE, 300 * MIB, forecast=LogForecast(longest * MIB, math.inf, MIB))
    timeless(scene.grow(BOTH))
    assert scene.compactions


@pytest.mark.parametrize(
    ("wal", "reason"), [(3000, "NoDiskSpace"), (366, "Rescued"), (0, "Rescued")]
)
def test_a_measured_log_needs_no_count_and_one_member_is_enough(scene, wal, reason):
    def measure(status):
        return MeasuredDisk(2300 * MIB, wal * MIB) if status.header.member_id == 3 else None

    scene.target = replace(scene.target, measure_disk=measure)
    assert timeless(fill(scene)) == reason


def test_a_hold_names_the_writer_and_outlasts_the_log_and_the_process(scene):
    on_volume(scene, 8192)
    holds(scene, 5200)
    scene.cause = IncidentCause(resource="configmaps", writer="price-syncer", percent=97)

    async def main():
        await scene.grow(BOTH)
        assert scene.protector.condition.message.endswith(
            "Stop price-syncer. Then run `etcdmaint compact --interval=5s`, "
            "or `etcdmaint rescue` if etcd is full."
        )
        for _ in range(50):
            assert await fill(scene, BOTH) == "NoDiskSpace"
        assert scene.protector.condition.message.endswith(
            "volume of 8Gi with its write-ahead log. Stop price-syncer, and run `etcdmaint rescue`."
        )
        assert scene.protector.holds
        scene.shown["log"] = RaftLog(AGE + 5200 * MIB, released=5200 * MIB)
        assert await fill(scene, BOTH) == "NoDiskSpace"
        holds(scene, 1, earlier=5200)
        assert await fill(scene, BOTH) == "NoDiskSpace"
        scene.protector = None
        return await fill(scene, BOTH)

    assert (timeless(main()), scene.protector.holds) == ("ProtectionHolds", True)
    assert scene.protector.condition.message.endswith(
        "Stop price-syncer, and run `etcdmaint rescue`."
    )
    assert not {"defragment", "disarm", "compact"} & set(scene.writes)


POLICY = {"unattended": True, "waits_for_room": True}


@pytest.mark.parametrize("asked", [POLICY, {"unattended": True}, {}])
@pytest.mark.parametrize("allowed", [BOTH, replace(BOTH, rescue=False)])
def test_no_run_ends_a_hold(scene, allowed, asked):
    on_volume(scene, 8192)
    holds(scene, 5200)
    scene.world.keys.clear()

    async def main():
        await scene.step(allowed)  # It writes the tickets, also without the rescue.
        await fill(scene, allowed)

    timeless(main())
    holds(scene, 1)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.awaited.clear()
    state = scene.run(**asked).state
    assert (state.reason, scene.writes) == ("ProtectionHolds", [])
    assert "Stop the client that fills etcd, and run `etcdmaint rescue`" in state.message


@pytest.mark.parametrize(("held", "reason"), [(5200, "ProtectionHolds"), (2000, "Complete")])
def test_a_policys_run_that_comes_before_the_decision_asks_the_rule_itself(scene, held, reason):
    on_volume(scene, 8192)
    holds(scene, held)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.nospace = True
    assert scene.run(**POLICY).state.reason == reason
    assert scene.world.nospace is (reason != "Complete")


@pytest.mark.parametrize("done", [0, 2])
def test_a_run_that_a_hold_overtakes_begins_no_member_and_does_not_disarm(scene, done):
    def hold():
        scene.world.set_nospace(True)
        scene.move_tickets(226)

    scene.before("defragmented", hold, when=lambda: scene.state.defragmented == done)
    state = scene.run(**POLICY).state
    assert (state.defragmented, scene.world.nospace) == (done + 1, True)
    assert "run `etcdmaint rescue`" in state.message


@pytest.mark.parametrize(("done", "reason"), [(0, "NoDiskSpace"), (1, "Rescued")])
def test_whoever_takes_a_ticket_over_asks_first_unless_the_rescue_is_half_done(scene, done, reason):
    on_volume(scene, 8192)
    holds(scene, 5200)
    scene.move_tickets(1)

    async def main():
        await fill(scene)
        if done:
            scene.world.members[3].db_size = scene.world.members[3].in_use = scene.live
        await scene.sleep(601)
        return [await scene.step(RESCUE), await scene.step(RESCUE)]

    assert reason in timeless(main())
    assert scene.world.nospace is not bool(done)
    assert int(scene.tickets[0][-1:]) % 2 == 0


def test_a_policys_run_ends_what_it_has_begun_under_nospace(scene):
    on_volume(scene, 8192)
    holds(scene, 3000)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.nospace = True
    scene.before("defragmented", lambda: holds(scene, 3700))
    assert (scene.run(**POLICY).state.defragmented, scene.world.nospace) == (3, False)


@pytest.mark.parametrize(("spent", "reason"), [(0, "NoDiskSpace"), (6, "Rescued")])
def test_one_small_file_prevents_a_hold_only_if_a_rescue_has_left_it(scene, spent, reason):
    on_volume(scene, 8192)
    holds(scene, 3700)
    scene.move_tickets(spent)
    scene.use(1)
    scene.world.members[3].db_size = scene.world.members[3].in_use = scene.live
    scene.world.nospace = True
    assert timeless(scene.step(RESCUE)) == reason


@pytest.mark.parametrize("spent", [0, 2, 6])
def test_spent_tickets_and_a_small_file_do_not_let_a_policys_run_pass(scene, spent):
    on_volume(scene, 8192)
    holds(scene, 3700)
    scene.move_tickets(spent)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.members[3].db_size = scene.live
    scene.world.nospace = True
    state = scene.run(**POLICY).state
    assert (state.reason, state.defragmented, scene.world.nospace) == ("ProtectionHolds", 0, True)


def test_an_estimate_of_too_much_live_data_dismisses_no_hold(scene, monkeypatch):
    on_volume(scene, 8192)
    holds(scene, 5200)
    monkeypatch.setattr(LiveData, "estimate", AsyncMock(return_value=1950 * MIB))
    assert (timeless(fill(scene)), len(scene.tickets)) == ("NoDiskSpace", 30)


def test_an_etcd_that_was_rescued_since_the_sample_keeps_its_tickets(scene):
    on_volume(scene, 8192)
    holds(scene, 5200)
    scene.before("range", lambda: scene.world.set_nospace(False))
    timeless(fill(scene))
    assert (len(scene.tickets), scene.protector.holds) == (256, False)


def test_early_compaction_alone_writes_no_tickets_where_no_hold_can_come(scene):
    scene.world.keys.clear()
    scene.target = replace(scene.target, volume_size=None)
    assert timeless(scene.step(replace(BOTH, rescue=False))) == "SizeUnknown"
    assert not scene.world.keys


def test_too_much_live_data_is_no_hold(scene):
    on_volume(scene, 4096)
    holds(scene, 1900)
    scene.live = 1950 * MIB
    assert (timeless(fill(scene)), len(scene.tickets)) == ("LiveDataTooLarge", 256)


def test_a_rescue_that_another_process_has_begun_meanwhile_is_no_hold(scene):
    on_volume(scene, 8192)
    holds(scene, 5200)
    scene.use(1)
    scene.world.nospace = True
    scene.before("txn", lambda: scene.move_tickets(1))
    assert timeless(scene.step(RESCUE)) == "Rescuing"
    assert (len(scene.tickets), scene.protector.holds) == (255, False)


def test_a_volume_that_cannot_hold_one_fill_of_this_writer_stays_full(scene):
    on_volume(scene, 4096)

    async def main():
        holds(scene, 1200)
        first = await fill(scene)
        holds(scene, 1, earlier=1200)
        return first, await fill(scene)

    assert timeless(main()) == ("NoDiskSpace", "NoDiskSpace")


@pytest.mark.parametrize(("allowed", "live"), [(BOTH, 1000), (replace(BOTH, rescue=False), 10)])
def test_a_person_is_paged_also_if_something_else_keeps_etcd_full(scene, allowed, live):
    on_volume(scene, 8192)
    holds(scene, 5400)
    scene.live = live * MIB

    async def main():
        if not allowed.rescue:
            await scene.grow(allowed)
        for _ in range(3):
            await fill(scene, allowed)
        return scene.protector.holds, scene.protector.condition.message

    pages, told = timeless(main())
    assert pages
    assert told.endswith("Stop the client that fills etcd, and run `etcdmaint rescue`.")


def test_nobody_is_paged_for_a_writer_that_has_stopped(scene):
    on_volume(scene, 8192)
    holds(scene, 5200)

    async def main():
        await scene.grow(BOTH)
        for _ in range(3):
            await scene.sleep(15)
            reason = await scene.step(BOTH)
        return reason, scene.protector.holds

    assert timeless(main()) == ("NoDiskSpace", False)


def test_a_writer_of_the_smaller_part_is_not_named(scene):
    on_volume(scene, 8192)
    holds(scene, 5200)
    scene.cause = IncidentCause(resource="configmaps", writer="price-syncer", percent=40)
    timeless(fill(scene))
    assert "Stop the client that fills etcd" in scene.protector.condition.message


def test_a_hold_ends_when_the_regular_compaction_has_made_room(scene):
    on_volume(scene, 8192)
    holds(scene, 5200)

    async def main():
        await scene.grow(BOTH)
        await scene.sleep(20)
        scene.use(0.1)
        return await scene.step(BOTH)

    assert (timeless(main()), scene.protector.holds) == ("Protected", False)


def test_a_short_log_is_an_obstacle_only_to_a_writer_that_goes_on(scene):
    on_volume(scene, 2400)

    async def main():
        scene.shown["log"] = RaftLog(10 * MIB, 10 * MIB)
        return [await fill(scene), await fill(scene)]

    assert timeless(main()) == ["Rescued", "NoDiskSpace"]


@pytest.mark.parametrize(
    ("version", "volume", "counted", "is_protected", "told"),
    [
        ("3.7.3", 8192, 5200, False, "member m1 could fill its volume of 8Gi"),
        ("3.7.3", 8192, 0, True, "Quota protection may have left etcd full"),
        ("3.7.3", 8192, 0, False, ""),
        ("3.7.3", 0, 5200, True, ""),
        ("3.5.21", 0, 5200, False, "--snapshot-count"),
        ("3.5.21", 0, 2100, False, ""),
    ],
)
def test_a_person_is_warned(scene, version, volume, counted, is_protected, told):
    runs(scene, version)
    on_volume(scene, volume)
    holds(scene, counted)
    scene.use(1)

    async def main():
        return await log_warning(await scene.connect(), scene.target, is_protected=is_protected)

    warning = timeless(main())
    assert told in warning
    assert bool(warning) is bool(told)


@pytest.mark.parametrize(("counted", "is_held"), [(3300, False), (3700, True)])
def test_the_smallest_quota_ends_a_fill_for_a_warning_as_for_a_hold(scene, counted, is_held):
    on_volume(scene, 8192)
    holds(scene, counted)
    scene.world.members[1].quota *= 2
    scene.use(1)

    async def main():
        warning = await log_warning(await scene.connect(), scene.target, is_protected=True)
        return "could fill its volume" in warning, await fill(scene) == "NoDiskSpace"

    assert timeless(main()) == (is_held, is_held)
