"""Reads the keys of an export as they were at one revision, from a running etcd or from a file."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator

from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.snapshot.database_file import DatabaseFile
from etcdmaint.etcd.types import KeyValue, prefix_end
from etcdmaint.objects import decoding
from etcdmaint.objects.paths import mapping_at
from etcdmaint.objects.restoring import CRDS, NAMESPACES
from etcdmaint.storage.export import Export, Plaintext
from etcdmaint.storage.scan import Span, merge_ranges


def prefixes_of(export: Export) -> tuple[bytes, ...]:
    """Return the prefixes of the selected resources and of their dependencies."""
    resources = [(each.group, each.resource) for each in export.selection.targets]
    if not resources:
        return export.roots
    return tuple(export.keyspace.prefix(*each) for each in (NAMESPACES, CRDS, *resources))


async def live_spans(export: Export, reader: RangeReader, revision: int) -> tuple[Span, ...]:
    """Return the keys to read from etcd. Raises EtcdError.

    For a namespace, one small read per resource saves reading all other namespaces: the next compaction may be
    minutes away.
    """
    keyspace = export.keyspace
    selection = export.selection
    spans = merge_ranges([(each, prefix_end(each)) for each in prefixes_of(export)])
    if not selection.namespaces:
        return spans
    prefixes = [keyspace.prefix(*NAMESPACES), keyspace.prefix(*CRDS)]
    # Find each resource by its first key, and read only the selected namespaces of it.
    for start, end in spans:
        while start < end:
            response = await reader.client.range(
                start, end, limit=1, revision=revision, keys_only=True
            )
            if not response.kvs:
                break
            key = response.kvs[0].key
            prefix = keyspace.beginning(key)
            location = keyspace.locate(key)
            if location is not None and location.namespace:
                prefixes += [prefix + f"{each}/".encode() for each in selection.namespaces]
            elif location is None or selection.targets:
                # An unknown resource, or a cluster-scoped one that was named, is read whole.
                prefixes.append(prefix)
            start = prefix_end(prefix) if prefix.endswith(b"/") else key + b"\0"
    return merge_ranges([(each, prefix_end(each)) for each in prefixes])


def keys_at(file: DatabaseFile, prefixes: tuple[bytes, ...], revision: int) -> Iterator[KeyValue]:
    """Yield what each key held at a revision that is not compacted; 0 is the newest."""
    visited_keys: set[bytes] = set()
    for current, old in file.revisions(prefixes):
        if not revision:
            yield from current
            continue
        for entry in sorted((*current, *old), key=lambda each: -each.mod_revision):
            if entry.mod_revision <= revision and entry.key not in visited_keys:
                visited_keys.add(entry.key)
                # A deletion has version 0.
                if entry.version:
                    yield entry


async def before_deletion(
    history: AsyncIterator[KeyValue | int], plaintext: Plaintext
) -> int | None:
    """Return the last revision before an object's latest deletion began; None if the history has none.

    `history` has the newest first, and a number for each revision that removed the key. A deletion begins
    when deletionTimestamp is set: a Namespace is removed only after everything in it. Raises what
    `plaintext` raises.
    """
    began = 0
    async for entry in history:
        if isinstance(entry, int):
            began = entry
            continue
        decoded = decoding.decode(plaintext(entry.value, entry.key))
        if decoded and mapping_at(decoded.with_yaml_parsed().document, "metadata").get(
            "deletionTimestamp"
        ):
            began = entry.mod_revision
        elif began:
            return began - 1
    return None
