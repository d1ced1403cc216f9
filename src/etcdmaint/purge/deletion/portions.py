"""Deletes objects in portions that etcd's file has room for, and compacts when the room runs out.

To delete a Pod, or an object with finalizers, the API server first writes it once more. The object is then
*terminating* until its key is removed. A *portion* is the deletions between two measurements of etcd. A *batch*
is the portions between two compactions. Its compaction frees both revisions of each removed object, so the next
batch can be larger. The loop itself is in the base class `PortionWriter`, which calls the methods here.

Names here call a batch a *round*. The base class has `_written`, the deletions of this batch so far, and
`_usage`, the last measurement, whose `bytes_below_quota` is by how many bytes the file is below the quota. The
*reserve* is the part of that which is left to other clients. *Neighbors* are the values that share a page with
a removed object. A compaction copies them, and so needs room too.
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

from etcdmaint.clock import Clock
from etcdmaint.health.room.fit import PurgeRound, QuotaUsage, purge_reserve, smaller_purge_reserve
from etcdmaint.storage.room.neighbors import Neighbors
from etcdmaint.storage.room.portions import PortionWriter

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
    """The requests that a purge in portions sends to the cluster. `room` provides them."""

    async def usage(self) -> QuotaUsage:
        """Measure etcd, with all that was written."""

    async def write(self, objects: Sequence[PendingDeletion]) -> None:
        """Have the API server delete these objects."""

    async def is_removed(self, deleted: PendingDeletion) -> bool:
        """Whether etcd no longer has this object."""

    async def read_neighbors(self, neighbors: Neighbors) -> None:
        """Scan the store, and pass every value to `neighbors`."""

    async def compact(self) -> None:
        """Compact, and return when the old revisions are gone."""


@dataclass
class PortionedPurge(PortionWriter[PendingDeletion]):
    """Deletes `objects`, which are sorted by revision.

    Before it compacts, it waits up to `removal_wait_seconds` seconds for a terminating object to be
    removed. If a whole batch stays, and etcd has no room for more such objects, it waits
    `give_up_after_seconds` seconds more, and then gives up.
    `history` is the number of revisions that are not compacted.

    The inherited `_write_in_portions` sizes each portion by `_room`, and passes it to `_send`. If no object
    fits, it calls `_make_room`. `_refresh` stores the result of `_measure` in `_usage`, and `_begin_round` also
    resets the batch's counts.

    - `_rest_fits`: all remaining objects fitted when this batch began, so it need leave no room for a next.
    - `_uses_free_pages`: the last batch was written mostly into freed pages, so the reserve may shrink.
    - `_end`: what `run` returns if `_make_room` gives up.
    """

    objects: Sequence[PendingDeletion]
    deleter: PortionDeleter
    clock: Clock
    removal_wait_seconds: float
    give_up_after_seconds: float
    # The index of the next object to delete.
    _next: int = 0
    _neighbors: Neighbors | None = None
    # Deleted in this batch, and not yet seen to be removed. A compaction may copy their new revisions.
    _terminating: deque[PendingDeletion] = field(default_factory=deque)
    history: int = 0
    max_items_per_portion: int = PortionWriter.max_items_per_portion

    def __post_init__(self) -> None:
        super().__init__(self.history)
        self._terminating_bytes = self._previous_batch_size = 0
        self._owner_indexes = [at for at, each in enumerate(self.objects) if each.has_dependents]
        self._round = PurgeRound(QuotaUsage(), 0)
        self._has_compacted = self._rest_fits = self._uses_free_pages = False
        self._end = PurgeEnd.NO_ROOM

    async def run(self) -> PurgeEnd:
        """Delete as much as fits, compact, and go on. Raises what the deleter raises."""
        await self._refresh()
        reserve = purge_reserve(self._usage)
        # Several batches are needed. Free the earlier history first, and learn what their compactions will
        # copy.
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
        # Where room was short, go on waiting for as long as terminating objects are being removed.
        while self._has_compacted and await self._wait_for_removal(self.removal_wait_seconds):
            pass
        return PurgeEnd.DONE

    def _plan_round(self, reserve: int) -> None:
        """Begin a batch that leaves `reserve` bytes of the quota to other clients."""
        self._terminating.clear()
        self._terminating_bytes = 0
        self._round = PurgeRound(self._usage, reserve)
        self._rest_fits = self._has_room_for(self.objects[self._next :])

    async def _compact(self) -> None:
        await self.deleter.compact()
        self._has_compacted = True
        await self._begin_round()

    async def _measure(self) -> QuotaUsage:
        """Measure etcd, and forget the oldest terminating objects that have been removed."""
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
        """Return the bytes that can be written, if this batch grows by so many `items` of `size` bytes in all.

        That leaves room for what the batch's compaction will copy.
        """
        first = self._next - self._written
        end = self._next + items
        # A batch leaves room for later ones, unless it is the last, or has only one object.
        if not (self._rest_fits or end == first + 1 or self._round.leaves_room(self._usage, size)):
            return 0
        copied = math.inf
        # The neighbors bound the copies only in a batch without owners: where dependents lie is not known.
        # Equal positions in `_owner_indexes` mean that no object from `first` to `end` has dependents.
        if self._neighbors and bisect_left(self._owner_indexes, end) == bisect_left(
            self._owner_indexes, first
        ):
            copied = self._neighbors.copied(first, end) + self._terminating_bytes + size
        return self._round.room_after(self._usage, size, end - first, copied)

    async def _make_room(self, left: Sequence[PendingDeletion]) -> bool:
        """Wait for a removal, or else end the batch with a compaction. Return False to give up."""
        if await self._wait_for_removal(self.removal_wait_seconds):
            await self._refresh()
            return True
        deleted = self._written
        # Not even one object fits after a compaction. Only a smaller reserve can help.
        if self._has_compacted and not deleted:
            before = self._round.reserve
            self._plan_round(self._next_reserve(deleted))
            return self._round.reserve < before
        size = sum(each.size for each in self.objects[self._next - deleted : self._next])
        # If the file grew by less than half of what was written, etcd has reused freed pages.
        self._uses_free_pages = (
            self._round.start.bytes_below_quota - self._usage.bytes_below_quota < size / 2
        )
        await self._compact()
        # No object of this batch was removed, so it has freed nothing. Go on only if the next object fits
        # without a smaller reserve, or once objects are removed after all.
        if 0 < deleted == len(self._terminating) and not self._has_room_for(left[:1]):
            if not await self._wait_for_removal(self.give_up_after_seconds):
                self._end = PurgeEnd.NOT_REMOVED
                return False
            while await self._wait_for_removal(self.give_up_after_seconds):
                pass
            await self._compact()
        self._plan_round(self._next_reserve(deleted))
        self._previous_batch_size = deleted
        return True

    def _next_reserve(self, deleted: int) -> int:
        """Return the reserve after a batch of so many deletions: a smaller one if batches no longer grow.

        The file never shrinks, and each compaction may have grown it by a page of large values. The reserve
        shrinks only while etcd writes into freed pages, because other clients can then use those too.
        """
        reserve = self._round.reserve
        if not self._uses_free_pages or deleted > self._previous_batch_size:
            return reserve
        return smaller_purge_reserve(self._usage, reserve)

    async def _wait_for_removal(self, seconds: float) -> bool:
        """Return whether any terminating object is removed within so many seconds."""
        before = len(self._terminating)
        deadline = self.clock.monotonic() + seconds
        while self._terminating:
            self._terminating = deque(
                [each for each in self._terminating if not await self.deleter.is_removed(each)]
            )
            if len(self._terminating) < before or self.clock.monotonic() >= deadline:
                break
            # No more than a thousand reads a second.
            await self.clock.sleep(max(_POLL_SECONDS, before / 1000))
        return len(self._terminating) < before
