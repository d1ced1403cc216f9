"""Estimates from a sample of the leases what a transfer of leadership costs. Pure.

A new leader gives every lease its whole TTL again (etcd's lessor.Promote): it *prolongs* them. Keys that are
meant to expire, such as Events, then stay for another TTL while new ones come, so the data grows. A leader
that stays and is blocked by its defragmentation answers no renewal instead, so short leases that clients keep
alive are lost. A run weighs the two before it defragments the leader.

A *flow* is a steady arrival of new keys with one TTL. Times are seconds, and sizes are bytes of the file.
"""

from __future__ import annotations

import math
from collections import defaultdict
from dataclasses import dataclass
from functools import cached_property
from typing import Final

from etcdmaint.health.room.fit import QuotaUsage, headroom
from etcdmaint.quantities import format_size, rough_duration

CHECKPOINT_INTERVAL: Final = 300
"""How often etcd stores the time that its leases have left, if lease checkpoints are on."""

# A lease that is this short ends before any schedule repeats a run.
_SHORT: Final = 30
# An application's lease is not meant to end if it is longer than a week, and a minute for its reuse.
_LASTING: Final = 7 * 86400 + 60
# A TTL must be this many times the expected block to be safe.
# A client may have used half of its TTL, and a defragmentation may take five times as long as expected.
_FAR: Final = 10
# A defragmentation blocks until a snapshot has been read, which may take so long.
_SNAPSHOT: Final = 60
# etcd reports whole seconds, and a new leader spreads the ends of its leases to 750 a second.
_ROUNDING = 3
_ENDS_PER_SECOND = 750
# The part of a TTL over which the rate of new keys is taken: at least, and at most. A flow that is younger
# than the first has brought less than the tenth of the quota that `fit` keeps free, or fills etcd anyway.
_SHORTEST_SPAN = 0.1
_LONGEST_SPAN = 0.25
# Fewer young leases than this in the sample are no flow.
_FEWEST_OF_A_FLOW: Final = 3


@dataclass(frozen=True, slots=True)
class LeasedKey:
    """One sampled key, with the revisions at which it was created and last written."""

    created: int
    written: int
    size: float


@dataclass(frozen=True, slots=True, kw_only=True)
class Lease:
    """One sampled lease. `size` is that of its keys, and of those of the leases that it represents.

    `age` counts from its grant, its last renewal or the last change of leader. `age_at_renewal` is the age at
    which it was seen to be renewed. kube-apiserver never renews a lease, so its own are `is_kubernetes`.
    """

    ttl: int
    age: float
    size: float = 0.0
    age_at_renewal: float | None = None
    is_kubernetes: bool = False
    keys: tuple[LeasedKey, ...] = ()
    has_too_many_keys: bool = False
    """Whether it has too many keys to list. Its size is then the most that they can take."""

    def created_before(self, revision: int) -> float:
        """Return the part of `size` whose keys are older than this revision."""
        older = sum(key.size for key in self.keys if key.created < revision)
        # Without older keys it is 0, which also avoids dividing by an empty sum.
        return older and self.size * (older / sum(key.size for key in self.keys))


