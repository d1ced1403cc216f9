"""Keeps runs off a full etcd that is left to a person.

A defragmented member logs even the writes that it refuses, and a disarmed alarm lets the writer go on.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.defrag.members import member_sizes
from etcdmaint.errors import ClusterNotReady
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health._next_fill import ANY_OVERLOAD, Fill, first_overload, what_to_do
from etcdmaint.health._stored_log import with_stored_counts
from etcdmaint.health.observation import Observation
from etcdmaint.health.quota import HEADROOM_LIMIT

HOLDS: Final = "ProtectionHolds"


async def find_hold(lock: RunLock, seen: Observation) -> ClusterNotReady | None:
    """Return why this run may neither defragment nor disarm. Raises EtcdError.

    A policy's run also asks the rule itself: it can come before protection has decided.
    """
    if lock.deps.is_rescue or all(each.kind is not AlarmKind.NOSPACE for each in seen.alarms):
        return None
    client, target, found = lock.client(prefer=seen.leader), lock.view.target, None
    sizes = [member_sizes(target, seen, each.id) for each in seen.members if seen.status(each.id)]
    full = [
        each.quota for each in sizes if each.quota and each.db_size > HEADROOM_LIMIT * each.quota
    ]
    # What it has begun under NOSPACE it ends, since one small file lets refused writes into the log.
    has_begun = lock.tickets.held and lock.record.state.defragmented
    if full and lock.deps.request.of_policy and not has_begun:
        timeout = lock.deps.timing.rpc_timeout
        seen = await with_stored_counts(seen, client, target.access.raft_logs, timeout)
        found = first_overload(target, seen, min(full), Fill.after_rescue(min(full)))
    # A person's own run may have used the reserve.
    if not (found or lock.tickets.held) and (await lock.tickets.read(client)).left_to_a_person:
        found = ANY_OVERLOAD
    return ClusterNotReady(HOLDS, f"etcd is left full: {what_to_do(found)}") if found else None
