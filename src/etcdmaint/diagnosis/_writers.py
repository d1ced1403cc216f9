"""Names the writers that fill etcd, and says when they have to be stopped. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.diagnosis import _cures, _volume
from etcdmaint.diagnosis._pace import HOUR
from etcdmaint.diagnosis.findings import Evidence, Facts, Finding, Role, State, Step
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.diagnosis.time_left import HISTORY_SECONDS
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health._next_fill import overload_at_first_sight, with_whole_log
from etcdmaint.health.survey import Survey
from etcdmaint.quantities import format_list, format_size, rough_duration
from etcdmaint.storage.activity import DELETED

# Kubernetes does not work without them.
_NEEDED = ("kube", "etcd", "apiserver-")
_LEAST_PERCENT, _NEARLY_ALL = 30, 80


def named(evidence: tuple[Evidence, ...], preposition: str, by: str = ", written by") -> str:
    """Name the objects and their writer if they are nearly all of it, else "". A blank leads."""
    if not evidence or (most := evidence[0]).percent < _NEARLY_ALL:
        return ""
    return f" {preposition} {most.place}" + (f"{by} {most.who}" if most.writer else "")


def stop(facts: Facts, evidence: tuple[Evidence, ...], role: Role, otherwise: str = "") -> Step:
    """Who has to be stopped."""
    otherwise = (
        otherwise or f"or etcd fills {'again' if AlarmKind.NOSPACE in facts.alarms else 'up'}."
    )
    most = evidence[0]
    if most.percent < _LEAST_PERCENT:
        text = "No single writer has most of it: `storage scan --history` lists them all."
        return Step(text, role=Role.FOLLOW_UP)
    if not most.writer:
        return Step(f"Find out who writes {most.place}, {otherwise}", role=role)
    if _may_be_needed(most) or most.is_of_helm:
        return Step(f"Find out why {most.who} writes so much, {otherwise}", role=role)
    return Step(f"Stop {_stoppable(evidence) or most.who}, {otherwise}", role=role)


def stop_before_rescue(facts: Facts, evidence: tuple[Evidence, ...]) -> Iterator[Step]:
    """Only NOSPACE may keep a log from filling a member. It refuses every put, and accepts a plain deletion."""
    if not facts.next_fill:
        return
    places = [each.place for each in evidence if each.percent >= _LEAST_PERCENT]
    who = (
        _stoppable(evidence)
        or f"the client that {f'writes {places[0]}' if places else 'fills etcd'}"
    )
    text = f"Stop {who} first. If it fills etcd once more, {facts.next_fill}."
    if facts.kubernetes:
        text += (
            " Deleting its RoleBinding or ClusterRoleBinding works now: save it first. Scaling it down or "
            "deleting its Pod works only after the rescue."
        )
    yield Step(text, role=Role.PREPARATION)


def next_fill(survey: Survey, *, may_be_protected: bool) -> str:
    """Say which member may not bear another fill, as `rescue` does; "" if all do.

    One reading does not show the log after a raft snapshot. Quota protection may have counted it.
    """
    for is_whole in (False, True) if may_be_protected else (False,):
        for member_id, name, status in survey.answers():
            metrics, quota = survey.latest.members.get(member_id), survey.quota(member_id) or 0
            disk = survey.disks.get(member_id)
            if is_whole and metrics:
                metrics = with_whole_log(metrics)
                disk = disk and replace(disk, metrics=metrics)
            if quota > 0 and (found := overload_at_first_sight(status, disk, metrics, quota)):
                doubt = "and no part of the log was dropped, " * is_whole
                return f"{doubt}member {name} {found.why}"
    return ""


def _stoppable(evidence: tuple[Evidence, ...]) -> str:
    """The writers of a large share, but for those of Kubernetes itself."""
    large = [
        each
        for each in evidence
        if each.percent >= _LEAST_PERCENT
        and each.writer
        and not (_may_be_needed(each) or each.writer.startswith(DELETED))
    ]
    names = {name: None for each in large for name in (each.writer, *each.other_writers)}
    return large[0].who if len(large) == 1 else format_list(names)


def _may_be_needed(evidence: Evidence) -> bool:
    return any(each.startswith(_NEEDED) for each in (evidence.writer, *evidence.other_writers))


def absorbed(facts: Facts, member: MemberReport) -> Finding | None:
    """The finding for history that would fill etcd within an hour, if quota protection did not drop it."""
    pace, ago = facts.pace, facts.compacted_early_ago
    if not (pace and facts.protected and facts.rewriting and facts.growing) or ago is None:
        return None
    # It acts again before the writes have filled the quota. The status tells that some minutes later.
    is_recent = (ago - HISTORY_SECONDS) * pace.history_rate < (member.quota or 0)
    is_history = pace.full_in(math.inf) < HOUR < pace.full_in(0)
    if (
        facts.alarms
        or member.usage >= 1
        or _volume.nearly_full(facts)
        or not (is_recent and is_history)
    ):
        return None
    cost = "or history stays short, and watchers that fall behind must list again."
    rate = format_size(round(facts.bytes_per_second))
    return Finding(
        State.AT_RISK,
        "quota protection absorbs a runaway writer, and etcd takes writes. It compacted early "
        f"{rough_duration(max(round(ago), 1))} ago. {member.name} has {member.size_of_quota}.",
        f"{rate} are written a second{named(facts.growing, 'to', ' by')}.",
        facts.growing,
        (stop(facts, facts.growing, Role.CURE, cost), *_cures.of_history(facts, pressing=False)),
    )
