"""Decides whether a condition in an EtcdDefragPolicy's `spec.when` triggers a run (an EtcdDefrag).

A defragmentation blocks a member, so a run should begin only if it will help. NOSPACE triggers one at once. A
threshold for quota usage or fragmentation does so only when the same member exceeds it in two samples
(measurements of the cluster) in a row.

A policy has two sets of thresholds: `spec.when` says when a run begins, and `spec.rule` which members that run
defragments. If `when` says 70% and `rule` 80%, a member at 75% would trigger runs that skip it. So a triggered
run gets the lower of the two (`_rule_for`).

`trigger` is the entry point. After it come the waits of single members, the handling of an etcd that is too
full for a run to help, and the rule. `status` is always the status that is about to be written.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta
from fractions import Fraction

from etcdmaint.api.custom_resources.connection import ConnectionMember
from etcdmaint.api.custom_resources.defrag_policy import EtcdDefragPolicyStatus, WhenSpec
from etcdmaint.api.vocabulary import MemberRole, PolicyResult, RunCause, RunPhase
from etcdmaint.defrag.rule import UNKNOWN_QUOTA, DefragRule, MemberSizes, evaluate
from etcdmaint.defrag.scheduling import withheld
from etcdmaint.defrag.scheduling.back_off import after_empty_runs
from etcdmaint.defrag.scheduling.policy_record import (
    THRESHOLD_CAUSES,
    ClusterSample,
    PolicyInputs,
    exceeds_threshold,
    is_sampled_before,
)
from etcdmaint.defrag.scheduling.skipped_leader import skipped_until
from etcdmaint.defrag.scheduling.withheld import NoRunReason
from etcdmaint.health.room.quota import HEADROOM_LIMIT


def trigger(inputs: PolicyInputs, status: EtcdDefragPolicyStatus) -> RunCause | NoRunReason | None:
    """Return whether `spec.when` asks for a run now.

    - A `RunCause`: create a run, for this cause.
    - A `NoRunReason`: create none, and tell the user why. `UNDECIDED` means that a later sample will decide.
    - None: no condition is met.
    """
    when = inputs.policy.spec.when
    if when is None:
        return None
    if not inputs.samples:
        return withheld.UNMEASURED if inputs.measurement_overdue else withheld.UNDECIDED
    if not inputs.samples[-1].healthy:
        is_lasting = len(inputs.samples) > 1 and not inputs.samples[-2].healthy
        return withheld.UNHEALTHY if is_lasting else withheld.UNDECIDED
    has_unfinished_run = inputs.cluster_has_unfinished_run or any(
        not run.phase.is_terminal for run in inputs.runs
    )
    last_end = status.last_run.completed_at if status.last_run else None
    # Sizes from before the last run, any defragmentation or the end of a pause are outdated.
    samples = [
        sample
        for sample in inputs.samples
        if not (
            is_sampled_before(sample, last_end)
            or is_sampled_before(sample, inputs.ignore_samples_before)
        )
    ]
    if when.no_space and samples and samples[-1].no_space:
        may_begin = not has_unfinished_run or _may_overtake_paused_runs(inputs, status)
        return RunCause.NO_SPACE if may_begin else withheld.OTHER_RUN
    if len(samples) < 2:
        return withheld.UNDECIDED
    outcome = _trigger_by_threshold(inputs, status, when, samples)
    # Paused runs count here: a new run for a threshold would undo the pause at once.
    return withheld.OTHER_RUN if has_unfinished_run and isinstance(outcome, RunCause) else outcome


def _trigger_by_threshold(
    inputs: PolicyInputs,
    status: EtcdDefragPolicyStatus,
    when: WhenSpec,
    samples: Sequence[ClusterSample],
) -> RunCause | NoRunReason | None:
    """Return the threshold that one member exceeds in all samples, if that member may trigger a run now.

    If each such member must wait, return the wait that ends first.
    """
    waits: list[list[NoRunReason]] = []
    for cause in THRESHOLD_CAUSES:
        rule = _rule_for(inputs, cause)
        exceeding_ids = [
            {member.member_id for member in sample.members if _exceeds(when, cause, rule, member)}
            for sample in samples
        ]
        for member in samples[-1].members:
            if all(member.member_id in each for each in exceeding_ids):
                if not (waits_of_member := member_waits(inputs, status, member)):
                    return cause
                waits.append(waits_of_member)
    if waits:
        return _first_to_end(waits)
    # Report a threshold that is exceeded, although a run would skip the member for `minReclaim`.
    for cause in THRESHOLD_CAUSES:
        if all(
            any(_exceeds(when, cause, DefragRule(all=True), each) for each in sample.members)
            for sample in samples
        ):
            return withheld.LITTLE_TO_RECLAIM[cause]
    return None


def member_waits(
    inputs: PolicyInputs, status: EtcdDefragPolicyStatus, member: ConnectionMember
) -> list[NoRunReason]:
    """Return the waits that keep a member from triggering a run by a threshold.

    They follow its last defragmentation, a skip as the leader, or runs that found nothing to do.
    """
    when = inputs.policy.spec.when
    interval = timedelta(seconds=when.min_interval_seconds if when else 0)
    waits = [
        withheld.recently_defragmented(each.defragmented_at + interval)
        for each in status.members
        if each.member_id == member.member_id and abs(inputs.now - each.defragmented_at) < interval
    ]
    if until := skipped_until(status, member, inputs.now):
        waits.append(withheld.leader_skipped(until))
    if wait := after_empty_runs(inputs, status, member):
        waits.append(wait)
    return waits


def earliest_member_wait(
    inputs: PolicyInputs, status: EtcdDefragPolicyStatus
) -> NoRunReason | None:
    """Return the wait that ends first if the policy has a threshold and every voter must wait, else None."""
    when = inputs.policy.spec.when
    if when is None or not inputs.samples:
        return None
    if when.quota_usage_above is None and when.fragmentation_above is None:
        return None
    voters = [each for each in inputs.samples[-1].members if each.role is not MemberRole.LEARNER]
    waits = [member_waits(inputs, status, each) for each in voters]
    return _first_to_end(waits) if all(waits) else None


def _first_to_end(waits: Sequence[Sequence[NoRunReason]]) -> NoRunReason | None:
    """Return the wait that frees a member first. Of each member's list of waits, the longest counts."""
    longest = [max(waits_of_member, key=withheld.end_of) for waits_of_member in waits]
    return min(longest, key=withheld.end_of, default=None)


