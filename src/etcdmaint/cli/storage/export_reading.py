"""Chooses the revision of `storage export`, and reads it from a file or from a running etcd."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, replace

from etcdmaint.cli.progress import show_activity
from etcdmaint.cli.source.scanning import ClusterScan, show_scan_progress
from etcdmaint.cli.storage.key_reader import (
    FileKeyReader,
    KeyReader,
    MemberKeyReader,
    SearchLimitReached,
)
from etcdmaint.compression.resources import Location, resource_display_name
from etcdmaint.errors import InvalidInput, RevisionCompacted
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.snapshot.database_file import DatabaseFile
from etcdmaint.quantities import format_list
from etcdmaint.storage.export import Export, Plaintext
from etcdmaint.storage.export_source import before_deletion, keys_at, live_spans, prefixes_of
from etcdmaint.storage.history import oldest_revision
from etcdmaint.storage.scan import ScanProgress


@dataclass(frozen=True, slots=True)
class ExportReader:
    """Fills an export: at `revision`, just before the object `deleted` was deleted, or else at the newest."""

    export: Export
    plaintext: Plaintext
    revision: int | None = None
    deleted: Location | None = None

    async def read_file(self, file: DatabaseFile) -> int:
        """Read a file, and return the revision. Raises InvalidInput."""
        revision = await self._choose_revision(FileKeyReader(file))
        await asyncio.to_thread(self.export.take, keys_at(file, prefixes_of(self.export), revision))
        if revision:
            _require_revision(
                revision,
                file.compacted_revision(),
                max(file.newest_revision, file.compacted_revision()),
                file.name,
            )
        return revision or file.newest_revision

    async def read_cluster(self, source: ClusterScan) -> int:
        """Read a running etcd, and return the revision. Raises InvalidInput and EtcdError."""
        root = self.export.keyspace.root
        member = await MemberKeyReader.find(source.cluster, root, source.timeout)
        ranges = RangeReader(member.client, timeout=source.timeout)
        revision = await self._choose_revision(member) or member.newest
        _require_revision(
            revision, await oldest_revision(ranges, root, member.newest), member.newest, "etcd"
        )
        try:
            spans = await live_spans(self.export, ranges, revision)
            progress = ScanProgress(spans, revisions=[revision])
            async with show_scan_progress(progress):
                await source.scanner.feed(progress, self.export.take, exact=True)
        except RevisionCompacted as error:
            raise RevisionCompacted(
                f"revision {revision} was compacted while it was read: export from a snapshot with --file"
            ) from error
        return revision

    async def _choose_revision(self, reader: KeyReader) -> int:
        """Return the revision to export, or 0 for the newest. Raises InvalidInput."""
        location = self.deleted
        if location is None:
            return self.revision or 0
        namespaces = await self._possible_namespaces(reader, location)
        if isinstance(reader, MemberKeyReader):
            reader = replace(reader, max_reads=reader.max_reads // len(namespaces))
        advice = "If they are right, use an older snapshot"
        found: dict[str, int] = {}
        for namespace in namespaces:
            key = self.export.keyspace.key(replace(location, namespace=namespace))
            try:
                with show_activity("searching for the deletion"):
                    revision = await before_deletion(reader.revisions(key), self.plaintext)
            except SearchLimitReached as limit:
                advice = str(limit)
                # The next namespace may have another object of this name, which must not take its place.
                if namespace:
                    break
            else:
                if revision and not namespace:
                    return revision
                if revision:
                    found[namespace] = revision
        name = f"{resource_display_name(location.group, location.resource)}/{location.name}"
        if len(found) > 1:
            choices = format_list(f"--revision={at} for {each}" for each, at in found.items())
            raise InvalidInput(
                "--before-deletion",
                f"{name} was deleted in several namespaces. Export each namespace alone, or give one of these "
                f"flags instead: {choices}",
            )
        if not found:
            raise InvalidInput(
                "--before-deletion",
                f"no revision from before a deletion of {name} was found. Check the name and --namespace. "
                f"{advice}",
            )
        return found.popitem()[1]

    async def _possible_namespaces(self, reader: KeyReader, location: Location) -> tuple[str, ...]:
        """Return the namespaces in which the deleted object may have been. "" stands for none."""
        keyspace = self.export.keyspace
        selected = self.export.selection.namespaces or ("default",)
        # Any other object of the resource shows whether it has namespaces.
        other = await reader.any_key(keyspace.prefix(location.group, location.resource))
        other_location = keyspace.locate(other.key) if other else None
        if other_location is None:
            return ("", *selected)
        return selected if other_location.namespace else ("",)


def _require_revision(revision: int, oldest: int, newest: int, source: str) -> None:
    if not oldest <= revision <= newest:
        fault = "is compacted" if revision < oldest else "does not exist"
        raise InvalidInput(
            "", f"revision {revision} {fault}: {source} has revisions {max(oldest, 1)} to {newest}"
        )
