"""Refuses to stop the gateways' compression if etcd has no room for the uncompressed values.

`gateway disable` and `storage rewrite --to bare` call it. Their rewrite stops before etcd is full. But the API
servers' own updates would then store the remaining values uncompressed, and raise NOSPACE.
"""

from etcdmaint.errors import CommandFailed
lazy from etcdmaint.etcd.cluster import ClusterClient
lazy from etcdmaint.health.room.fit import keeps_headroom
lazy from etcdmaint.storage.frames.count import FrameCount
lazy from etcdmaint.storage.room.quota_usage import quota_usage_of_all_members


async def require_room(cluster: ClusterClient, quota: int | None, count: FrameCount) -> None:
    """Raise CommandFailed unless the counted values fit uncompressed. Raises ClusterNotHealthy too.

    `quota` is for members that do not report theirs.
    """
    if not count.growth:
        return
    usage = await quota_usage_of_all_members(cluster, quota)
    if not keeps_headroom(usage, count.file_growth):
        raise CommandFailed(
            f"a member of etcd would then use {usage.share(count.file_growth):.0%} of its quota, so the "
            "gateways are not stopped. First raise --quota-backend-bytes, or delete objects and run "
            "`etcdmaint compact`"
        )
