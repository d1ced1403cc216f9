"""Groups of stored objects: by resource, namespace, and who is behind them.

An object tells who is: the controller that owns it, the field manager that wrote it last, an Event's source, a
Lease's holder, the release of a Helm Secret. No other content of an object is looked at, or kept.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final, Generic, NamedTuple, TypeVar

from etcdmaint.compression import cbor, protobuf
from etcdmaint.compression.resources import Keyspace, Location, ResourceTable, shown
from etcdmaint.compression.stored_value import PROTOBUF_MAGIC, Decrypt, examine
from etcdmaint.etcd.types import KeyValue

K = TypeVar("K")

_HELM: Final = "sh.helm.release.v1."
# No more: this is read of every object.
_WHO: Final = "13 ownerReferences [Owner], 17 managedFields [Manager]"
# Enough for every namespace and controller that anybody looks at.
_MOST: Final = 20_000


class Attribution(NamedTuple):
    """Who is behind an object: the controller that `owner` names (`Deployment/web`), and its latest `writer`.

    "" where the object does not tell.
    """

    owner: str = ""
    writer: str = ""


class By(StrEnum):
    """What objects are grouped by."""

    RESOURCE = "resource"
    NAMESPACE = "namespace"
    OWNER = "owner"
    """The controller that owns an object, or else its latest writer."""
    WRITER = "writer"
    """The latest writer, or else the owner."""


class Group(NamedTuple):
    """Objects of one resource, in one namespace, of one owner or writer; "" where they are not told apart."""

    resource: str
    namespace: str = ""
    by: str = ""


@dataclass(slots=True)
class ValueCount:
    """How many values, and their bytes as stored (without the keys)."""

    values: int = 0
    bytes: int = 0

    def __add__(self, other: ValueCount) -> ValueCount:
        return ValueCount(self.values + other.values, self.bytes + other.bytes)


@dataclass(slots=True)
class Heaviest(Generic[K]):
    """Counts by any number of names, of which the heavier ones are kept: the others are counted together."""

    counts: dict[K, ValueCount] = field(default_factory=dict)
    others: ValueCount = field(default_factory=ValueCount)
    most: int = _MOST

    def add(self, name: K, values: int, size: int) -> None:
        """Count some values, and their bytes."""
        count = self.counts.get(name)
        if count is None:
            if len(self.counts) >= self.most:
                self._drop_half()
            count = self.counts[name] = ValueCount()
        count.values += values
        count.bytes += size

    @property
    def total(self) -> ValueCount:
        """Of all names."""
        return sum(self.counts.values(), self.others)

    def sorted(self) -> list[tuple[K, ValueCount]]:
        """The one with the most bytes first."""
        return sorted(self.counts.items(), key=lambda each: (-each[1].bytes, str(each[0])))

    def _drop_half(self) -> None:
        ranked = self.sorted()
        kept = len(ranked) // 2
        self.counts = dict(ranked[:kept])
        self.others = sum((count for _, count in ranked[kept:]), self.others)


class Grouper:
    """Tells the group of an entry, and counts the groups of those that it is given.

    `decrypt_for` takes a group and a resource, and may say None.
    """

    def __init__(
        self,
        keyspace: Keyspace,
        by: By,
        decrypt_for: Callable[[str, str], Decrypt | None],
    ) -> None:
        self.counts = Heaviest[Group]()
        self._keyspace = keyspace
        self._by = by
        self._decrypt_for = decrypt_for
        self._resources = ResourceTable(keyspace, lambda name, _found: name)

    def add(self, entries: Iterable[KeyValue]) -> None:
        """Count these. Raises KmsUnavailable."""
        for entry in entries:
            self.counts.add(self.group(entry), 1, len(entry.value))

    def group(self, entry: KeyValue) -> Group:
        """The group of an entry. Raises KmsUnavailable."""
        resource = self._resources.row(entry.key)
        at = (
            self._keyspace.owner(entry.key).locate(entry.key)
            if self._by is not By.RESOURCE
            else None
        )
        if at is None:
            return Group(resource)
        namespace = _escaped(at.namespace)
        if self._by is By.NAMESPACE:
            return Group(resource, namespace)
        _, plaintext, _ = examine(entry.value, entry.key, self._decrypt_for(at.group, at.resource))
        owner, writer = attribution_of(plaintext, at)
        first, otherwise = (owner, writer) if self._by is By.OWNER else (writer, owner)
        return Group(resource, namespace, first or otherwise)


def attribution_of(plaintext: bytes | None, at: Location) -> Attribution:
    """Who is behind an object; its plaintext is None where it could not be decrypted. Never raises."""
    if (at.group, at.resource) == ("", "secrets") and at.name.startswith(_HELM):
        release = at.name.removeprefix(_HELM).rpartition(".v")[0]
        return Attribution(_escaped(f"Helm release {release}"), "helm")
    try:
        if plaintext is None:
            return Attribution()
        if plaintext.startswith(PROTOBUF_MAGIC):
            return _from_protobuf(plaintext[len(PROTOBUF_MAGIC) :], at.resource)
        return _from_metadata(_document(plaintext)["metadata"])
    except (ValueError, TypeError, AttributeError, LookupError, RecursionError):
        return Attribution()


def metadata_of(plaintext: bytes | None) -> dict[str, Any] | None:
    """The metadata of an object, as `kubectl get -o json` has them; None where they cannot be read."""
    if plaintext is None:
        return None
    try:
        if plaintext.startswith(PROTOBUF_MAGIC):
            return protobuf.metadata(plaintext[len(PROTOBUF_MAGIC) :])
        return dict(_document(plaintext)["metadata"])
    except (ValueError, TypeError, LookupError, RecursionError):
        return None


def _document(plaintext: bytes) -> Any:
    """A custom resource, which is stored as JSON or CBOR."""
    is_cbor = plaintext.startswith(cbor.SELF_DESCRIBED)
    return cbor.loads(plaintext) if is_cbor else json.loads(plaintext)


def _from_protobuf(envelope: bytes, resource: str) -> Attribution:
    (raw,) = protobuf.last(envelope, 2)
    if resource == "events":
        source, reporting = protobuf.last(raw, 5, 14)
        (component,) = protobuf.last(source, 1)
        return Attribution("", shown(component or reporting))
    if resource == "leases":
        (spec,) = protobuf.last(raw, 2)
        (holder,) = protobuf.last(spec, 1)
        # Most clients add a number to their host's name.
        return Attribution("", shown(holder.partition(b"_")[0]))
    return _from_metadata(protobuf.metadata(envelope, _WHO))


def _from_metadata(meta: dict[str, Any]) -> Attribution:
    owners: Iterable[dict[str, Any]] = meta.get("ownerReferences") or ()
    # The controller, where there is one.
    owner = max(owners, key=lambda each: bool(each.get("controller")), default=None)
    managers: list[dict[str, Any]] = meta.get("managedFields") or []
    writer: dict[str, Any] = max(
        reversed(managers), key=lambda each: each.get("time") or "", default={}
    )
    named = f"{owner['kind']}/{owner['name']}" if owner else ""
    return Attribution(_escaped(named), _escaped(str(writer.get("manager", ""))))


def _escaped(text: str) -> str:
    """Text from an object: what is not printable is escaped."""
    return shown(text.encode("utf-8", "surrogateescape"))
