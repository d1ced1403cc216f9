"""How long an EtcdDefragPolicy makes no run after runs that were in vain (P25)."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from etcdmaint.api.connection import ConnectionMember
from etcdmaint.api.defrag import EtcdDefragStatus
from etcdmaint.api.metadata import allowed_unsafe_version
from etcdmaint.api.objects import part_of
from etcdmaint.api.policy import EtcdDefragPolicyStatus, LastRun
from etcdmaint.defrag.scheduling._empty_runs import NOTHING_TO_DO
from etcdmaint.defrag.scheduling._withheld import Withheld, backing_off, found_nothing
from etcdmaint.defrag.scheduling.policy_record import Situation
from etcdmaint.errors import UnsafeEtcdVersion

_FIRST: Final = timedelta(minutes=5)
_LONGEST: Final = timedelta(hours=6)


def end_of_back_off(status: EtcdDefragPolicyStatus) -> datetime | None:
    """When the wait after the last run ends, or has ended; None if that run was not in vain."""
    last = status.last_run
    if (
        not status.failures
        or last is None
        or last.completed_at is None
        or last.reason == NOTHING_TO_DO
    ):
        return None
    return last.completed_at + _pause(status.failures)


def _pause(runs: int) -> timedelta:
    return min(_LONGEST, _FIRST * int(2 ** min(runs - 1, 10)))


def after_empty_runs(
    it: Situation, status: EtcdDefragPolicyStatus, member: ConnectionMember
) -> Withheld | None:
    """Return the wait of a member's shares. The first empty run had outdated measurements, and has none."""
    last = status.last_run
    repeats = (status.failures or 0) - 1
    if not (last and last.completed_at and last.reason == NOTHING_TO_DO and repeats > 0):
        return None
    if abs(it.now - last.completed_at) >= _pause(repeats) or _has_grown(it, last, member):
        return None
    return found_nothing(last.completed_at + _pause(repeats))


def _has_grown(it: Situation, last: LastRun, member: ConnectionMember) -> bool:
    """Whether a file has taken a quarter of its room since that run, or else since the oldest sample."""
    sizes = {each.member_id: each.db_size for each in it.samples[0].members}
    for run in (each for each in it.runs if each.name == last.name):
        rows = EtcdDefragStatus.of(run.obj).members
        sizes |= {row.member_id: row.db_size_before for row in rows if row.member_id is not None}
    if not (before := sizes.get(member.member_id)):
        return False
    return 4 * ((member.db_size or 0) - before) > (member.quota or 0) - before > 0


def back_off(it: Situation, status: EtcdDefragPolicyStatus) -> Withheld | None:
    """Return the wait that is in force."""
    last = status.last_run
    until = end_of_back_off(status)
    if until is None or last is None or last.completed_at is None:
        return None
    # By a clock that was wrong the last end may lie in the future.
    if abs(it.now - last.completed_at) >= until - last.completed_at or _is_accepted(it, last):
        return None
    return backing_off(status, until)


def _is_accepted(it: Situation, last: LastRun) -> bool:
    """Whether the run failed for its release, and the policy has been given another override since.

    An annotation makes no new generation, so it does not count as an edit.
    """
    allowed = allowed_unsafe_version(it.policy.metadata.annotations)
    run = next((each for each in it.runs if each.name == last.name), None)
    if last.reason != UnsafeEtcdVersion.reason or not allowed or run is None:
        return False
    return allowed != allowed_unsafe_version(part_of(run.obj, "metadata", "annotations"))
