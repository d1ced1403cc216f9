"""Rewrites objects with the user's rights, so that the API server stores them by a new policy.

A command does this for the resources that the operator cannot migrate to a compression policy.
Each write adds a revision to etcd, and all of them together may not fit into the quota. So:

1. A scan of etcd lists the values that are still in the old form.
2. `BatchedRewrite` divides that list into batches that fit, and compacts etcd between them.
3. It calls back `_Writer` to measure the free space, and to write objects through the API server.
"""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from etcdmaint.api.custom_resources.compression import (
    MigrationStatus,
)
from etcdmaint.api.names import Resource
from etcdmaint.clock import SystemClock
from etcdmaint.compaction.steps.stepped import read_voter_history
from etcdmaint.defrag.locking.scanning import reading_cluster
from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.health.room.fit import QuotaUsage
from etcdmaint.kube.api_servers.gateway_routes import served_resource
from etcdmaint.quantities import format_count, format_list
from etcdmaint.rollout.by_command.batching import room_maker
from etcdmaint.rollout.by_command.control_plane import ControlPlane
from etcdmaint.rollout.by_command.defragment import defragment_members
from etcdmaint.rollout.by_command.migration.object_writer import LeftObjects, ObjectWriter
from etcdmaint.rollout.by_command.migration.watch import MigrationWatch
from etcdmaint.rollout.plan import PendingValue, group_and_plural
from etcdmaint.rollout.reconcile.actions import Actor, next_actor
from etcdmaint.rollout.rewrite.batches import BatchedRewrite, UnwrittenValues
from etcdmaint.rollout.rewrite.worklist import Worklist
from etcdmaint.storage.reading import ClusterScan
from etcdmaint.storage.room.portions import COMMIT_SECONDS
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from etcdmaint.storage.scan import ScanProgress

_RETRY_SECONDS: Final = 1.0


class OperatorResumed(Exception):
    """Stops the command's writes: the operator has found room, and its own migrations need all of it."""


class ResourceRewriter:
    """Rewrites whole resources, and remembers the objects that it could not write.

    Compactions keep `history_seconds` of history. With `accept_changes`, objects are written even
    if that changes their content.
    """

    def __init__(
        self,
        plane: ControlPlane,
        watch: MigrationWatch,
        history_seconds: float,
        *,
        accept_changes: bool,
    ) -> None:
        self._plane = plane
        self._watch = watch
        self._history_seconds = history_seconds
        self._accept_changes = accept_changes
        self.unwritten: dict[str, LeftObjects] = {}
        """The objects that are still in the old form, by resource."""

    def forget(self, names: Sequence[str]) -> None:
        """Drop the unwritten objects of these resources, which the operator has taken over."""
        for name in names:
            self.unwritten.pop(name, None)

    async def rewrite(
        self, names: Sequence[str], status: MigrationStatus, settled_after_revision: int | None
    ) -> None:
        """Write the objects of these resources again, in batches, and add those that stay to `unwritten`.

        Values that were written after `settled_after_revision` follow the policy already.
        Raises OperatorResumed.
        """
        plane = self._plane
        served = await self._find_served(names, status, settled_after_revision)
        if not served:
            return
        scope = replace(plane.scope, resources=tuple(map(group_and_plural, served)))
        worklist = Worklist(scope.key_ranges)
        # This scan fills the worklist.
        await plane.plan(
            self._watch.policy,
            maybe_compressed=status.compressed,
            settled_after_revision=settled_after_revision,
            worklist=worklist,
        )
        what = f"{format_count(len(worklist.values), 'object')} of {format_list(served)}"
        self._plane.reporter.print_note(f"migrating {what} in batches")
        async with reading_cluster(plane.connection, plane.scope) as etcd:
            objects = {
                name: ObjectWriter(plane, etcd, resource, accept_changes=self._accept_changes)
                for name, resource in served.items()
            }
            # With several resources, we write ahead of the operator, which has handed over only the first.
            is_ahead_of_operator = bool(status.pending) and len(names) > 1
            blocked_status = status if is_ahead_of_operator else None
            writer = _Writer(plane, self._watch, etcd, objects, blocked_status)
            defragment = partial(defragment_members, plane.connection)
            room_callbacks = room_maker(
                plane.connection, plane.scope, etcd, self._history_seconds, defragment
            )
            progress = plane.reporter.show_progress(
                lambda: f"{sum(each.processed for each in objects.values())} of {what}"
            )
            uncompacted_revisions = (await read_voter_history(etcd.cluster)).uncompacted_revisions
            try:
                async with progress:
                    await BatchedRewrite(
                        worklist=worklist,
                        measure=writer.wait_and_measure,
                        write=writer.write,
                        room_maker=room_callbacks,
                        history=uncompacted_revisions,
                    ).run()
            finally:
                self.unwritten |= {
                    name: each.left for name, each in objects.items() if each.left.count
                }

    async def _find_served(
        self, names: Sequence[str], status: MigrationStatus, settled_after_revision: int | None
    ) -> dict[str, Resource]:
        """Return those of the named resources that the API server serves.

        The others cannot be rewritten. If they may still have compressed values, add their keys to `unwritten`.
        """
        served = {}
        for name in names:
            self.unwritten.pop(name, None)
            if resource := await served_resource(self._plane.api, *group_and_plural(name)):
                served[name] = resource
                continue
            self._plane.reporter.print_note(
                f"the API server serves no {name}: its values stay as they are"
            )
            rows = await self._plane.plan(
                self._watch.policy,
                maybe_compressed=status.compressed,
                resource=name,
                settled_after_revision=settled_after_revision,
            )
            # Values that stay uncompressed harm nobody. Compressed ones prevent a downgrade.
            if any(row.may_grow for row in rows):
                keys = (value.key for row in rows for value in row.pending)
                self.unwritten[name] = LeftObjects(
                    dict.fromkeys(keys, f"the API server does not serve {name}")
                )
        return served


