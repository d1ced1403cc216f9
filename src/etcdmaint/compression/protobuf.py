"""Reads the protobuf wire format without the protobuf library: envelopes, metadata and fields by number.

`etcdmaint.objects` decodes whole objects. `read` and `KINDS` remain for programs that use the package without
its extras. The bytes may be hostile: the number of fields and the depth are bounded. Every function raises
ValueError for bytes that are no message, and for nothing else. Numbers: generated.proto of k8s.io/api and
k8s.io/apimachinery.
"""

from __future__ import annotations

import base64
import contextlib
import json
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from functools import cache
from typing import Any, Final, NamedTuple

# A ConfigMap at the ceiling, of the shortest entries there can be, has fewer.
_MAX_FIELDS = 1 << 18
_MAX_DEPTH = 32

# As a .proto has it: number, name and what is written there, `text` where nothing is said. Several in
# a list have brackets, several by name braces, and a capital is a message.
_MESSAGES: Final = {
    "Owner": "5 apiVersion, 1 kind, 3 name, 4 uid, 6 controller bool, 7 blockOwnerDeletion bool",
    "Managed": "1 manager, 2 operation, 3 apiVersion, 4 time time, 6 fieldsType, 7 fieldsV1 raw, "
    "8 subresource",
    "Manager": "1 manager, 4 time time",
    "Meta": "1 name, 2 generateName, 3 namespace, 4 selfLink, 5 uid, 6 resourceVersion, "
    "7 generation number, 8 creationTimestamp time, 9 deletionTimestamp time, "
    "10 deletionGracePeriodSeconds number, 11 labels {text}, 12 annotations {text}, "
    "13 ownerReferences [Owner], 14 finalizers [text], 17 managedFields [Managed]",
    "Reference": "1 kind, 2 namespace, 3 name, 4 uid, 5 apiVersion, 6 resourceVersion, 7 fieldPath",
    "Named": "1 name",
    "NamespaceSpec": "1 finalizers [text]",
    "NamespaceStatus": "1 phase",
    "Source": "1 component, 2 host",
    "LeaseSpec": "1 holderIdentity, 2 leaseDurationSeconds number, 3 acquireTime time, "
    "4 renewTime time, 5 leaseTransitions number, 6 strategy, 7 preferredHolder",
}
KINDS: Final = {
    ("v1", "ConfigMap"): "2 data {text}, 3 binaryData {bytes}, 4 immutable bool",
    ("v1", "Secret"): "2 data {bytes}, 3 type, 5 immutable bool",
    ("v1", "Namespace"): "2 spec NamespaceSpec, 3 status NamespaceStatus",
    ("v1", "ServiceAccount"): "2 secrets [Reference], 3 imagePullSecrets [Named], "
    "4 automountServiceAccountToken bool",
    ("v1", "Event"): "2 involvedObject Reference, 3 reason, 4 message, 5 source Source, "
    "6 firstTimestamp time, 7 lastTimestamp time, 8 count number, 9 type, 10 eventTime time, "
    "12 action, 13 related Reference, 14 reportingComponent, 15 reportingInstance",
    ("coordination.k8s.io/v1", "Lease"): "2 spec LeaseSpec",
}
_ZERO_IS_SET: Final = ("deletionGracePeriodSeconds", "leaseDurationSeconds", "leaseTransitions")


class Span(NamedTuple):
    """Where a field is: its tag begins at `at`, its value at `start`, and both end before `stop`.

    Of a varint and of a fixed width the value is `start` itself.
    """

    number: int
    wire_type: int
    at: int
    start: int
    stop: int


def spans(message: bytes | bytearray, position: int = 0, end: int | None = None) -> Iterator[Span]:
    """Find each field of a message, or of the one that lies there in a larger one, without a copy."""
    end = len(message) if end is None else end
    while position < end:
        at = position
        tag, position = _varint(message, position)
        number, wire_type = tag >> 3, tag & 7
        if not 0 < number < 1 << 29:
            raise ValueError("no field has this number")
        if wire_type == 0:
            start, position = _varint(message, position)
            yield Span(number, wire_type, at, start, position)
            continue
        if wire_type == 2:
            length, position = _varint(message, position)
        elif wire_type in (1, 5):
            length = 8 if wire_type == 1 else 4
        else:
            # Groups: no message of Kubernetes or etcd has any.
            raise ValueError("unknown wire type")
        start, position = position, position + length
        if position > end:
            raise ValueError("a field is longer than its message")
        if wire_type != 2:
            start = int.from_bytes(message[start:position], "little")
        yield Span(number, wire_type, at, start, position)
    if position > end:
        raise ValueError("a field is longer than its message")


def fields(message: bytes) -> Iterator[tuple[int, int | bytes]]:
    """Each field's number and its value: a number for varints and fixed widths, else its bytes."""
    for count, (number, wire_type, _, start, stop) in enumerate(spans(message)):
        if count == _MAX_FIELDS:
            raise ValueError("too many fields")
        yield number, message[start:stop] if wire_type == 2 else start


