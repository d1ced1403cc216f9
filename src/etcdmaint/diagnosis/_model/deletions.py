"""Tells the old revisions that a deletion has left from those that a writer has left. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable

from etcdmaint._purge.outline import outline_of
from etcdmaint.compression.resources import Keyspace
from etcdmaint.compression.stored_value import Decrypt, examine
from etcdmaint.etcd.types import KeyValue

Folder = tuple[bytes, ...]

# Each costs two counts of its keys. For the others, the latest changes decide.
_MOST_FOLDERS = 4


def folder_of(key: bytes, keyspace: Keyspace) -> Folder:
    """The folder in which a new key may take the place of a deleted one. Deeper ones may be IDs."""
    depth = 2 if key.startswith(keyspace.root) else 1
    return tuple(key.lstrip(b"/").split(b"/")[:-1][:depth])


class Deletions:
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
        self._new = Counter[Folder]()
        self._created = Counter[Folder]()
        self._deleted = Counter[Folder]()
        self._refilled = set[Folder]()
        self._left: set[tuple[bytes, int]] = set()

    def count_live(self, entry: KeyValue, number: int) -> None:
        """Count a present key that stands for so many, if it is newer than the compaction."""
        if entry.create_revision > self._compacted:
            self._new[folder_of(entry.key, self._keyspace)] += number

    def count(self, changes: Iterable[KeyValue]) -> None:
        """Count the new and the deleted keys among the latest changes."""
        for each in changes:
            if each.version < 2:
                counts = self._created if each.version else self._deleted
                counts[folder_of(each.key, self._keyspace)] += 1

    def add(self, old: KeyValue, change: KeyValue) -> None:
        """Look at a revision, and at the `change` that has replaced it. Raises KmsUnavailable."""
        if old.create_revision > self._compacted:
            return
        if change.version == 0 or (self._is_marked(change) and not self._is_marked(old)):
            self._left.add((old.key, old.mod_revision))

    def prefixes(self) -> list[bytes]:
        """How the keys begin in the few folders that have most of these revisions."""
        found = Counter(self._prefix_of(key) for key, _ in sorted(self._left))
        return [prefix for prefix, _ in found.most_common(_MOST_FOLDERS)]

    def compare(self, prefix: bytes, lost: int) -> None:
        """Note how many keys fewer a folder has than at the compaction: `count` sees only the latest."""
        folder = folder_of(prefix, self._keyspace)
        lately = self._deleted[folder]
        # A sample of the present keys can miss the new ones.
        deleted = max(lost + self._new[folder], lately)
        if lately and 2 * lost < deleted:
            self._refilled.add(folder)

    def have_left(self, old: KeyValue) -> bool:
        """Whether this revision is one of them."""
        folder = folder_of(old.key, self._keyspace)
        is_replaced = folder in self._refilled or 2 * self._created[folder] > self._deleted[folder]
        return (old.key, old.mod_revision) in self._left and not is_replaced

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
