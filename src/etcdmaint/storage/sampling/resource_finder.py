"""Finds the resources of a store for `live_sample`, each with its number of keys and its first values.

etcd counts all keys that a request could return. So the keyspace is cut into narrow ranges, which are searched
independently: one up to each built-in resource. The keys of other applications (*foreign* keys) are grouped by
their top-level folder.

The *root* is the prefix of Kubernetes' keys, such as `/registry/`. *Tenants* are other clusters in the same
etcd, each with its own root. A key's *owner* is the keyspace of the cluster that it belongs to, or else the
main one.
"""

from __future__ import annotations

from itertools import pairwise
from string import ascii_lowercase
from typing import Final

from etcdmaint.compression.resources import Keyspace, key_stem
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage.sampling.parts import (
    FIRST_VALUES,
    VALUES_PER_RESOURCE,
    RangeSampler,
    SampledRange,
)
from etcdmaint.storage.scan import Span

FOLDERS: Final = 50
"""So many top-level folders of other applications are sampled separately, and as many below them."""
_NO_END: Final = b"\0"


class ResourceFinder:
    """Adds to `found` as the answers come. `foreign` has the spans of other applications."""

    def __init__(
        self, reader: RangeSampler, keyspace: Keyspace, found: dict[Span, list[SampledRange]]
    ) -> None:
        self.foreign: list[Span] = []
        self._reader = reader
        self._keyspace = keyspace
        self._found = found

    async def find(self) -> None:
        """Add all resources and foreign folders to `found`. Raises EtcdError."""
        keyspace = self._keyspace
        reader = self._reader
        root = keyspace.root
        built_in = keyspace.built_in_prefixes()
        end = prefix_end(root)
        # `outside` is the ranges before and after the root, cut at each letter below a tenant's root. `first`
        # and `inside` are the gaps between the built-in resources.
        letters = {each.root + c.encode() for each in keyspace.tenants for c in ascii_lowercase}
        cuts = sorted({b"\0", root, end, *(each for each in letters if not each.startswith(root))})
        outside = [each for each in pairwise([*cuts, _NO_END]) if each[0] != root]
        first, *inside = zip((root, *map(prefix_end, built_in)), (*built_in, end), strict=True)

        async def search(key_range: Span) -> None:
            await (self._up_to_built_in if key_range[1] in built_in else self._between)(*key_range)

        # The first range has the APIServices, so a cluster's keys are not counted once more.
        await reader.link.map_concurrently(search, sorted([first, *outside]))
        has_application = (
            sum(self._found[span][0].count for span in self.foreign) > VALUES_PER_RESOURCE
        )
        may_be_alone = has_application and not any(each.startswith(root) for each, _ in self._found)
        # Without any key below the root, this is no Kubernetes store. Skip a request for each built-in
        # resource.
        if may_be_alone and not (await reader.range(root, end, count_only=True)).count:
            return
        await reader.link.map_concurrently(search, inside)

    async def _up_to_built_in(self, position: bytes, prefix: bytes) -> None:
        """Add what lies from `position` up to the built-in resource at `prefix`, and that resource."""
        span = prefix, prefix_end(prefix)
        if position.startswith(prefix[: len(self._keyspace.root) + 2]):
            # Seldom is anything between names that begin alike, so one request does for both.
            if (first := await self._reader.part(position, span[1], FIRST_VALUES)) is None:
                return
            if first.read[0].key >= prefix:
                self._found[span] = [first]
                return
        await self._between(position, prefix)
        if part := await self._reader.part(*span, FIRST_VALUES):
            self._found[span] = [part]

    async def _between(self, position: bytes, end: bytes) -> None:
        """Add each resource or foreign folder from `position` up to `end`."""
        keyspace = self._keyspace
        while key := await self._next_key(position, end):
            owner = keyspace.owner(key)
            start = owner.beginning(key)
            is_foreign = not key.startswith(owner.root)
            if is_foreign and len(self.foreign) >= FOLDERS:
                # Too many folders: group the remaining keys by their first character.
                start = key[: 1 + key.startswith(b"/")]
            elif is_foreign and start == key:
                # A key without a folder is grouped by what precedes its first digit.
                start = key_stem(key)
            # The span ends with its prefix, or earlier at `end` or at a tenant's root.
            bounds = (end, *(each.root for each in keyspace.tenants))
            inside = [each for each in bounds if each > key and each.startswith(start)]
            span = max(start, position), min(inside, default=prefix_end(start))
            if part := await self._reader.part(*span, FIRST_VALUES):
                self._found[span] = [part]
                self.foreign += [span] if is_foreign else []
            if (position := span[1]) == _NO_END:
                return

    async def _next_key(self, position: bytes, end: bytes) -> bytes | None:
        """Return the first key from `position` on, or None if there is none before `end`.

        It searches narrow ranges, so that etcd counts few keys: the same API group first, then letter by
        letter.
        """
        root = self._keyspace.owner(position).root
        while end == _NO_END or position < end:
            inner = position[len(root) :]
            if not position.startswith(root):
                search_end = root if position < root else end
            elif b"/" in inner:
                search_end = prefix_end(root + inner[: inner.index(b"/") + 1])
            elif inner[:1] < b"a":
                search_end = root + b"a"
            else:
                search_end = prefix_end(root + inner[:1]) if inner[:1] <= b"z" else prefix_end(root)
            if end != _NO_END and (search_end == _NO_END or search_end > end):
                search_end = end
            if entries := (
                await self._reader.range(position, search_end, limit=1, keys_only=True)
            ).kvs:
                return entries[0].key
            if search_end == _NO_END:
                break
            position = search_end
        return None
