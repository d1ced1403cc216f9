"""Which condition of its cluster makes an EtcdDefragPolicy create a run, and with which rule (P21 to P24)."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta
from fractions import Fraction

from etcdmaint.api.connection import ConnectionMember
from etcdmaint.api.policy import EtcdDefragPolicyStatus, WhenSpec
from etcdmaint.api.vocabulary import Cause, Phase, PolicyResult, Role
from etcdmaint.defrag.rule import UNKNOWN_QUOTA, MemberSizes, Rule, evaluate
from etcdmaint.defrag.scheduling import _withheld as withheld
from etcdmaint.defrag.scheduling._back_off import after_empty_runs
from etcdmaint.defrag.scheduling._empty_runs import THRESHOLD_CAUSES
from etcdmaint.defrag.scheduling._skipped_leader import skipped_until
from etcdmaint.defrag.scheduling._withheld import Withheld
from etcdmaint.defrag.scheduling.policy_record import Sample, Situation, exceeds_share, was_before
from etcdmaint.health.quota import HEADROOM_LIMIT


def trigger(it: Situation, status: EtcdDefragPolicyStatus) -> Cause | Withheld | None:
    """Why a run is to be made now, or why none is. None if no condition holds."""
    when = it.policy.spec.when
    if when is None:
        return None
    if not it.samples:
        return withheld.UNMEASURED if it.unmeasured else withheld.UNDECIDED
    if not it.samples[-1].healthy:
        lasts = len(it.samples) > 1 and not it.samples[-2].healthy
        return withheld.UNHEALTHY if lasts else withheld.UNDECIDED
    unfinished = it.busy or any(not own.phase.terminal for own in it.runs)
    last = status.last_run.completed_at if status.last_run else None
    samples = [
        sample
        for sample in it.samples
        if not (was_before(sample, last) or was_before(sample, it.outdated_at))
    ]
    if when.no_space and samples and samples[-1].no_space:
        is_free = not unfinished or _passes_paused_runs(it, status)
        return Cause.NO_SPACE if is_free else withheld.OTHER_RUN
    if len(samples) < 2:
        return withheld.UNDECIDED
    found = _by_shares(it, status, when, samples)
    # A new run for a share would undo a pause at once.
    return withheld.OTHER_RUN if unfinished and isinstance(found, Cause) else found


def _by_shares(
    it: Situation, status: EtcdDefragPolicyStatus, when: WhenSpec, samples: Sequence[Sample]
) -> Cause | Withheld | None:
    """The share that a member exceeds in all samples. If each such member must wait, the first wait to end."""
    waits: list[list[Withheld]] = []
    for cause in THRESHOLD_CAUSES:
        rule = _rule(it, cause)
        over = [
            {member.member_id for member in sample.members if _exceeds(when, cause, rule, member)}
            for sample in samples
        ]
        for member in samples[-1].members:
            if all(member.member_id in each for each in over):
                if not (own := member_waits(it, status, member)):
                    return cause
                waits.append(own)
    if waits:
        return _first_to_end(waits)
    for cause in THRESHOLD_CAUSES:
        if all(
            any(_exceeds(when, cause, Rule(all=True), each) for each in sample.members)
            for sample in samples
        ):
            return withheld.LITTLE_TO_RECLAIM[cause]
    return None


def member_waits(
    it: Situation, status: EtcdDefragPolicyStatus, member: ConnectionMember
) -> list[Withheld]:
    """What keeps a member from triggering a run by its shares (P24)."""
    when = it.policy.spec.when
    interval = timedelta(seconds=when.min_interval_seconds if when else 0)
    waits = [
        withheld.resting(each.defragmented_at + interval)
        for each in status.members
        if each.member_id == member.member_id and abs(it.now - each.defragmented_at) < interval
    ]
    if until := skipped_until(status, member, it.now):
        waits.append(withheld.leader_skipped(until))
    if wait := after_empty_runs(it, status, member):
        waits.append(wait)
    return waits


def earliest_member_wait(it: Situation, status: EtcdDefragPolicyStatus) -> Withheld | None:
    """The first wait to end, if the policy has a share and no member could trigger a run by it."""
    when = it.policy.spec.when
    if when is None or not it.samples:
        return None
    if when.quota_usage_above is None and when.fragmentation_above is None:
        return None
    voters = [each for each in it.samples[-1].members if each.role is not Role.LEARNER]
    waits = [member_waits(it, status, each) for each in voters]
    return _first_to_end(waits) if all(waits) else None


def _first_to_end(waits: Sequence[Sequence[Withheld]]) -> Withheld | None:
    """The wait that frees a member first. `waits` has those of each member, of which the longest counts."""
    longest = [max(own, key=withheld.end_of) for own in waits]
    return min(longest, key=withheld.end_of, default=None)


def _passes_paused_runs(it: Situation, status: EtcdDefragPolicyStatus) -> bool:
    """Whether only paused runs are unfinished. One that was made for NOSPACE is not replaced."""
    last = status.last_run
    made = last is not None and (last.cause, last.phase) == (Cause.NO_SPACE, Phase.PENDING)
    return it.only_paused and not made


def awaits_free_space(it: Situation) -> bool:
    """Whether etcd was seen too full for a run to disarm NOSPACE, and no run has tried with more room."""
    before = bool(it.status.awaits_free_space)
    if it.policy.spec.when is None or not it.samples or not it.samples[-1].healthy:
        return before
    if not it.samples[-1].no_space:
        return False
    last = it.attempt and (it.attempt.run.cause, it.attempt.result)
    return not _would_disarm(it) or (before and last != (Cause.NO_SPACE, PolicyResult.CREATED))


def is_space_freed(it: Situation, status: EtcdDefragPolicyStatus) -> bool:
    """Whether the last run lacked nothing but free space, which there is now."""
    complete = status.last_run is not None and status.last_run.phase is Phase.COMPLETE
    return (
        bool(status.awaits_free_space) and complete and not it.policy.dry_run and _would_disarm(it)
    )


def _would_disarm(it: Situation) -> bool:
    """Whether a run would leave every file as small as `alarms.why_kept` asks, by the last measurement."""
    rule = _rule(it, Cause.NO_SPACE)
    members = [each for each in it.samples[-1].members if each.db_size]
    full_size = max((_sizes(each).db_size for each in members), default=0)
    for member in members:
        sizes = _sizes(member)
        due = member.role is not Role.LEARNER and evaluate(rule, sizes)[0]
        limit = HEADROOM_LIMIT * sizes.quota if sizes.quota else Fraction(full_size, 2)
        if (sizes.db_size_in_use if due else sizes.db_size) > limit:
            return False
    return bool(members)


def _sizes(member: ConnectionMember) -> MemberSizes:
    return MemberSizes(
        member.db_size or 0, member.db_size_in_use or 0, member.quota or UNKNOWN_QUOTA
    )


def _exceeds(when: WhenSpec, cause: Cause, rule: Rule, member: ConnectionMember) -> bool:
    """Whether the run would defragment the member too: no run is made that skips every member (P21)."""
    if member.role in (None, Role.LEARNER) or member.db_size is None:
        return False
    sizes = _sizes(member)
    return exceeds_share(when, cause, sizes) and evaluate(rule, sizes)[0]


def _rule(it: Situation, cause: Cause) -> Rule:
    """The rule that a run for this cause has: of two shares the lower counts (P22)."""
    when, rule = it.policy.spec.when, Rule(**dict(it.policy.spec.rule))
    if when is None or rule.all:
        return rule
    if cause is Cause.FRAGMENTATION:
        return replace(
            rule, fragmentation_above=_lower(rule.fragmentation_above, when.fragmentation_above)
        )
    share = when.quota_usage_above if cause is Cause.QUOTA_USAGE else HEADROOM_LIMIT
    return replace(rule, quota_usage_above=_lower(rule.quota_usage_above, share))


def thresholds_of(it: Situation, cause: Cause) -> dict[str, str]:
    """The shares that the rule of such a run has, as they are written."""
    rule = _rule(it, cause)
    found = {
        "quotaUsageAbove": rule.quota_usage_above,
        "fragmentationAbove": rule.fragmentation_above,
    }
    return {field: f"{int(share * 100)}%" for field, share in found.items() if share is not None}


def _lower(*shares: Fraction | None) -> Fraction | None:
    return min((share for share in shares if share is not None), default=None)
