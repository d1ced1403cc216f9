"""Chooses which reason the condition Active of an EtcdDefragPolicy names, with as few writes as possible."""

from __future__ import annotations

from typing import Final

from etcdmaint.api.conditions import Condition, find_condition
from etcdmaint.api.policy import EtcdDefragPolicyStatus
from etcdmaint.api.vocabulary import PolicyCondition, PolicyResult
from etcdmaint.defrag.scheduling import _withheld as withheld
from etcdmaint.defrag.scheduling._back_off import back_off, end_of_back_off
from etcdmaint.defrag.scheduling._triggers import member_waits, wait_of_all
from etcdmaint.defrag.scheduling._withheld import Withheld
from etcdmaint.defrag.scheduling.policy_record import Situation

_CLUSTER_FAULTS: Final = (PolicyResult.CLUSTER_NOT_FOUND, PolicyResult.CLUSTER_PAUSED)
_RETRY: Final = "The policy tries again when a run is due, but not before"


def explained(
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
    if found is withheld.NO_PLACE:
        return found
    unfinished = [run for run in it.runs if not run.phase.terminal]
    if unfinished:
        return withheld.under_way(max(unfinished, key=lambda run: run.name == _newest(status)))
    wait = back_off(it, status)
    # It also counts if it will withhold the next tick, or outlasts a member's own wait.
    ends = (status.next_schedule_time, found.until if found else None)
    if wait and any(end and end <= withheld.end_of(wait) for end in ends):
        return wait
    if wait and found is withheld.UNDECIDED and status.last_run != it.status.last_run:
        return wait  # The result of the run is written anyway.
    if found not in (None, withheld.UNDECIDED, withheld.LITTLE_TO_RECLAIM):
        return found
    # Sizes cross a share at each compaction. What was said stays for as long as it is in force.
    in_force = [wait] if wait else []
    for member in it.samples[-1].members if it.samples else ():
        in_force += member_waits(it, status, member)
    if found is not withheld.LITTLE_TO_RECLAIM and status.last_schedule_time:
        in_force.append(withheld.missed(status.last_schedule_time))
    if found is not withheld.LITTLE_TO_RECLAIM:
        # A share counts only from its second measurement. No run is promised for it meanwhile.
        found = wait_of_all(it, status) or found
    return next((each for each in in_force if each.text in said), found)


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
