"""Has a member read its file into memory while it still serves (docs/decisions/0105).

A defragmentation waits for the disk once for each page that has left the page cache. It also waits for a read
that is running, with the member blocked. A read cannot be cancelled, so one without an answer is followed to
its end.
"""

from __future__ import annotations

import asyncio

from etcdmaint.defrag._checks.result import READING_FILE, BoundedWait
from etcdmaint.defrag._locking.run_lock import RunLock
from etcdmaint.errors import ConnectionLost, EtcdError, MemberUnreachable, RPCTimeout
from etcdmaint.health.observation import Observation

_BROKEN_CONNECTIONS = 3


class Reading:
    """The reads of one run: one at a time, and one for each member."""

    def __init__(self, lock: RunLock) -> None:
        self._lock, self._deps = lock, lock.deps
        self._asked: set[int] = set()
        self._unanswered: int | None = None
        self._broken = 0

    async def read(self, member_id: int) -> bool:
        """Ask the member, unless it was asked before. Returns whether its turn may follow at once."""
        if member_id not in self._asked:
            self._asked.add(member_id)
            self._broken = 0
            if not await self._ends_within(member_id, self._deps.timing.queue_interval):
                self._unanswered = member_id
        return self._unanswered is None

    async def has_just_ended(self, seen: Observation) -> bool:
        """Whether `seen` is outdated by a long read. Raises BoundedWait while any client's read runs."""
        running = {each: page.hashes for each, page in seen.metrics.items() if page}
        for each in filter(running.get, running):
            raise BoundedWait(READING_FILE, _reads(seen, each))
        if (member_id := self._unanswered) is None:
            return False
        if running.get(member_id) is None:
            # A second read follows the first through the file, and does not end before it.
            await self._lock.record.save(reason=READING_FILE, message=_reads(seen, member_id))
            if not await self._ends_within(member_id, self._deps.timing.settle_limit):
                raise BoundedWait(READING_FILE, _reads(seen, member_id))
        self._unanswered = None
        # Pages that were freed during the read still count as in use.
        await self._lock.refresh_sizes(0.0)
        return True

    async def _ends_within(self, member_id: int, seconds: float) -> bool:
        async with asyncio.TaskGroup() as group:
            read = group.create_task(self._ask(member_id, seconds))
            stop = group.create_task(self._deps.stop.wait())
            done, _ = await asyncio.wait((read, stop), return_when=asyncio.FIRST_COMPLETED)
            read.cancel()
            stop.cancel()
        return read in done and read.result()

    async def _ask(self, member_id: int, seconds: float) -> bool:
        try:
            await self._lock.view.cluster.client(member_id).hash(timeout=seconds)
        except RPCTimeout:
            return False
        except (ConnectionLost, MemberUnreachable):
            self._broken += 1
            return self._broken >= _BROKEN_CONNECTIONS
        except EtcdError:
            pass  # etcd offers the call for testing, and may refuse it.
        return True


def _reads(seen: Observation, member_id: int) -> str:
    return f"{seen.name(member_id)} reads its file into memory, and serves meanwhile"
