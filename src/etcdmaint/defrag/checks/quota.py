"""Decides whether defragmenting a member now would endanger the quota, and whether waiting would be better.

Four things can delay a member's *turn*, its defragmentation: heavy writes, a running compaction, a read that
may be a backup, and, for the leader, expiring keys. A change of leader restarts every lease, so keys such as
Events then pile up for another TTL. *Room* is the bytes that can be written after the turn: the quota less
those in use.

The functions are pure. A run's checks and `Admission` call them, and so does `diagnose` for its advice.

Of the `QuotaCheckInputs`:
- `created_by_policy`: an EtcdDefragPolicy has created the run. Any other is *a person's*.
- `nospace_armed`: NOSPACE is armed. `in_write_burst`: early compaction is absorbing a burst of writes.
- `seconds_until_compacted`: the seconds that the turn and the next compaction may take, in which the
  writes pile up.
- `voter_file_growth`: how each voter's file grows. `bytes_below_quota` is its distance to the quota,
  `seconds_until_quota` the seconds until it is there, and `unusable_free_bytes` the free bytes that the writes
  cannot use.

An *early compaction* is one that quota protection starts ahead of the regular one, because the quota is near.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import Final

from etcdmaint.api.names import WAIT_FOR_WRITES_ANNOTATION
from etcdmaint.defrag.checks.result import GO, BoundedWait, NoRoom, RunCheckResult, Verdict, wait
from etcdmaint.defrag.cluster.inputs import QuotaCheckInputs, TransferInputs
from etcdmaint.defrag.duration.turn_limit import DURATION_SAFETY_FACTOR
from etcdmaint.defrag.notes import NoteReason, RunNote
from etcdmaint.health.leadership.leases import LeaseSample
from etcdmaint.health.room.fit import QuotaUsage, allowed_file_growth
from etcdmaint.health.room.quota import HEADROOM_LIMIT, NEARLY_FULL_SHARE
from etcdmaint.quantities import format_size, rough_duration

EXPIRING_KEYS: Final = "ExpiringKeys"
"""The reason of a leader that is skipped, and of the warning before a transfer without room."""

# The seconds for which a burst or a compaction is assumed to go on. A run does not wait if a file fills sooner.
_BURST_LASTS = 300.0
_COMPACTION_LASTS = 30.0
# Seconds for which the leader's file, and at most its leases, are watched before it is skipped.
_WATCH_FILE = 10.0
_WATCH_LEASES = 30.0
# Expiring keys can grow this many times as fast as the measured writes, which vary and fill pages in part.
_KEY_GROWTH_FACTOR: Final = 3
# Heavy writes can be an etcd's usual state. Only a person knows that.
_BEGIN_ANYWAY: Final = (
    "To begin although etcd may fill up, annotate the EtcdDefrag with "
    f"{WAIT_FOR_WRITES_ANNOTATION}=false"
)


def check_writes(inputs: QuotaCheckInputs) -> RunCheckResult:
    """Wait or warn if the writes during the turn may not fit in the quota.

    Only a policy's run waits, or one that is set to, such as a migration's. Any other warns and goes on.
    """
    if not inputs.due or not (risk := _why_writes_may_not_fit(inputs)):
        return GO
    may_wait = inputs.created_by_policy or inputs.may_wait_for_fewer_writes
    if may_wait and not (inputs.dry_run or _waiting_is_worse(inputs, _BURST_LASTS)):
        reason, why = risk
        message = why if inputs.created_by_policy else f"{why}. {_BEGIN_ANYWAY}"
        return wait(NoRoom(reason, message, inputs.member_id, inputs.expected_defrag_seconds))
    text = f"etcd may fill up during the defragmentation: {risk[1]}"
    return replace(GO, warnings=(RunNote(NoteReason.MAY_FILL_UP, text),))


def check_compaction(inputs: QuotaCheckInputs) -> RunCheckResult:
    """Wait for the member's compaction, for a limited time. Then go on with a warning."""
    if inputs.compaction_wait_seconds is None:
        return GO
    why = f"{inputs.name} has not finished a compaction, which frees more pages"
    if inputs.compaction_wait_seconds > 0 and not (
        inputs.dry_run or _waiting_is_worse(inputs, _COMPACTION_LASTS)
    ):
        return wait(BoundedWait("Compacting", why))
    warning = RunNote(NoteReason.COMPACTING, f"A later run may give back more: {why}")
    return replace(GO, warnings=(warning,))


