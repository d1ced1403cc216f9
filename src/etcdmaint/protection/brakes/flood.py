"""Decides whether the new objects of one resource are flooding etcd, and who creates them. Does no I/O.

No compaction frees the space of live objects, so a client that keeps creating them fills the quota for good.
The latest revisions show who creates objects, but only a sample of them is read, which can miss deletions.
Counting a resource's keys is exact, but etcd applies no write meanwhile. So the samples only say when to count,
and a flood is proven by growth between two counts, which neither history nor churn can imitate.

The result types come first, then the functions that attribute changes to a writer, and last `ResourceGrowth`,
which keeps the samples and counts of one resource. `flood_watch.py` does the reading.
"""

from __future__ import annotations

import math
from collections import Counter, deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from statistics import fmean
from typing import Final, NamedTuple

from etcdmaint.api.custom_resources.brake import WRITTEN_BY_EVERYONE, BrakeScope
from etcdmaint.health.room.filling import seconds_until_full
from etcdmaint.quantities import format_size, rough_duration

# Shares of the quota.
GROWTH_STEP_SHARE: Final = 0.01
"""The least growth after which the latest revisions are read, or the objects counted."""
FLOOD_PROOF_SHARE: Final = 0.02
"""The growth that proves a flood. No brake can be placed more exactly, so its thresholds keep this margin."""
_RECOUNT_SHARE: Final = 0.05
"""The growth after which a proven flood is counted again."""
_RECENT_SHARE: Final = 0.03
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
_LARGE_OBJECT_BYTES = 500_000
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
    """A resource whose new objects are filling etcd. `live_bytes` is the live data of all resources."""

    source: FloodOrigin
    bytes_per_second: float
    live_bytes: int
    quota: int
    added_bytes: float = 0.0
    """What the source's writer was seen to add in the source's namespace."""
    added_bytes_in_all_namespaces: float = 0.0
    """What that writer was seen to add anywhere. The same as `added_bytes` if no writer stands out."""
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
        return int(copies) if self.mean_object_bytes >= _LARGE_OBJECT_BYTES else 0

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
    # A brake, which denies new objects, needs a guessed user unless a writer or a namespace narrows it. So
    # the namespace matters most without a writer, except for a resource that needs a user in any case.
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
    gained = sum(size for size in sums.values() if size > 0)
    return next((name for name, size in sums.most_common(1) if size > share * gained), "")


class _Count(NamedTuple):
    at: float
    grown_bytes: float


