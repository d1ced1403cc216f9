"""Shows what a purge has selected, what stays, and what the deletion sets off.

`by_api` and `in_etcd` print this preview before their question, or as the result of a dry run.

With --disposable, only objects whose deletion is known to set nothing off are deleted. The others are *kept*.
`RULE_BY_RESOURCE` describes the kinds that this flag knows. *Dependents* are the objects that the
selected ones own.
"""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from etcdmaint.cli import console
from etcdmaint.cli.purge.request import PurgeRequest
from etcdmaint.cli.purge.result import NAME_FORMAT, namespaced_name
from etcdmaint.compression.resources import Location, resource_display_name
from etcdmaint.purge.count import UNKNOWN, ObjectsToDelete, SelectionCount, count_labels
from etcdmaint.purge.deletion.compaction_count import CompactionCount
from etcdmaint.purge.label_counts import LabelBreakdown
from etcdmaint.purge.last_write import CREATED_LATELY, NOT_DATED, UPDATED_LATELY, WRITTEN_EARLIER
from etcdmaint.purge.safety.disposable import RULE_BY_RESOURCE, SECRETS, ObjectionReason, Resource
from etcdmaint.quantities import format_count, format_list

# The keys are the age groups in the objects' descriptions. `count.AGE_LIMITS_SECONDS` has their bounds.
_AGES: Final = {
    0: "under an hour",
    1: "of 1 to 24 hours",
    2: "of 1 to 7 days",
    3: "of 7 to 30 days",
    4: "over 30 days",
    UNKNOWN: "not known",
}
_MAX_REASONS: Final = 3
_NO_STATE: Final = "without a phase or state"
_MAX_NAMESPACES: Final = 5