def last(message: bytes, *numbers: int) -> tuple[bytes, ...]:
    """The last occurrence of each of these fields of bytes; b"" for one that is not there."""
    found = dict.fromkeys(numbers, b"")
    for number, value in fields(message):
        if number in found and isinstance(value, bytes):
            found[number] = value
    return tuple(found.values())


def read(raw: bytes, api_version: str, kind: str) -> dict[str, Any]:
    """The object inside an envelope; where its kind is not known here, what `dump` tells in `fields`."""
    known = KINDS.get((api_version, kind))
    found = _message(raw, f"1 metadata Meta, {known}") if known else {"fields": dump(raw)}
    return {"apiVersion": api_version, "kind": kind, **found}


def metadata(envelope: bytes, wanted: str = _MESSAGES["Meta"]) -> dict[str, Any]:
    """The metadata of the object inside an envelope, whatever its kind; `wanted`: fields, as in `_MESSAGES`."""
    (raw,) = last(envelope, 2)
    (meta,) = last(raw, 1)
    return _message(meta, wanted)


def dump(message: bytes, depth: int = 0) -> dict[str, Any]:
    """Every field by its number, for people: text as text, what reads as a message taken apart.

    Without a schema that is a guess: a short text may be shown as a message, or the other way round.
    """
    shown: dict[str, Any] = {}
    for number, value in fields(message):
        name = str(number)
        told = _told(value, depth) if isinstance(value, bytes) else value
        if name not in shown:
            shown[name] = told
        elif isinstance(shown[name], list):
            shown[name].append(told)
        else:
            shown[name] = [shown[name], told]
    return shown


def _told(octets: bytes, depth: int) -> Any:
    try:
        text = octets.decode()
    except UnicodeDecodeError:
        text = ""
    if text.isprintable() and (text or not octets):
        return text
    if depth < _MAX_DEPTH:
        with contextlib.suppress(ValueError):
            return dump(octets, depth + 1)
    return text if text and not any(ord(letter) < 9 for letter in text) else {"hex": octets.hex()}


def _varint(message: bytes | bytearray, position: int) -> tuple[int, int]:
    number = shift = 0
    for byte in message[position : position + 10]:
        position += 1
        number |= (byte & 127) << shift
        if byte < 128:
            return number, position
        shift += 7
    raise ValueError("a number does not end")


@cache
def _fields(described: str) -> dict[int, tuple[str, str]]:
    """Of each number the field's name and form."""
    fields = (f"{each} text".split()[:3] for each in described.split(", "))
    return {int(number): (name, form) for number, name, form in fields}


def _message(octets: bytes, described: str) -> dict[str, Any]:
    known = _fields(described)
    found: dict[str, Any] = {}
    unknown: dict[int, None] = {}
    for number, value in fields(octets):
        if number not in known:
            unknown[number] = None
            continue
        name, form = known[number]
        if form[0] == "[":
            found.setdefault(name, []).append(_value(value, form[1:-1]))
        elif form[0] == "{":
            entry = _message(_octets(value), f"1 key, 2 value {form[1:-1]}")
            found.setdefault(name, {})[entry.get("key", "")] = entry.get("value", "")
        elif (told := _value(value, form)) or form == "bool" or name in _ZERO_IS_SET:
            found[name] = told
    if unknown:
        found["fieldsNotKnown"] = list(unknown)
    return found


def _value(value: int | bytes, form: str) -> Any:
    if form in ("number", "bool"):
        if not isinstance(value, int):
            raise ValueError("no number")
        return bool(value) if form == "bool" else value - (1 << 64) * (value >> 63)
    octets = _octets(value)
    if form == "text":
        return octets.decode("utf-8", "replace")
    if form == "bytes":
        return base64.b64encode(octets).decode()
    if form == "time":
        return _time(octets)
    if form == "raw":
        (content,) = last(octets, 1)
        return json.loads(content) if content else None
    return _message(octets, _MESSAGES[form])


def _octets(value: int | bytes) -> bytes:
    if not isinstance(value, bytes):
        raise ValueError("a number where none belongs")
    return value


def _time(octets: bytes) -> str | None:
    """Seconds and nanoseconds, as Kubernetes writes a moment; None for the zero of Go's time."""
    seconds = nanos = 0
    for number, value in fields(octets):
        if isinstance(value, int):
            seconds, nanos = (value, nanos) if number == 1 else (seconds, value)
    seconds -= (1 << 64) * (seconds >> 63)
    if not octets or seconds <= -62_135_596_800:
        return None
    try:
        moment = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(seconds=seconds)
    except OverflowError:
        raise ValueError("no moment") from None
    fraction = f".{nanos // 1000:06d}" if nanos else ""
    return f"{moment.isoformat()[:19]}{fraction}Z"
