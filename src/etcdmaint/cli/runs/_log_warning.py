"""Warns a person whose rescue lets in more writes than a member may bear. It refuses nothing."""

from __future__ import annotations

from etcdmaint.defrag.members import member_sizes
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health._member_room import read_members
from etcdmaint.health._next_fill import disks_of, overload_by_one_reading, smallest_quota
from etcdmaint.health._stored_log import with_stored_counts
from etcdmaint.target import Target

# A member that is down must not prolong the outage.
_SECONDS = 1.0
_FIRST = "stop the client that fills etcd first."
KEEP_IT_STOPPED = (
    "keep the client that filled etcd stopped: a rescue does not shorten the raft log. "
    "See docs/runbooks/QuotaProtection.md"
)


async def log_warning(
    cluster: ClusterClient, target: Target, *, is_protected: bool, is_held: bool = False
) -> str:
    """Return why the writer has to be stopped first, or "".

    One reading does not show the log of a member that has taken a raft snapshot. If the cluster
    `is_protected`, a process that has counted the log may have left it full.
    """
    seen = await read_members(cluster, _SECONDS)
    if seen.status(seen.leader):
        leader = cluster.client(seen.leader)
        seen = await with_stored_counts(seen, leader, target.access.raft_logs, _SECONDS)
    answering = (each.id for each in seen.members if seen.status(each.id))
    quota = smallest_quota(member_sizes(target, seen, each).quota for each in answering)
    disks = disks_of(target, seen)
    if found := overload_by_one_reading(seen, disks, quota):
        return f"{_FIRST} If it fills etcd once more, {found.member} {found.why}"
    if is_held or (is_protected and overload_by_one_reading(seen, disks, quota, whole_log=True)):
        return (
            f"{_FIRST} Quota protection {'has' if is_held else 'may have'} left etcd full, "
            "because the log of further writes would fill a member's disk or memory"
        )
    return ""
