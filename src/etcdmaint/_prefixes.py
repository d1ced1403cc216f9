"""Finds the prefixes below which Kubernetes API servers keep their objects.

OpenShift uses /kubernetes.io, and an etcd that several control planes share has one prefix for each. A prefix
counts only if a value below it is a Kubernetes object: other applications have folders named `secrets` too.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING

from etcdmaint.compression.resources import BUILT_IN, Keyspace, folders
from etcdmaint.compression.stored_value import FRAMED, Content, examine
from etcdmaint.etcd.types import KeyValue, prefix_end

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient

_DEEPEST = 4
_KEYS_A_FOLDER = 8
"""So many subfolders of a top-level folder are tried before it is taken to be another application's."""
# etcd counts every key that a request could return, and writes nothing meanwhile.
MAX_REQUESTS, MAX_COUNTED_KEYS = 500, 3_000_000
_ENOUGH_OF_A_FILE = 5_000
_API_VERSION = re.compile(rb'"apiVersion": ?"(?:([^"/]+)/)?v\d')
_OF_EVERY_CLUSTER = (b"masterleases/", b"namespaces/", b"leases/")
_BINARY = {Content.PROTOBUF, Content.CBOR, Content.ENCRYPTED, *FRAMED}

OPENSHIFT_ROOTS = (b"/kubernetes.io/", b"/openshift.io/")
"""Where OpenShift keeps the kinds of Kubernetes, and its own, such as Routes."""


def prefix_of(entry: KeyValue) -> bytes | None:
    """Return the prefix of the Kubernetes object in this entry, or None if it holds no such object."""
    content = examine(entry.value, entry.key, None)[0].content
    declared = _API_VERSION.search(entry.value) if content is Content.JSON else None
    if declared is None and content not in _BINARY:
        return None
    found = []
    for root in (b"/", *folders(entry.key, _DEEPEST)):
        at = Keyspace(root).locate(entry.key)
        if at is None or (declared and at.group != (declared[1] or b"").decode("latin-1")):
            continue
        # /kubernetes.io/pods/a/b could also be a custom resource of the group kubernetes.io.
        if BUILT_IN.get(at.resource) == (at.group, at.resource):
            return root
        if root != b"/" or not entry.key.startswith(OPENSHIFT_ROOTS):
            found.append(root)
    return found[-1] if found else None


async def detect(client: MemberClient, expected: Keyspace) -> Keyspace:
    """Return the keyspace that this member really has. Needs no quorum. Raises EtcdError.

    It takes two requests, which count no key, where all keys are below the expected prefix.
    """
    found: set[bytes] = set()
    requests = counted = misses = 0
    top = b""
    for position, end in ((b"/", expected.root), (prefix_end(expected.root), prefix_end(b"/"))):
        while position < end and requests < MAX_REQUESTS and counted < MAX_COUNTED_KEYS:
            answer = await client.range(position, end, limit=1, serializable=True)
            requests, counted = requests + 1, counted + answer.count
            if not answer.kvs:
                break
            (entry,) = answer.kvs
            above = folders(entry.key, 2) or [entry.key]
            misses, top = misses + 1 if above[0] == top else 1, above[0]
            if root := prefix_of(entry):
                found.add(root)
                position, misses = prefix_end(root), 0
            elif misses >= _KEYS_A_FOLDER:
                position = prefix_end(top)
            else:
                position = prefix_end(above[1]) if len(above) > 1 else entry.key + b"\0"
    for start in (expected.prefix("", "namespaces"), expected.root) if found else ():
        if (await client.range(start, prefix_end(start), count_only=True, serializable=True)).count:
            found.add(expected.root)
            break
    return _chosen(found, expected)


def detect_in(entries: Iterable[KeyValue], expected: Keyspace) -> Keyspace:
    """Return the keyspace of a file's entries. All are read unless some have the expected prefix."""
    found: tuple[bytes, ...] = ()
    for number, entry in enumerate(entries):
        if number > _ENOUGH_OF_A_FILE and expected.root in found:
            break
        if entry.key.startswith(b"/") and not entry.key.startswith(found):
            root = expected.root if entry.key.startswith(expected.root) else prefix_of(entry)
            found += (root,) if root else ()
    return _chosen(found, expected)


def _chosen(found: Collection[bytes], expected: Keyspace) -> Keyspace:
    """A single prefix replaces the expected one. Among several, only the user can choose."""
    if len(found) == 1:
        return Keyspace(next(iter(found)))
    return Keyspace(expected.root, tenants=sorted(set(found) - {expected.root}))


async def has_control_plane(client: MemberClient, expected: Keyspace) -> bool:
    """Whether a Kubernetes cluster keeps more than its Events here, below any prefix. Raises EtcdError."""

    async def is_below(keyspace: Keyspace) -> bool:
        for folder in _OF_EVERY_CLUSTER:
            start = keyspace.root + folder
            if (await client.range(start, prefix_end(start), limit=1, serializable=True)).kvs:
                return True
        return False

    if await is_below(expected):
        return True
    found = await detect(client, expected)
    for keyspace in (found, *found.tenants):
        if keyspace.root != expected.root and await is_below(keyspace):
            return True
    return False
