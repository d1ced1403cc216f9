"""Runs and rescues on real servers stay safe under random faults, and end. See `faults/checker.py`.

`make soak` plays all seeds. ETCDMAINT_SEEDS=FIRST-LAST chooses others. A seed fixes the faults and the calls
at which they strike, but not the servers' timing.
"""

import math
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.controlplane.gateway import text
from tests.controlplane.stalling import hold_snapshot
from tests.life.faults.checker import Ban, violations
from tests.life.faults.plan import TURN, Plan
from tests.life.faults.round import Round
from tests.life.faults.stage import started
from tests.life.real import insist

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(1200)]

SAMPLE = (235, 167, 261)
"""A run with a pause and a lost call, one whose operator is killed, and a rescue. Two change the leader."""
FIRST, LAST = map(int, os.environ.get("ETCDMAINT_SEEDS", "0-39").split("-"))


def play_and_check(stage, seed):
    played = Round(stage, Plan.draw(seed))
    try:
        evidence = played.play()
    finally:
        print(*stage.log, sep="\n")
    print(played.plan, *evidence.turns, *evidence.bans, evidence.statuses, sep="\n")
    assert violations(evidence) == []
    assert played.struck
    assert evidence.acknowledged
    # A rescue has no status that would show a turn to be missing.
    assert evidence.turns or played.plan.work != "rescue"
    assert evidence.statuses[f"{played.name}-next"]["phase"] == "Complete"
    for name in (played.name, "command"):
        if (status := evidence.statuses.get(name, {})).get("phase") == "Complete":
            assert status["defragmented"] == 3
    assert stage.complaints() == []
    assert stage.died() == []
    return played


def catch_a_careless_client(stage):
    played = Round(stage, Plan(0, "none", ()))
    down = stage.etcd.followers()[0]
    one, other = (each for each in stage.etcd.members if each is not down)
    insist(lambda: one.gateway.put(b"/written/lost", b""), "a write")
    played.evidence.acknowledged.add(text(b"/written/lost"))
    insist(lambda: one.gateway.delete(b"/written/lost"), "its loss")
    down.pause()
    played.evidence.bans.append(Ban("voter down", time.time(), math.inf))
    with ThreadPoolExecutor() as pool, hold_snapshot(one), hold_snapshot(other):
        stage.etcd.leader(120)
        for member in (one, other):
            pool.submit(member.gateway.post, "/v3/maintenance/defragment", {}, 180)
        insist(lambda: len(played.turns()) == 2, "both are blocked")
    down.resume()

    broken = {rule for rule, _ in violations(played.collect(), grace=0)}

    assert broken == {"overlap", "voter down", "leader blocked", "unrecorded", "write lost"}


class TestOnOneCluster:
    @pytest.fixture(scope="class")
    @classmethod
    def stage(cls, tmp_path_factory):
        with started(tmp_path_factory.mktemp("faults"), "3.7") as stage:
            yield stage

    @pytest.mark.parametrize("seed", SAMPLE)
    def test_the_work_is_safe_and_ends(self, stage, seed):
        played = play_and_check(stage, seed)
        assert any(turn.end - turn.start > TURN / 2 for turn in played.evidence.turns)

    def test_the_checker_catches_a_careless_client(self, stage):
        catch_a_careless_client(stage)


@pytest.mark.soak
@pytest.mark.parametrize("version", ["3.5", "3.6"])
def test_the_checker_reads_the_logs_of_older_releases(version, tmp_path):
    with started(tmp_path, version) as stage:
        catch_a_careless_client(stage)


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(FIRST, LAST + 1))
def test_the_work_is_safe_and_ends_on_a_new_cluster(seed, tmp_path):
    with started(tmp_path, ("3.7", "3.6", "3.7", "3.5")[seed % 4]) as stage:
        play_and_check(stage, seed)
