"""Estimates how fast etcd's file fills, from a few seconds of watched writes and one member's /metrics.

New keys stay, so they fill etcd sooner or later. Updates only leave history, the old revisions, which grows
until a compaction drops it. Whether that fills etcd depends on the retention, the seconds of history that are
kept. etcd does not report its retention. Its /metrics show only how often it was compacted, and when last. So
we estimate a range, and a diagnosis gives a deadline only if etcd fills at both ends of that range.

`estimate_growth_rates` is the entry point. It splits the writes into new keys and history (`_write_rates`), and
expresses the present history in seconds of those writes. It then estimates the retention from the compactor's
interval (`_regular_retention`), or more roughly if no interval shows (`_irregular_retention`). There is no I/O.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, NamedTuple

from etcdmaint.diagnosis.model.deletions import Folder, folder_of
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
_USUAL_RETENTION_SECONDS = 2 * USUAL_COMPACTION_SECONDS
FORECAST_HORIZON_SECONDS = 6 * 3600.0
"""A few seconds of writes prove no risk that is further away."""
# Fewer writes and bytes may be a coincidence. They give a rate only if they would fill etcd within an hour.
_ENOUGH_WRITES = 50
_ENOUGH_BYTES = 256 << 10
HOUR = 3600.0
# Writes at over this multiple of the member's mean rate are a burst, unless they have lasted.
_BURST_FACTOR = 3
# A compaction is overdue after this many of its intervals.
_OVERDUE_INTERVALS = 1.5


class TurnoverActivity(ActivityWithTies):
    """Counts the watched creations and deletions by folder, to tell lasting growth from turnover.

    A queue creates and deletes keys at about the same rate. That turnover adds history, but no live data.
    """

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._created = Counter[Folder]()
        self._created_bytes = Counter[Folder]()
        self._deleted = Counter[Folder]()
        self._leased = Counter[Folder]()

    def add(self, entries: Iterable[KeyValue]) -> None:
        """Count these changes."""
        entries = list(entries)
        super().add(entries)
        # etcd gives a creation the version 1, and a deletion the version 0.
        for entry in (each for each in entries if each.version < 2):
            folder = folder_of(entry.key, self.keyspace)
            if entry.version:
                self._created[folder] += 1
                self._created_bytes[folder] += len(entry.key) + len(entry.value)
            else:
                self._deleted[folder] += 1
            if entry.lease:
                self._leased[folder] += 1

    def lasting_bytes(self, *, include_leased: bool) -> float:
        """Return the bytes of the new keys that outnumber the deleted ones by more than chance.

        A folder whose new keys mostly have a lease, and so expire, counts only with `include_leased`.
        """
        total = 0.0
        for folder, created in self._created.items():
            deleted = self._deleted[folder]
            size = self._created_bytes[folder]
            # Three standard deviations of a random count: after 99 deletions, it takes 130 creations.
            beyond_chance = created - deleted > 3 * math.sqrt(deleted + 1)
            is_growing = beyond_chance or (not deleted and created > 1 and size >= _ENOUGH_BYTES)
            if is_growing and (include_leased or 2 * self._leased[folder] < created):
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
    """How fast an etcd grows. The rates of live data and of history are in bytes of its file."""

    bytes_until_full: float
    """The bytes until the quota or the volume is full."""
    live_bytes_per_second: float
    history_bytes_per_second: float
    history_bytes: float
    """The bytes of old revisions that are in the file already."""
    retention: RetentionEstimate
    mean_bytes_per_second: float = 0.0
    """The mean write rate since etcd started."""
    is_burst: bool = False
    """Whether the present writes are far above that mean, and have not lasted long yet."""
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
        remark = ", far more than usual" if self.is_burst else ""
        return f"{subject} grows by {rate}{remark}, and {self.retention.description}."


class _MemberSpace(NamedTuple):
    """A member's sizes. `bytes_until_full` comes first, so that `min` finds the member with the least room."""

    bytes_until_full: int
    in_use_bytes: int
    free_page_bytes: int


