"""Builds the steps of the finding on space: stop the writer, remove the cause, make room, prevent it. Pure.

`space.py` calls `steps_under_nospace` under the alarm NOSPACE, and `steps_while_writable` before it. The order
in which a person sees the steps follows from their `StepPurpose`: a cure comes before a follow-up, and that
before prevention. So most rules here only choose a role.

A *rescue* compacts, defragments, and disarms NOSPACE. A *flood* is a stream of new objects that fills etcd, and
a *brake* makes the API server deny them for a while. *Quota protection* compacts early, and rescues by itself.

`facts.protection_is_on_hold` means that quota protection is *on hold*: it leaves NOSPACE armed, because more
writes would add more raft log than the members have disk or memory for.

The rules ask a `SpaceAnalysis` of the fullest member:

- `seconds_left`: until etcd is full; infinite if that is not expected. `history_is_filling_etcd`: it
  would last much longer without the old revisions (the *history*) that the present writes leave.
- `writers_must_stop`: the watched writes fill etcd so soon that they must stop.
  `facts.most_written_groups` has their groups.
- `reported_flood_groups`: the source of a flood that the operator sees.
  `facts.only_operator_sees_flood`: only the operator sees it.
- `excess_live_group`: the largest group of objects, if there is certainly too much live data.
- `reclaiming_suffices`: a compaction and a defragmentation make enough room.

`facts.growth_rates` has the growth rates, and `facts.seconds_until_full` the time left if it is certain enough
to state.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from etcdmaint.diagnosis.analysis import volume
from etcdmaint.diagnosis.analysis.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis.analysis.step_groups import (
    flatten_steps,
    group_steps,
    has_immediate_effect,
    without_steps,
)
from etcdmaint.diagnosis.analysis.time_left import BASIS_OPERATOR_FORECAST, USUAL_HISTORY_SECONDS
from etcdmaint.diagnosis.facts import AdviceStep, DiagnosisFacts, ObjectGroup, StepPurpose
from etcdmaint.diagnosis.model.effects import StepEffect
from etcdmaint.diagnosis.model.pace import FORECAST_HORIZON_SECONDS, HOUR
from etcdmaint.diagnosis.planning.causes import SpaceCause
from etcdmaint.diagnosis.planning.lossless import defragmentation_suffices
from etcdmaint.diagnosis.planning.reclaim import compactable_bytes, reclaim_steps
from etcdmaint.diagnosis.planning.rescue_steps import rescue_steps
from etcdmaint.diagnosis.remedies import cures, submitters, writers
from etcdmaint.diagnosis.remedies.brake import brake_steps
from etcdmaint.quantities import rough_duration
from etcdmaint.storage.account import FREE, LIVE, OLD

_IS_IT_A_BURST = AdviceStep(
    "This may be a short burst. Run `diagnose` again to see whether it lasts.",
    effect=StepEffect.MEASURES,
)
_STOP_REPORTED = AdviceStep(
    "Stop the client that creates what the operator reports, or etcd fills up.",
    effect=StepEffect.STOPS_WRITER,
)
_SHORT_SECONDS = 60


def steps_under_nospace(space: SpaceAnalysis, cause: SpaceCause) -> tuple[AdviceStep, ...]:
    """Return the steps under NOSPACE, where no writes can be watched: the cause, the rescue, prevention."""
    facts = space.facts
    steps = _cause_steps_with_stop(space, cause)
    raises_quota = any(
        StepEffect.RAISES_QUOTA in each.effect and each.role is StepPurpose.CURE for each in steps
    )
    # A member with a smaller quota gets that of the others instead.
    raises_quota &= len({each.quota for each in facts.members_with_sizes}) == 1
    facts_at_rescue = replace(facts, raised_quota=cures.larger_quota(facts) if raises_quota else 0)
    # Live data alone nearly fills the quota, so the rescue may need a brake on the largest group.
    too_large = space.live_data_exceeds(space.live_bytes_range.likely)
    flood = facts.largest_groups[0] if facts.largest_groups and too_large else None
    steps += rescue_steps(
        facts_at_rescue,
        flood,
        gain=space.db_size - space.unreclaimable_bytes if space.contents_are_known else None,
    )
    # etcd compacts under NOSPACE too, and the history that has filled it is then free pages.
    # So history is blamed if both together take over a quarter of the file.
    was_history = (
        space.is_nearly_full
        and 4 * (space.history_bytes + space.bytes_by_part[FREE]) > space.db_size
    )
    # No retention shortens the raft log.
    if was_history and not (too_large or facts.protection_is_on_hold or space.has_smaller_quota):
        steps += cures.history_steps(facts, is_pressing=True)
    steps += _pruning(
        steps, space.reported_flood_groups or (cause.evidence if cause.part == LIVE else ())
    )
    return _with_one_raise(steps)


def _cause_steps_with_stop(space: SpaceAnalysis, cause: SpaceCause) -> list[AdviceStep]:
    """Return the cause's steps, with one that stops its writer before or after the rescue."""
    facts = space.facts
    # On hold, the problem is the raft log. It comes from values that were written again and again.
    culprits = (
        facts.most_history_groups
        if facts.protection_is_on_hold and not space.excess_live_group
        else cause.evidence
    )
    if is_live := cause.part == LIVE:
        culprits = space.reported_flood_groups or culprits  # The largest group may be a bystander.
    urgent_stop = list(stop_before_rescue(facts, culprits))
    # Helm needs no stop, because its revisions pile up over months.
    if (
        urgent_stop
        or not (cause.part and culprits)
        or (is_live and culprits[0].are_helm_release_secrets)
    ):
        return [*urgent_stop, *cause.steps]
    makes_room = is_live and any(each.role is StepPurpose.CURE for each in cause.steps)
    if makes_room and not facts.is_stopped_members_file:
        return [*cause.steps, *writers.stop_while_full(facts, culprits)]
    return [writers.stop_writer_step(facts, culprits, StepPurpose.FOLLOW_UP), *cause.steps]


