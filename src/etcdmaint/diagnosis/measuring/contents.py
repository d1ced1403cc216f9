"""Finds out what takes the space in a running etcd, which itself reports only the total.

The space is taken by the current values ("live" data), by old revisions, and by leases. Each needs another
cure, so `diagnose` has to tell them apart, and within seconds. An `Inventory` does the reading, and falls back
on samples in a large etcd. This module runs its steps, each with a deadline, and decides which results can be
trusted. What is missing or doubtful is listed as unknown, because a wrong name would mislead.

`ContentsReader._measure` has the order of the steps. The methods after it deal with the live data, with the
largest groups of objects, and with the old revisions.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from fractions import Fraction

from etcdmaint.compaction.manual import History
from etcdmaint.diagnosis.analysis.groups import (
    disposable_kind_of,
    may_be_deleted,
    sample_to_judge,
    with_purge_sample,
)
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.diagnosis.measuring import counts, owners
from etcdmaint.diagnosis.measuring.in_etcd import with_deletion_in_etcd
from etcdmaint.diagnosis.measuring.inventory import Inventory
from etcdmaint.diagnosis.old_revisions.estimate import OVERTIME_SECONDS
from etcdmaint.errors import EtcdmaintError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.link import RequestPipeline
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.check_result import CheckName
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE
from etcdmaint.purge.candidates.disposal import disposable_share_by_lookups
from etcdmaint.purge.candidates.picks import ValueSample
from etcdmaint.purge.candidates.submitters import MAX_OWNER_DEPTH
from etcdmaint.purge.candidates.undeletable import orphaned_keys, waiting_for_finalizers
from etcdmaint.quantities import format_list, format_size
from etcdmaint.storage.account import LEASE_BYTES, LEASES, may_hold_leases
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.writes.activity import common_name

_WHOSE_HISTORY = "Who wrote the old revisions"
_FROM_A_SNAPSHOT = "`diagnose --file` reads all of them from a snapshot."
_TOO_LITTLE = f"a sample explains too little. {_FROM_A_SNAPSHOT}"
_COMPACTED = "etcd was compacted meanwhile. Run `diagnose` again."
# For so many seconds in all, the search for deleted keys may hold up writes. Under NOSPACE there are none.
_MAX_STALL_SECONDS = 0.25
_MAX_STALL_SECONDS_WHEN_FULL = 6.0
# If more of dbSizeInUse than this is unexplained, a sample may have missed a few large values.
_RECOUNT_ABOVE_SHARE = Fraction(1, 3)
# Old revisions matter if they may take more than this share of dbSizeInUse, or of the size limit.
_MUCH_HISTORY_OF_IN_USE = Fraction(1, 3)
_MUCH_HISTORY_OF_LIMIT = Fraction(1, 5)
# Partly filled pages can add this share to the live data, and to the old revisions.
_PAGE_SLACK_OF_LIVE = Fraction(1, 4)
_PAGE_SLACK_OF_HISTORY = Fraction(1, 3)
# Unless etcd is nearly full, no deletion is advised for a group below this share of the size limit.
_SMALL_GROUP_OF_LIMIT = Fraction(1, 10)


@asynccontextmanager
async def best_effort(unknown: list[str], what: str, seconds: float) -> AsyncIterator[None]:
    """End the block at an error or after so many seconds, and add `what` it was for to the `unknown`."""
    try:
        async with asyncio.timeout(seconds):
            yield
    except (EtcdmaintError, TimeoutError) as error:
        unknown.append(f"{what}: {str(error) or f'it takes more than {seconds:g} s'}.")


@dataclass(frozen=True, slots=True)
class ContentsReader:
    """Reads the contents of one member, whose dbSizeInUse is `in_use`.

    Counting the live data may take `seconds`, and the other steps' deadlines derive from that. A sentence is
    appended to `unknown` for each thing that could not be found out.
    """

    client: MemberClient
    in_use: int
    object_reader: ObjectReader
    seconds: float
    unknown: list[str]
    link: RequestPipeline = field(default_factory=RequestPipeline)

    async def add_to(
        self, facts: DiagnosisFacts, history: History | None, put_bytes: int | None
    ) -> DiagnosisFacts:
        """Add live data, old revisions and leases. `put_bytes` were written since the member's start."""
        compacted = history.compacted_revision if history else 0
        inventory = Inventory(self.client, self.in_use, self.object_reader, self.link, compacted)
        # Only the deadline should end a read: it may count millions of keys, or share a narrow link.
        usual_timeout = self.client.read_timeout
        self.client.read_timeout = self.seconds + 1
        try:
            facts = await self._measure(facts, inventory, history, put_bytes)
        finally:
            self.client.read_timeout = usual_timeout
        if inventory.has_unexplored_folders and not inventory.cut_short:
            self.unknown.append(
                "What each folder takes: a sample could not tell all of them apart. `storage scan` counts them."
            )
        return replace(facts, live_sample=inventory.live_sample)

    async def with_submitters(self, facts: DiagnosisFacts) -> DiagnosisFacts:
        """Read the workflow runs that own the largest or most written objects, to name their submitter."""
        async with best_effort(self.unknown, "Who submits the runs", self.seconds / 2):
            for _ in range(MAX_OWNER_DEPTH):
                if wanted := owners.unread_runs(facts):
                    runs = await owners.read_from_member(
                        self.client, self.link, self.object_reader, wanted
                    )
                    facts = owners.with_runs(facts, runs)
        return facts

    async def _measure(
        self,
        facts: DiagnosisFacts,
        inventory: Inventory,
        history: History | None,
        put_bytes: int | None,
    ) -> DiagnosisFacts:
        """Add the live data, old revisions, largest groups and leases, as far as each can be read."""
        facts = await self._with_live(facts, inventory)
        if facts.live_bytes is None:
            return facts
        if history is None:
            return await self._with_largest(facts, inventory)

        history_matters = self._history_matters(facts)
        max_stall_seconds = _allowed_stall_seconds(facts) if history_matters else 0
        history_errors: list[str] = []
        async with best_effort(history_errors, _WHOSE_HISTORY, self.seconds + OVERTIME_SECONDS):
            await inventory.count_old(
                history.compacted_revision, history.revision, max_stall_seconds
            )
        if self._should_recount(inventory, facts.live_bytes):
            async with best_effort(
                self.unknown, "Whether a few values are large", self.seconds / 2
            ):
                await inventory.recount_live()
                facts = _with_inventory(facts, inventory)

        facts = await self._with_largest(facts, inventory)
        uncompacted_bytes = None if history.compacted_revision else put_bytes
        facts = self._with_history(facts, inventory, uncompacted_bytes)
        if may_hold_leases(self.in_use, inventory.live_size.likely):
            async with best_effort(self.unknown, "How many leases there are", self.seconds / 2):
                leases = await self.client.lease_count(timeout=self.seconds)
                facts = replace(facts, leases=leases, non_key_bytes={LEASES: leases * LEASE_BYTES})

        # Only with the leases counted is it known how much the sample of old revisions leaves unexplained.
        if reason := self._why_writers_are_unknown(facts, inventory):
            facts = replace(facts, most_history_groups=())
            history_errors = history_errors or [f"{_WHOSE_HISTORY}: {reason}"]
        if history_matters:
            self.unknown.extend(history_errors)
        return facts

    async def _with_live(self, facts: DiagnosisFacts, inventory: Inventory) -> DiagnosisFacts:
        """Add the live data. If the count is cut short, use its partial result where that shows enough."""
        errors: list[str] = []
        async with best_effort(errors, "What fills etcd (`storage scan` counts it)", self.seconds):
            await inventory.count_live()
            return _with_inventory(facts, inventory)
        # We get here only if the count has failed or timed out.
        with suppress(EtcdmaintError):
            if inventory.keep_partial():
                least, _, most = map(format_size, inventory.live_size.capped_at(self.in_use))
                self.unknown.append(
                    f"Exactly what {errors[0].removeprefix('What ')} "
                    f"By what was read until then, live data takes {least} to {most}."
                )
                return _with_inventory(facts, inventory)
        self.unknown.extend(errors)
        has_kubernetes_objects = bool(inventory.live.groups.counts)
        return replace(facts, is_kubernetes=has_kubernetes_objects)

    def _should_recount(self, inventory: Inventory, live_bytes: int) -> bool:
        """Return whether to read more of the live data, because its sample explains too little."""
        # Where etcd was slow to count its keys, each page of a recount would hold up writes too.
        etcd_is_slow = inventory.cut_short or inventory.has_stalled
        if not inventory.estimated or etcd_is_slow:
            return False
        unexplained_bytes = self.in_use - live_bytes - inventory.old_bytes
        return unexplained_bytes > _RECOUNT_ABOVE_SHARE * self.in_use

    async def _with_largest(self, facts: DiagnosisFacts, inventory: Inventory) -> DiagnosisFacts:
        """Look closer at the largest groups of objects, if their deletion may be advised."""
        member = facts.fullest
        if not (facts.largest_groups and member):
            return facts
        explained_bytes = inventory.live_size.likely + inventory.old_bytes
        if inventory.cut_short and explained_bytes < self.in_use / 2:
            return replace(facts, largest_groups=())  # What was not read may be larger.
        largest = facts.largest_groups[0]
        is_small = (largest.bytes or 0) < _SMALL_GROUP_OF_LIMIT * (member.size_limit_bytes or 0)
        is_nearly_full = member.usage > NEARLY_FULL_SHARE
        if is_small and not is_nearly_full:
            return facts

        values = inventory.value_sample
        half_time = self.seconds / 2
        async with best_effort(self.unknown, "What the largest objects have in common", half_time):
            groups = [
                await self._with_common_traits(facts, each, inventory)
                for each in facts.largest_groups
            ]
            facts = replace(facts, largest_groups=tuple(groups))
        if facts.is_kubernetes and (facts.alarms or is_nearly_full):
            async with best_effort(
                self.unknown, "Whether the largest objects are disposable", self.seconds
            ):
                groups = [
                    await self._with_disposable_share(facts, each, values)
                    for each in facts.largest_groups
                ]
                facts = replace(facts, largest_groups=tuple(groups))
            async with best_effort(
                self.unknown, "Whether `storage purge --in-etcd` is safe", self.seconds
            ):
                facts = await with_deletion_in_etcd(facts, self.client, self.object_reader)
        if is_nearly_full:
            async with best_effort(
                self.unknown, "Whether the largest objects can be deleted", half_time
            ):
                orphaned = await orphaned_keys(values, self.client, largest.resource)
                undeletable = orphaned or waiting_for_finalizers(values, largest.resource)
                facts = replace(facts, undeletable=undeletable)
        return facts

    async def _with_common_traits(
        self, facts: DiagnosisFacts, group: ObjectGroup, inventory: Inventory
    ) -> ObjectGroup:
        """Return the group with what its sampled objects share, so that a deletion can select those.

        That is its largest subgroup (of one owner, phase or name prefix), its workflow runs, and its
        finalizers.
        """
        value_sample = inventory.value_sample
        if not may_be_deleted(facts, group):
            return group
        # For a kind that is not known to be safe to delete, the objects' controllers matter: a purge of
        # finished objects leaves those whose custom controller has not finished.
        if disposable_kind_of(group) is None:
            await value_sample.look_up_controllers(self.client, group.resource)
        subgroup = value_sample.largest_subgroup(group.resource, group.namespace, group.writer)
        # Values from a few key ranges are no random sample, so have etcd count the subgroup.
        if subgroup and value_sample.is_from_few_key_ranges:
            subgroup = await value_sample.correct_by_key_count(
                inventory.count_keys, subgroup, group.resource, group.namespace
            )
        may_have_finalizers = value_sample.may_have_finalizers(group.resource, subgroup)
        runs = value_sample.workflow_runs(group.resource, group.namespace)
        return replace(
            group, subgroup=subgroup, may_have_finalizers=may_have_finalizers, workflow_runs=runs
        )

    async def _with_disposable_share(
        self, facts: DiagnosisFacts, group: ObjectGroup, value_sample: ValueSample
    ) -> ObjectGroup:
        """Return the group with an estimate of how much of it is known to be safe to delete."""
        if not may_be_deleted(facts, group):
            return group
        sample = sample_to_judge(group, value_sample)
        if not sample:
            return group
        object_reader = value_sample.object_reader_for(group.resource)
        disposable_share = await disposable_share_by_lookups(
            self.client, object_reader, sample, self.seconds / 5
        )
        return with_purge_sample(group, disposable_share)

    def _with_history(
        self, facts: DiagnosisFacts, inventory: Inventory, uncompacted_bytes: int | None
    ) -> DiagnosisFacts:
        """Add the size of the old revisions, and their writers if the sample explains over half of it.

        `uncompacted_bytes` is all that was written since the member's start, if etcd was never compacted.
        """
        live_bytes = inventory.live_size.likely
        non_live_bytes = max(self.in_use - live_bytes, 0)
        sampled_bytes = min(inventory.old_bytes, non_live_bytes)
        history_bytes = sampled_bytes
        # Nothing was ever dropped, so all that was written and is not live is history, even if the sample
        # missed it.
        if uncompacted_bytes and not inventory.estimated:
            history_bytes = max(sampled_bytes, min(uncompacted_bytes - live_bytes, non_live_bytes))
        if sampled_bytes > history_bytes / 2:
            facts = replace(
                facts, most_history_groups=self._history_groups(inventory, sampled_bytes)
            )
        return replace(
            facts,
            history_bytes=history_bytes,
            history_omits_deleted_keys=inventory.has_skipped_keys,
        )

    def _history_groups(self, inventory: Inventory, history_bytes: int) -> tuple[ObjectGroup, ...]:
        """Return the groups with the most old revisions, named no more exactly than a sample allows."""
        groups = counts.most_history_groups_of(
            inventory.old,
            history_bytes,
            self.object_reader,
            inventory.deletions.is_left_by_deletion,
        )
        groups = tuple(replace(each, sampled=inventory.old_sampled) for each in groups)
        if not inventory.old_sampled:
            return groups
        # These keys were sampled to represent many others, so they must not be blamed themselves.
        names = {common_name([key], self.object_reader.keyspace) for key in inventory.stand_ins}
        return _with_folders_for_keys(map(_without_shared_digits, groups), names)

    def _history_matters(self, facts: DiagnosisFacts) -> bool:
        """Return whether a finding may depend on the old revisions, or name their writer."""
        member = facts.fullest
        if not (member and member.size_limit_bytes):
            return True
        if facts.alarms or facts.revisions_if_never_compacted:
            return True
        max_history_bytes = self.in_use - (facts.live_bytes or 0)
        return (
            (member.db_size or 0) > NEARLY_FULL_SHARE * member.size_limit_bytes
            or max_history_bytes > _MUCH_HISTORY_OF_IN_USE * self.in_use
            or max_history_bytes > _MUCH_HISTORY_OF_LIMIT * member.size_limit_bytes
            or any(each.name is CheckName.COMPACTION and each.has_failed for each in facts.checks)
        )

    def _why_writers_are_unknown(self, facts: DiagnosisFacts, inventory: Inventory) -> str:
        """Return why no writer of old revisions may be named, or "" if the sample can be trusted."""
        if inventory.was_compacted:
            return _COMPACTED
        if inventory.has_unread_history and self._could_hide_top_writer(facts, inventory):
            return _TOO_LITTLE
        if inventory.has_clear_top_writer or not facts.most_history_groups:
            return ""
        # In the order of the alphabet, since the order of their sizes is what is not known.
        met = sorted({_place_and_writer(each) for each in facts.most_history_groups})
        return f"a sample cannot tell who wrote most. It has met {format_list(met)}. {_FROM_A_SNAPSHOT}"

    def _could_hide_top_writer(self, facts: DiagnosisFacts, inventory: Inventory) -> bool:
        """Return whether so much is unexplained that a writer whom the sample has missed may be the largest.

        For example, if the top writer has 100 MB and 300 MB are unexplained, another could have more. Yet some
        bytes are always unexplained because pages are partly filled. We allow for those, unless the sample is
        known to have skipped deleted keys. Over half of dbSizeInUse is too much in any case.
        """
        live_bytes = inventory.live_size.likely
        explained_bytes = live_bytes + inventory.old_bytes + sum(facts.non_key_bytes.values())
        unexplained_bytes = self.in_use - explained_bytes
        top_writer_bytes = sum(each.bytes or 0 for each in facts.most_history_groups[:1])
        if unexplained_bytes > self.in_use / 2:
            return True
        page_slack_bytes = max(
            _PAGE_SLACK_OF_LIVE * live_bytes, _PAGE_SLACK_OF_HISTORY * inventory.old_bytes
        )
        may_be_page_slack = unexplained_bytes <= page_slack_bytes and not inventory.has_skipped_keys
        return unexplained_bytes > top_writer_bytes and not may_be_page_slack


