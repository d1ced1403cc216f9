"""Reduces a stored object to its *outline*: the few facts that decide about its deletion.

Those are its metadata, its writer, and whether it has finished. A purge and `diagnose` call
`deletion_metadata_of`. That runs for millions of objects, so built-in kinds are parsed by a protobuf schema
that has only these fields.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import datetime
from functools import lru_cache
from typing import Any, Final, NamedTuple

from google.protobuf.message import DecodeError

from etcdmaint.compression.resources import BUILT_IN_RESOURCES, Location, printable_text
from etcdmaint.compression.stored_value import PROTOBUF_MAGIC
from etcdmaint.objects.finished import (
    JOBS,
    PODS,
    SIGNING_REQUESTS,
    Status,
    can_finish,
    final_state_of,
)
from etcdmaint.purge.helm_record import is_failed_rollback
from etcdmaint.purge.origin import (
    LAST_APPLIED,
    TRACKING_ID,
    FieldManager,
    creator_among,
    declaring_tool,
    is_certain_creator,
)
from etcdmaint.storage.attribution import document_of, escaped, writer_of
from etcdmaint.storage.groups import attribution_of
from etcdmaint.storage.proto import outline_pb2 as pb

_MALFORMED: Final = (
    DecodeError,
    ValueError,
    TypeError,
    AttributeError,
    LookupError,
    RecursionError,
)
_TEMPLATE_HASH_LABEL: Final = "pod-template-hash"
# The CronJob controller ends a Job's name with its minute since 1970. A date, such as 20270101, is less.
_MINUTE: Final = re.compile(r"(2[5-9]|[3-9][0-9])[0-9]{6}")
_BUILT_IN_KINDS: Final = frozenset(BUILT_IN_RESOURCES.values())
_DECLARING_ANNOTATIONS: Final = (LAST_APPLIED.encode(), TRACKING_ID.encode())
# A state is shown to people, so no other text of an object may pass for one.
_STATE: Final = re.compile(r"[A-Za-z][A-Za-z_-]{0,31}")
_parse_stored = pb.Stored.FromString


class OwnerReference(NamedTuple):
    """An entry of metadata.ownerReferences."""

    group: str
    kind: str
    name: str
    uid: str
    is_controller: bool

    @property
    def built_in_resource(self) -> tuple[str, str] | None:
        """Its group and resource, if Kubernetes serves its kind by itself."""
        return _built_in(self.group, self.kind)

    @property
    def is_custom(self) -> bool:
        """Whether it is of a kind that Kubernetes does not serve by itself."""
        return "." in self.group and self.built_in_resource is None


@lru_cache(maxsize=256)
def _built_in(group: str, kind: str) -> tuple[str, str] | None:
    """Return the group and plural of a built-in kind, by trying the English plurals, or None."""
    name = kind.lower()
    plurals = (f"{name}s", f"{name}es", f"{name[:-1]}ies")
    return next(((group, each) for each in plurals if (group, each) in _BUILT_IN_KINDS), None)


class DeletionMetadata(NamedTuple):
    """What decides about an object's deletion.

    `created_at` is a Unix time. `has_deletion_timestamp` means that it has a deletionTimestamp. `writer` is the
    client that wrote it last, as `storage scan --by writer` names it.
    """

    uid: str
    created_at: float | None
    labels: dict[str, str]
    owners: tuple[OwnerReference, ...]
    finalizers: tuple[str, ...]
    has_deletion_timestamp: bool
    writer: str
    final_state: str
    """The word with which it has finished, such as Failed; "" if it is not known to have."""
    may_be_running: bool
    """Whether it has not finished, and is of a kind that can, or is a custom resource with a status."""
    state_selector: str = ""
    """Its phase or state as a field selector, such as status.phase=Running."""
    creator: str = ""
    """The field manager that has created it; "" if that is not known."""
    declared_by: str = ""
    """The tool that would create it again, such as Helm."""
    certificate_revision: int = 0
    """Which issuance a Certificate of cert-manager has reached, or its request is for."""
    certain_creator: str = ""
    """The `creator` of a custom resource, if no other client can have left the same signs."""
    last_written_at: float | None = None
    """The latest Unix time in its managedFields."""
    is_failed_rollback: bool = False
    """Whether it is a superseded revision of Helm that a failed rollback has made."""

    @property
    def controller(self) -> OwnerReference | None:
        """Its controller, or else its first owner."""
        return max(self.owners, key=lambda each: each.is_controller, default=None)

    @property
    def owner_names(self) -> tuple[str, ...]:
        """Its `controller` as KIND/NAME, after the Deployment or CronJob behind that, if the name shows one."""
        if (owner := self.controller) is None:
            return ()
        controller, (name, _, suffix) = f"{owner.kind}/{owner.name}", owner.name.rpartition("-")
        # The Deployment controller names each ReplicaSet DEPLOYMENT-HASH, and labels its Pods with that hash.
        if (
            owner[:2] == ("apps", "ReplicaSet")
            and name
            and self.labels.get(_TEMPLATE_HASH_LABEL) == suffix
        ):
            return f"Deployment/{name}", controller
        if owner[:2] == ("batch", "Job") and name and _MINUTE.fullmatch(suffix):
            return f"CronJob/{name}", controller
        return (controller,)


def is_custom(group: str, resource: str) -> bool:
    """Whether the keys of a resource are stored as those of a custom resource."""
    return "." in group and (group, resource) not in _BUILT_IN_KINDS


def deletion_metadata_of(location: Location, plaintext: bytes | None) -> DeletionMetadata | None:
    """Return the outline of a decrypted value, or None if it cannot be read. Never raises."""
    if plaintext is None:
        return None
    try:
        if plaintext[:4] == PROTOBUF_MAGIC:
            outline = _of_protobuf(location, plaintext)
        else:
            outline = _of_document(location, plaintext)
    except _MALFORMED:
        return None
    if location.resource == "secrets" and outline.labels.get("status") == "superseded":
        return outline._replace(is_failed_rollback=is_failed_rollback(plaintext))
    return outline


def _writer(location: Location, plaintext: bytes) -> str:
    """Return the client that wrote the object last, or else the owner that its key or content shows."""
    if location.resource != "secrets" and (writer := writer_of(plaintext, location.resource)):
        return writer
    owner, writer = attribution_of(plaintext, location)
    return writer or owner


def _of_protobuf(location: Location, plaintext: bytes) -> DeletionMetadata:
    """Return the outline of a built-in object that is stored as protobuf."""
    stored = _parse_stored(plaintext[4:])
    raw = stored.raw
    resource = (location.group, location.resource)
    metadata = raw.metadata
    owners = metadata.owner_references
    labels = metadata.labels
    finalizers = metadata.finalizers
    status = _status(resource, raw.status) if resource in _STATUS_PARSERS else None
    ending = final_state_of(*resource, status) if status else ""
    creator, declared_by = ("", "") if location.resource == "events" else _origin(location, stored)
    fields = (
        metadata.uid.decode("utf-8", "replace"),
        metadata.creation_timestamp.seconds or None,
        {printable_text(each.key): printable_text(each.value) for each in labels} if labels else {},
        tuple(map(_owner, owners)) if owners else (),
        tuple(map(printable_text, finalizers)) if finalizers else (),
        metadata.HasField("deletion_timestamp"),
        _writer(location, plaintext),
        ending,
        # `may_be_running`: only these built-in kinds can finish.
        not ending and resource in _STATUS_PARSERS,
        _state(status) if status else "",
        creator,
        declared_by,
        0,  # `revision` and `certain_creator` are only for custom resources.
        "",
        max([each.time.seconds for each in metadata.managed_fields], default=0) or None,
        False,
    )
    # `fields` is in the order of the class. This skips the slower constructor of a NamedTuple.
    return tuple.__new__(DeletionMetadata, fields)


def _origin(location: Location, stored: Any) -> tuple[str, str]:
    """Return the creator of a protobuf object, and the tool that declares it. Each is "" if unknown."""
    metadata = stored.raw.metadata
    created = metadata.creation_timestamp.seconds
    managers = [
        FieldManager(
            printable_text(each.manager),
            each.operation == b"Apply",
            each.fields.raw,
            # Whether it has not written since the object's creation.
            0 < each.time.seconds <= created,
        )
        for each in metadata.managed_fields
        if not each.subresource
    ]
    marks = {
        each.key.decode(): each.value.decode("utf-8", "replace")
        for each in metadata.annotations
        if each.key in _DECLARING_ANNOTATIONS
    }
    return creator_among(managers), declaring_tool(
        printable_text(stored.type.kind), location.name, managers, marks
    )


def _state(status: Any) -> str:
    """Return the status's phase or state as a field selector, or ""."""
    for name in ("phase", "state") if isinstance(status, dict) else ():
        word = status.get(name)
        if isinstance(word, str) and _STATE.fullmatch(word):
            return f"status.{name}={word}"
    return ""