@dataclass(frozen=True)
class LeaseSample:
    """A `sample` of a cluster's `count` leases, with the estimates that follow from it.

    `checkpoints`: every voter has lease checkpoints on. `seconds_since_transfer` is the seconds since our last
    transfer, while the keys that it prolonged may remain; else None.
    """

    sample: tuple[Lease, ...] = ()
    count: int = 0
    checkpoints: bool = False
    seconds_since_transfer: float | None = None
    max_bytes_per_second: float = math.inf
    """The most bytes a second that can be coming now, where the writes were watched."""
    interrupted: bool = False
    """Whether NOSPACE has stopped the flow of keys, which goes on afterwards."""
    metrics_show_snapshots: bool = True
    """Whether the leader's /metrics would show a client that reads a snapshot."""

    @cached_property
    def _by_ttl(self) -> dict[int, list[Lease]]:
        groups = defaultdict[int, list[Lease]](list)
        for lease in self.sample:
            groups[lease.ttl].append(lease)
        return groups

    @cached_property
    def _expiring(self) -> dict[int, list[Lease]]:
        """The leases with keys that no client is known to keep alive, by their TTL."""
        expiring = {}
        for ttl, group in self._by_ttl.items():
            not_renewed = [each for each in group if each.size and each.age_at_renewal is None]
            renewal_age = max((each.age_at_renewal or -math.inf) for each in group)
            # Where some were renewed and none is overdue, the others have not had their renewal yet. One
            # is overdue if it is older than any was at its renewal. kube-apiserver's are never renewed.
            if any(
                each.is_kubernetes or each.age > renewal_age + _ROUNDING for each in not_renewed
            ):
                expiring[ttl] = not_renewed
        return expiring

    def _delay(self, ttl: int) -> int:
        """Return by how long a transfer can delay the end of a lease with this TTL."""
        return min(ttl, CHECKPOINT_INTERVAL) if self.checkpoints else ttl

    @cached_property
    def _rates(self) -> dict[int, float]:
        """The bytes a second of new expiring keys, by their TTL."""
        return {ttl: self._rate(ttl, group) for ttl, group in self._expiring.items()}

    def _rate(self, ttl: int, group: list[Lease]) -> float:
        """Return the bytes a second of new keys with this TTL: the recent rate, or the mean of a TTL if higher.

        An older key on a young lease counts for neither. Its writer keeps it from expiring, as kube-apiserver
        moves a repeated Event to its newest lease.
        """
        # NOSPACE has stopped new leases, so the age of the youngest is the length of the pause.
        pause = min(each.age for each in group) if self.interrupted else 0
        # After a change of leader, all earlier leases have about the age of the oldest.
        # Only lower ages show when a lease was granted.
        reliable_age = max(each.age for each in self._by_ttl[ttl]) - self._spread - pause
        span = min(_LONGEST_SPAN * ttl, reliable_age)
        new, repeated = _new_and_repeated(group, pause + span)
        recent_rate = new / max(span, _SHORTEST_SPAN * ttl)
        if 0 < (half := reliable_age / 2) < span:
            # A flow goes on in the later half. A batch does not, nor do the Events of a restart.
            recent_rate = min(recent_rate, _new_and_repeated(group, pause + half)[0] / half)
        return max(
            min(recent_rate, self.max_bytes_per_second),
            (sum(each.size for each in group) - repeated) / ttl,
        )

    @cached_property
    def _awaited(self) -> list[Lease]:
        """The leases that repeated transfers must not keep from ending."""
        return [
            each
            for ttl, group in self._expiring.items()
            for each in group
            if ttl > _SHORT and (ttl <= _LASTING or each.is_kubernetes)
        ]

    @property
    def growth(self) -> int:
        """The bytes by which the data grows after a transfer, until the keys expire again."""
        return round(sum(rate * self._delay(ttl) for ttl, rate in self._rates.items()))

    @property
    def delay(self) -> int:
        """For how long a transfer keeps the bulk of the keys from expiring."""
        return self._delay(max(self._rates, key=lambda ttl: self._rates[ttl] * ttl, default=0))

    def fit(self, in_use: int, quota: int) -> bool:
        """Return whether the `growth` fits into the quota: below its last tenth, or in half of what is left."""
        return self.growth <= max(headroom(QuotaUsage(in_use, quota)), (quota - in_use) / 2, 0)

    @property
    def growth_bytes_per_second(self) -> float:
        """The bytes a second by which the data grows after a transfer."""
        return sum(self._rates.values())

    @property
    def seconds_until_prolonged_expire(self) -> int:
        """How long after a transfer the keys that it has prolonged are gone; 0 if there are none."""
        ttl = max((each.ttl for each in self._awaited), default=0)
        return ttl and self._delay(ttl) + self._spread

    @property
    def has_prolonged_keys(self) -> bool:
        """Whether keys are left that our last transfer has prolonged."""
        return self.seconds_since_transfer is not None and any(
            each.age >= self.seconds_since_transfer - self._spread for each in self._awaited
        )

    @property
    def _spread(self) -> int:
        """The seconds by which the ends of leases can differ that one change of leader has prolonged."""
        return _ROUNDING + self.count // _ENDS_PER_SECOND

    @property
    def seconds_to_see_renewals(self) -> float:
        """How long it can take to see that keys which count as expiring are kept alive."""
        ttls = (ttl for ttl, group in self._expiring.items() if not _is_of_kubernetes(group))
        return max(ttls, default=0) / 2

    def all_outlast_block(self, seconds: float) -> bool:
        """Return whether every lease that a client may renew safely outlasts a leader blocked for `seconds`."""
        # A snapshot that /metrics would not show can make the block longer.
        seconds = max(seconds, 1 if self.metrics_show_snapshots else _SNAPSHOT)
        return all(
            ttl >= _FAR * seconds or _is_of_kubernetes(group) for ttl, group in self._by_ttl.items()
        )

    def describe_cost(self, in_use: int, quota: int) -> str:
        """Say why a transfer has no room. The text begins in lower case, and has no full stop."""
        message = (
            f"a new leader would delay the expiry of keys by up to {rough_duration(self.delay)}. If they come "
            f"as they did in a sample of the leases, that would add about {format_size(self.growth)} to the "
            f"{format_size(in_use)} in use, with a quota of {format_size(quota)}"
        )
        if any(each.has_too_many_keys for group in self._expiring.values() for each in group):
            message += ". It may be far less: a lease has too many keys to list, so all data counts as expiring"
        if self.seconds_to_see_renewals:
            message += ". A lease counts as expiring unless its renewal was seen"
        if self.delay > 2 * CHECKPOINT_INTERVAL:
            message += ". etcd's lease checkpoints, an alpha feature, limit the delay to about five minutes"
        return message


def _new_and_repeated(group: list[Lease], age: float) -> tuple[float, float]:
    """Return the bytes of new keys, and of rewritten older keys, on the leases that are younger than `age`.

    The new bytes are 0 if these leases are too few to be a flow.
    """
    young = [each for each in group if each.age < age and not each.has_too_many_keys]
    first_revision = min((key.written for each in young for key in each.keys), default=0)
    repeated = sum(each.created_before(first_revision) for each in young)
    new = sum(each.size for each in young) - repeated if len(young) >= _FEWEST_OF_A_FLOW else 0
    return new, repeated


def _is_of_kubernetes(group: list[Lease]) -> bool:
    """Return whether the leases are kube-apiserver's.

    Only those with keys count: kube-apiserver leaves a lease empty when it rewrites a key.
    """
    return {each.is_kubernetes for each in group if each.size} == {True}
