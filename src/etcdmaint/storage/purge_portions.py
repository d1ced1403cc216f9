"""Deletes objects in portions that etcd's file has room for.

A round is the portions between two compactions. Its compaction frees both revisions of each removed object,
so the next round can be larger.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final, NamedTuple, Protocol

from etcdmaint.clock import Clock
from etcdmaint.health.room import PurgeRound, QuotaUsage, has_room, purge_reserve
from etcdmaint.storage.neighbors import Neighbors

# Between two measurements.
_MOST_OBJECTS: Final = 500
_POLL_SECONDS: Final = 0.2


class PendingDeletion(NamedTuple):
    """An object, and the bytes that its deletion adds to the file, with those of its dependents."""

    revision: int
    key: bytes
    size: int
    has_dependents: bool = False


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


@dataclass(slots=True)
class PortionedPurge:
    """Deletes `objects`, which are sorted by revision.

    While no deleted object is removed, a round ends after `round_patience` seconds. Where etcd has no room to
    keep such objects, the purge ends after `patience` seconds more.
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

    async def run(self) -> PurgeEnd:
        """Delete as much as fits, compact, and go on. Raises what the deleter raises."""
        usage = await self.deleter.usage()
        reserve = purge_reserve(usage)
        is_compacted = not self._has_room_for_rest(usage)
        if is_compacted:
            # What a compaction would copy of earlier writes is not known.
            await self.deleter.compact()
            self._neighbors = Neighbors([each.revision for each in self.objects])
            await self.deleter.read_neighbors(self._neighbors)
            usage = await self.deleter.usage()
            reserve = min(reserve, purge_reserve(usage))
        while True:
            deleted = await self._delete_round(PurgeRound(usage, reserve))
            if self._next == len(self.objects):
                while is_compacted and await self._wait_for_removal(self.round_patience):
                    pass
                return PurgeEnd.DONE
            if is_compacted and not deleted:
                return PurgeEnd.NO_ROOM
            await self.deleter.compact()
            is_compacted, usage = True, await self.deleter.usage()
            # Objects that stay are only written again, and that is done within the usual room.
            only_rewrites = 0 < deleted == len(self._terminating)
            if only_rewrites and not has_room(usage, self.objects[self._next].size, 1):
                if not await self._wait_for_removal(self.patience):
                    return PurgeEnd.NOT_REMOVED
                while await self._wait_for_removal(self.patience):
                    pass
                await self.deleter.compact()
                usage = await self.deleter.usage()
            self._terminating.clear()

    def _has_room_for_rest(self, usage: QuotaUsage) -> bool:
        rest = self.objects[self._next :]
        return has_room(usage, sum(each.size for each in rest), len(rest))

    async def _delete_round(self, this_round: PurgeRound) -> int:
        """Delete portions until the next one needs a compaction. Return how many objects that were."""
        first, usage = self._next, this_round.start
        is_last = self._has_room_for_rest(usage)
        while self._next < len(self.objects):
            if portion := self._next_portion(this_round, usage, first, is_last=is_last):
                await self.deleter.write(portion)
                self._next += len(portion)
                self._terminating += portion
            elif not await self._wait_for_removal(self.round_patience):
                break
            usage = await self.deleter.usage()
            while self._terminating and await self.deleter.is_removed(self._terminating[0]):
                self._terminating.popleft()
        return self._next - first

    def _next_portion(
        self, this_round: PurgeRound, usage: QuotaUsage, first: int, *, is_last: bool
    ) -> Sequence[PendingDeletion]:
        """Return the next objects that fit, in a round that began with object number `first`."""
        terminating = sum(each.size for each in self._terminating)
        # Where the revisions of dependents lie is not known.
        has_dependents = any(each.has_dependents for each in self.objects[first : self._next])
        end, size = self._next, 0
        for each in self.objects[self._next : self._next + _MOST_OBJECTS]:
            size += each.size
            has_dependents |= each.has_dependents
            copied = math.inf
            if self._neighbors and not has_dependents:
                copied = self._neighbors.copied(first, end + 1) + terminating + size
            free = this_round.room_after(usage, size, end + 1 - first, copied)
            # Half is left to other clients until the next measurement, unless not even one object fits then.
            if size > (free / 2 if end > self._next else free):
                break
            if not (is_last or end == first or this_round.leaves_room(usage, size)):
                break
            end += 1
        return self.objects[self._next : end]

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
