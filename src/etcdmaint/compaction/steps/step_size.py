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

UNLIMITED_KEYS: Final = 1 << 32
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
class HistoryToCompact:
    """The history to compact: the `revisions_to_compact` oldest of the `total_revisions` revisions.

    A revision changes `keys_per_revision` keys, and any one of them may have deleted `mass_deleted_keys` more.
    `assume_snapshot` means that a backup may be running.
    """

    revisions_to_compact: int
    total_revisions: int
    keys_per_revision: float = 1.0
    mass_deleted_keys: int = 0
    assume_snapshot: bool = False

    @property
    def keys(self) -> int:
        """The number of old values that the wanted revisions leave to delete."""
        return (
            math.ceil(self.revisions_to_compact * self.keys_per_revision) + self.mass_deleted_keys
        )

    def revisions_that_fit(self, values: ValueSizes, free: float) -> int:
        """Return how many wanted revisions can be compacted, if copies of `values` may take `free` bytes."""
        fitting_keys = deletable_revisions(values, free, self.keys, snapshot=self.assume_snapshot)
        return (
            self.revisions_to_compact
            if fitting_keys == self.keys
            else int(max(0, fitting_keys - self.mass_deleted_keys) / self.keys_per_revision)
        )


def initial_reserve_bytes(usage: QuotaUsage) -> int:
    """Return the bytes of the quota that a compaction in steps leaves free for other clients.

    That is at most half of what is left. Like a purge, a compaction leads to a smaller file, so it may use a
    part of the usual reserve.
    """
    # `usage.bytes_below_quota` is by how many bytes the file is below the quota.
    return min(purge_reserve(usage), max(0, usage.bytes_below_quota) // 2)


def keys_per_revision(live: int, puts: int, current_revision: int) -> float:
    """Return how many keys a revision usually changes, from the live keys and a member's count of puts."""
    # `current_revision` is the number of revisions so far.
    # For example, 3,000 puts in 1,000 revisions are 3 keys in each.
    return max(1.0, live / current_revision, puts / current_revision)


async def net_deleted_keys(member: MemberClient, first: int, last: int, timeout: float) -> int:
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


async def halve_for_mass_deletion(
    member: MemberClient,
    compacted: int,
    step: int,
    fits: Callable[[int, int], bool],
    timeout: float,
) -> int:
    """Halve a step until it also has room for the keys that its revisions have deleted in bulk.

    `fits` is called with a step and its `HistoryToCompact.mass_deleted_keys`. A count delays writes, so keys
    are counted only if their number matters. Raises EtcdError.
    """
    while step and not fits(step, UNLIMITED_KEYS):
        # One deleted key for each revision is allowed for anyway.
        bulk = await net_deleted_keys(member, compacted, compacted + step, timeout) - step
        if bulk <= 0 or fits(step, bulk):
            break
        step //= 2
    return step
