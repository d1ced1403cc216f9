"""Tells the old revisions that a deletion has left from those that a writer has left. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

from etcdmaint._purge.outline import outline_of
from etcdmaint.compression.resources import Keyspace
from etcdmaint.compression.stored_value import Decrypt, examine
from etcdmaint.etcd.types import KeyValue

Folder = tuple[bytes, ...]

# Each costs two counts of its keys. The others are taken as the work of their writers.
_MOST_FOLDERS = 4


def folder_of(key: bytes, keyspace: Keyspace) -> Folder:
    """The folder in which a new key may take the place of a deleted one. Deeper ones may be IDs."""
    depth = 2 if key.startswith(keyspace.root) else 1
    return tuple(key.lstrip(b"/").split(b"/")[:-1][:depth])


class Deletions:
    """Collects the revisions that are old only because their object was deleted, or marked as being deleted.

    Turnover is the work of a writer. So objects do not count if they were created in the history that is
    kept, or if new ones take the place of at least half of those that have left their folder.
    """

    def __init__(
        self, keyspace: Keyspace, decrypt_for: Callable[[str, str], Decrypt | None], compacted: int
    ) -> None:
        self._keyspace = keyspace
        self._decrypt_for = decrypt_for
        self._compacted = compacted
        self._new = Counter[Folder]()
        self._lost = Counter[Folder]()
        self._left: set[tuple[bytes, int]] = set()

    def add_live(self, entry: KeyValue, number: int) -> None:
        """Look at a present key that stands for so many."""
        if entry.create_revision > self._compacted:
            self._new[folder_of(entry.key, self._keyspace)] += number

    def add_rewritten(self, old: KeyValue, present: KeyValue, number: int) -> None:
        """As `add`, for so many keys that still exist. One that is marked counts as lost."""
        if self.add(old, present):
            self._lost[folder_of(old.key, self._keyspace)] += number

    def add(self, old: KeyValue, change: KeyValue) -> bool:
        """Keep a revision if the `change` after it deletes. Return whether it does. Raises KmsUnavailable."""
        if old.create_revision > self._compacted:
            return False
        deletes = change.version == 0 or (self._is_marked(change) and not self._is_marked(old))
        if deletes:
            self._left.add((old.key, old.mod_revision))
        return deletes

    def prefixes(self) -> list[bytes]:
        """How the keys begin in the few folders that have most of these revisions."""
        found = Counter(self._prefix_of(key) for key, _ in sorted(self._left))
        return [prefix for prefix, _ in found.most_common(_MOST_FOLDERS)]

    def add_loss(self, prefix: bytes, lost: int) -> None:
        """Note how many keys fewer a folder has than at the compaction."""
        self._lost[folder_of(prefix, self._keyspace)] += lost

    def have_left(self, old: KeyValue) -> bool:
        """Whether this revision is one of them."""
        folder = folder_of(old.key, self._keyspace)
        is_emptied = self._lost[folder] > self._new[folder]
        return is_emptied and (old.key, old.mod_revision) in self._left

    def _prefix_of(self, key: bytes) -> bytes:
        folder = folder_of(key, self._keyspace)
        slashes = key[: len(key) - len(key.lstrip(b"/"))]
        return slashes + b"".join(name + b"/" for name in folder)

    def _is_marked(self, entry: KeyValue) -> bool:
        if (at := self._keyspace.locate(entry.key)) is None:
            return False
        plaintext = examine(entry.value, entry.key, self._decrypt_for(at.group, at.resource))[1]
        outline = outline_of(at, plaintext)
        return bool(outline and outline.is_deleted)
