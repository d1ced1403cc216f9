"""Chooses the message of an EtcdDefragPolicy's condition Active, which tells a user why no run is created now.

Several reasons can apply at once, and some come and go with each measurement of the database's size. Each
change of the message is a write to etcd, so the message should not follow them all. This module therefore has
two jobs: to name the most important reason, and to keep the stored message for as long as it is still true.

The status stores only the message, and no code for its reason. So to learn which reason was named last time,
we search the stored message for each reason's text. `withheld.py` has those texts.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.custom_resources.defrag_policy import EtcdDefragPolicyStatus
from etcdmaint.api.vocabulary import PolicyCondition, PolicyResult, RunCause
from etcdmaint.defrag.scheduling import withheld
from etcdmaint.defrag.scheduling.back_off import back_off, end_of_back_off
from etcdmaint.defrag.scheduling.policy_record import PolicyInputs
from etcdmaint.defrag.scheduling.triggers import earliest_member_wait, member_waits
from etcdmaint.defrag.scheduling.withheld import NoRunReason

_CLUSTER_FAULTS: Final = (PolicyResult.CLUSTER_NOT_FOUND, PolicyResult.CLUSTER_PAUSED)
_RETRY: Final = "The policy tries again when a run is due, but not before"


def active_message(
    inputs: PolicyInputs,
    new_status: EtcdDefragPolicyStatus,
    healthy: Condition,
    no_run_reason: NoRunReason | None,
    *,
    makes_run: bool,
) -> str:
    """Return the message for a policy that is allowed to create runs.

    `new_status` is the status that is about to be written, and `healthy` its condition Healthy. `no_run_reason`
    is what kept the schedule or `spec.when` from creating a run just now, if a reason was given.
    `makes_run` says that a run is being created.
    """
    stored_message = _stored_message(inputs)
    if healthy.reason in _CLUSTER_FAULTS:
        return healthy.message
    if makes_run:
        # The next decision, a moment later, writes the result. So this one needs no write.
        return stored_message or "A run is due."
    reason = _reason_to_name(inputs, new_status, no_run_reason, stored_message)
    # A threshold needs two measurements in a row. While one is still missing, as after each start of the
    # operator, there is nothing new to say.
    awaits_measurement = reason is withheld.UNDECIDED
    if (
        awaits_measurement
        and stored_message
        and _stored_message_still_fits(inputs, new_status, healthy, stored_message)
    ):
        return stored_message
    return (
        f"{withheld.message(inputs.policy, new_status, reason)} {inputs.compaction_hint}".rstrip()
    )


def with_retry(new_status: EtcdDefragPolicyStatus, error_message: str) -> str:
    """Return the error message of a run that could not be created, with the time of the next attempt.

    The message may be the stored one, so a time that was appended earlier is replaced.
    """
    until = end_of_back_off(new_status)
    cause = error_message.partition(f" {_RETRY}")[0].removesuffix(".")
    return f"{cause}. {_RETRY} {withheld.format_utc(until)}." if until else error_message


def _reason_to_name(
    inputs: PolicyInputs,
    new_status: EtcdDefragPolicyStatus,
    no_run_reason: NoRunReason | None,
    stored_message: str,
) -> NoRunReason | None:
    """Return the most important reason why no run is created, or None if simply none is due."""
    # 1. A run is due, but the operator is at --max-concurrent-runs.
    if no_run_reason is withheld.NO_SLOT:
        return no_run_reason
    # 2. A run of this policy has not ended. Of several, name the one created last.
    unfinished = [run for run in inputs.runs if not run.phase.is_terminal]
    if unfinished:
        last_runs = (run for run in unfinished if run.name == _last_run_name(new_status))
        return withheld.run_under_way(next(last_runs, unfinished[0]))
    # 3. The policy backs off after failed runs.
    wait = back_off(inputs, new_status)
    if wait is not None and _is_back_off_worth_naming(wait, inputs, new_status, no_run_reason):
        return wait
    # 4. A member is above a threshold, but has too little to reclaim. Sizes cross a threshold at each
    # compaction, so this does not replace a wait that the message already names.
    if no_run_reason in withheld.LITTLE_TO_RECLAIM.values():
        return (
            _find_in_message(_waits_in_force(inputs, new_status), stored_message) or no_run_reason
        )
    # 5. Nothing triggers a run at the moment. Keep the stored reason if it is still true. Otherwise name a
    # member's wait, so that the message promises no run which that wait would prevent.
    if no_run_reason in (None, withheld.UNDECIDED):
        still_true = _waits_in_force(inputs, new_status) + _past_reasons(new_status)
        return (
            _find_in_message(still_true, stored_message)
            or earliest_member_wait(inputs, new_status)
            or no_run_reason
        )
    return no_run_reason


def _is_back_off_worth_naming(
    wait: NoRunReason,
    inputs: PolicyInputs,
    new_status: EtcdDefragPolicyStatus,
    no_run_reason: NoRunReason | None,
) -> bool:
    """Return whether the back-off `wait` delays a run, or naming it costs no extra write."""
    back_off_end = withheld.end_of(wait)
    next_scheduled = new_status.next_schedule_time
    if next_scheduled is not None and next_scheduled <= back_off_end:
        return True
    other_wait_end = no_run_reason.until if no_run_reason else None
    if other_wait_end is not None and other_wait_end <= back_off_end:
        return True
    # A run has just ended, so the status is written anyway, and no measurement gives a better reason yet.
    stored_status = inputs.status
    return no_run_reason is withheld.UNDECIDED and new_status.last_run != stored_status.last_run


def _past_reasons(new_status: EtcdDefragPolicyStatus) -> list[NoRunReason]:
    """Return the reasons whose texts speak of the past, and so stay true once the message has named them."""
    reasons = [withheld.LITTLE_TO_RECLAIM[RunCause.FRAGMENTATION]]
    if new_status.last_schedule_time:
        reasons.append(withheld.missed(new_status.last_schedule_time))
    return reasons


def _waits_in_force(inputs: PolicyInputs, new_status: EtcdDefragPolicyStatus) -> list[NoRunReason]:
    """Return the back-off, if any, and then each member's waits, such as its rest after a defragmentation."""
    wait = back_off(inputs, new_status)
    waits = [wait] if wait else []
    for member in inputs.samples[-1].members if inputs.samples else ():
        waits += member_waits(inputs, new_status, member)
    return waits


