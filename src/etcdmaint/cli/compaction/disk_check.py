"""Keeps a command from compacting if that could fill a member's disk, or if no defragmentation can follow.

A compaction copies the live values next to the revisions that it deletes, so etcd's file can grow. A member
whose disk is full exits, and may not start again. Only known disks are checked: those of a stated or recorded
size, and those on this host.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable
from dataclasses import replace

from etcdmaint.cli.progress import show_activity
from etcdmaint.clock import SystemClock
from etcdmaint.compaction.steps.decision import CompactionSpace, allowed_compaction
from etcdmaint.compaction.steps.stepped import read_voter_history
from etcdmaint.defrag.copy_room import why_copy_does_not_fit
from etcdmaint.defrag.members import member_sizes
from etcdmaint.errors import RevisionCompacted
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.etcd.target import Target
from etcdmaint.health.backups import BackupState, backup_state
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.fit import ValueSizes, copied_by_compaction, largest_copy
from etcdmaint.health.room.members import known_disks, read_members
from etcdmaint.protection.rescue.live_data import LiveDataMeter
from etcdmaint.quantities import format_size
from etcdmaint.storage.room.quota_usage import quota_usage


class DiskCheck:
    """Checks the disks for one compaction, as often as it is asked. Its methods raise EtcdError.

    It measures only as much as it needs to find room. First, all bytes in use are taken to be copied. Then the
    live values are counted. Last, `find_neighbors` finds those of them that lie next to old revisions.
    Each of the two reads all of etcd, so their results are kept. The free space is measured each time.

    `revision` is the one to compact to, or 0 for the newest. What is deleted after it still gets copied.
    """

    def __init__(
        self,
        target: Target,
        timeout: float,
        revision: int = 0,
        find_neighbors: Callable[[], Awaitable[ValueSizes]] | None = None,
    ) -> None:
        self._target = target
        self._timeout = timeout
        self._revision = revision
        self._find_neighbors = find_neighbors
        self._live: ValueSizes | None = None
        self._defragmented_bytes = 0
        self._neighbors: ValueSizes | None = None

    async def why_copies_may_not_fit(
        self, cluster: ClusterClient, *, in_steps: bool = False
    ) -> str:
        """Return why the compaction could fill a disk, or "".

        `in_steps` says that the caller takes steps that fit the disks, for as long as etcd is not full.
        """
        survey = await self._survey(cluster)
        if in_steps and not survey.is_full:
            return ""
        disks = known_disks(self._target, survey)

        def shortage(values: ValueSizes | None) -> str:
            return allowed_compaction(
                CompactionSpace(nospace_armed=True, disks=disks, values=values)
            ).reason

        # Without history, as after `etcdctl compact`, nothing is copied.
        if (
            not shortage(None)
            or not (await read_voter_history(cluster, self._timeout)).uncompacted_revisions
        ):
            return ""
        reason = shortage(await self.live_values(cluster))
        if not reason or self._find_neighbors is None:
            return reason
        if self._neighbors is None:
            self._neighbors = await self._find_neighbors()
        return shortage(self._neighbors)

    async def why_defragmentation_may_not_fit(self, cluster: ClusterClient) -> str:
        """Return why a disk may lack the room to defragment after the compaction, or ""."""
        survey = await self._survey(cluster)

        def shortage(values: ValueSizes | None) -> str:
            for each in known_disks(self._target, survey):
                disk = each.disk
                copied = disk.status.db_size_in_use
                live = largest_copy(copied)
                if values is not None:
                    snapshot = backup_state(disk.metrics) is not BackupState.NO
                    live = self._defragmented_bytes
                    copied = min(copied, copied_by_compaction(values, math.inf, snapshot=snapshot))
                sizes = replace(
                    member_sizes(self._target, survey, each.member.id),
                    db_size=disk.status.db_size + copied,
                    db_size_in_use=live,
                )
                if lacking := why_copy_does_not_fit(
                    self._target, disk.status, disk.metrics, sizes, urgent=True
                ):
                    return f"member {each.member} may not be defragmented after the compaction: {lacking}"
            return ""

        return shortage(None) and shortage(await self.live_values(cluster))

    async def why_copy_exceeds_quota(self, cluster: ClusterClient) -> str:
        """Return why a defragmentation would stop the writes of an etcd that takes them, or ""."""
        if (await read_members(cluster, self._timeout)).is_full:
            return ""
        usage = await quota_usage(cluster, self._target.quota_bytes)
        if largest_copy(usage.in_use) < usage.quota:
            return ""
        await self.live_values(cluster)
        if self._defragmented_bytes < usage.quota:
            return ""
        return (
            f"the live data takes about {format_size(self._defragmented_bytes)} in a defragmented file, and "
            f"the quota is {format_size(usage.quota)}, so etcd would refuse writes. Raise "
            "--quota-backend-bytes or delete objects, and run this command again"
        )

    async def _survey(self, cluster: ClusterClient) -> ClusterStatus:
        if not (self._target.has_volume_size or self._target.measure_disk):
            return ClusterStatus(members=(), statuses={})
        return await read_members(cluster, self._timeout)

    async def live_values(self, cluster: ClusterClient) -> ValueSizes | None:
        """Return the values that the compaction leaves. The first call reads all of them."""
        if self._live is None:
            with show_activity("measuring what a compaction copies"):
                member, _ = await ask_any_voter(
                    cluster, lambda voter: voter.status(timeout=self._timeout)
                )
                live_data = LiveDataMeter(SystemClock(), self._timeout)
                try:
                    self._live = await live_data.count_values(member, self._revision)
                except RevisionCompacted:
                    # Another client has compacted further meanwhile.
                    self._live = await live_data.count_values(member)
                self._defragmented_bytes = live_data.bytes_after_rescue
        return self._live