class _Writer:
    """Measures etcd for `BatchedRewrite`, and writes the objects of each resource with the user's rights.

    `blocked_status` is given if we also write resources that the operator has not come to yet. It
    is the status in which the operator got stuck. If it leaves that status, we stop, because its
    own writes need the room.
    """

    def __init__(
        self,
        plane: ControlPlane,
        watch: MigrationWatch,
        etcd: ClusterScan,
        objects: dict[str, ObjectWriter],
        blocked_status: MigrationStatus | None,
    ) -> None:
        self._plane = plane
        self._watch = watch
        self._etcd = etcd
        self._sampler = ValueSizeSampler(SystemClock())
        self._objects = objects
        self._blocked_status = blocked_status

    async def wait_and_measure(self) -> QuotaUsage:
        """Wait until the next objects may be written, and return etcd's usage. Raises OperatorResumed."""
        await self._wait_until_writes_allowed()
        return await self._measure()

    async def _wait_until_writes_allowed(self) -> None:
        """Wait while the migration is on hold, for example paused, or other maintenance holds etcd's lock."""
        status = await self._watch.wait(lambda now: next_actor(now, receipt=None) is not Actor.WAIT)
        blocked = self._blocked_status
        if blocked and (status.phase != blocked.phase or status.pending != blocked.pending):
            raise OperatorResumed
        # etcd counts our last writes in its size only after it has committed them.
        await asyncio.sleep(COMMIT_SECONDS)
        await self._etcd.scanner.wait_for_lock(ScanProgress())

    async def _measure(self) -> QuotaUsage:
        """Return etcd's usage. While the cluster is not healthy enough to be measured, say why and retry."""
        last_message = ""
        while True:
            try:
                target = self._plane.connection.target
                return await self._sampler.usage(
                    self._etcd.cluster, target.quota_bytes, self._plane.scope.keyspace, target
                )
            except ClusterNotHealthy as error:
                if last_message != str(error):
                    last_message = str(error)
                    self._plane.reporter.print_note(f"waiting: {error}")
            await asyncio.sleep(_RETRY_SECONDS)

    async def write(self, values: Sequence[PendingValue]) -> UnwrittenValues:
        """Write these objects within the rate limit, and return the keys that we have not replaced."""
        await self._etcd.scanner.charge_rate_limit(sum(value.size for value in values))
        unwritten = {value.key for value in values}
        maybe_newer_count = 0
        for name, writer in self._objects.items():
            prefix = self._plane.scope.keyspace.prefix(*group_and_plural(name))
            if resource_values := [value for value in values if value.key.startswith(prefix)]:
                await writer.write(resource_values)
                unwritten -= writer.last_portion.replaced
                maybe_newer_count += writer.last_portion.maybe_newer
        return UnwrittenValues(unwritten, maybe_newer_count)
