"""A dry run names what stops the real run, and still succeeds. etcd is a fake."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.cli.defrag.outcome import print_run_advice
from etcdmaint.defrag.duration.turn_limit import PastTurn
from etcdmaint.defrag.member.stored_turns import TURNS_KEY, encode
from etcdmaint.defrag.record import RunOutcome, RunState
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.errors import AuthenticationRequired, PermissionDenied, RPCTimeout
from etcdmaint.etcd.types import KeyValue
from tests.unit.defrag.steps import member, target
from tests.unit.protection.rescues import FakeHistory, full, rescuing

from .interference import Scene
from .pretended import BEGINNING, MIB, PretendedClient, timeless


def locked(scene):
    async def lock():
        scene.lose_lock()

    timeless(lock())


def ticket_held(scene):
    scene.fill()
    scene.move_tickets(1)


def few_tickets(scene):
    scene.fill()
    scene.move_tickets(222)


def left_to_a_person(scene):
    scene.fill()
    scene.move_tickets(226)


def dry_and_real(scene, **request):
    dry = scene.run(dry_run=True, **request)
    assert (dry.ending, scene.writes) == (RunOutcome.DONE, [])
    scene.world.state = RunState()
    return dry.state, scene.run(**request)


@pytest.mark.parametrize(
    ("prepare", "asked", "words"),
    [
        (locked, {}, "could not begin now: the cluster's lock is held by ann@far"),
        (ticket_held, {}, "could not begin now: the cluster's lock is held by a rescue"),
        (left_to_a_person, {}, "Stop the client that fills etcd, and run `etcdmaint rescue`"),
        (few_tickets, {"unattended": True}, "last lock keys are left"),
        (target(volume_size=650 * MIB), {}, "and then fail: member m1"),
        (target(max_turn=1.0), {}, "and then fail: member m1"),
    ],
)
def test_it_names_the_reason_for_which_the_run_fails(prepare, asked, words):
    prepare(scene := Scene())
    dry, real = dry_and_real(scene, **asked)
    assert list(dry.obstacles) == [real.state.reason]
    assert words in dry.message


@pytest.mark.parametrize(
    ("prepare", "asked"),
    [(locked, {"break_lock": True}), (ticket_held, {"break_lock": True}), (Scene.fill, {})],
)
def test_it_names_nothing_if_the_run_succeeds(prepare, asked):
    prepare(scene := Scene())
    dry, real = dry_and_real(scene, **asked)
    assert (dry.obstacles, real.ending) == ({}, RunOutcome.DONE)
    assert "NOSPACE" not in dry.message


@pytest.mark.parametrize(("in_use", "stays"), [(100, False), (1990, True)])
def test_it_says_whether_the_alarm_stays(in_use, stays):
    (scene := Scene()).fill()
    member(db_size=2048 * MIB, in_use=in_use * MIB)(scene)
    dry, real = dry_and_real(scene, rule=DefragRule(all=True))
    assert ("would stay armed" in dry.message, real.ending is RunOutcome.ALARM_LEFT) == (
        stays,
        stays,
    )


@pytest.mark.parametrize(("in_use", "stays"), [(350, False), (351, True)])
def test_without_a_quota_it_measures_against_half_of_the_largest_file(in_use, stays):
    (scene := Scene()).fill()
    for each in scene.world.members.values():
        each.quota = 0
    scene.world.members[1].db_size = 700 * MIB  # It has raised the alarm.
    member(in_use=in_use * MIB)(scene)
    dry, real = dry_and_real(scene, rule=DefragRule(all=True))
    assert ("would stay armed" in dry.message, real.ending is RunOutcome.ALARM_LEFT) == (
        stays,
        stays,
    )


@pytest.mark.parametrize(
    ("answer", "rule", "words", "advice"),
    [
        (
            PermissionDenied,
            DefragRule(),
            "The run would fail: only an etcd user",
            "give another --user",
        ),
        (
            AuthenticationRequired,
            DefragRule(),
            "The run would fail: only an etcd user",
            "give --user",
        ),
        (
            PermissionDenied,
            DefragRule(free_space_above=900 * MIB),
            "once a member is due",
            "--user",
        ),
        (RPCTimeout, DefragRule(), "could not be checked", ""),
    ],
)
def test_it_asks_for_the_role_root(answer, rule, words, advice, monkeypatch, capsys):
    monkeypatch.setattr(PretendedClient, "hash_kv", AsyncMock(side_effect=answer("no")))
    scene, events = Scene(), []
    scene.event = lambda *told: events.append(told)
    print_run_advice(result := scene.run(dry_run=True, rule=rule), rule, full=False, waited=False)
    assert (result.ending, words in result.state.message) == (RunOutcome.DONE, True)
    assert events == [("Warning" if advice else "Normal", "Complete", result.state.message)]
    assert advice in capsys.readouterr().err


def test_the_plan_of_a_rescue_warns_and_does_not_refuse(monkeypatch):
    monkeypatch.setattr(PretendedClient, "hash_kv", AsyncMock(side_effect=PermissionDenied("no")))
    world = full(live=True)
    turn = PastTurn(member_id=1, size=500_000_000, seconds=10.0, finished_at=BEGINNING)
    world.keys[TURNS_KEY] = KeyValue(TURNS_KEY, encode([turn]), 1, 1, 1, 0)
    rescue = replace(rescuing(world, FakeHistory(world), max_turn=1.0), collects_warnings=True)
    told = " ".join(timeless(rescue.preview()).warnings)
    assert "The rescue would fail to defragment: only an etcd user with the role root" in told
    assert "Unless dropping history makes it small enough, the rescue skips a member" in told


def test_the_plan_has_no_guess_about_a_disk_that_the_rescue_checks_itself():
    world = full(live=True)
    rescue = replace(rescuing(world, FakeHistory(world)), collects_warnings=True)
    environment = rescue.deps.environment
    environment.target = replace(environment.target, volume_size=3000 * MIB)
    for without_alarm in (False, True):
        told = " ".join(timeless(replace(rescue, without_alarm=without_alarm).preview()).warnings)
        assert ("Unless dropping history" in told) is not without_alarm


def test_the_plan_of_a_rescue_waits_for_no_sample():
    world = full(live=True)
    rescue = replace(rescuing(world, FakeHistory(world)), collects_warnings=True)
    environment = rescue.deps.environment
    # The usual copy fits this volume, and the largest does not.
    environment.target = replace(environment.target, volume_size=5600 * MIB)
    sample = AsyncMock(return_value=None)
    timeless(replace(rescue, deps=replace(rescue.deps, sample_copy=sample)).preview())
    assert sample.await_count == 0
