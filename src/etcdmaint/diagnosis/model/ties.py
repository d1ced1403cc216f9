"""Samples written values, to find what their objects share and which writers cannot be distinguished.

The writer of an object is the field manager with the latest time, but that time has only whole seconds.
Managers that wrote in the same second are *tied*: the write may be of either. A *group* is one writer's writes
to one resource in one namespace. `analysis/top_writers.py` adds the results to each group that it reports.

`kin` is a subgroup of objects that share something, and an `deletion_metadata` the few fields of an
object that a diagnosis needs.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from etcdmaint.clock import Clock
from etcdmaint.etcd.types import KeyValue
from etcdmaint.purge.candidates.kin import SampledObject, Subgroup, largest_subgroup
from etcdmaint.purge.candidates.submitters import WorkflowRuns, runs_written_by
from etcdmaint.purge.outline import deletion_metadata_of
from etcdmaint.storage.attribution import escaped
from etcdmaint.storage.groups import Group, metadata_of
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.writes.activity import WriteActivity

# The gap between two parsed values grows by one every 32 values, so that a few hundred represent a million.
_DENSITY = 32


class ActivityWithTies(WriteActivity):
    """An Activity that also samples who else wrote in the same second as the writer of a group."""

    def __init__(self, clock: Clock, object_reader: ObjectReader) -> None:
        super().__init__(clock, object_reader)
        self._object_reader = object_reader
        self._managers: dict[tuple[str, str], Counter[str]] = {}
        self._sampled_objects: dict[str, list[SampledObject]] = {}
        self._entries_seen = self._next_sampled = 0

    def add(self, entries: Iterable[KeyValue]) -> None:
        """Count these changes, and sample some of them. Each sampled one represents those up to the next."""
        super().add(entries := list(entries))
        while self._next_sampled < self._entries_seen + len(entries):
            gap = 1 + self._next_sampled // _DENSITY
            self.sample(entries[self._next_sampled - self._entries_seen], gap)
            self._next_sampled += gap
        self._entries_seen += len(entries)

    def sample(self, entry: KeyValue, number: float) -> Group:
        """Record the object and latest managers of a value that represents `number` values.

        Return its group.
        """
        group = self._grouper.group(entry)
        # `by` is the writer. Only a key of Kubernetes has a location, and so field managers.
        if group.by and (location := self.keyspace.locate(entry.key)):
            plaintext = self._object_reader.plaintext(entry)
            latest = _latest_managers(plaintext)
            names = latest if group.by in latest else {group.by}
            counts = self._managers.setdefault((group.resource, group.by), Counter())
            counts.update(dict.fromkeys(names, max(round(number), 1)))
            if entry.value:
                sampled = SampledObject(
                    location, number * len(entry.value), deletion_metadata_of(location, plaintext)
                )
                self._sampled_objects.setdefault(group.resource, []).append(sampled)
        return group

    def subgroup_in(self, group: Group) -> Subgroup | None:
        """Return the subgroup of one owner's objects, if most of the group's bytes were written to those."""
        kin = largest_subgroup(self._sampled(group), min_objects=2)
        return kin if kin and kin.owner else None

    def workflow_runs_in(self, group: Group) -> WorkflowRuns | None:
        """Return the runs of Argo or Tekton, if the group's writes are their ordinary work."""
        written = [
            each
            for each in self._sampled(group)
            if each.deletion_metadata and each.deletion_metadata.writer == group.by
        ]
        return runs_written_by(written, group.by)

    def _sampled(self, group: Group) -> list[SampledObject]:
        of_resource = self._sampled_objects.get(group.resource, ())
        return [each for each in of_resource if group.namespace in ("", each.location.namespace)]

    def tied_with(self, group: Group) -> tuple[str, ...]:
        """Return the other managers that were tied with the group's writer in over a quarter of its writes."""
        counts = self._managers.get((group.resource, group.by), Counter())
        often = {name for name, number in counts.items() if 4 * number > counts[group.by]}
        return tuple(sorted(often - {group.by}))


def _latest_managers(plaintext: bytes | None) -> set[str]:
    """Return the field managers that share the object's latest time; none if that cannot be read."""
    try:
        managers = (metadata_of(plaintext) or {})["managedFields"]
        times = [(each.get("time"), escaped(str(each["manager"]))) for each in managers]
        latest = max(time for time, _ in times if time)
    except (KeyError, TypeError, ValueError, AttributeError):
        return set()
    return {name for time, name in times if time == latest}
