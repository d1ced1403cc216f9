"""Makes a full etcd accept writes again, for `etcdmaint rescue` and for quota protection.

It compacts history, defragments every member and disarms the alarm. Compaction comes first because a
defragmentation copies all that is in use, and a copy that fills the disk stops the member. It is left out
only where defragmenting alone is known to fit and to be enough. After an interruption it can begin again,
and it does so by itself while members come and go.

A *run* (`Runner`) is one pass over the members, which defragments them and then tries to disarm NOSPACE. A
rescue may need several. *Tickets* are keys that were written in advance, and serve as the lock while etcd
refuses writes. A *brake* stops the client that has filled etcd from creating more objects.

A liveness probe can restart the members of a full etcd at any time. `MemberPresence` remembers which
have answered, gone or come back. Once history is compacted, `RescueCompaction` (`_compaction`)
remembers to which `revision`, and which members are `compacted_member_ids`.
"""

from __future__ import annotations

import math
import shlex
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import KW_ONLY, dataclass, field, replace
from fractions import Fraction
from functools import partial
from typing import Any, TypeVar

from etcdmaint.api.vocabulary import MemberOutcome, MemberRole
from etcdmaint.clock import wait_for_event
from etcdmaint.defrag.cluster.view import PAUSED, ClusterConnection, Connect
from etcdmaint.defrag.ending import failed_only_by_skips
from etcdmaint.defrag.locking.lock import (
    blocking_lock_value,
    format_holder,
    format_lock_age,
    read_lock,
)
from etcdmaint.defrag.locking.retry import Retry
from etcdmaint.defrag.locking.tickets import TicketLock
from etcdmaint.defrag.notes import ABOUT_ALARM, NoteReason
from etcdmaint.defrag.presence import MemberPresence
from etcdmaint.defrag.record import MemberRow, RunOutcome, RunOver, RunResult
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.defrag.runner import Runner
from etcdmaint.errors import (
    EtcdError,
    EtcdmaintError,
    LockHeld,
    LockLost,
    NoDiskSpace,
    RPCTimeout,
    SpaceExceeded,
    StopRequested,
    UnsafeEtcdVersion,
)
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health.checks.availability import ArmedAlarm
from etcdmaint.health.consistency import MembersDiffer
from etcdmaint.health.defragmenting import DEFRAGMENTING, may_be_blocked
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.disk import Disk, disk_of
from etcdmaint.health.room.fit import disk_need, largest_copy, wal_of_history
from etcdmaint.health.room.quota import HEADROOM_LIMIT, NEARLY_FULL_SHARE
from etcdmaint.health.versions import refused_releases
from etcdmaint.protection.brakes.late_brake import BrakeOutcome, LateBrake
from etcdmaint.protection.rescue.history_cut import (
    HistoryCompactor,
    ProgressReporter,
    RescueCompaction,
)
from etcdmaint.quantities import format_duration

# A file with a smaller share of free pages is not worth a defragmentation.
_FREE_SHARE = Fraction(1, 10)
# More revisions than the ticket deletions of a few rescues add to the history.
_REVISIONS_OF_TICKETS = 50
# The endings of an attempt that a member can cause by going or coming back.
_TRANSIENT_ENDINGS = frozenset({RunOutcome.DEFERRED, RunOutcome.FAILED, RunOutcome.ALARM_LEFT})

_T = TypeVar("_T")


@dataclass(frozen=True, slots=True)
class RescuePreview:
    """What `Rescue.look` has found, before anything is changed.

    - `rows`: the members, as a dry run sees them. `members_with_nospace`: those whose NOSPACE alarm is armed.
    - `lock_holder`: who has the cluster's lock, which is to be broken.
    - `head_revision`: the newest revision. History is compacted to `compacted_revision`.
    - `live_keys`: the keys, which keep their newest revision; 0 if not counted.
    - `is_compaction_unpublished`: the other compactors do not know of `compacted_revision`, the last step of an
      earlier rescue.
    - `unsafe_versions`: the members' releases that may not be defragmented.
    - `has_enough_tickets`: there are enough tickets. `is_protection_on_hold`: quota protection leaves
      etcd full on purpose, because more writes could make a member's raft log exhaust its disk or memory.
    - `warnings`: what the defragmentations would note, if the rescue `collects_warnings`.
    """

    rows: tuple[MemberRow, ...] = ()
    members_with_nospace: tuple[str, ...] = ()
    lock_holder: str = ""
    head_revision: int = 0
    compacted_revision: int = 0
    live_keys: int = 0
    is_compaction_unpublished: bool = False
    unsafe_versions: tuple[str, ...] = ()
    has_enough_tickets: bool = False
    warnings: tuple[str, ...] = ()
    is_protection_on_hold: bool = False

    def drops_history(self, limit: Fraction = HEADROOM_LIMIT) -> bool:
        """Whether the rescue of this full etcd has to compact, if files may take `limit` of their quota."""
        return not all(
            row.reason == "WouldDefragment" or _is_small(row, limit) for row in self.rows
        )


