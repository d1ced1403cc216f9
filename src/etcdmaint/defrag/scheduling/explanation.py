"""Chooses the message of an EtcdDefragPolicy's condition Active: why no run is created now.

Several reasons can apply at once (`withheld.py` words them), and each change of the message is a write to
etcd. So a reason that the stored message names is kept while it still applies. `decision.decide` calls this.

Three reasons are special. `NO_SLOT`: the operator is at --max-concurrent-runs. `LITTLE_TO_RECLAIM`: a member is
above a threshold, but a run would skip it for `minReclaim`. `UNDECIDED`: the next measurement decides, which is
not worth a write. The *back-off* is the wait after failed runs. A *member's wait* keeps one member from
triggering a run, as just after its defragmentation.

A reason is a `NoRunReason`: its `text`, and `until`, the time at which it ends, if any. `inputs.status` is the
policy's stored status, and `status` the one that this decision has built.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.defrag_policy import EtcdDefragPolicyStatus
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
    status: EtcdDefragPolicyStatus,
    healthy: Condition,
    no_run_reason: NoRunReason | None,
    *,
    makes_run: bool,
) -> str:
    """Return the message of a policy that may act.

    `no_run_reason` is what has prevented a run in this decision.
    `makes_run` says that the decision creates one.
    """
    stored_message = _stored_message(inputs)
    if healthy.reason in _CLUSTER_FAULTS:
        return healthy.message
    if makes_run:
        # The next decision, a moment later, writes the result. So this one needs no write.
        return stored_message or "A run is due."
    reason = _present_reason(inputs, status, no_run_reason, stored_message)
    if (
        reason is withheld.UNDECIDED
        and stored_message
        and _is_unchanged(inputs, status, healthy, stored_message)
    ):
        return stored_message
    return f"{withheld.message(inputs.policy, status, reason)} {inputs.compaction_hint}".rstrip()


def with_retry(status: EtcdDefragPolicyStatus, refused: str) -> str:
    """Return the message `refused`, of a run that could not be created, with the end of the back-off."""
    until = end_of_back_off(status)
    cause = refused.partition(f" {_RETRY}")[0].removesuffix(".")
    return f"{cause}. {_RETRY} {withheld.format_utc(until)}." if until else refused


def _present_reason(
    inputs: PolicyInputs,
    status: EtcdDefragPolicyStatus,
    no_run_reason: NoRunReason | None,
    stored_message: str,
) -> NoRunReason | None:
    """Return the reason to name: no slot, else an unfinished run, else the back-off, else a member's wait."""
    if no_run_reason is withheld.NO_SLOT:
        return no_run_reason
    unfinished = [run for run in inputs.runs if not run.phase.is_terminal]
    if unfinished:
        return withheld.run_under_way(
            max(unfinished, key=lambda run: run.name == _last_run_name(status))
        )
    if wait := _back_off_to_name(inputs, status, no_run_reason):
        return wait
    # Sizes cross a threshold at each compaction. So the stored reason stays for as long as it is in force.
    if no_run_reason in withheld.LITTLE_TO_RECLAIM.values():
        return _first_named(_waits_in_force(inputs, status), stored_message) or no_run_reason
    if no_run_reason in (None, withheld.UNDECIDED):
        in_force = _waits_in_force(inputs, status)
        in_force.append(withheld.LITTLE_TO_RECLAIM[RunCause.FRAGMENTATION])
        if status.last_schedule_time:
            in_force.append(withheld.missed(status.last_schedule_time))
        # A threshold counts only from its second measurement. No run is promised for it meanwhile.
        return (
            _first_named(in_force, stored_message)
            or earliest_member_wait(inputs, status)
            or no_run_reason
        )
    return no_run_reason


def _back_off_to_name(
    inputs: PolicyInputs, status: EtcdDefragPolicyStatus, no_run_reason: NoRunReason | None
) -> NoRunReason | None:
    """Return the back-off if it is in force, and matters more than `no_run_reason`."""
    wait = back_off(inputs, status)
    if wait is None:
        return None
    # It counts if it will withhold the next tick, or outlasts a member's own wait.
    ends = (status.next_schedule_time, no_run_reason.until if no_run_reason else None)
    if any(end and end <= withheld.end_of(wait) for end in ends):
        return wait
    if no_run_reason is withheld.UNDECIDED and status.last_run != inputs.status.last_run:
        return wait  # The result of the run is written anyway.
    return None


def _waits_in_force(inputs: PolicyInputs, status: EtcdDefragPolicyStatus) -> list[NoRunReason]:
    """Return the back-off, if any, and then the waits of each member."""
    wait = back_off(inputs, status)
    waits = [wait] if wait else []
    for member in inputs.samples[-1].members if inputs.samples else ():
        waits += member_waits(inputs, status, member)
    return waits


def _first_named(reasons: list[NoRunReason], stored_message: str) -> NoRunReason | None:
    """Return the first of the reasons that the stored message names, or None."""
    return next((each for each in reasons if each.text in stored_message), None)


def _last_run_name(status: EtcdDefragPolicyStatus) -> str:
    return status.last_run.name if status.last_run else ""


def _stored_message(inputs: PolicyInputs) -> str:
    """Return the stored message if it was written for this spec while the policy could act, else ""."""
    active = find_condition(inputs.status.conditions, PolicyCondition.ACTIVE) or {}
    is_current = (active.get("status"), active.get("observedGeneration")) == (
        "True",
        inputs.generation,
    )
    return str(active.get("message") or "") if is_current else ""


def _is_unchanged(
    inputs: PolicyInputs, status: EtcdDefragPolicyStatus, healthy: Condition, stored_message: str
) -> bool:
    """Return whether the stored message still fits while a measurement is awaited, as after each start."""
    before = find_condition(inputs.status.conditions, PolicyCondition.HEALTHY) or {}
    return (
        status == inputs.status
        and before.get("reason") == healthy.reason
        and inputs.compaction_hint in stored_message
        and stored_message.startswith(withheld.DRY_RUNS) == inputs.policy.dry_run
    )
