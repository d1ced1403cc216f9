"""Chooses the steps for an etcd that is full or filling up. Does no I/O.

Making room does not last while a client keeps filling etcd, but stopping a client can be an outage of its own.
So most rules here decide what cannot wait. That step gets the role CURE and leads the plan, and the others
become a FOLLOW_UP or PREVENTION.

There are two entry points. `steps_under_nospace` builds on `etcdmaint rescue`, which compacts, defragments and
disarms the alarm. `steps_while_writable` stops the writer, removes the cause, gives space back, and shortens
the history (the old revisions). Its parts choose their steps separately, so the `_with_...` functions at the
end correct the whole list: one raise of the quota at most, a cure if possible, and a warning if in doubt.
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
# A burst that has left less history than this many seconds of its writes has only just begun.
_NEW_BURST_SECONDS = 60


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
    # Live data alone nearly fills the quota, so the rescue may need a brake, which makes the API server
    # deny new objects of the largest group.
    has_too_much_live_data = space.live_data_exceeds(space.live_bytes_range.likely)
    flood = facts.largest_groups[0] if facts.largest_groups and has_too_much_live_data else None
    steps += rescue_steps(
        facts_at_rescue,
        flood,
        gain=space.db_size - space.unreclaimable_bytes if space.contents_are_known else None,
    )
    # etcd compacts under NOSPACE too, and the history that has filled it is then free pages.
    # So history is blamed if both together take over a quarter of the file.
    history_has_filled_it = (
        space.is_nearly_full
        and 4 * (space.history_bytes + space.bytes_by_part[FREE]) > space.db_size
    )
    # No retention shortens the raft log.
    if history_has_filled_it and not (
        has_too_much_live_data or facts.protection_is_on_hold or space.has_smaller_quota
    ):
        steps += cures.history_steps(facts, is_pressing=True)
    steps += _pruning(
        steps, space.reported_flood_groups or (cause.evidence if cause.part == LIVE else ())
    )
    return _with_one_raise(steps)


def _cause_steps_with_stop(space: SpaceAnalysis, cause: SpaceCause) -> list[AdviceStep]:
    """Return the cause's steps, with one that stops its writer before or after the rescue."""
    facts = space.facts
    # Quota protection, the service that rescues etcd automatically, goes on hold if the members have no room
    # for more raft log. That log comes from values that were written again and again, so blame their writers.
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
    defrag_suffices = defragmentation_suffices(space)
    # Someone chose this retention, and history no longer grows. So only a larger quota is advised.
    if space.history_has_leveled_off and not (space.has_smaller_quota or defrag_suffices):
        condition = "If it stays this full, and its clients need this much history"
        return (
            cures.raise_quota_step(
                facts, condition, StepPurpose.CURE, space.db_size - space.unreclaimable_bytes
            ),
        )
    prevention = list(_prevention_steps(space, cause))
    stop = list(_stop_writers(space, cause, prevention, is_urgent=is_urgent))
    # The writer cannot wait for a restart or a deletion, and a defragmentation costs less than either.
    cause_can_wait = defrag_suffices or any(each.role is StepPurpose.CURE for each in stop)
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
        if defrag_suffices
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
        return _with_one_raise([_IS_IT_A_BURST, *steps] if facts.saw_writes else steps)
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
    default_role = StepPurpose.FOLLOW_UP if space.writer_can_wait else StepPurpose.CURE
    writes_fill_etcd = space.writers_must_stop and not writers.are_deletions(
        facts.most_written_groups
    )
    if not is_urgent:
        if writes_fill_etcd:
            yield writers.stop_writer_step(facts, facts.most_written_groups, StepPurpose.DETAIL)
    elif facts.only_operator_sees_flood:
        # The operator reports a flood of new objects. It has watched for longer than our few seconds, which may
        # show only other writers, so word the steps as if we had seen the writer that it reports.
        if space.reported_flood_groups:
            as_reported = replace(
                facts,
                most_written_groups=space.reported_flood_groups,
                writes_are_mostly_updates=False,
            )
            yield from stop_and_brake_steps(as_reported, StepPurpose.CURE)
        else:
            yield _STOP_REPORTED
        if writes_fill_etcd and space.history_is_filling_etcd:
            yield from _stop_history(space, prevention)
    elif writes_fill_etcd and space.history_is_filling_etcd:
        yield from _stop_history(space, prevention)
    elif writes_fill_etcd:
        # With too much live data, any writer would fill the rest. An hour suffices to make room.
        room_comes_first = (
            space.excess_live_group
            and space.seconds_left >= HOUR
            and not writers.can_be_stopped(facts.most_written_groups)
        )
        yield from stop_and_brake_steps(
            facts, StepPurpose.FOLLOW_UP if room_comes_first else default_role
        )
    elif cause.part == OLD and (written := _still_written(facts, cause.evidence)):
        yield writers.stop_writer_step(facts, written, StepPurpose.FOLLOW_UP)
    elif cause.part == LIVE and (adding := _adding_groups(space)):
        yield from stop_and_brake_steps(
            replace(facts, most_written_groups=adding),
            default_role if facts.growth_rates else StepPurpose.CURE,
        )
    elif cause.part == LIVE and submitters.is_mostly_runs_still_written(facts):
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
    # kube-apiservers keep at most ten minutes of history by default.
    outlasts_usual_history = space.seconds_left >= USUAL_HISTORY_SECONDS
    new_keys_have_room = space.seconds_left_by_new_keys >= FORECAST_HORIZON_SECONDS
    shortens_history = any(StepEffect.LIMITS_HISTORY in each.effect for each in prevention)
    if outlasts_usual_history and new_keys_have_room and shortens_history:
        return stop_and_brake_steps(
            facts, StepPurpose.FOLLOW_UP, "unless history is kept shorter from now on."
        )
    writer_is_known = writers.can_be_stopped(facts.most_written_groups)
    # A compaction that frees over a tenth of the file gains the time that it takes to find the writer.
    compaction_comes_first = not writer_is_known and 10 * compactable_bytes(space) > space.db_size
    # With too much live data, the history of any writer would fill the rest.
    live_data_comes_first = bool(space.excess_live_group) and (
        facts.seconds_until_full is None or not writer_is_known
    )
    stop_can_wait = outlasts_usual_history or compaction_comes_first or live_data_comes_first
    role = StepPurpose.FOLLOW_UP if stop_can_wait else StepPurpose.CURE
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
    deletes_or_raises = has_immediate_effect(steps, StepEffect.DELETES | StepEffect.RAISES_QUOTA)
    if not (space.reclaiming_suffices or deletes_or_raises):
        yield cures.raise_quota_step(facts, "To make room", StepPurpose.CURE)
    elif facts.growth_rates and space.seconds_left_by_new_keys < FORECAST_HORIZON_SECONDS:
        # If new keys fill a whole quota within an hour, doubling it gains less than that hour.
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
    rates = space.facts.growth_rates
    if (
        not (rates and steps)
        or space.seconds_left == math.inf
        or facts.only_operator_sees_flood
        or space.is_nearly_full
        or volume.nearly_full_volumes(facts)
    ):
        return steps
    if (
        facts.seconds_until_full is None
        and rates.history_bytes_per_second >= 1
        and space.seconds_left_by_new_keys > FORECAST_HORIZON_SECONDS
    ):
        # The retention is not known, but the administrator knows the setting. History peaks at twice that, or
        # for etcd's own compactor at an hour more. With a margin: if 25 minutes fit, 10 minutes are safe.
        seconds_that_fit = (
            rates.bytes_until_full + rates.history_bytes
        ) // rates.history_bytes_per_second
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
        if not (facts.is_kubernetes or rates.retention.is_regular):
            text += " Also skip them if a job or revision mode (every 5m) drops nearly all history that often."
        return (AdviceStep(text, role=StepPurpose.WARNING), *steps)
    saw_too_few_writes = 0 < facts.writes_per_second < 1  # Too few were seen to give a rate.
    burst_has_just_begun = (
        rates.is_burst and rates.history_bytes < _NEW_BURST_SECONDS * rates.history_bytes_per_second
    )
    if (
        saw_too_few_writes or burst_has_just_begun or space.seconds_left >= HOUR
    ) and facts.forecast_basis != BASIS_OPERATOR_FORECAST:
        return (replace(_IS_IT_A_BURST, role=StepPurpose.WARNING), *steps)
    return steps
