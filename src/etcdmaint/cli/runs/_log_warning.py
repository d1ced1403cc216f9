"""Warns before `rescue` if a member lacks the disk or memory for etcd to fill once more. It refuses nothing.

A rescue frees the quota, but does not shorten the raft log. If the same client then fills etcd again, the log
grows by all those writes.
"""

from __future__ import annotations

from etcdmaint.defrag.members import member_sizes
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health._member_room import read_members
from etcdmaint.health._next_fill import disks_of, overload_by_one_reading, smallest_quota
from etcdmaint.health._stored_log import with_stored_counts
from etcdmaint.target import Target

# A member that is down must not prolong the outage.
_TIMEOUT_SECONDS = 1.0
_STOP_WRITER_FIRST = "stop the client that fills etcd first."
KEEP_IT_STOPPED = (
    "keep the client that filled etcd stopped: a rescue does not shorten the raft log. "
    "See docs/runbooks/QuotaProtection.md"
)


async def log_warning(
    cluster: ClusterClient, target: Target, *, is_protected: bool, is_held: bool = False
) -> str:
    """Return why the client that fills etcd has to be stopped first, or "".

    One reading does not show the log of a member that has taken a raft snapshot. If the cluster `is_protected`,
    quota protection may have counted that log, and left etcd full on purpose. `is_held` says that it has.
    """
    survey = await read_members(cluster, _TIMEOUT_SECONDS)
    if survey.status(survey.leader):
        leader = cluster.client(survey.leader)
        survey = await with_stored_counts(survey, leader, target.access.raft_logs, _TIMEOUT_SECONDS)
    answering = (each.id for each in survey.members if survey.status(each.id))
    quota = smallest_quota(member_sizes(target, survey, each).quota for each in answering)
    disks = disks_of(target, survey)
    if overload := overload_by_one_reading(survey, disks, quota):
        return f"{_STOP_WRITER_FIRST} If it fills etcd once more, {overload.member} {overload.why}"
    if is_held or (is_protected and overload_by_one_reading(survey, disks, quota, whole_log=True)):
        return (
            f"{_STOP_WRITER_FIRST} Quota protection {'has' if is_held else 'may have'} left etcd full, "
            "because the log of further writes would fill a member's disk or memory"
        )
    return ""
