"""A result tells how long a turn took, and not how long it was expected to take. etcd is pretended."""

import asyncio
from dataclasses import replace

import pytest

from etcdmaint.defrag.member.control_plane import ControlPlaneFinder
from etcdmaint.errors import ConnectionLost
from etcdmaint.etcd.target import ControllerDeadline
from etcdmaint.etcd.types import KeyValue
from etcdmaint.handlers.runtime.run_status import read_run_state, status_from_state
from etcdmaint.health.control_plane.probes import Probe, Probes
from tests.unit.compression import objects
from tests.unit.defrag.pretended import Died, Fault, PretendedClient, Process, World, timeless

STACKED = Probes(liveness_probes=(), api_server=True)
EXITED = "Controllers may have lost their leader election and exited"


def run(*takes, expected=1, probes=STACKED, controllers=None, key=None, nospace=False, **request):
    world = World(takes, nospace=nospace, alike=True)
    world.resize(expected * 50_000_000 + 500_000_000, expected * 50_000_000)
    if key:
        world.keys[key] = KeyValue(key, objects.protobuf(), 1, 1, 1, 0)
    process = Process(world, "1", liveness=probes)
    process.target = replace(process.target, controllers=controllers, volume_size=1 << 40)
    state = timeless(process.sweep(**request).run()).state
    assert (state.reason, state.defragmented) == ("Complete", len(takes))
    return state, process.events


def test_a_turn_that_was_quicker_than_expected_leaves_only_its_time():
    state, events = run(2, expected=50)
    assert {"ControllersMayRestart", "LongTurn"} <= set(events)
    assert state.note_texts == ("Every client had to wait: m1 did not answer for 2s",)


@pytest.mark.parametrize(
    ("scene", "warned"),
    [
        ({}, True),
        ({"probes": Probes(), "key": b"/registry/namespaces/default"}, True),
        ({"probes": Probes(), "key": b"/service/pg/leader"}, False),
        ({"controllers": ControllerDeadline(enforce=True)}, True),
        ({"controllers": ControllerDeadline(30)}, False),
        ({"nospace": True}, False),
    ],
)
def test_a_slow_turn_warns_where_its_forecast_would_have(scene, warned):
    state, events = run(18, **scene)
    assert (EXITED in state.message, events.count("ControllersMayRestart")) == (warned, warned)
    assert state.message.count("did not answer for 18s") == 1
    assert "about" not in state.message
    assert "LongTurn" not in events


def test_each_slow_turn_is_told_and_the_result_names_the_longest():
    state, events = run(
        11, 12, 25, controllers=ControllerDeadline(), probes=Probes(liveness_probes=())
    )
    (note,) = state.note_texts
    assert note.startswith(f"{EXITED}: m3 did not answer for 25s")
    assert events.count("ControllersMayRestart") == 1 + 3  # The first turn leads to a forecast.


@pytest.mark.parametrize(
    ("seconds", "scene", "words"),
    [
        (45, {}, "may have become NotReady"),
        (8, {"max_turn": 5}, "allows 5s"),
        (
            50,
            {"probes": Probes(liveness_probes=(Probe(owner="etcd"),)), "max_turn": 99},
            "probe of etcd allows",
        ),
    ],
)
def test_the_other_deadlines_are_held_against_the_measured_time(seconds, scene, words):
    state, events = run(seconds, **scene)
    assert words in state.message
    assert events.count("LongTurn") == 1


@pytest.mark.parametrize(
    ("takes", "time"), [(12, "was not measured"), (30, "m2 did not answer for at least")]
)
def test_a_successor_ends_the_forecast_and_tells_only_what_it_has_seen(takes, time):
    world = World([0.1, takes], alike=True, strikes={"defragment": Fault.DIES_AFTER})

    world.resize(2 * 10**9, 10**9)

    async def scene():
        with pytest.raises(Died):
            await Process(world, "1", liveness=STACKED).sweep().run()
        assert any("about" in note for note in world.state.note_texts)
        successor = Process(world, "2", liveness=STACKED)
        await successor.sleep(15)
        stored = {"status": status_from_state({"metadata": {}}, world.state, successor.now())}
        return (await successor.sweep().run(read_run_state(stored))).state

    state = timeless(scene())
    assert (state.defragmented, "about" in state.message) == (2, False)
    assert (state.message.count(EXITED), state.message.count(time)) == (1, 1)


def test_the_wait_for_a_ping_is_not_taken_for_a_block(monkeypatch):
    defragment = PretendedClient.defragment

    async def cut_off(*arguments, **options):
        await defragment(*arguments, **options)
        await asyncio.sleep(19)
        raise ConnectionLost("defragment: ping timeout", details="ping timeout")

    monkeypatch.setattr(PretendedClient, "defragment", cut_off)
    state, events = run(1)
    assert "ControllersMayRestart" not in events
    assert "20s" not in state.message


def test_the_outcome_is_saved_before_controllers_are_looked_for(monkeypatch):
    world = World([18], alike=True)
    world.resize(550_000_000, 50_000_000)
    saved = []

    async def stores_control_plane(_):
        saved.append(world.state.defragmented)
        return True

    monkeypatch.setattr(ControlPlaneFinder, "stores_control_plane", stores_control_plane)
    state = timeless(Process(world, "1", liveness=Probes()).sweep().run()).state
    assert (saved, EXITED in state.message) == ([1], True)
