"""Checks whether the compactions that other clients announce in `compact_rev_key` are really carried out.

The winner of an election writes a revision into that key, and then compacts to it. But it may lack the right
to compact, and a mirror copies the key without the compaction. So an *announcement* stays pending until etcd
shows the compaction. `Progress` adds the announcements. Only the operator's leading replica calls `confirm`.

The `observer` observes how far etcd is compacted. Its `evidence` is None before the first observation. Then
`evidence.revision` is known to be compacted, and `evidence.oldest_readable_revision` is a revision that could
still be read.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import TYPE_CHECKING, Final

from etcdmaint.clock import Clock
from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.cluster import voter_clients
from etcdmaint.health.compacted import CompactionObserver, compacted_revision_in
from etcdmaint.health.survey import METRICS_SECONDS

if TYPE_CHECKING:
    from etcdmaint.etcd.cluster import ClusterClient

ROUND_SECONDS: Final = 5.0
"""How long a round may take."""
_MAX_PENDING: Final = 16


@dataclass(frozen=True, slots=True)
class Announcement:
    """A revision that another client has written into the key.

    `at` is when that was seen, or None if the key had it at the first read. `since` is the monotonic time from
    which the wait for it counts.
    """

    revision: int
    at: datetime | None
    since: float


@dataclass(slots=True)
class AnnouncementTracker:
    """The compactions of one store that are known to be carried out, and the announcements after them.

    `record_compaction` sets `is_current` and clears `is_broken`. `confirm` does the reverse when etcd
    shows that an overdue announcement is not carried out. Neither is set while nothing is known yet.
    """

    clock: Clock
    revision: int = 0
    """History is compacted at least this far."""
    at: datetime | None = None
    """When the last of them was made."""
    is_current: bool = False
    """Whether one was made since the start, and since the last stall."""
    is_broken: bool = False
    """Whether etcd has shown that no announcement of the last two intervals is carried out."""
    error: EtcdError | None = None
    """Why etcd could not be asked about an overdue announcement."""
    is_followed: bool = False
    """Whether this replica confirms announcements."""
    pending: list[Announcement] = field(default_factory=list)
    _has_baseline: bool = False
    """Whether etcd's compacted revision was seen once, so that a later one can show progress."""
    _asked_for: Announcement | None = None
    """The announcement about which etcd was asked last."""
    _reported_revision: int = 0
    _voter_index: int = 0

    def announce(self, revision: int, at: datetime | None) -> None:
        """Add a revision that another client has written into the key to the pending ones."""
        self.pending.append(Announcement(revision, at, self.clock.monotonic()))
        # Keep the oldest, which shows how long the wait has lasted, and the newest, about which etcd is asked.
        del self.pending[1:-_MAX_PENDING]

    def record_compaction(self, revision: int, at: datetime) -> None:
        """Record that a compaction to this revision was carried out at this time."""
        self._settle(revision)
        self.at = max(at, self.at or at)
        self.is_current = True
        self.is_broken = False
        self.error = None

    def restart_waits(self) -> None:
        """Start the wait for each pending announcement again, because the interval has changed."""
        self.pending = [replace(each, since=self.clock.monotonic()) for each in self.pending]

    def unfollow(self) -> None:
        """Forget what `confirm` has concluded, because this replica no longer calls it."""
        self.is_followed = False
        self.is_broken = False
        self.error = None
        self._has_baseline = False

    async def confirm(
        self,
        observer: CompactionObserver,
        cluster: ClusterClient,
        interval: float,
        current_revision: int,
    ) -> None:
        """Settle announcements by what the observer knows, and ask etcd if they have waited too long.

        It sets `is_broken` if the oldest is still not carried out after two intervals.
        `current_revision` is a recent revision of the store.
        """
        self.is_followed = True
        if observer.evidence is not None:
            self._apply_observation(observer)
            # Pass each compacted revision to the witness only once. It may learn of a restore before the next
            # round does, and must not get the revision from before the restore again.
            if self.revision > self._reported_revision:
                self._reported_revision = self.revision
                observer.record(self.revision, current_revision, self._now)
        if not self.pending:
            return
        oldest = self.pending[0]
        waited = self.clock.monotonic() - oldest.since
        is_overdue = waited > 2 * interval + ROUND_SECONDS
        newest = self._newest()
        # While compactions are current, the observer gets one interval to see the next one without a request.
        is_wanted = not self.is_current or waited > interval + ROUND_SECONDS
        is_new = newest is not None and newest != self._asked_for
        is_undecided = not self.is_broken and (self.error is None or self.error.retryable)
        # Ask once for each announcement that needs it, and ask about an overdue one until there is a verdict.
        if not ((is_wanted and is_new) or (is_overdue and is_undecided)):
            return
        self._asked_for = newest
        try:
            await self._ask(
                observer, cluster, newest or oldest, current_revision, is_overdue=is_overdue
            )
        except EtcdError as error:
            self._voter_index += 1
            self.error = error if is_overdue else None
            return
        self.error = None
        if is_overdue and oldest in self.pending:
            self.is_broken = True
            self.is_current = False

    @property
    def _now(self) -> float:
        return self.clock.now().timestamp()

    def _newest(self) -> Announcement | None:
        """Return the last announcement whose winner has had the time to compact."""
        *earlier, last = self.pending
        if self.clock.monotonic() - last.since >= ROUND_SECONDS:
            return last
        return earlier[-1] if earlier else None

    async def _ask(
        self,
        observer: CompactionObserver,
        cluster: ClusterClient,
        wanted: Announcement,
        current_revision: int,
        *,
        is_overdue: bool,
    ) -> None:
        """Find out whether `wanted` is carried out, by /metrics or by a read. Raises EtcdError."""
        voters = voter_clients(cluster)
        by_metrics = await _read_metrics(cluster, list(voters), wanted.revision)
        member = list(voters.values())[self._voter_index % len(voters)]
        if by_metrics is not None:
            observer.record(by_metrics, current_revision, self._now)
        elif observer.evidence is None:
            await observer.poll(member, COMPACT_REV_KEY, current_revision, self._now)
        self._apply_observation(observer)
        # The only member with /metrics may lag, so a read has the last word.
        needs_read = by_metrics is None or is_overdue
        observed = observer.evidence
        if (
            needs_read
            and observed
            and wanted in self.pending
            and wanted.revision > observed.oldest_readable_revision
        ):
            await observer.is_compacted(member, COMPACT_REV_KEY, wanted.revision - 1, self._now)
            self._apply_observation(observer)

    def _apply_observation(self, observer: CompactionObserver) -> None:
        """Settle the announcements that the observer has seen carried out."""
        if (observed := observer.evidence) is None:
            return
        done = [each for each in self.pending if each.revision <= observed.revision]
        if self._has_baseline:
            # A mirror can announce what was compacted long ago, so the revision must have moved.
            if done and observed.revision > self.revision:
                self.record_compaction(observed.revision, done[-1].at or self.clock.now())
            self.revision = max(self.revision, observed.revision)
            return
        self._has_baseline = True
        # The first observation shows a success only if it matches an announcement that was seen to arrive.
        if done and done[-1].revision == observed.revision and done[-1].at:
            self.record_compaction(observed.revision, done[-1].at)
        elif self.pending:
            self.is_current = False
        self._settle(observed.revision)
        # Drop the announcements at or below the revision that was seen kept: reads cannot confirm those.
        self.pending = [
            each for each in self.pending if each.revision > observed.oldest_readable_revision
        ]

    def _settle(self, revision: int) -> None:
        """Record that history is compacted this far, and drop the announcements up to there."""
        self.revision = max(self.revision, revision)
        self.pending = [each for each in self.pending if each.revision > revision]


async def _read_metrics(cluster: ClusterClient, voters: Sequence[int], wanted: int) -> int | None:
    """Return the compacted revision by /metrics. Another member is asked only if it is below `wanted`."""
    pages = []
    for voter in voters:
        pages.append(await cluster.metrics(voter, timeout=METRICS_SECONDS))
        if (compacted_revision_in(pages) or 0) >= wanted:
            break
    return compacted_revision_in(pages)
