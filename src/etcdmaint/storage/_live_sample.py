"""The one sample of live data: exact numbers of keys, and some values from places that are spread over them.

Most requests go to the resources that have most bytes. Reads are the member's own, so that they are answered
without a majority.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from statistics import median, pstdev
from typing import Final

from etcdmaint.compression.resources import Keyspace, stem
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage._every_nth import every_nth
from etcdmaint.storage._parts import VALUES, Part, PartReader, add_resource
from etcdmaint.storage.footprint import ByteRange, Footprint
from etcdmaint.storage.groups import HELM_KEY
from etcdmaint.storage.scan import Span

# The values that are read of a resource with the first request.
_FIRST: Final = 12
# A resource that is not read whole has so many parts. As many again for each are shared out by bytes.
_PARTS, _MOST_PARTS = 7, 48
# A resource with less than these shares of the store's bytes and keys needs only a few parts.
_NEGLIGIBLE, _FEW_KEYS = 0.02, 0.04
# A resource is listed with at most so many keys, since each request counts the rest of its part.
_MOST_LISTED: Final = 100_000
# Among more keys than this, a Helm history that fills etcd can lie between the places that are read.
_MANY: Final = 8 * VALUES
# Sizes are uneven if the largest is so many times the median, and their spread amounts to so many bytes.
_UNEVEN, _UNEVEN_BYTES = 8, 64 << 20
# Of other applications; further keys are taken together by their first letter.
_FOLDERS: Final = 50
_NO_END: Final = b"\0"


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
                add_resource(footprint, parts)
        return footprint.estimate()


async def sample_live(
    member: MemberClient, keyspace: Keyspace, prefix: bytes = b"", *, keep_values: bool = False
) -> LiveSample:
    """Sample every resource, or only the keys below a prefix. Raises EtcdError."""
    sampling = Sampling(PartReader(member, keep_values))
    await sampling.count(keyspace, prefix)
    await sampling.refine()
    return LiveSample(sampling.resources)


class Sampling:
    """A sample in the making. Its `resources` can be used wherever it is cut short. Raises EtcdError."""

    def __init__(self, reader: PartReader) -> None:
        self.resources: dict[Span, list[Part]] = {}
        self.is_counted = False
        """Whether `resources` has every key."""
        self._reader = reader

    async def count(self, keyspace: Keyspace, prefix: bytes = b"") -> None:
        """Count the keys of each resource, and read its first values."""
        if prefix:
            span = prefix, prefix_end(prefix)
            if part := await self._reader.part(*span, _FIRST):
                self.resources[span] = [part]
        else:
            async for span, part in _resources(self._reader, keyspace):
                if part:
                    self.resources[span] = [part]
        self.is_counted = True

    async def refine(self, *, largest_first: bool = False) -> None:
        """Read values from more places."""
        found, reader = self.resources, self._reader
        firsts = {span: first for span, (first,) in found.items()}
        large = {span: first.size for span, first in firsts.items() if first.count > VALUES}
        negligible = _NEGLIGIBLE * sum(each.count * median(each.sizes) for each in firsts.values())
        few = _FEW_KEYS * sum(each.count for each in firsts.values())
        for span in sorted(found, key=lambda span: -firsts[span].size) if largest_first else found:
            parts = found[span]
            if span not in large:
                await reader.whole(parts[0])
                continue
            wanted = _PARTS + int(_PARTS * len(large) * (large[span] / sum(large.values())))
            keys, secrets = parts[0].count, _is_secrets(parts)
            if secrets and keys <= _MANY:
                wanted += _PARTS  # they are listed only if a key of Helm shows
            enough = negligible if keys < few and not secrets else 0
            await reader.divide(parts, min(wanted, _MOST_PARTS), enough)
        total = sum(part.size for parts in found.values() for part in parts)
        for span in large:
            found[span] = await _corrected(reader, found[span], total)
            if not found[span]:
                del found[span]


def _is_secrets(parts: list[Part]) -> bool:
    return b"/secrets/" in parts[0].read[0].key


async def _corrected(reader: PartReader, parts: list[Part], total: float) -> list[Part]:
    """Read every nth value where the first ones of the parts may mislead, in a store of `total` bytes."""
    keys = sum(part.count for part in parts)
    sizes = [size for part in parts for size in part.sizes]
    in_doubt = keys * pstdev(sizes) if max(sizes) > _UNEVEN * median(sizes) else 0
    uneven = in_doubt > max(total / 2, _UNEVEN_BYTES)
    has_helm = any(HELM_KEY in entry.key for part in parts for entry in part.read)
    if keys <= _MOST_LISTED and (has_helm or (keys > _MANY and (uneven or _is_secrets(parts)))):
        return await every_nth(reader, parts, uneven=uneven)
    return parts


async def _resources(
    reader: PartReader, keyspace: Keyspace
) -> AsyncIterator[tuple[Span, Part | None]]:
    """Yield each resource with its first values. Between the built-in ones, it asks for the next key."""
    position, foreign = b"\0", 0
    roots = [each.root for each in (keyspace, *keyspace.tenants)]
    for prefix in [*keyspace.built_in_prefixes(), _NO_END]:
        built_in = prefix, prefix_end(prefix)
        if (
            position <= prefix
            and position.startswith(prefix[: len(keyspace.root) + 2])
            and prefix != _NO_END
        ):
            # Seldom is anything between names that begin alike, so one request does for both.
            first = await reader.part(position, built_in[1], _FIRST)
            if first is None or first.read[0].key >= prefix:
                position = built_in[1]
                yield built_in, first
                continue
        while key := await _next_key(
            reader.member, position, prefix, keyspace.owner(position).root
        ):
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
            yield (start, position), await reader.part(start, position, _FIRST)
            if position == _NO_END:
                return
        if prefix != _NO_END:
            position = built_in[1]
            yield built_in, await reader.part(*built_in, _FIRST)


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