class Preview:
    """Describes the objects that a count has found. `going` are those that are to be deleted.

    The *count* is the scan of etcd that has found them. Its `relatives.count_dependents` returns, by
    resource, how many objects they own, and how many unreadable ones they may own.
    """

    def __init__(
        self, request: PurgeRequest, count: SelectionCount, going: Sequence[ObjectsToDelete]
    ) -> None:
        self._request = request
        self._result = request.result
        self._count = count
        self._going = going
        self._states = Counter[str]()
        self._selectors = Counter[str]()
        self._ages = Counter[int]()
        self._finalizers = Counter[str]()
        self._creators = Counter[str]()
        self._unread = 0
        self._writes = Counter[int]()
        # Objects with the same description were counted together. Unreadable ones have none.
        for description, number in (item for each in going for item in each.descriptions.items()):
            if description is None:
                self._unread += number
                continue
            # `ending` is the word with which the object has finished, if it has. `selector` is its state as
            # FIELD=VALUE.
            ending, selector, age, finalizers, creator, write, _ = description
            self._states[ending or selector.partition("=")[2] or _NO_STATE] += number
            self._selectors[selector] += number
            self._ages[age] += number
            self._writes[write] += number
            self._finalizers.update(dict.fromkeys(finalizers, number))
            self._creators[creator] += number
        del self._selectors[""]
        del self._creators[""]
        # Up to three labels by which the user could narrow the selection.
        self._labels = count_labels(going).best_dividing_labels() if count.with_labels else []

    def as_result(self) -> int:
        """Write the result of a dry run, or of a purge that can delete nothing. Return the exit code."""
        request = self._request
        result = self._result
        if request.style == NAME_FORMAT:
            self._list_names()
        elif request.is_for_people and request.has_preview:
            result.print_count()
            if result.to_delete:
                more = ", …" if result.to_delete > len(result.examples) else ""
                console.print_detail(f"Names: {', '.join(result.examples)}{more}")
            self._describe()
            result.print_other_outcomes()
            for line in self._next_steps():
                console.print_line(line)
        else:
            console.show(result, request.style)
        return result.exit_code

    def before_deletion(self) -> None:
        """Print what is about to be deleted. A script only gets a warning of unreadable objects."""
        request = self._request
        result = self._result
        # With --yes, a script is assumed, unless --in-etcd or --disposable is given.
        has_reader = not request.yes or result.in_etcd or request.selection.disposable
        if not (request.is_for_people and has_reader):
            if unread := self._count.relatives.unreadable_count:
                objects = format_count(unread, "object", "objects")
                console.print_note(f"warning: {objects} could not be read, and may be dependents")
            return
        result.announce(" in etcd itself" if result.in_etcd else "")
        self._describe()
        if staying := result.with_finalizers + result.with_dependents:
            console.print_detail(f"Kept: {staying} more with finalizers or dependents.")
        if result.spared:
            console.print_detail(
                f"Kept: {result.spared} more whose controller or dependent may run."
            )
        if result.written_since:
            console.print_detail(
                f"Kept: {result.written_since} more, written within --older-than or at an unknown time."
            )

    def _list_names(self) -> None:
        for location in self._locations(*self._going):
            console.print_line(namespaced_name(location))
        if self._result.no_match:
            console.print_note(f"nothing matches: {self._result.no_match}")
        if self._result.not_disposable_count:
            console.print_note(f"--disposable leaves out {self._result.not_disposable_count} more")
        for reason, number in self._result.failed.items():
            console.print_note(f"{number} cannot be deleted now: {reason}")

    def _describe(self) -> None:
        """Print the details of the objects to delete, and why --disposable keeps the others."""
        if self._result.to_delete:
            for line in (*self._what_is_selected(), *self._what_it_sets_off()):
                console.print_detail(line)
        staying = self._result.not_disposable
        for each in staying[:_MAX_REASONS]:
            objects = format_count(each.objects, "that is", "that are")
            console.print_detail(f"Kept: {objects} {each.message}, such as {each.example}.")
        if more := sum(each.objects for each in staying[_MAX_REASONS:]):
            console.print_detail(f"Kept: {more} for other reasons, which --dry-run -o yaml lists.")

    def _what_is_selected(self) -> Iterator[str]:
        """Yield the lines about the objects' namespaces, states, ages, last writes and labels."""
        request = self._request
        selection = request.selection
        # `needs_only_keys`: no flag tests the objects' values, such as their age, labels or state.
        if replace(selection, disposable=False).needs_only_keys and not selection.name_prefix:
            where = f"namespace {request.namespace}" if request.namespace else "the whole cluster"
            which = "all disposable" if selection.disposable else "all"
            yield f"No condition is given: this takes {which} {self._result.resource} in {where}."
        if not request.namespace and (namespaces := self._namespaces()):
            yield _describe_namespaces(namespaces)
        if self._states.keys() - {_NO_STATE}:
            yield f"State: {_format_counts(self._states, '{number} {name}')}."
        if self._ages.keys() - {UNKNOWN}:
            ages = (f"{self._ages[age]} {words}" for age, words in _AGES.items() if self._ages[age])
            yield f"Age: {', '.join(ages)}."
        # A write is no sign of use if the object is known to have served its purpose.
        if not selection.disposable:
            yield from self._what_was_written_lately()
        yield from map(_describe_label, self._labels)

    def _namespaces(self) -> Counter[str]:
        """Count the objects by namespace. That is empty for a resource without namespaces."""
        namespaces = Counter[str]()
        for folder, number in (
            item for each in self._going for item in each.count_by_key_folder.items()
        ):
            at = self._request.scope.keyspace.locate(folder + b"/name")
            if at and at.namespace:
                namespaces[at.namespace] += number
        return namespaces

    def _what_was_written_lately(self) -> Iterator[str]:
        """Yield the lines about the objects that were written lately, or may have been."""
        period = "in the last 24h"
        created = self._writes[CREATED_LATELY]
        if updated := self._writes[UPDATED_LATELY]:
            older = format_count(updated, "of them was", "of them were")
            yield (
                f"Written {period}: {created + updated}. {older} created earlier, and may be in use, "
                f"such as {self._example_of(UPDATED_LATELY)}."
            )
        elif created:
            yield f"Written {period}: {created}."
        if undated := self._writes[NOT_DATED]:
            yield (
                f"May have been written {period}: {undated} without managedFields, "
                f"such as {self._example_of(NOT_DATED)}."
            )

    def _example_of(self, write: int) -> str:
        """Return the name of the first object with this `classify_last_write`."""
        rows = (row for each in self._going for row in each.rows)
        key = next(key for _, key, *_, described in rows if described and described[-2] == write)
        at = self._request.scope.keyspace.locate(key)
        assert at is not None
        return namespaced_name(at)

    def _what_it_sets_off(self) -> Iterator[str]:
        """Yield the lines about finalizers, dependents and recreation, and about what was not checked."""
        request = self._request
        is_disposable = request.selection.disposable
        known_kind = RULE_BY_RESOURCE.get(request.resource)
        owned, unreadable = self._count.relatives.count_dependents(self._locations(*self._going))
        if self._finalizers:
            risk = "" if is_disposable else " A finalizer can delete data outside the cluster."
            yield f"Finalizers that run: {_format_counts(self._finalizers, '{name} ({number})')}.{risk}"
        if owned:
            yield f"Deleted with them, since they own these: up to {_list_resources(owned)}."
        if known_kind and known_kind.is_recreated:
            yield "Created again: their writer makes new reports until it is stopped."
        elif self._creators and not is_disposable:
            yield f"May be created again: {_format_counts(self._creators, '{number} by {name}')}."
        if self._unread:
            yield f"Not looked at: {self._unread} of them, which are encrypted or damaged."
        elif unreadable:
            yield f"Not looked at: whether they own any of {_list_resources(unreadable)} that cannot be read."
        if not is_disposable:
            yield "Not looked at: whether anything still uses them, or reacts to their deletion."
        elif known_kind and known_kind.creation_starts_work:
            # `creation_starts_work`: objects of this kind stand for work, as a Job does.
            yield "Not looked at: whether anyone still needs their logs or results."

    def _next_steps(self) -> Iterator[str]:
        """Yield advice on how to widen or narrow the selection, and how to delete it."""
        result = self._result
        if (
            result.not_disposable_count
            and (commonest := result.not_disposable[0]).reason == ObjectionReason.OTHER_CREATOR
        ):
            yield (
                f"If {commonest.about} would not create its objects again, "
                f"select them with --creator={shlex.quote(commonest.about)}."
            )
        elif any(each.reason == ObjectionReason.NONE_DEPLOYED for each in result.not_disposable):
            yield "Helm's superseded revisions become disposable when an upgrade or a rollback succeeds."
        # Without --disposable, a purge of Secrets would take Helm's deployed revisions too.
        elif self._request.resource == SECRETS:
            if (
                result.not_disposable_count > result.to_delete
                and commonest.reason == ObjectionReason.NOT_SUPERSEDED
            ):
                yield (
                    "To see a Helm release's failed revisions, replace --disposable and any selector with "
                    "--selector=owner=helm,name=RELEASE,status=failed --dry-run."
                )
        elif result.not_disposable_count:
            owned, _ = self._count.relatives.count_dependents(
                self._locations(self._count.not_disposable.objects)
            )
            with_them = f", and with them {_list_resources(owned)}" if owned else ""
            yield (
                f"Without --disposable, up to {result.not_disposable_count} more would go{with_them}. "
                "Look at those with --dry-run first."
            )
        if not (result.dry_run and result.to_delete):
            return
        listing = f"To list every name, add -o {NAME_FORMAT}."
        flags = self._narrowing_flags()
        yield f"To narrow this, add {' or '.join(flags)}. {listing}" if flags else listing
        if result.to_delete <= result.failed.total():
            return
        if self._request.lacks_namespace(
            namespaced=self._count.matcher.filter.selection.namespaced
        ):
            yield (
                "To delete them, choose a namespace with --namespace=NAME, and leave out --dry-run. "
                "If none of them is needed in any namespace, give --all-namespaces instead."
            )
        else:
            yield "If none of them is needed, delete them by the same command without --dry-run."

    def _narrowing_flags(self) -> list[str]:
        """Return the flags that would divide the selection, and take no old object that may be in use."""
        selection = self._request.selection
        has_both = 0 < self._writes[WRITTEN_EARLIER] < self._writes.total()
        # Of two --older-than, only the last counts.
        flags = ["--older-than=1d"] if has_both and not selection.older_than else []
        if (self._writes[UPDATED_LATELY] or self._writes[NOT_DATED]) and not selection.disposable:
            return flags
        label = self._labels[0].name if self._labels else "LABEL"
        flags.append(f"--selector={label}=VALUE")
        if self._selectors and len(self._states) > 1 and not selection.fields:
            field = self._selectors.most_common(1)[0][0].partition("=")[0]
            flags.insert(0, f"--field-selector={field}=STATE")
        return flags

    def _locations(self, *groups: ObjectsToDelete) -> Iterator[Location]:
        for group in groups:
            yield from group.locations(self._request.scope.keyspace)


