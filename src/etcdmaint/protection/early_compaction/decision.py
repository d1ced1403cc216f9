"""Decides whether to compact early, and to which revision. Pure; `Prevention` calls `decide`.

A compaction copies the live values of each page that it changes, and these copies must fit into the quota. So
it may reach its goal in several *steps*. A *bulk deletion* is one revision that has deleted many keys, which no
step can divide.

The copies are bounded from the largest live values, and most compactions copy far less. So where no step keeps
up with the writes, the rest is compacted at the *last moment*: when the writes would fill etcd before a later
compaction had ended. Only then may the bound exceed the quota. It never exceeds a disk.

`GrowthTracker` has the measurements:
- `will_be_nearly_full`: etcd is above 80 % of its quota by the end of a compaction that begins now.
- `may_fill_before_regular_round`: it may be full before the regular compactor's next round.
- `free`: what the writes leave of the quota until a compaction that begins now has ended.
- `seconds_until_full`, `seconds_until_pages_freed`: the seconds until etcd is full, and from a decision until
  the freed pages can be used.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from etcdmaint.compaction.steps.decision import CompactionSpace, allowed_compaction
from etcdmaint.compaction.steps.step_size import UNLIMITED_KEYS, HistoryToCompact
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.protection.early_compaction.growth import GrowthSample, GrowthTracker, Retention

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
    compacted_revision: int = 1
    """The revision to which history is compacted."""
    election_key_version: int = 0
    election_key_mod_revision: int = 0
    """The revision at which the election's key, compact_rev_key, was last written."""
    announced_revision: int = 0
    """The revision to which that key announces a compaction."""
    has_steps_left: bool = False
    """Whether the last early compaction was one step of several."""
    is_snapshot_ruled_out: bool = True
    """Whether /metrics, or a compaction that has just freed pages, shows that no snapshot is being read."""
    seconds_until_full_in_snapshot: float = 0.0
    """While a snapshot is read: the seconds until the writes fill etcd."""
    live_values: ValueSizes = ValueSizes()  # noqa: RUF009  # frozen
    keys_per_revision: float = 1.0
    """How many keys one revision changes, on average."""
    revision_before_mass_deletion: int = 0
    """The revision after this one is a bulk deletion that did not fit into a step; 0 if none is known."""
    mostly_new_objects: bool = False
    """Whether new objects fill etcd, so that a compaction copies more than it frees."""
    disk_bytes_beyond_quota: float = math.inf
    """By how much the file may outgrow the quota on the tightest disk. An unknown disk counts as 0."""


@dataclass(frozen=True, slots=True)
class CompactionStep:
    """Compact to `revision`, on the way to the `goal`."""

    revision: int
    goal: GrowthSample


def decide(growth: GrowthTracker, inputs: CompactionInputs) -> CompactionStep | SkipReason:
    """Return how far to compact now, or why not."""
    if not growth.will_be_nearly_full:
        return SkipReason.NOT_DUE
    if _is_others_turn(growth, inputs):
        return SkipReason.OTHERS_TURN
    if (goal := growth.choose_goal(inputs.retention, inputs.compacted_revision)) is None:
        return SkipReason.TOO_YOUNG
    # Wait for the snapshot to end, as long as there is time for two compactions.
    if inputs.seconds_until_full_in_snapshot > 2 * growth.seconds_until_pages_freed:
        return SkipReason.SNAPSHOT
    # The very next revision is a bulk deletion that did not fit last time. Its size is not known here.
    if (
        inputs.compacted_revision == inputs.revision_before_mass_deletion
        and not may_compact_mass_deletion(growth, inputs, 1, UNLIMITED_KEYS)
    ):
        return SkipReason.NO_ROOM
    wanted = goal.revision - inputs.compacted_revision
    size = step_size(growth, inputs, growth.bytes_free_for_copies, wanted)
    if not size or (size < wanted and _misses_last_moment(growth, inputs, size, wanted)):
        return SkipReason.NO_ROOM
    return CompactionStep(inputs.compacted_revision + size, goal)


def revision_for_overdue_round(growth: GrowthTracker, inputs: CompactionInputs) -> int:
    """Return the revision to compact to in place of a regular round that early compaction has cost, or 0.

    That round comes without protection too, so neither a hold nor the quota limits it. The disks do.
    """
    # A key that was written within an interval shows no lost round. Its compactor may have a longer interval.
    is_overdue = inputs.election_key_mod_revision <= growth.overdue_regular_revision(
        inputs.retention, inputs.compacted_revision
    )
    # The next regular round compacts to the key's revision or further, and fails if that is done already.
    wanted = inputs.election_key_mod_revision - 1 - inputs.compacted_revision
    if not (is_overdue and wanted > 0 and inputs.compacted_revision >= inputs.announced_revision):
        return 0
    size = _fitting_disks(inputs, growth.bytes_free_for_copies, wanted)
    return size and inputs.compacted_revision + size


