"""Compacts up to a revision in several steps, where one compaction could take the file past the quota.

A compaction copies each page from which it deletes a revision, and the file can grow by those *copies*. A
*step* compacts only as many revisions as have room. Before each step, the members are measured again. The
commands that compact, purge or rewrite values use `SteppedCompaction`, through `cli/compaction/stepping.py`.

Compactors hold an *election* by writing compact_rev_key, and only the last step takes part in it. Each write of
compact_rev_key costs the regular compactor a round, and every step walks all keys. So where steps are slow,
that compactor still comes, and has less to do.

`usage.spare` is by how many bytes the file is below the quota, or the free space of a disk that fills first.
The *reserve* is the part of that which is left to other clients.

A *backup* is the read of a snapshot, during which no page is freed. A member's /metrics may
show only an *open read*, which can be a backup or range requests: that counts as `BackupState.UNKNOWN`. A
verdict has the `revisions` that fit now, and the `limited_by` that keeps it from taking all.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Collection
from dataclasses import replace
from functools import partial
from typing import Final, Protocol

from etcdmaint.compaction.election import (
    ALWAYS_COMPACTED,
    PHYSICAL_TIMEOUT_SECONDS,
    ElectionState,
    run_round_on_any_voter,
    wait_for_compaction,
)
from etcdmaint.compaction.manual import History, read_history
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
    Commit,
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
# A backup that takes longer may never end, and `compact` has to.
_BACKUP_WAIT_SECONDS: Final = 300.0


def needs_no_steps(usage: QuotaUsage) -> bool:
    """Return whether the quota has room for a copy of all that is in use, so that any compaction fits."""
    return allowed_compaction(
        CompactionSpace(
            free_bytes=usage.bytes_below_quota - purge_reserve(usage), in_use=usage.in_use
        )
    ).covers_all


def _room(usage: QuotaUsage, free: int, beside: ValueSizes | None) -> CompactionSpace:
    """Describe the room for a step. `beside` has the values next to the old revisions, if they were scanned."""
    return CompactionSpace(
        free_bytes=free,
        in_use=usage.in_use,
        values=usage.values,
        neighbor_values=beside,
        max_share_per_step=STEP_SHARE,
    )


class NoStepFits(ClusterNotHealthy):
    """Not even one revision has room for its copies. The command adds what to do."""

    def __init__(self, usage: QuotaUsage) -> None:
        super().__init__(
            "NoRoom",
            f"etcd has no room for the pages that a compaction copies. {usage.shortage_text}.",
        )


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

    `_plan` keeps state between steps: the last measurement (`_usage`), the reserve, which is chosen once, and
    the last scan's sizes of the values next to old revisions (`_neighbors`). `allowed_compaction` says how many
    revisions of a `HistoryToCompact`, the history that is left, fit into a `CompactionSpace`.

    Under NOSPACE, the rest is compacted at once. `require_disk` is called first, and may raise.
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
        self._neighbors: ValueSizes | None = None
        self._usage = QuotaUsage()
        self._reserve = self._next_scan_step = 0
        self._in_use_before_steps = 0
        self._read_awaited_until: float | None = None
        self._members_with_possible_backup = set[int]()
        self.compacted = self.steps = self.stepped_to = 0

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
            with contextlib.suppress(RevisionCompacted):
                if (verdict := await self._plan(history, voters)) is None:
                    continue
                if verdict.limited_by is LimitedBy.SNAPSHOT:
                    await self._wait_for_snapshot(voters, self._usage.bytes_below_quota)
                elif verdict.revisions:
                    await self._take_step(voters, history, verdict.revisions)
                else:
                    raise NoStepFits(self._usage)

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
        verdict = None
        while verdict is None:
            verdict = await self._plan(
                history,
                voters,
                is_preview=True,
                assume_possible_backup=assume_possible_backup,
                may_scan=may_scan,
            )
        return verdict

    async def predict_slow_steps(self) -> SlowSteps | None:
        """Predict the steps, if they are slow because a backup cannot be ruled out. Raises EtcdError."""
        history = await read_voter_history(self._cluster, self._timeout)
        usage = await self._store.usage()
        if history.revision < self._revision or self._is_done(history) or needs_no_steps(usage):
            return None
        voters = await self._answering_voters()
        room = _room(usage, usage.bytes_below_quota - initial_reserve_bytes(usage), None)
        backlog = await self._backlog(history, usage, voters, BackupState.UNKNOWN)
        if (slow := slow_steps(room, backlog)) is None:
            return None
        backups = await ask_for_backups(self._cluster, voters, self._commit)
        if combined_backup_state(backups.values()) is not BackupState.UNKNOWN:
            return None
        unverified = [each for each in backups if backups[each] is BackupState.UNKNOWN] or voters
        member = next(each for each in self._cluster.members if each.id in unverified)
        without_backup = await self._decide_step(
            voters[member.id], room, replace(backlog, assume_snapshot=False)
        )
        return replace(
            slow, member=member, has_open_read=bool(backups), fits_at_once=without_backup.covers_all
        )

    async def take_all_but_last_step(self, key_version: int) -> CompactionAllowance | None:
        """Take every step but the last, which is the caller's round of the election. Raises EtcdError.

        Return the verdict if the rest may not fit, else None. It is None too once that round will compact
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
            with contextlib.suppress(RevisionCompacted):
                if (verdict := await self._plan(history, voters)) is None:
                    continue
                if verdict.limited_by is LimitedBy.SNAPSHOT and waits_for_backup:
                    waits_for_backup = await self._backup_ends_soon(voters)
                elif verdict.covers_all or not verdict.revisions:
                    return None if verdict.covers_all else verdict
                else:
                    await self._take_step(voters, history, verdict.revisions)

    async def _take_step(
        self, voters: dict[int, MemberClient], history: History, step: int
    ) -> None:
        """Compact `step` more revisions, and count the step."""
        if not self.steps:
            self._in_use_before_steps = self._usage.in_use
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
    ) -> CompactionAllowance | None:
        """Return how far to compact now, or None if the store was scanned, and has to be measured again.

        A preview makes no member commit. If the quota limits the step, this tries in order:
        to wait for an open read, to scan for a better bound, to assume no backup, to use the last reserve, and
        to take one revision that has deleted many keys.
        """
        wanted = self._revision - self.compacted
        if await self.is_full():
            if self._require_disk:
                await self._require_disk()
            return allowed_compaction(
                CompactionSpace(nospace_armed=True),
                HistoryToCompact(wanted, history.uncompacted_revisions),
            )
        usage = self._usage = await self._store.usage()
        if needs_no_steps(usage):
            return CompactionAllowance(wanted)
        self._reserve = self._reserve or initial_reserve_bytes(usage)
        free = usage.bytes_below_quota - self._reserve
        backups = await self._backups(voters, None if is_preview else self._commit)
        backup = combined_backup_state(backups.values())
        backlog = await self._backlog(history, usage, voters, backup)
        member = next(iter(voters.values()))
        room = replace(
            _room(usage, free, self._neighbors), snapshot_in_progress=backup is BackupState.YES
        )
        verdict = await self._decide_step(member, room, backlog)
        if verdict.limited_by is not LimitedBy.QUOTA:
            return verdict
        shows_read = BackupState.UNKNOWN in backups.values() and not is_preview
        if shows_read and self._waits_for_read(usage, verdict):
            return partial_allowance(0, replace(room, snapshot_in_progress=True))
        # Without a scan, the largest values are assumed to be copied. A scan pays off if many steps are left.
        is_small = verdict.revisions * _FEW_STEPS < wanted
        if may_scan and self.steps >= self._next_scan_step and is_small and free > 0:
            deleted = await net_deleted_keys(member, self.compacted, self._revision, self._timeout)
            self._neighbors = await self._store.read_neighbor_values(
                self.compacted, self._revision, deleted
            )
            # Large values stop counting once the steps have passed them, which only a new scan shows.
            # Other clients use up the room meanwhile, so the steps get at least as much time first.
            cost = max(_FEW_STEPS, usage.values.total_bytes // _BYTES_SCANNED_IN_A_STEP)
            # `cost` is a scan's time in steps. For example, at a cost of 10, scans come after 0, 10, 30 and 70
            # steps.
            self._next_scan_step = 2 * self.steps + cost
            return None
        if not verdict.revisions and backup is BackupState.UNKNOWN and not assume_possible_backup:
            # A backup that is not ruled out makes the steps smaller, but is no reason to refuse.
            backlog = replace(backlog, assume_snapshot=False)
            verdict = await self._decide_step(member, room, backlog)
        if not verdict.revisions:
            # A purge may have left only the smallest reserve. Go down to that only for a step that takes all:
            # further steps would take the rest of the room from other clients.
            last_room = replace(
                room, free_bytes=usage.bytes_below_quota - purge_reserve(usage, last_resort=True)
            )
            if (whole := await self._decide_step(member, last_room, backlog)).covers_all:
                return whole
            if may_scan and await self._bulk_deletion_fits(member, free, backlog):
                return CompactionAllowance(wanted) if wanted == 1 else partial_allowance(1, room)
        return verdict

    async def _backups(
        self, voters: Collection[int], commit: Commit | None
    ) -> dict[int, BackupState]:
        """Return for each member whose /metrics can be read whether a backup is being read from it.

        Those decide for all members, since k3s serves each member's /metrics only on its own host. A member
        whose /metrics are lost stays in the answer as unknown, unless they had last ruled out a backup.
        """
        answers = dict.fromkeys(
            self._members_with_possible_backup.intersection(voters), BackupState.UNKNOWN
        )
        answers |= await ask_for_backups(self._cluster, voters, commit)
        self._members_with_possible_backup = {
            each for each in answers if answers[each] is not BackupState.NO
        }
        return answers

    def _waits_for_read(self, usage: QuotaUsage, verdict: CompactionAllowance) -> bool:
        """Return whether to wait for an open read as for a backup, because steps free nothing or do not fit.

        The read may also be range requests that overlap without end. So the first True starts a time limit.
        """
        added = usage.in_use - self._in_use_before_steps if self.steps else 0
        # A step fits, and the steps so far have added little to the bytes in use, so their pages are being
        # freed.
        if verdict.revisions and added <= UNFREED_QUOTA_SHARE * usage.quota:
            return False
        if self._read_awaited_until is None:
            self._read_awaited_until = asyncio.get_running_loop().time() + _BACKUP_WAIT_SECONDS
        return self._is_read_awaited

    @property
    def _is_read_awaited(self) -> bool:
        return asyncio.get_running_loop().time() < (self._read_awaited_until or 0)

    async def is_full(self) -> bool:
        """Whether NOSPACE is armed. Raises EtcdError."""
        _, alarms = await ask_any_voter(
            self._cluster, lambda voter: voter.alarms(timeout=self._timeout)
        )
        return any(alarm.kind is AlarmKind.NOSPACE for alarm in alarms)

    async def _backlog(
        self, history: History, usage: QuotaUsage, voters: Collection[int], backup: BackupState
    ) -> HistoryToCompact:
        """Describe the history that is left to compact."""
        pages = await asyncio.gather(*(self._cluster.metrics(each) for each in voters))
        puts = max((page.puts or 0 for page in pages if page), default=0)
        return HistoryToCompact(
            self._revision - self.compacted,
            history.uncompacted_revisions,
            keys_per_revision=keys_per_revision(usage.values.count, puts, history.revision),
            assume_snapshot=backup is not BackupState.NO,
        )

    async def _commit(self, member_id: int) -> None:
        """Have a member commit. It does so before it refuses this request, and changes no key."""
        member = self._cluster.client(member_id)
        with contextlib.suppress(RevisionCompacted):
            await member.compact(ALWAYS_COMPACTED, physical=True, timeout=PHYSICAL_TIMEOUT_SECONDS)

    async def _backup_ends_soon(self, voters: Collection[int]) -> bool:
        """Wait for a backup for a limited time. Return False if the time has run out."""
        try:
            async with asyncio.timeout(_BACKUP_WAIT_SECONDS):
                await self._wait_for_snapshot(voters, self._usage.bytes_below_quota)
        except TimeoutError:
            return False
        return True

    async def _wait_for_snapshot(self, voters: Collection[int], spare: int) -> None:
        """Wait until no snapshot is read, another client compacts, etcd is full, or more than `spare` is free.

        Members are made to commit only while an open read is taken for a backup: a commit shows if it has
        ended.
        """
        compacted = self.compacted
        while not (await self.is_done() or self.compacted != compacted or await self.is_full()):
            await self._store.wait_for_snapshot()
            commit = self._commit if self._is_read_awaited else None
            answers = (await self._backups(voters, commit)).values()
            is_read = BackupState.YES in answers or (
                self._is_read_awaited and BackupState.UNKNOWN in answers
            )
            if not is_read or (await self._store.usage()).bytes_below_quota > spare:
                return

    async def _bulk_deletion_fits(
        self, member: MemberClient, free: int, to_compact: HistoryToCompact
    ) -> bool:
        """Return whether the next revision has deleted many keys, and copies of just their neighbors fit."""
        first = self.compacted
        last = self.compacted + 1
        if (lost := await net_deleted_keys(member, first, last, self._timeout)) <= 1:
            return False
        beside = await self._store.read_neighbor_values(first, last, lost)
        return allowed_compaction(
            CompactionSpace(free_bytes=free, values=beside),
            replace(to_compact, revisions_to_compact=1, mass_deleted_keys=lost),
        ).covers_all

    async def _decide_step(
        self, member: MemberClient, room: CompactionSpace, to_compact: HistoryToCompact
    ) -> CompactionAllowance:
        """Return the step that fits, made smaller if its revisions have deleted many keys at once."""

        def fits(step: int, bulk: int) -> bool:
            return allowed_compaction(
                room, replace(to_compact, revisions_to_compact=step, mass_deleted_keys=bulk)
            ).covers_all

        verdict = allowed_compaction(room, to_compact)
        step = await halve_for_mass_deletion(
            member, self.compacted, verdict.revisions, fits, self._timeout
        )
        return verdict if step == verdict.revisions else partial_allowance(step, room)

    async def _compact(self, voters: list[MemberClient], history: History, revision: int) -> None:
        """Compact to a revision. The last step goes through the election, unless the key announces it."""
        if revision < self._revision or (history.key_revision or 0) >= revision:
            await voters[0].compact(revision, timeout=self._timeout)
            return
        state = ElectionState(history.key_version, revision)
        if error := (
            await run_round_on_any_voter(voters, state, timeout=self._timeout, once=True)
        ).error:
            raise error
