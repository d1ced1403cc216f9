"""The checks directly before a call that changes a member: much can happen after a decision (D37)."""

from __future__ import annotations

import random

from etcdmaint.defrag._checks.cluster import time_for
from etcdmaint.defrag._checks.context import PendingCall
from etcdmaint.defrag._checks.result import GO, RunCheckResult, Verdict, fail, wait
from etcdmaint.errors import LockLost, StopRequested

_CHANGED = RunCheckResult(Verdict.WAIT, "MemberChanged")


def not_stopped(it: PendingCall) -> RunCheckResult:
    """The run's object is not deleted, and the process does not end (D7)."""
    return wait(StopRequested("asked to stop")) if it.deps.stop.is_set() else GO


def is_outdated(it: PendingCall) -> bool:
    """Whether the last health check is too old, as after a slow read of the leases."""
    return it.view.outdated


def is_outdated_or_unlocked(it: PendingCall) -> bool:
    """Without the lock, another client may just have begun. Earlier releases do not see tickets."""
    return it.lock.tickets.held or not it.lock.locked or it.view.outdated


async def try_lock(it: PendingCall) -> RunCheckResult:
    """Take the lock if etcd accepts writes again. Jitter parts two runs that have none (D64)."""
    if not it.lock.held:
        jitter = random.uniform(0, it.deps.timing.lockless_pause)  # noqa: S311 - no secret
        await it.deps.clock.sleep(jitter)
        await it.lock.take()
    return GO


def still_leads(it: PendingCall) -> RunCheckResult:
    """The member is the leader, and another voter can take over (D31)."""
    return GO if it.seen.leader == it.row.member_id and len(it.seen.voters) > 1 else _CHANGED


def same_role(it: PendingCall) -> RunCheckResult:
    """The member is still there, and has not become the leader (D30, D39)."""
    leads = it.seen.leader == it.row.member_id
    present = any(member.id == it.row.member_id for member in it.seen.members)
    return _CHANGED if not present or (leads and not it.led) else GO


def time_for_member(it: PendingCall) -> RunCheckResult:
    """The call times out before the deadline (D4)."""
    return time_for(it, it.timeout, f"member {it.row.name}")


async def lock_names_member(it: PendingCall) -> RunCheckResult:
    """Write the member into the lock, which proves that the run still holds it (D36)."""
    member_id, client = it.row.member_id, it.lock.client(prefer=it.seen.leader)
    try:
        await it.lock.mark(member_id, it.seen.metrics.get(member_id), client, it.timeout)
    except LockLost as error:
        return fail(error)
    return GO
