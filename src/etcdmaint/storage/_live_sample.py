"""The one sample of live data: exact numbers of keys, and some values from places that are spread over them.

etcd counts the keys of a range in memory, and writes nothing meanwhile. It cannot go to the nth key, so a
resource is divided at guessed names, and the first values of each part stand for that part. Reads are the
member's own, so that they are answered without a majority.
"""

from __future__ import annotations

import random
import re
from collections.abc import AsyncIterator, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from statistics import fmean, median_high, median_low
from typing import Final

from etcdmaint.compression.resources import Keyspace, stem
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue, common_prefix, prefix_end
from etcdmaint.storage.footprint import ByteRange, Footprint, packed_sizes
from etcdmaint.storage.scan import Span

# The values that are read of a resource: with the first request, with any other at most, and in all.
_FIRST, _PAGE, _VALUES = 12, 24, 192
# A resource with more values has so many parts. As many again for each are shared out by bytes.
_PARTS, _MOST_PARTS, _REQUESTS = 7, 48, 64
COUNTED: Final = 300_000
"""Beyond its first division, no more keys of a resource are counted."""
# Of other applications; further keys are taken together by their first letter.
_FOLDERS: Final = 50
_NO_END: Final = b"\0"
_LETTERS: Final = b"0123456789abcdefghijklmnopqrstuvwxyz"
_TEXT: Final = range(ord(" "), ord("~") + 1)
# After so many guesses with nothing behind them, the names are not spelt as expected.
_MISSES: Final = 2
_DECIMAL, _HEX = re.compile(rb"\d+\b"), re.compile(rb"[\da-f]{4,}\b")
_END_OF_WORD: Final = re.compile(rb"[-.:/]|0{4,}")