class ResourceGrowth:
    """Tracks the growth of one resource in an etcd with this `quota`. Times are monotonic seconds.

    There is one running total, `grown_bytes`. The caller moves it by sampled changes with `add`, and whenever
    `needs_count` says so, replaces that estimate with `correct_by_count`. Once two counts are 2 % of the quota
    apart, `proven_bytes_per_second` is no longer 0, and `flood` describes the growth.

    The time of each step, a growth by another 1 % of the quota, gives the rate and shows a pause.
    """

    def __init__(self, resource: str, prefix: bytes, quota: int, *, is_object: bool) -> None:
        self.resource = resource
        self.prefix = prefix
        self.grown_bytes = 0.0
        """The bytes gained since tracking began: counted, and estimated since the last count."""
        self._quota = quota
        self._is_object = is_object
        self._recent_changes = deque[KeyChange](maxlen=_MAX_CHANGES)
        self._gains = Counter[tuple[str, str]]()
        """The bytes that each namespace and writer seems to have gained since tracking began."""
        self._counts = deque[_Count](maxlen=_MAX_COUNTS)
        """The counts that may prove growth."""
        self._counted_objects: int | None = None
        self._grown_at_count = 0.0
        self._grown_at_lowest_count = 0.0
        self._recount_baseline = 0.0
        """`grown_bytes` at the last count or `forget_proof`. Growth beyond it makes the next count due."""
        self._grown_at_step = 0.0
        self._last_step_at = -math.inf
        # The creations since the last count. Their mean size converts the next count into bytes.
        self._created_bytes = 0.0
        self._created_objects = 0.0
        self._mean_created_bytes = 0.0

    @property
    def bytes_since_count(self) -> float:
        """The bytes by which it seems to have grown since the last count."""
        return self.grown_bytes - self._recount_baseline

    @property
    def packed_bytes(self) -> float:
        """The bytes that all its objects take if they are packed like the latest.

        Needs a `proven_bytes_per_second`.
        """
        sizes = [each.size for each in self._recent_changes if each.size > 0]
        return (
            (self._counted_objects or 0) * fmean(sizes) + self.bytes_since_count
            if sizes
            else math.inf
        )

    def flood(self, at: float, live: int) -> Flood:
        """Describe the growth as a flood, given etcd's `live` bytes. Needs a `proven_bytes_per_second`."""
        source = source_of(self.resource, self._recent_changes, is_object=self._is_object)
        # The samples show who has caused the growth, but the counts show better how large it is. If the samples
        # add up to 80 MiB and the counts to 100 MiB, each writer's part is scaled by 1.25.
        sampled_bytes = sum(size for size in self._gains.values() if size > 0)
        scale = (self.grown_bytes - self._grown_at_lowest_count) / max(sampled_bytes, 1)
        if source.writer:
            gains = self._gains.items()
            anywhere = sum(size for (_, writer), size in gains if writer == source.writer)
            added = self._gains[source.namespace, source.writer] if source.namespace else anywhere
        else:
            added = self.bytes_gained_in(source.namespace)
            anywhere = added
        largest = max(each.size for each in self._recent_changes)
        writer_changes = (
            each for each in self._recent_changes if source.writer in ("", each.writer)
        )
        source_changes = (
            each for each in writer_changes if source.namespace in ("", each.namespace)
        )
        mean = fmean([each.size for each in source_changes if each.size > 0] or [0])
        return Flood(
            source,
            bytes_per_second=self.proven_bytes_per_second(at),
            live_bytes=live,
            quota=self._quota,
            added_bytes=scale * added,
            added_bytes_in_all_namespaces=scale * anywhere,
            largest_object_bytes=largest,
            mean_object_bytes=mean,
        )

    def bytes_gained_in(self, namespace: str) -> int:
        """Return the bytes that a namespace, or all for "", seems to have gained so far."""
        gains = self._gains.items()
        return sum(size for (where, _), size in gains if not namespace or where in ("", namespace))

    def add(self, at: float, changes: Sequence[KeyChange], scale: float) -> None:
        """Add sampled changes, each of which represents `scale` real ones."""
        changes = with_deleted_sizes(changes, self._recent_changes)
        self._recent_changes += changes
        excess = sum(each.size for each in self._recent_changes) - _RECENT_SHARE * self._quota
        while len(self._recent_changes) > _MIN_CHANGES and excess > 0:
            excess -= self._recent_changes.popleft().size
        for each in changes:
            whose = each.namespace, each.writer
            # Bound the memory: beyond the limit, drop the namespace, and later the writer too.
            if whose not in self._gains and len(self._gains) >= _MAX_WRITERS:
                whose = "", each.writer if len(self._gains) < 2 * _MAX_WRITERS else ""
            self._gains[whose] += round(scale * each.size)
        if created := [each.size for each in changes if each.size > 0]:
            self._created_bytes += scale * sum(created)
            self._created_objects += scale * len(created)
            self._mean_created_bytes = self._created_bytes / self._created_objects
        self.grown_bytes += scale * sum(each.size for each in changes)
        if self.grown_bytes - self._grown_at_step >= GROWTH_STEP_SHARE * self._quota:
            self._grown_at_step = self.grown_bytes
            self._last_step_at = at
        elif self.bytes_since_count <= -GROWTH_STEP_SHARE * self._quota:
            self.forget_proof()  # the resource is shrinking

    def forget_proof(self, at: float | None = None) -> None:
        """Drop the proof of growth. A new one begins with the next count, or at the time `at`."""
        self._counts.clear()
        if at is not None:
            self._counts.append(_Count(at, self.grown_bytes))
        self._recent_changes.clear()
        self._recount_baseline = self.grown_bytes
        self._grown_at_step = self.grown_bytes

    def needs_count(self, at: float) -> bool:
        """Whether it seems to have grown since the last count. A proven flood is counted less often."""
        share = _RECOUNT_SHARE if self.proven_bytes_per_second(at) else GROWTH_STEP_SHARE
        return self.bytes_since_count >= share * self._quota

    def correct_by_count(self, at: float, objects: int) -> None:
        """Replace the estimate by an exact number of objects."""
        if self._counted_objects is not None:
            self.grown_bytes = (
                self._grown_at_count + (objects - self._counted_objects) * self._mean_created_bytes
            )
            # Under a quarter of a step is left of the sampled growth, so new objects have only replaced others.
            if self.grown_bytes - self._grown_at_count < GROWTH_STEP_SHARE * self._quota / 4:
                self._counts.clear()
        self._counts.append(_Count(at, self.grown_bytes))
        self._counted_objects = objects
        self._grown_at_count = self.grown_bytes
        self._recount_baseline = self.grown_bytes
        self._grown_at_lowest_count = min(self._grown_at_lowest_count, self.grown_bytes)
        self._grown_at_step = min(self._grown_at_step, self.grown_bytes)
        self._created_bytes = 0.0
        self._created_objects = 0.0

    def proven_bytes_per_second(self, at: float) -> float:
        """Return the bytes a second by which it is proven to grow, or 0 if it has stopped or is slow."""
        proof = FLOOD_PROOF_SHARE * self._quota
        # The counts since which it has grown by at least 2 % of the quota. The rate is taken from the latest of
        # them.
        earlier = [
            count for count in self._counts if self._grown_at_count - count.grown_bytes >= proof
        ]
        if not earlier or not self._recent_changes:
            return 0.0
        start = earlier[-1]
        seconds = max(self._last_step_at - start.at, 0.001)
        rate = (self._grown_at_step - start.grown_bytes) / seconds
        # At this rate, filling the whole quota takes over four days.
        if rate * _SLOWEST_SECONDS < self._quota:
            return 0.0
        # It has stopped if no step came within the time that three should take, and at least a minute.
        silence = max(_SHORTEST_SILENCE_SECONDS, 3 * GROWTH_STEP_SHARE * self._quota / rate)
        return rate if at - self._last_step_at <= silence else 0.0

    def is_growing(self, at: float) -> bool:
        """Whether a proven flood runs right now: its last step is at most two steps' time, or 5 s, ago."""
        rate = self.proven_bytes_per_second(at)
        if not rate:
            return False
        two_steps_seconds = 2 * GROWTH_STEP_SHARE * self._quota / rate
        return at - self._last_step_at <= max(5.0, two_steps_seconds)
