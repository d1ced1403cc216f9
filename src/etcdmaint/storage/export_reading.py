"""Reads the objects for `storage export`, from a database file or from a running etcd.

All objects are read at one revision, so that they fit together. Somebody who wants a deleted object back rarely
knows the revision, so --before-deletion finds it by searching the history of that object's key.
"""

import asyncio
from dataclasses import dataclass, replace
from typing import NamedTuple

from etcdmaint.errors import InvalidInput, RevisionCompacted
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.snapshot.database_file import DatabaseFile
from etcdmaint.keyspace import Location, resource_display_name
from etcdmaint.quantities import format_list
from etcdmaint.storage.export.collector import Export
from etcdmaint.storage.export.manifest_maker import Plaintext
from etcdmaint.storage.export_source import before_deletion, keys_at, live_spans, prefixes_of
from etcdmaint.storage.history import oldest_revision
from etcdmaint.storage.key_reader import (
    FileKeyReader,
    KeyReader,
    MemberKeyReader,
    SearchLimitReached,
)
from etcdmaint.storage.reading import ClusterScan
from etcdmaint.storage.scan import ScanProgress

# As in etcd's API, revision 0 asks for the newest.
_NEWEST = 0
_CLUSTER_SCOPED = ""


class _Deletions(NamedTuple):
    """The result of a search for the deletion of an object."""

    revision_by_namespace: dict[str, int]
    """The last revision before the deletion, in each namespace where one was found."""
    limit_message: str = ""
    """Where the search gave up, and how to search further; "" if it has seen all the history."""


@dataclass(frozen=True, slots=True)
class ExportReader:
    """Fills an export: at `revision`, just before the object `deleted` was deleted, or else at the newest."""

    export: Export
    plaintext: Plaintext
    reporter: Reporter
    revision: int | None = None
    deleted: Location | None = None

    async def read_file(self, file: DatabaseFile) -> int:
        """Fill the export from a file, and return the revision that was read. Raises InvalidInput."""
        revision = await self._choose_revision(FileKeyReader(file))
        await asyncio.to_thread(self.export.take, keys_at(file, prefixes_of(self.export), revision))
        if revision == _NEWEST:
            return file.newest_revision
        # The file's newest revision is known only once the file has been read, so this check comes last.
        compacted = file.compacted_revision()
        newest = max(file.newest_revision, compacted)
        _require_revision(revision, oldest=compacted, newest=newest, source=file.name)
        return revision

    async def read_cluster(self, source: ClusterScan) -> int:
        """Fill the export from a running etcd, and return the revision. Raises InvalidInput and EtcdError."""
        root = self.export.keyspace.root
        member = await MemberKeyReader.find(
            source.cluster, root, source.timeout, self.reporter.print_note
        )
        ranges = RangeReader(member.client, timeout=source.timeout)
        revision = await self._choose_revision(member)
        if revision == _NEWEST:
            revision = member.newest
        oldest = await oldest_revision(ranges, root, member.newest)
        _require_revision(revision, oldest=oldest, newest=member.newest, source="etcd")
        try:
            spans = await live_spans(self.export, ranges, revision)
            progress = ScanProgress(spans, revisions=[revision])
            async with source.show_progress(progress):
                await source.scanner.feed(progress, self.export.take, exact=True)
        except RevisionCompacted as error:
            raise RevisionCompacted(
                f"revision {revision} was compacted while it was read: export from a snapshot with --file"
            ) from error
        return revision

    async def _choose_revision(self, reader: KeyReader) -> int:
        """Return the revision to export, or _NEWEST. Raises InvalidInput."""
        location = self.deleted
        if location is None:
            return self.revision or _NEWEST
        found, limit_message = await self._find_deletions(reader, location)
        name = f"{resource_display_name(location.group, location.resource)}/{location.name}"
        if len(found) > 1:
            choices = format_list(f"--revision={at} for {each}" for each, at in found.items())
            raise InvalidInput(
                "--before-deletion",
                f"{name} was deleted in several namespaces. Export each namespace alone, or give one of these "
                f"flags instead: {choices}",
            )
        if not found:
            advice = limit_message or "If they are right, use an older snapshot"
            raise InvalidInput(
                "--before-deletion",
                f"no revision from before a deletion of {name} was found. Check the name and --namespace. "
                f"{advice}",
            )
        [revision] = found.values()
        return revision

    async def _find_deletions(self, reader: KeyReader, location: Location) -> _Deletions:
        """Search for the object's deletion in each namespace in which the object may have been.

        A running etcd is searched with a limited number of reads, which the namespaces share.
        """
        namespaces = await self._possible_namespaces(reader, location)
        if isinstance(reader, MemberKeyReader):
            reader = replace(reader, max_reads=reader.max_reads // len(namespaces))
        found: dict[str, int] = {}
        limit_message = ""
        for namespace in namespaces:
            key = self.export.keyspace.key(replace(location, namespace=namespace))
            try:
                with self.reporter.show_activity("searching for the deletion"):
                    revision = await before_deletion(reader.revisions(key), self.plaintext)
            except SearchLimitReached as limit:
                limit_message = str(limit)
                if namespace == _CLUSTER_SCOPED:
                    continue  # The resource may have namespaces after all.
                # The deletion may be in this namespace, beyond the limit. A later namespace may have another
                # object of this name, which must not take its place, so the search ends here.
                return _Deletions(found, limit_message)
            if not revision:
                continue
            if namespace == _CLUSTER_SCOPED:
                # So the resource has no namespaces, and there is no other key to search.
                return _Deletions({namespace: revision})
            found[namespace] = revision
        return _Deletions(found, limit_message)

    async def _possible_namespaces(self, reader: KeyReader, location: Location) -> tuple[str, ...]:
        """Return the namespaces in which the deleted object may have been, with _CLUSTER_SCOPED first."""
        keyspace = self.export.keyspace
        selected = self.export.selection.namespaces or ("default",)
        # Any other object of the resource shows whether it has namespaces.
        other = await reader.any_key(keyspace.prefix(location.group, location.resource))
        other_location = keyspace.locate(other.key) if other else None
        if other_location is None:
            return (_CLUSTER_SCOPED, *selected)
        return selected if other_location.namespace else (_CLUSTER_SCOPED,)


def _require_revision(revision: int, *, oldest: int, newest: int, source: str) -> None:
    if not oldest <= revision <= newest:
        fault = "is compacted" if revision < oldest else "does not exist"
        raise InvalidInput(
            "", f"revision {revision} {fault}: {source} has revisions {max(oldest, 1)} to {newest}"
        )
