"""Keeps a purge from filling etcd: measures the free room, finds dependents, and compacts.

A deletion first makes etcd grow. It leaves a *tombstone*, a small record of the removal. The API server may
also write the object once more, and the garbage collector its *dependents*, the objects that it owns. Only a
compaction frees the space. So objects that need room are deleted in *portions*, between which etcd is measured.

`PurgeRoom` is the base class of both methods of deleting: `api_run.PurgeRun` and `etcd_run.KeyPurge`.

In a measurement (`QuotaUsage`), `in_use` is the bytes in use, and `spare` is by how much the file, with its
free pages, is below the quota.

A *rescue* makes a full etcd accept writes again: it drops history, defragments, and disarms NOSPACE.
"""

from __future__ import annotations

import asyncio
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final, Generic, TypeVar

from etcdmaint.api.names import Resource
from etcdmaint.cli import console
from etcdmaint.cli.compaction.compacting import compact_until_now
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.scanning import ClusterReading, Scope, watched
from etcdmaint.clock import SystemClock
from etcdmaint.compaction.steps.stepped import read_voter_history
from etcdmaint.compression.resources import Location
from etcdmaint.errors import ClusterNotHealthy, EtcdError
from etcdmaint.etcd.cluster import ClusterClient, ask_any
from etcdmaint.etcd.types import AlarmKind, MemberStatus
from etcdmaint.health.room.fit import (
    QuotaUsage,
    has_room,
    logged_by_deletions,
    tombstones_need_portions,
)
from etcdmaint.health.room.members import known_disks, read_members
from etcdmaint.health.room.quota import NEARLY_FULL
from etcdmaint.purge.count import ObjectsToDelete
from etcdmaint.purge.deletion.compaction_count import (
    CompactionCount,
    DeletionsNeedingRoom,
    count_compactions,
)
from etcdmaint.purge.deletion.portions import PendingDeletion, PortionedPurge, PurgeEnd
from etcdmaint.purge.safety.dependents import Dependent, Dependents
from etcdmaint.quantities import format_count, format_size
from etcdmaint.rollout.plan import EVENTS
from etcdmaint.storage.room.neighbors import Neighbors
from etcdmaint.storage.room.portions import COMMIT_SECONDS
from etcdmaint.storage.room.quota_usage import usage_of
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from etcdmaint.storage.scan import ScanProgress, Span
from etcdmaint.storage.usage import file_bytes

_WRITTEN: Final = "The API server writes Pods and objects with finalizers again to delete them"
_RECORDED: Final = "etcd keeps a record of each deletion until it is compacted"
UNDER_NOSPACE: Final = (
    f"NOSPACE is armed. {_WRITTEN}, which etcd refuses. Stop their writer: its RoleBinding or "
    "ClusterRoleBinding can still be deleted. Raise --quota-backend-bytes on every member, or purge other "
    "objects. Then run `etcdmaint rescue`, and this command again."
)
# The garbage collector is waited for until it has deleted nothing for so many seconds.
_COLLECTOR_PATIENCE_SECONDS: Final = 30
# Deleted objects are waited for until none has been removed for so long. A Pod's grace period is 30 s.
_REMOVAL_PATIENCE_SECONDS: Final = 45.0
_ADVICE: Final = {
    PurgeEnd.NO_ROOM: (
        "A compaction was not enough. Run `etcdmaint defrag`, or {enlarge}. Then run this command again."
    ),
    PurgeEnd.NOT_REMOVED: (
        "No object of the last portion has been removed, so deleting more would free no space. Check that "
        "the controller of their finalizers runs, and for Pods their kubelet. Then run this command again."
    ),
}
# The timeout for reading the members' disks. It is short, so that a member that is down delays little.
_DISK_SECONDS: Final = 2.0
_WORKLOAD_GROUPS: Final = ("apps", "batch")
_OWNERS: Final = (
    " Owners are held back too, because the garbage collector deletes their dependents."
)

Deleter = TypeVar("Deleter")


async def has_nospace(cluster: ClusterClient, timeout: float | None = None) -> bool:
    """Whether NOSPACE is armed. Raises EtcdError."""
    _, alarms = await ask_any(cluster, lambda member: member.alarms(timeout=timeout))
    return any(alarm.kind is AlarmKind.NOSPACE for alarm in alarms)


