"""Builds the steps of the finding on space: stop the writer, remove the cause, make room, prevent it. Pure.

`space.py` calls `while_full` under the alarm NOSPACE, and `while_writable` before it. The order in which a
person sees the steps follows from their `Role`: a cure comes before a follow-up, and that before prevention. So
most rules here only choose a role.

A *rescue* compacts, defragments, and disarms NOSPACE. A *flood* is a stream of new objects that fills etcd, and
a *brake* makes the API server deny them for a while. *Quota protection* compacts early, and rescues by itself.

`facts.held` means that quota protection is *on hold*: it leaves NOSPACE armed, because more writes would add
more raft log than the members have disk or memory for.

The rules ask a `SpaceAnalysis` of the fullest member:

- `seconds_left`: until etcd is full; infinite if that is not expected. `history_fills`: it would last much
  longer without the old revisions (the *history*) that the present writes leave.
- `is_flooded`: the watched writes fill etcd so soon that they must stop. `facts.growing` has their groups.
- `reported`: the source of a flood that the operator sees. `facts.flood_reported`: only the operator sees it.
- `excess`: the largest group of objects, if there is certainly too much live data.
- `reclaiming_suffices`: a compaction and a defragmentation make enough room.

`facts.pace` has the growth rates, and `facts.full_in` the time left if it is certain enough to state.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from etcdmaint.diagnosis.analysis import volume
from etcdmaint.diagnosis.analysis.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis.analysis.step_groups import (
    does_at_once,
    flatten_steps,
    group_steps,
    without_steps,
)
from etcdmaint.diagnosis.analysis.time_left import BY_OPERATOR, HISTORY_SECONDS
from etcdmaint.diagnosis.facts import Evidence, Facts, Role, Step
from etcdmaint.diagnosis.model.effects import Effect
from etcdmaint.diagnosis.model.pace import FAR_SECONDS, HOUR
from etcdmaint.diagnosis.planning.causes import SpaceCause
from etcdmaint.diagnosis.planning.lossless import defragmentation_suffices
from etcdmaint.diagnosis.planning.reclaim import compactable_bytes, reclaim_steps
from etcdmaint.diagnosis.planning.rescue_steps import rescue_steps
from etcdmaint.diagnosis.remedies import cures, submitters, writers
from etcdmaint.diagnosis.remedies.brake import brake_now
from etcdmaint.quantities import rough_duration
from etcdmaint.storage.account import FREE, LIVE, OLD

_IS_IT_A_BURST = Step(
    "This may be a short burst. Run `diagnose` again to see whether it lasts.",
    effect=Effect.MEASURES,
)
_STOP_REPORTED = Step(
    "Stop the client that creates what the operator reports, or etcd fills up.",
    effect=Effect.STOPS_WRITER,
)
_SHORT_SECONDS = 60


def while_full(space: SpaceAnalysis, cause: SpaceCause) -> tuple[Step, ...]:
    """Return the steps under NOSPACE, where no writes can be watched: the cause, the rescue, prevention."""
    facts = space.facts
    steps = _cause_steps_with_stop(space, cause)
    raises_quota = any(
        Effect.RAISES_QUOTA in each.effect and each.role is Role.CURE for each in steps
    )
    # A member with a smaller quota gets that of the others instead.
    raises_quota &= len({each.quota for each in facts.measured}) == 1
    facts_at_rescue = replace(facts, raised_quota=cures.larger_quota(facts) if raises_quota else 0)
    # Live data alone nearly fills the quota, so the rescue may need a brake on the largest group.
    too_large = space.exceeds(space.live.likely)
    flood = facts.largest[0] if facts.largest and too_large else None
    steps += rescue_steps(
        facts_at_rescue,
        flood,
        gain=space.size - space.unreclaimable_bytes if space.is_counted else None,
    )
    # etcd compacts under NOSPACE too, and the history that has filled it is then free pages.
    # So history is blamed if both together take over a quarter of the file.
    was_history = space.is_nearly_full and 4 * (space.history + space.parts[FREE]) > space.size
    # No retention shortens the raft log.
    if was_history and not (too_large or facts.held or space.has_smaller_quota):
        steps += cures.history_steps(facts, is_pressing=True)
    steps += _pruning(steps, space.reported or (cause.evidence if cause.part == LIVE else ()))
    return _with_one_raise(steps)


def _cause_steps_with_stop(space: SpaceAnalysis, cause: SpaceCause) -> list[Step]:
    """Return the cause's steps, with one that stops its writer before or after the rescue."""
    facts = space.facts
    # On hold, the problem is the raft log. It comes from values that were written again and again.
    culprits = facts.rewritten if facts.held and not space.excess else cause.evidence
    if is_live := cause.part == LIVE:
        culprits = space.reported or culprits  # The largest group may be a bystander.
    urgent_stop = list(stop_before_rescue(facts, culprits))
    # Helm needs no stop, because its revisions pile up over months.
    if urgent_stop or not (cause.part and culprits) or (is_live and culprits[0].is_of_helm):
        return [*urgent_stop, *cause.steps]
    makes_room = is_live and any(each.role is Role.CURE for each in cause.steps)
    if makes_room and not facts.is_stopped:
        return [*cause.steps, *writers.stop_while_full(facts, culprits)]
    return [writers.stop_writer_step(facts, culprits, Role.FOLLOW_UP), *cause.steps]


