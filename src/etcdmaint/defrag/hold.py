"""Keeps runs off a full etcd while quota protection is on hold, and ends the hold once etcd accepts writes.

On *hold*, protection leaves etcd full until a person acts, because another fill would make a member's raft log
too large for its disk or memory. A run would undo that: a defragmented member logs even the writes that it
refuses, and a disarmed alarm lets the writer go on. A full etcd takes no put, so a hold is recorded by deleting
most *tickets*, the keys that replace the lock under NOSPACE (`defrag/locking/tickets.py`).

`tickets.hold_is_recorded` says that a hold is recorded, and `tickets.some_are_spent` that some were
used since the last refill. A *fill* is all that clients can write until NOSPACE. An *overload* says which
member lacks the disk or memory for it, and `ANY_OVERLOAD` stands for one that another process has found.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from typing import Final

from etcdmaint.defrag.locking.run_lock import RunLock
from etcdmaint.defrag.locking.tickets import Tickets, has_room_for_tickets, replace_spent_tickets
from etcdmaint.defrag.members import answering_sizes, sizes_for_fill
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.errors import ClusterNotReady, EtcdError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.next_fill import (
    ANY_OVERLOAD,
    FillingWrites,
    NextFill,
    Overload,
    describe_overload,
    is_raft_log_size_known,
    overloads,
    rescue_copy_bytes,
    smallest_quota,
)
from etcdmaint.health.room.quota import HEADROOM_LIMIT

HOLD_REASON: Final = "ProtectionHolds"


def count_full_files(sizes: Collection[MemberSizes]) -> int:
    """Return how many files leave no headroom in the smallest quota. Without a quota, none does."""
    quota = smallest_quota(each.quota for each in sizes)
    return sum(each.db_size > HEADROOM_LIMIT * quota > 0 for each in sizes)


def has_defragmented_a_member(
    sizes: Collection[MemberSizes], tickets: Tickets, *, own_turns: int | None = None
) -> bool:
    """Under NOSPACE: return whether a rescue or run has defragmented a member, so that no hold may begin.

    Below its quota, that member logs the writes that it refuses, so a hold would not protect it. A run passes
    `own_turns`, the members that it has defragmented while it holds a ticket. Protection passes none, and
    infers it from spent tickets and a file with headroom.
    """
    if own_turns is not None:
        return own_turns > 0
    return tickets.some_are_spent and count_full_files(sizes) < len(sizes)


async def find_hold(lock: RunLock, observation: ClusterStatus) -> ClusterNotReady | None:
    """Return the error that forbids this run to defragment or disarm a full etcd, or None. Raises EtcdError.

    A rescue is never stopped here. A policy's run can come before protection has decided on a hold, so it also
    checks for itself whether the members have disk and memory for another fill.
    """
    if lock.deps.is_rescue or not observation.is_full:
        return None
    client = lock.client(prefer=observation.leader)
    overload = None
    sizes = sizes_for_fill(lock.cluster_view.target, observation)
    holds_ticket = lock.tickets.held
    # A holder needs no new read. A hold would take its ticket, which it notices at the next renewal.
    tickets = lock.tickets.last_read if holds_ticket else await lock.tickets.read(client)
    half_done = has_defragmented_a_member(
        sizes, tickets, own_turns=lock.record_writer.state.defragmented * holds_ticket
    )
    if tickets.hold_is_recorded:
        overload = ANY_OVERLOAD
    elif lock.deps.request.created_by_policy and count_full_files(sizes) and not half_done:
        overload = await _known_overload(lock, client, observation)
    if overload is None:
        return None
    why = describe_overload(overload, lock.cluster_view.target.setting_names)
    return ClusterNotReady(HOLD_REASON, f"etcd is left full: {why}")


async def _known_overload(
    lock: RunLock, client: MemberClient, observation: ClusterStatus
) -> Overload | None:
    """Return what a member is known to lack for another fill, or None. What is unknown stops no run."""
    target = lock.cluster_view.target
    sizes = sizes_for_fill(target, observation)
    quota = smallest_quota(each.quota for each in sizes)
    # The run drops no history, but a later compaction may.
    in_use = min(quota, max(each.db_size_in_use for each in sizes))
    whole = NextFill(quota, live=in_use, copy=rescue_copy_bytes(quota) - quota)

    def first(fill: NextFill, writer: FillingWrites) -> Overload | None:
        found = overloads(target, observation, quota, fill, writer)
        return next((each for each in found if not each.size_is_unknown), None)

    # The latest changes are read only if entries of an unknown size would not fit.
    if first(whole, FillingWrites()) is None:
        return None
    if lock.deps.read_raft_entry_bytes and (entry := await lock.deps.read_raft_entry_bytes(client)):
        return first(whole, FillingWrites(entry))
    if not is_raft_log_size_known(target, observation):
        return None
    # No history is left to drop, so what is in use is live.
    return first(NextFill.after_rescue(quota, in_use), FillingWrites())


async def end_hold(lock: RunLock, client: MemberClient, observation: ClusterStatus) -> None:
    """Replace the spent tickets, or they would restrict runs in the next outage. etcd must accept writes.

    An automatic rescue leaves that to its healer.
    """
    tickets = lock.tickets
    is_due = tickets.last_read.some_are_spent and not tickets.automatic
    if is_due and all(
        map(has_room_for_tickets, answering_sizes(lock.cluster_view.target, observation))
    ):
        with suppress(EtcdError):
            await replace_spent_tickets(client, timeout=lock.deps.timing.rpc_timeout)
