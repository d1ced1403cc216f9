"""The lock of a cluster, as one run has it: takes it, keeps it alive, and gives it back (D60 to D64).

Where etcd takes no write, the run takes a ticket instead, or goes without a lock if there are none. Either is
given back only when no member can be defragmenting any more: whoever takes it next starts another.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable
from dataclasses import replace

from etcdmaint.defrag._cluster.view import ClusterView
from etcdmaint.defrag._locking.foreign import DefragCounts
from etcdmaint.defrag._locking.lock import (
    LOCK_KEY,
    HeldLock,
    LockValue,
    age,
    blocked_by,
    delete_if,
    read_lock,
    shown,
)
from etcdmaint.defrag._locking.retry import Retry
from etcdmaint.defrag._locking.tickets import TicketLock, Tickets
from etcdmaint.defrag.record import Ending, RunOver
from etcdmaint.defrag.record_writer import RecordWriter
from etcdmaint.defrag.run import RunDependencies
from etcdmaint.errors import (
    EtcdError,
    ForeignDefragmentation,
    LeadershipLost,
    LeaseNotFound,
    LockHeld,
    LockLost,
    SpaceExceeded,
)
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import AlarmKind, Compare, DeleteOp, PutOp
from etcdmaint.health.observation import Observation
from etcdmaint.moved import with_moved_methods


@with_moved_methods
class RunLock:
    """What keeps others off the cluster, for one run. A caller that gives its `tickets` releases them."""

    def __init__(
        self,
        deps: RunDependencies,
        record: RecordWriter,
        view: ClusterView,
        *,
        break_lock: bool,
        tickets: TicketLock | None = None,
    ) -> None:
        self.deps = deps
        self.record = record
        self.view = view
        self.tickets = tickets or TicketLock(
            deps.clock, deps.timing, unattended=deps.request.unattended
        )
        self._own_tickets = tickets is None
        self._break_lock = break_lock
        self._mine = LockValue(
            holder=deps.leadership.holder,
            epoch=deps.leadership.epoch,
            run=deps.request.name,
            uid=deps.request.uid,
        )
        self._timeout = deps.timing.rpc_timeout
        self.locked = False
        """Whether the run has the lock: it goes without one under NOSPACE."""
        self.behind_sibling = False
        """Whether the lock was last found with another run of the same holder."""
        self._written = False
        """Whether a lock of this run may be in etcd, though a call has gone without an answer."""
        self._retry = Retry(deps.clock, deps.timing)
        self._ttl = 0
        self.leases: set[int] = set()
        """Those that were granted for the lock."""
        self.evidence: LockValue | None = None
        """What the member in flight counted before it was asked, by this process or an earlier one (D36)."""
        self._counts = DefragCounts()

    @property
    def held(self) -> bool:
        """Whether the run has the lock or a ticket."""
        return self.locked or self.tickets.held

    def check_foreign(self, observation: Observation) -> None:
        """Without a lock: end the run when another client has defragmented a member (D64)."""
        foreign = self._counts.foreign(self.record.state, observation)
        if foreign and not self.locked:
            raise RunOver(
                Ending.HELD,
                ForeignDefragmentation.reason,
                f"member {observation.name(foreign[0])} was defragmented by another client meanwhile",
            )

    def expect(self, member_id: int) -> None:
        """The next defragmentation that this member counts is our own."""
        self._counts.expect(member_id)

    def client(self, prefer: int = 0) -> MemberClient:
        """A voter that can answer: not the one in flight, if there is another."""
        busy = self.record.state.in_flight
        avoid = (busy.member_id,) if busy else ()
        return self.view.client(prefer=prefer, avoid=avoid)

    async def take(self, is_running: Callable[[str], bool] = lambda run: False) -> None:
        """Take the lock, or take it over from a predecessor of ours, by one compare-and-swap (D61, D62).

        Raises LockHeld when another client has it. Where etcd takes no write, a ticket stands in for it.
        `is_running` says whether another run of that name is under way in this process, and so no predecessor.
        """
        self.deps.leadership.assert_held()
        if self.tickets.held:
            return
        client = self.client()
        await self.tickets.release_once(client)
        held = await self._retry(lambda: read_lock(client, timeout=self._timeout))
        # What is broken is the lock that its owner has looked at, not that of whoever comes later.
        break_lock, self._break_lock = self._break_lock, False
        other = blocked_by(held, self._mine.holder, self._mine.uid)
        if (
            held is not None
            and held.value.holder == self._mine.holder
            and is_running(held.value.run)
        ):
            other = held.value
        self.behind_sibling = other is not None and other.holder == self._mine.holder
        if held is not None and other is not None:
            if not break_lock:
                raise self._held_by(other)
            # Not overwritten: under NOSPACE etcd takes no put, but a delete.
            if not await self._delete(client, held.mod_revision):
                raise _taken(LockHeld)
            held = None
        tickets = await self.tickets.free(client, break_lock=break_lock)
        revision = held.mod_revision if held else 0
        # A member in flight of which the lock has no mark: nothing is known of it, which is not the same as
        # that it was not asked. What a predecessor has marked must survive until that member is dealt with.
        busy = self.record.state.in_flight
        value = replace(self._mine, member=busy.member_id if busy else None)
        ours = held is not None and held.value.uid == self._mine.uid
        if held is not None and ours:
            self.evidence = held.value
            value = replace(held.value, holder=value.holder, epoch=value.epoch, run=value.run)
        longest = max(self.view.timeouts.values(), default=0.0)

        async def put() -> bool:
            if await self._put(client, value, lease, revision, tickets.unchanged):
                return True
            # An earlier attempt may have been carried out. No other client knows this lease.
            found = await read_lock(client, timeout=self._timeout)
            return found is not None and found.lease == lease and self._owns(found.value)

        try:
            lease, ttl = await self._retry(lambda: self._grant(client, longest))
            self._written = True
            try:
                taken = await self._retry(put)
            except BaseException:
                # The key may be ours: only the answer was lost. A mark that we took over must not go then.
                if not ours:
                    await self._revoke(client, lease)
                raise
        except SpaceExceeded:
            await self._take_ticket(client, tickets, revision)
            return
        if not taken:
            await self._revoke(client, lease)
            raise _taken(LockHeld)
        # The lease that the key hung on is not ours to revoke; it expires, and the key stays.
        self.locked, self._ttl = True, ttl

    async def require_free(self, client: MemberClient, *, full: bool) -> None:
        """Raise LockHeld if `take` would now. Nothing is written. `full`: NOSPACE is armed."""
        held = await read_lock(client, timeout=self._timeout)
        tickets = await self.tickets.read(client)
        if not self._break_lock:
            if other := blocked_by(held, self._mine.holder, self._mine.uid):
                raise self._held_by(other)
            if holder := self.tickets.holder(tickets):
                raise LockHeld(f"the cluster is held by {holder}")
        if full and not self.tickets.suffice(tickets):
            self._leave_last_tickets(tickets)

    def _held_by(self, other: LockValue) -> LockHeld:
        run, now = f" for {other.run}" if other.run else "", self.deps.clock.now()
        return LockHeld(f"the cluster is held by {shown(other.holder)}{run}{age(other.since, now)}")

    def _leave_last_tickets(self, found: Tickets) -> None:
        if self.tickets.automatic or (self.tickets.unattended and found.count):
            raise LockHeld("etcd is full, and its last tickets are left for `etcdmaint rescue`")

    async def _take_ticket(self, client: MemberClient, found: Tickets, lock_revision: int) -> None:
        if not self.tickets.suffice(found):
            self._leave_last_tickets(found)
            return
        # A run whose record lies in this etcd fails here, and leaves the tickets to the rescue.
        await self.record.save(message=f"etcd is full: taking ticket {found.lowest}")
        if lock_revision:
            # That of a predecessor, which cannot be rewritten and would expire.
            await self._delete(client, lock_revision)
        await self.tickets.take(client, found)

    async def blocks_rescue(self) -> bool:
        """Whether this run holds a cluster that is full."""
        if self.held:
            with contextlib.suppress(EtcdError):
                alarms = await self.client().alarms(timeout=self._timeout)
                return any(alarm.kind is AlarmKind.NOSPACE for alarm in alarms)
        return False

    async def mark(
        self, member_id: int, metrics: MemberMetrics | None, client: MemberClient, timeout: float
    ) -> None:
        """Have the lock name a member, with what it counts before its turn of at most `timeout` seconds."""
        value = self.evidence = replace(
            self._mine,
            member=member_id,
            defrag_count=metrics.defrag_count if metrics else None,
            process_start=metrics.process_start if metrics else None,
        )
        self.deps.leadership.assert_held()
        if self.locked:
            # Where NOSPACE has come up meanwhile the lock stays ours, but cannot be written.
            with contextlib.suppress(SpaceExceeded):
                await self._write(client, value, timeout)
        # Not repeated here: the run checks the cluster again first.
        await self._assert_ours(client)

    async def _write(self, client: MemberClient, value: LockValue, timeout: float = 0.0) -> None:
        """Write the lock. Its lease lasts for so many seconds from now on: a leader that blocks renews none."""
        held = await self._read_own(client)
        lease, ttl = held.lease, self._ttl
        if ttl < timeout + self.deps.timing.lock_margin:
            lease, ttl = await self._grant(client, timeout)
        elif timeout:
            await client.lease_keep_alive(lease, timeout=self._timeout)
        while not await self._put(client, value, lease, held.mod_revision):
            # An unanswered write of our own may have arrived late.
            held = await self._read_own(client)
        self._ttl = ttl

    async def put(self, key: bytes, value: bytes, lease: int = 0) -> None:
        """Write another key, only as long as the lock is ours. Raises LockLost when it is not."""
        if not self.locked:
            raise LockLost("this run has no lock")
        client, change = self.client(), PutOp(key, value, lease=lease)
        held = await self._read_own(client)
        if not await self._retry(lambda: self._swap(client, change, held.mod_revision)):
            raise _taken(LockLost)

    async def assert_ours(self, client: MemberClient) -> None:
        """Directly before an RPC that changes etcd: the Lease and the lock are still ours (D37)."""
        await self._retry(lambda: self._assert_ours(client))

    async def _assert_ours(self, client: MemberClient) -> None:
        self.deps.leadership.assert_held()
        if self.locked:
            await self._read_own(client)
        else:
            await self.tickets.renew(client)
        self.assert_fresh()

    def assert_fresh(self) -> None:
        """The last check before such an RPC is sent, by the clock alone."""
        self.deps.leadership.assert_held()
        self.tickets.assert_fresh()

    async def refresh_sizes(self, took: float) -> None:
        """Have the members tell their sizes anew, not those of an idle hour ago (D23).

        A commit lets go of the pages that were freed before, unless the read transaction that it replaces
        is still open just then: so it may take a second one. And it tells what was free before it, so one
        more says so. The taking of the lock was the first write; `took`: seconds of that.
        """
        # Taking needs four calls. More time than that went to a lost one, and says nothing of the disk.
        took = min(took, 4 * self._retry.answered_in)
        pause = max(self.deps.timing.commit_interval / 3, 2 * took)
        await self.deps.clock.sleep(pause)
        for _ in range(2):
            if self.locked:
                await self._retry(lambda: self._write(self.client(), self._mine))
                await self.deps.clock.sleep(pause)

    async def release(self) -> str:
        """Give the lock back; the sentence that says why it stays until it expires, or ""."""
        if (busy := self.record.state.in_flight) is not None:
            if not self.held:
                return ""
            self.tickets.abandon()
            return f"the cluster's lock stays until it expires, since {busy.name} may still be defragmenting"
        # Other clients may defragment from now on.
        self.locked, self._counts = False, DefragCounts()
        try:
            if self.view.connected:
                await self._retry(lambda: self._release_once(self.view.client()))
        except EtcdError:
            return "the cluster's lock could not be given back; it expires by itself"
        return ""

    async def _release_once(self, client: MemberClient) -> None:
        if self._own_tickets:
            await self.tickets.release_once(client)
        if self._written:
            held = await read_lock(client, timeout=self._timeout)
            if held is not None and self._owns(held.value):
                with contextlib.suppress(LeaseNotFound):
                    await client.lease_revoke(held.lease, timeout=self._timeout)
            self._written = False

    async def keep(self) -> None:
        """Keep the lease alive on which the lock hangs, for ever."""
        while True:
            pause = self.deps.timing.gate_interval
            # What fails is soon tried again, with another member; a lock that is lost shows at its next check.
            with contextlib.suppress(EtcdError):
                if self.locked:
                    client = self.client()
                    held = await read_lock(client, timeout=self._timeout)
                    if held is not None and self._owns(held.value):
                        ttl = await client.lease_keep_alive(held.lease, timeout=self._timeout)
                        pause = ttl / 4
            await self.deps.clock.sleep(pause)

    def _owns(self, value: LockValue) -> bool:
        """Whether the value was written by this very process for this run."""
        mine = self._mine
        return (value.holder, value.epoch, value.uid) == (mine.holder, mine.epoch, mine.uid)

    async def _read_own(self, client: MemberClient) -> HeldLock:
        """The lock as it is. Raises LockLost unless it still carries our holder and epoch (D37).

        Raises LeadershipLost when a successor carries this very run on: then nothing may be recorded.
        """
        held = await read_lock(client, timeout=self._timeout)
        if held is None:
            raise LockLost("the cluster's lock has expired or was removed")
        if self._owns(held.value):
            return held
        if (held.value.holder, held.value.uid) == (self._mine.holder, self._mine.uid):
            raise LeadershipLost("another process carries this run on")
        raise LockLost(f"the cluster's lock is held by {shown(held.value.holder)} now")

    async def _grant(self, client: MemberClient, longest_turn: float) -> tuple[int, int]:
        """A lease that outlasts such a turn, and its TTL."""
        ttl = math.ceil(longest_turn + self.deps.timing.lock_margin)
        lease, ttl = await client.lease_grant(ttl, timeout=self._timeout)
        self.leases.add(lease)
        return lease, ttl

    async def _put(
        self, client: MemberClient, value: LockValue, lease: int, mod_revision: int, *also: Compare
    ) -> bool:
        since = self.deps.clock.now().isoformat(timespec="seconds")
        change = PutOp(LOCK_KEY, replace(value, since=since).encode(), lease=lease)
        return await self._swap(client, change, mod_revision, *also)

    async def _swap(
        self, client: MemberClient, change: PutOp, mod_revision: int, *also: Compare
    ) -> bool:
        """Carry out a change, unless the lock has been written since; whether it was."""
        unchanged = Compare.mod_revision(LOCK_KEY, mod_revision)
        return (await client.txn([unchanged, *also], [change], timeout=self._timeout)).succeeded

    async def _delete(self, client: MemberClient, mod_revision: int) -> bool:
        """Delete the lock, unless it has been written since; whether there is none now."""
        same, key = [Compare.mod_revision(LOCK_KEY, mod_revision)], DeleteOp(LOCK_KEY)
        deleted = await self._retry(lambda: delete_if(client, same, key, timeout=self._timeout))
        return deleted or await read_lock(client, timeout=self._timeout) is None

    async def _revoke(self, client: MemberClient, lease: int) -> None:
        with contextlib.suppress(EtcdError):
            await client.lease_revoke(lease, timeout=self._timeout)


def _taken(kind: type[LockHeld | LockLost]) -> LockHeld | LockLost:
    return kind("another client has just taken the lock of the cluster")
