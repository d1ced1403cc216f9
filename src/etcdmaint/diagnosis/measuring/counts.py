"""Turns counted keys and writes into the facts of a diagnosis. Does no I/O.

To say why etcd is full, `diagnose` needs rows such as "secrets in namespace ci, written by helm: 60 %". The
functions here make such rows (`ObjectGroup`) for the current values ("live" data), for the writes that were
watched, and for the old revisions. They serve both the examination of a running etcd and that of a file.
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

# With at most so many revisions after its last compaction, etcd counts as just compacted.
_JUST_COMPACTED_REVISIONS = 2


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
            history
            and history.compacted_revision
            and history.uncompacted_revisions <= _JUST_COMPACTED_REVISIONS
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

    `live` has the counted keys and values, and `size` what they take of the file. The latter is more, because
    pages are partly empty, so each group is scaled up: if 800 MB of values take 1,000 MB, a group of 200 MB is
    shown with 250 MB. If a resource was only sampled, its row comes from its entry in `samples` instead, which
    has the exact number of objects.

    `by_namespace` also lists every resource in every namespace. That can be thousands of rows, which only the
    treemap shows.
    """
    file_bytes = size.likely if size else live.bytes
    counted_bytes = max(live.bytes, 1)
    whole_for_samples = max(live.bytes, sum(each.bytes for each in samples))
    kubernetes_resources = {group.resource for group in live.groups.counts}
    sample_by_resource = {
        each.group.resource: each for each in samples if each.group.resource in kubernetes_resources
    }

    def scaled_to_file(group_bytes: int) -> int:
        return round(group_bytes * file_bytes / counted_bytes)

    rows = []
    for group, count in live.largest()[:MAX_ROWS]:
        if group.resource in sample_by_resource:
            row = _row_of_sample(sample_by_resource[group.resource], whole_for_samples)
        else:
            row = ObjectGroup(
                resource=group.resource,
                namespace=group.namespace,
                writer=group.by,
                objects=count.values,
                bytes=scaled_to_file(count.bytes),
                percent=100 * count.bytes // counted_bytes,
            )
        rows.append(row)
    largest = significant_groups(rows)
    # For the keys of other applications, a row's `resource` is a key prefix.
    other_prefixes = frozenset(each.resource for each in largest) - kubernetes_resources
    stored = tuple(
        ObjectGroup(
            group.resource, group.namespace, objects=count.values, bytes=scaled_to_file(count.bytes)
        )
        for group, count in (live.by_namespace().items() if by_namespace else ())
    )
    return replace(
        facts,
        live_bytes=file_bytes,
        live_bytes_range=size,
        value_faults=live.faults,
        # The resources with values that etcdmaint has compressed, and whether those are also encrypted.
        frame_encrypted_by_resource=live.framed,
        stored=stored,
        largest_groups=largest,
        non_kubernetes_prefixes=other_prefixes,
        is_kubernetes=bool(kubernetes_resources),
        has_helm=any(
            group.by == "helm" and group.resource.endswith("secrets")
            for group in live.groups.counts
        ),
    )


def with_writers(facts: DiagnosisFacts, activity: WriteActivity) -> DiagnosisFacts:
    """Return `facts` with the current write rates and top writers, from `activity`, a watch of the writes."""
    new_bytes_per_second = activity.net_new_bytes * activity.count_to_rate_factor
    return replace(
        facts,
        writers=top_by_writes(activity),
        # What is not a new object replaces a value, and so adds to the history.
        writes_are_mostly_updates=2 * new_bytes_per_second < activity.bytes_per_second,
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
    tally = _HistoryTally(object_reader, is_of_deletion)
    for entry, weight in revisions:
        tally.add_revision(entry, weight)
    rows = top_by_bytes(tally, size)
    return tuple(replace(each, is_left_by_deletion=tally.is_mostly_deleted(each)) for each in rows)


class _HistoryTally(ActivityWithTies):
    """Sums up old revisions by group and by key.

    Each old revision was once a write. So this extends the tally of watched writes, and the same code can rank
    both and name their writers.
    """

    def __init__(
        self, object_reader: ObjectReader, is_of_deletion: Callable[[KeyValue], bool]
    ) -> None:
        super().__init__(SystemClock(), object_reader)
        self._is_of_deletion = is_of_deletion
        self._bytes_left_by_deletion = Counter[Group]()
        self._last_value_by_key: dict[bytes, tuple[Group, bool]] = {}

    def add_revision(self, entry: KeyValue, weight: float) -> None:
        """Count a sampled revision that represents `weight` revisions."""
        # A tombstone (version 0) names no writer, so it counts for the group of the key's previous value.
        if entry.version or entry.key not in self._last_value_by_key:
            group = self.sample(entry, weight)
            self._last_value_by_key[entry.key] = (group, self._is_of_deletion(entry))
        group, is_left_by_deletion = self._last_value_by_key[entry.key]
        entry_bytes = round(entry_file_bytes(entry) * weight)
        if is_left_by_deletion:
            self._bytes_left_by_deletion[group] += entry_bytes
        of_group = self.groups.setdefault(group, GroupWrites())
        of_key = of_group.keys.setdefault(entry.key, Writes())
        for total in (of_group, of_key):
            total.writes += weight
            total.bytes += entry_bytes

    def is_mostly_deleted(self, row: ObjectGroup) -> bool:
        """Return whether deletions have left more than half of this row's bytes."""
        groups = [
            each
            for each in self.groups
            if (each.resource, each.by) == (row.resource, row.writer)
            and row.namespace in ("", each.namespace)
        ]
        row_bytes = sum(self.groups[each].bytes for each in groups)
        return 2 * sum(self._bytes_left_by_deletion[each] for each in groups) > row_bytes


def _row_of_sample(sample: ResourceSample, live_bytes: int) -> ObjectGroup:
    """Return the row for a sampled resource, with its percentage of `live_bytes`.

    The row names a writer only if that writer has over half of the bytes. It is narrowed to one namespace by
    the same rule.
    """
    group = sample.group if sample.share > 0.5 else sample.group._replace(by="")
    # The bytes in the main namespace. If they are not known, go by its share of the objects.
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
