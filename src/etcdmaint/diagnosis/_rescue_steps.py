"""Advice to rescue a full etcd, also beside members that are down, restart or do not vote. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.diagnosis._calls import Verb
from etcdmaint.diagnosis._defrag_steps import learners_of, run_of, shrink_learners
from etcdmaint.diagnosis.brake import brake_in_rescue
from etcdmaint.diagnosis.findings import Evidence, Facts, Step
from etcdmaint.diagnosis.fragmentation import unsafe_warning
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.health.quota import NEARLY_FULL, has_room

_PROBE = Step(
    "If members restart by themselves, a liveness probe on /health may kill them: it fails under NOSPACE. "
    "Change the probe to /health?exclude=NOSPACE&serializable=true."
)


def rescue_steps(facts: Facts, flood: Evidence | None) -> Iterator[Step]:
    """The command that disarms NOSPACE, and what its flags accept."""
    flags, learners = facts.accept_down, full_learners(facts)
    call = run_of(facts, Verb.RESCUE)
    if facts.silent or facts.restarted:
        yield _PROBE
    if flags and facts.restarted:
        # A member that is named there, and comes back, would be left full.
        yield Step(
            f"The rescue waits for members that restart. If one stays down, add {' '.join(flags)}."
        )
        call = replace(call, accept_down=())
    elif flags:
        yield Step("Leave out --accept-down for each member that you can bring back first.")
    elif facts.silent:
        yield Step("Make every member reachable from here, as their own finding says.")
    # A learner's file can shrink only once history is dropped.
    compacted = all(has_room(each.db_size_in_use, each.quota) for each in learners)
    yield from shrink_learners(facts, learners if compacted else [])
    yield from unsafe_warning(facts)
    again = "Make etcd accept writes again. Only old revisions are lost:"
    if not (facts.file or all(each.quota for each in facts.measured)):
        again = (
            f"{again[:-1]}. The quota is not known. If NOSPACE stays armed for that reason, add "
            "--quota-backend-bytes with the members' own value (2Gi if they set none):"
        )
    yield facts.step(again, call)
    if not compacted:
        yield from shrink_learners(facts, learners)
        again = "NOSPACE stays armed until that is done. Then:"
        yield facts.step(again, call)
    yield from brake_in_rescue(facts, flood, rescue=call) if flood else ()


def full_learners(facts: Facts) -> list[MemberReport]:
    """The learners that are nearly full."""
    return [each for each in learners_of(facts) if each.usage > NEARLY_FULL]
