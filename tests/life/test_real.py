"""The default setup on real servers, through the accidents of a cluster's life. See `test_virtual`.

`make soak` plays these seeds. ETCDMAINT_SEEDS=FIRST-LAST chooses others.
"""

import os

import pytest

from tests.life import story
from tests.life.real import play
from tests.life.scenes import Scene

pytestmark = [pytest.mark.cluster, pytest.mark.soak, pytest.mark.timeout(1500)]

FAILED = (0, 11)
"""A seed that has ever failed stays here."""
FIRST, LAST = map(int, os.environ.get("ETCDMAINT_SEEDS", "0-29").split("-"))


@pytest.mark.parametrize("seed", sorted({*range(FIRST, LAST + 1), *FAILED}))
def test_the_default_setup_ends_no_worse_than_its_twin_and_goes_on_working(seed, tmp_path):
    scene, twin = Scene.draw(seed), None
    protected, log = play(scene, tmp_path / "protected")
    if story.needs_twin(protected):
        twin, _ = play(scene, tmp_path / "twin", protected)
    print(scene, *log, protected, twin, sep="\n")
    assert story.faults_of(protected, twin) == []
