"""Watches one etcd for a *flood*, a resource whose new objects fill the quota, at little cost to etcd.

The operator and `etcdmaint protect` call `FloodWatch.step` repeatedly. From 40 % of the quota on, it reads the
latest revisions whenever the bytes in use have grown by another 1 %. It counts a resource only when those show
that it grows, and it samples all live data only once that is proven.

An `ResourceGrowth` tracks one resource. Its `grown_bytes` is the bytes that the resource has gained, and its
`rate` is 0 until two counts prove that growth. `GROWTH_STEP_SHARE` is 1 % of the quota.
A `ByteRange` is an estimate:
`least`, `likely` and `most`. A *brake* makes the API server deny new objects of a flood's writer.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterable, Mapping, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from itertools import cycle, islice
from typing import Final

from etcdmaint.api.brake import BrakeScope
from etcdmaint.api.conditions import Condition
from etcdmaint.clock import Clock
from etcdmaint.compaction.manual import read_history
from etcdmaint.compression.resources import (
    Keyspace,
    grouping_folder,
    printable_text,
    resource_display_name,
)
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import KeyValue, MemberStatus, prefix_end
from etcdmaint.health.restore_detection import RestoreDetector
from etcdmaint.health.room.pages import PagePacker
from etcdmaint.protection.brakes.flood import (
    GROWTH_STEP_SHARE,
    Flood,
    KeyChange,
    ResourceGrowth,
    with_deleted_sizes,
)
from etcdmaint.protection.reasons import NotProtected
from etcdmaint.storage.footprint import ByteRange
from etcdmaint.storage.groups import GroupBy, Grouper
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from etcdmaint.storage.usage import entry_file_bytes, file_bytes
from etcdmaint.storage.writes.latest_changes import MAX_CHANGE_REVISIONS, latest_changes

FLOOD_REASON: Final = NotProtected.LIVE_DATA_GROWS
"""The reason of the condition Protected, and of the Event."""

# Shares of the quota: from which bytes in use on it watches, and from which live data on it reports.
_WATCH_FROM = 0.4
_REPORT_FROM = 0.5
_QUIET_READ_SECONDS = 300.0
_FLOOD_READ_SECONDS = 15.0
_STEP_TIMEOUT_SECONDS: Final = 60.0
_FRESH_SECONDS: Final = 3.0
# etcd applies no write while it counts, so a count is followed by a rest of this many times its duration.
_REST: Final = 10
_MAX_RESOURCES: Final = 500


@dataclass(slots=True)
class ResourceChanges:
    """What some revisions have created and deleted of one resource."""

    resource: str
    is_object: bool
    changes: list[KeyChange] = field(default_factory=list)


def changes_by_prefix(
    entries: Iterable[KeyValue], keyspace: Keyspace
) -> dict[bytes, ResourceChanges]:
    """Sort creations and deletions by the prefix of their resource. Updates are left out."""
    grouper = Grouper(ObjectReader(keyspace), GroupBy.WRITER)
    changes: dict[bytes, ResourceChanges] = {}
    # A key's version is 1 when it is created, and 0 in the record of its deletion.
    for entry in (each for each in entries if each.version <= 1):
        resource = keyspace.resource(entry.key)
        prefix = keyspace.prefix(*resource) if resource else grouping_folder(entry.key)
        if prefix not in changes:
            changes[prefix] = ResourceChanges(
                resource_display_name(*resource) if resource else printable_text(prefix),
                bool(resource),
            )
        group = grouper.group(entry)
        # A name with a slash is no shared writer: an owner is Kind/name, and External Secrets appends the
        # Secret's name to its own.
        writer = "" if "/" in group.by or not entry.version else group.by[:128]
        size = len(entry.key) + len(entry.value) if entry.version else 0
        changes[prefix].changes.append(KeyChange(group.namespace, writer, size, hash(entry.key)))
    for each in changes.values():
        each.changes = _as_packed(each.changes)
    return changes


def share_of_new_objects(entries: Sequence[KeyValue], keyspace: Keyspace) -> float:
    """Return how much of these writes is new keys, after the deletions are subtracted."""
    written = sum(entry_file_bytes(entry) for entry in entries if entry.version)
    changes = (with_deleted_sizes(r.changes) for r in changes_by_prefix(entries, keyspace).values())
    return min(1, max(0, sum(c.size for each in changes for c in each)) / max(written, 1))


def _as_packed(changes: list[KeyChange]) -> list[KeyChange]:
    """Return the changes with the sizes that they take in the file, when packed in this order."""
    repeated = list(islice(cycle(c.size for c in changes if c.size), MAX_CHANGE_REVISIONS))
    pages = PagePacker()
    pages.add_all(repeated)
    scale = pages.bytes / max(sum(map(file_bytes, repeated)), 1)
    return [c._replace(size=round(scale * file_bytes(c.size))) if c.size else c for c in changes]


async def read_changes(member: MemberClient, after: int = 0) -> tuple[list[KeyValue], int]:
    """Return the latest changes after a revision, as many as are cheap to read, and the newest revision."""
    history = await read_history(member)
    entries = list[KeyValue]()
    revisions = min(history.uncompacted_revisions - 1, history.revision - after)
    async with aclosing(latest_changes(member, history.revision, revisions)) as windows:
        async for window in windows:
            entries = window
    return entries, history.revision


def fullest_member_sizes(sizes: Mapping[int, MemberSizes]) -> tuple[int, int, int]:
    """Return the ID, the bytes in use and the quota of the member nearest to a known quota; else zeros."""
    known = ((i, each.db_size_in_use, each.quota) for i, each in sizes.items() if each.quota)
    return max(known, key=lambda member: member[1] / member[2], default=(0, 0, 0))


class FloodWatch:
    """Keeps the `floods` of one etcd by resource. Its methods raise EtcdError and TimeoutError.

    Those that are growing right now come first, and among them the fastest. `flood` is the first, or None.

    `_read` estimates each inflow's growth from the latest changes, `_count` checks that against its number of
    keys, and `measure` samples the live data. `_find_floods` then reports the growing resources, if live data
    may take half of the quota. `_store` is the cluster ID, prefix and quota to which all of this belongs.
    """

    def __init__(self, clock: Clock) -> None:
        self.flood: Flood | None = None
        self.reads_fresh_sizes = False
        """Whether `step` reads the sizes itself. For a caller that steps more often than it samples."""
        self.file_grew_at = -math.inf
        self._file = math.inf
        self._clock = clock
        self._store = 0, b"", 0
        self._detector = RestoreDetector()
        self._reset()

    def _reset(self) -> None:
        self._inflows: dict[str, ResourceGrowth] = {}
        self._sampler = ValueSizeSampler(self._clock)
        self._grown_at_sample: dict[str, float] = {}
        self._revision = self._lowest = self._in_use = 0
        self._read_at = self._rest_until = -math.inf
        self._in_use_without_growth = math.inf
        self._sampled = ByteRange(0, 0, 0)
        self._find_floods()

    @property
    def condition(self) -> Condition | None:
        """The condition Protected during a flood."""
        return Condition(False, FLOOD_REASON, self.flood.describe()) if self.flood else None

    @property
    def live(self) -> ByteRange:
        """The estimated live data: the last sample, plus the growth since. Without one, all that is in use."""
        sampled = self._sampled
        before = self._grown_at_sample
        grown = sum(each.grown_bytes - before.get(name, 0) for name, each in self._inflows.items())
        least, likely, most = (round(n + grown) if sampled.most else self._in_use for n in sampled)
        # What else has come into use during a flood is history.
        most = max(likely, round(min(most, self._in_use_without_growth + self._grown)))
        return ByteRange(least, likely, most).capped_at(self._in_use)

    @property
    def _grown(self) -> float:
        return sum(each.grown_bytes for each in self._inflows.values())

    def is_growing(self, resource: str) -> bool:
        """Whether the flood of this resource has grown just now."""
        now = self._clock.monotonic()
        return resource in self.floods and self._inflows[resource].is_growing(now)

    def bytes_gained_in(self, scope: BrakeScope) -> int:
        """Return the bytes that were seen added to the resource and namespace of a scope."""
        inflow = self._inflows.get(scope.resource)
        return inflow.bytes_gained_in(scope.namespace) if inflow else 0

    @property
    def seconds_until_next_step(self) -> float:
        """The most seconds until the next `step`: the time in which the flood takes 1 % of the quota."""
        if self.flood is None:
            return math.inf
        return min(
            _FLOOD_READ_SECONDS,
            max(0.5, GROWTH_STEP_SHARE * self.flood.quota / self.flood.bytes_per_second),
        )

    def forget(self, resource: str = "") -> None:
        """Begin anew to gather proof of one resource, or of all, because a brake has changed the writes."""
        for inflow in (each for each in self._inflows.values() if resource in ("", each.resource)):
            inflow.forget_proof(self._clock.monotonic())
        self._find_floods()

    async def step(
        self,
        cluster: ClusterClient,
        keyspace: Keyspace,
        sizes: Mapping[int, MemberSizes],
        *,
        at_once: bool = False,
    ) -> None:
        """Read the latest writes, count the resources that grow, and update `floods`.

        It reads only if that is due by the members' latest `sizes`, or `at_once`.
        """
        member_id, _, quota = fullest_member_sizes(sizes)
        if not quota:
            return self.forget()
        member = cluster.client(member_id)
        size: MemberSizes | MemberStatus = sizes[member_id]
        with suppress(EtcdError):  # a member does not answer while it is defragmented
            size = await member.status(timeout=_FRESH_SECONDS) if self.reads_fresh_sizes else size
        if size.db_size > self._file:
            self.file_grew_at = self._clock.monotonic()
        self._file = size.db_size
        in_use = size.db_size_in_use
        identity = cluster.cluster_id, keyspace.root, quota
        # Start anew for another etcd, prefix or quota, or when the bytes in use have fallen below 40 % again.
        if identity != self._store or (in_use < _WATCH_FROM * quota and self._in_use):
            self._store = identity
            self._reset()
        if in_use < _WATCH_FROM * quota:
            return None
        self._in_use = in_use
        self._lowest = min(self._lowest, in_use)
        is_old = self._clock.monotonic() - self._read_at >= min(
            _QUIET_READ_SECONDS, self.seconds_until_next_step
        )
        if at_once or is_old or in_use - self._lowest >= GROWTH_STEP_SHARE * quota:
            self._lowest = in_use
            self._read_at = self._clock.monotonic()
            async with asyncio.timeout(_STEP_TIMEOUT_SECONDS):
                await self._read(member, keyspace, quota)
                for inflow in self._inflows.values():
                    now = self._clock.monotonic()
                    if now >= self._rest_until and inflow.needs_count(now):
                        await self._count(member, inflow)
            # The lowest that was in use during this flood, not counting its growth. `live` caps its estimate by
            # that.
            earlier = self._in_use_without_growth if self._growing() else math.inf
            self._in_use_without_growth = min(earlier, in_use - self._grown)
            if in_use >= _REPORT_FROM * quota and self._growing():
                await self.measure(cluster, keyspace, within=math.inf)
        return self._find_floods()

    async def confirm(self, cluster: ClusterClient, keyspace: Keyspace, member_id: int) -> None:
        """Replace what is estimated of the floods by counts and a new sample."""
        async with asyncio.timeout(_STEP_TIMEOUT_SECONDS):
            for inflow in (self._inflows[resource] for resource in self.floods):
                if inflow.bytes_since_count >= GROWTH_STEP_SHARE * self._store[2]:
                    await self._count(cluster.client(member_id), inflow)
        await self.measure(cluster, keyspace, within=_FRESH_SECONDS)

    async def measure(self, cluster: ClusterClient, keyspace: Keyspace, *, within: float) -> int:
        """Return the upper estimate of live data, from a sample that is at most `within` seconds old."""
        before = self._sampler.taken_at
        async with asyncio.timeout(_STEP_TIMEOUT_SECONDS):
            await self._sampler.read(cluster, keyspace, since=self._clock.monotonic() - within)
        if self._sampler.taken_at != before:
            self._grown_at_sample = {name: each.grown_bytes for name, each in self._inflows.items()}
            self._sampled = self._narrowed_sample()
        self._find_floods()
        return self.live.most

    def _narrowed_sample(self) -> ByteRange:
        """Return the sample's range of live data, narrowed for the resources that flood.

        A sample cannot know the order of the writes, which decides how they are packed. This watch has seen it.
        """
        least, likely, most = self._sampler.live.size
        for inflow in self._growing():
            part = self._sampler.live.below(inflow.prefix)
            size = round(max(part.likely, min(inflow.packed_bytes, part.most)))
            likely = likely + size - part.likely
            most = most + size - part.most
        return ByteRange(least, likely, most)

    def _growing(self) -> list[ResourceGrowth]:
        now = self._clock.monotonic()
        growing = (each for each in self._inflows.values() if each.proven_bytes_per_second(now))
        return sorted(
            growing, key=lambda each: (not each.is_growing(now), -each.proven_bytes_per_second(now))
        )

    def _find_floods(self) -> None:
        now = self._clock.monotonic()
        live = self.live.most
        growing = self._growing() if live >= _REPORT_FROM * self._store[2] else []
        self.floods = {each.resource: each.flood(now, live) for each in growing}
        self.flood = next(iter(self.floods.values()), None)

    async def _read(self, member: MemberClient, keyspace: Keyspace, quota: int) -> None:
        """Add the changes since the last reading to the inflows. Start anew if etcd was restored."""
        entries, head = await read_changes(member, self._revision)
        # Asked afterwards, so that no restore can lie between this answer and the changes.
        status = await member.status(timeout=_STEP_TIMEOUT_SECONDS)
        if self._detector.is_restored([status]) or head < self._revision:
            self._reset()
            return
        revisions_read = len({entry.mod_revision for entry in entries})
        # If 200 of 1,000 new revisions were read, each change counts five times.
        scale = (
            (head - self._revision) / revisions_read if self._revision and revisions_read else 1.0
        )
        self._revision = head
        now = self._clock.monotonic()
        for prefix, changes in changes_by_prefix(entries, keyspace).items():
            name = changes.resource
            if name not in self._inflows:
                if len(self._inflows) >= _MAX_RESOURCES:
                    del self._inflows[
                        min(self._inflows.values(), key=lambda i: i.grown_bytes).resource
                    ]
                self._inflows[name] = ResourceGrowth(
                    name, prefix, quota, is_object=changes.is_object
                )
            self._inflows[name].add(now, changes.changes, scale)

    async def _count(self, member: MemberClient, inflow: ResourceGrowth) -> None:
        began = self._clock.monotonic()
        prefix = inflow.prefix
        answer = await member.range(
            prefix, prefix_end(prefix), revision=self._revision, count_only=True
        )
        inflow.correct_by_count(began, answer.count)
        self._rest_until = began + _REST * (self._clock.monotonic() - began)