def may_compact_mass_deletion(
    growth: GrowthTracker, inputs: CompactionInputs, size: int, mass_deleted_keys: int
) -> bool:
    """Whether to take a step of `size` revisions although one of them has deleted `mass_deleted_keys`
    more keys.
    """
    # The deletion is the next revision, and history piles up behind it, slowly and without another compactor.
    # That fills etcd anyway, and at its last moment no copy would fit.
    blocks = growth.is_worth_compacting_since(
        inputs.compacted_revision
    ) and not growth.may_fill_before_regular_round(inputs.retention)
    if size == 1 and blocks and inputs.is_snapshot_ruled_out and not inputs.mostly_new_objects:
        return bool(_fitting_disks(inputs, growth.bytes_free_for_copies, 1, mass_deleted_keys))
    return step_size(growth, inputs, growth.bytes_free_for_copies, size, mass_deleted_keys) == size


def step_size(
    growth: GrowthTracker,
    inputs: CompactionInputs,
    free_bytes: float,
    revisions_to_compact: int,
    mass_deleted_keys: int = 0,
) -> int:
    """Return how many of the `revisions_to_compact` revisions to compact at once, so that the copies
    fit into `free`.
    """
    revisions_to_compact = _fitting_disks(
        inputs, free_bytes, revisions_to_compact, mass_deleted_keys
    )
    if growth.bytes_free_for_copies <= 0 and not inputs.mostly_new_objects:
        return revisions_to_compact  # the last moment
    backlog = HistoryToCompact(
        revisions_to_compact, revisions_to_compact, inputs.keys_per_revision, mass_deleted_keys
    )
    # A snapshot can begin at any moment, so prefer a step that would fit even during one.
    safe_size = _fitting(inputs, 0.5 * free_bytes, replace(backlog, assume_snapshot=True))
    # To catch up, a step drops twice the revisions that are written during it: 1,000 for 50 a second and 10 s.
    falls_behind = safe_size < max(
        1, 2 * growth.revisions_per_second * growth.seconds_until_pages_freed
    )
    # Old revisions may free little, and only a few steps are left to find that out.
    is_urgent = growth.seconds_until_full < 3 * growth.seconds_until_pages_freed
    if (
        (falls_behind or is_urgent)
        and inputs.is_snapshot_ruled_out
        and not inputs.mostly_new_objects
    ):
        return _fitting(inputs, _MARGIN * free_bytes, backlog)
    return safe_size


def _misses_last_moment(
    growth: GrowthTracker, inputs: CompactionInputs, size: int, revisions_to_compact: int
) -> bool:
    """Whether a step of `size` revisions frees too little to leave time for a larger compaction after it.

    A step walks all keys, and so takes about as long as a whole compaction.
    """
    freed = growth.bytes_written_since(inputs.compacted_revision) - growth.bytes_written_since(
        inputs.compacted_revision + size
    )
    is_too_late = (
        growth.bytes_free_for_copies + freed
        < growth.seconds_until_pages_freed * growth.bytes_per_second
    )
    return (
        is_too_late
        and not inputs.mostly_new_objects
        and _fitting_disks(inputs, 0, revisions_to_compact) > size
    )


def _fitting_disks(
    inputs: CompactionInputs,
    free_bytes: float,
    revisions_to_compact: int,
    mass_deleted_keys: int = 0,
) -> int:
    """Return how many of the `revisions_to_compact` revisions leave every member room on its disk, even during
    a snapshot.
    """
    # NOSPACE stops the writes at the quota, but not the copies.
    room = max(0, free_bytes) + inputs.disk_bytes_beyond_quota
    backlog = HistoryToCompact(
        revisions_to_compact,
        revisions_to_compact,
        inputs.keys_per_revision,
        mass_deleted_keys,
        assume_snapshot=True,
    )
    return _fitting(inputs, _MARGIN * room, backlog)


def _fitting(inputs: CompactionInputs, free_bytes: float, backlog: HistoryToCompact) -> int:
    """Return how many revisions of the backlog can be compacted with `free` bytes for the copies."""
    return allowed_compaction(
        CompactionSpace(free_bytes=free_bytes, values=inputs.live_values), backlog
    ).revisions


def _is_others_turn(growth: GrowthTracker, inputs: CompactionInputs) -> bool:
    """Whether another client is about to compact, or the regular compactor is to have its round."""
    if inputs.announced_revision > inputs.compacted_revision:
        return growth.age_of_revision(inputs.election_key_mod_revision) < _ANNOUNCED_AHEAD
    # No compactor has ever written the election's key, or our own steps have not reached their goal.
    if not inputs.election_key_version or inputs.has_steps_left:
        return False
    # Each write of the key costs the regular compactor a round. So while there is time, let it win one first.
    return growth.should_wait_for_regular_round(inputs.retention, inputs.election_key_mod_revision)
