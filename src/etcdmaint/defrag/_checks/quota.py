"""Whether writes, a compaction, a read or expiring keys hold a member back. Pure, so `diagnose` asks too."""

from __future__ import annotations

import math
from dataclasses import replace
from typing import Final

from etcdmaint.api.names import WAIT_FOR_WRITES_ANNOTATION
from etcdmaint.defrag._checks.result import GO, BoundedWait, NoRoom, RunCheckResult, Verdict, wait
from etcdmaint.defrag._cluster.inputs import MemberInputs, TransferInputs
from etcdmaint.defrag._duration.turn_limit import RESERVE
from etcdmaint.health._leases import LeaseSample
from etcdmaint.health.quota import HEADROOM_LIMIT, NEARLY_FULL
from etcdmaint.health.room import QuotaUsage, file_room
from etcdmaint.quantities import format_size, rough_duration

EXPIRING_KEYS: Final = "ExpiringKeys"
"""The reason of a leader that is skipped, and of the warning before a transfer without room."""

# Seconds that a wait is taken to last on. A file that is full sooner ends it.
_BURST_LASTS, _COMPACTION_LASTS = 300.0, 30.0
# Seconds for which the leader's file, and at most its leases, are watched before it is skipped.
_WATCH_FILE, _WATCH_LEASES = 10.0, 30.0
# Expiring keys can grow this many times as fast as the measured writes, which vary and fill pages in part.
_UNEVEN: Final = 3
_MAY_FILL: Final = "etcd may fill up during the defragmentation"
# Heavy writes can be an etcd's usual state. Only a person knows that.
_BEGIN_ANYWAY: Final = (
    "To begin although etcd may fill up, annotate the EtcdDefrag with "
    f"{WAIT_FOR_WRITES_ANNOTATION}=false"
)


def check_writes(it: MemberInputs) -> RunCheckResult:
    """A run of a policy or a migration waits while the writes of a turn may not fit. Any other warns."""
    if not it.due or not (load := _load(it)):
        return GO
    may_wait = it.of_policy or it.waits_for_writes
    if may_wait and not (it.dry_run or _waiting_is_worse(it, _BURST_LASTS)):
        reason, why = load
        message = why if it.of_policy else f"{why}. {_BEGIN_ANYWAY}"
        return wait(NoRoom(reason, message, it.member_id, it.expected))
    return replace(GO, warnings=(("NoRoomForWrites", _MAY_FILL, load[1]),))


def check_compaction(it: MemberInputs) -> RunCheckResult:
    """Wait for the member's compaction, for a limited time."""
    if it.compaction_wait is None:
        return GO
    why = f"{it.name} has not finished a compaction, which frees more pages"
    if it.compaction_wait > 0 and not (it.dry_run or _waiting_is_worse(it, _COMPACTION_LASTS)):
        return wait(BoundedWait("Compacting", why))
    return replace(GO, warnings=(("Compacting", "A later run may give back more", why),))


def check_open_read(
    it: MemberInputs, wait_left: float | None, *, is_shown: bool = True
) -> RunCheckResult:
    """Wait for a read that may be a backup, for at most so many more seconds. None: there is no such read.

    It `is_shown` unless the member's /metrics gave no answer.
    """
    if wait_left is None:
        return GO
    why = (
        f"{it.name} shows an open read, which may be a backup or a large range request"
        if is_shown
        else f"the /metrics of {it.name} gave no answer, so a backup is not ruled out"
    )
    if wait_left > 0 and not _waiting_is_worse(it, wait_left):
        then = "The run goes on within minutes. A backup that still runs then blocks that member"
        return wait(BoundedWait("PossibleBackup", f"{why}. {then}"))
    warning = ("PossibleBackup", "A member's turn began although a backup may have run", why)
    return replace(GO, warnings=(warning,))


def read_fits(it: MemberInputs) -> bool:
    """Whether the member has time and room to read its file before its turn.

    No freed page is used again during a read, and a compaction may then copy every page in use.
    """
    if it.full or it.burst or any(each.full_in < _BURST_LASTS for each in it.files):
        return False
    return it.sizes.db_size_in_use + it.write_rate * it.uncompacted <= _room(it)


def _room(it: MemberInputs) -> float:
    """Return what can be written once the member is defragmented."""
    return max(0, it.sizes.quota - it.sizes.db_size_in_use) if it.sizes.quota else math.inf


