"""Estimates how long a purge takes with its compactions, by the rules that choose its rounds. Pure.

The objects count as alike. Rounds are largest if no other value lies between them. They are smallest if all
do, and the file has no usable free page. Which it is, only the purge finds out, so the estimate is a range.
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

# With little room, a compaction first reads the store for the size of its steps, at a scan's default pace.
_READ_A_SECOND: Final = 20 << 20


@dataclass(frozen=True, slots=True)
class DeletionsNeedingRoom:
    """The objects whose deletion needs room, and the bytes of the file that all of them add and free."""

    number: int
    written: int
    freed: int
    are_owners: bool = False


@dataclass(frozen=True, slots=True)
class CompactionTime:
    """The seconds that compactions add to a purge. They are infinite where it runs out of room."""

    least: float = 0.0
    most: float = 0.0

    def in_words(self, deleting: float) -> str:
        """Return the whole time, if the deletions alone take so many seconds."""
        if math.isinf(self.least):
            return f"at least {_minutes(deleting)}"
        least = _minutes(deleting + self.least)
        if math.isinf(self.most):
            return f"at least {least}"
        most = _minutes(deleting + self.most)
        return f"about {least}" if least == most else f"about {least} to {most}"


def _minutes(seconds: float) -> str:
    return format_duration(60 * round(seconds / 60) or max(1, round(seconds)))


@dataclass(frozen=True, slots=True)
class _Compactions:
    """Each waits for `history` seconds. Its steps must fit the copies of `values`; with none, one suffices."""

    history: float
    values: ValueSizes = field(default_factory=ValueSizes)

    def seconds(self, usage: QuotaUsage, deleted: int) -> float:
        """Return what one takes after so many deletions, of which each leaves two old revisions."""
        waiting = self.history + max(usage.in_use, 1) / _READ_A_SECOND
        wanted = 2 * deleted
        free = usage.spare - first_reserve(usage)
        step = deletable(self.values, STEP_SHARE * free, wanted)
        if step in (0, wanted):
            return waiting
        left = self.values.count * usage.in_use / max(self.values.bytes, usage.in_use, 1)
        return waiting + wanted / step * (PLANNING_SECONDS + left * IDLE_SECONDS_PER_REVISION)


def compaction_time(
    usage: QuotaUsage, objects: DeletionsNeedingRoom, history: float
) -> CompactionTime:
    """Estimate it, if each compaction waits for `history` seconds. `usage` needs its `values`."""
    if not objects.number or has_room(usage, objects.written, objects.number):
        return CompactionTime()
    # The first compaction frees all earlier history.
    usage = replace(usage, in_use=max(min(usage.in_use, usage.values.bytes), objects.freed, 1))
    if objects.are_owners:
        # Their dependents may lie beside any value, so a round is sized for one step.
        seconds = _seconds(usage, objects, _Compactions(history), math.inf)
        return CompactionTime(seconds, seconds)
    least = _seconds(usage, objects, _Compactions(history), 0.0)
    # A few large values, which a sample can miss, make all copies count.
    usage = replace(usage, values=ValueSizes.of([(usage.in_use, 1)]))
    beside = (usage.in_use - objects.freed) / objects.number
    # A compaction reads what lies beside the deleted objects, so large values elsewhere add few steps.
    each = max(1, objects.freed // objects.number)
    in_steps = _Compactions(history, ValueSizes.of([(each, usage.in_use / each)]))
    most = _seconds(usage, objects, in_steps, beside, is_scattered=True)
    return CompactionTime(least, max(least, most))


def _seconds(
    usage: QuotaUsage,
    objects: DeletionsNeedingRoom,
    compactions: _Compactions,
    beside: float,
    *,
    is_scattered: bool = False,
) -> float:
    """`beside` is the bytes of other values that a compaction copies for each object.

    If the free space `is_scattered`, the first round and its compaction grow the file up to the reserve.
    """
    reserve = purge_reserve(usage)
    spare = reserve if is_scattered else usage.spare
    seconds = compactions.seconds(usage, 0)
    left = objects.number
    before = 0
    while True:
        overflows = partial(_overflows, PurgeRound(usage, reserve), objects, beside)
        deleted = bisect_left(range(1, left + 1), True, key=overflows)
        left -= deleted
        if not left:
            return seconds
        usage = _after_writing(usage, objects, deleted)
        gone = (objects.written + objects.freed) * deleted // objects.number
        usage = replace(usage, in_use=max(0, usage.in_use - gone), spare=min(usage.spare, spare))
        if deleted <= before:
            smaller = smaller_purge_reserve(usage, reserve)
            if smaller == reserve:
                # All further rounds are alike. Halfway through them, half of the rest is gone.
                rounds = math.ceil(left / deleted) if deleted else math.inf
                halfway = usage.in_use - objects.freed * left // objects.number // 2
                return seconds + rounds * compactions.seconds(
                    replace(usage, in_use=halfway), deleted
                )
            reserve = smaller
        if deleted:
            seconds += compactions.seconds(usage, deleted)
        before = deleted


def _after_writing(usage: QuotaUsage, objects: DeletionsNeedingRoom, deleted: int) -> QuotaUsage:
    in_use = usage.in_use + objects.written * deleted // objects.number
    return replace(usage, in_use=in_use, spare=min(usage.spare, usage.quota - in_use))


def _overflows(
    purging: PurgeRound, objects: DeletionsNeedingRoom, beside: float, deleted: int
) -> bool:
    usage = _after_writing(purging.start, objects, deleted)
    room = purging.room_after(usage, 0, deleted, beside * deleted)
    return room < 0 or not purging.leaves_room(usage, 0)
