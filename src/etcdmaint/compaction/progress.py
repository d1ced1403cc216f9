"""How far one cluster is compacted, and by whom, as its compactor learns it.

The key `compact_rev_key` announces a compaction before it is carried out. What another client announces shows
that the election goes on. `outcome` has what etcd is known to have done, and only that is reported.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from datetime import datetime

from etcdmaint.clock import Clock
from etcdmaint.compaction._announcements import ROUND_SECONDS, AnnouncementTracker
from etcdmaint.compaction.election import Result, Round
from etcdmaint.errors import EtcdmaintError


def longest_gap(interval: float) -> float:
    """Seconds between two compactions while all is well: a compactor that dies leaves a shorter gap."""
    return 2 * interval + ROUND_SECONDS


@dataclass(slots=True)
class Progress:
    """What is known of one cluster, compacted every `interval` seconds; times are UTC, None for never."""

    clock: Clock
    interval: float
    revision: int = 0
    """The newest revision that this compactor has compacted, or another has announced. It never falls."""
    key_version: int = 0
    key_revision: int = 0
    """The store's revision at which the key was written last; 0 before it was read."""
    own_key_revision: int = 0
    """… and at which this compactor wrote it."""
    last_won_at: datetime | None = None
    last_seen_at: datetime | None = None
    """When any compactor was seen to write the key."""
    advanced_at: datetime | None = None
    """When `revision` advanced; what was so before the key was first read has no time."""
    nospace: bool = False
    """Whether etcd refused the last round because the NOSPACE alarm is armed."""
    error: EtcdmaintError | None = None
    """Why the last round failed."""
    outcome: AnnouncementTracker = field(init=False)
    _expected_from: float = field(init=False)
    _swapped: bool = field(init=False, default=False)

    def __post_init__(self) -> None:
        self._expected_from = self.clock.monotonic()
        is_current = self.advanced_at is not None
        self.outcome = AnnouncementTracker(self.clock, self.revision, self.advanced_at, is_current)

    @property
    def won_last(self) -> bool | None:
        """Whether this compactor wrote the key last; None while there is no key."""
        return self.key_revision == self.own_key_revision if self.key_version else None

    @property
    def stalled(self) -> bool:
        """Whether nothing was compacted for more than two intervals."""
        silence = self.clock.monotonic() - self._expected_from
        return self.outcome.is_broken or silence > longest_gap(self.interval)

    @property
    def wins_in_vain(self) -> bool:
        """Whether it has stalled although it won its last round. Only this replica knows why."""
        return self.stalled and self._swapped

    def change_interval(self, interval: float) -> None:
        """Expect the next compaction by the new interval."""
        if self.stalled:  # another interval does not show that compaction works again
            self.advanced_at = None
            self.outcome.is_current = False
        self.outcome.wait_anew()
        self.interval = interval
        self._expected_from = self.clock.monotonic()

    def key_read(self, version: int, key_revision: int, revision: int) -> None:
        """The key, written at `key_revision`, announces `revision` as compacted; 0 for nothing sensible."""
        if key_revision <= self.key_revision:
            return
        first = self.key_revision == 0
        self.key_version, self.key_revision = version, key_revision
        if first:
            if revision > self.revision:
                self.revision = revision
                self.outcome.announce(revision, None)
            return
        if version:
            self.last_seen_at = self.clock.now()
        if revision > self.revision:
            if self.stalled:
                self.outcome.is_current = False
            self.outcome.announce(revision, self.clock.now())
            self._advance(revision)

    def round_over(self, held: Round) -> None:
        """Take in how a round of this compactor ended."""
        self.error, self.nospace, self._swapped = held.error, held.nospace, held.swapped
        lost = held.result is Result.LOST
        if held.swapped:
            self.key_version = held.state.version
            self.key_revision = self.own_key_revision = held.key_revision
            self.last_won_at = self.last_seen_at = self.clock.now()
        elif held.key_revision:
            self.key_read(held.state.version, held.key_revision, held.revision if lost else 0)
        if held.revision and not lost:
            self._advance(held.revision)
            self.outcome.succeed(held.revision, self.clock.now())

    def _advance(self, revision: int) -> None:
        self.revision = max(self.revision, revision)
        self.advanced_at = self.clock.now()
        self._expected_from = self.clock.monotonic()