@dataclass(frozen=True, slots=True)
class RescueOutcome:
    """How a rescue ended. `runs` are its runs in order. `compacted_revision` is 0 if no history was dropped."""

    ending: RunOutcome
    reason: str
    message: str
    runs: tuple[RunResult, ...] = ()
    compacted_revision: int = 0
    unsafe_versions: tuple[str, ...] = ()
    brake_outcome: BrakeOutcome | None = None
    """What became of the brake, if one was to be set."""

    @property
    def disarmed(self) -> bool:
        """Whether this rescue disarmed the alarm. A fast writer may have raised it again since."""
        return _disarmed(self.runs)

    @property
    def brake_failed(self) -> bool:
        """Whether a brake was to be set, and is not in force."""
        return self.brake_outcome is not None and not self.brake_outcome.is_in_force

    @property
    def notes_on_down_members(self) -> list[str]:
        """The notes of the last run on members that were down."""
        return _left_out(self.runs)

    @property
    def has_cut_off_member(self) -> bool:
        """Whether the last run found a member that cannot be reached, and arms NOSPACE again."""
        return bool(_last_notes(self.runs, NoteReason.MEMBER_CUT_OFF))


@dataclass(slots=True)
class Rescue:
    """One rescue: call `preview`, ask the person, then call `carry_out`. Quota protection calls only the last.

    `carry_out` repeats *attempts* (`_heal`), each of which may start several runs. `_runs`, `_compaction` and
    `_finished` last across attempts, so that a later one skips what is done. `history` reads, compacts and
    publishes revisions, and `reporter` prints or logs the progress.

    `preview` here is the read-only check. `deps.environment.look` reads the cluster's current settings.
    """

    deps: RunDependencies
    """Its request has the rule of the first run."""
    _: KW_ONLY
    history: HistoryCompactor
    reporter: ProgressReporter
    break_lock: bool = False
    connect: Connect = ClusterClient.connect
    tickets: TicketLock | None = None
    """The first run takes a ticket, which is held until the rescue ends."""
    collects_warnings: bool = False
    """Whether `preview` takes another dry run, for the warnings that a person needs before the question."""
    brake: LateBrake | None = None
    """It is set as soon as NOSPACE is disarmed. As it stops the writer, etcd needs less free space then: files
    may take `brake.limit` of the quota, which can be more than the usual 90 %."""
    before_defrag: Callable[[ClusterClient, MemberClient, int], Awaitable[None]] | None = None
    """It gets the compacted revision or 0, and raises RunOver if defragmenting the members cannot help."""
    on_wait: Callable[[], None] = lambda: None
    """It is called before the rescue waits for members that come and go."""
    without_alarm: bool = False
    """Whether to compact and defragment also if NOSPACE is not armed, or could be disarmed without that."""
    before_compaction: Callable[[ClusterClient], Awaitable[None]] | None = None
    """It is called right before history is dropped, and raises RunOver if that is not safe."""
    _braked: BrakeOutcome | None = field(default=None, init=False)
    _runs: list[RunResult] = field(default_factory=list, init=False)
    _unsafe: dict[str, str] = field(default_factory=dict, init=False)
    _presence: MemberPresence = field(init=False)
    _compaction: RescueCompaction = field(init=False)
    _finished: set[int] = field(default_factory=set, init=False)
    """The members that were defragmented, or did not need it, since history was dropped."""

    def __post_init__(self) -> None:
        self._compaction = RescueCompaction(self.deps, self.history, self.reporter, self._tickets)

    @property
    def _tickets(self) -> TicketLock:
        self.tickets = self.tickets or TicketLock(self.deps.clock, self.deps.timing)
        return self.tickets

    @property
    def statuses(self) -> tuple[MemberStatus, ...]:
        """The last status of each member that has answered since `preview` or `carry_out` began."""
        return tuple(self._presence.last_statuses.values())

    @property
    def blocked_seconds(self) -> float:
        """For how long its runs were seen to block members, also if `carry_out` has raised."""
        return sum(run.state.blocked_seconds or 0.0 for run in self._runs)

    async def preview(self) -> RescuePreview:
        """Return the state of the cluster and its alarms, and a dry run's rows. Change nothing.

        Raises RunOver if the rescue may not begin, and EtcdError if no member can be asked.
        """
        # Nothing is changed, so it need not wait for a member that it has seen.
        self._presence = MemberPresence(self.deps.clock, 0.0)
        async with ClusterConnection(
            self.deps.timing.dial_timeout, None, self.connect
        ) as connection:
            return await self._retry_while_members_change(
                partial(self._look, connection), connection
            )

    async def _look(self, connection: ClusterConnection) -> RescuePreview:
        rows = await self._dry_run(defragment=False)
        await connection.connect(await self.deps.environment.look())
        full = await self._members_with_nospace(connection)
        client = connection.client()
        tickets = await self._tickets.read(client)
        is_due = bool(full) or self.without_alarm
        holder = (await self._holder(client) or self._tickets.holder(tickets)) if is_due else ""
        if holder and not self.break_lock:
            raise RunOver(RunOutcome.HELD, LockHeld.reason, f"the cluster is held by {holder}")
        if self.without_alarm:
            await self._require_defragmentation(connection, is_full=bool(full))
        elif full:
            rows = await self._plan_without_compaction(connection) or rows
        compacted = await self.history.compacted(client)
        timeout = self.deps.timing.rpc_timeout
        keys = await client.range(b"\0", timeout=timeout)
        # Millions of keys take long to count, and only the plan shows their number.
        with suppress(RPCTimeout):
            keys = await client.range(b"\0", b"\0", count_only=True, timeout=timeout)
        return RescuePreview(
            rows=rows,
            members_with_nospace=full,
            lock_holder=holder,
            head_revision=keys.header.revision,
            compacted_revision=compacted,
            live_keys=keys.count,
            is_compaction_unpublished=not await self.history.is_told(client, compacted),
            unsafe_versions=tuple(self._unsafe),
            is_protection_on_hold=bool(full) and tickets.hold_is_recorded,
            has_enough_tickets=self._tickets.has_enough_tickets(tickets),
            warnings=await self._warnings() if is_due and self.collects_warnings else (),
        )

    async def _require_defragmentation(
        self, connection: ClusterConnection, *, is_full: bool
    ) -> None:
        """Raise RunOver if etcd takes writes, and no defragmentation could follow the compaction.

        The compaction may arm NOSPACE, and the rescue would then leave etcd worse than it found it.
        """
        await self._read_versions(connection)
        if is_full:
            return
        if self._unsafe:
            raise RunOver(
                RunOutcome.UNSAFE, UnsafeEtcdVersion.reason, "; ".join(self._unsafe.values())
            )
        planned = await self._run(
            dry_run=True, wait_limit_seconds=0.0, defragment=True, rule=DefragRule(all=True)
        )
        if planned.ending is not RunOutcome.DONE:
            raise planned.as_error()
        if not all(row.quota_bytes or row.role is MemberRole.LEARNER for row in planned.state.rows):
            field = (await self.deps.environment.look()).setting_names.quota
            message = f"the quota is not known, so NOSPACE might not be disarmed. Give {field}"
            raise RunOver(RunOutcome.FAILED, "QuotaUnknown", message)
        for reason, why in planned.state.obstacles.items():
            # The dry run takes history for part of the copy. `before_compaction` counts the live data instead.
            if reason != NoDiskSpace.reason:
                raise RunOver(RunOutcome.FAILED, reason, why)

    async def _warnings(self) -> tuple[str, ...]:
        """Return the notes of a dry run over all members, except those about the alarm."""
        dry_run = await self._run(
            dry_run=True, wait_limit_seconds=0.0, defragment=True, rule=DefragRule(all=True)
        )
        notes = [note for note in dry_run.state.notes if note.reason not in ABOUT_ALARM]
        if self.without_alarm:
            # `before_compaction` counts the live data, and refuses if a disk lacks room.
            lack_of_room = (NoteReason.OBSTACLE, NoDiskSpace.reason)
            notes = [note for note in notes if note.topic != lack_of_room]
        return tuple(note.text for note in notes)

    async def carry_out(self, grace_seconds: float) -> RescueOutcome:
        """Run the rescue, and return how it ended. It waits `grace_seconds` seconds before it drops history.

        Raises EtcdError where a step failed: what was done before stands, and it can be run again.
        """
        limit = self.deps.timing.absence_limit
        self._presence = self.deps.presence or MemberPresence(self.deps.clock, limit)
        self._presence.data_compared_at = -math.inf
        async with ClusterConnection(
            self.deps.timing.dial_timeout, None, self.connect
        ) as connection:
            try:
                await connection.connect(await self.deps.environment.look())
                return await self._heal_and_release(connection, grace_seconds)
            except RunOver as stopped:
                return self._ended(stopped.ending, stopped.reason, str(stopped))
            except MembersDiffer as error:
                return self._ended(RunOutcome.DEFERRED, error.reason, str(error))
            except LockLost as lost:
                return self._ended(RunOutcome.HELD, lost.reason, str(lost))

    def outcome_after_error(self, error: EtcdError) -> RescueOutcome:
        """Return what was done before `carry_out` raised this error."""
        return self._ended(RunOutcome.FAILED, error.reason, str(error))

    async def _heal_and_release(
        self, connection: ClusterConnection, grace_seconds: float
    ) -> RescueOutcome:
        """Run the attempts, and then release the ticket. After a cancellation, let it run out instead."""
        try:
            return await self._retry_while_members_change(
                partial(self._heal, connection, grace_seconds), connection
            )
        except BaseException as error:
            if not isinstance(error, EtcdmaintError):
                self._tickets.abandon()  # a member may still be defragmenting
            raise
        finally:
            if self._tickets.held:
                retry = Retry(self.deps.clock, self.deps.timing)
                with suppress(EtcdError):
                    # Each attempt asks another member.
                    await retry(lambda: self._tickets.release_once(connection.client()))

    async def _retry_while_members_change(
        self, attempt: Callable[[], Awaitable[_T]], connection: ClusterConnection
    ) -> _T:
        """Repeat an attempt that fails while members come and go, even if it has made no progress.

        Raise the failure if it has another cause, or once no further member has been compacted or defragmented
        for `timing.settle_limit`.
        """
        clock = self.deps.clock
        timing = self.deps.timing
        presence = self._presence
        started_at = advanced_at = clock.monotonic()
        logged_reason = ""
        # A member that restarts may be away at the start. An automatic rescue is repeated anyway.
        wait_for_unseen = min(timing.absence_limit, self.deps.request.wait_limit_seconds or 0.0)
        while True:
            began = clock.monotonic()
            progress = len(self._compaction.compacted_member_ids) + len(self._finished)
            try:
                return await attempt()
            except (RunOver, EtcdError) as failure:
                is_lasting = (
                    isinstance(failure, RunOver) and failure.ending not in _TRANSIENT_ENDINGS
                )
                # `blocked_by_backup`: a member has never answered and streams a backup, which can block it for
                # ever.
                is_lasting |= failure.reason == PAUSED or bool(presence.blocked_by_backup)
                full = any(
                    "NOSPACE" in "".join(each.errors) for each in presence.last_statuses.values()
                )
                # Give up if waiting cannot help, or another attempt would take a member down. Also if there is
                # no outage to end: no member reports NOSPACE, and this rescue has not disarmed it.
                if is_lasting or self.would_harm_a_member or not (full or _disarmed(self._runs)):
                    raise
                silent: dict[int, EtcdError] = {}
                with suppress(EtcdError):
                    await connection.connect(await self.deps.environment.look())
                    silent = await self._ask_members(connection)
                now = clock.monotonic()
                if len(self._compaction.compacted_member_ids) + len(self._finished) > progress:
                    advanced_at = now
                # Retry only if a member has recently gone or come back, or one that never answered may still
                # come.
                unsettled = presence.changed_at >= began - timing.absence_limit
                awaited = presence.has_unseen_member and now - started_at < wait_for_unseen
                if not (unsettled or awaited) or now - advanced_at > timing.settle_limit:
                    raise
                if failure.reason != logged_reason:
                    logged_reason = failure.reason
                    limit = "" if unsettled else f" up to {format_duration(wait_for_unseen)}"
                    why = f", since a member may be restarting: {failure}"
                    if logged_reason == DEFRAGMENTING:
                        why = f": {failure}"
                    self.reporter.say(f"waiting{limit}{why}")
                    # A member whose call times out may be defragmenting, even if no /metrics show that.
                    if awaited and silent and not any(map(may_be_blocked, silent.values())):
                        self._offer_to_go_on(connection)
            self.on_wait()
            if await wait_for_event(clock, 2 * timing.queue_interval, self.deps.stop):
                raise RunOver(
                    RunOutcome.STOPPED, StopRequested.reason, "stopped while a member is away"
                )

    def _offer_to_go_on(self, connection: ClusterConnection) -> None:
        """Say how to go on without the members that have never answered, if the others are a majority."""
        members = connection.cluster.members
        seen = self._presence.last_statuses
        voters = [member for member in members if not member.is_learner]
        accepted = self.deps.request.accept_down
        absent = [str(m) for m in members if m.id not in seen and not m.is_named_in(accepted)]
        if absent and 2 * sum(member.id in seen for member in voters) > len(voters):
            flags = " ".join(f"--accept-down {shlex.quote(name)}" for name in sorted(absent))
            self.reporter.say(
                f"to go on without {' and '.join(sorted(absent))}, press Ctrl-C and run this again with {flags}"
            )

    @property
    def would_harm_a_member(self) -> bool:
        """Whether a member has failed in a way that another attempt would repeat, and that takes it down.

        That is if its defragmentation (its *turn*) is what restarts it, or has filled its disk.
        """
        return any(
            (row.reason == "MemberRestarted" and self._presence.is_harmed_by_turn(row.member_id))
            or (row.reason == NoDiskSpace.reason and row.outcome is MemberOutcome.FAILED)
            for run in self._runs
            for row in run.state.rows
        )

    async def _is_full(self, connection: ClusterConnection) -> bool:
        """Whether NOSPACE is armed, and not anew by writes that this rescue has allowed."""
        return bool(await self._members_with_nospace(connection)) and not _allowed_writes(
            self._runs
        )

    async def _heal(self, connection: ClusterConnection, grace_seconds: float) -> RescueOutcome:
        """Make one attempt, skipping what earlier attempts have done.

        1. Try to disarm NOSPACE without dropping history, by defragmenting alone or at once.
        2. If etcd is still full, compact and defragment.
        3. Check that the alarm is gone, and publish the compacted revision to the other compactors.

        A result that is returned is final. After a RunOver or an EtcdError, another attempt may follow.
        """
        if self.without_alarm:
            if not self._compaction.revision:
                is_full = bool(await self._members_with_nospace(connection))
                await self._require_defragmentation(connection, is_full=is_full)
        elif not self._compaction.revision and await self._is_full(connection):
            if await self._plan_without_compaction(connection):
                await self._check(connection)
                await self._run_and_record("defragmenting the members that have enough free space")
            else:
                # Accept a fuller etcd, as a brake allows, only if no compaction could make more room.
                share = HEADROOM_LIMIT if await self._has_history(connection) else self._max_usage
                message = "checking whether NOSPACE can be disarmed now"
                await self._run_and_record(message, defragment=False, disarm_below=share)
        is_due = await self._is_full(connection) or (
            self.without_alarm and not _allowed_writes(self._runs)
        )
        if is_due and await self._drop_history(connection, grace_seconds):
            # A member runs an etcd release that can lose data in a defragmentation.
            if self._unsafe:
                defects = "; ".join(self._unsafe.values())
                message = f"history is compacted, but no member is defragmented: {defects}"
                raise RunOver(RunOutcome.UNSAFE, UnsafeEtcdVersion.reason, message)
            await self._defragment(connection)
        # A member runs out of this client's reach, and its full file arms NOSPACE again.
        if cut_off := _last_notes(self._runs, NoteReason.MEMBER_CUT_OFF):
            return self._ended(RunOutcome.ALARM_LEFT, "AlarmArmed", ". ".join(cut_off))
        if still_full := await self._members_with_nospace(connection):
            # The last run skipped a member that needed a defragmentation, as for lack of disk space.
            if self._runs and failed_only_by_skips(last := self._runs[-1].state):
                return self._ended(RunOutcome.FAILED, last.reason, last.message)
            notes = self._runs[-1].state.alarm_notes if self._runs else ""
            message = notes or f"NOSPACE is still armed for {', '.join(still_full)}"
            # etcd accepted writes and has filled again. Return, because a RunOver could be retried.
            if _allowed_writes(self._runs):
                return self._ended(RunOutcome.ALARM_LEFT, "AlarmArmed", message)
            raise RunOver(RunOutcome.ALARM_LEFT, "AlarmArmed", message)
        client = connection.client()
        compacted = await self.history.compacted(client)
        try:
            if compacted and await self.history.publish(client, compacted):
                self.reporter.say(
                    f"told any other compactor that history ends at revision {compacted}"
                )
        except SpaceExceeded:
            again = "NOSPACE was disarmed, but a client has filled etcd again"
            return self._ended(RunOutcome.ALARM_LEFT, "AlarmArmed", again)
        healed = "NOSPACE is disarmed, etcd takes writes again"
        if self.without_alarm and not _disarmed(self._runs):
            healed = "etcd is compacted and defragmented, and takes writes"
        return self._ended(RunOutcome.DONE, "Complete", ". ".join((healed, *_left_out(self._runs))))

    async def _defragment(self, connection: ClusterConnection) -> None:
        """Defragment the members that have compacted and are not finished, and try to disarm NOSPACE."""
        present = {member.id for member in connection.cluster.members} - connection.down
        rule = self._rule_after_compaction()
        due = present & self._compaction.compacted_member_ids - self._finished
        # Only absent members are left, and one of them is expected back.
        if not due and any(
            map(self._presence.status_if_expected_back, connection.down - self._finished)
        ):
            return
        if due and not self._finished:
            await self._check(connection)
        target = await self.deps.environment.look()
        observation = ClusterStatus(
            members=connection.cluster.members, statuses={}, names=target.member_names
        )
        names = sorted(map(observation.name, due))
        whom = "every member" if len(due) == len(observation.voters) else ", ".join(names)
        message = f"defragmenting {whom}, to give back what history used" if due else ""
        try:
            await self._run_and_record(
                message,
                rule=replace(rule, members=frozenset(names)),
                defragment=bool(due),
                urgent=True,
                disarm_below=self._max_usage,
            )
        finally:
            for row in self._runs[-1].state.rows if self._runs else ():
                passed = row.outcome is MemberOutcome.DEFRAGMENTED or row.reason == "BelowThreshold"
                if passed and row.member_id in due:
                    self._finished.add(row.member_id)

    async def _check(self, connection: ClusterConnection) -> None:
        """Call `before_defrag`, if there is one, and renew the ticket meanwhile."""
        if self.before_defrag is not None:
            client = connection.client()
            work = self.before_defrag(connection.cluster, client, self._compaction.revision)
            await (
                self._compaction.run_while_renewing_ticket(client, work)
                if self._tickets.held
                else work
            )

    @property
    def _max_usage(self) -> Fraction:
        """The share of its quota with which a member may be left, once nothing can make it smaller."""
        return usage_limit(self.brake, without_alarm=self.without_alarm)

    async def _has_history(self, connection: ClusterConnection) -> bool:
        """Whether a compaction could still make room.

        The caller chooses by that between the usual limit and the brake's. Without a brake both are the same,
        so etcd is not asked.
        """
        if self.brake is None:
            return True
        client = connection.client()
        head = (await client.range(b"\0", timeout=self.deps.timing.rpc_timeout)).header.revision
        return head - await self.history.compacted(client) > _REVISIONS_OF_TICKETS

    async def _plan_without_compaction(
        self, connection: ClusterConnection
    ) -> tuple[MemberRow, ...]:
        """Return the members' rows if defragmenting them is known to fit and to be enough, else none."""
        statuses = await self._read_versions(connection)
        target = await self.deps.environment.look()
        disks = {each: disk_of(target, status) for each, status in statuses.items()}
        if self._unsafe or not any(disks.values()) or all(map(_is_packed, statuses.values())):
            return ()
        planned = await self._run(dry_run=True, wait_limit_seconds=0.0, defragment=True)
        rows = planned.state.rows
        heals = (_heals_without_compaction(row, disks.get(row.member_id)) for row in rows)
        return rows if all(heals) else ()

    async def _read_versions(self, connection: ClusterConnection) -> dict[int, MemberStatus]:
        """Note the releases that may not be defragmented, and return the statuses that they are read from."""
        answers = await connection.cluster.statuses(self.deps.timing.rpc_timeout)
        statuses = {i: each for i, each in answers.items() if isinstance(each, MemberStatus)}
        versions = (each.version for each in statuses.values())
        self._unsafe = refused_releases(versions, self.deps.request.allow_unsafe_version)
        return statuses

    def _rule_after_compaction(self) -> DefragRule:
        """Return a rule for every member, except one that is small and has few free pages already.

        That exception needs each voter's quota, from an earlier run of this rescue.
        """
        rows = [row for run in self._runs for row in run.state.rows]
        if rows and all(row.quota_bytes or row.role is MemberRole.LEARNER for row in rows):
            return DefragRule(
                quota_usage_above=NEARLY_FULL_SHARE, fragmentation_above=_FREE_SHARE, min_reclaim=0
            )
        return DefragRule(all=True)

    async def _drop_history(self, connection: ClusterConnection, grace_seconds: float) -> bool:
        """Wait, and compact every member to the revision from before; False if that is not needed any more."""
        await self._compaction.announce(connection.client(), grace_seconds)
        may_be_needless = grace_seconds and not (self._compaction.revision or self.without_alarm)
        if may_be_needless and not await self._members_with_nospace(connection):
            self.reporter.say("another client has disarmed NOSPACE: no history is dropped")
            return False
        if self.before_compaction and not self._compaction.revision:
            check = self.before_compaction(connection.cluster)
            await self._compaction.run_while_renewing_ticket(connection.client(), check)
        await self._compaction.compact(connection, self._presence.data_compared_at)
        return True

    async def _dry_run(self, *, defragment: bool) -> tuple[MemberRow, ...]:
        result = await self._run(dry_run=True, wait_limit_seconds=0.0, defragment=defragment)
        if result.ending is not RunOutcome.DONE:
            raise result.as_error()
        return result.state.rows

    async def _run_and_record(self, what: str, **changes: Any) -> None:
        """Report `what`, start a run, keep its result, and set the brake once NOSPACE is disarmed.

        A member that is skipped does not end the rescue. One that fails raises RunOver.
        """
        if what:
            self.reporter.say(what)
        number = len(self._runs) + 1
        # What is broken is the lock that was shown, not that of whoever comes later.
        break_lock = self.break_lock
        self.break_lock = False
        uid = f"{self.deps.request.uid}-{number}"
        result = await self._run(break_lock=break_lock, uid=uid, **changes)
        self._runs.append(result)
        # etcd cannot store a brake until the last of its alarms is disarmed.
        is_braked = self._braked and self._braked.is_in_force
        if self.brake and not is_braked and _disarmed([result]):
            self._braked = await self.brake.set()
            self.reporter.say(self._braked.message)
        if result.ending not in (
            RunOutcome.DONE,
            RunOutcome.ALARM_LEFT,
        ) and not failed_only_by_skips(result.state):
            raise result.as_error()

    async def _run(self, *, break_lock: bool = False, **changes: Any) -> RunResult:
        """Start a run with these changes to the request, and return its result."""
        request = replace(self.deps.request, **changes)
        # A plan takes no sample: it would prolong the outage, and describe the file before its compaction.
        sample_copy = None if request.dry_run else self.deps.sample_copy
        deps = replace(self.deps, request=request, presence=self._presence, sample_copy=sample_copy)
        return await Runner(
            deps, break_lock=break_lock, connect=self.connect, tickets=self._tickets
        ).run()

    async def _ask_members(self, connection: ClusterConnection) -> dict[int, EtcdError]:
        """Return each silent member's error, and set `connection.down` to those that the rescue skips."""
        await connection.cluster.refresh()
        # A member whose disk hangs keeps its connection.
        statuses = await connection.cluster.statuses(self.deps.timing.rpc_timeout)
        self._presence.record_statuses(statuses)
        accepted = self.deps.request.accept_down | self._presence.members_to_leave_out(statuses)
        named = (member.id for member in connection.cluster.members if member.is_named_in(accepted))
        silent = {i: answer for i, answer in statuses.items() if isinstance(answer, EtcdError)}
        connection.down = frozenset(silent.keys() & named)
        return silent

    async def _members_with_nospace(self, connection: ClusterConnection) -> tuple[str, ...]:
        """Name the members whose NOSPACE alarm is armed."""
        cluster = connection.cluster
        timeout = self.deps.timing.rpc_timeout
        silent = await self._ask_members(connection)
        alarms = await connection.client(avoid=silent).alarms(timeout=timeout)
        names = {member.id: str(member) for member in cluster.members}
        armed = (alarm.member_id for alarm in alarms if alarm.kind is AlarmKind.NOSPACE)
        return tuple(sorted(ArmedAlarm(AlarmKind.NOSPACE, i, names.get(i)).owner for i in armed))

    async def _holder(self, client: MemberClient) -> str:
        """Say which other client holds the cluster's lock and since when, or return ""."""
        lock = await read_lock(client, timeout=self.deps.timing.rpc_timeout)
        other = blocking_lock_value(lock, self.deps.leadership.holder, self.deps.request.uid)
        return (
            f"{format_holder(other.holder)}{format_lock_age(other.since, self.deps.clock.now())}"
            if other
            else ""
        )

    def _ended(self, ending: RunOutcome, reason: str, message: str) -> RescueOutcome:
        return RescueOutcome(
            ending,
            reason,
            message,
            tuple(self._runs),
            self._compaction.revision if self._compaction.compacted_member_ids else 0,
            tuple(self._unsafe),
            self._braked,
        )


