"""The compaction and the one defragmentation that make room while etcd still takes writes. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.diagnosis._meaning import snapshots, volume
from etcdmaint.diagnosis._meaning.quotas import comparable_quota
from etcdmaint.diagnosis._meaning.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis._model.calls import ADVISED_DEFRAG_RULE, AdvisedCall, Verb
from etcdmaint.diagnosis._model.effects import Effect
from etcdmaint.diagnosis._planning.lossless import defragmentation_suffices
from etcdmaint.diagnosis._planning.rescue_steps import full_learners
from etcdmaint.diagnosis._remedies.defrag_steps import (
    advised_run,
    due_rule,
    shrink_learners,
    sparing_leases,
)
from etcdmaint.diagnosis.findings import Facts, Role, Step
from etcdmaint.diagnosis.fragmentation import blocking, is_due, unsafe_warning
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.diagnosis.time_left import HISTORY_SECONDS
from etcdmaint.health.quota import NEARLY_FULL
from etcdmaint.storage.account import FREE, LEASES, OLD, UNEXPLAINED, USERS

_AFTER_DELETION = "Only after a deletion: "


def reclaim_steps(fill: SpaceAnalysis, deletable: int) -> Iterator[Step]:
    """They are the cure only if they gain enough. Otherwise they follow the step that does."""
    facts, history = fill.facts, _drops_history(fill)
    is_lossless = defragmentation_suffices(fill)
    deleted = bool(deletable) and _is_deleted(fill)
    leads = is_lossless or (fill.reclaiming_suffices and not (deleted or fill.has_smaller_quota))
    role = Role.CURE if leads else Role.FOLLOW_UP
    after = _AFTER_DELETION if deleted and not history else ""
    is_under_way = (
        fill.is_compacting and not _is_pressing(fill) and 10 * fill.parts[OLD] <= fill.size
    )
    if deleted or (history and not is_under_way):
        yield replace(compact_once_step(facts, after, role), gain=compactable_bytes(fill))
    gain = fill.size - fill.unreclaimable_bytes - (0 if history or deleted else fill.parts[OLD])
    # A member that may run out of reach would be left full.
    can_begin = facts.accept_down or not facts.silent
    helps = fill.is_counted and 20 * gain >= fill.size
    if can_begin and (leads or deleted or helps):
        yield from _defragmentation(
            fill,
            role,
            gain,
            deletable * deleted,
            "" if 10 * fill.parts[FREE] > fill.size else after,
        )
    yield from shrink_learners(facts, full_learners(facts), role)


def _defragmentation(
    fill: SpaceAnalysis, role: Role, gain: int, deleted: int, condition: str
) -> list[Step]:
    if not (due := _due(fill)):
        return []
    facts, freed = fill.facts, compactable_bytes(fill) if _drops_history(fill) else 0
    error = fill.live.most - fill.live.likely
    rule = due_rule(due, max(freed - error, 0))
    if deleted and rule and rule.all:
        # A person may keep many of the objects, so the default would ask for too much.
        rule = (
            due_rule(due, max(compactable_bytes(fill) + deleted - error, 0)) or ADVISED_DEFRAG_RULE
        )
    call = advised_run(facts, Verb.DEFRAG, rule, accept_down=bool(facts.silent))
    call = replace(call, after_compaction=bool(freed or deleted))
    step = replace(facts.step(condition + _give_back(fill), call, role), gain=gain)
    # What a deletion leaves is not known yet. The command warns by what it finds then.
    if deleted:
        return [*unsafe_warning(facts), step]
    taken = [each for each in facts.measured if freed or (rule and rule.all) or is_due(each)]
    return [*unsafe_warning(facts), *sparing_leases(facts, step, taken, freed)]


def compactable_bytes(fill: SpaceAnalysis) -> int:
    """The bytes that a compaction is expected to free. Keys that were deleted long ago are not explained."""
    return fill.parts[OLD] + fill.parts[UNEXPLAINED] if fill.is_counted else 0


def _is_pressing(fill: SpaceAnalysis) -> bool:
    return fill.facts.rewriting and fill.seconds_left < HISTORY_SECONDS


def _drops_history(fill: SpaceAnalysis) -> bool:
    """Whether there is much history, or the room depends on it. It stays if free pages suffice."""
    if defragmentation_suffices(fill):
        return False
    in_use, old = fill.member.db_size_in_use or 0, fill.parts[OLD]
    decides = in_use - old < NEARLY_FULL * comparable_quota(fill.member.quota) < in_use
    rest = fill.size - fill.unreclaimable_bytes - old
    decides |= old > rest and not fill.is_enough(rest)
    is_needed = decides and fill.is_nearly_full and fill.reclaiming_suffices
    return is_needed or _is_pressing(fill) or 10 * compactable_bytes(fill) > fill.size


def _is_deleted(fill: SpaceAnalysis) -> bool:
    """Whether a deletion is advised, and the room depends on it."""
    if fill.blamed_part in (LEASES, USERS):
        return fill.exceeds(fill.live.likely + sum(fill.facts.other.values()))
    return fill.excess is not None


def _due(fill: SpaceAnalysis) -> list[MemberReport]:
    """The voters whose files have to shrink. Below a limit, the writes use free pages again."""
    facts, member = fill.facts, fill.member
    if full := [each for each in facts.voters if each.usage > NEARLY_FULL]:
        return full
    # The room of a pace leaves out free pages that the writes cannot use.
    scattered = facts.pace and facts.pace.room <= (member.limit or 0) - fill.size
    return list(filter(is_due, facts.measured)) if scattered or volume.nearly_full(facts) else []


def _give_back(fill: SpaceAnalysis) -> str:
    give, starts = "Give", "starts without asking"
    if fill.facts.silent:
        give, starts = "If the missing members cannot be brought back first, give", "asks first"
    if fill.is_compacting:
        starts = "waits for the running compaction"
    return f"{give} free space back to the disk. This {starts}, and {blocking(fill.facts)}:"


def compact_once_step(facts: Facts, condition: str = "", role: Role = Role.CURE) -> Step:
    """Compact once, unless that would take room and free none."""
    if snapshots.members_with_snapshot(facts):
        return Step(
            "A compaction frees no page while a snapshot is read. Run `diagnose` again after that.",
            role=role,
            effect=Effect.WAITS,
        )
    lost = "" if facts.kubernetes else " Older revisions can no longer be read."
    text = (
        f"Drop all history but the last 5 seconds.{lost} Watchers that are further behind must list "
        "again:"
    )
    command, call = facts.command("compact", "--interval=5s"), AdvisedCall(Verb.COMPACT)
    return Step(condition + text, command, call, role=role, effect=call.effect)
