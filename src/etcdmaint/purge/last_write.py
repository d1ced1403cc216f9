"""Finds out whether an object was written lately, for --older-than and the preview of `storage purge`. Pure.

An object that was created long ago may still be in use, as a Lease is that its holder renews. etcd stores no
time of a write. The API server does, in managedFields, whenever a client sets a field, also in the status. That
is preferred to etcd's revision, which a migration or a rewrite raises without any client.

An object has no managedFields if a client has removed them, or if it was created without any field. The API
server then keeps none for it. Its last write is known only if that was its creation.
"""

from __future__ import annotations

from typing import Final

from etcdmaint.etcd.types import KeyValue
from etcdmaint.purge.outline import Outline

LATELY: Final = 86_400
"""How many seconds count as lately in the preview."""

# These are plain numbers, because they are packed with each counted object.
CREATED_LATELY: Final = 0
UPDATED_LATELY: Final = 1
"""It was created earlier."""
WRITTEN_EARLIER: Final = 2
NOT_DATED: Final = 3


def last_write(entry: KeyValue, outline: Outline, since: float) -> int:
    """Return what an object itself shows of writes after the Unix time `since`."""
    if outline.created and outline.created > since:
        return CREATED_LATELY
    if outline.written:
        return UPDATED_LATELY if outline.written > since else WRITTEN_EARLIER
    was_never_updated = entry.mod_revision == entry.create_revision
    return WRITTEN_EARLIER if outline.created and was_never_updated else NOT_DATED
