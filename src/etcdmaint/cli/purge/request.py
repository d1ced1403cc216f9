"""Holds the flags of one `storage purge`, and counts the objects that they select.

A purge can delete millions of objects, so it first scans etcd, to show the user what would go. That includes
the objects' dependents (those that name them in ownerReferences), because Kubernetes' garbage collector deletes
these too. Both ways to delete, `by_api` and `in_etcd`, begin with `PurgeRequest.count`.

Two flags leave selected objects in place. --disposable deletes only those whose deletion is known to set
nothing off. --finished spares a finished object if its controller or a dependent may still run.
"""

from __future__ import annotations

from dataclasses import dataclass

from etcdmaint.cli import console
from etcdmaint.cli.purge.result import NAME_FORMAT, PurgeReport, namespaced_name
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.file_input import collecting_less
from etcdmaint.cli.source.scanning import ClusterScan, ScanOptions, show_scan_progress
from etcdmaint.compression.resources import Location, printable_text
from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.types import prefix_end
from etcdmaint.objects.finished import can_finish
from etcdmaint.purge.count import ObjectsToDelete, SelectionCount
from etcdmaint.purge.definitions import read_from_any
from etcdmaint.purge.matcher import Matcher
from etcdmaint.purge.outline import is_custom
from etcdmaint.purge.result import Staying
from etcdmaint.purge.safety.deletable import EVENTS
from etcdmaint.purge.safety.relatives import OwnersAndDependents
from etcdmaint.purge.selection import CONDITION_FLAGS, Selection
from etcdmaint.storage.scan import ScanProgress


