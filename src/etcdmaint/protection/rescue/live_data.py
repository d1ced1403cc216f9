"""Measures the live data of a full etcd, so that the healer repeats no rescue that cannot help.

*Live data* is what a compaction and a defragmentation leave: the newest value of each key. A *count* reads
every value, which can take minutes. So it is made only if a compaction could fill a disk, or once a rescue
looks futile: by a quick sample, or because one has compacted without ending the outage. That is read from etcd
itself, so other replicas and restarted ones do not repeat the rescue.

*Tickets* are the keys that a rescue deletes to take and release its lock under NOSPACE. Read at an old
revision, they show whether a rescue was running then. A *rest* is the pause after costly reads.

A *rescue* makes a full etcd accept writes again: it compacts, defragments and disarms NOSPACE.
"""

from __future__ import annotations

import asyncio
import math
from collections import Counter
from contextlib import aclosing
from fractions import Fraction

from etcdmaint.api.conditions import Condition
from etcdmaint.clock import Clock
from etcdmaint.compaction.manual import read_compacted
from etcdmaint.compression.resources import Keyspace
from etcdmaint.defrag.locking.tickets import Tickets, read_tickets
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.health.room.quota import HEADROOM_LIMIT
from etcdmaint.protection.reasons import NotProtected
from etcdmaint.protection.rescue.deletions import DeletionEstimator
from etcdmaint.quantities import format_size
from etcdmaint.storage.account import PACKED_LEASE_BYTES, count_leases
from etcdmaint.storage.footprint import Footprint
from etcdmaint.storage.sampling.quick_sample import sample_quickly
from etcdmaint.storage.scan import ALL_KEYS
from etcdmaint.storage.usage import entry_file_bytes

_REST = 10
"""Counting reads every value, so it rests for this many times as long as it took."""
_OUTDATED_BY = 0.1
"""The rest ends once deletions leave this share of the bytes uncertain."""
_PACKED = 0.98
"""At least this share of a file is in use after its defragmentation."""


def live_data_too_large(
    size: int, quota: int, *, leases: int = 0, sampled: bool = False
) -> Condition:
    """Return the obstacle that `size` bytes of live data and `leases` are to a rescue.

    A size that is `sampled` is no reason to delete anything.
    """
    what = "live data needs"
    remedy = "delete objects"
    # The leases take over a tenth of the size.
    if 10 * leases * PACKED_LEASE_BYTES > size:
        what = f"{leases} leases and live data need"
        remedy = "revoke leases that are not needed"
    elif sampled:
        what = "by a sample, live data may need"
        remedy = "measure it with `etcdmaint diagnose`"
    return Condition(
        False,
        NotProtected.LIVE_DATA_TOO_LARGE,
        f"{what} about {format_size(size)}, more than {100 * HEADROOM_LIMIT} % of the quota "
        f"of {format_size(quota)}. Raise --quota-backend-bytes or {remedy}",
    )


