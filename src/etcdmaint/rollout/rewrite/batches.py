"""Writes values again in batches that etcd has room for, for `compression migrate` and the rewrite in etcd.

Each new value takes room before a compaction frees the old one. So the loop writes what fits, makes room by a
compaction and perhaps a defragmentation, and goes on. A *batch* is the writes between two compactions. It is
sent in *portions*, and etcd is measured before each. The loop is in the base class `PortionWriter`,
which calls the methods here. A batch that has written nothing, for example because a webhook refuses all
objects, needs no compaction.

The base class keeps `_written` (the values sent in this batch), `_grown` (the bytes in use that they have
added), `_history` (the earlier revisions that are not compacted) and `_usage` (the last measurement).
`_usage.bytes_below_quota` is by how many bytes the file is below the quota.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, replace
from typing import Final

from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.health.room.fit import QuotaUsage, allowed_file_growth
from etcdmaint.quantities import format_count
from etcdmaint.rollout.plan import PendingValue
from etcdmaint.rollout.rewrite.batch_plan import (
    RewriteTimings,
    forecast_batches,
    is_worth_defragmenting,
    may_shrink,
)
from etcdmaint.rollout.rewrite.worklist import KeyScanner, Worklist, largest_count_that_fits
from etcdmaint.storage.room.portions import PortionWriter

# The most defragmentations for one compaction that lacks room. History can grow faster than its steps remove
# it, so this may never end, and each defragmentation blocks every member.
_MAX_DEFRAGMENTATIONS: Final = 3
# During a backup, each commit copies the last values again, so a portion can take several times its size.
_MAX_PORTION_BYTES: Final = 8 << 20


@dataclass(frozen=True, slots=True)
class RoomMaker:
    """What a rewrite may do if not everything fits at once."""

    compact: Callable[[], Awaitable[object]]
    """Returns when the old revisions are gone."""
    defragment: Callable[[], Awaitable[object]] | None = None
    """Returns when every member is defragmented."""
    feed: KeyScanner | None = None
    """Reads the keys that are not rewritten. Without it, a compaction is assumed to copy the largest values."""
    announce: Callable[[Worklist, QuotaUsage], object] | None = None
    """Is called once, before the first compaction."""
    report_time_left: Callable[[int, float], object] | None = None
    """Gets the batches and the seconds that are left, before each batch but the first, if they are known."""


@dataclass(frozen=True, slots=True)
class UnwrittenValues:
    """The `keys` of a portion that a rewrite has not written.

    `changed` counts those of them that have a newer revision, or may have one: another client has written or
    deleted them, or their write got no answer.
    """

    keys: Collection[bytes] = ()
    changed: int = 0


@dataclass
class BatchedRewrite(PortionWriter[PendingValue]):
    """One rewrite of the values in `worklist`. `history` is the number of revisions that are not compacted.

    `measure` must include all that was written. `write` may return None if it has written every value.

    The inherited `_write_in_portions` asks `_fitting`, which goes by `_room`, for the size of each portion, and
    passes that to `_send`. If no value fits, it calls `_make_room`. `_refresh` stores the result of `_measure`
    in `_usage`, and `_restart_after_compaction` also resets the batch's counts.
    """

    worklist: Worklist
    measure: Callable[[], Awaitable[QuotaUsage]]
    write: Callable[[Sequence[PendingValue]], Awaitable[UnwrittenValues | None]]
    room_maker: RoomMaker
    history: int
    max_items_per_portion: int = PortionWriter.max_items_per_portion

    def __post_init__(self) -> None:
        super().__init__(self.history)
        # The number of values that were sent, and whether etcd was defragmented since the last of them.
        self._done = 0
        self._is_defragmented = False
        # False if the last defragmentation has not shrunk the file. Only a lack of room then causes another.
        self._defragmenting_helps = True
        self._pace = RewriteTimings()
        self._batch_began = 0.0
        self._reset_batch()

    def _reset_batch(self) -> None:
        """Forget what the writes of the current batch have done."""
        # The old size of the values that were sent and not written. A compaction may copy them.
        self._staying_bytes = 0
        self._changed_values = 0
        self._has_written = False

    async def run(self) -> None:
        """Write all values. Raises ClusterNotHealthy if no room can be made, and what the calls raise."""
        work = self.worklist
        maker = self.room_maker
        await self._refresh()
        if maker.feed and not work.fits_at_once(self._usage):
            await work.read_other_keys(maker.feed)
            await self._refresh()
        if not work.fits_at_once(self._usage):
            # Refuse at once if not even a compaction that frees everything would help: it cannot shrink the
            # file.
            compacted = replace(self._usage, in_use=0, uncompacted_revisions=0)
            # `end_of_batch` is 0 if not even one value fits.
            if not (maker.defragment or work.end_of_batch(compacted, 0)):
                raise self._no_room()
            if maker.announce:
                maker.announce(work, self._usage)
            await self._begin_batch()
        self._batch_began = _now()
        await self._write_in_portions(work.values)

    async def _measure(self) -> QuotaUsage:
        return await self.measure()

    def _size_of(self, item: PendingValue) -> int:
        return len(item.key) + item.size

    def _fitting(self, items: Sequence[PendingValue]) -> int:
        """Return how many of these values the next portion takes. At least one is tried, however large."""
        sizes = list(self._file_sizes(items))
        max_count = max(1, sum(size <= _MAX_PORTION_BYTES for size in sizes))
        return largest_count_that_fits(
            max_count, lambda number: self._fits(sizes[number - 1], number)
        )

    def _room(self, size: int, items: int) -> float:
        """Return the bytes that can be written, if this batch gains so many `items` of `size` bytes in all."""
        work = self.worklist
        first = self._done - self._written
        end = self._done + items
        # Another client's compaction hides the growth from the measurements.
        written = max(self._grown, work.new_bytes(first, self._done) if work.has_exact_sizes else 0)
        # Which values of the next portion are refused shows only afterwards.
        staying = self._staying_bytes + work.old_bytes(self._done, end)
        return work.writable_bytes(self._usage, first, end, written + size, staying)

    async def _send(self, portion: Sequence[PendingValue]) -> None:
        unwritten = await self.write(portion) or UnwrittenValues()
        for at, value in enumerate(portion, self._done):
            if value.key in unwritten.keys:
                self._staying_bytes += self.worklist.old_bytes(at, at + 1)
            else:
                self._has_written = True
        self._changed_values += unwritten.changed
        self._done += len(portion)
        self._is_defragmented = False

    async def _make_room(self, left: Sequence[PendingValue]) -> bool:
        """End the batch with a compaction. If there is nothing to compact, defragment once, or else raise."""
        # Values were sent, but none of them was stored.
        if self._written and not self._has_written:
            self._drop_empty_batch()
            # Earlier history, or what other clients have written meanwhile, can still need a compaction.
            if not self._fitting(left[:1]):
                await self._begin_batch()
        elif self._written or self._history:
            await self._begin_batch()
        elif self._is_defragmented or not await self._defragment():
            raise self._no_room()
        else:
            self._is_defragmented = True
        return True

    def _drop_empty_batch(self) -> None:
        """Begin the next batch without a compaction, after one that has written none of its values.

        A compaction copies nothing for a value that stays as it is. The old revisions of changed values do
        cause copies, so they join the earlier history.
        """
        self._history += self._changed_values
        self._usage = replace(self._usage, uncompacted_revisions=self._history)
        self._written = 0
        self._grown = 0
        self._batch_began = _now()
        self._reset_batch()

    async def _begin_batch(self) -> None:
        """Compact, measure again, and defragment if that saves batches."""
        last_batch = self._written
        paused_at = _now()
        if self.room_maker.feed:
            await self.worklist.read_other_keys(self.room_maker.feed)
        await self._compact()
        self._reset_batch()
        await self._restart_after_compaction()
        if self._defragmenting_helps and is_worth_defragmenting(
            self.worklist, self._usage, self._done, last_batch
        ):
            self._is_defragmented = await self._defragment()
        if last_batch:
            self._pace.values += last_batch
            self._pace.writing_seconds += paused_at - self._batch_began
            self._pace.pauses += 1
            self._pace.pause_seconds += _now() - paused_at
            self._tell_time_left()
        self._batch_began = _now()

    def _tell_time_left(self) -> None:
        """Forecast the remaining batches, and report their time at the measured pace."""
        work = self.worklist
        maker = self.room_maker
        if not (maker.report_time_left and work.has_exact_sizes and work.has_scanned_all_keys):
            return
        defragments = maker.defragment is not None
        forecast = forecast_batches(work, self._usage, defragments=defragments, first=self._done)
        if not forecast.values_without_room:
            seconds = self._pace.seconds_for(len(work.values) - self._done, forecast.batches)
            maker.report_time_left(forecast.batches, seconds)

    async def _compact(self) -> None:
        """Compact. If no step of the compaction has room, defragment and try again, a few times at most."""
        for attempt in range(_MAX_DEFRAGMENTATIONS + 1):
            try:
                await self.room_maker.compact()
                break
            except ClusterNotHealthy as error:
                if error.reason != "NoRoom" or attempt == _MAX_DEFRAGMENTATIONS:
                    raise
                before = self._usage
                await self._refresh()
                # A compaction's copies may fit into no free page, so its steps can use up the room that a
                # defragmentation has made. Only then can another one help.
                has_used_room = (
                    allowed_file_growth(before) > 0
                    and self._usage.bytes_below_quota < before.bytes_below_quota / 2
                )
                if (attempt and not has_used_room) or not await self._defragment():
                    raise

    async def _defragment(self) -> bool:
        """Have the members defragmented. Return False if that is not allowed, or would not help."""
        before = self._usage
        if self.room_maker.defragment is None or not may_shrink(self.worklist, before, self._done):
            return False
        await self.room_maker.defragment()
        await self._refresh()
        self._defragmenting_helps = self._usage.bytes_below_quota > before.bytes_below_quota
        return True

    def _no_room(self) -> ClusterNotHealthy:
        usage = self._usage
        left = format_count(len(self.worklist.values) - self._done, "value is", "values are")
        remedy = "Delete objects"
        if self.room_maker.defragment is None and may_shrink(self.worklist, usage, self._done):
            remedy = (
                f"Run {'`etcdmaint compact` and ' if self._history else ''}`etcdmaint defrag --all`"
            )
        return ClusterNotHealthy(
            "NoRoom",
            f"etcd has no room, and {left} left to write. {usage.shortage_text}. "
            f"{remedy}, or {usage.enlarge_advice}. Then run this command again.",
        )


def _now() -> float:
    return asyncio.get_running_loop().time()
