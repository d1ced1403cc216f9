"""Estimates how fast live data and history grow, and how much history etcd's compactor keeps. Pure.

*Live data* are the current values, and *history* is the old revisions, which a compaction drops. From a few
seconds of watched writes, `estimate_growth_rates` builds a `GrowthRates`, which predicts when etcd is full.
`measuring/examination.py` and `analysis/time_left.py` call it.

etcd does not report its *retention*, the seconds of history that are kept. Its /metrics show how often it was
compacted, and when last, but not by whom. So the retention is estimated as a range, and only what fills etcd at
both ends of that range gets a deadline.

A *round* is one scheduled compaction. kube-apiservers *elect* who makes it by writing the revision into the key
compact_rev_key. So `report.history.key_version` counts their rounds, and `key_revision` is the latest one's
revision. An `WriteActivity` (`activity`) is the watched writes, and its `count_to_rate_factor` turns a count
into a rate a second.

`report.history.kept` is a number of revisions, while `GrowthRates.kept` is the retention.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from etcdmaint.diagnosis.model.deletions import folder_of
from etcdmaint.diagnosis.model.ties import ActivityWithTies
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health.compacted import STALLED_SECONDS
from etcdmaint.health.room.filling import seconds_until_full
from etcdmaint.quantities import format_size, rough_duration
from etcdmaint.storage.usage import file_bytes
from etcdmaint.storage.writes.activity import WriteActivity

if TYPE_CHECKING:
    from etcdmaint.diagnosis.summary import ClusterSummary
    from etcdmaint.etcd.types import KeyValue

USUAL_COMPACTION_SECONDS = 300.0
"""kube-apiserver's default. It keeps one to two intervals, as etcd's periodic compactor does."""
_USUAL_HISTORY = 2 * USUAL_COMPACTION_SECONDS
FORECAST_HORIZON_SECONDS = 6 * 3600.0
"""A few seconds of writes prove no risk that is further away."""
# Fewer writes and bytes may be a coincidence. They give a rate only if they would fill etcd within an hour.
_ENOUGH_WRITES = 50
_ENOUGH_BYTES = 256 << 10
# This is also the default time after which Kubernetes' Events expire.
HOUR = 3600.0


class TurnoverActivity(ActivityWithTies):
    """An Activity that distinguishes lasting new keys from turnover, folder by folder.

    *Turnover* is keys that are created and deleted at about the same rate, as in a queue.
    """

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._created, self._sizes, self._deleted, self._leased = (
            Counter[tuple[bytes, ...]]() for _ in range(4)
        )

    def add(self, entries: Iterable[KeyValue]) -> None:
        """Count these changes."""
        super().add(entries := list(entries))
        # Version 1 is a creation, and version 0 a deletion. Only creations add to the sizes.
        for entry in (each for each in entries if each.version < 2):
            folder = folder_of(entry.key, self.keyspace)
            (self._created if entry.version else self._deleted)[folder] += 1
            self._sizes[folder] += entry.version * (len(entry.key) + len(entry.value))
            self._leased[folder] += bool(entry.lease)

    def lasting(self, *, leased: bool) -> float:
        """Return the bytes of the new keys that outnumber the deleted ones by more than chance.

        A folder whose new keys mostly have a lease, and so expire, counts only with `leased`.
        """
        total = 0.0
        for folder, created in self._created.items():
            deleted = self._deleted[folder]
            size = self._sizes[folder]
            # Three standard deviations of a random count: after 99 deletions, it takes 130 creations.
            beyond_chance = created - deleted > 3 * math.sqrt(deleted + 1)
            is_growing = beyond_chance or (not deleted and created > 1 and size >= _ENOUGH_BYTES)
            if is_growing and (leased or 2 * self._leased[folder] < created):
                total += size * (created - deleted) / created
        return total


@dataclass(frozen=True, slots=True, kw_only=True)
class GrowthSigns:
    """What is known about the growth, apart from the watched writes.

    - `before` and `after`: one member's metrics, around the watch.
    - `at`: when `before` was read, in Unix seconds.
    - `in_use_growth` and `file_growth`: bytes a second.
    - `live` and `old`: the bytes of live data and of old revisions.
    - `may_be_protected`: whether quota protection may be on, which compacts early.
    """

    before: MemberMetrics = field(default_factory=MemberMetrics)
    after: MemberMetrics = field(default_factory=MemberMetrics)
    at: float = 0.0
    in_use_growth: float = 0.0
    file_growth: float = 0.0
    live: int = 0
    old: int = 0
    kubernetes: bool = False
    may_be_protected: bool = False


@dataclass(frozen=True, slots=True)
class RetentionEstimate:
    """The seconds of history that etcd holds just before a compaction, at `least` and at `most`.

    `description` is the end of a sentence on the observed compactions.
    `is_regular` says whether they show an interval.
    """

    least: float
    most: float
    description: str
    is_regular: bool = False


@dataclass(frozen=True, slots=True)
class GrowthRates:
    """The growth rates of an etcd, as the arguments of `seconds_until_full`.

    - `bytes_until_full`: the bytes until the quota or the volume is full.
    - `live_bytes_per_second` and `history_bytes_per_second`: the bytes a second of lasting new keys, and of old
      revisions.
    - `history_bytes`: the bytes of old revisions that are in the file already.
    - `retention`: the retention.
    - `mean_bytes_per_second`: the mean bytes a second since etcd started.
    - `is_burst`: whether the present writes are over three times that mean, and have not lasted long yet.
    """

    bytes_until_full: float
    live_bytes_per_second: float
    history_bytes_per_second: float
    history_bytes: float
    retention: RetentionEstimate
    mean_bytes_per_second: float = 0.0
    is_burst: bool = False
    is_unexplained: bool = False
    """Whether the watch missed most of the growth. It counts as history then, but may be new keys."""

    def seconds_until_full(self, retention_seconds: float) -> float:
        """Return the seconds until etcd is full, if so many seconds of history are kept."""
        return seconds_until_full(
            self.bytes_until_full,
            live_rate=self.live_bytes_per_second,
            history_rate=self.history_bytes_per_second,
            history=self.history_bytes,
            kept=retention_seconds,
        )

    @property
    def description(self) -> str:
        """Describe the growth of history and the observed compactions, for a person."""
        rate = f"{format_size(round(self.history_bytes_per_second))} a second"
        subject = "The size in use" if self.is_unexplained else "History"
        return (
            f"{subject} grows by {rate}{', far more than usual' * self.is_burst}, "
            f"and {self.retention.description}."
        )


def estimate_growth_rates(
    report: ClusterSummary, activity: WriteActivity, signs: GrowthSigns
) -> GrowthRates | None:
    """Return how the member with the least room grows; None without a quota or a volume that limits it."""
    sizes = [
        (limit - each.db_size_in_use, each.db_size_in_use, each.reclaimable or 0)
        for each in report.members
        if (limit := each.size_limit_bytes) and each.db_size_in_use is not None
    ]
    if not sizes:
        return None
    room, in_use, free_bytes = min(sizes)
    watched_bytes, write_rate, live_rate, history_rate = _rates(activity, signs, room)
    if (
        2 * signs.file_growth > write_rate > 0
        and signs.before.compactions == signs.after.compactions
    ):
        # The file grows although it has free pages. So those are too fragmented for these writes.
        room = room - free_bytes
        free_bytes = 0
    # A compaction may have come between the survey and the count of old revisions.
    revisions = report.history.uncompacted_revisions if report.history else 0
    # So also estimate history as the kept revisions, times the history that each watched write has left.
    by_revisions = (
        revisions
        * history_rate
        / max(activity.count_to_rate_factor * activity.seen_revisions, 0.001)
    )
    history_bytes = max(signs.old, min(by_revisions, in_use - signs.live))
    # The history and the free pages, in seconds of the present writes.
    history_seconds, free_seconds = (
        (history_bytes / history_rate, free_bytes / history_rate) if history_rate else (0.0, 0.0)
    )
    put_bytes = signs.before.put_bytes or 0
    start = signs.before.process_start_unix_time
    uptime = max(signs.at - start, 1) if start else math.inf
    # The present write rate, as a multiple of the mean since the member's start.
    surge = (
        activity.count_to_rate_factor * watched_bytes * uptime / put_bytes
        if put_bytes and start
        else 1.0
    )
    retention = _regular_retention(
        report, signs, history_seconds, free_seconds, surge=surge, watched=activity.seconds
    )
    retention = retention or _irregular_retention(report, signs, history_seconds, free_seconds)
    # Quota protection may compact at any time.
    retention = replace(retention, least=0.0) if signs.may_be_protected else retention
    if not retention.is_regular and uptime <= _USUAL_HISTORY:
        surge = 1.0  # The mean of a member that has just started is not its usual load.
    # The history equals over ten minutes of the present writes, so they are no short burst.
    has_lasted = history_seconds > _USUAL_HISTORY
    is_at_most_hourly = uptime > 0.9 * HOUR * (signs.before.compactions or 0)
    if retention.is_regular and has_lasted and is_at_most_hourly:
        # What is kept for hours was written at the usual rate.
        retention = replace(retention, most=max(retention.most, history_seconds * surge))
    # Nothing was ever dropped, so the writes cannot have left more history than there is.
    if not (report.history and report.history.compacted_revision):
        put_bytes = min(put_bytes, signs.old)
    return GrowthRates(
        room,
        live_rate,
        history_rate,
        history_bytes,
        retention,
        put_bytes / uptime,
        surge > 3 and not has_lasted,
    )


def file_bytes_of(activity: WriteActivity) -> float:
    """Return the bytes that the watched writes take in etcd's file."""
    groups = activity.groups.values()
    return sum(each.writes * file_bytes(round(each.bytes / each.writes)) for each in groups)


