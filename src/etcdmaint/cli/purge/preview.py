"""Shows what a purge has selected, what stays, and what the deletion sets off.

A selector can match more than the user thinks, and Kubernetes also deletes what the objects own. So before its
question, or as the result of a dry run, a purge sums up the objects by namespace, state, age and last write,
and lists their finalizers and dependents. A dry run ends with advice on how to widen or narrow the selection.

With --disposable, only objects whose deletion is known to set nothing off are deleted. Several warnings are
then left out, and the preview says instead why the other objects are kept.
"""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from etcdmaint.cli import console
from etcdmaint.cli.purge.request import PurgeRequest
from etcdmaint.cli.purge.result import NAME_FORMAT, namespaced_name
from etcdmaint.compression.resources import Location, resource_display_name
from etcdmaint.purge.count import UNKNOWN, ObjectsToDelete, SelectionCount, count_labels
from etcdmaint.purge.deletion.compaction_count import CompactionCount
from etcdmaint.purge.label_counts import LabelBreakdown, Labels
from etcdmaint.purge.last_write import CREATED_LATELY, NOT_DATED, UPDATED_LATELY, WRITTEN_EARLIER
from etcdmaint.purge.safety.disposable import RULE_BY_RESOURCE, SECRETS, ObjectionReason, Resource
from etcdmaint.quantities import format_count, format_list

# The keys are the age groups that `purge.count.AGE_LIMITS_SECONDS` separates.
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


class _Description(NamedTuple):
    """Names the parts of an `ObjectDescription`, which the count stores as a plain tuple."""

    final_state: str
    """The word with which the object has finished, or "" if it has not."""
    state_selector: str
    """Its state as FIELD=VALUE, or "" if it has none."""
    age_group: int
    finalizers: tuple[str, ...]
    recreator: str
    """Who may create it again, or "" if no one is known to."""
    last_write: int
    """CREATED_LATELY, UPDATED_LATELY, WRITTEN_EARLIER or NOT_DATED."""
    labels: Labels

    @property
    def state(self) -> str:
        _field, _, value = self.state_selector.partition("=")
        return self.final_state or value or _NO_STATE