@dataclass(slots=True)
class Part:
    """`count` neighbouring keys before `end`. The first of them were `read`, and have these `sizes`."""

    end: bytes
    count: int
    read: list[KeyValue]
    sizes: list[int]
    misses: int = 0

    @property
    def unread(self) -> int:
        return self.count - len(self.read)

    @property
    def weight(self) -> float:
        """The number of values that each one stands for."""
        return self.count / len(self.read)

    def middle(self) -> bytes:
        """Guess a key that halves what was not read."""
        last = self.read[-1].key
        lowest, shared = (len(common_prefix(last, key)) for key in (self.end, self.read[0].key))
        if self.misses >= _MISSES and shared - lowest > 1:
            # All names may begin alike for long.
            guess = prefix_end(last[: (lowest + shared) // 2 + 1])
            if last < guess and (guess < self.end or self.end == _NO_END):
                return guess
        chance = random.Random(last)  # noqa: S311  # the same guess each time
        for at in range(lowest, len(last)):
            base = 10 if _DECIMAL.match(last, at) else 16 if _HEX.match(last, at) else None
            letters = _LETTERS.upper() if last[at : at + 4].isupper() else _LETTERS
            letters = letters if last[at] in _TEXT else bytes(range(256))
            # Sizes may change at round numbers, so parts should not all begin there.
            rest = last[at + 1 :] if base == 10 else b""
            rest = re.sub(rb"\d", lambda _: b"%d" % chance.randrange(10), rest)
            names = (last[:at] + bytes([each]) + rest for each in letters[:base])
            if later := [n for n in names if last < n and (n < self.end or self.end == _NO_END)]:
                if self.misses % 2 and (word := _END_OF_WORD.search(last, at, shared)):
                    # Nothing was behind the last guess: perhaps all names have this word.
                    return prefix_end(last[: word.end()])
                return median_low(later)
        return last + b"\0"

    def further(self) -> bytes:
        """Guess a later key in the folder of the last one, spelt like those that were read."""
        last = self.read[-1].key
        words = _END_OF_WORD.finditer(common_prefix(self.read[0].key, last))
        kept = max([len(_folder(last)), *(word.end() for word in words)])
        names = (last[:kept] + bytes([each]) for entry in self.read for each in entry.key[kept:])
        return median_high([each for each in names if last < each < self.end] or [last + b"\0"])


@dataclass(frozen=True)
class LiveSample:
    """The parts of each resource. Iterating gives sizes, each with the number of values that it stands for."""

    resources: Mapping[Span, list[Part]] = field(default_factory=dict)

    def __iter__(self) -> Iterator[tuple[int, float]]:
        parts = (part for parts in self.resources.values() for part in parts)
        return ((size, part.weight) for part in parts for size in part.sizes)

    @property
    def count(self) -> int:
        """The number of keys."""
        return round(sum(number for _, number in self))

    @cached_property
    def size(self) -> ByteRange:
        """What all of it takes after a defragmentation."""
        return self.below(b"")

    def below(self, prefix: bytes) -> ByteRange:
        """Return the same for the resources below a prefix. A part of a resource needs its own sample."""
        footprint = Footprint()
        for (start, _), parts in self.resources.items():
            if start.startswith(prefix):
                footprint.add_parts([(part.count, part.sizes) for part in parts])
        return footprint.estimate()


async def sample_live(
    member: MemberClient, keyspace: Keyspace, prefix: bytes = b"", *, keep_values: bool = False
) -> LiveSample:
    """Sample every resource, or only the keys below a prefix. Raises EtcdError."""
    reader = _Reader(member, keep_values)
    spans = [(prefix, prefix_end(prefix))]
    if not prefix:
        spans = [each async for each in _ranges(member, keyspace)]
    found = {span: [part] for span in spans if (part := await reader.part(*span, _FIRST))}
    large = {
        span: first.count * max(fmean(first.sizes), 1)
        for span, (first,) in found.items()
        if first.count > _VALUES
    }
    for span, parts in found.items():
        if span in large:
            shared = int(_PARTS * len(large) * (large[span] / sum(large.values())))
            await reader.divide(parts, min(_PARTS + shared, _MOST_PARTS))
        else:
            while await reader.more(parts[0], parts[0].read[-1].key + b"\0", _FIRST):
                pass
            parts[0].count = len(parts[0].read)
    return LiveSample(found)


@dataclass(frozen=True)
class _Reader:
    member: MemberClient
    keep_values: bool

    async def part(self, start: bytes, end: bytes, limit: int) -> Part | None:
        answer = await self.member.range(start, end, limit=limit, serializable=True)
        read = [each if self.keep_values else each._replace(value=b"") for each in answer.kvs]
        return Part(end, answer.count, read, packed_sizes(answer.kvs)) if read else None

    async def more(self, part: Part, start: bytes, limit: int) -> int:
        """Add values from `start` on to a part. Return how many keys etcd has counted."""
        limit = min(limit, part.unread)
        if limit > 0 and (rest := await self.part(start, part.end, limit)):
            part.read += rest.read
            part.sizes += rest.sizes
            return rest.count
        return 0

    async def divide(self, parts: list[Part], wanted: int) -> None:
        """Divide the part that seems to hide most bytes, again and again."""
        counted, saved, beginnings = 0, 0, list[Part]()
        for _ in range(_REQUESTS):
            # A few small values may stand before many large ones.
            least = max(fmean([size for part in parts for size in part.sizes]), 1)
            part = max(parts, key=lambda each: each.unread * max(fmean(each.sizes), least))
            left = min(wanted - len(parts), (COUNTED - counted) // max(part.unread, 1))
            if part.unread <= 0 or (left <= 0 and counted):
                break
            middle, limit = part.middle(), max(_limit(parts, max(left, 1), saved), 1)
            # A namespace often begins with its oldest keys, or with one kind. So most is read further on.
            inside = left <= 1 or middle.startswith(_folder(part.read[-1].key))
            later = 0 if inside else 2 * limit // 3
            if behind := await self.part(middle, part.end, limit - later):
                parts.insert(parts.index(part) + 1, behind)
                beginnings += [behind] if later else []
                counted, saved = counted + behind.count, saved + later
                part.count = max(part.count - behind.count, len(part.read))
            part.end, part.misses = middle, 0 if behind else part.misses + 1
        for done, part in enumerate(beginnings):
            if counted + part.unread <= COUNTED:
                limit = _limit(parts, len(beginnings) - done)
                counted += await self.more(part, part.further(), limit)


def _limit(parts: list[Part], requests: int, saved: int = 0) -> int:
    """Share out the values of a resource that are neither read nor `saved` among so many requests."""
    return min((_VALUES - saved - sum(len(part.read) for part in parts)) // requests, _PAGE)


def _folder(key: bytes) -> bytes:
    return key[: key.rfind(b"/") + 1]


async def _ranges(client: MemberClient, keyspace: Keyspace) -> AsyncIterator[Span]:
    """The keys of each resource. What lies between the built-in ones is found by asking for the next key."""
    position, foreign = b"\0", 0
    roots = [each.root for each in (keyspace, *keyspace.tenants)]
    for prefix in [*keyspace.built_in_prefixes(), _NO_END]:
        while key := await _next_key(client, position, prefix, keyspace.owner(position).root):
            owner = keyspace.owner(key)
            start = owner.beginning(key)
            if not key.startswith(owner.root):
                foreign += 1
                if foreign > _FOLDERS:
                    start = key[: 1 + key.startswith(b"/")]
                elif start == key:
                    start = stem(key)
            inside = [root for root in roots if root > key and root.startswith(start)]
            inside += [prefix] if prefix != _NO_END and prefix.startswith(start) else []
            start, position = max(start, position), min(inside, default=prefix_end(start))
            yield start, position
            if position == _NO_END:
                return
        if prefix != _NO_END:
            position = prefix_end(prefix)
            yield prefix, position


async def _next_key(client: MemberClient, position: bytes, end: bytes, root: bytes) -> bytes | None:
    """The first key from `position` on; None if there is none before `end`.

    It is looked for near by first, since etcd counts all keys that it is asked for: those of the same group of
    resources, then letter by letter.
    """
    while end == _NO_END or position < end:
        inner = position[len(root) :]
        if not position.startswith(root):
            near = root if position < root else end
        elif b"/" in inner:
            near = prefix_end(root + inner[: inner.index(b"/") + 1])
        elif inner[:1] < b"a":
            near = root + b"a"
        else:
            near = prefix_end(root + inner[:1]) if inner[:1] <= b"z" else prefix_end(root)
        if end != _NO_END and (near == _NO_END or near > end):
            near = end
        answer = await client.range(position, near, limit=1, keys_only=True, serializable=True)
        if answer.kvs:
            return answer.kvs[0].key
        if near == _NO_END:
            break
        position = near
    return None
