"""Counts a member's raft log from one reading of /metrics to the next, and learns how long it gets. Pure.

etcd reports only how many bytes it has logged, and how many snapshots it has taken. The log's length follows
from the size of an entry (`Pace`) and the entries between two snapshots (`SnapshotCount`). `MetricsFinder`
passes every scrape to the member's `LogCounter`. Sizes are in bytes.

A *segment* is one file of the log, of 64 MB. An *interval* is the entries between two snapshots. Of a
`RaftLog`:

- `logged` is all that was ever counted, and `counted` the part after the last snapshot.
- `unplaced` may lie before or after that snapshot. `at_most` is `counted` and `unplaced` together.
- `released` lies before it, and may still be on the disk.
- `let_in` was logged since quota protection first let a writer go on after that snapshot. *Quota protection*
  is etcdmaint's service that compacts before etcd is full, and makes a full etcd writable again.
"""

from __future__ import annotations

import math
from collections import deque
from dataclasses import dataclass, replace

from etcdmaint.etcd._local_disk import SEGMENT
from etcdmaint.etcd._raft_log import LogForecast, LogReading, RaftLog

# etcd removes the segments before a snapshot within so many seconds.
_PURGE_SECONDS = 30.0
# The defaults of --snapshot-count: from 3.6 on and with kubeadm, and before 3.6.
_USUAL_COUNT = 10_000
_OLD_COUNT = 100_000
# A snapshot comes after a whole batch of entries, and so a little late.
_LATE = 1.1
# Seconds by which the start of one process differs between scrapes, since it is derived from the host's clock.
_SAME_START = 5.0


