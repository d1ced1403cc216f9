"""Which members make slow leaders, by the round trips and the fsyncs that etcd measures. Pure.

Every write passes the leader, so a leader that is distant or has a slow disk slows all of them. Such a follower
slows only its own clients.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from etcdmaint.etcd.metrics import Durations, MemberMetrics
from etcdmaint.health.timed_reads import TimedReads

# Seconds by which a time must be longer. To choose another successor costs nothing, whereas advice
# costs a change of leader, and a busy member answers late too.
_PASS_OVER, _REPORT = 0.005, 0.025
_TIMES: Final = 2
_ENOUGH_FSYNCS: Final = 3

_Pages = Mapping[int, MemberMetrics | None]


@dataclass(frozen=True, slots=True)
class DistantLeader:
    """The seconds in which a majority reaches the leader, and the voter that it reaches soonest."""

    leader: int
    seconds: float
    nearest: int
    nearest_seconds: float


def delays_as_leader(
    pages: _Pages, earlier: _Pages, leader: int, peers: Collection[int]
) -> dict[int, tuple[float, float]]:
    """Return the seconds that each peer would add to a write: as it is now, and by its disk's past.

    Each is 0 unless another peer is markedly quicker.
    """
    distant = _excess({peer: _round_trip(pages.get(leader), peer) for peer in peers})
    disks = {peer: _fsync(pages.get(peer), earlier.get(peer)) for peer in peers}
    slow = _excess({peer: now for peer, (now, _) in disks.items()})
    past = _excess({peer: mean for peer, (_, mean) in disks.items()})
    return {
        peer: (distant.get(peer, 0.0) + slow.get(peer, 0.0), past.get(peer, 0.0)) for peer in peers
    }


def _excess(seconds: Mapping[int, float]) -> dict[int, float]:
    least = min(filter(None, seconds.values()), default=0.0)
    return {
        peer: own - least for peer, own in seconds.items() if _is_longer(own, least, _PASS_OVER)
    }


def distant_leader(
    pages: Mapping[int, MemberMetrics | None],
    voters: Collection[int],
    leader: int,
    reads: Iterable[TimedReads] = (),
) -> DistantLeader | None:
    """Compare the voters that all others have measured. None unless one is markedly nearer than the leader."""
    if len(voters) < 3:
        return None
    # The metrics count from a member's start. A linearizable read takes the leader's round trip as it is now.
    if any(seconds < _REPORT for each in reads for seconds in each.seconds):
        return None
    reached = {}
    for voter in voters:
        trips = sorted(_round_trip(pages.get(other), voter) for other in voters if other != voter)
        if all(trips):
            reached[voter] = trips[len(voters) // 2 - 1]
    if leader not in reached:
        return None
    seconds, nearest = min((seconds, voter) for voter, seconds in reached.items())
    if not _is_longer(reached[leader], seconds, _REPORT):
        return None
    return DistantLeader(leader, reached[leader], nearest, seconds)


def _is_longer(seconds: float, other: float, margin: float) -> bool:
    return seconds > max(_TIMES * other, other + margin)


def _round_trip(page: MemberMetrics | None, peer: int) -> float:
    """Return the usual seconds to a peer; 0 if they were not measured."""
    found = page.round_trips.get(peer) if page else None
    if not (found and found.count > 0 and found.buckets):
        return 0.0
    # etcd records zeros until a peer first answers (rafthttp/probing_status.go).
    return _usual(found, zeros=found.buckets[0][1])


def _fsync(page: MemberMetrics | None, earlier: MemberMetrics | None) -> tuple[float, float]:
    """Return the usual seconds of an fsync of late, and the mean of all; 0 if they were not measured."""
    if not (page and (total := page.wal_fsync) and total.count > 0):
        return 0.0, 0.0
    recent = total
    if earlier and earlier.wal_fsync and earlier.process_start == page.process_start:
        recent = total.since(earlier.wal_fsync)
    return _usual(recent if recent.count >= _ENOUGH_FSYNCS else total), total.seconds / total.count


def _usual(found: Durations, zeros: int = 0) -> float:
    """Return the mean, held within the bucket of the median so that a past stall does not count."""
    measured = found.count - zeros
    if measured <= 0:
        return found.seconds / found.count
    mean = found.seconds / measured
    for (low, _), (high, count) in pairwise(((0.0, 0), *found.buckets)):
        if 2 * (count - zeros) >= measured:
            return min(max(mean, low), high)
    return mean
