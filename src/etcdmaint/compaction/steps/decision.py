"""Decides how many revisions one compaction has room for: all, a smaller step, or none, and why. Pure.

A compaction *copies* each page from which it deletes a revision, so the file can grow before any page is free.
The *room* is the space for those copies: in the quota, or on the disks once etcd is full.

The rounds of `protect`, `compact` and its advice, purges, migrations, early compaction and the rescue all use
`allowed_compaction`. Each chooses how much room to offer, and whether to wait, warn or refuse. A
caller can first leave out what is costly to measure: if all fits without it, the measurement is not needed. All
sizes are in bytes.

The `HistoryToCompact` is the history to compact: the `revisions_to_compact` oldest of the `total_revisions`
revisions. `ValueSizes.size_counts` are pairs of a value's size and the number of such values.
A *step* compacts only the oldest revisions.

An *early compaction* is one that quota protection starts ahead of the regular one, because the quota is near. A
*rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from etcdmaint.compaction.steps.step_size import UNLIMITED_KEYS, HistoryToCompact
from etcdmaint.health.backups import BackupState, backup_state
from etcdmaint.health.room.fit import ValueSizes, copied_by_compaction
from etcdmaint.health.room.members import MemberDisk
from etcdmaint.quantities import format_size

# etcd's default --max-request-bytes.
_LARGEST_VALUE: Final = 3 << 19

WORST_CASE_HISTORY: Final = HistoryToCompact(1, 1, mass_deleted_keys=UNLIMITED_KEYS)
"""Stands in for history that was not counted. It may delete any number of keys, and has no smaller step."""


class LimitedBy(Enum):
    """What keeps a compaction from taking all of the history."""

    QUOTA = auto()
    SNAPSHOT = auto()
    DISK = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class CompactionSpace:
    """The space for a compaction's copies, and what the caller knows of the values that may be copied."""

    free_bytes: float = math.inf
    """By how much the file may grow. Without a known quota, nothing limits that."""
    in_use: int | None = None
    """The bytes in use. No compaction copies more."""
    values: ValueSizes | None = None
    """The live values. Until they are measured, all that is in use may be copied."""
    neighbor_values: ValueSizes | None = None
    """Those of the live values that lie next to the old revisions in the file, if a scan has found them."""
    max_share_per_step: float = 1.0
    """The share of `free_bytes` that a step may take if others follow.

    The file stays as large as it makes it.
    """
    snapshot_in_progress: bool = False
    nospace_armed: bool = False
    """Whether NOSPACE is armed. The quota then has no room left to lose, and only the `disks` count."""
    disks: Sequence[MemberDisk] = ()


@dataclass(frozen=True, slots=True)
class CompactionAllowance:
    """So many `revisions` can be compacted now. If that is not all, `limited_by` and `reason` say why."""

    revisions: int
    limited_by: LimitedBy | None = None
    reason: str = ""

    @property
    def covers_all(self) -> bool:
        """Whether all that is wanted fits at once."""
        return self.limited_by is None


def allowed_compaction(
    room: CompactionSpace, to_compact: HistoryToCompact = WORST_CASE_HISTORY
) -> CompactionAllowance:
    """Return how many of the wanted revisions one compaction has room for."""
    if room.nospace_armed:
        for each in room.disks:
            if shortage := _shortage(each, room.values):
                return CompactionAllowance(0, LimitedBy.DISK, shortage)
        return CompactionAllowance(to_compact.revisions_to_compact)
    # Even a copy of everything in use fits, or there is no quota.
    if room.free_bytes >= (math.inf if room.in_use is None else room.in_use):
        return CompactionAllowance(to_compact.revisions_to_compact)
    step = _fitting(room, to_compact)
    return (
        CompactionAllowance(step)
        if step == to_compact.revisions_to_compact
        else partial_allowance(step, room)
    )


def partial_allowance(step: int, room: CompactionSpace) -> CompactionAllowance:
    """Return the verdict if the quota has room for no more than a `step` of the wanted revisions."""
    if room.snapshot_in_progress:
        # No step would free a page for the next one.
        return CompactionAllowance(
            0, LimitedBy.SNAPSHOT, "no page is freed while a snapshot is read"
        )
    if step:
        return CompactionAllowance(
            step, LimitedBy.QUOTA, "the pages that one compaction copies may not fit"
        )
    return CompactionAllowance(0, LimitedBy.QUOTA, "no step has room for the pages that it copies")


def _fitting(room: CompactionSpace, to_compact: HistoryToCompact) -> int:
    """Return the wanted revisions if all fit, else the revisions of one step. 0 if the values are unknown."""
    if (values := room.values) is None:
        return 0
    if (
        to_compact.revisions_that_fit(room.neighbor_values or values, room.free_bytes)
        == to_compact.revisions_to_compact
    ):
        return to_compact.revisions_to_compact
    # A step also copies old revisions that only a later step deletes, and `values` has only live ones. So add
    # the old bytes as values of the largest plausible size: that of a mean revision, or of the largest class.
    old_bytes = max(0, (room.in_use or 0) - values.total_bytes)
    mean_revision_bytes = min(old_bytes // to_compact.total_revisions, _LARGEST_VALUE)
    size = max([1, mean_revision_bytes, *(size for size, _ in values.size_counts)])
    values = ValueSizes.from_size_counts([*values.size_counts, (size, old_bytes / size)])
    step = to_compact.revisions_that_fit(values, room.max_share_per_step * room.free_bytes)
    # If the step's share fits no revision, one revision may take all the room.
    return step or min(1, to_compact.revisions_that_fit(values, room.free_bytes))


def _shortage(member_disk: MemberDisk, values: ValueSizes | None) -> str:
    """Return why the copies do not fit this member's disk, or "" if they do."""
    disk = member_disk.disk
    copied = disk.status.db_size_in_use
    if values is not None:
        # Unless a backup is ruled out, no copy can reuse the pages of an earlier one.
        snapshot = backup_state(disk.metrics) is not BackupState.NO
        copied = min(copied, copied_by_compaction(values, math.inf, snapshot=snapshot))
    if (need := disk.space_for_copy(copied)) <= disk.free:
        return ""
    remedy = "Enlarge the volume, or delete large objects"
    if disk.leftovers:
        remedy = f"Delete {disk.leftover_names}, which a failed defragmentation has left"
    of_volume = f" of {disk.volume}" if disk.volume else ""
    return (
        f"a compaction can need up to {format_size(need)} for the pages that it copies, and the "
        f"disk of member {member_disk.member} has about {format_size(disk.free)} free{of_volume}. "
        f"A full disk stops the member. {remedy}"
    )
