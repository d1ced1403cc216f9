"""Measures etcd's free space and the sizes of its values, for a compaction in steps.

To delete an old revision, etcd copies the live values that lie next to it in the file, its
neighbors. Near the quota, we therefore compact only as many revisions at a time as have room for
those copies. `SteppedCompaction` does that arithmetic, and gets its figures from here.

Exact figures are costly, so there are three ways to learn the sizes of the values:

1. A sample of the live values is the usual one.
2. If a disk is the limit and not the quota, all live values are read, because a sample can miss
   large ones.
3. On request, a scan finds out which values are neighbors at all. That can allow larger steps.
"""

import asyncio
from collections.abc import Callable, Iterable
from dataclasses import replace
from functools import partial
from typing import Final

from etcdmaint.clock import SystemClock
from etcdmaint.compaction.steps.stepped import (
    needs_no_steps,
)
from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.room.fit import QuotaUsage, ValueSizes
from etcdmaint.keyspace import Keyspace
from etcdmaint.protection.rescue.disk_check import DiskCheck
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND
from etcdmaint.storage.room.adjacent_values import AdjacentValues
from etcdmaint.storage.room.quota_usage import quota_usage
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from etcdmaint.storage.scan import ScanProgress
from etcdmaint.storage.scan_options import ScanOptions
lazy from etcdmaint.defrag.locking.scanning import reading_cluster
lazy from etcdmaint.etcd.command_connection import CommandConnection

UNCHECKED_WARNING: Final = "warning: the room for this compaction is not checked, because"
POLL_SECONDS: Final = 2.0
# etcd's own value for a member without a quota.
_NO_QUOTA: Final = -1


class CompactionMeter:
    """Measures etcd for a compaction to `revision`. It is the `Store` of a `SteppedCompaction`.

    A scan for neighbors reads at most `bytes_per_second`. Warnings are notes, unless `print_warning` is given.
    """

    def __init__(
        self,
        connection: CommandConnection,
        cluster: ClusterClient,
        revision: int,
        print_warning: Callable[[str], None] | None = None,
        bytes_per_second: int | None = DEFAULT_BYTES_PER_SECOND,
    ) -> None:
        self._print_warning = print_warning or connection.reporter.print_note
        self._bytes_per_second = bytes_per_second
        self._connection = connection
        self._cluster = cluster
        self._keyspace = Keyspace(connection.target.kubernetes_prefix.encode())
        self.sampler = ValueSizeSampler(SystemClock())
        self._disks = DiskCheck(
            connection.target, connection.command_timeout, connection.reporter, revision
        )
        self._quota = connection.target.quota_bytes
        self.last_usage = QuotaUsage()
        """The last result of `usage`, without the values. A refusal takes its advice from this."""
        self._has_noted_snapshot = False

    async def usage(self) -> QuotaUsage:
        """Return how full etcd is. If steps may be needed, the result has the sizes of the values too.

        If a member's quota is not known, warn once. From then on, only its disk limits that member.
        """
        measure = partial(quota_usage, self._cluster, volumes=self._connection.target, writes=False)
        try:
            self.last_usage = await measure(self._quota)
        except ClusterNotHealthy as error:
            self._print_warning(f"{UNCHECKED_WARNING} {error}")
            self._quota = _NO_QUOTA
            self.last_usage = await measure(self._quota)
        if needs_no_steps(self.last_usage):
            return self.last_usage
        return replace(self.last_usage, values=await self._live_values())

    async def _live_values(self) -> ValueSizes:
        """Return the sizes of the live values: from all of them if a disk is the limit, or from a sample."""
        is_limited_by_disk = bool(self.last_usage.limiting_disk_text)
        if is_limited_by_disk and (counted := await self._disks.live_values(self._cluster)):
            return counted
        return await self.sampler.read(self._cluster, self._keyspace)

    async def wait_for_snapshot(self) -> None:
        """Pause while a snapshot is being downloaded, as for a backup. The first call tells the user why."""
        if not self._has_noted_snapshot:
            self._has_noted_snapshot = True
            self._print_warning(
                "waiting until no snapshot of etcd is read: until then, a compaction frees no page"
            )
        await asyncio.sleep(POLL_SECONDS)

    async def read_neighbor_values(
        self, compacted: int, revision: int, deleted_keys: float
    ) -> ValueSizes:
        """Return the live values that lie next to the revisions from `compacted` to `revision`.

        Only those can be copied. `deleted_keys` is by how much the number of keys has fallen in
        that range.
        """
        adjacent = AdjacentValues(compacted, revision)
        await self._scan_at(compacted, adjacent.add_compacted_keys, keys_only=True)
        await self._scan_at(revision, adjacent.take, keys_only=revision == compacted)
        return await asyncio.to_thread(self._copied_values, adjacent, deleted_keys)

    async def _scan_at(
        self, revision: int, consume: Callable[[Iterable[KeyValue]], None], *, keys_only: bool
    ) -> None:
        """Read all of etcd as it was at `revision`, and pass the entries to `consume`."""
        scope = ScanOptions(self._keyspace, bytes_per_second=self._bytes_per_second)
        progress = ScanProgress(revisions=[revision])
        async with (
            reading_cluster(self._connection, scope, keys_only=keys_only) as etcd,
            etcd.show_progress(progress, "measuring what a compaction copies: "),
        ):
            await etcd.scanner.feed(progress, consume, exact=True)

    def _copied_values(self, adjacent: AdjacentValues, deleted_keys: float) -> ValueSizes:
        """Return the neighbors that the scans have found. `WriteWatchingMeter` overrides this."""
        return adjacent.sizes(deleted_keys)
