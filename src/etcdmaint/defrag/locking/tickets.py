"""Implements the lock that works under NOSPACE, from deletions alone. Runs and rescues use it.

A full etcd refuses every put, but it deletes. So numbered keys, the *tickets*, are written in advance. The
lowest number is the state: even is free, and odd is held. A *move* deletes the lowest tickets in one
transaction, which only one client can win. For example, taking the lock moves from 100 to 101, renewing it to
103, and releasing it to 104. After the *takeover time* without a move, another client may release it.
docs/decisions/0102 has the rest.

Tickets name no owner. A client therefore acts at number n only if etcd has answered that its own moves led to
n - 2 and to n. So no other client ever acts at n + 2, and after a renewal without an answer the holder of n may
move on from there, even if it was another client that broke the lock and took n + 2.

The number of tickets also stores one fact: fewer than `HOLD_BELOW_TICKETS` mean that quota protection
is *on hold*, and leaves the full etcd to a person. A *run* defragments the members, and a *rescue* also
compacts first, to end NOSPACE.
"""

from __future__ import annotations

import contextlib
import json
import math
from dataclasses import dataclass
from typing import Final

from etcdmaint.api.vocabulary import LOCK_KEY
from etcdmaint.clock import Clock
from etcdmaint.defrag.locking.lock import delete_if
from etcdmaint.defrag.locking.retry import Retry
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.defrag.run import Timing
from etcdmaint.errors import LockHeld, LockLost
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.types import Compare, DeleteOp, PutOp
from etcdmaint.quantities import format_duration

TICKETS_KEY: Final = b"etcdmaint.io/ticket/"
"""The prefix of the tickets. The key itself holds the takeover time."""
FULL_TICKET_COUNT: Final = 256
"""How many tickets `refill` provides."""
TICKETS_RESERVED_FOR_PERSON: Final = 32
"""Tickets that automation leaves for a person, above the `HOLD_BELOW_TICKETS`."""
HOLD_BELOW_TICKETS: Final = 32
"""Fewer tickets record a hold of quota protection. No run takes the count below it."""

_RANGE_END = TICKETS_KEY + b":"
_PUTS_PER_TXN = 64
"""etcd allows 128 operations in a transaction by default."""
_SUPPLY_BYTES = 128 << 10
"""More than writing all tickets adds to the file."""
_UNKNOWN_TAKEOVER = 3600.0
"""The takeover time in seconds if none is stored."""
_NO_LOCK = Compare.mod_revision(LOCK_KEY, 0)


@dataclass(frozen=True, slots=True)
class Tickets:
    """The tickets as read from etcd: the `lowest` number, their `count`, and the `takeover_seconds`
    time in seconds.
    """

    lowest: int = 0
    count: int = 0
    takeover_seconds: float = _UNKNOWN_TAKEOVER
    lowest_revision: int = 0
    supply_revision: int = 0
    """When tickets were last added; 0 for never."""

    @property
    def held(self) -> bool:
        """Whether a client holds the lock."""
        return self.lowest % 2 == 1

    @property
    def hold_is_recorded(self) -> bool:
        """Under NOSPACE: whether quota protection is on hold."""
        return 0 < self.count < HOLD_BELOW_TICKETS

    @property
    def some_are_spent(self) -> bool:
        """Whether some tickets were used since the last refill, and at least one is left."""
        return 0 < self.count < FULL_TICKET_COUNT

    @property
    def unchanged_condition(self) -> Compare:
        """The condition that no move was made since. Tickets are only ever added above the highest."""
        if not self.count:
            return Compare.mod_revision(TICKETS_KEY, self.supply_revision)
        return Compare.mod_revision(_key(self.lowest), self.lowest_revision)


def _key(number: int) -> bytes:
    return b"%s%020d" % (TICKETS_KEY, number)


