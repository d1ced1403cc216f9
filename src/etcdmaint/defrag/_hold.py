"""Keeps runs off a full etcd that is left to a person, and ends that hold once etcd takes writes.

A defragmented member logs even the writes that it refuses, and a disarmed alarm lets the writer go on.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from typing import Final

from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag._locking.tickets import Tickets, has_room_for_tickets, restock
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.errors import ClusterNotReady, EtcdError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.health._next_fill import (
    ANY_OVERLOAD,
    NextFill,
    describe_overload,
    first_overload,
    smallest_quota,
)
from etcdmaint.health._stored_log import with_stored_counts
from etcdmaint.health.observation import Observation
from etcdmaint.health.quota import HEADROOM_LIMIT

HOLD_REASON: Final = "ProtectionHolds"


def count_full(sizes: Collection[MemberSizes]) -> int:
    """Return how many files leave no headroom in the smallest quota. Without a quota, none does."""
    quota = smallest_quota(each.quota for each in sizes)
    return sum(each.db_size > HEADROOM_LIMIT * quota > 0 for each in sizes)


def is_half_done(
    sizes: Collection[MemberSizes], tickets: Tickets, *, own_turns: int | None = None
) -> bool:
    """Under NOSPACE: whether a rescue or run has defragmented a member, so that no hold may begin.

    Below its quota, a member logs the writes that it refuses. A hold would not spare it.
    A run goes by its `own_turns` on a ticket. Protection takes spent tickets and a file with headroom for that.
    """
    if own_turns is not None:
        return own_turns > 0
    return tickets.are_spent and count_full(sizes) < len(sizes)


async def find_hold(lock: RunLock, seen: Observation) -> ClusterNotReady | None:
    """Return why this run may neither defragment nor disarm. Raises EtcdError.

    A policy's run also asks the rule itself: it can come before protection has decided.
    """
    if lock.deps.is_rescue or not seen.is_full:
        return None
    client, target, found = lock.client(prefer=seen.leader), lock.view.target, None
    sizes, is_held = _sizes(lock, seen), lock.tickets.held
    # A hold takes the ticket from its holder, who notices that without this read.
    tickets = lock.tickets.last_read if is_held else await lock.tickets.read(client)
    goes_on = is_half_done(sizes, tickets, own_turns=lock.record.state.defragmented * is_held)
    if lock.deps.request.of_policy and count_full(sizes) and not goes_on:
        timeout, quota = lock.deps.timing.rpc_timeout, smallest_quota(each.quota for each in sizes)
        seen = await with_stored_counts(seen, client, target.access.raft_logs, timeout)
        found = first_overload(target, seen, quota, NextFill.after_rescue(quota))
    if tickets.left_to_a_person:
        found = found or ANY_OVERLOAD
    return (
        ClusterNotReady(HOLD_REASON, f"etcd is left full: {describe_overload(found)}")
        if found
        else None
    )


async def end_hold(lock: RunLock, client: MemberClient, seen: Observation) -> None:
    """While etcd takes writes: replace the spent tickets, or they would bind runs in the next outage.

    An automatic rescue leaves that to its healer.
    """
    tickets = lock.tickets
    is_due = tickets.last_read.are_spent and not tickets.automatic
    if is_due and all(map(has_room_for_tickets, _sizes(lock, seen))):
        with suppress(EtcdError):
            await restock(client, timeout=lock.deps.timing.rpc_timeout)


def _sizes(lock: RunLock, seen: Observation) -> list[MemberSizes]:
    answering = (each.id for each in seen.members if seen.status(each.id))
    return [member_sizes(lock.view.target, seen, each) for each in answering]
