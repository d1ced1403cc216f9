"""Chooses which reason the condition Active of an EtcdDefragPolicy names, with as few writes as possible."""

from __future__ import annotations

from typing import Final

from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.policy import EtcdDefragPolicyStatus
from etcdmaint.api.vocabulary import Cause, PolicyCondition, PolicyResult
from etcdmaint.defrag.scheduling import _withheld as withheld
from etcdmaint.defrag.scheduling._back_off import back_off, end_of_back_off
from etcdmaint.defrag.scheduling._triggers import earliest_member_wait, member_waits
from etcdmaint.defrag.scheduling._withheld import Withheld
from etcdmaint.defrag.scheduling.policy_record import Situation

_CLUSTER_FAULTS: Final = (PolicyResult.CLUSTER_NOT_FOUND, PolicyResult.CLUSTER_PAUSED)
_RETRY: Final = "The policy tries again when a run is due, but not before"


def active_message(
    it: Situation,
    status: EtcdDefragPolicyStatus,
    healthy: Condition,
    found: Withheld | None,
    *,
    makes_run: bool,
) -> str:
    """Return the message of a policy that may act. `found` is what has withheld a run in this decision."""
    said = _standing_message(it)
    if healthy.reason in _CLUSTER_FAULTS:
        return healthy.message
    if makes_run:
        # What comes of it is written a moment later.
        return said or "A run is due."
    reason = _present_reason(it, status, found, said)
    if reason is withheld.UNDECIDED and said and _is_no_news(it, status, healthy, said):
        return said
    return f"{withheld.message(it.policy, status, reason)} {it.hint}".rstrip()


def with_retry(status: EtcdDefragPolicyStatus, refused: str) -> str:
    """Add the end of the back-off to the message of a creation that was refused."""
    until = end_of_back_off(status)
    cause = refused.partition(f" {_RETRY}")[0].removesuffix(".")
    return f"{cause}. {_RETRY} {withheld.moment(until)}." if until else refused


def _present_reason(
    it: Situation, status: EtcdDefragPolicyStatus, found: Withheld | None, said: str
) -> Withheld | None:
    """The reason to name: the first that applies. `said` is the message that stands."""
    if found is withheld.NO_SLOT:
        return found
    unfinished = [run for run in it.runs if not run.phase.terminal]
    if unfinished:
        return withheld.under_way(max(unfinished, key=lambda run: run.name == _newest(status)))
    if wait := _back_off_to_name(it, status, found):
        return wait
    # Sizes cross a share at each compaction. What was said stays for as long as it is in force.
    if found in withheld.LITTLE_TO_RECLAIM.values():
        return _first_said(_waits_in_force(it, status), said) or found
    if found in (None, withheld.UNDECIDED):
        in_force = _waits_in_force(it, status)
        in_force.append(withheld.LITTLE_TO_RECLAIM[Cause.FRAGMENTATION])
        if status.last_schedule_time:
            in_force.append(withheld.missed(status.last_schedule_time))
        # A share counts only from its second measurement. No run is promised for it meanwhile.
        return _first_said(in_force, said) or earliest_member_wait(it, status) or found
    return found


def _back_off_to_name(
    it: Situation, status: EtcdDefragPolicyStatus, found: Withheld | None
) -> Withheld | None:
    """The back-off, if it is in force and is named instead of what was `found`."""
    wait = back_off(it, status)
    if wait is None:
        return None
    # It counts if it will withhold the next tick, or outlasts a member's own wait.
    ends = (status.next_schedule_time, found.until if found else None)
    if any(end and end <= withheld.end_of(wait) for end in ends):
        return wait
    if found is withheld.UNDECIDED and status.last_run != it.status.last_run:
        return wait  # The result of the run is written anyway.
    return None


def _waits_in_force(it: Situation, status: EtcdDefragPolicyStatus) -> list[Withheld]:
    """The back-off, and then the waits of each member."""
    wait = back_off(it, status)
    waits = [wait] if wait else []
    for member in it.samples[-1].members if it.samples else ():
        waits += member_waits(it, status, member)
    return waits


def _first_said(reasons: list[Withheld], said: str) -> Withheld | None:
    return next((each for each in reasons if each.text in said), None)


def _newest(status: EtcdDefragPolicyStatus) -> str:
    return status.last_run.name if status.last_run else ""


def _standing_message(it: Situation) -> str:
    """The message that was written for this spec while the policy could act, or ""."""
    active = find_condition(it.status.conditions, PolicyCondition.ACTIVE) or {}
    is_current = (active.get("status"), active.get("observedGeneration")) == ("True", it.generation)
    return str(active.get("message") or "") if is_current else ""


def _is_no_news(
    it: Situation, status: EtcdDefragPolicyStatus, healthy: Condition, said: str
) -> bool:
    """Whether nothing has changed but that a measurement is awaited, as after each start of the operator."""
    before = find_condition(it.status.conditions, PolicyCondition.HEALTHY) or {}
    return (
        status == it.status
        and before.get("reason") == healthy.reason
        and it.hint in said
        and said.startswith(withheld.DRY_RUNS) == it.policy.dry_run
    )
