"""Keeps one cluster below its quota: samples it, and starts one early compaction at a time.

The protector calls `EarlyCompactionDriver.sample` in each iteration, and then `compact` while etcd
accepts writes. This module observes and acts, and `decision` decides. Sampling goes on while a compaction runs.

A compaction needs room in the quota itself, because it copies the live values of each page that it changes. So
a large one is taken in *steps*. While a snapshot is read from a member, that member frees no pages.

The *followed* member is the fullest voter. `growth.will_be_nearly_full` says that etcd is above 80 % of its
quota by the end of a compaction that begins now, and `growth.seconds_until_pages_freed` is the seconds from a
decision until the freed pages can be used. `_log_guard` is the `RaftLogGuard`, which forbids a
compaction (a *hold*) if the writes that it admits could make the raft log exhaust a member's disk or memory.

Each early compaction costs the regular compactor a round. Where a hold could let etcd fill for lack of it,
`_make_up` compacts in its place.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from etcdmaint.api.vocabulary import EventSeverity
from etcdmaint.clock import wait_for_event
from etcdmaint.compaction.election import (
    PHYSICAL_TIMEOUT_SECONDS,
    announced_revision,
    read_key,
    wait_for_compaction,
)
from etcdmaint.compaction.manual import read_compacted, read_history
from etcdmaint.compaction.steps.decision import (
    WORST_CASE_HISTORY,
    CompactionSpace,
    allowed_compaction,
)
from etcdmaint.compaction.steps.step_size import (
    halve_for_mass_deletion,
    keys_per_revision,
    net_deleted_keys,
)
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import EtcdError, RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health.backups import UNFREED_QUOTA_SHARE, BackupState
from etcdmaint.health.room.disk import Disk, disk_of, estimated_disk, volume_of
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.health.room.next_fill import NextFill, rescue_copy_bytes
from etcdmaint.protection.brakes.flood_watch import read_changes, share_of_new_objects
from etcdmaint.protection.contents import ValueSizeCache
from etcdmaint.protection.early_compaction.backend import BackendMetrics
from etcdmaint.protection.early_compaction.decision import (
    CompactionInputs,
    CompactionStep,
    SkipReason,
    decide,
    may_compact_mass_deletion,
    revision_for_overdue_round,
)
from etcdmaint.protection.early_compaction.election import EarlyCompactor
from etcdmaint.protection.early_compaction.growth import GrowthSample, GrowthTracker, Retention
from etcdmaint.protection.raft_log_guard import RaftLogGuard
from etcdmaint.protection.sampler import ClusterSampler
from etcdmaint.quantities import rough_duration
from etcdmaint.storage.value_faults import REQUEST_LIMIT_BYTES
from etcdmaint.task_group import TaskGroup

# Seconds.
_URGENT_WITHIN = 300.0
_LONGEST_PAUSE = 2.0  # between two samples while a compaction runs
_LONGEST_UNSEEN_SNAPSHOT = 600.0
_NEW_SHARE_MAX_AGE = 15.0
# With this share of new objects among the writes, a compaction copies more than twice what it frees.
_MOSTLY_NEW = 2 / 3
# A compaction is planned, and waits for its moment.
_POSTPONED = (SkipReason.NO_ROOM, SkipReason.SNAPSHOT)


class EarlyCompactionDriver:
    """Early compaction for one cluster. Its methods raise EtcdmaintError, and can be called again.

    A compaction passes `_observe` (collect and decide), `_confirm` (decide again by a new sample), `_run` and
    `_record_step`. `decide` returns the next step, whose `goal` is where the steps are to end, or a SkipReason.

    `growth` predicts from the samples when etcd is full. `_backends` reads /metrics for the write rate, backups
    and running compactions, and is `has_readings` if that works.
    `value_sizes` samples the sizes of the live values.
    `compactor` wins the election among the compactors, and sends the compaction.
    """

    def __init__(
        self, deps: RunDependencies, sampler: ClusterSampler, log_guard: RaftLogGuard
    ) -> None:
        self.growth = GrowthTracker()
        self.compactor = EarlyCompactor(deps.clock, deps.timing.rpc_timeout)
        self.value_sizes = ValueSizeCache(deps.clock)
        self._deps = deps
        self._clock = deps.clock
        self._timeout = deps.timing.rpc_timeout
        self._sampler = sampler
        self._log_guard = log_guard
        self._backends = BackendMetrics(deps.clock)
        # The ID of the fullest voter, its newest revision, and the revision after which a bulk deletion blocks
        # the steps.
        self._followed = self._head = self._bulk_after = 0
        # When our last compaction began, and by how much the bytes in use exceeded
        # `GrowthTracker.written_bytes` then.
        self._began_at = -math.inf
        self._baseline = 0.0
        # `needs_next_step_at_once` asks the caller to take the next compaction step without the usual pause.
        self._compacting = self.needs_next_step_at_once = False
        self._stepping_until = self._share_read_at = -math.inf
        self._logged_reasons: set[SkipReason] = set()
        # The last sample of the contents, and the bytes of history when it was taken.
        self._sampled = self.value_sizes.latest
        self._history = math.inf
        # The last revision at which new objects were filling etcd (a flood).
        self._flood_until = 0
        # The revision of the last compaction that is known to have ended, and on which voters.
        self._finished = 0, set[int]()

    @property
    def is_quota_near(self) -> bool:
        """Whether the quota is so near that slow work between two samples has to wait."""
        sampling = bool(self._sampler.sizes) and not self._sampler.alarms
        return (
            sampling
            and self.growth.seconds_until_full
            < _URGENT_WITHIN + self.growth.seconds_until_pages_freed
        )

    async def sample(
        self, cluster: ClusterClient, target: Target, *, everyone: bool = False
    ) -> MemberStatus:
        """Sample the fullest voter, or `everyone`, update `growth`, and return that voter's status."""
        holds_pages = self._holds_pages(self._followed)
        self.needs_next_step_at_once = False
        status = await self._sampler.sample(
            cluster, target, urgent=self.is_quota_near, everyone=everyone or self._compacting
        )
        at = self._clock.monotonic()
        self._followed = status.header.member_id
        was_urgent = self.is_quota_near
        quota = self._sampler.sizes[self._followed].quota
        # From half of the quota on, the copies of another client's compaction could pass for a burst.
        write_rate = None
        if was_urgent or holds_pages or 2 * status.db_size_in_use > (quota or math.inf):
            await self._backends.read(cluster, [self._followed])
            write_rate = self._backends.written_bytes_per_second
        copying = write_rate is not None and self._backends.is_or_was_just_compacting(
            self._followed
        )
        # During a backup, the pages that each commit replaces stay in use, and would pass for a burst.
        may_hold = write_rate is not None and self._backends.may_be_serving_backup(self._followed)
        holds_pages = holds_pages or may_hold or self._holds_pages(self._followed)
        # In these cases the change of the bytes in use does not show how much clients have written.
        obscured = self._compacting or copying or holds_pages
        self.growth.add(at, status, quota, obscured=obscured, write_rate=write_rate)
        metrics = self._backends.metrics(self._followed)
        self._log_guard.writes.add(
            at,
            status,
            metrics,
            quota=quota or 0,
            total=self.growth.written_bytes,
            rate=self.growth.bytes_per_second,
            is_extrapolated=self.growth.is_extrapolated,
        )
        if self.is_quota_near and not was_urgent:
            await self._backends.read(cluster, [self._followed])
        if self.value_sizes.latest is not self._sampled:
            self._sampled = self.value_sizes.latest
            self._history = self.value_sizes.history_bytes_in(status.db_size_in_use)
        self._head = status.header.revision
        keys = self._backends.keys or self.value_sizes.latest.count
        self.growth.compaction_seconds = self._backends.compaction_seconds(status, keys)
        return status

    async def compact(
        self,
        cluster: ClusterClient,
        target: Target,
        retention: Retention,
        before_compaction: Callable[[], Awaitable[None]],
    ) -> float | None:
        """Compact if that is needed now, and wait for it. Return the seconds of history kept, else None.

        `before_compaction` is awaited while the history is still there.
        """
        growth = self.growth
        member = cluster.client(self._followed)
        if sizes := self._sampler.sizes.get(self._followed):
            # Keep a sample of the values at hand, because a burst leaves no time for one.
            await self.value_sizes.live_bytes(cluster, target, sizes, growth.seconds_until_full)
        if self.is_quota_near and growth.will_be_nearly_full:
            await self._read_new_share(member, target)
        elif not (growth.will_be_nearly_full or self.is_quota_near):
            # The quota is far away again.
            self._logged_reasons.clear()
            growth.new_object_share = 0.0
            self._flood_until = 0
            self._bulk_after = 0
        inputs = await self._observe(cluster, target, retention)
        step: CompactionStep | SkipReason | None = decide(growth, inputs)
        if isinstance(step, CompactionStep):
            await before_compaction()
            step = await self._confirm(cluster, target, inputs)
        elif step in _POSTPONED and (
            goal := growth.choose_goal(retention, inputs.compacted_revision)
        ):
            # A hold lapses unless the guard is asked, and Protected would be True.
            fill = self._fill_after(goal, inputs.compacted_revision)
            if (
                await self._log_guard.check_before_compaction(cluster, member, target, fill)
                and step is SkipReason.NO_ROOM
            ):
                step = None
        if step is None:
            await self._make_up(cluster, target, inputs)
            return None
        if isinstance(step, SkipReason):
            return self._log_skip(step)
        revision = step.revision
        kept_seconds = growth.age_of_revision(step.revision)
        if not await self._run(cluster, target, revision, inputs.election_key_version):
            return self._log_skip(SkipReason.OVERTAKEN)
        self._record_step(retention, complete=revision == step.goal.revision)
        message = f"compacted early to revision {revision}, and kept {rough_duration(kept_seconds)} of history"
        self._deps.recorder.event(EventSeverity.NORMAL, "Compacted", message)
        return kept_seconds

    async def _make_up(
        self, cluster: ClusterClient, target: Target, inputs: CompactionInputs
    ) -> None:
        """During a hold: compact in place of a regular round that is overdue."""
        if not (revision := revision_for_overdue_round(self.growth, inputs)):
            return
        if inputs.retention.regular_needs_room and not await self.has_room_to_compact(
            cluster, target
        ):
            return
        if await self._run(cluster, target, revision, None):
            message = f"compacted to revision {revision} in place of a regular round"
            self._deps.recorder.event(EventSeverity.NORMAL, "Compacted", message)

    async def _observe(
        self, cluster: ClusterClient, target: Target, retention: Retention
    ) -> CompactionInputs:
        """Collect the inputs of the decision, the cheapest first. Stop once they rule a compaction out."""
        growth = self.growth
        member = cluster.client(self._followed)
        inputs = CompactionInputs(retention)
        if isinstance(decide(growth, inputs), CompactionStep):
            inputs = await self._with_election(member, inputs)
        if isinstance(decide(growth, inputs), CompactionStep):
            wait = await self._snapshot_wait(cluster)
            backup = self._backends.backup_among(self._sampler.sizes)
            is_ruled_out = backup is BackupState.NO or (
                backup is BackupState.UNKNOWN and self._has_just_freed_pages()
            )
            inputs = replace(
                inputs, seconds_until_full_in_snapshot=wait, is_snapshot_ruled_out=is_ruled_out
            )
        if isinstance(decide(growth, inputs), CompactionStep):
            values = await self._values(cluster, target)
            inputs = replace(
                inputs,
                live_values=values,
                keys_per_revision=keys_per_revision(values.count, self._backends.puts, self._head),
                mostly_new_objects=self._gains_little,
                disk_bytes_beyond_quota=self._beyond_quota(target),
            )
        return inputs

    def _beyond_quota(self, target: Target) -> float:
        """Return by how much every member's file can outgrow the quota, beside the log of the next writes.

        A member that does not answer compacts when it is back, so another's figures are judged by its volume.
        """
        sampler = self._sampler
        volumes = sampler.without_disproved_settings(target)
        quota = sampler.sizes[self._followed].quota or 0
        writes = int(
            min(self.growth.seconds_until_pages_freed, self.growth.seconds_until_full)
            * self.growth.bytes_per_second
        )
        status_of = sampler.observation.status
        other = status_of(self._followed)

        def disk(member_id: int) -> Disk | None:
            if own := status_of(member_id):
                return disk_of(volumes, own, self._backends.metrics(member_id))
            if other and (volume := volume_of(volumes, member_id, other.db_size)):
                return estimated_disk(volume, other, self._backends.metrics(self._followed))
            return None

        disks = (disk(each.id) for each in sampler.observation.members)
        return min(d.status.db_size + d.free_after(0, writes) - quota if d else 0 for d in disks)

    async def _with_election(
        self, member: MemberClient, inputs: CompactionInputs
    ) -> CompactionInputs:
        """Return the inputs with the compacted revision and the state of compact_rev_key."""
        key, head = await read_key(member, timeout=self._timeout)
        compacted = max(1, await read_compacted(member, timeout=self._timeout))
        if not compacted < self._flood_until <= head:
            self._flood_until = 0  # compacted, or restored from a snapshot
        return replace(
            inputs,
            compacted_revision=compacted,
            election_key_version=key.version if key else 0,
            election_key_mod_revision=key.mod_revision if key else 0,
            announced_revision=announced_revision(key, head) or 0,
            revision_before_mass_deletion=self._bulk_after,
            has_steps_left=self._clock.monotonic() < self._stepping_until,
        )

    async def _snapshot_wait(self, cluster: ClusterClient) -> float:
        """Return the seconds until etcd is full if a snapshot keeps pages from being freed, else 0."""
        await self._backends.read(cluster, self._sampler.sizes)
        if not any(map(self._holds_pages, self._sampler.sizes)):
            return 0.0
        rate = (
            self._backends.written_bytes_per_second
            if self._backends.has_readings
            else self.growth.bytes_per_second
        )
        # The first reading gives no rate. The next one follows within a second if the quota is near.
        return self.growth.seconds_until_full_at(rate or 0.0)

    async def _confirm(
        self, cluster: ClusterClient, target: Target, inputs: CompactionInputs
    ) -> CompactionStep | SkipReason | None:
        """Wait for earlier compactions to end, and decide again by a new sample.

        The step is shortened if it has a bulk deletion that does not fit. Return None if the raft log guard
        puts protection on hold.
        """
        growth = self.growth
        member = cluster.client(self._followed)
        compacted = inputs.compacted_revision
        if not await self._wait_until_finished(cluster, target, compacted):
            return SkipReason.INTERRUPTED
        inputs = replace(inputs, mostly_new_objects=self._gains_little)
        if isinstance(step := decide(growth, inputs), SkipReason):
            return step
        if max(1, await read_compacted(member, timeout=self._timeout)) != compacted:
            return SkipReason.OVERTAKEN
        if await self._log_guard.check_before_compaction(
            cluster, member, target, self._fill_after(step.goal, compacted)
        ):
            return None
        size = step.revision - compacted
        fits = partial(may_compact_mass_deletion, growth, inputs)
        try:
            size = await halve_for_mass_deletion(member, compacted, size, fits, self._timeout)
        except RevisionCompacted:
            return SkipReason.OVERTAKEN
        self._bulk_after = 0 if size else compacted
        return replace(step, revision=compacted + size) if size else SkipReason.NO_ROOM

    def _fill_after(self, goal: GrowthSample, compacted_revision: int) -> NextFill:
        """Return what clients could write after a compaction to `goal`: the free quota, and what it frees."""
        sizes = self._sampler.sizes[self._followed]
        growth = self.growth
        free_bytes = max(0, (sizes.quota or 0) - sizes.db_size_in_use)
        # This is live data, or history from before the first sample.
        older = max(0, sizes.db_size_in_use - int(growth.bytes_written_since(compacted_revision)))
        live = self.value_sizes.latest.total_bytes
        freed = int(growth.bytes_freed_by(goal, compacted_revision)) + max(0, older - live)
        return NextFill(
            free_bytes + freed,
            live or older,
            rescue_copy_bytes(live),
            writes_without_action=free_bytes,
        )

    async def _read_new_share(self, member: MemberClient, target: Target) -> None:
        """Measure, at most every 15 seconds, which share of the latest writes is new objects."""
        now = self._clock.monotonic()
        if now >= self._share_read_at + _NEW_SHARE_MAX_AGE:
            self._share_read_at = now
            with contextlib.suppress(EtcdError, TimeoutError):
                async with asyncio.timeout(min(self.growth.seconds_until_full / 4, self._timeout)):
                    entries, _ = await read_changes(member)
                keyspace = Keyspace(target.kubernetes_prefix.encode())
                self.growth.new_object_share = share_of_new_objects(entries, keyspace)
        if self._is_flood:
            self._flood_until = self._head

    @property
    def _gains_little(self) -> bool:
        """Whether new objects fill etcd, or have done so and little was written since."""
        until = self._flood_until
        return self._is_flood or (until > 0 and not self.growth.writes_exceed_copy_limit(until))

    @property
    def _is_flood(self) -> bool:
        """Whether most writes are new objects, and the history is smaller than the free quota."""
        # The member can stop answering during a compaction.
        sizes = self._sampler.sizes.get(self._followed)
        room = (sizes.quota or 0) - sizes.db_size_in_use if sizes else 0
        return self.growth.new_object_share > _MOSTLY_NEW and self._history < room

    def _log_skip(self, reason: SkipReason) -> float | None:
        """Log why no compaction is started, each reason once until the quota is far away again.

        Return None, which is the result of `compact` when no history was dropped.
        """
        if reason is not SkipReason.NOT_DUE and reason not in self._logged_reasons:
            self._logged_reasons.add(reason)
            message = f"etcd nears its quota, and is not compacted early: {reason}"
            self._deps.recorder.event(EventSeverity.NORMAL, "NotCompacted", message)
        return None

    async def has_room_to_compact(self, cluster: ClusterClient, target: Target) -> bool:
        """Whether the copies of a compaction of all history fit into the quota."""
        sizes = self._sampler.sizes.get(self._followed)
        if not (sizes and sizes.quota) or self._sampler.alarms:
            return True
        room = CompactionSpace(
            free_bytes=sizes.quota - sizes.db_size_in_use, in_use=sizes.db_size_in_use
        )
        # `covers_all`: the whole compaction fits. Ask with the worst assumptions first, and read more
        # only if it does not.
        if allowed_compaction(room).covers_all:
            return True
        member = cluster.client(self._followed)
        values = await self.value_sizes.values(cluster, target, self.growth.seconds_until_full)
        await self._backends.read(cluster, self._sampler.sizes)
        room = replace(room, values=values)
        backlog = replace(
            WORST_CASE_HISTORY, assume_snapshot=any(map(self._holds_pages, self._sampler.sizes))
        )
        if allowed_compaction(room, backlog).covers_all:
            return True
        history = await read_history(member, timeout=self._timeout)
        usual_keys = history.uncompacted_revisions * keys_per_revision(
            values.count, self._backends.puts, history.revision
        )
        lost_keys = await net_deleted_keys(
            member, history.compacted_revision, history.revision, self._timeout
        )
        # A regular round takes no steps, so its history counts as one revision with all of these keys.
        bulk_keys = math.ceil(max(usual_keys, lost_keys)) - 1
        return allowed_compaction(room, replace(backlog, mass_deleted_keys=bulk_keys)).covers_all

    async def _run(
        self, cluster: ClusterClient, target: Target, revision: int, version: int | None
    ) -> bool:
        """Compact to `revision` as a round of the election, wait for it, and record how long it took.

        Without a `version` of the election's key, it compacts outside the election.
        Return False if another compactor came first, or the compaction is no longer wanted.
        """
        if self._deps.is_wanted and not await self._deps.is_wanted():
            return False
        unanswered = {each.id for each in cluster.members} - self._sampler.sizes.keys()
        member = cluster.client(self._followed)
        # Another member can be a little fuller than the followed one, and no compaction has added that.
        in_use = max(each.db_size_in_use for each in self._sampler.sizes.values())
        if not await self.compactor.start_compaction(
            cluster, member, revision, unanswered, version
        ):
            return False
        began = self._clock.monotonic()
        baseline = in_use - self.growth.written_bytes
        if began - self._began_at <= _LONGEST_UNSEEN_SNAPSHOT:
            # What small steps leave in use adds up, until one frees pages.
            baseline = min(baseline, self._baseline)
        # History is gone, and that is reported whatever becomes of the wait.
        with contextlib.suppress(EtcdError):
            if await self._wait_until_finished(cluster, target, revision):
                self._backends.note_compaction(self._clock.monotonic() - began)
        self._began_at = began
        self._baseline = baseline
        return True

    def _record_step(self, retention: Retention, *, complete: bool) -> None:
        """Record whether further steps are to follow this one. They may do so for one regular interval."""
        now = self._clock.monotonic()
        # Small steps that wait for the next sample fall behind the writes, until only a risky one is left.
        is_near = not self._gains_little and self.growth.may_fill_before_regular_round(retention)
        self.needs_next_step_at_once = not complete and is_near
        if complete:
            self._stepping_until = -math.inf
        elif now >= self._stepping_until:
            self._stepping_until = now + retention.assumed_regular_interval

    async def _values(self, cluster: ClusterClient, target: Target) -> ValueSizes:
        """Return the sizes of the values. Until a sample has finished, assume the largest that etcd takes."""
        values = await self.value_sizes.values(cluster, target, self.growth.seconds_until_full)
        if values.size_counts or self.value_sizes.is_sampled:
            return values
        in_use = max((each.db_size_in_use for each in self._sampler.sizes.values()), default=0)
        return ValueSizes.from_size_counts([(REQUEST_LIMIT_BYTES, in_use / REQUEST_LIMIT_BYTES)])

    def _holds_pages(self, member_id: int) -> bool:
        """Whether a snapshot keeps a member from freeing pages.

        If /metrics cannot show that, assume it when our last compaction has left more in use than was written.
        """
        sizes = self._sampler.sizes.get(member_id)
        age = self._clock.monotonic() - self._began_at
        backup = self._backends.backup(member_id)
        if backup is not BackupState.UNKNOWN or sizes is None or age > _LONGEST_UNSEEN_SNAPSHOT:
            return backup is BackupState.YES
        return self._added_by_compaction(sizes) > UNFREED_QUOTA_SHARE * (sizes.quota or math.inf)

    def _has_just_freed_pages(self) -> bool:
        """Whether our last compaction was recent and freed pages on every member: a snapshot prevents that."""
        is_recent = (
            self._clock.monotonic() - self._began_at < 2 * self.growth.seconds_until_pages_freed
        )
        # The writes during a compaction are only estimated, so a small gain shows nothing.
        return is_recent and all(
            self._added_by_compaction(sizes) < -UNFREED_QUOTA_SHARE * (sizes.quota or math.inf)
            for sizes in self._sampler.sizes.values()
        )

    def _added_by_compaction(self, sizes: MemberSizes) -> float:
        """Return by how much the bytes in use have outgrown the writes since our last compaction began."""
        # For example, 50 MB more in use after 80 MB of writes gives -30 MB: the compaction has freed pages.
        return sizes.db_size_in_use - self.growth.written_bytes - self._baseline

    async def _wait_until_finished(
        self, cluster: ClusterClient, target: Target, revision: int
    ) -> bool:
        """Wait until the voters that answer have ended a compaction. False if NOSPACE or a stop came first.

        It keeps sampling meanwhile. The request that waits makes all writes wait for any long read, so it is
        not repeated for a compaction that is known to have ended.
        """
        if self._finished == (revision, self._sampler.working_voter_ids):
            await self.sample(cluster, target, everyone=True)
            return not self._is_interrupted()
        sampler = self._sampler
        followed = self._followed
        ended = asyncio.Event()
        waiting = set(sampler.working_voter_ids)
        errors = dict[int, EtcdError]()

        async def wait_for(member_id: int) -> None:
            try:
                await wait_for_compaction([cluster.client(member_id)], PHYSICAL_TIMEOUT_SECONDS)
            except EtcdError as error:
                errors[member_id] = error
            waiting.discard(member_id)
            if not waiting & sampler.working_voter_ids:
                ended.set()

        self._compacting = True
        try:
            async with TaskGroup() as group:
                tasks = [group.create_task(wait_for(each)) for each in waiting]
                finished = False
                while not (finished or errors.get(followed) or self._is_interrupted()):
                    await wait_for_event(
                        self._clock, self.growth.seconds_until_next_sample(_LONGEST_PAUSE), ended
                    )
                    # Decided before the sample, so that the last one shows what was freed.
                    finished = not waiting & sampler.working_voter_ids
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
            self._finished = revision, sampler.working_voter_ids - errors.keys()
        return not self._is_interrupted()

    def _is_interrupted(self) -> bool:
        return AlarmKind.NOSPACE in self._sampler.alarms or self._deps.stop.is_set()