def _find_in_message(reasons: list[NoRunReason], stored_message: str) -> NoRunReason | None:
    """Return the first of the reasons that the stored message names, or None."""
    return next((each for each in reasons if each.text in stored_message), None)


def _last_run_name(new_status: EtcdDefragPolicyStatus) -> str:
    return new_status.last_run.name if new_status.last_run else ""


def _stored_message(inputs: PolicyInputs) -> str:
    """Return the stored message if it was written for this spec while the policy could act, else ""."""
    active = find_condition(inputs.status.conditions, PolicyCondition.ACTIVE) or {}
    is_current = (active.get("status"), active.get("observedGeneration")) == (
        "True",
        inputs.generation,
    )
    return str(active.get("message") or "") if is_current else ""


def _stored_message_still_fits(
    inputs: PolicyInputs,
    new_status: EtcdDefragPolicyStatus,
    healthy: Condition,
    stored_message: str,
) -> bool:
    """Return whether everything that the stored message was built from, apart from its reason, is the same."""
    stored_status = inputs.status
    stored_healthy = find_condition(stored_status.conditions, PolicyCondition.HEALTHY) or {}
    message_announces_dry_runs = stored_message.startswith(withheld.DRY_RUNS)
    return (
        new_status == stored_status
        and stored_healthy.get("reason") == healthy.reason
        and inputs.compaction_hint in stored_message
        and message_announces_dry_runs == inputs.policy.dry_run
    )
