"""What protection does, and says, while the size of a volume or of the memory is unknown."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.etcd.host import Host, HostCapacity, LogVolume
from etcdmaint.etcd.target import SettingNames
from etcdmaint.protection.unknown_sizes import UnknownSizes
from tests.unit.defrag.pretended import BEGINNING, MIB, QUOTA, timeless
from tests.unit.protection.parts import GIB, ROOMY
from tests.unit.protection.protected import BOTH, RESCUE, fill, with_tickets

EARLY = replace(BOTH, rescue=False)
FLAGS = {"volume_size": "--volume-size", "memory_size": "--memory-size"}


@pytest.fixture
def scene(monkeypatch):
    scene = with_tickets(monkeypatch)
    scene.use(0.1)
    return scene


def state(scene, **fields):
    scene.target = replace(scene.target, **fields)


@pytest.mark.parametrize("allowed", [EARLY, RESCUE, BOTH])
@pytest.mark.parametrize("missing", [["volume_size"], ["memory_size"], list(FLAGS)])
def test_the_first_step_names_each_missing_size_and_stating_it_ends_that(scene, allowed, missing):
    async def main():
        state(scene, **dict.fromkeys(missing))
        assert await scene.step(allowed) == "SizeUnknown"
        found = scene.protector.condition
        assert found.status is False
        assert [name for name, flag in FLAGS.items() if flag in found.message] == missing
        assert ("neither rescued" in found.message) == ("volume_size" in missing)
        assert ("Early compaction works" in found.message) == bool(allowed.retention)
        assert ("root and etcd's user" in found.message) == (missing == list(FLAGS))
        state(scene, **ROOMY)
        assert await scene.step(allowed) == "Protected"

    timeless(main())


def test_the_operator_names_the_object_of_both_fields_once_and_no_user():
    fields = SettingNames(volume_size="spec.a of the Object", memory_size="spec.b of the Object")
    found = UnknownSizes(fields, volume=True, memory=True).condition_before_outage(
        compacts_early=True, rescues=True
    )
    assert "set spec.a and spec.b of the Object. Until then" in found.message


def test_the_measurement_of_one_host_is_enough(scene):
    size = HostCapacity(100 * GIB, SizeSource.MEASURED)
    state(scene, **dict.fromkeys(FLAGS), hosts={2: Host(memory=size, volume=size)})
    assert timeless(scene.step(BOTH)) == "Protected"


@pytest.mark.parametrize(
    ("hours", "stated", "is_stale"),
    [
        (47, None, False),
        (49, None, True),
        pytest.param(49, 50 * GIB, False, id="it does not count"),
    ],
)
def test_an_old_record_is_called_stale_and_stays_in_force(scene, hours, stated, is_stale):
    then = BEGINNING - timedelta(hours=hours)
    fresh, old = (HostCapacity(100 * GIB, SizeSource.MEASURED, at) for at in (BEGINNING, then))
    hosts = {1: Host(memory=fresh, volume=fresh), 2: Host(memory=fresh, volume=old)}
    state(scene, memory_size=None, volume_size=stated, hosts=hosts)
    assert timeless(scene.step(BOTH)) == "Protected"
    sentence = (
        f"on. The sizes of member m2 (measured on {then:%Y-%m-%d}) are stale, but still count."
    )
    message = scene.protector.condition.message
    assert (sentence in message, "stale" in message) == (is_stale, is_stale)


@pytest.mark.parametrize(("stated", "reason"), [(None, "SizeUnknown"), (100 * GIB, "Protected")])
def test_a_log_on_a_volume_of_unknown_size_makes_the_volume_unknown(scene, stated, reason):
    host = Host(volume=HostCapacity(100 * GIB, SizeSource.POD), log_volume=LogVolume())
    state(scene, volume_size=stated, hosts={2: host})
    assert timeless(scene.step(BOTH)) == reason


def test_another_obstacle_keeps_its_reason_and_does_not_hide_the_size(scene):
    state(scene, memory_size=None)
    scene.use(0.96)
    scene.live = QUOTA * 95 // 100
    assert timeless(scene.step(RESCUE)) == "LiveDataTooLarge"
    assert scene.protector.condition.message.endswith("is not known: set --memory-size.")


def test_an_unknown_quota_is_named_first_because_nothing_is_compacted_early_without_it(scene):
    state(scene, **dict.fromkeys(FLAGS))
    for member in scene.world.members.values():
        member.quota = 0
    assert timeless(scene.step(BOTH)) == "QuotaUnknown"
    assert scene.protector.condition.message == (
        "The members' quota is not known: set --quota-backend-bytes. Also, the sizes of etcd's volume "
        "and memory are not known: set --volume-size and --memory-size."
    )


@pytest.mark.parametrize("volume", [None, MIB], ids=["not stated", "below the file"])
def test_on_an_unknown_volume_no_rescue_begins_until_its_size_is_stated(scene, volume):
    async def main():
        state(scene, volume_size=volume)
        await scene.step(RESCUE)
        offer = scene.protector._find_brake = AsyncMock(return_value=None)
        scene.writes.clear()
        assert (await fill(scene), scene.writes, offer.called) == ("SizeUnknown", [], False)
        assert "`etcdmaint rescue --volume-size=SIZE`" in scene.protector.condition.message
        state(scene, **ROOMY)
        await scene.sleep(5)
        assert await scene.step(RESCUE) == "Rescued"

    timeless(main())


def test_on_an_unknown_volume_the_alarm_is_not_even_disarmed(scene):
    state(scene, volume_size=None)
    scene.world.nospace = True
    assert (timeless(scene.step(RESCUE)), scene.world.nospace) == ("SizeUnknown", True)


@pytest.mark.parametrize(("entry", "reason"), [(1000, "Rescued"), (MIB, "SizeUnknown")])
def test_with_only_the_memory_unknown_a_writer_of_small_values_is_rescued(scene, entry, reason):
    state(scene, memory_size=None)
    scene.entry = entry
    assert timeless(fill(scene)) == reason


@pytest.mark.parametrize("ends_full", [False, True])
def test_a_hold_names_each_missing_size_once(scene, ends_full):
    state(scene, **dict.fromkeys(FLAGS))
    scene.entry = MIB
    assert timeless(fill(scene) if ends_full else scene.grow(BOTH)) == "SizeUnknown"
    message = scene.protector.condition.message
    assert "with further writes" in message
    assert [message.count(f"set {flag}") for flag in FLAGS.values()] == [1, 1]


def test_a_rescue_that_is_off_does_not_ask_for_a_size(scene):
    state(scene, volume_size=None)
    scene.entry = MIB
    assert timeless(fill(scene, EARLY)) == "RescueOff"
