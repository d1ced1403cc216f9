"""Builds the finding that a file has many free pages, and the step that gives them back. Pure.

`conclusions.py` calls `fragmentation_findings`. The other modules that advise a defragmentation take its
warnings and its duration from here. A voter is *due* if `ADVISED_DEFRAG_RULE` selects it, for example because
over half of a large file is free.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction

from etcdmaint.defrag.rule import (
    MemberSizes,
    effective_quota,
    evaluate,
    is_fragmented,
)
from etcdmaint.diagnosis.analysis.block_time import blocked_seconds
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, Finding, FindingLevel, StepPurpose
from etcdmaint.diagnosis.model.calls import ADVISED_DEFRAG_RULE, AdvisedCommand
from etcdmaint.diagnosis.remedies import cures
from etcdmaint.diagnosis.remedies.defrag_steps import (
    adapt_to_leader_transfer,
    advised_run,
    learners_of,
    narrowest_rule_selecting,
    shrink_learner_steps,
)
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.check_result import CheckName
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE
from etcdmaint.health.versions import find_hazards, parse_version
from etcdmaint.quantities import format_size, rough_duration

# As in the alert etcdDatabaseHighFragmentationRatio.
_FRAGMENTED = Fraction(1, 2)
_FRAGMENTED_BYTES = 100 << 20
_UNSAFE = AdviceStep(
    "This release can lose data if a member crashes while it is defragmented. Upgrade first, or save a "
    "snapshot and accept that with --allow-unsafe-version.",
    role=StepPurpose.WARNING,
)


def fragmentation_findings(facts: DiagnosisFacts) -> Iterator[Finding]:
    """Yield a finding if a defragmentation would give much back.

    It yields none under NOSPACE, or while a voter does not answer: the findings on those come first.
    """
    if AlarmKind.NOSPACE in facts.alarms or facts.unreachable_voters:
        return
    # The finding on space has the steps for a learner that is nearly full.
    learners = [
        each for each in learners_of(facts) if each.usage <= NEARLY_FULL_SHARE and _is_sparse(each)
    ]
    voters = [member for member in facts.members_with_sizes if is_due_for_defrag(member)]
    due = voters + learners
    if not due:
        return
    worst = max(due, key=lambda member: member.reclaimable or 0)
    # etcd is compacted at an interval, so its old revisions (*history*) rise and fall. `retention.least` is the
    # least seconds of history at the peak.
    if (pace := facts.growth_rates) and pace.retention.is_regular:
        # The bytes by which history still grows until its peak.
        reused = pace.history_bytes_per_second * pace.retention.least - pace.history_bytes
        if 2 * reused > (worst.reclaimable or 0):
            return  # History takes them again before the next compaction.
    text = (
        f"{format_size(worst.reclaimable or 0)} of {worst.name}'s {format_size(worst.db_size or 0)} are "
        "free pages."
    )
    if _alerts(worst):
        text += " The alert etcdDatabaseHighFragmentationRatio fires for this."
    advice = (
        f"Give them back to the disk. This starts without asking, "
        f"and {describe_defrag_blocking(facts)} for about "
        f"{defrag_duration(facts)}:"
    )
    call = advised_run(
        facts, AdvisedCommand.DEFRAG, narrowest_rule_selecting(voters), accept_down=False
    )
    steps = [
        *unsafe_release_warnings(facts),
        *adapt_to_leader_transfer(
            facts,
            replace(facts.step(advice, call), expected_bytes_gained=worst.reclaimable),
            voters,
        ),
        cures.defrag_policy_step(facts),
    ]
    yield Finding(
        FindingLevel.WORKS,
        text,
        steps=(*(steps if voters else ()), *shrink_learner_steps(facts, learners)),
        is_about_space=True,
    )


def _sizes(member: MemberReport) -> MemberSizes:

    quota = effective_quota(member.quota or 0)
    return MemberSizes(member.db_size or 0, member.db_size_in_use or 0, quota)


def _alerts(member: MemberReport) -> bool:
    """Return whether the usual alert etcdDatabaseHighFragmentationRatio fires for this member."""
    sizes = _sizes(member)
    return is_fragmented(_FRAGMENTED, sizes) and (member.db_size_in_use or 0) > _FRAGMENTED_BYTES


def is_due_for_defrag(member: MemberReport) -> bool:
    """Return whether the member is a voter that the advised `defrag` command would defragment."""
    return member.role != "learner" and _is_sparse(member)


def _is_sparse(member: MemberReport) -> bool:
    return evaluate(ADVISED_DEFRAG_RULE, _sizes(member))[0]


def unsafe_flags(facts: DiagnosisFacts) -> list[str]:
    """Return the flag --allow-unsafe-version, if `defrag` would refuse a member's release without it."""
    return advised_run(facts, AdvisedCommand.DEFRAG, accept_down=False).run_flags


def unsafe_release_warnings(facts: DiagnosisFacts) -> list[AdviceStep]:
    """Return the warning on known defects of these releases, if any. It goes before each defragmentation."""
    if unsafe_flags(facts):
        return [_UNSAFE]
    releases = sorted({each.version for each in facts.members if each.version})
    hazards = [text for each in releases if parse_version(each) for _, text in find_hazards(each)]
    upgrade = "" if AlarmKind.NOSPACE in facts.alarms else " If this can wait, upgrade first."
    text = f"{'. '.join(hazards)}.{upgrade}"
    return (
        [AdviceStep(text, role=StepPurpose.WARNING, repeats_check=CheckName.KNOWN_DEFECTS)]
        if hazards
        else []
    )


def describe_defrag_blocking(facts: DiagnosisFacts) -> str:
    """Say whom a defragmentation stops, as the predicate of a sentence.

    A blocked member still votes, so writes go on through the others, also if it is needed for the majority.
    """
    return "stops every client" if len(facts.voters) == 1 else "blocks one member at a time"


def defrag_duration(facts: DiagnosisFacts) -> str:
    """Say how long the defragmentation of the slowest member takes."""
    blocks = [
        blocked_seconds(facts, each, each.db_size_in_use or 0) for each in facts.members_with_sizes
    ]
    return rough_duration(max([*blocks, 1.0]))
