"""Decides which stored objects `storage purge` selects, and which of them the API server writes again.

A `Selection` has the conditions of the command's flags. A `PurgeFilter` applies it to values as they are read
from etcd. To delete a Pod, or an object with finalizers, the API server first stores it once more, which needs
room in a full etcd.

An object's *outline* is its metadata, the client that wrote it last (`writer`), the one that has created it
(`creator`), and the word with which it has finished (`final_state`, such as Failed, or "").
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cache
from typing import Any, Final

from etcdmaint.compression.resources import Location
from etcdmaint.compression.stored_value import ValueContent
from etcdmaint.etcd.types import KeyValue
from etcdmaint.purge.field_selector import FieldCondition, has_fields
from etcdmaint.purge.last_write import WRITTEN_EARLIER, classify_last_write
from etcdmaint.purge.outline import DeletionMetadata, deletion_metadata_of
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.usage import entry_file_bytes, file_bytes

_DOTS: Final = frozenset({".", ".."})
CONDITION_FLAGS: Final = (
    "--name-prefix",
    "--owner",
    "--writer",
    "--creator",
    "--selector",
    "--finished",
    "--older-than",
    "--field-selector",
)
"""The flags of a selection, in the order in which they are applied."""


@dataclass(frozen=True, slots=True)
class Selection:
    """The conditions that an object must meet. An empty condition selects all."""

    older_than: float | None = None
    """The least age, in seconds. `PurgeFilter` also leaves out what was written within that time."""
    labels: tuple[Callable[[dict[str, str]], bool], ...] = ()
    writer: str = ""
    now: datetime = field(default_factory=lambda: datetime.now(UTC))
    """The API server's time, since its clock has set the objects' creation times."""
    namespaced: bool = True
    """Whether the API serves the resource in namespaces."""
    finished: bool = False
    """Only finished objects. The caller must also leave those whose controller is still running."""
    owner: str = ""
    """KIND/NAME. The kind may be in upper or lower case."""
    name_prefix: str = ""
    readable: bool = False
    """Only objects whose values can be read."""
    creator: str = ""
    fields: tuple[FieldCondition, ...] = ()
    """Conditions on the status. They need the whole object, and not only its outline."""
    disposable: bool = False
    """Only objects that are safe to delete. The caller must check that, by the module `disposable`."""

    @property
    def needs_only_keys(self) -> bool:
        """Whether an object's key suffices to select it, so that its value need not be read."""
        by_value = self.labels or self.writer or self.finished or self.owner or self.readable
        return self.older_than is None and not (
            by_value or self.creator or self.fields or self.disposable
        )

    def has_fields(self, plaintext: bytes | None) -> bool:
        """Whether the object meets the `fields`."""
        return not self.fields or has_fields(plaintext or b"", self.fields)

    def selects(self, location: Location, deletion_metadata: DeletionMetadata | None) -> bool:
        """Return whether an object meets all conditions but the `fields`.

        `deletion_metadata` is None if it is unread.
        """
        # Another client of etcd can write a key with the wrong scope, or with "." or ".." as a name. A
        # deletion through the API would not reach that object, and might reach another.
        if (
            bool(location.namespace) is not self.namespaced
            or location.namespace in _DOTS
            or location.name in _DOTS
        ):
            return False
        return (
            deletion_metadata is not None or self.needs_only_keys
        ) and not self.first_unmet_flag(location, deletion_metadata)

    def first_unmet_flag(
        self, location: Location, deletion_metadata: DeletionMetadata | None
    ) -> str:
        """Return the first of the CONDITIONS that the object is known to fail, or ""."""
        if not location.name.startswith(self.name_prefix):
            return "--name-prefix"
        if deletion_metadata is None:
            return ""
        if self.owner and _folded(self.owner) not in map(_folded, deletion_metadata.owner_names):
            return "--owner"
        if self.writer not in ("", deletion_metadata.writer):
            return "--writer"
        if self.creator not in ("", deletion_metadata.creator):
            return "--creator"
        if self.labels and not all(
            condition(deletion_metadata.labels) for condition in self.labels
        ):
            return "--selector"
        if self.finished and not deletion_metadata.final_state:
            return "--finished"
        if self.older_than is not None and (
            deletion_metadata.created_at is None
            or deletion_metadata.created_at > self.now.timestamp() - self.older_than
        ):
            return "--older-than"
        return ""


def _folded(owner: str) -> tuple[str, str]:
    """Split KIND/NAME, with the kind in lower case."""
    kind, _, name = owner.partition("/")
    return kind.lower(), name


def is_written_on_deletion(location: Location, metadata: Mapping[str, Any]) -> bool:
    """Whether the API server stores the whole object once more, with a deletionTimestamp, to delete it.

    Source: Store.Delete in k8s.io/apiserver/pkg/registry/generic/registry. Only Pods are deleted gracefully.
    """
    return _is_written(location, metadata.get("deletionTimestamp"), metadata.get("finalizers"))


