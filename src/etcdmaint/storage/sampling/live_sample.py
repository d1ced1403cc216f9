"""Estimates the size of etcd's live data without reading all of it: counts all keys, and reads some values.

Reads are serializable, so a member answers them without a majority. `sample_live` takes these steps:

1. Find the key range (span) of each resource and of each other application, and count its keys.
2. Give the folders of the other applications spans of their own, because their values can differ widely.
3. Read a small span whole. Divide a large one into subranges (parts), whose first values stand for the rest.
   Most requests go to the spans with the most bytes.
4. Where first values may mislead, as among Helm's Secrets, list the keys and read every nth value instead.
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
_NEGLIGIBLE_BYTES_SHARE = 0.02
_FEW_KEYS_SHARE = 0.04
# A resource is listed with at most so many keys, since each request counts the rest of its part.
_MAX_LISTED_KEYS: Final = 100_000
# Among more keys than this, a Helm history that fills etcd can lie between the places that are read.
_MANY_KEYS: Final = 8 * VALUES_PER_RESOURCE
# So many further values and bytes are read to have the small folders of an application whole.
_SMALL_VALUES = 5 * VALUES_PER_RESOURCE
_SMALL_BYTES = 6 << 20
# Sizes are uneven if the largest is so many times the median, and their spread amounts to so many bytes.
_UNEVEN_RATIO = 8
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


@dataclass(frozen=True, kw_only=True)
class _Budget:
    """Shares out reads among the spans, by their `counts` of keys and their first estimated `sizes`."""

    counts: Mapping[Span, int]
    sizes: Mapping[Span, float]
    folder_shares: Mapping[Span, float]
    """The fraction of one resource's reads that a folder of another application gets. Other spans get 1."""
    negligible_bytes: float

    def values_for(self, span: Span) -> int:
        """Return how many values may be read of a span."""
        return max(round(VALUES_PER_RESOURCE * self.folder_shares.get(span, 1)), FIRST_VALUES)

    @cached_property
    def large_sizes(self) -> dict[Span, float]:
        """The bytes of each span that has more keys than may be read."""
        sizes = self.sizes.items()
        return {span: size for span, size in sizes if self.counts[span] > self.values_for(span)}

    def parts_for(self, span: Span) -> int:
        """Return the parts for a large span. Of 4 resources, one with half the bytes gets 7 * 4 / 2 + 7."""
        resources = sum(self.folder_shares.get(each, 1) for each in self.large_sizes)
        share_of_bytes = self.large_sizes[span] / sum(self.large_sizes.values())
        base_parts = max(round(_PARTS * self.folder_shares.get(span, 1)), _MIN_PARTS)
        return int(_PARTS * resources * share_of_bytes) + base_parts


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
        self._other_applications: list[Span] = []
        self._keyspace = Keyspace()

    @property
    def ranges_with_mixed_folders(self) -> list[Span]:
        """The spans with more folders than could be separated, unless they have few of all keys."""
        keys = {span: sum(part.count for part in parts) for span, parts in self.resources.items()}
        spans = [span for span, parts in self.resources.items() if is_mixed(self._keyspace, parts)]
        return (
            spans
            if sum(keys[each] for each in spans) > _FEW_KEYS_SHARE * sum(keys.values())
            else []
        )

    async def count(self, keyspace: Keyspace, prefix: bytes = b"") -> None:
        """Count the keys of each resource, and read its first values."""
        self._keyspace = keyspace
        if prefix:
            span = prefix, prefix_end(prefix)
            if part := await self._reader.part(*span, FIRST_VALUES):
                self.resources[span] = [part]
        else:
            await (finder := ResourceFinder(self._reader, keyspace, self.resources)).find()
            self._other_applications = finder.foreign
        self.is_counted = True

    async def refine(self, *, largest_first: bool = False) -> None:
        """Read more values: all of a small resource, and the first of several parts of a large one.

        Then read every nth value of the resources whose first values may mislead.
        """
        await split_at_folders(self._reader, self.resources, self._other_applications)
        budget = self._budget()
        spans = list(self.resources)
        if largest_first:
            spans.sort(key=lambda span: -budget.sizes[span])
        await self._reader.link.map_concurrently(lambda span: self._read_more(span, budget), spans)
        await self._correct_misleading_spans()

    def _budget(self) -> _Budget:
        spans = self.resources.items()
        counts = {span: sum(part.count for part in parts) for span, parts in spans}
        sizes = {span: sum(part.size for part in parts) for span, parts in spans}
        typical_bytes = sum(part.count * median(part.sizes) for _, parts in spans for part in parts)
        return _Budget(
            counts=counts,
            sizes=sizes,
            folder_shares=self._shares(counts, sizes),
            negligible_bytes=_NEGLIGIBLE_BYTES_SHARE * typical_bytes,
        )

    async def _read_more(self, span: Span, budget: _Budget) -> None:
        """Read a small span whole, or divide a large one."""
        reader = self._reader
        parts = self.resources[span]
        if span not in budget.large_sizes:
            await reader.link.map_concurrently(reader.whole, parts)
            return
        wanted = budget.parts_for(span)
        keys = budget.counts[span]
        # Helm's large Secrets are easily missed. So Secrets never stop early, and they get more parts if they
        # are too few to be listed without a sign of Helm.
        is_secrets = _is_secrets(parts)
        if is_secrets and keys <= _MANY_KEYS:
            wanted += _PARTS
        may_stop_early = keys < _FEW_KEYS_SHARE * sum(budget.counts.values()) and not is_secrets
        await reader.divide(
            parts,
            wanted=min(wanted, _MAX_PARTS),
            negligible=budget.negligible_bytes if may_stop_early else 0,
            values=budget.values_for(span),
        )
        if span in budget.folder_shares:
            await split_at_heaviest(reader, self.resources, span)

    async def _correct_misleading_spans(self) -> None:
        total_bytes = sum(part.size for parts in self.resources.values() for part in parts)

        async def correct(span: Span) -> None:
            self.resources[span] = await _corrected(self._reader, self.resources[span], total_bytes)
            if not self.resources[span]:
                del self.resources[span]

        large_spans = [
            span
            for span, parts in self.resources.items()
            if sum(part.count for part in parts) > VALUES_PER_RESOURCE
        ]
        await self._reader.link.map_concurrently(correct, large_spans)

    def _shares(self, counts: Mapping[Span, int], sizes: Mapping[Span, float]) -> dict[Span, float]:
        """Return each folder's share of the values that are read of its application, by its bytes.

        An application gets as many as one resource. The folders with the fewest keys have no share: they are
        read whole, within a limit for all of them.
        """
        shares = {}
        for start, end in self._other_applications:
            folders = [s for s in sizes if start <= s[0] and (s[0] < end or end == ALL_KEYS[1])]
            application_bytes = sum(sizes[folder] for folder in folders)
            extra_values = 0
            extra_bytes = 0.0
            for folder in sorted(folders, key=counts.__getitem__):
                unread = max(counts[folder] - FIRST_VALUES, 0)
                extra_values = extra_values + unread
                extra_bytes = extra_bytes + sizes[folder] * unread / counts[folder]
                exceeds_limit = len(folders) > 1 and (
                    extra_values > _SMALL_VALUES or extra_bytes > _SMALL_BYTES
                )
                if exceeds_limit or counts[folder] > VALUES_PER_RESOURCE:
                    shares[folder] = sizes[folder] / application_bytes
        return shares


def _is_secrets(parts: list[SampledRange]) -> bool:
    return b"/secrets/" in parts[0].read[0].key


async def _corrected(
    reader: RangeSampler, parts: list[SampledRange], total: float
) -> list[SampledRange]:
    """Read every nth value where the first ones of the parts may mislead, in a store of `total` bytes."""
    keys = sum(part.count for part in parts)
    sizes = [size for part in parts for size in part.sizes]
    uncertain_bytes = keys * pstdev(sizes) if max(sizes) > _UNEVEN_RATIO * median(sizes) else 0
    uneven = uncertain_bytes > max(total / 2, _UNEVEN_BYTES)
    has_helm = any(HELM_KEY in entry.key for part in parts for entry in part.read)
    # List the keys if they are not too many, and the sample may be far off: it has a Helm Secret, or there are
    # many keys, which are of uneven sizes or are Secrets.
    if keys <= _MAX_LISTED_KEYS and (
        has_helm or (keys > _MANY_KEYS and (uneven or _is_secrets(parts)))
    ):
        return await every_nth(reader, parts, uneven=uneven)
    return parts
