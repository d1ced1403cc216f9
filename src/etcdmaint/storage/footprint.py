"""Estimates the size of a file that holds only the live data, which is what a rescue leaves.

The pages decide it, not the bytes: one more byte in each value can take a third of the values off each page,
and a large value wastes more beside a small one than beside its like. So values that were all read are packed
in the order of their revisions, as a defragmentation packs them. A sample tells neither that order nor every
size, and gives a wider range.
"""

from __future__ import annotations

import math
import random
from array import array
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.estimate import Packer
from etcdmaint.storage.usage import file_bytes

# The bytes of a protobuf field with a number or a length of so many bits; zero is left out.
_FIELD_BYTES: Final = (0, *(1 + -(-bits // 7) for bits in range(1, 65)))
# What `Packer` takes these fields of a revision to be.
_ASSUMED_FIELD_BYTES: Final = 24
# Each leaf has an element of 33 bytes in a branch page.
_WITH_BRANCHES: Final = 1.009
# A defragmentation commits every 10,000 keys, which ends a page early, and etcd has records of its own.
_PACKING_ERROR: Final = 0.02
# The values of a sample are neighbours at a few places, so its error is larger than that of a random one.
_STANDARD_ERRORS: Final = 3
_SHUFFLED_VALUES: Final = 4000
# Values are sorted by revision in groups of this many revisions, so that each needs eight bytes.
_GROUP: Final = 1 << 16


class ByteRange(NamedTuple):
    """An estimate in bytes, with its low and its high end."""

    least: int
    likely: int
    most: int


def packed_sizes(entries: Iterable[KeyValue]) -> list[int]:
    """Return the sizes for which `Packer` and `file_bytes` count exactly what these revisions take."""
    field = _FIELD_BYTES
    return [
        (keys := len(key))
        + (values := len(value))
        + field[keys.bit_length()]
        + field[values.bit_length()]
        + field[version.bit_length()]
        + field[created.bit_length()]
        + field[modified.bit_length()]
        + field[lease.bit_length()]
        - _ASSUMED_FIELD_BYTES
        for key, value, version, created, modified, lease in entries
    ]


class Footprint:
    """Takes live values, read whole or sampled, and estimates the file that they need."""

    def __init__(self) -> None:
        self._pages, self._shuffled_pages = Packer(), Packer()
        self._unpacked = defaultdict[int, "array[int]"](lambda: array("Q"))
        self._in_order = Packer()
        self._sampled = Counter[int]()
        self._variance = 0.0

    def add(self, entries: Sequence[KeyValue]) -> None:
        """Count values that come in any order. Each takes eight bytes of memory until `pack`."""
        for entry, size in zip(entries, packed_sizes(entries), strict=True):
            group, place = divmod(entry.mod_revision, _GROUP)
            self._unpacked[group].append(place << 32 | size + _ASSUMED_FIELD_BYTES)

    def add_in_order(self, entries: Iterable[KeyValue]) -> None:
        """Count values that come in the order of their revisions, forwards or backwards."""
        self._in_order.add_all(packed_sizes(entries))

    def add_sample(self, weighted: Sequence[tuple[KeyValue, int]]) -> None:
        """Count the sample of one resource: each value with the number of values that it stands for."""
        numbers = [number for _, number in weighted]
        rows = list(zip(packed_sizes(entry for entry, _ in weighted), numbers, strict=True))
        mean = sum(file_bytes(size) * number for size, number in rows) / max(sum(numbers), 1)
        for size, number in rows:
            self._sampled[size] += number
            self._variance += ((number - 1) * (file_bytes(size) - mean)) ** 2

    def pack(self) -> Iterator[None]:
        """Do the long part of `estimate` in steps, for a caller that has other work between them."""
        chance = random.Random(0)  # noqa: S311  # the same order each time
        for group in sorted(self._unpacked):
            ordered = shuffled = sorted(self._unpacked.pop(group))
            if len({each >> 32 for each in ordered}) < len(ordered):
                # etcd does not tell the order of the writes within one transaction.
                shuffled = sorted(ordered, key=lambda each: (each >> 32) + chance.random())
            for pages, values in ((self._pages, ordered), (self._shuffled_pages, shuffled)):
                for each in values:
                    pages.add((each & 0xFFFFFFFF) - _ASSUMED_FIELD_BYTES)
            yield

    def estimate(self) -> ByteRange:
        """Return the size of the pages that these values take after a defragmentation."""
        for _ in self.pack():
            pass
        read = [self._in_order.bytes + pages.bytes for pages in (self._pages, self._shuffled_pages)]
        alike, shuffled, _ = sampled = self._sampled_in_three_orders()
        error = _STANDARD_ERRORS * math.sqrt(self._variance)
        least = (min(read) + min(sampled)) * (1 - _PACKING_ERROR) - error
        most = (max(read) + max(sampled)) * (1 + _PACKING_ERROR) + error
        likely = (sum(read) + alike + shuffled) / 2
        return ByteRange(*(round(_WITH_BRANCHES * max(size, 0)) for size in (least, likely, most)))

    def _sampled_in_three_orders(self) -> tuple[float, float, float]:
        """Return what the sampled values take beside their like, at random, and small and large in turn."""
        if not self._sampled:
            return 0, 0, 0
        sizes, numbers = zip(*self._sampled.items(), strict=True)
        alike = sum(file_bytes(size) * number for size, number in self._sampled.items())
        chance = random.Random(0)  # noqa: S311  # the same values each time
        drawn = chance.choices(sizes, numbers, k=_SHUFFLED_VALUES)
        ascending, shuffled, alternating = sorted(drawn), Packer(), Packer()
        for place, size in enumerate(drawn):
            shuffled.add(size)
            alternating.add(ascending[~(place // 2) if place % 2 else place // 2])
        scale = alike / sum(map(file_bytes, drawn))
        return alike, scale * shuffled.bytes, scale * alternating.bytes