def check_open_read(
    inputs: QuotaCheckInputs, wait_left: float | None, *, is_shown: bool
) -> RunCheckResult:
    """Wait for a read that may be a backup, for at most `wait_left` more seconds. Then go on with a warning.

    `wait_left` is None if there is no such read. `is_shown` is false if the member's /metrics gave no answer.
    """
    if wait_left is None:
        return GO
    why = (
        f"{inputs.name} shows an open read, which may be a backup or a large range request"
        if is_shown
        else f"the /metrics of {inputs.name} gave no answer, so a backup is not ruled out"
    )
    if wait_left > 0 and not _waiting_is_worse(inputs, wait_left):
        then = "The run goes on within minutes. A backup that still runs then blocks that member"
        return wait(BoundedWait("PossibleBackup", f"{why}. {then}"))
    text = f"A member's turn began although a backup may have run: {why}"
    return replace(GO, warnings=(RunNote(NoteReason.POSSIBLE_BACKUP, text),))


def has_room_for_cache_warmup(inputs: QuotaCheckInputs) -> bool:
    """Return whether the quota has room for the member to read its file into the page cache before its turn.

    No freed page is used again during a read, and a compaction may then copy every page in use.
    """
    if (
        inputs.nospace_armed
        or inputs.in_write_burst
        or any(each.seconds_until_quota < _BURST_LASTS for each in inputs.voter_file_growth)
    ):
        return False
    return (
        inputs.sizes.db_size_in_use
        + inputs.written_bytes_per_second * inputs.seconds_until_compacted
        <= _room(inputs)
    )


def _room(inputs: QuotaCheckInputs) -> float:
    """Return the bytes that can be written once the member is defragmented."""
    return (
        max(0, inputs.sizes.quota - inputs.sizes.db_size_in_use) if inputs.sizes.quota else math.inf
    )


def _why_writes_may_not_fit(inputs: QuotaCheckInputs) -> tuple[str, str] | None:
    """Return a reason and a message if the writes during the turn may fill etcd, else None.

    A blocked member applies them all at once, and compacts only afterwards. For example, 10 MiB/s for 60 s need
    600 MiB of room. A full etcd accepts no writes.
    """
    if inputs.nospace_armed:
        return None
    if inputs.in_write_burst:
        return (
            "WriteBurst",
            "a burst of writes may need an early compaction, which a blocked member cannot make",
        )
    if inputs.written_bytes_per_second * inputs.seconds_until_compacted <= _room(inputs):
        return None
    return "NoRoomForWrites", (
        f"clients write {format_size(int(inputs.written_bytes_per_second))} a second, "
        f"and {inputs.name} has room for "
        f"{format_size(int(_room(inputs)))}. Its defragmentation and the next compaction may take "
        f"{rough_duration(inputs.seconds_until_compacted)}"
    )


def _waiting_is_worse(inputs: QuotaCheckInputs, seconds: float) -> bool:
    """Return whether the turn should begin now, and not after a wait of `seconds`.

    Under NOSPACE, it should if a due member has at most 80 % of its quota in use. Otherwise, it should if the
    turn's writes fit, and some voter's file would fill before the wait and the run are over, although
    defragmenting would more than double the space that it can use.
    """
    if inputs.nospace_armed:
        enough = inputs.sizes.db_size_in_use <= NEARLY_FULL_SHARE * (inputs.sizes.quota or 0)
        return inputs.due and enough
    # `DURATION_SAFETY_FACTOR` is the safety factor on a predicted duration.
    turn_seconds = DURATION_SAFETY_FACTOR * inputs.expected_defrag_seconds
    return inputs.written_bytes_per_second * turn_seconds <= _room(inputs) and any(
        each.unusable_free_bytes > each.bytes_below_quota
        and each.seconds_until_quota < seconds + len(inputs.voter_file_growth) * turn_seconds
        for each in inputs.voter_file_growth
    )


