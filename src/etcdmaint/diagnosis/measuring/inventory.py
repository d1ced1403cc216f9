"""Measures what takes the space in a running member's file, within seconds.

etcd reports only the total size in use, and reading a large database whole takes too long in an incident. So
the caller runs these steps of an `Inventory`, each with a deadline, and reads the results from its attributes:

1. `count_live` measures the live data, the current values. It reads a small database whole, and samples a
   large one. If the deadline cuts it short, `keep_partial` makes an estimate from what was read.
2. `count_old` samples the old revisions, to find whose writes the history consists of.
3. `recount_live` follows if much space is still unexplained, because a sample can miss a few large values.

A sampled value has a weight, which is the number of values that it represents.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace
from random import Random

from etcdmaint.compression.resources import OTHERS_ROW_NAME
from etcdmaint.diagnosis.model.deletions import DeletionHistory
from etcdmaint.diagnosis.old_revisions.draws import KeptHistory
from etcdmaint.diagnosis.old_revisions.estimate import OldRevisionEstimate
from etcdmaint.diagnosis.old_revisions.key_history import KeyHistory, RevisionSample
from etcdmaint.diagnosis.old_revisions.live_keys import LiveKeys
from etcdmaint.diagnosis.old_revisions.past_reader import probed_reader
from etcdmaint.diagnosis.old_revisions.rounds import MIN_ROUNDS
from etcdmaint.errors import RevisionCompacted
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.purge.candidates.picks import ValueSample
from etcdmaint.storage.footprint import ByteRange, Footprint
from etcdmaint.storage.groups import GroupBy, Grouper
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.sampling.estimate import ResourceSample
from etcdmaint.storage.sampling.live_sample import LiveSample, Sampling
from etcdmaint.storage.sampling.parts import RangeSampler, SampledRange, add_resource, weighted
from etcdmaint.storage.scan import ALL_KEYS, Span
from etcdmaint.storage.usage import SpaceByOwner, file_bytes
from etcdmaint.storage.writes.watch_cost import present_revision

READ_WHOLE_BYTES = 128 << 20
"""Up to this size in use, every value is read, unless that takes too long."""
# A whole read that takes longer gives way to a sample, which needs the rest of the count's time.
_READ_SECONDS = 3.0

Weighted = list[tuple[KeyValue, int]]
"""Revisions, each with its weight: the number of revisions that it represents."""


class Inventory:
    """Measures one member that has `in_use` bytes, and was compacted to the revision `compacted`.

    Its methods raise EtcdError and KmsUnavailable.
    """

    def __init__(
        self,
        client: MemberClient,
        in_use: int,
        object_reader: ObjectReader,
        link: RequestPipeline,
        compacted: int,
    ) -> None:
        # The results for the live data. Each of `count_live`, `keep_partial` and `recount_live` updates them.
        self.live = SpaceByOwner(object_reader)
        self.live_size = Footprint().estimate()
        """The least, the likely and the most bytes that the live data takes of the file."""
        self.samples: list[ResourceSample] = []
        """The resources that were only sampled, the largest first."""
        self.live_sample: LiveSample | None = None
        """The sample of the live data, once it is finished."""
        self.value_sample = ValueSample(in_use, object_reader)
        """Some values, from which to learn what the largest objects have in common."""
        self.estimated = False
        """Whether any value was not read. The next three flags name special reasons for that."""
        self.cut_short = False
        """Whether `count_live` has not ended, and `keep_partial` has made the estimate."""
        self.half_recounted = False
        """Whether `recount_live` ran out of time, so that a folder may have more keys than `live` gives it."""
        self.has_unexplored_folders = False
        """Whether an application has more folders of keys than the sample could tell apart."""

        # The results of `count_old`.
        self.old: RevisionSample = []
        self.old_bytes = 0
        """The estimated size of all old revisions, of which `old` is a sample."""
        self.stand_ins = set[bytes]()
        """The keys in `old` that stand for many others, and must not be blamed themselves."""
        self.deletions = DeletionHistory(object_reader, compacted)
        self.old_sampled = False
        """Whether keys are missing from `old`."""
        self.has_unread_history = False
        """Whether `old` may have missed a writer."""
        self.has_skipped_keys = False
        """Whether `old` leaves out deleted keys, whose search was too costly or has ended early."""
        self.has_stalled = False
        """Whether that search has ended because etcd passes its keys so slowly."""
        self.has_clear_top_writer = True
        """Whether `old` is precise enough to tell who wrote most."""
        self.was_compacted = False
        """Whether a compaction has dropped the history before it was sampled."""

        self._link = link
        self._sampling = Sampling(RangeSampler(client, keep_values=True, link=self._link))
        self._client = client
        self._in_use_bytes = in_use
        self._compacted = compacted
        self._object_reader = object_reader
        self._live_keys = LiveKeys()
        self._indexes_with_namespace_count = set[int]()
        self._is_recounted = False

    async def count_live(self) -> None:
        """Measure the live data: read all of it if that is quick, else sample it. Needs no quorum."""
        if self._in_use_bytes <= READ_WHOLE_BYTES and await self._try_to_read_all():
            return
        await self._sampling.count(self._object_reader.keyspace)
        await self._sampling.refine(largest_first=True)
        self.live_sample = LiveSample(self._sampling.resources)
        self._use_sample()
        await self._link.map_concurrently(self._count_namespace, range(len(self.samples)))
        least, likely, most = self.live_size
        # The estimate is over a third above all that is in use.
        is_impossibly_large = 3 * likely > 4 * self._in_use_bytes
        is_too_vague = most - least > self._in_use_bytes
        if is_impossibly_large or is_too_vague:
            # The sample has met a rare large value, and cannot tell how many there are.
            await self.recount_live()

    async def _try_to_read_all(self) -> bool:
        """Count every live value. Return False if that takes too long."""
        footprint = Footprint()
        chunks = RangeReader(self._client, low_memory=True).read(*ALL_KEYS, 0)
        try:
            async with asyncio.timeout(_READ_SECONDS), aclosing(chunks):
                async for chunk in chunks:
                    self._add((entry, 1) for entry in chunk.entries)
                    footprint.add(chunk.entries)
        except TimeoutError:
            return False
        self.live_size = footprint.estimate()
        return True

    async def _count_namespace(self, index: int) -> None:
        """Have etcd count the keys of one sampled resource in the namespace that dominates its sample."""
        self.samples[index] = await self.samples[index].with_exact_namespace_count(self._client)
        self._indexes_with_namespace_count.add(index)

    def keep_partial(self) -> bool:
        """Use what `count_live` had read when it was cut short. Return whether that shows what fills etcd.

        Values that were not read may be of any size. So `live_size` reaches up to the size in use.
        """
        if not self.estimated:
            parts = [part for parts in self._sampling.resources.values() for part in parts]
            # Use the larger of the two unfinished attempts: the whole read, or the sample.
            least = likely = self.live.bytes
            if self._sampling.is_counted or sum(part.size for part in parts) > likely:
                self._use_sample()
                likely = self.live_size.likely
                resources = self._sampling.resources.values()
                least = min(self.live_size.least, sum(map(_min_bytes, resources)))
            self.live_size = ByteRange(least, likely, max(likely, self._in_use_bytes))
            self.cut_short = True
            self._mark_as_estimated()
        # The first keys of a resource are all in one namespace. So name a namespace only if it was counted.
        self.samples = [
            each
            if index in self._indexes_with_namespace_count
            else replace(each, values_in_namespace=0, namespace_bytes=0)
            for index, each in enumerate(self.samples)
        ]
        # It suffices if all keys were counted, or if what was read explains over half of the size in use.
        return self._sampling.is_counted or 2 * self.live_size.likely > self._in_use_bytes

    def _use_sample(self) -> None:
        """Replace all counts of live data by those that the sample gives."""
        grouper = Grouper(self._object_reader, GroupBy.WRITER)
        footprint = Footprint()
        samples = (ResourceSample.of(grouper, *each) for each in self._sampling.resources.items())
        self.samples = sorted(samples, key=lambda each: -each.bytes)
        self.live = SpaceByOwner(self._object_reader)
        self._live_keys = LiveKeys(self.samples)
        self.value_sample = ValueSample(self._in_use_bytes, self._object_reader)
        self.deletions = DeletionHistory(self._object_reader, self._compacted)
        for each in self.samples:
            self._add(_add_to_footprint(each, footprint), _unread_span(each))
        self._set_live_size(footprint, self.samples)
        self._mark_as_estimated()

    def _mark_as_estimated(self) -> None:
        self.estimated = True
        # The values that were read lie next to each other, so they are no random sample.
        self.value_sample.is_from_few_key_ranges = True

    def _set_live_size(self, footprint: Footprint, sampled: Iterable[ResourceSample]) -> None:
        """Set `live_size` and `has_unexplored_folders`.

        The values of folders that the sample has missed may be of any size.
        """
        self.live_size = footprint.estimate()
        # A range is mixed if its keys are in more folders than the sample could tell apart.
        mixed = self._sampling.ranges_with_mixed_folders
        self.has_unexplored_folders = any(each.span in mixed for each in sampled)
        if self.has_unexplored_folders:
            resources = self._sampling.resources
            explored = {span: parts for span, parts in resources.items() if span not in mixed}
            certain_bytes = LiveSample(explored).size.least + sum(
                _min_bytes(resources[span]) for span in mixed
            )
            least, likely, most = self.live_size
            self.live_size = ByteRange(
                min(least, certain_bytes), likely, max(most, self._in_use_bytes)
            )

    async def recount_live(self) -> None:
        """Replace samples, which can miss a few large values, by what can be read in a few seconds.

        The resources that look smallest come first: they are quickly read unless they hide such values.
        A resource with too many keys for that time keeps its sample. A second call does nothing.
        """
        if self._is_recounted:
            return
        live = SpaceByOwner(self._object_reader)
        footprint = Footprint()
        remaining = list(self.samples)
        reader = RangeReader(self._client, low_memory=True)
        clock = asyncio.get_running_loop().time
        deadline = clock() + _READ_SECONDS
        timed_out = False
        unread = list[ResourceSample]()
        smallest_first = [each for each in remaining[::-1] if not each.has_too_many_keys_to_count]
        for sample in smallest_first:
            remaining.remove(sample)
            keys_read = list[bytes]()
            chunks = reader.read(*sample.span, 0)
            try:
                async with asyncio.timeout_at(deadline), aclosing(chunks):
                    async for chunk in chunks:
                        keys_read += [entry.key for entry in chunk.entries]
                        footprint.add(chunk.entries)
                        for entry in chunk.entries:
                            live.add(entry)
            except TimeoutError:
                timed_out = True
                unread.append(sample)
                footprint.add_sample(_add_unread_values(sample, keys_read, live))
                break
        for sample in remaining:
            unread.append(sample)
            for entry, weight in _add_to_footprint(sample, footprint):
                live.add(entry, weight, _unread_span(sample))
        self._is_recounted = True
        self.live = live
        self.samples = remaining
        self.estimated = bool(unread)
        self.half_recounted = timed_out
        self._set_live_size(footprint, unread)

    def _add(self, entries: Iterable[tuple[KeyValue, int]], among: Span | None = None) -> None:
        for entry, weight in entries:
            self.live.add(entry, weight, among)
            self.value_sample.add((entry,), weight)
            self.deletions.count_live(entry, weight)
            self._live_keys.add(entry, weight)

    async def count_old(self, compacted: int, revision: int, max_stall: float) -> None:
        """Estimate the old revisions from `compacted` up to `revision`. Call `count_live` first.

        The search for deleted keys ends once it has held up writes for `max_stall` seconds. With 0 there is
        none.
        """
        non_live_bytes = self._in_use_bytes - self.live_size.likely
        # Less than a tenth is no cause, and is within the error of a sample.
        negligible_bytes = self._in_use_bytes // 10 if self.samples else 0
        if non_live_bytes <= negligible_bytes or revision <= max(compacted, 1):
            return
        # The revision may be another member's, which is ahead of this one.
        kept = KeptHistory(max(compacted, 1), min(revision, await present_revision(self._client)))
        if kept.length <= 0:
            return
        # Old revisions are sampled by reading keys at random past revisions, in rounds that refine the
        # estimate.
        reader = await probed_reader(self._client, self._link, max_stall)
        random = Random(kept.head)  # noqa: S311  # an unchanged etcd gets the same draws
        history = KeyHistory(reader, kept, self.deletions, random)
        grouper = Grouper(self._object_reader, GroupBy.WRITER)
        estimate = OldRevisionEstimate(self._live_keys, history, grouper, non_live_bytes)
        try:
            await estimate.run()
        except RevisionCompacted:
            self.was_compacted = len(estimate.rounds) < MIN_ROUNDS
        finally:
            # Also if the caller's deadline ends it: the finished rounds are an estimate too.
            self.old = estimate.rounds.sample
            self.old_bytes = estimate.rounds.bytes
            self.stand_ins = history.stand_ins(self.old)
            self.old_sampled = not estimate.is_exact
            self.has_unread_history = estimate.may_have_missed_keys
            self.has_stalled = reader.has_stalled
            self.has_skipped_keys = estimate.has_skipped_keys or (
                len(estimate.rounds) < MIN_ROUNDS and not self.was_compacted
            )
            self.has_clear_top_writer = estimate.has_clear_top_writer
            self.deletions.count_deleted(self.old)
        with suppress(RevisionCompacted, TimeoutError):
            # Exact counts show whether new keys have replaced the deleted ones, or a clean-up has removed them.
            for prefix in self.deletions.most_deleted_prefixes():
                is_costly = any(
                    each.span[0].startswith(prefix) for each in self._resources_with_many_keys
                )
                if reader.may_search_crowded_resources or not is_costly:
                    span = (prefix, prefix_end(prefix)) if prefix else ALL_KEYS
                    keys_then, _ = await reader.count(span, compacted)
                    keys_now, _ = await reader.count(span, kept.head)
                    self.deletions.record_net_loss(prefix, lost_keys=keys_then - keys_now)

    @property
    def _resources_with_many_keys(self) -> list[ResourceSample]:
        """The sampled resources with so many keys that it is too costly for etcd to count them again."""
        return [each for each in self.samples if each.has_too_many_keys_to_count]

    async def count_keys(self, prefix: bytes) -> int:
        """Count the live keys with a prefix, which lies within one resource."""
        span = prefix, prefix_end(prefix)
        for each in self._resources_with_many_keys:
            if each.span[0] <= prefix < each.span[1]:
                return await each.count_keys(self._client, span)
        return (await self._client.range(*span, count_only=True, serializable=True)).count


def _add_to_footprint(resource: ResourceSample, footprint: Footprint) -> Weighted:
    """Add a sampled resource to a footprint. Return each value that was read, with its weight."""
    add_resource(footprint, resource.parts)
    return [row for part in resource.parts for row in weighted(part.read, part.count)]


def _add_unread_values(
    resource: ResourceSample, keys_read: Sequence[bytes], live: SpaceByOwner
) -> Weighted:
    """Estimate the values of a resource that a recount has not reached. Add them to `live`, and return them.

    The earlier sample stands in for them. etcd has counted all keys of the resource, and those of the namespace
    that dominates the sample. For example, with 1,000 keys, 800 in that namespace, and 300 of those read, 500
    unread values are given to the namespace. The other 200 may be in any namespace, so they go to the row for
    others.
    """
    last_key = keys_read[-1] if keys_read else b""
    namespace = resource.group.namespace
    prefix = resource.span[0] + namespace.encode() + b"/" if namespace else b""
    inside = [entry for entry in resource.entries if entry.key.startswith(prefix)]
    outside = [entry for entry in resource.entries if not entry.key.startswith(prefix)]
    unread = max(resource.values - len(keys_read), 0)
    read_inside = sum(key.startswith(prefix) for key in keys_read)
    unread_inside = min(max(resource.values_in_namespace - read_inside, 0), unread) if inside else 0

    def extrapolate(sampled: list[KeyValue], value_count: int, namespace_row: str) -> Weighted:
        """Spread `value_count` over the sampled values, preferring those that the recount has not read."""
        not_recounted = [each for each in sampled if each.key > last_key]
        rows = weighted(not_recounted or sampled, value_count)
        for entry, weight in rows:
            live.add_all((entry,), weight, _unread_span(resource), namespace=namespace_row)
        return rows

    return [
        # "" keeps each value's own namespace.
        *extrapolate(inside, unread_inside, namespace_row=""),
        *extrapolate(outside or inside, unread - unread_inside, namespace_row=OTHERS_ROW_NAME),
    ]


def _unread_span(resource: ResourceSample) -> Span | None:
    """Return the range of keys that the resource's sampled values represent; None if all were read."""
    return resource.span if any(part.unread for part in resource.parts) else None


def _min_bytes(parts: Sequence[SampledRange]) -> int:
    """Return a lower bound for the bytes of a resource, from the ranges of its keys that were sampled."""
    read_sizes = [file_bytes(size) for part in parts for size in part.sizes]
    smallest_size = min(read_sizes)
    if len(parts) == 1:
        # The values of a single range are neighbours, and tell nothing about the others.
        return sum(read_sizes)
    # Assume that no unread value is smaller than the smallest that was read.
    return sum(read_sizes) + sum(part.unread for part in parts) * smallest_size