@dataclass(frozen=True, slots=True)
class PurgeRequest:
    """The flags of a purge, and the report that it prints at its end."""

    resource: tuple[str, str]
    """The API group and the plural."""
    namespace: str
    connection: ConnectionOptions
    scope: ScanOptions
    selection: Selection
    """The flags that test each object, such as --older-than and --selector."""
    history: float | None
    """How many seconds of history a compaction keeps, if the purge needs one. None forbids compactions."""
    yes: bool
    style: str
    """The output format."""
    result: PurgeReport
    """The report. `count` fills in what was found, and the deletions add what became of it."""
    all_namespaces: bool = False

    def lacks_namespace(self, *, namespaced: bool) -> bool:
        """Whether a deletion could take needed objects from namespaces that the user has not asked for.

        The kubeconfig's namespace is no default: --in-etcd has none, and a pasted command would depend on it.
        """
        is_harmless = self.resource == EVENTS or self.selection.disposable
        return namespaced and not (self.namespace or self.all_namespaces or is_harmless)

    @property
    def is_for_people(self) -> bool:
        """Whether the output format is sentences, and not JSON, YAML or a list of names."""
        return self.style not in (console.JSON, console.YAML, NAME_FORMAT)

    @property
    def has_preview(self) -> bool:
        """Whether the count reads the dependents, and describes the objects.

        A plain purge with --yes, as a script runs it, needs neither.
        """
        asks_first = not self.yes
        return (
            asks_first
            or self.result.dry_run
            or self.result.in_etcd
            or self.selection.disposable
            or self._spares_owners
        )

    @property
    def _spares_owners(self) -> bool:
        """Whether finished custom resources stay if they own something that has not finished.

        The garbage collector would delete such a dependent, although it still runs.
        """
        selection = self.selection
        return selection.finished and not selection.disposable and is_custom(*self.resource)

    async def count(
        self, etcd: ClusterScan, selection: Selection, kind: str, *, values_are_read: bool = True
    ) -> SelectionCount:
        """Scan etcd for the selected objects, record their numbers in `result`, and return the count.

        `selection` is `self.selection`, completed with the current time and with whether the resource has
        namespaces. Without `values_are_read`, `etcd` returns only keys.

        Raises InvalidInput if --namespace is given for a resource without namespaces, or if a deletion
        lacks it.
        """
        self._check_namespace(namespaced=selection.namespaced)
        count = await self._prepare_count(etcd, selection, kind, values_are_read=values_are_read)
        progress = ScanProgress(self.scope.key_ranges)
        async with show_scan_progress(progress, "counting: "):
            # Python's garbage collector would slow the scan down.
            with collecting_less():
                await count.read(etcd.scanner, progress)
        self._warn_of_running_objects(count)
        self._record(count)
        result = self.result
        left_out = result.spared + result.written_since + result.encrypted + result.damaged
        if not (result.matched or left_out):
            result.no_match = await self._why_none_matches(etcd, count)
        return count

    def _check_namespace(self, *, namespaced: bool) -> None:
        result = self.result
        if self.namespace and not namespaced:
            fault = f"cannot be used: {result.resource} are in no namespace"
            raise InvalidInput("--namespace", fault)
        if self.lacks_namespace(namespaced=namespaced) and not result.dry_run:
            raise InvalidInput(
                "--namespace",
                f"is needed to delete {result.resource}. For every namespace, give --all-namespaces. "
                "--dry-run shows which namespaces have them",
            )

    async def _prepare_count(
        self, etcd: ClusterScan, selection: Selection, kind: str, *, values_are_read: bool
    ) -> SelectionCount:
        """Return an empty count, after reading the dependents if it needs them.

        The count asks its `matcher` whether an object is selected, and its `relatives` who owns the object and
        what the object owns.
        """
        matcher = Matcher(etcd.cluster, etcd.timeout, self.scope.object_reader, selection)
        relatives = OwnersAndDependents(
            kind,
            self.namespace,
            self.scope.object_reader,
            read_from_any(etcd.cluster, etcd.timeout),
            namespaced=selection.namespaced,
            creator=selection.creator,
        )
        relatives_revision = None
        if self.has_preview and self.resource != EVENTS:
            relatives_revision = await self._read_dependents(etcd, relatives)
        if self._spares_owners:
            matcher.owners_of_unfinished = relatives.owners_of_unfinished()
        return SelectionCount(
            matcher,
            relatives,
            relatives_revision,
            values_are_read=values_are_read,
            in_etcd=self.result.in_etcd,
            # A dry run suggests labels by which to narrow the selection.
            with_labels=self.result.dry_run and self.is_for_people,
        )

    async def _read_dependents(self, etcd: ClusterScan, relatives: OwnersAndDependents) -> int:
        """Scan the other keys for dependents. Return the revision up to which all of them are known."""
        read = read_from_any(etcd.cluster, etcd.timeout)
        revision = (await read(self.scope.keyspace.root)).header.revision
        if spans := await relatives.spans_of_possible_dependents(*self.scope.key_ranges):
            progress = ScanProgress(spans)
            async with show_scan_progress(progress, "looking for dependents: "):
                await etcd.feed(progress, relatives.add_entries)
        # The scan may have met a dependent before its owner. Connect those now.
        relatives.link_indirect_dependents()
        return revision

    def _warn_of_running_objects(self, count: SelectionCount) -> None:
        """Warn if objects to delete may still run."""
        # If we do not know how this kind finishes, a field selector is the user's definition of that.
        user_defines_finished = self.selection.fields and not can_finish(*self.resource)
        if not count.possibly_running_count or user_defines_finished:
            return
        warning = f"warning: {count.possibly_running_count} of these {count.to_delete.count} may still run"
        if count.possibly_running_count < count.to_delete.count:
            warning += ". --finished leaves them out"
        console.print_note(warning)

    def _record(self, count: SelectionCount) -> None:
        """Copy into `result` how many objects match, and how many stay for each reason."""
        result = self.result
        not_disposable = count.not_disposable
        flag_filter = count.matcher.filter
        result.matched = (
            count.to_delete.count + count.with_finalizers + not_disposable.objects.count
        )
        result.with_finalizers = count.with_finalizers
        result.spared = count.matcher.still_needed_count
        result.written_since = flag_filter.written_since
        result.encrypted = flag_filter.encrypted
        result.damaged = flag_filter.damaged
        # One row for each reason why objects are not disposable, the commonest first.
        result.not_disposable = [
            Staying(
                reason=objection.reason,
                about=objection.about,
                message=str(objection),
                objects=number,
                example=namespaced_name(not_disposable.examples[objection]),
            )
            for objection, number in not_disposable.count_by_objection.most_common()
        ]
        self.name_examples(count.to_delete)

    async def _why_none_matches(self, etcd: ClusterScan, count: SelectionCount) -> str:
        """Return a sentence that names the flag that has excluded the last objects."""
        excluded_by_flag = count.matcher.filter.count_by_unmet_flag
        for flag in reversed(CONDITION_FLAGS):
            if excluded_by_flag[flag]:
                return f"{flag} leaves none of {excluded_by_flag[flag]}."
        resource_prefix = self.scope.keyspace.prefix(*self.resource)
        if self.namespace:
            # These two flags have narrowed the scan itself, so count the keys that it would read without each.
            read = read_from_any(etcd.cluster, etcd.timeout)
            prefix_without_flag = {
                "--name-prefix": resource_prefix + f"{self.namespace}/".encode(),
                "--namespace": resource_prefix,
            }
            for flag, prefix in prefix_without_flag.items():
                if number := (await read(prefix, prefix_end(prefix), count_only=True)).count:
                    return f"{flag} leaves none of {number}."
        return f"this etcd has none below {printable_text(resource_prefix)}."

    def advise_rescue(self) -> None:
        """Advise `etcdmaint rescue`, because deletions alone neither shrink etcd's file nor disarm NOSPACE."""
        rescue = f"etcdmaint rescue {self.connection.flags}".rstrip()
        console.print_note(f"etcd takes no writes yet. After the last purge, run `{rescue}`")

    def examples(self, found: ObjectsToDelete) -> dict[Location, int]:
        """Return the locations of the first few objects, each with its revision."""
        locate = self.scope.keyspace.locate
        return {at: revision for revision, key, *_ in found.examples if (at := locate(key))}

    def name_examples(self, found: ObjectsToDelete) -> None:
        """Put the names of the first few objects into `result`."""
        self.result.examples = list(map(namespaced_name, self.examples(found)))
