"""Turns the counts of keys and writes that `diagnose` has read into the inputs of its conclusions.

`DiagnosisFacts` has all that is known about one etcd. An `ObjectGroup` is one row that names a cause: a *group*
of objects, by resource, namespace and writer, with its share of the bytes or writes. An example is "secrets in
namespace ci, written by helm: 60 %". *Live* data are the current values, and *old* revisions are the history.

`examination.py` reads a running etcd, and `file_examination.py` a database file. Both build their
`DiagnosisFacts` with these functions, and `conclusions.py` derives the findings. No I/O is done here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from etcdmaint.clock import SystemClock
from etcdmaint.diagnosis.analysis.top_writers import (
    MAX_ROWS,
    significant_groups,
    top_by_bytes,
    top_by_writes,
)
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.diagnosis.model.ties import ActivityWithTies
from etcdmaint.diagnosis.summary import ClusterSummary
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.footprint import ByteRange
from etcdmaint.storage.groups import Group
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.sampling.estimate import ResourceSample
from etcdmaint.storage.usage import SpaceByOwner, entry_file_bytes
from etcdmaint.storage.writes.activity import GroupWrites, WriteActivity, Writes


def facts_from_summary(report: ClusterSummary) -> DiagnosisFacts:
    """Return the first facts, from the cluster's status alone: members, alarms, checks and compaction."""
    history = report.history
    return DiagnosisFacts(
        members=report.members,
        cluster_id=report.cluster_id,
        quorum_read_succeeded=report.read_error is None,
        alarms=frozenset(report.alarms).union(*(member.alarms for member in report.members)),
        armed_alarms=report.armed_alarms,
        checks=report.checks,
        just_compacted=bool(
            history and history.compacted_revision and history.uncompacted_revisions <= 2
        ),
        revisions_if_never_compacted=history.uncompacted_revisions
        if history and not history.compacted_revision
        else 0,
        # kube-apiserver's compact_rev_key names a revision that etcd has not compacted.
        compaction_only_announced=bool(
            history and (history.key_revision or 0) > max(history.compacted_revision, 1)
        ),
    )


def with_live(
    facts: DiagnosisFacts,
    live: SpaceByOwner,
    samples: Sequence[ResourceSample],
    size: ByteRange | None,
    *,
    by_namespace: bool = True,
) -> DiagnosisFacts:
    """Return `facts` with the size of the live data and its largest groups.

    - `live`: the counted keys and values. If they are extrapolated from `samples`, a resource's row comes
      from its sample, which has the exact number of objects.
    - `size`: the bytes that all live data takes of the file. Values share pages, so a counted group gets a
      proportional part: if 800 MB of values take 1,000 MB, a group of 200 MB is shown with 250 MB.
    - `by_namespace`: whether to fill `DiagnosisFacts.stored`. That can have thousands of rows, which
      only the treemap shows.
    """
    total = size.likely if size else live.bytes

    def scaled(part: int) -> int:
        return round(part * total / max(live.bytes, 1))

    resources = {group.resource for group in live.groups.counts}
    sample_of = {each.group.resource: each for each in samples if each.group.resource in resources}
    largest = significant_groups(
        _row_of_sample(
            sample_of[group.resource], max(live.bytes, sum(each.bytes for each in samples))
        )
        if group.resource in sample_of
        else ObjectGroup(
            resource=group.resource,
            namespace=group.namespace,
            writer=group.by,
            objects=count.values,
            bytes=scaled(count.bytes),
            percent=100 * count.bytes // max(live.bytes, 1),
        )
        for group, count in live.largest()[:MAX_ROWS]
    )
    # These rows are key prefixes, not Kubernetes resources.
    subtrees = frozenset(each.resource for each in largest) - resources
    stored = tuple(
        ObjectGroup(
            group.resource, group.namespace, objects=count.values, bytes=scaled(count.bytes)
        )
        for group, count in (live.by_namespace().items() if by_namespace else ())
    )
    return replace(
        facts,
        live_bytes=total,
        live_bytes_range=size,
        value_faults=live.faults,
        frame_encrypted_by_resource=live.framed,
        stored=stored,
        largest_groups=largest,
        non_kubernetes_prefixes=subtrees,
        is_kubernetes=bool(resources),
        has_helm=any(
            by == "helm" and name.endswith("secrets") for name, _, by in live.groups.counts
        ),
    )


