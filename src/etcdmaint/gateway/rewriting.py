"""Replaces the frames in a protobuf message with their plaintexts, in two passes.

A *frame* is a compressed value. A message begins with its length. So the first pass lists the *edits*: each
frame, and the head of each field that contains one. The second pass copies the message with those edits, and
inflates a frame when it gets there.

The gateway has one thread, and an answer can have hundreds of thousands of values. So the edits are packed
into one bytearray. Python objects for each value would set off garbage collections, which stop every call.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Generator, Iterator
from contextlib import suppress
from typing import Final

from etcdmaint.compression.frame import plaintext_length, varint
from etcdmaint.compression.protobuf import FieldSpan, spans
from etcdmaint.errors import ChecksumMismatch, FrameError

ValueFields = dict[int, "ValueFields"]
"""The fields of a message that may contain stored values, by their numbers. A KeyValue has an empty dict."""

Decompress = Callable[[bytes, bytes], bytes]
"""Gives the plaintext of a stored value, by value and key. Raises FrameError."""

LENGTH_DELIMITED: Final = 2
"""The wire type of bytes and of messages."""
PIECE_BYTES: Final = 1 << 16
"""The second pass copies at most so many unchanged bytes at once."""

# The fields of a KeyValue.
_KEY: Final = 1
_VALUE: Final = 5
# The first pass lets other calls go first after so many values, or so many bytes of them.
_PAUSE_VALUES: Final = 64
_PAUSE_BYTES: Final = 1 << 18
# An edit has five positions in the message, `tag_offset`, `start`, `stop`, `key_start` and `key_stop`,
# and a new head.
# The head replaces message[at:start]. If message[start:stop] is not empty, it is a frame, and is inflated.
_EDIT: Final = struct.Struct("5q16p")


def field_head(number: int, length: int) -> bytes:
    """Return the tag and the length that precede the content of a field."""
    return varint(number << 3 | LENGTH_DELIMITED) + varint(length)


class MessageRewriter:
    """Finds the edits of one message, and then copies it with them, beginning at `start`.

    Both passes go from front to back. The methods raise ValueError for bytes that are no message, and
    FrameError for a frame that may be healthy and cannot be read.

    The first pass is `scan`, or `scan_field` and `omit` for single fields. The second is `copy_until`. The
    passes may alternate, to send a long message in parts. Of a field's `FieldSpan`, message[at:start]
    is the *head* (tag and length), and message[start:stop] the content.
    """

    __slots__ = ("_copied", "_edits", "_message", "_next_edit", "_paused_at", "_read", "_values")

    def __init__(self, message: bytes | bytearray, start: int, decompress: Decompress) -> None:
        self._message = message
        self._read = decompress
        self._edits = bytearray()
        # The first pass: where it has last paused, and how many values it has seen since.
        self._paused_at = start
        self._values = 0
        # The second pass: its positions in the message and in the edits.
        self._copied = start
        self._next_edit = 0

    def scan(self, start: int, stop: int, value_fields: ValueFields) -> Generator[bytes, None, int]:
        """Find the edits of the message between `start` and `stop`, and return its new length.

        It yields an empty piece whenever other calls should go first.
        """
        length = stop - start
        for field in spans(self._message, start, stop):
            if field.number in value_fields and field.wire_type == LENGTH_DELIMITED:
                new_size = yield from self.scan_field(field, value_fields[field.number])
                length += new_size - (field.stop - field.tag_offset)
        return length

    def scan_field(
        self, field: FieldSpan, value_fields: ValueFields
    ) -> Generator[bytes, None, int]:
        """Find the edits of a field that holds a message, and return its new size, including its head."""
        first_edit = len(self._edits)
        if value_fields:
            length = yield from self.scan(field.start, field.stop, value_fields)
        else:
            length = self._scan_key_value(field.start, field.stop)
            self._values += 1
        if self._values >= _PAUSE_VALUES or field.stop - self._paused_at >= _PAUSE_BYTES:
            self._values = 0
            self._paused_at = field.stop
            yield b""
        if len(self._edits) == first_edit:
            return field.stop - field.tag_offset
        # The head is known only now, but it precedes the edits inside the field.
        head = field_head(field.number, length)
        edit = _EDIT.pack(field.tag_offset, field.start, field.start, 0, 0, head)
        self._edits[first_edit:first_edit] = edit
        return len(head) + length

    def omit(self, field: FieldSpan) -> None:
        """Leave a field out of the copy."""
        self._edits += _EDIT.pack(field.tag_offset, field.stop, field.stop, 0, 0, b"")

    def copy_until(self, end: int) -> Iterator[bytes | memoryview]:
        """Yield the edited message in pieces, from where the last call has stopped up to `end`."""
        view = memoryview(self._message)
        while self._next_edit < len(self._edits):
            at, start, stop, key_start, key_stop, head = _EDIT.unpack_from(
                self._edits, self._next_edit
            )
            if at >= end:
                break
            yield from _sliced(view, self._copied, at)
            yield head
            if start < stop:
                yield self._read(bytes(view[start:stop]), bytes(view[key_start:key_stop]))
            self._copied = stop
            self._next_edit += _EDIT.size
        yield from _sliced(view, self._copied, end)
        self._copied = end

    def _scan_key_value(self, begin: int, end: int) -> int:
        """Add an edit if the value of this KeyValue is a frame, and return the KeyValue's new length."""
        message = self._message
        length = end - begin
        key_start = key_stop = 0
        for number, wire_type, at, start, stop in spans(message, begin, end):
            if wire_type != LENGTH_DELIMITED:
                continue
            if number == _KEY:
                key_start = start
                key_stop = stop
            # A frame begins with a zero byte.
            elif number == _VALUE and message.startswith(b"\0", start, stop):
                frame = bytes(message[start:stop])
                try:
                    size = plaintext_length(frame)
                except ChecksumMismatch:
                    # A damaged value stays as it is. `decompress` logs and counts it.
                    with suppress(FrameError):
                        self._read(frame, bytes(message[key_start:key_stop]))
                    continue
                except FrameError:
                    # The frame may be healthy, but cannot be read. `decompress` meets the same error,
                    # counts it, and raises it with the key.
                    size = len(self._read(frame, bytes(message[key_start:key_stop])))
                head = field_head(_VALUE, size)
                self._edits += _EDIT.pack(at, start, stop, key_start, key_stop, head)
                length += len(head) + size - (stop - at)
        return length


def _sliced(view: memoryview, start: int, stop: int) -> Iterator[memoryview]:
    """Yield view[start:stop] in pieces. Between two frames can lie most of a large answer."""
    for position in range(start, stop, PIECE_BYTES):
        yield view[position : min(position + PIECE_BYTES, stop)]
