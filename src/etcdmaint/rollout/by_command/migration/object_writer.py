"""Writes the objects of one resource again with the user's rights, and lists those that stay as they are.

The API server stores an object in the form that its compression policy wants, but only when the object is
written. So a migration writes each object without changing it. Even such a write can alter the content, for
example by dropping a field that the CRD has lost. `CheckedWrite` sends the request, after checking for that
with a dry run. This file retries it, and decides what each failure means for the migration.

The caller passes a portion of the objects at a time, and measures etcd's free space between portions.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from etcdmaint.api.names import Resource
from etcdmaint.errors import CommandFailed, KubeError
from etcdmaint.etcd.cluster import ask_any_voter
from etcdmaint.etcd.command_connection import Reporter
from etcdmaint.etcd.types import KeyValue
from etcdmaint.keyspace import Location, printable_text
from etcdmaint.kube.client import Conflict, NotFound, Unavailable, conversion_failure
from etcdmaint.objects import decoding
from etcdmaint.objects.definition import CrdVersions
from etcdmaint.objects.paths import Document
from etcdmaint.rollout.by_command.control_plane import ControlPlane
from etcdmaint.rollout.migration.by_api import (
    is_webhook_failure,
    read_crd,
    retry_while_unavailable,
)
from etcdmaint.rollout.migration.checked_write import ChangedByWrite, CheckedWrite, WouldChange
from etcdmaint.rollout.plan import PendingValue
from etcdmaint.storage.reading import ClusterScan
from etcdmaint.storage.scan import TRANSIENT_ERRORS

_CONCURRENT_WRITES: Final = 4
_MAX_LISTED: Final = 100
# After so many writes without an answer, no more are tried. Each of them was retried for two minutes.
_MAX_UNANSWERED_IN_A_ROW: Final = 4
_UNREADABLE_REASON: Final = (
    "the stored value cannot be read, and may have a field that the CRD has lost. Give the keys with "
    "--encryption-config, or add --accept-changes"
)


@dataclass(slots=True)
class LeftObjects:
    """The keys of the objects that were not rewritten, each with the reason.

    `would_change` says that --accept-changes writes some of them.
    """

    reasons: dict[bytes, str] = field(default_factory=dict)
    would_change: bool = False

    @property
    def count(self) -> int:
        """How many objects are left."""
        return len(self.reasons)

    def report(self, resource: str, reporter: Reporter) -> None:
        """List the objects."""
        reporter.print_line(f"These {resource} were not rewritten:")
        for key in sorted(self.reasons)[:_MAX_LISTED]:
            reporter.print_line(f"- {printable_text(key)}: {self.reasons[key]}")
        if self.count > _MAX_LISTED:
            reporter.print_line(f"- and {self.count - _MAX_LISTED} more")
        if self.would_change:
            reporter.print_line(
                "--accept-changes writes objects without these checks. What that removes is lost."
            )


@dataclass(slots=True)
class PortionOutcome:
    """Which objects of a portion have a new revision in etcd. The caller estimates the used space by this."""

    replaced: set[bytes] = field(default_factory=set)
    """The keys for which our write has stored a new revision."""
    maybe_newer: int = 0
    """How many other objects may have one: another client wrote or deleted them, or our write got no answer."""


class ObjectWriter:
    """Writes objects of one resource, one portion at a time."""

    def __init__(
        self, plane: ControlPlane, etcd: ClusterScan, resource: Resource, *, accept_changes: bool
    ) -> None:
        self._plane = plane
        self._etcd = etcd
        self._resource = resource
        self._accept_changes = accept_changes
        self._unanswered_in_a_row = 0
        self._has_noted_retry = False
        self.processed = 0
        """How many objects of all portions were dealt with, whether written or not."""
        self.left = LeftObjects()
        """The objects of all portions that were skipped, or whose write failed."""
        self.last_portion = PortionOutcome()

    async def write(self, values: Sequence[PendingValue]) -> None:
        """Write one portion. Raises KubeError, and CommandFailed if a write has changed an object."""
        self._has_noted_retry = False
        self.last_portion = PortionOutcome()
        # The storage version may change during a long migration.
        definition = await retry_while_unavailable(
            lambda: read_crd(self._plane.api, self._resource), self._note_retry
        )
        # The tasks share this iterator, so each value is taken by one of them.
        remaining = iter(values)

        async def write_remaining() -> None:
            for value in remaining:
                if location := self._plane.scope.keyspace.locate(value.key):
                    await self._write_or_list(value, location, definition)
                self.processed += 1

        async with asyncio.TaskGroup() as group:
            for _ in range(_CONCURRENT_WRITES):
                group.create_task(write_remaining())

    async def _write_or_list(
        self, value: PendingValue, location: Location, definition: CrdVersions | None
    ) -> None:
        """Write one object, with retries. If that fails, add it to `left` with the reason."""
        if self._unanswered_in_a_row >= _MAX_UNANSWERED_IN_A_ROW:
            self.left.reasons[value.key] = "not tried, because earlier writes got no answer"
            return
        try:
            await retry_while_unavailable(
                lambda: self._write_once(value, location, definition), self._note_retry
            )
        except ChangedByWrite as error:
            # The dry run has missed a change, which is now stored. Stop before more objects are altered.
            raise CommandFailed(
                f"the migration has stopped, because it has changed {printable_text(value.key)}: {error}"
            ) from None
        except (WouldChange, KubeError) as error:
            # A check has prevented the write, or the request has failed. Go on with the other objects.
            self._skip(value.key, conversion_failure(error) or str(error))
            self.left.would_change |= isinstance(error, WouldChange)
            # If only a webhook is down, the API server has answered, and has stored nothing.
            got_no_answer = isinstance(error, Unavailable) and not is_webhook_failure(error)
            if got_no_answer:
                # The write may have been stored although it got no answer.
                self._unanswered_in_a_row += 1
                self.last_portion.maybe_newer += 1
                return
        self._unanswered_in_a_row = 0

    def _skip(self, key: bytes, reason: str) -> None:
        """Note an object that was not rewritten. Print the first at once, because the list comes much later."""
        if not self.left.count:
            self._plane.reporter.print_note(f"skipping {printable_text(key)}: {reason}")
            self._plane.reporter.print_note(
                "the migration goes on, and lists the skipped objects at its end"
            )
        self.left.reasons[key] = reason

    async def _write_once(
        self, value: PendingValue, location: Location, definition: CrdVersions | None
    ) -> None:
        """Make one attempt to write the object. `definition` is its CRD, if it is a custom resource."""
        stored = None
        if definition:
            # Only the value in etcd shows the fields that the CRD has lost, and that a write would drop.
            entry = await self._read_if_same_revision(value)
            if entry is None:
                self.last_portion.maybe_newer += 1
                return
            stored = await asyncio.to_thread(self._decode, entry)
            # A CRD that was never edited has pruned every object with the schema that it has now.
            if stored is None and definition.spec_was_edited and not self._accept_changes:
                raise WouldChange(_UNREADABLE_REASON)
        write = CheckedWrite(
            api=self._plane.api,
            resource=self._resource,
            definition=definition,
            location=location,
            revision=value.revision,
            stored_document=stored,
        )
        try:
            has_new_revision = await write.run(accept_changes=self._accept_changes)
            if has_new_revision:
                self.last_portion.replaced.add(value.key)
        except Conflict, NotFound:
            # Usually another client has written or deleted the object. But admission also answers so, for
            # example if the Namespace is gone. If etcd still has the old revision, the write was refused.
            if await self._read_if_same_revision(value):
                raise
            self.last_portion.maybe_newer += 1

    async def _read_if_same_revision(self, value: PendingValue) -> KeyValue | None:
        """Read the value from etcd; None if another client has written or deleted it."""
        try:
            _, answer = await ask_any_voter(
                self._etcd.cluster, lambda member: member.range(value.key)
            )
        except TRANSIENT_ERRORS as error:
            raise Unavailable(f"etcd did not answer: {error}") from error
        return next((kv for kv in answer.kvs if kv.mod_revision == value.revision), None)

    def _decode(self, entry: KeyValue) -> Document | None:
        """Return the stored object as a document, or None if it cannot be decrypted or decoded."""
        plaintext = self._plane.scope.object_reader.plaintext(entry)
        decoded = decoding.decode(plaintext) if plaintext else None
        return decoded.with_yaml_parsed().document if decoded else None

    def _note_retry(self, error: Exception) -> None:
        """Say that requests are retried, once in each portion."""
        if not self._has_noted_retry:
            self._has_noted_retry = True
            self._plane.reporter.print_note(f"trying again for two minutes: {error}")
