"""Samples the live data of etcd: counts all keys exactly, and reads some values spread over them.

`sample_live` is the entry. `Sampling.count` finds the resources, and `Sampling.refine` divides each into
*parts*: ranges of keys whose first values represent them. Most requests go to the resources that have most
bytes. Reads are serializable, so a member answers them without a majority.

A *span* is the key range of one resource, or of one folder of another application (a *foreign* folder). To
*list* a resource is to read the names of its keys, from which `every_nth` then draws values.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from statistics import median, pstdev
from typing import Final

from etcdmaint.compression.resources import Keyspace
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage.footprint import ByteRange, Footprint
from etcdmaint.storage.groups import HELM_KEY
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.sampling.every_nth import every_nth
from etcdmaint.storage.sampling.folders import (
    is_mixed,
    representative_key,
    split_at_folders,
    split_at_heaviest,
)
from etcdmaint.storage.sampling.parts import (
    FIRST_VALUES,
    VALUES_PER_RESOURCE,
    RangeSampler,
    SampledRange,
    add_resource,
    weighted,
)
from etcdmaint.storage.sampling.resource_finder import ResourceFinder
from etcdmaint.storage.scan import ALL_KEYS, Span
from etcdmaint.storage.statistics import StorageStatistics

# A resource that is not read whole has so many parts. As many again for each are shared out by bytes.
_PARTS = 7
_MIN_PARTS = 3
_MAX_PARTS = 48
# A resource with less than these shares of the store's bytes and keys needs only a few parts.
_NEGLIGIBLE = 0.02
_FEW_KEYS = 0.04
# A resource is listed with at most so many keys, since each request counts the rest of its part.
_MAX_LISTED_KEYS: Final = 100_000
# Among more keys than this, a Helm history that fills etcd can lie between the places that are read.
_MANY_KEYS: Final = 8 * VALUES_PER_RESOURCE
# So many further values and bytes are read to have the small folders of an application whole.
_SMALL_VALUES = 5 * VALUES_PER_RESOURCE
_SMALL_BYTES = 6 << 20
# Sizes are uneven if the largest is so many times the median, and their spread amounts to so many bytes.
_UNEVEN = 8
_UNEVEN_BYTES = 64 << 20


@dataclass(frozen=True)
class LiveSample:
    """The sampled parts of each resource. Iterating yields sizes, each with how many values it represents."""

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
        """The estimated bytes of all live data after a defragmentation."""
        return self.below(b"")

    def below(self, prefix: bytes) -> ByteRange:
        """Return `size` for the resources below a prefix. Less than a whole resource needs its own sample."""
        footprint = Footprint()
        for (start, _), parts in self.resources.items():
            if start.startswith(prefix):
                add_resource(footprint, parts)
        return footprint.estimate()

    def statistics(self, keyspace: Keyspace) -> StorageStatistics:
        """Estimate what a scan would count, with 0 for the writes. The sample must have kept its values.

        A few keys can have nearly all writes, so a sample cannot estimate them.
        """
        estimate = StorageStatistics(ObjectReader(keyspace))
        for span, parts in self.resources.items():
            is_whole = not any(part.unread for part in parts)
            for entry, number in (row for part in parts for row in weighted(part.read, part.count)):
                key = entry.key
                # Another application's key may represent keys of other folders. Count it for the folder that
                # has them all.
                if not is_whole and not key.startswith(keyspace.owner(key).root):
                    key = representative_key(key, span)
                estimate.add([entry._replace(key=key, version=0)], number)
        return estimate


async def sample_live(
    member: MemberClient,
    keyspace: Keyspace,
    prefix: bytes = b"",
    *,
    keep_values: bool = False,
    link: RequestPipeline | None = None,
) -> LiveSample:
    """Sample every resource, or only the keys below a prefix. Raises EtcdError."""
    sampling = Sampling(RangeSampler(member, keep_values, link or RequestPipeline()))
    await sampling.count(keyspace, prefix)
    await sampling.refine()
    return LiveSample(sampling.resources)


class Sampling:
    """Takes one sample: call `count`, then `refine`. Both raise EtcdError.

    `resources` can be used even if either is cut short: the finder, the reader's `whole` and `divide`, and the
    `split_at_` functions change it and its parts in place. A part has the exact `count` of its keys, the
    entries that were `read` with their `sizes`, and from these an estimated `size` in bytes.
    """

    def __init__(self, reader: RangeSampler) -> None:
        self.resources: dict[Span, list[SampledRange]] = {}
        self.is_counted = False
        """Whether `resources` has every key."""
        self._reader = reader
        self._foreign: list[Span] = []
        self._keyspace = Keyspace()

    @property
    def ranges_with_mixed_folders(self) -> list[Span]:
        """The spans with more folders than could be separated, unless they have few of all keys."""
        keys = {span: sum(part.count for part in parts) for span, parts in self.resources.items()}
        spans = [span for span, parts in self.resources.items() if is_mixed(self._keyspace, parts)]
        return spans if sum(keys[each] for each in spans) > _FEW_KEYS * sum(keys.values()) else []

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
        """Read more values: all of a small resource, and the first of several parts of a large one.

        Then read every nth value of the resources whose first values may mislead.
        """
        parts_by_span = self.resources
        reader = self._reader
        await split_at_folders(reader, parts_by_span, self._foreign)
        counts = {span: sum(part.count for part in parts) for span, parts in parts_by_span.items()}
        sizes = {span: sum(part.size for part in parts) for span, parts in parts_by_span.items()}
        shares = self._shares(counts, sizes)
        # How many values may be read of each span. A span without an entry in `shares` gets the whole number.
        values = {
            span: max(round(VALUES_PER_RESOURCE * shares.get(span, 1)), FIRST_VALUES)
            for span in parts_by_span
        }
        # A span is large if it has more keys than values may be read of it.
        large = {span: size for span, size in sizes.items() if counts[span] > values[span]}
        first_parts = (part for parts in parts_by_span.values() for part in parts)
        negligible_bytes = _NEGLIGIBLE * sum(
            each.count * median(each.sizes) for each in first_parts
        )
        few_keys = _FEW_KEYS * sum(counts.values())

        async def read_more(span: Span) -> None:
            parts = parts_by_span[span]
            if span not in large:
                await reader.link.map_concurrently(reader.whole, parts)
                return
            resources = sum(shares.get(each, 1) for each in large)
            # With 4 large resources, one that has half of their bytes gets 7 * 4 / 2 + 7 = 21 parts.
            wanted = int(_PARTS * resources * (large[span] / sum(large.values())))
            wanted += max(round(_PARTS * shares.get(span, 1)), _MIN_PARTS)
            keys = counts[span]
            secrets = _is_secrets(parts)
            if secrets and keys <= _MANY_KEYS:
                wanted += _PARTS  # they are listed only if a key of Helm shows
            # Stop early in a resource with few keys and bytes. Not in Secrets, where Helm's large ones may be
            # unseen.
            stop_below = negligible_bytes if keys < few_keys and not secrets else 0
            await reader.divide(parts, min(wanted, _MAX_PARTS), stop_below, values[span])
            # It is a foreign span that is not read whole.
            if span in shares:
                await split_at_heaviest(reader, parts_by_span, span)

        async def correct(span: Span) -> None:
            parts_by_span[span] = await _corrected(reader, parts_by_span[span], total)
            if not parts_by_span[span]:
                del parts_by_span[span]

        order = (
            sorted(parts_by_span, key=lambda span: -sizes[span])
            if largest_first
            else [*parts_by_span]
        )
        await reader.link.map_concurrently(read_more, order)
        total = sum(part.size for parts in parts_by_span.values() for part in parts)
        spans_to_check = [
            span
            for span, parts in parts_by_span.items()
            if sum(p.count for p in parts) > VALUES_PER_RESOURCE
        ]
        await reader.link.map_concurrently(correct, spans_to_check)

    def _shares(self, counts: Mapping[Span, int], sizes: Mapping[Span, float]) -> dict[Span, float]:
        """Return each foreign folder's share of the values that are read of one application, by its bytes.

        An application gets as many as one resource. The folders with the fewest keys have no share: they are
        read whole, within a limit for all of them.
        """
        shares = {}
        for start, end in self._foreign:
            inside = [s for s in sizes if start <= s[0] and (s[0] < end or end == ALL_KEYS[1])]
            total = sum(sizes[each] for each in inside)
            values = 0
            size = 0.0
            for each in sorted(inside, key=counts.__getitem__):
                unread = max(counts[each] - FIRST_VALUES, 0)
                values = values + unread
                size = size + sizes[each] * unread / counts[each]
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
    uncertain_bytes = keys * pstdev(sizes) if max(sizes) > _UNEVEN * median(sizes) else 0
    uneven = uncertain_bytes > max(total / 2, _UNEVEN_BYTES)
    has_helm = any(HELM_KEY in entry.key for part in parts for entry in part.read)
    # List the keys if they are not too many, and the sample may be far off: it has a Helm Secret, or there are
    # many keys, which are of uneven sizes or are Secrets.
    if keys <= _MAX_LISTED_KEYS and (
        has_helm or (keys > _MANY_KEYS and (uneven or _is_secrets(parts)))
    ):
        return await every_nth(reader, parts, uneven=uneven)
    return parts
