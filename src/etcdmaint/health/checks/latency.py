"""Judges a member's latency histograms of disk and network, for the checks in `performance`. Pure.

*Recent* operations are those between two scrapes, and are judged first. If they are not slow, all operations
since the member's start are judged, unless the recent ones span at least four minutes. Limits come from etcd's
FAQ (a 99th percentile of 10 ms for fsync, 25 ms for a commit), from its default heartbeat, and from the alerts
in its contrib/mixin.

`member.seconds` is the time between the two scrapes, and 0 if there is only one.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from etcdmaint.etcd.metrics import DurationHistogram, MemberMetrics
from etcdmaint.health.check_result import Check, CheckName
from etcdmaint.health.checks.readings import MemberReadings, check_each_member, readings
from etcdmaint.health.survey import Survey
from etcdmaint.quantities import format_list

# Fewer slow operations may be those of a member's start, or of one defragmentation.
_ENOUGH = 5
# Seconds. A shorter time without a slow operation may lie between two stalls.
_RECOVERED = 240.0


@dataclass(frozen=True, slots=True)
class Slowness:
    """How slow a member is, or was if `is_over`.

    `description` describes the measurement. `mean_to_limit_ratio` is its mean divided by the limit. `others`
    names further members that are slow.
    """

    member: str
    description: str
    mean_to_limit_ratio: float
    urgent: bool = False
    is_over: bool = False
    others: tuple[str, ...] = ()

    def __str__(self) -> str:
        also = f". It also affects {format_list(self.others)}" if self.others else ""
        return f"{self.member}: {self.description}{also}"


@dataclass(frozen=True, slots=True)
class Latency:
    """One kind of operation, and its limits in seconds. `what` names the operations in messages."""

    name: CheckName
    histogram: Callable[[MemberMetrics], DurationHistogram | None]
    what: str
    limit: float
    urgent_limit: float

    def check(self, survey: Survey) -> Check:
        """Return the result of this kind's check for all members."""
        return check_each_member(self.name, survey, self._judge)

    def slowness(self, member: MemberReadings) -> Slowness | None:
        """Return how slow a member is or was; None if it is not slow, or has recovered long enough ago."""
        total, recent = self._measured(member)
        if total is None:
            return None
        if recent and _exceeds(recent, self.limit):
            return self._slow(member, recent, member.recent_period_text)
        if not _exceeds(total, self.limit) or (recent and member.seconds >= _RECOVERED):
            return None
        # Only the operations since the start are slow. It remains to decide whether that is over.
        slowness_since_start = self._slow(member, total, member.since_start_text)
        if recent:
            # It is over if at most 1 % of the recent ones were slow. If they are few, their mean must be low
            # too.
            is_quick = recent.count >= _ENOUGH or recent.seconds <= self.limit * recent.count
            is_over = is_quick and 100 * recent.count_slower_than(self.limit) <= recent.count
        else:
            # An idle disk, or peers between two probes, show only what is usual for them.
            is_over = bool(member.seconds) and not _is_mostly_slow(total, self.limit)
        return (
            replace(slowness_since_start, urgent=False, is_over=True)
            if is_over
            else slowness_since_start
        )

    def _slow(self, member: MemberReadings, durations: DurationHistogram, when: str) -> Slowness:
        urgent = _is_mostly_slow(durations, self.limit) or _exceeds(durations, self.urgent_limit)
        excess = durations.seconds / durations.count / self.limit
        return Slowness(member.name, self._describe(durations, when), excess, urgent)

    def _measured(
        self, member: MemberReadings
    ) -> tuple[DurationHistogram | None, DurationHistogram | None]:
        """Return the histograms of all operations and of the recent ones; None for an empty one."""
        total = self.histogram(member.latest_metrics)
        before = self.histogram(member.earlier_metrics)
        if total is None or total.count <= 0:
            return None, None
        return total, total.since(before) if before and total.count > before.count else None

    def _describe(self, durations: DurationHistogram, when: str) -> str:
        mean = 1000 * durations.seconds / durations.count
        slow = durations.count_slower_than(self.limit)
        text = f"{when}, {durations.count} {self.what} took {mean:.1f} ms on average"
        return f"{text}, at least {slow} of them over {1000 * self.limit:g} ms" if slow else text

    def _judge(self, member: MemberReadings) -> Check | None:
        total, recent = self._measured(member)
        if total is None:
            return None
        text = f"{member.name}: {self._describe(total, member.since_start_text)}"
        text += f" ({self._describe(recent, member.recent_period_text)})" if recent else ""
        if (slow := self.slowness(member)) is None:
            return self.name.passed(text)
        text += ", so it was slow earlier and is not now" if slow.is_over and recent else ""
        return self.name.failed(text, urgent=slow.urgent)


FSYNC = Latency(CheckName.WAL_FSYNC, lambda m: m.wal_fsync, "fsyncs of the log", 0.01, 0.1)
COMMIT = Latency(
    CheckName.BACKEND_COMMIT, lambda m: m.backend_commit, "commits of the database", 0.025, 0.25
)
PEERS = Latency(
    CheckName.PEER_LATENCY, lambda m: m.peer_round_trip, "round trips to peers", 0.15, 0.15
)


def slowest_disk(survey: Survey) -> Slowness | None:
    """Return the worst figure of any member's disk. One that is slow now goes before one that was."""
    candidates = (kind.slowness(each) for each in readings(survey) for kind in (FSYNC, COMMIT))
    if not (slow_disks := [each for each in candidates if each]):
        return None
    worst = max(
        slow_disks, key=lambda each: (not each.is_over, each.urgent, each.mean_to_limit_ratio)
    )
    others = {each.member for each in slow_disks if not each.is_over} - {worst.member}
    return replace(worst, others=tuple(sorted(others)))


def _exceeds(durations: DurationHistogram, limit: float) -> bool:
    """Return whether the 99th percentile is above the limit. Buckets are coarse, so the mean counts too."""
    slow = durations.count_slower_than(limit)
    return (slow >= _ENOUGH and 100 * slow > durations.count) or _is_mostly_slow(durations, limit)


def _is_mostly_slow(durations: DurationHistogram, limit: float) -> bool:
    """Return whether the mean is above the limit, and most operations took over half of the limit."""
    slow = durations.count_slower_than(limit / 2)
    return (
        slow >= _ENOUGH
        and 2 * slow > durations.count
        and durations.seconds > limit * durations.count
    )