class _WriteRates(NamedTuple):
    """Bytes of etcd's file a second: of all writes, of lasting new keys, and of old revisions."""

    total: float
    live: float
    history: float


class _WriteSeconds(NamedTuple):
    """How many seconds the present writes need to produce the present history, and to fill the free pages."""

    history: float
    free_pages: float


def estimate_growth_rates(
    report: ClusterSummary, activity: WriteActivity, signs: GrowthSigns
) -> GrowthRates | None:
    """Return how the member with the least room grows; None without a quota or a volume that limits it."""
    space = _least_space(report)
    if space is None:
        return None
    bytes_until_full, in_use_bytes, free_page_bytes = space
    rates = _write_rates(activity, signs, bytes_until_full)
    file_grows_with_writes = rates.total > 0 and 2 * signs.file_growth > rates.total
    if file_grows_with_writes and signs.before.compactions == signs.after.compactions:
        # The file grows although it has free pages. So those are too fragmented for these writes.
        bytes_until_full -= free_page_bytes
        free_page_bytes = 0

    # A compaction may have made `signs.old` too small. So also estimate the history as the number of
    # uncompacted revisions, times the history that each watched revision has left.
    revisions = report.history.uncompacted_revisions if report.history else 0
    revisions_per_second = max(activity.count_to_rate_factor * activity.seen_revisions, 0.001)
    bytes_by_revisions = revisions * rates.history / revisions_per_second
    history_bytes = max(signs.old, min(bytes_by_revisions, in_use_bytes - signs.live))
    seconds = _WriteSeconds(history=0.0, free_pages=0.0)
    if rates.history:
        seconds = _WriteSeconds(history_bytes / rates.history, free_page_bytes / rates.history)

    put_bytes = signs.before.put_bytes or 0
    start = signs.before.process_start_unix_time
    uptime = max(signs.at - start, 1) if start else math.inf
    # The present write rate, as a multiple of the mean since the member's start.
    surge = 1.0
    if put_bytes and start:
        surge = activity.count_to_rate_factor * _watched_bytes(activity) * uptime / put_bytes

    retention = _regular_retention(
        report, signs, seconds, surge=surge, watch_seconds=activity.seconds
    ) or _irregular_retention(report, signs, seconds)
    if signs.may_be_protected:
        retention = replace(retention, least=0.0)  # Quota protection may compact at any time.
    # The history equals over ten minutes of the present writes, so they are no short burst.
    writes_have_lasted = seconds.history > _USUAL_RETENTION_SECONDS
    is_compacted_at_most_hourly = uptime > 0.9 * HOUR * (signs.before.compactions or 0)
    if retention.is_regular and writes_have_lasted and is_compacted_at_most_hourly:
        # History that is kept for hours was written at the mean rate, so it is `surge` times as old as it
        # seems.
        retention = replace(retention, most=max(retention.most, seconds.history * surge))

    # The mean of a member that has just started is not its usual load.
    mean_is_usual_load = retention.is_regular or uptime > _USUAL_RETENTION_SECONDS
    # If nothing was ever dropped, the writes cannot have left more history than there is.
    if not (report.history and report.history.compacted_revision):
        put_bytes = min(put_bytes, signs.old)
    return GrowthRates(
        bytes_until_full=bytes_until_full,
        live_bytes_per_second=rates.live,
        history_bytes_per_second=rates.history,
        history_bytes=history_bytes,
        retention=retention,
        mean_bytes_per_second=put_bytes / uptime,
        is_burst=mean_is_usual_load and surge > _BURST_FACTOR and not writes_have_lasted,
    )


def _least_space(report: ClusterSummary) -> _MemberSpace | None:
    """Return the space of the member that is nearest to its limit; None if no member's limit is known."""
    spaces = (
        _MemberSpace(limit - each.db_size_in_use, each.db_size_in_use, each.reclaimable or 0)
        for each in report.members
        if (limit := each.size_limit_bytes) and each.db_size_in_use is not None
    )
    return min(spaces, default=None)


def file_bytes_of(activity: WriteActivity) -> float:
    """Return the bytes that the watched writes take in etcd's file."""
    groups = activity.groups.values()
    return sum(each.writes * file_bytes(round(each.bytes / each.writes)) for each in groups)


