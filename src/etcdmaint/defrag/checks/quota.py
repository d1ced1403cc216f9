"""Decides whether defragmenting a member now would endanger the quota, and whether waiting would be better.

A member is blocked during its defragmentation, which the code calls its turn. It cannot compact meanwhile, so
heavy writes can raise NOSPACE. A running compaction or a possible backup is also a reason to wait. But waiting
has its own risk, because a fragmented file keeps growing, and `_waiting_is_worse` weighs the two.

The second half of the file, from `check_leader` on, is about the leader. A new leader gives every lease its
whole TTL again, so after a transfer, keys such as Events pile up for another TTL, and may fill the quota too.

In general, a run that an EtcdDefragPolicy has created waits or skips the member where a run that a person has
asked for only warns. The functions do no I/O, so `diagnose` also uses them for its advice.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import Final, NamedTuple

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
_BURST_SECONDS = 300.0
_COMPACTION_SECONDS = 30.0
# Seconds for which the leader's file, and at most its leases, are watched before it is skipped.
_WATCH_FILE_SECONDS = 10.0
_MAX_WATCH_LEASES_SECONDS = 30.0
# Expiring keys can grow this many times as fast as the measured writes, which vary and fill pages in part.
_KEY_GROWTH_FACTOR: Final = 3
# Keys that take less than one part in so many of the quota are no reason to skip a nearly full leader.
_NEGLIGIBLE_ONE_IN: Final = 100
# Heavy writes can be an etcd's usual state. Only a person knows that.
_BEGIN_ANYWAY: Final = (
    "To begin although etcd may fill up, annotate the EtcdDefrag with "
    f"{WAIT_FOR_WRITES_ANNOTATION}=false"
)


class _WriteRisk(NamedTuple):
    reason: str
    message: str


class _TransferObjection(NamedTuple):
    message: str
    seconds_until_keys_expire: float


def check_writes(inputs: QuotaCheckInputs) -> RunCheckResult:
    """Wait or warn if the writes during the turn may not fit in the quota.

    Only a policy's run waits, or one that is set to, such as a migration's. Any other warns and goes on.
    """
    if not inputs.due or not (risk := _why_writes_may_not_fit(inputs)):
        return GO
    may_wait = inputs.created_by_policy or inputs.may_wait_for_fewer_writes
    if may_wait and not (inputs.dry_run or _waiting_is_worse(inputs, _BURST_SECONDS)):
        reason, why = risk
        message = why if inputs.created_by_policy else f"{why}. {_BEGIN_ANYWAY}"
        return wait(NoRoom(reason, message, inputs.member_id, inputs.expected_defrag_seconds))
    text = f"etcd may fill up during the defragmentation: {risk.message}"
    return replace(GO, warnings=(RunNote(NoteReason.MAY_FILL_UP, text),))


def check_compaction(inputs: QuotaCheckInputs) -> RunCheckResult:
    """Wait for the member's compaction, for a limited time. Then go on with a warning."""
    if inputs.compaction_wait_seconds is None:
        return GO
    why = f"{inputs.name} has not finished a compaction, which frees more pages"
    if inputs.compaction_wait_seconds > 0 and not (
        inputs.dry_run or _waiting_is_worse(inputs, _COMPACTION_SECONDS)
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
        or any(each.seconds_until_quota < _BURST_SECONDS for each in inputs.voter_file_growth)
    ):
        return False
    return (
        inputs.sizes.db_size_in_use
        + inputs.written_bytes_per_second * inputs.seconds_until_compacted
        <= _writable_bytes(inputs)
    )


def _writable_bytes(inputs: QuotaCheckInputs) -> float:
    """Return the bytes that can be written once the member is defragmented."""
    return (
        max(0, inputs.sizes.quota - inputs.sizes.db_size_in_use) if inputs.sizes.quota else math.inf
    )


