"""Decides whether to compact early, and to which revision. Pure; `Prevention` calls `decide`.

A compaction copies the live values of each page that it changes, and these copies must fit into the quota. So
it may reach its goal in several *steps*. A *bulk deletion* is one revision that has deleted many keys, which no
step can divide.

The copies are bounded from the largest live values, and most compactions copy far less. So where no step keeps
up with the writes, the rest is compacted at the *last moment*: when the writes would fill etcd before a later
compaction had ended. Only then may the bound exceed the quota. It never exceeds a disk.

`Growth` has the measurements:
- `is_due`: etcd is above 80 % of its quota by the end of a compaction that begins now.
- `is_near`: it may be full before the regular compactor's next round.
- `free`: what the writes leave of the quota until a compaction that begins now has ended.
- `time_left`, `lead`: the seconds until etcd is full, and from a decision until the freed pages can be used.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from etcdmaint.compaction.steps.decision import CompactionSpace, allowed_compaction
from etcdmaint.compaction.steps.step_size import UNLIMITED_KEYS, HistoryToCompact
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.protection.early_compaction.growth import Growth, GrowthSample, Retention

# A winner of the election sends its compaction within so many seconds.
_ANNOUNCED_AHEAD: Final = 5.0
# The share of a room that the bound of the copies may take.
_MARGIN: Final = 0.9


class SkipReason(StrEnum):
    """Why history is not compacted now."""

    NOT_DUE = "etcd has room"
    TOO_YOUNG = "too little history is known to be older than what must be kept"
    OTHERS_TURN = "another compactor is due, or has just won a round"
    SNAPSHOT = "a snapshot is being read, so no page can be freed"
    NO_ROOM = "the pages that a compaction copies would not fit"
    INTERRUPTED = "NOSPACE or a stop came before an earlier compaction had ended"
    OVERTAKEN = "another compactor came first"


@dataclass(frozen=True, slots=True)
class CompactionInputs:
    """What the decision needs to know of one cluster.

    No default prevents a compaction, so the caller can add what is costly to read only when it matters.
    """

    retention: Retention
    compacted: int = 1
    """The revision to which history is compacted."""
    key_version: int = 0
    key_revision: int = 0
    """The revision at which the election's key, compact_rev_key, was last written."""
    announced: int = 0
    """The revision to which that key announces a compaction."""
    is_stepping: bool = False
    """Whether the last early compaction was one step of several."""
    is_snapshot_ruled_out: bool = True
    """Whether /metrics, or a compaction that has just freed pages, shows that no snapshot is being read."""
    snapshot_wait: float = 0.0
    """While a snapshot is read: the seconds until the writes fill etcd."""
    values: ValueSizes = ValueSizes()  # noqa: RUF009  # frozen
    per_revision: float = 1.0
    """How many keys one revision changes, on average."""
    bulk_after: int = 0
    """The revision after this one is a bulk deletion that did not fit into a step; 0 if none is known."""
    gains_little: bool = False
    """Whether new objects fill etcd, so that a compaction copies more than it frees."""
    beyond_quota: float = math.inf
    """By how much the file may outgrow the quota on the tightest disk. An unknown disk counts as 0."""


@dataclass(frozen=True, slots=True)
class CompactionStep:
    """Compact to `revision`, on the way to the `goal`."""

    revision: int
    goal: GrowthSample


def decide(growth: Growth, seen: CompactionInputs) -> CompactionStep | SkipReason:
    """Return how far to compact now, or why not."""
    if not growth.is_due:
        return SkipReason.NOT_DUE
    if _is_others_turn(growth, seen):
        return SkipReason.OTHERS_TURN
    if (goal := growth.plan(seen.retention, seen.compacted)) is None:
        return SkipReason.TOO_YOUNG
    # Wait for the snapshot to end, as long as there is time for two compactions.
    if seen.snapshot_wait > 2 * growth.lead:
        return SkipReason.SNAPSHOT
    # The very next revision is a bulk deletion that did not fit last time. Its size is not known here.
    if seen.compacted == seen.bulk_after and not may_pass_bulk_deletion(
        growth, seen, 1, UNLIMITED_KEYS
    ):
        return SkipReason.NO_ROOM
    wanted = goal.revision - seen.compacted
    size = step_size(growth, seen, growth.free, wanted)
    if not size or (size < wanted and _misses_last_moment(growth, seen, size, wanted)):
        return SkipReason.NO_ROOM
    return CompactionStep(seen.compacted + size, goal)


