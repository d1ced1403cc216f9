"""How many revisions one compaction may take, so that the pages that it copies fit.

Early compaction, migrations and purges share this rule. Each chooses how much of the room a step may use.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from etcdmaint.etcd.client import MemberClient
from etcdmaint.health.room import QuotaUsage, ValueSizes, deletable, purge_reserve

ANY_BULK: Final = 1 << 32
"""More keys than a store holds."""
IDLE_SECONDS_PER_REVISION: Final = 12e-6
"""The seconds that a compaction takes for each revision in the file. etcd pauses for 10 ms after 1,000."""
BUSY_SECONDS_PER_REVISION: Final = 25e-6
"""The same for a busy member."""
PLANNING_SECONDS: Final = 0.5
"""Before each step, the members commit and are measured."""
STEP_SHARE: Final = 0.5
"""What a command's step may take of the room. The rest is left for the work that follows."""


@dataclass(frozen=True, slots=True)
class Backlog:
    """The `wanted` oldest of the `kept` revisions are to be compacted.

    A revision changes `per_revision` keys, and any one of them may have deleted `bulk` more. `snapshot` says
    that one may be being read.
    """

    wanted: int
    kept: int
    per_revision: float = 1.0
    bulk: int = 0
    snapshot: bool = False

    @property
    def keys(self) -> int:
        """The number of old values that the wanted revisions leave to delete."""
        return math.ceil(self.wanted * self.per_revision) + self.bulk

    def fitting(self, values: ValueSizes, free: float) -> int:
        """Return how many of the wanted revisions copy at most `free` bytes of these values."""
        fit = deletable(values, free, self.keys, snapshot=self.snapshot)
        return self.wanted if fit == self.keys else int(max(0, fit - self.bulk) / self.per_revision)


def first_reserve(usage: QuotaUsage) -> int:
    """As a purge, a compaction is the way to a smaller file, so it may use a part of the usual reserve."""
    return min(purge_reserve(usage), max(0, usage.spare) // 2)


def keys_per_revision(live: int, puts: int, head: int) -> float:
    """Return how many keys a revision usually changes, from the live keys and a member's count of puts."""
    return max(1.0, live / head, puts / head)


async def keys_lost(member: MemberClient, first: int, last: int, timeout: float) -> int:
    """Return by how much the number of keys fell between two revisions. Raises EtcdError.

    One revision can delete a range, or all keys of a lease. /metrics does not show what is left to compact.
    """
    if first <= 1:
        return 0  # the empty store
    before, after = [
        await member.range(b"\0", b"\0", revision=each, count_only=True, timeout=timeout)
        for each in (first, last)
    ]
    return max(0, before.count - after.count)


async def halved_for_bulk(
    member: MemberClient,
    compacted: int,
    step: int,
    fits: Callable[[int, int], bool],
    timeout: float,
) -> int:
    """Halve a step until it has room for the keys that it has lost in bulk. Raises EtcdError.

    `fits` is asked with a step and its `Backlog.bulk`. A count delays writes, so keys are counted only if
    their number matters.
    """
    while step and not fits(step, ANY_BULK):
        bulk = await keys_lost(member, compacted, compacted + step, timeout) - step
        if bulk <= 0 or fits(step, bulk):
            break
        step //= 2
    return step