def _may_overtake_paused_runs(inputs: PolicyInputs, status: EtcdDefragPolicyStatus) -> bool:
    """Return whether a run for NOSPACE may overtake the unfinished runs, because all are paused.

    If the policy's last run is for NOSPACE and is unfinished, it is among the paused ones. A new run for the
    same alarm would undo that pause, so none is created.
    """
    last_run = status.last_run
    # `lastRun.phase` stays Pending from a run's creation to its end, also while the run is paused.
    has_unfinished_nospace_run = (
        last_run is not None
        and last_run.cause is RunCause.NO_SPACE
        and last_run.phase is RunPhase.PENDING
    )
    return inputs.unfinished_runs_are_paused and not has_unfinished_nospace_run


def awaits_free_space(inputs: PolicyInputs) -> bool:
    """Return the next `status.awaitsFreeSpace`: whether etcd was too full for a run to disarm NOSPACE.

    Runs cannot help such an etcd, so the policy backs off, for up to six hours. When somebody then deletes data
    or raises the quota, the outage should not last until the back-off ends. This flag remembers the shortage,
    so that `is_space_freed` can notice its end. It is cleared when the alarm is gone, or when a run is created
    that can disarm it, so that only one run skips the back-off.
    """
    was_awaiting = bool(inputs.status.awaits_free_space)
    if inputs.policy.spec.when is None or not inputs.samples or not inputs.samples[-1].healthy:
        return was_awaiting
    if not inputs.samples[-1].no_space:
        return False
    if not _would_disarm(inputs):
        return True
    attempt = inputs.attempt
    has_created_nospace_run = (
        attempt is not None
        and attempt.run.cause is RunCause.NO_SPACE
        and attempt.result is PolicyResult.CREATED
    )
    return was_awaiting and not has_created_nospace_run


