"""Protection lets a writer go on only while the members can bear its raft log. The etcd is a fake."""

from dataclasses import replace

import pytest

from etcdmaint.api.protection import IncidentCause
from etcdmaint.cli.runs._log_warning import log_warning
from etcdmaint.etcd._local_disk import MeasuredDisk
from etcdmaint.etcd._raft_log import RaftLog
from etcdmaint.protection._early_compaction.growth import Retention
from etcdmaint.protection.protector import Protection
from tests.unit.defrag.pretended import MIB, timeless

from .protected import Protected

RESCUE = Protection(rescue=True)
BOTH = Protection(Retention(10, 5), rescue=True)
AGE = 900_000 * MIB
"""What a member has logged in some weeks."""


@pytest.fixture
def scene(monkeypatch):
    scene = Protected(monkeypatch, alike=True)  # A larger quota would need a larger volume.
    scene.fill()  # It has tickets.
    scene.world.nospace, scene.live = False, 10 * MIB
    return scene


def holds(scene, counted, mean=0, earlier=0):
    """So many MiB follow the last snapshot, and `earlier` ones came before it."""
    scene.shown["log"] = RaftLog(AGE + (earlier + counted) * MIB, counted * MIB, mean * MIB)


def runs(scene, version):
    for member in scene.world.members.values():
        member.version = version


def on_volume(scene, size):
    scene.target = replace(scene.target, volume_size=size * MIB)


async def fill(scene, allowed=RESCUE):
    await scene.sleep(40)
    scene.use(1)
    scene.world.set_nospace(True)
    scene.writes.clear()
    reason = await scene.step(allowed)
    if reason == "Rescued":
        await scene.step(allowed)
    return reason


@pytest.mark.parametrize("version", ["3.5.21", "3.7.3"])
@pytest.mark.parametrize(("held", "reason"), [(4000, "Protected"), (5200, "NoDiskSpace")])
def test_history_stays_if_further_writes_would_fill_the_disk(scene, version, held, reason):
    runs(scene, version)
    on_volume(scene, 8192)
    holds(scene, held)
    assert timeless(scene.grow(BOTH)) == reason
    assert bool(scene.compactions) is (reason == "Protected")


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


def test_live_data_makes_the_next_fill_smaller(scene):
    on_volume(scene, 8192)
    holds(scene, 3700)
    scene.live = 1000 * MIB
    assert timeless(fill(scene)) == "Rescued"


@pytest.mark.parametrize(
    ("wal", "reason"), [(3000, "NoDiskSpace"), (366, "Rescued"), (0, "Rescued")]
)
def test_a_measured_log_needs_no_count_and_one_member_is_enough(scene, wal, reason):
    def measure(status):
        return MeasuredDisk(2300 * MIB, wal * MIB) if status.header.member_id == 3 else None

    scene.target = replace(scene.target, measure_disk=measure)
    assert timeless(fill(scene)) == reason


def test_a_hold_names_the_writer_and_ends_when_etcd_has_released_its_log(scene):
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
        return await fill(scene, BOTH)

    assert (timeless(main()), scene.protector.holds) == ("Rescued", False)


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
    assert "further writes" not in told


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


def test_a_burst_in_which_nothing_was_compacted_is_no_first_action(scene):
    runs(scene, "3.5.21")
    holds(scene, 1500)

    async def main():
        await scene.grow(Protection(Retention(3600, 3600), rescue=True))
        holds(scene, 5000)
        return await fill(scene)

    assert timeless(main()) == "Rescued"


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
    ("version", "third"),
    [("3.4.37", "LogFillsMemory"), ("3.5.21", "LogFillsMemory"), ("3.6.5", "Rescued")],
)
def test_before_3_6_memory_bears_two_quotas_from_the_first_action_on(scene, version, third):
    runs(scene, version)

    async def main():
        reasons = []
        for held in 9000, 11_000, 13_000:
            holds(scene, held)
            reasons.append(await fill(scene))
        told = scene.protector.condition.message
        holds(scene, 9000, earlier=13_000)
        return [*reasons, await fill(scene)], told

    reasons, told = timeless(main())
    assert reasons == ["Rescued", "Rescued", third, "Rescued"]
    assert ("--snapshot-count" in told) is (third != "Rescued")


def test_a_replica_that_has_left_the_compactions_to_another_holds_too(scene):
    runs(scene, "3.5.21")
    holds(scene, 1500)

    async def main():
        for percent in 70, 74, 78, 82:
            await scene.sleep(30)
            scene.use(percent / 100)
            scene.announce(scene.world.revision - 1000)
            await scene.step(BOTH)
        holds(scene, 5000)
        return await fill(scene, BOTH)

    assert (timeless(main()), scene.compactions) == ("LogFillsMemory", [])


@pytest.mark.parametrize(("minutes", "reason"), [(1, "LogFillsMemory"), (11, "Rescued")])
def test_a_missed_reading_ends_no_hold_and_lasting_silence_causes_none(scene, minutes, reason):
    runs(scene, "3.5.21")

    async def main():
        for held in 2000, 4000, 6000:
            holds(scene, held)
            await fill(scene)
        scene.world.tells = False
        await scene.sleep(60 * minutes)
        return await fill(scene)

    assert timeless(main()) == reason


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
