"""Takes, renews and releases the lock that lets only one client defragment an etcd cluster at a time.

A member answers nothing while it defragments, so two clients that each block a member could cost etcd its
quorum. A run (one pass over the members) therefore holds a lock, which is a leased key in that etcd. Under
NOSPACE, etcd refuses to write the key, so the run falls back to a lock that needs only deletions of prepared
keys, called tickets (`tickets.py`). If too few tickets are left, some runs may go on without any lock.

The key also serves crash recovery. Before each Defragment, the run marks the member in the key's value, with
its metrics, so a process that resumes the run can find out whether the call ran. While a member may still be
defragmenting (it is "in flight"), the lock is not released, because the next holder would block a second one.

The methods follow the life of a run: taking the lock, writing and checking it, and releasing it.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from etcdmaint.api.vocabulary import LOCK_KEY
from etcdmaint.defrag.cluster.view import ClusterView
from etcdmaint.defrag.locking.foreign import DefragCounts
from etcdmaint.defrag.locking.lock import (
    HeldLock,
    LockValue,
    blocking_lock_value,
    delete_if,
    format_holder,
    format_lock_age,
    read_lock,
)
from etcdmaint.defrag.locking.retry import Retry
from etcdmaint.defrag.locking.tickets import TicketLock, Tickets
from etcdmaint.defrag.record import RunOutcome, RunOver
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
from etcdmaint.health.observation import ClusterStatus

_CALLS_TO_TAKE_LOCK: Final = 4
"""Read the key, read the tickets, grant a lease, and write the key."""
_RENEWALS_PER_TTL: Final = 4


class RunLock:
    """The lock of one run. A caller that passes its own `tickets` also releases them.

    A run calls `take`, then `mark_member` before each Defragment, and `release` at its end. `keep_alive` renews
    the key's lease meanwhile. The other parts of a run also reach its request, its saved progress and its
    connection through this object.

    `deps.leadership` is about the operator's Kubernetes Lease, and not about etcd's leader.
    """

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
        self.record_writer = record
        self.cluster_view = view
        self.tickets = tickets or TicketLock(
            deps.clock, deps.timing, unattended=deps.request.unattended
        )
        self._must_release_tickets = tickets is None
        self._break_lock = break_lock
        # The holder is an operator with all its replicas, or a command. The epoch is one of its processes.
        self._own_value = LockValue(
            holder=deps.leadership.holder,
            epoch=deps.leadership.epoch,
            run=deps.request.name,
            uid=deps.request.uid,
        )
        self._rpc_timeout = deps.timing.rpc_timeout
        self.has_lock_key = False
        """Whether the run has the lock key. Under NOSPACE it may have a ticket instead, or nothing."""
        self.blocked_by_own_holder = False
        """Whether the lock was last found with another run of the same holder."""
        self._may_have_written = False
        """Whether this run may have written the lock key, even if that request got no answer."""
        self._retry = Retry(deps.clock, deps.timing)
        self._lease_ttl = 0
        self.leases: set[int] = set()
        """The IDs of the leases that were granted for the lock."""
        self.last_mark: LockValue | None = None
        """The value that `mark_member` last built, or that an earlier process of this run left in the key."""
        self._defrag_counts = DefragCounts()
        """Tracks how often each member was defragmented, for `check_foreign`."""

    @property
    def has_key_or_ticket(self) -> bool:
        """Whether the run has the lock or a ticket."""
        return self.has_lock_key or self.tickets.held

    @property
    def has_shrunk_a_file(self) -> bool:
        """Whether this run has made a member's file smaller.

        A competing run without a lock sees that even without /metrics, and ends at its own `check_foreign`.
        """
        return self._defrag_counts.is_noticed(self.record_writer.state)

    def check_foreign(self, observation: ClusterStatus) -> None:
        """Raise RunOver if the run lacks the lock key, and another client has defragmented a member."""
        foreign = self._defrag_counts.foreign(self.record_writer.state, observation)
        if foreign and not self.has_lock_key:
            raise RunOver(
                RunOutcome.HELD,
                ForeignDefragmentation.reason,
                f"member {observation.name(foreign[0])} was defragmented by another client meanwhile",
            )

    def expect_own_defrag(self, member_id: int) -> None:
        """Record that this run is about to defragment the member, so that `check_foreign` accepts it."""
        self._defrag_counts.expect(member_id)

    def client(self, prefer: int = 0) -> MemberClient:
        """Return a voter's client: `prefer` if possible, and not the member in flight if there is another."""
        busy = self.record_writer.state.in_flight
        avoid = (busy.member_id,) if busy else ()
        return self.cluster_view.client(prefer=prefer, avoid=avoid)

    async def take(self, is_running: Callable[[str], bool] = lambda run: False) -> None:
        """Take the lock, or take it over from an earlier process of ours, by compare-and-swap.

        Raises LockHeld if another client has it. On a full etcd, this takes a ticket instead, or may return
        with neither: check `has_key_or_ticket`. `is_running` says whether another run of that name is
        under way in this process. Its lock is then not taken over.
        """
        self.deps.leadership.assert_held()
        if self.tickets.held:
            return
        client = self.client()
        # Finish an earlier release that got no answer, or our own ticket would block us.
        await self.tickets.release_once(client)
        existing = await self._retry(lambda: read_lock(client, timeout=self._rpc_timeout))
        # --break-lock applies once: to the lock that the user has seen, and not to that of a later holder.
        break_lock = self._break_lock
        self._break_lock = False
        blocker = self._find_blocker(existing, is_running)
        self.blocked_by_own_holder = (
            blocker is not None and blocker.holder == self._own_value.holder
        )
        if existing is not None and blocker is not None:
            if not break_lock:
                raise self._held_by(blocker)
            # Delete the key instead of overwriting it, because a deletion works under NOSPACE too.
            if not await self._delete(client, existing.mod_revision):
                raise _just_taken(LockHeld)
            existing = None
        # Raises LockHeld while another client holds a ticket, which is a lock too.
        ticket_state = await self.tickets.require_free(client, break_lock=break_lock)
        try:
            await self._take_key(client, existing, ticket_state)
        except SpaceExceeded:
            await self._take_ticket(client, existing, ticket_state)

    def _find_blocker(
        self, existing: HeldLock | None, is_running: Callable[[str], bool]
    ) -> LockValue | None:
        """Return the existing lock's value if this run must not take it over, else None."""
        own = self._own_value
        blocker = blocking_lock_value(existing, own.holder, own.uid)
        if existing and existing.value.holder == own.holder and is_running(existing.value.run):
            return existing.value
        return blocker

    async def _take_key(
        self, client: MemberClient, existing: HeldLock | None, ticket_state: Tickets
    ) -> None:
        """Write the lock key with a new lease, if neither it nor the tickets have changed since they were read.

        Raises LockHeld if one has, and SpaceExceeded under NOSPACE.
        """
        own = self._own_value
        is_resumed = existing is not None and existing.value.uid == own.uid
        if existing is not None and is_resumed:
            # Keep the mark of the earlier process, because the member's outcome may still be unknown.
            self.last_mark = existing.value
            value = replace(existing.value, holder=own.holder, epoch=own.epoch, run=own.run)
        else:
            # Name the member in flight, or a process that resumes this run would think it was never asked.
            in_flight = self.record_writer.state.in_flight
            value = replace(own, member=in_flight.member_id if in_flight else None)
        revision = existing.mod_revision if existing else 0
        longest_timeout = max(self.cluster_view.turn_timeouts.values(), default=0.0)
        lease, ttl = await self._retry(lambda: self._grant_lease(client, longest_timeout))

        async def try_to_take() -> bool:
            if await self._swap_lock_value(
                client, value, lease, revision, ticket_state.unchanged_condition
            ):
                return True
            # An earlier attempt may have been carried out. No other client knows this lease.
            stored = await read_lock(client, timeout=self._rpc_timeout)
            return stored is not None and stored.lease == lease and self._owns(stored.value)

        self._may_have_written = True
        try:
            taken = await self._retry(try_to_take)
        except BaseException:
            # The key may have been written although no answer came. Revoking the lease deletes it then,
            # which must not happen to a key that carries the mark of an earlier process.
            if not is_resumed:
                await self._revoke(client, lease)
            raise
        if not taken:
            await self._revoke(client, lease)
            raise _just_taken(LockHeld)
        # The key's earlier lease, if any, is left to expire. The key is no longer attached to it.
        self.has_lock_key = True
        self._lease_ttl = ttl

    async def require_free(self, client: MemberClient, *, full: bool) -> None:
        """Raise LockHeld if `take` would now, without writing anything. `full` says that NOSPACE is armed."""
        existing = await read_lock(client, timeout=self._rpc_timeout)
        ticket_state = await self.tickets.read(client)
        if not self._break_lock:
            if blocker := blocking_lock_value(
                existing, self._own_value.holder, self._own_value.uid
            ):
                raise self._held_by(blocker)
            if holder := self.tickets.holder(ticket_state):
                raise LockHeld(f"the cluster is held by {holder}")
        if full and not self.tickets.has_enough_tickets(ticket_state):
            self._refuse_last_tickets(ticket_state)

    def _held_by(self, other: LockValue) -> LockHeld:
        run = f" for {other.run}" if other.run else ""
        now = self.deps.clock.now()
        return LockHeld(
            f"the cluster is held by {format_holder(other.holder)}{run}{format_lock_age(other.since, now)}"
        )

    def _refuse_last_tickets(self, ticket_state: Tickets) -> None:
        """Raise LockHeld, unless this run may go on without a lock when too few tickets are left."""
        # The automatic recovery from NOSPACE never goes without a lock. An EtcdDefrag, which no person
        # attends either, does only if etcd has no tickets at all. A person's command always may.
        if self.tickets.automatic or (self.tickets.unattended and ticket_state.count):
            raise LockHeld("etcd is full, and its last tickets are left for `etcdmaint rescue`")

    async def _take_ticket(
        self, client: MemberClient, existing: HeldLock | None, ticket_state: Tickets
    ) -> None:
        """Take a ticket instead of the lock key, if enough tickets are left."""
        if not self.tickets.has_enough_tickets(ticket_state):
            self._refuse_last_tickets(ticket_state)
            return
        # If the run's status is stored in this same full etcd, saving fails before a ticket is wasted.
        await self.record_writer.save(message=f"etcd is full: taking ticket {ticket_state.lowest}")
        if existing is not None:
            # An earlier holder left this key. It cannot be rewritten, and a ticket requires its absence.
            await self._delete(client, existing.mod_revision)
        await self.tickets.take(client, ticket_state)

    async def blocks_rescue(self) -> bool:
        """Return whether this run holds the lock under NOSPACE, and so keeps the recovery from beginning."""
        if self.has_key_or_ticket:
            with contextlib.suppress(EtcdError):
                alarms = await self.client().alarms(timeout=self._rpc_timeout)
                return any(alarm.kind is AlarmKind.NOSPACE for alarm in alarms)
        return False

    async def mark_member(
        self, member_id: int, metrics: MemberMetrics | None, client: MemberClient, timeout: float
    ) -> None:
        """Write the member and its metrics into the lock, and confirm that the lock is still ours.

        `timeout` is that of the member's Defragment, which the lock's lease must outlast. Raises LockLost.
        """
        value = self.last_mark = replace(
            self._own_value,
            member=member_id,
            defrag_count=metrics.defrag_count if metrics else None,
            process_start=metrics.process_start_unix_time if metrics else None,
        )
        self.deps.leadership.assert_held()
        if self.has_lock_key:
            # Where NOSPACE has come up meanwhile the lock stays ours, but cannot be written.
            with contextlib.suppress(SpaceExceeded):
                await self._update_own_lock(client, value, timeout)
        # No retry here, because after a failure the run has to check the cluster again first.
        await self._assert_ours_once(client)

    async def _update_own_lock(
        self, client: MemberClient, value: LockValue, blocked_seconds: float = 0.0
    ) -> None:
        """Replace the value of the lock key that we hold. Raises LockLost.

        The key's lease is made to outlast `blocked_seconds`, because a blocked leader renews no lease.
        """
        held = await self._read_own(client)
        lease = held.lease
        ttl = self._lease_ttl
        if ttl < blocked_seconds + self.deps.timing.lock_margin:
            lease, ttl = await self._grant_lease(client, blocked_seconds)
        elif blocked_seconds:
            await client.lease_keep_alive(lease, timeout=self._rpc_timeout)
        while not await self._swap_lock_value(client, value, lease, held.mod_revision):
            # An unanswered write of our own may have arrived late.
            held = await self._read_own(client)
        self._lease_ttl = ttl

    async def put(self, key: bytes, value: bytes, lease: int = 0) -> None:
        """Write another key, only as long as the lock is ours. Raises LockLost when it is not."""
        if not self.has_lock_key:
            raise LockLost("this run has no lock")
        client = self.client()
        change = PutOp(key, value, lease=lease)
        held = await self._read_own(client)
        if not await self._retry(
            lambda: self._put_if_lock_unchanged(client, change, held.mod_revision)
        ):
            raise _just_taken(LockLost)

    async def assert_ours(self, client: MemberClient) -> None:
        """Raise unless the operator's Lease and the lock are still ours. Call it before each change."""
        await self._retry(lambda: self._assert_ours_once(client))

    async def _assert_ours_once(self, client: MemberClient) -> None:
        self.deps.leadership.assert_held()
        if self.has_lock_key:
            await self._read_own(client)
        else:
            await self.tickets.renew(client)
        self.assert_fresh()

    def assert_fresh(self) -> None:
        """Check the operator's Lease and a ticket's age by the clock alone, as a request is being sent."""
        self.deps.leadership.assert_held()
        self.tickets.assert_fresh()

    async def refresh_sizes(self, locking_seconds: float) -> None:
        """Make the members update dbSizeInUse, by writing the lock key twice with pauses around the writes.

        etcd updates that size only when it commits a write, so on an idle etcd the pages that a compaction
        has freed still count as used. Three commits are needed. The first releases those pages, unless an
        older read transaction is still open, in which case the second does. A commit reports what was free
        before it, so the third shows the result. Taking the lock was the first commit. It took
        `locking_seconds`, and the pauses grow with that time, so that a slow disk can commit in each.
        """
        # Time beyond that of the answered calls went to a lost one, and says nothing about the disk.
        locking_seconds = min(
            locking_seconds, _CALLS_TO_TAKE_LOCK * self._retry.slowest_answer_seconds
        )
        pause = max(self.deps.timing.commit_interval / 3, 2 * locking_seconds)
        await self.deps.clock.sleep(pause)
        for _ in range(2):
            if self.has_lock_key:
                await self._retry(lambda: self._update_own_lock(self.client(), self._own_value))
                await self.deps.clock.sleep(pause)

    async def release(self) -> str:
        """Release the lock unless a member is in flight. Return a note if it is left to expire, else ""."""
        if (row := self.record_writer.state.in_flight) is not None:
            if not self.has_key_or_ticket:
                return ""
            self.tickets.abandon()
            return f"the cluster's lock stays until it expires, since {row.name} may still be defragmenting"
        # Other clients may defragment from now on.
        self.has_lock_key = False
        self._defrag_counts = DefragCounts()
        try:
            if self.cluster_view.connected:
                await self._retry(lambda: self._release_once(self.cluster_view.client()))
        except EtcdError:
            return "the cluster's lock could not be given back; it expires by itself"
        return ""

    async def _release_once(self, client: MemberClient) -> None:
        if self._must_release_tickets:
            await self.tickets.release_once(client)
        if self._may_have_written:
            held = await read_lock(client, timeout=self._rpc_timeout)
            if held is not None and self._owns(held.value):
                with contextlib.suppress(LeaseNotFound):
                    await client.lease_revoke(held.lease, timeout=self._rpc_timeout)
            self._may_have_written = False

    async def keep_alive(self) -> None:
        """Renew the lock's lease until cancelled. `Runner` runs this in the background."""
        while True:
            pause = self.deps.timing.longest_retry_interval
            # A failed renewal is tried again after the pause. `assert_ours` notices a lock that is lost.
            with contextlib.suppress(EtcdError):
                if self.has_lock_key:
                    client = self.client()
                    held = await read_lock(client, timeout=self._rpc_timeout)
                    if held is not None and self._owns(held.value):
                        ttl = await client.lease_keep_alive(held.lease, timeout=self._rpc_timeout)
                        pause = ttl / _RENEWALS_PER_TTL
            await self.deps.clock.sleep(pause)

    def _owns(self, value: LockValue) -> bool:
        """Whether the value was written by this very process for this run."""
        mine = self._own_value
        return (value.holder, value.epoch, value.uid) == (mine.holder, mine.epoch, mine.uid)

    async def _read_own(self, client: MemberClient) -> HeldLock:
        """Read the lock, and raise LockLost unless this process still holds it for this run.

        Raises LeadershipLost if a later process has resumed this run, so that this one records nothing.
        """
        held = await read_lock(client, timeout=self._rpc_timeout)
        if held is None:
            raise LockLost("the cluster's lock has expired or was removed")
        if self._owns(held.value):
            return held
        if (held.value.holder, held.value.uid) == (self._own_value.holder, self._own_value.uid):
            raise LeadershipLost("another process carries this run on")
        raise LockLost(f"the cluster's lock is held by {format_holder(held.value.holder)} now")

    async def _grant_lease(self, client: MemberClient, blocked_seconds: float) -> tuple[int, int]:
        """Grant a lease that outlasts a defragmentation of `blocked_seconds`. Return its ID and TTL."""
        ttl = math.ceil(blocked_seconds + self.deps.timing.lock_margin)
        lease, ttl = await client.lease_grant(ttl, timeout=self._rpc_timeout)
        self.leases.add(lease)
        return lease, ttl

    async def _swap_lock_value(
        self, client: MemberClient, value: LockValue, lease: int, mod_revision: int, *also: Compare
    ) -> bool:
        """Write the lock if it is still at `mod_revision` and `also` is true. Return whether it was written."""
        since = self.deps.clock.now().isoformat(timespec="seconds")
        change = PutOp(LOCK_KEY, replace(value, since=since).encode(), lease=lease)
        return await self._put_if_lock_unchanged(client, change, mod_revision, *also)

    async def _put_if_lock_unchanged(
        self, client: MemberClient, change: PutOp, mod_revision: int, *also: Compare
    ) -> bool:
        """Apply `change` if the lock is still at `mod_revision` and `also` is true. Return whether it was."""
        unchanged = Compare.mod_revision(LOCK_KEY, mod_revision)
        return (await client.txn([unchanged, *also], [change], timeout=self._rpc_timeout)).succeeded

    async def _delete(self, client: MemberClient, mod_revision: int) -> bool:
        """Delete the lock if it is still at `mod_revision`. Return whether the lock is gone."""
        same = [Compare.mod_revision(LOCK_KEY, mod_revision)]
        key = DeleteOp(LOCK_KEY)
        deleted = await self._retry(lambda: delete_if(client, same, key, timeout=self._rpc_timeout))
        return deleted or await read_lock(client, timeout=self._rpc_timeout) is None

    async def _revoke(self, client: MemberClient, lease: int) -> None:
        with contextlib.suppress(EtcdError):
            await client.lease_revoke(lease, timeout=self._rpc_timeout)


def _just_taken(kind: type[LockHeld | LockLost]) -> LockHeld | LockLost:
    return kind("another client has just taken the lock of the cluster")
