"""Warms a member's page cache before its defragmentation, while it still serves (docs/decisions/0105).

A defragmentation waits for the disk once for each page that is not cached, with the member blocked. So
`RunSteps` first has the member *read* its file, by the Hash RPC. A read cannot be cancelled, and a Defragment
would block the member and wait for it. So the run follows a read that gives no answer until it has ended.

The *candidate* is the member that is about to be defragmented: `row` is its entry in the run's record, and
`observation` has the answers of the last health check. A BoundedWait makes the run wait and check
again. A *rescue* compacts and defragments a full etcd.
"""

from __future__ import annotations

import asyncio
from dataclasses import replace

from etcdmaint.defrag.checks import quota
from etcdmaint.defrag.checks.context import MemberCheckContext
from etcdmaint.defrag.checks.result import BoundedWait
from etcdmaint.defrag.copy_room import why_copy_does_not_fit
from etcdmaint.defrag.record import READING_FILE
from etcdmaint.errors import ConnectionLost, EtcdError, MemberUnreachable, RPCTimeout
from etcdmaint.task_group import TaskGroup

_MAX_BROKEN_CONNECTIONS = 3


def should_warm_cache(candidate: MemberCheckContext) -> bool:
    """Return whether the member has room, in the quota and on its disk, to read its file first.

    A rescue never reads, because its compaction has just done so.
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
    """Starts and follows the reads of one run: one at a time, and at most one for each member."""

    def __init__(self, candidate: MemberCheckContext) -> None:
        self._candidate = candidate
        self._lock = candidate.lock
        self._deps = candidate.deps
        self.asked_member_ids: set[int] = set()
        """The members that were asked to read."""
        self._unanswered: int | None = None
        """The member whose read has given no answer, and may still be running."""
        self._seen_in_metrics = False
        """Whether /metrics has shown the unanswered read, and will therefore show its end."""
        self._broken_connections = 0
        self._began = 0.0

    async def read(self) -> bool:
        """Have the candidate read its file if it should. Return whether its defragmentation may follow at once.

        If not, `has_just_ended` follows the read. Raises BoundedWait while any client's read runs on the
        member.
        """
        member_id = self._candidate.row.member_id
        if self._is_reading(member_id):
            raise self._wait_error(member_id)
        if member_id not in self.asked_member_ids and should_warm_cache(self._candidate):
            self.asked_member_ids.add(member_id)
            self._broken_connections = 0
            self._began = self._deps.clock.monotonic()
            if not await self._ends_within(member_id, self._deps.timing.queue_interval):
                self._unanswered = member_id
                self._record_read_time(member_id)
        return self._unanswered is None

    async def has_just_ended(self) -> bool:
        """Return whether an unanswered read has just ended, so that the caller's observation is outdated.

        Raises BoundedWait while that read is still running.
        """
        if (member_id := self._unanswered) is None:
            return False
        if self._is_reading(member_id) is None:
            # /metrics does not show the read. So send a second one, which does not end before the first.
            waiting = self._wait_error(member_id)
            await self._lock.record_writer.save(reason=waiting.reason, message=str(waiting))
            # It may have ended while the run waited for something else, so that time does not count.
            self._began = (
                self._deps.clock.monotonic() - self._candidate.turns.cache_warmup_seconds[member_id]
            )
            has_ended = await self._ends_within(member_id, self._deps.timing.settle_limit)
            self._record_read_time(member_id)
            if not has_ended:
                raise waiting
        elif self._is_reading(member_id):
            self._seen_in_metrics = True
            self._record_read_time(member_id)
            raise self._wait_error(member_id)
        self._unanswered = None
        self._seen_in_metrics = False
        # Pages that were freed during the read still count as in use.
        await self._lock.refresh_sizes(0.0)
        return True

    def _is_reading(self, member_id: int) -> bool | None:
        """Return whether any client's read runs on the member, or None if its /metrics do not show that."""
        metrics = self._candidate.observation.metrics.get(member_id)
        # A release that does not count every call (`undercounts_grpc_calls`) gives None for no reads.
        # It has shown this one, so None now means that it has ended.
        # `hash_calls_in_flight` is the number of Hash calls in progress.
        if metrics and metrics.undercounts_grpc_calls and self._seen_in_metrics:
            return bool(metrics.hash_calls_in_flight)
        return (
            None
            if metrics is None or metrics.hash_calls_in_flight is None
            else metrics.hash_calls_in_flight > 0
        )

    def _record_read_time(self, member_id: int) -> None:
        self._candidate.turns.cache_warmup_seconds[member_id] = (
            self._deps.clock.monotonic() - self._began
        )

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
            stop = group.create_task(self._deps.stop.wait())
            done, _ = await asyncio.wait((read, stop), return_when=asyncio.FIRST_COMPLETED)
            read.cancel()
            stop.cancel()
        return read in done and read.result()

    async def _send_hash(self, member_id: int, seconds: float) -> bool:
        """Call Hash, and return whether the read counts as ended. It does after three broken connections."""
        try:
            await self._lock.cluster_view.cluster.client(member_id).hash(timeout=seconds)
        except RPCTimeout:
            return False
        except (ConnectionLost, MemberUnreachable):
            self._broken_connections += 1
            return self._broken_connections >= _MAX_BROKEN_CONNECTIONS
        except EtcdError:
            pass  # etcd offers the call for testing, and may refuse it.
        return True
