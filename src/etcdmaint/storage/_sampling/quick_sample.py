"""Samples a full etcd for the automatic rescue, within a second. Each request adds to the outage."""

from __future__ import annotations

import asyncio
import math
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final, NamedTuple, cast

from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import RangeResult
from etcdmaint.storage._sampling.live_sample import LiveSample, sample_live

SECONDS = 1.0
_REQUESTS = 120
_COUNTED_KEYS = 150_000
_BYTES = 24 << 20
# Among smaller values, a compaction has grown a file of 2 GiB by at most 4 %.
_LARGE_VALUE: Final = 100_000
_NO_END: Final = b"\0"


class QuickSample(NamedTuple):
    """The result. `live` is empty if the sample was cut short. `large` estimates the bytes of large values."""

    live: LiveSample
    large: float


async def sample_quickly(member: MemberClient, keyspace: Keyspace) -> QuickSample:
    """Sample all keys, until that fails or reaches a limit."""
    limited = _LimitedMember(member)
    live = LiveSample()
    with suppress(EtcdError, TimeoutError, _LimitReached):
        async with asyncio.timeout(SECONDS):
            live = await sample_live(cast("MemberClient", limited), keyspace)
    return QuickSample(live, limited.large)


class _LimitReached(Exception):
    pass


class _LimitedMember:
    """Wraps a member's `range`, and raises _LimitReached after too many requests, counted keys or bytes.

    Most resources have no keys, and a full etcd gets no new ones. So known gaps are not read again.
    """

    def __init__(self, member: MemberClient) -> None:
        self._member = member
        self._requests = self._counted = self._bytes = self._large_bytes = 0
        self._large_in_range = 0.0
        self._gaps: list[tuple[bytes, RangeResult]] = []
        """The start of each range without a key, and the answer that has the next key of the store."""

    @property
    def large(self) -> float:
        """The bytes of large values in the range that has most. Infinite if they ended the reading."""
        # The limit on bytes was reached, and over half of what was read is large values.
        ended = self._bytes >= _BYTES and 2 * self._large_bytes > self._bytes
        return math.inf if ended else self._large_in_range

    async def range(self, start: bytes, end: bytes, **options: Any) -> RangeResult:
        for first, behind in self._gaps:
            # The range lies within a known gap: it ends before the next key, or there is no next key.
            if first <= start and (not behind.kvs or _NO_END != end <= behind.kvs[0].key):
                return replace(behind, kvs=(), more=False, count=0)
        answer = await self._read(start, end, **options)
        if not answer.count:
            behind = await self._read(start, _NO_END, limit=1, keys_only=True, serializable=True)
            self._gaps.append((start, behind))
        return answer

    async def _read(self, start: bytes, end: bytes, **options: Any) -> RangeResult:
        if self._requests >= _REQUESTS or self._counted >= _COUNTED_KEYS or self._bytes >= _BYTES:
            raise _LimitReached
        answer = await self._member.range(start, end, **options)
        self._requests += 1
        self._counted += answer.count
        self._bytes += sum(len(each.value) for each in answer.kvs)
        if large := sorted(n for each in answer.kvs if (n := len(each.value)) >= _LARGE_VALUE):
            self._large_bytes += sum(large)
            # One large value among a few small ones must not represent thousands, so the largest is left out.
            in_range = sum(large[:-1]) * answer.count / len(answer.kvs)
            self._large_in_range = max(self._large_in_range, in_range)
        return answer
