"""Shows what a purge has selected, what stays, and what the deletion sets off.

`by_api` and `in_etcd` print this preview before their question, or as the result of a dry run.

With --disposable, only objects whose deletion is known to set nothing off are deleted. The others are *kept*.
`ROWS` describes the kinds that this flag knows. *Dependents* are the objects that the selected ones own.
"""

from __future__ import annotations

import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from etcdmaint._purge.count import UNKNOWN, Count, ObjectsToDelete, count_labels
from etcdmaint._purge.disposable import ROWS, SECRETS, Reason, Resource
from etcdmaint._purge.duration import CompactionTime
from etcdmaint._purge.label_counts import LabelBreakdown
from etcdmaint._purge.last_write import CREATED_LATELY, NOT_DATED, UPDATED_LATELY
from etcdmaint.cli import console
from etcdmaint.cli._purge.request import PurgeRequest
from etcdmaint.cli._purge.result import NAME_FORMAT, name_of
from etcdmaint.compression.resources import Location, named
from etcdmaint.quantities import format_count, format_duration, format_list

# The keys are the age groups in the objects' descriptions. `AGES` in `etcdmaint._purge.count` has their bounds.
_AGES: Final = {
    0: "under an hour",
    1: "of 1 to 24 hours",
    2: "of 1 to 7 days",
    3: "of 7 to 30 days",
    4: "over 30 days",
    UNKNOWN: "not known",
}
_UNDER_A_DAY: Final = frozenset({0, 1})
_MAX_REASONS: Final = 3
_NO_STATE: Final = "without a phase or state"
_MAX_NAMESPACES: Final = 5


