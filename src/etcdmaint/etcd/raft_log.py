"""Estimates the size of the raft log that a member keeps, which etcd does not report. Sizes are in bytes.

A member keeps all entries since its last raft snapshot, which comes every --snapshot-count entries. With large
values they can fill its disk, where they lie in the files (segments) of the write-ahead log, and its memory.
Compaction does not help with either. /metrics has two clues: how much the member has logged since its start,
and the size of Go's heap, which holds the latest entries. The estimates here are rough, and made from those.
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
    """The size of a member's log at one scrape."""

    bytes_since_start: int = 0
    """What the member has logged since its process started."""
    bytes_since_snapshot: int = 0
    """The best estimate of what it has logged since its last raft snapshot."""
    max_bytes_since_snapshot: int = 0
    """An upper bound for the same. From 3.6 on, it holds only for a --snapshot-count of up to 10,000."""

    @property
    def excess_wal_bytes(self) -> int:
        """About how much lies on the disk beyond the segments that etcd keeps anyway."""
        return max(0, self.bytes_since_snapshot - STEADY_WAL_BYTES)


@dataclass(frozen=True, slots=True)
class RaftLogCounters:
    """The counters of one scrape. All but `applied_index` start at 0 when the member restarts."""

    wal_bytes: int = 0
    """The bytes that etcd says it has written to the write-ahead log."""
    snapshots: int = 0
    """The number of raft snapshots."""
    process_start_unix_time: float | None = None
    applied_index: int = 0
    puts: int = 0
    put_bytes: int | None = None
    """The bytes that the puts have stored. They serve to correct `wal_bytes`, so they are None from 3.6 on."""

    @property
    def _is_before_3_6(self) -> bool:
        return self.put_bytes is not None

    def estimate_log(self, heap_goal: int, keys: int) -> RaftLog:
        """Return the log of a member with so many `keys`, whose heap may grow to `heap_goal`.

        Go lets the heap grow to twice its live data. So we subtract what the process and the key index take,
        and attribute half of the rest to the log: with few keys, a goal of 2,128 MiB suggests 1,000 MiB.
        """
        logged_bytes = self.bytes_logged_since(RaftLogCounters())
        log_bytes_in_heap = max(0, heap_goal - BASE_MEMORY_BYTES - INDEX_BYTES_PER_KEY * keys) // 2
        if not self.snapshots:
            # Nothing was dropped. A member that has restarted has also read its earlier log into the heap.
            return RaftLog(
                bytes_since_start=logged_bytes,
                bytes_since_snapshot=logged_bytes,
                max_bytes_since_snapshot=max(logged_bytes, log_bytes_in_heap),
            )
        # Before 3.6 the whole log is live data, so it is at most half the goal. Later only the last 5,000 of
        # up to 10,000 entries are, so the log can be twice as large.
        max_log_bytes = heap_goal // 2 if self._is_before_3_6 else heap_goal
        return RaftLog(
            bytes_since_start=logged_bytes,
            bytes_since_snapshot=min(logged_bytes, log_bytes_in_heap),
            max_bytes_since_snapshot=min(logged_bytes, max_log_bytes),
        )

    def bytes_logged_since(self, last: RaftLogCounters) -> int:
        """Return the bytes by which the log has grown since the scrape `last`.

        Before 3.6, `wal_bytes` counts an entry a second time if it passes through the write buffer. So there we
        start from what the puts have stored, and believe only as much of the rest as the entries can explain.
        For example, if 1,000 puts stored 100 MB and etcd counted 200 MB, the log has grown by 100.256 MB.
        """
        counted_bytes = self.wal_bytes - last.wal_bytes
        if not self._is_before_3_6:
            return counted_bytes
        stored_bytes = max(0, (self.put_bytes or 0) - (last.put_bytes or 0))
        entries = max(0, self.applied_index - last.applied_index)
        entries_without_put = max(0, entries - (self.puts - last.puts))
        # Such an entry may be a failed transaction, which logs a value without storing it. We allow it twice
        # the mean size of an entry.
        bytes_without_put = 2 * entries_without_put * counted_bytes // max(entries, 1)
        explicable_bytes = entries * _ENTRY_BYTES + bytes_without_put
        # An entry is stored after it is logged, so between two scrapes more can be stored than logged.
        unstored_bytes = max(0, counted_bytes - stored_bytes)
        return stored_bytes + min(unstored_bytes, explicable_bytes)
