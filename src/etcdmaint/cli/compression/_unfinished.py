"""Remembers in etcd that a command has begun to rewrite values, and has not freed their old revisions yet.

The values themselves do not tell the next run whether the last one has finished.
"""

from __future__ import annotations

from contextlib import suppress

from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.compression.gateway_policy import policy_key
from etcdmaint.errors import PermissionDenied, SpaceExceeded
from etcdmaint.etcd.cluster import ask_any


class UnfinishedMark:
    """An empty key for one group of `commands`. They also work if etcd refuses it. Methods raise EtcdError."""

    def __init__(self, connection: ConnectionOptions, commands: str) -> None:
        folder = policy_key(connection.target.kubernetes_prefix).rpartition(b"/")[0]
        self._key = b"%s/unfinished/%s" % (folder, commands.encode())
        self._connection = connection

    async def exists(self) -> bool:
        """Whether a run has left it."""
        async with await self._connection.open() as cluster:
            with suppress(PermissionDenied):
                _, answer = await ask_any(cluster, lambda member: member.range(self._key))
                return bool(answer.kvs)
        return False

    async def write(self) -> None:
        """Write it, before the first value."""
        async with await self._connection.open() as cluster:
            with suppress(PermissionDenied, SpaceExceeded):
                # Through one member: a second write could arrive after the removal.
                member, _ = await ask_any(cluster, lambda member: member.range(self._key))
                await member.put(self._key, b"")

    async def remove(self) -> None:
        """Remove it, after the last step."""
        async with await self._connection.open() as cluster:
            with suppress(PermissionDenied):
                await ask_any(cluster, lambda member: member.delete_range(self._key))
