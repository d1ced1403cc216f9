"""Classifies the member that a run waits for: it is defragmenting, may be defragmenting, or is absent.

`Admission` decides by that whether the run keeps its concurrency slot, and `Runner` what the status says. In
each function, `error` is what has deferred the run, and `lock` gives access to the run's record and connection.
The member *in flight* is the one that may have been asked to defragment.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

from datetime import timedelta

from etcdmaint.defrag.duration.turn_limit import RUNBOOK
from etcdmaint.defrag.locking.run_lock import RunLock
from etcdmaint.defrag.member.outcome import StillAtWork
from etcdmaint.errors import (
    ConnectionLost,
    EtcdError,
    EtcdmaintError,
    MemberUnreachable,
    RPCTimeout,
)
from etcdmaint.etcd.reachability import UnreachableReason, why_unreachable
from etcdmaint.health.defragmenting import may_be_blocked

_NO_ANSWER = frozenset(
    {"WaitingForMember", MemberUnreachable.reason, RPCTimeout.reason, ConnectionLost.reason}
)


def counts_as_defragmenting(error: EtcdmaintError, lock: RunLock) -> bool:
    """Return whether the run waits for a member that must be treated as defragmenting.

    Without /metrics, such a member looks like one that hangs. It then counts until its Defragment times out.
    """
    if isinstance(error, StillAtWork):
        return True
    row = lock.record_writer.state.in_flight
    cause = error.__cause__
    if row is None or row.started_at is None or not isinstance(cause, EtcdError):
        return False
    age = abs(lock.deps.clock.now() - row.started_at).total_seconds()
    # `may_be_blocked`: the error is one that a defragmenting member causes too.
    return may_be_blocked(cause) and age < lock.cluster_view.turn_timeouts.get(row.member_id, 0.0)


def may_defragment_unseen(error: EtcdmaintError, lock: RunLock) -> bool:
    """Return whether the member in flight accepts connections, but has no /metrics to show what it does."""
    row = lock.record_writer.state.in_flight
    if row is None or _had_metrics(row.member_id, lock):
        return False
    failure = error if isinstance(error, EtcdError) else error.__cause__
    if lock.cluster_view.connected:
        try:
            lock.cluster_view.cluster.client(row.member_id)
        except EtcdError as fault:
            # The run's own error may be about another member.
            failure = fault
    if not isinstance(failure, EtcdError):
        return False
    return may_be_blocked(failure) or why_unreachable(failure) is UnreachableReason.NOT_RESPONDING


def _had_metrics(member_id: int, lock: RunLock) -> bool:
    """Return whether the member's /metrics are known to have been readable.

    After a restart of this process, only the lock's value shows that. If it does not, the answer is no, so that
    the run keeps its slot and the limit on concurrent runs holds.
    """
    mark = lock.last_mark
    # Before each Defragment, the run writes the member into the lock, with `defrag_count` from its /metrics.
    is_marked = mark is not None and mark.member == member_id and mark.defrag_count is not None
    return is_marked or member_id in lock.cluster_view.target.access.memory.metrics_endpoints


def reports_absence(error: EtcdmaintError, lock: RunLock) -> bool:
    """Whether a run that has begun waits for an absent member, and has to advise a person of it.

    A command and a rescue have advice of their own.
    """
    deps = lock.deps
    is_absent = error.reason in _NO_ANSWER and not counts_as_defragmenting(error, lock)
    # `unattended` is true for an EtcdDefrag.
    return (
        is_absent
        and lock.record_writer.state.begun
        and deps.request.unattended
        and not deps.is_rescue
    )


def describe_absence(error: EtcdmaintError, lock: RunLock) -> str:
    """Return the message that says which member the run waits for, until when, and what a person can do."""
    # To the nearest minute: a schedule's runs are created on the minute, and the text must not flap.
    deadline = lock.deps.clock.now() + timedelta(
        seconds=lock.cluster_view.seconds_until_deadline + 30
    )
    # Not "replace it": that loses the data of an only member, and the majority of two.
    return (
        f"{str(error).rstrip('.')}. The run waits until {deadline:%Y-%m-%d %H:%M} UTC, and then fails. "
        f"Read the member's log, and start it if it is down. See {RUNBOOK}"
    )
