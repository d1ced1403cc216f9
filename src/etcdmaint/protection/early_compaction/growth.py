"""Measures how fast etcd grows, and works out when to compact its history early, and how far. Does no I/O.

The regular compactor, usually kube-apiserver, compacts every five minutes by default, and keeps one to two such
intervals of history. A fast writer can fill the quota sooner. Compacting early prevents that, but takes history
from watchers, and makes the regular compactor skip its next round. So it is done as late as is safe.

A compaction walks the old live keys first, so it frees its pages only at its end, and the next one cannot begin
before. So history peaks at what is written during the time that is kept plus two compactions: at 5 MB/s, with
60 s kept and compactions of 20 s, that is 500 MB. The aim is to stay below 80 % of the quota
(`NEARLY_FULL_SHARE`). If the peak would exceed 90 % (`HEADROOM_LIMIT`), the situation is called critical, and
less history is kept.

`GrowthTracker` has three parts, in this order: `add` records samples, the properties and short methods predict
from them, and `choose_goal` picks the sample up to whose revision history is to be dropped.
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise

from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.room.filling import seconds_that_fit, seconds_until_full
from etcdmaint.health.room.quota import HEADROOM_LIMIT, NEARLY_FULL_SHARE

# Seconds from a sample until etcd begins a compaction, and from its end until the pages can be used.
_REACTION_SECONDS = 3.0
# A compaction may take this much longer than the last ones.
_SLOWDOWN_FACTOR = 1.5
# Seconds over which the rate of growth is averaged.
_RATE_WINDOW_SECONDS = 15.0
# Seconds over which a mean hardly depends on how late a member has answered.
_LONG_WINDOW_SECONDS = 60.0
# The smoothed rate of a steady writer can differ from its mean by this factor.
_STEADY_RATE_TOLERANCE = 1.25
_MIN_PAUSE_SECONDS = 0.5
_SAMPLES_TO_QUOTA = 20
_MAX_SAMPLES = 192
# kube-apiserver's default --etcd-compaction-interval.
_DEFAULT_REGULAR_INTERVAL_SECONDS = 300.0
# A regular compactor keeps two intervals of history at most. After a restart, it compacts within three.
_REGULAR_INTERVALS = 3
# Shares of the quota: how far below its threshold a compaction aims, and the least that is worth one.
_MARGIN_SHARE = 0.08
_MIN_FREED_SHARE = 0.01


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
        return self.known_regular_interval or _DEFAULT_REGULAR_INTERVAL_SECONDS


@dataclass(frozen=True, slots=True)
class GrowthSample:
    """At the time `at`, etcd was at `revision`, and `written_bytes` had been written since the first sample."""

    at: float
    revision: int
    written_bytes: float


class GrowthTracker:
    """The recent growth of one cluster, as its fullest member reports it. Times are monotonic seconds."""

    def __init__(self) -> None:
        # The caller measures and sets these two.
        self.compaction_seconds = 0.0
        """How long the next compaction is expected to take."""
        self.new_object_share = 0.0
        """The share of the writes that creates new objects, which no compaction frees."""

        # Only `add` changes the rest.
        self.bytes_per_second = 0.0
        self.revisions_per_second = 0.0
        self.written_bytes = 0.0
        """The bytes written since the first sample. A compaction does not lower this."""
        self.is_extrapolated = False
        """Whether the last status did not show the writes, so that they were estimated from a rate."""
        self.unusable_free_bytes = 0
        """The free pages in the file that are too fragmented for the writes."""
        self._samples: list[GrowthSample] = []
        self._last_status: MemberStatus | None = None
        self._now = 0.0
        self._used_bytes = 0  # dbSizeInUse, plus the free pages that the writes do not use
        self._quota = 0
        self._has_only_one_status = False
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
        last = self._last_status
        seconds = max(at - self._now, 0.001)
        self._last_status = status
        self._now = at
        self._quota = quota or 0
        self._has_only_one_status = last is None
        self.is_extrapolated = True
        revision = status.header.revision
        if last is not None and last.header.member_id == status.header.member_id:
            if revision < last.header.revision:
                self._samples.clear()  # restored from a snapshot
            revisions = max(0, revision - last.header.revision)
            grown_bytes: float = status.db_size_in_use - last.db_size_in_use
            self._update_used(status, grew=status.db_size > last.db_size and grown_bytes >= 0)
            if not revisions:
                grown_bytes = 0
            elif obscured and write_rate is not None:
                grown_bytes = write_rate * seconds
            elif (obscured or grown_bytes < 0) and self.revisions_per_second:
                # Assume the recent number of bytes for each revision.
                grown_bytes = revisions * self.bytes_per_second / self.revisions_per_second
            else:
                self.is_extrapolated = False
            self.written_bytes += max(0, grown_bytes)
            # Under NOSPACE the writers only wait, and go on at the same rate afterwards.
            # A status lists the armed alarms in `errors`.
            if not (status.errors and last.errors):
                self._update_rates(max(0, grown_bytes) / seconds, revisions / seconds, seconds)
        else:
            # The first sample of this member. Another member's sizes cannot be compared with it.
            self.unusable_free_bytes = 0
            self._update_used(status, grew=False)
            self.written_bytes += self.bytes_per_second * seconds
            self._samples = [each for each in self._samples if each.revision <= revision]
        if not self._samples or revision > self._samples[-1].revision:
            self._samples.append(GrowthSample(at, revision, self.written_bytes))
            self._thin_out()

    def _update_rates(self, rate: float, revision_rate: float, seconds: float) -> None:
        # Underestimating the rate risks NOSPACE, so the average rises quickly and falls slowly.
        weight = min(
            1.0,
            seconds / (_REACTION_SECONDS if rate > self.bytes_per_second else _RATE_WINDOW_SECONDS),
        )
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
        self._used_bytes = status.db_size_in_use + (free if grew else self.unusable_free_bytes)

    @property
    def seconds_until_pages_freed(self) -> float:
        """Seconds from the decision to compact until the freed pages can be used."""
        return _REACTION_SECONDS + _SLOWDOWN_FACTOR * self.compaction_seconds

    @property
    def seconds_until_full(self) -> float:
        """Seconds until the quota is reached at the present rate, without a compaction."""
        return self.seconds_until_full_at(self.bytes_per_second)

    def seconds_until_full_at(self, rate: float) -> float:
        """Return the seconds until the quota is reached at `rate` bytes a second."""
        return seconds_until_full(
            self._quota - self._used_bytes, history_rate=rate if self._quota else 0
        )

    def seconds_until_next_sample(self, longest: float) -> float:
        """Return the seconds until the next sample: a twentieth of the time until a compaction must begin."""
        is_over_half_full = self._quota > 0 and self._used_bytes > self._quota / 2
        if self._has_only_one_status and is_over_half_full:
            return min(longest, _REACTION_SECONDS)  # the rate is not known yet
        spare_seconds = self.seconds_until_full - self.seconds_until_pages_freed
        return min(longest, max(_MIN_PAUSE_SECONDS, spare_seconds / _SAMPLES_TO_QUOTA))

    def age_of_revision(self, revision: int) -> float:
        """Return the seconds for which this revision is known to have existed."""
        return next((self._now - s.at for s in self._samples if s.revision >= revision), 0.0)

    @property
    def will_be_nearly_full(self) -> bool:
        """Whether etcd is nearly full by the end of a compaction that begins now."""
        return (
            bool(self._quota) and self._used_after_compactions(1) > NEARLY_FULL_SHARE * self._quota
        )

    def may_fill_before_regular_round(self, retention: Retention) -> bool:
        """Whether etcd may be full before the regular compactor has had another round."""
        return (
            self.seconds_until_full
            < retention.assumed_regular_interval + self.seconds_until_pages_freed
        )

    @property
    def bytes_free_for_copies(self) -> float:
        """The bytes of the quota that are still free by the end of a compaction that begins now."""
        return self._quota - self._used_after_compactions(1)

    def is_worth_compacting_since(self, revision: int) -> bool:
        """Whether enough was written since a revision to be worth a compaction."""
        return self.bytes_written_since(revision) >= _MIN_FREED_SHARE * self._quota

    @property
    def unchecked_copy_limit_bytes(self) -> float:
        """The bytes that a compaction may copy unchecked: up to 90 % of the quota, or half of what is free."""
        free = self._quota - self._used_bytes
        return max(float(HEADROOM_LIMIT) * self._quota - self._used_bytes, free / 2)

    def writes_exceed_copy_limit(self, compacted_revision: int) -> bool:
        """Whether the writes since `compacted_revision` are more than a compaction may copy."""
        if not (self._quota and self._samples):
            return False
        return self.bytes_written_since(compacted_revision) > self.unchecked_copy_limit_bytes

    def bytes_written_since(self, revision: int) -> float:
        """Return the bytes written since a revision, as far as the samples go back."""
        return self.written_bytes - self._written_at(revision)

    def should_wait_for_regular_round(self, retention: Retention, key_revision: int) -> bool:
        """Whether to let the regular compactor go first, if compact_rev_key was written at `key_revision`.

        Compactors elect one of them by writing that key, and each skips a round after another has written it.
        Frequent early compactions could thus keep the regular one from ever running. So unless etcd may fill
        meanwhile, we leave the key alone for three intervals, in which a running compactor would have
        compacted.
        """
        waited = (
            self.age_of_revision(key_revision)
            >= _REGULAR_INTERVALS * retention.assumed_regular_interval
        )
        return not (waited or self.may_fill_before_regular_round(retention))

    def overdue_regular_revision(self, retention: Retention, compacted_revision: int) -> int:
        """Return the revision to which the regular compactor would compact if it is overdue, and otherwise 0.

        It keeps two intervals of history at most. So history that is two to three intervals old (10 to 15
        minutes by default) suggests that our compaction has made it skip a round. Still older history has
        another cause, and may be too much for one compaction. All this can be told only from a known interval.
        """
        interval = retention.known_regular_interval
        is_in_danger = self.will_be_nearly_full and self.may_fill_before_regular_round(retention)
        if not (interval and is_in_danger):
            return 0
        three_intervals_ago = self._revision_at(_REGULAR_INTERVALS * interval)
        if not three_intervals_ago <= compacted_revision <= self._revision_at(2 * interval):
            return 0
        one_interval_ago = self._revision_at(interval)
        keeps_enough = (
            self.age_of_revision(one_interval_ago) >= retention.keep_seconds_when_critical
        )
        return one_interval_ago if keeps_enough else 0

    def _latest_sample_aged(self, seconds: float) -> GrowthSample | None:
        """Return the latest sample that is at least so many seconds old, or None."""
        return _latest(*(each for each in self._samples if self._now - each.at >= seconds))

    def _revision_at(self, age: float) -> int:
        """Return the latest revision that is `age` seconds old, or 0 if nothing shows it.

        For a time before the first sample, it is extrapolated backwards. Too low a rate would make young
        history seem old, so this takes the highest mean rate since the first sample, and only if the writes are
        steady.
        """
        if sample := self._latest_sample_aged(age):
            return sample.revision
        first = self._samples[0]
        sampled_seconds = self._now - first.at
        mean_rates = [
            (each.revision - first.revision) / (each.at - first.at)
            for each in self._samples
            if each.at - first.at
            >= max(_RATE_WINDOW_SECONDS, min(sampled_seconds / 2, _LONG_WINDOW_SECONDS))
        ]
        if not mean_rates:
            return 0
        is_steady = (
            max(mean_rates) / _STEADY_RATE_TOLERANCE
            < self.revisions_per_second
            < 2 * max(mean_rates)
        )
        if not is_steady:
            return 0
        rate = max(*mean_rates, self.revisions_per_second / _STEADY_RATE_TOLERANCE)
        return max(0, first.revision - int(rate * (age - sampled_seconds)))

    def choose_goal(self, retention: Retention, compacted_revision: int) -> GrowthSample | None:
        """Return the sample up to whose revision history should be dropped now, or None to wait.

        `compacted_revision` is the revision to which history is compacted so far. There are three candidates,
        and the latest wins: one that aims below 80 % of the quota and keeps the normal history, one that keeps
        less if the situation is critical, and the one that the regular compactor would choose. The last alone
        is no reason to compact.
        """
        if not self.will_be_nearly_full:
            return None
        # Revision 1 is the empty store. A compaction to it cannot be seen, so it counts as compacted.
        compacted_revision = max(compacted_revision, 1)
        keep_seconds = retention.keep_seconds
        if not self.may_fill_before_regular_round(retention):
            # There is time, so begin only for history that a regular compactor would have dropped by now.
            keep_seconds = max(
                keep_seconds, _REGULAR_INTERVALS * retention.assumed_regular_interval
            )
        goal = self._goal_below(
            float(NEARLY_FULL_SHARE), keep_seconds, compacted_revision, retention
        )
        if self._is_critical(retention, compacted_revision, goal):
            keep_seconds = retention.keep_seconds_when_critical
            goal = _latest(
                goal,
                self._goal_below(
                    float(HEADROOM_LIMIT), keep_seconds, compacted_revision, retention
                ),
            )
        if goal is None or self._is_better_soon(goal, keep_seconds):
            return None
        return _latest(goal, self._regular_goal(retention, compacted_revision))

    def bytes_freed_by(self, goal: GrowthSample, compacted_revision: int) -> float:
        """Return the bytes written between a revision and a sample, as far as the samples go back."""
        return goal.written_bytes - self._written_at(compacted_revision)

    def _used_after_compactions(self, compactions: int) -> float:
        """Return the bytes used after the time of so many compactions, if these free nothing."""
        return (
            self._used_bytes + compactions * self.seconds_until_pages_freed * self.bytes_per_second
        )

    def _is_critical(
        self, retention: Retention, compacted_revision: int, goal: GrowthSample | None
    ) -> bool:
        """Whether to keep less history than normal, because compacting only to `goal` would not be enough.

        That is so if the normal history does not fit at this write rate, and etcd would pass 90 % of its quota
        before the compaction after this one has ended. `goal` is None if too little history is old enough
        to be dropped.
        """
        if not self._samples or not self.may_fill_before_regular_round(retention):
            return False
        written_at_compacted = self._written_at(compacted_revision)
        room_for_history = (
            self._quota - self._used_bytes + self.written_bytes - written_at_compacted
        )
        # We compact only to sampled revisions. So what was written between two samples stays until the later
        # one is old enough, and takes room meanwhile.
        room_for_history -= sum(
            after.written_bytes - before.written_bytes
            for before, after in pairwise(self._samples)
            if before.at <= self._now - retention.keep_seconds < after.at
        )
        # A compaction copies the new objects that share a page with old revisions. That takes both, so the
        # rarer one is taken as the measure: with 10 % or 90 % of new objects, 10 % of the writes are copied.
        copied_share = min(self.new_object_share, 1 - self.new_object_share)
        needed_seconds = retention.keep_seconds + 2 * self.seconds_until_pages_freed
        rate_with_copies = (1 + 2 * copied_share) * self.bytes_per_second
        if needed_seconds <= seconds_that_fit(HEADROOM_LIMIT * room_for_history, rate_with_copies):
            return False
        # Usage peaks at the end of this compaction, with its copies, or at the end of the next one.
        peak = self._used_after_compactions(1) + copied_share * (
            self.written_bytes - written_at_compacted
        )
        if goal is not None:
            freed_bytes = (1 - self.new_object_share) * self.bytes_freed_by(
                goal, compacted_revision
            )
            peak = max(peak, self._used_after_compactions(2) - freed_bytes)
        return peak > HEADROOM_LIMIT * self._quota

    def _goal_below(
        self, quota_share: float, keep_seconds: float, compacted_revision: int, retention: Retention
    ) -> GrowthSample | None:
        """Return the oldest sample that as a goal brings etcd below `quota_share`, a share of the quota.

        Only samples that are `keep_seconds` seconds old qualify. If none of them frees enough, take the newest.
        Return None if none is that old, or if the result frees too little to be worth a compaction.
        """
        old_enough = [
            s
            for s in self._samples
            if s.revision > compacted_revision and self._now - s.at >= keep_seconds
        ]
        if not old_enough:
            return None
        # The size of the history from before the first sample is unknown until it is gone. Dropping it may
        # be enough, so try that first if there is time.
        has_unsampled_history = compacted_revision < self._samples[0].revision
        if has_unsampled_history and not self.may_fill_before_regular_round(retention):
            return old_enough[0]
        margin_bytes = _MARGIN_SHARE * self._quota
        if has_unsampled_history:
            margin_bytes *= 2  # This first compaction may take longer than was estimated.
        # The next compaction can begin only when this one has ended, so its writes must fit too.
        margin_bytes = max(margin_bytes, self.seconds_until_pages_freed * self.bytes_per_second)
        bytes_to_free = self._used_after_compactions(1) + margin_bytes - quota_share * self._quota
        written_at_compacted = self._written_at(compacted_revision)
        sufficient = (
            each
            for each in old_enough
            if each.written_bytes - written_at_compacted >= bytes_to_free
        )
        goal = next(sufficient, old_enough[-1])
        is_worthwhile = goal.written_bytes - written_at_compacted >= _MIN_FREED_SHARE * self._quota
        return goal if has_unsampled_history or is_worthwhile else None

    def _is_better_soon(self, goal: GrowthSample, keep_seconds: float) -> bool:
        """Whether to wait until the sample after `goal` is old enough, because it frees much more.

        That is so when a burst has begun between two samples that are far apart. A compaction that began now
        would free little, and would still be running when the useful one could begin.
        """
        next_sample = next((each for each in self._samples if each.at > goal.at), goal)
        seconds_until_old_enough = next_sample.at + keep_seconds - self._now
        # The next decision comes with the next sample, which is about as far away as the last one was.
        previous_sample = self._samples[-2] if len(self._samples) > 1 else self._samples[0]
        delay_seconds = max(seconds_until_old_enough, self._now - previous_sample.at)
        extra_freed_bytes = next_sample.written_bytes - goal.written_bytes
        written_meanwhile = self.bytes_per_second * (delay_seconds + self.compaction_seconds / 2)
        is_worth_waiting = extra_freed_bytes > written_meanwhile
        in_time = self.seconds_until_full > delay_seconds + self.seconds_until_pages_freed
        return (
            is_worth_waiting and in_time and 0 < seconds_until_old_enough < self.compaction_seconds
        )

    def _regular_goal(self, retention: Retention, compacted_revision: int) -> GrowthSample | None:
        """Return the sample to which the regular compactor would compact, or None.

        Our compaction makes it skip its next round, so unless we do its work too, we would soon have to compact
        again. If no such compactor is known to run, that is done only for a fast writer, and only if it makes
        room for three intervals of writes, in which one could take over.
        """
        age = max(retention.keep_seconds, retention.assumed_regular_interval)
        goal = self._latest_sample_aged(age)
        if goal is None or retention.known_regular_interval:
            return goal
        room = self._quota - self._used_bytes + self.bytes_freed_by(goal, compacted_revision)
        enough = (
            room > _REGULAR_INTERVALS * retention.assumed_regular_interval * self.bytes_per_second
        )
        return goal if enough and self.may_fill_before_regular_round(retention) else None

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
        now = self._now + 1
        if len(samples) > _MAX_SAMPLES:
            gaps = [
                (b.at - a.at) / (now - b.at) for a, b in zip(samples, samples[2:], strict=False)
            ]
            del samples[gaps.index(min(gaps)) + 1]


def _latest(*samples: GrowthSample | None) -> GrowthSample | None:
    return max(filter(None, samples), key=lambda each: each.at, default=None)
