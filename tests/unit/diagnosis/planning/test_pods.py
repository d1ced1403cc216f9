"""What a plan says about an etcd in Pods that lose their files, or whose quota does not reach etcd."""

from dataclasses import replace

import pytest

from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.diagnosis.model.effects import StepEffect
from tests.unit.diagnosis.planning.scenes import SCENES

GIB = 1 << 30
RISK = "etcd's files are on an emptyDir, so a new Pod starts empty"


def plan_in_pods(scene, **facts):
    facts = replace(SCENES[scene], statefulset="a/b", is_kubernetes=False, installer=None, **facts)
    return conclude(facts, 1.0).plan


@pytest.mark.parametrize("risk", ["", RISK])
def test_every_restart_of_pods_without_a_claim_says_what_is_lost(risk):
    plans = (plan_in_pods(name, new_pod_risk=risk) for name in SCENES if not SCENES[name].file)
    steps = [step for plan in plans for step in plan.steps]
    restarts = [each for each in steps if StepEffect.RESTARTS_MEMBERS in each.source.effect]
    for words in ("--quota-backend-bytes", "--auto-compaction-retention", "fast disk"):
        assert any(words in each.text for each in restarts)
    for step in restarts:
        assert any(RISK in each and "snapshot" in each for each in step.warnings) is bool(risk)
    assert any("To keep all data" in each.text for each in steps) is not bool(risk)


@pytest.mark.parametrize("stated", [{8 * GIB}, {2 * GIB}, {2 * GIB, 8 * GIB}, set()])
@pytest.mark.parametrize("scene", ["full-of-live-data", "full-of-history", "healthy"])
def test_a_quota_that_does_not_reach_etcd_is_named_once(scene, stated):
    plan = plan_in_pods(scene, quotas_in_pods=frozenset(stated))
    shown = " ".join((*plan.also, *(note for each in plan.steps for note in each.notes)))
    is_unused = stated == {8 * GIB}
    assert shown.count("etcd runs with 2Gi, although its Pods state a quota of 8Gi") == is_unused
    if scene == "full-of-live-data":
        assert ("to 8589934592" in plan.steps[0].text) is is_unused
