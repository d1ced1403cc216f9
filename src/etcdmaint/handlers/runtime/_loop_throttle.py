"""Keeps the passes of the event loop short while the process lacks CPU time.

A pass runs every task that is ready, and an answer needs several passes to reach its caller. If the routine
work of hundreds of objects begins at once, a pass takes seconds. Calls to healthy members then time out, and a
run, which makes hundreds of calls in a row, does not end. So such work begins one at a time, as quickly as the
loop turns. Without enough CPU time, it then comes later. Nobody waits here for another's answer.
"""

from __future__ import annotations

import asyncio


class LoopThrottle:
    """A line of callers, of which one goes on in every second pass."""

    def __init__(self) -> None:
        self._lock = asyncio.Lock()

    async def wait(self) -> None:
        """Return once it is the caller's turn: at once, if nobody else has just asked."""
        await self._lock.acquire()
        asyncio.get_running_loop().call_soon(self._lock.release)
