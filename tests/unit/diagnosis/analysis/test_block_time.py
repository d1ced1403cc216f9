"""The block that `diagnose` announces and weighs follows the recorded defragmentations."""

from dataclasses import replace
from datetime import timedelta

import pytest

from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.defrag.duration.turn_limit import PastTurn
from etcdmaint.diagnosis.findings.fragmentation import defrag_duration
from etcdmaint.diagnosis.model.calls import AdvisedCommand
from tests.unit.clock import START
from tests.unit.diagnosis.diagnosing import MIB, etcd


def turn(mib_a_second, **more):
    seconds = 200 / mib_a_second
    return PastTurn(member_id=1, size=200 * MIB, seconds=seconds, finished_at=START, **more)


def verbs(facts):
    return [step.source.call.verb for step in conclude(facts, 1).plan.steps if step.source.call]


@pytest.mark.parametrize(("turns", "expected"), [((), "2.3s"), ((turn(2),), "55s")])
def test_the_announced_block_is_that_of_the_recorded_rate(turns, expected):
    steps = conclude(etcd(700, 110, 110, 0, turns=turns), 1).plan.steps
    assert f"for about {expected}:" in steps[0].text


def test_the_member_that_was_too_slow_before_sets_the_time():
    cut_short = replace(turn(2, restarted=True), member_id=3, finished_at=START + timedelta(1))
    turns = (turn(100), turn(100), cut_short)
    assert defrag_duration(etcd(700, 110, 110, 0, turns=turns)) == "55s"


def test_a_restart_that_measures_nothing_is_left_out():
    turns = (turn(10), turn(2, restarted=True, restart_is_unexplained=True))
    assert defrag_duration(etcd(700, 110, 110, 0, turns=turns)) == "11s"


@pytest.mark.parametrize(("in_use", "expected"), [(1000, "10s"), (1100, "33s")])
def test_a_member_without_room_to_read_first_is_blocked_for_its_reading_too(in_use, expected):
    turns = (turn(100, cache_warmup_seconds=4.0),)
    assert defrag_duration(etcd(1900, in_use, in_use, 0, turns=turns)) == expected


def test_a_slow_disk_drops_the_history_whose_copy_would_end_the_controllers():
    """At 20 MiB/s, 150 MiB of live data take 7.5 s, and 450 MiB with history take 22 s."""
    facts = etcd(1900, 450, 150, 300, is_kubernetes=True)
    assert verbs(facts) == [AdvisedCommand.DEFRAG]
    assert verbs(replace(facts, turns=(turn(20),))) == [
        AdvisedCommand.COMPACT,
        AdvisedCommand.DEFRAG,
    ]


def test_a_fast_disk_keeps_the_history_that_the_assumed_rate_would_drop():
    facts = etcd(1900, 800, 400, 400, is_kubernetes=True)
    assert verbs(facts) == [AdvisedCommand.COMPACT, AdvisedCommand.DEFRAG]
    assert verbs(replace(facts, turns=(turn(200),))) == [AdvisedCommand.DEFRAG]
