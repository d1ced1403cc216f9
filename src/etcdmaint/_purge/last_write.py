"""Finds out whether an object was written lately, for the preview of `storage purge`. Pure.

An object that was created long ago may still be in use, as a Lease is that its holder renews. etcd stores no
time of a write. The API server does, in managedFields, whenever a client sets a field, also in the status. That
is preferred to etcd's revision, which a migration or a rewrite raises without any client.

A client can remove managedFields, and the API server then keeps none for that object. Its last write is dated
by its revision, between those of other objects whose times are known.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import Final

from etcdmaint._purge.outline import Outline
from etcdmaint.etcd.types import KeyValue

LATELY: Final = 86_400
"""How many seconds count as lately, unless --older-than says what is old."""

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


@dataclass(slots=True)
class RevisionDates:
    """Which revisions of etcd are known to be from before the Unix time `since`, and which from after it."""

    since: float
    _last_before: int = 0
    _first_after: float = math.inf

    def add(self, entry: KeyValue, outline: Outline) -> None:
        """Learn from an object's times."""
        if outline.created and outline.created > self.since:
            self._first_after = min(self._first_after, entry.create_revision)
        elif outline.created:
            self._last_before = max(self._last_before, entry.create_revision)
        # An earlier time says nothing of the revision: a rewrite leaves managedFields as they are.
        if outline.written and outline.written > self.since:
            self._first_after = min(self._first_after, entry.mod_revision)

    def last_write(self, revision: int) -> int:
        """Date an object that is NOT_DATED by the revision of its last write, if that is possible."""
        if revision >= self._first_after:
            return UPDATED_LATELY
        return WRITTEN_EARLIER if revision <= self._last_before else NOT_DATED
