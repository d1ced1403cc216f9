"""Finds the reason why etcd is full or fills, and the steps that remove that cause. Pure.

`space.py` and `host_steps.py` call `cause_of`. It tries the special cases in `_CAUSES`, each of which returns
None if it does not apply. Otherwise it blames a *part* of the file, such as live data, old revisions or free
pages. A *rescue* compacts, defragments, and disarms the alarm NOSPACE. A *flood* is a stream of new objects
that fills etcd. A *ticket* is the key that replaces the lock while etcd refuses writes.

The rules ask a `SpaceAnalysis` of the fullest member:

- `armed`: NOSPACE is armed. `is_nearly_full`: the file takes over 80 % of the quota, which raises the finding.
- `is_counted`: enough was read to know what the file contains.
- `excess`: the largest group of objects, if there is certainly too much live data.
- `reclaiming_suffices`: a compaction and a defragmentation end the finding. `rescue_suffices`: they certainly
  get below 90 % of the quota, where NOSPACE can be disarmed.
- The part `SURPLUS` is the pages in use that another member does not need for the same data.

`facts.file` is set if a database file was read, and `facts.is_stopped` if that is a stopped member's own.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass, replace

from etcdmaint.diagnosis.analysis import snapshots
from etcdmaint.diagnosis.analysis.groups import (
    disposable_bytes,
    group_bytes,
    groups_of,
    plural_of,
    table_row,
)
from etcdmaint.diagnosis.analysis.quotas import TARGET_USAGE
from etcdmaint.diagnosis.analysis.space_analysis import RECLAIMABLE, SURPLUS, SpaceAnalysis
from etcdmaint.diagnosis.facts import Evidence, Facts, Role, Step
from etcdmaint.diagnosis.model.effects import Effect
from etcdmaint.diagnosis.model.pace import HOUR
from etcdmaint.diagnosis.planning.lossless import defragmentation_suffices
from etcdmaint.diagnosis.remedies import cures, writers
from etcdmaint.diagnosis.remedies.deletion import (
    certificate_request_limit_steps,
    room_for_live_data,
    why_nospace_blocks_deletion,
    why_undeletable,
)
from etcdmaint.health.room.quota import HEADROOM_LIMIT, NEARLY_FULL_SHARE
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
    """A cause in words, the objects behind it (`evidence`), and the steps that remove it.

    `part` names the blamed part of the file, if there is one.
    """

    text: str
    evidence: tuple[Evidence, ...] = ()
    steps: tuple[Step, ...] = ()
    part: str = ""

    @property
    def deletable(self) -> int:
        """The bytes that the first advised deletion is expected to free; 0 without one."""
        return next((each.gain or 0 for each in self.steps if Effect.DELETES in each.effect), 0)


def cause_of(space: SpaceAnalysis) -> SpaceCause:
    """Return the first cause that applies. A writer that floods etcd is named in addition to any other."""
    cause = next(filter(None, (each(space) for each in _CAUSES)), None) or _by_part(space)
    growing = space.facts.growing
    is_of_present_writes = cause.evidence is growing
    cause = replace(cause, evidence=writers.worth_naming(cause.evidence))
    # `is_flooded`: the watched writes fill etcd soon. `growing` has their groups, the largest first.
    if not (space.is_flooded and growing) or is_of_present_writes:
        return cause
    already_named = cause.evidence[:1] if writers.describe_main_source(cause.evidence, "in") else ()
    if (growing[0].resource, growing[0].writer) not in [
        (each.resource, each.writer) for each in already_named
    ]:
        text = f"{cause.text} Besides, {writers.describe_present_writes(space.facts)}"
        return replace(cause, text=text, evidence=cause.evidence or writers.worth_naming(growing))
    return cause


def _dropped_by_rescue(space: SpaceAnalysis) -> SpaceCause | None:
    """Blame old revisions while a rescue seems to run: it has turned that evidence into free pages."""
    facts = space.facts
    is_gone = space.all_have_room or space.blamed_part in (FREE, UNEXPLAINED)
    # The signs of a rescue: a client holds its lock, or a member is dropping all history.
    is_rescued = space.armed and (facts.ticket_held or facts.rescuing)
    if not (is_rescued and is_gone) or not space.is_counted or space.has_smaller_quota:
        return None
    whose = writers.describe_main_source(facts.rewritten, "of")
    return SpaceCause(
        f"probably old revisions{whose}, which a rescue drops.", facts.rewritten, part=OLD
    )


def _outlived_alarm(space: SpaceAnalysis) -> SpaceCause | None:
    """Explain a NOSPACE that is still armed although every member that answers has room."""
    if not (space.armed and space.all_have_room):
        return None
    if any(each.alarms for each in space.facts.members if each.error):
        return SpaceCause("not known: the member that raised the alarm does not answer.")
    room = "this file has room now" if space.facts.file else "no member that answers is full now"
    return SpaceCause(f"{room}. etcd keeps an alarm until it is disarmed.")


def _smaller_quota(space: SpaceAnalysis) -> SpaceCause | None:
    """Blame the member's quota, if it is smaller than that of the others."""
    if not space.has_smaller_quota:
        return None
    others = format_size(int(space.quota)) if space.quota < math.inf else "none"
    text = f"{space.member.name} has a smaller quota than another member, which has {others}."
    return SpaceCause(text, steps=(cures.same_quota_step(space.facts),))