async def read_tickets(client: MemberClient, *, timeout: float, revision: int = 0) -> Tickets:
    """Read the tickets, linearizably (RPC Range). Raises EtcdError."""
    response = await client.range(
        TICKETS_KEY, _RANGE_END, limit=2, revision=revision, timeout=timeout
    )
    keys = list(response.kvs)
    count = response.count
    takeover = _UNKNOWN_TAKEOVER
    supply_revision = 0
    if keys and keys[0].key == TICKETS_KEY:
        settings = keys.pop(0)
        count = count - 1
        supply_revision = settings.mod_revision
        with contextlib.suppress(ArithmeticError, KeyError, RecursionError, TypeError, ValueError):
            takeover = float(max(1, int(json.loads(settings.value)["takeoverSeconds"])))
    number = keys[0].key.removeprefix(TICKETS_KEY) if keys else b""
    if not (len(number) == 20 and number.isdigit()):
        return Tickets(takeover_seconds=takeover, supply_revision=supply_revision)
    return Tickets(int(number), count, takeover, keys[0].mod_revision, supply_revision)


def has_room_for_tickets(sizes: MemberSizes) -> bool:
    """Return whether writing all tickets cannot raise NOSPACE, as far as the quota is known."""
    return not sizes.quota or sizes.db_size + _SUPPLY_BYTES <= sizes.quota


