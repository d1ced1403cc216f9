"""The rules that hold across findings. They read only the effects of the steps. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import takewhile

from etcdmaint.diagnosis import members
from etcdmaint.diagnosis._advice import Advice, group_steps
from etcdmaint.diagnosis._meaning.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis._model.effects import Effect
from etcdmaint.diagnosis._planning.lossless import defragmentation_suffices
from etcdmaint.diagnosis._planning.plan import CALM_STATES
from etcdmaint.diagnosis._remedies import cures
from etcdmaint.diagnosis.findings import Facts, Finding, Role, State, Step

_Lists = list[list[Advice]]
_OLD_REVISIONS = "First check how long the application needs old revisions."


def reconcile_findings(facts: Facts, findings: Sequence[Finding]) -> tuple[Finding, ...]:
    """Make the findings' steps fit together, and put the worst finding first."""
    findings = sorted(findings, key=_urgency)
    lists = [group_steps(each.steps) for each in findings]
    # The finding on space has weighed the most, so its steps are those that stay.
    ranked = [lists[n] for n in sorted(range(len(lists)), key=lambda n: _rank(findings[n]))]
    for effect in (Effect.DEFRAGMENTS, Effect.RAISES_QUOTA):
        _only_in_one(ranked, effect)
    if not (facts.fullest and defragmentation_suffices(SpaceAnalysis(facts, facts.fullest))):
        _compact_first(lists)
    return tuple(
        replace(
            finding,
            steps=tuple(_with_caveats(facts, _majority_first(facts, _writer_first(advice)))),
        )
        for finding, advice in zip(findings, lists, strict=True)
    )


def _urgency(finding: Finding) -> tuple[int, bool]:
    """Of two risks, a writer that fills etcd cannot wait."""
    stops = any(
        each.role is Role.CURE and Effect.STOPS_WRITER in each.effect for each in finding.steps
    )
    return list(State).index(finding.state), not stops


def _rank(finding: Finding) -> tuple[bool, bool]:
    return finding.state in CALM_STATES, not finding.of_space


def _having(advice: list[Advice], effect: Effect) -> list[Advice]:
    return [each for each in advice if each.role is not Role.DETAIL and each.does(effect)]


def _only_in_one(ranked: _Lists, effect: Effect) -> None:
    """Each defragmentation blocks the members, and each quota restarts them."""
    for advice in [each for each in ranked if _having(each, effect)][1:]:
        for each in _having(advice, effect):
            advice.remove(each)


def _compact_first(lists: _Lists) -> None:
    """What a compaction frees after the defragmentation would stay in the file."""
    compacting = next((each for each in lists if _having(each, Effect.COMPACTS)), None)
    if compacting is None:
        return
    for advice in takewhile(lambda each: each is not compacting, lists):
        for shrink in _having(advice, Effect.DEFRAGMENTS):
            if _having(advice, Effect.RESTORES_MEMBER):
                advice.remove(
                    shrink
                )  # It was only offered in case there is no other way to make room.
            else:
                first = _having(compacting, Effect.COMPACTS)[0]
                advice.insert(advice.index(shrink), first.as_role(shrink.role))


def _writer_first(advice: list[Advice]) -> list[Advice]:
    """A writer whose log may not fit is stopped before any other preparation."""
    first = [
        each for each in advice if each.role is Role.PREPARATION and each.does(Effect.STOPS_WRITER)
    ]
    return first + [each for each in advice if each not in first]


def _majority_first(facts: Facts, advice: list[Advice]) -> Iterator[Step]:
    """Bring missing members back before the others restart or are blocked. Only a rescue cannot wait."""
    is_back = is_warned = False
    for each in advice:
        is_back |= each.does(Effect.RESTORES_MEMBER)
        stalls = each.does(Effect.RESTARTS_MEMBERS) or each.lead.effect is Effect.DEFRAGMENTS
        before = list(members.before_restart(facts, each.role)) if stalls else []
        if before and not is_back:
            is_back = True
            yield from (step for step in before if step.role is not Role.WARNING)
        for step in each.steps:
            if Effect.RESTARTS_MEMBERS in step.effect and not is_warned:
                is_warned = True
                yield from (warning for warning in before if warning.role is Role.WARNING)
            yield step


def _with_caveats(facts: Facts, steps: Iterator[Step]) -> Iterator[Step]:
    """Add once what a command's checks have against it, and where etcd's flags are set."""
    told, route, where = {""}, facts.route, cures.where_flags_are(facts.installer)
    if facts.statefulset:
        where = (
            f"Set etcd's flags in the chart or operator that makes StatefulSet {facts.statefulset}."
        )
    for step in steps:
        obstacle = facts.obstacles.get(step.call, "") if step.call else ""
        is_unsure = facts.statefulset and not facts.kubernetes
        history = _OLD_REVISIONS if is_unsure and Effect.LIMITS_HISTORY in step.effect else ""
        deletes = facts.kubernetes and Effect.DELETES in step.effect
        of_route = route.warnings(step.command, step.through, deletes_objects=deletes)
        for warning in (obstacle, history, *of_route):
            if warning not in told:
                told.add(warning)
                yield Step(warning, role=Role.WARNING)
        yield step
        note = cures.how_to_restart(facts) if Effect.RAISES_QUOTA in step.effect else where
        if Effect.SETS_FLAG in step.effect and note not in told:
            told.add(note)
            yield Step(note, role=Role.NOTE)
