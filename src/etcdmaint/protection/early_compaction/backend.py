"""Reads from /metrics what Status does not show: compactions, snapshots and the bytes written.

`Prevention` uses that to time its compactions. Where /metrics cannot be read, it has only its own measurements.

A *snapshot* here is a backup, or a copy of the file on its way to another member. While one is read, a
compaction frees no page. Some etcd releases do not count every call in /metrics (`misses_calls`), and so can
hide one. A *step* is one of several small compactions in a row.
"""

from __future__ import annotations

import asyncio
import math
from collections import Counter, deque
from collections.abc import Iterable

from etcdmaint.clock import Clock
from etcdmaint.compaction.steps.step_size import (
    BUSY_SECONDS_PER_REVISION,
    IDLE_SECONDS_PER_REVISION,
)
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.backups import BackupState, backup_state, combined_backup_state
from etcdmaint.storage.usage import file_bytes

# Seconds.
_TIMEOUT = 1.0
_INTERVAL = 1.0
_RETRY = 10.0
_LONGEST_RATE_SPAN = 60.0
# While steps follow each other, /metrics is read at least twice in this time.
_JUST_WRITTEN = 5.0
# The last compaction counts however old it is.
_REMEMBERED_COMPACTIONS = 6
_REMEMBERED_SECONDS = 900.0
_SMALLEST_REVISION = 100  # bytes of the file


class BackendMetrics:
    """The latest readings of one cluster. `written_bytes_per_second` is in bytes of the file a second."""

    def __init__(self, clock: Clock) -> None:
        self.written_bytes_per_second: float | None = None
        self._clock = clock
        self._readings: dict[int, tuple[float, MemberMetrics]] = {}
        self._due: dict[int, float] = {}
        self._ever_read = set[int]()
        self._durations = deque[tuple[float, float]](maxlen=_REMEMBERED_COMPACTIONS)
        # For how many more readings each member's sizes may show a compaction.
        self._copying = Counter[int]()
        # When the last duration was remembered, and whether one of our own compactions has been timed.
        self._latest_at = 0.0
        self._timed = False
        # The latest time after which a put is known to have come.
        self._written_after = -math.inf

    @property
    def has_readings(self) -> bool:
        """Whether the /metrics of any member were read at the last attempt."""
        return bool(self._readings)

    @property
    def keys(self) -> int:
        """The number of keys; 0 if it is not known."""
        return max((metrics.keys or 0 for _, metrics in self._readings.values()), default=0)

    @property
    def puts(self) -> int:
        """The most puts that a member has applied since it started."""
        return max((metrics.puts or 0 for _, metrics in self._readings.values()), default=0)

    def metrics(self, member_id: int) -> MemberMetrics | None:
        """Return the latest reading of a member."""
        return self._readings[member_id][1] if member_id in self._readings else None

    def backup(self, member_id: int) -> BackupState:
        """Return whether a backup is being read from a member: yes, no or unknown.

        All members commit what clients write, so a recent put on any of them counts as a commit of this one.
        """
        is_written = self._clock.monotonic() - self._written_after <= _JUST_WRITTEN
        return backup_state(self.metrics(member_id), after_commit=is_written)

    def backup_among(self, member_ids: Iterable[int]) -> BackupState:
        """Return whether a backup is being read from any of these members.

        Members whose /metrics was never read are left out, because k3s serves it only on each member's host.
        """
        return combined_backup_state(map(self.backup, self._ever_read.intersection(member_ids)))

    def may_be_serving_backup(self, member_id: int) -> bool:
        """Whether a member's metrics would not rule out a backup, even if it had just committed."""
        metrics = self.metrics(member_id)
        return (
            metrics is not None and backup_state(metrics, after_commit=True) is not BackupState.NO
        )

    def is_or_was_just_compacting(self, member_id: int) -> bool:
        """Whether a compaction of any client runs on a member, or has just ended."""
        return self._copying[member_id] > 0

    def compaction_seconds(self, status: MemberStatus, keys: int) -> float:
        """Estimate the seconds of the next compaction.

        That is the slowest of the recent ones, or the time to walk all keys and revisions if that is longer.
        """
        metrics = self.metrics(status.header.member_id)
        history = 0
        if metrics and metrics.compacted_revision is not None:
            revisions = status.header.revision - metrics.compacted_revision
            history = min(revisions, status.db_size_in_use // _SMALLEST_REVISION)
        # Assume a busy machine until one of our own compactions has been timed.
        seconds_per_revision = (
            IDLE_SECONDS_PER_REVISION if self._timed else BUSY_SECONDS_PER_REVISION
        )
        since = min(self._clock.monotonic() - _REMEMBERED_SECONDS, self._latest_at)
        return max(
            [
                (keys + history) * seconds_per_revision,
                *(took for at, took in self._durations if at >= since),
            ]
        )

    def note_compaction(self, seconds: float) -> None:
        """Remember how long one compaction took."""
        self._remember(seconds)
        self._timed = True

    def _remember(self, seconds: float) -> None:
        self._latest_at = self._clock.monotonic()
        self._durations.append((self._latest_at, seconds))

    async def read(self, cluster: ClusterClient, member_ids: Iterable[int]) -> None:
        """Read these members' /metrics, each at most once a second. Takes a second at most; never raises."""
        now = self._clock.monotonic()
        due = [each for each in member_ids if now >= self._due.get(each, -math.inf)]
        responses = await asyncio.gather(*(cluster.metrics(each, timeout=_TIMEOUT) for each in due))
        now = self._clock.monotonic()
        for member_id, metrics in zip(due, responses, strict=True):
            self._due[member_id] = now + (_INTERVAL if metrics else _RETRY)
            previous_at, before = self._readings.pop(member_id, (-math.inf, MemberMetrics()))
            if metrics is None:
                self.written_bytes_per_second = (
                    self.written_bytes_per_second if self._readings else None
                )
                continue
            self._readings[member_id] = now, metrics
            self._ever_read.add(member_id)
            # A restart has reset the counters.
            if before.process_start_unix_time != metrics.process_start_unix_time:
                previous_at = -math.inf
                before = MemberMetrics()
            self._compare(before, metrics, now - previous_at)
            if metrics.puts != before.puts:
                self._written_after = max(self._written_after, previous_at)
            self._copying[member_id] -= 1
            # A compaction is running, or the count of compactions has changed since the last reading.
            if metrics.is_compacting or before.compactions not in (None, metrics.compactions):
                self._copying[member_id] = 2  # etcd counts a compaction before its last commit

    def _compare(self, before: MemberMetrics, after: MemberMetrics, seconds: float) -> None:
        """Derive the write rate, and the duration of any compactions, from two readings of a member."""
        if (compactions := (after.compactions or 0) - (before.compactions or 0)) > 0:
            took = (after.compaction_seconds or 0) - (before.compaction_seconds or 0)
            self._remember(took / compactions)
        self.written_bytes_per_second = None
        if seconds < _LONGEST_RATE_SPAN and after.put_bytes is not None:
            puts = max(1, (after.puts or 0) - (before.puts or 0))
            written = max(0, after.put_bytes - (before.put_bytes or 0))
            self.written_bytes_per_second = puts * file_bytes(written // puts) / seconds
