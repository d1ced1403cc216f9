"""Has the flags of one `storage purge`, and counts the objects that they select.

The command builds a `PurgeRequest`, and hands it to `by_api` or `in_etcd`. The *count* is a scan of etcd that
finds the objects before anything is deleted. Their *dependents* are the objects that they own, which
Kubernetes' garbage collector deletes with them. `OwnersAndDependents` collects those.

A selected object can stay for two reasons:

- It is *kept*: --disposable (`selection.disposable`) deletes only objects whose deletion is known to set
  nothing off. `result.not_disposable` counts the others, by reason.
- It is *spared*: it has finished, but its controller or a dependent is not known to have.

A *rescue* makes a full etcd accept writes again: it drops history, defragments, and disarms NOSPACE.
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
    """The flags of a purge, and its `result`, which the count and the deletions fill in.

    `resource` is the group and the plural. `scope` has the keys to scan. `history` is the seconds that a
    compaction keeps, or None if none is allowed. `style` is the output format.
    """

    resource: tuple[str, str]
    namespace: str
    connection: ConnectionOptions
    scope: ScanOptions
    selection: Selection
    history: float | None
    yes: bool
    style: str
    result: PurgeReport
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
        is_plain = self.yes and not (self.result.dry_run or self.result.in_etcd)
        return not is_plain or self.selection.disposable or self._spares_owners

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
        scope = self.scope
        result = self.result
        progress = ScanProgress(scope.key_ranges)
        if self.namespace and not selection.namespaced:
            fault = f"cannot be used: {result.resource} are in no namespace"
            raise InvalidInput("--namespace", fault)
        if self.lacks_namespace(namespaced=selection.namespaced) and not result.dry_run:
            raise InvalidInput(
                "--namespace",
                f"is needed to delete {result.resource}. For every namespace, give --all-namespaces. "
                "--dry-run shows which namespaces have them",
            )
        matcher = Matcher(etcd.cluster, etcd.timeout, scope.object_reader, selection)
        relatives = OwnersAndDependents(
            kind,
            self.namespace,
            scope.object_reader,
            read_from_any(etcd.cluster, etcd.timeout),
            namespaced=selection.namespaced,
            creator=selection.creator,
        )
        relatives_at = None
        if self.has_preview and self.resource != EVENTS:
            relatives_at = await self._read_others(etcd, relatives)
        if self._spares_owners:
            matcher.owners_of_unfinished = relatives.owners_of_unfinished()
        count = SelectionCount(matcher, relatives, relatives_at, values_are_read, result.in_etcd)
        count.with_labels = result.dry_run and self.is_for_people
        async with show_scan_progress(progress, "counting: "):
            # Python's garbage collector would slow the scan down.
            with collecting_less():
                await count.read(etcd.scanner, progress)
        self._record(count)
        left_out = result.spared + result.written_since + result.encrypted + result.damaged
        if not (result.matched or left_out):
            result.no_match = await self._why_none_matches(etcd, count)
        return count

    async def _read_others(self, etcd: ClusterScan, relatives: OwnersAndDependents) -> int:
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

    def _record(self, count: SelectionCount) -> None:
        """Copy the count's numbers into `result`, and warn of selected objects that may still run."""
        result = self.result
        kept = count.not_disposable
        # If it is not known how this kind finishes, a field selector is the user's definition of that.
        if count.possibly_running_count and (
            can_finish(*self.resource) or not self.selection.fields
        ):
            warning = f"warning: {count.possibly_running_count} of these {count.to_delete.count} may still run"
            if count.possibly_running_count < count.to_delete.count:
                warning += ". --finished leaves them out"
            console.print_note(warning)
        result.matched = count.to_delete.count + count.with_finalizers + kept.objects.count
        result.with_finalizers = count.with_finalizers
        result.spared = count.matcher.still_needed_count
        result.written_since = count.matcher.filter.written_since
        result.encrypted = count.matcher.filter.encrypted
        result.damaged = count.matcher.filter.damaged
        result.not_disposable = [
            Staying(
                each.reason, each.about, str(each), number, namespaced_name(kept.examples[each])
            )
            for each, number in kept.count_by_objection.most_common()
        ]
        self.name_examples(count.to_delete)

    async def _why_none_matches(self, etcd: ClusterScan, count: SelectionCount) -> str:
        """Return a sentence that names the flag that has excluded the last objects."""
        # `count_by_unmet_flag` counts, by flag, the objects that it has excluded.
        unmet = count.matcher.filter.count_by_unmet_flag
        flag = next((each for each in reversed(CONDITION_FLAGS) if unmet[each]), "")
        if flag:
            return f"{flag} leaves none of {unmet[flag]}."
        read = read_from_any(etcd.cluster, etcd.timeout)
        # These two flags have narrowed the scan itself, so count the keys that it has not read.
        folder = self.scope.keyspace.prefix(*self.resource)
        wider = {"--name-prefix": folder + f"{self.namespace}/".encode(), "--namespace": folder}
        for flag, prefix in wider.items() if self.namespace else ():
            if number := (await read(prefix, prefix_end(prefix), count_only=True)).count:
                return f"{flag} leaves none of {number}."
        return f"this etcd has none below {printable_text(folder)}."

    def advise_rescue(self) -> None:
        """Advise a rescue, because deletions alone do not end NOSPACE."""
        rescue = f"etcdmaint rescue {self.connection.flags}".rstrip()
        console.print_note(f"etcd takes no writes yet. After the last purge, run `{rescue}`")

    def examples(self, found: ObjectsToDelete) -> dict[Location, int]:
        """Return the locations of the first few objects, each with its revision."""
        locate = self.scope.keyspace.locate
        return {at: revision for revision, key, *_ in found.examples if (at := locate(key))}

    def name_examples(self, found: ObjectsToDelete) -> None:
        """Put the names of the first few objects into `result`."""
        self.result.examples = list(map(namespaced_name, self.examples(found)))
