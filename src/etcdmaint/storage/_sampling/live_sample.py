"""The one sample of live data: exact numbers of keys, and some values from places that are spread over them.

Most requests go to the resources that have most bytes. Reads are the member's own, so that they are answered
without a majority.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from statistics import median, pstdev
from typing import Final

from etcdmaint.compression.resources import Keyspace
from etcdmaint.etcd._link import Link
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage._sampling.every_nth import every_nth
from etcdmaint.storage._sampling.folders import (
    is_mixed,
    representative_key,
    split_at_folders,
    split_at_heaviest,
)
from etcdmaint.storage._sampling.parts import (
    FIRST_VALUES,
    VALUES_PER_RESOURCE,
    RangeSampler,
    SampledRange,
    add_resource,
    weighted,
)
from etcdmaint.storage._sampling.resource_finder import ResourceFinder
from etcdmaint.storage.footprint import ByteRange, Footprint
from etcdmaint.storage.groups import HELM_KEY
from etcdmaint.storage.scan import EVERYTHING, Span
from etcdmaint.storage.storage_statistics import StorageStatistics

# A resource that is not read whole has so many parts. As many again for each are shared out by bytes.
_PARTS, _FEWEST_PARTS, _MOST_PARTS = 7, 3, 48
# A resource with less than these shares of the store's bytes and keys needs only a few parts.
_NEGLIGIBLE, _FEW_KEYS = 0.02, 0.04
# A resource is listed with at most so many keys, since each request counts the rest of its part.
_MOST_LISTED: Final = 100_000
# Among more keys than this, a Helm history that fills etcd can lie between the places that are read.
_MANY: Final = 8 * VALUES_PER_RESOURCE
# So many further values and bytes are read to have the small folders of an application whole.
_SMALL_VALUES, _SMALL_BYTES = 5 * VALUES_PER_RESOURCE, 6 << 20
# Sizes are uneven if the largest is so many times the median, and their spread amounts to so many bytes.
_UNEVEN, _UNEVEN_BYTES = 8, 64 << 20


@dataclass(frozen=True)
class LiveSample:
    """The parts of each resource. Iterating gives sizes, each with the number of values that it stands for."""

    resources: Mapping[Span, list[SampledRange]] = field(default_factory=dict)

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
                add_resource(footprint, parts)
        return footprint.estimate()

    def statistics(self, keyspace: Keyspace) -> StorageStatistics:
        """Estimate what a scan would count, with 0 for the writes. The sample must have kept its values.

        A few keys can have nearly all writes, so a sample cannot tell them.
        """
        found = StorageStatistics(keyspace)
        for span, parts in self.resources.items():
            is_whole = not any(part.unread for part in parts)
            for entry, number in (row for part in parts for row in weighted(part.read, part.count)):
                key = entry.key
                if not is_whole and not key.startswith(keyspace.owner(key).root):
                    key = representative_key(key, span)
                found.add([entry._replace(key=key, version=0)], number)
        return found


async def sample_live(
    member: MemberClient,
    keyspace: Keyspace,
    prefix: bytes = b"",
    *,
    keep_values: bool = False,
    link: Link | None = None,
) -> LiveSample:
    """Sample every resource, or only the keys below a prefix. Raises EtcdError."""
    sampling = Sampling(RangeSampler(member, keep_values, link or Link()))
    await sampling.count(keyspace, prefix)
    await sampling.refine()
    return LiveSample(sampling.resources)


class Sampling:
    """A sample in the making. Its `resources` can be used wherever it is cut short. Raises EtcdError."""

    def __init__(self, reader: RangeSampler) -> None:
        self.resources: dict[Span, list[SampledRange]] = {}
        self.is_counted = False
        """Whether `resources` has every key."""
        self._reader = reader
        self._foreign: list[Span] = []
        self._keyspace = Keyspace()

    @property
    def mixed(self) -> list[Span]:
        """The spans with more folders than could be told apart, unless they have few of all keys."""
        keys = {span: sum(part.count for part in parts) for span, parts in self.resources.items()}
        found = [span for span, parts in self.resources.items() if is_mixed(self._keyspace, parts)]
        return found if sum(keys[each] for each in found) > _FEW_KEYS * sum(keys.values()) else []

    async def count(self, keyspace: Keyspace, prefix: bytes = b"") -> None:
        """Count the keys of each resource, and read its first values."""
        self._keyspace = keyspace
        if prefix:
            span = prefix, prefix_end(prefix)
            if part := await self._reader.part(*span, FIRST_VALUES):
                self.resources[span] = [part]
        else:
            await (finder := ResourceFinder(self._reader, keyspace, self.resources)).find()
            self._foreign = finder.foreign
        self.is_counted = True

    async def refine(self, *, largest_first: bool = False) -> None:
        """Read values from more places."""
        found, reader = self.resources, self._reader
        await split_at_folders(reader, found, self._foreign)
        counts = {span: sum(part.count for part in parts) for span, parts in found.items()}
        sizes = {span: sum(part.size for part in parts) for span, parts in found.items()}
        shares = self._shares(counts, sizes)
        values = {
            span: max(round(VALUES_PER_RESOURCE * shares.get(span, 1)), FIRST_VALUES)
            for span in found
        }
        large = {span: size for span, size in sizes.items() if counts[span] > values[span]}
        firsts = (part for parts in found.values() for part in parts)
        negligible = _NEGLIGIBLE * sum(each.count * median(each.sizes) for each in firsts)
        few = _FEW_KEYS * sum(counts.values())

        async def read_more(span: Span) -> None:
            parts = found[span]
            if span not in large:
                await reader.link.each(reader.whole, parts)
                return
            resources = sum(shares.get(each, 1) for each in large)
            wanted = int(_PARTS * resources * (large[span] / sum(large.values())))
            wanted += max(round(_PARTS * shares.get(span, 1)), _FEWEST_PARTS)
            keys, secrets = counts[span], _is_secrets(parts)
            if secrets and keys <= _MANY:
                wanted += _PARTS  # they are listed only if a key of Helm shows
            enough = negligible if keys < few and not secrets else 0
            await reader.divide(parts, min(wanted, _MOST_PARTS), enough, values[span])
            if span in shares:
                await split_at_heaviest(reader, found, span)

        async def correct(span: Span) -> None:
            found[span] = await _corrected(reader, found[span], total)
            if not found[span]:
                del found[span]

        order = sorted(found, key=lambda span: -sizes[span]) if largest_first else [*found]
        await reader.link.each(read_more, order)
        total = sum(part.size for parts in found.values() for part in parts)
        many = [
            span
            for span, parts in found.items()
            if sum(p.count for p in parts) > VALUES_PER_RESOURCE
        ]
        await reader.link.each(correct, many)

    def _shares(self, counts: Mapping[Span, int], sizes: Mapping[Span, float]) -> dict[Span, float]:
        """An application's folders share what is read of one resource, by their bytes.

        Those with the fewest keys have no share: they are read whole, within a limit for all of them.
        """
        shares = {}
        for start, end in self._foreign:
            inside = [s for s in sizes if start <= s[0] and (s[0] < end or end == EVERYTHING[1])]
            total = sum(sizes[each] for each in inside)
            values, size = 0, 0.0
            for each in sorted(inside, key=counts.__getitem__):
                unread = max(counts[each] - FIRST_VALUES, 0)
                values, size = values + unread, size + sizes[each] * unread / counts[each]
                is_over = len(inside) > 1 and (values > _SMALL_VALUES or size > _SMALL_BYTES)
                if is_over or counts[each] > VALUES_PER_RESOURCE:
                    shares[each] = sizes[each] / total
        return shares


def _is_secrets(parts: list[SampledRange]) -> bool:
    return b"/secrets/" in parts[0].read[0].key


async def _corrected(
    reader: RangeSampler, parts: list[SampledRange], total: float
) -> list[SampledRange]:
    """Read every nth value where the first ones of the parts may mislead, in a store of `total` bytes."""
    keys = sum(part.count for part in parts)
    sizes = [size for part in parts for size in part.sizes]
    in_doubt = keys * pstdev(sizes) if max(sizes) > _UNEVEN * median(sizes) else 0
    uneven = in_doubt > max(total / 2, _UNEVEN_BYTES)
    has_helm = any(HELM_KEY in entry.key for part in parts for entry in part.read)
    if keys <= _MOST_LISTED and (has_helm or (keys > _MANY and (uneven or _is_secrets(parts)))):
        return await every_nth(reader, parts, uneven=uneven)
    return parts
