"""Gathers the messages of a stream, and bounds the memory that they take on a connection.

A connection holds what fits into the windows of its streams, 4 MiB of messages that do not, and one that is
larger still. A message that has not moved for a second stops counting, or one unread stream would hold up all
others. That stream's window stays closed, so it holds two messages at most.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Final

from etcdmaint.gateway.http2 import Http2Connection, Stream
from etcdmaint.gateway.messages import PREFIX

HELD: Final = 4 << 20
"""Bytes of messages larger than a stream's window that a connection holds beside one larger still."""
STALLED_SECONDS: Final = 1.0


@dataclass(slots=True, eq=False)
class Reservation:
    """What a message takes beyond the window of its stream; `allow` lets the peer send so many bytes.

    The result of `progress` changes while the message arrives or leaves.
    """

    size: int
    allow: Callable[[int], None]
    allowed: bool = False
    stalled: bool = False
    timer: asyncio.TimerHandle | None = None
    progress: Callable[[], object] | None = None


class Budget:
    """Bounds the messages of a connection that do not fit into the window of their stream.

    Without a `loop`, no message ever counts as stalled.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop | None = None) -> None:
        self._loop = loop
        self._small = self._large = self._stalled = 0
        self._waiting: list[Reservation] = []

    @property
    def held(self) -> int:
        """Bytes."""
        return self._small + self._large + self._stalled

    def reserve(
        self, size: int, allow: Callable[[int], None], progress: Callable[[], object] | None = None
    ) -> Reservation:
        """Call `allow` once there is room for so many bytes, which may be now."""
        room = Reservation(size, allow, progress=progress)
        self._waiting.append(room)
        self._share_out()
        return room

    def release(self, room: Reservation) -> int:
        """Give room back; how many bytes were allowed for it."""
        if not room.allowed:
            self._waiting.remove(room)
            self._share_out()
            return 0
        if room.timer is not None:
            room.timer.cancel()
        if room.stalled:
            self._stalled -= room.size
        else:
            self._free(room)
        return room.size

    def _watch(self, room: Reservation, before: object = None) -> None:
        if self._loop is None or room.progress is None:
            return
        if (now := room.progress()) != before:
            room.timer = self._loop.call_later(STALLED_SECONDS, self._watch, room, now)
            return
        # The timer that has just fired refers to the reservation, which would be a cycle.
        room.timer = None
        room.stalled = True
        self._stalled += room.size
        self._free(room)

    def _free(self, room: Reservation) -> None:
        if room.size > HELD:
            self._large = 0
        else:
            self._small -= room.size
        self._share_out()

    def _share_out(self) -> None:
        full = False
        for room in tuple(self._waiting):
            if room.size > HELD:
                if self._large:
                    continue
                self._large = room.size
            elif full or self._small + room.size > HELD:
                # None overtakes it, or it would wait for ever.
                full = True
                continue
            else:
                self._small += room.size
            self._waiting.remove(room)
            room.allowed = True
            self._watch(room)
            room.allow(room.size)


class MessageReader:
    """Gathers the messages that arrive on a stream, and has the peer send as much more as they need.

    They leave on the stream `onward`.
    """

    __slots__ = (
        "_budget",
        "_buffer",
        "_connection",
        "_held",
        "_need",
        "_onward",
        "_room",
        "_stream",
    )

    def __init__(
        self,
        connection: Http2Connection,
        stream: Stream,
        budget: Budget,
        onward: Stream | None = None,
    ) -> None:
        self._onward = onward or stream
        self._connection = connection
        self._stream = stream
        self._budget = budget
        self._buffer = bytearray()
        self._need = PREFIX
        self._room: Reservation | None = None
        # Of the messages that are whole and have not left, in their order.
        self._held: list[tuple[int, Reservation | None]] = []

    def add(self, data: bytes) -> list[bytes | bytearray]:
        """The messages that are whole now."""
        size = len(data)
        if (
            not self._buffer
            and size >= PREFIX
            and size == PREFIX + int.from_bytes(data[1:5], "big")
        ):
            self._held.append((size, None))
            return [data]
        buffer = self._buffer
        buffer += data
        found: list[bytes | bytearray] = []
        while len(buffer) >= self._need:
            need = PREFIX + int.from_bytes(buffer[1:5], "big")
            if len(buffer) < need:
                self._need = need
                missing = need - len(buffer) - self._stream.receive_window
                if missing > 0:
                    grant = partial(self._connection.grant, self._stream)
                    self._room = self._budget.reserve(missing, grant, self._progress)
                break
            # Most often nothing follows: a large message is not copied.
            rest = buffer[need:]
            del buffer[need:]
            found.append(buffer)
            self._held.append((need, self._room))
            buffer, self._need, self._room = rest, PREFIX, None
        self._buffer = buffer
        return found

    def _progress(self) -> object:
        return len(self._buffer), len(self._held), self._onward.turns

    def taken(self) -> None:
        """The oldest message has left: the peer may send as much again."""
        if self._held:
            size, room = self._held.pop(0)
            if room is not None:
                size -= self._budget.release(room)
            self._connection.taken(self._stream, size)

    def rest(self) -> bytes:
        """What there is of a message that is not whole."""
        return bytes(self._buffer)

    def close(self) -> None:
        """Nothing of this stream is wanted any more."""
        rooms = [self._room, *(room for _, room in self._held)]
        self._held.clear()
        self._room = None
        for room in rooms:
            if room is not None:
                self._budget.release(room)
