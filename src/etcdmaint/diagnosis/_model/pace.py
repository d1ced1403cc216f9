"""Measures how fast live data and history grow, and how much history the compaction that runs keeps. Pure.

etcd does not tell its retention. Its /metrics tell how often it was compacted, and when last, but not by whom.
What they leave open is a range, and only what fills etcd at both ends of that range gets a deadline.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from etcdmaint.diagnosis._model.deletions import folder_of
from etcdmaint.diagnosis._model.ties import ActivityWithTies
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.health._compacted import STALLED_SECONDS
from etcdmaint.health._filling import seconds_until_full
from etcdmaint.quantities import format_size, rough_duration
from etcdmaint.storage.activity import Activity
from etcdmaint.storage.usage import file_bytes

if TYPE_CHECKING:
    from etcdmaint.diagnosis.summary import ClusterSummary
    from etcdmaint.etcd.types import KeyValue

USUAL_INTERVAL = 300.0
"""kube-apiserver's default. It keeps one to two intervals, as etcd's periodic compactor does."""
_USUAL_HISTORY = 2 * USUAL_INTERVAL
FAR_SECONDS = 6 * 3600.0
"""A few seconds of writes prove no risk that is further away."""
# Less may be a coincidence, and tells nothing beyond an hour. Kubernetes' Events expire after as long.
_ENOUGH_WRITES, _ENOUGH_BYTES, HOUR = 50, 256 << 10, 3600.0


class TurnoverActivity(ActivityWithTies):
    """An Activity that tells new keys from the turnover of a queue, folder by folder."""

    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._created, self._sizes, self._deleted, self._leased = (
            Counter[tuple[bytes, ...]]() for _ in range(4)
        )

    def add(self, entries: Iterable[KeyValue]) -> None:
        """Count these changes."""
        super().add(entries := list(entries))
        for entry in (each for each in entries if each.version < 2):
            folder = folder_of(entry.key, self.keyspace)
            (self._created if entry.version else self._deleted)[folder] += 1
            self._sizes[folder] += entry.version * (len(entry.key) + len(entry.value))
            self._leased[folder] += bool(entry.lease)

    def lasting(self, *, leased: bool) -> float:
        """Return the bytes of the new keys that outnumber the deleted ones by more than chance."""
        total = 0.0
        for folder, created in self._created.items():
            deleted, size = self._deleted[folder], self._sizes[folder]
            beyond_chance = created - deleted > 3 * math.sqrt(deleted + 1)
            counts = beyond_chance or (not deleted and created > 1 and size >= _ENOUGH_BYTES)
            if counts and (leased or 2 * self._leased[folder] < created):
                total += size * (created - deleted) / created
        return total


@dataclass(frozen=True, slots=True, kw_only=True)
class GrowthSigns:
    """What is known beside the writes. `before` and `after` are one member's metrics, around the watch.

    `at`: when `before` was read, in Unix seconds. The growths are in bytes a second.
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
    """The seconds of history just before a compaction, at `least` and at `most`, and what was `seen` of it."""

    least: float
    most: float
    seen: str
    regular: bool = False


@dataclass(frozen=True, slots=True)
class Pace:
    """The terms of `seconds_until_full`. A `burst` is far above `usual_rate`, the mean since etcd started."""

    room: float
    live_rate: float
    history_rate: float
    history: float
    kept: RetentionEstimate
    usual_rate: float = 0.0
    burst: bool = False
    is_unexplained: bool = False
    """Whether the watch missed most of the growth. It counts as history then, but may be new keys."""

    def full_in(self, kept: float) -> float:
        """Return the seconds until etcd is full, if so many seconds of history are kept."""
        return seconds_until_full(
            self.room,
            live_rate=self.live_rate,
            history_rate=self.history_rate,
            history=self.history,
            kept=kept,
        )

    @property
    def seen(self) -> str:
        """What was seen of history, in sentences."""
        rate = f"{format_size(round(self.history_rate))} a second"
        subject = "The size in use" if self.is_unexplained else "History"
        return f"{subject} grows by {rate}{', far more than usual' * self.burst}, and {self.kept.seen}."


