"""Makes the advised steps of all findings fit together, as the last stage of a diagnosis. Pure.

Each finding has chosen its steps without knowing the others. Followed as they are, they could defragment twice,
defragment before a compaction, or restart a member that the majority needs. So the rules here remove
duplicates, reorder, and add warnings.

The rules never read a step's text. They go by what it does to etcd (`StepEffect`), and by its role in the plan,
such as preparation or cure (`StepPurpose`). A step moves with its notes and warnings, as a `StepGroup`.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import takewhile

from etcdmaint.diagnosis.analysis.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis.analysis.step_groups import StepGroup, group_steps
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, Finding, FindingLevel, StepPurpose
from etcdmaint.diagnosis.findings import members
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.diagnosis.planning.lossless import defragmentation_suffices
from etcdmaint.diagnosis.planning.plan import CALM_STATES
from etcdmaint.diagnosis.remedies import cures

_AdviceByFinding = list[list[StepGroup]]
_OLD_REVISIONS = "First check how long the application needs old revisions."


def reconcile_findings(facts: DiagnosisFacts, findings: Sequence[Finding]) -> tuple[Finding, ...]:
    """Make the findings' steps fit together, and put the worst finding first."""
    findings = sorted(findings, key=_urgency)
    advice_lists = [group_steps(each.steps) for each in findings]
    _remove_duplicates(findings, advice_lists)
    # If a defragmentation alone makes room, it need not wait for a compaction, which loses history.
    if not (facts.fullest and defragmentation_suffices(SpaceAnalysis(facts, facts.fullest))):
        _compact_first(advice_lists)
    return tuple(
        replace(
            finding,
            steps=tuple(_with_caveats(facts, _majority_first(facts, _writer_first(advice)))),
        )
        for finding, advice in zip(findings, advice_lists, strict=True)
    )


def _remove_duplicates(findings: Sequence[Finding], advice_lists: _AdviceByFinding) -> None:
    """Leave defragmentations and new quotas in only one finding each. This edits the lists in place."""
    # Among urgent findings, that on space has weighed the most facts, so its steps are those that stay.
    pairs = sorted(zip(findings, advice_lists, strict=True), key=lambda pair: _precedence(pair[0]))
    for effect in (StepEffect.DEFRAGMENTS, StepEffect.RAISES_QUOTA):
        _only_in_one([advice for _, advice in pairs], effect)


def _urgency(finding: Finding) -> tuple[int, bool]:
    """Return the sort key of a finding: its state, and then whether it stops a writer, which cannot wait."""
    stops = any(
        each.role is StepPurpose.CURE and StepEffect.STOPS_WRITER in each.effect
        for each in finding.steps
    )
    return list(FindingLevel).index(finding.state), not stops


def _precedence(finding: Finding) -> tuple[bool, bool]:
    """Return the sort key for whose duplicate step stays: urgent findings first, and then that on space."""
    return finding.state in CALM_STATES, not finding.is_about_space


def _with_effect(advice: list[StepGroup], effect: StepEffect) -> list[StepGroup]:
    """Return the advice that has this effect, without the details."""
    return [
        each for each in advice if each.role is not StepPurpose.DETAIL and each.has_effect(effect)
    ]


def _only_in_one(ranked: _AdviceByFinding, effect: StepEffect) -> None:
    """Remove the advice with this effect from all lists but the first that has it.

    Each defragmentation blocks the members, and each new quota restarts them.
    """
    for advice in [each for each in ranked if _with_effect(each, effect)][1:]:
        for each in _with_effect(advice, effect):
            advice.remove(each)


def _compact_first(lists: _AdviceByFinding) -> None:
    """Copy a later finding's compaction before each earlier defragmentation, in place.

    What a compaction frees after the defragmentation would stay in the file.
    """
    compacting = next((each for each in lists if _with_effect(each, StepEffect.COMPACTS)), None)
    if compacting is None:
        return
    for advice in takewhile(lambda each: each is not compacting, lists):
        for defragmentation in _with_effect(advice, StepEffect.DEFRAGMENTS):
            if _with_effect(advice, StepEffect.RESTORES_MEMBER):
                # This finding is about bringing a member back. It offered the defragmentation only in case
                # nothing else makes room, and the later finding does.
                advice.remove(defragmentation)
            else:
                first = _with_effect(compacting, StepEffect.COMPACTS)[0]
                advice.insert(advice.index(defragmentation), first.as_role(defragmentation.role))


