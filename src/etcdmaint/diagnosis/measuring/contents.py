"""Measures what a running etcd stores, and adds it to the `DiagnosisFacts`, for `examination.py`.

`ContentsReader.add_to` counts the *live* data (the current values), then the old revisions, and then looks
closer at the largest groups of objects. An `Inventory` does the reading. Each part has a deadline. What was
read by then is kept, and what is missing is listed in `unknown`.

The inventory is `estimated` if it rests on a sample, `cut_short` if its count did not end, and
`has_unexplored_folders` if some folders of an application stayed unexplored. Its `picks` are sampled values. A
*writer* is the name under which a client wrote, and the *leader* is the writer of the most old bytes. Objects
are *disposable* if deleting them is known to set nothing off. *Runs* are the workflow runs of Argo or Tekton.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace

from etcdmaint.compaction.manual import History
from etcdmaint.diagnosis.analysis.groups import (
    disposable_kind_of,
    may_be_deleted,
    sample_to_judge,
    with_purge_sample,
)
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.diagnosis.measuring import counts as evidence
from etcdmaint.diagnosis.measuring import owners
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
_MAX_STALL = 0.25
_MAX_STALL_WHEN_FULL = 6.0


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
    """Reads from a member with so many bytes `in_use`. Live data and history may take `seconds` each."""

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
        """Read the runs that own the largest or the most written objects. A failure leaves them unknown."""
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
        half = self.seconds / 2
        if facts.live_bytes is None:
            return facts
        if history is None:
            return await self._with_largest(facts, inventory)
        unknown_history: list[str] = []
        matters = self._history_matters(facts)
        max_stall = _MAX_STALL_WHEN_FULL if AlarmKind.NOSPACE in facts.alarms else _MAX_STALL
        async with best_effort(unknown_history, _WHOSE_HISTORY, self.seconds + OVERTIME_SECONDS):
            await inventory.count_old(
                history.compacted_revision, history.revision, max_stall if matters else 0
            )
        unexplained = self.in_use - facts.live_bytes - inventory.old_bytes
        # Over a third of the bytes in use are unexplained, so the sample may have missed a few large values.
        # If counts are slow, each page of a recount would hold up writes too.
        may_recount = inventory.estimated and not (inventory.cut_short or inventory.has_stalled)
        if may_recount and 3 * unexplained > self.in_use:
            async with best_effort(self.unknown, "Whether a few values are large", half):
                await inventory.recount_live()
                facts = _with_inventory(facts, inventory)
        facts = await self._with_largest(facts, inventory)
        facts = self._with_old(facts, inventory, None if history.compacted_revision else put_bytes)
        if may_hold_leases(self.in_use, inventory.live_size.likely):
            async with best_effort(self.unknown, "How many leases there are", half):
                leases = await self.client.lease_count(timeout=self.seconds)
                facts = replace(facts, leases=leases, non_key_bytes={LEASES: leases * LEASE_BYTES})
        if reason := self._why_writers_are_unknown(facts, inventory):
            facts = replace(facts, most_history_groups=())
            unknown_history = unknown_history or [f"{_WHOSE_HISTORY}: {reason}"]
        if matters:
            self.unknown.extend(unknown_history)
        return facts

    def _history_matters(self, facts: DiagnosisFacts) -> bool:
        """Return whether a finding may depend on the old revisions, or name their writer."""
        member = facts.fullest
        if (
            not (member and member.size_limit_bytes)
            or facts.alarms
            or facts.revisions_if_never_compacted
        ):
            return True
        most_bytes = self.in_use - (facts.live_bytes or 0)
        return (
            (member.db_size or 0) > NEARLY_FULL_SHARE * member.size_limit_bytes
            or 3 * most_bytes > self.in_use
            or 5 * most_bytes > member.size_limit_bytes
            or any(each.name is CheckName.COMPACTION and each.has_failed for each in facts.checks)
        )

    def _why_writers_are_unknown(self, facts: DiagnosisFacts, inventory: Inventory) -> str:
        """Return why no writer of old revisions may be named, or "" if the sample can be trusted."""
        if inventory.was_compacted:
            return _COMPACTED
        unexplained = self.in_use - inventory.live_size.likely - inventory.old_bytes
        unexplained -= sum(facts.non_key_bytes.values())
        first_writer = sum(each.bytes or 0 for each in facts.most_history_groups[:1])
        # A writer that the sample has missed could be the largest. So only what partly filled pages can
        # add to the live data or to the old revisions may stay unexplained, or less than the first writer has.
        tolerated = max(first_writer, inventory.live_size.likely // 4, inventory.old_bytes // 3)
        if inventory.has_skipped_keys:
            tolerated = first_writer
        is_mostly_unexplained = 2 * unexplained > self.in_use
        if inventory.has_unread_history and (unexplained > tolerated or is_mostly_unexplained):
            return _TOO_LITTLE
        if inventory.has_clear_top_writer or not facts.most_history_groups:
            return ""
        # In the order of the alphabet, since the order of their sizes is what is not known.
        met = sorted({_place_and_writer(each) for each in facts.most_history_groups})
        return f"a sample cannot tell who wrote most. It has met {format_list(met)}. {_FROM_A_SNAPSHOT}"

    async def _with_live(self, facts: DiagnosisFacts, inventory: Inventory) -> DiagnosisFacts:
        """Add the live data. If the count is cut short, use its partial result where that shows enough."""
        errors: list[str] = []
        async with best_effort(errors, "What fills etcd (`storage scan` counts it)", self.seconds):
            await inventory.count_live()
            return _with_inventory(facts, inventory)
        with suppress(EtcdmaintError):
            if inventory.keep_partial():
                least, _, most = map(format_size, inventory.live_size.capped_at(self.in_use))
                self.unknown.append(
                    f"Exactly w{errors[0][1:]} By what was read until then, live data takes {least} to {most}."
                )
                return _with_inventory(facts, inventory)
        self.unknown.extend(errors)
        return replace(facts, is_kubernetes=bool(inventory.live.groups.counts))

    async def _with_largest(self, facts: DiagnosisFacts, inventory: Inventory) -> DiagnosisFacts:
        """Add what the largest objects share, and whether they can be deleted, where that may be advised."""
        member = facts.fullest
        half = self.seconds / 2
        if not (facts.largest_groups and member):
            return facts
        if (
            inventory.cut_short
            and 2 * (inventory.live_size.likely + inventory.old_bytes) < self.in_use
        ):
            return replace(facts, largest_groups=())  # What was not read may be larger.
        largest_group = facts.largest_groups[0]
        # No deletion will be advised: the group takes under a tenth of the limit, and the file has room.
        if (
            10 * (largest_group.bytes or 0) < (member.size_limit_bytes or 0)
            and member.usage <= NEARLY_FULL_SHARE
        ):
            return facts
        async with best_effort(self.unknown, "What the largest objects have in common", half):
            largest = [
                await self._with_kin(facts, each, inventory) for each in facts.largest_groups
            ]
            facts = replace(facts, largest_groups=tuple(largest))
        if facts.is_kubernetes and (facts.alarms or member.usage > NEARLY_FULL_SHARE):
            async with best_effort(
                self.unknown, "Whether the largest objects are disposable", self.seconds
            ):
                largest = [
                    await self._with_disposal(facts, each, inventory.value_sample)
                    for each in facts.largest_groups
                ]
                facts = replace(facts, largest_groups=tuple(largest))
            async with best_effort(
                self.unknown, "Whether `storage purge --in-etcd` is safe", self.seconds
            ):
                facts = await with_deletion_in_etcd(facts, self.client, self.object_reader)
        if member.usage > NEARLY_FULL_SHARE:
            async with best_effort(
                self.unknown, "Whether the largest objects can be deleted", half
            ):
                stuck = await orphaned_keys(
                    inventory.value_sample, self.client, largest_group.resource
                )
                facts = replace(
                    facts,
                    undeletable=stuck
                    or waiting_for_finalizers(inventory.value_sample, largest_group.resource),
                )
        return facts

    async def _with_kin(
        self, facts: DiagnosisFacts, group: ObjectGroup, inventory: Inventory
    ) -> ObjectGroup:
        """Return the group with its subgroup (`Kin`), its workflow runs, and whether it may have finalizers."""
        picks = inventory.value_sample
        if not may_be_deleted(facts, group):
            return group
        # This kind is never known to be disposable. So look up the picks' controllers: a purge of finished
        # objects leaves those whose custom controller has not finished.
        if disposable_kind_of(group) is None:
            await picks.look_up_controllers(self.client, group.resource)
        kin = picks.largest_subgroup(group.resource, group.namespace, group.writer)
        # The picks lie next to each other and are no random sample, so have etcd count the subgroup.
        if kin and picks.is_from_few_key_ranges:
            kin = await picks.correct_by_key_count(
                inventory.count_keys, kin, group.resource, group.namespace
            )
        may_have_finalizers = picks.may_have_finalizers(group.resource, kin)
        runs = picks.workflow_runs(group.resource, group.namespace)
        return replace(
            group, subgroup=kin, may_have_finalizers=may_have_finalizers, workflow_runs=runs
        )

    async def _with_disposal(
        self, facts: DiagnosisFacts, group: ObjectGroup, picks: ValueSample
    ) -> ObjectGroup:
        """Return the group with an estimate of how much of it is known to be safe to delete."""
        if not may_be_deleted(facts, group):
            return group
        sample = sample_to_judge(group, picks)
        if not sample:
            return group
        object_reader = picks.object_reader_for(group.resource)
        disposal = await disposable_share_by_lookups(
            self.client, object_reader, sample, self.seconds / 5
        )
        return with_purge_sample(group, disposal)

    def _with_old(
        self, facts: DiagnosisFacts, inventory: Inventory, uncompacted_bytes: int | None
    ) -> DiagnosisFacts:
        """Add the size of the old revisions, and their writers if the sample explains over half of it.

        `uncompacted_bytes` is all that was written since the member's start, if etcd was never compacted.
        """
        live = inventory.live_size.likely
        non_live_bytes = max(self.in_use - live, 0)
        old = attributed = min(inventory.old_bytes, non_live_bytes)
        # Nothing was ever dropped, so all that was written and is not live is history, even if the sample
        # missed it.
        if uncompacted_bytes and not inventory.estimated:
            old = max(old, min(uncompacted_bytes - live, non_live_bytes))
        if 2 * attributed > old:
            rewritten = evidence.most_history_groups_of(
                inventory.old,
                attributed,
                self.object_reader,
                inventory.deletions.is_left_by_deletion,
            )
            rewritten = tuple(replace(each, sampled=inventory.old_sampled) for each in rewritten)
            if inventory.old_sampled:
                keyspace = self.object_reader.keyspace
                names = {common_name([key], keyspace) for key in inventory.stand_ins}
                rewritten = _without_stand_ins(map(_without_serial, rewritten), names)
            facts = replace(facts, most_history_groups=rewritten)
        return replace(
            facts, history_bytes=old, history_omits_deleted_keys=inventory.has_skipped_keys
        )


def _place_and_writer(row: ObjectGroup) -> str:
    return f"{row.location} by {row.writer_names}" if row.writer else row.location


def _without_serial(row: ObjectGroup) -> ObjectGroup:
    """Drop the digits that the sampled names share: other keys may have other digits."""
    return replace(row, name=re.sub(r"\d+\*$", "*", row.name))


def _without_stand_ins(rows: Iterable[ObjectGroup], names: set[str]) -> tuple[ObjectGroup, ...]:
    """Name the folder in place of a key that only stands for others. Drop its row if it has no folder."""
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
    facts = evidence.with_live(facts, inventory.live, inventory.samples, inventory.live_size)
    # A recount was cut short, so another application's folders (`non_kubernetes_prefixes`) may have more keys
    # than are shown.
    if inventory.half_recounted:
        rows = (
            replace(each, sampled=each.resource in facts.non_kubernetes_prefixes)
            for each in facts.largest_groups
        )
        facts = replace(facts, largest_groups=tuple(rows))
    return replace(facts, live_bytes_are_sampled=inventory.estimated)