def stop_before_rescue(
    facts: DiagnosisFacts, named: tuple[ObjectGroup, ...]
) -> Iterator[AdviceStep]:
    """Return a step that stops the `named` writers first, if another fill could overload a member.

    A hold counts as that risk even if one reading shows none, because quota protection has counted the log.
    """
    # `refill_risk` says in words how another fill would overload a member. Without it, there is no step.
    if facts.protection_is_on_hold and not facts.refill_risk:
        facts = replace(facts, refill_risk="its raft log could fill a member's disk or memory")
    return writers.stop_before_rescue(facts, named)


def steps_while_writable(
    space: SpaceAnalysis, cause: SpaceCause, *, is_urgent: bool
) -> tuple[AdviceStep, ...]:
    """Return the steps while etcd still takes writes.

    If writes were seen and it is not urgent, they usually begin with a check whether those are only a burst.
    """
    facts = space.facts
    is_lossless = defragmentation_suffices(space)
    # Someone chose this retention, and history no longer grows. So only a larger quota is advised.
    if space.history_has_leveled_off and not (space.has_smaller_quota or is_lossless):
        condition = "If it stays this full, and its clients need this much history"
        return (
            cures.raise_quota_step(
                facts, condition, StepPurpose.CURE, space.db_size - space.unreclaimable_bytes
            ),
        )
    prevention = list(_prevention_steps(space, cause))
    stop = list(_stop_writers(space, cause, prevention, is_urgent=is_urgent))
    # The writer cannot wait for a restart or a deletion, and a defragmentation costs less than either.
    cause_can_wait = is_lossless or any(each.role is StepPurpose.CURE for each in stop)
    cause_steps = (
        each.as_role(StepPurpose.FOLLOW_UP)
        if cause_can_wait and each.role is StepPurpose.CURE
        else each
        for each in group_steps(cause.steps)
    )
    reclaiming = (
        reclaim_steps(space, cause.deletable_bytes)
        if is_urgent or space.history_is_filling_etcd
        else ()
    )
    cure = (
        [*reclaiming, *flatten_steps(cause_steps)]
        if is_lossless
        else [*flatten_steps(cause_steps), *reclaiming]
    )
    steps = [*stop, *cure, *prevention]
    if is_urgent and stop:
        steps += _pruning(
            steps,
            space.reported_flood_groups
            or (facts.most_written_groups if space.seconds_left_by_new_keys < math.inf else ()),
        )
    if space.seconds_left < math.inf and not (stop and facts.unexplained_bytes_per_second):
        text = "See who writes what, live:"
        command = facts.command("top")
        steps.append(AdviceStep(text, command, role=StepPurpose.DETAIL, effect=StepEffect.MEASURES))
    steps += _more_room(space, steps, is_urgent=is_urgent)
    if not is_urgent:
        return _with_one_raise([_IS_IT_A_BURST] * facts.saw_writes + steps)
    return _with_doubts(space, _with_a_cure(_with_one_raise(steps)))


