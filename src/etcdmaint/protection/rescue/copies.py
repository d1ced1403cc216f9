"""Checks whether the pages that a compaction of a full etcd copies fit on the members' disks.

The automatic rescue and the regular compactor ask that under NOSPACE. A full quota
leaves etcd readable, but a full disk stops it. The copies are live values, so a disk that has no room for them
has none for a defragmentation either: leaving such a compaction out costs no rescue. A disk of unknown size
counts as one without room.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from etcdmaint.clock import Clock
from etcdmaint.compaction.manual import read_compacted
from etcdmaint.compaction.steps.decision import CompactionSpace, allowed_compaction
from etcdmaint.defrag.members import sizes_for_fill
from etcdmaint.errors import NoDiskSpace, RPCTimeout
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.target import Target
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.health.room.hosts import with_other_volume
from etcdmaint.health.room.members import known_disks, read_members
from etcdmaint.health.room.next_fill import FillingWrites, NextFill, overloads, smallest_quota
from etcdmaint.protection.recent_writes import read_past_writes
from etcdmaint.protection.rescue.live_data import LiveDataMeter
from etcdmaint.protection.unknown_sizes import unknown_sizes

CountValues = Callable[[], Awaitable[ValueSizes | None]]
"""Returns the values that a compaction leaves, or None if they are not known."""


async def why_disk_may_fill(
    target: Target, observation: ClusterStatus, *counts: CountValues
) -> str:
    """Return why a compaction could fill a known volume, or "". Raises as the `counts` do.

    Until the values are counted, all bytes in use may be copied. Each of the `counts` is asked only if
    what is known by then does not fit. A sample would not do: it can miss the large values.
    """
    room = CompactionSpace(nospace_armed=True, disks=known_disks(target, observation))
    verdict = allowed_compaction(room)
    for count in counts:
        if not verdict.covers_all:
            verdict = allowed_compaction(replace(room, values=await count()))
    return verdict.reason


class RoundDiskCheck:
    """Checks the disks before a regular compaction of a full etcd. An unchanged store is counted once."""

    def __init__(self, clock: Clock, timeout: float) -> None:
        self._live = LiveDataMeter(clock, timeout)
        self._timeout = timeout

    async def require_room(
        self, cluster: ClusterClient, target: Target, member: MemberClient, revision: int
    ) -> None:
        """Raise NoDiskSpace if a compaction to this revision could fill a disk, or lacks a size.

        Raises any other EtcdError too.
        """
        if await read_compacted(member) >= revision:
            return
        seen = await read_members(cluster, self._timeout)
        if not any(seen.voter_statuses()):
            raise RPCTimeout("etcd is full, and is not compacted: no member has told its size")
        target = with_other_volume(target, seen)
        if (unknown := unknown_sizes(target, seen)).volume:
            raise NoDiskSpace(f"etcd is full, and is not compacted: {unknown.advice_when_full}")
        count = partial(self._live.count_values, member, revision)
        if lacking := await why_disk_may_fill(target, seen, count):
            raise NoDiskSpace(f"etcd is full, and is not compacted: {lacking}")
        if unknown.memory and await _needs_size(member, target, seen, count):
            raise NoDiskSpace(f"etcd is full, and is not compacted: {unknown.advice_when_full}")


async def _needs_size(
    member: MemberClient, target: Target, observation: ClusterStatus, count: CountValues
) -> bool:
    """Return whether only an unknown size could show that the members bear another fill.

    A policy's run would free the compacted etcd, and let in the writer that quota protection keeps out.
    The history does not show how fast that writer was, so this assumes the worst.
    """
    sizes = sizes_for_fill(target, observation)
    quota = smallest_quota(each.quota for each in sizes)
    in_use = max(each.db_size_in_use for each in sizes)
    past = await read_past_writes(member)

    def needs_size(live: int) -> bool:
        writer = FillingWrites(past.raft_entry_bytes(in_use, live, quota), rate=math.inf)
        found = overloads(target, observation, quota, NextFill.after_rescue(quota, live), writer)
        return any(each.size_is_unknown for each in found)

    return needs_size(0) and needs_size((await count() or ValueSizes()).total_bytes)
