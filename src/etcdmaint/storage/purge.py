"""Decides which stored objects `storage purge` deletes, and which of them the API server writes first."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any

from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.compression.stored_value import Content, Decrypt, examine
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.groups import attribution_of, metadata_of
from etcdmaint.storage.usage import file_bytes, size_of


@dataclass(frozen=True, slots=True)
class Selection:
    """Which objects are meant; `labels` are conditions on theirs, None of `older_than` (seconds) is any age.

    `now` is the API server's time, by which objects were created. `namespaced`: as the API serves them.
    """

    older_than: float | None = None
    labels: tuple[Callable[[dict[str, str]], bool], ...] = ()
    writer: str = ""
    now: datetime = field(default_factory=lambda: datetime.now(UTC))
    namespaced: bool = True

    @property
    def by_key(self) -> bool:
        """Whether the keys alone tell."""
        return self.older_than is None and not self.labels and not self.writer

    def takes(self, at: Location, plaintext: bytes | None) -> bool:
        """Whether the object is meant, by its content. One that cannot be read is not."""
        # Other clients of etcd can write such keys. No path of the API leads to these objects, but perhaps to
        # others.
        if bool(at.namespace) is not self.namespaced or {at.namespace, at.name} & {".", ".."}:
            return False
        if self.by_key:
            return True
        meta = metadata_of(plaintext)
        if meta is None:
            return False
        if self.writer:
            # As `diagnose` and `scan --by writer` name them.
            owner, writer = attribution_of(plaintext, at)
            if (writer or owner) != self.writer:
                return False
        if self.older_than is not None:
            created = str(meta.get("creationTimestamp") or "")
            latest = self.now - timedelta(seconds=self.older_than)
            if not created or datetime.fromisoformat(created) > latest:
                return False
        labels = meta.get("labels") or {}
        return all(condition(labels) for condition in self.labels)


def is_written_on_deletion(at: Location, metadata: Mapping[str, Any]) -> bool:
    """Whether the API server stores the whole object once more, with a deletionTimestamp, to delete it.

    Source: Store.Delete in k8s.io/apiserver/pkg/registry/generic/registry. Only Pods are deleted gracefully.
    """
    if metadata.get("deletionTimestamp"):
        return False
    return bool(metadata.get("finalizers")) or (at.group, at.resource) == ("", "pods")


@dataclass(frozen=True, slots=True)
class PurgeMatch:
    """A selected object. `plaintext` is None if its value was not read, or cannot be."""

    at: Location
    entry: KeyValue
    plaintext: bytes | None = field(repr=False)

    @property
    def is_written(self) -> bool | None:
        """Whether its deletion writes it again; None if that is not known."""
        metadata = metadata_of(self.plaintext)
        return None if metadata is None else is_written_on_deletion(self.at, metadata)

    @property
    def tombstone_bytes(self) -> int:
        """What the record of its removal adds to etcd's file, until a compaction."""
        return file_bytes(len(self.entry.key))

    @property
    def written_bytes(self) -> int:
        """What its deletion adds to etcd's file, if it is written.

        The removal of each finalizer but the last writes it once more.
        """
        finalizers = (metadata_of(self.plaintext) or {}).get("finalizers")
        writes = len(finalizers) if isinstance(finalizers, list) and finalizers else 1
        return writes * size_of(self.entry) + self.tombstone_bytes


@dataclass(slots=True)
class PurgeFilter:
    """Applies a selection to stored values.

    `encrypted` and `damaged` count the objects of which it is not known whether they are selected.
    """

    selection: Selection
    keyspace: Keyspace
    decrypt_for: Callable[[str, str], Decrypt | None]
    encrypted: int = 0
    damaged: int = 0

    def matches(self, entries: Iterable[KeyValue]) -> Iterator[PurgeMatch]:
        """Yield the selected objects. Raises KmsUnavailable."""
        for entry in entries:
            at = self.keyspace.locate(entry.key)
            if at is None:
                continue
            content, plaintext = Content.EMPTY, None
            if entry.value:
                decrypt = self.decrypt_for(at.group, at.resource)
                (content, _, _), plaintext, _ = examine(entry.value, entry.key, decrypt)
            if self.selection.takes(at, plaintext):
                yield PurgeMatch(at, entry, plaintext)
            elif not self.selection.by_key and metadata_of(plaintext) is None:
                # A wrong key under the right name cannot be told from damage.
                if content in (Content.ENCRYPTED, Content.UNDECRYPTABLE):
                    self.encrypted += 1
                else:
                    self.damaged += 1
