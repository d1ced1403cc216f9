"""Stops quota protection from acting when further writes could exhaust a member's disk or memory.

Every write goes into the raft log, which no compaction shortens. NOSPACE stops a fast writer, and so limits
that log. Protection removes this limit when it compacts before etcd is full, and when it rescues a full etcd by
compacting, defragmenting and disarming the alarm. So before either, it asks this guard whether every member can
take another fill of the quota, that is, all that clients can write until the next NOSPACE. If one cannot,
protection goes on hold: it lets etcd run full, and leaves it so for a person.

This file collects the members' /metrics and the size of the writes, and keeps track of the hold. The arithmetic
is in `health/room/next_fill.py`, which returns an `Overload` for a member that would run out of either.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from etcdmaint.api.conditions import Condition
from etcdmaint.api.custom_resources.protection import IncidentCause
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

_METRICS_INTERVAL_SECONDS = 1.0
_METRICS_RETRY_SECONDS = 10.0
# A busy member misses a reading now and then, and that must not begin a hold.
_READING_MAX_AGE_SECONDS = 600.0
# While etcd accepts writes, a hold lapses unless it is confirmed within this time.
_HOLD_MAX_AGE_SECONDS = 60.0
# A hold for an unknown volume or memory size is decided anew after this time, even if nothing was stated.
_UNKNOWN_SIZE_RECHECK_SECONDS = 30.0
_PAST_WRITES_MAX_AGE_SECONDS = 15.0


class _MetricsReading(NamedTuple):
    read_at: float
    total_written_bytes: float
    """What clients had written by then."""
    metrics: MemberMetrics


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
        self._metrics_due_at: dict[int, float] = {}
        self._readings: dict[int, _MetricsReading] = {}
        self._hold: Overload | None = None
        self._setting_names = SettingNames()
        self._holds_under_nospace = False
        self._unknown_at_last_check = UnknownSizes(self._setting_names)
        self._past_writes = PastWrites()
        self._past_writes_read_at = -math.inf
        self._checked_at = -math.inf

    @property
    def hold(self) -> Condition | None:
        """Why protection is on hold and what a person can do, or None.

        The message continues a sentence of the caller.
        """
        if (overload := self._hold) is None:
            return None
        reason: str
        if overload is ANY_OVERLOAD:
            reason = NotProtected.HOLDS
        elif overload.size_is_unknown:
            reason = NotProtected.SIZE_UNKNOWN
        elif overload.is_about_memory:
            reason = NotProtected.LOG_IN_MEMORY
        else:
            reason = NoDiskSpace.reason
        why = describe_overload(
            overload,
            self._setting_names,
            _describe_writer(self.cause),
            is_full=bool(self._sampler.alarms),
        )
        return Condition(False, reason, why)

    def end_outdated_hold(self) -> None:
        """End a hold from the time of NOSPACE, or one that has lapsed. Call it while etcd accepts writes."""
        if (
            self._holds_under_nospace
            or self._clock.monotonic() - self._checked_at >= _HOLD_MAX_AGE_SECONDS
        ):
            self._hold = None
            self._holds_under_nospace = False

    async def check_before_compaction(
        self, cluster: ClusterClient, member: MemberClient, target: Target, fill: NextFill
    ) -> Condition | None:
        """Before an early compaction: return the `hold` if a member cannot take the `fill` that it allows."""
        await self._read_metrics(cluster)
        self._hold = await self._find_overload(member, target, fill, fill.live)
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

        A new hold is recorded in etcd, so that other replicas and our successor respect it too. A full etcd
        accepts deletions but no puts, so the record is made by deleting most of the tickets, the keys that
        were written in advance to serve as a lock under NOSPACE. Such a hold lasts until a person ends it,
        even if the size that caused it is corrected. A hold that is due only to an unknown volume or memory
        size is not recorded, so that it can end as soon as that size is stated.

        `live` are functions that measure the live data, each more exactly than the one before. With
        `takes_over`, a lock that is still held is ignored, because its holder has long made no progress.
        """
        tickets = Tickets()
        with suppress(PermissionDenied):
            tickets = await read_tickets(member, timeout=timeout)
        is_recorded_or_cannot_be = tickets.hold_is_recorded or not tickets.count
        if self._holds_under_nospace and not self._waits_for_size and is_recorded_or_cannot_be:
            return self.hold

        sizes = sizes_for_fill(
            self._sampler.without_disproved_settings(target), self._sampler.observation
        )
        quota = smallest_quota(each.quota for each in sizes)
        is_locked = tickets.held and not takes_over
        is_rescue_under_way = is_locked or has_defragmented_a_member(sizes, tickets)
        if is_rescue_under_way and not tickets.hold_is_recorded:
            # It is too late for a hold. etcd keeps a refused write out of its log only while the file is at
            # the quota, so the log of a defragmented member grows even under NOSPACE.
            return self._set_hold_under_nospace(None)

        unknown = unknown_sizes(target, self._sampler.observation)
        is_recent = self._clock.monotonic() - self._checked_at < _UNKNOWN_SIZE_RECHECK_SECONDS
        is_unchanged = unknown == self._unknown_at_last_check and not tickets.hold_is_recorded
        if self._waits_for_size and is_recent and is_unchanged:
            return self.hold
        self._unknown_at_last_check = unknown
        self._checked_at = self._clock.monotonic()

        overload = None
        if count_full_files(sizes):
            # Assume the worst fill first, because the live data is not measured yet.
            await self._read_metrics(cluster)
            worst_fill = NextFill.after_rescue(quota)
            overload = await self._find_overload(member, target, worst_fill, live_bytes=0)
        if tickets.hold_is_recorded:
            # Adopt the recorded hold. If our own readings do not explain it, give a general reason.
            if overload is None or overload.size_is_unknown:
                overload = ANY_OVERLOAD
        elif overload:
            overload = await self._recheck_with_live_data(overload, member, target, quota, live)
            must_record = overload is not None and not overload.size_is_unknown
            if must_record and not await _record_hold_if_still_full(member, tickets, timeout):
                overload = None
        return self._set_hold_under_nospace(overload)

    @property
    def _waits_for_size(self) -> bool:
        """Whether etcd is left full only because the size of a volume or of the memory is unknown."""
        return self._holds_under_nospace and self._hold is not None and self._hold.size_is_unknown

    def _set_hold_under_nospace(self, overload: Overload | None) -> Condition | None:
        self._hold = overload
        self._holds_under_nospace = overload is not None
        return self.hold

    async def _recheck_with_live_data(
        self,
        worst_case: Overload,
        member: MemberClient,
        target: Target,
        quota: int,
        measures: Sequence[Callable[[], Awaitable[int]]],
    ) -> Overload | None:
        """Return the overload that remains once the live data is measured, or None.

        More live data leaves less room for writes, so the next fill is smaller than in the worst case.
        """
        overload: Overload | None = worst_case
        for measure in measures:
            live_bytes = await measure()
            if 0 < live_bytes <= HEADROOM_LIMIT * quota:
                fill = NextFill.after_rescue(quota, live_bytes)
                overload = await self._find_overload(member, target, fill, live_bytes)
                if overload is None:
                    return None
            elif live_bytes and measure is measures[-1]:
                # By the most exact measure, live data is too large for a rescue, so no next fill comes.
                return None
        return overload

    async def _find_overload(
        self, member: MemberClient, target: Target, fill: NextFill, live_bytes: int
    ) -> Overload | None:
        """Return what a member would run out of during this fill, or None. `live_bytes` is 0 if unknown."""
        since = self._clock.monotonic() - _READING_MAX_AGE_SECONDS
        readings = dict[int, MemberMetrics]()
        bytes_since_reading = 0.0
        for member_id, reading in self._readings.items():
            if reading.read_at > since and member_id in self._sampler.sizes:
                readings[member_id] = reading.metrics
                written = self.writes.total_bytes - reading.total_written_bytes
                bytes_since_reading = max(bytes_since_reading, written)
        # The /metrics do not show what was written after they were read, so that counts with the fill.
        fill = replace(fill, writes=fill.writes + int(bytes_since_reading))
        observation = replace(self._sampler.observation, metrics=readings)
        target = self._sampler.without_disproved_settings(target)
        self._setting_names = target.setting_names
        # The sampler keeps the /metrics that show a quota for longer than `readings` does.
        sizes = sizes_for_fill(target, self._sampler.observation)
        quota = smallest_quota(each.quota for each in sizes)

        def overload_for(entry_bytes: float | None) -> Overload | None:
            writer = replace(self.writes.writer, entry_bytes=entry_bytes)
            return next(iter(overloads(target, observation, quota, fill, writer)), None)

        # How long the log gets depends on the size of its entries. If we have watched etcd fill, we know it.
        watched_entry_bytes = self.writes.writer.entry_bytes
        if self.writes.has_seen_filling_writes:
            return overload_for(watched_entry_bytes)
        # Otherwise etcd's history shows it. That read is spared if even entries of an unknown size fit.
        if overload_for(None) is None and overload_for(watched_entry_bytes) is None:
            return None
        if self._clock.monotonic() - self._past_writes_read_at > _PAST_WRITES_MAX_AGE_SECONDS:
            # If a compaction has dropped the history, keep the earlier result: the writer is the same.
            if (read := await read_past_writes(member)).latest_bytes_per_revision:
                self._past_writes = read
            self._past_writes_read_at = self._clock.monotonic()
        in_use = max(each.db_size_in_use for each in sizes)
        past_entry_bytes = self._past_writes.raft_entry_bytes(in_use, live_bytes, quota)
        known_sizes = [size for size in (watched_entry_bytes, past_entry_bytes) if size]
        return overload_for(max(known_sizes, default=None))

    async def _read_metrics(self, cluster: ClusterClient) -> None:
        """Read the /metrics of the members that are due."""
        now = self._clock.monotonic()
        due_members = [
            each for each in self._sampler.sizes if now >= self._metrics_due_at.get(each, now)
        ]
        responses = await asyncio.gather(
            *(cluster.metrics(each, timeout=METRICS_SECONDS) for each in due_members)
        )
        now = self._clock.monotonic()
        for member_id, metrics in zip(due_members, responses, strict=True):
            self._metrics_due_at[member_id] = now + (
                _METRICS_INTERVAL_SECONDS if metrics else _METRICS_RETRY_SECONDS
            )
            if metrics:
                self._readings[member_id] = _MetricsReading(now, self.writes.total_bytes, metrics)


async def _record_hold_if_still_full(
    member: MemberClient, tickets: Tickets, timeout: float
) -> bool:
    """Record a hold, and return whether that has worked. Another client's rescue may have come first."""
    is_still_full = bool((await member.status(timeout=timeout)).errors)
    return is_still_full and await record_hold(member, tickets, timeout=timeout)


def _describe_writer(cause: IncidentCause | None) -> str:
    """Name the writer, if one has written most of the latest bytes."""
    if cause is None or cause.percent <= 50:
        return ANY_WRITER
    where = f" in namespace {cause.namespace}" if cause.namespace else ""
    return cause.writer or f"the client that writes {cause.resource}{where}"
