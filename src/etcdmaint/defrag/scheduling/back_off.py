"""Computes how long an EtcdDefragPolicy waits after runs that failed or had no effect.

`status.failures` counts those runs, and the wait doubles with each: 5, 10, 20 minutes, up to 6 hours. After
*empty* runs, which found no member to defragment, the wait applies only to the thresholds in `spec.when`.

An empty run has the reason `NOTHING_TO_DO`. A `NoRunReason` is a reason why no run is created, with its end.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from etcdmaint.api.connection import ConnectionMember
from etcdmaint.api.defrag import EtcdDefragStatus
from etcdmaint.api.defrag_policy import EtcdDefragPolicyStatus, LastRun
from etcdmaint.api.metadata import allowed_unsafe_version
from etcdmaint.api.objects import nested_mapping
from etcdmaint.defrag.scheduling.policy_record import NOTHING_TO_DO, PolicyInputs
from etcdmaint.defrag.scheduling.withheld import NoRunReason, backing_off, found_nothing
from etcdmaint.errors import UnsafeEtcdVersion

_FIRST_WAIT: Final = timedelta(minutes=5)
_LONGEST_WAIT: Final = timedelta(hours=6)


def end_of_back_off(status: EtcdDefragPolicyStatus) -> datetime | None:
    """Return when the back-off after the last run ends or ended. None without one, or after an empty run."""
    last = status.last_run
    if (
        not status.failures
        or last is None
        or last.completed_at is None
        or last.reason == NOTHING_TO_DO
    ):
        return None
    return last.completed_at + _wait_after(status.failures)


def _wait_after(runs: int) -> timedelta:
    return min(_LONGEST_WAIT, _FIRST_WAIT * int(2 ** min(runs - 1, 10)))


def after_empty_runs(
    inputs: PolicyInputs, status: EtcdDefragPolicyStatus, member: ConnectionMember
) -> NoRunReason | None:
    """Return the wait before this member may trigger a run by a threshold again, or None.

    The first empty run causes no wait, because its trigger only had outdated measurements. A file that has
    grown much ends the wait.
    """
    last = status.last_run
    repeats = (status.failures or 0) - 1
    if not (last and last.completed_at and last.reason == NOTHING_TO_DO and repeats > 0):
        return None
    if abs(inputs.now - last.completed_at) >= _wait_after(repeats) or _has_grown(
        inputs, last, member
    ):
        return None
    return found_nothing(last.completed_at + _wait_after(repeats))


def _has_grown(inputs: PolicyInputs, last: LastRun, member: ConnectionMember) -> bool:
    """Return whether the member's file has grown by over a quarter of its distance to the quota.

    The base is its size in the last run, or else in the oldest sample. With a quota of 2 GiB, a file of 1 GiB
    must pass 1.25 GiB.
    """
    sizes = {each.member_id: each.db_size for each in inputs.samples[0].members}
    for run in (each for each in inputs.runs if each.name == last.name):
        rows = EtcdDefragStatus.from_object(run.obj).members
        sizes |= {row.member_id: row.db_size_before for row in rows if row.member_id is not None}
    if not (before := sizes.get(member.member_id)):
        return False
    return 4 * ((member.db_size or 0) - before) > (member.quota or 0) - before > 0


def back_off(inputs: PolicyInputs, status: EtcdDefragPolicyStatus) -> NoRunReason | None:
    """Return the back-off that is in force after failed or futile runs, or None."""
    last = status.last_run
    until = end_of_back_off(status)
    if until is None or last is None or last.completed_at is None:
        return None
    # `abs`, because a wrong clock may have dated the run's end in the future.
    if abs(inputs.now - last.completed_at) >= until - last.completed_at or _has_new_override(
        inputs, last
    ):
        return None
    return backing_off(status, until)


def _has_new_override(inputs: PolicyInputs, last: LastRun) -> bool:
    """Return whether the run failed for an unsafe etcd release, and the policy has another override since.

    The override is an annotation, which makes no new generation, so it does not count as an edit.
    """
    allowed = allowed_unsafe_version(inputs.policy.metadata.annotations)
    run = next((each for each in inputs.runs if each.name == last.name), None)
    if last.reason != UnsafeEtcdVersion.reason or not allowed or run is None:
        return False
    return allowed != allowed_unsafe_version(nested_mapping(run.obj, "metadata", "annotations"))
