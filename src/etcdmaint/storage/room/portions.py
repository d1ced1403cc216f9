"""Writes many items without filling etcd: the loop that a migration, a rewrite and a purge share.

A *portion* is what is written between two measurements of etcd. A *batch* (in the names here: a round) is the
portions between two compactions. Each subclass says how it measures, writes and makes room; health/room/fit.py
says what fits.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, Generic, TypeVar

from etcdmaint.health.room.fit import QuotaUsage, has_room
from etcdmaint.health.room.pages import PagePacker

Item = TypeVar("Item")

COMMIT_SECONDS: Final = 0.2
"""The wait before a measurement. A member counts what was written when it commits, every 0.1 s."""


class PortionWriter(ABC, Generic[Item]):
    """Writes items in portions that fit into the quota, and makes room when none does.

    `history` is the number of revisions that were not compacted when the work began. Any compactor may compact
    them, so the pages that it would copy need room until the first batch ends. `_written` counts the items of
    this batch, and `_grown` the bytes in use that they have added.
    """

    max_items_per_portion = 500

    def __init__(self, history: int = 0) -> None:
        self._history = history
        self._usage = QuotaUsage()
        self._written = 0
        self._grown = 0
        self._is_measured = False

    @abstractmethod
    async def _measure(self) -> QuotaUsage:
        """Measure etcd, with all that was written."""

    @abstractmethod
    def _size_of(self, item: Item) -> int:
        """Return the bytes that are written for an item."""

    @abstractmethod
    async def _send(self, portion: Sequence[Item]) -> None:
        """Write these items."""

    @abstractmethod
    async def _make_room(self, left: Sequence[Item]) -> bool:
        """Make room for the first of these items. Return False, or raise, to give up."""

    def _file_sizes(self, items: Sequence[Item]) -> Iterator[int]:
        """Yield what the first item takes in the file, what the first two take, and so on."""
        pages = PagePacker()
        for item in items:
            pages.add(self._size_of(item))
            yield pages.bytes

    @abstractmethod
    def _room(self, size: int, items: int) -> float:
        """Return the bytes that can be written, if so many more items of `size` bytes follow."""

    def _has_room_for(self, items: Sequence[Item]) -> bool:
        """Whether all of these can be written without a compaction."""
        return has_room(self._usage, sum(map(self._size_of, items)), len(items))

    async def _refresh(self) -> None:
        """Measure etcd again, and add what it has grown by to `_grown`."""
        usage = replace(await self._measure(), uncompacted_revisions=self._history)
        if self._written:
            # The growth is measured, not added up, because the sizes of items may be only upper bounds.
            self._grown += max(0, usage.in_use - self._usage.in_use)
        self._usage = usage
        self._is_measured = True

    async def _begin_round(self) -> None:
        """Begin a new batch after a compaction: reset the counts, and measure again."""
        self._history = self._written = self._grown = 0
        await self._refresh()

    async def _write_in_portions(self, items: Sequence[Item]) -> bool:
        """Write as much as fits, make room, and go on. Return whether all is written."""
        done = 0
        while done < len(items):
            if not self._is_measured:
                await self._refresh()
            if number := self._fitting(items[done : done + self.max_items_per_portion]):
                await self._send(items[done : done + number])
                done = done + number
                self._written = self._written + number
                self._is_measured = False
            elif not await self._make_room(items[done:]):
                return False
        return True

    def _fitting(self, items: Sequence[Item]) -> int:
        """Return how many of these items fit."""
        for number, size in enumerate(self._file_sizes(items)):
            if not self._fits(size, number + 1):
                return number
        return len(items)

    def _fits(self, size: int, items: int) -> bool:
        """Whether so many items of `size` bytes in all fit into the room.

        Half of the room is left to other clients until the next measurement. A single item may take all of it.
        """
        return size <= self._room(size, items) / min(items, 2)
