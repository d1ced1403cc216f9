"""The checks directly before Defragment or MoveLeader is sent, since much can change after a decision.

`checklist.py` has their order.
"""

from __future__ import annotations

from etcdmaint.defrag.checks.cluster import time_for
from etcdmaint.defrag.checks.context import PendingCall
from etcdmaint.defrag.checks.result import GO, RunCheckResult, Verdict, fail, wait
from etcdmaint.errors import LockLost, StopRequested

_CHANGED = RunCheckResult(Verdict.WAIT, "MemberChanged")
"""It has no error, so the run chooses its next member again at once."""


def not_stopped(call: PendingCall) -> RunCheckResult:
    """Stop the run if its object is being deleted, or the process is ending."""
    return wait(StopRequested("asked to stop")) if call.deps.stop.is_set() else GO


def is_outdated(call: PendingCall) -> bool:
    """Whether the last health check is too old, as after a slow read of the leases."""
    return call.view.outdated


def is_outdated_or_unlocked(call: PendingCall) -> bool:
    """Whether the health check must be repeated: it is too old, or the run lacks the ordinary lock.

    Without that lock, another client may just have begun. Earlier releases of etcdmaint do not see the tickets
    that replace it under NOSPACE.
    """
    return call.lock.tickets.held or not call.lock.locked or call.view.outdated


async def try_lock(call: PendingCall) -> RunCheckResult:
    """If the run has no lock, try to take it now, since etcd may accept writes again."""
    if not call.lock.held:
        await call.lock.take()
    return GO


def still_leads(call: PendingCall) -> RunCheckResult:
    """Pass if the member is still the leader, and another voter can take over."""
    return GO if call.seen.leader == call.row.member_id and len(call.seen.voters) > 1 else _CHANGED


def same_role(call: PendingCall) -> RunCheckResult:
    """Pass if the member is still in the cluster, and has not become the leader."""
    leads = call.seen.leader == call.row.member_id
    present = any(member.id == call.row.member_id for member in call.seen.members)
    return _CHANGED if not present or (leads and not call.led) else GO


def time_for_member(call: PendingCall) -> RunCheckResult:
    """Fail unless the call's timeout ends before the run's deadline."""
    return time_for(call, call.timeout, f"member {call.row.name}")


async def lock_names_member(call: PendingCall) -> RunCheckResult:
    """Write the member into the lock, which proves that the run still holds it."""
    member_id = call.row.member_id
    client = call.lock.client(prefer=call.seen.leader)
    try:
        await call.lock.mark(member_id, call.seen.metrics.get(member_id), client, call.timeout)
    except LockLost as error:
        return fail(error)
    return GO