def usage_limit(brake: LateBrake | None, *, without_alarm: bool) -> Fraction:
    """Return the share of its quota that a file may take for a rescue to disarm NOSPACE at its end."""
    # etcd may have taken writes with a file just below the quota. The rescue must not leave it refusing them.
    if without_alarm:
        return Fraction(1)
    return brake.max_quota_share if brake else HEADROOM_LIMIT


def _disarmed(runs: Sequence[RunResult]) -> bool:
    return any(run.state.note_texts_for(NoteReason.ALARM_DISARMED) for run in runs)


def _allowed_writes(runs: Sequence[RunResult]) -> bool:
    """Whether a run has disarmed every alarm. Each member has its own, and one is enough to refuse writes."""
    return _disarmed(
        [run for run in runs if not run.state.note_texts_for(NoteReason.DISARM_FAILED)]
    )


def _left_out(runs: Sequence[RunResult]) -> list[str]:
    return _last_notes(runs, NoteReason.MEMBER_DOWN, NoteReason.MEMBER_UNREACHABLE)


def _last_notes(runs: Sequence[RunResult], *reasons: NoteReason) -> list[str]:
    return runs[-1].state.note_texts_for(*reasons) if runs else []


def _is_small(row: MemberRow, limit: Fraction = HEADROOM_LIMIT) -> bool:
    """Whether a member's file does not keep NOSPACE armed."""
    return row.role is MemberRole.LEARNER or (row.db_size_before or 0) <= limit * (
        row.quota_bytes or 0
    )


def _is_packed(status: MemberStatus) -> bool:
    """Whether a file has too few free pages to go from full to less than nearly full, whatever its quota."""
    return status.db_size_in_use > NEARLY_FULL_SHARE / HEADROOM_LIMIT * status.db_size


def _heals_without_compaction(row: MemberRow, disk: Disk | None) -> bool:
    """Whether a member of a dry run is small enough already, or will be after a defragmentation that fits."""
    file = row.db_size_before or 0
    in_use = row.db_size_in_use_before or 0
    if row.reason != "WouldDefragment":
        return _is_small(row)
    # A copy that does not fit can stop the member. Keeping the history is not worth that risk.
    if disk is None:
        return False
    # Unless the WAL is measured, all the history that filled the member may be in it.
    wal = disk.wal if disk.measured else wal_of_history(file)
    fits = disk_need(file, largest_copy(in_use), disk.size, wal).total <= disk.size
    # Where the quota is not known, the alarm is disarmed at half the size of the full file.
    return fits and in_use <= (NEARLY_FULL_SHARE * row.quota_bytes if row.quota_bytes else file / 2)
