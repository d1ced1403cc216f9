"""An absent member raises one alert, and hides nothing that it does not explain."""

from dataclasses import replace

import pytest

from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.check_result import CheckName
from tests.unit.observability.causes import HOUR, loses_members, runs_protect
from tests.unit.observability.stories import firing, labelled, page
from tests.unit.protection.parts import sampled

pytestmark = pytest.mark.slow

UNREACHABLE = "EtcdUnreachable"
CANNOT_ACT = "EtcdProtectionCannotAct"
CHECK = "EtcdCheckFailing"


def is_full(it):
    it.etcd.measurement.alarms = frozenset({AlarmKind.NOSPACE})


def has_a_slow_disk(it):
    it.etcd.measurement.checks += (CheckName.WAL_FSYNC.failed("slow"),)


def has_a_learner(it):
    """Two of three members answer, and only one of two voters."""
    runs_protect(it)
    sampler = it.protector.sampler
    first, *others = sampler.latest.observation.members
    statuses = dict(sampler.latest.observation.statuses)
    statuses[first.id] = replace(statuses[first.id], is_learner=True)
    members = (replace(first, is_learner=True), *others)
    sampled(
        it.protector,
        observation=replace(sampler.latest.observation, members=members, statuses=statuses),
    )


SCENES = {
    "one of three": (1, lambda _: None, {UNREACHABLE}),
    "two of three": (2, lambda _: None, {UNREACHABLE, CANNOT_ACT, CHECK}),
    "full": (1, is_full, {UNREACHABLE, CANNOT_ACT, CHECK, "EtcdNoSpace"}),
    "another reason": (1, lambda it: it.protect(False, "TLSFailed"), {UNREACHABLE, CANNOT_ACT}),
    "another check": (1, has_a_slow_disk, {UNREACHABLE, CHECK}),
    "only protection misses it": (1, lambda it: it.measure(), {CANNOT_ACT}),
    "not measured": (1, lambda it: setattr(it.etcd, "measurement", None), {CANNOT_ACT}),
    "protect, one of three": (1, runs_protect, {UNREACHABLE}),
    "protect, two of three": (2, runs_protect, {UNREACHABLE, CANNOT_ACT}),
    "protect, with a learner": (1, has_a_learner, {UNREACHABLE, CANNOT_ACT}),
}


@pytest.mark.parametrize("scene", SCENES)
async def test_members_stay_down(tmp_path, scene):
    count, also, expected = SCENES[scene]

    def happens(it):
        loses_members(count)(it)
        also(it)

    down = await page(happens)
    assert firing(tmp_path, lambda _: down, 40) == expected


async def test_a_reboot_raises_nothing(tmp_path):
    well = await page()
    down = await page(loses_members(1))
    assert not firing(tmp_path, lambda minute: down if 10 <= minute < 19 else well, HOUR)


async def test_a_member_that_keeps_coming_back_warns(tmp_path):
    well = await page()
    down = await page(loses_members(1))
    assert firing(tmp_path, lambda minute: down if minute % 8 else well, HOUR) == {CANNOT_ACT}


async def test_a_standby_that_reaches_no_member_is_not_explained_by_one(tmp_path):
    def is_cut_off(it):
        it.lead(False)
        it.protect(False, "MemberUnreachable")

    leader = labelled(await page(loses_members(1)), instance="1")
    standby = labelled(await page(is_cut_off), instance="2")
    assert firing(tmp_path, lambda _: leader | standby, 6) == {CANNOT_ACT}
