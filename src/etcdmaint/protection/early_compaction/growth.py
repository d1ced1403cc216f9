"""Measures how fast etcd grows, and plans when to compact early, how far, and when to sample. Pure.

`Prevention` adds the samples. A *cut* is the sample up to whose revision history is to be dropped.

A compaction walks the old live keys first, so it frees its pages at its end, and the next one cannot begin
before. History therefore peaks at the rate of growth times the history kept and the time of two compactions.
It is shortened as late as that allows, so that the regular compaction comes first where it can.

The *regular compactor* is the one that compacts at an interval, usually kube-apiserver.
`NEARLY_FULL_SHARE` is 80 % of the quota, and `HEADROOM_LIMIT` 90 %. The *used* bytes are those in use, plus
free pages that the writes cannot use.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise

from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.room.filling import seconds_that_fit, seconds_until_full
from etcdmaint.health.room.quota import HEADROOM_LIMIT, NEARLY_FULL_SHARE

# Seconds from a sample until etcd begins a compaction, and from its end until the pages can be used.
_REACTION = 3.0
# A compaction may take this much longer than the last ones.
_SLOWDOWN = 1.5
# Seconds over which the rate of growth is averaged.
_WINDOW = 15.0
# Seconds over which a mean hardly depends on how late a member has answered.
_LONG_WINDOW = 60.0
# The smoothed rate of a steady writer can differ from its mean by this factor.
_JITTER = 1.25
_SHORTEST_PAUSE = 0.5
_SAMPLES_TO_QUOTA = 20
_MAX_SAMPLES = 192
# A regular compactor keeps two intervals of history at most. After a restart, it wins within three.
_REGULAR_INTERVALS = 3
# Shares of the quota: how far below its threshold a compaction aims, and the least that is worth one.
_RELIEF = 0.08
_MIN_GAIN = 0.01


@dataclass(frozen=True, slots=True)
class Retention:
    """How much history early compaction keeps, in seconds.

    It keeps at least `keep_seconds`, or `keep_seconds_when_critical` if that much does not fit into the quota.
    """

    keep_seconds: float
    keep_seconds_when_critical: float
    known_regular_interval: float = 0.0
    """The regular compactor's interval; 0 where no regular compactor is known to run."""
    regular_needs_room: bool = False
    """Whether the regular compactor leaves out a round whose copies may not fit into the quota."""

    @property
    def assumed_regular_interval(self) -> float:
        """The regular compactor's interval, or else kube-apiserver's default."""
        return self.known_regular_interval or 300.0


@dataclass(frozen=True, slots=True)
class GrowthSample:
    """At the time `at`, etcd had reached `revision`, and about `written_bytes` bytes since the first sample."""

    at: float
    revision: int
    written_bytes: float


