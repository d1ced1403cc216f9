"""Implements a lock that works under NOSPACE, so that two clients do not defragment a full etcd at once.

A full etcd refuses every put, but still deletes. So numbered keys, called tickets, are written in advance, and
the lowest remaining number is the state of the lock: even is free, and odd is taken. Each change of state, or
move, deletes the lowest tickets in one transaction, which only one client can win. For example, taking the lock
moves from 100 to 101, renewing it to 103, and releasing it to 104. If no move is made for the takeover time,
the owner counts as dead, and another client may release the lock. docs/decisions/0102 has the format.

The count of tickets stores one more fact that a full etcd could not store otherwise. A count from 1 to 31
records a "hold": quota protection has stopped recovering this etcd from NOSPACE, and leaves it to a person.
That has nothing to do with who holds the lock.

The functions below read and refill the tickets. `TicketLock`, at the end, is one client's side of the lock.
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
"""Fewer tickets record a hold, so the lock's own moves never take the count below this."""

_RANGE_END = TICKETS_KEY + b":"
_PUTS_PER_TXN = 64
"""etcd allows 128 operations in a transaction by default."""
_SUPPLY_BYTES = 128 << 10
"""More than writing all tickets adds to the file."""
_UNKNOWN_TAKEOVER = 3600.0
"""The takeover time in seconds if none is stored."""
_LOCK_KEY_IS_ABSENT = Compare.mod_revision(LOCK_KEY, 0)
"""The condition that the ordinary lock key, which is used while etcd accepts writes, is absent."""
_TICKETS_TO_RENEW_AND_RELEASE = 2 + 1
_TICKETS_TO_BEGIN = 1 + 1 + _TICKETS_TO_RENEW_AND_RELEASE
"""One to take over from a dead client, one to take the lock, and those to renew and release it."""


