"""Decides from new objects and their counts whether one resource floods a store, and describes it. Pure.

The latest revisions show who creates objects, but they are a sample, and can miss deletions. So they only tell
when to count. A flood is growth between exact counts, which neither history nor churn can imitate.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from etcdmaint.api.brake import WRITTEN_BY_EVERYONE, BrakeScope
from etcdmaint.quantities import format_size, rough_duration

# Shares of the quota.
STEP: Final = 0.01
"""The least growth that is worth a look."""
_PROOF: Final = 0.02
_RECOUNT: Final = 0.05
_RECENT: Final = 0.03

# Growth that takes longer to fill the whole quota is left to the forecast.
_SLOWEST_SECONDS: Final = 4 * 24 * 3600.0
_SHORTEST_SILENCE_SECONDS: Final = 60.0
_FEWEST_CREATIONS, _MOST_CREATIONS = 20, 1000
_MOST_COUNTS: Final = 20
_DOMINANT: Final = 2 / 3


class Creation(NamedTuple):
    """A new object, and the bytes that it takes in the file. `writer` is "" where it does not tell."""

    namespace: str
    writer: str
    size: int


@dataclass(frozen=True, slots=True)
class Source:
    """Who creates most bytes of a resource, and where; "" where no one does.

    `is_object`: whether these are Kubernetes objects. `even`: whether their sizes are so alike that whoever
    creates four fifths of them has written most of the bytes.
    """

    resource: str
    namespace: str = ""
    writer: str = ""
    is_object: bool = True
    even: bool = True

    def __str__(self) -> str:
        where = f" in namespace {self.namespace}" if self.namespace else ""
        who = f", written by {self.writer}," if self.writer else ""
        return f"{'' if self.is_object else 'keys below '}{self.resource}{where}{who}"

    @property
    def scope(self) -> BrakeScope:
        """The narrowest scope that the stored objects show. Of an Event, the writer is no field manager."""
        manager = "" if self.resource in WRITTEN_BY_EVERYONE else self.writer
        return BrakeScope(self.resource, self.namespace, manager=manager)


@dataclass(frozen=True, slots=True)
class Flood:
    """A resource that grows by `rate` bytes a second, in a store with `live` bytes of live data."""

    source: Source
    rate: float
    live: int
    quota: int

    @property
    def seconds_left(self) -> float:
        """How long it takes live data to reach the quota. The file gets there earlier."""
        return max(0, self.quota - self.live) / self.rate

    def describe(self) -> str:
        """Return the sentences for a condition, an Event or a log, with what helps."""
        source = self.source
        remedy = "Stop the writer. `etcdmaint diagnose` shows what to delete."
        if source.is_object and not source.scope.is_exempt:
            remedy = f"Stop the writer, or run `{source.scope.command}`."
        return (
            f"New {source} are filling etcd, by {format_size(round(60 * self.rate))} a minute. "
            f"Live data takes about {100 * self.live // self.quota} % of the quota, and reaches it within "
            f"{rough_duration(max(1, self.seconds_left))} at this pace. Compaction does not help. {remedy}"
        )


def source_of(resource: str, creations: Sequence[Creation], *, is_object: bool = True) -> Source:
    """Name the namespace that has most of these bytes, and the writer that has most of those."""
    namespace = _dominant((each.namespace, each.size) for each in creations)
    inside = [each for each in creations if namespace in ("", each.namespace)]
    writer = _dominant((each.writer, each.size) for each in inside)
    sizes = sorted((each.size for each in inside), reverse=True)
    even = 2 * sum(sizes[: math.ceil(len(sizes) / 5)]) < sum(sizes)
    return Source(resource, namespace, writer, is_object, even)


def _dominant(sizes: Iterable[tuple[str, int]]) -> str:
    sums = Counter[str]()
    for name, size in sizes:
        sums[name] += size
    return next((name for name, size in sums.items() if size > _DOMINANT * sums.total()), "")


class Inflow:
    """The growth of one resource in a store with this `quota`. Times are monotonic seconds."""

    def __init__(self, resource: str, prefix: bytes, quota: int, *, is_object: bool = True) -> None:
        self.resource = resource
        self.prefix = prefix
        self.grown = 0.0
        """Bytes since the first look: counted, and estimated since the last count."""
        self._quota = quota
        self._is_object = is_object
        self._recent = deque[Creation](maxlen=_MOST_CREATIONS)
        self._counts = deque[tuple[float, float]](maxlen=_MOST_COUNTS)
        """When the objects were counted, and `grown` as that showed it."""
        self._objects = 0
        self._counted = self._stepped = 0.0
        self._stepped_at = -math.inf
        self._created_bytes = self._created = 0.0

    @property
    def source(self) -> Source:
        """Who has created the latest objects."""
        return source_of(self.resource, self._recent, is_object=self._is_object)

    def add(self, at: float, created: Sequence[Creation], deleted: int, scale: float) -> None:
        """Take in changes, each of which stands for `scale` of them."""
        self._recent += created
        excess = sum(each.size for each in self._recent) - _RECENT * self._quota
        while len(self._recent) > _FEWEST_CREATIONS and excess > 0:
            excess -= self._recent.popleft().size
        size = sum(each.size for each in created)
        self._created_bytes += scale * size
        self._created += scale * len(created)
        self.grown += scale * (size - deleted * self._mean_size)
        if self.grown - self._stepped >= STEP * self._quota:
            self._stepped, self._stepped_at = self.grown, at
        elif self.uncounted <= -STEP * self._quota:
            self.forget()

    @property
    def uncounted(self) -> float:
        """The bytes by which it seems to have grown since the last count."""
        return self.grown - self._counted

    @property
    def _mean_size(self) -> float:
        """Of the objects that were created since the last count, or else before it."""
        if self._created:
            return self._created_bytes / self._created
        return sum(each.size for each in self._recent) / max(len(self._recent), 1)

    def forget(self) -> None:
        """Begin anew to gather proof."""
        self._counts.clear()
        self._recent.clear()
        self._counted = self._stepped = self.grown
        self._created_bytes = self._created = 0.0

    def needs_count(self, at: float) -> bool:
        """Whether it seems to have grown since the last count. A proven flood is counted less often."""
        return self.uncounted >= (_RECOUNT if self.rate(at) else STEP) * self._quota

    def count(self, at: float, objects: int) -> None:
        """Replace the estimate by an exact number of objects."""
        if self._counts:
            self.grown = self._counted + (objects - self._objects) * self._mean_size
            if self.uncounted < STEP * self._quota / 4:
                self._counts.clear()  # the new objects have only replaced others
        self._counts.append((at, self.grown))
        self._objects, self._counted = objects, self.grown
        self._stepped = min(self._stepped, self.grown)
        self._created_bytes = self._created = 0.0

    def rate(self, at: float) -> float:
        """Return the bytes a second by which it is proven to grow, or 0 if it has stopped or is slow."""
        proof = _PROOF * self._quota
        earlier = [count for count in self._counts if self._counted - count[1] >= proof]
        if not earlier or not self._recent:
            return 0.0
        began, grown = earlier[-1]
        rate = (self._stepped - grown) / max(self._stepped_at - began, 0.001)
        if rate * _SLOWEST_SECONDS < self._quota:
            return 0.0
        silence = max(_SHORTEST_SILENCE_SECONDS, 3 * STEP * self._quota / rate)
        return rate if at - self._stepped_at <= silence else 0.0

    def is_growing(self, at: float) -> bool:
        """Whether the last step of a flood is about as recent as its rate suggests."""
        rate = self.rate(at)
        return bool(rate) and at - self._stepped_at <= max(5.0, 2 * STEP * self._quota / rate)