def stop_and_brake_steps(
    facts: DiagnosisFacts, role: StepPurpose, otherwise: str = ""
) -> Iterator[AdviceStep]:
    """Yield the step that stops the present writer, and then a brake, which denies its new objects.

    `otherwise` ends the first step's sentence, such as "or etcd may fill up."
    """
    yield writers.stop_writer_step(facts, facts.most_written_groups, role, otherwise)
    if facts.most_written_groups:
        yield from brake_steps(facts, facts.most_written_groups[0])


def _stop_writers(
    space: SpaceAnalysis, cause: SpaceCause, prevention: list[AdviceStep], *, is_urgent: bool
) -> Iterator[AdviceStep]:
    """Yield the steps that stop whoever fills etcd. They are a cure only if they cannot wait."""
    facts = space.facts
    # The writer can wait if a nearly full file can shrink, and at least an hour is left.
    role = StepPurpose.FOLLOW_UP if space.writer_can_wait else StepPurpose.CURE
    is_flooded = space.writers_must_stop and not writers.are_deletions(facts.most_written_groups)
    if not is_urgent:
        yield from (
            [writers.stop_writer_step(facts, facts.most_written_groups, StepPurpose.DETAIL)]
            if is_flooded
            else ()
        )
    elif facts.only_operator_sees_flood:
        # The operator has watched for longer than these seconds, which may show only other writers.
        as_reported = replace(
            facts, most_written_groups=space.reported_flood_groups, writes_are_mostly_updates=False
        )
        yield from (
            stop_and_brake_steps(as_reported, StepPurpose.CURE)
            if space.reported_flood_groups
            else [_STOP_REPORTED]
        )
        yield from (
            _stop_history(space, prevention) if is_flooded and space.history_is_filling_etcd else ()
        )
    elif is_flooded and space.history_is_filling_etcd:
        yield from _stop_history(space, prevention)
    elif is_flooded:
        # With too much live data, any writer would fill the rest. An hour suffices to make room.
        can_wait = (
            space.excess_live_group
            and space.seconds_left >= HOUR
            and not writers.can_be_stopped(facts.most_written_groups)
        )
        yield from stop_and_brake_steps(facts, StepPurpose.FOLLOW_UP if can_wait else role)
    elif cause.part == OLD and (written := _still_written(facts, cause.evidence)):
        yield writers.stop_writer_step(facts, written, StepPurpose.FOLLOW_UP)
    elif cause.part == LIVE and (adding := _adding_groups(space)):
        yield from stop_and_brake_steps(
            replace(facts, most_written_groups=adding),
            role if facts.growth_rates else StepPurpose.CURE,
        )
    elif cause.part == LIVE and submitters.may_runs_be_added(facts):
        yield writers.stop_writer_step(
            facts, facts.largest_groups, StepPurpose.FOLLOW_UP, "if their number keeps growing."
        )


def _still_written(
    facts: DiagnosisFacts, history: tuple[ObjectGroup, ...]
) -> tuple[ObjectGroup, ...]:
    """Return the groups of the history, unless a watch has not seen the writer of the largest.

    That writer may have ended. The finding's cause still says what it wrote.
    """
    written = writers.excluding_deletions(history)
    if not (facts.growth_rates or facts.most_written_groups):
        return written
    seen = {(each.resource, each.writer) for each in facts.most_written_groups}
    return written if written and (written[0].resource, written[0].writer) in seen else ()


