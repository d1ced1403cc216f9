"""Prepares the compaction of `etcdmaint compact`, and refuses it if it may fill the quota or a disk.

The command compacts as kube-apiserver does: it waits, and then takes part in one round of the election by which
API servers decide who compacts. The winner compacts everything at once. etcd copies pages while it compacts, so
near the quota that can raise NOSPACE. Before the round, we therefore compact the oldest revisions in small
steps, until the rest fits into one compaction.

`SteppedCompaction` sizes the steps, and answers with an allowance: how many revisions fit, and what limits
them. This file retries the steps, and turns an allowance that is too small into a refusal with advice.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from etcdmaint.cli.compaction.meter import (
    UNCHECKED_WARNING,
    FillsTooFast,
    WriteWatchingMeter,
)
from etcdmaint.cli.compaction.stepping import (
    BACKUP_RUNS,
    NO_ROOM,
    RETRY_SECONDS,
    CompactionRefused,
    DiskGuard,
    rescue_command,
    warn_of_slow_steps,
)
from etcdmaint.cli.console import print_note
from etcdmaint.cli.progress import show_activity
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.compaction.election import ElectionState
from etcdmaint.compaction.steps.decision import CompactionAllowance, LimitedBy
from etcdmaint.compaction.steps.stepped import (
    SteppedCompaction,
    needs_no_steps,
)
from etcdmaint.errors import EtcdmaintError, NoDiskSpace
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.health.consistency import MembersDiffer, require_same_data
from etcdmaint.quantities import format_count
from etcdmaint.storage.scan import MAX_FAILURES, TRANSIENT_ERRORS

# Until a step has been taken, none may be needed at all, so a failing measurement is not retried for long.
_MAX_FAILURES_BEFORE_FIRST_STEP: Final = 2


class StepsBeforeRound:
    """Takes the steps of one `etcdmaint compact`.

    The command calls `rehearse` before its wait, so that it refuses early, `sample` during the wait, and `take`
    after it. `state` is the election as read before the wait, and `state.revision` is the revision to compact
    to. `interval` is the wait in seconds.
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
        self._disks = DiskGuard(connection, cluster, state.revision)
        self._meter = WriteWatchingMeter(connection, cluster, state.revision)
        self._compaction = SteppedCompaction(cluster, state.revision, self._meter, self._timeout)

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

        The estimate comes from a sample. If no step fits by that, a scan of etcd may still find room. A dry run
        sets `always_scan`, to scan and to handle a failed measurement just as the real steps would.

        Raises CompactionRefused, except because of a backup, which may end during the wait. Raises EtcdError.
        """
        await self._disks.require_room()
        # A `SteppedCompaction` decides only once how much room it leaves to other clients. The real one has to
        # decide that after the wait, so the rehearsal gets its own.
        rehearsal = SteppedCompaction(
            self._cluster, self._state.revision, self._meter, self._timeout
        )
        try:
            allowance = await rehearsal.preview(may_scan=always_scan)
            if _has_no_room(allowance) and not always_scan:
                allowance = await rehearsal.preview(may_scan=True)
        except EtcdmaintError as error:
            if always_scan:
                await self._refuse_or_warn_unmeasured(error)
            return None
        if _has_no_room(allowance):
            raise self.refusal(allowance)
        return allowance

    def refusal(self, allowance: CompactionAllowance) -> CompactionRefused:
        """Return the refusal of a compaction that the quota or a disk has no room for."""
        if allowance.limited_by is LimitedBy.SNAPSHOT:
            return CompactionRefused(
                BACKUP_RUNS,
                f"a compaction may fill {self._limited_resource}, because {allowance.reason}. "
                "Run this command again when the backup has ended.",
            )
        return self._no_room_refusal(allowance.reason)

    @property
    def _limited_resource(self) -> str:
        return "the disk" if self._meter.last_usage.limiting_disk_text else "the quota"

    def _no_room_refusal(self, reason: str) -> CompactionRefused:
        """Return a refusal with advice for the disk or the quota, whichever was last measured as the limit."""
        if (usage := self._meter.last_usage).limiting_disk_text:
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

    async def _refuse_or_warn_unmeasured(self, error: EtcdmaintError) -> None:
        """Decide whether the compaction may go on although `error` has kept us from measuring or stepping.

        Refuse if the last measurement showed too little room for one whole compaction, or if that could fill a
        disk. Otherwise nothing is known against it, so only warn.
        """
        if not needs_no_steps(self._meter.last_usage):
            cause = str(error).rstrip(".")
            raise self._no_room_refusal(f"its copies cannot be measured: {cause}") from error
        await self._disks.require_room(in_steps=False)
        print_note(f"{UNCHECKED_WARNING} {error}")

    async def sample(self) -> None:
        """Warn if the steps will be slow. That also samples the values, before clients can delete them.

        The compaction keeps a value that is deleted during the wait, and so may have to copy it.
        """
        with suppress(EtcdmaintError):
            await warn_of_slow_steps(self._compaction, self._state.revision)

    async def take(self) -> None:
        """Take steps until the rest fits into the single compaction of the election's round.

        Raises CompactionRefused if the rest may not fit, MembersDiffer, and EtcdError.
        """
        compaction = self._compaction
        target_revision = self._state.revision
        await self._disks.require_room()
        self._meter.watch_writes()
        too_small_allowance = None
        try:
            with show_activity(
                lambda: f"compacting to revision {target_revision}: at {compaction.compacted}"
            ):
                too_small_allowance = await self._take_steps()
        except MembersDiffer:
            raise
        except FillsTooFast:
            raise self._no_room_refusal("etcd fills too fast for steps") from None
        except EtcdmaintError as error:
            await self._refuse_or_warn_unmeasured(error)
        finally:
            # Also after Ctrl-C: that history is gone, and the next run goes on from there.
            if steps := compaction.steps:
                took = format_count(steps, "step", "steps")
                print_note(
                    f"compacted to revision {self.compacted} in {took}, to stay within {self._limited_resource}"
                )
        if too_small_allowance:
            raise self.refusal(too_small_allowance)
        # NOSPACE may have been armed meanwhile, and the quota then limits nothing.
        await self._disks.require_room()

    async def _take_steps(self) -> CompactionAllowance | None:
        """Take all steps but the last, with retries. Return the allowance if the rest may not fit."""
        compaction = self._compaction
        failures = 0
        while True:
            steps_before = compaction.steps
            try:
                if failures:
                    # Members may have come and gone since the last attempt.
                    await self._cluster.refresh()
                    await require_same_data(self._cluster, timeout=self._timeout)
                return await compaction.take_all_but_last_step(self._state.version)
            except MembersDiffer:
                raise
            except TRANSIENT_ERRORS:
                # An error such as a timeout may pass. Count only failures without a step between them.
                failures = failures + 1 if compaction.steps == steps_before else 1
                max_failures = MAX_FAILURES if compaction.steps else _MAX_FAILURES_BEFORE_FIRST_STEP
                if failures > max_failures:
                    raise
            await asyncio.sleep(RETRY_SECONDS)


def _has_no_room(allowance: CompactionAllowance) -> bool:
    """Whether not even one revision fits, for another cause than a running backup."""
    return allowance.limited_by is LimitedBy.QUOTA and not allowance.revisions
