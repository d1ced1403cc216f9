"""Counts the objects that a purge selects, before the command asks whether to delete them.

There can be millions. So each is reduced to a *row*: a plain tuple with only what its deletion, the summary and
the rules for room need. Rows are stored compressed. `storage purge` runs one `SelectionCount`.

An object is *disposable* if its deletion is known to set nothing off, and an *objection* says why it is not.
Its *outline* is its metadata and whether it has finished, or None if it was not read. Its *dependents* name it
as their owner, so the garbage collector deletes them with it.
"""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field
from itertools import chain, islice
from typing import Final

from etcdmaint.compression.resources import Keyspace, Location
from etcdmaint.purge.label_counts import LabelCounts, Labels
from etcdmaint.purge.last_write import LATELY_SECONDS, classify_last_write
from etcdmaint.purge.matcher import Matcher
from etcdmaint.purge.safety.disposable import Objection, ObjectionReason, who_may_create_it_again
from etcdmaint.purge.safety.relatives import OwnersAndDependents
from etcdmaint.purge.selection import PurgeMatch, tombstone_bytes
from etcdmaint.storage.packed_rows import PackedRows
from etcdmaint.storage.scan import Scanner, ScanProgress

MAX_EXAMPLES: Final = 3
AGE_LIMITS_SECONDS: Final = (3600, 86_400, 7 * 86_400, 30 * 86_400)
"""The seconds at which one group of ages ends, and the next begins."""
_ROWS_AT_ONCE: Final = 1000

ObjectDescription = tuple[str, str, int, tuple[str, ...], str, int, Labels]
"""What the summary shows of an object.

In order: the word with which it has finished, its state, its index in AGES, its finalizers, who may create it
again, its `classify_last_write`, and its labels if they are wanted.
"""
ObjectRow = tuple[int, bytes, int, int, int, ObjectDescription | None]
"""In order: an object's revision, key, stored bytes, decoded bytes, written bytes, and description.

The written bytes are what etcd's file gains if the API server writes the object again to delete it, with the
record of its removal. They are 0 if it is not written again, and UNKNOWN if that is not known. The description
is None if the object was not read.
"""
UNKNOWN: Final = -1


def row_of(match: PurgeMatch, now: float = 0.0, *, with_labels: bool = False) -> ObjectRow:
    """Return the row of a selected object. Its age is counted at the Unix time `now`."""
    entry = match.entry
    is_written = match.is_rewritten_on_deletion
    written = UNKNOWN if is_written is None else is_written and match.written_bytes
    description = None
    if outline := match.deletion_metadata:
        age = (
            bisect_right(AGE_LIMITS_SECONDS, now - outline.created_at)
            if outline.created_at
            else UNKNOWN
        )
        recreator = who_may_create_it_again(match.location, outline)
        labels = outline.labels.items() if with_labels else ()
        text_labels = tuple(
            (name, value) for name, value in labels if type(name) is type(value) is str
        )
        description = (
            outline.final_state,
            outline.state_selector,
            age,
            outline.finalizers,
            recreator,
            classify_last_write(entry, outline, now - LATELY_SECONDS),
            text_labels,
        )
    decoded = len(match.plaintext or b"")
    return entry.mod_revision, entry.key, len(entry.value), decoded, written, description


@dataclass(slots=True)
class ObjectsToDelete:
    """Objects that are to be deleted, and their sums in bytes. `examples` are the first of the `rows`."""

    rows: PackedRows = field(default_factory=PackedRows)
    examples: list[ObjectRow] = field(default_factory=list)
    count: int = 0
    key_bytes: int = 0
    stored_bytes: int = 0
    decoded_bytes: int = 0
    tombstone_bytes: int = 0
    rewritten_count: int = 0
    """How many of them the API server writes again."""
    descriptions: Counter[ObjectDescription | None] = field(default_factory=Counter)
    """These have no labels, in which all objects may differ."""
    count_by_key_folder: Counter[bytes] = field(default_factory=Counter)
    """How many keys begin alike up to their last slash, which follows the namespace."""

    def add(self, rows: Sequence[ObjectRow], *, keep: bool = True) -> None:
        """Count these objects. With `keep`, also store their rows."""
        if not rows:
            return
        _, keys, stored, decoded, written, descriptions = zip(*rows, strict=True)
        # Drop the labels, which are the last part.
        self.descriptions.update(each and (*each[:-1], ()) for each in descriptions)
        self.count_by_key_folder.update(key.rpartition(b"/")[0] for key in keys)
        self.examples += rows[: MAX_EXAMPLES - len(self.examples)]
        self.count += len(rows)
        self.key_bytes += sum(map(len, keys))
        self.stored_bytes += sum(stored)
        self.decoded_bytes += sum(decoded)
        self.tombstone_bytes += sum(map(tombstone_bytes, map(len, keys)))
        self.rewritten_count += len(rows) - written.count(0) - written.count(UNKNOWN)
        if keep:
            self.rows.extend(rows)

    def locations(self, keyspace: Keyspace) -> Iterator[Location]:
        """Yield the objects whose rows were kept."""
        yield from filter(None, (keyspace.locate(row[1]) for row in self.rows))


