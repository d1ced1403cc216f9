"""Puts quota protection on hold before a writer's raft log exhausts a member's disk or memory.

NOSPACE stops a fast writer, and so limits the raft log. Protection lifts that limit in two ways: an *early
compaction* drops history before etcd is full, and a *rescue* compacts, defragments and disarms the alarm
afterwards. So both ask this guard first. It asks whether every member can take one more *fill*: all that
clients can write until NOSPACE. If one cannot, protection is *on hold*, and lets etcd fill.

This file collects the members' /metrics and what is known of the writes, and `health/room/next_fill.py`
decides. A hold under NOSPACE is stored in etcd, for other replicas and for this one's successor. One that rests
only on an unknown size is never stored, so it ends as soon as that size is stated.

Under NOSPACE no put is possible, so a hold is recorded by deleting most *tickets*, the keys that serve as the
lock then. `tickets.hold_is_recorded` says that this was done. `ANY_OVERLOAD` stands for the unknown reason of a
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
from etcdmaint.defrag.hold import count_full_files, has_defragmented_a_member
from etcdmaint.defrag.locking.tickets import Tickets, read_tickets, record_hold
from etcdmaint.defrag.members import sizes_for_fill
from etcdmaint.errors import NoDiskSpace, PermissionDenied
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.target import SettingNames, Target
from etcdmaint.health.room.next_fill import (
    ANY_OVERLOAD,
    ANY_WRITER,
    NextFill,
    Overload,
    describe_overload,
    overloads,
    smallest_quota,
)
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.health.survey import METRICS_SECONDS
from etcdmaint.protection.reasons import NotProtected
from etcdmaint.protection.recent_writes import PastWrites, RecentWrites, read_past_writes
from etcdmaint.protection.sampler import ClusterSampler
from etcdmaint.protection.unknown_sizes import UnknownSizes, unknown_sizes

# Seconds between two readings, and after one has failed.
_INTERVAL = 1.0
_RETRY = 10.0
# Seconds. A busy member misses a reading now and then, and that must not begin a hold.
_READING_MAX_AGE = 600.0
# Seconds for which a hold stays in force without a new `check_before_compaction`, as between two early
# compactions.
_HOLD_MAX_AGE = 60.0
# Seconds after which a hold for an unknown size is decided anew, although that size is still unknown.
_UNSTORED_MAX_AGE = 30.0
# Seconds for which a reading of the history is used again.
_PAST_MAX_AGE = 15.0


class RaftLogGuard:
    """Says whether protection is on hold.

    The caller adds each sample to `writes`. It also sets `cause`, the largest recent writer, so that the hold's
    message can name it.

    While etcd accepts writes, the caller repeats `end_outdated_hold`, and calls `check_before_compaction`
    before each early compaction. A hold from `check_before_compaction` lapses after a minute unless it is
    confirmed. Under NOSPACE the caller repeats `check_when_full`, whose hold lasts until `end_outdated_hold`
    runs again.
    """

    def __init__(self, clock: Clock, sampler: ClusterSampler) -> None:
        self.cause: IncidentCause | None = None
        self.writes = RecentWrites()
        self._clock = clock
        self._sampler = sampler
        self._due: dict[int, float] = {}
        # Each with its time, and with `writes.total_bytes` at that time.
        self._readings: dict[int, tuple[float, float, MemberMetrics]] = {}
        self._hold: Overload | None = None
        self._fields = SettingNames()
        # Whether the hold was decided under NOSPACE.
        self._is_left_full = False
        self._unknown = UnknownSizes(self._fields)
        self._past = PastWrites()
        self._checked_at = self._past_read_at = -math.inf

    @property
    def hold(self) -> Condition | None:
        """Why protection is on hold and what a person can do, or None.

        The message continues a sentence of the caller.
        """
        if (overload := self._hold) is None:
            return None
        reason = NotProtected.LOG_IN_MEMORY if overload.is_about_memory else NoDiskSpace.reason
        if overload.size_is_unknown:
            reason = NotProtected.SIZE_UNKNOWN
        why = describe_overload(
            overload, self._fields, _describe_writer(self.cause), is_full=bool(self._sampler.alarms)
        )
        return Condition(False, NotProtected.HOLDS if overload is ANY_OVERLOAD else reason, why)

    def end_outdated_hold(self) -> None:
        """While etcd accepts writes: end an outdated hold."""
        if self._is_left_full or self._clock.monotonic() - self._checked_at >= _HOLD_MAX_AGE:
            self._hold = None
            self._is_left_full = False

    async def check_before_compaction(
        self, cluster: ClusterClient, member: MemberClient, target: Target, fill: NextFill
    ) -> Condition | None:
        """Before an early compaction: return the `hold` if a member cannot take the `fill` that it allows."""
        await self._read_metrics(cluster)
        self._hold = await self._overload(member, target, fill, fill.live)
        self._checked_at = self._clock.monotonic()
        return self.hold

    async def check_when_full(
        self,
        cluster: ClusterClient,
        member: MemberClient,
        target: Target,
        live: Sequence[Callable[[], Awaitable[int]]],
        *,
        timeout: float,
        takes_over: bool = False,
    ) -> Condition | None:
        """Under NOSPACE: return the `hold`, or None if a rescue may begin. Raises EtcdError.

        A new hold by a known size is recorded in etcd by deleting tickets, the keys that serve as the lock
        under NOSPACE. It then lasts until a person ends it, even if that size is corrected.

        `live` are functions that return the size of the live data, each more exact than the one before. The
        next is called only to confirm a hold. `takes_over`: if the lock is still held, its holder has made no
        progress for so long that it counts as gone.

        The cases, in order:

        1. Our hold is in force already: return it.
        2. A rescue is under way, and etcd records no hold: return None.
        3. etcd records a hold that is new to us: adopt it.
        4. We have just found that a size is lacking, and it still is: return that hold.
        5. Otherwise begin a hold if the next fill overloads a member, even by the measured live data.
        """
        tickets = Tickets()
        with suppress(PermissionDenied):
            tickets = await read_tickets(member, timeout=timeout)
        # The hold is in force already: etcd records it, or has no tickets that we can read to record it with.
        is_final = self._is_left_full and not (self._hold and self._hold.size_is_unknown)
        if is_final and (tickets.hold_is_recorded or not tickets.count):
            return self.hold
        sizes = sizes_for_fill(
            self._sampler.without_disproved_settings(target), self._sampler.observation
        )
        quota = smallest_quota(each.quota for each in sizes)
        limit = HEADROOM_LIMIT * quota
        is_locked = tickets.held and not takes_over
        is_under_way = is_locked or has_defragmented_a_member(sizes, tickets)
        # No hold begins while a rescue has the lock, or has defragmented some members
        # (`has_defragmented_a_member`). etcd keeps a refused write out of its log only while the file is at the
        # quota. A defragmented member is below it, so its log grows even under NOSPACE, and a hold would not
        # protect it.
        if is_under_way and not tickets.hold_is_recorded:
            self._hold = None
            self._is_left_full = False
            return None
        unknown = unknown_sizes(target, self._sampler.observation)
        is_recent = self._clock.monotonic() - self._checked_at < _UNSTORED_MAX_AGE
        is_unchanged = is_recent and unknown == self._unknown and not tickets.hold_is_recorded
        if self._is_left_full and self._hold and self._hold.size_is_unknown and is_unchanged:
            return self.hold
        self._unknown = unknown
        self._checked_at = self._clock.monotonic()
        overload = None
        # Some file is above 90 % of the quota. Assume the worst fill first: the live data is not measured yet.
        if count_full_files(sizes):
            await self._read_metrics(cluster)
            overload = await self._overload(member, target, NextFill.after_rescue(quota), 0)
        if tickets.hold_is_recorded:
            overload = ANY_OVERLOAD if overload is None or overload.size_is_unknown else overload
        else:
            # More live data leaves less room for writes, so a measured size can clear the overload. A size of 0
            # changes nothing, and one above `limit` counts only from the most exact function.
            for measure in live:
                if overload and 0 < (size := await measure()) <= limit:
                    fill = NextFill.after_rescue(quota, size)
                    overload = await self._overload(member, target, fill, size)
                elif overload and size and measure is live[-1]:
                    overload = None  # Live data is too large for a rescue, so no next fill comes.
            if overload and not (
                overload.size_is_unknown or await _store(member, tickets, timeout)
            ):
                overload = None
        self._hold = overload
        self._is_left_full = overload is not None
        return self.hold

    async def _overload(
        self, member: MemberClient, target: Target, fill: NextFill, live: int
    ) -> Overload | None:
        """Return what a member would run out of during this fill, or None. `live` is 0 if it is not known."""
        since = self._clock.monotonic() - _READING_MAX_AGE
        readings = dict[int, MemberMetrics]()
        unread = 0.0
        for member_id, (at, total, metrics) in self._readings.items():
            if at > since and member_id in self._sampler.sizes:
                readings[member_id] = metrics
                unread = max(unread, self.writes.total_bytes - total)
        # What was written after a reading is not in it, so it counts with the fill.
        fill = replace(fill, writes=fill.writes + int(unread))
        observation = replace(self._sampler.observation, metrics=readings)
        # `without_disproved_settings` drops a stated volume size that is smaller than etcd's file, and so must
        # be wrong.
        target = self._sampler.without_disproved_settings(target)
        self._fields = target.setting_names
        # The sampler keeps the /metrics that show a quota for longer than `readings` does.
        sizes = sizes_for_fill(target, self._sampler.observation)
        quota = smallest_quota(each.quota for each in sizes)

        def first(entry: float | None) -> Overload | None:
            writer = replace(self.writes.writer, entry_bytes=entry)
            return next(iter(overloads(target, observation, quota, fill, writer)), None)

        sampled = self.writes.writer.entry_bytes
        if self.writes.has_seen_filling_writes:
            return first(sampled)
        # The history is read only if entries of an unknown size would not fit.
        if first(None) is None and first(sampled) is None:
            return None
        if self._clock.monotonic() - self._past_read_at > _PAST_MAX_AGE:
            # A compaction of the full etcd drops the history, and the writer is still the same.
            if (read := await read_past_writes(member)).latest_bytes_per_revision:
                self._past = read
            self._past_read_at = self._clock.monotonic()
        in_use = max(each.db_size_in_use for each in sizes)
        past = self._past.raft_entry_bytes(in_use, live, quota)
        return first(max(filter(None, (sampled, past)), default=None))

    async def _read_metrics(self, cluster: ClusterClient) -> None:
        """Read the /metrics of the members that are due."""
        now = self._clock.monotonic()
        due_members = [each for each in self._sampler.sizes if now >= self._due.get(each, now)]
        responses = await asyncio.gather(
            *(cluster.metrics(each, timeout=METRICS_SECONDS) for each in due_members)
        )
        now = self._clock.monotonic()
        for member_id, metrics in zip(due_members, responses, strict=True):
            self._due[member_id] = now + (_INTERVAL if metrics else _RETRY)
            if metrics:
                self._readings[member_id] = now, self.writes.total_bytes, metrics


async def _store(member: MemberClient, tickets: Tickets, timeout: float) -> bool:
    """Record a hold, and return whether that has worked. Another client's rescue may have come first."""
    is_still_full = bool((await member.status(timeout=timeout)).errors)
    return is_still_full and await record_hold(member, tickets, timeout=timeout)


def _describe_writer(cause: IncidentCause | None) -> str:
    """Name the writer, if one has written most of the latest bytes."""
    if cause is None or cause.percent <= 50:
        return ANY_WRITER
    where = f" in namespace {cause.namespace}" if cause.namespace else ""
    return cause.writer or f"the client that writes {cause.resource}{where}"
