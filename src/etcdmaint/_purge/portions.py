"""Deletes objects in portions that etcd's file has room for.

A round is the portions between two compactions. Its compaction frees both revisions of each removed object,
so the next round can be larger.
"""

from __future__ import annotations

import asyncio
import math
from bisect import bisect_left
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import accumulate
from typing import Final, NamedTuple, Protocol

from etcdmaint._purge.neighbors import Neighbors
from etcdmaint.clock import Clock
from etcdmaint.health.room import PurgeRound, QuotaUsage, purge_reserve, smaller_purge_reserve
from etcdmaint.storage._portions import Portions

_POLL_SECONDS: Final = 0.2


class PendingDeletion(NamedTuple):
    """An object, and the bytes that its deletion adds to the file, with those of its dependents."""

    revision: int
    key: bytes
    size: int
    has_dependents: bool = False
    decoded_bytes: int = 0


class PurgeEnd(Enum):
    """Why no further object is deleted."""

    DONE = auto()
    NO_ROOM = auto()
    NOT_REMOVED = auto()


class PortionDeleter(Protocol):
    """What a purge in portions does to the cluster."""

    async def usage(self) -> QuotaUsage:
        """Measure etcd, with all that was written."""

    async def write(self, objects: Sequence[PendingDeletion]) -> None:
        """Have the API server delete these objects."""

    async def is_removed(self, deleted: PendingDeletion) -> bool:
        """Whether etcd no longer has this object."""

    async def read_neighbors(self, neighbors: Neighbors) -> None:
        """Hand it every value of the store."""

    async def compact(self) -> None:
        """Return when the old revisions are gone."""


@dataclass
class PortionedPurge(Portions[PendingDeletion]):
    """Deletes `objects`, which are sorted by revision.

    While no deleted object is removed, a round ends after `round_patience` seconds. Where etcd has no room to
    keep such objects, the purge ends after `patience` seconds more. `history` is the number of revisions that
    are not compacted.
    """

    objects: Sequence[PendingDeletion]
    deleter: PortionDeleter
    clock: Clock
    round_patience: float
    patience: float
    _next: int = 0
    _neighbors: Neighbors | None = None
    # Deleted in this round, and not yet seen to be removed. A compaction may copy their new revisions.
    _terminating: deque[PendingDeletion] = field(default_factory=deque)
    history: int = 0
    most_in_portion: int = Portions.most_in_portion

    def __post_init__(self) -> None:
        super().__init__(self.history)
        self._terminating_bytes = self._deleted = 0
        self._owners = [at for at, each in enumerate(self.objects) if each.has_dependents]
        self._round = PurgeRound(QuotaUsage(), 0)
        self._is_compacted = self._is_last = self._uses_free_pages = False
        self._end = PurgeEnd.NO_ROOM

    async def run(self) -> PurgeEnd:
        """Delete as much as fits, compact, and go on. Raises what the deleter raises."""
        await self._refresh()
        reserve = purge_reserve(self._usage)
        if not self._has_room_for(self.objects):
            await self._compact()
            self._neighbors = Neighbors(each.revision for each in self.objects)
            await self.deleter.read_neighbors(self._neighbors)
            await asyncio.to_thread(self._neighbors.copied, 0, 0)  # the first call sorts all values
            await self._refresh()
        self._plan_round(min(reserve, purge_reserve(self._usage)))
        if not await self._write_in_portions(self.objects):
            return self._end
        await self._refresh()
        while self._is_compacted and await self._wait_for_removal(self.round_patience):
            pass
        return PurgeEnd.DONE

    def _plan_round(self, reserve: int) -> None:
        self._terminating.clear()
        self._terminating_bytes = 0
        self._round = PurgeRound(self._usage, reserve)
        self._is_last = self._has_room_for(self.objects[self._next :])

    async def _compact(self) -> None:
        await self.deleter.compact()
        self._is_compacted = True
        await self._begin_round()

    async def _measure(self) -> QuotaUsage:
        usage = await self.deleter.usage()
        while self._terminating and await self.deleter.is_removed(self._terminating[0]):
            self._terminating.popleft()
        self._terminating_bytes = sum(each.size for each in self._terminating)
        return usage

    def _size_of(self, item: PendingDeletion) -> int:
        return item.size

    def _file_sizes(self, items: Sequence[PendingDeletion]) -> Iterator[int]:
        return accumulate(each.size for each in items)

    async def _send(self, portion: Sequence[PendingDeletion]) -> None:
        await self.deleter.write(portion)
        self._next += len(portion)
        self._terminating += portion

    def _room(self, size: int, items: int) -> float:
        first, end = self._next - self._written, self._next + items
        if not (self._is_last or end == first + 1 or self._round.leaves_room(self._usage, size)):
            return 0
        copied = math.inf
        # Where the revisions of dependents lie is not known.
        if self._neighbors and bisect_left(self._owners, end) == bisect_left(self._owners, first):
            copied = self._neighbors.copied(first, end) + self._terminating_bytes + size
        return self._round.room_after(self._usage, size, end - first, copied)

    async def _make_room(self, left: Sequence[PendingDeletion]) -> bool:
        if await self._wait_for_removal(self.round_patience):
            await self._refresh()
            return True
        deleted = self._written
        if self._is_compacted and not deleted:
            before = self._round.reserve
            self._plan_round(self._next_reserve(deleted))
            return self._round.reserve < before
        size = sum(each.size for each in self.objects[self._next - deleted : self._next])
        self._uses_free_pages = self._round.start.spare - self._usage.spare < size / 2
        await self._compact()
        # Objects that stay are only written again, and that is done within the usual room.
        if 0 < deleted == len(self._terminating) and not self._has_room_for(left[:1]):
            if not await self._wait_for_removal(self.patience):
                self._end = PurgeEnd.NOT_REMOVED
                return False
            while await self._wait_for_removal(self.patience):
                pass
            await self._compact()
        self._plan_round(self._next_reserve(deleted))
        self._deleted = deleted
        return True

    def _next_reserve(self, deleted: int) -> int:
        """Return the reserve after a round of so many deletions: a smaller one if rounds no longer grow.

        The file never shrinks, and each compaction may have grown it by a page of large values. But where
        etcd writes into the freed pages, other clients have those.
        """
        reserve = self._round.reserve
        if not self._uses_free_pages or deleted > self._deleted:
            return reserve
        return smaller_purge_reserve(self._usage, reserve)

    async def _wait_for_removal(self, seconds: float) -> bool:
        """Return whether any terminating object is removed within so many seconds."""
        before, deadline = len(self._terminating), self.clock.monotonic() + seconds
        while self._terminating:
            self._terminating = deque(
                [each for each in self._terminating if not await self.deleter.is_removed(each)]
            )
            if len(self._terminating) < before or self.clock.monotonic() >= deadline:
                break
            # No more than a thousand reads a second.
            await self.clock.sleep(max(_POLL_SECONDS, before / 1000))
        return len(self._terminating) < before
