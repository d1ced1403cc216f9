"""Decides whether the NOSPACE alarm may be disarmed, and disarms it at the end of a run.

If it is disarmed too early, the next write raises it again. So each member must report a file well below its
quota. CORRUPT is never disarmed. `RunSteps` calls `disarm_nospace_if_safe`, and a dry run asks
`why_nospace_must_stay`.

A member is *left out* if it is down and the run has gone on without it. It is *cut off* if it runs after all,
out of this client's reach, and its full file raises the alarm again.

`deps.presence` exists only in the rescue of a full etcd, which may take several runs. It remembers the members
that come and go. A *hold* is when quota protection leaves etcd full on purpose, because more writes could
exhaust a member's disk or memory. Once etcd accepts writes, `end_hold` clears the record of a hold, except in
an automatic rescue.

The run's `lock` also leads to its other parts: `deps` has the request and the clock, `cluster_view`
the connection, and `record_writer` the progress. `record_writer.nospace_left_armed` says why NOSPACE is left
armed, for the advice to a person.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from etcdmaint.api.vocabulary import LOCK_KEY, EventSeverity, MemberOutcome
from etcdmaint.defrag.alarm_warning import LAST_SEEN, NoSpaceBlocker, NoSpaceLeftArmed
from etcdmaint.defrag.hold import end_hold, find_hold
from etcdmaint.defrag.locking.run_lock import RunLock
from etcdmaint.defrag.members import member_sizes
from etcdmaint.defrag.notes import NoteReason, RunNote
from etcdmaint.defrag.presence import CUT_OFF, is_connected_to_peers
from etcdmaint.defrag.record import RunState
from etcdmaint.defrag.rule import UNKNOWN_QUOTA
from etcdmaint.errors import ClusterNotHealthy, EtcdError, LockLost, SpaceExceeded
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import Alarm, AlarmKind, Compare, PutOp
from etcdmaint.health.consistency import MembersDiffer
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.quantities import format_size

_POLLS = 20
"""How often the alarms are read, a quick interval apart, while a member that was left out applies a write."""


def why_nospace_must_stay(
    alarms: Collection[Alarm],
    observation: ClusterStatus,
    quotas: Mapping[int, int | None],
    *,
    quota_field: str,
    full_size: int,
) -> str:
    """Return why NOSPACE must stay armed, or "" if it may be disarmed.

    Each file must be at most `HEADROOM_LIMIT` of its member's quota, and a voter that does not answer counts
    as too large. If a quota is unknown, the file must be at most half of `full_size`: the size of the file that
    raised the alarm, which is about the quota. `quota_field` is the setting in which a person can state it.
    """
    obstacles = _obstacles(alarms, observation, quotas, quota_field, full_size, HEADROOM_LIMIT)
    return next((each.text for each in obstacles), "")


class _Obstacle(NamedTuple):
    """One reason why NOSPACE must stay armed."""

    cause: NoSpaceBlocker
    text: str
    of_learner: bool = False


def _obstacles(
    alarms: Collection[Alarm],
    observation: ClusterStatus,
    quotas: Mapping[int, int | None],
    quota_field: str,
    full_size: int,
    share: Fraction,
) -> Iterator[_Obstacle]:
    """Yield each reason why NOSPACE must stay armed.
    `why_nospace_must_stay` explains the rules and the parameters.

    `share` is how much of its quota a file may take.
    """
    if any(alarm.kind is AlarmKind.CORRUPT for alarm in {*alarms, *observation.alarms}):
        yield _Obstacle(NoSpaceBlocker.DAMAGED, "CORRUPT is armed too")
    for member in observation.members:
        name = observation.name(member.id)
        status = observation.status(member.id)
        quota = quotas.get(member.id)
        if status is None:
            if not member.is_learner:
                yield _Obstacle(
                    NoSpaceBlocker.UNREADABLE, f"the size of member {name} cannot be read"
                )
        elif quota == UNKNOWN_QUOTA and 2 * status.db_size > full_size:
            text = f"the quota of member {name} is not known: set {quota_field}"
            yield _Obstacle(NoSpaceBlocker.UNKNOWN_QUOTA, text, member.is_learner)
        elif quota and status.db_size > (limit := int(quota * share)):
            excess = format_size(status.db_size - limit)
            text = (
                f"member {name} has {format_size(status.db_size)}, {excess} over {float(100 * share):g} % "
                f"of its quota of {format_size(quota)}"
            )
            cause = (
                NoSpaceBlocker.TOO_MUCH_DATA
                if status.db_size_in_use > limit
                else NoSpaceBlocker.NOT_DEFRAGMENTED
            )
            yield _Obstacle(
                NoSpaceBlocker.LEARNER if member.is_learner else cause, text, member.is_learner
            )


async def disarm_nospace_if_safe(lock: RunLock) -> bool:
    """Disarm NOSPACE if that is safe, and return whether it stays armed.

    The reason goes into the record's notes and `nospace_left_armed`. If the alarms cannot be read at
    all, this adds a note and returns False.
    """
    lock.record_writer.nospace_left_armed = None
    try:
        return await _settle(lock)
    except (LockLost, MembersDiffer) as error:
        cause = (
            NoSpaceBlocker.OTHER_CLIENT if isinstance(error, LockLost) else NoSpaceBlocker.DAMAGED
        )
        text = f"NOSPACE stays armed: {error}".rstrip(".")
        _record_still_armed(lock, cause, RunNote(NoteReason.ALARM_KEPT, text))
        return True
    except (EtcdError, ClusterNotHealthy) as error:
        text = f"whether an alarm is armed could not be read at the end: {error}"
        lock.record_writer.note(RunNote(NoteReason.OTHER, text))
        lock.record_writer.nospace_left_armed = nospace_as_last_seen(lock, NoSpaceBlocker.NOT_KNOWN)
        return False


def nospace_as_last_seen(lock: RunLock, cause: NoSpaceBlocker) -> NoSpaceLeftArmed | None:
    """Return NOSPACE as the members last reported it, or None, for a run that does not get to disarm it."""
    if AlarmKind.NOSPACE not in lock.cluster_view.alarms:
        return None
    return NoSpaceLeftArmed(
        NoSpaceBlocker.DAMAGED if AlarmKind.CORRUPT in lock.cluster_view.alarms else cause,
        LAST_SEEN,
    )


def _record_still_armed(lock: RunLock, cause: NoSpaceBlocker, note: RunNote) -> None:
    """Add a note that NOSPACE stays armed. Of several causes, the first decides the advice."""
    lock.record_writer.note(note)
    lock.record_writer.nospace_left_armed = (
        lock.record_writer.nospace_left_armed or NoSpaceLeftArmed(cause, note.text)
    )


def _blocker_for_advice(obstacle: _Obstacle, run: RunState) -> NoSpaceBlocker:
    """Return the cause to advise on. A wider rule helps only if the rule has skipped a member."""
    if obstacle.cause is not NoSpaceBlocker.NOT_DEFRAGMENTED:
        return obstacle.cause
    skipped = {row.reason for row in run.with_outcome(MemberOutcome.SKIPPED)} - {"Learner"}
    if not skipped:
        return NoSpaceBlocker.TOO_MUCH_DATA
    return (
        NoSpaceBlocker.NOT_DEFRAGMENTED if skipped == {"BelowThreshold"} else NoSpaceBlocker.FAILED
    )


async def _send_test_write(client: MemberClient, timeout: float) -> None:
    """Make a member arm NOSPACE again if it is over its quota.

    etcd checks the quota for the put of a Txn, even though the condition fails and nothing is written.
    """
    never = Compare.mod_revision(LOCK_KEY, -1)
    with contextlib.suppress(SpaceExceeded):
        await client.txn([never], [PutOp(LOCK_KEY, b"")], timeout=timeout)


async def _find_cut_off(
    lock: RunLock, client: MemberClient, left_out: set[int], armed: set[int]
) -> set[int]:
    """Return the members in `left_out` that raise NOSPACE again. `armed` has those that had the alarm before.

    Every running member checks its own quota as it applies a write, whichever member took that write.
    In a rescue, this also updates `presence`.
    """
    clock = lock.deps.clock
    timing = lock.deps.timing
    rearmed: set[int] = set()
    if left_out:
        await _send_test_write(client, timing.rpc_timeout)
        for _ in range(_POLLS):
            await clock.sleep(timing.quick_interval)
            if alarms := await client.alarms(timeout=timing.rpc_timeout):
                rearmed = left_out & {a.member_id for a in alarms if a.kind is AlarmKind.NOSPACE}
                break
    if (presence := lock.deps.presence) is None:
        return rearmed
    # A file just below the quota passes the test write, and arms the alarm at a client's larger one. So a
    # member also counts if it had the alarm again after an earlier disarming without it.
    presence.cut_off = rearmed | (left_out & armed & presence.disarmed_without.keys())
    presence.disarmed_without = dict.fromkeys(left_out - rearmed, clock.monotonic())
    return presence.cut_off


async def _settle(lock: RunLock) -> bool:
    """Disarm NOSPACE unless something forbids it. Return whether it is, or may be, still armed.

    Three things forbid it, and are tried in this order: an obstacle (see `why_nospace_must_stay`), a hold, and
    members whose data differs. After the disarming, the alarms are read again.
    """
    view = lock.cluster_view
    await view.reconnect_or_keep_connection()
    observed = await view.observe()
    with_returning = _with_returning_members(lock, observed)
    may_be_running = _report_left_out(lock, with_returning)
    client = view.client(prefer=with_returning.leader)
    alarms: Collection[Alarm]
    try:
        alarms = await client.alarms(timeout=lock.deps.timing.rpc_timeout)
    except EtcdError:
        # The alarm RPC is a raft proposal and needs a quorum; Status knows the alarms without one.
        alarms = with_returning.alarms
    armed = {alarm.member_id for alarm in alarms if alarm.kind is AlarmKind.NOSPACE}
    if not armed:
        await end_hold(lock, client, observed)
        return False
    quotas = {
        member.id: member_sizes(view.target, with_returning, member.id).quota
        for member in with_returning.members
        if with_returning.status(member.id) is not None
    }
    field = view.target.setting_names.quota
    share = lock.deps.request.disarm_below
    obstacles = list(
        _obstacles(alarms, with_returning, quotas, field, _full_size(lock, armed), share)
    )
    if obstacles:
        _report_obstacles(lock, obstacles)
        return True
    if hold := await find_hold(lock, observed):
        lock.record_writer.note(RunNote(NoteReason.ALARM_KEPT, f"NOSPACE stays armed: {hold}"))
        lock.record_writer.nospace_left_armed = NoSpaceLeftArmed(
            NoSpaceBlocker.HOLD, "NOSPACE stays armed: more writes could harm a member"
        )
        return True
    # Raises MembersDiffer: writes must not resume on members whose data differs.
    await view.require_same_data(observed)
    all_disarmed = await _disarm(lock, client, with_returning, armed)
    without_quota = [m.id for m in observed.voters if quotas.get(m.id) == UNKNOWN_QUOTA]
    # While an alarm remains, a test write shows nothing about the members that were left out.
    left_out = may_be_running if all_disarmed else set()
    if not await _stays_disarmed(lock, client, with_returning, armed, without_quota, left_out):
        return True
    lock.record_writer.nospace_left_armed = None  # A disarm whose answer was lost has worked.
    await end_hold(lock, client, observed)
    return False


def _with_returning_members(lock: RunLock, observation: ClusterStatus) -> ClusterStatus:
    """In a rescue: count each down member that may soon be back as present, with its last status.

    If its file is still full, it would arm NOSPACE again.
    """
    if not (presence := lock.deps.presence):
        return observation
    last_statuses = {
        m.id: status for m in observation.down if (status := presence.status_if_expected_back(m.id))
    }
    return replace(
        observation,
        members=(*observation.members, *(m for m in observation.down if m.id in last_statuses)),
        statuses={**observation.statuses, **last_statuses},
        down=tuple(m for m in observation.down if m.id not in last_statuses),
    )


def _report_left_out(lock: RunLock, observation: ClusterStatus) -> set[int]:
    """Add a note for each down member that was not defragmented. Return those that may still be running."""
    defragmented = {
        row.member_id for row in lock.record_writer.state.with_outcome(MemberOutcome.DEFRAGMENTED)
    }
    may_be_running = set()
    for member in observation.down:
        if not member.started or member.id in defragmented:
            continue
        running = is_connected_to_peers(observation, member.id)
        if running:
            reason = NoteReason.MEMBER_UNREACHABLE
            text = (
                f"Member {member} cannot be reached and was left out: it may still run. "
                "Defragment it when it answers"
            )
        else:
            reason = NoteReason.MEMBER_DOWN
            text = (
                f"Member {member} is down and was left out: its file was not defragmented, and may raise "
                "NOSPACE again when it is back. Defragment it then"
            )
        lock.record_writer.note(RunNote(reason, text, subject=str(member)))
        # None means that no voter's metrics show whether it runs.
        if running is not False:
            may_be_running.add(member.id)
    return may_be_running


def _full_size(lock: RunLock, armed: set[int]) -> int:
    """Return the size of the file that raised the alarm, which stands in for an unknown quota."""
    sizes_before = {row.member_id: row.db_size_before or 0 for row in lock.record_writer.state.rows}
    # The alarm may be that of a removed member, which has no row.
    largest = max(sizes_before.values(), default=0)
    full_size = min(sizes_before.get(member_id, largest) for member_id in armed)
    # An earlier run of a rescue may have shrunk the files.
    presence = lock.deps.presence
    return max(full_size, presence.largest_db_size if presence else 0)


def _report_obstacles(lock: RunLock, obstacles: Sequence[_Obstacle]) -> None:
    """Record why NOSPACE stays armed: the first obstacle as a note, and the most urgent for the advice."""
    record = lock.record_writer
    only_learners = all(obstacle.of_learner for obstacle in obstacles)
    reason = NoteReason.LEARNER_FULL if only_learners else NoteReason.ALARM_KEPT
    record.note(RunNote(reason, f"NOSPACE stays armed: {obstacles[0].text}"))
    # `NoSpaceBlocker` is ordered: a person deals with the lowest cause first.
    most_urgent = min(obstacles, key=lambda obstacle: obstacle.cause)
    record.nospace_left_armed = NoSpaceLeftArmed(
        _blocker_for_advice(most_urgent, record.state), f"NOSPACE stays armed: {most_urgent.text}"
    )


async def _disarm(
    lock: RunLock, client: MemberClient, observation: ClusterStatus, armed: set[int]
) -> bool:
    """Disarm NOSPACE for each member in `armed`, and report it. Return whether every call succeeded."""
    record = lock.record_writer
    disarmed: list[str] = []
    for member_id in sorted(armed):
        name = observation.name(member_id)
        try:
            await lock.assert_ours(client)
            await client.disarm(member_id, AlarmKind.NOSPACE, timeout=lock.deps.timing.rpc_timeout)
            disarmed.append(name)
        except EtcdError as error:
            # One that fails does not stop the others.
            record.event(EventSeverity.WARNING, "AlarmDisarmFailed", f"member {name}: {error}")
            text = f"NOSPACE could not be disarmed: member {name}: {error}"
            _record_still_armed(
                lock, NoSpaceBlocker.NOT_DISARMED, RunNote(NoteReason.DISARM_FAILED, text)
            )
    if disarmed:
        names = ", ".join(disarmed)
        record.event(EventSeverity.NORMAL, "AlarmDisarmed", f"NOSPACE disarmed for {names}")
        record.note(RunNote(NoteReason.ALARM_DISARMED, f"NOSPACE was disarmed for {names}"))
    return len(disarmed) == len(armed)


async def _stays_disarmed(
    lock: RunLock,
    client: MemberClient,
    observation: ClusterStatus,
    armed: set[int],
    without_quota: Sequence[int],
    left_out: set[int],
) -> bool:
    """Return whether NOSPACE is known to be gone after the disarming. If not, record why.

    The sizes prove nothing for voters `without_quota` and for members that were `left_out`. So test writes
    first make those check their own quota. `armed` has the members that had the alarm before.
    """
    record = lock.record_writer
    timeout = lock.deps.timing.rpc_timeout
    if without_quota:
        field = lock.cluster_view.target.setting_names.quota
        text = f"The quota is not known, so the size of the full file stood in for it: set {field}"
        record.note(RunNote(NoteReason.OTHER, text))
    try:
        for member_id in without_quota:
            await _send_test_write(lock.cluster_view.cluster.client(member_id), timeout)
        for member_id in sorted(await _find_cut_off(lock, client, left_out, armed)):
            name = observation.name(member_id)
            record.note(
                RunNote(NoteReason.MEMBER_CUT_OFF, f"Member {name} {CUT_OFF}", subject=name)
            )
        alarms = await client.alarms(timeout=timeout)
    except EtcdError as error:
        text = f"whether NOSPACE is gone is not known: {error}"
        record.note(RunNote(NoteReason.ALARM_ARMED, text))
        record.nospace_left_armed = record.nospace_left_armed or NoSpaceLeftArmed(
            NoSpaceBlocker.NOT_KNOWN, "NOSPACE may still be armed"
        )
        return False
    names = [observation.name(a.member_id) for a in alarms if a.kind is AlarmKind.NOSPACE]
    if names:
        text = f"NOSPACE is still armed for {', '.join(names)}"
        _record_still_armed(lock, NoSpaceBlocker.ARMED_AGAIN, RunNote(NoteReason.ALARM_ARMED, text))
    return not names
