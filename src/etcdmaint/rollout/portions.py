"""Decides whether etcd has room for a migration, and migrates in portions where it has too little.

A migration writes each value before a compaction frees the old one, so etcd grows first, in both directions.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final, Protocol

from etcdmaint.api.conditions import Condition
from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.health.room import QuotaUsage, can_hold, file_room, headroom
from etcdmaint.health.room import has_room as has_room
from etcdmaint.health.room import room_after as room_after
from etcdmaint.quantities import format_list
from etcdmaint.rollout.plan import PendingValue, ResourcePlan
from etcdmaint.storage._portions import Portions
from etcdmaint.storage.quota_usage import measured_usage as measured_usage

FITS: Final = Condition(True, "Fits", "etcd has room for the current objects under this policy")

# Only the file's room sets the size of a round, and a compaction adds none. So etcd is defragmented where
# more rounds than these are left, once that gives each so many times the room.
_MANY_ROUNDS, _GAIN = 10, 4
# For one compaction. History can grow faster than its steps remove it, and each blocks every member.
_MOST_DEFRAGMENTATIONS: Final = 3


def fits(rows: Sequence[ResourcePlan], usage: QuotaUsage) -> Condition:
    """Say whether etcd has room for the frames that a policy stores uncompressed. The message has no size."""
    growing = [row for row in rows if row.growth]
    if growing and file_room(usage) < 0 and headroom(usage) > 0:
        message = (
            "etcd's file has almost reached the quota, and values will grow: defragment it first"
        )
        return Condition(False, "NoRoom", message)
    if not growing or can_hold(usage, sum(row.growth for row in growing)):
        return FITS
    known = [row for row in growing if not row.growth_unknown]
    if known and not can_hold(usage, sum(row.growth for row in known)):
        message = (
            f"etcd has no room to store {format_list(row.name for row in known)} uncompressed: raise "
            "--quota-backend-bytes, or delete objects"
        )
        return Condition(False, "NoRoom", message)
    names = format_list(row.name for row in growing if row.growth_unknown)
    message = f"the uncompressed size of {names} is not known without the encryption keys, and may not fit"
    return Condition(None, "SizeUnknown", message)


class PortionWriter(Protocol):
    """What a migration in portions does to the cluster."""

    async def usage(self) -> QuotaUsage:
        """Measure etcd, with all that was written."""

    async def write(self, values: Sequence[PendingValue]) -> None:
        """Have API servers write these values again."""

    async def compact(self) -> None:
        """Return when the old revisions are gone."""

    async def defragment(self) -> None:
        """Return when every member is defragmented."""


async def migrate_in_portions(
    values: Iterable[PendingValue], writer: PortionWriter, *, history: int = 0
) -> None:
    """Write as much as fits, make room, and go on. Raises ClusterNotHealthy if no room can be made.

    `history` is the number of revisions that are not compacted.
    """
    await _Migration(writer, history).run(values)


class _Migration(Portions[PendingValue]):
    """Makes room by a compaction, and then by a defragmentation."""

    def __init__(self, writer: PortionWriter, history: int) -> None:
        super().__init__(history)
        self._writer = writer
        self._is_defragmented, self._shrinks = False, True

    async def run(self, values: Iterable[PendingValue]) -> None:
        # etcd's file is sorted by revision: in this order a compaction frees whole pages, side by side.
        left = sorted(values)
        await self._refresh()
        if left and not self._has_room_for(left):
            await self._compact()
        await self._write_in_portions(left)

    async def _measure(self) -> QuotaUsage:
        return await self._writer.usage()

    def _size_of(self, item: PendingValue) -> int:
        return len(item.key) + item.size

    async def _send(self, portion: Sequence[PendingValue]) -> None:
        await self._writer.write(portion)
        self._is_defragmented = False

    async def _compact(self) -> None:
        defragmented: QuotaUsage | None = None
        for done in range(_MOST_DEFRAGMENTATIONS + 1):
            try:
                await self._writer.compact()
                break
            except ClusterNotHealthy as error:
                if error.reason != "NoRoom" or done == _MOST_DEFRAGMENTATIONS:
                    raise
                if defragmented and not await self._has_used_room_of(defragmented):
                    raise
            await self._writer.defragment()
            defragmented = await self._measure()
        await self._begin_round()

    async def _has_used_room_of(self, defragmented: QuotaUsage) -> bool:
        """Whether a defragmentation left room, and half is gone: copies may fit into no free pages."""
        if file_room(defragmented) <= 0:
            return False
        return (await self._measure()).spare < defragmented.spare / 2

    async def _make_room(self, left: Sequence[PendingValue]) -> bool:
        if self._written or self._history:
            is_slow = self._shrinks and len(left) > _MANY_ROUNDS * self._written > 0
            await self._compact()
            shrunk = replace(self._usage, spare=self._usage.quota - self._usage.in_use)
            if not (is_slow and room_after(shrunk, 0, 0) > _GAIN * self._room(0, 0)):
                return True
        if self._is_defragmented:
            raise ClusterNotHealthy(
                "NoRoom",
                f"compacted and defragmented, etcd uses {self._usage.share():.0%} of its quota, and "
                f"{len(left)} values are left: raise --quota-backend-bytes, or delete objects",
            )
        spare = self._usage.spare
        await self._writer.defragment()
        self._is_defragmented = True
        await self._refresh()
        self._shrinks = self._usage.spare > spare
        return True
