"""Judges the histograms of a member's disk and network. What is recent decides where there is enough of it.

Limits come from etcd's FAQ (a 99th percentile of 10 ms for fsync, 25 ms for a commit), from its default
heartbeat, and from the alerts in its contrib/mixin. Pure.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace

from etcdmaint.etcd.metrics import Durations, MemberMetrics
from etcdmaint.health.readings import Readings, of_each, readings
from etcdmaint.health.result import Check, CheckName
from etcdmaint.health.survey import Survey
from etcdmaint.quantities import format_list

# Fewer slow operations may be those of a member's start, or of one defragmentation.
_ENOUGH = 5
# Seconds. A shorter time without a slow operation may lie between two stalls.
_RECOVERED = 240.0


@dataclass(frozen=True, slots=True)
class Slowness:
    """The `figure` by which a member is slow, or was. Its mean is the limit times `excess`."""

    member: str
    figure: str
    excess: float
    urgent: bool = False
    is_over: bool = False
    others: tuple[str, ...] = ()

    def __str__(self) -> str:
        also = f". It also affects {format_list(self.others)}" if self.others else ""
        return f"{self.member}: {self.figure}{also}"


@dataclass(frozen=True, slots=True)
class Latency:
    """One kind of operation, and its limits in seconds."""

    name: CheckName
    histogram: Callable[[MemberMetrics], Durations | None]
    what: str
    limit: float
    urgent_limit: float

    def check(self, survey: Survey) -> Check:
        """Judge every member."""
        return of_each(self.name, survey, self._judge)

    def slowness(self, member: Readings) -> Slowness | None:
        """Return how slow a member is, or None if it is not."""
        total, recent = self._measured(member)
        if total is None:
            return None
        if recent and _exceeds(recent, self.limit):
            return self._slow(member, recent, member.recently)
        if not _exceeds(total, self.limit) or (recent and member.seconds >= _RECOVERED):
            return None
        found = self._slow(member, total, member.since_start)
        if recent:
            is_quick = recent.count >= _ENOUGH or recent.seconds <= self.limit * recent.count
            is_over = is_quick and 100 * recent.slower_than(self.limit) <= recent.count
        else:
            # An idle disk, or peers between two probes, show only what is usual for them.
            is_over = bool(member.seconds) and not _mostly(total, self.limit)
        return replace(found, urgent=False, is_over=True) if is_over else found

    def _slow(self, member: Readings, found: Durations, when: str) -> Slowness:
        urgent = _mostly(found, self.limit) or _exceeds(found, self.urgent_limit)
        excess = found.seconds / found.count / self.limit
        return Slowness(member.name, self._describe(found, when), excess, urgent)

    def _measured(self, member: Readings) -> tuple[Durations | None, Durations | None]:
        """All operations and the recent ones; None where there are none."""
        total, before = self.histogram(member.now), self.histogram(member.before)
        if total is None or total.count <= 0:
            return None, None
        return total, total.since(before) if before and total.count > before.count else None

    def _describe(self, found: Durations, when: str) -> str:
        mean, slow = 1000 * found.seconds / found.count, found.slower_than(self.limit)
        text = f"{when}, {found.count} {self.what} took {mean:.1f} ms on average"
        return f"{text}, at least {slow} of them over {1000 * self.limit:g} ms" if slow else text

    def _judge(self, member: Readings) -> Check | None:
        total, recent = self._measured(member)
        if total is None:
            return None
        text = f"{member.name}: {self._describe(total, member.since_start)}"
        text += f" ({self._describe(recent, member.recently)})" if recent else ""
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
    every = (kind.slowness(each) for each in readings(survey) for kind in (FSYNC, COMMIT))
    if not (found := [each for each in every if each]):
        return None
    worst = max(found, key=lambda each: (not each.is_over, each.urgent, each.excess))
    others = {each.member for each in found if not each.is_over} - {worst.member}
    return replace(worst, others=tuple(sorted(others)))


def _exceeds(found: Durations, limit: float) -> bool:
    """Whether the 99th percentile is above the limit. Buckets double, so the mean counts too."""
    slow = found.slower_than(limit)
    return (slow >= _ENOUGH and 100 * slow > found.count) or _mostly(found, limit)


def _mostly(found: Durations, limit: float) -> bool:
    slow = found.slower_than(limit / 2)
    return slow >= _ENOUGH and 2 * slow > found.count and found.seconds > limit * found.count
