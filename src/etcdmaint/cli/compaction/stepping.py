"""Compacts in steps for a command, so that the compaction itself fills neither etcd's quota nor a disk.

To delete an old revision, etcd copies the live values next to it, so its file can grow before any space is
freed. `SteppedCompaction` therefore compacts only a range of revisions at a time, sized by the measurements of
a `CompactionMeter`. This file adds what a command needs: the wait, retries, progress, and advice on a refusal.

`compact_after` is the compaction of a purge or a rewrite. `obstacle_to_compact` predicts for `diagnose` whether
`etcdmaint compact` would refuse. That command's own steps are in `before_round.py`.
"""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from typing import Final

from etcdmaint.cli.compaction.disk_check import DiskCheck
from etcdmaint.cli.compaction.meter import (
    POLL_SECONDS,
    CompactionMeter,
)
from etcdmaint.cli.console import print_note
from etcdmaint.cli.progress import show_activity
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.clock import SystemClock
from etcdmaint.compaction.election import ElectionState
from etcdmaint.compaction.steps.decision import LimitedBy
from etcdmaint.compaction.steps.step_size import net_deleted_keys
from etcdmaint.compaction.steps.stepped import (
    NoStepFits,
    SteppedCompaction,
    read_voter_history,
)
from etcdmaint.errors import ClusterNotHealthy, EtcdmaintError, NoDiskSpace, RevisionCompacted
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.health.consistency import require_same_data
from etcdmaint.health.room.fit import QuotaUsage, ValueSizes
from etcdmaint.quantities import format_count, format_duration
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND
from etcdmaint.storage.sampling.live_sample import LiveSample
from etcdmaint.storage.scan import MAX_FAILURES, TRANSIENT_ERRORS

RETRY_SECONDS: Final = 1.0

