"""Measures how much of their quotas the members use."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from dataclasses import dataclass, replace

from etcdmaint.errors import ClusterNotHealthy, EtcdError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import MemberStatus


@dataclass(frozen=True, slots=True)
class QuotaUsage:
    """What the fullest member has in use, and its quota, in bytes.

    `spare` is by how much the largest file is below its quota: etcd arms NOSPACE by the file.
    """

    in_use: int = 0
    quota: int = sys.maxsize
    spare: int = sys.maxsize

    def share(self, growth: int = 0) -> float:
        """How much of its quota is in use, were there `growth` bytes more."""
        return (self.in_use + growth) / self.quota


async def quota_usage(cluster: ClusterClient, quota: int | None) -> QuotaUsage:
    """Ask the members for it. Raises ClusterNotHealthy where no quota is known.

    `quota`, in bytes, is for members that do not tell theirs.
    """
    return await usage_of(cluster, await cluster.statuses(), quota)


async def usage_of(
    cluster: ClusterClient, statuses: Mapping[int, MemberStatus | EtcdError], quota: int | None
) -> QuotaUsage:
    """As `quota_usage`, from statuses that the members have given already."""
    found = []
    for member_id, status in statuses.items():
        if not isinstance(status, MemberStatus):
            continue
        limit = status.db_size_quota
        if not limit:
            metrics = await cluster.metrics(member_id)
            limit = (metrics.quota if metrics else None) or quota or 0
        if not limit:
            fault = "no member tells its quota: set spec.quotaBackendBytes of the EtcdConnection"
            raise ClusterNotHealthy("UnknownQuota", fault)
        # Negative is none.
        if limit > 0:
            found.append(QuotaUsage(status.db_size_in_use, limit, limit - status.db_size))
    fullest = max(found, key=QuotaUsage.share, default=QuotaUsage())
    return replace(fullest, spare=min((each.spare for each in found), default=fullest.spare))