def _present_writer(space: SpaceAnalysis) -> SpaceCause | None:
    """Blame the watched writes, if they fill an etcd that still takes writes."""
    if space.armed or space.seconds_left == math.inf or not space.facts.is_written:
        return None
    if space.facts.unexplained_rate and space.blamed_part in (LEASES, USERS):
        return None  # No watch shows these, so they may be what grows.
    # In a nearly full file, the contents are the cause, unless they are free pages and time is short.
    if space.is_nearly_full and not (space.seconds_left < HOUR and space.blamed_part == FREE):
        return None
    return SpaceCause(writers.describe_present_writes(space.facts), space.facts.growing)


def _reported_writer(space: SpaceAnalysis) -> SpaceCause | None:
    """Blame the flood that the operator reports, while etcd still has room."""
    # `reported` is the source that the operator names, and `flooded` the stored groups that match it.
    if space.armed or space.is_nearly_full or not space.facts.flood_reported:
        return None
    return SpaceCause(
        f"new objects{writers.describe_main_source(space.reported, 'in')}.", space.flooded
    )


def _not_counted(space: SpaceAnalysis) -> SpaceCause | None:
    """Advise a count first if the contents are unknown, unless free or surplus pages explain enough.

    If the file is full of live data, a compaction and a defragmentation would only block the members.
    """
    if space.is_counted or space.armed:
        return None
    if space.is_nearly_full and space.reclaiming_suffices:
        # etcd itself reports these parts.
        part = max((FREE, SURPLUS), key=lambda name: space.parts.get(name, 0))
        return SpaceCause(_describe_surplus(space) if part == SURPLUS else f"{FREE}.", part=part)
    steps = (
        _count(space.facts, "Count what etcd holds", Role.CURE),
        Step(
            "If live data takes much less than is in use, `compact` and then `defrag` give the rest back.",
            role=Role.NOTE,
        ),
        cures.raise_quota_step(space.facts, "If it is live data that is needed", Role.FOLLOW_UP),
    )
    return SpaceCause(
        "not known: what etcd holds could not be counted.", steps=steps, part=UNEXPLAINED
    )


def _count(facts: Facts, what: str, role: Role) -> Step:
    """Return the step that runs `storage scan`. Its text begins with `what`."""
    text = f"{what}. This only reads, and takes as long as it needs:"
    return Step(text, facts.command("storage", "scan"), role=role, effect=Effect.MEASURES)


def _free_pages(space: SpaceAnalysis) -> SpaceCause | None:
    """Blame free pages, if a defragmentation alone makes enough room."""
    if space.blamed_part == SURPLUS or not defragmentation_suffices(space):
        return None
    text = f"{FREE}."
    if space.parts[OLD] > space.parts[FREE]:
        text = (
            f"{FREE} and {OLD}. Giving back the free pages makes enough room, so history can stay."
        )
    return SpaceCause(text, part=FREE) if space.member.role != "learner" else None


def _unknown_quota(space: SpaceAnalysis) -> SpaceCause | None:
    """Say that without the quota, too much live data cannot be distinguished from an outdated alarm."""
    if not (space.armed and space.blamed_part == LIVE) or space.quota or space.facts.file:
        return None
    text = (
        "live data, or an alarm that has outlived its cause. Run `diagnose` with the members' own "
        "--quota-backend-bytes to see which."
    )
    raise_quota = cures.raise_quota_step(space.facts, "If all of it is needed", Role.FOLLOW_UP)
    return SpaceCause(text, space.facts.largest, (raise_quota, _RESCUE_AGAIN))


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


def _by_part(space: SpaceAnalysis) -> SpaceCause:
    """Return the cause for the blamed part of the file, with remarks and the steps against it."""
    evidence = {LIVE: space.facts.largest, OLD: space.facts.rewritten}.get(space.blamed_part, ())
    text = " ".join((_part_in_words(space, evidence), *_remarks(space)))
    steps = list(_against_part(space))
    if space.blamed_part == LIVE and evidence:
        steps += [
            each
            for each in certificate_request_limit_steps(space.facts, evidence[0])
            if each not in steps
        ]
    return SpaceCause(text, evidence, tuple(steps), space.blamed_part)