class Preview:
    """Describes the objects that a count has found. `going` are those that are to be deleted.

    The *count* is the scan of etcd that has found them. Its `relatives.of` returns, by resource, how many
    objects they own, and how many unreadable ones they may own.
    """

    def __init__(
        self, request: PurgeRequest, count: Count, going: Sequence[ObjectsToDelete]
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
        self._labels = count_labels(going).dividing() if count.with_labels else []
        # The name of one object that is UPDATED_LATELY, and of one that is NOT_DATED.
        self._write_examples: dict[int, str] = {}
        if self._may_have_old_in_use:
            self._date_writes()

    @property
    def _may_have_old_in_use(self) -> bool:
        """Whether any object that was created earlier was written lately, or may have been."""
        return bool(self._writes[UPDATED_LATELY] or self._writes[NOT_DATED])

    def _date_writes(self) -> None:
        """Count the last writes again, with what the whole scan has shown of etcd's revisions."""
        self._writes.clear()
        locate = self._request.scope.keyspace.locate
        for revision, key, *_, description in (row for each in self._going for row in each.rows):
            if description is None:
                continue
            *_, write, _ = description
            if write == NOT_DATED:
                write = self._count.dates.last_write(revision)
            self._writes[write] += 1
            if write not in self._write_examples and (at := locate(key)):
                self._write_examples[write] = name_of(at)

    def as_result(self) -> int:
        """Write the result of a dry run, or of a purge that can delete nothing. Return the exit code."""
        request = self._request
        result = self._result
        if not request.is_for_people:
            self._warn_of_old_in_use()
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
        """Print what is about to be deleted. A script only gets warnings."""
        request = self._request
        result = self._result
        # With --yes, a script is assumed, unless --in-etcd or --disposable is given.
        has_reader = not request.yes or result.in_etcd or request.selection.disposable
        if not (request.is_for_people and has_reader):
            if unread := self._count.relatives.unread:
                objects = format_count(unread, "object", "objects")
                console.print_note(f"warning: {objects} could not be read, and may be dependents")
            self._warn_of_old_in_use()
            return
        result.announce(" in etcd itself" if result.in_etcd else "")
        self._describe()
        if staying := result.with_finalizers + result.with_dependents:
            console.print_detail(f"Kept: {staying} more with finalizers or dependents.")
        if result.spared:
            console.print_detail(
                f"Kept: {result.spared} more whose controller or dependent may run."
            )

    def _warn_of_old_in_use(self) -> None:
        """Warn where no preview is printed, if --older-than has selected objects that were written since."""
        if self._request.selection.older_than:
            for line in self._what_was_written_lately():
                console.print_note(f"warning: {line[0].lower()}{line[1:-1]}")

    def _list_names(self) -> None:
        for location in self._locations(*self._going):
            console.print_line(name_of(location))
        if self._result.no_match:
            console.print_note(f"nothing matches: {self._result.no_match}")
        if self._result.kept:
            console.print_note(f"--disposable leaves out {self._result.kept} more")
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
        # `by_key`: no flag tests the objects' values, such as their age, labels or state.
        if replace(selection, disposable=False).by_key and not selection.name_prefix:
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
        if selection.older_than or not selection.disposable:
            yield from self._what_was_written_lately()
        yield from map(_describe_label, self._labels)

    def _namespaces(self) -> Counter[str]:
        """Count the objects by namespace. That is empty for a resource without namespaces."""
        namespaces = Counter[str]()
        for folder, number in (item for each in self._going for item in each.folders.items()):
            at = self._request.scope.keyspace.locate(folder + b"/name")
            if at and at.namespace:
                namespaces[at.namespace] += number
        return namespaces

    def _what_was_written_lately(self) -> Iterator[str]:
        """Yield the lines about the objects that were written lately, or may have been."""
        period = f"in the last {_format_period(self._count.lately)}"
        created = self._writes[CREATED_LATELY]
        if updated := self._writes[UPDATED_LATELY]:
            older = format_count(updated, "of them was", "of them were")
            yield (
                f"Written {period}: {created + updated}. {older} created earlier, and may be in use, "
                f"such as {self._write_examples[UPDATED_LATELY]}."
            )
        elif created:
            yield f"Written {period}: {created}."
        if undated := self._writes[NOT_DATED]:
            yield (
                f"May have been written {period}: {undated} without managedFields, "
                f"such as {self._write_examples[NOT_DATED]}."
            )

    def _what_it_sets_off(self) -> Iterator[str]:
        """Yield the lines about finalizers, dependents and recreation, and about what was not checked."""
        request = self._request
        is_disposable = request.selection.disposable
        known_kind = ROWS.get(request.resource)
        owned, unreadable = self._count.relatives.of(self._locations(*self._going))
        if self._finalizers:
            risk = "" if is_disposable else " A finalizer can delete data outside the cluster."
            yield f"Finalizers that run: {_format_counts(self._finalizers, '{name} ({number})')}.{risk}"
        if owned:
            yield f"Deleted with them, since they own these: up to {_list_resources(owned)}."
        if known_kind and known_kind.is_made_anew:
            yield "Created again: their writer makes new reports until it is stopped."
        elif self._creators and not is_disposable:
            yield f"May be created again: {_format_counts(self._creators, '{number} by {name}')}."
        if self._unread:
            yield f"Not looked at: {self._unread} of them, which are encrypted or damaged."
        elif unreadable:
            yield f"Not looked at: whether they own any of {_list_resources(unreadable)} that cannot be read."
        if not is_disposable:
            yield "Not looked at: whether anything still uses them, or reacts to their deletion."
        elif known_kind and known_kind.runs:
            # `runs`: objects of this kind stand for work, as a Job does.
            yield "Not looked at: whether anyone still needs their logs or results."

    def _next_steps(self) -> Iterator[str]:
        """Yield advice on how to widen or narrow the selection, and how to delete it."""
        result = self._result
        if result.kept and (commonest := result.not_disposable[0]).reason == Reason.OTHER_CREATOR:
            yield (
                f"If {commonest.about} would not create its objects again, "
                f"select them with --creator={shlex.quote(commonest.about)}."
            )
        elif any(each.reason == Reason.NONE_DEPLOYED for each in result.not_disposable):
            yield "Helm's superseded revisions become disposable when an upgrade or a rollback succeeds."
        # Without --disposable, a purge of Secrets would take Helm's deployed revisions too.
        elif result.kept and self._request.resource != SECRETS:
            owned, _ = self._count.relatives.of(self._locations(self._count.kept.objects))
            with_them = f", and with them {_list_resources(owned)}" if owned else ""
            yield (
                f"Without --disposable, up to {result.kept} more would go{with_them}. "
                "Look at those with --dry-run first."
            )
        if not (result.dry_run and result.to_delete):
            return
        listing = f"To list every name, add -o {NAME_FORMAT}."
        # An age would take the old objects that are in use, and a label or a state may.
        if self._may_have_old_in_use and not self._request.selection.disposable:
            yield listing
        else:
            yield f"To narrow this, add {' or '.join(self._narrowing_flags())}. {listing}"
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
        """Return the flags that would divide the selection."""
        label = self._labels[0].name if self._labels else "LABEL"
        flags = [f"--selector={label}=VALUE"]
        ages = self._ages.keys() - {UNKNOWN}
        has_young_and_old = ages & _UNDER_A_DAY and ages - _UNDER_A_DAY
        # Of two --older-than, only the last counts.
        if has_young_and_old and not (
            self._request.selection.older_than or self._may_have_old_in_use
        ):
            flags.insert(0, "--older-than=1d")
        if self._selectors and len(self._states) > 1 and not self._request.selection.fields:
            field = self._selectors.most_common(1)[0][0].partition("=")[0]
            flags.insert(0, f"--field-selector={field}=STATE")
        return flags

    def _locations(self, *groups: ObjectsToDelete) -> Iterator[Location]:
        for group in groups:
            yield from group.locations(self._request.scope.keyspace)


def question(deleting: float, compacting: CompactionTime) -> str:
    """Return the question before the deletion, with how long that takes.

    `deleting` is the minimum seconds of the deletions, without compactions.
    """
    if compacting.most:
        return f"Delete them? With its compactions, it takes {compacting.in_words(deleting)}"
    seconds = round(deleting)
    return (
        f"Delete them? It takes at least {format_duration(seconds)}" if seconds else "Delete them?"
    )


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


def _format_period(seconds: float) -> str:
    """Return a duration as --older-than takes it."""
    days, rest = divmod(seconds, 86_400)
    return f"{days:.0f}d" if days > 1 and not rest else format_duration(seconds)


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
    return ", ".join(f"{number} {named(*each)}" for each, number in sorted(numbers.items()))
