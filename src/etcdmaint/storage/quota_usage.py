"""Measures how much of their quotas the members use."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from etcdmaint.errors import ClusterNotHealthy, EtcdError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health._member_room import read_quota
from etcdmaint.health.room import QuotaUsage as QuotaUsage


async def quota_usage(cluster: ClusterClient, quota: int | None) -> QuotaUsage:
    """Return the usage of the fullest member that answers. Raises ClusterNotHealthy if a quota is unknown.

    `quota`, in bytes, is for members that do not report theirs.
    """
    return await usage_of(cluster, await cluster.statuses(), quota)


async def measured_usage(cluster: ClusterClient, quota: int | None) -> QuotaUsage:
    """As `quota_usage`, but raise ClusterNotHealthy unless every member answers: each has its own file."""
    statuses = await cluster.statuses()
    for member in cluster.members:
        if not isinstance(statuses[member.id], MemberStatus):
            raise ClusterNotHealthy("MemberUnreachable", f"etcd member {member} does not answer")
    return await usage_of(cluster, statuses, quota)


async def usage_of(
    cluster: ClusterClient, statuses: Mapping[int, MemberStatus | EtcdError], quota: int | None
) -> QuotaUsage:
    """As `quota_usage`, from statuses that the members have given already."""
    usages = []
    for member_id, status in statuses.items():
        if not isinstance(status, MemberStatus):
            continue
        limit = await read_quota(cluster, member_id, status, quota)
        if not limit:
            fault = "no member tells its quota: set spec.quotaBackendBytes of the EtcdConnection"
            raise ClusterNotHealthy("UnknownQuota", fault)
        # A negative quota means that the member has none.
        if limit > 0:
            usages.append(QuotaUsage(status.db_size_in_use, limit, limit - status.db_size))
    fullest = max(usages, key=QuotaUsage.share, default=QuotaUsage())
    return replace(fullest, spare=min((each.spare for each in usages), default=fullest.spare))