def _why_writes_may_not_fit(inputs: QuotaCheckInputs) -> _WriteRisk | None:
    """Return a reason and a message if the writes during the turn may fill etcd, else None.

    A blocked member applies them all at once, and compacts only afterwards. For example, 10 MiB/s for 60 s need
    600 MiB of room. A full etcd accepts no writes.
    """
    if inputs.nospace_armed:
        return None
    if inputs.in_write_burst:
        return _WriteRisk(
            "WriteBurst",
            "a burst of writes may need an early compaction, which a blocked member cannot make",
        )
    if inputs.written_bytes_per_second * inputs.seconds_until_compacted <= _writable_bytes(inputs):
        return None
    return _WriteRisk(
        "NoRoomForWrites",
        f"clients write {format_size(int(inputs.written_bytes_per_second))} a second, "
        f"and {inputs.name} has room for "
        f"{format_size(int(_writable_bytes(inputs)))}. Its defragmentation and the next compaction may take "
        f"{rough_duration(inputs.seconds_until_compacted)}",
    )


def _waiting_is_worse(inputs: QuotaCheckInputs, wait_seconds: float) -> bool:
    """Return whether the turn should begin now, because a wait of `wait_seconds` is the greater risk."""
    if inputs.nospace_armed:
        # Waiting prolongs the outage. So begin if defragmenting brings the file well below the quota.
        quota = inputs.sizes.quota or 0
        return inputs.due and inputs.sizes.db_size_in_use <= NEARLY_FULL_SHARE * quota
    turn_seconds = DURATION_SAFETY_FACTOR * inputs.expected_defrag_seconds
    if inputs.written_bytes_per_second * turn_seconds > _writable_bytes(inputs):
        return False  # The writes during the turn itself would fill etcd.
    voter_count = len(inputs.voter_file_growth)
    seconds_until_all_defragmented = wait_seconds + voter_count * turn_seconds
    for file in inputs.voter_file_growth:
        would_fill_first = file.seconds_until_quota < seconds_until_all_defragmented
        # Defragmenting turns the free pages that are too fragmented for the writes into usable space.
        defrag_doubles_space = file.unusable_free_bytes > file.bytes_below_quota
        if would_fill_first and defrag_doubles_space:
            return True
    return False


def check_leader(inputs: QuotaCheckInputs, transfer: TransferInputs) -> RunCheckResult:
    """Decide whether leadership moves, the leader is defragmented in place, or it is skipped.

    The first of these that applies decides:

    1. Leadership moves if the keys that then pile up are no problem.
    2. The leader is defragmented in place if that is allowed, and no client would lose a lease by it.
    3. Leadership moves with a warning if a person has asked for the run, or skipping would fill etcd sooner.
    4. The leader is watched for some seconds, which may improve the estimates, and is then skipped.
    """
    leases = transfer.leases
    if leases and transfer.watched_seconds >= _WATCH_FILE_SECONDS and not inputs.nospace_armed:
        # The write rate is now measured well enough to cap the estimated growth of the expiring keys.
        leases = replace(
            leases, max_bytes_per_second=_KEY_GROWTH_FACTOR * inputs.written_bytes_per_second
        )
    objection = _objection_to_transfer(inputs, transfer, leases) if leases else None
    if leases is None or objection is None:
        return RunCheckResult(Verdict.GO, move_leader=True)

    why = objection.message
    # A blocked leader renews no lease, so those that clients keep alive must outlast its turn.
    if leases.all_outlast_block(transfer.blocked_seconds):
        if transfer.may_stay:
            return RunCheckResult(Verdict.GO, EXPIRING_KEYS, f"leadership stays: {why}")
        why += f". To defragment this leader in place, set {inputs.setting_names.auto_transfer}"

    if not inputs.created_by_policy or _skipping_fills_sooner(inputs, transfer, leases):
        text = f"Keys may pile up after leadership has moved: {why}"
        warning = RunNote(NoteReason.KEYS_MAY_PILE_UP, text)
        return RunCheckResult(Verdict.GO, EXPIRING_KEYS, why, (warning,), move_leader=True)

    watch_leases_seconds = min(_MAX_WATCH_LEASES_SECONDS, leases.seconds_to_see_renewals)
    watch_seconds = max(_WATCH_FILE_SECONDS, watch_leases_seconds)
    if transfer.watched_seconds < watch_seconds and not (inputs.dry_run or inputs.nospace_armed):
        why = f"watching the file and the leases of {inputs.name}, to decide whether leadership may move"
        return wait(BoundedWait("WatchingLeader", why))
    return RunCheckResult(
        Verdict.SKIP,
        EXPIRING_KEYS,
        why,
        seconds_until_keys_expire=objection.seconds_until_keys_expire,
    )


