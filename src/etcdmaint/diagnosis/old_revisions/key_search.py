"""Finds a sample of the keys that existed at a past revision, and are not among the known live keys.

Listing all keys of that revision would be slow, and before 3.7 etcd loads each listed value. But etcd counts
keys without loading values. If it counts more in a range than the known live keys explain, the range has extra
keys, and halving it again and again leads to them.

Only one half is searched each time, drawn by its share of the keys, and its keys are scaled by the inverse of
that chance. If a half with 10 of 40 extra keys is drawn, each key that is found in it stands for 4.
"""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import dataclass
from random import Random

from etcdmaint.diagnosis.old_revisions.live_keys import LiveKeys
from etcdmaint.diagnosis.old_revisions.past_reader import PastReader
from etcdmaint.etcd.types import KeyValue, RangeResult
from etcdmaint.storage.sampling.parts import SampledRange
from etcdmaint.storage.scan import ALL_KEYS, Span

FoundKeys = list[tuple[KeyValue, float]]
"""Keys without their values, each with the number of keys that it stands for."""

# Up to so many pages of keys are simply listed, because guessing where to halve them takes more requests.
_MAX_PAGES_WITHOUT_HALVING = 3


class KeyIndex:
    """The known live keys in their order, with the revisions that created them."""

    def __init__(self, live: LiveKeys) -> None:
        self.live = live
        self.keys = sorted(live.known)
        self._create_revisions = [live.known[key].entry.create_revision for key in self.keys]
        self._sorted_create_revisions: dict[Span, list[int]] = {}

    def places(self, span: Span) -> range:
        """Return the places in `keys` of those in a span."""
        start, end = span
        stop = len(self.keys) if end == ALL_KEYS[1] else bisect_left(self.keys, end)
        return range(bisect_left(self.keys, start), stop)

    def count_at(self, span: Span, revision: int) -> int:
        """Return how many of those in a span existed at a revision."""
        if span not in self._sorted_create_revisions:
            places = self.places(span)
            self._sorted_create_revisions[span] = sorted(
                self._create_revisions[places.start : places.stop]
            )
        return bisect_left(self._sorted_create_revisions[span], revision + 1)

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

    async def find(self, span: Span, extra_keys: int) -> FoundKeys:
        """Sample the extra keys of a span, by halving it at known keys until it can be listed."""
        places = self.index.places(span)
        known = self.index.count_at(span, self.revision)
        if len(places) < 2 or known + extra_keys <= self.page_keys:
            return await self._list(span)
        middle = self.index.keys[places[len(places) // 2]]
        lower = (span[0], middle)
        upper = (middle, span[1])
        in_lower = await self._count(lower) - self.index.count_at(lower, self.revision)
        is_lower = self.random.random() * extra_keys < in_lower
        half = lower if is_lower else upper
        in_half = in_lower if is_lower else extra_keys - in_lower
        found = await self.find(half, in_half)
        return [(entry, stands_for * extra_keys / in_half) for entry, stands_for in found]

    async def _list(self, span: Span) -> FoundKeys:
        """List the first page of a span, and add a sample of the keys behind that page."""
        self.requests += 1
        page = await self.reader.page(span, self.revision, self.page_keys)
        self.listed_keys += len(page.kvs)
        found = [(entry, 1.0) for entry in page.kvs if not self.index.has(entry)]
        if not page.more:
            return found
        unlisted_keys = page.count - len(page.kvs)
        drawn_span, drawn_keys = await self._draw_part_behind(page, span[1])
        later = await self._list(drawn_span)
        # The part was drawn with the chance drawn_keys / unlisted_keys, so scale by the inverse.
        return found + [
            (entry, stands_for * unlisted_keys / drawn_keys) for entry, stands_for in later
        ]

    async def _draw_part_behind(self, page: RangeResult, end: bytes) -> tuple[Span, int]:
        """Draw a part of the keys between a page and `end`, and return it with its number of keys.

        We know no key there, so we halve at a guessed name, and draw a half by its number of keys. The chances
        multiply: from 100 keys to 40 and then to 10 gives 40/100 * 10/40, which is the part's share of all.

        A guess starts from the page's last key, so it can only halve a part that begins right behind the page.
        That is why a drawn upper half is returned at once: the caller first lists a page of it.
        """
        start = page.kvs[-1].key + b"\0"
        keys = page.count - len(page.kvs)
        part = SampledRange(end=end, count=page.count, read=list(page.kvs), sizes=[])
        while keys > _MAX_PAGES_WITHOUT_HALVING * self.page_keys:
            middle = part.middle()
            if middle <= start:
                break
            in_upper = await self._count((middle, part.end))
            if self.random.random() * keys < in_upper:
                return (middle, part.end), in_upper
            keys -= in_upper
            part.end = middle
            # After several guesses in a row with no key above them, `middle` guesses closer to the page.
            part.misses = 0 if in_upper else part.misses + 1
        return (start, part.end), keys

    async def _count(self, span: Span) -> int:
        count, _ = await self.reader.count(span, self.revision)
        self.requests += 1
        return count
