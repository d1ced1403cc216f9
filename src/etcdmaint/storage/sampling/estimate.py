"""Estimates what fills etcd, in a second instead of minutes: each resource, with its namespace and writer.

It serves callers that cannot wait for a scan. The numbers of keys are exact, and the sizes are estimates.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.storage.groups import Group, Grouper
from etcdmaint.storage.sampling.parts import MAX_COUNTED_KEYS, SampledRange
from etcdmaint.storage.scan import Span
from etcdmaint.storage.usage import file_bytes

# The most `entries` of a resource. Values from its larger parts are repeated.
_ENTRIES: Final = 1000
CROWDED_KEYS: Final = 100_000
"""A count of more keys than this holds up writes for so long that clients notice it."""


@dataclass(frozen=True, slots=True)
class ResourceSample:
    """One sampled resource: the number of its `values`, and about how many `bytes` of the file they take.

    `group.namespace` is the namespace with the most bytes, and has `values_in_namespace` values. `group.by` is
    the writer with the most bytes, and has `share` of them.
    """

    group: Group
    share: float
    values: int
    values_in_namespace: int
    bytes: int
    entries: tuple[KeyValue, ...] = field(default=(), repr=False, compare=False)
    """What was read; each represents the same number of values."""
    span: Span = field(default=(b"", b""), repr=False, compare=False)
    parts: Sequence[SampledRange] = field(default=(), repr=False, compare=False)
    namespace_bytes: int | None = field(default=None, compare=False)
    """What the values in that namespace take. None if they are like the others."""

    @property
    def has_too_many_keys_to_count(self) -> bool:
        """Whether it has too many keys to count them again."""
        return self.values > CROWDED_KEYS

    @classmethod
    def of(cls, grouper: Grouper, span: Span, parts: Sequence[SampledRange]) -> ResourceSample:
        """Describe what was read. `values_in_namespace` is an estimate until it is
        `with_exact_namespace_count`. Raises KmsUnavailable.
        """
        count = sum(part.count for part in parts)
        cumulative = 0.0
        read = list[KeyValue]()
        # One operator may write in many namespaces, and many in one.
        values, namespaces, writers = (defaultdict[str, float](float) for _ in range(3))
        for part in parts:
            for entry, packed in zip(part.read, part.sizes, strict=True):
                group = grouper.group(entry)
                cumulative = cumulative + part.weight
                # Repeat or skip the entry by its weight: one that represents 5 % of the values fills 5 % of
                # `read`.
                read += [entry] * (round(min(count, _ENTRIES) * cumulative / count) - len(read))
                values[group.namespace] += part.weight
                namespaces[group.namespace] += part.weight * file_bytes(packed)
                writers[group.by] += part.weight * file_bytes(packed)
        namespace, by = (max(sizes, key=sizes.__getitem__) for sizes in (namespaces, writers))
        size = sum(writers.values())
        namespace_bytes = round(namespaces[namespace])
        group = Group(group.resource, namespace, by)
        share = writers[by] / size
        in_group = max(round(values[namespace]), 1)
        return cls(
            group, share, count, in_group, round(size), tuple(read), span, parts, namespace_bytes
        )

    async def with_exact_namespace_count(self, client: MemberClient) -> ResourceSample:
        """Return a copy with the exact number of keys in its namespace. Raises EtcdError."""
        in_group = self.values
        if self.group.namespace:
            in_group = await self._count_namespace(client)
        # Scale the namespace's bytes from its estimated number of keys to the exact one.
        inside = min(
            self.bytes, round(in_group * (self.namespace_bytes or 0) / self.values_in_namespace)
        )
        return replace(self, values_in_namespace=in_group, namespace_bytes=inside)

    async def _count_namespace(self, client: MemberClient) -> int:
        """Count the keys in the main namespace; if it has most of them, by counting the others."""
        start, end = self.span
        prefix = start + self.group.namespace.encode() + b"/"
        # Among very many keys, the sample has too few parts to show that the namespace has most.
        if 2 * self.values_in_namespace > self.values and self.values <= MAX_COUNTED_KEYS:
            before = await self.count_keys(client, (start, prefix))
            return self.values - before - await self.count_keys(client, (prefix_end(prefix), end))
        return await self.count_keys(client, (prefix, prefix_end(prefix)))

    async def count_keys(self, client: MemberClient, span: Span) -> int:
        """Count the keys of a span within the resource. Raises EtcdError.

        If the resource is crowded, etcd counts only the keys outside the parts that the span contains.
        """
        start, end = span
        parts = self.parts if self.has_too_many_keys_to_count else ()
        inside = [each for each in parts if start <= each.read[0].key < each.end <= end]
        rest = [(start, inside[0].read[0].key), (inside[-1].end, end)] if inside else [span]
        count = sum(each.count for each in inside)
        for each in rest:
            if each[0] != each[1]:
                count += (await client.range(*each, count_only=True, serializable=True)).count
        return count
