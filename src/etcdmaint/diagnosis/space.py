"""The finding that etcd is full, or soon will be: what takes the space decides what helps. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.diagnosis._meaning import snapshots, volume
from etcdmaint.diagnosis._meaning.quotas import comparable_quota
from etcdmaint.diagnosis._meaning.space_analysis import SLACK as SLACK
from etcdmaint.diagnosis._meaning.space_analysis import SURPLUS as SURPLUS
from etcdmaint.diagnosis._meaning.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis._meaning.space_analysis import account as account
from etcdmaint.diagnosis._model.pace import FAR_SECONDS, HOUR, rough_deadline
from etcdmaint.diagnosis._planning import host_steps, reclaim, space_steps
from etcdmaint.diagnosis._planning.causes import cause_of
from etcdmaint.diagnosis._planning.rescue_steps import rescue_steps
from etcdmaint.diagnosis._remedies import cures, writers
from etcdmaint.diagnosis.findings import Facts, Finding, Role, State, Step
from etcdmaint.diagnosis.time_left import BY_OPERATOR
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.quota import NEARLY_FULL
from etcdmaint.storage.account import FREE as FREE
from etcdmaint.storage.account import LEASES as LEASES
from etcdmaint.storage.account import LIVE as LIVE
from etcdmaint.storage.account import METADATA as METADATA
from etcdmaint.storage.account import OLD as OLD
from etcdmaint.storage.account import UNEXPLAINED as UNEXPLAINED
from etcdmaint.storage.account import USERS as USERS

_HELD = (
    " Quota protection has left etcd to a person, because the members cannot bear more raft log."
)


def full(facts: Facts) -> Iterator[Finding]:
    """NOSPACE is armed, a file is near its quota or the end of its volume, or it grows towards that."""
    # The cluster has gone on without a removed member.
    if (member := facts.fullest) is None or (facts.file and facts.file.is_removed):
        return
    fill = SpaceAnalysis(facts, member)
    held = _by_snapshot(fill)
    yield from snapshots.snapshot_findings(facts, excluded=member if held else None)
    at_rest = not fill.is_nearly_full and fill.seconds_left == math.inf and not facts.alarms
    if at_rest and (crowded := volume.taken_by_others(facts)):
        yield crowded
    elif finding := held or writers.absorbed_history_finding(facts, member) or _by_contents(fill):
        yield volume.with_room_first(facts, replace(finding, of_space=True))


def _sizes(fill: SpaceAnalysis) -> str:
    return f"{fill.member.name} has {fill.member.size_of_quota}.{volume.describe_limiting_volume(fill.facts)}"


def _refuses_writes(fill: SpaceAnalysis) -> str:
    """An alarm can outlive its cause."""
    facts = fill.facts
    is_full = not fill.all_have_room and all(each.quota for each in facts.measured)
    why = facts.armed(AlarmKind.NOSPACE)
    if facts.is_stopped and AlarmKind.NOSPACE not in fill.member.alarms:
        why = "its file is at its quota, where a write arms NOSPACE"
    refuses = f"etcd {'is full, and ' * is_full}takes no writes: {why}."
    if facts.is_stopped and facts.file and len(facts.file.members) > 1:
        # The other members may have been healed since.
        refuses = f"According to this member's file, {refuses}"
    if installer := host_steps.exiting_server(fill):
        refuses += f" {installer.name} does not start on a full etcd."
    return f"{refuses} {_sizes(fill)}{_HELD * facts.held}"


def _by_snapshot(fill: SpaceAnalysis) -> Finding | None:
    """The finding for a member that would have room without the pages that a snapshot may hold."""
    facts, member, parts = fill.facts, fill.member, fill.parts
    limit = NEARLY_FULL * (comparable_quota(member.quota) or fill.armed * fill.size)
    in_use, surplus = member.db_size_in_use or 0, parts.get(SURPLUS, 0)
    # Without a leaner member, held pages cannot be told from others that no key explains.
    alone = len(facts.measured) == 1 and facts.old is not None and 4 * parts[UNEXPLAINED] > in_use
    held = parts[UNEXPLAINED] if alone else surplus
    if member not in snapshots.members_with_snapshot(facts) or not in_use - held <= limit < in_use:
        return None
    steps = snapshots.steps_to_end_snapshot(facts, member)
    cause = f"{'' if surplus else 'probably that '}{snapshots.describe_snapshot(facts, member)}."
    if fill.armed:
        stop = space_steps.stop_before_rescue(facts, facts.rewritten if facts.held else ())
        steps = (*steps, *stop, *rescue_steps(facts, None))
        return Finding(State.READ_ONLY, _refuses_writes(fill), cause, steps=steps)
    # The end of the snapshot frees its pages, and makes no more room than that for new keys.
    if fill.is_flooded and facts.pace and facts.pace.live_rate * HOUR > facts.pace.room + held:
        steps += tuple(space_steps.stop_now(facts, Role.CURE))
    summary = f"etcd is nearly full. {_sizes(fill)}{snapshots.describe_growth(facts, member)}"
    return Finding(State.AT_RISK, summary, cause, steps=steps)


def _by_contents(fill: SpaceAnalysis) -> Finding | None:
    if fill.armed:
        state, summary = State.READ_ONLY, _refuses_writes(fill)
    elif summary := _near_a_limit(fill):
        state = State.AT_RISK
    elif growing := _growing(fill):
        state, summary = growing
    else:
        return None
    cause = cause_of(fill)
    if fill.armed and fill.facts.is_stopped and fill.facts.profile:
        steps = host_steps.while_down(fill)
    elif fill.armed:
        steps = space_steps.while_full(fill, cause)
    else:
        steps = space_steps.while_writable(fill, cause, is_urgent=state is State.AT_RISK)
    return Finding(state, summary, cause.text, cause.evidence, steps)


def _near_a_limit(fill: SpaceAnalysis) -> str:
    """The summary for a file or a volume that is nearly full; "" if none is."""
    facts, soon = fill.facts, _deadline(fill.facts)
    if fill.member.usage >= 1:
        return f"etcd has reached its quota. {_sizes(fill)} The next write can arm NOSPACE."
    told = _sizes(fill) + (f" It is {soon}." if soon else "") + _history(fill)
    if volume.nearly_full(facts):
        return f"a volume is nearly full. {told}"
    if facts.pace and fill.seconds_left == math.inf:
        may_grow = snapshots.members_with_snapshot(facts) or facts.flood_reported
        calm = "" if may_grow else " The present writes do not fill it."
        told += facts.file_growth() or calm
    return f"etcd is nearly full. {told}" if fill.is_nearly_full else ""


def _growing(fill: SpaceAnalysis) -> tuple[State, str] | None:
    """The state and the summary of a file that has room, and may lose it."""
    facts, told = fill.facts, _sizes(fill) + _history(fill)
    if facts.flood_reported:
        return State.AT_RISK, f"the operator sees live data fill etcd. {told}"
    if soon := _deadline(facts):
        is_far = (
            fill.seconds_left > FAR_SECONDS
            and facts.full_by != BY_OPERATOR
            and not fill.history_fills
        )
        if is_far or fill.has_just_begun:
            return State.BUSY, f"etcd grows, and has room. It is {soon}. {told}"
        return State.AT_RISK, f"etcd is {soon}. {told}"
    if fill.seconds_left < math.inf:
        state = State.BUSY if fill.has_just_begun else State.AT_RISK
        return state, f"history may fill etcd. {told} A few seconds do not show how much is kept."
    if facts.never_compacted and 0 < (fill.member.quota or 0) < 4 * fill.history:
        fills = "fills" if (fill.member.quota or 0) < 4 * fill.parts[OLD] else "probably fills"
        return (
            State.AT_RISK,
            f"this etcd has never been compacted, and its history {fills} it. {told}",
        )
    return None


def _deadline(facts: Facts) -> str:
    if facts.full_in is None:
        return ""
    return f"full in about {rough_deadline(facts.full_in)}, {facts.full_by}"


def _history(fill: SpaceAnalysis) -> str:
    pace = fill.facts.pace
    return (
        f" {pace.seen}" if pace and pace.history_rate >= 1 and fill.seconds_left < math.inf else ""
    )


def compact_now(facts: Facts) -> Step:
    """Compact once, unless that would take room and free none."""
    return reclaim.compact_once_step(facts)


def lasting_compaction(facts: Facts) -> Step:
    """Have history compacted regularly."""
    return cures.regular_compaction_step(facts)