def _load(it: MemberInputs) -> tuple[str, str] | None:
    """Say why the writes may not fit. A blocked member applies them at once, and compacts only afterwards."""
    if it.full:
        return None
    if it.burst:
        return (
            "WriteBurst",
            "a burst of writes may need an early compaction, which a blocked member cannot make",
        )
    if it.write_rate * it.uncompacted <= _room(it):
        return None
    return "NoRoomForWrites", (
        f"clients write {format_size(int(it.write_rate))} a second, and {it.name} has room for "
        f"{format_size(int(_room(it)))}. Its defragmentation and the next compaction may take "
        f"{rough_duration(it.uncompacted)}"
    )


def _waiting_is_worse(it: MemberInputs, seconds: float) -> bool:
    """Whether a file is full before the wait and the run are over, and defragmenting it doubles its room."""
    if it.full:
        enough = it.sizes.db_size_in_use <= NEARLY_FULL * (it.sizes.quota or 0)
        return it.due and enough
    turn = RESERVE * it.expected
    return it.write_rate * turn <= _room(it) and any(
        each.fragmented > each.spare and each.full_in < seconds + len(it.files) * turn
        for each in it.files
    )


def check_leader(it: MemberInputs, transfer: TransferInputs) -> RunCheckResult:
    """Decide whether leadership moves, the leader is defragmented in place, or it is skipped."""
    leases, quota = transfer.leases, it.sizes.quota
    # What is in use peaks before each compaction, and the file has held the last peaks.
    in_use = it.sizes.db_size_in_use + int(min(transfer.history, it.sizes.reclaimable))
    if leases and transfer.watched >= _WATCH_FILE and not it.full:
        leases = replace(leases, fastest=_UNEVEN * it.write_rate)
    if leases and quota and not leases.fit(in_use, quota):
        why, left = leases.describe_cost(in_use, quota), float(leases.delay)
    elif leases and it.of_policy and leases.are_prolonged and not _are_negligible(it, leases):
        why = (
            f"leadership moved {rough_duration(max(1, leases.moved_ago or 0))} ago, which delayed the expiry "
            "of keys. Another transfer before they have expired would let them pile up"
        )
        left = max(0, leases.seconds_until_prolonged_expire - (leases.moved_ago or 0))
    else:
        return RunCheckResult(Verdict.GO, move_leader=True)
    if leases.outlast(transfer.blocked):
        if transfer.may_stay:
            return RunCheckResult(Verdict.GO, EXPIRING_KEYS, f"leadership stays: {why}")
        why += f". To defragment this leader in place, set {it.fields.auto_transfer}"
    if not it.of_policy or _file_ends_sooner(it, transfer, leases):
        warning = (EXPIRING_KEYS, "Keys may pile up after leadership has moved", why)
        return RunCheckResult(Verdict.GO, EXPIRING_KEYS, why, (warning,), move_leader=True)
    watch = max(_WATCH_FILE, min(_WATCH_LEASES, leases.renewal_within))
    if transfer.watched < watch and not (it.dry_run or it.full):
        why = (
            f"watching the file and the leases of {it.name}, to decide whether leadership may move"
        )
        return wait(BoundedWait("WatchingLeader", why))
    return RunCheckResult(Verdict.SKIP, EXPIRING_KEYS, why, keys_expire_in=left)


def _are_negligible(it: MemberInputs, leases: LeaseSample) -> bool:
    """Whether a nearly full file would wait for keys that take less than a hundredth of the quota."""
    quota = it.sizes.quota or 0
    return 100 * leases.growth < quota and it.sizes.db_size > NEARLY_FULL * quota


def _file_ends_sooner(it: MemberInputs, transfer: TransferInputs, leases: LeaseSample) -> bool:
    """Whether the leader's file, left as it is, ends the writes sooner than a transfer does."""
    file, in_use, quota = it.sizes.db_size, it.sizes.db_size_in_use, it.sizes.quota
    if not quota:
        return it.full
    # Within its reserve, the copies of any compaction can fill a file.
    in_reserve = file_room(QuotaUsage(in_use, quota, quota - file)) < 0
    if in_reserve and leases.growth < it.sizes.reclaimable:
        return True
    if in_use > HEADROOM_LIMIT * quota:
        return False  # Only the expiry of keys can help, which a transfer delays.
    if it.full:
        return file > HEADROOM_LIMIT * quota
    # What makes the file grow goes on after a transfer too, which gains only the free pages.
    left = transfer.file_full_in
    return left < leases.delay and left * leases.inflow < it.sizes.reclaimable