def _part_in_words(space: SpaceAnalysis, evidence: tuple[Evidence, ...]) -> str:
    """Describe the blamed part, and whose objects it consists of, if that is known."""
    facts = space.facts
    part = space.blamed_part
    if part == UNEXPLAINED:
        return _describe_unexplained(space)
    if part == SURPLUS:
        return _describe_surplus(space)
    if part == LEASES:
        return f"{LEASES}. etcd holds {facts.leases} leases."
    if space.armed and part == FREE and space.parts[LIVE] > space.parts[FREE]:
        # Free pages name nobody, and whoever wrote the rest may go on after the rescue.
        return f"{FREE}. Most of the rest is live data{writers.describe_main_source(facts.largest, 'in')}."
    # `groups_of` gives two groups only for finished Pods and their owners, in this order.
    if part == LIVE and evidence and len(pair := groups_of(facts, evidence[0])) > 1:
        where = f" in namespace {pair[0].namespace}" if pair[0].namespace else ""
        owners = "Jobs" if plural_of(pair[1]) == "jobs" else pair[1].resource
        return f"{part}, mostly finished {owners} and their Pods{where}."
    return f"{part}{writers.describe_main_source(evidence, 'in' if part == LIVE else 'of')}."


def _describe_unexplained(space: SpaceAnalysis) -> str:
    """Say what the bytes may be that no count has explained."""
    if space.is_compacting:
        return (
            f"probably old revisions that are being removed. {space.member.name} has not finished a "
            "compaction, and what that has not reached yet cannot be counted. Run `diagnose` again after it."
        )
    if space.has_uncounted_history:
        return "probably old revisions. Nothing has ever compacted this etcd, so it keeps even deleted keys."
    if space.facts.just_compacted and space.is_counted:
        return (
            "not known. These may be free pages that a defragmentation gives back: history is compacted, and "
            "etcd counts its pages as in use until it writes again."
        )
    if space.facts.old_is_partial:
        return (
            "not known. These may be old revisions of deleted keys, which the sample has left out."
        )
    return "not known."


def _describe_surplus(space: SpaceAnalysis) -> str:
    """Say why the member needs more pages than another for the same data."""
    facts = space.facts
    member = space.member
    leaner = snapshots.leanest_member(facts, member) or member
    lacks = f"{member.name} lacks a defragmentation"
    why = {
        True: snapshots.describe_snapshot(facts, member),
        False: lacks,
        None: f"{lacks}, unless a snapshot is being read from it. Check that no backup runs",
    }[facts.growth_of(member).snapshot]
    return f"{SURPLUS}. {leaner.name} needs only {format_size(leaner.db_size_in_use or 0)}: {why}."


def _remarks(space: SpaceAnalysis) -> Iterator[str]:
    """Yield the sentences that follow the cause, such as whether dropping history can suffice."""
    facts = space.facts
    live = space.live
    if space.member.role == "learner":
        yield f"{space.member.name} is a learner, whose file only etcdutl can shrink."
    if facts.estimated and 10 * (live.most - live.least) > live.likely:
        yield f"By a sample, live data takes {format_size(live.least)} to {format_size(live.most)}."
    # Even the lowest estimate takes 90 % of the quota. Leases and users (`non_key_bytes`) count half, because
    # their pages may be half empty. Below, `is_packed` means that live data fills 95 % of the file.
    if 0 < HEADROOM_LIMIT * space.quota <= live.least + space.non_key_bytes // 2:
        yield "Dropping history will not suffice."
    elif space.armed and space.quota and not space.rescue_suffices and not space.is_packed:
        yield "Dropping history may not suffice: the rescue shows it."
    if space.excess and facts.undeletable:
        yield why_undeletable(facts.undeletable)


