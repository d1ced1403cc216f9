"""Puts quota protection on hold before a writer's raft log exhausts a member's disk or memory.

NOSPACE stops a fast writer, and so limits the raft log. Protection lifts that limit in two ways: an *early
compaction* drops history before etcd is full, and a *rescue* compacts, defragments and disarms the alarm
afterwards. So both ask this guard first. It asks whether every member can take one more *fill*: all that
clients can write until NOSPACE. If one cannot, protection is *on hold*, and lets etcd fill.

This file reads the sizes of the logs from /metrics, and `health/_next_fill.py` decides. These sizes (the
*counts*) and the hold are stored in etcd, for other replicas and for this one's successor.

Under NOSPACE no put is possible, so a hold is recorded by deleting most *tickets*, the keys that serve as the
lock then. `tickets.left_to_a_person` says that this was done. `ANY_OVERLOAD` stands for the unknown reason of a
hold that is recorded, but that our own readings do not explain.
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
_INTERVAL = 1.0
_RETRY = 10.0
# Seconds. A busy member misses a reading now and then, and that must not end a hold.
_READING_MAX_AGE = 600.0
# Seconds for which a hold stays in force without a new `check`, as between two early compactions.
_HOLD_MAX_AGE = 60.0
# Half of the usual --snapshot-count.
_ENTRIES_PER_READING = 5000
# With less room in the quota, storing the counts could arm NOSPACE.
_ROOM_TO_STORE = 1 << 20


class RaftLogGuard:
    """Tracks the raft logs of the sampled members, and says whether protection is on hold.

    `cause` is the largest recent writer. The caller sets it, so that the hold's message can name it.

    While etcd accepts writes, the caller repeats `follow`, and calls `check` before each early compaction. A
    hold from `check` lapses after a minute unless it is confirmed. Under NOSPACE the caller repeats
    `check_when_full`, whose hold (`_is_left_full`) lasts until `follow` runs again.

    `target.access.raft_logs` has one *counter* for each member, which follows its /metrics readings. Its
    `count` is the part that is stored in etcd.
    """

    def __init__(self, clock: Clock, sampler: Sampler) -> None:
        self.cause: IncidentCause | None = None
        self._clock = clock
        self._sampler = sampler
        self._due: dict[int, float] = {}
        self._readings: dict[int, tuple[float, MemberMetrics]] = {}
        self._hold: Overload | None = None
        # `_is_left_full`: the hold was decided under NOSPACE, and lasts as long as that.
        self._is_left_full = self._has_unstored_counts = False
        # The raft index at the last reading of `follow`.
        self._index = 0
        self._checked_at = self._written = self._renew_at = self._retry_at = -math.inf

    @property
    def hold(self) -> Condition | None:
        """Why protection is on hold and what a person can do, or None.

        The message continues a sentence of the caller.
        """
        if (overload := self._hold) is None:
            return None
        reason = NotProtected.LOG_IN_MEMORY if overload.of_memory else NoDiskSpace.reason
        why = describe_overload(
            overload, _describe_writer(self.cause), is_full=bool(self._sampler.alarms)
        )
        return Condition(False, NotProtected.HOLDS if overload is ANY_OVERLOAD else reason, why)

    def watched(self, target: Target) -> list[int]:
        """Return the members whose log can cause a hold: it is kept in memory, or on a disk of known size."""
        return [
            member_id
            for member_id in self._sampler.sizes
            if (status := self._sampler.observation.status(member_id))
            and (keeps_log_in_memory(status.version) or disk_of(target, status))
        ]

    async def follow(self, cluster: ClusterClient, target: Target, written: float) -> None:
        """While etcd accepts writes: end an outdated hold, and read the members' logs if that is due.

        `written` is the running total of bytes written. A reading is due after 64 MB or 5,000 raft entries,
        because /metrics shows only that a raft snapshot came between two readings, and not what was logged
        after it. A quiet cluster is read when the lease of the stored counts is renewed.
        """
        now = self._clock.monotonic()
        if self._is_left_full or now - self._checked_at >= _HOLD_MAX_AGE:
            self._hold = None
            self._is_left_full = False
        # The newest raft index among the voters that have answered (`voices`).
        index = max((each.raft_index for _, each in self._sampler.observation.voices()), default=0)
        has_grown = (
            abs(written - self._written) >= SEGMENT
            or abs(index - self._index) >= _ENTRIES_PER_READING
        )
        if has_grown or self._has_unstored_counts or now >= self._renew_at:
            self._written = written
            self._index = index
            await self._read(cluster, target)

    async def check(
        self, cluster: ClusterClient, target: Target, fill: NextFill
    ) -> Condition | None:
        """Before an early compaction: return the `hold` if a member cannot take the `fill` that it allows."""
        await self._read(cluster, target, lets_in=True)
        self._hold = self._overload(target, fill)
        self._checked_at = self._clock.monotonic()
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
        """Under NOSPACE: return the `hold`, or None if a rescue may begin. Raises EtcdError.

        A new hold is recorded in etcd by deleting tickets, the keys that serve as the lock under NOSPACE. It
        then lasts until a person ends it.

        `live` are functions that return the size of the live data, each more exact than the one before. The
        next is called only to confirm a hold. `is_repeated_outage`: this outage follows closely on another.
        `takes_over`: if the lock is still held, its holder has made no progress for so long that it counts
        as gone.

        The cases, in order:

        1. Our hold is in force already: return it.
        2. A rescue is under way, and etcd records no hold: return None.
        3. etcd records a hold that is new to us: adopt it.
        4. Otherwise begin a hold if the next fill overloads a member, even by the measured live data.
        """
        tickets = Tickets()
        with suppress(PermissionDenied):
            tickets = await read_tickets(member, timeout=timeout)
        # The hold is in force already: etcd records it, or has no tickets that we can read to record it with.
        # Only keep the stored counts alive.
        if self._is_left_full and (tickets.left_to_a_person or not tickets.count):
            if self._clock.monotonic() >= self._renew_at:
                await self._read(cluster, target)
            return self.hold
        limit = HEADROOM_LIMIT * self._quota
        # Either suggests that the writer is still running, and would go on after a rescue.
        goes_on = is_repeated_outage or self._hold is not None
        sizes = self._sampler.sizes.values()
        is_locked = tickets.held and not takes_over
        is_under_way = is_locked or is_half_done(sizes, tickets)
        # No hold begins while a rescue has the lock, or has defragmented some members (`is_half_done`). etcd
        # keeps a refused write out of its log only while the file is at the quota. A defragmented member is
        # below it, so its log grows even under NOSPACE, and a hold would not protect it.
        if is_under_way and not tickets.left_to_a_person:
            return None
        overload = None
        # Some file is above 90 % of the quota. Assume the worst fill first: the live data is not measured yet.
        if count_full(sizes):
            await self._read(cluster, target, lets_in=True)
            overload = self._overload(target, NextFill.after_rescue(self._quota, goes_on=goes_on))
        if tickets.left_to_a_person:
            overload = overload or ANY_OVERLOAD
        else:
            # More live data leaves less room for writes, so a measured size can clear the overload. A size of 0
            # changes nothing, and one above `limit` counts only from the most exact function.
            for measure in live:
                if overload and 0 < (size := await measure()) <= limit:
                    fill = NextFill.after_rescue(self._quota, size, goes_on=goes_on)
                    overload = self._overload(target, fill)
                elif overload and size and measure is live[-1]:
                    overload = None  # Live data is too large for a rescue, so no next fill comes.
            # Another client's rescue may have ended since the sample.
            is_still_full = overload and (await member.status(timeout=timeout)).errors
            if not (is_still_full and await leave_to_a_person(member, tickets, timeout=timeout)):
                overload = None
        self._hold = overload
        self._is_left_full = overload is not None
        return self.hold

    @property
    def _quota(self) -> int:
        return smallest_quota(each.quota for each in self._sampler.sizes.values())

    def _overload(self, target: Target, fill: NextFill) -> Overload | None:
        """Return what a member would run out of during this fill, by the recent readings, or None."""
        since = self._clock.monotonic() - _READING_MAX_AGE
        readings = {
            member_id: metrics for member_id, (at, metrics) in self._readings.items() if at > since
        }
        observation = with_counts(
            replace(self._sampler.observation, metrics=readings), target.access.raft_logs
        )
        # `believed` drops a stated volume size that is smaller than etcd's file, and so must be wrong.
        volumes = self._sampler.believed(target)
        return first_overload(volumes, observation, self._quota, fill)

    async def _read(self, cluster: ClusterClient, target: Target, *, lets_in: bool = False) -> None:
        """Read the /metrics of the `watched` members that are due, and store the counts in etcd.

        `lets_in`: protection may be about to allow more writes. From then on, it counts what it adds to a log
        that is kept in memory.
        """
        now = self._clock.monotonic()
        counters = target.access.raft_logs
        due_members = [each for each in self.watched(target) if now >= self._due.get(each, now)]
        responses = await asyncio.gather(
            *(cluster.metrics(each, timeout=METRICS_SECONDS) for each in due_members)
        )
        now = self._clock.monotonic()
        for member_id, metrics in zip(due_members, responses, strict=True):
            self._due[member_id] = now + (_INTERVAL if metrics else _RETRY)
            if metrics:
                self._readings[member_id] = now, metrics
        # `log.let_in` is the bytes logged since protection first let a writer go on. It is None until
        # `begin_to_let_in` sets it to 0, and again after the member's next raft snapshot.
        for member_id in counters.keys() & self._sampler.sizes.keys() if lets_in else ():
            status = self._sampler.observation.status(member_id)
            if (
                status
                and keeps_log_in_memory(status.version)
                and counters[member_id].log.let_in is None
            ):
                counters[member_id].begin_to_let_in()
                self._has_unstored_counts = True
        if now < self._retry_at:
            return
        if renews := now >= self._renew_at:
            self._renew_at = now + TTL / 6
        is_due = renews or any(responses) or self._has_unstored_counts
        # What cannot be stored under NOSPACE is stored right after it.
        self._has_unstored_counts &= bool(self._sampler.alarms)
        if counters and is_due and self.watched(target):
            try:
                await self._sync_stored_counts(cluster, target, renews=renews)
            except EtcdError:
                # Protection goes on without the stored counts, for example while the leader is slow.
                self._retry_at = now + (0 if self._sampler.alarms else _RETRY)

    async def _sync_stored_counts(
        self, cluster: ClusterClient, target: Target, *, renews: bool
    ) -> None:
        """Merge the counts that are stored in etcd into ours, and store ours if a write is safe."""
        sampler = self._sampler
        counters = target.access.raft_logs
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


def _describe_writer(cause: IncidentCause | None) -> str:
    """Name the writer, if one has written most of the latest bytes."""
    if cause is None or cause.percent <= 50:
        return ANY_WRITER
    where = f" in namespace {cause.namespace}" if cause.namespace else ""
    return cause.writer or f"the client that writes {cause.resource}{where}"
