"""A rescue counts as at work only while it gets on. The etcd is pretended."""

import asyncio
from collections import defaultdict

import pytest

from etcdmaint.errors import PermissionDenied, RPCTimeout, WrongMember
from etcdmaint.protection.outage import Outage
from etcdmaint.protection.readiness import AllowedActions
from etcdmaint.protection.rescue.activity import SHORT_TURN_SECONDS
from tests.unit.defrag.pretended import QUOTA, now, timeless
from tests.unit.protection.protected import RESCUE, fill, with_tickets
from tests.unit.protection.restarting import beside


@pytest.fixture
def scene(monkeypatch):
    """`scene.seen` has, for each kind of call, whether the rescue was at work during one."""
    scene = with_tickets(monkeypatch)
    timeless(scene.step(RESCUE))
    scene.seen = defaultdict(set)
    at = scene.at

    async def noting(what, *arguments, **options):
        scene.seen[what].add(scene.protector.is_rescuing)
        return await at(what, *arguments, **options)

    scene.at = noting
    return scene


def is_ever_at_work(scene):
    return any(True in each for each in scene.seen.values())


def test_it_is_at_work_through_compaction_and_defragmentations_and_not_afterwards(scene):
    assert timeless(fill(scene)) == "Rescued"
    assert [scene.seen[call] for call in ("compact", "defragment", "disarm")] == [{True}] * 3
    assert not scene.protector.is_rescuing


def test_a_rescue_that_is_off_is_never_at_work(scene):
    early_only = AllowedActions(rescue=False, retention=object())
    assert timeless(fill(scene, early_only)) == "RescueOff"
    assert not is_ever_at_work(scene)


@pytest.mark.parametrize(
    "obstacle",
    [
        lambda scene: setattr(scene, "live", QUOTA),
        lambda scene: setattr(scene, "root", False),
        lambda scene: scene.move_tickets(1),
        lambda scene: scene.lose_lock(),
        lambda scene: scene.turn_unhealthy(),
    ],
    ids=["live data", "no rights", "another replica", "a run", "unhealthy"],
)
def test_the_repeated_attempts_of_one_that_is_refused_or_waits_hold_up_nobody(scene, obstacle):
    async def main():
        obstacle(scene)
        await fill(scene)
        scene.seen.clear()
        for _ in range(20):
            await scene.sleep(2)
            assert await scene.step(RESCUE) != "Rescued"

    timeless(main())
    assert scene.seen
    assert not is_ever_at_work(scene)


def test_one_that_was_refused_is_at_work_again_once_it_gets_on(scene):
    async def main():
        scene.turn_unhealthy()
        assert await fill(scene) != "Rescued"
        scene.shown.clear()
        await scene.sleep(30)
        assert await scene.step(RESCUE) == "Rescued"

    timeless(main())
    assert scene.seen["compact"] == scene.seen["defragment"] == {True}


@pytest.mark.parametrize(
    ("call", "lost"), [("compact", [3]), ("compact", [1, 2, 3]), ("defragment", [3])]
)
def test_it_is_not_at_work_while_it_waits_for_members(scene, call, lost):
    cut = asyncio.Event()
    waiting = []

    async def cut_power():
        await cut.wait()
        await asyncio.gather(*(scene.world.power_cut(scene.world.members[i], 40) for i in lost))

    async def watch():
        await cut.wait()
        await asyncio.sleep(15)
        until = now() + 20
        while now() < until:
            waiting.append(not scene.protector.is_rescuing)
            await asyncio.sleep(0.5)

    async def main():
        scene.before(call, cut.set, takes=0.01)
        async with beside(cut_power(), watch()):
            assert await fill(scene) == "Rescued"

    timeless(main())
    assert set(waiting) == {True}


@pytest.mark.parametrize(
    ("error", "goes_on"), [(RPCTimeout, True), (WrongMember, False), (PermissionDenied, False)]
)
def test_only_a_timeout_may_come_from_the_lack_of_cpu(scene, monkeypatch, error, goes_on):
    async def fail(*_):
        raise error("failed")

    monkeypatch.setattr(Outage, "_attempt_if_lock_is_free", fail)
    timeless(fill(scene))
    assert scene.protector.is_rescuing is goes_on
    for member in scene.world.members.values():
        member.down = True
    timeless(scene.step(RESCUE))
    assert not scene.protector.is_rescuing


def test_it_is_not_at_work_once_another_client_has_ended_the_outage(scene, monkeypatch):
    async def time_out(*_):
        raise RPCTimeout("no answer")

    monkeypatch.setattr(Outage, "_attempt_if_lock_is_free", time_out)
    timeless(fill(scene))
    scene.world.nospace = False
    scene.use(0.1)
    timeless(scene.step(RESCUE))
    assert not scene.protector.is_rescuing


def activity_in_turns(scene, seconds):
    """Rescue members that each take so long. Return whether it was at work, by the second of a turn."""
    members = scene.world.members.values()
    seen = defaultdict(set)

    async def watch(member):
        member.takes = seconds
        while member.busy is None:  # noqa: ASYNC110 - the fake has no event for the start
            await asyncio.sleep(0.01)
        began = now()
        while member.busy is not None:
            seen[int(now() - began)].add(scene.protector.is_rescuing)
            await asyncio.sleep(1)

    async def main():
        async with beside(*map(watch, members)):
            assert await fill(scene) == "Rescued"

    timeless(main())
    return seen


@pytest.mark.parametrize("has_metrics", [True, False])
@pytest.mark.parametrize("seconds", [30, 200], ids=["within its timeout", "beyond its timeout"])
def test_it_is_not_at_work_while_it_only_waits_for_a_defragmentation(scene, seconds, has_metrics):
    scene.world.tells = has_metrics
    seen = activity_in_turns(scene, seconds)
    assert all(seen[second] == {False} for second in range(int(SHORT_TURN_SECONDS), seconds - 1))
    assert scene.seen["defragment"] == scene.seen["disarm"] == {True}


def test_short_defragmentations_let_no_routine_work_in(scene):
    seen = activity_in_turns(scene, 3.5)
    assert seen == {0: {True}, 1: {True}, 2: {True}, 3: {True}}
