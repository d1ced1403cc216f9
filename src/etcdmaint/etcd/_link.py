"""The way from here to a member. From afar, the waits in a row decide how long some reading takes.

So requests go side by side, but only as many as fill the time on the way. Near by, that is one.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Final, TypeVar

from etcdmaint.errors import EtcdError
from etcdmaint.etcd.client import MemberClient

# One more request may be open for each of these seconds on the way. etcd answers most in a tenth of that.
_SPACING, _WIDEST = 0.01, 16
# Waits in a row for each second that is allowed near by. A cluster's sample has ten seconds, and up to 200.
_WAITS: Final = 20
_SMALL_REQUESTS: Final = 6
_PROBES, _PROBE_SECONDS = 3, 1.0

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")


class Link:
    """`round_trip` is in seconds. Work that is nested in other work takes one of the `slots` for a request."""

    def __init__(self, round_trip: float | None = None) -> None:
        self.round_trip = round_trip or 0.0
        self._width = min(1 + int(self.round_trip / _SPACING), _WIDEST)
        self.slots = asyncio.Semaphore(self._width)
        self.is_known_near = round_trip is not None and self._width == 1
        """Whether a measurement has shown that. Without one, the member is only treated as near by."""

    @classmethod
    async def to(cls, member: MemberClient) -> Link:
        """Measure the way, unless the member is on this host: its late answers are its own.

        A tunnel's endpoint is its Pod.
        """
        return cls() if member.endpoint.is_local else await cls.measured(member)

    @classmethod
    async def measured(cls, member: MemberClient, quickest: float = _PROBE_SECONDS) -> Link:
        """Take the quickest of some answers that need neither raft nor the database, and of earlier ones.

        A member that fails one of them may be struggling, and counts as near by.
        """
        clock = asyncio.get_running_loop().time
        for _ in range(_PROBES):
            began = clock()
            try:
                await member.member_list(linearizable=False, timeout=_PROBE_SECONDS)
            except EtcdError:
                return cls()
            if (quickest := min(quickest, clock() - began)) < _SPACING:
                break
        return cls(quickest)

    def for_small_requests(self) -> Link:
        """Return a link that keeps a few requests open also near by, if the member is known to answer quickly.

        On a busy machine, a request for one key or a count mostly waits for a processor.
        """
        if not self.is_known_near:
            return self
        link = Link(self.round_trip)
        link._width = _SMALL_REQUESTS
        link.slots = asyncio.Semaphore(_SMALL_REQUESTS)
        return link

    def allow(self, seconds: float) -> float:
        """Return the seconds for some reading that may take so many near by."""
        return seconds + int(seconds * _WAITS * self.round_trip)

    async def each(
        self, work: Callable[[_Item], Awaitable[_Result]], items: Iterable[_Item]
    ) -> list[_Result]:
        """Begin the work for each item in turn, and return the results in that order. An error ends all."""
        pending, results = enumerate(items), dict[int, _Result]()

        async def worker() -> None:
            for place, item in pending:
                results[place] = await work(item)

        try:
            async with asyncio.TaskGroup() as group:
                for _ in range(self._width - 1):
                    group.create_task(worker())
                await worker()
        except ExceptionGroup as failed:  # Callers catch the EtcdError, which the group wraps.
            raise failed.exceptions[0] from None
        return [results[place] for place in range(len(results))]
