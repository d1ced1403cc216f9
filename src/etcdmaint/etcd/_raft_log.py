"""Counts the raft log that a member holds: what it has logged since its last raft snapshot.

etcd reports only how many bytes it has logged, and how many snapshots it has taken. So the count is kept
from one reading of /metrics to the next, for all connections of this process. Sizes are in bytes.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass
from functools import lru_cache

from etcdmaint.etcd._local_disk import SEGMENT
from etcdmaint.etcd.endpoint import Endpoint

OPEN_SEGMENTS, FULL_SEGMENTS = 2, 4
"""etcd allocates the open segment and the next one in advance, and keeps at least four full ones."""
STEADY_SEGMENTS = OPEN_SEGMENTS + FULL_SEGMENTS
FULL_SEGMENT = SEGMENT * 103 // 100
"""A segment is cut after the entry that passes its size, so it holds a little more."""
STEADY_LOG = FULL_SEGMENTS * FULL_SEGMENT
# etcd removes the segments before a snapshot within so many seconds.
_PURGE_SECONDS = 30.0
# What an entry takes beside its keys and values.
_ENTRY_BYTES = 256


@dataclass(frozen=True, slots=True)
class RaftLog:
    """A member's log at one reading.

    `logged` only grows, and `counted` of it follows the last snapshot. `released` came before that, and may
    still be on the disk. If the snapshot came before the first reading, the count begins there, and `mean` is
    what the member has logged between two snapshots on average.
    """

    logged: int = 0
    counted: int = 0
    mean: int = 0
    released: int = 0

    @property
    def piled_up(self) -> int:
        """What is known to lie on the disk beyond the segments that etcd keeps anyway."""
        return max(0, self.counted + self.released - STEADY_LOG)


@dataclass(frozen=True, slots=True)
class LogReading:
    """One page's counters of the bytes `logged`, the `snapshots` and the `puts`, since the process `started`.

    `index` is the last applied entry. `stored` are the bytes of the puts, if `logged` has some bytes twice.
    """

    logged: int = 0
    snapshots: int = 0
    started: float | None = None
    index: int = 0
    puts: int = 0
    stored: int | None = None

    def logged_since(self, last: LogReading) -> int:
        """Return what the log has grown by.

        Before 3.6, etcd counts an entry a second time if it passes through the buffer, so the stored values
        are counted instead. An entry without one may be a failed transaction, and counts as two of the mean.
        """
        counted = self.logged - last.logged
        if self.stored is None:
            return counted
        stored, entries = max(0, self.stored - (last.stored or 0)), max(0, self.index - last.index)
        without_put = max(0, entries - self.puts + last.puts)
        others = entries * _ENTRY_BYTES + 2 * without_put * counted // max(entries, 1)
        # An entry is stored after it is logged, so one span can store more than it logs.
        return stored + min(max(0, counted - stored), others)


class LogCounter:
    """Follows one member, also through its restarts."""

    def __init__(self) -> None:
        self._last: LogReading | None = None
        self._log = RaftLog()
        self._index_before = 0
        self._released = deque[tuple[float, int]]()

    def note(self, reading: LogReading, now: float) -> RaftLog:
        """Take in a reading, and return the log."""
        last, log = self._last or LogReading(), self._log
        # Another start alone proves no restart: that time moves with the host's clock.
        if reading.logged < last.logged or reading.snapshots < last.snapshots:
            if reading.started == last.started:
                return log  # Two readings have overtaken each other.
            self._index_before, last = last.index, LogReading()
        # A restarted member replays its log before it stores anything. A restored one has a new log.
        if reading.puts:
            if reading.index < self._index_before:
                log = RaftLog(log.logged)
            self._index_before = 0
        added = reading.logged_since(last)
        counted, mean = log.counted + added, log.mean
        if snapshots := reading.snapshots - last.snapshots:
            share = added // (snapshots + 1)
            counted, mean = (share, 0) if last.logged else (0, share)
            self._released.append((now + _PURGE_SECONDS, log.counted + counted))
        while self._released and self._released[0][0] <= now:
            self._released.popleft()
        released = sum(size for _, size in self._released)
        self._last, self._log = reading, RaftLog(log.logged + added, counted, mean, released)
        return self._log


@lru_cache(maxsize=4096)
def counter_of(address: Endpoint, member_id: int | None) -> LogCounter:
    """Return the counter of a member. Clusters from one manifest have the same member IDs."""
    return LogCounter()
