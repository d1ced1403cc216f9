"""Measures the live data of a full etcd, and tells whether another rescue can help after one that did not.

That a rescue was not enough is read from etcd itself, so other replicas and restarted ones do not repeat it.
"""

from __future__ import annotations

import asyncio
import math
from contextlib import aclosing
from fractions import Fraction

from etcdmaint.api.conditions import Condition
from etcdmaint.clock import Clock
from etcdmaint.compaction.manual import read_compacted
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.defrag.tickets import Tickets, read_tickets
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.health.quota import HEADROOM_LIMIT
from etcdmaint.protection._reasons import NotProtected
from etcdmaint.quantities import format_size
from etcdmaint.storage.account import PACKED_LEASE_BYTES, count_leases
from etcdmaint.storage.footprint import Footprint
from etcdmaint.storage.scan import EVERYTHING

_REST = 10
"""Counting reads every value, so it rests for this many times as long as it took."""
_PACKED = 0.98
"""At least this share of a file is in use after its defragmentation."""


def too_large(size: int, quota: int, *, leases: int = 0, sampled: bool = False) -> Condition:
    """Return the obstacle that `size` bytes of live data and `leases` are to a rescue.

    A size that is `sampled` is no reason to delete anything.
    """
    what, remedy = "live data needs", "delete objects"
    if 10 * leases * PACKED_LEASE_BYTES > size:
        what, remedy = f"{leases} leases and live data need", "revoke leases that are not needed"
    elif sampled:
        what, remedy = "by a sample, live data may need", "measure it with `etcdmaint diagnose`"
    return Condition(
        False,
        NotProtected.LIVE_DATA_TOO_LARGE,
        f"{what} about {format_size(size)}, more than {100 * HEADROOM_LIMIT} % of the quota "
        f"of {format_size(quota)}. Raise --quota-backend-bytes or {remedy}",
    )


class LiveData:
    """Measures the live data of a cluster during one period of NOSPACE."""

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
        self._packed = self._revision = 0
        self._rest_until = -math.inf

    async def too_large(
        self,
        member: MemberClient,
        sizes: MemberSizes,
        tickets: Tickets,
        share: Fraction = HEADROOM_LIMIT,
    ) -> int:
        """Return the size that a rescue would leave if it is known to exceed a share of the quota, else 0.

        Raises EtcdError.
        """
        limit = share * (sizes.quota or math.inf)
        if sizes.db_size <= limit:
            return 0
        if tickets != self._tickets:
            await self._learn(member, sizes, tickets)
            self._tickets = tickets
        if self._overhead:
            await self.measure(member)
        size = round(self._lasting * self._overhead)
        return size if size > limit else 0

    @property
    def _lasting(self) -> int:
        return self._packed + self.leases * PACKED_LEASE_BYTES

    async def measure(self, member: MemberClient) -> int:
        """Return the size of a file with only the live data and the leases. Raises EtcdError.

        It reads every value.
        """
        began = self._clock.monotonic()
        if began >= self._rest_until:
            revision = (await member.status(timeout=self._timeout)).header.revision
            if revision != self._revision:
                await self._count(member, revision)
            else:
                # A lease without keys goes without a new revision.
                await self._count_leases(member, began)
        return self._lasting

    async def _learn(self, member: MemberClient, sizes: MemberSizes, now: Tickets) -> None:
        """If a rescue has compacted, and nothing was written since, measure its result."""
        if now.held or sizes.db_size_in_use < _PACKED * sizes.db_size:
            return
        compacted = await read_compacted(member, timeout=self._timeout)
        most = math.inf
        if not self.defragmented:
            then = await read_tickets(member, timeout=self._timeout, revision=compacted)
            rescued = then.held and then.supply_revision == now.supply_revision
            if not rescued or await self._count(member, 0) > compacted:
                return
            # That rescue may have stopped before it defragmented. Pages that a compaction has left half
            # empty count as in use, so a file that is larger than its live data proves nothing.
            most = self._overhead or 1.0
        await self._count(member, compacted)
        self._overhead = min(most, sizes.db_size / max(self._lasting, 1))
        self.defragmented = False

    async def _count(self, member: MemberClient, revision: int) -> int:
        """Count the live bytes at a revision; return the revision of the last put."""
        began, footprint, newest = self._clock.monotonic(), Footprint(), 0
        reader = RangeReader(member, low_memory=True)
        async with aclosing(reader.read(*EVERYTHING, revision)) as chunks:
            async for chunk in chunks:
                footprint.add(chunk.entries)
                newest = max([newest, *(entry.mod_revision for entry in chunk.entries)])
        for _ in footprint.pack():
            await asyncio.sleep(0)
        self._packed, self._revision = footprint.estimate().likely, revision
        await self._count_leases(member, began)
        return newest

    async def _count_leases(self, member: MemberClient, began: float) -> None:
        """End the measurement that `began` at this time, and begin the rest after it."""
        self.leases = await count_leases(member, self._timeout)
        ended = self._clock.monotonic()
        self._rest_until = ended + _REST * (ended - began)
