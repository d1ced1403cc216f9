"""Samples a full etcd for the automatic rescue, within a second. Each request adds to the outage."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final, cast

from etcdmaint.compression.resources import Keyspace
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import RangeResult
from etcdmaint.storage.sampling.live_sample import LiveSample, sample_live

QUICK_SAMPLE_SECONDS = 1.0
_REQUESTS = 120
_COUNTED_KEYS = 150_000
_BYTES = 24 << 20
_NO_END: Final = b"\0"


async def sample_quickly(member: MemberClient, keyspace: Keyspace) -> LiveSample:
    """Sample all keys. The sample is empty if that fails or reaches a limit."""
    with suppress(EtcdError, TimeoutError, _LimitReached):
        async with asyncio.timeout(QUICK_SAMPLE_SECONDS):
            return await sample_live(cast("MemberClient", _LimitedMember(member)), keyspace)
    return LiveSample()


class _LimitReached(Exception):
    pass


class _LimitedMember:
    """Wraps a member's `range`, and raises _LimitReached after too many requests, counted keys or bytes.

    Most resources have no keys, and a full etcd gets no new ones. So known gaps are not read again.
    """

    def __init__(self, member: MemberClient) -> None:
        self._member = member
        self._requests = self._counted = self._bytes = 0
        self._gaps: list[tuple[bytes, RangeResult]] = []
        """The start of each range without a key, and the answer that has the next key of the store."""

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
        return answer
