"""Reads keys at past revisions for the sample of old revisions, and limits how many requests are open.

A *span* is a range of keys. It is *narrow* if etcd counts it about as quickly as it reads one key, and *wide*
until that is shown. The `link` to the member has its round trip, and `slots` for the requests that may be open
at once.
"""

from __future__ import annotations

import asyncio
import math
from typing import Any

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.types import KeyValue, RangeResult
from etcdmaint.storage.scan import ALL_KEYS, Span

# A span is narrow if etcd has passed its keys within this time.
_NARROW_SECONDS = 0.003
# From afar, one more request for a wide span may be open for each of these seconds of round trip.
_WIDE_SPACING = 0.03
# A client notices a write that waits this long.
_STALL_SECONDS = 0.05
# A search among very many live keys holds up writes for longer than this.
_CROWDED_STALL = 1.0
_QUICK_SECONDS = 0.03
_PROBES = 4
_STEADY_FACTOR = 1.3
# A forwarded port counts as at most this far away, which allows six requests at once.
_FORWARDED_SECONDS = 0.055


async def probed_reader(
    member: MemberClient, link: RequestPipeline, max_stall: float
) -> PastReader:
    """Return a reader that has timed a few reads of a missing key. Raises EtcdError.

    A link to this host is not measured, but may be a forwarded port. Its answers are then all late by the same
    time, which those of a starved or struggling member are not. It gets a few requests at once.
    """
    reader = PastReader(member, link, max_stall)
    clock = asyncio.get_running_loop().time
    times: list[float] = []
    while len(times) < _PROBES and not reader.answers_quickly:
        began = clock()
        await reader.key(ALL_KEYS[0], 0, keys_only=True)
        times.append(clock() - began)
    if (
        link.round_trip_seconds
        or reader.answers_quickly
        or max(times) > _STEADY_FACTOR * min(times)
    ):
        return reader
    return PastReader(member, RequestPipeline(min(*times, _FORWARDED_SECONDS)), max_stall)


class PastReader:
    """Reads one member at any kept revision, without a quorum. Its methods raise EtcdError.

    To count or list a span, etcd passes all its keys, also the deleted ones, and writes nothing meanwhile.
    If such requests overlap, only one write gets through between two of them. So they wait for each other,
    unless the span has proved to be narrow. Once they have held up writes for `max_stall` seconds in all, no
    wide span is passed.
    """

    def __init__(self, member: MemberClient, link: RequestPipeline, max_stall: float) -> None:
        self.member = member
        self.max_stall = max_stall
        self.link = link.for_small_requests()
        self.quickest_seconds = math.inf
        """The least time that a request has taken. A count that takes far longer keeps etcd busy."""
        self.requests = 0
        # Before 3.7, etcd loads the value of each key that it lists. So near by, one list is open at a time.
        self._list_slots = link.slots
        self._wide_slots = asyncio.Semaphore(1 + int(link.round_trip_seconds / _WIDE_SPACING))
        self._narrow_spans: list[Span] = []
        # The least time in which etcd has passed each wide span, and the span of each slow request.
        self._wide_spans: dict[Span, float] = {}
        self._stalls: list[Span] = []
        # Each round halves the same spans at the oldest revision.
        self._counts: dict[tuple[Span, int], tuple[RangeResult, float]] = {}

    @property
    def answers_quickly(self) -> bool:
        """Whether the member has shown that it can. If requests are slow all the same, processors are short."""
        return self.quickest_seconds < _QUICK_SECONDS

    @property
    def may_search_crowded_resources(self) -> bool:
        """Whether `max_stall` is enough to search a crowded resource."""
        return self.max_stall > _CROWDED_STALL

    @property
    def has_stalled(self) -> bool:
        """Whether the requests have held up writes for `max_stall` seconds."""
        return self._stalled_seconds() >= self.max_stall

    async def key(self, key: bytes, revision: int, *, keys_only: bool = False) -> KeyValue | None:
        """Return a key as it was at a revision, or None if it did not exist."""
        answer, _ = await self._range(self.link.slots, (key, b""), revision, keys_only=keys_only)
        return answer.kvs[0] if answer.kvs else None

    async def count(self, span: Span, revision: int) -> tuple[int, float]:
        """Return the number of keys in a span, and the seconds that the request took."""
        answer, seconds = await self._pass(self.link.slots, span, revision, count_only=True)
        return answer.count, seconds

    async def page(self, span: Span, revision: int, limit: int) -> RangeResult:
        """List the first keys of a span, without their values. Revision 0 is the present."""
        options = {"limit": limit, "keys_only": True}
        answer, _ = await self._pass(self._list_slots, span, revision, **options)
        return answer

    async def _pass(
        self, slots: asyncio.Semaphore, span: Span, revision: int, **options: Any
    ) -> tuple[RangeResult, float]:
        """Send a request for which etcd passes all keys of a span. Raises TimeoutError too."""
        if self.quickest_seconds == math.inf:
            await self.key(span[0], revision, keys_only=True)  # Something to compare with.
        if not self._is_narrow(span):
            async with self._wide_slots:
                # The request before this one may have shown it.
                if not self._is_narrow(span):
                    if self.has_stalled:
                        raise TimeoutError
                    # A remembered count is not sent again.
                    is_sent = "count_only" not in options or (span, revision) not in self._counts
                    answer, seconds = await self._range(slots, span, revision, **options)
                    if is_sent:
                        self._note(span, seconds - self.quickest_seconds)
                    return answer, seconds
        return await self._range(slots, span, revision, **options)

    def _note(self, span: Span, seconds: float) -> None:
        """Record that etcd has passed a wide span in so many `seconds` more than its quickest answer."""
        if seconds < _NARROW_SECONDS:
            self._narrow_spans.append(span)
        self._wide_spans[span] = min(seconds, self._wide_spans.get(span, math.inf))
        if seconds > _STALL_SECONDS and self._walk_seconds(span) > _STALL_SECONDS:
            self._stalls.append(span)

    def _walk_seconds(self, span: Span) -> float:
        """Return the least time that a span, or one around it, has taken. More is due to other load."""
        return min(time for wide, time in self._wide_spans.items() if _is_within(span, wide))

    def _stalled_seconds(self) -> float:
        """Return for how long the requests have held up writes so that a client notices it."""
        return sum(time for time in map(self._walk_seconds, self._stalls) if time > _STALL_SECONDS)

    def _is_narrow(self, span: Span) -> bool:
        return any(_is_within(span, narrow) for narrow in self._narrow_spans)

    async def _range(
        self, slots: asyncio.Semaphore, span: Span, revision: int, **options: Any
    ) -> tuple[RangeResult, float]:
        clock = asyncio.get_running_loop().time
        is_count = "count_only" in options
        async with slots:
            if is_count and (span, revision) in self._counts:
                return self._counts[span, revision]
            began = clock()
            answer = await self.member.range(*span, revision=revision, serializable=True, **options)
            seconds = clock() - began
        if is_count:
            self._counts[span, revision] = answer, seconds
        self.requests += 1
        self.quickest_seconds = min(self.quickest_seconds, seconds)
        return answer, seconds


def _is_within(inner: Span, outer: Span) -> bool:
    no_end = ALL_KEYS[1]
    ends_within = outer[1] == no_end or (inner[1] != no_end and inner[1] <= outer[1])
    return outer[0] <= inner[0] and ends_within
