"""Compacts up to a revision in several steps, where one compaction could take the file past the quota.

etcd copies each page from which a compaction deletes a revision, so the file can grow before any space is
freed, and raise NOSPACE. Each step therefore compacts only as many revisions as have space for their copies,
and the next step reuses the pages that it has freed. While a backup (a snapshot download) is being read, no
page is freed, so the steps wait for it.

kube-apiserver's compactors elect who compacts next by writing compact_rev_key, and each such write makes the
others skip a round. Only our last step writes that key. Every step walks all keys, so the steps can be slow.
The regular compaction then still comes, and has less to do.

`SteppedCompaction` repeats two things: `_plan` measures the members and chooses a step, and `_take_step`
compacts. The arithmetic is in `decision.py`. The commands that compact, purge or rewrite values use all this
through `cli/compaction/stepping.py`.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, replace
from functools import partial
from typing import Final, Protocol

from etcdmaint.compaction.election import (
    PHYSICAL_TIMEOUT_SECONDS,
    ElectionState,
    run_round_on_any_voter,
    wait_for_compaction,
)
from etcdmaint.compaction.manual import History, read_history
from etcdmaint.compaction.steps.backup_watch import BackupWatch
from etcdmaint.compaction.steps.decision import (
    CompactionAllowance,
    CompactionSpace,
    LimitedBy,
    allowed_compaction,
    partial_allowance,
)
from etcdmaint.compaction.steps.slow_steps import SlowSteps, slow_steps
from etcdmaint.compaction.steps.step_size import (
    STEP_SHARE,
    HistoryToCompact,
    halve_for_mass_deletion,
    initial_reserve_bytes,
    keys_per_revision,
    net_deleted_keys,
)
from etcdmaint.errors import ClusterNotHealthy, MemberUnreachable, RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter, voter_clients
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health.backups import (
    UNFREED_QUOTA_SHARE,
    BackupState,
    ask_for_backups,
    combined_backup_state,
)
from etcdmaint.health.room.fit import (
    QuotaUsage,
    ValueSizes,
    purge_reserve,
)

# Scanning the whole store takes about as long as so many compactions, which each walk all keys.
_FEW_STEPS: Final = 10
# With large values it takes longer: a scan at 20 MiB/s gets this far in a quick step of 0.1 s.
_BYTES_SCANNED_IN_A_STEP: Final = 2 << 20
# The limit of a wait for a backup that may never end, so that the command does not hang.
_BACKUP_WAIT_SECONDS: Final = 300.0


def needs_no_steps(usage: QuotaUsage) -> bool:
    """Return whether the quota has room for a copy of all that is in use, so that any compaction fits."""
    return allowed_compaction(
        CompactionSpace(
            free_bytes=usage.bytes_below_quota - purge_reserve(usage), in_use=usage.in_use
        )
    ).covers_all


def _space_for_step(
    usage: QuotaUsage, free_bytes: int, neighbors: ValueSizes | None
) -> CompactionSpace:
    """Describe the space for a step. `neighbors` are the values next to the old revisions, if scanned."""
    return CompactionSpace(
        free_bytes=free_bytes,
        in_use=usage.in_use,
        values=usage.values,
        neighbor_values=neighbors,
        max_share_per_step=STEP_SHARE,
    )


class NoStepFits(ClusterNotHealthy):
    """Not even one revision has room for its copies. The command adds what to do."""

    def __init__(self, usage: QuotaUsage) -> None:
        super().__init__(
            "NoRoom",
            f"etcd has no room for the pages that a compaction copies. {usage.shortage_text}.",
        )


class _MeasureAgain(Exception):
    """Planning has scanned the store. Clients went on writing meanwhile, so it has to start over."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Measurement:
    """What one step is planned by."""

    usage: QuotaUsage
    member: MemberClient
    """The member that is asked how many keys were deleted."""
    free_bytes: int
    """By how much the file may grow: the bytes below the quota, less the reserve for other clients."""
    space: CompactionSpace
    to_compact: HistoryToCompact
    has_open_read: bool
    """Whether some member may have an open read, of which it is unknown if it is a backup."""
    is_backup_unknown: bool
    """Whether a backup is neither shown nor ruled out, for example because no /metrics can be read."""