@dataclass
class PurgeRoom(ABC, Generic[Deleter]):
    """Deletes the objects that need room in portions. Subclasses send the deletions.

    `PortionedPurge` decides the size of each portion, and calls back `usage`, `write`, `is_removed`,
    `read_neighbors` and `compact`: the protocol `PortionDeleter`.

    `history` is the seconds that a compaction between two portions keeps. With None, etcd is not compacted.

    A subclass sets `_holds_all` and `_has_owners`, and calls `_delete_in_portions`. Each portion then reaches
    its `_send` through `write`.
    """

    connection: ConnectionOptions
    etcd: ClusterReading
    scope: Scope
    deleter: Deleter
    history: float | None
    _sampler: ValueSizeSampler = field(default_factory=lambda: ValueSizeSampler(SystemClock()))
    # The last measurement.
    _usage: QuotaUsage = field(default_factory=QuotaUsage)
    # The value of `_sent` at which the deletion in portions is done.
    _written: int = 0
    # How many deletions `write` has sent. `KeyPurge` also counts here those that it sends without portions.
    _sent: int = 0
    # Whether the purge includes objects whose dependents are written again.
    _has_owners: bool = False
    # Whether the tombstones alone do not fit, so that all objects are deleted in portions.
    _holds_all: bool = False
    # The IDs of the members that were reported as not answering.
    _absent: set[int] = field(default_factory=set)
    _dependents: Dependents | None = None
    # The dependents of deleted objects that the garbage collector has not written yet.
    _uncollected: deque[Dependent] = field(default_factory=deque)
    # Whether to delete in the order of revisions. A compaction during the purge copies the objects that stay
    # next to deleted ones in the file. The file is ordered by revision, so this order leaves few of them.
    _oldest_first: bool = False
    under_nospace: str = UNDER_NOSPACE
    """What the result says of objects that NOSPACE keeps from being deleted."""

    async def find_dependents(self, resource: Resource, namespace: str) -> None:
        """Read the owners of all objects, unless etcd has room to write everything again.

        Raises ClusterNotHealthy if workloads may own more unreadable Pods than etcd has room for.
        """
        if resource.plural != EVENTS:
            scope = self.scope
            dependents = Dependents(resource.kind, namespace, scope.object_reader)
            await self.use_dependents(resource, dependents, dependents.spans)

    async def use_dependents(
        self,
        resource: Resource,
        found: Dependents,
        unread: tuple[Span, ...] = (),
        *,
        all_pods: bool = False,
    ) -> None:
        """Count the dependents in later checks for room, unless etcd has room to write everything again.

        `found` has the dependents that were read already, and `unread` the key ranges that are still to be
        scanned for more. With `all_pods`, the owners of all Pods must be known, however much room there is.
        Raises as `find_dependents`.
        """
        usage = None
        with suppress(ClusterNotHealthy):
            usage = None if all_pods else await self.usage()
        # Even a second copy of all that etcd stores would fit, so no dependent can fill it.
        if usage and has_room(usage, usage.in_use, usage.values.count):
            return
        if unread:
            progress = ScanProgress(unread)
            async with watched(progress, "looking for dependents: "):
                await self.etcd.feed(progress, found.take)
        self._dependents = found
        advice = "Encrypted objects need --encryption-config, and KMS v1 also --decrypt-kms"
        pod_sizes = found.unread_pods
        owns_pods = resource.group in _WORKLOAD_GROUPS or resource.kind == "ReplicationController"
        if (
            pod_sizes
            and owns_pods
            and not (usage and has_room(usage, sum(pod_sizes), len(pod_sizes)))
        ):
            why = "" if all_pods else " etcd may have no room to write those again."
            raise ClusterNotHealthy(
                "NoRoom",
                f"nothing was deleted. {format_count(len(pod_sizes), 'Pod', 'Pods')} could not be read, and "
                f"may belong to these objects.{why} {advice}",
            )
        # If the count has read the dependents, its preview gives this warning.
        # `found.unread` counts the objects that could not be decoded. `unread` means that this call has
        # scanned.
        if found.unread and unread:
            console.print_note(
                f"warning: {format_count(found.unread, 'object', 'objects')} could not be read. Dependents "
                f"among them are not counted in the check for room. {advice}"
            )

    def _dependents_written_after(self, owner: Location) -> list[Dependent]:
        """Return the dependents that are written again after this owner is deleted."""
        return self._dependents.written_after(owner) if self._dependents else []

    async def count_compactions(
        self, found: ObjectsToDelete, rewritten: int = 0
    ) -> CompactionCount:
        """Estimate the compactions that the deletion of the objects `found` needs.

        The API server writes `rewritten` of them again. The estimate is empty if no compaction is allowed, or
        etcd cannot be measured.
        """
        if self.history is None or not found.number:
            return CompactionCount()
        try:
            usage = await self.usage()
        except (ClusterNotHealthy, EtcdError):
            return CompactionCount()
        owners = dependent_bytes = 0
        for location in found.locations(self.scope.keyspace) if self._dependents else ():
            size = sum(each.size for each in self._dependents_written_after(location))
            owners += bool(size)
            dependent_bytes += size
        all_need_room = tombstones_need_portions(usage, found.tombstone_bytes)
        number = found.number if all_need_room else max(rewritten, owners)
        tombstone_bytes = found.tombstone_bytes * number // found.number
        # The size of an average object.
        size = file_bytes((found.key_bytes + found.stored_bytes) // found.number)
        needing_room = DeletionsNeedingRoom(
            number,
            written=rewritten * size + tombstone_bytes + dependent_bytes,
            freed=number * size + dependent_bytes,
            are_owners=bool(owners),
        )
        return count_compactions(usage, needing_room, self.history)

    async def require_disk(self, *found: ObjectsToDelete, in_a_revision: int = 1) -> list[str]:
        """Raise ClusterNotHealthy if a known volume has no room to delete these objects.

        Deletions that only leave a tombstone go on without room in the quota, so nothing else limits them.
        Under NOSPACE, it returns warnings of volumes on which the rescue may fail.
        `in_a_revision` is how many keys one transaction deletes.
        """
        target = self.connection.target
        warnings = []
        survey = await read_members(self.etcd.cluster, _DISK_SECONDS)
        log_bytes = sum(logged_by_deletions(d.key_bytes, d.number, in_a_revision) for d in found)
        tombstone_bytes = sum(d.tombstone_bytes for d in found)
        freed = sum(d.stored_bytes for d in found)
        for member_disk in known_disks(target, survey):
            disk = member_disk.disk
            # `disk.wal`: the write-ahead log is on this volume too.
            need = tombstone_bytes + (log_bytes if disk.wal else 0)
            disk_text = f"Member {member_disk.member} has {disk}"
            if need > disk.free:
                raise ClusterNotHealthy(
                    "NoDiskSpace",
                    f"the records and the log of these deletions need up to {format_size(need)}. {disk_text}, "
                    "and a full disk stops it. Enlarge the volume, give its true size with --volume-size, or "
                    "select fewer objects",
                )
            # The rescue's defragmentation writes a copy of all that stays.
            need += disk.copy_of(max(0, disk.status.db_size_in_use - freed))
            if need > disk.free and await has_nospace(self.etcd.cluster, self.etcd.timeout):
                warnings.append(
                    f"these deletions and the rescue's copy need up to {format_size(need)}. {disk_text}. "
                    "Enlarge the volume before the rescue, or purge more"
                )
        return warnings

    async def _delete_in_portions(
        self, objects: Sequence[PendingDeletion], max_portion: int
    ) -> None:
        """Delete the objects, at most `max_portion` between two measurements, and count them in `_sent`.

        Raises ClusterNotHealthy if the rest has no room, or if that is not known.
        """
        self._written = self._sent + len(objects)
        patience = min(self.history or 0.0, _REMOVAL_PATIENCE_SECONDS)
        # Without the right to compact, counting earlier revisions could only refuse a small purge.
        uncompacted_revisions = (
            0 if self.history is None else (await read_voter_history(self.etcd.cluster)).kept
        )
        purging = PortionedPurge(
            objects,
            self,
            SystemClock(),
            patience,
            _REMOVAL_PATIENCE_SECONDS,
            history=uncompacted_revisions,
            most_in_portion=max_portion,
        )
        if (end := await purging.run()) is not PurgeEnd.DONE:
            raise self._no_room(_ADVICE[end].format(enlarge=self._usage.enlarge))

    def _why_deletion_stops(self, error: ClusterNotHealthy) -> str:
        """Return the reason that the result gives for the objects that were not deleted."""
        reason = str(error)
        if error.reason not in ("NoRoom", "NoSpace", "NoDiskSpace"):
            why = _RECORDED if self._holds_all else _WRITTEN
            reason = f"it is not known whether etcd has room. {why}, and {error}."
        return reason + _OWNERS if self._has_owners else reason

    @property
    def _limit(self) -> str:
        """What limited the file at the last measurement."""
        return "room on the disk" if self._usage.disk else "quota"

    def _advise_shrinking(self) -> None:
        """Advise a compaction and a defragmentation if the file was nearly full when last measured."""
        if (file_share := 1 - self._usage.spare / self._usage.quota) > NEARLY_FULL:
            console.print_note(
                f"etcd's file still takes {file_share:.0%} of its {self._limit}. To shrink it, run "
                "`etcdmaint compact`, and then `etcdmaint defrag`"
            )

    async def usage(self) -> QuotaUsage:
        """Measure etcd, and add the bytes that the garbage collector has still to write.

        Raises ClusterNotHealthy under NOSPACE, and if no size or no quota is known.
        """
        await self._forget_collected()
        # etcd's sizes show a write only after its next commit.
        await asyncio.sleep(COMMIT_SECONDS)
        if await has_nospace(self.etcd.cluster, self.etcd.timeout):
            raise ClusterNotHealthy("NoSpace", self.under_nospace)
        sizes = await self._measure()
        values = await self._sampler.read(self.etcd.cluster, self.scope.keyspace)
        self._usage = usage = replace(sizes, values=values)
        pending_bytes = sum(dependent.size for dependent in self._uncollected)
        return replace(
            usage, in_use=usage.in_use + pending_bytes, spare=usage.spare - pending_bytes
        )

    async def _measure(self) -> QuotaUsage:
        """Measure the members that answer, and warn once of each other one."""
        cluster = self.etcd.cluster
        statuses = await cluster.statuses()
        absent = [m for m in cluster.members if not isinstance(statuses.get(m.id), MemberStatus)]
        if len(absent) == len(cluster.members):
            raise ClusterNotHealthy("MemberUnreachable", "no etcd member answers")
        for member in absent:
            if member.id not in self._absent:
                self._absent.add(member.id)
                console.print_note(
                    f"warning: etcd member {member} does not answer. Its room is not checked"
                )
        target = self.connection.target
        return await usage_of(cluster, statuses, target.quota_bytes, target)

    async def _is_collected(self, dependent: Dependent) -> bool:
        """Return whether the dependent was written or removed since its owner's deletion was sent."""
        _, response = await ask_any(
            self.etcd.cluster,
            lambda member: member.range(dependent.key, keys_only=True, timeout=self.etcd.timeout),
        )
        return all(entry.mod_revision > dependent.revision for entry in response.kvs)

    async def _forget_collected(self) -> bool:
        """Drop the dependents up to the first that is not written yet. Return whether there were any."""
        before = len(self._uncollected)
        while self._uncollected and await self._is_collected(self._uncollected[0]):
            self._uncollected.popleft()
        return len(self._uncollected) < before

    async def _wait_for_collector(self) -> None:
        """Wait until the garbage collector has written all dependents, or none for 30 seconds."""
        if self._uncollected:
            console.print_note("waiting for the garbage collector to delete dependents")
        idle_seconds = 0
        while self._uncollected and idle_seconds < _COLLECTOR_PATIENCE_SECONDS:
            await asyncio.sleep(1.0)
            idle_seconds = 0 if await self._forget_collected() else idle_seconds + 1
            if idle_seconds == _COLLECTOR_PATIENCE_SECONDS:
                # The first may wait for a finalizer of its owner, while others are deleted.
                uncollected = deque(
                    [d for d in self._uncollected if not await self._is_collected(d)]
                )
                if len(uncollected) < len(self._uncollected):
                    self._uncollected = uncollected
                    idle_seconds = 0

    async def write(self, objects: Sequence[PendingDeletion]) -> None:
        """Delete one portion, and remember the dependents that the garbage collector will write."""
        owners = (self.scope.keyspace.locate(each.key) for each in objects if each.has_dependents)
        if dependents := [
            each for at in owners if at for each in self._dependents_written_after(at)
        ]:
            # Only a write after this revision can be the garbage collector's.
            _, now = await ask_any(self.etcd.cluster, lambda member: member.range(b"\0"))
            self._uncollected += (d._replace(revision=now.header.revision) for d in dependents)
        await self._send(objects)
        self._sent += len(objects)

    @abstractmethod
    async def _send(self, objects: Sequence[PendingDeletion]) -> None:
        """Delete these objects."""

    @abstractmethod
    async def is_removed(self, deleted: PendingDeletion) -> bool:
        """Whether etcd no longer has this object."""

    async def read_neighbors(self, neighbors: Neighbors) -> None:
        """Scan all of etcd into `neighbors`, which estimates what a compaction copies."""
        progress = ScanProgress()
        async with watched(progress, "measuring what a compaction copies: "):
            await self.etcd.feed(progress, neighbors.take)

    async def compact(self) -> None:
        """Wait for the garbage collector, and compact etcd. Raise ClusterNotHealthy without `history`."""
        if self.history is None:
            raise self._no_room(
                "Run the same command with --history=75s, which deletes them in batches and compacts "
                f"between those. Or {self._usage.enlarge}."
            )
        await self._wait_for_collector()
        unsent = self._written - self._sent
        console.print_note(
            f"{format_count(unsent, 'object is', 'objects are')} left, and etcd uses "
            f"{self._usage.share():.0%} of its {self._limit}: waiting for a compaction"
        )
        await compact_until_now(self.connection, self.history)

    def _no_room(self, advice: str) -> ClusterNotHealthy:
        """Return the error for deletions that do not fit, with the last measurement and this advice."""
        usage = self._usage
        why = _RECORDED if self._holds_all else _WRITTEN
        if self._uncollected:
            due = format_count(len(self._uncollected), "dependent", "dependents")
            advice = f"The garbage collector has still to delete {due}. {advice}"
        return ClusterNotHealthy(
            "NoRoom",
            f"etcd has no room. {why}. {usage.shortage}. {advice}",
        )
