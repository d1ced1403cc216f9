"""The steps of the finding on space: stop the writer, remove the cause, make room, and prevent it. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from etcdmaint.diagnosis._advice import does_at_once, flatten_steps, group_steps, without_steps
from etcdmaint.diagnosis._meaning import volume
from etcdmaint.diagnosis._meaning.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis._model.effects import Effect
from etcdmaint.diagnosis._model.pace import FAR_SECONDS, HOUR
from etcdmaint.diagnosis._planning.causes import SpaceCause
from etcdmaint.diagnosis._planning.lossless import defragmentation_suffices
from etcdmaint.diagnosis._planning.reclaim import compactable_bytes, reclaim_steps
from etcdmaint.diagnosis._planning.rescue_steps import rescue_steps
from etcdmaint.diagnosis._remedies import cures, submitters, writers
from etcdmaint.diagnosis.brake import brake_now
from etcdmaint.diagnosis.findings import Evidence, Facts, Role, Step
from etcdmaint.diagnosis.time_left import BY_OPERATOR, HISTORY_SECONDS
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


def while_full(fill: SpaceAnalysis, cause: SpaceCause) -> tuple[Step, ...]:
    """The steps under NOSPACE, where no writes can be seen."""
    facts = fill.facts
    steps = _with_stop(fill, cause)
    raises = any(Effect.RAISES_QUOTA in each.effect and each.role is Role.CURE for each in steps)
    # A member with a smaller quota gets that of the others instead.
    raises &= len({each.quota for each in facts.measured}) == 1
    then = replace(facts, raised_quota=cures.larger_quota(facts) if raises else 0)
    too_large = fill.exceeds(fill.live.likely)
    flood = facts.largest[0] if facts.largest and too_large else None
    steps += rescue_steps(
        then, flood, gain=fill.size - fill.unreclaimable_bytes if fill.is_counted else None
    )
    # etcd compacts under NOSPACE too, and the history that has filled it is then free pages.
    was_history = fill.is_nearly_full and 4 * (fill.history + fill.parts[FREE]) > fill.size
    # No retention shortens the raft log.
    if was_history and not (too_large or facts.held or fill.has_smaller_quota):
        steps += cures.history_steps(facts, is_pressing=True)
    steps += _pruning(steps, fill.reported or (cause.evidence if cause.part == LIVE else ()))
    return _with_one_limit(steps)


def _with_stop(fill: SpaceAnalysis, cause: SpaceCause) -> list[Step]:
    """The steps against the cause. A writer of objects is stopped before the rescue lets it write again."""
    facts = fill.facts
    # The log of a hold comes from values that were written again and again.
    named = facts.rewritten if facts.held and not fill.excess else cause.evidence
    if is_live := cause.part == LIVE:
        named = fill.reported or named  # The largest group may be a bystander.
    first = list(stop_before_rescue(facts, named))
    # Helm's history grows over months.
    if first or not (cause.part and named) or (is_live and named[0].is_of_helm):
        return [*first, *cause.steps]
    makes_room = is_live and any(each.role is Role.CURE for each in cause.steps)
    if makes_room and not facts.is_stopped:
        return [*cause.steps, *writers.stop_while_full(facts, named)]
    return [writers.stop_writer_step(facts, named, Role.FOLLOW_UP), *cause.steps]


def stop_before_rescue(facts: Facts, named: tuple[Evidence, ...]) -> Iterator[Step]:
    """Quota protection has counted the log, so its hold counts also where one reading shows no risk."""
    if facts.held and not facts.next_fill:
        facts = replace(facts, next_fill="its raft log could fill a member's disk or memory")
    return writers.stop_before_rescue(facts, named)


def while_writable(fill: SpaceAnalysis, cause: SpaceCause, *, is_urgent: bool) -> tuple[Step, ...]:
    """The steps before NOSPACE."""
    facts = fill.facts
    is_lossless = defragmentation_suffices(fill)
    if fill.has_levelled_off and not (fill.has_smaller_quota or is_lossless):
        condition = "If it stays this full, and its clients need this much history"
        return (
            cures.raise_quota_step(
                facts, condition, Role.CURE, fill.size - fill.unreclaimable_bytes
            ),
        )
    lasting = list(_lasting(fill, cause))
    stop = list(_stop(fill, cause, lasting, is_urgent=is_urgent))
    # The writer cannot wait for a restart or a deletion, and a defragmentation costs less than either.
    is_first = is_lossless or any(each.role is Role.CURE for each in stop)
    own = (
        each.as_role(Role.FOLLOW_UP) if is_first and each.role is Role.CURE else each
        for each in group_steps(cause.steps)
    )
    room = reclaim_steps(fill, cause.deletable) if is_urgent or fill.history_fills else ()
    cure = [*room, *flatten_steps(own)] if is_lossless else [*flatten_steps(own), *room]
    steps = [*stop, *cure, *lasting]
    if is_urgent and stop:
        steps += _pruning(
            steps,
            fill.reported or (facts.growing if fill.seconds_left_by_new_keys < math.inf else ()),
        )
    if fill.seconds_left < math.inf and not (stop and facts.unexplained_rate):
        text, command = "See who writes what, live:", facts.command("top")
        steps.append(Step(text, command, role=Role.DETAIL, effect=Effect.MEASURES))
    steps += _more_room(fill, steps, is_urgent=is_urgent)
    if not is_urgent:
        return _with_one_limit([_IS_IT_A_BURST] * facts.is_written + steps)
    return _with_doubts(fill, _with_a_cure(_with_one_limit(steps)))


def stop_now(facts: Facts, role: Role, otherwise: str = "") -> Iterator[Step]:
    """Stop the present writer, or else brake it."""
    yield writers.stop_writer_step(facts, facts.growing, role, otherwise)
    if facts.growing:
        yield from brake_now(facts, facts.growing[0])


def _stop(
    fill: SpaceAnalysis, cause: SpaceCause, lasting: list[Step], *, is_urgent: bool
) -> Iterator[Step]:
    facts, role = fill.facts, Role.FOLLOW_UP if fill.writer_can_wait else Role.CURE
    is_flooded = fill.is_flooded and not writers.are_deletions(facts.growing)
    if not is_urgent:
        yield from (
            [writers.stop_writer_step(facts, facts.growing, Role.DETAIL)] if is_flooded else ()
        )
    elif facts.flood_reported:
        # The operator has watched for longer than these seconds, which may show only other writers.
        named = replace(facts, growing=fill.reported, rewriting=False)
        yield from stop_now(named, Role.CURE) if fill.reported else [_STOP_REPORTED]
        yield from _stop_history(fill, lasting) if is_flooded and fill.history_fills else ()
    elif is_flooded and fill.history_fills:
        yield from _stop_history(fill, lasting)
    elif is_flooded:
        # Beside too much live data, any writer would fill the rest. An hour suffices to make room.
        can_wait = (
            fill.excess and fill.seconds_left >= HOUR and not writers.can_be_stopped(facts.growing)
        )
        yield from stop_now(facts, Role.FOLLOW_UP if can_wait else role)
    elif cause.part == OLD and (written := writers.excluding_deletions(cause.evidence)):
        yield writers.stop_writer_step(facts, written, Role.FOLLOW_UP)
    elif cause.part == LIVE and (adding := _adding(fill)):
        yield from stop_now(replace(facts, growing=adding), role if facts.pace else Role.CURE)
    elif cause.part == LIVE and submitters.may_runs_be_added(facts):
        yield writers.stop_writer_step(
            facts, facts.largest, Role.FOLLOW_UP, "if their number keeps growing."
        )


def _adding(fill: SpaceAnalysis) -> tuple[Evidence, ...]:
    """Who adds to much live data. Its own writer may have stopped long ago, which only a watch shows."""
    facts = fill.facts
    if not (facts.pace or facts.growing):
        return facts.largest
    grows = facts.pace.live_rate > 0 if facts.pace else not facts.rewriting
    return (
        facts.growing if grows and fill.seconds_left < math.inf and not fill.history_fills else ()
    )


def _stop_history(fill: SpaceAnalysis, lasting: list[Step]) -> Iterator[Step]:
    """A writer of history comes first if there is no time to change a setting."""
    facts = fill.facts
    can_wait = fill.seconds_left >= HISTORY_SECONDS
    if (
        can_wait
        and fill.seconds_left_by_new_keys >= FAR_SECONDS
        and any(Effect.LIMITS_HISTORY in each.effect for each in lasting)
    ):
        return stop_now(facts, Role.FOLLOW_UP, "unless history is kept shorter from now on.")
    # A compaction gains the time that it takes to find a writer.
    is_known = writers.can_be_stopped(facts.growing)
    can_wait |= not is_known and 10 * compactable_bytes(fill) > fill.size
    # Beside too much live data, the history of any writer would fill the rest.
    can_wait |= bool(fill.excess) and (facts.full_in is None or not is_known)
    role = Role.FOLLOW_UP if can_wait else Role.CURE
    return stop_now(facts, role, "or etcd may fill up." if facts.full_in is None else "")


def _lasting(fill: SpaceAnalysis, cause: SpaceCause) -> Iterator[Step]:
    # History that has room may be kept on purpose.
    is_too_much = fill.has_much_history and not defragmentation_suffices(fill)
    is_of_deletion = bool(cause.evidence) and not writers.excluding_deletions(cause.evidence)
    if fill.history_fills or (is_too_much and cause.part and not is_of_deletion):
        pressing = fill.history_fills and fill.seconds_left < HISTORY_SECONDS
        yield from cures.history_steps(fill.facts, is_pressing=pressing)
    elif cause.part == FREE and fill.is_nearly_full and fill.member.role != "learner":
        yield cures.defrag_policy_step(fill.facts)


def _pruning(steps: list[Step], added: tuple[Evidence, ...]) -> list[Step]:
    """What deletes a flood of runs once they have finished, unless the `steps` have that."""
    text = submitters.pruning_advice(added[0]) if added and added[0].percent > 50 else ""
    step = Step(text, role=Role.PREVENTION)
    return [step] if text and step not in steps else []


def _more_room(fill: SpaceAnalysis, steps: list[Step], *, is_urgent: bool) -> Iterator[Step]:
    """A larger quota or volume, where the `steps` would not end the finding, or only by stopping a client."""
    facts = fill.facts
    is_stopped = does_at_once(steps, Effect.STOPS_WRITER)
    is_limited = fill.history_fills and any(Effect.LIMITS_HISTORY in each.effect for each in steps)
    if not (fill.reclaiming_suffices or does_at_once(steps, Effect.DELETES | Effect.RAISES_QUOTA)):
        yield cures.raise_quota_step(facts, "To make room", Role.CURE)
    elif facts.pace and fill.seconds_left_by_new_keys < FAR_SECONDS:
        # In a flood, twice the quota gains only minutes.
        is_futile = is_stopped and facts.pace.live_rate * HOUR > (fill.member.quota or 0) > 0
        role = Role.FOLLOW_UP if is_urgent and not is_futile else Role.DETAIL
        yield cures.raise_quota_step(facts, "If the new keys are needed", role)
    elif is_urgent and fill.seconds_left < math.inf and not (is_stopped or is_limited):
        yield cures.raise_quota_step(facts, "If the writes must go on", Role.FOLLOW_UP)
    if is_urgent and volume.limiting_volumes(facts):
        yield cures.raise_quota_step(facts, "To keep the member from exiting", Role.PREVENTION)


def _with_one_limit(steps: Sequence[Step]) -> tuple[Step, ...]:
    """One larger quota or volume serves every reason for it."""
    first = next((each for each in flatten_steps(group_steps(steps)) if each.raises_quota), None)
    return without_steps(steps, lambda each: each.raises_quota and each is not first)


def _with_a_cure(steps: tuple[Step, ...]) -> tuple[Step, ...]:
    """Where nothing can be given back yet, the setting that prevents it is the cure."""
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


def _with_doubts(fill: SpaceAnalysis, steps: tuple[Step, ...]) -> tuple[Step, ...]:
    """Say with the first step why it may not be needed. What is nearly full needs its cure in any case."""
    facts, pace = fill.facts, fill.facts.pace
    if (
        not (pace and steps)
        or fill.seconds_left == math.inf
        or facts.flood_reported
        or fill.is_nearly_full
        or volume.nearly_full(facts)
    ):
        return steps
    if (
        facts.full_in is None
        and pace.history_rate >= 1
        and fill.seconds_left_by_new_keys > FAR_SECONDS
    ):
        # The administrator knows the setting. History peaks at twice that, or for etcd's own at an hour more.
        holds = (pace.room + pace.history) // pace.history_rate
        fits = rough_duration(max(holds // 2.5, 1 if facts.kubernetes else holds - 1.5 * HOUR, 1))
        setting = "the members' --auto-compaction-retention"
        if facts.kubernetes:
            setting = "the API servers' --etcd-compaction-interval"
        text = f"Skip these steps if {setting} is {fits} or less, and not 0."
        if not (facts.kubernetes or pace.kept.regular):
            text += " Also skip them if a job or revision mode (every 5m) drops nearly all history that often."
        return (Step(text, role=Role.WARNING), *steps)
    is_a_handful = 0 < facts.writes_per_second < 1  # Too few were seen to give a rate.
    is_new = pace.burst and pace.history < _SHORT_SECONDS * pace.history_rate
    if (is_a_handful or is_new or fill.seconds_left >= HOUR) and facts.full_by != BY_OPERATOR:
        return (replace(_IS_IT_A_BURST, role=Role.WARNING), *steps)
    return steps