# The reasons of CompactionRefused, if the quota lacks room and if a backup is in the way.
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

    The wait ends early if another client has compacted that far. Errors that may pass by themselves, such as a
    timeout, are retried. Raises CompactionRefused if no step fits, or if a disk could fill.
    """
    timeout = connection.command_timeout
    clock = SystemClock()
    await require_same_data(cluster, timeout=timeout, thorough=False)
    revision = (await read_voter_history(cluster, timeout)).revision
    meter = CompactionMeter(connection, cluster, revision, bytes_per_second=bytes_per_second)
    wait_ends_at = clock.monotonic() + interval
    require_disk = DiskGuard(connection, cluster, revision, bytes_per_second).require_room
    await require_disk()
    print_note(
        f"etcd is at revision {revision}; waiting {format_duration(interval)}, so that other clients can "
        "compact first and watchers can keep up. --history shortens the wait"
    )
    # Sample the values now. The compaction keeps them, and may copy them, also if they are deleted meanwhile.
    await meter.usage()
    compaction = SteppedCompaction(cluster, revision, meter, timeout, require_disk)
    failures = 0
    with suppress(EtcdmaintError):
        await warn_of_slow_steps(compaction, revision)
    with show_activity(lambda: f"compacting to revision {revision}: at {compaction.compacted}"):
        while True:
            compacted_before = compaction.compacted
            try:
                await _wait_unless_compacted(compaction, clock, wait_ends_at)
                # Members may have come and gone meanwhile.
                await cluster.refresh()
                await require_same_data(cluster, timeout=timeout)
                if compaction.compacted < revision:
                    await require_disk()
                return await compaction.run()
            except NoStepFits as error:
                way_out = _way_to_room(connection, interval, meter.last_usage)
                raise CompactionRefused(NO_ROOM, f"{error} {way_out}") from None
            except ClusterNotHealthy:
                # A retry does not help against a refusal, or against members whose data differ.
                raise
            except TRANSIENT_ERRORS:
                # Count only failures without progress between them.
                failures = failures + 1 if compaction.compacted == compacted_before else 1
                if failures > MAX_FAILURES:
                    raise
            await clock.sleep(RETRY_SECONDS)


async def _wait_unless_compacted(
    compaction: SteppedCompaction, clock: SystemClock, ends_at: float
) -> None:
    """Wait until the monotonic time `ends_at`, or until another client has done the whole compaction."""
    while (remaining_seconds := ends_at - clock.monotonic()) > 0:
        if await compaction.is_done():
            return
        await clock.sleep(min(remaining_seconds, POLL_SECONDS))


def _way_to_room(connection: ConnectionOptions, interval: float, usage: QuotaUsage) -> str:
    """Return what to do if no step of a purge's or a rewrite's compaction fits."""
    is_limited_by_disk = bool(usage.limiting_disk_text)
    if is_limited_by_disk:
        return f"First {usage.enlarge_advice}. Then run this command again."
    defrag = f"etcdmaint defrag --all {connection.flags}".strip()
    return (
        f"Run `{defrag}`. If that is not enough, run `{rescue_command(connection, interval)}`, or "
        f"{usage.enlarge_advice}. Then run this command again."
    )


class DiskGuard:
    """Refuses to compact to `revision` in one piece if that could fill a disk whose size is known.

    While NOSPACE is armed, `SteppedCompaction` takes no steps, because growing past the quota does no further
    harm. A full disk would stop the member, so that case needs a check of its own.
    """

    def __init__(
        self,
        connection: ConnectionOptions,
        cluster: ClusterClient,
        revision: int,
        bytes_per_second: int | None = DEFAULT_BYTES_PER_SECOND,
    ) -> None:
        self._connection = connection
        self._cluster = cluster
        meter = CompactionMeter(connection, cluster, revision, bytes_per_second=bytes_per_second)
        find_neighbors = partial(self._find_neighbors, meter, revision)
        self._check = DiskCheck(
            connection.target, connection.command_timeout, revision, find_neighbors
        )

    async def require_room(self, *, in_steps: bool = True) -> None:
        """Raise CompactionRefused if a disk could fill. Raises EtcdError.

        With `in_steps`, the caller's steps fit the disks, so only an etcd under NOSPACE is checked.
        """
        lacking = await self._check.why_copies_may_not_fit(self._cluster, in_steps=in_steps)
        if not lacking:
            return
        then = "Then run this command again. --volume-size overrides a stated or measured size."
        raise CompactionRefused(NoDiskSpace.reason, f"{lacking}. {then}")

    async def _find_neighbors(self, meter: CompactionMeter, revision: int) -> ValueSizes:
        """Scan etcd for the live values that lie next to the revisions that will be deleted."""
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
                return await meter.read_neighbor_values(compacted, revision, deleted)


async def warn_of_slow_steps(compaction: SteppedCompaction, revision: int) -> None:
    """Warn if the steps will take long because a backup may be running, and say what is quicker."""
    if await compaction.is_full():
        return
    slow = await compaction.predict_slow_steps()
    if slow is None:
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
    """Return why `etcdmaint compact` may refuse for lack of room, and what to do then, or "".

    Where that command would scan etcd, this estimates from the sample `live`, or from a new one. Raises
    CompactionRefused if a disk could fill under NOSPACE, and EtcdError.
    """
    await DiskGuard(connection, cluster, state.revision).require_room()
    meter = CompactionMeter(connection, cluster, state.revision, print_warning=lambda _: None)
    if live is not None:
        meter.sampler.use(live, SystemClock().monotonic())
    compaction = SteppedCompaction(cluster, state.revision, meter, connection.command_timeout)
    allowance = await compaction.preview()
    # `revisions` is how many the first step could compact now.
    if allowance.revisions or allowance.covers_all:
        return ""
    if allowance.limited_by is LimitedBy.SNAPSHOT:
        way_out = "run it again when the backup has ended"
    elif meter.last_usage.limiting_disk_text:
        way_out = meter.last_usage.enlarge_advice
    else:
        way_out = f"run `{rescue_command(connection, interval)}`, which also defragments"
    return f"The next command may refuse, because {allowance.reason}. If it does, {way_out}."
