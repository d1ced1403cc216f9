"""Forecasts when an etcd database reaches its quota, from hourly samples of its size.

The operator keeps the samples and the forecast in the status of an EtcdConnection.

The *pace*, or growth rate, is the median of the slopes between all pairs of samples of two days, so that
neither a saw-tooth nor a burst counts. Where the last six hours have led above everything before them, their
slowest two hours count if they were faster. So a leak shows within hours, and the daily rise of a steady etcd
does not. The other methods that were tried are in docs/decisions/0103-forecast.md.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import combinations
from statistics import median

from etcdmaint.api.connection import SizeSample

KEPT_SAMPLES = 48
"""How many samples are kept, one an hour."""

MIN_SAMPLES = 6
"""How many samples a forecast needs."""

_SHRUNK = 0.9
"""Below this share of the size before, space was given back on purpose: no saw-tooth."""
_FURTHEST = timedelta(days=14)
"""Two days of samples allow no forecast beyond this."""


@dataclass(frozen=True, slots=True)
class Forecast:
    """The forecast of one size, in words. `full_at` is None where that is not known, or far away."""

    text: str
    full_at: datetime | None = None

    def limited_by_volume(self) -> Forecast:
        """Say that the limit was the volume, and not the quota."""
        return Forecast(f"volume {self.text}", self.full_at) if self.full_at else self


def with_sample(samples: Sequence[SizeSample], new: SizeSample) -> tuple[SizeSample, ...]:
    """Return the samples to keep after adding `new`, the newest last. Two of one hour become one.

    If the revision has fallen, the etcd was restored, and no earlier sample counts.
    """
    earlier = [each for each in samples if each.hour < new.hour]
    if any(each.revision > new.revision for each in earlier):
        return (new,)
    of_same_hour = [new, *(each for each in samples if each.hour == new.hour)]
    extremes = {
        "in_use_low": min(each.in_use_low for each in of_same_hour),
        "in_use_high": max(each.in_use_high for each in of_same_hour),
    }
    oldest = new.hour - timedelta(hours=KEPT_SAMPLES)
    recent = (each for each in earlier if each.hour > oldest)
    return (*recent, new.model_copy(update=extremes))


def forecast_in_use(
    samples: Sequence[SizeSample], quota: int | None, now: datetime, present: int
) -> Forecast:
    """Forecast when the size in use reaches the quota. No defragmentation helps then.

    The low points give the pace, since they are what compaction cannot drop. The highest point since the last
    cure gives the distance to the quota. `present` is the size in use now.
    """
    highs = [each.in_use_high for each in _after_last_cure(samples, quota, present)]
    high = highest_recent_size(highs) if highs else present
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
        earlier_lows = [each.in_use_low for each in samples[max(index - MIN_SAMPLES, 0) : index]]
        has_fallen = sample.in_use_low < _SHRUNK * min(earlier_lows, default=0)
        if has_room and (was_full or has_fallen):
            return samples[index + 1 :]
    return samples


def highest_recent_size(highs: Sequence[int]) -> int:
    """Return the highest of the last six hourly sizes, or of those since the last fall by over a tenth.

    The newest hour has just begun, so its low size proves no fall.
    """
    lately = highs[-MIN_SAMPLES:]
    for index in range(len(lately) - 2, 0, -1):
        if lately[index] < _SHRUNK * lately[index - 1]:
            return max(lately[index:])
    return max(lately)


def forecast_file(samples: Sequence[SizeSample], quota: int | None, now: datetime) -> Forecast:
    """Forecast when the file reaches the quota without a defragmentation. etcd then raises NOSPACE.

    Only the samples since the file last shrank by over a tenth count.
    """
    sizes: list[tuple[datetime, int]] = []
    for sample in samples:
        if sizes and sample.db_size < _SHRUNK * sizes[-1][1]:
            sizes.clear()
        sizes.append((sample.hour, sample.db_size))
    return _forecast(sizes, sizes[-1][1], quota, now)


def _forecast(
    sizes: Sequence[tuple[datetime, int]], size: int, quota: int | None, now: datetime
) -> Forecast:
    if quota is None:
        return Forecast("not known: etcd does not report its quota")
    if size >= quota:
        return Forecast("full", now)
    if len(sizes) < MIN_SAMPLES:
        # A sample belongs to an hour of the clock, so two can be a minute apart.
        return Forecast(
            f"not known yet: needs up to {MIN_SAMPLES - len(sizes)} h more of measurements"
        )
    pace = growth_bytes_per_second(sizes)
    seconds_left = (quota - size) / pace if pace > 0 else math.inf
    if seconds_left >= _FURTHEST.total_seconds():
        return Forecast("not full within two weeks at this pace")
    duration = (
        f"{seconds_left / 3600:.0f} h"
        if seconds_left < 72 * 3600
        else f"{seconds_left / 86400:.0f} days"
    )
    return Forecast(f"full in {duration} at this pace", now + timedelta(seconds=seconds_left))


def growth_bytes_per_second(sizes: Sequence[tuple[datetime, int]]) -> float:
    """Return the bytes a second by which a size grows. The newest sample is the last."""
    pace = median(_slope(a, b) for a, b in combinations(sizes, 2))  # Theil and Sen
    before = sizes[:-MIN_SAMPLES]
    lately = sizes[-MIN_SAMPLES:]
    # A new high may be a leak that has just begun: take the slowest two of the last six hours, if faster.
    if before and lately[-1][1] > max(size for _, size in before):
        return max(pace, min(map(_slope, lately, lately[2:])))
    return pace


def _slope(earlier: tuple[datetime, int], later: tuple[datetime, int]) -> float:
    return (later[1] - earlier[1]) / (later[0] - earlier[0]).total_seconds()
