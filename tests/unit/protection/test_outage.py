"""What is learned in an outage ends with it, also while protection is paused. The etcd is pretended."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.errors import NoDiskSpace
from etcdmaint.protection.rescue.live_data import LiveDataMeter
from tests.unit.clock import FakeClock
from tests.unit.defrag.pretended import QUOTA, PretendedClient, timeless
from tests.unit.protection.parts import TARGET, cluster_of, rescuer, using
from tests.unit.protection.protected import RESCUE, fill, with_tickets


@pytest.fixture
def scene(monkeypatch):
    scene = with_tickets(monkeypatch)
    timeless(scene.step(RESCUE))
    return scene


async def give_up(scene):
    """Fill etcd, and let a member's disk refuse the copy. No further attempt is made in that outage."""
    with pytest.MonkeyPatch.context() as disk:
        disk.setattr(PretendedClient, "defragment", AsyncMock(side_effect=NoDiskSpace("full")))
        assert await fill(scene) == "NoDiskSpace"


async def step_while_paused(scene):
    target = scene.target
    scene.target = replace(target, pause_message="an annotation pauses it")
    assert await scene.step(RESCUE) == "Paused"
    scene.target = target


async def end_outage_while_paused(scene):
    """A person ends it with etcdctl, which writes no tickets."""
    scene.use(0.1)
    scene.world.set_nospace(False)
    await step_while_paused(scene)


def test_a_rescue_that_has_given_up_is_tried_in_the_next_outage(scene):
    async def main():
        await give_up(scene)
        await end_outage_while_paused(scene)
        return await fill(scene)

    assert timeless(main()) == "Rescued"


def test_after_a_pause_within_the_same_outage_it_still_has_given_up_and_says_why(scene):
    async def main():
        await give_up(scene)
        asked = [each.asked for each in scene.world.members.values()]
        await step_while_paused(scene)
        await scene.sleep(3600)
        assert await scene.step(RESCUE) == "NoDiskSpace"
        assert [each.asked for each in scene.world.members.values()] == asked

    timeless(main())


def test_the_live_data_of_the_last_outage_does_not_count_in_the_next(scene, monkeypatch):
    counts = {}

    async def count_once(meter, *_):
        return counts.setdefault(meter, scene.live)

    for name in "estimate", "upper_estimate", "measure":
        monkeypatch.setattr(LiveDataMeter, name, count_once)

    async def main():
        little, scene.live = scene.live, QUOTA
        assert await fill(scene) == "LiveDataTooLarge"
        scene.live = little
        await end_outage_while_paused(scene)
        return await fill(scene)

    assert timeless(main()) == "Rescued"


@pytest.mark.parametrize(
    ("outcome", "was_forestalled"), [(Condition(True, "Rescued", "Rescued."), False), (None, True)]
)
async def test_the_standby_learns_once_who_has_ended_an_outage(
    monkeypatch, outcome, was_forestalled
):
    protector, standby = rescuer(monkeypatch, FakeClock(stepped=True))
    standby.heal.return_value = outcome
    healed = using(100, db_size=1000, db_size_in_use=1000)
    for status in using(100, errors=("memberID:1 alarm:NOSPACE ",)), healed, healed:
        await protector.step(cluster_of(status), TARGET, RESCUE)
    standby.note_end_of_outage.assert_called_once_with(was_forestalled=was_forestalled)
    assert standby.presence.note_writes.call_count == 2