def check_leader(inputs: QuotaCheckInputs, transfer: TransferInputs) -> RunCheckResult:
    """Decide whether leadership moves, the leader is defragmented in place, or it is skipped.

    Leadership moves if nothing speaks against it. Otherwise the leader stays if that is allowed and the leases
    outlast its turn. Failing that, a person's run moves leadership with a warning. A policy's run watches for a
    while and then skips the leader, unless that would fill etcd sooner.
    """
    leases = transfer.leases
    quota = inputs.sizes.quota
    # What is in use peaks before each compaction, and the file has held the last peaks.
    in_use = inputs.sizes.db_size_in_use + int(
        min(transfer.bytes_until_next_compaction, inputs.sizes.reclaimable)
    )
    if leases and transfer.watched_seconds >= _WATCH_FILE and not inputs.nospace_armed:
        # The write rate is now measured well enough to cap the estimated growth of the expiring keys.
        leases = replace(
            leases, max_bytes_per_second=_KEY_GROWTH_FACTOR * inputs.written_bytes_per_second
        )
    # Two things speak against a transfer: the keys that pile up after it do not fit, or, for a policy, the keys
    # that the last transfer has delayed are still there (`has_prolonged_keys`).
    if leases and quota and not leases.fit(in_use, quota):
        why = leases.describe_cost(in_use, quota)
        expire_in = float(leases.delay)
    elif (
        leases
        and inputs.created_by_policy
        and leases.has_prolonged_keys
        and not _keys_are_negligible(inputs, leases)
    ):
        why = (
            f"leadership moved {rough_duration(max(1, leases.seconds_since_transfer or 0))} ago, "
            f"which delayed the expiry "
            "of keys. Another transfer before they have expired would let them pile up"
        )
        expire_in = max(
            0, leases.seconds_until_prolonged_expire - (leases.seconds_since_transfer or 0)
        )
    else:
        return RunCheckResult(Verdict.GO, move_leader=True)
    # A blocked leader renews no lease. It may stay only if no client would lose one during its turn.
    if leases.all_outlast_block(transfer.blocked_seconds):
        if transfer.may_stay:
            return RunCheckResult(Verdict.GO, EXPIRING_KEYS, f"leadership stays: {why}")
        why += f". To defragment this leader in place, set {inputs.setting_names.auto_transfer}"
    if not inputs.created_by_policy or _skipping_fills_sooner(inputs, transfer, leases):
        text = f"Keys may pile up after leadership has moved: {why}"
        warning = RunNote(NoteReason.KEYS_MAY_PILE_UP, text)
        return RunCheckResult(Verdict.GO, EXPIRING_KEYS, why, (warning,), move_leader=True)
    watch_seconds = max(_WATCH_FILE, min(_WATCH_LEASES, leases.seconds_to_see_renewals))
    if transfer.watched_seconds < watch_seconds and not (inputs.dry_run or inputs.nospace_armed):
        why = f"watching the file and the leases of {inputs.name}, to decide whether leadership may move"
        return wait(BoundedWait("WatchingLeader", why))
    return RunCheckResult(Verdict.SKIP, EXPIRING_KEYS, why, seconds_until_keys_expire=expire_in)


def _keys_are_negligible(inputs: QuotaCheckInputs, leases: LeaseSample) -> bool:
    """Return whether the file is over 80 % of the quota, and a transfer adds less than 1 % in keys."""
    quota = inputs.sizes.quota or 0
    return 100 * leases.growth < quota and inputs.sizes.db_size > NEARLY_FULL_SHARE * quota


def _skipping_fills_sooner(
    inputs: QuotaCheckInputs, transfer: TransferInputs, leases: LeaseSample
) -> bool:
    """Return whether skipping the leader would stop the writes sooner than moving leadership would."""
    file_size = inputs.sizes.db_size
    in_use = inputs.sizes.db_size_in_use
    quota = inputs.sizes.quota
    if not quota:
        return inputs.nospace_armed
    # A file this close to its quota can be filled by the pages that any compaction copies.
    in_reserve = allowed_file_growth(QuotaUsage(in_use, quota, quota - file_size)) < 0
    if in_reserve and leases.growth < inputs.sizes.reclaimable:
        return True
    if in_use > HEADROOM_LIMIT * quota:
        return False  # Only the expiry of keys can help, which a transfer delays.
    if inputs.nospace_armed:
        # NOSPACE is not disarmed while this file is above 90 % of the quota.
        return file_size > HEADROOM_LIMIT * quota
    # What makes the file grow goes on after a transfer too, which gains only the free pages. So move if the
    # file would be full while the keys are delayed, and those that pile up until then fit into these pages.
    full_in = transfer.seconds_until_file_full
    return (
        full_in < leases.delay
        and full_in * leases.growth_bytes_per_second < inputs.sizes.reclaimable
    )