def _watched_bytes(activity: WriteActivity) -> float:
    """Return the bytes of the watched keys and values, which is less than they take in the file."""
    return sum(each.bytes for each in activity.groups.values())


def _write_rates(activity: WriteActivity, signs: GrowthSigns, bytes_until_full: int) -> _WriteRates:
    """Split the watched writes into lasting new keys and history."""
    watched_bytes = _watched_bytes(activity)
    bytes_in_file = file_bytes_of(activity)
    total_rate = activity.count_to_rate_factor * bytes_in_file
    # The size in use includes what no watch shows, but also the copies that a commit has not released yet.
    # So its growth counts only if it is far above the watched writes.
    if signs.in_use_growth > 2 * total_rate:
        total_rate = signs.in_use_growth
    # Without writes of keys, no compaction gives the growth back.
    live_rate = total_rate
    if watched_bytes:
        new_bytes = float(activity.net_new_bytes)
        to_file_rate = activity.count_to_rate_factor * bytes_in_file / watched_bytes
        if isinstance(activity, TurnoverActivity):
            # Keys with a lease count only if they would fill etcd within an hour, before Events expire.
            hourly_bytes = to_file_rate * activity.lasting_bytes(include_leased=True) * HOUR
            new_bytes = activity.lasting_bytes(include_leased=hourly_bytes > bytes_until_full)
        live_rate = to_file_rate * max(new_bytes, 0)
    is_enough_for_a_rate = (
        activity.seen_revisions >= _ENOUGH_WRITES
        or max(watched_bytes, total_rate * activity.seconds) >= _ENOUGH_BYTES
    )
    if not is_enough_for_a_rate and total_rate * HOUR < bytes_until_full:
        return _WriteRates(total_rate, live=0, history=0)
    return _WriteRates(total_rate, live=live_rate, history=max(round(total_rate - live_rate, 3), 0))


@dataclass(frozen=True, slots=True, kw_only=True)
class _PastCompactions:
    """The compactions since the member's start. All times are in seconds."""

    count: int
    mean_interval: float
    since_last: float
    left_by_last: float
    """The history that the last one has left. 500 s of history now, 200 s after it, means 300 s."""
    by_api_server: bool


def _regular_retention(
    report: ClusterSummary,
    signs: GrowthSigns,
    seconds: _WriteSeconds,
    *,
    surge: float,
    watch_seconds: float,
) -> RetentionEstimate | None:
    """Estimate the retention of a compactor that runs at an interval; None if no interval shows.

    History peaks just before a compaction, with what the one before has left plus one more interval. For
    example, kube-apiserver leaves 300 s and compacts every 300 s, so its retention is 600 s. We find an upper
    and a lower bound of the interval, and apply this sum to each.
    """
    past = _past_compactions(report, signs, seconds)
    if past is None:
        return None
    max_interval = _interval_measured_by_watch(signs)
    if max_interval is None:
        if not _is_on_schedule(past, signs, seconds, surge=surge, watch_seconds=watch_seconds):
            return None
        max_interval = _inferred_interval(past, seconds, watch_seconds)
    if not past.by_api_server and past.left_by_last > HOUR and past.since_last < STALLED_SECONDS:
        # etcd's own compactor waits for one retention, and then compacts hourly.
        max_interval = min(max_interval, HOUR)

    # The mean is only a bound: an idle etcd skips compactions, and an API server may have got a shorter
    # interval. The interval is at least as long as we have waited for the next compaction.
    waited = past.since_last if past.by_api_server else min(past.since_last, seconds.history)
    min_interval = min(max_interval, max(past.left_by_last, waited))

    # An API server always leaves one interval of history. Any other compactor may, except in revision mode.
    least_left = max(past.left_by_last, min_interval if past.by_api_server else 0)
    most_left = max(past.left_by_last, 0 if _is_revision_mode(past, seconds) else max_interval)
    if 2 * min_interval > max_interval:
        description = f"it is compacted about every {_rough_seconds(max_interval)}"
    else:
        description = f"it was compacted every {_rough_seconds(max_interval)} on average"
    return RetentionEstimate(
        least=least_left + min_interval,
        most=most_left + max_interval,
        description=description,
        is_regular=True,
    )