@dataclass(frozen=True, slots=True)
class Tickets:
    """The tickets as read from etcd: the `lowest` number, their `count`, and the takeover time."""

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
        """Under NOSPACE: whether quota protection has left the recovery to a person."""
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

    A client calls `require_free`, `take`, `renew` before each change to etcd, and then `release_once` or
    `abandon`. The parameter `tickets` is always the tickets as just read.

    There are three kinds of client. A person's command may use the reserved tickets. An `unattended` client,
    such as an EtcdDefrag, may not. An `automatic` one is quota protection's recovery from NOSPACE: it is
    unattended too, and in addition never changes a full etcd without this lock.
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
        self._max_renewal_age_seconds = timing.lock_margin / 2
        self._retry = Retry(clock, timing)
        self._held = False
        """True from `take` until a release is begun or the lock is abandoned."""
        self._confirmed_number: int | None = None
        """Where our last answered move has led. It stays after a failed release, so that can be repeated."""
        self._unanswered_number: int | None = None
        """The number to which a move without an answer would have led."""
        self._renewed_at = -math.inf
        self._released_at = -math.inf
        self._last_seen_condition: Compare | None = None
        self._unchanged_since = 0.0

    @property
    def held(self) -> bool:
        """Whether this client held the lock at its last move."""
        return self._held

    def has_enough_tickets(self, tickets: Tickets) -> bool:
        """Return whether this client may spend enough tickets to take, renew and release the lock."""
        return self._spendable_tickets(tickets) >= _TICKETS_TO_BEGIN

    def _spendable_tickets(self, tickets: Tickets) -> int:
        """Return how many tickets this client may spend. Its moves must neither record a hold nor erase one."""
        if self.unattended:
            return tickets.count - HOLD_BELOW_TICKETS - TICKETS_RESERVED_FOR_PERSON
        # During a hold, the last ticket must stay, because a count of zero does not mean a hold.
        return tickets.count - (1 if tickets.hold_is_recorded else HOLD_BELOW_TICKETS)

    async def read(self, client: MemberClient) -> Tickets:
        """Read the tickets, and note since when they have not changed."""
        tickets = self.last_read = await read_tickets(client, timeout=self._timeout)
        if tickets.unchanged_condition != self._last_seen_condition:
            self._last_seen_condition = tickets.unchanged_condition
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
        if tickets.lowest == self._unanswered_number:
            who += ", or by this client, which got no answer when it asked for that ticket"
        takeover = format_duration(tickets.takeover_seconds)
        return f"{who} (a waiting client takes over after {takeover} without progress)"

    async def require_free(self, client: MemberClient, *, break_lock: bool = False) -> Tickets:
        """Return the tickets once the lock is free, or raise LockHeld.

        This releases another client's lock if its takeover time has passed, or with `break_lock`.
        """
        tickets = await self._retry(lambda: self.read(client))
        if tickets.held and (break_lock or not self.holder(tickets)):
            await self._retry(lambda: self._move(client, tickets, step=1))
            tickets = await self._retry(lambda: self.read(client))
        if tickets.held:
            raise LockHeld(f"the cluster is held by {self.holder(tickets)}")
        return tickets

    async def take(self, client: MemberClient, tickets: Tickets) -> None:
        """Take the lock, if the tickets are unchanged and the ordinary lock key is absent. Raises LockHeld."""
        self.abandon()
        if not await self._retry(lambda: self._advance(client, tickets, step=1)):
            raise LockHeld(await self._why_not_ours(client, "has just taken"))
        self._held = True
        self.times_taken += 1

    async def renew(self, client: MemberClient) -> None:
        """Renew the lock, which restarts the takeover time. Call it before each change. Raises LockLost.

        The call can be repeated after a lost request or a lost answer.
        """
        if not self.held:
            if self.automatic:
                raise LockLost("etcd is full, and this client holds no ticket")
            return
        tickets = await self.read(client)
        if await self._renew_from(client, tickets):
            return
        if self._unanswered_number is not None and await self._recover_lost_renewal(client):
            return
        raise LockLost(await self._why_not_ours(client, "has taken"))

    async def _recover_lost_renewal(self, client: MemberClient) -> bool:
        """Regain the lock after a renewal that got no answer. Return whether that has succeeded.

        Tickets name no owner. Suppose that we stood at 103, got no answer to a renewal, and now read 105.
        Either our renewal was carried out, or a rival has broken our lock (104) and taken it (105). Going
        on is safe in both cases, because a client changes etcd only after two answered moves of its own
        in a row, normally `take` and `renew`. So a rival at 105 has changed nothing yet, and must first move
        to 107. We try the same move, and only one of us can win it.

        We then obey that rule ourselves, and move on to 109 before we change anything. Otherwise a rival
        whose own move to 107 got no answer could reason as we did, and take the lock while we work.
        """
        # Read again: the lost request may have arrived only just before its repetition.
        tickets = await self.read(client)
        if not (self._is_after_lost_renewal(tickets) and self.has_enough_tickets(tickets)):
            return False
        if not await self._advance(client, tickets, step=2):
            return False
        return await self._renew_from(client, await self.read(client))

    async def _renew_from(self, client: MemberClient, tickets: Tickets) -> bool:
        """Renew the lock, and return True, if the tickets stand at this client's number."""
        # With too few tickets, a person's command goes on without a move, because no unattended client takes
        # the lock then.
        can_afford_move = self._spendable_tickets(tickets) >= _TICKETS_TO_RENEW_AND_RELEASE
        if self.unattended and not can_afford_move:
            raise LockLost("the last tickets are left for `etcdmaint rescue`")
        if tickets.lowest != self._confirmed_number:
            return False
        if can_afford_move:
            return await self._advance(client, tickets, step=2)
        self._renewed_at = self._clock.monotonic()
        return True

    def _is_after_lost_renewal(self, tickets: Tickets) -> bool:
        """Return whether the tickets stand where one unanswered renewal of ours would have left them."""
        return (
            self._unanswered_number is not None
            and self._confirmed_number == tickets.lowest - 2
            and self._clock.monotonic() - self._renewed_at < tickets.takeover_seconds
        )

    async def _why_not_ours(self, client: MemberClient, verb: str) -> str:
        """Return the message for a failed move. It says if an unanswered move of ours may be the cause."""
        if self._unanswered_number is not None and (holder := self.holder(await self.read(client))):
            return f"the cluster is held by {holder}"
        return f"another client {verb} the lock of the cluster"

    def assert_fresh(self) -> None:
        """Raise LockLost if the last renewal is over 30 s old by default, as after a suspended process."""
        if self.held and self._clock.monotonic() - self._renewed_at > self._max_renewal_age_seconds:
            raise LockLost("this process stood still, and another client may have taken over")

    def abandon(self) -> None:
        """Forget the lock and leave it to expire, because a member may still be defragmenting."""
        self.abandoned_number = self._confirmed_number or self.abandoned_number
        self._held = False
        self._confirmed_number = None

    async def release_once(self, client: MemberClient) -> None:
        """Try once to release the lock. This sends nothing if the lock cannot be ours."""
        if self._held:
            self._held = False
            self._released_at = self._clock.monotonic()
        while self._confirmed_number is not None:
            tickets = await self.read(client)
            ours = tickets.lowest == self._confirmed_number or self._is_after_lost_renewal(tickets)
            # Do not repeat a release much later: once etcd is restored from a backup, the same numbers come
            # again, and may be another client's.
            recent = self._clock.monotonic() - self._released_at < tickets.takeover_seconds
            if ours and recent and not await self._move(client, tickets, step=1):
                continue  # The tickets have changed since the read, perhaps by a late request of ours.
            self._confirmed_number = None

    async def _advance(self, client: MemberClient, tickets: Tickets, step: int) -> bool:
        """Move `step` tickets on, to a number that this client then holds. Return whether etcd confirmed it."""
        began = self._clock.monotonic()
        earlier = self._unanswered_number
        # Set before the request, so that it stays set if `_move` raises.
        self._unanswered_number = tickets.lowest + step
        if not await self._move(client, tickets, step, _LOCK_KEY_IS_ABSENT):
            self._unanswered_number = earlier
            return False
        self._confirmed_number = tickets.lowest + step
        self._unanswered_number = None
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
