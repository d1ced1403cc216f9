"""Deletes the objects of a purge through the API server without filling etcd. `by_api` calls it.

A deletion first makes etcd grow. Most objects leave only a *tombstone*, a small record of their removal, and
are deleted at once if all tombstones fit. But the API server writes Pods and objects with finalizers once more
to delete them. Those, and their owners, are *deferred*: they are deleted last, in portions between which etcd
is measured. The base class `PurgeRoom` does that.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, aclosing, suppress
from dataclasses import dataclass
from itertools import islice
from typing import Final

from etcdmaint.cli import console
from etcdmaint.cli.purge.room import PurgeRoom, has_nospace
from etcdmaint.compaction.steps.stepped import needs_no_steps
from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.etcd.cluster import ask_any
from etcdmaint.health.room.fit import tombstones_need_portions
from etcdmaint.purge.count import UNKNOWN, ObjectRow, row_of
from etcdmaint.purge.deletion import api_deleter as purge
from etcdmaint.purge.deletion.portions import PendingDeletion, PortionedPurge
from etcdmaint.purge.matcher import Matcher
from etcdmaint.purge.selection import Selection, tombstone_bytes
from etcdmaint.storage.packed_rows import PackedList, PackedRows
from etcdmaint.storage.scan import ScanProgress
from etcdmaint.storage.usage import file_bytes

_ROWS_PER_CHUNK: Final = 1000


class Deleter(purge.Deleter):
    """Deletes objects, with a progress line."""

    def shown(self) -> AbstractAsyncContextManager[None]:
        """Return a context manager that shows how many objects were tried and deleted."""
        return console.ProgressLine(
            lambda: (
                f"tried {self._tried} of {self.result.matched} {self.result.resource}, deleted "
                f"{self.result.deleted}"
            )
        ).shown()


@dataclass
class PurgeRun(PurgeRoom[Deleter]):
    """Deletes the objects of a selection through the API server.

    `delete` measures etcd, unless NOSPACE is armed. Then `_delete_at_once` deletes what needs no room, and the
    inherited `_delete_in_portions` the rest. That calls `_send` for each portion and counts its objects in
    `_sent`; it calls `is_removed` to learn whether a deleted object has left etcd.

    Four inherited fields are set here. `_usage`, the last measurement, gives the advice at the end.
    `_holds_all` defers every object. `_oldest_first` makes `_read` collect all rows before any is deleted.
    `_has_owners`, like `_holds_all`, chooses the words that explain why deletions have stopped.
    """

    async def delete(
        self,
        selection: Selection,
        revision: int,
        tombstone_bytes: int,
        *,
        rows: PackedRows | None,
    ) -> None:
        """Delete the counted objects, and record the outcome in the deleter's result.

        `rows` are those objects. Without them, etcd is scanned again for `selection`, and whatever was created
        or changed after `revision` stays. `tombstone_bytes` is the size of all their tombstones; the
        imported function of that name, which it hides here, gives the size of one.
        """
        # Under NOSPACE, deleting is the remedy, and other clients cannot write anyway.
        with suppress(ClusterNotHealthy):
            if not await has_nospace(self.etcd.cluster, self.etcd.timeout):
                self._usage = await self._measure()
                # `_holds_all`: the tombstones alone would use up the file's reserve, so defer every object.
                self._holds_all = tombstones_need_portions(self._usage, tombstone_bytes)
                # Unless etcd has room to compact at once (`needs_no_steps`), the order matters. A compaction
                # copies the objects that stay next to deleted ones in the file. The file is ordered by
                # revision, so deleting the oldest first leaves few such neighbors.
                self._oldest_first = not needs_no_steps(self._usage)
        result = self.deleter.result
        deferred = PackedRows()
        async with self.deleter.shown():
            remaining_rows = (rows or await self._read(selection, revision, deferred)).drain()
            while chunk := list(islice(remaining_rows, _ROWS_PER_CHUNK)):
                deferred.extend(await self._delete_at_once(chunk))
            if deferred_list := PackedList(deferred.drain(), PendingDeletion._make):
                try:
                    await self._delete_in_portions(deferred_list, PortionedPurge.most_in_portion)
                except ClusterNotHealthy as error:
                    if unsent := len(deferred_list) - self._sent:
                        result.failed[self._why_deletion_stops(error)] += unsent
        if result.deleted and not result.failed:
            self._advise_shrinking()

    async def _read(self, selection: Selection, revision: int, deferred: PackedRows) -> PackedRows:
        """Scan etcd for the selected objects, because the count has kept no rows.

        If the oldest must be deleted first, return all rows. Otherwise delete the objects during the scan, or
        add them to `deferred`, and return no rows.
        """
        cluster = self.etcd.cluster
        scope = self.scope
        rows_to_sort = PackedRows()
        matcher = Matcher(cluster, self.etcd.timeout, scope.object_reader, selection)
        async with aclosing(self.etcd.scanner.chunks(ScanProgress(scope.spans))) as chunks:
            async for chunk in chunks:
                matches = await matcher.matches(chunk.entries)
                # These existed at the count, and were written since.
                self.deleter.result.changed += sum(
                    match.entry.create_revision <= revision < match.entry.mod_revision
                    for match in matches
                )
                rows = [row_of(m) for m in matches if m.entry.mod_revision <= revision]
                if self._oldest_first:
                    rows_to_sort.extend(rows)
                else:
                    deferred.extend(await self._delete_at_once(rows))
        return rows_to_sort

    async def _delete_at_once(self, rows: Sequence[ObjectRow]) -> list[PendingDeletion]:
        """Delete the objects that need no room in the quota, and return those that are deferred."""
        deferred = []
        plain = []
        unknown = {}
        # `written` is the bytes that the API server writes to delete the object, or UNKNOWN.
        for revision, key, stored, _, written, *_ in rows:
            if (location := self.scope.keyspace.locate(key)) is None:
                continue
            dependent_bytes = sum(each.size for each in self._dependents_written_after(location))
            self._has_owners |= bool(dependent_bytes)
            size = written or tombstone_bytes(len(key))
            if written == UNKNOWN:
                # Assume that it is written again.
                size = file_bytes(len(key) + stored) + tombstone_bytes(len(key))
            each = PendingDeletion(revision, key, dependent_bytes + size, bool(dependent_bytes))
            if written > 0 or dependent_bytes or self._holds_all:
                deferred.append(each)
            elif written == UNKNOWN:
                unknown[location] = each
            else:
                plain.append((location, revision))
        await self.deleter.delete(plain)
        # The API server's metadata of each object shows whether it would be written again.
        to_check = [(location, each.revision) for location, each in unknown.items()]
        return deferred + [
            unknown[location] for location in await self.deleter.delete_unless_written(to_check)
        ]

    async def _send(self, objects: Sequence[PendingDeletion]) -> None:
        locate = self.scope.keyspace.locate
        await self.deleter.delete([(at, o.revision) for o in objects if (at := locate(o.key))])

    async def is_removed(self, deleted: PendingDeletion) -> bool:
        """Return whether etcd no longer has this object. If so, also count it as removed."""
        _, response = await ask_any(
            self.etcd.cluster,
            lambda member: member.range(deleted.key, keys_only=True, timeout=self.etcd.timeout),
        )
        # A key that was created later is another object with the same name.
        is_removed = all(entry.create_revision > deleted.revision for entry in response.kvs)
        if is_removed and (location := self.scope.keyspace.locate(deleted.key)):
            self.deleter.count_as_removed(location)
        return is_removed
