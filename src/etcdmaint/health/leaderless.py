"""Tells a lost majority from a slow member, after a request has timed out.

Without a leader, etcd does not refuse a write or a linearizable read. It lets the request wait, so no longer
timeout helps. Each member still answers Status by itself, and names its leader there.
"""

from etcdmaint.errors import ClusterNotHealthy, NoLeader
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import MemberStatus

_STATUS_SECONDS = 2.0


async def require_leader(cluster: ClusterClient) -> None:
    """Raise ClusterNotHealthy if members answer, and none of them knows a leader."""
    statuses = await cluster.statuses(_STATUS_SECONDS)
    leaders = {i: each.leader for i, each in statuses.items() if isinstance(each, MemberStatus)}
    if not leaders or any(leaders.values()):
        return
    silent = ", ".join(sorted(str(each) for each in cluster.members if each.id not in leaders))
    raise ClusterNotHealthy(
        NoLeader.reason,
        f"etcd has no leader{f', and no answer comes from {silent}' if silent else ''}. A majority of its "
        "members must run and reach each other. `etcdmaint diagnose` says what to do",
    )
