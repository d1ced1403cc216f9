"""Warns a person whose rescue lets in more writes than a member may bear. It refuses nothing."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from etcdmaint.defrag.members import member_sizes
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health._disk import disk_of
from etcdmaint.health._member_room import read_members
from etcdmaint.health._next_fill import overload_at_first_sight, with_whole_log
from etcdmaint.health._stored_log import with_stored_counts
from etcdmaint.health.observation import Observation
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
    if why := next(_overloads(target, seen), ""):
        return f"{_FIRST} If it fills etcd once more, {why}"
    longest = {member_id: with_whole_log(metrics) for member_id, metrics in seen.metrics.items()}
    if is_held or (is_protected and any(_overloads(target, replace(seen, metrics=longest)))):
        return (
            f"{_FIRST} Quota protection {'has' if is_held else 'may have'} left etcd full, "
            "because the log of further writes would fill a member's disk or memory"
        )
    return ""


def _overloads(target: Target, seen: Observation) -> Iterator[str]:
    for member in seen.members:
        status, metrics = seen.status(member.id), seen.metrics.get(member.id)
        if status and (quota := member_sizes(target, seen, member.id).quota):
            disk = disk_of(target, status, metrics)
            if found := overload_at_first_sight(status, disk, metrics, quota):
                yield f"member {member} {found.why}"
