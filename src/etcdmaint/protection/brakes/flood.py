"""Decides from new objects and their counts whether one resource floods etcd, and describes it. Pure.

A *flood* is a resource whose new objects fill the quota, which no compaction can undo. `FloodWatch` keeps one
`ResourceGrowth` for each resource. The latest revisions show who creates objects, but they are a
sample, and can miss deletions. So they only show when to count. A flood is proven by growth between exact
counts, which neither history nor churn can imitate.

A *brake* makes the API server deny new objects of the flood's writer.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from statistics import fmean
from typing import Final, NamedTuple

from etcdmaint.api.brake import WRITTEN_BY_EVERYONE, BrakeScope
from etcdmaint.health.room.filling import seconds_until_full
from etcdmaint.quantities import format_size, rough_duration

# Shares of the quota.
GROWTH_STEP_SHARE: Final = 0.01
"""The least growth after which the latest revisions are read, or the objects counted."""
FLOOD_PROOF_SHARE: Final = 0.02
"""The growth that proves a flood. No brake can be placed more exactly, so its thresholds keep this margin."""
_RECOUNT: Final = 0.05
"""The growth after which a proven flood is counted again."""
_RECENT: Final = 0.03
"""The growth whose changes are kept, to name the source."""

# Growth that takes longer to fill the whole quota is left to the forecast.
_SLOWEST_SECONDS: Final = 4 * 24 * 3600.0
_SHORTEST_SILENCE_SECONDS: Final = 60.0
_MIN_CHANGES = 20
_MAX_CHANGES = 1000
_MAX_WRITERS: Final = 500
_MAX_COUNTS: Final = 20
# A compaction's batch of 1,000 revisions was measured to grow the file by about so many of a flood's objects.
# In a quota of 2 GiB, that matters from this size on.
_COPIED_OBJECTS = 360
_LARGE_OBJECT = 500_000
# A compaction copies only the objects between its history: three of kube-apiserver's intervals at most.
_HISTORY_SECONDS: Final = 900


class KeyChange(NamedTuple):
    """A new object, and the bytes that it takes in the file. `writer` is "" if the object names none.

    A deleted object has no size and no writer, until `with_deleted_sizes` has guessed them. `key` is a hash.
    """

    namespace: str
    writer: str
    size: int
    key: int = 0


@dataclass(frozen=True, slots=True)
class FloodOrigin:
    """Who creates most bytes of a resource, and in which namespace. Each is "" if none stands out.

    `is_object`: whether these are Kubernetes objects. `has_even_sizes`: whether their sizes are so
    alike that whoever creates four fifths of them has written most of the bytes.
    """

    resource: str
    namespace: str = ""
    writer: str = ""
    is_object: bool = True
    has_even_sizes: bool = True

    def __str__(self) -> str:
        where = f" in namespace {self.namespace}" if self.namespace else ""
        who = f", written by {self.writer}," if self.writer else ""
        return f"{'' if self.is_object else 'keys below '}{self.resource}{where}{who}"

    @property
    def scope(self) -> BrakeScope:
        """The narrowest scope that the stored objects show."""
        return BrakeScope.for_writer(self.resource, self.namespace, self.writer)


@dataclass(frozen=True, slots=True)
class Flood:
    """A resource that grows by `bytes_per_second` bytes a second, in a store with `live_bytes` bytes
    of live data.

    The source was seen to have `added_bytes` so many bytes, and its writer `added_bytes_in_all_namespaces` in
    all namespaces.
    """

    source: FloodOrigin
    bytes_per_second: float
    live_bytes: int
    quota: int
    added_bytes: float = 0.0
    added_bytes_in_all_namespaces: float = 0.0
    largest_object_bytes: int = 0
    """The size of the largest among the resource's latest objects."""
    mean_object_bytes: float = 0.0
    """The mean size of the source's own latest objects."""

    @property
    def seconds_left(self) -> float:
        """How long it takes live data to reach the quota. The file gets there earlier."""
        return seconds_until_full(self.quota - self.live_bytes, live_rate=self.bytes_per_second)

    @property
    def bytes_copied_by_compaction(self) -> int:
        """The bytes by which the next compaction may grow the file; 0 unless the objects are large."""
        copies = min(
            _COPIED_OBJECTS * self.mean_object_bytes, self.bytes_per_second * _HISTORY_SECONDS
        )
        return int(copies) if self.mean_object_bytes >= _LARGE_OBJECT else 0

    def describe(self) -> str:
        """Return the sentences for a condition, an Event or a log, with what helps."""
        source = self.source
        remedy = "Stop the writer. `etcdmaint diagnose` shows what to delete."
        if source.is_object and not source.scope.is_exempt:
            remedy = f"Stop the writer, or run `{source.scope.command}` in the cluster that this etcd serves."
        return (
            f"New {source} are filling etcd, by {format_size(round(60 * self.bytes_per_second))} a minute. "
            f"Live data takes about {100 * self.live_bytes // self.quota} % of the quota at most. "
            f"It fills the quota "
            f"within {rough_duration(max(1, self.seconds_left))} at this pace. Compaction does not help. "
            f"{remedy}"
        )


