"""The one decision about an early compaction: a revision, or the reason for holding back. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from etcdmaint.health.room import ValueSizes
from etcdmaint.protection._early_compaction.growth import Growth, GrowthSample, Retention

# A winner of the election sends its compaction within so many seconds.
_ANNOUNCED_AHEAD: Final = 5.0


class Hold(StrEnum):
    """Why history is not compacted now."""

    NOT_DUE = "etcd has room"
    TOO_YOUNG = "too little history is known to be older than what must be kept"
    OTHERS_TURN = "it is another compactor's turn"
    SNAPSHOT = "a snapshot is being read, so no page can be freed"
    NO_ROOM = "the pages that a compaction copies would not fit"
    INTERRUPTED = "NOSPACE or a stop came before an earlier compaction had ended"
    OVERTAKEN = "another compactor came first"


@dataclass(frozen=True, slots=True)
class Observation:
    """One cluster. No default holds a compaction back, so what is costly to know can be added later."""

    retention: Retention
    compacted: int = 1
    key_version: int = 0
    key_revision: int = 0
    """When compact_rev_key was last written. It has `announced` a compaction to a revision."""
    announced: int = 0
    is_stepping: bool = False
    """Whether the last early compaction was one step of several."""
    snapshots_seen: bool = True
    snapshot_wait: float = 0.0
    """While a snapshot is read: the seconds until the writes fill etcd."""
    values: ValueSizes = ValueSizes()  # noqa: RUF009  # frozen
    per_revision: float = 1.0
    gains_little: bool = False
    """Whether new objects fill etcd, so that a compaction copies more than it frees."""


@dataclass(frozen=True, slots=True)
class Step:
    """Compact to `revision`, on the way to the `goal`."""

    revision: int
    goal: GrowthSample


def decide(growth: Growth, seen: Observation) -> Step | Hold:
    """Return how far to compact now, or why not."""
    if not growth.is_due:
        return Hold.NOT_DUE
    if _is_others_turn(growth, seen):
        return Hold.OTHERS_TURN
    if (goal := growth.plan(seen.retention, seen.compacted)) is None:
        return Hold.TOO_YOUNG
    if seen.snapshot_wait > 2 * growth.lead:
        return Hold.SNAPSHOT
    size = step_size(growth, seen, goal.revision - seen.compacted)
    return Step(seen.compacted + size, goal) if size else Hold.NO_ROOM


def step_size(growth: Growth, seen: Observation, wanted: int, bulk: int = 0) -> int:
    """Return how many of the `wanted` revisions to take, if one of them has deleted `bulk` more keys."""
    return growth.step(
        seen.retention,
        wanted,
        seen.values,
        seen.per_revision,
        bulk=bulk,
        snapshots_seen=seen.snapshots_seen,
        gains_little=seen.gains_little,
    )


def _is_others_turn(growth: Growth, seen: Observation) -> bool:
    """Whether another client is about to compact, or the regular compactor is to have its round."""
    if seen.announced > seen.compacted:
        return growth.age_of(seen.key_revision) < _ANNOUNCED_AHEAD
    if not seen.key_version or seen.is_stepping:
        return False
    return growth.leaves_the_round(seen.retention, seen.key_revision)
