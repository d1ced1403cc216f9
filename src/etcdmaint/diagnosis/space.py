"""The finding that etcd is full, or soon will be: what takes the space decides what helps. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.defrag.rule import Rule
from etcdmaint.diagnosis import _cures, _snapshots, _volume, _writers
from etcdmaint.diagnosis._calls import Call, Verb
from etcdmaint.diagnosis._defrag_steps import due_rule, run_of, shrink_learners, sparing_leases
from etcdmaint.diagnosis._deletion import room_for_live_data, why_undeletable
from etcdmaint.diagnosis._pace import FAR_SECONDS, HOUR, rough_deadline
from etcdmaint.diagnosis._rescue_steps import full_learners, rescue_steps
from etcdmaint.diagnosis.brake import brake_now
from etcdmaint.diagnosis.findings import Evidence, Facts, Finding, Role, State, Step
from etcdmaint.diagnosis.fragmentation import (
    blocking,
    is_due,
    unsafe_warning,
)
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.diagnosis.time_left import BY_OPERATOR, HISTORY_SECONDS
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.quota import HEADROOM_LIMIT, NEARLY_FULL, has_room
from etcdmaint.quantities import format_size, rough_duration
from etcdmaint.storage.account import FREE as FREE
from etcdmaint.storage.account import LEASES as LEASES
from etcdmaint.storage.account import LIVE as LIVE
from etcdmaint.storage.account import METADATA as METADATA
from etcdmaint.storage.account import OLD as OLD
from etcdmaint.storage.account import REVOKE_LEASES, divide
from etcdmaint.storage.account import UNEXPLAINED as UNEXPLAINED
from etcdmaint.storage.account import USERS as USERS
from etcdmaint.storage.footprint import ByteRange

SLACK, SURPLUS = "unused space in pages", "surplus pages"

_IS_IT_A_BURST = Step("This may be a short burst. Run `diagnose` again to see whether it lasts.")
_RESCUE_AGAIN = Step("If NOSPACE is still armed then, run the rescue again.", role=Role.NOTE)
_ADVICE = {
    LEASES: REVOKE_LEASES,
    USERS: "Find the client that creates users or roles (`etcdctl user list`, `etcdctl role list`).",
    UNEXPLAINED: "To see what these bytes are, save a snapshot with `etcdctl snapshot save` and give it to "
    "`diagnose --file`, which reads all of it.",
}


def account(facts: Facts, member: MemberReport) -> dict[str, int]:
    """Divide a member's file into parts that add up to its size. No part gets more than was measured."""
    in_use = member.db_size_in_use or 0
    old = sum(each.bytes or 0 for each in facts.rewritten) if facts.old is None else facts.old
    # A running etcd tells only the number of its leases, whose pages are between half full and full.
    certain = {name: size if facts.file else size // 2 for name, size in facts.other.items()}
    parts = divide(in_use, {LIVE: facts.live or 0, **certain, OLD: old, SLACK: facts.slack})
    left = parts.pop(UNEXPLAINED)
    possible = {name: size - certain[name] for name, size in facts.other.items()}
    if leaner := _snapshots.leanest(facts, member):
        possible[SURPLUS] = in_use - (leaner.db_size_in_use or 0)
    more = divide(left, possible)
    parts[FREE] = member.reclaimable or 0
    return parts | {name: parts.get(name, 0) + size for name, size in more.items()}


def _live_range(facts: Facts, member: MemberReport) -> ByteRange:
    """What live data takes after a defragmentation. It takes no more than is in use now."""
    live = facts.live or 0
    sizes = facts.live_range or (live, live, live)
    return ByteRange(*sizes).within(member.db_size_in_use or 0)


def full(facts: Facts) -> Iterator[Finding]:
    """NOSPACE is armed, a file is near its quota or the end of its volume, or it grows towards that."""
    if (member := facts.fullest) is None:
        return
    held = _by_snapshot(facts, member)
    yield from _snapshots.held(facts, besides=member if held else None)
    at_rest = member.usage <= NEARLY_FULL and _earliest(facts) == math.inf and not facts.alarms
    if at_rest and (crowded := _volume.taken_by_others(facts)):
        yield crowded
        return
    known = held or _writers.absorbed(facts, member)
    for finding in [known] if known else _by_contents(facts, member):
        yield _volume.with_room_first(facts, replace(finding, of_space=True))


def _refuses_writes(facts: Facts) -> str:
    """An alarm can outlive its cause."""
    has_shrunk = all(has_room(each.db_size, each.quota) for each in facts.measured)
    is_full = not has_shrunk and all(each.quota for each in facts.measured)
    return f"etcd {'is full, and ' * is_full}takes no writes: {facts.armed(AlarmKind.NOSPACE)}."


def _by_snapshot(facts: Facts, member: MemberReport) -> Finding | None:
    """The finding for a member that would have room without the pages that a snapshot may hold."""
    armed, parts = AlarmKind.NOSPACE in facts.alarms, account(facts, member)
    limit = NEARLY_FULL * (_quota(member) or armed * (member.db_size or 0))
    in_use, surplus = member.db_size_in_use or 0, parts.get(SURPLUS, 0)
    # Without a leaner member, held pages cannot be told from others that no key explains.
    alone = len(facts.measured) == 1 and facts.old is not None and 4 * parts[UNEXPLAINED] > in_use
    held = parts[UNEXPLAINED] if alone else surplus
    if member not in _snapshots.holders(facts) or not in_use - held <= limit < in_use:
        return None
    told, steps = f"{member.name} has {member.size_of_quota}.", _snapshots.ending(facts, member)
    told += _volume.described(facts)
    cause = f"{'' if surplus else 'probably that '}{_snapshots.cause(facts, member)}."
    if armed:
        summary = f"{_refuses_writes(facts)} {told}"
        steps += tuple(_writers.stop_before_rescue(facts, ()))
        return Finding(State.READ_ONLY, summary, cause, steps=(*steps, *rescue_steps(facts, None)))
    summary = f"etcd is nearly full. {told}{_snapshots.outlook(facts, member)}"
    return Finding(State.AT_RISK, summary, cause, steps=steps)


def _by_contents(facts: Facts, member: MemberReport) -> Iterator[Finding]:
    armed, pace = AlarmKind.NOSPACE in facts.alarms, facts.pace
    parts, soon, told = account(facts, member), "", f"{member.name} has {member.size_of_quota}."
    told += _volume.described(facts)
    if facts.full_in is not None:
        soon = f"full in about {rough_deadline(facts.full_in)}, {facts.full_by}"
    state, left = State.READ_ONLY if armed else State.AT_RISK, _earliest(facts)
    seen = f" {pace.seen}" if pace and pace.history_rate >= 1 and left < math.inf else ""
    if armed:
        summary = f"{_refuses_writes(facts)} {told}"
    elif member.usage >= 1:
        summary = f"etcd has reached its quota. {told} The next write can arm NOSPACE."
    elif _volume.nearly_full(facts):
        summary = f"a volume is nearly full. {told}" + (f" It is {soon}." if soon else "") + seen
    elif member.usage > NEARLY_FULL:
        summary = f"etcd is nearly full. {told}" + (f" It is {soon}." if soon else "") + seen
        if pace and left == math.inf:
            calm = "" if _snapshots.holders(facts) else " The present writes do not fill it."
            summary += facts.file_growth() or calm
    elif soon:
        summary = f"etcd is {soon}. {told}{seen}"
        is_far = left > FAR_SECONDS and facts.full_by != BY_OPERATOR and not _history_fills(facts)
        if is_far or _has_just_begun(facts, member):
            state, summary = State.BUSY, f"etcd grows, and has room. It is {soon}. {told}{seen}"
    elif left < math.inf:
        summary = f"history may fill etcd. {told}{seen} A few seconds do not show how much is kept."
        state = State.BUSY if _has_just_begun(facts, member) else state
    elif facts.never_compacted and 0 < (member.quota or 0) < 4 * parts[OLD]:
        summary = f"this etcd has never been compacted, and its history fills it. {told}"
    else:
        return
    cause, evidence, steps = _explain(facts, member, parts)
    # What is nearly full already needs its cure, whatever the retention.
    is_doubt = not (armed or soon or member.usage > NEARLY_FULL or _volume.nearly_full(facts))
    if pace and seen and is_doubt and pace.full_in(0) > FAR_SECONDS:
        # The administrator knows the setting. History peaks at twice that, or for etcd's own at an hour more.
        holds = (pace.room + pace.history) // pace.history_rate
        fits = rough_duration(max(holds // 2.5, 1 if facts.kubernetes else holds - 1.5 * HOUR, 1))
        enough = f"your retention or interval is {fits} or less, and not 0"
        steps.insert(0, Step(f"Skip the other steps against history if {enough}."))
    much_history = 4 * parts[OLD] > (member.db_size or 0)
    steady = pace and pace.kept.regular and pace.history_rate and left == math.inf
    at_quota = armed or member.usage >= 1
    if steady and much_history and not (at_quota or facts.file_growth(HISTORY_SECONDS)):
        # This history has levelled off at a retention that someone chose.
        more = _cures.quota(
            facts, "If it stays this full, and its clients need this much history", Role.CURE
        )
        yield Finding(state, summary, cause, evidence, (more,))
        return
    too_large = _is_too_much(facts, member, _live_range(facts, member).likely)
    if armed:
        steps += _writers.stop_before_rescue(facts, evidence)
        raises = any(each.raises_quota and each.role is Role.CURE for each in steps)
        # A member with a smaller quota gets that of the others instead.
        raises &= len({each.quota for each in facts.measured}) == 1
        then = replace(facts, raised_quota=_cures.larger_quota(facts) if raises else 0)
        steps += rescue_steps(then, facts.largest[0] if facts.largest and too_large else None)
    else:
        steps += _reclaim(facts, member, parts)
    # etcd compacts under NOSPACE too, and the history that has filled it is then free pages.
    was_history = armed and member.usage > NEARLY_FULL and not too_large
    was_history &= 4 * (parts[OLD] + parts[FREE]) > (member.db_size or 0)
    if was_history or much_history or _history_fills(facts):
        pressing = was_history or (left < HISTORY_SECONDS and _history_fills(facts))
        steps += _cures.of_history(facts, pressing=pressing)
    if not armed and pace and pace.full_in(0) < FAR_SECONDS:
        # In a flood, twice the quota gains only minutes.
        is_flood = pace.live_rate * HOUR > (member.limit or 0)
        role = Role.DETAIL if state is State.BUSY or is_flood else Role.FOLLOW_UP
        steps.append(_cures.quota(facts, "If the new keys are needed", role))
    # One larger quota serves every reason for it.
    raised = next((each for each in steps if each.raises_quota), None)
    once = (each for each in steps if each is raised or not each.raises_quota)
    yield Finding(state, summary, cause, evidence, tuple(once))


def _has_just_begun(facts: Facts, member: MemberReport) -> bool:
    """Whether seconds of writes are all that speaks against an etcd with nine tenths of its room.

    A first sync looks like that. Writes that go on end this while an hour is still left.
    """
    is_small = 10 * (member.db_size_in_use or 0) < (member.limit or 0)
    return is_small and _earliest(facts) > HOUR and facts.full_by != BY_OPERATOR


def _earliest(facts: Facts) -> float:
    """The seconds until etcd is full, or may be if history is kept longer than could be seen."""
    possible = facts.pace.full_in(facts.pace.kept.most) if facts.pace else math.inf
    certain = math.inf if facts.full_in is None else facts.full_in
    return min(certain, possible if possible < FAR_SECONDS else math.inf)


def _history_fills(facts: Facts) -> bool:
    """Whether etcd would last much longer without the history of the present writes."""
    if (left := _earliest(facts)) == math.inf:
        return False
    if facts.pace is None:
        return facts.rewriting or bool(facts.never_compacted)
    return facts.pace.history_rate > 0 and facts.pace.full_in(0) > 1.5 * left


def _explain(
    facts: Facts, member: MemberReport, parts: dict[str, int]
) -> tuple[str, tuple[Evidence, ...], list[Step]]:
    """Return the cause, whose it is, and the steps that remove it."""
    armed = AlarmKind.NOSPACE in facts.alarms
    live = _live_range(facts, member)
    quota = _largest_quota(facts)
    if armed and all(has_room(each.db_size, each.quota) for each in facts.measured):
        if any(each.alarms for each in facts.members if each.error):
            return "not known: the member that raised the alarm does not answer.", (), []
        cause = "no member that answers is full now. etcd keeps an alarm until it is disarmed."
        return cause, (), []
    if _fits_the_others_quota(facts, member):
        others = format_size(int(quota)) if quota < math.inf else "none"
        flag = f"--quota-backend-bytes={quota if quota < math.inf else -1}"
        cause = f"{member.name} has a smaller quota than another member, which has {others}."
        return cause, (), [Step(f"Restart {member.name} with {flag}.", raises_quota=True)]
    most = max(parts, key=parts.__getitem__)
    left = _earliest(facts)
    # An unknown quota is at least about as large as the file that has reached it.
    room = quota or armed * (member.db_size or 0)
    # Live data that grows would take the free pages.
    spare = (OLD, FREE) if armed or left == math.inf else (OLD,)
    fits = 0 < live.most <= NEARLY_FULL * room < math.inf
    if most == LIVE and fits and 5 * sum(parts[name] for name in spare) > room:
        # It is the largest part, but etcd has room for it.
        most = max(spare, key=parts.__getitem__)
    if not armed and left < math.inf and facts.growing and member.usage <= NEARLY_FULL:
        rate = format_size(round(facts.bytes_per_second))
        leak = facts.pace.full_in(0) if facts.pace else math.inf  # No compaction helps against it.
        doubt = left >= HISTORY_SECONDS or (facts.pace and facts.pace.burst)
        is_a_handful = 0 < facts.writes_per_second < 1  # Too few were seen to give a rate.
        steps = [_IS_IT_A_BURST] if is_a_handful or (doubt and leak >= HOUR) else []
        if _has_just_begun(facts, member):
            steps = [_IS_IT_A_BURST]
            steps += (
                [_writers.stop(facts, facts.growing, Role.DETAIL)] if leak < FAR_SECONDS else []
            )
        elif leak < FAR_SECONDS or left < HISTORY_SECONDS:
            role = Role.FOLLOW_UP if _history_fills(facts) else Role.CURE
            steps += [
                _writers.stop(facts, facts.growing, role),
                *brake_now(facts, facts.growing[0]),
            ]
        return (
            f"{rate} are written a second{_writers.named(facts.growing, 'to', ' by')}.",
            facts.growing,
            steps,
        )
    if armed and most == LIVE and not (quota or facts.file):
        cause = (
            "live data, or an alarm that has outlived its cause. Run `diagnose` with the members' own "
            "--quota-backend-bytes to see which."
        )
        more = _cures.quota(facts, "If all of it is needed", Role.FOLLOW_UP)
        return cause, facts.largest, [more, _RESCUE_AGAIN]
    evidence = {LIVE: facts.largest, OLD: facts.rewritten}.get(most, ())
    whose = _writers.named(evidence, "in" if most == LIVE else "of")
    cause = f"{'not known' if most == UNEXPLAINED else most}{whose}."
    removing = most == UNEXPLAINED and _is_compacting(facts, member)
    if armed and most == FREE and parts[LIVE] > parts[FREE]:
        # Free pages name nobody, and whoever wrote the rest may go on after the rescue.
        cause += f" Most of the rest is live data{_writers.named(facts.largest, 'in')}."
    elif most == LEASES:
        cause += f" etcd holds {facts.leases} leases."
    elif most == SURPLUS and (leaner := _snapshots.leanest(facts, member)):
        size = format_size(leaner.db_size_in_use or 0)
        lacks = f"{member.name} lacks a defragmentation"
        why = {
            True: _snapshots.cause(facts, member),
            False: lacks,
            None: f"{lacks}, unless a snapshot is being read from it. Check that no backup runs",
        }[facts.growth_of(member).snapshot]
        cause += f" {leaner.name} needs only {size}: {why}."
    elif removing:
        cause = (
            f"probably old revisions that are being removed. {member.name} has not finished a "
            "compaction, and what that has not reached yet cannot be counted. Run `diagnose` again after it."
        )
    elif most == UNEXPLAINED and facts.just_compacted:
        cause += (
            " These may be free pages that a defragmentation gives back: history is compacted, and etcd "
            "counts its pages as in use until it writes again."
        )
    if member.role == "learner":
        cause += f" {member.name} is a learner, whose file only etcdutl can shrink."
    writers, role = _to_stop(facts, evidence) if most == LIVE else (evidence, Role.FOLLOW_UP)
    steps = [_writers.stop(facts, writers, role)] if writers and not facts.next_fill else []
    if most == LIVE and writers and not armed:
        steps += brake_now(facts, writers[0])
    if most in _ADVICE and not removing:
        steps.append(Step(_ADVICE[most], role=Role.FOLLOW_UP if most == UNEXPLAINED else Role.CURE))
    if facts.estimated and 10 * (live.most - live.least) > live.likely:
        cause += (
            f" By a sample, live data takes {format_size(live.least)} to {format_size(live.most)}."
        )
    beside_keys = sum(parts[name] for name in facts.other)
    if 0 < HEADROOM_LIMIT * quota <= live.least + beside_keys // 2:
        cause += " Dropping history will not suffice."
    elif armed and 0 < HEADROOM_LIMIT * quota <= live.most + beside_keys:
        cause += " Dropping history may not suffice: the rescue shows it."
    if excess := _to_delete(facts, member, parts):
        cause += f" {why_undeletable(facts.undeletable)}" if facts.undeletable else ""
        role = Role.FOLLOW_UP if writers and role is Role.CURE else Role.CURE
        fits = live.most + beside_keys < HEADROOM_LIMIT * quota
        steps += room_for_live_data(facts, excess, role, rescue_suffices=fits)
    elif most not in (OLD, FREE, SLACK, SURPLUS, UNEXPLAINED):
        may_not_fit = armed and live.most + beside_keys >= HEADROOM_LIMIT * room
        # To rescue a stopped member takes long, so it is not tried first.
        role = Role.CURE if may_not_fit and facts.is_stopped else Role.FOLLOW_UP
        steps.append(_cures.quota(facts, "If all of it is needed", role))
        steps += [_RESCUE_AGAIN] if may_not_fit and role is Role.FOLLOW_UP else []
    return cause, evidence, steps


def _fits_the_others_quota(facts: Facts, member: MemberReport) -> bool:
    """Whether another member has a larger quota, in which this one's file would have room."""
    quota = _largest_quota(facts)
    return 0 < _quota(member) < quota and (member.db_size or 0) < NEARLY_FULL * quota


def _to_stop(facts: Facts, largest: tuple[Evidence, ...]) -> tuple[tuple[Evidence, ...], Role]:
    """Who has to be stopped beside much live data. Its own writer may have stopped long ago."""
    if (
        AlarmKind.NOSPACE in facts.alarms
    ):  # No writes can be seen. Helm's history grows over months.
        return () if largest and largest[0].is_of_helm else largest, Role.FOLLOW_UP
    if not (facts.pace or facts.growing):
        return largest, Role.CURE
    grows = facts.pace.live_rate > 0 if facts.pace else not facts.rewriting
    if grows and _earliest(facts) < math.inf and not _history_fills(facts):
        return facts.growing, Role.CURE
    is_soon = facts.full_in is not None and facts.full_in < HISTORY_SECONDS
    return facts.growing if is_soon else (), Role.FOLLOW_UP


def _is_compacting(facts: Facts, member: MemberReport) -> bool:
    """Whether a running compaction may hold what is not explained, after all the rest was counted."""
    return member.name in facts.compacting and facts.old is not None


def _to_delete(facts: Facts, member: MemberReport, parts: dict[str, int]) -> Evidence | None:
    """The largest part of the live data, if there is certainly too much of that."""
    quota = _largest_quota(facts)
    # A rescue that finds no history to drop leaves etcd as full as it is.
    helps = AlarmKind.NOSPACE in facts.alarms and 20 * parts[OLD] > quota
    limit = (HEADROOM_LIMIT if helps else NEARLY_FULL) * quota
    too_much = _is_too_much(facts, member, _live_range(facts, member).least, limit)
    return facts.largest[0] if too_much and facts.largest else None


def _is_packed(member: MemberReport, size: int) -> bool:
    """Whether so many bytes fill the file to within a twentieth."""
    return 20 * size > 19 * (member.db_size or 0)


def _is_too_much(facts: Facts, member: MemberReport, live: int, limit: float = 0.0) -> bool:
    """Whether so much `live` data keeps etcd nearly full, or above a `limit`, whatever is given back.

    So does any live data with which a nearly full file is certainly packed.
    """
    quota = _largest_quota(facts)
    stays = (member.db_size_in_use or 0) - (facts.old or 0)
    is_packed = _is_packed(member, _live_range(facts, member).least)
    return 0 < (limit or NEARLY_FULL * _quota(member)) < live or (
        is_packed and 0 < NEARLY_FULL * quota <= stays
    )


def _reclaim(facts: Facts, member: MemberReport, parts: dict[str, int]) -> Iterator[Step]:
    """The commands that make room while etcd still takes writes."""
    history = 10 * (parts[OLD] + parts[UNEXPLAINED]) > (member.db_size or 0)
    pressing = facts.rewriting and _earliest(facts) < HISTORY_SECONDS
    in_use = member.db_size_in_use or 0
    history |= pressing or in_use - parts[OLD] < NEARLY_FULL * _quota(member) < in_use
    compacting = _is_compacting(facts, member)
    under_way = compacting and not pressing and 10 * parts[OLD] <= (member.db_size or 0)
    likely = parts[LIVE] + sum(facts.other.values())
    too_much = _is_too_much(facts, member, likely)
    revoked = too_much and max(parts, key=parts.__getitem__) in (LEASES, USERS)
    deleted = revoked or _to_delete(facts, member, parts) is not None
    # Without a compaction, old revisions stay too. The pages of leases may be half empty.
    may_be_packed = too_much and _is_packed(member, max(likely, parts[LIVE] + parts[OLD]))
    after = "Only after a deletion: " if deleted and not history else ""
    role = Role.FOLLOW_UP if deleted or _fits_the_others_quota(facts, member) else Role.CURE
    if (history and not under_way) or deleted:
        yield _compaction(facts, after, role)
    down = facts.accept_down if facts.silent else []
    if down or not facts.silent:
        give = "If the missing members cannot be brought back first, give" if down else "Give"
        starts = "asks first" if down else "starts without asking"
        if compacting:
            starts = "waits for the running compaction"
        text = f"{after}{give} free space back to the disk. This {starts}, and {blocking(facts)}:"
        voters = [each for each in facts.voters if each.usage > NEARLY_FULL]
        if any(map(is_due, voters or [member])) and not (history or deleted):
            if not down:  # Otherwise the finding on the missing members has this step.
                yield from unsafe_warning(facts)
                due = [each for each in facts.measured if is_due(each)]
                yield from sparing_leases(
                    facts,
                    facts.step(text, run_of(facts, Verb.DEFRAG, due_rule(due), accept_down=False)),
                    due,
                )
        elif voters and (history or deleted or not may_be_packed):
            yield from unsafe_warning(facts)
            step = facts.step(
                text, run_of(facts, Verb.DEFRAG, Rule(all=True), accept_down=bool(down)), role
            )
            freed = parts[OLD] + parts[UNEXPLAINED] if history else 0
            # What a deletion leaves is not known yet. The command warns by what it finds then.
            yield from [step] if deleted else sparing_leases(facts, step, facts.measured, freed)
    yield from shrink_learners(facts, full_learners(facts))
    if _earliest(facts) < math.inf:
        yield Step("See who writes what, live:", facts.command("top"), role=Role.DETAIL)


def compact_now(facts: Facts) -> Step:
    """Compact once, unless that would take room and free none."""
    return _compaction(facts, "", Role.CURE)


def _compaction(facts: Facts, condition: str, role: Role) -> Step:
    if _snapshots.holders(facts):
        return Step(
            "A compaction frees no page while a snapshot is read. Run `diagnose` again after that.",
            role=role,
        )
    text = (
        "Drop all history but the last 5 seconds. Watchers that are further behind must list again:"
    )
    return Step(
        condition + text, facts.command("compact", "--interval=5s"), Call(Verb.COMPACT), role=role
    )


def lasting_compaction(facts: Facts) -> Step:
    """Have history compacted regularly."""
    return _cures.compaction(facts)


def _quota(member: MemberReport) -> float:
    """Bytes; 0 where it is not known."""
    return math.inf if (member.quota or 0) < 0 else member.quota or 0


def _largest_quota(facts: Facts) -> float:
    return max(_quota(each) for each in facts.measured)
