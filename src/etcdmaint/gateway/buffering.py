"""Collects whole gRPC messages from a stream for `relay`, and limits the memory that they take.

A message that does not fit into its stream's flow-control window needs a *reservation* from the connection's
`BufferBudget`. Only then may the peer send the rest. So a connection holds what fits into the windows
of its streams, 4 MiB of reservations, and one that is larger still.

A message that has not moved for a second is *stalled*, and stops counting. Otherwise one unread stream would
block all others. That stream's window stays closed, so it holds two messages at most.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Final

from etcdmaint.gateway.http2 import Http2Connection, Stream
from etcdmaint.gateway.messages import GRPC_PREFIX_BYTES

MAX_RESERVED_BYTES: Final = 4 << 20
"""The bytes that a connection may have reserved at a time, apart from one reservation that is larger."""
STALLED_SECONDS: Final = 1.0


@dataclass(slots=True, eq=False)
class Reservation:
    """What a message takes beyond the window of its stream; `allow` lets the peer send so many bytes.

    The result of `progress` changes while the message arrives or leaves.
    """

    size: int
    allow: Callable[[int], None]
    is_granted: bool = False
    stalled: bool = False
    timer: asyncio.TimerHandle | None = None
    progress: Callable[[], object] | None = None


class BufferBudget:
    """Bounds the messages of a connection that do not fit into the window of their stream.

    Without a `loop`, no message ever counts as stalled.

    A reservation first waits. Once it is granted (`is_granted`), it counts as *small* (up to
    `MAX_RESERVED_BYTES`) or as the one *large* one. If it stalls, it keeps its grant, but no longer blocks
    those that wait. `release` ends it in any of these states.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop | None = None) -> None:
        self._loop = loop
        # The reserved bytes: of reservations up to HELD, of the one above it, and of the stalled ones.
        self._small = self._large = self._stalled = 0
        self._waiting: list[Reservation] = []

    @property
    def reserved_bytes(self) -> int:
        """The bytes of all granted reservations."""
        return self._small + self._large + self._stalled

    def reserve(
        self, size: int, allow: Callable[[int], None], progress: Callable[[], object] | None
    ) -> Reservation:
        """Call `allow` once there is room for so many bytes, which may be now."""
        room = Reservation(size, allow, progress=progress)
        self._waiting.append(room)
        self._grant_waiting()
        return room

    def release(self, room: Reservation) -> int:
        """Give up a reservation. Return the bytes that were granted for it, or 0 if it was still waiting."""
        if not room.is_granted:
            self._waiting.remove(room)
            self._grant_waiting()
            return 0
        if room.timer is not None:
            room.timer.cancel()
        if room.stalled:
            self._stalled -= room.size
        else:
            self._free(room)
        return room.size

    def _watch(self, reservation: Reservation, before: object = None) -> None:
        """Check a reservation each second, and mark it as stalled once it has made no progress."""
        if self._loop is None or reservation.progress is None:
            return
        if (progress := reservation.progress()) != before:
            reservation.timer = self._loop.call_later(
                STALLED_SECONDS, self._watch, reservation, progress
            )
            return
        # The timer that has just fired refers to the reservation, which would be a cycle.
        reservation.timer = None
        reservation.stalled = True
        self._stalled += reservation.size
        self._free(reservation)

    def _free(self, reservation: Reservation) -> None:
        if reservation.size > MAX_RESERVED_BYTES:
            self._large = 0
        else:
            self._small -= reservation.size
        self._grant_waiting()

    def _grant_waiting(self) -> None:
        """Grant the waiting reservations that fit now, in their order."""
        full = False
        for reservation in tuple(self._waiting):
            if reservation.size > MAX_RESERVED_BYTES:
                if self._large:
                    continue
                self._large = reservation.size
            elif full or self._small + reservation.size > MAX_RESERVED_BYTES:
                # Later small ones must not overtake it, or it could wait for ever.
                full = True
                continue
            else:
                self._small += reservation.size
            self._waiting.remove(reservation)
            reservation.is_granted = True
            self._watch(reservation)
            reservation.allow(reservation.size)


class MessageReader:
    """Collects the messages that arrive on a stream, and lets the peer send as much more as they need.

    They are forwarded on the stream `onward`, whose progress shows that they are not stalled.

    Call `add` for received data, `on_message_forwarded` once for each message that was sent on, and `close` at
    the end. A message begins with `GRPC_PREFIX_BYTES` bytes: a flag, and four for its length.
    """

    __slots__ = (
        "_budget",
        "_buffer",
        "_connection",
        "_held",
        "_need",
        "_onward",
        "_reservation",
        "_stream",
    )

    def __init__(
        self,
        connection: Http2Connection,
        stream: Stream,
        budget: BufferBudget,
        onward: Stream,
    ) -> None:
        self._onward = onward
        self._connection = connection
        self._stream = stream
        self._budget = budget
        # `_buffer` has the incomplete message. It must reach `_need` bytes: first the prefix, then the whole
        # message.
        self._buffer = bytearray()
        self._need = GRPC_PREFIX_BYTES
        self._reservation: Reservation | None = None
        # The size and reservation of each complete message that has not been sent on, in their order.
        self._held: list[tuple[int, Reservation | None]] = []

    def add(self, data: bytes) -> list[bytes | bytearray]:
        """Add received data, and return the messages that are complete now."""
        size = len(data)
        if (
            not self._buffer
            and size >= GRPC_PREFIX_BYTES
            and size == GRPC_PREFIX_BYTES + int.from_bytes(data[1:5], "big")
        ):
            # The data is exactly one message, and needs no buffer.
            self._held.append((size, None))
            return [data]
        buffer = self._buffer
        buffer += data
        messages: list[bytes | bytearray] = []
        while len(buffer) >= self._need:
            need = GRPC_PREFIX_BYTES + int.from_bytes(buffer[1:5], "big")
            if len(buffer) < need:
                self._need = need
                # What the peer may not send yet: of 1 MiB, with 16 KiB received and 48 KiB of window left, that
                # is 960 KiB.
                missing = need - len(buffer) - self._stream.receive_window
                if missing > 0:
                    grant = partial(self._connection.grant_window, self._stream)
                    self._reservation = self._budget.reserve(missing, grant, self._progress)
                break
            # Most often nothing follows: a large message is not copied.
            rest = buffer[need:]
            del buffer[need:]
            messages.append(buffer)
            self._held.append((need, self._reservation))
            buffer = rest
            self._need = GRPC_PREFIX_BYTES
            self._reservation = None
        self._buffer = buffer
        return messages

    def _progress(self) -> object:
        # `sent_piece_count` counts the pieces that were sent on the onward stream.
        return len(self._buffer), len(self._held), self._onward.sent_piece_count

    def on_message_forwarded(self) -> None:
        """Record that the oldest message was sent on: release its reservation, and let the peer send more."""
        if self._held:
            size, reservation = self._held.pop(0)
            if reservation is not None:
                # The reserved bytes were granted on top of the stream's window, so they are not granted again.
                size -= self._budget.release(reservation)
            self._connection.on_bytes_forwarded(self._stream, size)

    def incomplete_message(self) -> bytes:
        """Return the received part of an incomplete message."""
        return bytes(self._buffer)

    def close(self) -> None:
        """Release all reservations, because the stream has ended."""
        reservations = [self._reservation, *(reservation for _, reservation in self._held)]
        self._held.clear()
        self._reservation = None
        for reservation in reservations:
            if reservation is not None:
                self._budget.release(reservation)
