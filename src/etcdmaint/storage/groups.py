"""Groups of stored objects: by resource, namespace, and who is behind them.

An object tells who is: the controller that owns it, the field manager that wrote it last, an Event's source, a
Lease's holder, the release of a Helm Secret. No other content of an object is looked at, or kept.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, Final, Generic, NamedTuple, TypeVar

from etcdmaint.compression import protobuf
from etcdmaint.compression.resources import Keyspace, Location, ResourceTable
from etcdmaint.compression.stored_value import ENCRYPTED_MAGIC, PROTOBUF_MAGIC, Decrypt, examine
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.attribution import document_of, escaped, owner_of, writer_of

K = TypeVar("K")

_HELM: Final = "sh.helm.release.v1."
_SECRETS: Final = ("", "secrets")
_PLAIN: Final = (PROTOBUF_MAGIC, b'{"')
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


class _Folder(NamedTuple):
    """What the objects of one resource and namespace have in common."""

    group: Group
    resource: str
    decrypt: Decrypt | None
    secrets: bool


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
        self._folders: dict[bytes, _Folder] = {}
        self._readers = {By.OWNER: (owner_of, writer_of), By.WRITER: (writer_of, owner_of)}.get(by)

    def add(self, entries: Iterable[KeyValue]) -> None:
        """Count these. Raises KmsUnavailable."""
        for entry in entries:
            self.counts.add(self.group(entry), 1, len(entry.value))

    def group(self, entry: KeyValue) -> Group:
        """The group of an entry. Raises KmsUnavailable."""
        return self.of_object(entry.key, entry.value) or Group(self._resources.row(entry.key))

    def of_object(self, key: bytes, value: bytes) -> Group | None:
        """The group of a Kubernetes object; None for any other key. Raises KmsUnavailable."""
        above, _, name = key.rpartition(b"/")
        folder = (name and self._folders.get(above)) or self._folder(key, above)
        if folder is None:
            return None
        group, resource, decrypt, secrets = folder
        if self._readers is None:
            return group
        if secrets and (helm := _helm_release(name.decode("utf-8", "surrogateescape"))):
            return group._replace(by=helm.owner if self._by is By.OWNER else helm.writer)
        if decrypt or not value.startswith(_PLAIN):
            if not decrypt and value.startswith(ENCRYPTED_MAGIC):
                return group
            value = examine(value, key, decrypt)[1] or b""
        first, otherwise = self._readers
        by = first(value, resource) or otherwise(value, resource) if value else ""
        return tuple.__new__(Group, (group[0], group[1], by))

    def _folder(self, key: bytes, above: bytes) -> _Folder | None:
        keyspace = self._keyspace.owner(key)
        if (at := keyspace.locate(key)) is None:
            return None
        kind = at.group, at.resource
        group = Group(
            self._resources.row(key), "" if self._by is By.RESOURCE else escaped(at.namespace)
        )
        found = _Folder(group, at.resource, self._decrypt_for(*kind), kind == _SECRETS)
        # Below ranges/, the last part of a key names its resource.
        if key.startswith(keyspace.prefix(*kind)):
            if len(self._folders) >= _MOST:
                self._folders.clear()
            self._folders[above] = found
        return found


def attribution_of(plaintext: bytes | None, at: Location) -> Attribution:
    """Who is behind an object; its plaintext is None where it could not be decrypted. Never raises."""
    if (at.group, at.resource) == _SECRETS and (helm := _helm_release(at.name)):
        return helm
    if plaintext is None:
        return Attribution()
    return Attribution(owner_of(plaintext, at.resource), writer_of(plaintext, at.resource))


def _helm_release(secret: str) -> Attribution | None:
    if not secret.startswith(_HELM):
        return None
    release = secret.removeprefix(_HELM).rpartition(".v")[0]
    return Attribution(escaped(f"Helm release {release}"), "helm")


def metadata_of(plaintext: bytes | None) -> dict[str, Any] | None:
    """The metadata of an object, as `kubectl get -o json` has them; None where they cannot be read."""
    if plaintext is None:
        return None
    try:
        if plaintext.startswith(PROTOBUF_MAGIC):
            return protobuf.metadata(plaintext[len(PROTOBUF_MAGIC) :])
        return dict(document_of(plaintext)["metadata"])
    except (ValueError, TypeError, LookupError, RecursionError):
        return None
