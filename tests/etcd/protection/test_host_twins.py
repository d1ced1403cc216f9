"""Protection takes no member out of memory or disk where its twin lives, and absorbs what a host can bear."""

from dataclasses import replace

import pytest

from tests.etcd.host_twins import NEEDS_ROOT, HostScene, play
from tests.etcd.twins import MIB

pytestmark = [pytest.mark.etcd, pytest.mark.timeout(900)]

SMALL, LARGE = HostScene(memory=800 * MIB), HostScene(memory=4096 * MIB)
TINY = HostScene(memory=400 * MIB, quota=32 * MIB, size=500_000, total=400 * MIB)
"""It takes seconds. A member that keeps all these writes in memory is beyond its limit."""
BENCHMARK = HostScene(
    memory=1024 * MIB, live=0.48, size=31_250, heartbeat=True, rate=10 * MIB, total=384 * MIB
)
"""The writer of docs/benchmarks.md."""
SMALL_VALUES = replace(
    SMALL, quota=32 * MIB, live=0.48, hidden=True, size=1000, rate=0.4 * MIB, total=22 * MIB
)

TIGHT = {
    "small host": SMALL,
    "unknown host": replace(SMALL, hidden=True),
    "small cgroup": replace(SMALL, cgroup=True),
    "small disk": replace(LARGE, volume=800 * MIB),
    "unknown disk": replace(LARGE, volume=800 * MIB, hidden=True),
}
ROOMY = {"large host": LARGE, "benchmark": BENCHMARK, "small values": SMALL_VALUES}


def cases(scenes, *, of_three):
    """Each scene on each release, with /metrics and without. Those `of_three` also have three members."""
    for name, scene in scenes.items():
        marks = NEEDS_ROOT if scene.cgroup or scene.volume else pytest.mark.soak
        for version in ("3.5", "3.6", "3.7"):
            one = replace(scene, version=version)
            # It keeps its whole log in memory.
            if scene is BENCHMARK and version == "3.5":
                one = replace(one, memory=2048 * MIB)
            variants = {"metrics": one, "grpc only": replace(one, metrics=False)}
            if name in of_three:
                variants["three"] = replace(one, members=3)
            for variant, each in variants.items():
                yield pytest.param(
                    each, marks=marks, id=f"{name}-{version}-{variant}".replace(" ", "_")
                )


def play_both(scene, folder):
    """Return how the protected etcd ends."""
    twin = play(scene, folder / "twin", protected=False)
    assert (twin.dead, twin.refused) == ([], 1), "The scene must fill etcd, and not kill it."
    protected = play(scene, folder / "protected", protected=True)
    assert not protected.dead
    assert protected.restarts or not twin.restarts
    return protected


@pytest.mark.parametrize(
    "scene",
    [
        pytest.param(TINY, id="tiny_host"),
        pytest.param(replace(TINY, hidden=True), id="tiny_unknown_host"),
        *cases(TIGHT, of_three=("small cgroup", "small disk")),
    ],
)
def test_a_writer_that_a_host_cannot_bear_is_left_to_nospace(scene, tmp_path):
    protected = play_both(scene, tmp_path)
    assert protected.written < scene.total
    refusal = protected.said.rpartition("Not rescued")[2]
    assert ("--volume-size" if scene.volume or scene.hidden else "--memory-size") in refusal


@pytest.mark.parametrize("scene", list(cases(ROOMY, of_three=("large host",))))
def test_a_writer_that_a_host_can_bear_is_absorbed(scene, tmp_path):
    assert play_both(scene, tmp_path).written >= scene.total
