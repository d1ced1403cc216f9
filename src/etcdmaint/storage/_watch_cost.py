"""What a watch in the past can cost etcd.

etcd loads all revisions since the start of a watch at once, whichever keys it is for and however early it is
cancelled. The member applies no write meanwhile (mvcc/watchable_store.go, syncWatchers). Nothing tells the
size of a revision before it is loaded, and a mean says nothing about a burst.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.etcd.client import MemberClient
from etcdmaint.storage.value_faults import REQUEST_LIMIT

# etcd holds them twice: as events, and as the answer.
_MOST_LOADED_BYTES: Final = 48 << 20


def affordable_revisions(known_bytes: int = 0) -> int:
    """Return how many unread revisions a watch may begin with, before some that have `known_bytes`.

    Each counts as the largest request that etcd accepts by default. Only a deletion of a range, or the end
    of a lease, can make a larger revision.
    """
    return max(_MOST_LOADED_BYTES - known_bytes, 0) // REQUEST_LIMIT


async def present_revision(member: MemberClient) -> int:
    """Return the revision up to which this member would load now. Needs no quorum. Raises EtcdError."""
    answer = await member.range(b"\0", count_only=True, serializable=True)
    return answer.header.revision