def stop_before_rescue(facts: Facts, named: tuple[Evidence, ...]) -> Iterator[Step]:
    """Return a step that stops the `named` writers first, if another fill could overload a member.

    A hold counts as that risk even if one reading shows none, because quota protection has counted the log.
    """
    # `next_fill` says in words how another fill would overload a member. Without it, there is no step.
    if facts.held and not facts.next_fill:
        facts = replace(facts, next_fill="its raft log could fill a member's disk or memory")
    return writers.stop_before_rescue(facts, named)


def while_writable(space: SpaceAnalysis, cause: SpaceCause, *, is_urgent: bool) -> tuple[Step, ...]:
    """Return the steps while etcd still takes writes.

    If writes were seen and it is not urgent, they usually begin with a check whether those are only a burst.
    """
    facts = space.facts
    is_lossless = defragmentation_suffices(space)
    # Someone chose this retention, and history no longer grows. So only a larger quota is advised.
    if space.has_levelled_off and not (space.has_smaller_quota or is_lossless):
        condition = "If it stays this full, and its clients need this much history"
        return (
            cures.raise_quota_step(
                facts, condition, Role.CURE, space.size - space.unreclaimable_bytes
            ),
        )
    prevention = list(_prevention_steps(space, cause))
    stop = list(_stop_writers(space, cause, prevention, is_urgent=is_urgent))
    # The writer cannot wait for a restart or a deletion, and a defragmentation costs less than either.
    cause_can_wait = is_lossless or any(each.role is Role.CURE for each in stop)
    cause_steps = (
        each.as_role(Role.FOLLOW_UP) if cause_can_wait and each.role is Role.CURE else each
        for each in group_steps(cause.steps)
    )
    reclaiming = reclaim_steps(space, cause.deletable) if is_urgent or space.history_fills else ()
    cure = (
        [*reclaiming, *flatten_steps(cause_steps)]
        if is_lossless
        else [*flatten_steps(cause_steps), *reclaiming]
    )
    steps = [*stop, *cure, *prevention]
    if is_urgent and stop:
        steps += _pruning(
            steps,
            space.reported or (facts.growing if space.seconds_left_by_new_keys < math.inf else ()),
        )
    if space.seconds_left < math.inf and not (stop and facts.unexplained_rate):
        text = "See who writes what, live:"
        command = facts.command("top")
        steps.append(Step(text, command, role=Role.DETAIL, effect=Effect.MEASURES))
    steps += _more_room(space, steps, is_urgent=is_urgent)
    if not is_urgent:
        return _with_one_raise([_IS_IT_A_BURST] * facts.is_written + steps)
    return _with_doubts(space, _with_a_cure(_with_one_raise(steps)))


def stop_now(facts: Facts, role: Role, otherwise: str = "") -> Iterator[Step]:
    """Yield the step that stops the present writer, and then a brake, which denies its new objects.

    `otherwise` ends the first step's sentence, such as "or etcd may fill up."
    """
    yield writers.stop_writer_step(facts, facts.growing, role, otherwise)
    if facts.growing:
        yield from brake_now(facts, facts.growing[0])