def _past_compactions(
    report: ClusterSummary, signs: GrowthSigns, seconds: _WriteSeconds
) -> _PastCompactions | None:
    """Summarise the compactions before the watch; None if there was none, or its time is not known."""
    history = report.history
    last_time = signs.before.last_compaction_unix_time
    count = signs.before.compactions
    if not (last_time and signs.before.process_start_unix_time and count and history):
        return None
    # In each interval one kube-apiserver writes the key compact_rev_key, and then compacts. So that key's
    # version counts the intervals. The first write is followed by no compaction.
    by_api_server = history.key_version > 1 and history.key_revision == history.compacted_revision
    includes_first_write = by_api_server and history.key_version == count + 1
    intervals = count + 1 if includes_first_write else count
    since_last = max(signs.at - last_time, 0)
    return _PastCompactions(
        count=count,
        mean_interval=_seconds_to_last_compaction(signs.before) / intervals,
        since_last=since_last,
        left_by_last=seconds.history - since_last,
        by_api_server=by_api_server,
    )


def _interval_measured_by_watch(signs: GrowthSigns) -> float | None:
    """Return the seconds between compactions if one came during the watch, else None."""
    new_compactions = (signs.after.compactions or 0) - (signs.before.compactions or 0)
    earlier = signs.before.last_compaction_unix_time
    later = signs.after.last_compaction_unix_time
    if new_compactions > 0 and earlier and later:
        return max((later - earlier) / new_compactions, 1)
    return None


def _inferred_interval(
    past: _PastCompactions, seconds: _WriteSeconds, watch_seconds: float
) -> float:
    """Return the mean interval, or a shorter one if the file's size shows that.

    The free pages are what the last compaction has freed and writes have not used again. So those writes and
    the free pages together are one interval, if the file has been through a whole interval at this rate.
    """
    by_file = past.since_last + seconds.free_pages
    has_free_pages = by_file > past.since_last
    # The watch would have seen a compaction of a shorter interval.
    exceeds_watch = by_file > _OVERDUE_INTERVALS * watch_seconds
    if has_free_pages and exceeds_watch and by_file < 2 * past.left_by_last:
        return min(past.mean_interval, max(by_file, past.left_by_last))
    return past.mean_interval


def _is_revision_mode(past: _PastCompactions, seconds: _WriteSeconds) -> bool:
    """Return whether the compactions look like those of etcd's --auto-compaction-mode=revision.

    Those leave next to no history, so the file holds just one interval of writes.
    """
    tolerance = past.mean_interval / 4
    leaves_nothing = abs(past.left_by_last) < tolerance
    holds_one_interval = abs(past.since_last + seconds.free_pages - past.mean_interval) < tolerance
    return (
        seconds.free_pages > 0 and not past.by_api_server and leaves_nothing and holds_one_interval
    )


def _is_on_schedule(
    past: _PastCompactions,
    signs: GrowthSigns,
    seconds: _WriteSeconds,
    *,
    surge: float,
    watch_seconds: float,
) -> bool:
    """Return whether the compactions look like a compactor's and not a person's, and none is overdue."""
    # The 1 is because etcd rounds the time down to a second.
    if past.since_last - 1 + watch_seconds > _OVERDUE_INTERVALS * past.mean_interval:
        return False
    # One or two compactions that have left little history may have been a person's.
    if past.count <= 2 and past.left_by_last <= _USUAL_RETENTION_SECONDS:
        return False
    is_revision_mode = _is_revision_mode(past, seconds)
    history_age = seconds.history
    if _seconds_to_last_compaction(signs.before) > FORECAST_HORIZON_SECONDS:
        if is_revision_mode or past.mean_interval <= _USUAL_RETENTION_SECONDS:
            return True
        # A burst makes history look young: if it was written at a tenth of the rate, it is ten times as old.
        history_age *= max(surge, 1)
    elif is_revision_mode and not signs.before.defrag_count:
        return True
    # A periodic compactor leaves about one interval of history. Half of that is accepted.
    left_seconds = history_age - past.since_last
    return 2 * left_seconds >= _inferred_interval(past, seconds, watch_seconds) + watch_seconds


