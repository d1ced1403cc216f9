"""Estimates how much time compactions add to a purge, by simulating it with the purge's own rules. Pure.

To delete a Pod, or an object with finalizers, the API server writes it once more. If etcd has no room for all
of that, the purge deletes in *batches*, and compacts between them. `storage purge` and `diagnose` print the
estimate.

All objects count as alike. Batches are largest if no other value lies between the objects in etcd's file. They
are smallest if all other values do, and the file has no usable free page. Only the purge finds out which it is,
so the estimate is a range.

`usage.spare` is by how many bytes the file is below the quota. The *reserve* is the part of that which is left
to other clients. A compaction needs room too: it copies the values that share a page with a deleted one.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from etcdmaint.compaction._step_size import (
    IDLE_SECONDS_PER_REVISION,
    PLANNING_SECONDS,
    STEP_SHARE,
    first_reserve,
)
from etcdmaint.health.room import (
    PurgeRound,
    QuotaUsage,
    ValueSizes,
    deletable,
    has_room,
    purge_reserve,
    smaller_purge_reserve,
)
from etcdmaint.quantities import format_duration

# With little room, a compaction first reads the store for the size of its steps, at a scan's default rate.
_SCAN_BYTES_PER_SECOND: Final = 20 << 20


@dataclass(frozen=True, slots=True)
class DeletionsNeedingRoom:
    """The objects whose deletion needs room: their `number`, and the bytes of the file for all of them.

    Deleting them adds the `written` bytes. A compaction then frees those, and the `freed` bytes that the
    objects took before. With `are_owners`, what is written are their dependents.
    """

    number: int
    written: int
    freed: int
    are_owners: bool = False


@dataclass(frozen=True, slots=True)
class CompactionTime:
    """The `least` and `most` seconds that compactions add to a purge. Infinite if it runs out of room."""

    least: float = 0.0
    most: float = 0.0

    def in_words(self, deleting: float) -> str:
        """Describe the purge's whole time, if the deletions alone take `deleting` seconds."""
        if math.isinf(self.least):
            return f"at least {_rounded_duration(deleting)}"
        least = _rounded_duration(deleting + self.least)
        if math.isinf(self.most):
            return f"at least {least}"
        most = _rounded_duration(deleting + self.most)
        return f"about {least}" if least == most else f"about {least} to {most}"


def _rounded_duration(seconds: float) -> str:
    return format_duration(60 * round(seconds / 60) or max(1, round(seconds)))


@dataclass(frozen=True, slots=True)
class _Compactions:
    """A model of the compactions between batches. Each first waits for `history` seconds.

    A compaction is divided into steps so that its copies of `values` fit. Without `values`, one step suffices.
    """

    history: float
    values: ValueSizes = field(default_factory=ValueSizes)

    def seconds(self, usage: QuotaUsage, deleted: int) -> float:
        """Return the seconds of one compaction after so many deletions, which leave two old revisions each."""
        waiting = self.history + max(usage.in_use, 1) / _SCAN_BYTES_PER_SECOND
        wanted = 2 * deleted
        # `step` is how many old revisions one compaction step can remove, if its copies may take a share of the
        # room.
        free = usage.spare - first_reserve(usage)
        step = deletable(self.values, STEP_SHARE * free, wanted)
        # Either one step removes all, or none fits, so that there is no number of steps to estimate.
        if step in (0, wanted):
            return waiting
        # Each step walks all values that are still in the file.
        remaining_values = (
            self.values.count * usage.in_use / max(self.values.bytes, usage.in_use, 1)
        )
        return waiting + wanted / step * (
            PLANNING_SECONDS + remaining_values * IDLE_SECONDS_PER_REVISION
        )


def compaction_time(
    usage: QuotaUsage, objects: DeletionsNeedingRoom, history: float
) -> CompactionTime:
    """Estimate the time of a purge's compactions, if each waits for `history` seconds.

    `usage` must have its `values`.
    """
    if not objects.number or has_room(usage, objects.written, objects.number):
        return CompactionTime()
    # The first compaction frees all earlier history.
    usage = replace(usage, in_use=max(min(usage.in_use, usage.values.bytes), objects.freed, 1))
    if objects.are_owners:
        # Their dependents may lie beside any value, so a batch is sized for a compaction in one step.
        seconds = _simulate(usage, objects, _Compactions(history), math.inf)
        return CompactionTime(seconds, seconds)
    # The best case: no other value lies between the objects.
    least = _simulate(usage, objects, _Compactions(history), 0.0)
    # The worst case: all other values lie between them. A few large values, which a sample can miss, make all
    # copies count.
    usage = replace(usage, values=ValueSizes.of([(usage.in_use, 1)]))
    other_bytes_per_object = (usage.in_use - objects.freed) / objects.number
    # A compaction reads what lies beside the deleted objects, so large values elsewhere add few steps.
    object_bytes = max(1, objects.freed // objects.number)
    in_steps = _Compactions(history, ValueSizes.of([(object_bytes, usage.in_use / object_bytes)]))
    most = _simulate(usage, objects, in_steps, other_bytes_per_object, is_scattered=True)
    return CompactionTime(least, max(least, most))


def _simulate(
    usage: QuotaUsage,
    objects: DeletionsNeedingRoom,
    compactions: _Compactions,
    beside: float,
    *,
    is_scattered: bool = False,
) -> float:
    """Play the purge batch by batch, and return the seconds of its compactions.

    `beside` is the bytes of other values that a compaction copies for each object. If the free space
    `is_scattered`, the first batch and its compaction grow the file up to the reserve for other clients.
    """
    reserve = purge_reserve(usage)
    spare = reserve if is_scattered else usage.spare
    seconds = compactions.seconds(usage, 0)
    remaining = objects.number
    previous_batch = 0
    while True:
        overflows = partial(_overflows, PurgeRound(usage, reserve), objects, beside)
        # The largest batch that does not overflow.
        deleted = bisect_left(range(1, remaining + 1), True, key=overflows)
        remaining -= deleted
        if not remaining:
            return seconds
        usage = _after_writing(usage, objects, deleted)
        freed_bytes = (objects.written + objects.freed) * deleted // objects.number
        usage = replace(
            usage, in_use=max(0, usage.in_use - freed_bytes), spare=min(usage.spare, spare)
        )
        # Batches have stopped growing, so the purge takes a part of the reserve, if it still can.
        if deleted <= previous_batch:
            smaller = smaller_purge_reserve(usage, reserve)
            if smaller == reserve:
                # All further batches are alike. Halfway through them, half of the rest is gone.
                batches = math.ceil(remaining / deleted) if deleted else math.inf
                halfway = usage.in_use - objects.freed * remaining // objects.number // 2
                return seconds + batches * compactions.seconds(
                    replace(usage, in_use=halfway), deleted
                )
            reserve = smaller
        if deleted:
            seconds += compactions.seconds(usage, deleted)
        previous_batch = deleted


def _after_writing(usage: QuotaUsage, objects: DeletionsNeedingRoom, deleted: int) -> QuotaUsage:
    """Return etcd's usage after so many of the objects were written once more."""
    in_use = usage.in_use + objects.written * deleted // objects.number
    return replace(usage, in_use=in_use, spare=min(usage.spare, usage.quota - in_use))


def _overflows(
    purging: PurgeRound, objects: DeletionsNeedingRoom, beside: float, deleted: int
) -> bool:
    """Return whether a batch of so many deletions is too large for the file."""
    usage = _after_writing(purging.start, objects, deleted)
    room = purging.room_after(usage, 0, deleted, beside * deleted)
    return room < 0 or not purging.leaves_room(usage, 0)
