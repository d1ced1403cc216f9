"""Measures what takes the space in a member's file, within seconds.

etcd reports only the total. Live data is read or sampled. Old revisions cannot be listed without loading them
all into etcd's memory, so they are estimated twice: from how often live keys were written, and from the
latest revisions, which also show deleted keys.
"""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import Callable, Iterable, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace

from etcdmaint._purge.undeletable import Picks
from etcdmaint.compression.resources import Keyspace
from etcdmaint.compression.stored_value import Decrypt
from etcdmaint.diagnosis._burst import has_lasted
from etcdmaint.diagnosis._model.deletions import Deletions
from etcdmaint.errors import RevisionCompacted
from etcdmaint.etcd._link import Link
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.storage._sampling.live_sample import LiveSample, Sampling
from etcdmaint.storage._sampling.parts import Part, PartReader, add_resource, weighted
from etcdmaint.storage._watch_cost import present_revision
from etcdmaint.storage.footprint import ByteRange, Footprint
from etcdmaint.storage.groups import By, Grouper
from etcdmaint.storage.latest_changes import MOST_BYTES, latest_changes
from etcdmaint.storage.sample import ResourceSample
from etcdmaint.storage.scan import EVERYTHING, Span
from etcdmaint.storage.usage import Usage, file_bytes, size_of

READ_WHOLE_BYTES = 128 << 20
"""Up to this size in use, every value is read, unless that takes too long."""
_READ_SECONDS = 3.0
# No further step back in history begins after this time.
_STEPPING_SECONDS = 4.0
_MOST_KEYS, _LOOKUPS, _LARGEST = 2_000, 60, 20
# At so many times, the writers of a key with much history are looked up.
_MOMENTS = 6

Weighted = list[tuple[KeyValue, int]]
"""Revisions, each with the number of revisions that it stands for."""


