"""Keeps a sample of about a hundred stored values, to tell what a large resource consists of.

`diagnose` reads far more values than it can keep or decode. So it passes them to `ValueSample.add`, which picks
one at each even step of bytes. A large value is picked more often than a small one, so a share of the picks'
weight is also a share of etcd's bytes.

Afterwards, the other methods decode the picks of one resource, and answer what the advice depends on: what most
of the objects share, such as an owner or a name prefix (a `Subgroup`), and what a purge of them would take.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import replace
from functools import partial
from statistics import harmonic_mean
from typing import TYPE_CHECKING, NamedTuple

from etcdmaint.compression.resources import Location
from etcdmaint.etcd.types import KeyValue
from etcdmaint.purge.candidates.kin import (
    SampledObject,
    Subgroup,
    filter_by_selection,
    largest_subgroup,
)
from etcdmaint.purge.candidates.submitters import WorkflowRuns, runs_behind
from etcdmaint.purge.definitions import CustomResources
from etcdmaint.purge.outline import deletion_metadata_of, is_custom
from etcdmaint.purge.selection import Selection
from etcdmaint.storage.groups import GroupBy, Grouper
from etcdmaint.storage.object_reader import ObjectReader

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient

_PICKS = 100


class SampledValue(NamedTuple):
    """A kept value. Its `weight` is the number of steps of bytes that it represents."""

    entry: KeyValue
    weight: int
    location: Location


class ValueSample:
    """A sample of the values in a store that has `in_use` bytes: one for each hundredth of them.

    Call `add` with all values first. If a member can be asked, call `look_up_controllers` next, because its
    result changes which objects the other methods count as finished.
    """

    def __init__(self, in_use: int, object_reader: ObjectReader) -> None:
        self.is_from_few_key_ranges = False
        """Set by the reader if it has read only a few ranges of keys, in which names are alike."""
        self.keyspace = object_reader.keyspace
        self._object_reader = object_reader
        self._step_bytes = max(in_use // _PICKS, 1)
        self._bytes_since_pick = 0
        self._weighted_entries: list[tuple[KeyValue, int]] = []
        # Objects whose controller is a custom resource that has not finished.
        self._with_running_controller = set[Location]()

    def add(self, entries: Iterable[KeyValue], values: int = 1) -> None:
        """Keep each entry that completes a step of bytes. An entry represents so many `values` of its size."""
        bytes_since_pick = self._bytes_since_pick
        step_bytes = self._step_bytes
        for entry in entries:
            # With steps of 1 MB, a value of 3 MB gets the weight 3, and every tenth one of 100 kB the weight 1.
            bytes_since_pick += values * len(entry.value)
            if bytes_since_pick >= step_bytes:
                self._weighted_entries.append((entry, bytes_since_pick // step_bytes))
                bytes_since_pick %= step_bytes
        self._bytes_since_pick = bytes_since_pick

    def values_of_resource(self, resource: str, namespace: str = "") -> list[SampledValue]:
        """Return the picks of a resource, in one namespace or in all."""
        grouper = Grouper(self._object_reader, GroupBy.RESOURCE)
        return [
            SampledValue(entry, weight, location)
            for entry, weight in self._weighted_entries
            if (location := self.keyspace.owner(entry.key).locate(entry.key))
            and grouper.group(entry).resource == resource
            and namespace in ("", location.namespace)
        ]

    def plaintext(self, pick: SampledValue) -> bytes | None:
        """Return the decrypted and decompressed value, or None if it cannot be read. Raises KmsUnavailable."""
        return self._object_reader.for_cluster_of(pick.entry.key).plaintext(pick.entry)

    def largest_subgroup(self, resource: str, namespace: str, writer: str) -> Subgroup | None:
        """Return the subgroup with most bytes of a resource, in a namespace or in all. Raises KmsUnavailable.

        The `writer` narrows only Events and custom resources. Other objects are written by several parts of
        Kubernetes, one after another.
        """
        objects = self._decoded_objects(resource, namespace)
        resources = ((each.location.group, each.location.resource) for each in objects)
        has_one_writer = all(each == ("", "events") or is_custom(*each) for each in resources)
        return largest_subgroup(objects, writer=writer if has_one_writer else "")

    def workflow_runs(self, resource: str, namespace: str) -> WorkflowRuns | None:
        """Return the workflow runs that most bytes of a resource are, or belong to. Raises KmsUnavailable."""
        return runs_behind(self._decoded_objects(resource, namespace))

    def selected(self, resource: str, namespace: str, selection: Selection) -> list[SampledObject]:
        """Return the picks that a purge with this selection would consider. Raises KmsUnavailable."""
        return filter_by_selection(self._decoded_objects(resource, namespace), selection)

    def object_reader_for(self, resource: str) -> ObjectReader:
        """Return the reader of the cluster that has a picked resource."""
        return self._object_reader.for_cluster_of(self.values_of_resource(resource)[0].entry.key)

    def may_have_finalizers(self, resource: str, subgroup: Subgroup | None) -> bool:
        """Return whether over a tenth of the subgroup's bytes have a finalizer, or cannot be read.

        Without a subgroup, all of the resource counts. Raises KmsUnavailable.
        """
        objects = self._decoded_objects(resource, "")
        objects = filter_by_selection(objects, subgroup.selection) if subgroup else objects
        blocked = (
            each.weight
            for each in objects
            if not each.deletion_metadata or each.deletion_metadata.finalizers
        )
        return 10 * sum(blocked) > sum(each.weight for each in objects)

    async def look_up_controllers(self, member: MemberClient, resource: str) -> None:
        """Look up in etcd which finished picks have a custom controller that has not finished.

        `storage purge --finished` leaves those objects, so later answers of this class do not count them as
        finished. Raises EtcdError and KmsUnavailable.
        """
        finished = [
            (each.location, each.deletion_metadata)
            for each in self._decoded_objects(resource, "")
            if each.deletion_metadata and each.deletion_metadata.final_state
        ]
        if finished:
            custom_resources = CustomResources(
                partial(member.range, serializable=True), self.object_reader_for(resource)
            )
            self._with_running_controller |= await custom_resources.with_running_controller(
                finished
            )

    async def correct_by_key_count(
        self,
        count_keys: Callable[[bytes], Awaitable[int]],
        subgroup: Subgroup,
        resource: str,
        namespace: str,
    ) -> Subgroup | None:
        """Correct a subgroup's share by the number of keys with its name prefix, which `count_keys` gives.

        Picks from a few ranges of keys can share a prefix by chance. So we trust them only for what share of
        the prefix belongs to the subgroup, and ask etcd what share of the resource has the prefix. For example,
        the subgroup has 72 % of the picks and its prefix 90 %, so it is 80 % of the prefix. If etcd counts 70 %
        of the keys with that prefix, the subgroup has 80 % of 70 %, or 56 %.

        If the subgroup has no prefix, or does not keep over half, return the subgroup of the finished objects,
        or None. Raises EtcdError and KmsUnavailable.
        """
        picks = self.values_of_resource(resource, namespace)
        with_prefix = [
            pick
            for pick in picks
            if pick.location.name.startswith(subgroup.name_prefix)
            and subgroup.namespace in ("", pick.location.namespace)
        ]
        if subgroup.name_prefix and with_prefix:
            total_weight = sum(pick.weight for pick in picks)
            prefix_weight = sum(pick.weight for pick in with_prefix)
            percent_of_prefix = min(subgroup.percent * total_weight / prefix_weight, 100)
            prefix_share = await self._share_with_prefix(
                count_keys, subgroup, with_prefix, total_weight
            )
            percent = int(percent_of_prefix * prefix_share)
            if percent > 50:
                return replace(subgroup, percent=percent)
        finished = largest_subgroup(self._decoded_objects(resource, namespace), by_name=False)
        return replace(finished, namespace="") if finished else None

    async def _share_with_prefix(
        self,
        count_keys: Callable[[bytes], Awaitable[int]],
        subgroup: Subgroup,
        with_prefix: Sequence[SampledValue],
        total_weight: int,
    ) -> float:
        """Return the share of a resource that has the subgroup's name prefix, by counts of keys."""
        # A count needs one range of keys, so the namespace with most picks represents the others.
        namespace = Counter(pick.location.namespace for pick in with_prefix).most_common(1)[0][0]
        entries = [pick.entry for pick in with_prefix if pick.location.namespace == namespace]
        folder = entries[0].key.rpartition(b"/")[0] + b"/"
        prefix_keys = await count_keys(folder + subgroup.name_prefix.encode())
        if subgroup.namespace:
            # The subgroup is in one namespace, so compare its prefix with the bytes that all picks stand for.
            # For example, 1,000 keys of 10 kB are half of 20 MB, which would be 2,000 such keys.
            resource_bytes = self._step_bytes * total_weight
            all_keys = resource_bytes / _mean_value_bytes(entries)
        else:
            # The prefix is in several namespaces or in none, so the share within this folder stands for all.
            all_keys = await count_keys(folder)
        return min(prefix_keys / max(all_keys, 1), 1)

    def _decoded_objects(self, resource: str, namespace: str) -> list[SampledObject]:
        """Decode the picks of a resource."""
        return [
            SampledObject(
                pick.location,
                pick.weight,
                deletion_metadata_of(pick.location, self.plaintext(pick)),
                pick.location in self._with_running_controller,
            )
            for pick in self.values_of_resource(resource, namespace)
        ]


def _mean_value_bytes(picked: Iterable[KeyValue]) -> float:
    """Estimate the mean size of the values from which these were picked.

    Picks favor large values, which the harmonic mean undoes. Equally many values of 1 kB and 9 kB are picked in
    the ratio 1 to 9. The plain mean of those picks is 8.2 kB, and their harmonic mean is the true 5 kB.
    """
    return harmonic_mean([len(entry.value) for entry in picked])