def overdue_round(growth: Growth, seen: CompactionInputs) -> int:
    """Return the revision to compact to in place of a regular round that early compaction has cost, or 0.

    That round comes without protection too, so neither a hold nor the quota limits it. The disks do.
    """
    # A key that was written within an interval shows no lost round. Its compactor may have a longer interval.
    is_overdue = seen.key_revision <= growth.overdue_cut(seen.retention, seen.compacted)
    # The next regular round compacts to the key's revision or further, and fails if that is done already.
    wanted = seen.key_revision - 1 - seen.compacted
    if not (is_overdue and wanted > 0 and seen.compacted >= seen.announced):
        return 0
    size = _fitting_disks(seen, growth.free, wanted)
    return size and seen.compacted + size


def may_pass_bulk_deletion(growth: Growth, seen: CompactionInputs, size: int, bulk: int) -> bool:
    """Whether to take a step of `size` revisions although one of them has deleted `bulk` more keys."""
    # The deletion is the next revision, and history piles up behind it, slowly and without another compactor.
    # That fills etcd anyway, and at its last moment no copy would fit.
    blocks = growth.has_grown_since(seen.compacted) and not growth.is_near(seen.retention)
    if size == 1 and blocks and seen.is_snapshot_ruled_out and not seen.gains_little:
        return bool(_fitting_disks(seen, growth.free, 1, bulk))
    return step_size(growth, seen, growth.free, size, bulk) == size


def step_size(
    growth: Growth, seen: CompactionInputs, free: float, wanted: int, bulk: int = 0
) -> int:
    """Return how many of the `wanted` revisions to compact at once, so that the copies fit into `free`."""
    wanted = _fitting_disks(seen, free, wanted, bulk)
    if growth.free <= 0 and not seen.gains_little:
        return wanted  # the last moment
    backlog = HistoryToCompact(wanted, wanted, seen.per_revision, bulk)
    # A snapshot can begin at any moment, so prefer a step that would fit even during one.
    safe_size = _fitting(seen, 0.5 * free, replace(backlog, assume_snapshot=True))
    # To catch up, a step drops twice the revisions that are written during it: 1,000 for 50 a second and 10 s.
    falls_behind = safe_size < max(1, 2 * growth.revision_rate * growth.lead)
    # Old revisions may free little, and only a few steps are left to find that out.
    is_urgent = growth.time_left < 3 * growth.lead
    if (falls_behind or is_urgent) and seen.is_snapshot_ruled_out and not seen.gains_little:
        return _fitting(seen, _MARGIN * free, backlog)
    return safe_size


def _misses_last_moment(growth: Growth, seen: CompactionInputs, size: int, wanted: int) -> bool:
    """Whether a step of `size` revisions frees too little to leave time for a larger compaction after it.

    A step walks all keys, and so takes about as long as a whole compaction.
    """
    freed = growth.written_since(seen.compacted) - growth.written_since(seen.compacted + size)
    is_too_late = growth.free + freed < growth.lead * growth.rate
    return is_too_late and not seen.gains_little and _fitting_disks(seen, 0, wanted) > size


def _fitting_disks(seen: CompactionInputs, free: float, wanted: int, bulk: int = 0) -> int:
    """Return how many of the `wanted` revisions leave every member room on its disk, even during a snapshot."""
    # NOSPACE stops the writes at the quota, but not the copies.
    room = max(0, free) + seen.beyond_quota
    backlog = HistoryToCompact(wanted, wanted, seen.per_revision, bulk, assume_snapshot=True)
    return _fitting(seen, _MARGIN * room, backlog)


def _fitting(seen: CompactionInputs, free: float, backlog: HistoryToCompact) -> int:
    """Return how many revisions of the backlog can be compacted with `free` bytes for the copies."""
    return allowed_compaction(
        CompactionSpace(free_bytes=free, values=seen.values), backlog
    ).revisions


def _is_others_turn(growth: Growth, seen: CompactionInputs) -> bool:
    """Whether another client is about to compact, or the regular compactor is to have its round."""
    if seen.announced > seen.compacted:
        return growth.age_of(seen.key_revision) < _ANNOUNCED_AHEAD
    # No compactor has ever written the election's key, or our own steps have not reached their goal.
    if not seen.key_version or seen.is_stepping:
        return False
    # Each write of the key costs the regular compactor a round. So while there is time, let it win one first.
    return growth.leaves_the_round(seen.retention, seen.key_revision)
