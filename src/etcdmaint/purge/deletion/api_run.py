"""Deletes the objects of a purge through the API server without filling etcd.

Most objects leave only a tombstone in etcd, and are deleted at once if all tombstones fit. But the API server
writes Pods and objects with finalizers once more to delete them, which takes as much room as they have. Those,
and their owners, are deferred: they are deleted last, in portions between which etcd is measured.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

from etcdmaint.compaction.steps.stepped import needs_no_steps
from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.etcd.cluster import ask_any_voter
from etcdmaint.health.room.fit import tombstones_need_portions
from etcdmaint.purge.count import UNKNOWN, ObjectRow, row_of
from etcdmaint.purge.deletion.api_deleter import ApiDeleter
from etcdmaint.purge.deletion.portions import PendingDeletion, PortionedPurge
from etcdmaint.purge.deletion.purged_etcd import has_nospace
from etcdmaint.purge.deletion.room import PurgeWithinQuota
from etcdmaint.purge.matcher import Matcher
from etcdmaint.purge.selection import Selection, tombstone_bytes
from etcdmaint.storage.packed_rows import PackedList, PackedRows
from etcdmaint.storage.scan import ScanProgress
from etcdmaint.storage.usage import file_bytes

_ROWS_PER_CHUNK: Final = 1000


@dataclass(kw_only=True)
class PurgeByApi(PurgeWithinQuota):
    """Deletes the objects of a selection through the API server. Begin with `delete`."""

    deleter: ApiDeleter
    _oldest_first: bool = field(default=False, init=False)

    async def delete(
        self,
        selection: Selection,
        revision: int,
        total_tombstone_bytes: int,
        *,
        rows: PackedRows | None,
    ) -> None:
        """Delete the counted objects, and record the outcome in `result`.

        `rows` are those objects. Without them, etcd is scanned again for `selection`, and whatever was created
        or changed after `revision` stays.
        """
        # Under NOSPACE, deleting is the remedy, and other clients cannot write anyway.
        with suppress(ClusterNotHealthy):
            if not await has_nospace(self.etcd.cluster, self.etcd.timeout):
                self._last_usage = await self._measure()
                self._tombstones_need_portions = tombstones_need_portions(
                    self._last_usage, total_tombstone_bytes
                )
                # Unless etcd has room to compact at once (`needs_no_steps`), the order matters. A compaction
                # copies the objects that stay next to deleted ones in the file. The file is ordered by
                # revision, so deleting the oldest first leaves few such neighbors.
                self._oldest_first = not needs_no_steps(self._last_usage)
        result = self.result
        deferred = PackedRows()
        async with self.environment.progress_line(self._progress):
            remaining_rows = (rows or await self._scan_again(selection, revision, deferred)).drain()
            while chunk := list(islice(remaining_rows, _ROWS_PER_CHUNK)):
                deferred.extend(await self._delete_at_once(chunk))
            if deferred_list := PackedList(deferred.drain(), PendingDeletion._make):
                try:
                    await self._delete_in_portions(
                        deferred_list, PortionedPurge.max_items_per_portion
                    )
                except ClusterNotHealthy as error:
                    if unsent := len(deferred_list) - self._sent_count:
                        result.failed[self._why_deletion_stops(error)] += unsent
        if result.deleted and not result.failed:
            self._advise_shrinking()

    def _progress(self) -> str:
        result = self.result
        return f"tried {self.deleter.tried} of {result.matched} {result.resource}, deleted {result.deleted}"

    async def _scan_again(
        self, selection: Selection, revision: int, deferred: PackedRows
    ) -> PackedRows:
        """Scan etcd for the selected objects, because the count has kept no rows.

        If the oldest must be deleted first, return all rows. Otherwise delete the objects during the scan, or
        add them to `deferred`, and return no rows.
        """
        etcd = self.etcd
        rows_to_sort = PackedRows()
        matcher = Matcher(etcd.cluster, etcd.timeout, etcd.object_reader, selection)
        async with aclosing(etcd.scanner.chunks(ScanProgress(etcd.resource_spans))) as chunks:
            async for chunk in chunks:
                matches = await matcher.matches(chunk.entries)
                # These existed at the count, and were written since.
                self.result.changed += sum(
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
        needing_no_room = []
        maybe_rewritten = {}
        for revision, key, stored_bytes, _, rewritten_bytes, *_ in rows:
            if (location := self.etcd.keyspace.locate(key)) is None:
                continue
            dependent_bytes = sum(each.size for each in self._dependents_written_after(location))
            self._deletes_owners |= bool(dependent_bytes)
            size = rewritten_bytes or tombstone_bytes(len(key))
            if rewritten_bytes == UNKNOWN:
                # Assume that it is written again.
                size = file_bytes(len(key) + stored_bytes) + tombstone_bytes(len(key))
            deletion = PendingDeletion(revision, key, dependent_bytes + size, bool(dependent_bytes))
            if rewritten_bytes > 0 or dependent_bytes or self._tombstones_need_portions:
                deferred.append(deletion)
            elif rewritten_bytes == UNKNOWN:
                maybe_rewritten[location] = deletion
            else:
                needing_no_room.append((location, revision))
        await self.deleter.delete(needing_no_room)
        # The API server's metadata of each object shows whether it would be written again.
        to_check = [(location, each.revision) for location, each in maybe_rewritten.items()]
        return deferred + [
            maybe_rewritten[location]
            for location in await self.deleter.delete_unless_written(to_check)
        ]

    async def _send(self, objects: Sequence[PendingDeletion]) -> None:
        locate = self.etcd.keyspace.locate
        await self.deleter.delete([(at, o.revision) for o in objects if (at := locate(o.key))])

    async def is_removed(self, deleted: PendingDeletion) -> bool:
        """Return whether etcd no longer has this object. If so, also count it as removed."""
        _, response = await ask_any_voter(
            self.etcd.cluster,
            lambda member: member.range(deleted.key, keys_only=True, timeout=self.etcd.timeout),
        )
        # A key that was created later is another object with the same name.
        is_removed = all(entry.create_revision > deleted.revision for entry in response.kvs)
        if is_removed and (location := self.etcd.keyspace.locate(deleted.key)):
            self.deleter.count_as_removed(location)
        return is_removed
