"""Reads who is behind an object: its controller, its latest field manager, an Event's source, a Lease's holder.

This runs for every revision of a file, so nothing else of an object is parsed. What is not printable
in a name is escaped.
"""

from __future__ import annotations

import json
import re
from functools import lru_cache
from typing import Any, Final

from google.protobuf.message import DecodeError

from etcdmaint.compression import cbor
from etcdmaint.compression.resources import shown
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
_name = lru_cache(maxsize=32)(shown)
_json_at = json.JSONDecoder().raw_decode
_object, _event, _lease = (
    each.FromString for each in (pb.StoredObject, pb.StoredEvent, pb.StoredLease)
)


def writer_of(plaintext: bytes, resource: str) -> str:
    """Return the latest writer of an object, or "" if it does not tell."""
    try:
        if plaintext[:4] != PROTOBUF_MAGIC:
            managers = reversed(_metadata(plaintext).get("managedFields") or [{}])
            writer = max(managers, key=lambda each: each.get("time") or "")
            return escaped(str(writer.get("manager", "")))
        if resource == "events":
            event = _event(plaintext[4:]).raw
            return _name(event.source.component or event.reporting_component)
        if resource == "leases":
            # Most clients add a number to their host's name.
            return shown(_lease(plaintext[4:]).raw.spec.holder_identity.partition(b"_")[0])
        entries = _object(plaintext[4:]).raw.metadata.managed_fields
        if len(entries) == 1:
            return _name(entries[0].manager)
        name, latest = b"", 0
        for each in entries[:]:
            if (seconds := each.time.seconds) >= latest or not name:
                name, latest = each.manager, seconds
        return _name(name)
    except _MALFORMED:
        return ""


def owner_of(plaintext: bytes, resource: str) -> str:
    """Return the controller of an object (`Deployment/web`), or else its first owner, or ""."""
    try:
        if plaintext[:4] != PROTOBUF_MAGIC:
            owners = _metadata(plaintext).get("ownerReferences") or ()
            owner = max(owners, key=lambda each: bool(each.get("controller")), default=None)
            return escaped(f"{owner['kind']}/{owner['name']}") if owner else ""
        if resource in ("events", "leases"):
            return ""
        owners = _object(plaintext[4:]).raw.metadata.owner_references
        owner = max(owners, key=lambda each: each.controller, default=None)
        return shown(owner.kind + b"/" + owner.name) if owner else ""
    except _MALFORMED:
        return ""


def _metadata(plaintext: bytes) -> Any:
    """The metadata of a custom resource, which is stored as JSON or CBOR."""
    if head := _BEFORE_METADATA.match(plaintext):
        return _json_at(plaintext.decode(), head.end())[0]
    return document_of(plaintext)["metadata"]


def document_of(plaintext: bytes) -> Any:
    """Parse a custom resource. Raises ValueError."""
    is_cbor = plaintext.startswith(cbor.SELF_DESCRIBED)
    return cbor.loads(plaintext) if is_cbor else json.loads(plaintext)


def escaped(text: str) -> str:
    """Escape what is not printable in text from an object."""
    return text if text.isprintable() else shown(text.encode("utf-8", "surrogateescape"))
