"""The copies of early compaction fill no disk and no quota, and a host with room absorbs a fast writer."""

from dataclasses import replace

import pytest

from tests.life.copies import MIB, QUOTA, Scene, play

pytestmark = pytest.mark.slow

BENCHMARK = Scene("benchmark", 0.48, 0, total=3, rate=17.1 * MIB, heartbeats=70)
BURST = Scene("between large values", 0.57, 0.22, total=0.15, rate=QUOTA / 100, watched=8)
"""It ends at 94 % of the quota. One compaction of the old history copies half of the quota."""


@pytest.mark.parametrize("metrics", [True, False])
@pytest.mark.parametrize("store", ["benchmark", "kubernetes"])
@pytest.mark.parametrize("rate", [17.1, 28.8])
def test_the_published_rates_are_absorbed(store, rate, metrics):
    scene = replace(BENCHMARK, store=store, rate=rate * MIB, metrics=metrics)
    assert (play(scene, protected=False), play(scene)) == ("full", "writable")


@pytest.mark.parametrize("metrics", [True, False])
def test_a_burst_that_ends_below_the_quota_is_not_refused(metrics):
    assert play(replace(BURST, metrics=metrics)) == "writable"


def test_a_backup_that_nothing_shows_does_not_let_the_copies_fill_the_quota():
    scene = replace(BURST, store="small", rate=QUOTA / 300, metrics=False, backup=(-90, 600))
    assert play(replace(scene, total=0.05)) == "writable"


@pytest.mark.parametrize("known", [True, False])
def test_the_copies_do_not_fill_a_disk_that_holds_the_quota(known):
    assert play(replace(BURST, total=3, disk=1.05, known=known)) != "dead"


@pytest.mark.parametrize("seed", range(20))
def test_it_ends_no_worse_than_its_twin_unless_a_backup_begins_during_a_step(seed):
    scene = Scene.draw(seed)
    outcome = play(scene)
    assert outcome != "dead"
    if outcome == "full" and scene.backup[0] <= 0:
        assert play(scene, protected=False) == "full"
