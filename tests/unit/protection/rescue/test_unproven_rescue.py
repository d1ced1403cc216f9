"""A rescue claims only what it has seen, and a person's is warned of the disk. The etcd is a fake."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.errors import RPCTimeout
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.protection.readiness import AllowedActions
from etcdmaint.protection.rescue.disk_check import DiskCheck
from etcdmaint.protection.rescue.live_data import LiveDataMeter
from tests.unit.defrag.pretended import MIB, QUOTA, PretendedClient, timeless
from tests.unit.protection.protected import Protected


@pytest.fixture
def scene(monkeypatch):
    scene = Protected(monkeypatch)
    scene.fill()
    return scene


def test_an_alarm_that_could_not_be_disarmed_is_no_rescue(scene, monkeypatch):
    monkeypatch.setattr(PretendedClient, "disarm", AsyncMock(side_effect=RPCTimeout("late")))
    assert timeless(scene.step(AllowedActions(rescue=True))) != "Rescued"
    assert "NOSPACE could not be disarmed" in scene.protector.condition.message


def test_an_acknowledged_disarm_counts_if_the_alarms_cannot_be_read_again(scene, monkeypatch):
    read = PretendedClient.alarms

    async def alarms(self, *, timeout):
        if not scene.world.nospace:
            raise RPCTimeout("late")
        return await read(self, timeout=timeout)

    monkeypatch.setattr(PretendedClient, "alarms", alarms)
    reason = timeless(scene.step(AllowedActions(rescue=True)))
    assert not scene.world.nospace
    assert reason == "Rescued"


@pytest.mark.parametrize(
    ("nospace", "counted", "is_refused"),
    [
        (True, ValueSizes.from_size_counts([(MIB, 2000)]), True),
        (True, ValueSizes.from_size_counts([(MIB, 10)]), False),
        (False, ValueSizes.from_size_counts([(MIB, 2000)]), True),
    ],
)
def test_a_command_is_refused_unless_its_copies_are_known_to_fit(
    scene, monkeypatch, nospace, counted, is_refused
):
    monkeypatch.setattr(LiveDataMeter, "count_values", AsyncMock(side_effect=[counted]))
    scene.use(1.0)
    scene.world.nospace = nospace

    async def main():
        target = replace(scene.target, volume_size=QUOTA + 1024 * MIB)
        return await DiskCheck(target, 5, TERMINAL).why_copies_may_not_fit(await scene.connect())

    assert ("A full disk stops the member" in timeless(main())) == is_refused