def pace_of(report: ClusterSummary, now: Activity, signs: GrowthSigns) -> Pace | None:
    """Return how the member with the least room grows; None without a quota or a volume that limits it."""
    sizes = [
        (limit - each.db_size_in_use, each.db_size_in_use, each.reclaimable or 0)
        for each in report.members
        if (limit := each.limit) and each.db_size_in_use is not None
    ]
    if not sizes:
        return None
    room, in_use, free = min(sizes)
    size, written, live_rate, rate = _rates(now, signs, room)
    if 2 * signs.file_growth > written > 0 and signs.before.compactions == signs.after.compactions:
        # Free pages beside which the file grows are too scattered for these writes.
        room, free = room - free, 0
    # A compaction may have come between the survey and the count of old revisions.
    revisions = report.history.kept if report.history else 0
    by_revisions = revisions * rate / max(now.scale * now.counted, 0.001)
    history = max(signs.old, min(by_revisions, in_use - signs.live))
    # The history and the free pages, in seconds of the present writes.
    held, unused = (history / rate, free / rate) if rate else (0.0, 0.0)
    put, start = signs.before.put_bytes or 0, signs.before.process_start
    uptime = max(signs.at - start, 1) if start else math.inf
    surge = now.scale * size * uptime / put if put and start else 1.0
    kept = _regular(report, signs, held, unused, surge=surge, watched=now.seconds)
    kept = kept or _irregular(report, signs, held, unused)
    kept = replace(kept, least=0.0) if signs.may_be_protected else kept
    if not kept.regular and uptime <= _USUAL_HISTORY:
        surge = 1.0  # The mean of a member that has just started is not its usual load.
    lasting, hourly = held > _USUAL_HISTORY, uptime > 0.9 * HOUR * (signs.before.compactions or 0)
    if kept.regular and lasting and hourly:  # What is kept for hours was written at the usual rate.
        kept = replace(kept, most=max(kept.most, held * surge))
    if not (report.history and report.history.compacted_revision):
        put = min(put, signs.old)
    return Pace(room, live_rate, rate, history, kept, put / uptime, surge > 3 and not lasting)


def file_bytes_of(now: Activity) -> float:
    """Return the bytes that the watched writes take in etcd's file."""
    groups = now.groups.values()
    return sum(each.writes * file_bytes(round(each.bytes / each.writes)) for each in groups)


def _rates(now: Activity, signs: GrowthSigns, room: int) -> tuple[float, float, float, float]:
    """Return the bytes that were seen, and those a second of all writes, of new keys and of history."""
    size = sum(each.bytes for each in now.groups.values())
    pages = file_bytes_of(now)
    written = now.scale * pages
    # The size in use includes what no watch shows, but also the copies that a commit has not released yet.
    if signs.in_use_growth > 2 * written:
        written = signs.in_use_growth
    # Without writes of keys, no compaction gives the growth back.
    live_rate = written
    if size:
        grown, factor = float(now.grown), now.scale * pages / size
        if isinstance(now, TurnoverActivity):
            grown = now.lasting(leased=factor * now.lasting(leased=True) * HOUR > room)
        live_rate = factor * max(grown, 0)
    rate = max(round(written - live_rate, 3), 0)
    enough = now.counted >= _ENOUGH_WRITES or max(size, written * now.seconds) >= _ENOUGH_BYTES
    if not enough and written * HOUR < room:
        live_rate = rate = 0
    return size, written, live_rate, rate