class Store(Protocol):
    """Measures etcd for a compaction in steps, and waits for it. The command provides it."""

    async def usage(self) -> QuotaUsage:
        """Measure the members that answer."""

    async def read_neighbor_values(
        self, compacted: int, revision: int, deleted_keys: float
    ) -> ValueSizes:
        """Scan the store, and return the values that a compaction between these revisions can copy."""

    async def wait_for_snapshot(self) -> None:
        """Wait a moment, because a client or a member reads a snapshot."""


async def read_voter_history(cluster: ClusterClient, timeout: float | None = None) -> History:
    """Return the history of any voter. Raises EtcdError."""
    return (await ask_any_voter(cluster, partial(read_history, timeout=timeout)))[1]


class SteppedCompaction:
    """Compacts one cluster up to `revision`. `timeout` is the seconds for a usual request.

    `run` takes all steps, and `take_all_but_last_step` all but the last. `compacted` is the revision to which
    any client has compacted. `steps` counts this object's own steps, and `stepped_to` is the revision of its
    last one.

    Under NOSPACE, growing past the quota does no further harm, so the rest is compacted at once. A full disk
    would, so `require_disk` is called first, and may raise.
    """

    def __init__(
        self,
        cluster: ClusterClient,
        revision: int,
        store: Store,
        timeout: float,
        require_disk: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._require_disk = require_disk
        self._cluster = cluster
        self._revision = revision
        self._store = store
        self._timeout = timeout
        self._backups = BackupWatch(cluster, max_wait_seconds=_BACKUP_WAIT_SECONDS)
        self._last_usage = QuotaUsage()
        self._reserve_bytes = 0
        self._scanned_neighbors: ValueSizes | None = None
        self._next_scan_step = 0
        self._in_use_before_steps = 0
        self.compacted = 0
        self.steps = 0
        self.stepped_to = 0

    async def is_done(self) -> bool:
        """Whether any client has compacted that far. Raises EtcdError."""
        return self._is_done(await read_voter_history(self._cluster, self._timeout))

    def _is_done(self, history: History) -> bool:
        """Return whether history is compacted far enough, and update `compacted`. Raises after a restore."""
        if history.revision < self._revision:
            raise ClusterNotHealthy(
                "Restored",
                f"etcd was at revision {self._revision} before and is younger now, perhaps restored from a "
                "snapshot. Run this again",
            )
        # Revision 1 is the empty store: a compaction to it cannot be seen.
        self.compacted = max(history.compacted_revision, 1)
        return self.compacted >= self._revision

    async def run(self) -> None:
        """Take steps until the revision is compacted, and the members that answer have freed the pages.

        It can be called again after an error. Raises EtcdError and NoStepFits.
        """
        while True:
            voters = await self._answering_voters()
            await wait_for_compaction(voters.values(), PHYSICAL_TIMEOUT_SECONDS)
            history = await read_voter_history(self._cluster, self._timeout)
            if self._is_done(history):
                return
            # RevisionCompacted means that another client has compacted meanwhile. The step is planned again.
            with contextlib.suppress(RevisionCompacted, _MeasureAgain):
                allowance = await self._plan(history, voters)
                if allowance.limited_by is LimitedBy.SNAPSHOT:
                    await self._wait_for_backup(voters)
                elif allowance.revisions:
                    await self._take_step(voters, history, allowance.revisions)
                else:
                    raise NoStepFits(self._last_usage)

    async def preview(
        self, *, assume_possible_backup: bool = False, may_scan: bool = False
    ) -> CompactionAllowance:
        """Return how far the first step would go, by a sample. It only reads. Raises EtcdError.

        With `assume_possible_backup`, a step counts only if it fits beside any backup that is not ruled out.
        With `may_scan`, the store is scanned for a better bound wherever a real step would do so.
        """
        history = await read_voter_history(self._cluster, self._timeout)
        if history.revision < self._revision or self._is_done(history):
            return CompactionAllowance(0)
        voters = await self._answering_voters()
        while True:
            with contextlib.suppress(_MeasureAgain):
                return await self._plan(
                    history,
                    voters,
                    is_preview=True,
                    assume_possible_backup=assume_possible_backup,
                    may_scan=may_scan,
                )

    async def predict_slow_steps(self) -> SlowSteps | None:
        """Predict the steps, if they are slow because a backup cannot be ruled out. Raises EtcdError."""
        history = await read_voter_history(self._cluster, self._timeout)
        usage = await self._store.usage()
        if history.revision < self._revision or self._is_done(history) or needs_no_steps(usage):
            return None
        voters = await self._answering_voters()
        free_bytes = usage.bytes_below_quota - initial_reserve_bytes(usage)
        space = _space_for_step(usage, free_bytes, neighbors=None)
        to_compact = await self._history_to_compact(history, usage, voters, BackupState.UNKNOWN)
        if (slow := slow_steps(space, to_compact)) is None:
            return None
        backups = await ask_for_backups(self._cluster, voters, self._backups.commit)
        if combined_backup_state(backups.values()) is not BackupState.UNKNOWN:
            return None
        unverified = [each for each in backups if backups[each] is BackupState.UNKNOWN] or voters
        member = next(each for each in self._cluster.members if each.id in unverified)
        without_backup = await self._decide_step(
            voters[member.id], space, replace(to_compact, assume_snapshot=False)
        )
        return replace(
            slow, member=member, has_open_read=bool(backups), fits_at_once=without_backup.covers_all
        )

    async def take_all_but_last_step(self, key_version: int) -> CompactionAllowance | None:
        """Take every step but the last, which the caller takes by writing compact_rev_key. Raises EtcdError.

        Return the allowance if the rest may not fit, else None. Also return None once the caller would compact
        nothing: if compact_rev_key no longer has this version, or etcd was restored or compacted that far.
        """
        # The loop first waits for earlier compactions. That wait can block writes behind a long read, so the
        # loop is skipped if no step is needed.
        if not self.steps and (await self.preview(assume_possible_backup=True)).covers_all:
            return None
        waits_for_backup = True
        while True:
            voters = await self._answering_voters()
            await wait_for_compaction(voters.values(), PHYSICAL_TIMEOUT_SECONDS)
            history = await read_voter_history(self._cluster, self._timeout)
            is_restored = history.revision < self._revision
            if is_restored or self._is_done(history) or history.key_version != key_version:
                return None
            with contextlib.suppress(RevisionCompacted, _MeasureAgain):
                allowance = await self._plan(history, voters)
                if allowance.limited_by is LimitedBy.SNAPSHOT and waits_for_backup:
                    waits_for_backup = await self._backup_ends_soon(voters)
                elif allowance.covers_all:
                    return None
                elif not allowance.revisions:
                    return allowance
                else:
                    await self._take_step(voters, history, allowance.revisions)

    async def _take_step(
        self, voters: dict[int, MemberClient], history: History, step: int
    ) -> None:
        """Compact `step` more revisions, and count the step."""
        if not self.steps:
            self._in_use_before_steps = self._last_usage.in_use
        await self._compact(list(voters.values()), history, self.compacted + step)
        self.compacted = self.stepped_to = self.compacted + step
        self.steps += 1

    async def _answering_voters(self) -> dict[int, MemberClient]:
        statuses = await self._cluster.statuses(self._timeout)
        voters = voter_clients(self._cluster).items()
        if answering := {
            member_id: voter
            for member_id, voter in voters
            if isinstance(statuses.get(member_id), MemberStatus)
        }:
            return answering
        raise MemberUnreachable("no etcd member answers")

    async def _plan(
        self,
        history: History,
        voters: dict[int, MemberClient],
        *,
        is_preview: bool = False,
        assume_possible_backup: bool = False,
        may_scan: bool = True,
    ) -> CompactionAllowance:
        """Measure the members, and return how far to compact now. Raises _MeasureAgain after a scan.

        The options are those of `preview`. A preview only reads, so it makes no member commit.
        """
        revisions_left = self._revision - self.compacted
        if await self.is_full():
            if self._require_disk:
                await self._require_disk()
            return allowed_compaction(
                CompactionSpace(nospace_armed=True),
                HistoryToCompact(revisions_left, history.uncompacted_revisions),
            )
        self._last_usage = await self._store.usage()
        if needs_no_steps(self._last_usage):
            return CompactionAllowance(revisions_left)
        measured = await self._measure(history, self._last_usage, voters, may_commit=not is_preview)
        allowance = await self._decide_step(measured.member, measured.space, measured.to_compact)
        if allowance.limited_by is not LimitedBy.QUOTA:
            return allowance

        # The quota limits the step. If an open read may be the cause, have the caller wait as for a backup.
        if measured.has_open_read and not is_preview and self._is_stuck(measured.usage, allowance):
            self._backups.suspect_backup()
            if self._backups.is_backup_suspected:
                return partial_allowance(0, replace(measured.space, snapshot_in_progress=True))
        # Without a scan, the largest values are assumed to be copied. A scan pays off if many steps are left.
        has_many_steps_left = allowance.revisions * _FEW_STEPS < revisions_left
        is_scan_due = self.steps >= self._next_scan_step
        if may_scan and is_scan_due and has_many_steps_left and measured.free_bytes > 0:
            await self._scan_neighbors(measured)
            raise _MeasureAgain
        if allowance.revisions:
            return allowance

        # Not even one revision fits, so be less careful.
        if measured.is_backup_unknown and not assume_possible_backup:
            # A backup that is not ruled out makes the steps smaller, but is no reason to refuse.
            to_compact = replace(measured.to_compact, assume_snapshot=False)
            measured = replace(measured, to_compact=to_compact)
            allowance = await self._decide_step(measured.member, measured.space, to_compact)
            if allowance.revisions:
                return allowance
        return await self._last_resort(measured, may_scan=may_scan) or allowance

    async def _measure(
        self,
        history: History,
        usage: QuotaUsage,
        voters: dict[int, MemberClient],
        *,
        may_commit: bool,
    ) -> _Measurement:
        """Ask the members for backups, and describe the space and the history for the next step."""
        # The reserve is chosen once. Otherwise it would shrink with each step that makes the file grow.
        self._reserve_bytes = self._reserve_bytes or initial_reserve_bytes(usage)
        free_bytes = usage.bytes_below_quota - self._reserve_bytes
        member_states = (await self._backups.states(voters, may_commit=may_commit)).values()
        backup = combined_backup_state(member_states)
        to_compact = await self._history_to_compact(history, usage, voters, backup)
        space = _space_for_step(usage, free_bytes, self._scanned_neighbors)
        return _Measurement(
            usage=usage,
            member=next(iter(voters.values())),
            free_bytes=free_bytes,
            space=replace(space, snapshot_in_progress=backup is BackupState.YES),
            to_compact=to_compact,
            has_open_read=BackupState.UNKNOWN in member_states,
            is_backup_unknown=backup is BackupState.UNKNOWN,
        )

    def _is_stuck(self, usage: QuotaUsage, allowance: CompactionAllowance) -> bool:
        """Return whether no step fits, or the bytes in use have grown as if the steps freed no pages."""
        added_bytes = usage.in_use - self._in_use_before_steps if self.steps else 0
        return not allowance.revisions or added_bytes > UNFREED_QUOTA_SHARE * usage.quota

    async def _scan_neighbors(self, measured: _Measurement) -> None:
        """Scan the store for the values that the remaining steps can copy, and schedule the next scan."""
        deleted_keys = await net_deleted_keys(
            measured.member, self.compacted, self._revision, self._timeout
        )
        self._scanned_neighbors = await self._store.read_neighbor_values(
            self.compacted, self._revision, deleted_keys
        )
        # Large values stop counting once the steps have passed them, which only a new scan shows. But other
        # clients use up the space during a scan, so the steps get at least as much time first. If a scan takes
        # as long as 10 steps, scans come after 0, 10, 30 and 70 steps.
        steps_per_scan = max(
            _FEW_STEPS, measured.usage.values.total_bytes // _BYTES_SCANNED_IN_A_STEP
        )
        self._next_scan_step = 2 * self.steps + steps_per_scan

    async def _last_resort(
        self, measured: _Measurement, *, may_scan: bool
    ) -> CompactionAllowance | None:
        """Return a step that fits although no usual one does, or None."""
        # A purge of many objects may have left only the smallest reserve. Go down to that only for a step that
        # compacts everything, because further steps would take the rest of the space from other clients.
        usage = measured.usage
        free_bytes = usage.bytes_below_quota - purge_reserve(usage, last_resort=True)
        allowance = await self._decide_step(
            measured.member, replace(measured.space, free_bytes=free_bytes), measured.to_compact
        )
        if allowance.covers_all:
            return allowance
        if may_scan and await self._bulk_deletion_fits(
            measured.member, measured.free_bytes, measured.to_compact
        ):
            is_last_revision = measured.to_compact.revisions_to_compact == 1
            if is_last_revision:
                return CompactionAllowance(1)
            return partial_allowance(1, measured.space)
        return None

    async def is_full(self) -> bool:
        """Whether NOSPACE is armed. Raises EtcdError."""
        _, alarms = await ask_any_voter(
            self._cluster, lambda voter: voter.alarms(timeout=self._timeout)
        )
        return any(alarm.kind is AlarmKind.NOSPACE for alarm in alarms)

    async def _history_to_compact(
        self, history: History, usage: QuotaUsage, voters: Collection[int], backup: BackupState
    ) -> HistoryToCompact:
        """Describe the history that is left to compact."""
        scrapes = await asyncio.gather(*(self._cluster.metrics(each) for each in voters))
        puts = max((scrape.puts or 0 for scrape in scrapes if scrape), default=0)
        return HistoryToCompact(
            self._revision - self.compacted,
            history.uncompacted_revisions,
            keys_per_revision=keys_per_revision(usage.values.count, puts, history.revision),
            assume_snapshot=backup is not BackupState.NO,
        )

    async def _backup_ends_soon(self, voters: Collection[int]) -> bool:
        """Wait for a backup for a limited time. Return False if the time has run out."""
        try:
            async with asyncio.timeout(_BACKUP_WAIT_SECONDS):
                await self._wait_for_backup(voters)
        except TimeoutError:
            return False
        return True

    async def _wait_for_backup(self, voters: Collection[int]) -> None:
        """Wait until the backup ends, another client compacts, etcd is full, or the file has more space."""
        compacted_before = self.compacted
        below_quota_before = self._last_usage.bytes_below_quota
        # `is_done` updates `self.compacted`.
        while not (
            await self.is_done() or self.compacted != compacted_before or await self.is_full()
        ):
            await self._store.wait_for_snapshot()
            if not await self._backups.is_backup_running(voters):
                return
            if (await self._store.usage()).bytes_below_quota > below_quota_before:
                return

    async def _bulk_deletion_fits(
        self, member: MemberClient, free_bytes: int, to_compact: HistoryToCompact
    ) -> bool:
        """Return whether the next revision has deleted many keys, and copies of just their neighbors fit."""
        first = self.compacted
        last = self.compacted + 1
        if (deleted_keys := await net_deleted_keys(member, first, last, self._timeout)) <= 1:
            return False
        neighbors = await self._store.read_neighbor_values(first, last, deleted_keys)
        return allowed_compaction(
            CompactionSpace(free_bytes=free_bytes, values=neighbors),
            replace(to_compact, revisions_to_compact=1, mass_deleted_keys=deleted_keys),
        ).covers_all

    async def _decide_step(
        self, member: MemberClient, space: CompactionSpace, to_compact: HistoryToCompact
    ) -> CompactionAllowance:
        """Return the step that fits, made smaller if its revisions have deleted many keys at once."""

        def fits(step: int, mass_deleted_keys: int) -> bool:
            return allowed_compaction(
                space,
                replace(to_compact, revisions_to_compact=step, mass_deleted_keys=mass_deleted_keys),
            ).covers_all

        allowance = allowed_compaction(space, to_compact)
        step = await halve_for_mass_deletion(
            member, self.compacted, allowance.revisions, fits, self._timeout
        )
        return allowance if step == allowance.revisions else partial_allowance(step, space)

    async def _compact(self, voters: list[MemberClient], history: History, revision: int) -> None:
        """Compact to a revision. The last step writes compact_rev_key, unless that names it or a later one."""
        if revision < self._revision or (history.key_revision or 0) >= revision:
            await voters[0].compact(revision, timeout=self._timeout)
            return
        state = ElectionState(history.key_version, revision)
        if error := (
            await run_round_on_any_voter(voters, state, timeout=self._timeout, once=True)
        ).error:
            raise error
