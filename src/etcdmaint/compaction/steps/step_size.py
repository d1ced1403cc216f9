"""Computes how many revisions one compaction may take, so that the pages that it copies fit.

A compaction copies each page from which it deletes an old value. A *step* is a compaction of only the oldest
revisions. *Bulk* is the keys that one revision has deleted at once, as a range or with a lease. Such a revision
makes a compaction copy far more than a usual one.

Early compaction, migrations and purges share this rule. Each chooses how much of the room a step may use.

An *early compaction* is one that quota protection starts ahead of the regular one, because the quota is near.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from etcdmaint.etcd.client import MemberClient
from etcdmaint.health.room.fit import QuotaUsage, ValueSizes, deletable_revisions, purge_reserve

ANY_BULK: Final = 1 << 32
"""More keys than a store holds."""
IDLE_SECONDS_PER_REVISION: Final = 12e-6
"""The seconds that a compaction takes for each revision in the file. etcd pauses for 10 ms after 1,000."""
BUSY_SECONDS_PER_REVISION: Final = 25e-6
"""The same for a busy member."""
PLANNING_SECONDS: Final = 0.5
"""The seconds before each step in which the members commit and are measured."""
STEP_SHARE: Final = 0.5
"""What a command's step may take of the room. The rest is left for the work that follows."""


@dataclass(frozen=True, slots=True)
class Backlog:
    """The history to compact: the `wanted` oldest of the `kept` revisions.

    A revision changes `per_revision` keys, and any one of them may have deleted `bulk` more. `snapshot` means
    that a backup may be running.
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
        """Return how many wanted revisions can be compacted, if copies of `values` may take `free` bytes."""
        fitting_keys = deletable_revisions(values, free, self.keys, snapshot=self.snapshot)
        return (
            self.wanted
            if fitting_keys == self.keys
            else int(max(0, fitting_keys - self.bulk) / self.per_revision)
        )


def first_reserve(usage: QuotaUsage) -> int:
    """Return the bytes of the quota that a compaction in steps leaves free for other clients.

    That is at most half of what is left. Like a purge, a compaction leads to a smaller file, so it may use a
    part of the usual reserve.
    """
    # `usage.bytes_below_quota` is by how many bytes the file is below the quota.
    return min(purge_reserve(usage), max(0, usage.bytes_below_quota) // 2)


def keys_per_revision(live: int, puts: int, head: int) -> float:
    """Return how many keys a revision usually changes, from the live keys and a member's count of puts."""
    # `head` is the number of revisions so far. For example, 3,000 puts in 1,000 revisions are 3 keys in each.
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
    """Halve a step until it also has room for the keys that its revisions have deleted in bulk.

    `fits` is called with a step and its `Backlog.bulk`. A count delays writes, so keys are counted only if
    their number matters. Raises EtcdError.
    """
    while step and not fits(step, ANY_BULK):
        # One deleted key for each revision is allowed for anyway.
        bulk = await keys_lost(member, compacted, compacted + step, timeout) - step
        if bulk <= 0 or fits(step, bulk):
            break
        step //= 2
    return step