@dataclass(frozen=True, slots=True)
class SnapshotCount:
    """Bounds for --snapshot-count, the entries between two snapshots, which etcd does not report.

    It is between `least` and `most`; `most` is 0 while no upper bound is known. `before` is the last reading
    before the first snapshot that was seen. `since` is the index of the first reading after the latest
    snapshot.
    """

    before: LogReading
    since: int
    least: int = 0
    most: int = 0

    def after(self, last: LogReading, reading: LogReading) -> SnapshotCount:
        """Return the bounds, narrowed by the next `reading` of the same process."""
        since = self.since if reading.snapshots == last.snapshots else reading.index
        entries = reading.index - self.before.index
        new_snapshots = reading.snapshots - self.before.snapshots
        # So many entries have passed without a snapshot, so the count is at least that.
        least = max(self.least, reading.index - since)
        # Each pair is some entries, and the whole intervals among them. 25,000 entries with three snapshots
        # contain two intervals, so the count is at most 12,500.
        spans = (self.most, 1), (entries, new_snapshots - 1), (reading.index, reading.snapshots)
        bounds = (length // intervals for length, intervals in spans if intervals > 0)
        # etcd also counts a snapshot that it has received from the leader, which makes a bound too low. So drop
        # the bounds that contradict `least`.
        most = min((each for each in bounds if _LATE * each > least), default=0)
        return SnapshotCount(self.before if new_snapshots else reading, since, least, most)

    def assumed(self, reading: LogReading) -> float:
        """Return the lowest default count that fits what was seen, or `most` if lower; else infinity."""
        # `stored` marks a release before 3.6. It has the old default, unless its snapshots are too frequent.
        are_frequent = reading.puts < 3 * _USUAL_COUNT * (reading.snapshots - 1)
        is_old = reading.stored is not None and not are_frequent
        defaults = (_OLD_COUNT,) if is_old else (_USUAL_COUNT, _OLD_COUNT)
        intervals = reading.snapshots - self.before.snapshots + 1
        least = max(self.least, (reading.index - self.before.index) // max(1, intervals))
        return min([self.most or math.inf, *(n for n in defaults if _LATE * n > least)])


@dataclass(frozen=True, slots=True)
class Pace:
    """How fast the log grows: the `size` of an entry (0 if none was seen), and the `rate` in bytes a second."""

    size: int = 0
    rate: int = 0


@dataclass(frozen=True, slots=True)
class LogCheckpoint:
    """What another process needs to continue the count from a `reading`. The sizes are those of `RaftLog`."""

    reading: LogReading
    interval: SnapshotCount
    pace: Pace
    counted: int = 0
    unplaced: int = 0
    let_in: int | None = None

    def is_of(self, reading: LogReading) -> bool:
        """Return whether `reading` is of the same etcd process. A restart or a restore begins another."""
        ours = self.reading.started
        theirs = reading.started
        return ours is not None and theirs is not None and abs(ours - theirs) < _SAME_START


class LogCounter:
    """Counts the log of one member, also through its restarts. `log` is the latest result.

    `note` takes each reading: it detects a restart or a restore, narrows `_interval`, measures the pace, adds
    the new bytes, and forecasts. `count` and `adopt` carry the state from one etcdmaint process to another.

    `_is_pace_known` is False while the size of an entry cannot be trusted: if the member had taken snapshots
    before our first reading, and at the start of a burst of large entries. There is no forecast then. The next
    measurement of the pace sets the flag anew.
    """

    def __init__(self) -> None:
        self.log = RaftLog()
        self._last: LogReading | None = None
        self._last_at = 0.0
        # The last index before a restart, until the member has stored something again; else 0.
        self._index_before_restart = 0
        # The bytes before each recent snapshot, with the time by which etcd has removed them.
        self._released = deque[tuple[float, int]]()
        self._interval = SnapshotCount(LogReading(), 0)
        # The pace is measured over a span of a segment or more: this is its first index, bytes and time.
        self._span = 0, 0, 0.0
        self._paces = deque[Pace](maxlen=2)
        self._is_pace_known = True
        # True until a snapshot is seen or a count is adopted. Until then, the log may be longer than counted.
        self._is_partial = True
        self._bytes_of_all_puts = 0

    @property
    def count(self) -> LogCheckpoint | None:
        """The checkpoint of the last reading; None before the first."""
        if self._last is None:
            return None
        log = self.log
        return LogCheckpoint(
            self._last, self._interval, self._pace, log.counted, log.unplaced, log.let_in
        )

    @property
    def _pace(self) -> Pace:
        """The larger entry size, and the mean rate, of the last two measurements."""
        rates = [each.rate for each in self._paces if each.rate]
        return Pace(max(each.size for each in self._paces), sum(rates) // max(1, len(rates)))

    def note(self, reading: LogReading, now: float, put_bytes: int | None = None) -> RaftLog:
        """Record a reading, and return the log. `put_bytes` are those of its puts, if they are known."""
        # `is_first`: the reading is the first of this etcd process, or the process is still replaying its log.
        last = self._last or LogReading()
        log = self.log
        is_first = self._last is None
        # A counter that falls shows a restart. Another start time alone does not: it moves with the host's
        # clock.
        if reading.logged < last.logged or reading.snapshots < last.snapshots:
            if reading.started == last.started:
                return log  # Two readings have overtaken each other.
            self._index_before_restart = last.index
            last = LogReading()
            is_first = True
        # A restarted member replays its log before it stores anything. A restored one has a new log.
        is_first |= self._index_before_restart > 0
        if reading.puts:
            # It stores again, at a lower index than before: it was restored.
            if reading.index < self._index_before_restart:
                log = RaftLog(log.logged)
            self._index_before_restart = 0
        added = reading.logged_since(last)
        if is_first:
            # Keep the upper bound. A restart seldom raises --snapshot-count, and later entries then show that.
            self._interval = SnapshotCount(reading, reading.index, most=self._interval.most)
            self._span = reading.index, log.logged + added, now
            if not self._paces:
                self._paces.append(Pace(reading.mean_put(put_bytes)))
                self._is_pace_known = not reading.snapshots
        elif added >= SEGMENT:
            # A whole segment came since the last reading: measure the pace over that span alone.
            self._span = last.index, log.logged, self._last_at
        self._interval = self._interval.after(last, reading)
        self._measure_pace(reading, log.logged + added, now)
        self._last = reading
        self._last_at = now
        self._bytes_of_all_puts = reading.puts * reading.mean_put(put_bytes)
        if snapshots := reading.snapshots - last.snapshots:
            log = self._after_snapshots(log, added, snapshots, were_seen=last.logged > 0)
        else:
            let_in = None if log.let_in is None else log.let_in + added
            log = replace(
                log, logged=log.logged + added, counted=log.counted + added, let_in=let_in
            )
        while self._released and self._released[0][0] <= now:
            self._released.popleft()
        released = sum(size for _, size in self._released)
        self.log = replace(log, released=released, forecast=self._forecast(reading, log))
        return self.log

    def _after_snapshots(
        self, log: RaftLog, added: int, snapshots: int, *, were_seen: bool
    ) -> RaftLog:
        """Return the log after new snapshots. The last of them lies anywhere among the bytes that were `added`.

        They are assumed to be evenly spaced: with one snapshot in 100 MB, 50 MB are `counted`, and up to 50 MB
        are `unplaced`. `were_seen` is False at an etcd process's first reading, whose snapshots may be long
        past.
        """
        share = added // (snapshots + 1)
        self._released.append((self._last_at + _PURGE_SECONDS, log.counted + share * were_seen))
        if not were_seen:
            return RaftLog(log.logged + added, mean=share)
        self._is_partial = False
        # No more than one interval's bytes can follow the last snapshot. This is 0 if they are not known.
        interval = self._interval.most * self._pace.size * self._is_pace_known
        unplaced = max(0, min(added, interval or added) - share)
        return RaftLog(log.logged + added, counted=share, unplaced=unplaced)

    def _measure_pace(self, reading: LogReading, logged: int, now: float) -> None:
        """Measure the pace once the log has grown by a segment, and begin the next span."""
        first_index, logged_before, began = self._span
        if (grown := logged - logged_before) >= SEGMENT:
            entries = max(1, reading.index - first_index)
            pace = Pace(grown // entries, int(grown / max(1.0, now - began)))
            # In a new burst of large entries, up to one interval of small ones may lower the mean size. So
            # trust it only if the span has over two intervals.
            is_new_burst = grown >= 3 * SEGMENT and pace.size > 2 * self._pace.size
            self._is_pace_known = not is_new_burst or entries > 2 * self._interval.assumed(reading)
            self._paces.append(pace)
            self._span = reading.index, logged, now

    def _forecast(self, reading: LogReading, log: RaftLog) -> LogForecast:
        """Predict how long the log gets until the next snapshot has freed it. Unknown while the pace is."""
        if not (self._is_pace_known and self._pace.size):
            return LogForecast()
        interval = self._interval
        pace = self._pace
        until_purged = _PURGE_SECONDS * pace.rate

        def longest(count: float) -> float:
            size = pace.size
            entries_to_go = max(0, count - (reading.index - interval.since))
            return max(log.at_most, log.counted + entries_to_go * size, count * size) + until_purged

        return LogForecast(
            longest(interval.assumed(reading)), longest(interval.most or math.inf), until_purged
        )

    def begin_to_let_in(self) -> None:
        """Count what follows as `RaftLog.let_in`, until the next snapshot."""
        self.log = replace(self.log, let_in=0)

    def _is_pace_plausible(self, earlier: LogCheckpoint) -> bool:
        """Return whether a checkpoint's pace can be that of puts.

        etcdmaint 0.7.0 stores all refused writes together as the size of one entry. A pace without a rate is a
        mean put, and so no larger than all puts together.
        """
        size = earlier.pace.size
        is_measured = earlier.pace.rate > 0
        return (
            earlier.reading.puts > 0
            and size > 0
            and (is_measured or size <= self._bytes_of_all_puts)
        )

    def adopt(self, earlier: LogCheckpoint) -> None:
        """Continue from the checkpoint of another process, if that knows more than this counter.

        If a snapshot has come since, its sizes are void, and its reading only limits what can have been logged.
        """
        last = self._last
        earlier_reading = earlier.reading
        if not (last and earlier.is_of(last)):
            return
        if earlier_reading.logged > last.logged or earlier_reading.snapshots > last.snapshots:
            return
        # Rebuild the other process's counter, and give it our last reading.
        replay = LogCounter()
        replay._last = earlier_reading
        replay._interval = earlier.interval
        replay._span = (earlier_reading.index, 0, -math.inf)
        replay._last_at = -math.inf
        if self._is_pace_plausible(earlier):
            replay._paces.append(earlier.pace)
        else:
            replay._paces.append(self._pace)
            replay._is_pace_known = self._is_pace_known
        replay.log = RaftLog(
            counted=earlier.counted, unplaced=earlier.unplaced, let_in=earlier.let_in
        )
        theirs = replay.note(last, self._last_at)
        log = self.log
        # Our count began after the last snapshot, and theirs covers at least as much: take theirs.
        if self._is_partial and theirs.at_most >= log.at_most:
            counted = theirs.counted if earlier_reading.snapshots == last.snapshots else log.counted
            log = replace(log, counted=counted, unplaced=theirs.at_most - counted)
            self._is_partial = False
            self._interval = replay._interval
            if len(self._paces) == 1:
                self._paces = replay._paces
                self._is_pace_known = replay._is_pace_known
        if theirs.let_in is not None:
            log = replace(log, let_in=max(theirs.let_in, log.let_in or 0))
        self.log = replace(log, forecast=self._forecast(last, log))


class LogCounters(dict[int, LogCounter]):
    """Owns the counts of one cluster, by member ID. All connections to that cluster share it."""

    def __missing__(self, member_id: int) -> LogCounter:
        return self.setdefault(member_id, LogCounter())
