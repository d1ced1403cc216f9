"""Keeps one cluster below its quota: samples it, and starts one early compaction at a time.

This module observes and acts, and `decision` decides. Sampling goes on while a compaction runs.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from etcdmaint.api.vocabulary import Severity
from etcdmaint.clock import wait_for_event
from etcdmaint.compaction._decision import ANY_HISTORY, CompactionRoom, decide_room
from etcdmaint.compaction._step_size import halved_for_bulk, keys_lost, keys_per_revision
from etcdmaint.compaction.election import (
    PHYSICAL_TIMEOUT,
    advertised,
    read_key,
    wait_for_compaction,
)
from etcdmaint.compaction.manual import read_compacted, read_history
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import EtcdError, NoDiskSpace, RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health._backups import HELD_SHARE, BackupState
from etcdmaint.health._next_fill import NextFill, copy_of
from etcdmaint.health.room import ValueSizes
from etcdmaint.protection._early_compaction.backend import Backends
from etcdmaint.protection._early_compaction.decision import (
    CompactionInputs,
    CompactionStep,
    SkipReason,
    decide,
    may_pass_bulk_deletion,
)
from etcdmaint.protection._early_compaction.election import EarlyCompactor
from etcdmaint.protection._early_compaction.growth import Growth, Retention
from etcdmaint.protection._floods.flood_watch import new_share, read_changes
from etcdmaint.protection._raft_log_guard import RaftLogGuard
from etcdmaint.protection.contents import Contents
from etcdmaint.protection.sampler import Sampler
from etcdmaint.quantities import rough_duration
from etcdmaint.target import Target

# Seconds.
_URGENT_WITHIN = 300.0
_LONGEST_PAUSE = 2.0  # between two samples while a compaction runs
_LONGEST_UNSEEN_SNAPSHOT = 600.0
_SHARE_KEEPS = 15.0
# With this share of new objects among the writes, a compaction copies more than twice what it frees.
_MOSTLY_NEW = 2 / 3


class Prevention:
    """Early compaction for one cluster. Its methods raise EtcdmaintError, and can be called again."""

    def __init__(
        self, deps: RunDependencies, sampler: Sampler, fuse: RaftLogGuard | None = None
    ) -> None:
        self.growth = Growth()
        self.compactor = EarlyCompactor(deps.clock, deps.timing.rpc_timeout)
        self.contents = Contents(deps.clock)
        self.held_for_disk_at = -math.inf
        """When an early compaction was last left out, since a member's disk could not bear its log."""
        self._deps = deps
        self._clock = deps.clock
        self._timeout = deps.timing.rpc_timeout
        self._sampler = sampler
        self._fuse = fuse or RaftLogGuard(deps.clock, sampler)
        self._backends = Backends(deps.clock)
        self._followed = self._head = self._bulk_after = 0
        # When our last compaction began, and by how much the bytes in use exceeded `Growth.written` then.
        self._began_at, self._baseline = -math.inf, 0.0
        self._compacting = self.is_behind = False
        self._stepping_until = self._share_read_at = -math.inf
        self._told: set[SkipReason] = set()
        # The last sample of the contents, and the bytes of history when it was taken.
        self._sampled, self._history = self.contents.latest, math.inf
        # The last revision at which new objects were filling etcd.
        self._flood_until = 0
        # The last compaction that is known to have ended, and on which voters.
        self._finished = 0, set[int]()

    @property
    def urgent(self) -> bool:
        """Whether the quota is so near that slow work between two samples has to wait."""
        sampling = bool(self._sampler.sizes) and not self._sampler.alarms
        return sampling and self.growth.time_left < _URGENT_WITHIN + self.growth.lead

    async def sample(
        self, cluster: ClusterClient, target: Target, *, everyone: bool = False
    ) -> MemberStatus:
        """Sample the fullest voter, or `everyone`, and return that voter's status."""
        held, self.is_behind = self._holds_pages(self._followed), False
        status = await self._sampler.sample(
            cluster, target, urgent=self.urgent, everyone=everyone or self._compacting
        )
        at, self._followed = self._clock.monotonic(), status.header.member_id
        was_urgent, quota = self.urgent, self._sampler.sizes[self._followed].quota
        # From half of the quota on, the copies of another client's compaction could pass for a burst.
        write_rate = None
        if was_urgent or held or 2 * status.db_size_in_use > (quota or math.inf):
            await self._backends.read(cluster, [self._followed])
            write_rate = self._backends.write_rate
        copying = write_rate is not None and self._backends.is_copying(self._followed)
        # Beside a backup, the pages that each commit replaces stay in use, and would pass for a burst.
        may_hold = write_rate is not None and self._backends.may_be_read(self._followed)
        held = held or may_hold or self._holds_pages(self._followed)
        obscured = self._compacting or copying or held
        self.growth.add(at, status, quota, obscured=obscured, write_rate=write_rate)
        if self.urgent and not was_urgent:
            await self._backends.read(cluster, [self._followed])
        if self.contents.latest is not self._sampled:
            self._sampled = self.contents.latest
            self._history = self.contents.history_in(status.db_size_in_use)
        self._head = status.header.revision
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
        elif not (growth.is_due or self.urgent):
            self._told.clear()
            growth.new_share, self._flood_until, self._bulk_after = 0.0, 0, 0
        seen = await self._observe(cluster, target, retention)
        if isinstance(step := decide(growth, seen), CompactionStep):
            await before()
            if (confirmed := await self._confirm(cluster, target, seen)) is None:
                return None
            step = confirmed
        if isinstance(step, SkipReason):
            return self._held_back(step)
        revision, kept = step.revision, growth.age_of(step.revision)
        if not await self._run(cluster, target, revision, seen.key_version):
            return self._held_back(SkipReason.OVERTAKEN)
        self._note_step(retention, complete=revision == step.goal.revision)
        told = f"compacted early to revision {revision}, and kept {rough_duration(kept)} of history"
        self._deps.recorder.event(Severity.NORMAL, "Compacted", told)
        return kept

    async def _observe(
        self, cluster: ClusterClient, target: Target, retention: Retention
    ) -> CompactionInputs:
        """Read what is cheapest first, and no more once something holds the compaction back."""
        growth, member, seen = (
            self.growth,
            cluster.client(self._followed),
            CompactionInputs(retention),
        )
        if isinstance(decide(growth, seen), CompactionStep):
            seen = await self._with_election(member, seen)
        if isinstance(decide(growth, seen), CompactionStep):
            wait = await self._snapshot_wait(cluster)
            backup = self._backends.backup_among(self._sampler.sizes)
            seen = replace(
                seen,
                snapshot_wait=wait,
                snapshots_seen=backup is BackupState.NO,
                has_freed=self._has_just_freed_pages(),
            )
        if isinstance(decide(growth, seen), CompactionStep):
            values = await self._values_if_time(cluster, target)
            keys = keys_per_revision(values.count, self._backends.puts, self._head)
            seen = replace(seen, values=values, per_revision=keys, gains_little=self._gains_little)
        return seen

    async def _with_election(
        self, member: MemberClient, seen: CompactionInputs
    ) -> CompactionInputs:
        key, head = await read_key(member, timeout=self._timeout)
        compacted = max(1, await read_compacted(member, timeout=self._timeout))
        if not compacted < self._flood_until <= head:
            self._flood_until = 0  # compacted, or restored from a snapshot
        return replace(
            seen,
            compacted=compacted,
            key_version=key.version if key else 0,
            key_revision=key.mod_revision if key else 0,
            announced=advertised(key, head) or 0,
            bulk_after=self._bulk_after,
            is_stepping=self._clock.monotonic() < self._stepping_until,
        )

    async def _snapshot_wait(self, cluster: ClusterClient) -> float:
        await self._backends.read(cluster, self._sampler.sizes)
        if not any(map(self._holds_pages, self._sampler.sizes)):
            return 0.0
        rate = self._backends.write_rate if self._backends.visible else self.growth.rate
        # The first reading gives no rate. The next one follows within a second if the quota is near.
        return self.growth.time_left_at(rate or 0.0)

    async def _confirm(
        self, cluster: ClusterClient, target: Target, seen: CompactionInputs
    ) -> CompactionStep | SkipReason | None:
        """Let earlier compactions end, and decide again by a new sample. None if the fuse holds."""
        growth, member, compacted = self.growth, cluster.client(self._followed), seen.compacted
        if not await self._wait_until_finished(cluster, target, compacted):
            return SkipReason.INTERRUPTED
        seen = replace(seen, gains_little=self._gains_little)
        if isinstance(step := decide(growth, seen), SkipReason):
            return step
        if max(1, await read_compacted(member, timeout=self._timeout)) != compacted:
            return SkipReason.OVERTAKEN
        if hold := await self._fuse.check(cluster, target, self._fill_after(step, compacted)):
            if hold.reason == NoDiskSpace.reason:
                self.held_for_disk_at = self._clock.monotonic()
            return None
        size, fits = step.revision - compacted, partial(may_pass_bulk_deletion, growth, seen)
        try:
            size = await halved_for_bulk(member, compacted, size, fits, self._timeout)
        except RevisionCompacted:
            return SkipReason.OVERTAKEN
        self._bulk_after = 0 if size else compacted
        return replace(step, revision=compacted + size) if size else SkipReason.NO_ROOM

    def _fill_after(self, step: CompactionStep, compacted: int) -> NextFill:
        """The writer gets the room that is left, and what this compaction frees."""
        sizes, growth = self._sampler.sizes[self._followed], self.growth
        left = max(0, (sizes.quota or 0) - sizes.db_size_in_use)
        # This is live data, or history from before the first sample.
        older = max(0, sizes.db_size_in_use - int(growth.written_since(compacted)))
        live = self.contents.latest.bytes
        freed = int(growth.frees(step.goal, compacted)) + max(0, older - live)
        return NextFill(left + freed, anyway=left, copy=copy_of(live), goes_on=True, is_early=True)

    async def _read_new_share(self, member: MemberClient, target: Target) -> None:
        """Learn now and then how much of the latest writes is new objects."""
        now = self._clock.monotonic()
        if now >= self._share_read_at + _SHARE_KEEPS:
            self._share_read_at = now
            with contextlib.suppress(EtcdError, TimeoutError):
                async with asyncio.timeout(min(self.growth.time_left / 4, self._timeout)):
                    entries, _ = await read_changes(member)
                keyspace = Keyspace(target.kubernetes_prefix.encode())
                self.growth.new_share = new_share(entries, keyspace)
        if self._is_flood:
            self._flood_until = self._head

    @property
    def _gains_little(self) -> bool:
        """Whether new objects fill etcd, or have done so and little was written since."""
        until = self._flood_until
        return self._is_flood or (until > 0 and not self.growth.is_crowded(until))

    @property
    def _is_flood(self) -> bool:
        """Whether most writes are new objects, beside less history than there is room."""
        # The member can fall silent during a compaction.
        sizes = self._sampler.sizes.get(self._followed)
        room = (sizes.quota or 0) - sizes.db_size_in_use if sizes else 0
        return self.growth.new_share > _MOSTLY_NEW and self._history < room

    def _held_back(self, reason: SkipReason) -> float | None:
        """Log each reason once, until the quota is far away again. No history was dropped."""
        if reason is not SkipReason.NOT_DUE and reason not in self._told:
            self._told.add(reason)
            told = f"etcd nears its quota, and is not compacted early: {reason}"
            self._deps.recorder.event(Severity.NORMAL, "NotCompacted", told)
        return None

    async def has_room_to_compact(self, cluster: ClusterClient, target: Target) -> bool:
        """Whether the copies of a compaction of all history fit into the quota."""
        sizes = self._sampler.sizes.get(self._followed)
        if not (sizes and sizes.quota) or self._sampler.alarms:
            return True
        room = CompactionRoom(free=sizes.quota - sizes.db_size_in_use, in_use=sizes.db_size_in_use)
        if decide_room(room).is_all:
            return True
        member, values = cluster.client(self._followed), await self._values_if_time(cluster, target)
        await self._backends.read(cluster, self._sampler.sizes)
        room = replace(room, values=values)
        backlog = replace(ANY_HISTORY, snapshot=any(map(self._holds_pages, self._sampler.sizes)))
        if decide_room(room, backlog).is_all:
            return True
        history = await read_history(member, timeout=self._timeout)
        usual = history.kept * keys_per_revision(
            values.count, self._backends.puts, history.revision
        )
        lost = await keys_lost(member, history.compacted_revision, history.revision, self._timeout)
        # A round takes no steps, so its history counts as one revision with all of these keys.
        further = math.ceil(max(usual, lost)) - 1
        return decide_room(room, replace(backlog, bulk=further)).is_all

    async def _run(
        self, cluster: ClusterClient, target: Target, revision: int, version: int
    ) -> bool:
        """Hold a round of the election, and time the compaction if it is won."""
        if self._deps.is_wanted and not await self._deps.is_wanted():
            return False
        silent = {each.id for each in cluster.members} - self._sampler.sizes.keys()
        member = cluster.client(self._followed)
        # Another member can be a little fuller than the followed one, and no compaction has added that.
        in_use = max(each.db_size_in_use for each in self._sampler.sizes.values())
        if not await self.compactor.hold_round(cluster, member, revision, silent, version):
            return False
        began = self._clock.monotonic()
        baseline = in_use - self.growth.written
        if began - self._began_at <= _LONGEST_UNSEEN_SNAPSHOT:
            # What small steps leave in use adds up, until one frees pages.
            baseline = min(baseline, self._baseline)
        # History is gone, and that is reported whatever becomes of the wait.
        with contextlib.suppress(EtcdError):
            if await self._wait_until_finished(cluster, target, revision):
                self._backends.note_compaction(self._clock.monotonic() - began)
        self._began_at, self._baseline = began, baseline
        return True

    def _note_step(self, retention: Retention, *, complete: bool) -> None:
        """Let the steps of one compaction follow each other, for one interval at most."""
        now = self._clock.monotonic()
        # Small steps that wait for the next sample fall behind the writes, until only a risky one is left.
        is_near = not self._gains_little and self.growth.is_near(retention)
        self.is_behind = not complete and is_near
        if complete:
            self._stepping_until = -math.inf
        elif now >= self._stepping_until:
            self._stepping_until = now + retention.interval

    async def _values_if_time(self, cluster: ClusterClient, target: Target) -> ValueSizes:
        if self.growth.time_left < 3 * self.growth.lead:
            return self.contents.latest
        return await self.contents.values(cluster, target, self.growth.time_left)

    def _holds_pages(self, member_id: int) -> bool:
        """Whether a snapshot keeps a member from freeing pages.

        Where that is unknown, it shows only when our last compaction has left more in use than was written.
        """
        sizes, age = self._sampler.sizes.get(member_id), self._clock.monotonic() - self._began_at
        backup = self._backends.backup(member_id)
        if backup is not BackupState.UNKNOWN or sizes is None or age > _LONGEST_UNSEEN_SNAPSHOT:
            return backup is BackupState.YES
        return self._added_by_compaction(sizes) > HELD_SHARE * (sizes.quota or math.inf)

    def _has_just_freed_pages(self) -> bool:
        is_recent = self._clock.monotonic() - self._began_at < 2 * self.growth.lead
        added = map(self._added_by_compaction, self._sampler.sizes.values())
        return is_recent and all(each < 0 for each in added)

    def _added_by_compaction(self, sizes: MemberSizes) -> float:
        """Return by how much the bytes in use have outgrown the writes since our last compaction began."""
        return sizes.db_size_in_use - self.growth.written - self._baseline

    async def _wait_until_finished(
        self, cluster: ClusterClient, target: Target, revision: int
    ) -> bool:
        """Wait until the voters that answer have ended a compaction. False if NOSPACE or a stop came first.

        The probe makes all writes wait for any long read, so no compaction is probed twice.
        """
        if self._finished == (revision, self._sampler.voters):
            await self.sample(cluster, target, everyone=True)
            return not self._is_interrupted()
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
        if finished:
            self._finished = revision, sampler.voters - errors.keys()
        return not self._is_interrupted()

    def _is_interrupted(self) -> bool:
        return AlarmKind.NOSPACE in self._sampler.alarms or self._deps.stop.is_set()