def _irregular_retention(
    report: ClusterSummary, signs: GrowthSigns, seconds: _WriteSeconds
) -> RetentionEstimate:
    """Estimate the retention if the compactions show no regular interval, from the wait for the next one."""
    metrics = signs.before
    history = report.history
    last_compaction = metrics.last_compaction_unix_time
    never_compacted = bool(not last_compaction and history and not history.compacted_revision)
    # An API server writes compact_rev_key one interval before its first compaction.
    has_compact_rev_key = bool(history and history.key_version)

    # etcd 3.4 counts its compactions, but does not tell when the last one was.
    uncompacted_since = last_compaction
    if not last_compaction and not metrics.compactions:
        uncompacted_since = metrics.process_start_unix_time
    uncompacted_seconds = max(signs.at - uncompacted_since, 0) if uncompacted_since else 0.0
    if never_compacted:
        description = "nothing has compacted it yet"
    elif last_compaction:
        description = f"its last compaction was {_rough_seconds(uncompacted_seconds)} ago"
    elif uncompacted_since:
        ago = _rough_seconds(uncompacted_seconds)
        description = f"it was not compacted since etcd started {ago} ago"
    else:
        description = "it is not known how often it is compacted"

    # The interval is at least as long as we have waited. etcd's own compactor skips its work while nothing is
    # written, so without Kubernetes only the time with writes counts.
    waited = uncompacted_seconds if signs.kubernetes else min(uncompacted_seconds, seconds.history)
    # etcd's own compactor may wait for hours after a start, so only a later wait shows that it has stalled.
    if waited > STALLED_SECONDS and (last_compaction or signs.kubernetes):
        return RetentionEstimate(least=math.inf, most=math.inf, description=description)

    if not never_compacted:
        least = waited + min(waited, HOUR)
    elif has_compact_rev_key:
        least = uncompacted_seconds
    else:
        # A compactor's first run drops nothing, and the second follows after as long again, or after an hour.
        least = max(uncompacted_seconds, seconds.history) + min(uncompacted_seconds, HOUR)

    # An API server is still expected to compact for 15 minutes, or 7.5 if none has written compact_rev_key.
    patience = (3 if has_compact_rev_key else _OVERDUE_INTERVALS) * USUAL_COMPACTION_SECONDS
    if not (never_compacted or last_compaction):
        # It was compacted at an unknown time. We assume that history at most doubles until the next one.
        # Without free pages, the writes may have just begun, so allow for the usual interval too.
        usual_seconds = 0 if seconds.free_pages else USUAL_COMPACTION_SECONDS
        most = 2 * max(uncompacted_seconds, seconds.history, usual_seconds)
    elif signs.kubernetes and uncompacted_since and uncompacted_seconds < patience:
        # The API server is taken to have its default, unless there were too few compactions for that.
        mean_interval = _seconds_to_last_compaction(metrics) / ((metrics.compactions or 0) + 1)
        most = max(_USUAL_RETENTION_SECONDS, 2 * mean_interval)
    else:
        most = math.inf
    if last_compaction:
        description += ". It is not known whether another follows"
    return RetentionEstimate(least=min(least, most), most=most, description=description)


def _seconds_to_last_compaction(metrics: MemberMetrics) -> float:
    """Return the seconds from the member's start to its last compaction, or 0."""
    start = metrics.process_start_unix_time
    last = metrics.last_compaction_unix_time
    return last - start if last and start else 0.0


def rough_deadline(seconds: float) -> str:
    """Format a time to the hour, the minute or ten seconds. More digits would pretend to be known."""
    if seconds > 2 * 3600:
        unit = 3600
    elif seconds > 2 * 60:
        unit = 60
    else:
        unit = 10
    return rough_duration(max(round(seconds / unit), 1) * unit)


def _rough_seconds(seconds: float) -> str:
    return rough_duration(max(round(seconds), 1))