def _stop_writers(
    space: SpaceAnalysis, cause: SpaceCause, prevention: list[Step], *, is_urgent: bool
) -> Iterator[Step]:
    """Yield the steps that stop whoever fills etcd. They are a cure only if they cannot wait."""
    facts = space.facts
    # The writer can wait if a nearly full file can shrink, and at least an hour is left.
    role = Role.FOLLOW_UP if space.writer_can_wait else Role.CURE
    is_flooded = space.is_flooded and not writers.are_deletions(facts.growing)
    if not is_urgent:
        yield from (
            [writers.stop_writer_step(facts, facts.growing, Role.DETAIL)] if is_flooded else ()
        )
    elif facts.flood_reported:
        # The operator has watched for longer than these seconds, which may show only other writers.
        as_reported = replace(facts, growing=space.reported, rewriting=False)
        yield from stop_now(as_reported, Role.CURE) if space.reported else [_STOP_REPORTED]
        yield from _stop_history(space, prevention) if is_flooded and space.history_fills else ()
    elif is_flooded and space.history_fills:
        yield from _stop_history(space, prevention)
    elif is_flooded:
        # With too much live data, any writer would fill the rest. An hour suffices to make room.
        can_wait = (
            space.excess
            and space.seconds_left >= HOUR
            and not writers.can_be_stopped(facts.growing)
        )
        yield from stop_now(facts, Role.FOLLOW_UP if can_wait else role)
    elif cause.part == OLD and (written := _still_written(facts, cause.evidence)):
        yield writers.stop_writer_step(facts, written, Role.FOLLOW_UP)
    elif cause.part == LIVE and (adding := _adding_groups(space)):
        yield from stop_now(replace(facts, growing=adding), role if facts.pace else Role.CURE)
    elif cause.part == LIVE and submitters.may_runs_be_added(facts):
        yield writers.stop_writer_step(
            facts, facts.largest, Role.FOLLOW_UP, "if their number keeps growing."
        )


def _still_written(facts: Facts, history: tuple[Evidence, ...]) -> tuple[Evidence, ...]:
    """Return the groups of the history, unless a watch has not seen the writer of the largest.

    That writer may have ended. The finding's cause still says what it wrote.
    """
    written = writers.excluding_deletions(history)
    if not (facts.pace or facts.growing):
        return written
    seen = {(each.resource, each.writer) for each in facts.growing}
    return written if written and (written[0].resource, written[0].writer) in seen else ()


def _adding_groups(space: SpaceAnalysis) -> tuple[Evidence, ...]:
    """Return the groups that still add live data, or the largest ones if nothing is known of the writes.

    The writer of the largest group may have stopped long ago, which only a watch shows.
    """
    facts = space.facts
    if not (facts.pace or facts.growing):
        return facts.largest
    grows = facts.pace.live_rate > 0 if facts.pace else not facts.rewriting
    return (
        facts.growing if grows and space.seconds_left < math.inf and not space.history_fills else ()
    )


def _stop_history(space: SpaceAnalysis, prevention: list[Step]) -> Iterator[Step]:
    """Return the steps that stop a writer of history. They come first if no other step gains enough time."""
    facts = space.facts
    # That is ten minutes, the most history that kube-apiservers keep by default.
    can_wait = space.seconds_left >= HISTORY_SECONDS
    if (
        can_wait
        and space.seconds_left_by_new_keys >= FAR_SECONDS
        and any(Effect.LIMITS_HISTORY in each.effect for each in prevention)
    ):
        return stop_now(facts, Role.FOLLOW_UP, "unless history is kept shorter from now on.")
    # A compaction gains the time that it takes to find a writer.
    is_known = writers.can_be_stopped(facts.growing)
    can_wait |= not is_known and 10 * compactable_bytes(space) > space.size
    # With too much live data, the history of any writer would fill the rest.
    can_wait |= bool(space.excess) and (facts.full_in is None or not is_known)
    role = Role.FOLLOW_UP if can_wait else Role.CURE
    return stop_now(facts, role, "or etcd may fill up." if facts.full_in is None else "")


def _prevention_steps(space: SpaceAnalysis, cause: SpaceCause) -> Iterator[Step]:
    """Yield the settings that keep the cause from returning: less history, or regular defragmentation."""
    # History that has room may be kept on purpose.
    is_too_much = space.has_much_history and not defragmentation_suffices(space)
    is_of_deletion = bool(cause.evidence) and not writers.excluding_deletions(cause.evidence)
    if space.history_fills or (is_too_much and cause.part and not is_of_deletion):
        pressing = space.history_fills and space.seconds_left < HISTORY_SECONDS
        yield from cures.history_steps(space.facts, is_pressing=pressing)
    elif cause.part == FREE and space.is_nearly_full and space.member.role != "learner":
        yield cures.defrag_policy_step(space.facts)


def _pruning(steps: list[Step], added: tuple[Evidence, ...]) -> list[Step]:
    """Return the step that has finished workflow runs deleted, if they are over half of what is `added`.

    It is left out if the `steps` have it already.
    """
    text = submitters.pruning_advice(added[0]) if added and added[0].percent > 50 else ""
    step = Step(text, role=Role.PREVENTION)
    return [step] if text and step not in steps else []


