"""Warms a member's page cache before its defragmentation, while it still serves (docs/decisions/0105).

A defragmentation waits for the disk once for each page that is not cached, and the member is blocked meanwhile.
So we first call etcd's Hash RPC, which reads the whole database file without blocking the member.

That read cannot be cancelled: it goes on after our call has timed out, and a Defragment would block the member
and wait for it. So if the call gives no answer, the run must find out when the read ends, either from the
member's /metrics or by a second call.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace
from enum import Enum, auto

from etcdmaint.defrag.checks import quota
from etcdmaint.defrag.checks.context import MemberCheckContext
from etcdmaint.defrag.checks.result import BoundedWait
from etcdmaint.defrag.copy_room import why_copy_does_not_fit
from etcdmaint.defrag.record import READING_FILE
from etcdmaint.errors import ConnectionLost, EtcdError, MemberUnreachable, RPCTimeout
from etcdmaint.task_group import TaskGroup

_MAX_BROKEN_CONNECTIONS = 3


class _HashCalls(Enum):
    """What a member's /metrics show about the Hash calls of all its clients."""

    RUNNING = auto()
    IDLE = auto()
    UNKNOWN = auto()


def should_warm_cache(candidate: MemberCheckContext) -> bool:
    """Return whether the member has room, in the quota and on its disk, to read its file first.

    The rescue of a full etcd needs no warm-up, because its compaction has just read the file.
    """
    member_id = candidate.row.member_id
    target = candidate.cluster_view.target
    inputs = candidate.cluster_view.write_load.quota_check_inputs(target, member_id, 0.0)
    if candidate.deps.is_rescue or not quota.has_room_for_cache_warmup(inputs):
        return False
    sizes = inputs.sizes
    status = candidate.observation.status(member_id)
    metrics = candidate.observation.metrics.get(member_id)
    # No freed page is reused during a read, so a compaction can grow the file to twice the bytes in use.
    grown = replace(sizes, db_size=max(sizes.db_size, 2 * sizes.db_size_in_use))
    return not why_copy_does_not_fit(target, status, metrics, grown, urgent=False)


class CacheWarmup:
    """Starts and follows the warm-ups of one run: one at a time, and at most one for each member.

    The run works in steps. Each fetches the members' status and metrics into `candidate.observation`, calls
    `has_just_ended`, chooses a member, and calls `read` for it. A short warm-up ends within `read`. A long one
    is remembered, and `has_just_ended` follows it in the next steps. Both methods raise BoundedWait to end the
    step: the run then shows that message to the user, and tries again shortly.
    """

    def __init__(self, candidate: MemberCheckContext) -> None:
        self._candidate = candidate
        self._clock = candidate.deps.clock
        self._timing = candidate.deps.timing
        self.asked_member_ids: set[int] = set()
        """The members that were asked to read their file."""

        # The rest describes the current warm-up.
        self._unanswered_member_id: int | None = None
        """The member whose Hash call has given no answer, and may still be running."""
        self._seen_in_metrics = False
        """Whether /metrics has shown the unanswered call, and will therefore show its end."""
        self._broken_connections = 0
        self._began = 0.0
        """The monotonic time from which the warm-up's duration is counted."""

    async def read(self) -> bool:
        """Have the chosen member read its file if it should. Return whether it may be defragmented at once.

        Raises BoundedWait while any client's Hash call runs on the member.
        """
        member_id = self._candidate.row.member_id
        if self._hash_calls(member_id) is _HashCalls.RUNNING:
            raise self._wait_error(member_id)
        if member_id not in self.asked_member_ids and should_warm_cache(self._candidate):
            self.asked_member_ids.add(member_id)
            self._broken_connections = 0
            self._began = self._clock.monotonic()
            if not await self._ends_within(member_id, self._timing.queue_interval):
                self._unanswered_member_id = member_id
                self._record_read_time(member_id)
        return self._unanswered_member_id is None

    async def has_just_ended(self) -> bool:
        """Return whether a long warm-up has just ended, so that the caller must fetch the status again.

        Returns False if there is none, and raises BoundedWait while it is still running.
        """
        member_id = self._unanswered_member_id
        if member_id is None:
            return False
        hash_calls = self._hash_calls(member_id)
        if hash_calls is _HashCalls.RUNNING:
            self._seen_in_metrics = True
            self._record_read_time(member_id)
            raise self._wait_error(member_id)
        if hash_calls is _HashCalls.UNKNOWN:
            await self._wait_by_second_call(member_id)
        self._unanswered_member_id = None
        self._seen_in_metrics = False
        # Pages that were freed during the read still count as in use, until the members update their sizes.
        await self._candidate.lock.refresh_sizes(0.0)
        return True

    async def _wait_by_second_call(self, member_id: int) -> None:
        """Wait for another Hash call, which does not end before the first. Raises BoundedWait if it goes on."""
        waiting = self._wait_error(member_id)
        await self._candidate.record_writer.save(reason=waiting.reason, message=str(waiting))
        # The first call may have ended while the run waited for something else. So leave that gap out, and
        # go on counting from the seconds that were last recorded.
        recorded_seconds = self._candidate.turns.cache_warmup_seconds[member_id]
        self._began = self._clock.monotonic() - recorded_seconds
        has_ended = await self._ends_within(member_id, self._timing.settle_limit)
        self._record_read_time(member_id)
        if not has_ended:
            raise waiting

    def _hash_calls(self, member_id: int) -> _HashCalls:
        metrics = self._candidate.observation.metrics.get(member_id)
        if metrics is None:
            return _HashCalls.UNKNOWN
        if metrics.hash_calls_in_flight is not None:
            return _HashCalls.RUNNING if metrics.hash_calls_in_flight > 0 else _HashCalls.IDLE
        # Some releases count the calls of only one client listener. Their count of 0 proves nothing, and so
        # arrives here as None. But if they have shown our call before, they do count it, so it has ended.
        if metrics.undercounts_grpc_calls and self._seen_in_metrics:
            return _HashCalls.IDLE
        return _HashCalls.UNKNOWN

    def _record_read_time(self, member_id: int) -> None:
        """Record the warm-up's duration so far, to predict later defragmentations that get no warm-up."""
        seconds = self._clock.monotonic() - self._began
        self._candidate.turns.cache_warmup_seconds[member_id] = seconds

    def _wait_error(self, member_id: int) -> BoundedWait:
        message = (
            f"{self._candidate.observation.name(member_id)} reads its file into memory, "
            f"and serves meanwhile"
        )
        return BoundedWait(READING_FILE, message)

    async def _ends_within(self, member_id: int, seconds: float) -> bool:
        """Start a read, and return whether it has ended within `seconds`, and before a request to stop."""
        async with TaskGroup() as group:
            read = group.create_task(self._send_hash(member_id, seconds))
            stop = group.create_task(self._candidate.deps.stop.wait())
            done, _ = await asyncio.wait((read, stop), return_when=asyncio.FIRST_COMPLETED)
            read.cancel()
            stop.cancel()
        return read in done and read.result()

    async def _send_hash(self, member_id: int, seconds: float) -> bool:
        """Call Hash, and return whether the read counts as ended. It does after three broken connections."""
        try:
            await self._candidate.cluster_view.cluster.client(member_id).hash(timeout=seconds)
        except RPCTimeout:
            return False
        except (ConnectionLost, MemberUnreachable):
            self._broken_connections += 1
            return self._broken_connections >= _MAX_BROKEN_CONNECTIONS
        except EtcdError:
            pass  # etcd offers the call for testing, and may refuse it.
        return True
