"""Quota protection is never worse than doing nothing, and absorbs what the published rule says.

`make soak` plays all seeds. ETCDMAINT_SEEDS=FIRST-LAST chooses others.
test_tight_twins.py draws tight volumes and large values.
"""

import os
import re

import pytest

from tests.etcd.twins import OPEN_WAL, Scene, play

pytestmark = pytest.mark.etcd

SAMPLE = (1, 8, 28)
"""The seeds of `make test-all`. A seed that has ever failed stays here."""
COPIES_RAISE_NOSPACE = (20, 53, 95)
"""Limits of early compaction, stated in docs/reference/quota-protection.md.

20 and 53 have etcd 3.4 with 24 and 32 MiB. In 95, a backup begins during a large step.
"""
FIRST, LAST = map(int, os.environ.get("ETCDMAINT_SEEDS", "0-99").split("-"))
SEEDS = [
    pytest.param(
        Scene.draw(seed), seed, id=str(seed), marks=() if seed in SAMPLE else pytest.mark.soak
    )
    for seed in sorted({*range(FIRST, LAST + 1), *SAMPLE})
]


@pytest.mark.parametrize(("scene", "seed"), SEEDS)
def test_a_protected_etcd_ends_no_worse_than_its_twin(scene, seed, tmp_path):
    played = play(scene, tmp_path)
    protected, twin = played.protected, played.twin
    print(scene, played, played.log, sep="\n")
    assert protected.alive or not twin.alive, "only the protected etcd died"
    assert not protected.cut_short, "more history went than was allowed"
    assert played.promised or scene.has_obstacle, "it was not Protected"
    if "Not rescued: with further writes" in played.log:
        # One more fill needs another segment of the log.
        assert scene.spare_disk < OPEN_WAL / 2, "a volume with room was left full"
        # A user who may not rescue is told that instead.
        before = played.log.partition("reason=Rescuing")[0]
        assert re.search("reason=(NoDiskSpace|PermissionDenied)", before), "nobody was told"
    else:
        assert played.healed or not played.promised, "it was Protected, and stayed full"
    if not played.healed and protected.compacted >= protected.last_written:
        # Live data is counted after the compaction, so a disk that is too small for it may show only then.
        assert re.search("History was dropped .*reason=NoDiskSpace", played.log), "it went in vain"
        assert played.log.count("compacting to revision") == 1, "history went in vain twice"
        assert "reason=MemberDefragmented" not in played.log, "a member was defragmented in vain"
    if protected.refused and not twin.refused:
        assert seed in COPIES_RAISE_NOSPACE, "only the protected etcd refused writes"
        pytest.xfail("the copies of an early compaction have raised NOSPACE")
    if played.within_rule and not scene.has_obstacle:
        assert not protected.refused, "a load within the rule was refused"
        assert twin.refused or scene.regular, "the load was too light to prove anything"
