"""The default setup never works against itself, and outlives the accidents of a cluster's life.

It ends no worse than the same scene without it, and absorbs what the published rule says. Once the events have
ended, a run defragments every member that is due, and a full etcd heals. Where that needs a person, no
condition stays True of what would fail.

`make soak` plays all seeds. ETCDMAINT_SEEDS=FIRST-LAST chooses others.
"""

import os
from dataclasses import replace

import pytest

from tests.life import story
from tests.life.scenes import Scene
from tests.life.virtual.stage import play

pytestmark = pytest.mark.slow

SAMPLE = (0, 3, 7, 12, 13, 22, 26)
FAILED = (2, 29, 37, 53, 76, 93, 112, 116, 143, 147, 656, 802)
"""A seed that has ever failed stays here. Any change of what `Scene.draw` draws makes other scenes of them."""
LIMITS = {
    # A frozen operator notices a power cut so late that the probe can have caused the restart.
    656: (
        "a run did not defragment ['host-2'] and end, with Ready and Healthy True",
        "member host-2: it restarted in its last defragmentation",
    ),
}
"""For each seed that meets a limit of docs/reference/defragmentation.md: its only fault, and its cause."""
FIRST, LAST = map(int, os.environ.get("ETCDMAINT_SEEDS", "0-999").split("-"))
SEEDS = [
    pytest.param(seed, marks=() if seed in (*SAMPLE, *FAILED) else pytest.mark.soak)
    for seed in sorted({*range(FIRST, LAST + 1), *SAMPLE, *FAILED})
]


@pytest.mark.parametrize("seed", SEEDS)
def test_the_default_setup_ends_no_worse_than_its_twin_and_goes_on_working(seed):
    scene, twin = Scene.draw(seed), None
    protected, log = play(scene)
    if story.needs_twin(protected):
        twin, _ = play(scene, protected)
    print(scene, *log, protected, twin, sep="\n")
    faults = story.faults_of(protected, twin)
    if seed in LIMITS:
        fault, cause = LIMITS[seed]
        assert faults == [fault]
        assert any(cause in line for line in log)
        pytest.xfail(f"{cause}: docs/reference/defragmentation.md states this limit")
    assert faults == []


def test_a_migration_defragments_only_after_a_burst():
    """Early compaction holds this burst, unless a member is blocked."""
    scene = Scene.draw(147)
    replacement, _ = scene.events
    outcome, log = play(replace(scene, events=(replacement,)))
    assert (outcome.refused, outcome.faults) == (0, [])
    assert not any("with further writes" in line for line in log)
    migration, _, _ = "\n".join(log).partition("the events have ended")
    assert "the migration has failed" not in migration
    assert migration.index("WriteBurst") < migration.index("etcd: turn")


def test_a_run_whose_cluster_was_restored_ends_before_its_deadline():
    outcome, log = play(Scene.draw(802))
    assert any("OutcomeUnknown: another etcd has replaced" in line for line in log)
    assert not any("the deadline is over" in line for line in log)
    assert outcome.faults == []


def test_the_silent_addresses_of_deleted_machines_make_no_outage_longer():
    """An outage is noticed at the next sample, which is up to 15 s away."""
    calm = replace(Scene.draw(0), events=(), chore=None, load="none", volume=0.0)
    without, beside = (play(replace(calm, silent=n))[0].last_outage for n in (0, 2))
    assert 0 < beside <= without + 15