class GrowthTracker:
    """The recent past of one cluster, as its fullest member reports it.

    `bytes_per_second` is in bytes a second, and `written_bytes` is its sum since the first sample. The
    caller sets `compaction_seconds`, and the `new_object_share` of the writes that stays live.
    `unusable_free_bytes` are the fragmented free bytes, which the writes cannot use. `is_extrapolated` says
    that the last sample did not show what was written, so that `written_bytes` has grown by a rate.
    """

    def __init__(self) -> None:
        self.bytes_per_second = self.written_bytes = self.compaction_seconds = (
            self.new_object_share
        ) = 0.0
        self._samples: list[GrowthSample] = []
        self._last: MemberStatus | None = None
        self._at = self.revisions_per_second = 0.0
        self._used = self._quota = 0
        # Whether only one status was added so far.
        self._is_first = False
        self.is_extrapolated = False
        self.unusable_free_bytes = 0
        # The free bytes at the last sample, if the file had grown then.
        self._free_while_growing: int | None = None

    def add(
        self,
        at: float,
        status: MemberStatus,
        quota: int | None,
        *,
        obscured: bool = False,
        write_rate: float | None = None,
    ) -> None:
        """Add a member's status that had arrived by `at`, and update the rates.

        `obscured`: a compaction or a snapshot has changed the bytes in use, so they do not show the growth.
        It is then taken from `write_rate` (bytes a second), or else from the number of revisions. Without
        /metrics, another client's compaction is not seen, and its copies can pass for a burst.
        """
        last = self._last
        seconds = max(at - self._at, 0.001)
        self._last = status
        self._at = at
        self._quota = quota or 0
        self._is_first = last is None
        self.is_extrapolated = True
        revision = status.header.revision
        if last is not None and last.header.member_id == status.header.member_id:
            if revision < last.header.revision:
                self._samples.clear()  # restored from a snapshot
            revisions = max(0, revision - last.header.revision)
            grown: float = status.db_size_in_use - last.db_size_in_use
            self._update_used(status, grew=status.db_size > last.db_size and grown >= 0)
            if not revisions:
                grown = 0
            elif obscured and write_rate is not None:
                grown = write_rate * seconds
            elif (obscured or grown < 0) and self.revisions_per_second:
                # Assume the recent number of bytes for each revision.
                grown = revisions * self.bytes_per_second / self.revisions_per_second
            else:
                self.is_extrapolated = False
            self.written_bytes += max(0, grown)
            # Under NOSPACE the writers only wait, and go on at the same rate afterwards.
            # A status lists the armed alarms in `errors`.
            if not (status.errors and last.errors):
                self._average(max(0, grown) / seconds, revisions / seconds, seconds)
        else:
            # The first sample of this member. Another member's sizes cannot be compared with it.
            self.unusable_free_bytes = 0
            self._update_used(status, grew=False)
            self.written_bytes += self.bytes_per_second * seconds
            self._samples = [each for each in self._samples if each.revision <= revision]
        if not self._samples or revision > self._samples[-1].revision:
            self._samples.append(GrowthSample(at, revision, self.written_bytes))
            self._thin_out()

    def _average(self, rate: float, revision_rate: float, seconds: float) -> None:
        # A burst counts almost at once, and its end only in time.
        weight = min(1.0, seconds / (_REACTION if rate > self.bytes_per_second else _WINDOW))
        self.bytes_per_second += (rate - self.bytes_per_second) * weight
        self.revisions_per_second += (revision_rate - self.revisions_per_second) * weight

    def _update_used(self, status: MemberStatus, *, grew: bool) -> None:
        """Update the used bytes. Free pages count as used if the file grows in spite of them.

        They are then too fragmented for the writes.
        """
        free = max(0, status.db_size - status.db_size_in_use)
        if grew and self._free_while_growing is not None:
            # One sample may span a compaction, which freed its pages after the file had grown.
            self.unusable_free_bytes = min(free, self._free_while_growing)
        self.unusable_free_bytes = min(self.unusable_free_bytes, free)
        self._free_while_growing = free if grew else None
        self._used = status.db_size_in_use + (free if grew else self.unusable_free_bytes)

    @property
    def seconds_until_pages_freed(self) -> float:
        """Seconds from the decision to compact until the freed pages can be used."""
        return _REACTION + _SLOWDOWN * self.compaction_seconds

    @property
    def seconds_until_full(self) -> float:
        """Seconds until the quota is reached at the present rate, without a compaction."""
        return self.seconds_until_full_at(self.bytes_per_second)

    def seconds_until_full_at(self, rate: float) -> float:
        """Return the seconds until the quota is reached at `bytes_per_second` bytes a second."""
        return seconds_until_full(self._quota - self._used, history_rate=rate if self._quota else 0)

    def seconds_until_next_sample(self, longest: float) -> float:
        """Return the seconds until the next sample: a twentieth of the time until a compaction must begin."""
        if self._is_first and 2 * self._used > self._quota > 0:
            return min(longest, _REACTION)  # the rate is not known yet
        return min(
            longest,
            max(
                _SHORTEST_PAUSE,
                (self.seconds_until_full - self.seconds_until_pages_freed) / _SAMPLES_TO_QUOTA,
            ),
        )

    def age_of_revision(self, revision: int) -> float:
        """Return the seconds for which this revision is known to have existed."""
        return next((self._at - s.at for s in self._samples if s.revision >= revision), 0.0)

    @property
    def will_be_nearly_full(self) -> bool:
        """Whether etcd is nearly full by the end of a compaction that begins now."""
        return bool(self._quota) and self._used_after(1) > NEARLY_FULL_SHARE * self._quota

    def may_fill_before_regular_round(self, retention: Retention) -> bool:
        """Whether etcd may be full before the regular compactor has had another round."""
        return (
            self.seconds_until_full
            < retention.assumed_regular_interval + self.seconds_until_pages_freed
        )

    @property
    def bytes_free_for_copies(self) -> float:
        """The bytes of the quota that are still free by the end of a compaction that begins now."""
        return self._quota - self._used_after(1)

    def is_worth_compacting_since(self, revision: int) -> bool:
        """Whether enough was written since a revision to be worth a compaction."""
        return self.bytes_written_since(revision) >= _MIN_GAIN * self._quota

    @property
    def unchecked_copy_limit_bytes(self) -> float:
        """The bytes that an unchecked compaction may copy: up to the usual limit, or half of what is left."""
        free = self._quota - self._used
        return max(float(HEADROOM_LIMIT) * self._quota - self._used, free / 2)

    def writes_exceed_copy_limit(self, compacted_revision: int) -> bool:
        """Whether the writes since `compacted_revision` are more than a compaction may copy."""
        if not (self._quota and self._samples):
            return False
        return self.bytes_written_since(compacted_revision) > self.unchecked_copy_limit_bytes

    def bytes_written_since(self, revision: int) -> float:
        """Return the bytes written since a revision, as far as the samples go back."""
        return self.written_bytes - self._written_at(revision)

    def should_wait_for_regular_round(self, retention: Retention, key_revision: int) -> bool:
        """Whether to wait for the regular compactor, if compact_rev_key was written at this revision.

        Each write of that key costs it a round, whoever made the write. So unless the quota is near, the
        key is left alone until a regular compactor would have won.
        """
        waited = (
            self.age_of_revision(key_revision)
            >= _REGULAR_INTERVALS * retention.assumed_regular_interval
        )
        return not (waited or self.may_fill_before_regular_round(retention))

    def overdue_regular_revision(self, retention: Retention, compacted_revision: int) -> int:
        """Return the revision to which the regular compactor would compact, if it has lost a round; else 0.

        It keeps two intervals of history at most, unless early compactions have cost it rounds. If etcd takes
        writes with more history than that, NOSPACE would not have stopped this writer without them. Only a
        known interval shows that. History of over three intervals has another cause, and needs steps.
        """
        interval = retention.known_regular_interval
        if not (
            interval and self.will_be_nearly_full and self.may_fill_before_regular_round(retention)
        ):
            return 0
        oldest = self._revision_at(_REGULAR_INTERVALS * interval)
        if not oldest <= compacted_revision <= self._revision_at(2 * interval):
            return 0
        cut = self._revision_at(interval)
        return cut if self.age_of_revision(cut) >= retention.keep_seconds_when_critical else 0

    def _revision_at(self, age: float) -> int:
        """Return the latest revision that is `age` seconds old, or 0 if nothing shows it.

        Before the first sample, it is estimated from the fastest writes since, and only while they are steady.
        A pause of the writer would make its history seem old.
        """
        if sample := _latest(*(each for each in self._samples if self._at - each.at >= age)):
            return sample.revision
        first = self._samples[0]
        span = self._at - first.at
        means = [
            (each.revision - first.revision) / (each.at - first.at)
            for each in self._samples
            if each.at - first.at >= max(_WINDOW, min(span / 2, _LONG_WINDOW))
        ]
        if not (means and max(means) / _JITTER < self.revisions_per_second < 2 * max(means)):
            return 0
        rate = max(*means, self.revisions_per_second / _JITTER)
        return max(0, first.revision - int(rate * (age - span)))

    def choose_goal(self, retention: Retention, compacted_revision: int) -> GrowthSample | None:
        """Return the cut to compact to now, or None. `compacted_revision` is the revision compacted so far.

        The first cut aims below 80 % of the quota, and keeps the normal history. If that is critical, a later
        cut that keeps less may replace it. The result is then moved up to the regular compactor's cut, if that
        is later.
        """
        if not self.will_be_nearly_full:
            return None
        compacted_revision = max(
            compacted_revision, 1
        )  # the empty store: a compaction to it cannot be seen
        keep = retention.keep_seconds
        if not self.may_fill_before_regular_round(retention):
            # There is time, so begin only for history that a regular compactor would have dropped by now.
            keep = max(keep, _REGULAR_INTERVALS * retention.assumed_regular_interval)
        cut = self._cut(float(NEARLY_FULL_SHARE), keep, compacted_revision, retention)
        if self._is_critical(retention, compacted_revision, cut):
            keep = retention.keep_seconds_when_critical
            cut = _latest(
                cut, self._cut(float(HEADROOM_LIMIT), keep, compacted_revision, retention)
            )
        if cut is None or self._is_better_soon(cut, keep):
            return None
        return _latest(cut, self._regular_cut(retention, compacted_revision))

    def bytes_freed_by(self, cut: GrowthSample, compacted_revision: int) -> float:
        """Return the bytes written between a revision and a sample, as far as the samples go back."""
        return cut.written_bytes - self._written_at(compacted_revision)

    def _used_after(self, compactions: int) -> float:
        """Return the bytes used after the time of so many compactions, if these free nothing."""
        return self._used + compactions * self.seconds_until_pages_freed * self.bytes_per_second

    def _is_critical(
        self, retention: Retention, compacted_revision: int, cut: GrowthSample | None
    ) -> bool:
        """Whether the normal history does not fit, and the next chance to keep less would come too late."""
        if not self._samples or not self.may_fill_before_regular_round(retention):
            return False
        written_at_compacted = self._written_at(compacted_revision)
        room_for_history = self._quota - self._used + self.written_bytes - written_at_compacted
        # A cut is a sample. So what was written between two stays until the later one is old enough.
        room_for_history -= sum(
            after.written_bytes - before.written_bytes
            for before, after in pairwise(self._samples)
            if before.at <= self._at - retention.keep_seconds < after.at
        )
        # New objects that lie between the history are copied when it goes. So waiting for it costs more room.
        copied_share = min(self.new_object_share, 1 - self.new_object_share)
        # Not critical if the writes of the normal retention and of two compactions fit, together with their
        # copies.
        if retention.keep_seconds + 2 * self.seconds_until_pages_freed <= seconds_that_fit(
            HEADROOM_LIMIT * room_for_history, (1 + 2 * copied_share) * self.bytes_per_second
        ):
            return False
        # The most that is used: at the end of this compaction, with its copies, or at the end of the next one,
        # less the history that the cut frees.
        peak = self._used_after(1) + copied_share * (self.written_bytes - written_at_compacted)
        if cut is not None:
            peak = max(
                peak,
                self._used_after(2)
                - (1 - self.new_object_share) * (cut.written_bytes - written_at_compacted),
            )
        return peak > HEADROOM_LIMIT * self._quota

    def _cut(
        self, threshold: float, keep: float, compacted_revision: int, retention: Retention
    ) -> GrowthSample | None:
        """Return the oldest cut that brings etcd well below `threshold`, a share of the quota.

        If there is none, take the newest. A cut leaves at least `keep` seconds of history. Return None if no
        sample is that old, or the cut frees too little.
        """
        allowed = [
            s for s in self._samples if s.revision > compacted_revision and self._at - s.at >= keep
        ]
        if not allowed:
            return None
        # How much is older than the samples shows only when it is gone.
        has_unsampled_history = compacted_revision < self._samples[0].revision
        if has_unsampled_history and not self.may_fill_before_regular_round(retention):
            return allowed[0]
        # The next compaction can begin when this one has ended, and takes as long. The first may take longer
        # than was estimated.
        relief = max(
            (1 + has_unsampled_history) * _RELIEF * self._quota,
            self.seconds_until_pages_freed * self.bytes_per_second,
        )
        excess = self._used_after(1) + relief - threshold * self._quota
        written_at_compacted = self._written_at(compacted_revision)
        cut = next(
            (each for each in allowed if each.written_bytes - written_at_compacted >= excess),
            allowed[-1],
        )
        return (
            cut
            if has_unsampled_history
            or cut.written_bytes - written_at_compacted >= _MIN_GAIN * self._quota
            else None
        )

    def _is_better_soon(self, cut: GrowthSample, keep: float) -> bool:
        """Whether the next sample frees much more, and is old enough before a compaction to this one ends.

        That is so when a burst has begun between two samples that are far apart.
        """
        next_sample = next((each for each in self._samples if each.at > cut.at), cut)
        wait = next_sample.at + keep - self._at
        # The next decision comes with the next sample, which is about as far away as the last one was.
        delay = max(wait, self._at - self._samples[-2:][0].at)
        # The later cut must free more than is written during that delay and half a compaction.
        is_worth_waiting = next_sample.written_bytes - cut.written_bytes > self.bytes_per_second * (
            delay + self.compaction_seconds / 2
        )
        in_time = self.seconds_until_full > delay + self.seconds_until_pages_freed
        return is_worth_waiting and in_time and 0 < wait < self.compaction_seconds

    def _regular_cut(self, retention: Retention, compacted_revision: int) -> GrowthSample | None:
        """Return the cut to which the regular compactor would compact, or None.

        Each early round makes the regular compactor skip its own, so doing its work too lets the early rounds
        end. Where none is known to run, that is done only if it leaves one the time to win again.
        """
        age = max(retention.keep_seconds, retention.assumed_regular_interval)
        cut = _latest(*(each for each in self._samples if self._at - each.at >= age))
        if cut is None or retention.known_regular_interval:
            return cut
        room = self._quota - self._used + self.bytes_freed_by(cut, compacted_revision)
        enough = (
            room > _REGULAR_INTERVALS * retention.assumed_regular_interval * self.bytes_per_second
        )
        return cut if enough and self.may_fill_before_regular_round(retention) else None

    def _written_at(self, revision: int) -> float:
        """Return `written_bytes` as it was at a revision, or at the first sample if that came later."""
        before = self._samples[0]
        for after in self._samples:
            if after.revision > revision:
                part = (revision - before.revision) / max(1, after.revision - before.revision)
                return before.written_bytes + part * (after.written_bytes - before.written_bytes)
            before = after
        return before.written_bytes

    def _thin_out(self) -> None:
        """With too many samples, drop the one whose neighbours are closest together for their age."""
        samples = self._samples
        now = self._at + 1
        if len(samples) > _MAX_SAMPLES:
            gaps = [
                (b.at - a.at) / (now - b.at) for a, b in zip(samples, samples[2:], strict=False)
            ]
            del samples[gaps.index(min(gaps)) + 1]


def _latest(*samples: GrowthSample | None) -> GrowthSample | None:
    return max(filter(None, samples), key=lambda each: each.at, default=None)
