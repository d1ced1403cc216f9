"""Holds what other compactors announce in compact_rev_key against what etcd shows.

A winner may lack the right to compact, and a mirror copies the key without the compaction. So an announcement
is no success until `health._compacted` has seen it carried out. Only the leading replica asks.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import TYPE_CHECKING, Final

from etcdmaint.clock import Clock
from etcdmaint.compaction.election import KEY
from etcdmaint.errors import EtcdError
from etcdmaint.etcd.cluster import voters_of
from etcdmaint.health._compacted import CompactionObserver, compacted_revision_in
from etcdmaint.health.survey import METRICS_SECONDS

if TYPE_CHECKING:
    from etcdmaint.etcd.cluster import ClusterClient

ROUND_SECONDS: Final = 5.0
"""How long a round may take."""
_REMEMBERED: Final = 16


@dataclass(frozen=True, slots=True)
class Announcement:
    """A revision in the key. `at` is None if it stood there at the start. `since` is monotonic."""

    revision: int
    at: datetime | None
    since: float


@dataclass(slots=True)
class AnnouncementTracker:
    """The compactions of one store that are known to be carried out, and the announcements after them."""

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
    """Why etcd did not tell that."""
    is_followed: bool = False
    """Whether this replica asks etcd."""
    pending: list[Announcement] = field(default_factory=list)
    _has_baseline: bool = False
    _asked_for: Announcement | None = None
    _noted: int = 0
    _turn: int = 0

    def announce(self, revision: int, at: datetime | None) -> None:
        """Another client has written this revision into the key."""
        self.pending.append(Announcement(revision, at, self.clock.monotonic()))
        # The oldest says since when one waits, and the newest are asked for.
        del self.pending[1:-_REMEMBERED]

    def succeed(self, revision: int, at: datetime) -> None:
        """A compaction to this revision is carried out."""
        self._settle(revision)
        self.at = max(at, self.at or at)
        self.is_current = True
        self.is_broken = False
        self.error = None

    def wait_anew(self) -> None:
        """The interval has changed: give the announcements two of the new one."""
        self.pending = [replace(each, since=self.clock.monotonic()) for each in self.pending]

    def unfollow(self) -> None:
        """This replica asks no more."""
        self.is_followed = False
        self.is_broken = False
        self.error = None
        self._has_baseline = False

    async def confirm(
        self, witness: CompactionObserver, cluster: ClusterClient, interval: float, head: int
    ) -> None:
        """Take in what the witness has seen, and ask etcd only if that is too old.

        `head` is a recent revision of the store.
        """
        self.is_followed = True
        if witness.seen is not None:
            self._take_in(witness)
            # Only once: the witness may learn of a restore before the next round does.
            if self.revision > self._noted:
                self._noted = self.revision
                witness.record(self.revision, head, self._now)
        if not self.pending:
            return
        oldest = self.pending[0]
        waited = self.clock.monotonic() - oldest.since
        is_overdue = waited > 2 * interval + ROUND_SECONDS
        newest = self._newest()
        is_wanted = not self.is_current or waited > interval + ROUND_SECONDS
        is_new = newest is not None and newest != self._asked_for
        is_open = not self.is_broken and (self.error is None or self.error.retryable)
        if not ((is_wanted and is_new) or (is_overdue and is_open)):
            return
        self._asked_for = newest
        try:
            await self._ask(witness, cluster, newest or oldest, head, is_overdue=is_overdue)
        except EtcdError as error:
            self._turn += 1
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
        """The last announcement whose round is over."""
        *earlier, last = self.pending
        if self.clock.monotonic() - last.since >= ROUND_SECONDS:
            return last
        return earlier[-1] if earlier else None

    async def _ask(
        self,
        witness: CompactionObserver,
        cluster: ClusterClient,
        wanted: Announcement,
        head: int,
        *,
        is_overdue: bool,
    ) -> None:
        voters = voters_of(cluster)
        told = await _read_metrics(cluster, list(voters), wanted.revision)
        member = list(voters.values())[self._turn % len(voters)]
        if told is not None:
            witness.record(told, head, self._now)
        elif witness.seen is None:
            await witness.poll(member, KEY, head, self._now)
        self._take_in(witness)
        # The only member with /metrics may lag, so a read has the last word.
        needs_read = told is None or is_overdue
        seen = witness.seen
        if needs_read and seen and wanted in self.pending and wanted.revision > seen.kept:
            await witness.is_compacted(member, KEY, wanted.revision - 1, self._now)
            self._take_in(witness)

    def _take_in(self, witness: CompactionObserver) -> None:
        if (seen := witness.seen) is None:
            return
        done = [each for each in self.pending if each.revision <= seen.revision]
        if self._has_baseline:
            # A mirror can announce what was compacted long ago, so the revision must have moved.
            if done and seen.revision > self.revision:
                self.succeed(seen.revision, done[-1].at or self.clock.now())
            self.revision = max(self.revision, seen.revision)
            return
        self._has_baseline = True
        if done and done[-1].revision == seen.revision and done[-1].at:
            self.succeed(seen.revision, done[-1].at)
        elif self.pending:
            self.is_current = False
        self._settle(seen.revision)
        # Reads cannot tell what became of these.
        self.pending = [each for each in self.pending if each.revision > seen.kept]

    def _settle(self, revision: int) -> None:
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
