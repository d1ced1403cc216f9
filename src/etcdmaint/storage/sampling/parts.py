"""Spreads a sample over the keys of one resource, by dividing them into ranges, called parts.

The first values of a resource are a poor sample, but etcd cannot skip to the nth key, and before 3.7 even a
list of keys loads every value. So we guess a key in the middle, and ask for the range from there on. The answer
has the first values after the guess, and the exact number of keys. Those values then stand for that part.

A bad guess wastes a request and makes the sample less even, but the counts stay exact. etcd holds up writes
while it counts, so the total of counted keys is limited. `SampledRange` guesses, and `RangeSampler` reads.
"""

from __future__ import annotations

import random
import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from statistics import fmean, median_high, median_low
from typing import Any, Final

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.types import KeyValue, RangeResult, common_prefix, prefix_end
from etcdmaint.storage.footprint import Footprint, packed_sizes

FIRST_VALUES: Final = 12
"""The values that are read of a resource with the first request."""
VALUES_PER_RESOURCE: Final = 192
"""So many values of a resource are read."""
MAX_COUNTED_KEYS: Final = 300_000
"""Beyond its first division, no more keys of a resource are counted."""
_MAX_VALUES_PER_REQUEST = 24
_MAX_GUESSES = 64
_MIN_PARTS: Final = 3
_PAGE_BYTES: Final = 512 << 10
_NO_END: Final = b"\0"
_LETTERS: Final = b"0123456789abcdefghijklmnopqrstuvwxyz"
_TEXT: Final = range(ord(" "), ord("~") + 1)
# After so many guesses with nothing behind them, the names are not spelt as expected.
_MISSES_BEFORE_SHARED_PREFIX: Final = 2
_DECIMAL = re.compile(rb"\d+\b")
_HEX = re.compile(rb"[\da-f]{4,}\b")
_END_OF_WORD: Final = re.compile(rb"[-.:/]|0{4,}")


