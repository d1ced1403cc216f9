"""Finds keys that existed at a past revision, and are not among the known live keys.

etcd counts the keys of a range at any kept revision without loading a value. The live keys tell how many of
them existed then. So a range with a surplus has other keys, and halving it leads to them. Where there are too
many to list, a half is drawn by its surplus, and stands for both.

The *surplus* is etcd's count less the known keys. If a half with 10 of 40 surplus keys is drawn, each key that
is found in it stands for 4. A *span* is a range of keys, as its start and its end.
"""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import dataclass
from random import Random

from etcdmaint.diagnosis.old_revisions.live_keys import LiveKeys
from etcdmaint.diagnosis.old_revisions.past_reader import PastReader
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.sampling.parts import SampledRange
from etcdmaint.storage.scan import ALL_KEYS, Span

FoundKeys = list[tuple[KeyValue, float]]
"""Keys without their values, each with the number of keys that it stands for."""

# So many pages cost fewer requests than a guess that halves them.
_FEW_PAGES = 3


class KeyIndex:
    """The known live keys in their order, with the revisions that created them."""

    def __init__(self, live: LiveKeys) -> None:
        self.live = live
        self.keys = sorted(live.known)
        self._births = [live.known[key].entry.create_revision for key in self.keys]
        self._sorted_births: dict[Span, list[int]] = {}

    def places(self, span: Span) -> range:
        """Return the places in `keys` of those in a span."""
        start, end = span
        stop = len(self.keys) if end == ALL_KEYS[1] else bisect_left(self.keys, end)
        return range(bisect_left(self.keys, start), stop)

    def count_at(self, span: Span, revision: int) -> int:
        """Return how many of those in a span existed at a revision."""
        if span not in self._sorted_births:
            places = self.places(span)
            self._sorted_births[span] = sorted(self._births[places.start : places.stop])
        return bisect_left(self._sorted_births[span], revision + 1)

    def has(self, entry: KeyValue) -> bool:
        """Whether this is a revision of a known key, and not of an earlier key with the same name."""
        known = self.live.known.get(entry.key)
        return known is not None and known.entry.create_revision == entry.create_revision


@dataclass(slots=True)
class KeySearch:
    """Searches at one `revision`, and lists `page_keys` at a time. Raises EtcdError."""

    reader: PastReader
    index: KeyIndex
    revision: int
    page_keys: int
    random: Random
    requests: int = 0
    listed_keys: int = 0

    async def find(self, span: Span, surplus: int) -> FoundKeys:
        """Sample the `surplus` keys of a span."""
        places = self.index.places(span)
        known = self.index.count_at(span, self.revision)
        if len(places) < 2 or known + surplus <= self.page_keys:
            return await self._list(span)
        middle = self.index.keys[places[len(places) // 2]]
        lower = (span[0], middle)
        upper = (middle, span[1])
        in_lower = await self._count(lower) - self.index.count_at(lower, self.revision)
        is_lower = self.random.random() * surplus < in_lower
        half = lower if is_lower else upper
        inside = in_lower if is_lower else surplus - in_lower
        found = await self.find(half, inside)
        return [(entry, number * surplus / inside) for entry, number in found]

    async def _list(self, span: Span) -> FoundKeys:
        """List the first keys of a span. No known key divides the rest, so it is halved at guessed names."""
        self.requests += 1
        page = await self.reader.page(span, self.revision, self.page_keys)
        self.listed_keys += len(page.kvs)
        found = [(entry, 1.0) for entry in page.kvs if not self.index.has(entry)]
        if not page.more:
            return found
        start = page.kvs[-1].key + b"\0"
        rest = page.count - len(page.kvs)
        # `part.middle()` guesses a name that halves the rest. Draw one half by its number of keys: `inside`
        # counts those of the drawn part, which stand for all the `rest`.
        part = SampledRange(span[1], page.count, list(page.kvs), [])
        inside = rest
        while inside > _FEW_PAGES * self.page_keys and (middle := part.middle()) > start:
            in_upper = await self._count((middle, part.end))
            if self.random.random() * inside < in_upper:
                start = middle
                inside = in_upper
                break
            inside -= in_upper
            part.end = middle
            # Count the guesses in a row that had no key above them. The next guess takes that into account.
            part.misses = 0 if in_upper else part.misses + 1
        later = await self._list((start, part.end))
        return found + [(entry, number * rest / inside) for entry, number in later]

    async def _count(self, span: Span) -> int:
        count, _ = await self.reader.count(span, self.revision)
        self.requests += 1
        return count