def count_labels(to_delete: Iterable[ObjectsToDelete]) -> LabelCounts:
    """Count the labels of the objects whose rows were kept, and that could be read."""
    counts = LabelCounts()
    for *_, description in chain.from_iterable(objects.rows for objects in to_delete):
        if description:
            counts.add(description[-1])
    return counts


@dataclass(slots=True)
class NonDisposableObjects:
    """The selected objects that are not disposable: how many for each objection, and one of those."""

    count_by_objection: Counter[Objection] = field(default_factory=Counter)
    examples: dict[Objection, Location] = field(default_factory=dict)
    objects: ObjectsToDelete = field(default_factory=ObjectsToDelete)

    def add(self, location: Location, row: ObjectRow, objection: Objection) -> None:
        """Count an object that stays because of this objection."""
        self.count_by_objection[objection] += 1
        self.examples.setdefault(objection, location)
        self.objects.add([row])


@dataclass(slots=True)
class SelectionCount:
    """One scan of a selection's keys. Afterwards `to_delete` has the objects to delete, and `not_disposable`
    those that stay.

    Rows are stored only if `values_are_read`. For a deletion `in_etcd`, objects with finalizers are left out,
    and counted in `with_finalizers`. `possibly_running_count` counts the objects to delete that may
    still be running.
    `relatives` has been given the objects of other resources as of the revision `relatives_revision`,
    or none if that is None.
    """

    matcher: Matcher
    relatives: OwnersAndDependents
    relatives_revision: int | None
    values_are_read: bool = True
    in_etcd: bool = False
    to_delete: ObjectsToDelete = field(default_factory=ObjectsToDelete)
    not_disposable: NonDisposableObjects = field(default_factory=NonDisposableObjects)
    with_finalizers: int = 0
    possibly_running_count: int = 0
    revision: int = 0
    """The revision at which the scan began."""
    with_labels: bool = False
    """Whether the rows have the objects' labels."""

    async def read(self, scanner: Scanner, progress: ScanProgress) -> None:
        """Count all that is left of a scan. Raises what the scanner raises, and KmsUnavailable."""
        selection = self.matcher.filter.selection
        now = selection.now.timestamp()
        # An object of this resource can be a dependent too, so `relatives` gets each one, selected or not.
        if self.relatives_revision is not None:
            self.matcher.filter.on_read = self.relatives.add_purged_object
        async with aclosing(scanner.chunks(progress)) as chunks:
            async for chunk in chunks:
                matches = await self.matcher.matches(chunk.entries)
                if selection.disposable:
                    matches = await self._disposable(matches)
                else:
                    matches = self._deletable(matches)
                rows = [row_of(each, now, with_labels=self.with_labels) for each in matches]
                self.to_delete.add(rows, keep=self.values_are_read)
        self.revision = progress.revisions[0]
        are_secrets = self.relatives.kind == "Secret"
        if selection.disposable and (self.relatives.may_have_dependents or are_secrets):
            self._keep_what_others_need()

    def _deletable(self, matches: list[PurgeMatch]) -> list[PurgeMatch]:
        """Return the matches to delete without `--disposable`, and update the two counts."""
        if self.in_etcd:
            self.with_finalizers += len(matches)
            # No finalizer runs at a deletion in etcd. An object that cannot be read may have one.
            matches = [
                m for m in matches if m.deletion_metadata and not m.deletion_metadata.finalizers
            ]
            self.with_finalizers -= len(matches)
        self.possibly_running_count += sum(
            m.deletion_metadata.may_be_running for m in matches if m.deletion_metadata
        )
        return matches

    async def _disposable(self, matches: list[PurgeMatch]) -> list[PurgeMatch]:
        """Return the disposable matches, and add the others to `not_disposable`.

        Dependents are not checked yet.
        """
        objects = [(each.location, each.deletion_metadata) for each in matches]
        objections = await self.relatives.objections(objects, in_etcd=self.in_etcd)
        disposable = []
        for match, objection in zip(matches, objections, strict=True):
            # It may own what did not exist yet when the dependents were read.
            is_newer = (
                self.relatives_revision is not None
                and match.entry.mod_revision > self.relatives_revision
            )
            if objection or is_newer:
                self.not_disposable.add(
                    match.location, row_of(match), objection or Objection(ObjectionReason.CHANGED)
                )
            else:
                disposable.append(match)
        return disposable

    def _keep_what_others_need(self) -> None:
        """Move from `to_delete` to `not_disposable` what a Helm release needs, and the objects whose dependents
        must stay.

        The deployed revision or a dependent can have a later key, so this has to wait for the end of the scan.
        """
        rows = self.to_delete.rows.drain()
        self.to_delete = ObjectsToDelete()
        while block := list(islice(rows, _ROWS_AT_ONCE)):
            disposable = []
            for row in block:
                at = self.matcher.filter.object_reader.keyspace.locate(row[1])
                assert at is not None
                objection = self.relatives.helm_releases.objection(at)
                if objection := objection or self.relatives.objection_of_dependents(at):
                    self.not_disposable.add(at, row, objection)
                else:
                    disposable.append(row)
            self.to_delete.add(disposable)
