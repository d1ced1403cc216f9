"""Forecasts when an etcd database reaches its quota, from hourly samples of its size.

The pace is the median of the slopes between all pairs of samples of two days, so that neither a saw-tooth nor
a burst counts. Where the last six hours have led above everything before them, their slowest two hours count
if they were faster: so a leak shows within hours, and the daily rise of a steady etcd does not. The other ways
that were tried are in docs/decisions/0103-forecast.md.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import combinations
from statistics import median

from etcdmaint.api.connection import SizeSample

KEPT = 48
"""Samples, one an hour."""

LEAST = 6
"""Samples without which nothing is forecast."""

_SHRUNK = 0.9
"""Below this share of the size before, space was given back on purpose: no saw-tooth."""
_FURTHEST = timedelta(days=14)
"""Two days of samples tell no more."""


@dataclass(frozen=True, slots=True)
class Forecast:
    """What can be said of one size; `full_at` is None where that is not known, or far away."""

    text: str
    full_at: datetime | None = None

    def of_volume(self) -> Forecast:
        """Say that the limit was the volume, and not the quota."""
        return Forecast(f"volume {self.text}", self.full_at) if self.full_at else self


def with_sample(samples: Sequence[SizeSample], new: SizeSample) -> tuple[SizeSample, ...]:
    """The samples to keep, the newest last; two of one hour become one.

    A revision that has fallen is another history: the etcd was restored, and nothing before it counts.
    """
    earlier = [each for each in samples if each.hour < new.hour]
    if any(each.revision > new.revision for each in earlier):
        return (new,)
    same = [new, *(each for each in samples if each.hour == new.hour)]
    extremes = {
        "in_use_low": min(each.in_use_low for each in same),
        "in_use_high": max(each.in_use_high for each in same),
    }
    oldest = new.hour - timedelta(hours=KEPT)
    kept = (each for each in earlier if each.hour > oldest)
    return (*kept, new.model_copy(update=extremes))


def forecast_in_use(
    samples: Sequence[SizeSample], quota: int | None, now: datetime, present: int | None = None
) -> Forecast:
    """Forecast when the size in use reaches the quota. No defragmentation helps then.

    The low points give the pace, since they are what compaction cannot drop. The highest point since the last
    cure gives the distance to the quota. `present` is the size in use now. Without it, the most that the
    newest sample allows is assumed.
    """
    if present is None:
        present = min(samples[-1].in_use_high, samples[-1].db_size)
    highs = [each.in_use_high for each in _after_last_cure(samples, quota, present)]
    high = highest(highs) if highs else present
    return _forecast([(each.hour, each.in_use_low) for each in samples], high, quota, now)


def _after_last_cure(
    samples: Sequence[SizeSample], quota: int | None, present: int
) -> Sequence[SizeSample]:
    """Return the samples after the last hour in which space was given back, or all if there was none.

    The highest size of that hour is from before the cure, so it says nothing about the room that is left.
    """
    # An etcd that was full and has shrunk by a few percent is not cured. A rescue would leave NOSPACE armed.
    has_room = quota is not None and present < _SHRUNK * quota
    for index in reversed(range(len(samples))):
        sample = samples[index]
        was_full = quota is not None and sample.in_use_high >= quota
        # Regular compaction returns to about the same low point in every hour.
        earlier_lows = [each.in_use_low for each in samples[max(index - LEAST, 0) : index]]
        has_fallen = sample.in_use_low < _SHRUNK * min(earlier_lows, default=0)
        if has_room and (was_full or has_fallen):
            return samples[index + 1 :]
    return samples


def highest(highs: Sequence[int]) -> int:
    """The highest size of the last six hours, or since a clean-up among them.

    The newest hour has just begun, and proves none.
    """
    lately = highs[-LEAST:]
    for at in range(len(lately) - 2, 0, -1):
        if lately[at] < _SHRUNK * lately[at - 1]:
            return max(lately[at:])
    return max(lately)


def forecast_file(samples: Sequence[SizeSample], quota: int | None, now: datetime) -> Forecast:
    """When the file reaches the quota, without a defragmentation: then etcd raises NOSPACE."""
    since: list[tuple[datetime, int]] = []
    for each in samples:
        if since and each.db_size < _SHRUNK * since[-1][1]:
            since.clear()
        since.append((each.hour, each.db_size))
    return _forecast(since, since[-1][1], quota, now)


def _forecast(
    sizes: Sequence[tuple[datetime, int]], size: int, quota: int | None, now: datetime
) -> Forecast:
    if quota is None:
        return Forecast("not known: etcd does not report its quota")
    if size >= quota:
        return Forecast("full", now)
    if len(sizes) < LEAST:
        # A sample belongs to an hour of the clock, so two can be a minute apart.
        return Forecast(f"not known yet: needs up to {LEAST - len(sizes)} h more of measurements")
    pace = pace_of(sizes)
    left = (quota - size) / pace if pace > 0 else math.inf
    if left >= _FURTHEST.total_seconds():
        return Forecast("not full within two weeks at this pace")
    told = f"{left / 3600:.0f} h" if left < 72 * 3600 else f"{left / 86400:.0f} days"
    return Forecast(f"full in {told} at this pace", now + timedelta(seconds=left))


def pace_of(sizes: Sequence[tuple[datetime, int]]) -> float:
    """Bytes a second by which a size grows; the newest sample is the last."""
    pace = median(_slope(a, b) for a, b in combinations(sizes, 2))  # Theil and Sen
    before, lately = sizes[:-LEAST], sizes[-LEAST:]
    if before and lately[-1][1] > max(size for _, size in before):
        return max(pace, min(map(_slope, lately, lately[2:])))
    return pace


def _slope(earlier: tuple[datetime, int], later: tuple[datetime, int]) -> float:
    return (later[1] - earlier[1]) / (later[0] - earlier[0]).total_seconds()