def _is_written(location: Location, is_deleted: object, finalizers: object) -> bool:
    return not is_deleted and (
        bool(finalizers) or (location.resource == "pods" and not location.group)
    )


@cache
def tombstone_bytes(key_bytes: int) -> int:
    """Return what the record of the removal of a key of this length adds to etcd's file."""
    return file_bytes(key_bytes)


@dataclass(frozen=True, slots=True)
class PurgeMatch:
    """A selected object. `plaintext` is None if its value was not read, or cannot be."""

    location: Location
    entry: KeyValue
    plaintext: bytes | None = field(repr=False)
    deletion_metadata: DeletionMetadata | None = field(default=None, repr=False, compare=False)

    def __post_init__(self) -> None:
        if self.deletion_metadata is None and self.plaintext:
            object.__setattr__(
                self, "deletion_metadata", deletion_metadata_of(self.location, self.plaintext)
            )

    @property
    def is_rewritten_on_deletion(self) -> bool | None:
        """Whether its deletion writes it again; None if that is not known."""
        if (outline := self.deletion_metadata) is None:
            return None
        return _is_written(self.location, outline.has_deletion_timestamp, outline.finalizers)

    @property
    def tombstone_bytes(self) -> int:
        """What the record of its removal adds to etcd's file, until a compaction."""
        return tombstone_bytes(len(self.entry.key))

    @property
    def written_bytes(self) -> int:
        """What its deletion adds to etcd's file, if it is written.

        The removal of each finalizer but the last writes it once more.
        """
        writes = max(len(self.deletion_metadata.finalizers) if self.deletion_metadata else 0, 1)
        return writes * entry_file_bytes(self.entry) + self.tombstone_bytes


@dataclass(slots=True)
class PurgeFilter:
    """Applies a selection to stored values, and counts those that it leaves out.

    `encrypted` and `damaged` count the objects that cannot be read, so that it is not known whether they are
    selected. `count_by_unmet_flag` counts the other objects that are left out, by the first of the
    CONDITIONS that each fails. Of those, `written_since` counts the ones that are old enough, but may have been
    written within
    --older-than. `on_read` is called with every object, selected or not.
    """

    selection: Selection
    object_reader: ObjectReader
    encrypted: int = 0
    damaged: int = 0
    count_by_unmet_flag: Counter[str] = field(default_factory=Counter)
    on_read: Callable[[Location, KeyValue, DeletionMetadata | None], None] | None = None
    written_since: int = 0

    def _may_be_in_use(self, entry: KeyValue, deletion_metadata: DeletionMetadata | None) -> bool:
        """Whether an object may have been written within --older-than."""
        age = self.selection.older_than
        if age is None or deletion_metadata is None:
            return False
        return (
            classify_last_write(entry, deletion_metadata, self.selection.now.timestamp() - age)
            != WRITTEN_EARLIER
        )

    def matches(self, entries: Iterable[KeyValue]) -> Iterator[PurgeMatch]:
        """Yield the selected objects. Raises KmsUnavailable."""
        key_conditions = Selection(
            namespaced=self.selection.namespaced, name_prefix=self.selection.name_prefix
        )
        at: Location | None = None
        last_folder = b""
        keyspace = self.object_reader.keyspace
        for entry in entries:
            # This runs for millions of keys, and most are in the folder of the one before.
            folder, _, name = entry.key.rpartition(b"/")
            if at and at.namespace and name and folder == last_folder:
                text = name.decode("utf-8", "surrogateescape")
                at = Location(at.group, at.resource, at.namespace, text)
            elif at := keyspace.locate(entry.key):
                last_folder = folder
                examine = self.object_reader.examiner_for(at.group, at.resource)
            else:
                continue
            content = ValueContent.EMPTY
            plaintext = None
            if entry.value:
                (content, _, _), plaintext, _ = examine(entry.value, entry.key)
            outline = deletion_metadata_of(at, plaintext)
            if self.on_read:
                self.on_read(at, entry, outline)
            if self.selection.selects(at, outline):
                if not self.selection.has_fields(plaintext):
                    self.count_by_unmet_flag["--field-selector"] += 1
                elif self._may_be_in_use(entry, outline):
                    self.count_by_unmet_flag["--older-than"] += 1
                    self.written_since += 1
                else:
                    yield PurgeMatch(at, entry, plaintext, outline)
            # The key would be selected, but the value cannot be read.
            elif outline is None and key_conditions.selects(at, None):
                # A wrong encryption key with the right name looks like damage, and counts as encrypted.
                if content in (ValueContent.ENCRYPTED, ValueContent.UNDECRYPTABLE):
                    self.encrypted += 1
                else:
                    self.damaged += 1
            elif flag := self.selection.first_unmet_flag(at, outline):
                self.count_by_unmet_flag[flag] += 1
