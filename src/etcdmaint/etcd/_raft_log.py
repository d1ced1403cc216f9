"""Describes the raft log that a member keeps: what it has logged since its last raft snapshot.

On the disk, that is the write-ahead log, in files called *segments*. Only a raft snapshot, which comes every
--snapshot-count entries, lets etcd remove old ones. `_log_counter` derives a `RaftLog` from successive
`LogReading`s of /metrics. Sizes are in bytes.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, field

from etcdmaint.etcd._local_disk import SEGMENT

OPEN_SEGMENTS = 2
FULL_SEGMENTS = 4
"""etcd allocates the open segment and the next one in advance, and keeps at least four full ones."""
STEADY_SEGMENTS = OPEN_SEGMENTS + FULL_SEGMENTS
FULL_SEGMENT = SEGMENT * 103 // 100
"""A segment is cut after the entry that passes its size, so it holds a little more."""
STEADY_LOG = FULL_SEGMENTS * FULL_SEGMENT
# What an entry takes in addition to its keys and values.
_ENTRY_BYTES = 256


@dataclass(frozen=True, slots=True)
class LogForecast:
    """How long the log gets with writes like the present ones. What is not known is infinite.

    `assumed` may rest on a default --snapshot-count, and `seen` only on the member's own snapshots. Both
    include `until_purged`: what is logged between a snapshot and the removal of the segments before it.
    """

    assumed: float = math.inf
    seen: float = math.inf
    until_purged: float = math.inf


@dataclass(frozen=True, slots=True)
class RaftLog:
    """A member's log at one reading.

    `logged` is all that was counted, and only grows. `counted` is the part that follows the last snapshot.
    `released` came before that snapshot, and may still be on the disk. If the snapshot came before the first
    reading, the count begins at that reading, and `mean` is what the member has logged between two snapshots on
    average.
    """

    logged: int = 0
    counted: int = 0
    mean: int = 0
    released: int = 0
    unplaced: int = 0
    """Bytes outside `counted` that may also follow the last snapshot, which came between two readings."""
    let_in: int | None = None
    """What was logged since protection first let a writer go on; None if it has not since the last snapshot."""
    forecast: LogForecast = field(default_factory=LogForecast, compare=False)

    @property
    def at_most(self) -> int:
        """The most bytes that may follow the last snapshot."""
        return self.counted + self.unplaced

    @property
    def piled_up(self) -> int:
        """What is known to lie on the disk beyond the segments that etcd keeps anyway."""
        return max(0, self.counted + self.released - STEADY_LOG)


@dataclass(frozen=True, slots=True)
class LogReading:
    """The counters of one scrape: bytes `logged`, `snapshots` and `puts` since the process `started`.

    `index` is the last applied entry. `stored` is the bytes of the puts. It is set only for releases whose
    `logged` counts some bytes twice.
    """

    logged: int = 0
    snapshots: int = 0
    started: float | None = None
    index: int = 0
    puts: int = 0
    stored: int | None = None

    def mean_put(self, put_bytes: int | None) -> int:
        """Return what the log has grown by for each of the `puts`, which have `put_bytes`; 0 without any.

        Refused writes are logged too, and are no puts. So only the puts' own bytes count.
        """
        logged = self.logged_since(LogReading())
        if put_bytes is not None:
            logged = min(logged, put_bytes + self.puts * _ENTRY_BYTES)
        return logged // self.puts if self.puts else 0

    def logged_since(self, last: LogReading) -> int:
        """Return the bytes by which the log has grown since the reading `last`.

        Before 3.6, etcd counts an entry a second time if it passes through the buffer, so the stored values
        are counted instead. An entry without one may be a failed transaction, and counts as two of the mean.
        """
        counted = self.logged - last.logged
        if self.stored is None:
            return counted
        stored = max(0, self.stored - (last.stored or 0))
        entries = max(0, self.index - last.index)
        without_put = max(0, entries - self.puts + last.puts)
        # The most that the log can have apart from the stored values: each entry's overhead, and the entries
        # without a put.
        others = entries * _ENTRY_BYTES + 2 * without_put * counted // max(entries, 1)
        # An entry is stored after it is logged, so one span can store more than it logs.
        return stored + min(max(0, counted - stored), others)
