"""The fuse of quota protection: it leaves a writer to NOSPACE if the members cannot bear its raft log.

Early compaction and the automatic rescue both ask it. It reads the members' logs, and `health/_next_fill.py`
decides. The counts and the hold are kept in etcd, for other replicas and for this one's successor.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import replace

from etcdmaint.api.conditions import Condition
from etcdmaint.api.protection import IncidentCause
from etcdmaint.clock import Clock
from etcdmaint.defrag._hold import count_full, is_half_done
from etcdmaint.defrag._locking.tickets import Tickets, leave_to_a_person, read_tickets
from etcdmaint.errors import EtcdError, NoDiskSpace, PermissionDenied
from etcdmaint.etcd._local_disk import SEGMENT
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health._disk import disk_of
from etcdmaint.health._next_fill import (
    ANY_OVERLOAD,
    ANY_WRITER,
    NextFill,
    Overload,
    describe_overload,
    first_overload,
    keeps_log_in_memory,
    smallest_quota,
)
from etcdmaint.health._stored_log import TTL, load_counts, store_counts, with_counts
from etcdmaint.health.quota import HEADROOM_LIMIT
from etcdmaint.health.survey import METRICS_SECONDS
from etcdmaint.protection._reasons import NotProtected
from etcdmaint.protection.sampler import Sampler
from etcdmaint.target import Target

# Seconds between two readings, and after one has failed.
_INTERVAL, _RETRY = 1.0, 10.0
# Seconds. A busy member misses a reading now and then, and that must not let the writer in.
_READING_KEEPS = 600.0
# Seconds for which an answer stands while nobody asks, as between two early compactions.
_HOLD_KEEPS = 60.0
# Half of the usual --snapshot-count.
_ENTRIES = 5000
# With less room in the quota, storing the counts could arm NOSPACE.
_ROOM_TO_STORE = 1 << 20


class RaftLogGuard:
    """Follows the logs of the members that the sampler has seen.

    `cause` is who wrote most of late, if the caller knows.
    """

    def __init__(self, clock: Clock, sampler: Sampler) -> None:
        self.cause: IncidentCause | None = None
        self._clock = clock
        self._sampler = sampler
        self._due: dict[int, float] = {}
        self._readings: dict[int, tuple[float, MemberMetrics]] = {}
        self._hold: Overload | None = None
        self._is_left_full = self._has_news = False
        self._index = 0
        self._asked_at = self._written = self._renew_at = self._retry_at = -math.inf

    @property
    def hold(self) -> Condition | None:
        """Why the writer may not go on, and what a person does. The message continues a sentence."""
        if (found := self._hold) is None:
            return None
        reason = NotProtected.LOG_IN_MEMORY if found.of_memory else NoDiskSpace.reason
        why = describe_overload(found, _writer(self.cause), is_full=bool(self._sampler.alarms))
        return Condition(False, NotProtected.HOLDS if found is ANY_OVERLOAD else reason, why)

    def watched(self, target: Target) -> list[int]:
        """Return the members whose log can be an obstacle."""
        return [
            member_id
            for member_id in self._sampler.sizes
            if (status := self._sampler.observation.status(member_id))
            and (keeps_log_in_memory(status.version) or disk_of(target, status))
        ]

    async def follow(self, cluster: ClusterClient, target: Target, written: float) -> None:
        """While etcd takes writes: read the logs after a segment of bytes `written`, or many entries.

        That places each raft snapshot closely enough. A quiet cluster is read when the lease is renewed.
        """
        now = self._clock.monotonic()
        if self._is_left_full or now - self._asked_at >= _HOLD_KEEPS:
            self._hold, self._is_left_full = None, False
        index = max((each.raft_index for _, each in self._sampler.observation.voices()), default=0)
        has_grown = abs(written - self._written) >= SEGMENT or abs(index - self._index) >= _ENTRIES
        if has_grown or self._has_news or now >= self._renew_at:
            self._written, self._index = written, index
            await self._read(cluster, target)

    async def check(
        self, cluster: ClusterClient, target: Target, fill: NextFill
    ) -> Condition | None:
        """Return the `hold` if a member cannot bear what an early compaction lets in."""
        await self._read(cluster, target, lets_in=True)
        self._hold, self._asked_at = self._overload(target, fill), self._clock.monotonic()
        return self.hold

    async def check_when_full(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        target: Target,
        live: Sequence[Callable[[], Awaitable[int]]],
        *,
        is_repeated_outage: bool,
        timeout: float,
        takes_over: bool = False,
    ) -> Condition | None:
        """Under NOSPACE: return the `hold`, which then lasts until a person ends it. Raises EtcdError.

        `live` tell the size of the live data, each better than the one before. The next is asked only to
        confirm a hold. `is_repeated_outage`: this outage follows closely on another.
        `takes_over`: the time of a ticket that is held has run out.
        """
        tickets = Tickets()
        with suppress(PermissionDenied):
            tickets = await read_tickets(member, timeout=timeout)
        if self._is_left_full and (tickets.left_to_a_person or not tickets.count):
            if self._clock.monotonic() >= self._renew_at:
                await self._read(cluster, target)
            return self.hold
        limit, goes_on = HEADROOM_LIMIT * self._quota, is_repeated_outage or self._hold is not None
        sizes, is_taken = self._sampler.sizes.values(), tickets.held and not takes_over
        is_under_way = is_taken or is_half_done(sizes, tickets)
        if is_under_way and not tickets.left_to_a_person:
            return None
        found = None
        if count_full(sizes):
            await self._read(cluster, target, lets_in=True)
            found = self._overload(target, NextFill.after_rescue(self._quota, goes_on=goes_on))
        if tickets.left_to_a_person:
            found = found or ANY_OVERLOAD
        else:
            for measure in live:
                if found and 0 < (size := await measure()) <= limit:
                    fill = NextFill.after_rescue(self._quota, size, goes_on=goes_on)
                    found = self._overload(target, fill)
                elif found and size and measure is live[-1]:
                    found = None  # There is no next fill, and a rescue is not the cure.
            # Another client's rescue may have ended since the sample.
            is_still_full = found and (await member.status(timeout=timeout)).errors
            if not (is_still_full and await leave_to_a_person(member, tickets, timeout=timeout)):
                found = None
        self._hold, self._is_left_full = found, found is not None
        return self.hold

    @property
    def _quota(self) -> int:
        return smallest_quota(each.quota for each in self._sampler.sizes.values())

    def _overload(self, target: Target, fill: NextFill) -> Overload | None:
        since = self._clock.monotonic() - _READING_KEEPS
        pages = {member_id: page for member_id, (at, page) in self._readings.items() if at > since}
        seen = with_counts(
            replace(self._sampler.observation, metrics=pages), target.access.raft_logs
        )
        volumes = self._sampler.believed(target)
        return first_overload(volumes, seen, self._quota, fill)

    async def _read(self, cluster: ClusterClient, target: Target, *, lets_in: bool = False) -> None:
        """Read the `watched` members all at once. `lets_in`: the writer may be about to go on."""
        now, counters = self._clock.monotonic(), target.access.raft_logs
        wanted = [each for each in self.watched(target) if now >= self._due.get(each, now)]
        pages = await asyncio.gather(
            *(cluster.metrics(each, timeout=METRICS_SECONDS) for each in wanted)
        )
        now = self._clock.monotonic()
        for member_id, metrics in zip(wanted, pages, strict=True):
            self._due[member_id] = now + (_INTERVAL if metrics else _RETRY)
            if metrics:
                self._readings[member_id] = now, metrics
        for member_id in counters.keys() & self._sampler.sizes.keys() if lets_in else ():
            status = self._sampler.observation.status(member_id)
            if (
                status
                and keeps_log_in_memory(status.version)
                and counters[member_id].log.let_in is None
            ):
                counters[member_id].begin_to_let_in()
                self._has_news = True
        if now < self._retry_at:
            return
        if renews := now >= self._renew_at:
            self._renew_at = now + TTL / 6
        is_due = renews or any(pages) or self._has_news
        # What cannot be stored under NOSPACE is stored right after it.
        self._has_news &= bool(self._sampler.alarms)
        if counters and is_due and self.watched(target):
            try:
                await self._exchange(cluster, target, renews=renews)
            except EtcdError:
                # Protection goes on without the key, as beside a slow leader.
                self._retry_at = now + (0 if self._sampler.alarms else _RETRY)

    async def _exchange(self, cluster: ClusterClient, target: Target, *, renews: bool) -> None:
        """Take over the stored counts, and store ours."""
        sampler, counters = self._sampler, target.access.raft_logs
        leader = sampler.observation.leader
        client = cluster.client(leader if leader in sampler.voters else min(sampler.sizes))
        stored = await load_counts(client, counters, METRICS_SECONDS)
        if renews and stored.lease:
            await client.lease_keep_alive(stored.lease, timeout=METRICS_SECONDS)
        largest = max(each.db_size for each in sampler.sizes.values())
        if largest + _ROOM_TO_STORE < self._quota and not (sampler.alarms or target.paused):
            members = [each.id for each in cluster.members]
            # An old reading may be from before a restart that another replica has seen.
            since = self._clock.monotonic() - _RETRY
            fresh = (i for i, (at, _) in self._readings.items() if at > since and i in counters)
            ours = {i: count for i in fresh if (count := counters[i].count)}
            await store_counts(client, ours, members, stored, METRICS_SECONDS)


def _writer(cause: IncidentCause | None) -> str:
    """Name the writer, if one has written most of the latest bytes."""
    if cause is None or cause.percent <= 50:
        return ANY_WRITER
    where = f" in namespace {cause.namespace}" if cause.namespace else ""
    return cause.writer or f"the client that writes {cause.resource}{where}"
