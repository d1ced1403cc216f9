"""Samples what a protected store holds, without delaying its protection or loading it."""

from __future__ import annotations

import asyncio
import math

from etcdmaint.clock import Clock
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health.room import ValueSizes
from etcdmaint.storage.value_sizes import ValueSizeSampler
from etcdmaint.target import Target

# Seconds that a sample may take: a tenth of the time until etcd is full, within these limits.
_SHORTEST_TIMEOUT, _LONGEST_TIMEOUT = 3.0, 20.0
_RETRY_SECONDS = 300.0
# etcd applies no write while it counts, so a sample is followed by a rest of this many times its duration.
_REST = 30
# The share of the quota by which the bytes in use must change to outdate a sample.
_OUTDATED_BY = 0.02


class Contents:
    """The sizes of one store's values. No method raises: what is not known is empty, or 0."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._sampler = ValueSizeSampler(clock)
        self._tried_at = self._rest_until = -math.inf
        self._in_use = 0

    @property
    def latest(self) -> ValueSizes:
        """The last sample, however old."""
        return self._sampler.latest

    def history_in(self, in_use: int) -> int:
        """Return how much of these bytes the last sample does not explain."""
        return in_use - self._sampler.live.size.likely

    async def values(
        self, cluster: ClusterClient, target: Target, time_left: float, since: float = -math.inf
    ) -> ValueSizes:
        """Return a recent sample. If it is from before `since`, one is taken also during a rest."""
        began = self._clock.monotonic()
        if began < self._rest_until and self._tried_at >= since:
            return self.latest
        keyspace, before = Keyspace(target.kubernetes_prefix.encode()), self._sampler.taken_at
        try:
            async with asyncio.timeout(
                min(_LONGEST_TIMEOUT, max(_SHORTEST_TIMEOUT, time_left / 10))
            ):
                await self._sampler.read(cluster, keyspace, since=since)
        except (EtcdError, TimeoutError):
            self._tried_at, self._rest_until = began, began + _RETRY_SECONDS
        if self._sampler.taken_at != before:
            self._tried_at = began
            self._rest_until = began + _REST * (self._clock.monotonic() - began)
        return self.latest

    async def live_bytes(
        self, cluster: ClusterClient, target: Target, sizes: MemberSizes, time_left: float
    ) -> int:
        """Return the most that live data may take, anew if the bytes in use have changed since."""
        now, since = self._clock.monotonic(), -math.inf
        changed = abs(sizes.db_size_in_use - self._in_use) > _OUTDATED_BY * (
            sizes.quota or math.inf
        )
        if changed and now >= self._rest_until:
            self._in_use, since = sizes.db_size_in_use, now
        await self.values(cluster, target, time_left, since)
        # The samples since then have not finished.
        outdated = self._tried_at - self._sampler.taken_at > _RETRY_SECONDS
        return 0 if outdated else self._sampler.live.size.most

    async def live_bytes_since(self, cluster: ClusterClient, target: Target, since: float) -> int:
        """Return the most that live data may take, by a sample that is not from before `since`."""
        await self.values(cluster, target, 0.0, since)
        return self._sampler.live.size.most if self._sampler.taken_at >= since else 0