@dataclass(slots=True)
class SampledRange:
    """`count` neighbouring keys before `end`. Some of them were `read`, and have these `sizes`.

    `misses` counts the guesses in a row that had no key of this part behind them.
    """

    end: bytes
    count: int
    read: list[KeyValue]
    sizes: list[int]
    misses: int = 0
    is_helm_history: bool = False
    """Whether the keys are the revisions of one Helm release."""

    @property
    def unread(self) -> int:
        """How many of its keys have not been read."""
        return self.count - len(self.read)

    @property
    def size(self) -> float:
        """The estimated bytes of all its keys and values."""
        return self.count * max(fmean(self.sizes), 1)

    @property
    def weight(self) -> float:
        """The number of values that each read one represents."""
        return self.count / len(self.read)

    def middle(self) -> bytes:
        """Guess a key that halves the unread keys.

        It takes the last read key, and raises the first character that has room before `end`, halfway through
        its alphabet. After `pod-a1`, with the end `pod-z`, that is `pod-m`.
        """
        last = self.read[-1].key
        shared_with_end, shared_by_read = (
            len(common_prefix(last, key)) for key in (self.end, self.read[0].key)
        )
        if self.misses >= _MISSES_BEFORE_SHARED_PREFIX and shared_by_read - shared_with_end > 1:
            # The guesses found no keys, so all names may share a long prefix. Guess halfway along the
            # characters that the read keys share and `end` does not.
            guess = prefix_end(last[: (shared_with_end + shared_by_read) // 2 + 1])
            if last < guess and (guess < self.end or self.end == _NO_END):
                return guess
        rng = random.Random(last)  # noqa: S311  # the same guess each time
        # After a miss, all names may share a word. So every other miss is followed by a guess just past it.
        try_end_of_word = self.misses % 2 == 1
        for index in range(shared_with_end, len(last)):
            later = [
                name
                for name in _variants(last, index, rng)
                if last < name and (name < self.end or self.end == _NO_END)
            ]
            if not later:
                continue
            if try_end_of_word and (word := _END_OF_WORD.search(last, index, shared_by_read)):
                return prefix_end(last[: word.end()])
            return median_low(later)
        return last + b"\0"

    def further(self) -> bytes:
        """Guess a later key in the folder of the last one, spelt like those that were read.

        It keeps the folder and the words that the read keys share. To that it adds the median character
        of the rest of their names, among those that give a key between the last read one and `end`.
        """
        last = self.read[-1].key
        words = _END_OF_WORD.finditer(common_prefix(self.read[0].key, last))
        prefix_length = max([len(_folder(last)), *(word.end() for word in words)])
        names = (
            last[:prefix_length] + bytes([each])
            for entry in self.read
            for each in entry.key[prefix_length:]
        )
        return median_high([each for each in names if last < each < self.end] or [last + b"\0"])


def _variants(key: bytes, index: int, rng: random.Random) -> list[bytes]:
    """Return the key's first `index` bytes, continued with each character that is plausible there."""
    alphabet = _LETTERS
    if key[index] not in _TEXT:
        alphabet = bytes(range(256))
    elif key[index : index + 4].isupper():
        alphabet = _LETTERS.upper()
    suffix = b""
    if _DECIMAL.match(key, index):
        alphabet = alphabet[:10]
        # Sizes may change at round numbers, so parts should not all begin there: draw the later digits.
        suffix = re.sub(rb"\d", lambda _: b"%d" % rng.randrange(10), key[index + 1 :])
    elif _HEX.match(key, index):
        alphabet = alphabet[:16]
    return [key[:index] + bytes([character]) + suffix for character in alphabet]


@dataclass(frozen=True)
class RangeSampler:
    """Reads parts from one member, serializably: without asking the leader. Its methods raise EtcdError."""

    member: MemberClient
    keep_values: bool
    link: RequestPipeline = field(default_factory=RequestPipeline)

    async def range(self, start: bytes, end: bytes, **options: Any) -> RangeResult:
        """Send one Range request, when the link has a free slot."""
        async with self.link.slots:
            return await self.member.range(start, end, serializable=True, **options)

    async def part(self, start: bytes, end: bytes, limit: int) -> SampledRange | None:
        """Count the keys of a range, and read the first `limit` values. Return None if it is empty."""
        answer = await self.range(start, end, limit=limit)
        read = [each if self.keep_values else each._replace(value=b"") for each in answer.kvs]
        return SampledRange(end, answer.count, read, packed_sizes(answer.kvs)) if read else None

    async def more(self, part: SampledRange, start: bytes, limit: int) -> int:
        """Add values from `start` on to a part. Return how many keys etcd has counted."""
        limit = min(limit, part.unread)
        if limit > 0 and (rest := await self.part(start, part.end, limit)):
            part.read += rest.read
            part.sizes += rest.sizes
            return rest.count
        return 0

    async def whole(self, part: SampledRange) -> None:
        """Read the rest of a part, in pages that grow while the values are small."""
        limit = first = len(part.read)
        while await self.more(part, part.read[-1].key + b"\0", limit):
            limit = max(first, min(_MAX_VALUES_PER_REQUEST, _PAGE_BYTES // max(*part.sizes, 1)))
        part.count = len(part.read)

    async def divide(
        self, parts: list[SampledRange], wanted: int, negligible: float, values: int
    ) -> None:
        """Split the part with the most unread bytes, again and again, until `parts` has `wanted` of them.

        About `values` values are read in all. It stops sooner if a few parts show less than `negligible` bytes,
        or etcd has counted too many keys.
        """
        counted = sum(each.count for each in parts[1:])
        deferred_values = 0
        parts_to_continue = list[SampledRange]()
        for _ in range(_MAX_GUESSES):
            if len(parts) >= _MIN_PARTS and sum(each.size for each in parts) < negligible:
                return
            part = _with_most_unread_bytes(parts)
            # At worst, a split makes etcd count all unread keys of the part.
            affordable_splits = (MAX_COUNTED_KEYS - counted) // max(part.unread, 1)
            splits_left = min(wanted - len(parts), affordable_splits)
            # A guess with only a few keys behind it has divided nothing. So go on past the limit on counted
            # keys until those behind the guesses are a tenth of this part's unread keys (or of the limit).
            is_divided_enough = (
                10 * counted > min(part.unread, MAX_COUNTED_KEYS) or len(parts) >= wanted
            )
            if part.unread <= 0 or (splits_left <= 0 and is_divided_enough):
                break
            middle = part.middle()
            limit = max(
                _values_per_request(parts, max(splits_left, 1), values - deferred_values), 1
            )
            # A guess that leaves the folder lands at the start of a namespace, which often has its oldest keys,
            # or one kind. Then two thirds of the values are deferred, to be read further on.
            reads_all_now = splits_left <= 1 or middle.startswith(_folder(part.read[-1].key))
            deferred = 0 if reads_all_now else 2 * limit // 3
            if upper_part := await self.part(middle, part.end, limit - deferred):
                parts.insert(parts.index(part) + 1, upper_part)
                if deferred:
                    parts_to_continue.append(upper_part)
                counted = counted + upper_part.count
                deferred_values = deferred_values + deferred
                part.count = max(part.count - upper_part.count, len(part.read))
            part.end = middle
            part.misses = 0 if upper_part else part.misses + 1
        await self._read_deferred(parts, parts_to_continue, values=values, counted=counted)

    async def _read_deferred(
        self,
        parts: list[SampledRange],
        parts_to_continue: list[SampledRange],
        *,
        values: int,
        counted: int,
    ) -> None:
        """Read further on in some parts, within the limits on all `values` and on the `counted` keys."""
        for done, part in enumerate(parts_to_continue):
            if counted + part.unread <= MAX_COUNTED_KEYS:
                limit = _values_per_request(parts, len(parts_to_continue) - done, values)
                counted += await self.more(part, part.further(), limit)


def add_resource(footprint: Footprint, parts: Sequence[SampledRange]) -> None:
    """Add the parts of one resource to a footprint.

    A part that was read whole, or is `is_helm_history`, is added by itself: it says nothing of the others.
    """
    footprint.add_parts(
        [(each.count, each.sizes) for each in parts if each.unread and not each.is_helm_history]
    )
    for each in parts:
        if each.is_helm_history or not each.unread:
            footprint.add_parts([(each.count, each.sizes)])


def weighted(entries: Sequence[KeyValue], values: int) -> list[tuple[KeyValue, int]]:
    """Divide so many values evenly among the entries of a sample. Return each entry with its number."""
    weights = Counter[KeyValue]()
    read = len(entries)
    for index, entry in enumerate(entries):
        weights[entry] += values * (index + 1) // read - values * index // read
    return list((+weights).items())


def _with_most_unread_bytes(parts: list[SampledRange]) -> SampledRange:
    # A few small values may come before many large ones, so assume at least the mean size for unread keys.
    mean_size = max(fmean([size for part in parts for size in part.sizes]), 1)
    return max(parts, key=lambda part: part.unread * max(fmean(part.sizes), mean_size))


def _values_per_request(parts: list[SampledRange], requests: int, values: int) -> int:
    """Share out those of the `values` that are not yet read among so many requests."""
    return min(
        (values - sum(len(part.read) for part in parts)) // requests, _MAX_VALUES_PER_REQUEST
    )


def _folder(key: bytes) -> bytes:
    return key[: key.rfind(b"/") + 1]
