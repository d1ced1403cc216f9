"""Sends the sample's requests, and limits how many are open."""

from __future__ import annotations

import asyncio
import math
from typing import Any

from etcdmaint.etcd._link import Link
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue, RangeResult
from etcdmaint.storage.scan import Span


class PastReader:
    """Reads one member at any kept revision, without a quorum. Its methods raise EtcdError."""

    def __init__(self, member: MemberClient, link: Link) -> None:
        self.member = member
        self.link = link.for_small_requests()
        self.quickest_seconds = math.inf
        """The least time that a request has taken. A count that takes far longer keeps etcd busy."""
        # Before 3.7, etcd loads the value of each key that it lists. So near by, one list is open at a time.
        self._list_slots = link.slots

    async def key(self, key: bytes, revision: int, *, keys_only: bool = False) -> KeyValue | None:
        """Return a key as it was at a revision, or None if it did not exist."""
        answer, _ = await self._range(self.link.slots, (key, b""), revision, keys_only=keys_only)
        return answer.kvs[0] if answer.kvs else None

    async def count(self, span: Span, revision: int) -> tuple[int, float]:
        """Return the number of keys in a span, and the seconds that the request took."""
        answer, seconds = await self._range(self.link.slots, span, revision, count_only=True)
        return answer.count, seconds

    async def page(self, span: Span, revision: int, limit: int) -> RangeResult:
        """List the first keys of a span, without their values. Revision 0 is the present."""
        options = {"limit": limit, "keys_only": True}
        answer, _ = await self._range(self._list_slots, span, revision, **options)
        return answer

    async def _range(
        self, slots: asyncio.Semaphore, span: Span, revision: int, **options: Any
    ) -> tuple[RangeResult, float]:
        clock = asyncio.get_running_loop().time
        async with slots:
            began = clock()
            answer = await self.member.range(*span, revision=revision, serializable=True, **options)
            seconds = clock() - began
        self.quickest_seconds = min(self.quickest_seconds, seconds)
        return answer, seconds
