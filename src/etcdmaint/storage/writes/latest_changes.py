"""Reads the latest revisions of a store: at most 1,000 of them, and about 8 MiB."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Iterable
from typing import Final

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.scan import ALL_KEYS
from etcdmaint.storage.writes.watch_cost import affordable_revisions

MAX_CHANGE_BYTES: Final = 8 << 20
MAX_CHANGE_REVISIONS: Final = 1000
_FIRST_REVISIONS: Final = 4
# What a change takes in memory beside its key and value. One revision can delete a million keys.
_OVERHEAD_BYTES: Final = 200


async def latest_changes(
    member: MemberClient, head: int, revisions: int, *, bounded: bool = False
) -> AsyncGenerator[list[KeyValue]]:
    """Yield the changes of the last revisions up to `head`, again and again from further back.

    Each list replaces the one before, and goes back at most `revisions` revisions. etcd loads at once all
    that a watch begins with, so the watches grow step by step. A deletion has version 0. Raises EtcdError.

    A step takes etcd 0.1 s. Protection cannot wait, and takes five steps, of which the last can make etcd load
    744 revisions of any size. A `bounded` reading takes over thirty steps that etcd can afford. It needs the
    member's present `head`, and also yields what is written meanwhile, since etcd loads that too.
    """
    max_revisions = min(MAX_CHANGE_REVISIONS, revisions)
    number = _FIRST_REVISIONS
    while max_revisions > 0:
        first = head - min(number, max_revisions) + 1
        step = 3 * number
        if bounded:
            changes = await _read_at_once(member, first)
            size = _bytes(changes)
            step = min(step, affordable_revisions(size))
            is_enough = (
                size >= MAX_CHANGE_BYTES
                or changes[-1].mod_revision - first + 1 >= MAX_CHANGE_REVISIONS
            )
        else:
            changes = await _read(member, first, head)
            # The next step reads four times as many revisions, which could exceed the limit.
            is_enough = 5 * _bytes(changes) > MAX_CHANGE_BYTES
        yield changes
        if is_enough or number >= max_revisions:
            return
        number += step


async def _read_at_once(member: MemberClient, first: int) -> list[KeyValue]:
    """Read etcd's first batch, of up to 1,000 revisions. Fragments would cost it the square of their keys."""
    async with member.watch(*ALL_KEYS, start_revision=first) as batches:
        while not (events := (await anext(batches)).events):
            continue
    return [event.kv for event in events]


async def _read(member: MemberClient, first: int, last: int) -> list[KeyValue]:
    """Read the changes from revision `first` to `last`, or until they take MOST_BYTES."""
    changes = list[KeyValue]()
    size = 0
    async with member.watch(*ALL_KEYS, start_revision=first, fragment=True) as batches:
        async for batch in batches:
            entries = [event.kv for event in batch.events]
            changes += (entry for entry in entries if entry.mod_revision <= last)
            size += _bytes(entries)
            if size >= MAX_CHANGE_BYTES or any(entry.mod_revision >= last for entry in entries):
                break
    return changes


def _bytes(entries: Iterable[KeyValue]) -> int:
    return sum(len(entry.key) + len(entry.value) + _OVERHEAD_BYTES for entry in entries)
