"""Keeps what a compactor has learned of its cluster: how far it is compacted, by whom, and whether that stalls.

The compactor feeds it with its own rounds, and with each change of the key `compact_rev_key`. The operator
reads it for the status and the metrics. The key *announces* a compaction before it is carried out, so another
client's write shows only that the election goes on.
`Progress.announcements` has what etcd is known to have done.
It `is_current` if a compaction was confirmed since the start and the last stall, and `is_broken` if etcd has
carried out no announcement for two intervals. A *round* is one election, which is `wrote_key` if this compactor
has written the key.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime

from etcdmaint.clock import Clock
from etcdmaint.compaction.announcements import ROUND_SECONDS, AnnouncementTracker
from etcdmaint.compaction.election import Round, RoundResult
from etcdmaint.errors import EtcdmaintError


def longest_gap_seconds(interval: float) -> float:
    """Return the most seconds between two compactions that do not count as a stall.

    That is two intervals and a round: if the winner dies, the others lose one more round before one of them
    wins.
    """
    return 2 * interval + ROUND_SECONDS


@dataclass(slots=True)
class Progress:
    """What is known of a cluster that is compacted every `interval` seconds. A time of None is never."""

    clock: Clock
    interval: float
    revision: int = 0
    """The newest revision that this compactor has compacted, or another has announced. It never falls."""
    key_version: int = 0
    key_revision: int = 0
    """The store's revision at which the key was written last; 0 before it was read."""
    own_key_revision: int = 0
    """The store's revision at which this compactor wrote the key last."""
    last_won_at: datetime | None = None
    last_seen_at: datetime | None = None
    """When any compactor was seen to write the key."""
    advanced_at: datetime | None = None
    """When `revision` last advanced. The first read of the key does not set it."""
    nospace: bool = False
    """Whether etcd refused the last round because the NOSPACE alarm is armed."""
    error: EtcdmaintError | None = None
    """Why the last round failed."""
    announcements: AnnouncementTracker = field(init=False)
    _expected_from: float = field(init=False)
    """The monotonic time from which the gap until the next compaction counts."""
    """Whether this compactor won its last round."""

    def __post_init__(self) -> None:
        self._expected_from = self.clock.monotonic()
        is_current = self.advanced_at is not None
        self.announcements = AnnouncementTracker(
            self.clock, self.revision, self.advanced_at, is_current
        )

    @property
    def won_last(self) -> bool | None:
        """Whether this compactor wrote the key last; None while there is no key."""
        return self.key_revision == self.own_key_revision if self.key_version else None

    @property
    def stalled(self) -> bool:
        """Whether nothing was compacted for more than two intervals."""
        gap = self.clock.monotonic() - self._expected_from
        return self.announcements.is_broken or gap > longest_gap_seconds(self.interval)

    def change_interval(self, interval: float) -> None:
        """Take a new interval, and count the gap until the next compaction from now."""
        if self.stalled:  # another interval does not show that compaction works again
            self.advanced_at = None
            self.announcements.is_current = False
        self.announcements.restart_waits()
        self.interval = interval
        self._expected_from = self.clock.monotonic()

    def record_key_read(self, version: int, key_revision: int, revision: int) -> None:
        """Record a read of the key, which was written at `key_revision`. An older read is ignored.

        `revision` is what the key announces as compacted, or 0 if its value is invalid.
        """
        if key_revision <= self.key_revision:
            return
        first = self.key_revision == 0
        self.key_version = version
        self.key_revision = key_revision
        # The first read does not show when the key was written, so it is no sign that the election goes on.
        if first:
            if revision > self.revision:
                self.revision = revision
                self.announcements.announce(revision, None)
            return
        if version:
            self.last_seen_at = self.clock.now()
        if revision > self.revision:
            if self.stalled:
                self.announcements.is_current = False
            self.announcements.announce(revision, self.clock.now())
            self._advance(revision)

    def record_round(self, finished_round: Round) -> None:
        """Record how a round of this compactor has ended. `finished_round` is that round's outcome."""
        self.error = finished_round.error
        self.nospace = finished_round.nospace
        lost = finished_round.result is RoundResult.LOST
        if finished_round.wrote_key:
            self.key_version = finished_round.state.version
            self.key_revision = self.own_key_revision = finished_round.key_revision
            self.last_won_at = self.last_seen_at = self.clock.now()
        elif finished_round.key_revision:
            self.record_key_read(
                finished_round.state.version,
                finished_round.key_revision,
                finished_round.revision if lost else 0,
            )
        # A loser's revision is only the winner's announcement. Any other is confirmed by etcd's answer.
        if finished_round.revision and not lost:
            self._advance(finished_round.revision)
            self.announcements.record_compaction(finished_round.revision, self.clock.now())

    def _advance(self, revision: int) -> None:
        self.revision = max(self.revision, revision)
        self.advanced_at = self.clock.now()
        self._expected_from = self.clock.monotonic()
