"""Refuses a compaction that is done in one piece, if that could fill a member's disk.

A compaction copies pages before it frees any, so etcd's file can grow. Usually we compact in steps
that fit both the quota and the disks. While NOSPACE is armed there are no steps, because growing
past the quota does no further harm. But a full disk would stop the member, so that case needs this
check.
"""

from contextlib import suppress
from functools import partial

from etcdmaint.compaction.steps.step_size import net_deleted_keys
from etcdmaint.compaction.steps.stepped import (
    read_voter_history,
)
from etcdmaint.errors import NoDiskSpace, RevisionCompacted
from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.protection.requested_compaction.meter import (
    CompactionMeter,
)
from etcdmaint.protection.requested_compaction.refusal import CompactionRefused
from etcdmaint.protection.rescue.disk_check import DiskCheck
from etcdmaint.storage.read_rate import DEFAULT_BYTES_PER_SECOND
lazy from etcdmaint.etcd.command_connection import CommandConnection


class DiskGuard:
    """Checks the disks whose size is known, for a compaction to `revision`."""

    def __init__(
        self,
        connection: CommandConnection,
        cluster: ClusterClient,
        revision: int,
        bytes_per_second: int | None = DEFAULT_BYTES_PER_SECOND,
    ) -> None:
        self._connection = connection
        self._cluster = cluster
        meter = CompactionMeter(connection, cluster, revision, bytes_per_second=bytes_per_second)
        find_neighbors = partial(self._find_neighbors, meter, revision)
        self._check = DiskCheck(
            connection.target,
            connection.command_timeout,
            connection.reporter,
            revision,
            find_neighbors,
        )

    async def require_room(self, *, in_steps: bool = True) -> None:
        """Raise CompactionRefused if a disk could fill. Raises EtcdError.

        With `in_steps`, the caller's steps fit the disks, so only an etcd under NOSPACE is checked.
        """
        lacking = await self._check.why_copies_may_not_fit(self._cluster, in_steps=in_steps)
        if not lacking:
            return
        then = "Then run this command again. --volume-size overrides a stated or measured size."
        raise CompactionRefused(NoDiskSpace.reason, f"{lacking}. {then}")

    async def _find_neighbors(self, meter: CompactionMeter, revision: int) -> ValueSizes:
        """Scan etcd for the live values that lie next to the revisions that will be deleted."""
        timeout = self._connection.command_timeout
        while True:
            history = await read_voter_history(self._cluster, timeout)
            # Revision 1 is the empty store.
            compacted = max(history.compacted_revision, 1)
            if compacted >= revision:
                return ValueSizes()
            # If another client compacts meanwhile, less history is left to scan.
            with suppress(RevisionCompacted):
                count = partial(net_deleted_keys, first=compacted, last=revision, timeout=timeout)
                _, deleted = await ask_any_voter(self._cluster, count)
                return await meter.read_neighbor_values(compacted, revision, deleted)
