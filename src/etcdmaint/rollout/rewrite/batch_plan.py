"""Decides when a rewrite has the members defragmented, and predicts its batches by the same rules. Pure.

A *rewrite* stores values again, compressed or uncompressed. Each new value takes room before a compaction frees
the old one. So in a nearly full etcd it writes in *batches*, with a compaction after each. `batches` carries
that out, and the commands print the prediction before they ask.
`values_written` is the number of values written so far.

All sizes are bytes. `usage.bytes_below_quota` is by how much the file is below the quota, so `quota - spare` is
its size.
`allowed_file_growth` is by how much it may still grow. `worklist.defragmented(done)` is its size after a
defragmentation at that point, and `worklist.end_of_batch(usage, first)` the index after the last value that
fits into a batch.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Final

from etcdmaint.health.room.fit import QuotaUsage, allowed_file_growth
from etcdmaint.quantities import format_duration
from etcdmaint.rollout.rewrite.worklist import Worklist

# Any further batches are assumed to be like the simulated ones.
_MAX_SIMULATED_BATCHES: Final = 100


def may_shrink(worklist: Worklist, usage: QuotaUsage, values_written: int) -> bool:
    """Return whether a defragmentation may make the file smaller.

    It need not, because it packs some values less tightly than writes do.
    """
    return worklist.db_size_after_defrag(values_written) < usage.quota - usage.bytes_below_quota


def is_worth_defragmenting(
    worklist: Worklist, usage: QuotaUsage, values_written: int, last_batch: int = 0
) -> bool:
    """Return whether a defragmentation more than doubles the room, while over two batches are left.

    `usage` is that of a compacted etcd. Where the new sizes are only upper bounds, the batches that are left
    are estimated from the number of values in the `last_batch`.
    """
    shrunk = replace(
        usage,
        bytes_below_quota=usage.quota
        - max(usage.in_use, worklist.db_size_after_defrag(values_written)),
    )
    if allowed_file_growth(shrunk) <= max(0, 2 * allowed_file_growth(usage)):
        return False
    if not worklist.has_exact_sizes:
        return len(worklist.values) - values_written > 2 * last_batch > 0
    return worklist.end_of_batch(usage, worklist.end_of_batch(usage, values_written)) < len(
        worklist.values
    )


@dataclass(frozen=True, slots=True)
class BatchForecast:
    """What a rewrite is expected to take. With 0 `batches`, all fits at once.

    `values_without_room` values find no room.
    """

    batches: int = 0
    values_without_room: int = 0

    def describe_effort(self, history: float) -> str:
        """Return the words after "it takes". Each batch waits `history` seconds for a compaction.

        They give no total time. That is mostly writes and compactions, whose pace only the rewrite shows.
        """
        batches = "1 batch," if self.batches == 1 else f"about {self.batches} batches, each"
        return f"{batches} after a compaction that keeps {format_duration(history)} of history"


@dataclass(slots=True)
class RewriteTimings:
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
    worklist: Worklist, usage: QuotaUsage, *, defragments: bool, first: int = 0
) -> BatchForecast:
    """Simulate the rewrite on a file that grows only by what is written.

    `worklist` must know all keys of the store. `defragments` says whether the rewrite may defragment.
    The values before `first` are written already.
    """
    if not first and worklist.fits_at_once(usage):
        return BatchForecast()
    total = len(worklist.values)
    usage = replace(
        usage,
        uncompacted_revisions=0,
        in_use=min(usage.in_use, worklist.db_size_after_defrag(first)),
    )
    done = first
    batches = 0
    while done < total and batches < _MAX_SIMULATED_BATCHES:
        end = worklist.end_of_batch(usage, done)
        # `end == done`: not even one value fits.
        is_needed = end == done and may_shrink(worklist, usage, done)
        if defragments and (is_needed or is_worth_defragmenting(worklist, usage, done)):
            usage = replace(
                usage, bytes_below_quota=usage.quota - worklist.db_size_after_defrag(done)
            )
            end = worklist.end_of_batch(usage, done)
        if end == done:
            return BatchForecast(batches, total - done)
        peak = usage.in_use + worklist.new_bytes(done, end)
        spare = min(usage.bytes_below_quota, usage.quota - peak)
        in_use = (
            usage.in_use + worklist.db_size_after_defrag(end) - worklist.db_size_after_defrag(done)
        )
        usage = replace(usage, in_use=in_use, bytes_below_quota=spare)
        batches += 1
        done = end
    # Scale up if the simulation has stopped early: 100 batches for a quarter of the values make 400.
    return BatchForecast(batches * (total - first) // (done - first))