def _allowed_stall_seconds(facts: DiagnosisFacts) -> float:
    return _MAX_STALL_SECONDS_WHEN_FULL if AlarmKind.NOSPACE in facts.alarms else _MAX_STALL_SECONDS


def _place_and_writer(row: ObjectGroup) -> str:
    return f"{row.location} by {row.writer_names}" if row.writer else row.location


def _without_shared_digits(row: ObjectGroup) -> ObjectGroup:
    """Drop the digits that the sampled names share: other keys may have other digits."""
    return replace(row, name=re.sub(r"\d+\*$", "*", row.name))


def _with_folders_for_keys(rows: Iterable[ObjectGroup], names: set[str]) -> tuple[ObjectGroup, ...]:
    """In the rows with these names, name the key's folder instead. Drop a row whose key has no folder."""
    result = []
    for row in rows:
        if row.name not in names:
            result.append(row)
        elif row.location != row.name:  # a Kubernetes object
            result.append(replace(row, name="*"))
        elif row.resource.endswith("/"):
            result.append(replace(row, name=f"{row.resource}*"))
    return tuple(result)


def _with_inventory(facts: DiagnosisFacts, inventory: Inventory) -> DiagnosisFacts:
    """Return the facts with the live data that the inventory has counted so far."""
    facts = counts.with_live(facts, inventory.live, inventory.samples, inventory.live_size)
    # If a recount was cut short, the folders of other applications may have more keys than were counted.
    if inventory.half_recounted:
        rows = (
            replace(each, sampled=each.resource in facts.non_kubernetes_prefixes)
            for each in facts.largest_groups
        )
        facts = replace(facts, largest_groups=tuple(rows))
    return replace(facts, live_bytes_are_sampled=inventory.estimated)
