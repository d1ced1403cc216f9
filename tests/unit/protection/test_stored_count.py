"""The count of the raft log outlasts the process that has made it. The etcd is a fake."""

from dataclasses import replace

import pytest

from etcdmaint.etcd._raft_log import LogReading
from etcdmaint.etcd.access import Access
from etcdmaint.health._stored_log import LOG_KEY, TTL
from etcdmaint.protection._early_compaction.growth import Retention
from etcdmaint.protection.protector import Protection
from tests.unit.defrag.pretended import MIB, now, timeless

from .protected import BOTH, QUOTA, RESCUE, Protected, fill, on_volume, runs


@pytest.fixture
def scene(monkeypatch):
    scene = Protected(monkeypatch, alike=True)
    scene.live = 10 * MIB
    logs(scene, 0)
    return scene


def logs(scene, entries, snapshots=0, started=1.0):
    """Old members have logged so many more entries of 1 MiB, and taken so many more snapshots."""
    index = 10**8 + entries
    reading = LogReading((900_000 + entries) * MIB, 1000 + snapshots, started, index, index)
    scene.shown["log_reading"] = reading


def restart(scene):
    scene.protector, scene.target = None, replace(scene.target, access=Access())


async def follow(scene, *entries, **changes):
    for each in entries:
        logs(scene, each, **changes)
        await scene.sleep(TTL / 5)
        await scene.step(RESCUE)


@pytest.mark.parametrize(
    ("since", "reason"),
    [
        pytest.param({}, "NoDiskSpace", id="nothing has happened"),
        pytest.param({"started": 1.4}, "NoDiskSpace", id="the host's clock was adjusted"),
        pytest.param({"started": 900.0}, "Rescued", id="a restart or a restore"),
    ],
)
def test_a_new_process_goes_on_from_the_stored_count(scene, since, reason):
    on_volume(scene, 8192)

    async def main():
        await follow(scene, 0, 100, 3000)
        restart(scene)
        logs(scene, 5000, **since)
        return await fill(scene)

    assert timeless(main()) == reason


@pytest.mark.parametrize(("later", "reason"), [(100, "Rescued"), (4000, "NoDiskSpace")])
def test_after_a_snapshot_only_what_was_logged_since_the_stored_count_may_be_held(
    scene, later, reason
):
    on_volume(scene, 8192)

    async def main():
        await follow(scene, 0, 5000)
        restart(scene)
        logs(scene, 5000 + later, snapshots=1)
        return await fill(scene)

    assert timeless(main()) == reason


def test_it_is_written_once_for_each_snapshot_and_its_lease_is_kept(scene):
    on_volume(scene, 8192)

    async def main():
        await follow(scene, 0, 100)
        first = scene.world.keys[LOG_KEY]
        await follow(scene, *range(200, 900, 100))
        assert scene.world.keys[LOG_KEY] == first
        await follow(scene, 1000, snapshots=1)
        second = scene.world.keys[LOG_KEY]
        assert (second.lease, second.value == first.value) == (first.lease, False)
        await follow(scene, 1100, snapshots=1)
        assert scene.world.keys[LOG_KEY] == second
        assert now() < scene.world.leases[first.lease][1] <= now() + TTL

    timeless(main())


@pytest.mark.parametrize("puts", [0, 1])
def test_a_count_is_stored_only_with_the_size_of_an_entry(scene, puts):
    on_volume(scene, 8192)
    scene.shown["log_reading"] = LogReading(80 * MIB, 0, 1.0, 5000, puts)
    timeless(scene.step(RESCUE))
    assert (LOG_KEY in scene.world.keys) is bool(puts)


@pytest.mark.parametrize("why", ["no log can be an obstacle", "it would arm NOSPACE", "a pause"])
def test_nothing_is_written(scene, why):
    on_volume(scene, 0 if "obstacle" in why else 8192)
    scene.use(1 if "NOSPACE" in why else 0.1)
    scene.target = replace(scene.target, paused="an annotation" * ("pause" in why))
    timeless(follow(scene, 0, 100))
    assert LOG_KEY not in scene.world.keys


@pytest.mark.parametrize(("room", "is_stored"), [(MIB // 2, False), (2 * MIB, True)])
def test_nothing_is_written_into_the_last_mib_of_the_quota(scene, room, is_stored):
    scene.live = QUOTA - room
    on_volume(scene, 8192)
    scene.world.resize(QUOTA - room, QUOTA - room)
    timeless(follow(scene, 0, 100))
    assert (LOG_KEY in scene.world.keys) is is_stored


@pytest.mark.parametrize(
    "damage",
    [
        lambda _: b"\xff",
        lambda _: b"[" * 10**5,
        lambda value: value.replace(b'"v":1', b'"v":2'),
        lambda value: value.replace(b'"least":', b'"least":-'),
        lambda value: value.replace(b'"unplaced":0', b'"unplaced":Infinity'),
        lambda value: value.replace(b'"pace"', b'"other"'),
    ],
)
def test_a_value_that_cannot_be_read_counts_as_none(scene, damage):
    on_volume(scene, 8192)

    async def main():
        await follow(scene, 0, 5000)
        key = scene.world.keys[LOG_KEY]
        scene.world.keys[LOG_KEY] = key._replace(value=damage(key.value))
        restart(scene)
        return await fill(scene)

    assert timeless(main()) == "Rescued"


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize(
    ("version", "third"),
    [("3.4.37", "LogFillsMemory"), ("3.5.21", "LogFillsMemory"), ("3.6.5", "Rescued")],
)
def test_before_3_6_memory_bears_two_quotas_from_the_first_action_on(
    scene, version, third, restarts
):
    runs(scene, version)

    async def main():
        await follow(scene, 0)
        reasons = []
        for held in 9000, 11_000, 13_000:
            logs(scene, held)
            reasons.append(await fill(scene))
            told = scene.protector.condition.message
            if restarts:
                restart(scene)
        return reasons, told

    reasons, told = timeless(main())
    assert reasons == ["Rescued", "Rescued", third]
    assert ("--snapshot-count" in told) is (third != "Rescued")


@pytest.mark.parametrize(
    ("allowed", "snapshots", "reason"),
    [
        pytest.param(BOTH, 0, "LogFillsMemory", id="another replica has compacted"),
        pytest.param(BOTH, 1, "Rescued", id="a snapshot has freed the memory"),
        pytest.param(
            Protection(Retention(3600, 3600), True), 0, "Rescued", id="none has compacted"
        ),
    ],
)
def test_the_first_action_may_be_an_early_compaction(scene, allowed, snapshots, reason):
    runs(scene, "3.5.21")

    async def main():
        await scene.grow(allowed)
        restart(scene)
        logs(scene, 3500, snapshots)
        return await fill(scene)

    assert timeless(main()) == reason


@pytest.mark.parametrize(("minutes", "reason"), [(1, "NoDiskSpace"), (11, "Rescued")])
def test_a_missed_reading_lets_no_writer_in_and_lasting_silence_causes_no_hold(
    scene, minutes, reason
):
    on_volume(scene, 8192)

    async def main():
        await follow(scene, 0, 5000)
        scene.world.tells = False
        await scene.sleep(60 * minutes)
        return await fill(scene)

    assert timeless(main()) == reason