def _irregular(
    report: ClusterSummary, signs: GrowthSigns, held: float, unused: float
) -> RetentionEstimate:
    """Return what is kept if no interval of compaction shows."""
    last, history = signs.before.last_compaction, report.history
    # etcd 3.4 counts its compactions, but does not tell when the last one was.
    since = last or (None if signs.before.compactions else signs.before.process_start)
    idle = max(signs.at - since, 0) if since else 0.0
    event = "its last compaction was" if last else "it was not compacted since etcd started"
    seen = f"{event} {_about(idle)} ago" if since else "it is not known how often it is compacted"
    # A compactor's interval is longer than writes have waited for it. etcd's own skips rounds without writes.
    waited = idle if signs.kubernetes else min(idle, held)
    # History at most doubles until the next compaction, unless the writes have just begun.
    most = 2 * max(idle, held, 0 if unused else USUAL_INTERVAL)
    least, elected = waited + min(waited, HOUR), history and history.key_version
    if never := not last and history and not history.compacted_revision:
        # The first round drops nothing, and the second follows after as long again, or after an hour.
        least = idle if elected else max(idle, held) + min(idle, HOUR)
        seen = "nothing has compacted it yet"
    # A retention of hours also passes before the first compaction after a start.
    if waited > STALLED_SECONDS and (last or signs.kubernetes):
        return RetentionEstimate(math.inf, math.inf, seen)
    if never or last:
        due = signs.kubernetes and since and idle < (3 if elected else 1.5) * USUAL_INTERVAL
        # An API server is taken to have its default, unless there were too few compactions for that.
        gap = _span(signs.before) / ((signs.before.compactions or 0) + 1)
        most = max(_USUAL_HISTORY, 2 * gap) if due else math.inf
    doubt = ". It is not known whether another follows" if last else ""
    return RetentionEstimate(min(least, most), most, seen + doubt)


def _span(metrics: MemberMetrics) -> float:
    """Return the seconds from the member's start to its last compaction, or 0."""
    last = metrics.last_compaction
    return last - metrics.process_start if last and metrics.process_start else 0.0


def _series(metrics: MemberMetrics, gap: float, *, single: bool) -> tuple[bool, bool]:
    """Return whether the compactions have lasted, and whether they keep up with the writes."""
    if _span(metrics) > FAR_SECONDS:
        return True, single or gap <= _USUAL_HISTORY
    return False, single and not metrics.defrag_count


def _regular(
    report: ClusterSummary,
    signs: GrowthSigns,
    held: float,
    unused: float,
    *,
    surge: float,
    watched: float,
) -> RetentionEstimate | None:
    """Return what a compactor keeps; None if it is overdue, or the compactions may have been a person's."""
    before, history = signs.before, report.history
    last = before.last_compaction
    count = before.compactions
    if not (last and before.process_start and count and history):
        return None
    idle = max(signs.at - last, 0)
    left = held - idle  # by the last compaction
    elected = history.key_version > 1 and history.key_revision == history.compacted_revision
    # The first round of an election compacts nothing.
    longest = _span(before) / (count + (elected and history.key_version == count + 1))
    # In revision mode a round leaves next to nothing, and the file holds just one interval.
    single = (
        unused > 0 and not elected and 4 * abs(left) < longest > 4 * abs(idle + unused - longest)
    )
    if (rounds := (signs.after.compactions or 0) - count) > 0 and signs.after.last_compaction:
        longest = max((signs.after.last_compaction - last) / rounds, 1)
    elif idle - 1 + watched > 1.5 * longest:  # etcd rounds the time down to a second.
        return None
    else:
        has_lasted, keeps_up = _series(before, longest, single=single)
        if max(idle, 1.5 * watched) < idle + unused < 2 * left:
            # The file has been through a whole round at this rate. The watch would show a shorter one.
            longest = min(longest, max(idle + unused, left))
        age = held * max(surge * has_lasted, 1)  # A burst makes history look young.
        repeats = count > 2 or left > _USUAL_HISTORY
        if not (repeats and (keeps_up or 2 * (age - idle) >= longest + watched)):
            return None
    if not elected and left > HOUR and idle < STALLED_SECONDS:
        longest = min(longest, HOUR)  # etcd waits for one retention, and then compacts hourly.
    # The mean is only a bound: an idle etcd skips rounds, and an API server may have got a shorter interval.
    shortest = min(longest, max(left, idle if elected else min(idle, held)))
    least = max(left, shortest if elected else 0) + shortest
    how = (
        "is compacted about every {}"
        if 2 * shortest > longest
        else "was compacted every {} on average"
    )
    most = max(left, 0 if single else longest) + longest
    return RetentionEstimate(least, most, f"it {how.format(_about(longest))}", True)


def rough_deadline(seconds: float) -> str:
    """To the hour, the minute or ten seconds: more would pretend to be known."""
    unit = 3600 if seconds > 2 * 3600 else 60 if seconds > 120 else 10
    return rough_duration(max(round(seconds / unit), 1) * unit)


def _about(seconds: float) -> str:
    return rough_duration(max(round(seconds), 1))