def _owner(owner: Any) -> OwnerReference:
    names = owner.api_version.rpartition(b"/")[0], owner.kind, owner.name, owner.uid
    group, kind, name, uid = map(printable_text, names)
    return OwnerReference(group, kind, name, uid, owner.controller)


_STATUS_PARSERS: Final = {
    PODS: pb.PodStatus.FromString,
    JOBS: pb.JobStatus.FromString,
    SIGNING_REQUESTS: pb.SigningRequestStatus.FromString,
}


def _status(kind: tuple[str, str], stored: bytes) -> Status:
    """Decode the fields of a protobuf status that show whether the object has finished, as JSON has them."""
    status = _STATUS_PARSERS[kind](stored)
    if kind == PODS:
        return {"phase": printable_text(status.phase)}
    conditions = [
        {"type": printable_text(c.type), "status": printable_text(c.status)}
        for c in status.conditions
    ]
    return {"conditions": conditions, "certificate": kind != JOBS and status.certificate}


def _of_document(location: Location, plaintext: bytes) -> DeletionMetadata:
    """Return the outline of an object that is not stored as protobuf, such as a custom resource."""
    document = document_of(plaintext)
    resource = (location.group, location.resource)
    metadata: Mapping[str, Any] = document["metadata"]
    status = document.get("status") or {}
    created = None
    with suppress(*_MALFORMED):
        created = datetime.fromisoformat(metadata["creationTimestamp"]).timestamp()
    ending = final_state_of(*resource, status)
    # A status with only observedGeneration is no sign that the object runs.
    has_status = is_custom(*resource) and bool(
        status.keys() - {"observedGeneration"} if isinstance(status, dict) else status
    )
    managers = _managers_in(metadata)
    creator = creator_among(managers)
    annotations = metadata.get("annotations") or {}
    return DeletionMetadata(
        str(metadata.get("uid") or ""),
        created,
        dict(metadata.get("labels") or {}),
        tuple(map(_owner_in, metadata.get("ownerReferences") or ())),
        tuple(escaped(str(each)) for each in metadata.get("finalizers") or ()),
        bool(metadata.get("deletionTimestamp")),
        _writer(location, plaintext),
        ending,
        not ending and (has_status or can_finish(*resource)),
        _state(status),
        creator,
        declaring_tool(document.get("kind", ""), location.name, managers, annotations),
        _revision(location, annotations, status),
        creator if is_certain_creator(creator, managers) else "",
        _latest_time(metadata),
    )


