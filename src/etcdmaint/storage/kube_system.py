"""Reads the stored Namespace kube-system, whose UID tells one Kubernetes cluster from another."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable

from etcdmaint.compression.frame import decode
from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.compression.stored_value import ENCRYPTED_MAGIC, identify
from etcdmaint.errors import FrameError
from etcdmaint.etcd import discovery
from etcdmaint.etcd.client import MemberClient

_NAME = "kube-system"
# A Namespace has some hundred bytes: a value of this size is not parsed.
_MAX_PARSED_BYTES = 1 << 18


async def read_digest(prefix: str, members: Iterable[MemberClient]) -> str:
    """Return a digest that only etcds with the same kube-system share, or "" if there is none.

    It is that of the UID. Of an encrypted Namespace it is that of the ciphertext, which has a random nonce, and
    which a restore brings back unchanged. The first member that answers is believed. Raises EtcdError.
    """
    key = Keyspace(prefix.encode()).key(Location("", "namespaces", "", _NAME))
    _, found = await discovery.first_answer(
        members, lambda member: member.range(key, limit=1, serializable=True), []
    )
    value = found.kvs[0].value if found.kvs else b""
    unique = value if value.startswith(ENCRYPTED_MAGIC) else stored_uid(value).encode()
    return hashlib.sha256(unique).hexdigest() if unique else ""


def stored_uid(value: bytes) -> str:
    """Return the UID from the stored value of Namespace kube-system, or "" if it cannot be read."""
    try:
        value = decode(value)
    except FrameError:
        return ""
    identity = identify(value) if len(value) <= _MAX_PARSED_BYTES else None
    if identity is None or (identity.api_version, identity.kind, identity.name) != (
        "v1",
        "Namespace",
        _NAME,
    ):
        return ""
    return identity.uid
