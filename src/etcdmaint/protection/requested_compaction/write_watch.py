"""Stops the steps of `etcdmaint compact` if other clients fill etcd faster than the steps free it.

Near the quota, the command compacts in small steps, and may scan all of etcd to find their size.
That takes time, and it cannot pause the clients that write. So each measurement of etcd also checks
how much the bytes in use have grown. With 1,600 MB of 2,000 in use at the start, the command gives
up above 1,700 MB, unless the rest fits into one compaction.
"""

import asyncio
import math
from contextlib import suppress
from typing import Final

from etcdmaint.compaction.steps.stepped import (
    needs_no_steps,
)
from etcdmaint.defrag.locking.lock import ClusterLockObserver
from etcdmaint.errors import EtcdmaintError
from etcdmaint.health.room.fit import QuotaUsage, ValueSizes, copied_by_compaction
from etcdmaint.protection.requested_compaction.meter import POLL_SECONDS, CompactionMeter
from etcdmaint.storage.room.adjacent_values import AdjacentValues

# The share of the free quota that other clients may fill while `compact` takes steps or measures
# for them.
_MAX_FILLED_SHARE: Final = 0.25


class FillsTooFast(Exception):
    """Other clients take more room than the steps free, so the steps would not reach their end."""


class WriteWatchingMeter(CompactionMeter):
    """A meter that raises FillsTooFast if other clients fill etcd during the steps."""

    _is_watching = False
    # The dbSizeInUse above which `usage` raises. The first measurement after `watch_writes` sets
    # it.
    _max_in_use_bytes: float | None = None

    def watch_writes(self) -> None:
        """Start to watch the writes, or start over. The next measurement sets the limit."""
        self._is_watching = True
        self._max_in_use_bytes = None

    async def usage(self) -> QuotaUsage:
        """Return etcd's usage. Raise FillsTooFast if it has passed the limit, and steps are still needed."""
        usage = await super().usage()
        if not self._is_watching:
            return usage
        if self._max_in_use_bytes is None:
            free_bytes = max(0, usage.quota - usage.in_use)
            self._max_in_use_bytes = usage.in_use + _MAX_FILLED_SHARE * free_bytes
        elif usage.in_use > self._max_in_use_bytes and not needs_no_steps(usage):
            raise FillsTooFast
        return usage

    async def wait_for_snapshot(self) -> None:
        """Wait a moment while a snapshot is read, and then set the limit for writes anew.

        What is written meanwhile is no reason to hurry: a compaction would take room, and free
        none.
        """
        await super().wait_for_snapshot()
        self.watch_writes()

    async def read_neighbor_values(
        self, compacted: int, revision: int, deleted_keys: float
    ) -> ValueSizes:
        """Scan for the neighboring values, and keep checking the writes meanwhile.

        If the scan fails, or would have to wait while other maintenance holds the cluster's lock,
        return all live values instead. That is safe, and only makes the steps smaller.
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

        etcd compacts in the order of the file and reuses the freed pages, so the copies of values
        that lie far apart do not add up. Only the most bytes that are copied before pages are
        reused need room. Large values that are spread over a long history thus fit at once, where
        they would otherwise take thousands of steps.
        """
        values = adjacent.sizes(deleted_keys)
        peak_bytes = adjacent.peak_copied_bytes(deleted_keys)
        is_spread = 0 < peak_bytes < copied_by_compaction(values, deleted=math.inf)
        return ValueSizes.from_size_counts([(peak_bytes, 1)]) if is_spread else values
