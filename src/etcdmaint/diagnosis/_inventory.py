"""Measures what takes the space in a member's file, within seconds.

etcd reports only the total. Live data is read or sampled here, and `_old_revisions` samples the history.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace
from random import Random

from etcdmaint._purge.picks import ValueSample
from etcdmaint.compression.resources import Keyspace
from etcdmaint.compression.stored_value import Decrypt
from etcdmaint.diagnosis._model.deletions import DeletionHistory
from etcdmaint.diagnosis._old_revisions.draws import KeptHistory
from etcdmaint.diagnosis._old_revisions.estimate import OldRevisionEstimate
from etcdmaint.diagnosis._old_revisions.key_history import KeyHistory, Sample
from etcdmaint.diagnosis._old_revisions.live_keys import LiveKeys
from etcdmaint.diagnosis._old_revisions.past_reader import PastReader
from etcdmaint.diagnosis._old_revisions.rounds import MIN_ROUNDS
from etcdmaint.errors import RevisionCompacted
from etcdmaint.etcd._link import Link
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.storage._sampling.live_sample import LiveSample, Sampling
from etcdmaint.storage._sampling.parts import RangeSampler, SampledRange, add_resource, weighted
from etcdmaint.storage._watch_cost import present_revision
from etcdmaint.storage.footprint import ByteRange, Footprint
from etcdmaint.storage.groups import By, Grouper
from etcdmaint.storage.sample import ResourceSample
from etcdmaint.storage.scan import EVERYTHING, Span
from etcdmaint.storage.usage import Usage, file_bytes

READ_WHOLE_BYTES = 128 << 20
"""Up to this size in use, every value is read, unless that takes too long."""
_READ_SECONDS = 3.0

Weighted = list[tuple[KeyValue, int]]
"""Revisions, each with the number of revisions that it stands for."""


class Inventory:
    """Measures one member that has `in_use` bytes. Its methods raise EtcdError and KmsUnavailable.

    `live` is exact unless it is `estimated`; `samples` has the resources that were only sampled. `live_size` is
    what it takes of the file. `old` has a sample of the old revisions, `old_bytes` their estimated size,
    and `old_sampled` whether keys are missing. `cut_short`: whether the sample of live data has not ended.
    `mixed`: whether it has left folders of an application unexplored. The range then ends at the size in use.
    `deletions` finds something only with the revision to which the member is `compacted`.
    """

    def __init__(
        self,
        client: MemberClient,
        in_use: int,
        keyspace: Keyspace,
        decrypt_for: Callable[[str, str], Decrypt | None],
        link: Link | None = None,
        compacted: int = 0,
    ) -> None:
        self.live = Usage(keyspace, decrypt_for)
        self.live_size = Footprint().estimate()
        self.samples: list[ResourceSample] = []
        self.picks = ValueSample(in_use, keyspace, decrypt_for)
        self.old: Sample = []
        self.old_bytes = 0
        self.stand_ins = set[bytes]()
        """The keys in `old` that stand for many others, and must not be blamed themselves."""
        self.deletions = DeletionHistory(keyspace, decrypt_for, compacted)
        self.estimated = self.old_sampled = self.cut_short = self.mixed = False
        self.half_recounted = False
        """Whether a recount was cut short, so that a folder may have more keys than `live` gives it."""
        self.has_unread_history = False
        """Whether the sample of old revisions may have missed a writer."""
        self.has_clear_leader = True
        """Whether that sample is precise enough to tell who wrote most."""
        self.was_compacted = False
        """Whether a compaction has dropped the history before it was sampled."""
        self._link = link or Link()
        self._sampling = Sampling(RangeSampler(client, keep_values=True, link=self._link))
        self._client = client
        self._in_use = in_use
        self._compacted = compacted
        self._reading = keyspace, decrypt_for
        self._live_keys = LiveKeys()
        self._counted_samples = set[int]()

    async def count_live(self) -> None:
        """Measure what the keys hold now. Needs no quorum."""
        if self._in_use <= READ_WHOLE_BYTES:
            footprint = Footprint()
            chunks = RangeReader(self._client, low_memory=True).read(*EVERYTHING, 0)
            with suppress(TimeoutError):
                async with asyncio.timeout(_READ_SECONDS), aclosing(chunks):
                    async for chunk in chunks:
                        self._add((entry, 1) for entry in chunk.entries)
                        footprint.add(chunk.entries)
                self.live_size = footprint.estimate()
                return
        await self._sampling.count(self._reading[0])
        await self._sampling.refine(largest_first=True)
        self._take_sample()
        await self._link.each(self._count_namespace, range(len(self.samples)))
        least, likely, most = self.live_size
        if 3 * likely > 4 * self._in_use or most - least > self._in_use:
            # The sample has met a rare large value, and cannot tell how many there are.
            await self.recount_live()

    async def _count_namespace(self, place: int) -> None:
        self.samples[place] = await self.samples[place].counted(self._client)
        self._counted_samples.add(place)

    def keep_partial(self) -> bool:
        """Use what `count_live` had read when it was cut short. Return whether that shows what fills etcd.

        Values that were not read may be of any size. So the range ends at the size in use.
        """
        if not self.estimated:
            parts = [part for parts in self._sampling.resources.values() for part in parts]
            least = likely = self.live.bytes
            if self._sampling.is_counted or sum(part.size for part in parts) > likely:
                self._take_sample()
                likely = self.live_size.likely
                resources = self._sampling.resources.values()
                least = min(self.live_size.least, sum(map(_least, resources)))
            self.live_size = ByteRange(least, likely, max(likely, self._in_use))
            self.estimated = self.cut_short = self.picks.are_neighbors = True
        # The first keys of a resource are all in one namespace.
        self.samples = [
            each if place in self._counted_samples else replace(each, in_group=0, group_bytes=0)
            for place, each in enumerate(self.samples)
        ]
        return self._sampling.is_counted or 2 * self.live_size.likely > self._in_use

    def _take_sample(self) -> None:
        keyspace, decrypt_for = self._reading
        grouper, footprint = Grouper(keyspace, By.WRITER, decrypt_for), Footprint()
        found = (ResourceSample.of(grouper, *each) for each in self._sampling.resources.items())
        self.samples = sorted(found, key=lambda each: -each.bytes)
        self.live = Usage(*self._reading)
        self._live_keys = LiveKeys(self.samples)
        self.picks = ValueSample(self._in_use, *self._reading)
        self.deletions = DeletionHistory(*self._reading, self._compacted)
        for each in self.samples:
            self._add(_counted(each, footprint), _among(each))
        self._estimate(footprint, self.samples)
        self.estimated = self.picks.are_neighbors = True

    def _estimate(self, footprint: Footprint, sampled: Iterable[ResourceSample]) -> None:
        """Take the size. The values of folders that the sample has not met may be of any size."""
        self.live_size, mixed = footprint.estimate(), self._sampling.mixed
        self.mixed = any(each.span in mixed for each in sampled)
        if self.mixed:
            resources = self._sampling.resources
            known = {span: parts for span, parts in resources.items() if span not in mixed}
            sure = LiveSample(known).size.least + sum(_least(resources[span]) for span in mixed)
            least, likely, most = self.live_size
            self.live_size = ByteRange(min(least, sure), likely, max(most, self._in_use))

    async def recount_live(self) -> None:
        """Replace samples, which can miss a few large values, by what can be read in a few seconds.

        The resources that look smallest come first: they are quickly read unless they hide such values.
        """
        live, footprint, left = Usage(*self._reading), Footprint(), list(self.samples)
        reader, clock = RangeReader(self._client, low_memory=True), asyncio.get_running_loop().time
        deadline, cut = clock() + _READ_SECONDS, False
        unread: list[tuple[ResourceSample, Weighted]] = []
        while left and not cut:
            each, read, last = left.pop(), 0, b""
            chunks = reader.read(*each.span, 0)
            try:
                async with asyncio.timeout_at(deadline), aclosing(chunks):
                    async for chunk in chunks:
                        read, last = read + len(chunk.entries), chunk.entries[-1].key
                        footprint.add(chunk.entries)
                        for entry in chunk.entries:
                            live.add(entry)
            except TimeoutError:
                later = [entry for entry in each.entries if entry.key > last] or each.entries
                cut, unread = True, [(each, weighted(later, each.values - read))]
                footprint.add_sample(unread[0][1])
        unread += [(each, _counted(each, footprint)) for each in left]
        for each, entries in unread:
            for entry, number in entries:
                live.add(entry, number, _among(each))
        self.live, self.samples = live, left
        self.estimated = self.half_recounted = cut
        self._estimate(footprint, (each for each, _ in unread))

    def _add(self, entries: Iterable[tuple[KeyValue, int]], among: Span | None = None) -> None:
        for entry, number in entries:
            self.live.add(entry, number, among)
            self.picks.add((entry,), number)
            self.deletions.count_live(entry, number)
            self._live_keys.add(entry, number)

    async def count_old(self, compacted: int, revision: int) -> None:
        """Estimate the old revisions between these two, after `count_live`."""
        rest = self._in_use - self.live_size.likely
        # Less than a tenth is no cause, and is within the error of a sample.
        negligible = self._in_use // 10 if self.samples else 0
        if rest <= negligible or revision <= max(compacted, 1):
            return
        # The revision may be another member's, which is ahead of this one.
        kept = KeptHistory(max(compacted, 1), min(revision, await present_revision(self._client)))
        if kept.length <= 0:
            return
        keyspace, decrypt_for = self._reading
        reader = PastReader(self._client, self._link)
        random = Random(kept.head)  # noqa: S311  # an unchanged etcd gets the same draws
        history = KeyHistory(reader, kept, self.deletions, random)
        grouper = Grouper(keyspace, By.WRITER, decrypt_for)
        estimate = OldRevisionEstimate(self._live_keys, history, grouper, rest)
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
            self.has_clear_leader = estimate.has_clear_leader
            self.deletions.count_deleted(self.old)
        with suppress(RevisionCompacted):
            for prefix in self.deletions.prefixes():
                lost = await self._keys(prefix, compacted) - await self._keys(prefix, kept.head)
                self.deletions.compare(prefix, lost)

    async def _keys(self, prefix: bytes, revision: int) -> int:
        span = (prefix, prefix_end(prefix)) if prefix else EVERYTHING
        answer = await self._client.range(
            *span, revision=revision, count_only=True, serializable=True
        )
        return answer.count


def _counted(resource: ResourceSample, footprint: Footprint) -> Weighted:
    """Add a sampled resource to a footprint. Return each value that was read, with the number it stands for."""
    add_resource(footprint, resource.parts)
    return [row for part in resource.parts for row in weighted(part.read, part.count)]


def _among(resource: ResourceSample) -> Span | None:
    """Where the keys are that the values of a resource stand for; None if all were read."""
    return resource.span if any(part.unread for part in resource.parts) else None


def _least(parts: Sequence[SampledRange]) -> int:
    """The bytes of a resource, if no value is smaller than those read. One place stands only for itself."""
    sizes = [file_bytes(size) for part in parts for size in part.sizes]
    return sum(sizes) + (len(parts) > 1) * sum(part.unread for part in parts) * min(sizes)