def _rates(
    activity: WriteActivity, signs: GrowthSigns, room: int
) -> tuple[float, float, float, float]:
    """Return the watched bytes, and three rates in bytes a second: all writes, new keys and history.

    The rates are in bytes of etcd's file, which are more than those of the keys and values.
    """
    watched_bytes = sum(each.bytes for each in activity.groups.values())
    bytes_in_file = file_bytes_of(activity)
    write_rate = activity.count_to_rate_factor * bytes_in_file
    # The size in use includes what no watch shows, but also the copies that a commit has not released yet.
    if signs.in_use_growth > 2 * write_rate:
        write_rate = signs.in_use_growth
    # Without writes of keys, no compaction gives the growth back.
    live_rate = write_rate
    if watched_bytes:
        grown = float(activity.net_new_bytes)
        to_file_rate = activity.count_to_rate_factor * bytes_in_file / watched_bytes
        if isinstance(activity, TurnoverActivity):
            # Keys with a lease count only if they would fill etcd within an hour, before Events expire.
            grown = activity.lasting(
                leased=to_file_rate * activity.lasting(leased=True) * HOUR > room
            )
        live_rate = to_file_rate * max(grown, 0)
    history_rate = max(round(write_rate - live_rate, 3), 0)
    is_enough_for_a_rate = (
        activity.seen_revisions >= _ENOUGH_WRITES
        or max(watched_bytes, write_rate * activity.seconds) >= _ENOUGH_BYTES
    )
    if not is_enough_for_a_rate and write_rate * HOUR < room:
        live_rate = history_rate = 0
    return watched_bytes, write_rate, live_rate, history_rate