def _latest_time(metadata: Mapping[str, Any]) -> float | None:
    """Return the latest time in managedFields, including those of subresources, or None."""
    with suppress(*_MALFORMED):
        latest = max(each.get("time") or "" for each in metadata["managedFields"])
        return datetime.fromisoformat(latest).timestamp()
    return None


def _managers_in(metadata: Mapping[str, Any]) -> list[FieldManager]:
    # The API server writes all times in one form, which sorts as text.
    created = str(metadata.get("creationTimestamp") or "")
    return [
        FieldManager(
            escaped(str(each.get("manager") or "")),
            each.get("operation") == "Apply",
            json.dumps(each.get("fieldsV1")).encode(),
            # Whether it has not written since the object's creation.
            "" < str(each.get("time") or "") <= created,
        )
        for each in metadata.get("managedFields") or ()
        if not each.get("subresource")
    ]


def _revision(location: Location, annotations: Mapping[str, str], status: Status) -> int:
    """Return which issuance a Certificate has reached, or a CertificateRequest is for. Otherwise 0."""
    if location.group == "cert-manager.io":
        with suppress(*_MALFORMED, OverflowError):
            if location.resource == "certificates":
                return int(status["revision"])
            return int(annotations["cert-manager.io/certificate-revision"])
    return 0


def _owner_in(owner: Mapping[str, Any]) -> OwnerReference:
    version, kind, name, uid = (
        escaped(str(owner.get(each) or "")) for each in ("apiVersion", "kind", "name", "uid")
    )
    return OwnerReference(
        version.rpartition("/")[0], kind, name, uid, bool(owner.get("controller"))
    )
