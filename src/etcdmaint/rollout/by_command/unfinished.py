"""Marks in etcd that a command has begun to rewrite values, and has not freed their old revisions yet.

After an interruption, the values themselves do not show the next invocation whether that is still to do.
"""

from contextlib import suppress

from etcdmaint.compression.gateway_policy import policy_key
from etcdmaint.errors import PermissionDenied, SpaceExceeded
from etcdmaint.etcd.cluster import ask_any_voter
lazy from etcdmaint.etcd.command_connection import CommandConnection


class UnfinishedMark:
    """An empty key in etcd for one group of `commands`, "compression" or "gateway".

    The commands also work if etcd denies access to the key, or is too full for it. Other errors raise
    EtcdError.
    """

    def __init__(self, connection: CommandConnection, commands: str) -> None:
        folder = policy_key(connection.target.kubernetes_prefix).rpartition(b"/")[0]
        self._key = b"%s/unfinished/%s" % (folder, commands.encode())
        self._connection = connection

    async def exists(self) -> bool:
        """Return whether an earlier invocation has left the mark."""
        async with await self._connection.open() as cluster:
            with suppress(PermissionDenied):
                _, answer = await ask_any_voter(cluster, lambda member: member.range(self._key))
                return bool(answer.kvs)
        return False

    async def write(self) -> None:
        """Write the mark. Call this before the first value is rewritten."""
        async with await self._connection.open() as cluster:
            with suppress(PermissionDenied, SpaceExceeded):
                # Write through one member only. A retry through another could arrive after the removal.
                member, _ = await ask_any_voter(cluster, lambda member: member.range(self._key))
                await member.put(self._key, b"")

    async def remove(self) -> None:
        """Remove the mark. Call this after the command's last step."""
        async with await self._connection.open() as cluster:
            with suppress(PermissionDenied):
                await ask_any_voter(cluster, lambda member: member.delete_range(self._key))