def deletion_question(deleting: float, compacting: CompactionCount) -> str:
    """Return the question before the deletion, with how long that takes.

    `deleting` is the minimum seconds of the deletions, without compactions.
    """
    if deleting < 1 and not compacting.most:
        return "Delete them?"
    return f"Delete them? It takes {compacting.describe_duration(deleting)}"


def _describe_namespaces(namespaces: Counter[str]) -> str:
    """Return a line that counts the objects of the largest namespaces, and always those of kube-system."""
    shown = dict(namespaces.most_common(_MAX_NAMESPACES))
    if "kube-system" in namespaces:
        shown["kube-system"] = namespaces["kube-system"]
    parts = [f"{number} in {name}" for name, number in shown.items()]
    if others := len(namespaces) - len(shown):
        rest = namespaces.total() - sum(shown.values())
        parts.append(f"{rest} in {format_count(others, 'other', 'others')}")
    return f"Namespaces: {', '.join(parts)}."


def _describe_label(label: LabelBreakdown) -> str:
    """Return a line that says how many objects have each value of the label."""
    parts = [f"{number} {value or 'with an empty value'}" for value, number in label.values]
    if label.others:
        parts.append(f"{label.others} with other values")
    if label.without:
        parts.append(f"{label.without} without it")
    return f"Label {label.name}: {', '.join(parts)}."


def _format_counts(numbers: Counter[str], form: str) -> str:
    return format_list(form.format(name=name, number=n) for name, n in numbers.most_common())


def _list_resources(numbers: Counter[Resource]) -> str:
    """List the number of each resource. None is left out: the rarest may be a volume claim."""
    return ", ".join(
        f"{number} {resource_display_name(*each)}" for each, number in sorted(numbers.items())
    )