def with_deleted_sizes(
    changes: Sequence[KeyChange], earlier: Iterable[KeyChange] = ()
) -> list[KeyChange]:
    """Return the changes with a writer and a negative size for each deletion, which etcd does not report.

    They are those of its creation if that was seen, or else of the last creation in its namespace. Without
    either, it gets the mean size and no writer.
    """
    created = [each for each in (*earlier, *changes) if each.size > 0]
    by_key = {each.key: each for each in created}
    by_namespace = {each.namespace: each for each in created}
    unknown = KeyChange("", "", round(fmean([each.size for each in created] or [0])))

    def undo(deleted: KeyChange) -> KeyChange:
        like = by_key.get(deleted.key) or by_namespace.get(deleted.namespace, unknown)
        return deleted._replace(writer=like.writer, size=-like.size)

    return [each if each.size else undo(each) for each in changes]


def source_of(
    resource: str, changes: Sequence[KeyChange], *, is_object: bool = True
) -> FloodOrigin:
    """Name the writer that has gained most bytes by these changes, and the namespace that has most of those.

    A writer needs over a third of the bytes, and a namespace two thirds. A third is enough for the namespace
    where that saves guessing a user, so that two floods can be distinguished.
    """
    writer = _dominant_name(((each.writer, each.size) for each in changes), 1 / 3)
    writer_changes = [each for each in changes if writer in ("", each.writer)]
    # With a writer, the brake needs no guessed user. For a resource that every client writes, it needs one
    # anyway.
    share = 2 / 3 if writer or resource in WRITTEN_BY_EVERYONE else 1 / 3
    namespace = _dominant_name(((each.namespace, each.size) for each in writer_changes), share)
    source_changes = [each for each in writer_changes if namespace in ("", each.namespace)]
    sizes = sorted((each.size for each in source_changes if each.size > 0), reverse=True)
    # The largest fifth of the objects has less than half of the bytes.
    even = 2 * sum(sizes[: math.ceil(len(sizes) / 5)]) < sum(sizes)
    return FloodOrigin(resource, namespace, writer, is_object, even)


def _dominant_name(sizes: Iterable[tuple[str, int]], share: float) -> str:
    """Return the name with the most bytes if it has more than `share` of all gains, else ""."""
    sums = Counter[str]()
    for name, size in sizes:
        sums[name] += size
    gained = (+sums).total()
    return next((name for name, size in sums.most_common(1) if size > share * gained), "")