def _objection_to_transfer(
    inputs: QuotaCheckInputs, transfer: TransferInputs, leases: LeaseSample
) -> _TransferObjection | None:
    """Return why the expiring keys speak against moving leadership, or None if they do not."""
    quota = inputs.sizes.quota
    # dbSizeInUse peaks just before each compaction. The file has held the last peaks, so its size caps them.
    bytes_to_peak = min(transfer.bytes_until_next_compaction, inputs.sizes.reclaimable)
    peak_in_use = inputs.sizes.db_size_in_use + int(bytes_to_peak)
    if quota and not leases.growth_fits(peak_in_use, quota):
        return _TransferObjection(
            leases.describe_cost(peak_in_use, quota), float(leases.expiry_delay)
        )
    # A policy repeats its runs. If each moved leadership before the keys that the last transfer has prolonged
    # are gone, those would never expire.
    if (
        inputs.created_by_policy
        and leases.has_prolonged_keys
        and not _keys_are_negligible(inputs, leases)
    ):
        seconds_since_transfer = leases.seconds_since_transfer or 0
        message = (
            f"leadership moved {rough_duration(max(1, seconds_since_transfer))} ago, "
            "which delayed the expiry "
            "of keys. Another transfer before they have expired would let them pile up"
        )
        seconds_left = max(0, leases.seconds_until_prolonged_expire - seconds_since_transfer)
        return _TransferObjection(message, seconds_left)
    return None


def _keys_are_negligible(inputs: QuotaCheckInputs, leases: LeaseSample) -> bool:
    """Return whether the file is nearly full, and a transfer would add very few keys to it."""
    quota = inputs.sizes.quota or 0
    transfer_adds_little = _NEGLIGIBLE_ONE_IN * leases.growth < quota
    return transfer_adds_little and inputs.sizes.db_size > NEARLY_FULL_SHARE * quota


def _skipping_fills_sooner(
    inputs: QuotaCheckInputs, transfer: TransferInputs, leases: LeaseSample
) -> bool:
    """Return whether skipping the leader would stop the writes sooner than moving leadership would.

    Moving leadership and defragmenting gains the file's free pages, and costs the keys that pile up. For
    example, let the file be full in 10 minutes, and a transfer delay the expiry of 0.1 MB/s of keys by an hour.
    Then 60 MB pile up in those 10 minutes, so moving is better if the file has more than 60 MB free.
    """
    file_size = inputs.sizes.db_size
    in_use = inputs.sizes.db_size_in_use
    quota = inputs.sizes.quota
    if not quota:
        return inputs.nospace_armed
    gained_bytes = inputs.sizes.reclaimable
    piled_up_bytes = leases.growth
    expiry_delay_seconds = leases.expiry_delay

    # A file this close to its quota can be filled at any time, by the pages that a compaction copies.
    usage = QuotaUsage(in_use=in_use, quota=quota, bytes_below_quota=quota - file_size)
    is_about_to_fill = allowed_file_growth(usage) < 0
    if is_about_to_fill and piled_up_bytes < gained_bytes:
        return True
    if in_use > HEADROOM_LIMIT * quota:
        # Even the defragmented file is too large. Only the expiry of keys can help, which a transfer delays.
        return False
    if inputs.nospace_armed:
        # NOSPACE is not disarmed while this file is above 90 % of the quota.
        return file_size > HEADROOM_LIMIT * quota
    # This is the example above. Whatever makes the file grow now goes on after a transfer too.
    fills_before_keys_expire = transfer.seconds_until_file_full < expiry_delay_seconds
    piled_up_until_full = transfer.seconds_until_file_full * leases.growth_bytes_per_second
    return fills_before_keys_expire and piled_up_until_full < gained_bytes
