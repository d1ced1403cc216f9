"""Compacts in steps for a command, so that the compaction itself fills neither etcd's quota nor a disk.

A compaction copies the values next to the revisions that it deletes, so the file can grow. `SteppedCompaction`
therefore compacts a range of revisions at a time, a *step*. This file measures etcd for it, retries, and prints
its progress.

`compact_after` serves purges and rewrites, which have stopped their own writes. `StepsBeforeRound` serves
`etcdmaint compact`, whose last step is a *round*: the election in which API servers decide who compacts.

`TRANSIENT_ERRORS` are the errors that may go away by themselves, such as a timeout. `needs_no_steps`
says that etcd has enough room to compact at once.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from etcdmaint.cli.compaction.disk_check import DiskCheck
from etcdmaint.cli.console import print_note
from etcdmaint.cli.progress import show_activity
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.scanning import ScanOptions, reading_cluster, show_scan_progress
from etcdmaint.clock import SystemClock
from etcdmaint.compaction.election import ElectionState
from etcdmaint.compaction.steps.decision import CompactionAllowance, LimitedBy
from etcdmaint.compaction.steps.step_size import net_deleted_keys
from etcdmaint.compaction.steps.stepped import (
    NoStepFits,
    SteppedCompaction,
    needs_no_steps,
    read_voter_history,
)
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.locking.lock import ClusterLockObserver
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError, NoDiskSpace, RevisionCompacted
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.health.consistency import MembersDiffer, require_same_data
from etcdmaint.health.room.fit import QuotaUsage, ValueSizes, copied_by_compaction
from etcdmaint.quantities import format_count, format_duration
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND
from etcdmaint.storage.room.adjacent_values import AdjacentValues
from etcdmaint.storage.room.quota_usage import quota_usage
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from etcdmaint.storage.sampling.live_sample import LiveSample
from etcdmaint.storage.scan import MAX_FAILURES, TRANSIENT_ERRORS, ScanProgress

_UNCHECKED: Final = "warning: the room for this compaction is not checked, because"
# etcd's own value for a member without a quota.
_NO_QUOTA: Final = -1
_POLL_SECONDS: Final = 2.0
# Before its first step, `compact` has no reason yet to wait long for a measurement.
_FEW_FAILURES: Final = 2
# The share of the free quota that other clients may fill while `compact` takes steps or measures for them.
_MAX_FILLED_SHARE: Final = 0.25

NO_ROOM: Final = "NoRoom"
BACKUP_RUNS: Final = "SnapshotInProgress"


class CompactionRefused(ClusterNotHealthy):
    """A compaction could fill a disk or the quota. The message says what to do instead."""


def rescue_command(connection: ConnectionOptions, interval: float) -> str:
    """Return the command that drops the same history as `compact`, and does not mind the quota."""
    keep = format_duration(interval)
    return f"etcdmaint rescue --without-alarm --keep={keep} {connection.flags}".strip()


async def compact_after(
    connection: ConnectionOptions,
    cluster: ClusterClient,
    interval: float,
    bytes_per_second: int | None,
) -> None:
    """Wait `interval` seconds, and then compact in steps up to the revision at which the wait began.

    The wait ends early if another client has compacted that far. Transient errors are retried. This is
    `compact_until_now` on an open cluster.
    """
    timeout = connection.command_timeout
    clock = SystemClock()
    await require_same_data(cluster, timeout=timeout, thorough=False)
    revision = (await read_voter_history(cluster, timeout)).revision
    store = _Store(connection, cluster, revision, bytes_per_second=bytes_per_second)
    due = clock.monotonic() + interval
    require_disk = _DiskGuard(connection, cluster, revision, bytes_per_second).require_room
    await require_disk()
    print_note(
        f"etcd is at revision {revision}; waiting {format_duration(interval)}, so that other clients can "
        "compact first and watchers can keep up. --history shortens the wait"
    )
    # Sample the values now. The compaction keeps them, and may copy them, also if they are deleted meanwhile.
    await store.usage()
    compaction = SteppedCompaction(cluster, revision, store, timeout, require_disk)
    failures = 0
    with suppress(EtcdmaintError):
        await _warn_of_slow_steps(compaction, revision)
    with show_activity(lambda: f"compacting to revision {revision}: at {compaction.compacted}"):
        while True:
            compacted_before = compaction.compacted
            try:
                while (
                    remaining_seconds := due - clock.monotonic()
                ) > 0 and not await compaction.is_done():
                    await clock.sleep(min(remaining_seconds, _POLL_SECONDS))
                # Members may have come and gone meanwhile.
                await cluster.refresh()
                await require_same_data(cluster, timeout=timeout)
                if compaction.compacted < revision:
                    await require_disk()
                return await compaction.run()
            except NoStepFits as error:
                way_out = _way_to_room(connection, interval, store.last)
                raise CompactionRefused(NO_ROOM, f"{error} {way_out}") from None
            except ClusterNotHealthy:
                raise
            except TRANSIENT_ERRORS:
                # Count only failures without progress between them.
                failures = failures + 1 if compaction.compacted == compacted_before else 1
                if failures > MAX_FAILURES:
                    raise
            await clock.sleep(1.0)


def _way_to_room(connection: ConnectionOptions, interval: float, usage: QuotaUsage) -> str:
    """Return what to do if no step of a purge's or a rewrite's compaction fits."""
    if usage.limiting_disk_text:
        return f"First {usage.enlarge_advice}. Then run this command again."
    defrag = f"etcdmaint defrag --all {connection.flags}".strip()
    return (
        f"Run `{defrag}`. If that is not enough, run `{rescue_command(connection, interval)}`, or "
        f"{usage.enlarge_advice}. Then run this command again."
    )


class _DiskGuard:
    """Refuses to compact a full etcd to `revision` if that could fill a known disk. It takes no steps."""

    def __init__(
        self,
        connection: ConnectionOptions,
        cluster: ClusterClient,
        revision: int,
        bytes_per_second: int | None = DEFAULT_BYTES_PER_SECOND,
    ) -> None:
        self._connection = connection
        self._cluster = cluster
        store = _Store(connection, cluster, revision, bytes_per_second=bytes_per_second)
        find_neighbors = partial(self._find_neighbors, store, revision)
        self._check = DiskCheck(
            connection.target, connection.command_timeout, revision, find_neighbors
        )

    async def require_room(self, *, in_steps: bool = True) -> None:
        """Raise CompactionRefused, or EtcdError. `in_steps` is that of `DiskCheck`."""
        lacking = await self._check.why_copies_may_not_fit(self._cluster, in_steps=in_steps)
        if not lacking:
            return
        then = "Then run this command again. --volume-size overrides a stated or measured size."
        raise CompactionRefused(NoDiskSpace.reason, f"{lacking}. {then}")

    async def _find_neighbors(self, store: _Store, revision: int) -> ValueSizes:
        timeout = self._connection.command_timeout
        while True:
            history = await read_voter_history(self._cluster, timeout)
            # Revision 1 is the empty store.
            compacted = max(history.compacted_revision, 1)
            if compacted >= revision:
                return ValueSizes()
            # If another client compacts meanwhile, less history is left to scan.
            with suppress(RevisionCompacted):
                count = partial(net_deleted_keys, first=compacted, last=revision, timeout=timeout)
                _, deleted = await ask_any_voter(self._cluster, count)
                return await store.read_neighbor_values(compacted, revision, deleted)


async def _warn_of_slow_steps(compaction: SteppedCompaction, revision: int) -> None:
    """Warn if the steps will take long because a backup may be running, and say what is quicker."""
    if await compaction.is_full() or (slow := await compaction.predict_slow_steps()) is None:
        return
    cause = (
        f"member {slow.member} shows an open read, which may be a backup"
        if slow.has_open_read
        else f"the /metrics of member {slow.member} cannot be read, so a backup is not ruled out"
    )
    quicker = (
        f"If you know that no backup runs, let etcdctl compact to revision {revision} after the wait. "
        "That takes one step, and fits."
        if slow.fits_at_once
        else "With more room, it takes fewer steps."
    )
    print_note(
        f"warning: this may take {format_count(slow.steps, 'step')}, and each walks all keys. "
        f"They are small because {cause}. {quicker}"
    )


async def obstacle_to_compact(
    connection: ConnectionOptions,
    cluster: ClusterClient,
    state: ElectionState,
    interval: float,
    live: LiveSample | None,
) -> str:
    """Return why `compact` may be refused for room, and what to do then, or "". It is for `diagnose`.

    It goes by the sample `live`, or by a new one, where `compact` would scan etcd. Raises CompactionRefused
    under NOSPACE, and EtcdError.
    """
    await _DiskGuard(connection, cluster, state.revision).require_room()
    store = _Store(connection, cluster, state.revision, tell=lambda _: None)
    if live is not None:
        store.sampler.use(live, SystemClock().monotonic())
    compaction = SteppedCompaction(cluster, state.revision, store, connection.command_timeout)
    verdict = await compaction.preview()
    # `revisions` is how many the first step could compact now.
    if verdict.revisions or verdict.covers_all:
        return ""
    if verdict.limited_by is LimitedBy.SNAPSHOT:
        way_out = "run it again when the backup has ended"
    elif store.last.limiting_disk_text:
        way_out = store.last.enlarge_advice
    else:
        way_out = f"run `{rescue_command(connection, interval)}`, which also defragments"
    return f"The next command may refuse, because {verdict.reason}. If it does, {way_out}."


class StepsBeforeRound:
    """Takes the steps of `compact` before its round of the election, and refuses what may not fit.

    The caller calls `rehearse` before its wait, `sample` during it, and `take` after it. `state` is what it has
    read of the election; `state.revision` is the revision to compact to. `interval` is the wait in seconds.
    """

    def __init__(
        self,
        connection: ConnectionOptions,
        cluster: ClusterClient,
        state: ElectionState,
        interval: float,
    ) -> None:
        self._cluster = cluster
        self._state = state
        self._timeout = connection.command_timeout
        self._flags = connection.flags
        self._rescue = rescue_command(connection, interval)
        self._disks = _DiskGuard(connection, cluster, state.revision)
        self._store = _HurriedStore(connection, cluster, state.revision)
        self._compaction = SteppedCompaction(cluster, state.revision, self._store, self._timeout)

    @property
    def compacted(self) -> int:
        """The revision that the steps have reached; 0 without any."""
        return self._compaction.stepped_to

    async def tell_if_full(self) -> None:
        """Say that a compaction does not end NOSPACE, if that alarm is armed."""
        with suppress(EtcdmaintError):
            if await self._compaction.is_full():
                rescue = f"etcdmaint rescue {self._flags}".strip()
                print_note(
                    "etcd is full: NOSPACE is armed. A compaction alone does not let it take writes again. "
                    f"For that, run `{rescue}`"
                )

    async def rehearse(self, *, always_scan: bool = False) -> CompactionAllowance | None:
        """Return how far the first step would go now, or None if that cannot be measured. It only reads.

        etcd is scanned before a refusal. With `always_scan`, it is scanned wherever the steps would do so.
        Raises CompactionRefused, except for a backup, which may end meanwhile. Raises EtcdError.
        """
        await self._disks.require_room()
        # The real steps choose their reserve by the room that is left after the wait.
        rehearsal = SteppedCompaction(
            self._cluster, self._state.revision, self._store, self._timeout
        )
        try:
            verdict = await rehearsal.preview(may_scan=always_scan)
            if _has_no_room(verdict) and not always_scan:
                verdict = await rehearsal.preview(may_scan=True)
        except EtcdmaintError as error:
            if always_scan:
                await self._go_on_unmeasured(error)
            return None
        if _has_no_room(verdict):
            raise self.refusal(verdict)
        return verdict

    def refusal(self, verdict: CompactionAllowance) -> CompactionRefused:
        """Return the refusal of a compaction that the quota or a disk has no room for."""
        if verdict.limited_by is LimitedBy.SNAPSHOT:
            return CompactionRefused(
                BACKUP_RUNS,
                f"a compaction may fill {self._limit}, because {verdict.reason}. "
                "Run this command again when the backup has ended.",
            )
        return self._no_room(verdict.reason)

    @property
    def _limit(self) -> str:
        return "the disk" if self._store.last.limiting_disk_text else "the quota"

    def _no_room(self, reason: str) -> CompactionRefused:
        if (usage := self._store.last).limiting_disk_text:
            return CompactionRefused(
                NoDiskSpace.reason,
                f"a compaction may fill the disk, because {reason}. {usage.shortage_text}. "
                f"First {usage.enlarge_advice}. Then run this command again.",
            )
        return CompactionRefused(
            NO_ROOM,
            f"a compaction may fill the quota, because {reason}. To compact, defragment and disarm NOSPACE, "
            f"run `{self._rescue}`. etcd may refuse writes until that has ended.",
        )

    async def _go_on_unmeasured(self, error: EtcdmaintError) -> None:
        """Warn that the room is not known. Raise CompactionRefused if it is known to be short."""
        if not needs_no_steps(self._store.last):
            cause = str(error).rstrip(".")
            raise self._no_room(f"its copies cannot be measured: {cause}") from error
        await self._disks.require_room(in_steps=False)
        print_note(f"{_UNCHECKED} {error}")

    async def sample(self) -> None:
        """Warn of slow steps, and measure: values that are deleted during the wait still get copied."""
        with suppress(EtcdmaintError):
            await _warn_of_slow_steps(self._compaction, self._state.revision)

    async def take(self) -> None:
        """Take steps until the rest fits into one compaction, as the round's is.

        Raises CompactionRefused if the rest may not fit, MembersDiffer, and EtcdError.
        """
        compaction = self._compaction
        goal = self._state.revision
        await self._disks.require_room()
        self._store.watch_writes()
        verdict = None
        try:
            with show_activity(lambda: f"compacting to revision {goal}: at {compaction.compacted}"):
                verdict = await self._take_steps()
        except MembersDiffer:
            raise
        except _Outrun:
            raise self._no_room("etcd fills too fast for steps") from None
        except EtcdmaintError as error:
            await self._go_on_unmeasured(error)
        finally:
            # Also after Ctrl-C: that history is gone, and the next run goes on from there.
            if steps := compaction.steps:
                took = format_count(steps, "step", "steps")
                print_note(
                    f"compacted to revision {self.compacted} in {took}, to stay within {self._limit}"
                )
        if verdict:
            raise self.refusal(verdict)
        # NOSPACE may have been armed meanwhile, and the quota then limits nothing.
        await self._disks.require_room()

    async def _take_steps(self) -> CompactionAllowance | None:
        """Take all steps but the last, with retries. Return the verdict if the rest may not fit."""
        compaction = self._compaction
        failures = 0
        while True:
            steps_before = compaction.steps
            try:
                if failures:
                    await self._cluster.refresh()
                    await require_same_data(self._cluster, timeout=self._timeout)
                return await compaction.take_all_but_last_step(self._state.version)
            except MembersDiffer:
                raise
            except TRANSIENT_ERRORS:
                failures = failures + 1 if compaction.steps == steps_before else 1
                if failures > (MAX_FAILURES if compaction.steps else _FEW_FAILURES):
                    raise
            await asyncio.sleep(1.0)


def _has_no_room(verdict: CompactionAllowance) -> bool:
    return verdict.limited_by is LimitedBy.QUOTA and not verdict.revisions


class _Store:
    """Measures etcd for `SteppedCompaction`: implements its protocol `Store`.

    `revision` is the one to compact to. Its scans read at most `bytes_per_second`. `tell` prints its notes.

    `SteppedCompaction` calls `usage` to measure, `read_neighbor_values` to learn which values a step
    would copy, and `wait_for_snapshot` while a snapshot of etcd is read, such as for a backup.
    """

    def __init__(
        self,
        connection: ConnectionOptions,
        cluster: ClusterClient,
        revision: int,
        tell: Callable[[str], None] = print_note,
        bytes_per_second: int | None = DEFAULT_BYTES_PER_SECOND,
    ) -> None:
        self._tell = tell
        self._bytes_per_second = bytes_per_second
        self._connection = connection
        self._cluster = cluster
        self._keyspace = Keyspace(connection.target.kubernetes_prefix.encode())
        self.sampler = ValueSizeSampler(SystemClock())
        self._disks = DiskCheck(connection.target, connection.command_timeout, revision)
        self._quota = connection.target.quota_bytes
        self.last = QuotaUsage()
        """The last measurement, without the values."""
        self._has_noted_snapshot = False

    async def usage(self) -> QuotaUsage:
        """Return etcd's usage, with its values if steps may be needed.

        If a quota is not known, it warns once, and from then on only the disk limits that member.
        """
        measure = partial(quota_usage, self._cluster, volumes=self._connection.target, writes=False)
        try:
            self.last = await measure(self._quota)
        except ClusterNotHealthy as error:
            self._tell(f"{_UNCHECKED} {error}")
            self._quota = _NO_QUOTA
            self.last = await measure(self._quota)
        if needs_no_steps(self.last):
            return self.last
        return replace(self.last, values=await self._values())

    async def _values(self) -> ValueSizes:
        """Return the live values. They are counted if a disk is at stake: a sample can miss large ones."""
        counted = (
            await self._disks.live_values(self._cluster) if self.last.limiting_disk_text else None
        )
        return counted or await self.sampler.read(self._cluster, self._keyspace)

    async def wait_for_snapshot(self) -> None:
        """Wait a moment while a snapshot is read, and say so once."""
        if not self._has_noted_snapshot:
            self._has_noted_snapshot = True
            self._tell(
                "waiting until no snapshot of etcd is read: until then, a compaction frees no page"
            )
        await asyncio.sleep(_POLL_SECONDS)

    async def read_neighbor_values(
        self, compacted: int, revision: int, deleted_keys: float
    ) -> ValueSizes:
        """Scan etcd at both revisions, and return the values that a compaction between them can copy."""
        adjacent = AdjacentValues(compacted, revision)
        scope = ScanOptions(self._keyspace, bytes_per_second=self._bytes_per_second)
        for scan_revision, take in (
            (compacted, adjacent.add_compacted_keys),
            (revision, adjacent.take),
        ):
            progress = ScanProgress(revisions=[scan_revision])
            async with (
                reading_cluster(
                    self._connection, scope, keys_only=scan_revision == compacted
                ) as etcd,
                show_scan_progress(progress, "measuring what a compaction copies: "),
            ):
                await etcd.scanner.feed(progress, take, exact=True)
        return await asyncio.to_thread(self._copied, adjacent, deleted_keys)

    def _copied(self, adjacent: AdjacentValues, deleted_keys: float) -> ValueSizes:
        return adjacent.sizes(deleted_keys)


class _Outrun(Exception):
    """Writes take more room than the steps free, so that they would not reach their end."""


class _HurriedStore(_Store):
    """The `Store` of `compact`. It raises _Outrun if other clients fill etcd during the steps.

    A purge or a rewrite pauses its own writes while it compacts. `compact` cannot pause any.
    """

    # The bytes in use above which it raises. Infinite until `watch_writes`; None until the next measurement.
    _max_in_use: float | None = math.inf

    def watch_writes(self) -> None:
        """Raise _Outrun from now on if writes take a quarter of the quota that is free when next measured."""
        self._max_in_use = None

    async def usage(self) -> QuotaUsage:
        usage = await super().usage()
        if self._max_in_use is None:
            # With 1,600 MB of 2,000 in use, the limit is 1,600 + 400 / 4 = 1,700 MB.
            self._max_in_use = usage.in_use + _MAX_FILLED_SHARE * max(0, usage.quota - usage.in_use)
        elif usage.in_use > self._max_in_use and not needs_no_steps(usage):
            raise _Outrun
        return usage

    async def wait_for_snapshot(self) -> None:
        """Wait a moment while a snapshot is read, and then set the limit for writes anew.

        What is written meanwhile is no reason to hurry: a compaction would take room, and free none.
        """
        await super().wait_for_snapshot()
        self.watch_writes()

    async def read_neighbor_values(
        self, compacted: int, revision: int, deleted_keys: float
    ) -> ValueSizes:
        """Scan as `_Store` does, and keep checking the writes meanwhile.

        If the scan fails, or would wait for the cluster's lock, return all values. Steps are then smaller.
        """
        reading = asyncio.ensure_future(
            super().read_neighbor_values(compacted, revision, deleted_keys)
        )
        try:
            while not (await asyncio.wait([reading], timeout=_POLL_SECONDS))[0]:
                await self.usage()
                if await ClusterLockObserver(self._cluster).holder():
                    break
            else:
                # It connects anew, which fails if the only given endpoint is down.
                with suppress(EtcdmaintError):
                    return reading.result()
        finally:
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)
        return await self._values()

    def _copied(self, adjacent: AdjacentValues, deleted_keys: float) -> ValueSizes:
        """Return the values that can be copied, or only their densest stretch if that is less.

        Large values that are spread over a long history fit at once, and would otherwise take thousands of
        steps.
        """
        values = adjacent.sizes(deleted_keys)
        densest = adjacent.peak_copied_bytes(deleted_keys)
        # etcd compacts in the order of the file and reuses the freed pages, so the copies of values far apart
        # do not add up. `peak_copied_bytes` is the most bytes that are copied before pages are reused.
        is_spread = 0 < densest < copied_by_compaction(values, math.inf)
        return ValueSizes.from_size_counts([(densest, 1)]) if is_spread else values