def _adding_groups(space: SpaceAnalysis) -> tuple[ObjectGroup, ...]:
    """Return the groups that still add live data, or the largest ones if nothing is known of the writes.

    The writer of the largest group may have stopped long ago, which only a watch shows.
    """
    facts = space.facts
    if not (facts.growth_rates or facts.most_written_groups):
        return facts.largest_groups
    grows = (
        facts.growth_rates.live_bytes_per_second > 0
        if facts.growth_rates
        else not facts.writes_are_mostly_updates
    )
    return (
        facts.most_written_groups
        if grows and space.seconds_left < math.inf and not space.history_is_filling_etcd
        else ()
    )


def _stop_history(space: SpaceAnalysis, prevention: list[AdviceStep]) -> Iterator[AdviceStep]:
    """Return the steps that stop a writer of history. They come first if no other step gains enough time."""
    facts = space.facts
    # That is ten minutes, the most history that kube-apiservers keep by default.
    can_wait = space.seconds_left >= USUAL_HISTORY_SECONDS
    if (
        can_wait
        and space.seconds_left_by_new_keys >= FORECAST_HORIZON_SECONDS
        and any(StepEffect.LIMITS_HISTORY in each.effect for each in prevention)
    ):
        return stop_and_brake_steps(
            facts, StepPurpose.FOLLOW_UP, "unless history is kept shorter from now on."
        )
    # A compaction gains the time that it takes to find a writer.
    is_known = writers.can_be_stopped(facts.most_written_groups)
    can_wait |= not is_known and 10 * compactable_bytes(space) > space.db_size
    # With too much live data, the history of any writer would fill the rest.
    can_wait |= bool(space.excess_live_group) and (facts.seconds_until_full is None or not is_known)
    role = StepPurpose.FOLLOW_UP if can_wait else StepPurpose.CURE
    return stop_and_brake_steps(
        facts, role, "or etcd may fill up." if facts.seconds_until_full is None else ""
    )


def _prevention_steps(space: SpaceAnalysis, cause: SpaceCause) -> Iterator[AdviceStep]:
    """Yield the settings that keep the cause from returning: less history, or regular defragmentation."""
    # History that has room may be kept on purpose.
    is_too_much = space.has_much_history and not defragmentation_suffices(space)
    is_of_deletion = bool(cause.evidence) and not writers.excluding_deletions(cause.evidence)
    if space.history_is_filling_etcd or (is_too_much and cause.part and not is_of_deletion):
        pressing = space.history_is_filling_etcd and space.seconds_left < USUAL_HISTORY_SECONDS
        yield from cures.history_steps(space.facts, is_pressing=pressing)
    elif cause.part == FREE and space.is_nearly_full and space.member.role != "learner":
        yield cures.defrag_policy_step(space.facts)


def _pruning(steps: list[AdviceStep], added: tuple[ObjectGroup, ...]) -> list[AdviceStep]:
    """Return the step that has finished workflow runs deleted, if they are over half of what is `added`.

    It is left out if the `steps` have it already.
    """
    text = submitters.pruning_advice(added[0]) if added and added[0].percent > 50 else ""
    step = AdviceStep(text, role=StepPurpose.PREVENTION)
    return [step] if text and step not in steps else []


def _more_room(
    space: SpaceAnalysis, steps: list[AdviceStep], *, is_urgent: bool
) -> Iterator[AdviceStep]:
    """Yield a step that raises the quota or enlarges the volume, where the other `steps` may not do.

    That is so if they would not end the finding, or only by stopping a client.
    """
    facts = space.facts
    stops_writer = has_immediate_effect(steps, StepEffect.STOPS_WRITER)
    limits_history = space.history_is_filling_etcd and any(
        StepEffect.LIMITS_HISTORY in each.effect for each in steps
    )
    if not (
        space.reclaiming_suffices
        or has_immediate_effect(steps, StepEffect.DELETES | StepEffect.RAISES_QUOTA)
    ):
        yield cures.raise_quota_step(facts, "To make room", StepPurpose.CURE)
    elif facts.growth_rates and space.seconds_left_by_new_keys < FORECAST_HORIZON_SECONDS:
        # In a flood, twice the quota gains only minutes.
        is_futile = (
            stops_writer
            and facts.growth_rates.live_bytes_per_second * HOUR > (space.member.quota or 0) > 0
        )
        role = StepPurpose.FOLLOW_UP if is_urgent and not is_futile else StepPurpose.DETAIL
        yield cures.raise_quota_step(facts, "If the new keys are needed", role)
    elif is_urgent and space.seconds_left < math.inf and not (stops_writer or limits_history):
        yield cures.raise_quota_step(facts, "If the writes must go on", StepPurpose.FOLLOW_UP)
    if is_urgent and volume.limiting_volumes(facts):
        yield cures.raise_quota_step(
            facts, "To keep the member from exiting", StepPurpose.PREVENTION
        )


