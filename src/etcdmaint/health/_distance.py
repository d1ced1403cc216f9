"""Which members are far from the others, by the round trips that etcd measures between them. Pure.

Every write passes the leader, so a distant leader slows all of them, and a distant follower slows none.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

from etcdmaint.etcd.metrics import Durations, MemberMetrics
from etcdmaint.health.timed_reads import TimedReads

# Seconds by which a round trip must be longer. To choose another successor costs nothing, whereas advice
# costs a change of leader, and a busy member answers late too.
_PASS_OVER, _REPORT = 0.005, 0.025
_TIMES: Final = 2


@dataclass(frozen=True, slots=True)
class DistantLeader:
    """The seconds in which a majority reaches the leader, and the voter that it reaches soonest."""

    leader: int
    seconds: float
    nearest: int
    nearest_seconds: float


def distant_peers(page: MemberMetrics | None, peers: Collection[int]) -> set[int]:
    """Return the peers that are markedly farther from the member of this page than another of them."""
    known = {peer: seconds for peer in peers if (seconds := _round_trip(page, peer))}
    return {peer for peer in known if _is_longer(known[peer], min(known.values()), _PASS_OVER)}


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
    return _usual(found) if found and found.count > 0 and found.buckets else 0.0


def _usual(found: Durations) -> float:
    """Return the mean, held within the bucket of the median so that a past stall does not count."""
    # etcd records zeros until a peer first answers (rafthttp/probing_status.go).
    zeros = found.buckets[0][1]
    measured = found.count - zeros
    if measured <= 0:
        return found.seconds / found.count
    mean = found.seconds / measured
    for (low, _), (high, count) in pairwise(found.buckets):
        if 2 * (count - zeros) >= measured:
            return min(max(mean, low), high)
    return mean
