"""Reads who is behind an object: its controller, its latest field manager, an Event's source, a Lease's holder.

`groups` calls this for every revision of a file, so nothing else of an object is parsed. Built-in objects are
stored as protobuf, and custom resources as JSON or CBOR. What is not printable in a name is escaped.

A *plaintext* is a stored value, decrypted and decompressed. One in protobuf begins with four bytes of *magic*,
and has the object in the field `raw`.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Sequence
from functools import lru_cache
from typing import Any, Final

from google.protobuf.message import DecodeError

from etcdmaint.compression import cbor
from etcdmaint.compression.resources import printable_text
from etcdmaint.compression.stored_value import PROTOBUF_MAGIC
from etcdmaint.storage.proto import attribution_pb2 as pb

_MALFORMED: Final = (
    DecodeError,
    ValueError,
    TypeError,
    AttributeError,
    LookupError,
    RecursionError,
)
# How kube-apiserver begins nearly every custom resource.
_BEFORE_METADATA: Final = re.compile(
    rb'\{(?:"(?:apiVersion|kind)":"[\w./-]*",){2}"metadata":(?=\{)'
)
# A message keeps the memory of all that it has parsed, so it is replaced after this many bytes.
_MOST_MERGED: Final = 1 << 18
# Merged before a value: empty names in place of the last object's, and then the tag of an unknown field of
# four bytes, which skips the value's magic.
_BEFORE_EVENT: Final = b"\x12\x06\x2a\x02\x0a\x00\x72\x00\x7d"
_BEFORE_LEASE: Final = b"\x12\x04\x12\x02\x0a\x00\x7d"
_name = lru_cache(maxsize=32)(printable_text)
_json_at = json.JSONDecoder().raw_decode
_object, _event, _lease = (
    each.FromString for each in (pb.StoredObject, pb.StoredEvent, pb.StoredLease)
)


def writer_of(plaintext: bytes, resource: str) -> str:
    """Return the latest writer of an object, or "" if the object names none."""
    try:
        if plaintext[:4] != PROTOBUF_MAGIC:
            return _writer_in(_metadata(plaintext))
        if resource == "events":
            event = _event(plaintext[4:]).raw
            return _name(event.source.component or event.reporting_component)
        if resource == "leases":
            return _holder(_lease(plaintext[4:]).raw.spec.holder_identity)
        return _latest(_object(plaintext[4:]).raw.metadata.managed_fields[:])
    except _MALFORMED:
        return ""


def owner_of(plaintext: bytes, resource: str) -> str:
    """Return the controller of an object (`Deployment/web`), or else its first owner, or ""."""
    try:
        if plaintext[:4] != PROTOBUF_MAGIC:
            return _owner_in(_metadata(plaintext))
        if resource in ("events", "leases"):
            return ""
        return _controller(_object(plaintext[4:]).raw.metadata.owner_references[:])
    except _MALFORMED:
        return ""


class AttributionReader:
    """Reads many objects, each as `writer_of(...) or owner_of(...)` does, or with the `owner_first`.

    To create a message and its parts takes twice as long as to parse an object. So objects are merged into
    the same messages, to whose lists each one appends. One thread at a time may read.
    """

    def __init__(self, *, owner_first: bool) -> None:
        self._owner_first = owner_first
        self._renew()

    def _renew(self) -> None:
        """Create the messages anew, which frees what they have accumulated."""
        stored = pb.StoredObject()
        event = pb.StoredEvent()
        lease = pb.StoredLease()
        metadata = stored.raw.metadata
        self._event = event.raw
        self._source = event.raw.source
        self._lease = lease.raw.spec
        self._managers = metadata.managed_fields
        self._owners = metadata.owner_references
        # A part that is still empty would not show what is merged.
        self._source.SetInParent()
        self._lease.SetInParent()
        self._managers.add()
        self._owners.add()
        self._merge_object = stored.MergeFromString
        self._merge_event = event.MergeFromString
        self._merge_lease = lease.MergeFromString
        self._merged = 0

    def read(self, plaintext: bytes, resource: str) -> str:
        """Return the writer or the owner of an object, or "" if the object names neither."""
        if plaintext[:4] != PROTOBUF_MAGIC:
            return self._of_document(plaintext)
        return self.protobuf_reader(resource)(plaintext)

    def protobuf_reader(self, resource: str) -> Callable[[bytes], str]:
        """Return the function that `read` uses for the protobuf values of this resource."""
        if resource == "events":
            return self._of_event
        return self._of_lease if resource == "leases" else self._of_object

    def _of_event(self, plaintext: bytes) -> str:
        if self._merged > _MOST_MERGED:
            self._renew()
        try:
            self._merged += self._merge_event(_BEFORE_EVENT + plaintext)
        except DecodeError:
            self._renew()
            return ""
        return _name(self._source.component or self._event.reporting_component)

    def _of_lease(self, plaintext: bytes) -> str:
        if self._merged > _MOST_MERGED:
            self._renew()
        try:
            self._merged += self._merge_lease(_BEFORE_LEASE + plaintext)
        except DecodeError:
            self._renew()
            return ""
        return _holder(self._lease.holder_identity)

    def _of_object(self, plaintext: bytes) -> str:
        if self._merged > _MOST_MERGED:
            self._renew()
        managers = self._managers
        owners = self._owners
        # The lists still have the entries of earlier objects. This one's are appended from here on.
        first_manager = len(managers)
        first_owner = len(owners)
        try:
            self._merged += self._merge_object(plaintext[4:])
        except DecodeError:
            self._renew()
            return ""
        if self._owner_first:
            return _controller(owners[first_owner:]) or _latest(managers[first_manager:])
        if len(managers) == first_manager + 1:
            return _name(managers[first_manager].manager) or _controller(owners[first_owner:])
        return _latest(managers[first_manager:]) or _controller(owners[first_owner:])

    def _of_document(self, plaintext: bytes) -> str:
        try:
            metadata = _metadata(plaintext)
        except _MALFORMED:
            return ""
        if self._owner_first:
            return _owner_in(metadata) or _writer_in(metadata)
        return _writer_in(metadata) or _owner_in(metadata)


def _latest(managers: Sequence[Any]) -> str:
    """Return the name of the field manager that wrote last."""
    if len(managers) == 1:
        return _name(managers[0].manager)
    name = b""
    latest = 0
    for each in managers:
        if (seconds := each.time.seconds) >= latest or not name:
            name = each.manager
            latest = seconds
    return _name(name)


def _controller(owners: Sequence[Any]) -> str:
    """Return `Kind/name` of the controlling owner, or else of the first owner, or ""."""
    if not owners:
        return ""
    owner = owners[0] if len(owners) == 1 else max(owners, key=lambda each: each.controller)
    return printable_text(owner.kind + b"/" + owner.name)


def _holder(identity: bytes) -> str:
    # Most clients add a number to their host's name.
    return printable_text(identity.partition(b"_")[0])


def _writer_in(metadata: Any) -> str:
    """Return the field manager that wrote last, from a custom resource's metadata, or ""."""
    try:
        managers = metadata.get("managedFields") or [{}]
        writer = managers[0]
        if len(managers) > 1:
            writer = max(reversed(managers), key=lambda each: each.get("time") or "")
        return escaped(str(writer.get("manager", "")))
    except _MALFORMED:
        return ""


def _owner_in(metadata: Any) -> str:
    """Return `Kind/name` of the controller or first owner, from a custom resource's metadata, or ""."""
    try:
        owners = metadata.get("ownerReferences") or ()
        owner = max(owners, key=lambda each: bool(each.get("controller")), default=None)
        return escaped(f"{owner['kind']}/{owner['name']}") if owner else ""
    except _MALFORMED:
        return ""


def _metadata(plaintext: bytes) -> Any:
    """Return the metadata of a custom resource. Of the usual JSON, nothing else is parsed."""
    if head := _BEFORE_METADATA.match(plaintext):
        return _json_at(plaintext.decode(), head.end())[0]
    return document_of(plaintext)["metadata"]


def document_of(plaintext: bytes) -> Any:
    """Parse a custom resource. Raises ValueError."""
    is_cbor = plaintext.startswith(cbor.SELF_DESCRIBED)
    return cbor.loads(plaintext) if is_cbor else json.loads(plaintext)


def escaped(text: str) -> str:
    """Escape what is not printable in text from an object."""
    return text if text.isprintable() else printable_text(text.encode("utf-8", "surrogateescape"))