class Preview:
    """Prints a summary of the objects `to_delete`, which the scan `count` has found.

    Callers use `as_result` if nothing is going to be deleted, and otherwise `before_deletion`.
    """

    def __init__(
        self, request: PurgeRequest, count: SelectionCount, to_delete: Sequence[ObjectsToDelete]
    ) -> None:
        self._request = request
        self._result = request.result
        self._count = count
        self._to_delete = to_delete
        # Each counter has the number of objects for each value of one part of their descriptions.
        self._states = Counter[str]()
        self._state_selectors = Counter[str]()
        self._ages = Counter[int]()
        self._finalizers = Counter[str]()
        self._recreators = Counter[str]()
        self._last_writes = Counter[int]()
        self._unreadable_count = 0
        for group in to_delete:
            for description, number in group.descriptions.items():
                if description is None:
                    self._unreadable_count += number
                else:
                    self._tally(_Description(*description), number)
        # Up to three labels by which the user could narrow the selection.
        self._labels = count_labels(to_delete).best_dividing_labels() if count.with_labels else []

    def _tally(self, description: _Description, number: int) -> None:
        self._states[description.state] += number
        self._ages[description.age_group] += number
        self._last_writes[description.last_write] += number
        self._finalizers.update(dict.fromkeys(description.finalizers, number))
        if description.state_selector:
            self._state_selectors[description.state_selector] += number
        if description.recreator:
            self._recreators[description.recreator] += number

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
        person_is_watching = not request.yes or result.in_etcd or request.selection.disposable
        if not (request.is_for_people and person_is_watching):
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
        for location in self._locations(*self._to_delete):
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
        tests_values = not replace(selection, disposable=False).needs_only_keys
        if not (tests_values or selection.name_prefix):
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
        for group in self._to_delete:
            for folder, number in group.count_by_key_folder.items():
                # `locate` parses a whole key, so append a made-up name.
                location = self._request.scope.keyspace.locate(folder + b"/name")
                if location and location.namespace:
                    namespaces[location.namespace] += number
        return namespaces

    def _what_was_written_lately(self) -> Iterator[str]:
        """Yield the lines about the objects that were written lately, or may have been."""
        period = "in the last 24h"
        created = self._last_writes[CREATED_LATELY]
        if updated := self._last_writes[UPDATED_LATELY]:
            older = format_count(updated, "of them was", "of them were")
            yield (
                f"Written {period}: {created + updated}. {older} created earlier, and may be in use, "
                f"such as {self._example_of(UPDATED_LATELY)}."
            )
        elif created:
            yield f"Written {period}: {created}."
        if undated := self._last_writes[NOT_DATED]:
            yield (
                f"May have been written {period}: {undated} without managedFields, "
                f"such as {self._example_of(NOT_DATED)}."
            )

    def _example_of(self, last_write: int) -> str:
        """Return the name of the first object with this kind of last write."""
        key = next(
            key
            for group in self._to_delete
            for _revision, key, *_sizes, description in group.rows
            if description and _Description(*description).last_write == last_write
        )
        location = self._request.scope.keyspace.locate(key)
        assert location is not None
        return namespaced_name(location)

    def _what_it_sets_off(self) -> Iterator[str]:
        """Yield the lines about finalizers, dependents and recreation, and about what was not checked."""
        request = self._request
        is_disposable = request.selection.disposable
        # This is None for a kind of which --disposable knows nothing.
        known_kind = RULE_BY_RESOURCE.get(request.resource)
        owned, unreadable = self._count.relatives.count_dependents(
            self._locations(*self._to_delete)
        )
        if self._finalizers:
            risk = "" if is_disposable else " A finalizer can delete data outside the cluster."
            yield f"Finalizers that run: {_format_counts(self._finalizers, '{name} ({number})')}.{risk}"
        if owned:
            yield f"Deleted with them, since they own these: up to {_list_resources(owned)}."
        if known_kind and known_kind.is_recreated:
            yield "Created again: their writer makes new reports until it is stopped."
        elif self._recreators and not is_disposable:
            yield f"May be created again: {_format_counts(self._recreators, '{number} by {name}')}."
        if self._unreadable_count:
            yield f"Not looked at: {self._unreadable_count} of them, which are encrypted or damaged."
        elif unreadable:
            yield f"Not looked at: whether they own any of {_list_resources(unreadable)} that cannot be read."
        if not is_disposable:
            yield "Not looked at: whether anything still uses them, or reacts to their deletion."
        elif known_kind and known_kind.creation_starts_work:
            # Objects of this kind stand for work, as a Job does.
            yield "Not looked at: whether anyone still needs their logs or results."

    def _next_steps(self) -> Iterator[str]:
        """Yield advice on how to widen or narrow the selection, and how to delete it."""
        result = self._result
        if result.not_disposable_count:
            yield from self._how_to_select_kept_objects()
        if not (result.dry_run and result.to_delete):
            return
        listing = f"To list every name, add -o {NAME_FORMAT}."
        flags = self._narrowing_flags()
        yield f"To narrow this, add {' or '.join(flags)}. {listing}" if flags else listing
        can_delete_some = result.to_delete > result.failed.total()
        if not can_delete_some:
            return
        namespaced = self._count.matcher.filter.selection.namespaced
        if self._request.lacks_namespace(namespaced=namespaced):
            yield (
                "To delete them, choose a namespace with --namespace=NAME, and leave out --dry-run. "
                "If none of them is needed in any namespace, give --all-namespaces instead."
            )
        else:
            yield "If none of them is needed, delete them by the same command without --dry-run."

    def _how_to_select_kept_objects(self) -> Iterator[str]:
        """Yield at most one line on how to get at the objects that --disposable keeps. There must be some."""
        result = self._result
        commonest = result.not_disposable[0]
        if commonest.reason == ObjectionReason.OTHER_CREATOR:
            yield (
                f"If {commonest.about} would not create its objects again, "
                f"select them with --creator={shlex.quote(commonest.about)}."
            )
        elif any(each.reason == ObjectionReason.NONE_DEPLOYED for each in result.not_disposable):
            yield "Helm's superseded revisions become disposable when an upgrade or a rollback succeeds."
        elif self._request.resource == SECRETS:
            # Helm stores each revision of a release as a Secret. We do not advise just leaving out
            # --disposable, because the purge would then take the deployed revisions too.
            keeps_most = result.not_disposable_count > result.to_delete
            if keeps_most and commonest.reason == ObjectionReason.NOT_SUPERSEDED:
                yield (
                    "To see a Helm release's failed revisions, replace --disposable and any selector with "
                    "--selector=owner=helm,name=RELEASE,status=failed --dry-run."
                )
        else:
            owned, _ = self._count.relatives.count_dependents(
                self._locations(self._count.not_disposable.objects)
            )
            with_them = f", and with them {_list_resources(owned)}" if owned else ""
            yield (
                f"Without --disposable, up to {result.not_disposable_count} more would go{with_them}. "
                "Look at those with --dry-run first."
            )

    def _narrowing_flags(self) -> list[str]:
        """Return the flags that the user could add to select only a part of these objects.

        An object that was updated lately, or whose last write is unknown, may be in use. --older-than leaves
        such objects out, but a selector might not. So if there are any, a selector is suggested only
        with --disposable.
        """
        selection = self._request.selection
        only_some_are_old = 0 < self._last_writes[WRITTEN_EARLIER] < self._last_writes.total()
        # A second --older-than would replace the user's own, and might widen the selection.
        flags = ["--older-than=1d"] if only_some_are_old and not selection.older_than else []
        some_may_be_in_use = self._last_writes[UPDATED_LATELY] or self._last_writes[NOT_DATED]
        if some_may_be_in_use and not selection.disposable:
            return flags
        label = self._labels[0].name if self._labels else "LABEL"
        flags.append(f"--selector={label}=VALUE")
        if self._state_selectors and len(self._states) > 1 and not selection.fields:
            [(commonest_selector, _)] = self._state_selectors.most_common(1)
            field = commonest_selector.partition("=")[0]
            flags.insert(0, f"--field-selector={field}=STATE")
        return flags

    def _locations(self, *groups: ObjectsToDelete) -> Iterator[Location]:
        for group in groups:
            yield from group.locations(self._request.scope.keyspace)


def deletion_question(deletion_seconds: float, compactions: CompactionCount) -> str:
    """Return the question before the deletion, with how long that takes.

    `deletion_seconds` is the minimum seconds of the deletions, without compactions.
    """
    if deletion_seconds < 1 and not compactions.most:
        return "Delete them?"
    return f"Delete them? It takes {compactions.describe_duration(deletion_seconds)}"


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