def _against_part(space: SpaceAnalysis) -> Iterator[Step]:
    """Yield the steps against the blamed part: a deletion, a larger quota, or a closer look.

    The compaction and the defragmentation are added by `space_steps.py`.
    """
    facts = space.facts
    part = space.blamed_part
    if part in (LEASES, USERS):
        role = Role.FOLLOW_UP if space.armed and space.rescue_suffices else Role.CURE
        yield Step(_ADVICE[part], role=role, effect=Effect.DELETES, gain=space.parts[part])
    elif _snapshot_would_explain(space):
        yield _READ_SNAPSHOT
    may_not_fit = space.armed and not space.rescue_suffices
    if space.excess:
        yield from (steps := _against_excess(space, space.excess))
        is_later = _rescue_goes_first(space) or why_nospace_blocks_deletion(facts, space.excess)
        # The deletion then comes after the rescue, which therefore does not give its space back.
        if is_later and any(Effect.DELETES in each.effect for each in steps):
            yield _SHRINK_LATER
    elif finished := _finished_runs(space):
        yield from room_for_live_data(facts, finished, Role.FOLLOW_UP, _bytes_above_target(space))
        yield _SHRINK_LATER
    elif part not in RECLAIMABLE:
        # The blamed part stays after a compaction and a defragmentation, so offer a larger quota. That comes
        # first in two cases: a stopped member's rescue, which takes long, may not suffice; or etcd still takes
        # writes, and has too much live data for those two commands to end the finding.
        quota_goes_first = may_not_fit and facts.is_stopped
        quota_goes_first |= not (space.armed or space.reclaiming_suffices) and part == LIVE
        yield cures.raise_quota_step(
            facts, "If all of it is needed", Role.CURE if quota_goes_first else Role.FOLLOW_UP
        )
        if may_not_fit and not quota_goes_first:
            yield _RESCUE_AGAIN
        elif (
            quota_goes_first and facts.estimated and space.exceeds(space.live.likely, TARGET_USAGE)
        ):
            what = "Before you delete any of it instead, confirm the sample"
            yield _count(facts, what, Role.FOLLOW_UP)


def _snapshot_would_explain(space: SpaceAnalysis) -> bool:
    """Whether the cause is old revisions without a known writer, or bytes that may be such revisions."""
    # A file was read whole already, and a running compaction removes what it has not reached yet.
    if space.facts.file or space.is_compacting:
        return False
    return space.blamed_part == UNEXPLAINED or (
        space.blamed_part == OLD and not space.facts.rewritten
    )


def _finished_runs(space: SpaceAnalysis) -> Evidence | None:
    """Return the largest objects if they are workflow runs whose purge brings etcd down to 70 % full.

    Giving space back ends the finding, but leaves little room, and such runs do not expire.
    """
    facts = space.facts
    is_tight = space.is_nearly_full and space.exceeds(space.live.least, TARGET_USAGE)
    if (
        space.armed
        or space.blamed_part != LIVE
        or not (is_tight and facts.largest)
        or facts.undeletable
    ):
        return None
    largest = facts.largest[0]
    # The row of a kind that can be *disposable*: deleting such objects is known to set nothing off.
    disposable_kind = table_row(largest)
    gain = sum(disposable_bytes(each) or 0 for each in groups_of(facts, largest))
    return (
        largest
        if disposable_kind
        and disposable_kind.creation_starts_work
        and gain >= _bytes_above_target(space)
        else None
    )


def _bytes_above_target(space: SpaceAnalysis) -> float:
    """Return the bytes to delete, so that a compaction and a defragmentation reach 70 % of the quota."""
    return space.unreclaimable_bytes - TARGET_USAGE * space.quota


def _rescue_goes_first(space: SpaceAnalysis) -> bool:
    """Return whether a rescue ends the outage without a restart or a deletion.

    A stopped member is excepted, because its rescue takes long.
    """
    return space.armed and space.rescue_suffices and not space.facts.is_stopped


def _worth_deleting(space: SpaceAnalysis, excess: Evidence) -> float:
    """Return the bytes that the disposable objects of `excess` have to free for their purge to come first.

    It must bring etcd down to 80 % of the quota, which ends the finding. It must also bring it down to 70 %, or
    else free half of the group. A group that is wholly disposable is exempt. This does not decide whether a
    deletion is advised at all: one of unknown gain, or of leases or users, is advised regardless.
    """
    ends_it = space.unreclaimable_bytes - NEARLY_FULL_SHARE * space.quota
    leaves_room = _bytes_above_target(space)
    return max(ends_it, min(leaves_room, (group_bytes(excess) or 0) / 2))


def _against_excess(space: SpaceAnalysis, excess: Evidence) -> list[Step]:
    """Return the steps against too much live data. A deletion is left out if it is known to free too little."""
    facts = space.facts
    role = Role.CURE
    # These steps then follow the rescue, so they are planned as if NOSPACE were disarmed.
    if _rescue_goes_first(space):
        facts = replace(facts, alarms=frozenset())
        role = Role.FOLLOW_UP
    steps = room_for_live_data(facts, excess, role, _worth_deleting(space, excess))
    gains = [each.gain for each in steps if Effect.DELETES in each.effect]
    # Keep the steps if the deletion's gain is unknown, or brings etcd down to 80 % of the quota.
    if gains and (
        not gains[0] or space.unreclaimable_bytes - gains[0] <= NEARLY_FULL_SHARE * space.quota
    ):
        return steps
    count = _count(facts, "To find what can be deleted, count what etcd holds", Role.FOLLOW_UP)
    return [cures.raise_quota_step(facts, "To make room", role), count]