def _writer_first(advice: list[StepGroup]) -> list[StepGroup]:
    """Move the preparation that stops a writer to the front: that writer's raft log may overload a member."""
    first = [
        each
        for each in advice
        if each.role is StepPurpose.PREPARATION and each.has_effect(StepEffect.STOPS_WRITER)
    ]
    return first + [each for each in advice if each not in first]


def _interrupts_members(group: StepGroup) -> bool:
    """Whether the step is a restart, a defragmentation, or a rescue without NOSPACE, which block members."""
    step = group.main_step
    is_rescue_without_alarm = bool(step.call and step.call.without_alarm)
    return (
        group.has_effect(StepEffect.RESTARTS_MEMBERS)
        or step.effect is StepEffect.DEFRAGMENTS
        or is_rescue_without_alarm
    )


def _majority_first(facts: DiagnosisFacts, advice: list[StepGroup]) -> Iterator[AdviceStep]:
    """Yield the steps, with missing members brought back before the others restart or are blocked.

    With one of three members down, interrupting another ends the majority. So the missing member's return is
    advised once, before the first such step, and the first restart gets a warning. Only a rescue under NOSPACE
    (compact, defragment and disarm) does not wait, since etcd refuses writes already.
    """
    is_return_advised = is_restart_warned_of = False
    for each in advice:
        is_return_advised |= each.has_effect(StepEffect.RESTORES_MEMBER)
        # Empty unless the voters that answer are only just a majority, which one more absence would end.
        precautions = (
            list(members.steps_before_restart(facts, each.role))
            if _interrupts_members(each)
            else []
        )
        if precautions and not is_return_advised:
            is_return_advised = True
            yield from (step for step in precautions if step.role is not StepPurpose.WARNING)
        for step in each.steps:
            if StepEffect.RESTARTS_MEMBERS in step.effect and not is_restart_warned_of:
                is_restart_warned_of = True
                yield from (
                    warning for warning in precautions if warning.role is StepPurpose.WARNING
                )
            yield step


def _with_caveats(facts: DiagnosisFacts, steps: Iterator[AdviceStep]) -> Iterator[AdviceStep]:
    """Yield the steps with warnings and notes, each of them only once.

    They say what a command's checks have against it, which cluster it needs, and where etcd's flags are set.
    """
    said_before = {""}
    route = facts.command_builder
    where_flags_are = cures.where_flags_are(facts.installer)
    if facts.statefulset:
        where_flags_are = (
            f"Set etcd's flags in the chart or operator that makes StatefulSet {facts.statefulset}."
        )
    for step in steps:
        # `diagnose` has run the checks of the advised command in advance. This is their objection, if any.
        obstacle = facts.obstacles.get(step.call, "") if step.call else ""
        # An etcd in Pods without Kubernetes' keys belongs to an application, which may read old revisions.
        may_need_history = facts.statefulset and not facts.is_kubernetes
        history_warning = (
            _OLD_REVISIONS if may_need_history and StepEffect.LIMITS_HISTORY in step.effect else ""
        )
        deletes = facts.is_kubernetes and StepEffect.DELETES in step.effect
        route_warnings = route.warnings(
            step.command, step.kubeconfig_identity, deletes_objects=deletes
        )
        for warning in (obstacle, history_warning, *route_warnings):
            if warning not in said_before:
                said_before.add(warning)
                yield AdviceStep(warning, role=StepPurpose.WARNING)
        yield step
        note = (
            cures.how_to_restart(facts)
            if StepEffect.RAISES_QUOTA in step.effect
            else where_flags_are
        )
        if StepEffect.SETS_FLAG in step.effect and note not in said_before:
            said_before.add(note)
            yield AdviceStep(note, role=StepPurpose.NOTE)
