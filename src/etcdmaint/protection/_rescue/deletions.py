"""Tells how much of the live data that was read has been deleted since, without reading a value.

A full etcd takes no writes, so the number of keys in a range can only fall.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.usage import size_of

_RANGES = 50


@dataclass(slots=True)
class _Range:
    start: bytes
    keys: int = 0
    size: int = 0
    largest: int = 0


class DeletionEstimator:
    """Divides a store with so many bytes `in_use` into ranges of about equal size."""

    def __init__(self, in_use: int) -> None:
        self._range_size = in_use / _RANGES
        self._ranges = [_Range(b"\0")]

    def add(self, entries: Sequence[KeyValue]) -> None:
        """Note values that were read, in the order of their keys."""
        last = self._ranges[-1]
        for entry in entries:
            if last.size > self._range_size:
                self._ranges.append(last := _Range(entry.key))
            size = size_of(entry)
            last.keys += 1
            last.size += size
            last.largest = max(last.largest, size)

    async def shares(self, member: MemberClient) -> tuple[float, float]:
        """Return the share of the bytes that is likely gone, and the most that can be. Raises EtcdError."""
        likely = most = 0.0
        ends = [*(each.start for each in self._ranges[1:]), b"\0"]
        for each, end in zip(self._ranges, ends, strict=True):
            found = await member.range(each.start, end, count_only=True, serializable=True)
            if (gone := each.keys - found.count) > 0:
                likely += each.size * gone / each.keys
                most += min(each.size, gone * each.largest)
        total = max(sum(each.size for each in self._ranges), 1)
        return likely / total, most / total
