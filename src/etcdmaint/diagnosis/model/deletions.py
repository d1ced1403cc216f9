"""Distinguishes the old revisions that a deletion has left from those that a writer has left. Pure.

After a clean-up, the history is full of objects that their writer stored long ago. A diagnosis must not advise
stopping that writer. `measuring/inventory.py` feeds a `DeletionHistory` while it samples, and
`is_left_by_deletion` then judges each sampled revision.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable

from etcdmaint.compression.resources import Keyspace
from etcdmaint.etcd.types import KeyValue
from etcdmaint.purge.outline import deletion_metadata_of
from etcdmaint.storage.object_reader import ObjectReader

Folder = tuple[bytes, ...]

# Each costs two counts of its keys. For the others, the samples decide.
_MAX_FOLDERS = 4


def folder_of(key: bytes, keyspace: Keyspace) -> Folder:
    """Return the folder in which a new key may replace a deleted one. Deeper folders may be IDs.

    That is /registry/pods for a Pod, and the top-level folder for another application's key.
    """
    depth = 2 if key.startswith(keyspace.root) else 1
    return tuple(key.lstrip(b"/").split(b"/")[:-1][:depth])


class DeletionHistory:
    """Collects the revisions that are old only because their object was deleted, or marked as being deleted.

    Turnover is the work of a writer. So objects do not count if they were created in the history that is
    kept, or if new ones take the place of most that were deleted in their folder.
    """

    def __init__(self, object_reader: ObjectReader, compacted: int) -> None:
        self._keyspace = object_reader.keyspace
        self._object_reader = object_reader
        self._compacted = compacted
        self._new_keys = Counter[bytes]()
        self._deleted_keys = Counter[bytes]()
        self._refilled = set[bytes]()
        self._left_by_deletion: set[tuple[bytes, int]] = set()
        self._last_revisions: set[tuple[bytes, int]] = set()

    def count_live(self, entry: KeyValue, number: int) -> None:
        """Count a present key that represents `number` keys, if it was created after the compaction."""
        if entry.create_revision > self._compacted:
            self._new_keys[self._prefix_of(entry.key)] += number

    def count_deleted(self, sample: Iterable[tuple[KeyValue, float]]) -> None:
        """Count the deleted keys that are older than the compaction, from a sample that `add` has seen."""
        for entry, number in sample:
            if (entry.key, entry.mod_revision) in self._last_revisions:
                self._deleted_keys[self._prefix_of(entry.key)] += math.ceil(number)

    def add(self, old: KeyValue, change: KeyValue) -> None:
        """Record an old revision if the `change` after it deletes the object, or marks it as being deleted.

        Raises KmsUnavailable.
        """
        if old.create_revision > self._compacted:
            return
        # etcd gives a deletion the version 0.
        if change.version == 0:
            self._last_revisions.add((old.key, old.mod_revision))
        if change.version == 0 or (self._is_marked(change) and not self._is_marked(old)):
            self._left_by_deletion.add((old.key, old.mod_revision))

    def prefixes(self) -> list[bytes]:
        """Return the key prefixes of the few folders that have lost most keys."""
        return [prefix for prefix, _ in self._deleted_keys.most_common(_MAX_FOLDERS)]

    def compare(self, prefix: bytes, lost: int) -> None:
        """Mark a folder as refilled if it has `lost` under half as many keys as were deleted in it.

        `lost` comes from two exact counts, at the compaction and now. A sample can miss the new keys.
        """
        if 2 * lost < self._deleted_keys[prefix]:
            self._refilled.add(prefix)

    def is_left_by_deletion(self, old: KeyValue) -> bool:
        """Return whether a deletion has left this revision, in a folder that was not refilled."""
        prefix = self._prefix_of(old.key)
        # Either the exact counts show it, or the sample has over half as many new keys as deleted ones.
        is_replaced = (
            prefix in self._refilled or 2 * self._new_keys[prefix] > self._deleted_keys[prefix] > 0
        )
        return (old.key, old.mod_revision) in self._left_by_deletion and not is_replaced

    def _prefix_of(self, key: bytes) -> bytes:
        folder = folder_of(key, self._keyspace)
        if len(folder) > 1 and b"." in folder[-1]:
            # That is an API group, whose resources do not replace each other.
            folder = tuple(key.lstrip(b"/").split(b"/")[:-1][: len(folder) + 1])
        slashes = key[: len(key) - len(key.lstrip(b"/"))]
        return slashes + b"".join(name + b"/" for name in folder)

    def _is_marked(self, entry: KeyValue) -> bool:
        """Return whether the object is marked as being deleted, by a deletionTimestamp."""
        if (location := self._keyspace.locate(entry.key)) is None:
            return False
        outline = deletion_metadata_of(location, self._object_reader.plaintext(entry))
        return bool(outline and outline.has_deletion_timestamp)
