"""Takes a cluster's lock for one run, keeps it alive, and releases it.

The lock is a key in etcd (`lock.py`). A full etcd refuses to write it, so the run then takes a *ticket*, which
needs only deletions (`tickets.py`). If there are none, the run goes without a lock. Neither is released while a
member is *in flight*, that is, may be defragmenting: the next holder would block a second member.

Before each Defragment, the run *marks* the member in the lock, with its metrics. After a crash, a successor
finds out from that mark whether the call ran.

The lock names a *holder* (an operator with all its replicas, or a command's process), an *epoch* (one process
of that holder), and the run's `uid`. A *successor* is a later process that resumes the same run. A *rescue*
makes a full etcd accept writes again, and needs this lock too.
"""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable
from dataclasses import replace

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


class RunLock:
    """The lock of one run. A caller that passes its own `tickets` also releases them.

    A run calls `take`, then `mark_member` before each Defragment, and `release` at its end. `keep_alive` renews
    the key's lease meanwhile. The run has the key (`has_lock_key`), a ticket (`tickets.held`), or neither, and
    `has_key_or_ticket` covers the first two. `self.tickets` takes and renews a ticket, while a local `tickets`
    is their state as read from etcd.

    The other parts of a run reach `deps` (the request, the clock), `record_writer` (the saved progress) and
    `cluster_view` (the connection) through this object. `deps.leadership` is about the operator's Lease, not
    about etcd's leader: its `assert_held` raises once this process may no longer act.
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
        self._own_tickets = tickets is None
        self._break_lock = break_lock
        self._own_value = LockValue(
            holder=deps.leadership.holder,
            epoch=deps.leadership.epoch,
            run=deps.request.name,
            uid=deps.request.uid,
        )
        self._timeout = deps.timing.rpc_timeout
        self.has_lock_key = False
        """Whether the run has the lock key. Under NOSPACE it may have a ticket instead, or nothing."""
        self.blocked_by_own_holder = False
        """Whether the lock was last found with another run of the same holder."""
        self._may_have_written = False
        """Whether this run may have written the lock key, even if that request got no answer."""
        self._retry = Retry(deps.clock, deps.timing)
        self._ttl = 0
        self.leases: set[int] = set()
        """The IDs of the leases that were granted for the lock."""
        self.last_mark: LockValue | None = None
        """The last mark of this run, by this process or an earlier one."""
        self._counts = DefragCounts()
        """Tracks how often each member was defragmented, for `check_foreign`."""

    @property
    def has_key_or_ticket(self) -> bool:
        """Whether the run has the lock or a ticket."""
        return self.has_lock_key or self.tickets.held

    @property
    def has_shrunk_a_file(self) -> bool:
        """Whether this run has defragmented a member, so that another one ends at its `check_foreign`."""
        return self._counts.is_noticed(self.record_writer.state)

    def check_foreign(self, observation: ClusterStatus) -> None:
        """Raise RunOver if the run lacks the lock key, and another client has defragmented a member."""
        foreign = self._counts.foreign(self.record_writer.state, observation)
        if foreign and not self.has_lock_key:
            raise RunOver(
                RunOutcome.HELD,
                ForeignDefragmentation.reason,
                f"member {observation.name(foreign[0])} was defragmented by another client meanwhile",
            )

    def expect_own_defrag(self, member_id: int) -> None:
        """Record that this run is about to defragment the member, so that `check_foreign` accepts it."""
        self._counts.expect(member_id)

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
        await self.tickets.release_once(client)
        current = await self._retry(lambda: read_lock(client, timeout=self._timeout))
        # --break-lock applies once: to the lock that the user has seen, and not to that of a later holder.
        break_lock = self._break_lock
        self._break_lock = False
        blocker = blocking_lock_value(current, self._own_value.holder, self._own_value.uid)
        if (
            current is not None
            and current.value.holder == self._own_value.holder
            and is_running(current.value.run)
        ):
            blocker = current.value
        self.blocked_by_own_holder = (
            blocker is not None and blocker.holder == self._own_value.holder
        )
        if current is not None and blocker is not None:
            if not break_lock:
                raise self._held_by(blocker)
            # Not overwritten: under NOSPACE etcd takes no put, but a delete.
            if not await self._delete(client, current.mod_revision):
                raise _just_taken(LockHeld)
            current = None
        # Raises LockHeld while another client holds a ticket, which is a lock too.
        tickets = await self.tickets.require_free(client, break_lock=break_lock)
        revision = current.mod_revision if current else 0
        # A new lock names the member in flight, without metrics. Otherwise a successor would conclude that it
        # was never asked. The mark of an earlier process of this run is kept, until the outcome is known.
        in_flight = self.record_writer.state.in_flight
        value = replace(self._own_value, member=in_flight.member_id if in_flight else None)
        is_resumed = current is not None and current.value.uid == self._own_value.uid
        if current is not None and is_resumed:
            self.last_mark = current.value
            value = replace(current.value, holder=value.holder, epoch=value.epoch, run=value.run)
        longest_timeout = max(self.cluster_view.turn_timeouts.values(), default=0.0)

        async def put() -> bool:
            if await self._put(client, value, lease, revision, tickets.unchanged_condition):
                return True
            # An earlier attempt may have been carried out. No other client knows this lease.
            stored = await read_lock(client, timeout=self._timeout)
            return stored is not None and stored.lease == lease and self._owns(stored.value)

        try:
            lease, ttl = await self._retry(lambda: self._grant_lease(client, longest_timeout))
            self._may_have_written = True
            try:
                taken = await self._retry(put)
            except BaseException:
                # The key may be ours: only the answer was lost. A mark that we took over must not go then.
                if not is_resumed:
                    await self._revoke(client, lease)
                raise
        except SpaceExceeded:
            await self._take_ticket(client, tickets, revision)
            return
        if not taken:
            await self._revoke(client, lease)
            raise _just_taken(LockHeld)
        # The key's earlier lease, if any, is left to expire. The key is no longer attached to it.
        self.has_lock_key = True
        self._ttl = ttl

    async def require_free(self, client: MemberClient, *, full: bool) -> None:
        """Raise LockHeld if `take` would now, without writing anything. `full` says that NOSPACE is armed."""
        current = await read_lock(client, timeout=self._timeout)
        tickets = await self.tickets.read(client)
        if not self._break_lock:
            if blocker := blocking_lock_value(current, self._own_value.holder, self._own_value.uid):
                raise self._held_by(blocker)
            if holder := self.tickets.holder(tickets):
                raise LockHeld(f"the cluster is held by {holder}")
        if full and not self.tickets.has_enough_tickets(tickets):
            self._refuse_last_tickets(tickets)

    def _held_by(self, other: LockValue) -> LockHeld:
        run = f" for {other.run}" if other.run else ""
        now = self.deps.clock.now()
        return LockHeld(
            f"the cluster is held by {format_holder(other.holder)}{run}{format_lock_age(other.since, now)}"
        )

    def _refuse_last_tickets(self, tickets: Tickets) -> None:
        """With too few tickets: raise LockHeld, unless this run may go on without a lock."""
        # An `automatic` rescue never goes without a lock. An EtcdDefrag (`unattended`) does only if etcd has no
        # tickets at all. A person's command always may.
        if self.tickets.automatic or (self.tickets.unattended and tickets.count):
            raise LockHeld("etcd is full, and its last tickets are left for `etcdmaint rescue`")

    async def _take_ticket(
        self, client: MemberClient, tickets: Tickets, lock_revision: int
    ) -> None:
        """Take a ticket if enough are left. `lock_revision` is that of an existing lock key, or 0."""
        if not self.tickets.has_enough_tickets(tickets):
            self._refuse_last_tickets(tickets)
            return
        # A run whose record lies in this etcd fails here, and leaves the tickets to the rescue.
        await self.record_writer.save(message=f"etcd is full: taking ticket {tickets.lowest}")
        if lock_revision:
            # An earlier holder left this key. It cannot be rewritten, and a ticket requires its absence.
            await self._delete(client, lock_revision)
        await self.tickets.take(client, tickets)

    async def blocks_rescue(self) -> bool:
        """Return whether this run holds the lock of a full etcd, so that a rescue cannot begin."""
        if self.has_key_or_ticket:
            with contextlib.suppress(EtcdError):
                alarms = await self.client().alarms(timeout=self._timeout)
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
                await self._write(client, value, timeout)
        # Not repeated here: the run checks the cluster again first.
        await self._assert_ours(client)

    async def _write(self, client: MemberClient, value: LockValue, timeout: float = 0.0) -> None:
        """Rewrite our lock, with a lease that outlasts `timeout` seconds: a blocked leader renews none."""
        held = await self._read_own(client)
        lease = held.lease
        ttl = self._ttl
        if ttl < timeout + self.deps.timing.lock_margin:
            lease, ttl = await self._grant_lease(client, timeout)
        elif timeout:
            await client.lease_keep_alive(lease, timeout=self._timeout)
        while not await self._put(client, value, lease, held.mod_revision):
            # An unanswered write of our own may have arrived late.
            held = await self._read_own(client)
        self._ttl = ttl

    async def put(self, key: bytes, value: bytes, lease: int = 0) -> None:
        """Write another key, only as long as the lock is ours. Raises LockLost when it is not."""
        if not self.has_lock_key:
            raise LockLost("this run has no lock")
        client = self.client()
        change = PutOp(key, value, lease=lease)
        held = await self._read_own(client)
        if not await self._retry(lambda: self._put_if_unchanged(client, change, held.mod_revision)):
            raise _just_taken(LockLost)

    async def assert_ours(self, client: MemberClient) -> None:
        """Raise unless the operator's Lease and the lock are still ours. Call it before each change."""
        await self._retry(lambda: self._assert_ours(client))

    async def _assert_ours(self, client: MemberClient) -> None:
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

    async def refresh_sizes(self, took: float) -> None:
        """Make the members update their size in use, which an idle etcd never does, by writing the lock.

        That needs three commits. One releases the pages that were freed before, unless the read transaction
        that it replaces is still open, so it may take a second. Each commit reports what was free before it,
        hence the third. Taking the lock was the first, and `took` is its seconds. On a slow disk, the pauses
        grow with that.
        """
        # Taking needs four calls. More time than that went to a lost one, and says nothing of the disk.
        took = min(took, 4 * self._retry.slowest_answer_seconds)
        pause = max(self.deps.timing.commit_interval / 3, 2 * took)
        await self.deps.clock.sleep(pause)
        for _ in range(2):
            if self.has_lock_key:
                await self._retry(lambda: self._write(self.client(), self._own_value))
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
        self._counts = DefragCounts()
        try:
            if self.cluster_view.connected:
                await self._retry(lambda: self._release_once(self.cluster_view.client()))
        except EtcdError:
            return "the cluster's lock could not be given back; it expires by itself"
        return ""

    async def _release_once(self, client: MemberClient) -> None:
        if self._own_tickets:
            await self.tickets.release_once(client)
        if self._may_have_written:
            held = await read_lock(client, timeout=self._timeout)
            if held is not None and self._owns(held.value):
                with contextlib.suppress(LeaseNotFound):
                    await client.lease_revoke(held.lease, timeout=self._timeout)
            self._may_have_written = False

    async def keep_alive(self) -> None:
        """Renew the lock's lease until cancelled. `Runner` runs this in the background."""
        while True:
            pause = self.deps.timing.longest_retry_interval
            # What fails is soon tried again, with another member; a lock that is lost shows at its next check.
            with contextlib.suppress(EtcdError):
                if self.has_lock_key:
                    client = self.client()
                    held = await read_lock(client, timeout=self._timeout)
                    if held is not None and self._owns(held.value):
                        ttl = await client.lease_keep_alive(held.lease, timeout=self._timeout)
                        pause = ttl / 4
            await self.deps.clock.sleep(pause)

    def _owns(self, value: LockValue) -> bool:
        """Whether the value was written by this very process for this run."""
        mine = self._own_value
        return (value.holder, value.epoch, value.uid) == (mine.holder, mine.epoch, mine.uid)

    async def _read_own(self, client: MemberClient) -> HeldLock:
        """Read the lock, and raise LockLost unless this process still holds it for this run.

        Raises LeadershipLost if a successor has resumed this very run. Then nothing may be recorded.
        """
        held = await read_lock(client, timeout=self._timeout)
        if held is None:
            raise LockLost("the cluster's lock has expired or was removed")
        if self._owns(held.value):
            return held
        if (held.value.holder, held.value.uid) == (self._own_value.holder, self._own_value.uid):
            raise LeadershipLost("another process carries this run on")
        raise LockLost(f"the cluster's lock is held by {format_holder(held.value.holder)} now")

    async def _grant_lease(self, client: MemberClient, longest_turn: float) -> tuple[int, int]:
        """Grant a lease that outlasts a defragmentation of `longest_turn` seconds. Return its ID and TTL."""
        ttl = math.ceil(longest_turn + self.deps.timing.lock_margin)
        lease, ttl = await client.lease_grant(ttl, timeout=self._timeout)
        self.leases.add(lease)
        return lease, ttl

    async def _put(
        self, client: MemberClient, value: LockValue, lease: int, mod_revision: int, *also: Compare
    ) -> bool:
        """Write the lock if it is still at `mod_revision` and `also` is true. Return whether it was written."""
        since = self.deps.clock.now().isoformat(timespec="seconds")
        change = PutOp(LOCK_KEY, replace(value, since=since).encode(), lease=lease)
        return await self._put_if_unchanged(client, change, mod_revision, *also)

    async def _put_if_unchanged(
        self, client: MemberClient, change: PutOp, mod_revision: int, *also: Compare
    ) -> bool:
        """Apply `change` if the lock is still at `mod_revision` and `also` is true. Return whether it was."""
        unchanged = Compare.mod_revision(LOCK_KEY, mod_revision)
        return (await client.txn([unchanged, *also], [change], timeout=self._timeout)).succeeded

    async def _delete(self, client: MemberClient, mod_revision: int) -> bool:
        """Delete the lock if it is still at `mod_revision`. Return whether the lock is gone."""
        same = [Compare.mod_revision(LOCK_KEY, mod_revision)]
        key = DeleteOp(LOCK_KEY)
        deleted = await self._retry(lambda: delete_if(client, same, key, timeout=self._timeout))
        return deleted or await read_lock(client, timeout=self._timeout) is None

    async def _revoke(self, client: MemberClient, lease: int) -> None:
        with contextlib.suppress(EtcdError):
            await client.lease_revoke(lease, timeout=self._timeout)


def _just_taken(kind: type[LockHeld | LockLost]) -> LockHeld | LockLost:
    return kind("another client has just taken the lock of the cluster")
