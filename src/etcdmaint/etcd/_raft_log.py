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
# What an entry takes beside its keys and values, and etcd's default --max-request-bytes.
_ENTRY_BYTES, _LARGEST_ENTRY = 256, 3 << 19


@dataclass(frozen=True, slots=True)
class RaftLog:
    """A member's log at one reading.

    `logged` only grows, and `counted` of it is known to follow the last snapshot. That snapshot fell between
    two readings, or before the first. `guessed` is the part in between, as the mean of the intervals there.
    `released` came before the snapshot, and may still be on the disk.
    """

    logged: int = 0
    counted: int = 0
    guessed: int = 0
    released: int = 0

    @property
    def held(self) -> int:
        """What follows the last snapshot, as far as that can be told."""
        return self.counted + self.guessed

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

        Before 3.6, etcd counts an entry a second time if it passes through the buffer. The log then has no
        more than the values that were stored, and the largest request for each entry that stored none.
        """
        counted = self.logged - last.logged
        if self.stored is None:
            return counted
        stored, entries = max(0, self.stored - (last.stored or 0)), max(0, self.index - last.index)
        others = entries * _ENTRY_BYTES + max(0, entries - self.puts + last.puts) * _LARGEST_ENTRY
        # An entry is stored after it is logged, so one span can store more than it logs.
        return stored + min(max(0, counted - stored), others)


class LogCounter:
    """Follows one member, also through its restarts."""

    def __init__(self) -> None:
        self._last: LogReading | None = None
        self._log = RaftLog()
        self._released = deque[tuple[float, int]]()

    def note(self, reading: LogReading, now: float) -> RaftLog:
        """Take in a reading, and return the log."""
        last, log = self._last or LogReading(), self._log
        # Another start alone proves no restart: that time moves with the host's clock.
        if reading.logged < last.logged or reading.snapshots < last.snapshots:
            if reading.started == last.started:
                return log  # Two readings have overtaken each other.
            if reading.index < last.index:
                log = RaftLog(log.logged)  # It was restored, and has a new log.
            last = LogReading()
        added = reading.logged_since(last)
        counted, guessed = log.counted + added, log.guessed
        if snapshots := reading.snapshots - last.snapshots:
            counted, guessed = 0, added // (snapshots + 1)
            if last.logged:
                self._released.append((now + _PURGE_SECONDS, log.held + guessed))
        while self._released and self._released[0][0] <= now:
            self._released.popleft()
        released = sum(size for _, size in self._released)
        self._last, self._log = reading, RaftLog(log.logged + added, counted, guessed, released)
        return self._log


@lru_cache(maxsize=4096)
def counter_of(address: Endpoint, member_id: int | None) -> LogCounter:
    """Return the counter of a member. Clusters from one manifest have the same member IDs."""
    return LogCounter()
