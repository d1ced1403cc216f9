"""Finds the batches that a member's defragmentation copies: by reading every value, or from a sample.

`health/room/batches.py` turns them into a need of memory. The order of the values decides: in 1 GiB of
mixed values, the 10,000 largest can take four times as much as the heaviest batch.
"""

import asyncio
from collections.abc import Iterable
from contextlib import aclosing
from typing import Final

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.health.room.batches import BatchFinder, LiveBatches
from etcdmaint.health.room.fit import PAGE_BYTES
from etcdmaint.storage.footprint import Footprint
from etcdmaint.storage.sampling.live_sample import LiveSample
from etcdmaint.storage.scan import ALL_KEYS
from etcdmaint.storage.usage import file_bytes

_NEWEST: Final = 0


async def count_batches(member: MemberClient) -> LiveBatches:
    """Read every live value, in small pages. Raises EtcdError."""
    footprint = Footprint()
    small_bytes = 0
    # Each page is read at its own revision, so that no compaction can end the count.
    async with aclosing(RangeReader(member, low_memory=True).read(*ALL_KEYS, _NEWEST)) as chunks:
        async for chunk in chunks:
            footprint.add(chunk.entries)
            small_bytes += _small_bytes((len(e.key) + len(e.value), 1) for e in chunk.entries)
    for _ in footprint.pack():
        await asyncio.sleep(0)
    return LiveBatches(footprint.batches, small_bytes)


def sample_batches(live: LiveSample) -> LiveBatches:
    """Estimate the same from a sample, for advice. It is too rough to refuse a defragmentation by."""
    finder = BatchFinder()
    parts = [part for parts in live.resources.values() for part in parts]
    for _, size, weight in sorted(
        (entry.mod_revision, size, part.weight)
        for part in parts
        for entry, size in zip(part.read, part.sizes, strict=True)
    ):
        finder.add(weight * file_bytes(size), weight)
    return LiveBatches(finder.batches, _small_bytes(live))


def _small_bytes(sizes: Iterable[tuple[int, float]]) -> int:
    return round(sum(file_bytes(size) * n * _thinning(size) for size, n in sizes))


def _thinning(size: int) -> float:
    """Return by which share of their size such values can grow, as compactions thin out their pages."""
    # bbolt leaves at least two values in a page. Above a quarter of it, three fit at most.
    if size < PAGE_BYTES // 4:
        return 1.0
    return 0.5 if size < PAGE_BYTES // 2 else 0.0
