"""Reads the latest revisions of a store without loading it: at most 1,000 of them, and about 8 MiB."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Iterable
from typing import Final

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.scan import EVERYTHING

MOST_BYTES: Final = 8 << 20
MOST_REVISIONS: Final = 1000
_FIRST_REVISIONS: Final = 4
# What a change takes in memory beside its key and value. One revision can delete a million keys.
_OVERHEAD_BYTES: Final = 200


async def latest_changes(
    member: MemberClient, head: int, revisions: int
) -> AsyncGenerator[list[KeyValue]]:
    """Yield the changes of the last revisions up to `head`, each time of more, and of `revisions` at most.

    etcd loads at once all that a watch begins with, so the watches grow step by step. A deletion has
    version 0. Raises EtcdError.
    """
    most, number = min(MOST_REVISIONS, revisions), _FIRST_REVISIONS
    while most > 0:
        changes = await _read(member, head - min(number, most) + 1, head)
        yield changes
        if number >= most or 5 * _bytes(changes) > MOST_BYTES:
            return
        number *= 4


async def _read(member: MemberClient, first: int, last: int) -> list[KeyValue]:
    changes, size = list[KeyValue](), 0
    async with member.watch(*EVERYTHING, start_revision=first, fragment=True) as batches:
        async for batch in batches:
            entries = [event.kv for event in batch.events]
            changes += (entry for entry in entries if entry.mod_revision <= last)
            size += _bytes(entries)
            if size >= MOST_BYTES or any(entry.mod_revision >= last for entry in entries):
                break
    return changes


def _bytes(entries: Iterable[KeyValue]) -> int:
    return sum(len(entry.key) + len(entry.value) + _OVERHEAD_BYTES for entry in entries)
