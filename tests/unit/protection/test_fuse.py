"""Protection lets a writer go on only while the members can bear its raft log. The etcd is a fake."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.custom_resources.protection import IncidentCause
from etcdmaint.cli.protection import log_warning as _log_warning
from etcdmaint.cli.protection.log_warning import log_warning
from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.defrag.runner import Runner
from etcdmaint.etcd.local.disk import MeasuredDisk
from etcdmaint.etcd.target import SettingNames
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.protection.contents import ValueSizeCache
from etcdmaint.protection.early_compaction.growth import Retention
from etcdmaint.protection.entry_sizes.past_writes import PastWrites
from etcdmaint.protection.readiness import AllowedActions
from etcdmaint.protection.rescue.live_data import LiveDataMeter
from tests.unit.defrag.pretended import MIB, QUOTA, timeless

from .protected import BOTH, RESCUE, fill, on_volume, runs, with_log, with_tickets

STOP = "Stop the client that fills etcd, and run `etcdmaint rescue`."


@pytest.fixture
def scene(monkeypatch):
    return with_tickets(monkeypatch)


@pytest.mark.parametrize("version", ["3.5.21", "3.7.3"])
@pytest.mark.parametrize(("held", "reason"), [(3300, "Protected"), (5200, "NoDiskSpace")])
def test_history_stays_if_further_writes_would_fill_the_disk(scene, version, held, reason):
    runs(scene, version)
    on_volume(scene, 8192)
    with_log(scene, held)
    assert timeless(scene.grow(BOTH)) == reason
    assert bool(scene.compactions) is (reason == "Protected")


@pytest.mark.parametrize(
    ("counted", "reason"),
    [
        pytest.param(3200, "Rescued", id="a fill and the reserve fit"),
        pytest.param(3700, "NoDiskSpace", id="the reserve does not"),
        pytest.param(7000, "NoDiskSpace", id="the log seems larger than the volume"),
    ],
)
def test_the_rescue_needs_room_for_one_more_fill(scene, counted, reason):
    on_volume(scene, 8192)
    with_log(scene, counted)
    assert timeless(fill(scene)) == reason
    assert ("defragment" in scene.writes) is (reason == "Rescued")


@pytest.mark.parametrize(("memory", "reason"), [(64 << 30, "Rescued"), (4 << 30, "LogFillsMemory")])
def test_the_full_file_stands_for_a_quota_that_is_not_known(scene, memory, reason):
    runs(scene, "3.5.21")
    for member in scene.world.members.values():
        member.quota = 0
    scene.target = replace(scene.target, memory_size=memory, snapshot_count=10_000)
    scene.entry = MIB
    assert timeless(fill(scene)) == reason


def test_live_data_makes_the_next_fill_smaller_and_its_copy_needs_that_room(scene):
    on_volume(scene, 8192)
    with_log(scene, 3700)
    scene.live = 1000 * MIB
    assert timeless(fill(scene)) == "NoDiskSpace"


@pytest.mark.parametrize(("held", "reason"), [(3300, "NoDiskSpace"), (4400, "Protected")])
def test_early_compaction_leaves_room_for_a_copy_unless_that_is_lost(
    scene, monkeypatch, held, reason
):
    on_volume(scene, 8192)
    with_log(scene, held)
    monkeypatch.setattr(ValueSizeCache, "latest", ValueSizes.from_size_counts([(MIB, 1600)]))
    assert timeless(scene.grow(replace(BOTH, rescue=False))) == reason


def test_early_compaction_goes_on_if_the_disk_is_full_before_the_quota(scene):
    on_volume(scene, 2156)
    with_log(scene, 300)
    timeless(scene.grow(BOTH))
    assert scene.compactions


@pytest.mark.parametrize(("entry", "reason"), [(40_000, "Rescued"), (400_000, "NoDiskSpace")])
def test_a_process_that_finds_etcd_full_judges_by_the_latest_changes(scene, entry, reason):
    on_volume(scene, 4096)
    scene.entry = entry
    assert timeless(fill(scene)) == reason


def test_heartbeats_after_a_burst_do_not_hide_it_from_such_a_process(scene):
    on_volume(scene, 4096)
    scene.past = PastWrites(latest_bytes_per_revision=600, uncompacted_revisions=3000)
    assert timeless(fill(scene)) == "NoDiskSpace"


def test_a_hold_outlasts_a_pause_of_the_writer_among_heartbeats(scene):
    on_volume(scene, 4096)
    scene.entry = MIB

    async def main():
        await scene.grow(BOTH)
        scene.entry = 600
        for beat in range(1, 40):
            await scene.sleep(15)
            scene.use(0.82 + beat / 100_000)
            await scene.step(BOTH)

    timeless(main())
    assert not scene.compactions


@pytest.mark.parametrize(
    ("size", "flag"), [("memory_size", "--memory-size"), ("volume_size", "--volume-size")]
)
def test_an_unknown_size_is_never_stored_as_a_hold_and_stating_it_ends_that(scene, size, flag):
    known = scene.target
    scene.target = replace(known, setting_names=SettingNames(**{size: "spec.size"}), **{size: None})
    scene.entry = MIB

    async def main():
        assert await scene.grow(BOTH) == "SizeUnknown"
        assert "is not known: set spec.size" in scene.protector.condition.message
        assert f"`etcdmaint rescue {flag}=SIZE`" in scene.protector.condition.message
        assert [await fill(scene, BOTH) for _ in range(3)] == ["SizeUnknown"] * 3
        assert (len(scene.tickets), scene.compactions) == (256, [])
        scene.target = known
        return await scene.step(BOTH)

    assert timeless(main()) == "Rescued"


def test_a_hold_for_an_unknown_size_does_not_ask_all_members_each_second(scene):
    scene.target = replace(scene.target, memory_size=None)
    scene.entry = MIB

    async def main():
        await fill(scene)
        scene.world.awaited.clear()
        await scene.sleep(2)
        return await scene.step(RESCUE)

    assert (timeless(main()), scene.world.awaited.count("metrics")) == ("SizeUnknown", 1)


def test_a_stored_hold_outlasts_the_correction_of_its_size(scene):
    known = scene.target
    scene.target = replace(known, memory_size=4096 * MIB)
    scene.entry = MIB

    async def main():
        assert await fill(scene) == "LogFillsMemory"
        assert scene.protector.condition.message.endswith(
            f"4Gi of memory (stated). {STOP} If that size is wrong, also correct --memory-size."
        )
        scene.target = known
        first = await fill(scene)
        scene.target, scene.protector = replace(known, memory_size=None), None
        return first, await fill(scene)

    assert timeless(main()) == ("LogFillsMemory", "ProtectionHolds")


@pytest.mark.parametrize(("free", "reason"), [(2300, "NoDiskSpace"), (2700, "Rescued")])
def test_a_measured_log_counts_and_one_member_is_enough(scene, free, reason):
    def measure(status):
        return MeasuredDisk(free * MIB, 3000 * MIB) if status.header.member_id == 3 else None

    scene.target = replace(scene.target, measure_disk=measure)
    with_log(scene, 0)
    assert timeless(fill(scene)) == reason


def test_a_hold_names_the_writer_and_outlasts_the_log_and_the_process(scene):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    scene.cause = IncidentCause(resource="configmaps", writer="price-syncer", percent=97)

    async def main():
        await scene.grow(BOTH)
        assert (
            "Stop price-syncer. Then run `etcdmaint compact --interval=5s`, "
            "or `etcdmaint rescue` if etcd is full."
        ) in scene.protector.condition.message
        for _ in range(50):
            assert await fill(scene, BOTH) == "NoDiskSpace"
        assert (
            "8Gi (stated) with its write-ahead log. Stop price-syncer, and run `etcdmaint rescue`."
        ) in scene.protector.condition.message
        assert scene.protector.is_on_hold_near_quota
        with_log(scene, 1)
        assert await fill(scene, BOTH) == "NoDiskSpace"
        scene.protector = None
        return await fill(scene, BOTH)

    assert (timeless(main()), scene.protector.is_on_hold_near_quota) == ("ProtectionHolds", True)
    assert scene.protector.condition.message.endswith(
        "Stop price-syncer, and run `etcdmaint rescue`."
    )
    assert not {"defragment", "disarm", "compact"} & set(scene.writes)


POLICY = {"unattended": True, "created_by_policy": True}


@pytest.mark.parametrize("asked", [POLICY, {"unattended": True}, {}])
@pytest.mark.parametrize("allowed", [BOTH, replace(BOTH, rescue=False)])
def test_no_run_ends_a_hold(scene, allowed, asked):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    scene.world.keys.clear()

    async def main():
        await scene.step(allowed)  # It writes the tickets, also without the rescue.
        await fill(scene, allowed)

    timeless(main())
    with_log(scene, 1)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.awaited.clear()
    state = scene.run(**asked).state
    assert (state.reason, scene.writes) == ("ProtectionHolds", [])
    assert "Stop the client that fills etcd, and run `etcdmaint rescue`" in state.message


@pytest.mark.parametrize(("held", "reason"), [(5200, "ProtectionHolds"), (2000, "Complete")])
def test_a_policys_run_that_comes_before_the_decision_asks_the_rule_itself(scene, held, reason):
    on_volume(scene, 8192)
    with_log(scene, held)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.nospace = True
    assert scene.run(**POLICY).state.reason == reason
    assert scene.world.nospace is (reason != "Complete")


@pytest.mark.parametrize(
    ("sizes", "entry", "reason"),
    [
        pytest.param({"memory_size": 4 << 30}, MIB, "ProtectionHolds", id="large entries"),
        pytest.param({"memory_size": 4 << 30}, 2000, "Complete", id="small entries"),
        pytest.param({"memory_size": 4 << 30}, None, "Complete", id="no history and no log"),
        pytest.param({"memory_size": None, "volume_size": None}, MIB, "Complete", id="no sizes"),
    ],
)
def test_a_policys_run_judges_by_the_latest_changes_and_by_known_sizes(scene, sizes, entry, reason):
    scene.target = replace(scene.target, **sizes)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.nospace = True
    deps = scene.dependencies(wait_limit_seconds=0.0, **POLICY)
    sweep = Runner(
        replace(deps, read_raft_entry_bytes=AsyncMock(return_value=entry)), connect=scene.connect
    )
    assert timeless(sweep.run(scene.state)).state.reason == reason


@pytest.mark.parametrize(("live", "reason"), [(1600, "Complete"), (100, "ProtectionHolds")])
def test_without_history_a_policys_run_admits_only_what_the_live_data_leaves(scene, live, reason):
    scene.target = replace(scene.target, memory_size=8 << 30)
    with_log(scene, 100)
    scene.shown["heap_goal_bytes"] = 2000 * MIB
    scene.world.resize(2048 * MIB, live * MIB)
    scene.world.nospace = True
    assert scene.run(**POLICY).state.reason == reason


@pytest.mark.parametrize(("memory", "reason"), [(12, "Rescued"), (11, "LogFillsMemory")])
def test_the_writes_after_the_last_reading_count_with_the_fill(scene, monkeypatch, memory, reason):
    scene.target = replace(scene.target, memory_size=memory << 30)
    scene.entry = MIB
    scene.shown["heap_goal_bytes"] = 100 * MIB

    async def main():
        await scene.grow(BOTH)
        monkeypatch.setattr(type(await scene.connect()), "metrics", AsyncMock(return_value=None))
        return await fill(scene)

    assert timeless(main()) == reason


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
    with_log(scene, 5200)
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
    with_log(scene, 3000)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.nospace = True
    scene.before("defragmented", lambda: with_log(scene, 3700))
    assert (scene.run(**POLICY).state.defragmented, scene.world.nospace) == (3, False)


@pytest.mark.parametrize(("spent", "reason"), [(0, "NoDiskSpace"), (6, "Rescued")])
def test_one_small_file_prevents_a_hold_only_if_a_rescue_has_left_it(scene, spent, reason):
    on_volume(scene, 8192)
    with_log(scene, 3700)
    scene.move_tickets(spent)
    scene.use(1)
    scene.world.members[3].db_size = scene.world.members[3].in_use = scene.live
    scene.world.nospace = True
    assert timeless(scene.step(RESCUE)) == reason


@pytest.mark.parametrize("spent", [0, 2, 6])
def test_spent_tickets_and_a_small_file_do_not_let_a_policys_run_pass(scene, spent):
    on_volume(scene, 8192)
    with_log(scene, 3700)
    scene.move_tickets(spent)
    scene.world.resize(2048 * MIB, scene.live)
    scene.world.members[3].db_size = scene.live
    scene.world.nospace = True
    state = scene.run(**POLICY).state
    assert (state.reason, state.defragmented, scene.world.nospace) == ("ProtectionHolds", 0, True)


def test_an_estimate_of_too_much_live_data_dismisses_no_hold(scene, monkeypatch):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    monkeypatch.setattr(LiveDataMeter, "estimate", AsyncMock(return_value=1950 * MIB))
    assert (timeless(fill(scene)), len(scene.tickets)) == ("NoDiskSpace", 30)


def test_an_etcd_that_was_rescued_since_the_sample_keeps_its_tickets(scene):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    scene.before("range", lambda: scene.world.set_nospace(False))
    timeless(fill(scene))
    assert (len(scene.tickets), scene.protector.is_on_hold_near_quota) == (256, False)


def test_too_much_live_data_is_no_hold(scene):
    on_volume(scene, 4096)
    with_log(scene, 1900)
    scene.live = 1950 * MIB
    assert (timeless(fill(scene)), len(scene.tickets)) == ("LiveDataTooLarge", 256)


def test_a_rescue_that_another_process_has_begun_meanwhile_is_no_hold(scene):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    scene.use(1)
    scene.world.nospace = True
    scene.before("txn", lambda: scene.move_tickets(1))
    assert timeless(scene.step(RESCUE)) == "Rescuing"
    assert (len(scene.tickets), scene.protector.is_on_hold_near_quota) == (255, False)


def test_a_volume_that_cannot_hold_one_fill_of_this_writer_stays_full(scene):
    on_volume(scene, 4096)

    async def main():
        with_log(scene, 1200)
        first = await fill(scene)
        with_log(scene, 1)
        return first, await fill(scene)

    assert timeless(main()) == ("NoDiskSpace", "NoDiskSpace")


@pytest.mark.parametrize(("allowed", "live"), [(BOTH, 1000), (replace(BOTH, rescue=False), 10)])
def test_a_person_is_paged_also_if_something_else_keeps_etcd_full(scene, allowed, live):
    on_volume(scene, 8192)
    with_log(scene, 5400)
    scene.live = live * MIB

    async def main():
        if not allowed.rescue:
            await scene.grow(allowed)
        for _ in range(3):
            await fill(scene, allowed)
        return scene.protector.is_on_hold_near_quota, scene.protector.condition.message

    pages, told = timeless(main())
    assert pages
    assert STOP in told


def test_nobody_is_paged_for_a_writer_that_has_stopped(scene):
    on_volume(scene, 8192)
    with_log(scene, 5200)

    async def main():
        await scene.grow(BOTH)
        for _ in range(3):
            await scene.sleep(15)
            reason = await scene.step(BOTH)
        return reason, scene.protector.is_on_hold_near_quota

    assert timeless(main()) == ("NoDiskSpace", False)


def test_a_writer_of_the_smaller_part_is_not_named(scene):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    scene.cause = IncidentCause(resource="configmaps", writer="price-syncer", percent=40)
    timeless(fill(scene))
    assert "Stop the client that fills etcd" in scene.protector.condition.message


@pytest.mark.parametrize(
    ("pause", "needs_room", "makes_up"),
    [
        pytest.param(25, False, True, id="two intervals of writes fit"),
        pytest.param(19, False, False, id="NOSPACE would stop this writer"),
        pytest.param(25, True, False, id="the regular round would be left out"),
    ],
)
@pytest.mark.parametrize("interval", [300, 0], ids=["stated", "noticed"])
def test_a_hold_makes_up_for_a_regular_round_and_costs_no_other(
    scene, pause, needs_room, makes_up, interval
):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    scene.values = ValueSizes.from_size_counts([(MIB, 300)])
    allowed = AllowedActions(Retention(75, 10, interval, needs_room))

    async def main():
        for percent in range(15, 100, 3):
            await scene.sleep(pause)
            scene.use(percent / 100)
            if percent == 15:
                scene.compacted = scene.world.revision
            if percent == 51:
                scene.announce(scene.compacted)
            await scene.step(allowed)

    timeless(main())
    key = scene.world.keys[COMPACT_REV_KEY]
    assert (scene.compactions, key.version) == ([key.mod_revision - 1] * makes_up, 1)


@pytest.mark.parametrize("is_new", [False, True], ids=["the same process", "a new process"])
def test_a_hold_lasts_while_no_step_has_room(scene, is_new):
    on_volume(scene, 8192)
    with_log(scene, 5200)

    async def main():
        assert await scene.grow(BOTH) == "NoDiskSpace"
        scene.values = ValueSizes.from_size_counts([(QUOTA // 4, 2)])
        if is_new:
            scene.protector = None
        reasons = []
        for percent in range(83, 95):
            await scene.sleep(10)
            scene.use(percent / 100)
            reasons.append(await scene.step(BOTH))
        return reasons

    # A new process first has to know some history that is old enough.
    assert set(timeless(main())[2 * is_new :]) == {"NoDiskSpace"}
    assert not scene.compactions


def test_a_full_etcd_is_promised_no_rescue_before_that_is_decided(scene, monkeypatch):
    on_volume(scene, 8192)
    with_log(scene, 5200)
    told = []
    monkeypatch.setattr(scene, "event", lambda _severity, _reason, message: told.append(message))
    assert timeless(fill(scene)) == "NoDiskSpace"
    assert told[0] == "etcd is full. Checking whether it can be rescued."


def test_a_hold_ends_when_the_regular_compaction_has_made_room(scene):
    on_volume(scene, 8192)
    with_log(scene, 5200)

    async def main():
        await scene.grow(BOTH)
        await scene.sleep(20)
        scene.use(0.1)
        return await scene.step(BOTH)

    assert (timeless(main()), scene.protector.is_on_hold_near_quota) == ("Protected", False)


@pytest.mark.parametrize(
    ("version", "sizes", "counted", "entry", "told"),
    [
        (
            "3.7.3",
            {"volume_size": 8 << 30},
            5200,
            MIB,
            "member m1 could fill its volume of 8Gi (stated)",
        ),
        ("3.7.3", {"volume_size": 8 << 30}, 0, MIB, ""),
        ("3.7.3", {"memory_size": 4 << 30}, 0, MIB, "member m1 could run out of its 4Gi"),
        ("3.7.3", {"memory_size": 4 << 30}, 0, 2000, ""),
        ("3.5.21", {"memory_size": None}, 5200, MIB, "memory, whose size is not known"),
        ("3.5.21", {"memory_size": None}, 2100, MIB, ""),
    ],
)
def test_a_person_is_warned(scene, monkeypatch, version, sizes, counted, entry, told):
    runs(scene, version)
    scene.target = replace(scene.target, **sizes)
    monkeypatch.setattr(_log_warning, "read_bytes_per_revision", AsyncMock(return_value=entry))
    with_log(scene, counted)
    scene.use(1)

    async def main():
        return await log_warning(await scene.connect(), scene.target, is_held=False)

    warning = timeless(main())
    assert told in warning
    assert bool(warning) is bool(told)


@pytest.mark.parametrize("is_full", [True, False])
def test_a_warning_takes_only_a_full_file_for_a_quota_that_is_not_known(
    scene, monkeypatch, is_full
):
    runs(scene, "3.5.21")
    scene.use(1)
    scene.world.nospace = is_full
    for member in scene.world.members.values():
        member.quota = 0
    scene.target = replace(scene.target, memory_size=4 << 30)
    monkeypatch.setattr(_log_warning, "read_bytes_per_revision", AsyncMock(return_value=MIB))

    async def main():
        return await log_warning(await scene.connect(), scene.target, is_held=False)

    assert ("member m1 could run out of its 4Gi" in timeless(main())) is is_full


@pytest.mark.parametrize(("counted", "is_held"), [(3200, False), (3700, True)])
def test_the_smallest_quota_ends_a_fill_for_a_warning_as_for_a_hold(scene, counted, is_held):
    on_volume(scene, 8192)
    with_log(scene, counted)
    scene.world.members[1].quota *= 2
    scene.use(1)

    async def main():
        warning = await log_warning(await scene.connect(), scene.target, is_held=False)
        return "could fill its volume" in warning, await fill(scene) == "NoDiskSpace"

    assert timeless(main()) == (is_held, is_held)
