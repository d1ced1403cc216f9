"""May this member begin now, and may leadership move? One pure function of what is observed.

Runs, the rescue and advice all ask here. The checks of health, lock, disk and pause come before, and never
yield. The waits here only serve the quota, so each ends when waiting is worse than going on.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Final

from etcdmaint.defrag._duration.turn_limit import RESERVE
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.health._filling import seconds_until_full
from etcdmaint.health._leases import Leases
from etcdmaint.health.quota import HEADROOM_LIMIT, NEARLY_FULL
from etcdmaint.health.room import QuotaUsage, file_room
from etcdmaint.quantities import format_size, rough_duration

EXPIRING_KEYS: Final = "ExpiringKeys"
"""The reason of a leader that is skipped, and of the warning before a transfer without room."""

# Seconds that a wait is taken to last on. A file that is full sooner ends it.
_BURST_LASTS, _COMPACTION_LASTS = 300.0, 30.0
# Seconds for which the leader's file, and at most its leases, are watched before it is skipped.
_WATCH_FILE, _WATCH_LEASES = 10.0, 30.0
# Keys may take so many times what was seen of the writes, which come unevenly and fill pages in part.
_UNEVEN: Final = 3
_MAY_FILL: Final = "etcd may fill up during the defragmentation"


class Action(Enum):
    """What a run does about one member."""

    BEGIN = auto()
    MOVE_LEADER = auto()
    SKIP = auto()
    WAIT = auto()
    """For a bounded time, with the lock."""
    MAKE_WAY = auto()
    """Wait without the lock, perhaps until the deadline."""


@dataclass(frozen=True, slots=True)
class Decision:
    """Each of the `warnings` has a reason, what may happen, and why."""

    action: Action
    reason: str = ""
    message: str = ""
    warnings: tuple[tuple[str, str, str], ...] = ()
    keys_expire_in: float = 0.0
    """For SKIP, the seconds until the keys that hold the leader back have expired."""


@dataclass(frozen=True, slots=True)
class FileGrowth:
    """A file that grows by `rate` bytes a second beside `stranded` free bytes, `spare` below its quota."""

    spare: float = math.inf
    stranded: int = 0
    rate: float = 0.0

    @property
    def full_in(self) -> float:
        """The seconds until it reaches the quota."""
        return seconds_until_full(self.spare, live_rate=self.rate)


@dataclass(frozen=True, slots=True, kw_only=True)
class Transfer:
    """Leadership is to move first. `leases` is None if they cannot be read, and `watched` is in seconds.

    With `may_stay`, the leader may be `blocked` for so many seconds instead. `history` is what is
    written until the next compaction.
    """

    leases: Leases | None
    file_full_in: float = math.inf
    may_stay: bool = False
    blocked: float = 0.0
    watched: float = math.inf
    history: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Moment:
    """One member, just before a defragmentation of `expected` seconds."""

    name: str
    sizes: MemberSizes
    expected: float = 0.0
    due: bool = True
    of_policy: bool = False
    dry_run: bool = False
    full: bool = False
    """Whether NOSPACE is armed."""
    burst: bool = False
    write_rate: float = 0.0
    uncompacted: float = 0.0
    """The seconds that the defragmentation and the next compaction may take."""
    files: tuple[FileGrowth, ...] = ()
    """Those of all voters."""
    compaction_wait: float | None = None
    """How much longer the member's compaction may be waited for; None if there is none."""
    transfer: Transfer | None = None


def decide(it: Moment) -> Decision:
    """Decide about one member. BEGIN for a member that is not due means that the run may pass it."""
    warnings = []
    if it.due and (load := _load(it)):
        if it.of_policy and not (it.dry_run or _waiting_is_worse(it, _BURST_LASTS)):
            return Decision(Action.MAKE_WAY, *load)
        warnings.append(("NoRoomForWrites", _MAY_FILL, load[1]))
    if it.compaction_wait is not None:
        why = f"{it.name} has not finished a compaction, which frees more pages"
        if it.compaction_wait > 0 and not (it.dry_run or _waiting_is_worse(it, _COMPACTION_LASTS)):
            return Decision(Action.WAIT, "Compacting", why)
        warnings.append(("Compacting", "A later run may give back more", why))
    last = _leader(it, it.transfer) if it.due and it.transfer else Decision(Action.BEGIN)
    return replace(last, warnings=(*warnings, *last.warnings))


def _room(it: Moment) -> float:
    """Return what can be written once the member is defragmented."""
    return max(0, it.sizes.quota - it.sizes.db_size_in_use) if it.sizes.quota else math.inf


def _load(it: Moment) -> tuple[str, str] | None:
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


def _waiting_is_worse(it: Moment, wait: float) -> bool:
    """Whether a file is full before the wait and the run are over, and defragmenting it doubles its room."""
    if it.full:
        enough = it.sizes.db_size_in_use <= NEARLY_FULL * (it.sizes.quota or 0)
        return it.due and enough
    turn = RESERVE * it.expected
    return it.write_rate * turn <= _room(it) and any(
        each.stranded > each.spare and each.full_in < wait + len(it.files) * turn
        for each in it.files
    )


def _leader(it: Moment, transfer: Transfer) -> Decision:
    leases, quota = transfer.leases, it.sizes.quota
    # What is in use peaks before each compaction, and the file has held the last peaks.
    in_use = it.sizes.db_size_in_use + int(min(transfer.history, it.sizes.reclaimable))
    if leases and transfer.watched >= _WATCH_FILE and not it.full:
        leases = replace(leases, fastest=_UNEVEN * it.write_rate)
    if leases and quota and not leases.fit(in_use, quota):
        why, left = leases.cost(in_use, quota), float(leases.delay)
    elif leases and it.of_policy and leases.are_prolonged and not _are_trifles(it, leases):
        why = (
            f"leadership moved {rough_duration(max(1, leases.moved_ago or 0))} ago, which delayed the expiry "
            "of keys. Another transfer before they have expired would let them pile up"
        )
        left = max(0, leases.rest - (leases.moved_ago or 0))
    else:
        return Decision(Action.MOVE_LEADER)
    if leases.outlast(transfer.blocked):
        if transfer.may_stay:
            return Decision(Action.BEGIN, EXPIRING_KEYS, f"leadership stays: {why}")
        why += ". leaderTransfer: Auto, or --move-leader=auto, defragments this leader in place"
    if not it.of_policy or _file_ends_sooner(it, transfer, leases):
        warning = (EXPIRING_KEYS, "Keys may pile up after leadership has moved", why)
        return Decision(Action.MOVE_LEADER, EXPIRING_KEYS, why, (warning,))
    watch = max(_WATCH_FILE, min(_WATCH_LEASES, leases.renewal_within))
    if transfer.watched < watch and not (it.dry_run or it.full):
        told = (
            f"watching the file and the leases of {it.name}, to decide whether leadership may move"
        )
        return Decision(Action.WAIT, "WatchingLeader", told)
    return Decision(Action.SKIP, EXPIRING_KEYS, why, keys_expire_in=left)


def _are_trifles(it: Moment, leases: Leases) -> bool:
    """Whether a nearly full file would wait for keys that take less than a hundredth of the quota."""
    quota = it.sizes.quota or 0
    return 100 * leases.growth < quota and it.sizes.db_size > NEARLY_FULL * quota


def _file_ends_sooner(it: Moment, transfer: Transfer, leases: Leases) -> bool:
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
