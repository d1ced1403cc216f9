"""Decides from samples of a cluster when to compact early, how far, and when to sample again. Pure.

History is shortened as late as is safe, so that the regular compaction comes first where it can. A compaction
needs room itself: bbolt copies each page that it changes.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass

from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.quota import HEADROOM_LIMIT, NEARLY_FULL

_LEAD = 3.0
"""Seconds from a sample until the pages that a compaction has freed can be used."""
_WINDOW = 15.0
"""Seconds over which the rate of growth is averaged."""
_SHORTEST_PAUSE = 0.5
_SAMPLES_TO_QUOTA = 20
_MOST_SAMPLES = 192
# Shares of the quota.
_RELIEF = 0.08
"""How far below its threshold a compaction aims."""
_LEAST_GAIN = 0.01


@dataclass(frozen=True, slots=True)
class Retention:
    """Seconds: the least history to keep, the same above 90 %, and the interval of regular compaction."""

    keep: float
    keep_when_critical: float
    regular: float = 0.0
    """0 where no regular compactor is known to run."""

    @property
    def interval(self) -> float:
        """That of the regular compactor, or else kube-apiserver's default."""
        return self.regular or 300.0


@dataclass(frozen=True, slots=True)
class GrowthSample:
    """At `at` the store had reached `revision`. `written`: an estimate of the bytes added since the first."""

    at: float
    revision: int
    written: float


class Growth:
    """The recent past of one cluster, as its fullest member reports it."""

    def __init__(self) -> None:
        self.rate = 0.0
        """Bytes a second."""
        self._samples: list[GrowthSample] = []
        self._last: MemberStatus | None = None
        self._at = self._written = 0.0
        self._used = self._quota = 0

    def add(self, at: float, status: MemberStatus, quota: int | None) -> None:
        """Take in an answer that had arrived by `at`."""
        last, seconds = self._last, max(at - self._at, 0.001)
        self._last, self._at, self._quota = status, at, quota or 0
        self._used, revision = status.db_size_in_use, status.header.revision
        if last is not None and last.header.member_id == status.header.member_id:
            if revision < last.header.revision:
                self._samples.clear()  # restored from a snapshot
            if status.db_size > last.db_size:
                self._used = status.db_size  # the free pages are of no use to these writes
            grown: float = status.db_size_in_use - last.db_size_in_use
            if revision <= last.header.revision:
                grown = 0
            elif grown < 0:
                grown = self.rate * seconds  # a compaction hides the growth
            self._written += grown
            # A burst counts almost at once, and its end only in time.
            window = _LEAD if grown / seconds > self.rate else _WINDOW
            self.rate += (grown / seconds - self.rate) * min(1.0, seconds / window)
        else:
            self._written += self.rate * seconds
            self._samples = [each for each in self._samples if each.revision <= revision]
        if not self._samples or revision > self._samples[-1].revision:
            self._samples.append(GrowthSample(at, revision, self._written))
            self._thin_out()

    @property
    def time_left(self) -> float:
        """Seconds until the quota is reached at the present rate, without a compaction."""
        if not self._quota or self.rate <= 0:
            return math.inf
        return max(0, self._quota - self._used) / self.rate

    def pause(self, longest: float) -> float:
        """Seconds until the next sample."""
        return min(longest, max(_SHORTEST_PAUSE, self.time_left / _SAMPLES_TO_QUOTA))

    def plan(self, retention: Retention, compacted: int) -> GrowthSample | None:
        """Return the sample up to which to compact now, if history is `compacted` so far; else None."""
        expected = self._used + _LEAD * self.rate
        if not self._quota or expected <= NEARLY_FULL * self._quota:
            return None
        # Regular compaction keeps two intervals at most. Older history shows that there is none.
        keep = max(retention.keep, 3 * retention.interval)
        limits = [(NEARLY_FULL, retention.keep if self.time_left < retention.interval else keep)]
        if expected > HEADROOM_LIMIT * self._quota and self.time_left < retention.keep:
            limits.append((HEADROOM_LIMIT, retention.keep_when_critical))
        cuts = (
            self._cut(expected - (float(share) - _RELIEF) * self._quota, least, compacted)
            for share, least in limits
        )
        found = list(filter(None, cuts))
        if found and retention.regular:
            # Each early round costs the regular compactor its own. Doing its work too lets the rounds end.
            age = max(retention.keep, retention.interval)
            found += [each for each in self._samples if self._at - each.at >= age]
        return max(found, key=lambda each: each.at, default=None)

    def _cut(self, excess: float, keep: float, compacted: int) -> GrowthSample | None:
        """The oldest sample that frees so many bytes, or else the newest that leaves `keep` seconds."""
        compacted = max(compacted, 1)  # the empty store: a compaction to it cannot be seen
        allowed = [s for s in self._samples if s.revision > compacted and self._at - s.at >= keep]
        if not allowed:
            return None
        if compacted < self._samples[0].revision:
            return allowed[0]  # how much is older than the samples shows only when it is gone
        gain = self._gain(compacted, allowed[0])
        cut = next((each for each in allowed if gain(each) >= excess), allowed[-1])
        return cut if gain(cut) >= _LEAST_GAIN * self._quota else None

    def _gain(self, compacted: int, after: GrowthSample) -> Callable[[GrowthSample], float]:
        before = self._samples[self._samples.index(after) - 1]
        part = (compacted - before.revision) / (after.revision - before.revision)
        gone = before.written + part * (after.written - before.written)
        return lambda each: each.written - gone

    def _thin_out(self) -> None:
        """Drop the sample whose neighbours are closest for their age."""
        samples, now = self._samples, self._at + 1
        if len(samples) > _MOST_SAMPLES:
            gaps = [
                (b.at - a.at) / (now - b.at) for a, b in zip(samples, samples[2:], strict=False)
            ]
            del samples[gaps.index(min(gaps)) + 1]
