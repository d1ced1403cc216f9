"""Describes the raft log that a member keeps: what it has logged since its last raft snapshot.

On the disk, that is the write-ahead log, in files called *segments*. Only a raft snapshot, which comes every
--snapshot-count entries, lets etcd remove old ones. etcd does not report the length of the log. One
`LogReading` of /metrics gives an estimate and a bound, because the latest entries are in Go's heap too.
Sizes are in bytes.
"""

from __future__ import annotations

from dataclasses import dataclass

SEGMENT = 64_000_000
"""The bytes that etcd allocates for each file of its write-ahead log."""
OPEN_SEGMENTS = 2
FULL_SEGMENTS = 4
"""etcd allocates the open segment and the next one in advance, and keeps at least four full ones."""
STEADY_SEGMENTS = OPEN_SEGMENTS + FULL_SEGMENTS
FULL_SEGMENT = SEGMENT * 103 // 100
"""A segment is cut after the entry that passes its size, so it holds a little more."""
STEADY_LOG = FULL_SEGMENTS * FULL_SEGMENT
ENTRIES_FOR_FOLLOWERS = 5100
"""etcd keeps 5,000 entries in memory for slow followers. From 3.6 on, it drops the others after every 100."""
PROCESS_MEMORY = 128 << 20
KEY_MEMORY = 512
"""What a member takes of the memory apart from its log: for the process, and for the index of one key."""
# What an entry takes in addition to its keys and values.
_ENTRY_BYTES = 256


@dataclass(frozen=True, slots=True)
class RaftLog:
    """A member's log at one reading.

    The member has `logged` so much since its start. About `length` bytes follow its last snapshot, and
    `at_most` so many. From 3.6 on, that bound holds for a --snapshot-count of up to 10,000.
    """

    logged: int = 0
    length: int = 0
    at_most: int = 0

    @property
    def piled_up(self) -> int:
        """About how much lies on the disk beyond the segments that etcd keeps anyway."""
        return max(0, self.length - STEADY_LOG)


@dataclass(frozen=True, slots=True)
class LogReading:
    """The counters of one scrape: bytes `logged`, `snapshots` and `puts` since the process `started`.

    `index` is the last applied entry. `stored` is the bytes of the puts. It is set only before 3.6, where
    `logged` counts some bytes twice.
    """

    logged: int = 0
    snapshots: int = 0
    started: float | None = None
    index: int = 0
    puts: int = 0
    stored: int | None = None

    def log(self, heap_goal: int, keys: int) -> RaftLog:
        """Return the log of a member with so many `keys`, whose heap may grow to `heap_goal`.

        Go lets the heap grow to twice its live data. That data has the whole log before 3.6, and later the
        last 5,000 entries, which are at least half of it.
        """
        logged = self.logged_since(LogReading())
        in_heap = max(0, heap_goal - PROCESS_MEMORY - KEY_MEMORY * keys) // 2
        if not self.snapshots:
            # Nothing was dropped. A member that has restarted has also read its earlier log into the heap.
            return RaftLog(logged, logged, max(logged, in_heap))
        bound = heap_goal if self.stored is None else heap_goal // 2
        return RaftLog(logged, min(logged, in_heap), min(logged, bound))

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
