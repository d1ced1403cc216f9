"""Why etcd is full, or fills, and the steps that remove that cause. Pure."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

from etcdmaint.diagnosis._groups import (
    disposable_bytes,
    group_bytes,
    groups_of,
    plural_of,
    table_row,
)
from etcdmaint.diagnosis._meaning import snapshots
from etcdmaint.diagnosis._meaning.quotas import TARGET_USAGE
from etcdmaint.diagnosis._meaning.space_analysis import RECLAIMABLE, SURPLUS, SpaceAnalysis
from etcdmaint.diagnosis._model.effects import Effect
from etcdmaint.diagnosis._model.pace import HOUR
from etcdmaint.diagnosis._planning.lossless import defragmentation_suffices
from etcdmaint.diagnosis._remedies import cures, writers
from etcdmaint.diagnosis._remedies.deletion import (
    certificate_request_limit_steps,
    room_for_live_data,
    why_nospace_blocks_deletion,
    why_undeletable,
)
from etcdmaint.diagnosis.findings import Evidence, Facts, Role, Step
from etcdmaint.health.quota import HEADROOM_LIMIT, NEARLY_FULL
from etcdmaint.quantities import format_size
from etcdmaint.storage.account import FREE, LEASES, LIVE, OLD, REVOKE_LEASES, UNEXPLAINED, USERS

_RESCUE_AGAIN = Step("If NOSPACE is still armed then, run the rescue again.", role=Role.NOTE)
_SHRINK_LATER = Step(
    "After a deletion, run `diagnose` again. It says how to give the space back.",
    role=Role.FOLLOW_UP,
    effect=Effect.MEASURES,
)
_ADVICE = {
    LEASES: REVOKE_LEASES,
    USERS: "Find the client that creates users or roles (`etcdctl user list`, `etcdctl role list`), and "
    "delete those that are not needed.",
}
_READ_SNAPSHOT = Step(
    "Optional: a snapshot shows exactly what etcd holds, and who wrote its old revisions. Make room first, "
    "because a compaction frees nothing while a snapshot is read. Save it with `etcdctl snapshot save`, "
    "but not on etcd's disk, and give it to `diagnose --file`.",
    role=Role.DETAIL,
    effect=Effect.MEASURES,
)


@dataclass(frozen=True, slots=True)
class SpaceCause:
    """The cause in words, whose it is, and what removes it. `part` is that of the file, if one is blamed."""

    text: str
    evidence: tuple[Evidence, ...] = ()
    steps: tuple[Step, ...] = ()
    part: str = ""

    @property
    def deletable(self) -> int:
        """The bytes that its deletion is expected to gain."""
        return next((each.gain or 0 for each in self.steps if Effect.DELETES in each.effect), 0)


def cause_of(fill: SpaceAnalysis) -> SpaceCause:
    """Take the first that applies. A writer that floods etcd is named beside any other."""
    cause = next(filter(None, (each(fill) for each in _CAUSES)), None) or _by_part(fill)
    growing = fill.facts.growing
    if not (fill.is_flooded and growing) or cause.evidence is growing:
        return cause
    told = cause.evidence[:1] if writers.describe_main_source(cause.evidence, "in") else ()
    if (growing[0].resource, growing[0].writer) not in [
        (each.resource, each.writer) for each in told
    ]:
        text = f"{cause.text} Besides, {writers.describe_present_writes(fill.facts)}"
        return replace(cause, text=text, evidence=cause.evidence or growing)
    return cause


def _dropped_by_rescue(fill: SpaceAnalysis) -> SpaceCause | None:
    """A rescue turns the evidence into free pages."""
    facts = fill.facts
    is_gone = fill.all_have_room or fill.blamed_part in (FREE, UNEXPLAINED)
    is_rescued = fill.armed and (facts.ticket_held or facts.rescuing)
    if not (is_rescued and is_gone) or not fill.is_counted or fill.has_smaller_quota:
        return None
    whose = writers.describe_main_source(facts.rewritten, "of")
    return SpaceCause(
        f"probably old revisions{whose}, which a rescue drops.", facts.rewritten, part=OLD
    )


def _outlived_alarm(fill: SpaceAnalysis) -> SpaceCause | None:
    if not (fill.armed and fill.all_have_room):
        return None
    if any(each.alarms for each in fill.facts.members if each.error):
        return SpaceCause("not known: the member that raised the alarm does not answer.")
    room = "this file has room now" if fill.facts.file else "no member that answers is full now"
    return SpaceCause(f"{room}. etcd keeps an alarm until it is disarmed.")


def _smaller_quota(fill: SpaceAnalysis) -> SpaceCause | None:
    if not fill.has_smaller_quota:
        return None
    others = format_size(int(fill.quota)) if fill.quota < math.inf else "none"
    text = f"{fill.member.name} has a smaller quota than another member, which has {others}."
    return SpaceCause(text, steps=(cures.same_quota_step(fill.facts),))


def _present_writer(fill: SpaceAnalysis) -> SpaceCause | None:
    if fill.armed or fill.seconds_left == math.inf or not fill.facts.is_written:
        return None
    if fill.facts.unexplained_rate and fill.blamed_part in (LEASES, USERS):
        return None  # No watch shows these, so they may be what grows.
    if fill.is_nearly_full and not (fill.seconds_left < HOUR and fill.blamed_part == FREE):
        return None
    return SpaceCause(writers.describe_present_writes(fill.facts), fill.facts.growing)


def _reported_writer(fill: SpaceAnalysis) -> SpaceCause | None:
    if fill.armed or fill.is_nearly_full or not fill.facts.flood_reported:
        return None
    return SpaceCause(
        f"new objects{writers.describe_main_source(fill.reported, 'in')}.", fill.flooded
    )


def _not_counted(fill: SpaceAnalysis) -> SpaceCause | None:
    """A compaction and a defragmentation would only block the members, if it is live data."""
    if fill.is_counted or fill.armed:
        return None
    if fill.is_nearly_full and fill.reclaiming_suffices:
        # etcd itself reports these parts.
        part = max((FREE, SURPLUS), key=lambda name: fill.parts.get(name, 0))
        return SpaceCause(_surplus(fill) if part == SURPLUS else f"{FREE}.", part=part)
    steps = (
        _count(fill.facts, "Count what etcd holds", Role.CURE),
        Step(
            "If live data takes much less than is in use, `compact` and then `defrag` give the rest back.",
            role=Role.NOTE,
        ),
        cures.raise_quota_step(fill.facts, "If it is live data that is needed", Role.FOLLOW_UP),
    )
    return SpaceCause(
        "not known: what etcd holds could not be counted.", steps=steps, part=UNEXPLAINED
    )


def _count(facts: Facts, what: str, role: Role) -> Step:
    text = f"{what}. This only reads, and takes as long as it needs:"
    return Step(text, facts.command("storage", "scan"), role=role, effect=Effect.MEASURES)


def _free_pages(fill: SpaceAnalysis) -> SpaceCause | None:
    """Whatever else the file holds has room."""
    if fill.blamed_part == SURPLUS or not defragmentation_suffices(fill):
        return None
    return SpaceCause(f"{FREE}.", part=FREE) if fill.member.role != "learner" else None


def _unknown_quota(fill: SpaceAnalysis) -> SpaceCause | None:
    if not (fill.armed and fill.blamed_part == LIVE) or fill.quota or fill.facts.file:
        return None
    text = (
        "live data, or an alarm that has outlived its cause. Run `diagnose` with the members' own "
        "--quota-backend-bytes to see which."
    )
    more = cures.raise_quota_step(fill.facts, "If all of it is needed", Role.FOLLOW_UP)
    return SpaceCause(text, fill.facts.largest, (more, _RESCUE_AGAIN))


_CAUSES = (
    _dropped_by_rescue,
    _outlived_alarm,
    _smaller_quota,
    _reported_writer,
    _present_writer,
    _not_counted,
    _free_pages,
    _unknown_quota,
)


def _by_part(fill: SpaceAnalysis) -> SpaceCause:
    evidence = {LIVE: fill.facts.largest, OLD: fill.facts.rewritten}.get(fill.blamed_part, ())
    text = " ".join((_part_in_words(fill, evidence), *_remarks(fill)))
    steps = list(_against_part(fill))
    if fill.blamed_part == LIVE and evidence:
        steps += [
            each
            for each in certificate_request_limit_steps(fill.facts, evidence[0])
            if each not in steps
        ]
    return SpaceCause(text, evidence, tuple(steps), fill.blamed_part)


def _part_in_words(fill: SpaceAnalysis, evidence: tuple[Evidence, ...]) -> str:
    facts, most = fill.facts, fill.blamed_part
    if most == UNEXPLAINED:
        return _unexplained(fill)
    if most == SURPLUS:
        return _surplus(fill)
    if most == LEASES:
        return f"{LEASES}. etcd holds {facts.leases} leases."
    if fill.armed and most == FREE and fill.parts[LIVE] > fill.parts[FREE]:
        # Free pages name nobody, and whoever wrote the rest may go on after the rescue.
        return f"{FREE}. Most of the rest is live data{writers.describe_main_source(facts.largest, 'in')}."
    if most == LIVE and evidence and len(pair := groups_of(facts, evidence[0])) > 1:
        where = f" in namespace {pair[0].namespace}" if pair[0].namespace else ""
        owners = "Jobs" if plural_of(pair[1]) == "jobs" else pair[1].resource
        return f"{most}, mostly finished {owners} and their Pods{where}."
    return f"{most}{writers.describe_main_source(evidence, 'in' if most == LIVE else 'of')}."


def _unexplained(fill: SpaceAnalysis) -> str:
    if fill.is_compacting:
        return (
            f"probably old revisions that are being removed. {fill.member.name} has not finished a "
            "compaction, and what that has not reached yet cannot be counted. Run `diagnose` again after it."
        )
    if fill.has_uncounted_history:
        return "probably old revisions. Nothing has ever compacted this etcd, so it keeps even deleted keys."
    if fill.facts.just_compacted and fill.is_counted:
        return (
            "not known. These may be free pages that a defragmentation gives back: history is compacted, and "
            "etcd counts its pages as in use until it writes again."
        )
    return "not known."


def _surplus(fill: SpaceAnalysis) -> str:
    facts, member = fill.facts, fill.member
    leaner = snapshots.leanest_member(facts, member) or member
    lacks = f"{member.name} lacks a defragmentation"
    why = {
        True: snapshots.describe_snapshot(facts, member),
        False: lacks,
        None: f"{lacks}, unless a snapshot is being read from it. Check that no backup runs",
    }[facts.growth_of(member).snapshot]
    return f"{SURPLUS}. {leaner.name} needs only {format_size(leaner.db_size_in_use or 0)}: {why}."


def _remarks(fill: SpaceAnalysis) -> Iterator[str]:
    facts, live = fill.facts, fill.live
    if fill.member.role == "learner":
        yield f"{fill.member.name} is a learner, whose file only etcdutl can shrink."
    if facts.estimated and 10 * (live.most - live.least) > live.likely:
        yield f"By a sample, live data takes {format_size(live.least)} to {format_size(live.most)}."
    if 0 < HEADROOM_LIMIT * fill.quota <= live.least + fill.non_key_bytes // 2:
        yield "Dropping history will not suffice."
    elif fill.armed and fill.quota and not fill.rescue_suffices and not fill.is_packed:
        yield "Dropping history may not suffice: the rescue shows it."
    if fill.excess and facts.undeletable:
        yield why_undeletable(facts.undeletable)


def _against_part(fill: SpaceAnalysis) -> Iterator[Step]:
    facts, most = fill.facts, fill.blamed_part
    if most in (LEASES, USERS):
        role = Role.FOLLOW_UP if fill.armed and fill.rescue_suffices else Role.CURE
        yield Step(_ADVICE[most], role=role, effect=Effect.DELETES, gain=fill.parts[most])
    elif _snapshot_would_explain(fill):
        yield _READ_SNAPSHOT
    may_not_fit = fill.armed and not fill.rescue_suffices
    if fill.excess:
        yield from (steps := _against_excess(fill, fill.excess))
        is_later = _rescue_goes_first(fill) or why_nospace_blocks_deletion(facts, fill.excess)
        if is_later and any(Effect.DELETES in each.effect for each in steps):
            yield _SHRINK_LATER
    elif finished := _finished_runs(fill):
        yield from room_for_live_data(facts, finished, Role.FOLLOW_UP, _beyond_roomy(fill))
        yield _SHRINK_LATER
    elif most not in RECLAIMABLE:
        # To rescue a stopped member takes long, so it is not tried first.
        leads = may_not_fit and facts.is_stopped
        leads |= not (fill.armed or fill.reclaiming_suffices) and most == LIVE
        yield cures.raise_quota_step(
            facts, "If all of it is needed", Role.CURE if leads else Role.FOLLOW_UP
        )
        if may_not_fit and not leads:
            yield _RESCUE_AGAIN
        elif leads and facts.estimated and fill.exceeds(fill.live.likely, TARGET_USAGE):
            what = "Before you delete any of it instead, confirm the sample"
            yield _count(facts, what, Role.FOLLOW_UP)


def _snapshot_would_explain(fill: SpaceAnalysis) -> bool:
    """Whether the cause is old revisions without a known writer, or bytes that may be such revisions."""
    # A file was read whole already, and a running compaction removes what it has not reached yet.
    if fill.facts.file or fill.is_compacting:
        return False
    return fill.blamed_part == UNEXPLAINED or (fill.blamed_part == OLD and not fill.facts.rewritten)


def _finished_runs(fill: SpaceAnalysis) -> Evidence | None:
    """The largest objects, if they are disposable runs whose deletion would spare a larger quota.

    Giving space back ends the finding, but leaves little room, and such runs do not expire.
    """
    facts = fill.facts
    is_tight = fill.is_nearly_full and fill.exceeds(fill.live.least, TARGET_USAGE)
    if (
        fill.armed
        or fill.blamed_part != LIVE
        or not (is_tight and facts.largest)
        or facts.undeletable
    ):
        return None
    most = facts.largest[0]
    row = table_row(most)
    gain = sum(disposable_bytes(each) or 0 for each in groups_of(facts, most))
    return most if row and row.runs and gain >= _beyond_roomy(fill) else None


def _beyond_roomy(fill: SpaceAnalysis) -> float:
    return fill.unreclaimable_bytes - TARGET_USAGE * fill.quota


def _rescue_goes_first(fill: SpaceAnalysis) -> bool:
    """Whether it ends the outage without a restart or a deletion. That of a stopped member takes long."""
    return fill.armed and fill.rescue_suffices and not fill.facts.is_stopped


def _worth_deleting(fill: SpaceAnalysis, excess: Evidence) -> float:
    """The bytes with which a deletion ends the finding. A minor part of the group must also leave room."""
    ends_it = fill.unreclaimable_bytes - NEARLY_FULL * fill.quota
    leaves_room = _beyond_roomy(fill)
    return max(ends_it, min(leaves_room, (group_bytes(excess) or 0) / 2))


def _against_excess(fill: SpaceAnalysis, excess: Evidence) -> list[Step]:
    """A deletion is offered only if it ends the finding."""
    facts, role = fill.facts, Role.CURE
    if _rescue_goes_first(fill):
        facts, role = replace(facts, alarms=frozenset()), Role.FOLLOW_UP
    steps = room_for_live_data(facts, excess, role, _worth_deleting(fill, excess))
    gains = [each.gain for each in steps if Effect.DELETES in each.effect]
    if gains and (not gains[0] or fill.unreclaimable_bytes - gains[0] <= NEARLY_FULL * fill.quota):
        return steps
    count = _count(facts, "To find what can be deleted, count what etcd holds", Role.FOLLOW_UP)
    return [cures.raise_quota_step(facts, "To make room", role), count]
