"""Decides when a rewrite has the members defragmented, and predicts its batches by the same rules. Pure.

A *rewrite* stores values again, compressed or uncompressed. Each new value takes room before a compaction frees
the old one. So in a nearly full etcd it writes in *batches*, with a compaction after each. `batches` carries
that out, and the commands print the prediction before they ask. `done` is the number of values written so far.

All sizes are bytes. `usage.bytes_below_quota` is by how much the file is below the quota, so `quota - spare` is its size.
`allowed_file_growth` is by how much it may still grow. `work.defragmented(done)` is its size after a defragmentation at
that point, and `work.end_of_batch(usage, first)` the index after the last value that fits into a batch.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

from etcdmaint.health.room.fit import QuotaUsage, allowed_file_growth
from etcdmaint.quantities import format_duration
from etcdmaint.rollout.rewrite.worklist import Worklist

# Any further batches are assumed to be like the simulated ones.
_MAX_SIMULATED_BATCHES: Final = 100


def may_shrink(work: Worklist, usage: QuotaUsage, done: int) -> bool:
    """Return whether a defragmentation may make the file smaller.

    It need not, because it packs some values less tightly than writes do.
    """
    return work.defragmented(done) < usage.quota - usage.bytes_below_quota


def is_worth_defragmenting(
    work: Worklist, usage: QuotaUsage, done: int, last_batch: int = 0
) -> bool:
    """Return whether a defragmentation more than doubles the room, while over two batches are left.

    `usage` is that of a compacted etcd. Where the new sizes are only upper bounds, the batches that are left
    are estimated from the number of values in the `last_batch`.
    """
    shrunk = replace(
        usage, bytes_below_quota=usage.quota - max(usage.in_use, work.defragmented(done))
    )
    if allowed_file_growth(shrunk) <= max(0, 2 * allowed_file_growth(usage)):
        return False
    if not work.is_exact:
        return len(work.values) - done > 2 * last_batch > 0
    return work.end_of_batch(usage, work.end_of_batch(usage, done)) < len(work.values)


@dataclass(frozen=True, slots=True)
class BatchForecast:
    """What a rewrite is expected to take. With 0 `batches`, all fits at once. `left` values find no room."""

    batches: int = 0
    left: int = 0

    def effort(self, history: float) -> str:
        """Return the words after "it takes". Each batch waits `history` seconds for a compaction.

        They give no total time. That is mostly writes and compactions, whose pace only the rewrite shows.
        """
        batches = "1 batch," if self.batches == 1 else f"about {self.batches} batches, each"
        return f"{batches} after a compaction that keeps {format_duration(history)} of history"


@dataclass(slots=True)
class MeasuredPace:
    """The seconds that a rewrite has spent on writing `values`, and on its `pauses` between two batches."""

    values: int = 0
    writing_seconds: float = 0.0
    pauses: int = 0
    pause_seconds: float = 0.0

    def seconds_for(self, values: int, batches: int) -> float:
        """Return the time for so many more values, in so many batches, of which the first begins now."""
        writing = values * self.writing_seconds / self.values
        return writing + (batches - 1) * self.pause_seconds / self.pauses


def forecast_batches(
    work: Worklist, usage: QuotaUsage, *, defragments: bool, first: int = 0
) -> BatchForecast:
    """Simulate the rewrite on a file that grows only by what is written.

    `work` must know all keys of the store. `defragments` says whether the rewrite may defragment. The values
    before `first` are written already.
    """
    if not first and work.fits_at_once(usage):
        return BatchForecast()
    total = len(work.values)
    usage = replace(
        usage, uncompacted_revisions=0, in_use=min(usage.in_use, work.defragmented(first))
    )
    done = first
    batches = 0
    while done < total and batches < _MAX_SIMULATED_BATCHES:
        end = work.end_of_batch(usage, done)
        # `end == done`: not even one value fits.
        is_needed = end == done and may_shrink(work, usage, done)
        if defragments and (is_needed or is_worth_defragmenting(work, usage, done)):
            usage = replace(usage, bytes_below_quota=usage.quota - work.defragmented(done))
            end = work.end_of_batch(usage, done)
        if end == done:
            return BatchForecast(batches, total - done)
        peak = usage.in_use + work.new_bytes(done, end)
        spare = min(usage.bytes_below_quota, usage.quota - peak)
        in_use = usage.in_use + work.defragmented(end) - work.defragmented(done)
        usage = replace(usage, in_use=in_use, bytes_below_quota=spare)
        batches += 1
        done = end
    # Scale up if the simulation has stopped early: 100 batches for a quarter of the values make 400.
    return BatchForecast(batches * (total - first) // (done - first))
