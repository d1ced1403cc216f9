"""Keeps up to about a hundred of the values that `diagnose` reads, and finds out what a purge would take.

A *pick* is a kept value. Values are picked at even steps of bytes, so a large value is picked more often than a
small one. `diagnose` fills `ValueSample` while it reads a member or a file. It then asks what the objects of
a large resource have in common, such as an owner.

A `Subgroup` is such a *subgroup*: objects that share an owner, a finished phase or a name prefix. A
*keyspace* is the keys of one Kubernetes cluster. An etcd may store several, and `keyspace.owner(key)` returns
the one with a key.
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
    """A sample of the values in a store that has `in_use` bytes: one for each hundredth of them."""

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
        passed = self._bytes_since_pick
        step = self._step_bytes
        for entry in entries:
            # `entry[1]` is the value. With steps of 1 MB, a value of 3 MB gets the weight 3, and every tenth
            # value of 100 kB gets the weight 1.
            if (passed := passed + values * len(entry[1])) >= step:
                self._weighted_entries.append((entry, passed // step))
                passed %= step
        self._bytes_since_pick = passed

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
        objects = self._traits(resource, namespace)
        resources = ((each.location.group, each.location.resource) for each in objects)
        has_one_writer = all(each == ("", "events") or is_custom(*each) for each in resources)
        return largest_subgroup(objects, writer=writer if has_one_writer else "")

    def workflow_runs(self, resource: str, namespace: str) -> WorkflowRuns | None:
        """Return the workflow runs that most bytes of a resource are, or belong to. Raises KmsUnavailable."""
        return runs_behind(self._traits(resource, namespace))

    def selected(self, resource: str, namespace: str, selection: Selection) -> list[SampledObject]:
        """Return the picks that a purge with this selection would consider. Raises KmsUnavailable."""
        return filter_by_selection(self._traits(resource, namespace), selection)

    def object_reader_for(self, resource: str) -> ObjectReader:
        """Return the reader of the cluster that has a picked resource."""
        return self._object_reader.for_cluster_of(self.values_of_resource(resource)[0].entry.key)

    def may_have_finalizers(self, resource: str, subgroup: Subgroup | None) -> bool:
        """Return whether over a tenth of the subgroup's bytes have a finalizer, or cannot be read.

        Without a subgroup, all of the resource counts. Raises KmsUnavailable.
        """
        objects = self._traits(resource, "")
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
        outlines = ((each.location, each.deletion_metadata) for each in self._traits(resource, ""))
        if finished := [
            (at, outline) for at, outline in outlines if outline and outline.final_state
        ]:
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

        Picks from a few ranges of keys can share a prefix by chance. If the subgroup has no prefix, or does not
        keep over half, return the subgroup of the finished objects, or None. Raises EtcdError and
        KmsUnavailable.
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
            # Example: the subgroup has 72 % of the picks, and its prefix 90 %. So 80 % of the keys with that
            # prefix belong to it. If those are 70 % of all keys, the subgroup has 56 %.
            percent_of_prefix = min(subgroup.percent * total_weight / prefix_weight, 100)
            prefix_share = await self._share_of_keys(
                count_keys, subgroup, with_prefix, total_weight
            )
            if (percent := int(percent_of_prefix * prefix_share)) > 50:
                return replace(subgroup, percent=percent)
        finished = largest_subgroup(self._traits(resource, namespace), by_name=False)
        return finished and replace(finished, namespace="")

    async def _share_of_keys(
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
            # Compare with the bytes of all picks, in values of the subgroup's size. Picks favor large values,
            # which the harmonic mean undoes.
            mean_size = harmonic_mean([len(entry.value) for entry in entries])
            all_keys = self._step_bytes * total_weight / mean_size
        else:
            all_keys = await count_keys(folder)
        return min(prefix_keys / max(all_keys, 1), 1)

    def _traits(self, resource: str, namespace: str) -> list[SampledObject]:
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
