"""Measures etcd for a command that compacts in steps.

To delete an old revision, etcd copies the live values next to it, so a compaction can grow the file past the
quota. `SteppedCompaction` avoids that by compacting a few revisions at a time. To size those steps, it needs to
know the free space and the sizes of the values, which `CompactionMeter` provides.

A purge or a rewrite pauses its own writes while it compacts. `etcdmaint compact` cannot pause the clients that
fill etcd, so it uses `WriteWatchingMeter`, which also gives up if they write too fast.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from etcdmaint.cli.compaction.disk_check import DiskCheck
from etcdmaint.cli.console import print_note
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.scanning import ScanOptions, reading_cluster, show_scan_progress
from etcdmaint.clock import SystemClock
from etcdmaint.compaction.steps.stepped import (
    needs_no_steps,
)
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.locking.lock import ClusterLockObserver
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health.room.fit import QuotaUsage, ValueSizes, copied_by_compaction
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND
from etcdmaint.storage.room.adjacent_values import AdjacentValues
from etcdmaint.storage.room.quota_usage import quota_usage
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from etcdmaint.storage.scan import ScanProgress

UNCHECKED_WARNING: Final = "warning: the room for this compaction is not checked, because"
POLL_SECONDS: Final = 2.0
# etcd's own value for a member without a quota.
_NO_QUOTA: Final = -1
# The share of the free quota that other clients may fill while `compact` takes steps or measures for them.
_MAX_FILLED_SHARE: Final = 0.25


class CompactionMeter:
    """Implements the protocol `Store`, through which `SteppedCompaction` measures etcd and waits for it.

    `revision` is the one to compact to. Scans for neighboring values read at most `bytes_per_second`.
    """

    def __init__(
        self,
        connection: ConnectionOptions,
        cluster: ClusterClient,
        revision: int,
        print_warning: Callable[[str], None] = print_note,
        bytes_per_second: int | None = DEFAULT_BYTES_PER_SECOND,
    ) -> None:
        self._print_warning = print_warning
        self._bytes_per_second = bytes_per_second
        self._connection = connection
        self._cluster = cluster
        self._keyspace = Keyspace(connection.target.kubernetes_prefix.encode())
        self.sampler = ValueSizeSampler(SystemClock())
        self._disks = DiskCheck(connection.target, connection.command_timeout, revision)
        self._quota = connection.target.quota_bytes
        self.last_usage = QuotaUsage()
        """The last result of `usage`, without the values. A refusal takes its advice from this."""
        self._has_noted_snapshot = False

    async def usage(self) -> QuotaUsage:
        """Return etcd's usage. Add the sizes of its values unless any compaction fits at once.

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
        """Return the live values. They are counted if a disk is at stake: a sample can miss large ones."""
        is_limited_by_disk = bool(self.last_usage.limiting_disk_text)
        if is_limited_by_disk and (counted := await self._disks.live_values(self._cluster)):
            return counted
        return await self.sampler.read(self._cluster, self._keyspace)

    async def wait_for_snapshot(self) -> None:
        """Wait a moment because a client downloads a snapshot, as for a backup. Say so once."""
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

        Only those can be copied. To find them, scan the keys at the first revision and the values at the
        second.
        """
        adjacent = AdjacentValues(compacted, revision)
        scope = ScanOptions(self._keyspace, bytes_per_second=self._bytes_per_second)
        for scan_revision, take in (
            (compacted, adjacent.add_compacted_keys),
            (revision, adjacent.take),
        ):
            progress = ScanProgress(revisions=[scan_revision])
            async with (
                reading_cluster(
                    self._connection, scope, keys_only=scan_revision == compacted
                ) as etcd,
                show_scan_progress(progress, "measuring what a compaction copies: "),
            ):
                await etcd.scanner.feed(progress, take, exact=True)
        return await asyncio.to_thread(self._copied_values, adjacent, deleted_keys)

    def _copied_values(self, adjacent: AdjacentValues, deleted_keys: float) -> ValueSizes:
        """Return the values that count as copied, from the finished scans."""
        return adjacent.sizes(deleted_keys)


class FillsTooFast(Exception):
    """Other clients take more room than the steps free, so the steps would not reach their end."""


class WriteWatchingMeter(CompactionMeter):
    """A meter that raises FillsTooFast if other clients fill etcd during the steps."""

    _is_watching = False
    # The dbSizeInUse above which `usage` raises. The first measurement after `watch_writes` sets it.
    _max_in_use_bytes: float | None = None

    def watch_writes(self) -> None:
        """Begin anew to watch the writes, which may take a quarter of the quota that is next measured free."""
        self._is_watching = True
        self._max_in_use_bytes = None

    async def usage(self) -> QuotaUsage:
        """Return etcd's usage. Raise FillsTooFast if it has passed the limit, and steps are still needed."""
        usage = await super().usage()
        if not self._is_watching:
            return usage
        if self._max_in_use_bytes is None:
            # With 1,600 MB of 2,000 in use, the limit is 1,600 + 400 / 4 = 1,700 MB.
            self._max_in_use_bytes = usage.in_use + _MAX_FILLED_SHARE * max(
                0, usage.quota - usage.in_use
            )
        elif usage.in_use > self._max_in_use_bytes and not needs_no_steps(usage):
            raise FillsTooFast
        return usage

    async def wait_for_snapshot(self) -> None:
        """Wait a moment while a snapshot is read, and then set the limit for writes anew.

        What is written meanwhile is no reason to hurry: a compaction would take room, and free none.
        """
        await super().wait_for_snapshot()
        self.watch_writes()

    async def read_neighbor_values(
        self, compacted: int, revision: int, deleted_keys: float
    ) -> ValueSizes:
        """Scan for the neighboring values, and keep checking the writes meanwhile.

        If the scan fails, or would have to wait while other maintenance holds the cluster's lock, return all
        live values instead. That is safe, and only makes the steps smaller.
        """
        neighbor_scan = asyncio.ensure_future(
            super().read_neighbor_values(compacted, revision, deleted_keys)
        )
        try:
            if await self._watch_until_done(neighbor_scan):
                # The scan connects anew, which fails if the only given endpoint is down.
                with suppress(EtcdmaintError):
                    return neighbor_scan.result()
        finally:
            neighbor_scan.cancel()
            await asyncio.gather(neighbor_scan, return_exceptions=True)
        return await self._live_values()

    async def _watch_until_done(self, scan: asyncio.Future[ValueSizes]) -> bool:
        """Check the writes until the scan ends. Return False as soon as the cluster's lock is held."""
        while True:
            done, _pending = await asyncio.wait([scan], timeout=POLL_SECONDS)
            if done:
                return True
            await self.usage()  # Raises FillsTooFast.
            if await ClusterLockObserver(self._cluster).holder():
                return False

    def _copied_values(self, adjacent: AdjacentValues, deleted_keys: float) -> ValueSizes:
        """Return the neighboring values, or one value as large as their peak of copies if that is less.

        etcd compacts in the order of the file and reuses the freed pages, so the copies of values that lie far
        apart do not add up. Only the most bytes that are copied before pages are reused need room. Large values
        that are spread over a long history thus fit at once, where they would otherwise take thousands of
        steps.
        """
        values = adjacent.sizes(deleted_keys)
        peak_bytes = adjacent.peak_copied_bytes(deleted_keys)
        is_spread = 0 < peak_bytes < copied_by_compaction(values, deleted=math.inf)
        return ValueSizes.from_size_counts([(peak_bytes, 1)]) if is_spread else values
