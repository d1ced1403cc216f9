"""Tells the old revisions that a deletion has left from those that a writer has left. Pure."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterable

from etcdmaint._purge.outline import outline_of
from etcdmaint.compression.resources import Keyspace
from etcdmaint.compression.stored_value import Decrypt, examine
from etcdmaint.etcd.types import KeyValue

Folder = tuple[bytes, ...]

# Each costs two counts of its keys. For the others, the samples decide.
_MOST_FOLDERS = 4


def folder_of(key: bytes, keyspace: Keyspace) -> Folder:
    """The folder in which a new key may take the place of a deleted one. Deeper ones may be IDs."""
    depth = 2 if key.startswith(keyspace.root) else 1
    return tuple(key.lstrip(b"/").split(b"/")[:-1][:depth])


class DeletionHistory:
    """Collects the revisions that are old only because their object was deleted, or marked as being deleted.

    Turnover is the work of a writer. So objects do not count if they were created in the history that is
    kept, or if new ones take the place of most that were deleted in their folder.
    """

    def __init__(
        self, keyspace: Keyspace, decrypt_for: Callable[[str, str], Decrypt | None], compacted: int
    ) -> None:
        self._keyspace = keyspace
        self._decrypt_for = decrypt_for
        self._compacted = compacted
        self._new = Counter[bytes]()
        self._deleted = Counter[bytes]()
        self._refilled = set[bytes]()
        self._left: set[tuple[bytes, int]] = set()
        self._last_revisions: set[tuple[bytes, int]] = set()

    def count_live(self, entry: KeyValue, number: int) -> None:
        """Count a present key that stands for so many, if it is newer than the compaction."""
        if entry.create_revision > self._compacted:
            self._new[self._prefix_of(entry.key)] += number

    def count_deleted(self, sample: Iterable[tuple[KeyValue, float]]) -> None:
        """Count the deleted keys that are older than the compaction, from a sample that `add` has seen."""
        for entry, number in sample:
            if (entry.key, entry.mod_revision) in self._last_revisions:
                self._deleted[self._prefix_of(entry.key)] += math.ceil(number)

    def add(self, old: KeyValue, change: KeyValue) -> None:
        """Look at a revision, and at the `change` that has replaced it. Raises KmsUnavailable."""
        if old.create_revision > self._compacted:
            return
        if change.version == 0:
            self._last_revisions.add((old.key, old.mod_revision))
        if change.version == 0 or (self._is_marked(change) and not self._is_marked(old)):
            self._left.add((old.key, old.mod_revision))

    def prefixes(self) -> list[bytes]:
        """How the keys begin in the few folders that have lost most keys."""
        return [prefix for prefix, _ in self._deleted.most_common(_MOST_FOLDERS)]

    def compare(self, prefix: bytes, lost: int) -> None:
        """Note how many keys fewer a folder has than at the compaction: a sample can miss the new ones."""
        if 2 * lost < self._deleted[prefix]:
            self._refilled.add(prefix)

    def have_left(self, old: KeyValue) -> bool:
        """Whether this revision is one of them."""
        prefix = self._prefix_of(old.key)
        is_replaced = prefix in self._refilled or 2 * self._new[prefix] > self._deleted[prefix] > 0
        return (old.key, old.mod_revision) in self._left and not is_replaced

    def _prefix_of(self, key: bytes) -> bytes:
        folder = folder_of(key, self._keyspace)
        if len(folder) > 1 and b"." in folder[-1]:
            # That is an API group, whose resources do not replace each other.
            folder = tuple(key.lstrip(b"/").split(b"/")[:-1][: len(folder) + 1])
        slashes = key[: len(key) - len(key.lstrip(b"/"))]
        return slashes + b"".join(name + b"/" for name in folder)

    def _is_marked(self, entry: KeyValue) -> bool:
        if (at := self._keyspace.locate(entry.key)) is None:
            return False
        plaintext = examine(entry.value, entry.key, self._decrypt_for(at.group, at.resource))[1]
        outline = outline_of(at, plaintext)
        return bool(outline and outline.is_deleted)
