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
from etcdmaint._purge.disposable import ROWS, Reason, Resource
from etcdmaint._purge.duration import CompactionTime
from etcdmaint._purge.label_counts import LabelBreakdown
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
_LAST_GOOD_REVISION: Final = (
    "whether a Helm release is failed or pending. It may then lose its last good revision"
)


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
        # Objects with the same description were counted together. Unreadable ones have none.
        for description, number in (item for each in going for item in each.descriptions.items()):
            if description is None:
                self._unread += number
                continue
            # `ending` is the word with which the object has finished, if it has. `selector` is its state as
            # FIELD=VALUE.
            ending, selector, age, finalizers, creator, _ = description
            self._states[ending or selector.partition("=")[2] or _NO_STATE] += number
            self._selectors[selector] += number
            self._ages[age] += number
            self._finalizers.update(dict.fromkeys(finalizers, number))
            self._creators[creator] += number
        del self._selectors[""]
        del self._creators[""]
        # Up to three labels by which the user could narrow the selection.
        self._labels = count_labels(going).dividing() if count.with_labels else []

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
            if unread := self._count.relatives.unread:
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
        """Yield the lines about the objects' states, ages and labels."""
        request = self._request
        selection = request.selection
        # `by_key`: no flag tests the objects' values, such as their age, labels or state.
        if replace(selection, disposable=False).by_key and not selection.name_prefix:
            where = f"namespace {request.namespace}" if request.namespace else "the whole cluster"
            which = "all disposable" if selection.disposable else "all"
            yield f"No condition is given: this takes {which} {self._result.resource} in {where}."
        if self._states.keys() - {_NO_STATE}:
            yield f"State: {_format_counts(self._states, '{number} {name}')}."
        if self._ages.keys() - {UNKNOWN}:
            ages = (f"{self._ages[age]} {words}" for age, words in _AGES.items() if self._ages[age])
            yield f"Age: {', '.join(ages)}."
        yield from map(_describe_label, self._labels)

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
        elif request.resource == ("", "secrets"):
            yield f"Not looked at: {_LAST_GOOD_REVISION}."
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
        elif result.kept:
            owned, _ = self._count.relatives.of(self._locations(self._count.kept.objects))
            with_them = f", and with them {_list_resources(owned)}" if owned else ""
            yield (
                f"Without --disposable, up to {result.kept} more would go{with_them}. "
                "Look at those with --dry-run first."
            )
        if not (result.dry_run and result.to_delete):
            return
        label = self._labels[0].name if self._labels else "LABEL"
        flags = [f"--selector={label}=VALUE"]
        ages = self._ages.keys() - {UNKNOWN}
        has_young_and_old = ages & _UNDER_A_DAY and ages - _UNDER_A_DAY
        # Of two --older-than, only the last counts.
        if has_young_and_old and not self._request.selection.older_than:
            flags.insert(0, "--older-than=1d")
        if self._selectors and len(self._states) > 1 and not self._request.selection.fields:
            field = self._selectors.most_common(1)[0][0].partition("=")[0]
            flags.insert(0, f"--field-selector={field}=STATE")
        yield f"To narrow this, add {' or '.join(flags)}. To list every name, add -o {NAME_FORMAT}."
        if result.to_delete > result.failed.total():
            yield "If none of them is needed, delete them by the same command without --dry-run."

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