def _with_one_raise(steps: Sequence[AdviceStep]) -> tuple[AdviceStep, ...]:
    """Keep only the first step that raises the quota or the volume: it serves every reason for a raise."""
    first = next((each for each in flatten_steps(group_steps(steps)) if each.raises_quota), None)
    return without_steps(steps, lambda each: each.raises_quota and each is not first)


def _with_a_cure(steps: tuple[AdviceStep, ...]) -> tuple[AdviceStep, ...]:
    """Return the steps with at least one cure, if any of them can be that.

    Where nothing can be given back yet, a shorter history becomes the cure; else a stop, else more room.
    """
    advice = group_steps(steps)
    if any(each.role is StepPurpose.CURE for each in advice):
        return steps
    for effect in (
        StepEffect.LIMITS_HISTORY,
        StepEffect.STOPS_WRITER,
        StepEffect.RAISES_QUOTA | StepEffect.FREES_VOLUME,
    ):
        if cure := next((each for each in advice if each.has_effect(effect)), None):
            return flatten_steps(
                [cure.as_role(StepPurpose.CURE), *(each for each in advice if each is not cure)]
            )
    return steps


def _with_doubts(space: SpaceAnalysis, steps: tuple[AdviceStep, ...]) -> tuple[AdviceStep, ...]:
    """Put a warning before the steps that says why they may not be needed.

    A file or volume that is nearly full gets none, because it needs its cure in any case.
    """
    facts = space.facts
    pace = space.facts.growth_rates
    if (
        not (pace and steps)
        or space.seconds_left == math.inf
        or facts.only_operator_sees_flood
        or space.is_nearly_full
        or volume.nearly_full_volumes(facts)
    ):
        return steps
    if (
        facts.seconds_until_full is None
        and pace.history_bytes_per_second >= 1
        and space.seconds_left_by_new_keys > FORECAST_HORIZON_SECONDS
    ):
        # The retention is not known, but the administrator knows the setting. History peaks at twice that, or
        # for etcd's own compactor at an hour more. With a margin: if 25 minutes fit, 10 minutes are safe.
        seconds_that_fit = (
            pace.bytes_until_full + pace.history_bytes
        ) // pace.history_bytes_per_second
        safe_setting = rough_duration(
            max(
                seconds_that_fit // 2.5,
                1 if facts.is_kubernetes else seconds_that_fit - 1.5 * HOUR,
                1,
            )
        )
        setting = "the members' --auto-compaction-retention"
        if facts.is_kubernetes:
            setting = "the API servers' --etcd-compaction-interval"
        text = f"Skip these steps if {setting} is {safe_setting} or less, and not 0."
        if not (facts.is_kubernetes or pace.retention.is_regular):
            text += " Also skip them if a job or revision mode (every 5m) drops nearly all history that often."
        return (AdviceStep(text, role=StepPurpose.WARNING), *steps)
    is_a_handful = 0 < facts.writes_per_second < 1  # Too few were seen to give a rate.
    is_new = pace.is_burst and pace.history_bytes < _SHORT_SECONDS * pace.history_bytes_per_second
    if (
        is_a_handful or is_new or space.seconds_left >= HOUR
    ) and facts.forecast_basis != BASIS_OPERATOR_FORECAST:
        return (replace(_IS_IT_A_BURST, role=StepPurpose.WARNING), *steps)
    return steps
