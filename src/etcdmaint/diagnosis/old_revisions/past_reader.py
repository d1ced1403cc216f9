"""Reads keys at past revisions for the sample of old revisions, without holding up etcd's writes for long.

To count or list a span (a range of keys), etcd walks through all its keys, also the deleted ones, and writes
nothing meanwhile. A sample sends hundreds of such requests, so it could stall the clients of a large etcd.

We cannot know a span's cost in advance, so we time the requests. A span is treated as wide until etcd has
walked through it within 3 ms, which makes it narrow. Requests for wide spans wait for each other, and end once
they have held up writes for too long in all. The others only share the link's limit on open requests.
"""

from __future__ import annotations

import asyncio
import math
from typing import Any

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.types import KeyValue, RangeResult
from etcdmaint.storage.scan import ALL_KEYS, Span

# A span is narrow if etcd has walked through its keys within this time.
_NARROW_SECONDS = 0.003
# To a distant member, one more request for a wide span may be open for each of these seconds of round trip.
_ROUND_TRIP_SECONDS_PER_WIDE_REQUEST = 0.03
# A client notices a write that waits this long.
_STALL_SECONDS = 0.05
# A search among very many live keys holds up writes for longer than this.
_LARGE_SEARCH_STALL_SECONDS = 1.0
# Up to four probes look for an answer within 30 ms. Times within a factor of 1.3 count as steady.
_QUICK_SECONDS = 0.03
_PROBES = 4
_STEADY_FACTOR = 1.3
# A forwarded port counts as at most this far away, which allows six requests at once.
_FORWARDED_SECONDS = 0.055


async def probed_reader(
    member: MemberClient, link: RequestPipeline, max_stall: float
) -> PastReader:
    """Return a reader that has timed a few reads of a missing key. Raises EtcdError.

    The round trip to localhost is not measured, so the member counts as near. But the port may be forwarded to
    a distant member, where one request at a time would be slow. Distance delays all answers about equally,
    whereas an overloaded member answers unevenly. So slow but steady answers allow a few requests at once.
    """
    reader = PastReader(member, link, max_stall)
    clock = asyncio.get_running_loop().time
    times: list[float] = []
    while len(times) < _PROBES and not reader.answers_quickly:
        began = clock()
        await reader.key(ALL_KEYS[0], 0, keys_only=True)
        times.append(clock() - began)
    is_uneven = max(times) > _STEADY_FACTOR * min(times)
    if link.round_trip_seconds or reader.answers_quickly or is_uneven:
        return reader
    return PastReader(member, RequestPipeline(min(*times, _FORWARDED_SECONDS)), max_stall)


