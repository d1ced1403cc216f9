"""Tells a long burst of large values from a few that were written last."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

from etcdmaint.compression.resources import Keyspace
from etcdmaint.diagnosis._model.deletions import Folder, folder_of
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue, common_prefix, prefix_end
from etcdmaint.storage.usage import size_of

# A key may live for one revision, between many writes of other clients.
_IN_A_ROW = 64


async def has_lasted(
    member: MemberClient,
    keyspace: Keyspace,
    latest: Sequence[KeyValue],
    old: Sequence[tuple[KeyValue, int]],
    *,
    times: float,
    oldest: int,
) -> bool:
    """Whether the keys with most `old` bytes were changing so many `times` further back than `latest` shows.

    It reads one key and a count at some revisions, until two differ. Raises EtcdError.
    """
    sizes = Counter[Folder]()
    for entry, number in old:
        sizes[folder_of(entry.key, keyspace)] += size_of(entry) * number
    ((folder, _),) = sizes.most_common(1)
    inside = [entry for entry, _ in old if folder_of(entry.key, keyspace) == folder]
    mean = sum(map(size_of, inside)) / len(inside)
    keys = {entry.key for entry in inside if size_of(entry) >= mean}
    # Serial numbers were others then.
    prefix = common_prefix(min(keys), max(keys)).rstrip(b"0123456789")
    last = max(entry.mod_revision for entry in latest if entry.key in keys)
    span = last - latest[0].mod_revision + 1
    then = last - round(times * span)
    states = set()
    for earlier in (span, 2 * span + 1, *range(min(span, _IN_A_ROW))):
        answer = await member.range(
            prefix or b"\0",
            prefix_end(prefix),
            revision=max(then - earlier, oldest),
            limit=1,
            keys_only=True,
            serializable=True,
        )
        states.add((answer.count, *(each.mod_revision for each in answer.kvs)))
        if len(states) > 1:
            return True
    return False