async def refill(client: MemberClient, takeover: float, *, timeout: float) -> Tickets:
    """Add tickets up to the full supply, store the `takeover` time, and return the tickets as last read.

    A stored time is kept if it is between `takeover` and twice that, and is never shortened while the lock is
    held. Nothing is written if both are in order. Raises EtcdError, and SpaceExceeded under NOSPACE.
    """
    for _ in range(2 * FULL_TICKET_COUNT // _PUTS_PER_TXN):
        tickets = await read_tickets(client, timeout=timeout)
        # Clients may differ a little, and must not undo each other's writes.
        keeps_stored_time = tickets.supply_revision and (
            tickets.held or tickets.takeover_seconds <= 2 * takeover
        )
        if (
            tickets.count >= FULL_TICKET_COUNT
            and keeps_stored_time
            and tickets.takeover_seconds >= takeover
        ):
            break
        first = tickets.lowest + tickets.count
        if not tickets.count:
            # A move takes a revision and at most two tickets, so no earlier holder has had this number.
            first = 2 * (await client.range(TICKETS_KEY, timeout=timeout)).header.revision
        seconds = math.ceil(max(takeover, tickets.takeover_seconds if keeps_stored_time else 0))
        settings = json.dumps({"v": 1, "takeoverSeconds": seconds}).encode()
        added = range(first, first + min(_PUTS_PER_TXN, FULL_TICKET_COUNT - tickets.count))
        await client.txn(
            [
                tickets.unchanged_condition,
                Compare.mod_revision(TICKETS_KEY, tickets.supply_revision),
            ],
            [PutOp(TICKETS_KEY, settings), *(PutOp(_key(number), b"") for number in added)],
            timeout=timeout,
        )
    return tickets


async def replace_spent_tickets(client: MemberClient, *, timeout: float) -> None:
    """Replace the spent tickets, which ends a hold. An etcd without any tickets gets none.

    Raises EtcdError, and SpaceExceeded under NOSPACE.
    """
    if (tickets := await read_tickets(client, timeout=timeout)).some_are_spent:
        await refill(client, tickets.takeover_seconds, timeout=timeout)


async def record_hold(client: MemberClient, tickets: Tickets, *, timeout: float) -> bool:
    """Under NOSPACE: record a hold, by deleting all but 30 or 31 tickets. Return whether it is recorded.

    It fails if another client has made a move since the tickets were `tickets`. If the lock was held
    then, it is taken from its holder. Raises EtcdError.
    """
    if tickets.count >= HOLD_BELOW_TICKETS:
        spent = tickets.count - HOLD_BELOW_TICKETS + 1
        # End on an even number, so that the lock is free.
        spent += (tickets.lowest + spent) % 2
        lowest = DeleteOp(_key(tickets.lowest), _key(tickets.lowest + spent))
        await delete_if(client, [tickets.unchanged_condition], lowest, timeout=timeout, count=spent)
    return (await read_tickets(client, timeout=timeout)).count < HOLD_BELOW_TICKETS


class TicketLock:
    """Takes, renews and releases the ticket lock for one client. Its methods raise EtcdError.

    An `unattended` client leaves the `TICKETS_RESERVED_FOR_PERSON` for a person. An `automatic` one does too,
    and changes a full etcd only while it holds a ticket.
    The parameter `tickets` is always the tickets as just read.

    A client calls `require_free`, `take`, `renew` before each change, and then `release` or `abandon`.
    `_held` says whether it may act. `_number` outlasts that if a release got no answer, so that a later call
    can finish it.
    """

    def __init__(
        self, clock: Clock, timing: Timing, *, automatic: bool = False, unattended: bool = False
    ) -> None:
        self.automatic = automatic
        self.unattended = unattended or automatic
        self.times_taken = 0
        """How often this client has taken the lock."""
        self.abandoned_number: int | None = None
        """The number at which this client has last left the lock to expire."""
        self.last_read = Tickets()
        self._clock = clock
        self._timeout = timing.rpc_timeout
        self._validity = timing.lock_margin / 2
        self._retry = Retry(clock, timing)
        self._held = False
        self._number: int | None = None
        """The number to which our last answered move has led, until we know that we no longer hold it."""
        self._unanswered: int | None = None
        """The number to which a move without an answer would have led."""
        self._renewed_at = self._released_at = -math.inf
        self._last_state: Compare | None = None
        self._unchanged_since = 0.0

    @property
    def held(self) -> bool:
        """Whether this client held the lock at its last move."""
        return self._held

    def has_enough_tickets(self, tickets: Tickets) -> bool:
        """Return whether this client may spend five tickets: to take over, take, renew (two) and release."""
        return self._usable(tickets) >= 5

    def _usable(self, tickets: Tickets) -> int:
        """Return how many tickets this client may spend. Its moves must neither record a hold nor erase one."""
        if self.unattended:
            return tickets.count - HOLD_BELOW_TICKETS - TICKETS_RESERVED_FOR_PERSON
        # During a hold, the last ticket must stay, because an etcd without any records no hold.
        return tickets.count - (1 if tickets.hold_is_recorded else HOLD_BELOW_TICKETS)

    async def read(self, client: MemberClient) -> Tickets:
        """Read the tickets, and note since when they have not changed."""
        tickets = self.last_read = await read_tickets(client, timeout=self._timeout)
        if tickets.unchanged_condition != self._last_state:
            self._last_state = tickets.unchanged_condition
            self._unchanged_since = self._clock.monotonic()
        return tickets

    def holder(self, tickets: Tickets) -> str:
        """Describe another client that holds the lock; "" if there is none, or its time has run out."""
        if (
            not tickets.held
            or self._clock.monotonic() - self._unchanged_since >= tickets.takeover_seconds
        ):
            return ""
        who = "a rescue or defragmentation that began under NOSPACE"
        if tickets.lowest == self._unanswered:
            who += ", or by this client, which got no answer when it asked for that ticket"
        takeover = format_duration(tickets.takeover_seconds)
        return f"{who} (a waiting client takes over after {takeover} without progress)"

    async def require_free(self, client: MemberClient, *, break_lock: bool = False) -> Tickets:
        """Return the tickets once the lock is free, or raise LockHeld.

        This releases another client's lock if its takeover time has passed, or with `break_lock`.
        """
        tickets = await self._retry(lambda: self.read(client))
        if tickets.held and (break_lock or not self.holder(tickets)):
            await self._retry(lambda: self._move(client, tickets, 1))
            tickets = await self._retry(lambda: self.read(client))
        if tickets.held:
            raise LockHeld(f"the cluster is held by {self.holder(tickets)}")
        return tickets

    async def take(self, client: MemberClient, tickets: Tickets) -> None:
        """Take the lock, if the tickets are unchanged and the ordinary lock key is absent. Raises LockHeld."""
        self.abandon()
        if not await self._retry(lambda: self._advance(client, tickets, 1)):
            raise LockHeld(await self._why_not_ours(client, "has just taken"))
        self._held = True
        self.times_taken += 1

    async def renew(self, client: MemberClient) -> None:
        """Renew the lock, which restarts the takeover time. Call it before each change. Raises LockLost.

        It can be repeated after a lost request or a lost answer. It then makes two answered moves, as the
        module's docstring requires.
        """
        if not self.held:
            if self.automatic:
                raise LockLost("etcd is full, and this client holds no ticket")
            return
        tickets = await self.read(client)
        if await self._renew_from(client, tickets):
            return
        if self._unanswered is not None:
            # Read again: the lost request may have arrived only just before its repetition.
            tickets = await self.read(client)
            if (
                self._is_after_lost_renewal(tickets)
                and self.has_enough_tickets(tickets)
                and await self._advance(client, tickets, 2)
                and await self._renew_from(client, await self.read(client))
            ):
                return
        raise LockLost(await self._why_not_ours(client, "has taken"))

    async def _renew_from(self, client: MemberClient, tickets: Tickets) -> bool:
        """Renew the lock, and return True, if the tickets stand at this client's number."""
        # A renewal takes two tickets, and the release one. With fewer, a person's run goes on without renewing,
        # because no automation takes the lock then.
        enough = self._usable(tickets) >= 3
        if self.unattended and not enough:
            raise LockLost("the last tickets are left for `etcdmaint rescue`")
        if tickets.lowest != self._number:
            return False
        if enough:
            return await self._advance(client, tickets, 2)
        self._renewed_at = self._clock.monotonic()
        return True

    def _is_after_lost_renewal(self, tickets: Tickets) -> bool:
        """Return whether the tickets stand where one unanswered renewal of ours would have left them."""
        return (
            self._unanswered is not None
            and self._number == tickets.lowest - 2
            and self._clock.monotonic() - self._renewed_at < tickets.takeover_seconds
        )

    async def _why_not_ours(self, client: MemberClient, took: str) -> str:
        if self._unanswered is not None and (holder := self.holder(await self.read(client))):
            return f"the cluster is held by {holder}"
        return f"another client {took} the lock of the cluster"

    def assert_fresh(self) -> None:
        """Raise LockLost if the last renewal is over 30 s old by default, as after a suspended process."""
        if self.held and self._clock.monotonic() - self._renewed_at > self._validity:
            raise LockLost("this process stood still, and another client may have taken over")

    def abandon(self) -> None:
        """Forget the lock and leave it to expire, because a member may still be defragmenting."""
        self.abandoned_number = self._number or self.abandoned_number
        self._held = False
        self._number = None

    async def release_once(self, client: MemberClient) -> None:
        """Try once to release the lock. This sends nothing if the lock cannot be ours."""
        if self._held:
            self._held = False
            self._released_at = self._clock.monotonic()
        while self._number is not None:
            tickets = await self.read(client)
            ours = tickets.lowest == self._number or self._is_after_lost_renewal(tickets)
            # After a restore, the same numbers come again.
            recent = self._clock.monotonic() - self._released_at < tickets.takeover_seconds
            if not (ours and recent) or await self._move(client, tickets, 1):
                self._number = None

    async def _advance(self, client: MemberClient, tickets: Tickets, step: int) -> bool:
        """Move `step` tickets on, to a number that this client then holds. Return whether etcd confirmed it."""
        began = self._clock.monotonic()
        earlier = self._unanswered
        self._unanswered = tickets.lowest + step
        if not await self._move(client, tickets, step, _NO_LOCK):
            self._unanswered = earlier
            return False
        self._number = tickets.lowest + step
        self._unanswered = None
        self._renewed_at = began
        return True

    async def _move(
        self, client: MemberClient, tickets: Tickets, step: int, *also: Compare
    ) -> bool:
        """Delete the lowest `step` tickets if no other move was made. Return whether this call did."""
        lowest = DeleteOp(_key(tickets.lowest), _key(tickets.lowest + step))
        return await delete_if(
            client, [tickets.unchanged_condition, *also], lowest, timeout=self._timeout, count=step
        )