class Inventory:
    """Measures one member that has `in_use` bytes. Its methods raise EtcdError and KmsUnavailable.

    `live` is exact unless it is `estimated`; `samples` has the resources that were only sampled. `live_size` is
    what it takes of the file. `old` has the larger estimate of old revisions so far, `old_bytes` their size,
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
        self.picks = Picks(in_use, keyspace, decrypt_for)
        self.old: Weighted = []
        self.old_bytes = 0
        self.deletions = Deletions(keyspace, decrypt_for, compacted)
        self.estimated = self.old_sampled = self.cut_short = self.mixed = False
        self.half_recounted = False
        """Whether a recount was cut short, so that a folder may have more keys than `live` gives it."""
        self.has_unread_history = False
        """Whether live keys do not explain the history, and the latest revisions were only a part of it."""
        self._link = link or Link()
        self._sampling = Sampling(PartReader(client, keep_values=True, link=self._link))
        self._client = client
        self._in_use = in_use
        self._compacted = compacted
        self._reading = keyspace, decrypt_for
        self._rewritten: Weighted = []
        self._rewritten_bytes = 0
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
        self.live, self._rewritten, self._rewritten_bytes = Usage(*self._reading), [], 0
        self.picks = Picks(self._in_use, *self._reading)
        self.deletions = Deletions(*self._reading, self._compacted)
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
            if entry.version > 1:
                self._rewritten.append((entry, number))
                self._rewritten_bytes += _earlier_bytes((entry, number))
        self._rewritten = heapq.nlargest(_MOST_KEYS, self._rewritten, key=_earlier_bytes)

    async def count_old(self, compacted: int, revision: int) -> None:
        """Estimate the old revisions between these two, after `count_live`."""
        rest = self._in_use - self.live_size.likely
        # Less than a tenth is no cause, and is within the error of a sample.
        negligible = self._in_use // 10 if self.samples else 0
        if rest <= negligible or revision <= max(compacted, 1):
            return
        with suppress(RevisionCompacted):
            await self._from_versions(compacted)
            if self.old_bytes < 0.8 * rest:
                await self._from_latest(max(compacted, 1), revision, rest)
                for prefix in self.deletions.prefixes():
                    lost = await self._keys(prefix, compacted) - await self._keys(prefix, revision)
                    self.deletions.compare(prefix, lost)

    async def _from_versions(self, compacted: int) -> None:
        """A key's version counts its writes: those since the compaction have left old revisions."""
        taken: Weighted = []
        lookups = 0
        for entry, number in self._rewritten:
            lookups += entry.create_revision <= compacted < entry.mod_revision
            if lookups > _LOOKUPS:
                break
            taken.append((entry, number))
        found: Weighted = []
        looked_up = 0

        async def add(row: tuple[KeyValue, int]) -> None:
            nonlocal looked_up
            entry, number = row
            first = entry.version if entry.mod_revision <= compacted else 1
            if entry.create_revision <= compacted < entry.mod_revision:
                first = (await self._at(entry.key, compacted) or entry).version
            if entry.version > first:
                typical = []
                if looked_up < _LARGEST + 2 * _MOMENTS:
                    moments = _MOMENTS if 5 * _earlier_bytes(row) > self._rewritten_bytes else 1
                    looked_up += 2 * moments if moments > 1 else 1
                    typical = await self._earlier(entry, compacted, moments)
                if entry.version == first + 1:
                    for each in typical:
                        self.deletions.add(each, entry)
                found.extend(weighted(typical or [entry], number * (entry.version - first)))

        await self._link.each(add, taken)
        covered = sum(map(_earlier_bytes, taken))
        self._offer(found, self._rewritten_bytes / max(covered, 1), sampled=self.estimated)

    async def _earlier(self, entry: KeyValue, compacted: int, moments: int) -> list[KeyValue]:
        """Read earlier revisions of a key: its value may have grown, and its writers may have taken turns."""
        start, found = max(entry.create_revision, compacted), []
        for moment in range(moments):
            revision = start + (entry.mod_revision - start) * (2 * moment + 1) // (2 * moments)
            if then := await self._at(entry.key, revision):
                found.append(then)
                # A write that another follows at once is hardly ever met by chance.
                if moments > 1 and then.mod_revision > start:
                    found += filter(None, [await self._at(entry.key, then.mod_revision - 1)])
        return found

    async def _from_latest(self, oldest: int, revision: int, rest: int) -> None:
        """Each update or deletion makes one revision old: read some of those."""
        self.has_unread_history = True
        # No more than a sample needs: any further revision may be the deletion of a million keys.
        needed = MOST_BYTES * (revision - oldest) // rest + 1
        latest = await self._latest(after=max(revision - needed, oldest))
        if not latest:
            return
        self.deletions.count(latest)
        found = await self._made_old(latest)
        first = latest[0].mod_revision
        self.has_unread_history = first > oldest + 1
        scale = max((revision - oldest) / (latest[-1].mod_revision - first + 1), 1)
        if found and scale * sum(map(size_of, latest)) > 2 * self._in_use:
            # These are larger than the others. Their writer must have had the time to make half of the rest.
            times = rest / 2 / sum(size_of(entry) * number for entry, number in found)
            reading = self._client, self._reading[0]
            if times > 1 and not await has_lasted(
                *reading, latest, found, times=times, oldest=oldest
            ):
                scale = 1
        is_sample = self.has_unread_history or any(number > 1 for _, number in found)
        self._offer(found, scale, sampled=is_sample)

    async def _made_old(self, latest: list[KeyValue]) -> Weighted:
        """Find the revisions that these changes have made old."""
        known, unknown = _with_replaced(latest)
        # Odd, so that writes that alternate are all met.
        step = len(unknown) // _LOOKUPS | 1
        drawn = unknown[::step]
        before = await self._link.each(lambda kv: self._at(kv.key, kv.mod_revision - 1), drawn)
        found: Weighted = []
        for pairs, number in ((known, 1), (zip(drawn, before, strict=True), step)):
            for change, replaced in pairs:
                if replaced:
                    found.append((replaced, number))
                    self.deletions.add(replaced, change)
                if change.version == 0:
                    found.append((change, number))
        return found

    async def _latest(self, after: int) -> list[KeyValue]:
        """Read back from the present revision: a burst may have followed the survey."""
        clock = asyncio.get_running_loop().time
        deadline = clock() + _STEPPING_SECONDS
        head = await present_revision(self._client)
        changes: list[KeyValue] = []
        windows = latest_changes(self._client, head, head - after, bounded=True)
        async with aclosing(windows):
            async for changes in windows:
                if clock() > deadline:
                    return changes
        return changes

    def _offer(self, found: Weighted, scale: float, *, sampled: bool) -> None:
        size = round(scale * sum(size_of(entry) * number for entry, number in found))
        if size > self.old_bytes:
            self.old, self.old_bytes = found, size
            self.old_sampled = sampled or scale > 1

    async def _keys(self, prefix: bytes, revision: int) -> int:
        span = (prefix, prefix_end(prefix)) if prefix else EVERYTHING
        answer = await self._client.range(
            *span, revision=revision, count_only=True, serializable=True
        )
        return answer.count

    async def _at(self, key: bytes, revision: int) -> KeyValue | None:
        answer = await self._client.range(key, revision=revision, serializable=True)
        return answer.kvs[0] if answer.kvs else None


def _with_replaced(
    changes: Iterable[KeyValue],
) -> tuple[list[tuple[KeyValue, KeyValue]], list[KeyValue]]:
    """Pair updates and deletions with the change that each replaces. Also return those that have none."""
    pairs, others = [], []
    last: dict[bytes, KeyValue] = {}
    for change in changes:
        if change.version != 1:
            if replaced := last.get(change.key):
                pairs.append((change, replaced))
            else:
                others.append(change)
        last[change.key] = change
    return pairs, others


def _counted(resource: ResourceSample, footprint: Footprint) -> Weighted:
    """Add a sampled resource to a footprint. Return each value that was read, with the number it stands for."""
    add_resource(footprint, resource.parts)
    return [row for part in resource.parts for row in weighted(part.read, part.count)]


def _among(resource: ResourceSample) -> Span | None:
    """Where the keys are that the values of a resource stand for; None if all were read."""
    return resource.span if any(part.unread for part in resource.parts) else None


def _least(parts: Sequence[Part]) -> int:
    """The bytes of a resource, if no value is smaller than those read. One place stands only for itself."""
    sizes = [file_bytes(size) for part in parts for size in part.sizes]
    return sum(sizes) + (len(parts) > 1) * sum(part.unread for part in parts) * min(sizes)


def _earlier_bytes(row: tuple[KeyValue, int]) -> int:
    entry, number = row
    return number * (entry.version - 1) * size_of(entry)
