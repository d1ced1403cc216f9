"""Keeps one cluster below its quota: samples it, and starts one early compaction at a time.

`growth` decides when and how far. This module holds a compaction back while waiting is the safer choice, and
goes on sampling while one runs.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections import Counter
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from etcdmaint.api.vocabulary import Severity
from etcdmaint.clock import wait_for_event
from etcdmaint.compaction.election import (
    PHYSICAL_TIMEOUT,
    advertised,
    read_key,
    wait_for_compaction,
)
from etcdmaint.compaction.manual import read_compacted, read_history
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import EtcdError, NoDiskSpace
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health.room import ValueSizes, copied_by_compaction, disk_when_full
from etcdmaint.protection.backend import Backends
from etcdmaint.protection.contents import Contents
from etcdmaint.protection.early_compaction import EarlyCompactor
from etcdmaint.protection.flood_watch import read_changes
from etcdmaint.protection.growth import Growth, Retention
from etcdmaint.protection.late_brake import _new_share
from etcdmaint.protection.sampler import Sampler
from etcdmaint.quantities import format_size, rough_duration
from etcdmaint.storage.usage import size_of
from etcdmaint.target import Target

# Seconds.
_URGENT_WITHIN = 300.0
_LONGEST_PAUSE = 2.0  # between two samples while a compaction runs
_ANNOUNCED_AHEAD = 5.0  # a winner of the election sends its compaction within this time
_LONGEST_UNSEEN_SNAPSHOT = 600.0
_SHARE_KEEPS = 15.0
# With this share of new objects among the writes, a compaction copies more than twice what it frees.
_MOSTLY_NEW = 2 / 3
# The share of the quota that must stay in use after a compaction to show that something holds the pages.
_HELD_SHARE = 0.01
_TOO_YOUNG = "too little history is known to be older than what must be kept"
_NO_STEP = "steps through the new objects would not fit, or would take too long"
_OVERTAKEN = "another compactor came first"


@dataclass(frozen=True, slots=True)
class _Start:
    """When a compaction of ours began, the bytes in use then, and `Growth.written`."""

    at: float
    in_use: int
    written: float


@dataclass(slots=True)
class _Crowd:
    """New objects lie between the history from `compacted` `until` a revision, also if they are deleted since.

    They were this `share` of the `latest` writes, which are read again when `Growth.written` reaches `read_at`.
    Their `values` are taken from those, because an etcd under a flood can be too busy for a sample.
    """

    compacted: int = 0
    until: int = 0
    values: ValueSizes = field(default_factory=ValueSizes)
    latest: ValueSizes = field(default_factory=ValueSizes)
    is_flood: bool = False
    share: float = 0.0
    read_at: float = 0.0


class Prevention:
    """Early compaction for one cluster. Its methods raise EtcdmaintError, and can be called again."""

    def __init__(self, deps: RunDependencies, sampler: Sampler) -> None:
        self.growth = Growth()
        self.compactor = EarlyCompactor(deps.clock, deps.timing.rpc_timeout)
        self.contents = Contents(deps.clock)
        self._deps = deps
        self._clock = deps.clock
        self._timeout = deps.timing.rpc_timeout
        self._sampler = sampler
        self._backends = Backends(deps.clock)
        self._followed = self._head = 0
        self._start: _Start | None = None
        self._compacting = self.is_behind = self._is_ahead = False
        self._stepping_until = self._share_read_at = -math.inf
        self._told: set[str] = set()
        # The last sample of the contents, and the bytes of history when it was taken.
        self._sampled, self._history = self.contents.latest, math.inf
        self._crowd = _Crowd()

    @property
    def urgent(self) -> bool:
        """Whether the quota is so near that slow work between two samples has to wait."""
        sampling = bool(self._sampler.sizes) and not self._sampler.alarms
        return sampling and self.growth.time_left < _URGENT_WITHIN + self.growth.lead

    async def sample(self, cluster: ClusterClient, target: Target) -> MemberStatus:
        """Sample the fullest voter, and return its status."""
        held, self.is_behind = self._holds_pages(self._followed), False
        status = await self._sampler.sample(
            cluster, target, urgent=self.urgent, everyone=self._compacting
        )
        at, self._followed = self._clock.monotonic(), status.header.member_id
        was_urgent = self.urgent
        reads_rate = was_urgent or held or self._is_ahead
        if reads_rate:
            await self._backends.read(cluster, [self._followed])
        self.growth.add(
            at,
            status,
            self._sampler.sizes[self._followed].quota,
            obscured=self._compacting or held or self._holds_pages(self._followed),
            write_rate=self._backends.write_rate if reads_rate else None,
        )
        if self.urgent and not was_urgent:
            await self._backends.read(cluster, [self._followed])
        if self.contents.latest is not self._sampled:
            self._sampled = self.contents.latest
            self._history = self.contents.history_in(status.db_size_in_use)
        self._head = status.header.revision
        if self._head < self._crowd.compacted:
            self._crowd = _Crowd()  # restored from a snapshot
        keys = self._backends.keys or self.contents.latest.count
        self.growth.compaction_seconds = self._backends.compaction_seconds(status, keys)
        return status

    async def compact(
        self,
        cluster: ClusterClient,
        target: Target,
        retention: Retention,
        before: Callable[[], Awaitable[None]],
    ) -> float | None:
        """Compact if that is needed now, and wait for it. Return the seconds of history kept, else None.

        `before` is awaited while the history is still there.
        """
        growth, member = self.growth, cluster.client(self._followed)
        if self.urgent and not self._backends.visible:
            # The number of keys tells how early to begin.
            await self._values_if_time(cluster, target)
        if self.urgent and growth.is_due:
            await self._read_new_share(member, target)
        self._is_ahead = await self._goes_ahead(cluster, target, retention)
        if self._is_ahead:
            if (kept := await self._compact(cluster, target, retention, before)) is not None:
                return kept
            self._is_ahead = False
        elif not (growth.is_due or self.urgent):
            self._told.clear()
            growth.new_share = 0.0
        return await self._compact(cluster, target, retention, before) if growth.is_due else None

    async def _compact(
        self,
        cluster: ClusterClient,
        target: Target,
        retention: Retention,
        before: Callable[[], Awaitable[None]],
    ) -> float | None:
        growth, member, ahead = self.growth, cluster.client(self._followed), self._is_ahead
        plan = growth.plan_ahead if ahead else growth.plan
        if plan(retention, 0) is None:
            return self._held_back(_TOO_YOUNG)
        # Read before the wait: whoever holds a round meanwhile then wins, and this one is not held.
        key, head = await read_key(member, timeout=self._timeout)
        compacted = await read_compacted(member, timeout=self._timeout)
        if key and self._is_others_turn(
            retention, key.mod_revision, compacted, advertised(key, head)
        ):
            return self._held_back("it is another compactor's turn")
        if plan(retention, compacted) is None:
            return self._held_back(_TOO_YOUNG)
        if await self._waits_for_snapshot(cluster):
            return self._held_back("a snapshot is being read, so no page can be freed")
        await before()
        values = await self._values_if_time(cluster, target)
        if not await self._wait_until_finished(cluster, target):
            return self._held_back("NOSPACE or a stop came before an earlier compaction had ended")
        if (cut := plan(retention, compacted)) is None:
            return self._held_back(_TOO_YOUNG) if growth.is_due else None
        if await read_compacted(member, timeout=self._timeout) != compacted:
            return self._held_back(_OVERTAKEN)
        self._check_disk(target, growth.frees(cut, compacted))
        revision = max(compacted, 1) + self._step(retention, values, compacted, cut.revision, head)
        if revision == max(compacted, 1):
            return self._held_back(
                _NO_STEP if ahead else "the pages that a compaction copies would not fit"
            )
        kept = growth.age_of(revision)
        # One write of the key in an interval holds the regular compactor off. More defeat `etcdmaint compact`.
        announce = not ahead or not key or 2 * growth.age_of(key.mod_revision) >= retention.interval
        version = key.version if key else 0
        if not await self._run(cluster, target, member, revision, version, announce=announce):
            return self._held_back(_OVERTAKEN)
        self._note_step(retention, complete=revision == cut.revision)
        told = f"compacted early to revision {revision}, and kept {rough_duration(kept)} of history"
        self._deps.recorder.event(Severity.NORMAL, "Compacted", told)
        return kept

    def _step(
        self, retention: Retention, values: ValueSizes, compacted: int, wanted: int, head: int
    ) -> int:
        """Return how many revisions to compact now, on the way to the `wanted` one."""
        values = self._with_new_objects(values) if self._is_ahead else values
        per_revision, bulk = self._deletions(values, compacted, head)
        compacted, sizes = max(compacted, 1), self._sampler.sizes[self._followed]
        step = self.growth.step(
            retention,
            wanted - compacted,
            values,
            per_revision,
            bulk=bulk,
            snapshots_seen=self._backends.visible,
            gains_little=self._gains_little,
            # With time to spare, no step relies on free pages.
            spare=(sizes.quota or 0) - sizes.db_size if self._is_ahead else math.inf,
        )
        steps = (min(wanted, self._crowd.until) - compacted) / max(step, 1)
        return step if not self._is_ahead or self.growth.has_time_for(retention, steps) else 0

    async def _read_new_share(self, member: MemberClient, target: Target) -> None:
        """Learn now and then how much of the latest writes is new objects."""
        now = self._clock.monotonic()
        if now >= self._share_read_at + _SHARE_KEEPS:
            self._share_read_at = now
            self.growth.new_share = await self._new_share(member, target, self.growth.new_share)

    async def _new_share(self, member: MemberClient, target: Target, default: float) -> float:
        try:
            async with asyncio.timeout(min(self.growth.time_left / 4, self._timeout)):
                entries, _ = await read_changes(member)
        except (EtcdError, TimeoutError):
            return default
        created = Counter(size_of(each) for each in entries if each.version == 1)
        self._crowd.latest = ValueSizes.of(created.items())
        return _new_share(entries, Keyspace(target.kubernetes_prefix.encode()))

    async def _goes_ahead(
        self, cluster: ClusterClient, target: Target, retention: Retention
    ) -> bool:
        """Whether the regular compactor could fill etcd with copies of new objects, as after a flood."""
        growth, crowd, member = self.growth, self._crowd, cluster.client(self._followed)
        if crowd.until or growth.is_crowded(crowd.compacted):
            crowd.compacted = await read_compacted(member, timeout=self._timeout)
        if self.urgent and growth.is_due:
            crowd.share = growth.new_share
        elif growth.written >= crowd.read_at and growth.is_crowded(crowd.compacted):
            crowd.read_at = growth.written + growth.copy_room / 2
            crowd.share = await self._new_share(member, target, crowd.share)
        if growth.is_crowded(crowd.compacted, crowd.share):
            crowd.until, crowd.is_flood = self._head, self._is_flood(crowd.share)
            size = crowd.share * growth.written_since(crowd.compacted)
            if size > crowd.values.bytes:
                scale = size / max(crowd.latest.bytes, 1)
                crowd.values = ValueSizes.of((each, n * scale) for each, n in crowd.latest.classes)
        if not (crowd.until and growth.is_much_between(crowd.compacted, crowd.until)):
            crowd.until, crowd.values, crowd.is_flood = 0, ValueSizes(), False
            return False
        return not (growth.is_near(retention) or await self.has_room_to_compact(cluster, target))

    def _with_new_objects(self, values: ValueSizes) -> ValueSizes:
        return ValueSizes.of([*values.classes, *self._crowd.values.classes])

    @property
    def _gains_little(self) -> bool:
        """Whether new objects fill etcd, or have done so and little was written since."""
        after_flood = self._crowd.is_flood and not self.growth.is_crowded(self._crowd.until)
        return after_flood or self._is_flood(self.growth.new_share)

    def _is_flood(self, new_share: float) -> bool:
        """Whether most writes are new objects, beside less history than there is room."""
        # The member can fall silent during a compaction.
        sizes = self._sampler.sizes.get(self._followed)
        room = (sizes.quota or 0) - sizes.db_size_in_use if sizes else 0
        return new_share > _MOSTLY_NEW and self._history < room

    def _held_back(self, reason: str) -> float | None:
        """Log each reason once, until the quota is far away again. No history was dropped."""
        if reason not in self._told:
            self._told.add(reason)
            told = f"etcd nears its quota, and is not compacted early: {reason}"
            self._deps.recorder.event(Severity.NORMAL, "NotCompacted", told)
        return None

    async def has_room_to_compact(self, cluster: ClusterClient, target: Target) -> bool:
        """Whether the copies of a compaction of all history fit into the quota."""
        sizes = self._sampler.sizes.get(self._followed)
        if not (sizes and sizes.quota) or self._sampler.alarms:
            return True
        free = sizes.quota - sizes.db_size_in_use
        if sizes.db_size_in_use <= free:
            return True
        values = self._with_new_objects(await self._values_if_time(cluster, target))
        await self._backends.read(cluster, self._sampler.sizes)
        history = await read_history(cluster.client(self._followed), timeout=self._timeout)
        per_revision, bulk = self._deletions(values, history.compacted_revision, history.revision)
        snapshot = any(map(self._holds_pages, self._sampler.sizes))
        deleted = history.kept * per_revision + bulk
        return copied_by_compaction(values, deleted, snapshot=snapshot) <= free

    def _deletions(self, values: ValueSizes, compacted: int, head: int) -> tuple[float, int]:
        """Return how many keys a revision usually changes, and how many more were deleted in bulk.

        etcd's index holds a deleted key until it is compacted. One revision can delete a range, or a lease.
        """
        per_revision = max(1.0, values.count / head, self._backends.puts / head)
        deleted = self._backends.keys - values.count if self.contents.latest.count else 0
        return per_revision, max(0, deleted - (head - compacted))

    async def _run(
        self,
        cluster: ClusterClient,
        target: Target,
        member: MemberClient,
        revision: int,
        version: int,
        *,
        announce: bool = True,
    ) -> bool:
        """Hold a round of the election, and time the compaction if it is won."""
        if self._deps.is_wanted and not await self._deps.is_wanted():
            return False
        silent = {each.id for each in cluster.members} - self._sampler.sizes.keys()
        in_use, written = self._sampler.sizes[self._followed].db_size_in_use, self.growth.written
        if not await self.compactor.compact(
            cluster, member, revision, silent, version, announce=announce
        ):
            return False
        start = _Start(self._clock.monotonic(), in_use, written)
        # History is gone, and that is reported whatever becomes of the wait.
        with contextlib.suppress(EtcdError):
            if await self._wait_until_finished(cluster, target):
                self._backends.note_compaction(self._clock.monotonic() - start.at)
        self._start = start
        return True

    def _is_others_turn(
        self, retention: Retention, key_revision: int, compacted: int, announced: int | None
    ) -> bool:
        """Whether another client is about to compact, or the regular compactor is to have its round."""
        if (announced or 0) > max(compacted, 1):
            return self.growth.age_of(key_revision) < _ANNOUNCED_AHEAD
        stepping = self._is_ahead or self._clock.monotonic() < self._stepping_until
        return not stepping and self.growth.leaves_the_round(retention, key_revision)

    def _note_step(self, retention: Retention, *, complete: bool) -> None:
        """Let the steps of one compaction follow each other, for one interval at most."""
        now = self._clock.monotonic()
        # Small steps that wait for the next sample fall behind the writes, until only a risky one is left.
        is_near = not self._gains_little and self.growth.is_near(retention)
        self.is_behind = not complete and (self._is_ahead or is_near)
        if complete:
            self._stepping_until = -math.inf
        elif now >= self._stepping_until:
            self._stepping_until = now + retention.interval

    async def _values_if_time(self, cluster: ClusterClient, target: Target) -> ValueSizes:
        if self.growth.time_left < 3 * self.growth.lead:
            return self.contents.latest
        return await self.contents.values(cluster, target, self.growth.time_left)

    def _check_disk(self, target: Target, freed: float) -> None:
        """Raise NoDiskSpace if the disk holds the writes up to NOSPACE, but not `freed` bytes more.

        They all go into the WAL. NOSPACE only refuses them, and a full disk stops every member.
        """
        volume, member_id = self._sampler.believed(target).volume_size, self._followed
        sizes, status = self._sampler.sizes[member_id], self._sampler.observation.status(member_id)
        if not (volume and sizes.quota and status):
            return
        metrics, left = self._backends.metrics(member_id), sizes.quota - sizes.db_size_in_use
        without = disk_when_full(status, metrics, sizes.quota, left)
        after = disk_when_full(status, metrics, sizes.quota, left + int(freed))
        if without <= volume < after:
            raise NoDiskSpace(
                "History is not compacted early: with further writes, the file and the write-ahead log "
                f"would need about {format_size(after)} of a volume of {format_size(volume)}. Enlarge it."
            )

    def _holds_pages(self, member_id: int) -> bool:
        """Whether a snapshot keeps a member from freeing pages.

        Without /metrics, that shows only when our last compaction has left more in use than was written.
        """
        sizes, start = self._sampler.sizes.get(member_id), self._start
        if self._backends.visible or sizes is None or start is None:
            return self._backends.reads_snapshot(member_id)
        if self._clock.monotonic() - start.at > _LONGEST_UNSEEN_SNAPSHOT:
            return False
        unexplained = sizes.db_size_in_use - start.in_use - (self.growth.written - start.written)
        return unexplained > _HELD_SHARE * (sizes.quota or math.inf)

    async def _waits_for_snapshot(self, cluster: ClusterClient) -> bool:
        """Whether a compaction would only copy pages now, and the writes leave time to wait."""
        await self._backends.read(cluster, self._sampler.sizes)
        if not any(map(self._holds_pages, self._sampler.sizes)):
            return False
        rate = self._backends.write_rate if self._backends.visible else self.growth.rate
        # The first reading gives no rate. The next one follows within a second if the quota is near.
        return rate is None or self.growth.time_left_at(rate) > 2 * self.growth.lead

    async def _wait_until_finished(self, cluster: ClusterClient, target: Target) -> bool:
        """Wait until no voter that answers has a compaction left. False if NOSPACE or a stop came first."""
        sampler, followed, ended = self._sampler, self._followed, asyncio.Event()
        waiting, errors = set(sampler.voters), dict[int, EtcdError]()

        async def wait_for(member_id: int) -> None:
            try:
                await wait_for_compaction([cluster.client(member_id)], PHYSICAL_TIMEOUT)
            except EtcdError as error:
                errors[member_id] = error
            waiting.discard(member_id)
            if not waiting & sampler.voters:
                ended.set()

        self._compacting = True
        try:
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(wait_for(each)) for each in waiting]
                finished = False
                while not (finished or errors.get(followed) or self._is_interrupted()):
                    await wait_for_event(self._clock, self.growth.pause(_LONGEST_PAUSE), ended)
                    # Decided before the sample, so that the last one shows what was freed.
                    finished = not waiting & sampler.voters
                    try:
                        await self.sample(cluster, target)
                    except EtcdError as error:
                        errors[followed] = error
                for task in tasks:
                    task.cancel()
        finally:
            self._compacting = False
        if followed in errors:
            raise errors[followed]
        return not self._is_interrupted()

    def _is_interrupted(self) -> bool:
        return AlarmKind.NOSPACE in self._sampler.alarms or self._deps.stop.is_set()