def _more_room(space: SpaceAnalysis, steps: list[Step], *, is_urgent: bool) -> Iterator[Step]:
    """Yield a step that raises the quota or enlarges the volume, where the other `steps` may not do.

    That is so if they would not end the finding, or only by stopping a client.
    """
    facts = space.facts
    stops_writer = does_at_once(steps, Effect.STOPS_WRITER)
    limits_history = space.history_fills and any(
        Effect.LIMITS_HISTORY in each.effect for each in steps
    )
    if not (space.reclaiming_suffices or does_at_once(steps, Effect.DELETES | Effect.RAISES_QUOTA)):
        yield cures.raise_quota_step(facts, "To make room", Role.CURE)
    elif facts.pace and space.seconds_left_by_new_keys < FAR_SECONDS:
        # In a flood, twice the quota gains only minutes.
        is_futile = stops_writer and facts.pace.live_rate * HOUR > (space.member.quota or 0) > 0
        role = Role.FOLLOW_UP if is_urgent and not is_futile else Role.DETAIL
        yield cures.raise_quota_step(facts, "If the new keys are needed", role)
    elif is_urgent and space.seconds_left < math.inf and not (stops_writer or limits_history):
        yield cures.raise_quota_step(facts, "If the writes must go on", Role.FOLLOW_UP)
    if is_urgent and volume.limiting_volumes(facts):
        yield cures.raise_quota_step(facts, "To keep the member from exiting", Role.PREVENTION)


def _with_one_raise(steps: Sequence[Step]) -> tuple[Step, ...]:
    """Keep only the first step that raises the quota or the volume: it serves every reason for a raise."""
    first = next((each for each in flatten_steps(group_steps(steps)) if each.raises_quota), None)
    return without_steps(steps, lambda each: each.raises_quota and each is not first)


def _with_a_cure(steps: tuple[Step, ...]) -> tuple[Step, ...]:
    """Return the steps with at least one cure, if any of them can be that.

    Where nothing can be given back yet, a shorter history becomes the cure; else a stop, else more room.
    """
    advice = group_steps(steps)
    if any(each.role is Role.CURE for each in advice):
        return steps
    for effect in (
        Effect.LIMITS_HISTORY,
        Effect.STOPS_WRITER,
        Effect.RAISES_QUOTA | Effect.FREES_VOLUME,
    ):
        if cure := next((each for each in advice if each.does(effect)), None):
            return flatten_steps(
                [cure.as_role(Role.CURE), *(each for each in advice if each is not cure)]
            )
    return steps


def _with_doubts(space: SpaceAnalysis, steps: tuple[Step, ...]) -> tuple[Step, ...]:
    """Put a warning before the steps that says why they may not be needed.

    A file or volume that is nearly full gets none, because it needs its cure in any case.
    """
    facts = space.facts
    pace = space.facts.pace
    if (
        not (pace and steps)
        or space.seconds_left == math.inf
        or facts.flood_reported
        or space.is_nearly_full
        or volume.nearly_full(facts)
    ):
        return steps
    if (
        facts.full_in is None
        and pace.history_rate >= 1
        and space.seconds_left_by_new_keys > FAR_SECONDS
    ):
        # The retention is not known, but the administrator knows the setting. History peaks at twice that, or
        # for etcd's own compactor at an hour more. With a margin: if 25 minutes fit, 10 minutes are safe.
        seconds_that_fit = (pace.room + pace.history) // pace.history_rate
        safe_setting = rough_duration(
            max(
                seconds_that_fit // 2.5, 1 if facts.kubernetes else seconds_that_fit - 1.5 * HOUR, 1
            )
        )
        setting = "the members' --auto-compaction-retention"
        if facts.kubernetes:
            setting = "the API servers' --etcd-compaction-interval"
        text = f"Skip these steps if {setting} is {safe_setting} or less, and not 0."
        if not (facts.kubernetes or pace.kept.regular):
            text += " Also skip them if a job or revision mode (every 5m) drops nearly all history that often."
        return (Step(text, role=Role.WARNING), *steps)
    is_a_handful = 0 < facts.writes_per_second < 1  # Too few were seen to give a rate.
    is_new = pace.burst and pace.history < _SHORT_SECONDS * pace.history_rate
    if (is_a_handful or is_new or space.seconds_left >= HOUR) and facts.full_by != BY_OPERATOR:
        return (replace(_IS_IT_A_BURST, role=Role.WARNING), *steps)
    return steps