def is_space_freed(inputs: PolicyInputs, status: EtcdDefragPolicyStatus) -> bool:
    """Return whether the last run lacked only free space, and a new run would now disarm NOSPACE."""
    complete = status.last_run is not None and status.last_run.phase is RunPhase.COMPLETE
    return (
        bool(status.awaits_free_space)
        and complete
        and not inputs.policy.dry_run
        and _would_disarm(inputs)
    )


def _would_disarm(inputs: PolicyInputs) -> bool:
    """Return whether, by the last sample, a run would leave every file small enough to disarm NOSPACE."""
    rule = _rule_for(inputs, RunCause.NO_SPACE)
    members = [each for each in inputs.samples[-1].members if each.db_size]
    largest_db_size = max((_sizes(each).db_size for each in members), default=0)
    for member in members:
        sizes = _sizes(member)
        is_selected = member.role is not MemberRole.LEARNER and _selects(rule, sizes)
        size_after_run = sizes.db_size_in_use if is_selected else sizes.db_size
        # As in `disarm_rule.py`: 90 % of the quota, or without one, half of the largest file.
        limit = HEADROOM_LIMIT * sizes.quota if sizes.quota else Fraction(largest_db_size, 2)
        if size_after_run > limit:
            return False
    return bool(members)


def _sizes(member: ConnectionMember) -> MemberSizes:
    return MemberSizes(
        member.db_size or 0, member.db_size_in_use or 0, member.quota or UNKNOWN_QUOTA
    )


def _selects(rule: DefragRule, sizes: MemberSizes) -> bool:
    """Return whether a run with this rule would defragment a member of these sizes."""
    return evaluate(rule, sizes)[0]


def _exceeds(when: WhenSpec, cause: RunCause, rule: DefragRule, member: ConnectionMember) -> bool:
    """Return whether a voter exceeds the threshold, and `rule` selects it, so that a run would help."""
    if member.role in (None, MemberRole.LEARNER) or member.db_size is None:
        return False
    sizes = _sizes(member)
    return exceeds_threshold(when, cause, sizes) and _selects(rule, sizes)


def _rule_for(inputs: PolicyInputs, cause: RunCause) -> DefragRule:
    """Return the rule of a run for this cause: the policy's, with the lower of the two thresholds.

    A run for NOSPACE selects files above 90 % of the quota, which would keep the alarm armed.
    """
    when = inputs.policy.spec.when
    rule = DefragRule(**dict(inputs.policy.spec.rule))
    if when is None or rule.all:
        return rule
    if cause is RunCause.FRAGMENTATION:
        return replace(
            rule, fragmentation_above=_lower(rule.fragmentation_above, when.fragmentation_above)
        )
    share = when.quota_usage_above if cause is RunCause.QUOTA_USAGE else HEADROOM_LIMIT
    return replace(rule, quota_usage_above=_lower(rule.quota_usage_above, share))


def thresholds_of(inputs: PolicyInputs, cause: RunCause) -> dict[str, str]:
    """Return the thresholds in the rule of a run for this cause, as fields of an EtcdDefrag's spec."""
    rule = _rule_for(inputs, cause)
    thresholds = {
        "quotaUsageAbove": rule.quota_usage_above,
        "fragmentationAbove": rule.fragmentation_above,
    }
    return {
        field: f"{int(share * 100)}%" for field, share in thresholds.items() if share is not None
    }


def _lower(*shares: Fraction | None) -> Fraction | None:
    return min((share for share in shares if share is not None), default=None)