class ResourceGrowth:
    """Tracks the growth of one resource in an etcd with this `quota`. Times are monotonic seconds.

    `add` estimates the growth from sampled changes, and `correct_by_count` corrects it.
    `proven_bytes_per_second` is not 0 once two counts prove a flood. A *step* is a growth by 1 % of the quota.
    """

    def __init__(self, resource: str, prefix: bytes, quota: int, *, is_object: bool) -> None:
        self.resource = resource
        self.prefix = prefix
        self.grown_bytes = 0.0
        """The bytes gained since tracking began: counted, and estimated since the last count."""
        self._quota = quota
        self._is_object = is_object
        self._recent = deque[KeyChange](maxlen=_MAX_CHANGES)
        self._gains = Counter[tuple[str, str]]()
        """The bytes that each namespace and writer seems to have gained since tracking began."""
        self._counts = deque[tuple[float, float]](maxlen=_MAX_COUNTS)
        """The counts that may prove growth: when each was made, and `grown_bytes` as it showed it."""
        self._objects: int | None = None
        # Values of `grown_bytes`: `_counted` at the last count, `_lowest` at the lowest count,
        # `_floor` at the last count or `forget_proof`, and `_stepped` at the last step.
        self._counted = self._lowest = self._floor = self._stepped = 0.0
        self._stepped_at = -math.inf
        self._created_bytes = self._created = self._mean_size = 0.0

    @property
    def bytes_since_count(self) -> float:
        """The bytes by which it seems to have grown since the last count."""
        return self.grown_bytes - self._floor

    @property
    def packed_bytes(self) -> float:
        """The bytes that all its objects take if they are packed like the latest.

        Needs a `proven_bytes_per_second`.
        """
        sizes = [each.size for each in self._recent if each.size > 0]
        return (self._objects or 0) * fmean(sizes) + self.bytes_since_count if sizes else math.inf

    def flood(self, at: float, live: int) -> Flood:
        """Describe the growth as a flood, given etcd's `live` bytes. Needs a `proven_bytes_per_second`."""
        source = source_of(self.resource, self._recent, is_object=self._is_object)
        # The sampled changes show whose the growth is, and the counts how large.
        scale = (self.grown_bytes - self._lowest) / max((+self._gains).total(), 1)
        gains = {
            where: size for (where, writer), size in self._gains.items() if writer == source.writer
        }
        anywhere = sum(gains.values()) if source.writer else self.bytes_gained_in(source.namespace)
        added = gains.get(source.namespace, 0) if source.writer and source.namespace else anywhere
        largest = max(each.size for each in self._recent)
        writer_changes = (each for each in self._recent if source.writer in ("", each.writer))
        source_changes = (
            each for each in writer_changes if source.namespace in ("", each.namespace)
        )
        mean = fmean([each.size for each in source_changes if each.size > 0] or [0])
        return Flood(
            source,
            self.proven_bytes_per_second(at),
            live,
            self._quota,
            scale * added,
            scale * anywhere,
            largest,
            mean,
        )

    def bytes_gained_in(self, namespace: str) -> int:
        """Return the bytes that a namespace, or all for "", seems to have gained so far."""
        gains = self._gains.items()
        return sum(size for (where, _), size in gains if not namespace or where in ("", namespace))

    def add(self, at: float, changes: Sequence[KeyChange], scale: float) -> None:
        """Add sampled changes, each of which represents `scale` real ones."""
        changes = with_deleted_sizes(changes, self._recent)
        self._recent += changes
        excess = sum(each.size for each in self._recent) - _RECENT * self._quota
        while len(self._recent) > _MIN_CHANGES and excess > 0:
            excess -= self._recent.popleft().size
        for each in changes:
            whose = each.namespace, each.writer
            # Bound the memory: beyond the limit, drop the namespace, and later the writer too.
            if whose not in self._gains and len(self._gains) >= _MAX_WRITERS:
                whose = "", each.writer if len(self._gains) < 2 * _MAX_WRITERS else ""
            self._gains[whose] += round(scale * each.size)
        if created := [each.size for each in changes if each.size > 0]:
            self._created_bytes += scale * sum(created)
            self._created += scale * len(created)
            self._mean_size = self._created_bytes / self._created
        self.grown_bytes += scale * sum(each.size for each in changes)
        if self.grown_bytes - self._stepped >= GROWTH_STEP_SHARE * self._quota:
            self._stepped = self.grown_bytes
            self._stepped_at = at
        elif self.bytes_since_count <= -GROWTH_STEP_SHARE * self._quota:
            self.forget_proof()

    def forget_proof(self, at: float | None = None) -> None:
        """Drop the proof of growth. A new one begins with the next count, or at the time `at`."""
        self._counts.clear()
        self._counts += [] if at is None else [(at, self.grown_bytes)]
        self._recent.clear()
        self._floor = self._stepped = self.grown_bytes

    def needs_count(self, at: float) -> bool:
        """Whether it seems to have grown since the last count. A proven flood is counted less often."""
        return (
            self.bytes_since_count
            >= (_RECOUNT if self.proven_bytes_per_second(at) else GROWTH_STEP_SHARE) * self._quota
        )

    def correct_by_count(self, at: float, objects: int) -> None:
        """Replace the estimate by an exact number of objects."""
        if self._objects is not None:
            self.grown_bytes = self._counted + (objects - self._objects) * self._mean_size
            if self.grown_bytes - self._counted < GROWTH_STEP_SHARE * self._quota / 4:
                self._counts.clear()  # the new objects have only replaced others
        self._counts.append((at, self.grown_bytes))
        self._objects = objects
        self._counted = self.grown_bytes
        self._floor = self.grown_bytes
        self._lowest = min(self._lowest, self.grown_bytes)
        self._stepped = min(self._stepped, self.grown_bytes)
        self._created_bytes = self._created = 0.0

    def proven_bytes_per_second(self, at: float) -> float:
        """Return the bytes a second by which it is proven to grow, or 0 if it has stopped or is slow."""
        proof = FLOOD_PROOF_SHARE * self._quota
        # The counts since which it has grown by at least 2 % of the quota. The rate is taken from the latest of
        # them.
        earlier = [count for count in self._counts if self._counted - count[1] >= proof]
        if not earlier or not self._recent:
            return 0.0
        began, grown = earlier[-1]
        rate = (self._stepped - grown) / max(self._stepped_at - began, 0.001)
        # At this rate, filling the whole quota takes over four days.
        if rate * _SLOWEST_SECONDS < self._quota:
            return 0.0
        # It has stopped if no step came within the time of three, and at least a minute.
        silence = max(_SHORTEST_SILENCE_SECONDS, 3 * GROWTH_STEP_SHARE * self._quota / rate)
        return rate if at - self._stepped_at <= silence else 0.0

    def is_growing(self, at: float) -> bool:
        """Whether the last step of a flood is about as recent as its rate suggests."""
        rate = self.proven_bytes_per_second(at)
        return bool(rate) and at - self._stepped_at <= max(
            5.0, 2 * GROWTH_STEP_SHARE * self._quota / rate
        )