def with_writers(facts: DiagnosisFacts, activity: WriteActivity) -> DiagnosisFacts:
    """Return `facts` with the current write rates and top writers, from `activity`, a watch of the writes."""
    return replace(
        facts,
        writers=top_by_writes(activity),
        # New objects are less than half of the written bytes. The rest replaces values, and becomes history.
        writes_are_mostly_updates=2 * activity.count_to_rate_factor * activity.net_new_bytes
        < activity.bytes_per_second,
        most_written_groups=top_by_bytes(activity),
        writes_per_second=activity.writes_per_second,
        bytes_per_second=activity.bytes_per_second,
    )


def most_history_groups_of(
    revisions: Iterable[tuple[KeyValue, float]],
    size: int,
    object_reader: ObjectReader,
    is_of_deletion: Callable[[KeyValue], bool],
) -> tuple[ObjectGroup, ...]:
    """Return the groups that have most of the `size` bytes of old revisions.

    `revisions` is a sample: each entry comes with the number of revisions that it represents. `is_of_deletion`
    says whether an entry was left behind by a deletion.
    """
    deleted_bytes = Counter[Group]()
    history = ActivityWithTies(SystemClock(), object_reader)
    last_values: dict[bytes, tuple[Group, bool]] = {}
    for entry, weight in revisions:
        # The record of a deletion names no writer. It counts as the value before it does.
        if entry.version or entry.key not in last_values:
            last_values[entry.key] = history.sample(entry, weight), is_of_deletion(entry)
        group, is_deleted_value = last_values[entry.key]
        count = history.groups.setdefault(group, GroupWrites())
        entry_bytes = round(entry_file_bytes(entry) * weight)
        deleted_bytes[group] += entry_bytes * is_deleted_value
        for each in (count, count.keys.setdefault(entry.key, Writes())):
            each.writes += weight
            each.bytes += entry_bytes

    def is_deleted(row: ObjectGroup) -> bool:
        """Return whether deletions have left more than half of this row's bytes."""
        groups = [
            each
            for each in history.groups
            if (each.resource, each.by) == (row.resource, row.writer)
            and row.namespace in ("", each.namespace)
        ]
        row_bytes = sum(history.groups[each].bytes for each in groups)
        return 2 * sum(deleted_bytes[each] for each in groups) > row_bytes

    rows = top_by_bytes(history, size)
    return tuple(replace(each, is_left_by_deletion=is_deleted(each)) for each in rows)


def _row_of_sample(sample: ResourceSample, live_bytes: int) -> ObjectGroup:
    """Return the row for a sampled resource, with its percentage of `live_bytes`.

    The row names a writer only if that writer has over half of the bytes. It is narrowed to one namespace by
    the same rule.
    """
    group = sample.group if sample.share > 0.5 else sample.group._replace(by="")
    # The bytes in the main namespace. If they are not known, go by its share of the objects
    # (`values_in_namespace`).
    namespace_bytes = (
        sample.namespace_bytes or sample.bytes * sample.values_in_namespace // sample.values
    )
    in_one_namespace = namespace_bytes * 2 > sample.bytes
    size = namespace_bytes if in_one_namespace else sample.bytes
    return ObjectGroup(
        resource=group.resource,
        namespace=group.namespace if in_one_namespace else "",
        writer=group.by,
        objects=sample.values_in_namespace if in_one_namespace else sample.values,
        bytes=size,
        percent=100 * size // max(live_bytes, 1),
    )
