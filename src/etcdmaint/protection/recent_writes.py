"""Works out what the writes that fill etcd cost its raft log, for the rules of `health/room/next_fill.py`.

A process that has watched those writes knows that from its samples. Any other reads the history.
"""

from __future__ import annotations

import asyncio
from collections import deque
from contextlib import aclosing, suppress
from dataclasses import dataclass

from etcdmaint.compaction.manual import read_history
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import KeyValue, MemberStatus
from etcdmaint.health.room.next_fill import CACHE_SECONDS, FillingWrites
from etcdmaint.storage.writes.latest_changes import latest_changes

# Shares of the quota: the latest writes that a mean is taken of, and what is a burst between two samples.
_WINDOW = 0.05
_UNWATCHED = 0.25
_READ_SECONDS = 2.0


@dataclass(slots=True)
class _Mean:
    """A mean over the latest bytes, of which `weight` says how many there were.

    A mean over the latest seconds would forget large entries as soon as their writer pauses among heartbeats.
    """

    value: float = 0.0
    weight: float = 0.0

    def add(self, value: float, weight: float, window: float) -> None:
        if weight > 0:
            self.weight = min(window, self.weight + weight)
            self.value += (value - self.value) * min(1.0, weight / self.weight)


class RecentWrites:
    """Follows the samples of one cluster. `has_seen_filling_writes` says whether they show the writes
    that fill it.
    """

    def __init__(self) -> None:
        self.has_seen_filling_writes = False
        self._revision_size = _Mean()
        self._entries_of_a_revision = _Mean()
        self._rate = _Mean()
        # By /metrics, which also show a failed transaction that is larger than those that succeed.
        self._entry_size = _Mean()
        self._stored_share = _Mean()
        self._status: MemberStatus | None = None
        self._metrics: MemberMetrics | None = None
        # The times and totals of the samples within `CACHE_SECONDS`, and of the one before.
        self._written = deque[tuple[float, float]]()

    @property
    def total_bytes(self) -> float:
        """The bytes that clients have stored since the first sample."""
        return self._written[-1][1] if self._written else 0.0

    @property
    def writer(self) -> FillingWrites:
        """The writes as the samples show them. Without /metrics, every entry counts as large as a revision."""
        logged = self._entries_of_a_revision.value
        if self._stored_share.value:
            logged = 1 / self._stored_share.value
        return FillingWrites(
            entry_bytes=max(self._revision_size.value, self._entry_size.value) or None,
            rate=self._rate.value,
            recent_bytes=self._written[-1][1] - self._written[0][1] if self._written else 0.0,
            logged_per_stored_byte=max(1.0, logged),
        )

    def add(
        self,
        at: float,
        status: MemberStatus,
        metrics: MemberMetrics | None,
        *,
        quota: int,
        total: float,
        rate: float,
        is_extrapolated: bool,
    ) -> None:
        """Take a sample of a member, with its latest /metrics.

        Clients have stored `total_bytes` bytes since the first sample, and store `rate` bytes a second.
        `is_extrapolated`: `total_bytes` has grown by an earlier rate. If the writes have stalled
        meanwhile, as in an election, those bytes would make the few revisions look huge.
        """
        before, self._status = self._status, status
        written = total - self._written[-1][1] if self._written else 0.0
        # Under NOSPACE, the entries are those of refused writes. The writer only waits.
        if before is None or not (before.errors and status.errors):
            self._written.append((at, total))
            while len(self._written) > 1 and self._written[1][0] < at - CACHE_SECONDS:
                self._written.popleft()
        if before is None or before.errors or not quota:
            self._metrics = metrics
            return
        window = _WINDOW * quota
        revisions = status.header.revision - before.header.revision
        if revisions > 0:
            self._rate.add(rate, written, window)
            if not is_extrapolated:
                self._revision_size.add(written / revisions, written, window)
            if not (status.errors or is_extrapolated):
                entries = status.raft_index - before.raft_index
                self._entries_of_a_revision.add(entries / revisions, written, window)
            self.has_seen_filling_writes = (
                self._revision_size.weight >= window and written < _UNWATCHED * quota
            )
        if metrics is None:
            self._entry_size = _Mean()
            self._stored_share = _Mean()
        elif self._metrics and not status.errors:
            self._compare(self._metrics, metrics, window)
        self._metrics = metrics

    def _compare(self, before: MemberMetrics, after: MemberMetrics, window: float) -> None:
        """Take what one etcd process has logged and stored between two readings."""
        first = before.raft_log_counters
        last = after.raft_log_counters
        is_same = (before.server_id, before.process_start_unix_time) == (
            after.server_id,
            after.process_start_unix_time,
        )
        if not (first and last and is_same) or before.put_bytes is None or after.put_bytes is None:
            return
        if (
            logged := last.bytes_logged_since(first)
        ) > 0 and last.applied_index > first.applied_index:
            self._entry_size.add(
                logged / (last.applied_index - first.applied_index), logged, window
            )
            # Only writes that are stored lead to NOSPACE, so only they have a share.
            if (stored := after.put_bytes - before.put_bytes) > 0:
                self._stored_share.add(stored / logged, logged, window)


@dataclass(frozen=True, slots=True)
class PastWrites:
    """What the history shows: the bytes of a revision among the `latest_bytes_per_revision` changes, and how
    many are `uncompacted_revisions`.
    """

    latest_bytes_per_revision: float | None = None
    uncompacted_revisions: int = 0

    def raft_entry_bytes(self, in_use: int, live: int, quota: int) -> float | None:
        """Return the bytes of an entry, for a member with so much `in_use`; None if no write shows them.

        The latest changes may be the heartbeats after a burst, so the mean of the whole history counts too.
        That needs a history that is large beside the half-empty pages of the `live` data.
        """
        if self.latest_bytes_per_revision is None or in_use - live <= max(live, _UNWATCHED * quota):
            return self.latest_bytes_per_revision
        return max(self.latest_bytes_per_revision, (in_use - live) / self.uncompacted_revisions)


async def read_past_writes(member: MemberClient) -> PastWrites:
    """Read the latest changes, for two seconds at most. It never raises."""
    changes = list[KeyValue]()
    kept = 0
    with suppress(EtcdError, TimeoutError):
        async with asyncio.timeout(_READ_SECONDS):
            history = await read_history(member)
            kept = history.uncompacted_revisions
            async with aclosing(latest_changes(member, history.revision, kept - 1)) as windows:
                async for window in windows:
                    changes = window
    # A full etcd still deletes, so the latest revisions may be those of a clean-up.
    if not (puts := [each for each in changes if each.version]):
        return PastWrites()
    size = sum(len(each.key) + len(each.value) for each in puts)
    return PastWrites(size / len({each.mod_revision for each in puts}), kept)


async def read_bytes_per_revision(member: MemberClient) -> float | None:
    """Return the bytes of a revision among the latest changes; None if there is none. It never raises."""
    return (await read_past_writes(member)).latest_bytes_per_revision