class LiveDataMeter:
    """Measures the live data of a cluster during one period of NOSPACE.

    `estimate` takes a quick sample, and `measure` counts. After a count, `_deletions` estimates which share of
    it was deleted since, so that `_remaining` needs no new one. `size_if_too_large` returns 0 until
    `_overhead` is learned from a file that a rescue has left.
    The healer sets `defragmented` if its rescue left NOSPACE armed.
    """

    def __init__(self, clock: Clock, timeout: float) -> None:
        self.defragmented = False
        """Whether this process has defragmented every member, and has not measured the result yet."""
        self.leases = 0
        """Their number at the last measurement. They stay in a rescue, as live data does."""
        self._clock = clock
        self._timeout = timeout
        self._tickets: Tickets | None = None
        self._overhead = 0.0
        """The size of a defragmented file for each live byte; 0 while no rescue has shown it."""
        # Of the last count: the live bytes in a defragmented file, its revision, and its newest put.
        # `_deleted` is the share of those bytes that was gone by `_checked_revision`.
        self._packed = self._revision = self._last_put = self._checked_revision = 0
        self._deletions: DeletionEstimator | None = None
        self._deleted = 0.0
        self._values: ValueSizes | None = None
        self._rest_until = self._check_at = -math.inf

    async def size_if_too_large(
        self,
        member: MemberClient,
        sizes: MemberSizes,
        tickets: Tickets,
        max_quota_share: Fraction,
    ) -> int:
        """Return the size that a rescue would leave if it is known to exceed a share of the quota, else 0.

        Raises EtcdError.
        """
        limit = max_quota_share * (sizes.quota or math.inf)
        if sizes.db_size <= limit:
            return 0
        # The tickets have changed, so a rescue may have ended, and left a file to learn from.
        if tickets != self._tickets:
            await self._learn_overhead(member, sizes, tickets)
            self._tickets = tickets
        # By the last count, a rescue cannot help. Count again if the rest is over, as objects may have been
        # deleted.
        if self._overhead and await self._remaining(member) * self._overhead > limit:
            await self.measure(member)
        size = round(self.bytes_after_rescue * self._overhead)
        return size if size > limit else 0

    @property
    def bytes_after_rescue(self) -> int:
        """The size of a defragmented file by the last count; 0 without one."""
        return round(self._packed * (1 - self._deleted)) + self.leases * PACKED_LEASE_BYTES

    async def estimate(self, member: MemberClient, keyspace: Keyspace) -> int:
        """Estimate the live bytes with a few requests. The result is at least 1, or 0 for "unknown".

        It is unknown if a rescue has compacted already: it must then be measured. Otherwise it is the lower
        end of a sample. Raises EtcdError.
        """
        if self._deletions is not None:
            return await self._remaining(member)
        if await self._compacted_by_rescue(member):
            return 0
        return max((await sample_quickly(member, keyspace)).size.least, 1)

    async def counted_values(self) -> ValueSizes | None:
        """Return the values of the last count, if there was one. A full etcd has gained none since."""
        return self._values

    async def count_values(self, member: MemberClient, revision: int = 0) -> ValueSizes | None:
        """Return the values that are live at a revision, by default the newest. Raises EtcdError."""
        revision = revision or (await member.status(timeout=self._timeout)).header.revision
        if revision != self._revision:
            await self._count(member, revision)
        return self._values

    async def measure(self, member: MemberClient, compacted: int = 0) -> int:
        """Return the size of a file with only the live data and the leases. Raises EtcdError.

        It reads every value, except during the rest after doing so.
        With the revision to which a rescue has `compacted`, later deletions are ignored: they free nothing.
        """
        if compacted:
            await self.count_values(member, compacted)
            return max(self._packed + self.leases * PACKED_LEASE_BYTES, 1)
        if self._clock.monotonic() >= self._rest_until:
            await self.count_values(member)
        return await self._remaining(member)

    def allow_recount(self) -> None:
        """Have the next `measure` read every value, if the store has changed."""
        self._rest_until = -math.inf

    async def _remaining(self, member: MemberClient) -> int:
        """Return the last measurement, without what has been deleted since."""
        began = self._clock.monotonic()
        if self._deletions is not None and began >= self._check_at:
            revision = (await member.status(timeout=self._timeout)).header.revision
            if revision != self._checked_revision:
                self._deleted, max_deleted = await self._deletions.shares(member)
                self._checked_revision = revision
                if max_deleted - self._deleted > _OUTDATED_BY:
                    self.allow_recount()
            # A lease without keys goes without a new revision.
            self.leases = await count_leases(member, self._timeout)
            self._check_at = self._after_rest(began)
        return max(self.bytes_after_rescue, 1)

    async def _compacted_by_rescue(self, member: MemberClient) -> int:
        """Return the revision to which history is compacted if a finished rescue of this outage did that."""
        compacted = await read_compacted(member, timeout=self._timeout)
        tickets_at_compaction = await read_tickets(
            member, timeout=self._timeout, revision=compacted
        )
        now = await read_tickets(member, timeout=self._timeout)
        # Tickets are refilled after an outage, so the same `supply_revision` means the same outage.
        finished = tickets_at_compaction.held and not now.held
        return (
            compacted
            if finished and tickets_at_compaction.supply_revision == now.supply_revision
            else 0
        )

    async def _learn_overhead(
        self, member: MemberClient, sizes: MemberSizes, tickets: Tickets
    ) -> None:
        """Set `_overhead` from the file that a rescue has left, if nothing was written since."""
        # A rescue is still running, or the file has too many free pages to be freshly defragmented.
        if tickets.held or sizes.db_size_in_use < _PACKED * sizes.db_size:
            return
        max_overhead = math.inf
        if self.defragmented:
            await self._count(member, await read_compacted(member, timeout=self._timeout))
        else:
            if not (compacted := await self._compacted_by_rescue(member)):
                return
            await self.measure(member)
            # Something was written after that compaction, so the file is not as the rescue left it.
            if self._last_put > compacted:
                return
            # That rescue may have stopped before it defragmented. Pages that a compaction has left half
            # empty count as in use, so a file that is larger than its live data proves nothing.
            max_overhead = self._overhead or 1.0
        self._overhead = min(max_overhead, sizes.db_size / max(self.bytes_after_rescue, 1))
        self.defragmented = False

    async def _count(self, member: MemberClient, revision: int) -> None:
        """Count the live bytes at a revision."""
        began = self._clock.monotonic()
        footprint = Footprint()
        newest = 0
        deletions = DeletionEstimator((await member.status(timeout=self._timeout)).db_size_in_use)
        reader = RangeReader(member, low_memory=True)
        sizes = Counter[int]()
        async with aclosing(reader.read(*ALL_KEYS, revision)) as chunks:
            async for chunk in chunks:
                footprint.add(chunk.entries)
                deletions.add(chunk.entries)
                sizes.update(map(entry_file_bytes, chunk.entries))
                newest = max([newest, *(entry.mod_revision for entry in chunk.entries)])
        for _ in footprint.pack():
            await asyncio.sleep(0)
        self._packed = footprint.estimate().likely
        self._last_put = newest
        self._revision = self._checked_revision = revision
        self._deletions = deletions
        self._deleted = 0.0
        self._values = ValueSizes.from_size_counts(sizes.items())
        self.leases = await count_leases(member, self._timeout)
        self._rest_until = self._after_rest(began)

    def _after_rest(self, began: float) -> float:
        """Return when the rest ends that follows work from `began` until now."""
        ended = self._clock.monotonic()
        return ended + _REST * (ended - began)
