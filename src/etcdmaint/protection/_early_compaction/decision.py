"""Decides whether to compact early, and to which revision. Pure; `Prevention` calls `decide`.

A compaction copies the live values of each page that it changes, and these copies must fit into the quota. So
it may reach its goal in several *steps*. A *bulk deletion* is one revision that has deleted many keys, which no
step can divide.

`Growth` has the measurements:
- `is_due`: etcd is above 80 % of its quota by the end of a compaction that begins now.
- `is_near`: it may be full before the regular compactor's next round.
- `is_pressing`: there is also no time for a compaction that frees too little, and another one after it.
- `time_left`, `lead`: the seconds until etcd is full, and from a decision until the freed pages can be used.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from etcdmaint.compaction._decision import CompactionRoom, decide_room
from etcdmaint.compaction._step_size import ANY_BULK, Backlog
from etcdmaint.health.room import ValueSizes
from etcdmaint.protection._early_compaction.growth import Growth, GrowthSample, Retention

# A winner of the election sends its compaction within so many seconds.
_ANNOUNCED_AHEAD: Final = 5.0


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
    snapshots_seen: bool = True
    """Whether /metrics rules out that a snapshot is being read."""
    has_freed: bool = True
    """Whether the last early compaction has just freed pages, which it could not during a snapshot."""
    snapshot_wait: float = 0.0
    """While a snapshot is read: the seconds until the writes fill etcd."""
    values: ValueSizes = ValueSizes()  # noqa: RUF009  # frozen
    per_revision: float = 1.0
    """How many keys one revision changes, on average."""
    bulk_after: int = 0
    """The revision after this one is a bulk deletion that did not fit into a step; 0 if none is known."""
    gains_little: bool = False
    """Whether new objects fill etcd, so that a compaction copies more than it frees."""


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
    if seen.compacted == seen.bulk_after and not may_pass_bulk_deletion(growth, seen, 1, ANY_BULK):
        return SkipReason.NO_ROOM
    size = step_size(growth, seen, growth.free, goal.revision - seen.compacted)
    return CompactionStep(seen.compacted + size, goal) if size else SkipReason.NO_ROOM


def may_pass_bulk_deletion(growth: Growth, seen: CompactionInputs, size: int, bulk: int) -> bool:
    """Whether to take a step of `size` revisions although one of them has deleted `bulk` more keys."""
    # The deletion is the next revision, and enough history to be worth a compaction has piled up behind it.
    blocks = size == 1 and growth.has_grown_since(seen.compacted)
    if (blocks or growth.is_near(seen.retention)) and not seen.gains_little:
        return True  # The deletion has to be passed, and waiting only takes its room.
    return step_size(growth, seen, growth.free, size, bulk) == size


def step_size(
    growth: Growth, seen: CompactionInputs, free: float, wanted: int, bulk: int = 0
) -> int:
    """Return how many of the `wanted` revisions to compact at once, so that the copies fit into `free`."""
    backlog = Backlog(wanted, wanted, seen.per_revision, bulk)
    # A snapshot can begin at any moment, so prefer a step that would fit even during one.
    safe_size = _fitting(seen, 0.5 * free, replace(backlog, snapshot=True))
    is_urgent = growth.time_left < 3 * growth.lead
    # Where a snapshot is not ruled out, such a step shows whether pages are freed.
    tests_for_snapshot = safe_size and not (seen.snapshots_seen or seen.has_freed or is_urgent)
    if seen.gains_little or tests_for_snapshot:
        return safe_size
    plain_size = _fitting(seen, 0.9 * free, backlog)
    pressing = growth.is_pressing(seen.retention)
    # To catch up, a step drops twice the revisions that are written during it: 1,000 for 50 a second and 10 s.
    needed_size = min(wanted, max(1, math.ceil(2 * growth.revision_rate * growth.lead)))
    if pressing and (is_urgent or plain_size < needed_size):
        return wanted  # No step keeps up with the writes, so the whole is the safer choice.
    return (
        safe_size
        # Risk the larger step only if the safe one falls behind, and a snapshot is ruled out or time presses.
        if safe_size >= needed_size or not (seen.snapshots_seen or pressing)
        else plain_size
    )


def _fitting(seen: CompactionInputs, free: float, backlog: Backlog) -> int:
    """Return how many revisions of the backlog can be compacted with `free` bytes for the copies."""
    return decide_room(CompactionRoom(free=free, values=seen.values), backlog).revisions


def _is_others_turn(growth: Growth, seen: CompactionInputs) -> bool:
    """Whether another client is about to compact, or the regular compactor is to have its round."""
    if seen.announced > seen.compacted:
        return growth.age_of(seen.key_revision) < _ANNOUNCED_AHEAD
    # No compactor has ever written the election's key, or our own steps have not reached their goal.
    if not seen.key_version or seen.is_stepping:
        return False
    # Each write of the key costs the regular compactor a round. So while there is time, let it win one first.
    return growth.leaves_the_round(seen.retention, seen.key_revision)