def _irregular_retention(
    report: ClusterSummary, signs: GrowthSigns, history_seconds: float, free_seconds: float
) -> RetentionEstimate:
    """Estimate the retention if the compactions show no regular interval.

    `history_seconds` and `free_seconds` are the history and the free pages, in seconds of the present writes.
    The first of these cases decides:

    1. Compactions have stalled, in an etcd that has had one or serves Kubernetes: both bounds are infinite.
    2. It was never compacted, or the time of its last compaction is known: `most` is finite only while an API
       server's next round is not overdue.
    3. It was compacted at an unknown time: `most` assumes that history at most doubles.
    """
    last_compaction = signs.before.last_compaction_unix_time
    history = report.history
    # etcd 3.4 counts its compactions, but does not tell when the last one was.
    counted_from = last_compaction or (
        None if signs.before.compactions else signs.before.process_start_unix_time
    )
    since_compaction = max(signs.at - counted_from, 0) if counted_from else 0.0
    event = (
        "its last compaction was" if last_compaction else "it was not compacted since etcd started"
    )
    description = (
        f"{event} {_rough_seconds(since_compaction)} ago"
        if counted_from
        else "it is not known how often it is compacted"
    )
    # A compactor's interval is longer than writes have waited for it. etcd's own skips rounds without writes.
    waited = since_compaction if signs.kubernetes else min(since_compaction, history_seconds)
    # History at most doubles until the next compaction, unless the writes have just begun.
    most = 2 * max(
        since_compaction, history_seconds, 0 if free_seconds else USUAL_COMPACTION_SECONDS
    )
    least = waited + min(waited, HOUR)
    has_election = history and history.key_version
    if never_compacted := not last_compaction and history and not history.compacted_revision:
        # The first round drops nothing, and the second follows after as long again, or after an hour.
        least = (
            since_compaction
            if has_election
            else max(since_compaction, history_seconds) + min(since_compaction, HOUR)
        )
        description = "nothing has compacted it yet"
    # A retention of hours also passes before the first compaction after a start.
    if waited > STALLED_SECONDS and (last_compaction or signs.kubernetes):
        # After over an hour without a compaction, none is expected.
        return RetentionEstimate(math.inf, math.inf, description)
    if never_compacted or last_compaction:
        # An API server's next round is not overdue yet: within 15 minutes, or 7.5 if none was elected so far.
        may_still_compact = (
            signs.kubernetes
            and counted_from
            and since_compaction < (3 if has_election else 1.5) * USUAL_COMPACTION_SECONDS
        )
        # An API server is taken to have its default, unless there were too few compactions for that.
        mean_interval = _seconds_to_last_compaction(signs.before) / (
            (signs.before.compactions or 0) + 1
        )
        most = max(_USUAL_HISTORY, 2 * mean_interval) if may_still_compact else math.inf
    doubt = ". It is not known whether another follows" if last_compaction else ""
    return RetentionEstimate(min(least, most), most, description + doubt)


