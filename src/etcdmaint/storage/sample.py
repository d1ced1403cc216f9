"""What fills etcd, in a second instead of minutes: each resource of a sample, with its namespace and writer.

Who cannot wait for a scan is told so: sizes are estimates.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from etcdmaint.compression.resources import Keyspace
from etcdmaint.compression.stored_value import Decrypt
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.storage._live_sample import COUNTED, Part, sample_live
from etcdmaint.storage.groups import By, Group, Grouper
from etcdmaint.storage.scan import Span
from etcdmaint.storage.usage import file_bytes

# The most `entries` of a resource. Values from its larger parts are repeated.
_ENTRIES: Final = 1000


@dataclass(frozen=True, slots=True)
class ResourceSample:
    """A resource: the number of its `values`, and about how many `bytes` of etcd's file they take.

    `group` has the namespace of most, which has `in_group` of them, and who is behind most: `share` of them.
    """

    group: Group
    share: float
    values: int
    in_group: int
    bytes: int
    entries: tuple[KeyValue, ...] = field(default=(), repr=False, compare=False)
    """What was read; each stands for the same number of values."""
    span: Span = field(default=(b"", b""), repr=False, compare=False)
    parts: Sequence[Part] = field(default=(), repr=False, compare=False)


async def sample(
    client: MemberClient,
    keyspace: Keyspace,
    decrypt_for: Callable[[str, str], Decrypt | None],
) -> list[ResourceSample]:
    """Count every resource, and estimate its size; the largest first. Raises EtcdError, KmsUnavailable."""
    grouper = Grouper(keyspace, By.WRITER, decrypt_for)
    live = await sample_live(client, keyspace, keep_values=True)
    found = [await _sampled(client, grouper, *each) for each in live.resources.items()]
    return sorted(found, key=lambda each: -each.bytes)


async def sample_sizes(client: MemberClient, keyspace: Keyspace) -> dict[int, float]:
    """Estimate how many values there are of each size, as `file_bytes` takes it. Raises EtcdError."""
    numbers = defaultdict[int, float](float)
    for size, number in await sample_live(client, keyspace):
        numbers[size] += number
    return dict(numbers)


async def _sampled(
    client: MemberClient, grouper: Grouper, span: Span, parts: list[Part]
) -> ResourceSample:
    count, passed, size = sum(part.count for part in parts), 0.0, 0.0
    read, groups = list[KeyValue](), list[Group]()
    for part in parts:
        for entry, packed in zip(part.read, part.sizes, strict=True):
            passed += part.weight
            size += part.weight * file_bytes(packed)
            times = round(min(count, _ENTRIES) * passed / count) - len(read)
            read += [entry] * times
            groups += [grouper.group(entry)] * times
    # One operator may write in many namespaces, and many in one.
    ((namespace, inside),) = Counter(group.namespace for group in groups).most_common(1)
    ((by, number),) = Counter(group.by for group in groups).most_common(1)
    in_group = count
    if namespace:
        # Of very many keys, few places were looked at.
        most = inside > len(read) // 2 and count <= COUNTED
        in_group = await _in_namespace(client, span, count, namespace, most)
    group, share = Group(groups[0].resource, namespace, by), number / len(read)
    return ResourceSample(group, share, count, in_group, round(size), tuple(read), span, parts)


async def _in_namespace(
    client: MemberClient, span: Span, count: int, namespace: str, most: bool
) -> int:
    """Count the keys in a namespace; if it has `most` of them, by counting the others."""
    start, end = span
    prefix = start + namespace.encode() + b"/"
    inside = (prefix, prefix_end(prefix))
    spans = ((start, inside[0]), (inside[1], end)) if most else (inside,)
    found = 0
    for each in spans:
        if each[0] != each[1]:
            found += (await client.range(*each, count_only=True, serializable=True)).count
    return count - found if most else found