class PastReader:
    """Reads one member at any kept revision, without a quorum. Its methods raise EtcdError.

    Requests for wide spans queue up, because only one write gets through between two that overlap. Once they
    have held up writes for `max_stall` seconds in all, further ones raise TimeoutError.
    """

    def __init__(self, member: MemberClient, link: RequestPipeline, max_stall: float) -> None:
        self.member = member
        self.max_stall = max_stall
        self.link = link.for_small_requests()
        self.quickest_seconds = math.inf
        """The least time that a request has taken. A count that takes far longer keeps etcd busy."""
        self.requests = 0
        # Before 3.7, etcd loads the value of each key that it lists. So a near member gets one list at a time.
        self._list_slots = link.slots
        self._wide_slots = asyncio.Semaphore(
            1 + int(link.round_trip_seconds / _ROUND_TRIP_SECONDS_PER_WIDE_REQUEST)
        )
        self._narrow_spans: list[Span] = []
        self._least_seconds_by_span: dict[Span, float] = {}
        self._spans_of_slow_requests: list[Span] = []
        # Counts are cached, because each estimate repeats the same ones at the oldest revision.
        self._cached_counts: dict[tuple[Span, int], tuple[RangeResult, float]] = {}

    @property
    def answers_quickly(self) -> bool:
        """Whether the member has shown that it can. If requests are slow all the same, processors are short."""
        return self.quickest_seconds < _QUICK_SECONDS

    @property
    def may_search_crowded_resources(self) -> bool:
        """Whether `max_stall` is enough to search a resource with very many live keys."""
        return self.max_stall > _LARGE_SEARCH_STALL_SECONDS

    @property
    def has_stalled(self) -> bool:
        """Whether the requests have held up writes for `max_stall` seconds."""
        return self._stalled_seconds() >= self.max_stall

    async def key(self, key: bytes, revision: int, *, keys_only: bool = False) -> KeyValue | None:
        """Return a key as it was at a revision, or None if it did not exist."""
        answer, _ = await self._send_range(
            self.link.slots, (key, b""), revision, keys_only=keys_only
        )
        return answer.kvs[0] if answer.kvs else None

    async def count(self, span: Span, revision: int) -> tuple[int, float]:
        """Return the number of keys in a span, and the seconds that the request took."""
        answer, seconds = await self._walk_span(self.link.slots, span, revision, count_only=True)
        return answer.count, seconds

    async def page(self, span: Span, revision: int, limit: int) -> RangeResult:
        """List the first keys of a span, without their values. Revision 0 is the present."""
        options = {"limit": limit, "keys_only": True}
        answer, _ = await self._walk_span(self._list_slots, span, revision, **options)
        return answer

    async def _walk_span(
        self, slots: asyncio.Semaphore, span: Span, revision: int, **options: Any
    ) -> tuple[RangeResult, float]:
        """Send a request for which etcd walks through all keys of a span. Raises TimeoutError too."""
        if self.quickest_seconds == math.inf:
            await self.key(span[0], revision, keys_only=True)  # Something to compare with.
        if not self._is_narrow(span):
            async with self._wide_slots:
                # While we waited, another request may have shown that the span is narrow.
                if not self._is_narrow(span):
                    return await self._walk_wide_span(slots, span, revision, **options)
        return await self._send_range(slots, span, revision, **options)

    async def _walk_wide_span(
        self, slots: asyncio.Semaphore, span: Span, revision: int, **options: Any
    ) -> tuple[RangeResult, float]:
        """Send the request and record its time, unless writes have been held up for too long already."""
        if self.has_stalled:
            raise TimeoutError
        is_cached = "count_only" in options and (span, revision) in self._cached_counts
        answer, seconds = await self._send_range(slots, span, revision, **options)
        if not is_cached:
            self._record_walk(span, seconds - self.quickest_seconds)
        return answer, seconds

    def _record_walk(self, span: Span, seconds: float) -> None:
        """Record that etcd has walked a wide span in so many `seconds` more than its quickest answer."""
        if seconds < _NARROW_SECONDS:
            self._narrow_spans.append(span)
        self._least_seconds_by_span[span] = min(
            seconds, self._least_seconds_by_span.get(span, math.inf)
        )
        if seconds > _STALL_SECONDS and self._least_walk_seconds(span) > _STALL_SECONDS:
            self._spans_of_slow_requests.append(span)

    def _least_walk_seconds(self, span: Span) -> float:
        """Return the least time that a span, or one around it, has taken. More is due to other load."""
        return min(
            time for wide, time in self._least_seconds_by_span.items() if _is_within(span, wide)
        )

    def _stalled_seconds(self) -> float:
        """Return for how long the requests have held up writes so that a client notices it.

        A slow request counts with the least time known for its span, because the rest was other load. So the
        sum is computed anew each time: a later, quicker answer can show that a request was not to blame.
        """
        return sum(
            time
            for time in map(self._least_walk_seconds, self._spans_of_slow_requests)
            if time > _STALL_SECONDS
        )

    def _is_narrow(self, span: Span) -> bool:
        return any(_is_within(span, narrow) for narrow in self._narrow_spans)

    async def _send_range(
        self, slots: asyncio.Semaphore, span: Span, revision: int, **options: Any
    ) -> tuple[RangeResult, float]:
        clock = asyncio.get_running_loop().time
        is_count = "count_only" in options
        async with slots:
            if is_count and (span, revision) in self._cached_counts:
                return self._cached_counts[span, revision]
            began = clock()
            answer = await self.member.range(*span, revision=revision, serializable=True, **options)
            seconds = clock() - began
        if is_count:
            self._cached_counts[span, revision] = answer, seconds
        self.requests += 1
        self.quickest_seconds = min(self.quickest_seconds, seconds)
        return answer, seconds


def _is_within(inner: Span, outer: Span) -> bool:
    no_end = ALL_KEYS[1]
    ends_within = outer[1] == no_end or (inner[1] != no_end and inner[1] <= outer[1])
    return outer[0] <= inner[0] and ends_within
