"""Describes the raft log that a member keeps: what it has logged since its last raft snapshot.

On the disk, that is the write-ahead log, in files called *segments*. Only a raft snapshot, which comes every
--snapshot-count entries, lets etcd remove old ones. etcd does not report the length of the log. One
`RaftLogCounters` of /metrics gives an estimate and a bound, because the latest entries are in Go's heap too.
Sizes are in bytes.
"""

from __future__ import annotations

from dataclasses import dataclass

WAL_SEGMENT_BYTES = 64_000_000
"""The bytes that etcd allocates for each file of its write-ahead log."""
OPEN_SEGMENTS = 2
FULL_SEGMENTS = 4
"""etcd allocates the open segment and the next one in advance, and keeps at least four full ones."""
STEADY_SEGMENTS = OPEN_SEGMENTS + FULL_SEGMENTS
FULL_WAL_SEGMENT_BYTES = WAL_SEGMENT_BYTES * 103 // 100
"""A segment is cut after the entry that passes its size, so it holds a little more."""
STEADY_WAL_BYTES = FULL_SEGMENTS * FULL_WAL_SEGMENT_BYTES
ENTRIES_FOR_FOLLOWERS = 5100
"""etcd keeps 5,000 entries in memory for slow followers. From 3.6 on, it drops the others after every 100."""
BASE_MEMORY_BYTES = 128 << 20
INDEX_BYTES_PER_KEY = 512
"""What a member takes of the memory apart from its log: for the process, and for the index of one key."""
# What an entry takes in addition to its keys and values.
_ENTRY_BYTES = 256


@dataclass(frozen=True, slots=True)
class RaftLog:
    """A member's log at one reading.

    The member has `bytes_since_start` so much since its start. About `bytes_since_snapshot` bytes follow its
    last snapshot, and `max_bytes_since_snapshot` so many.
    From 3.6 on, that bound holds for a --snapshot-count of up to 10,000.
    """

    bytes_since_start: int = 0
    bytes_since_snapshot: int = 0
    max_bytes_since_snapshot: int = 0

    @property
    def excess_wal_bytes(self) -> int:
        """About how much lies on the disk beyond the segments that etcd keeps anyway."""
        return max(0, self.bytes_since_snapshot - STEADY_WAL_BYTES)


@dataclass(frozen=True, slots=True)
class RaftLogCounters:
    """The counters of one scrape: bytes `wal_bytes`, `snapshots` and `puts` since the process
    `process_start_unix_time`.

    `applied_index` is the last applied entry. `put_bytes` is the bytes of the puts. It is set only
    before 3.6, where `wal_bytes` counts some bytes twice.
    """

    wal_bytes: int = 0
    snapshots: int = 0
    process_start_unix_time: float | None = None
    applied_index: int = 0
    puts: int = 0
    put_bytes: int | None = None

    def estimate_log(self, heap_goal: int, keys: int) -> RaftLog:
        """Return the log of a member with so many `keys`, whose heap may grow to `heap_goal`.

        Go lets the heap grow to twice its live data. That data has the whole log before 3.6, and later the
        last 5,000 entries, which are at least half of it.
        """
        logged = self.bytes_logged_since(RaftLogCounters())
        in_heap = max(0, heap_goal - BASE_MEMORY_BYTES - INDEX_BYTES_PER_KEY * keys) // 2
        if not self.snapshots:
            # Nothing was dropped. A member that has restarted has also read its earlier log into the heap.
            return RaftLog(logged, logged, max(logged, in_heap))
        bound = heap_goal if self.put_bytes is None else heap_goal // 2
        return RaftLog(logged, min(logged, in_heap), min(logged, bound))

    def bytes_logged_since(self, last: RaftLogCounters) -> int:
        """Return the bytes by which the log has grown since the reading `last`.

        Before 3.6, etcd counts an entry a second time if it passes through the buffer, so the stored values
        are counted instead. An entry without one may be a failed transaction, and counts as two of the mean.
        """
        counted = self.wal_bytes - last.wal_bytes
        if self.put_bytes is None:
            return counted
        stored = max(0, self.put_bytes - (last.put_bytes or 0))
        entries = max(0, self.applied_index - last.applied_index)
        without_put = max(0, entries - self.puts + last.puts)
        # The most that the log can have apart from the stored values: each entry's overhead, and the entries
        # without a put.
        others = entries * _ENTRY_BYTES + 2 * without_put * counted // max(entries, 1)
        # An entry is stored after it is logged, so one span can store more than it logs.
        return stored + min(max(0, counted - stored), others)