def _seconds_to_last_compaction(metrics: MemberMetrics) -> float:
    """Return the seconds from the member's start to its last compaction, or 0."""
    last = metrics.last_compaction_unix_time
    return (
        last - metrics.process_start_unix_time if last and metrics.process_start_unix_time else 0.0
    )


def _judge_compactions(
    metrics: MemberMetrics, interval: float, *, is_revision_mode: bool
) -> tuple[bool, bool]:
    """Return whether the compactions span over six hours, and whether they keep up with the writes.

    `is_revision_mode`: whether they look like those of etcd's --auto-compaction-mode=revision.
    """
    if _seconds_to_last_compaction(metrics) > FORECAST_HORIZON_SECONDS:
        return True, is_revision_mode or interval <= _USUAL_HISTORY
    return False, is_revision_mode and not metrics.defrag_count


def _regular_retention(
    report: ClusterSummary,
    signs: GrowthSigns,
    history_seconds: float,
    free_seconds: float,
    *,
    surge: float,
    watched: float,
) -> RetentionEstimate | None:
    """Estimate the retention of a compactor that runs at an interval.

    Return None if the next compaction is overdue, or if the compactions may have been a person's.
    `history_seconds` and `free_seconds` are the history and the free pages, in seconds of the present writes.
    `surge` is the present write rate as a multiple of the mean, and `watched` the seconds of the watch.

    It first bounds the interval between compactions. `max_interval` begins as the mean since the member's
    start. A compaction during the watch replaces it with a measured one, and other signs can only lower it.
    `min_interval` is the lower bound. The two then give the `most` and the `least` of the retention.
    """
    before = signs.before
    history = report.history
    last_compaction = before.last_compaction_unix_time
    count = before.compactions
    if not (last_compaction and before.process_start_unix_time and count and history):
        return None
    since_compaction = max(signs.at - last_compaction, 0)
    # The seconds of history that the last compaction has left: 500 s now, 200 s after it, means 300 s.
    survived = history_seconds - since_compaction
    # kube-apiservers elect their compactor through the key compact_rev_key, whose version counts the rounds.
    elected = history.key_version > 1 and history.key_revision == history.compacted_revision
    # The first round of an election compacts nothing.
    max_interval = _seconds_to_last_compaction(before) / (
        count + (elected and history.key_version == count + 1)
    )
    # In revision mode a round leaves next to nothing, and the file holds just one interval. So `survived` is
    # near 0, and the writes since the compaction plus the free pages are near one interval: each to within a
    # quarter of the interval.
    is_revision_mode = (
        free_seconds > 0
        and not elected
        and 4 * abs(survived)
        < max_interval
        > 4 * abs(since_compaction + free_seconds - max_interval)
    )
    if (
        new_rounds := (signs.after.compactions or 0) - count
    ) > 0 and signs.after.last_compaction_unix_time:
        # A compaction came during the watch, so the interval was measured.
        max_interval = max(
            (signs.after.last_compaction_unix_time - last_compaction) / new_rounds, 1
        )
    elif since_compaction - 1 + watched > 1.5 * max_interval:
        # The next one is overdue. The 1 is because etcd rounds the time down to a second.
        return None
    else:
        has_lasted, keeps_up = _judge_compactions(
            before, max_interval, is_revision_mode=is_revision_mode
        )
        if max(since_compaction, 1.5 * watched) < since_compaction + free_seconds < 2 * survived:
            # The file has been through a whole round at this rate. The watch would show a shorter one.
            max_interval = min(max_interval, max(since_compaction + free_seconds, survived))
        # A burst makes history look young.
        # History that was written at a tenth of the present rate is ten times as old as it seems.
        history_age = history_seconds * max(surge * has_lasted, 1)
        # One or two compactions that have left little history may have been a person's.
        repeats = count > 2 or survived > _USUAL_HISTORY
        if not (
            repeats and (keeps_up or 2 * (history_age - since_compaction) >= max_interval + watched)
        ):
            return None
    if not elected and survived > HOUR and since_compaction < STALLED_SECONDS:
        # etcd's own compactor waits for one retention, and then compacts hourly.
        max_interval = min(max_interval, HOUR)
    # The mean is only a bound: an idle etcd skips rounds, and an API server may have got a shorter interval.
    min_interval = min(
        max_interval,
        max(survived, since_compaction if elected else min(since_compaction, history_seconds)),
    )
    # History peaks just before a compaction: what the one before has left, and one more interval.
    least = max(survived, min_interval if elected else 0) + min_interval
    how = (
        "is compacted about every {}"
        if 2 * min_interval > max_interval
        else "was compacted every {} on average"
    )
    most = max(survived, 0 if is_revision_mode else max_interval) + max_interval
    return RetentionEstimate(least, most, f"it {how.format(_rough_seconds(max_interval))}", True)


def rough_deadline(seconds: float) -> str:
    """Format a time to the hour, the minute or ten seconds. More digits would pretend to be known."""
    unit = 3600 if seconds > 2 * 3600 else 60 if seconds > 120 else 10
    return rough_duration(max(round(seconds / unit), 1) * unit)


def _rough_seconds(seconds: float) -> str:
    return rough_duration(max(round(seconds), 1))
