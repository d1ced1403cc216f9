"""While a run of the operator holds the lock, `diagnose` says so, and leaves the defragmentation to it."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.defrag.locking.lock import process_holder
from etcdmaint.diagnosis.measuring.counts import facts_from_summary
from etcdmaint.diagnosis.summary import LockHolderReport
from tests.unit.diagnosis.diagnosing import etcd
from tests.unit.diagnosis.planning.scenes import SCENES

RUN = "kube-system/kube-etcd-1"


@pytest.mark.parametrize("by_operator", [True, False])
def test_the_lock_shows_the_operators_run(by_operator):
    holder = "etcdmaint/etcdmaint/961f4808" if by_operator else process_holder()
    report = SimpleNamespace(
        lock=LockHolderReport(holder, RUN, "", None),
        members=(), cluster_id=1, read_error=None, alarms=(), armed_alarms=(), checks=(), history=None,
    )  # fmt: skip
    assert facts_from_summary(report).operator_run == (RUN if by_operator else "")


@pytest.mark.parametrize("size", [1200, 1900], ids=["many free pages", "nearly full"])
@pytest.mark.parametrize("run", [RUN, ""])
def test_the_plan_waits_for_it_in_place_of_a_defragmentation(size, run):
    policy = {"defrag_policy": "kube-etcd", "policy_reports": ("No run is due.",)}
    plan = conclude(etcd(size, 300, 290, 0, operator_run=run, **policy), 1.0).plan
    first = plan.steps[0]
    assert ("etcdmaint defrag" in first.command) is not bool(run)
    assert (f"Wait until the operator has ended EtcdDefrag {RUN}" in first.text) is bool(run)
    assert ("the operator is at work" in str(plan.also)) is bool(run)
    assert ("No run is due" in str(plan.steps)) is not bool(run)


def test_a_flood_is_stopped_without_waiting_for_it():
    def first_step(run):
        return conclude(replace(SCENES["flood"], operator_run=run), 1.0).plan.steps[0]

    assert first_step(RUN) == first_step("")
