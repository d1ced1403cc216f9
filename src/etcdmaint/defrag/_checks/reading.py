"""Has a member read its file into memory while it still serves (docs/decisions/0105).

A defragmentation waits for the disk once for each page that has left the page cache. It also waits for a read
that is running, with the member blocked. A read cannot be cancelled, so one without an answer is followed to
its end.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace

from etcdmaint.defrag._checks import quota
from etcdmaint.defrag._checks.context import Candidate
from etcdmaint.defrag._checks.result import BoundedWait
from etcdmaint.defrag._copy_room import why_copy_does_not_fit
from etcdmaint.defrag.record import READING_FILE
from etcdmaint.errors import ConnectionLost, EtcdError, MemberUnreachable, RPCTimeout

_BROKEN_CONNECTIONS = 3


def should_warm_cache(it: Candidate) -> bool:
    """Whether the member has time and room to read. The compaction of a rescue has just done so."""
    member_id, target = it.row.member_id, it.view.target
    inputs = it.view.load.inputs(target, member_id, 0.0)
    if it.deps.is_rescue or not quota.read_fits(inputs):
        return False
    sizes, status, page = inputs.sizes, it.seen.status(member_id), it.seen.metrics.get(member_id)
    grown = replace(sizes, db_size=max(sizes.db_size, 2 * sizes.db_size_in_use))
    return not why_copy_does_not_fit(target, status, page, grown, urgent=False)


class CacheWarmup:
    """The reads of one run: one at a time, and one for each member."""

    def __init__(self, it: Candidate) -> None:
        self._it, self._lock, self._deps = it, it.lock, it.deps
        self.asked: set[int] = set()
        self._unanswered: int | None = None
        self._is_counted = False
        """Whether /metrics has shown the unanswered read, and will therefore show its end."""
        self._broken, self._began = 0, 0.0

    async def read(self) -> bool:
        """Ask the candidate. Returns whether its turn may follow at once. Raises BoundedWait."""
        member_id = self._it.row.member_id
        if self._running(member_id):
            raise self._waiting(member_id)
        if member_id not in self.asked and should_warm_cache(self._it):
            self.asked.add(member_id)
            self._broken, self._began = 0, self._deps.clock.monotonic()
            if not await self._ends_within(member_id, self._deps.timing.queue_interval):
                self._unanswered = member_id
                self._note_time(member_id)
        return self._unanswered is None

    async def has_just_ended(self) -> bool:
        """Whether a long read has outdated what was seen. Raises BoundedWait while that runs."""
        if (member_id := self._unanswered) is None:
            return False
        if self._running(member_id) is None:
            # A second read follows the first through the file, and does not end before it.
            waiting = self._waiting(member_id)
            await self._lock.record.save(reason=waiting.reason, message=str(waiting))
            # It may have ended while the run waited for something else, so that time does not count.
            self._began = self._deps.clock.monotonic() - self._it.turns.reads[member_id]
            has_ended = await self._ends_within(member_id, self._deps.timing.settle_limit)
            self._note_time(member_id)
            if not has_ended:
                raise waiting
        elif self._running(member_id):
            self._is_counted = True
            self._note_time(member_id)
            raise self._waiting(member_id)
        self._unanswered, self._is_counted = None, False
        # Pages that were freed during the read still count as in use.
        await self._lock.refresh_sizes(0.0)
        return True

    def _running(self, member_id: int) -> bool | None:
        """Whether any client's read runs there; None if /metrics does not tell."""
        page = self._it.seen.metrics.get(member_id)
        if page and page.misses_calls and self._is_counted:
            return bool(page.hashes)
        return None if page is None or page.hashes is None else page.hashes > 0

    def _note_time(self, member_id: int) -> None:
        self._it.turns.reads[member_id] = self._deps.clock.monotonic() - self._began

    def _waiting(self, member_id: int) -> BoundedWait:
        told = f"{self._it.seen.name(member_id)} reads its file into memory, and serves meanwhile"
        return BoundedWait(READING_FILE, told)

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
