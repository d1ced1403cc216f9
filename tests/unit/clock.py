"""The clock of every test that needs no server, and a way to let everything happen that needs no time."""

import asyncio
import heapq
import itertools
from datetime import UTC, datetime, timedelta

START = datetime(2026, 1, 1, tzinfo=UTC)

_TURNS = 30
"""Turns of the event loop after which everything that can happen without time has happened."""


class FakeClock:
    """Sleeping moves it at once; with `stepped`, sleepers wake in their order while `advance` runs."""

    def __init__(self, *, stepped: bool = False) -> None:
        self.time = 0.0
        self.slept: list[float] = []
        self._stepped = stepped
        self._sleepers: list[tuple[float, int, asyncio.Future[None]]] = []
        self._order = itertools.count()

    def monotonic(self) -> float:
        return self.time

    def now(self) -> datetime:
        return START + timedelta(seconds=self.time)

    async def sleep(self, seconds: float) -> None:
        self.slept.append(seconds)
        if self._stepped:
            waker = asyncio.get_running_loop().create_future()
            heapq.heappush(self._sleepers, (self.time + seconds, next(self._order), waker))
            await waker
        else:
            self.time += seconds
            await asyncio.sleep(0)

    @property
    def sleeping(self) -> list[float]:
        """For how many seconds from now each sleeper sleeps."""
        return sorted(when - self.time for when, _, waker in self._sleepers if not waker.done())

    async def advance(self, seconds: float) -> None:
        """Let so many seconds pass, and all happen that happens in them."""
        await settle()
        until = self.time + seconds
        while self._sleepers and self._sleepers[0][0] <= until:
            when, _, waker = heapq.heappop(self._sleepers)
            if waker.done():
                continue
            self.time = max(self.time, when)
            waker.set_result(None)
            await settle()
        self.time = until
        await settle()


async def settle() -> None:
    """Let everything happen that needs no time."""
    ready, idle = asyncio.get_running_loop()._ready, 0
    for _ in range(_TURNS):
        await asyncio.sleep(0)
        # A timer that is due joins the queue only in the next turn, and runs after this task.
        idle = 0 if ready else idle + 1
        if idle == 2:
            return
