"""Reads single keys and their earlier revisions, from a file or from an etcd that may have no majority.

`storage get` and `storage export` use it. In an etcd, what is left of a key's past is found by small reads at
chosen revisions. A watch from an old revision would show the same, but etcd answers it by loading every
revision of every key at once.
"""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing
from dataclasses import dataclass
from typing import TYPE_CHECKING, Self

from etcdmaint.cli import console
from etcdmaint.errors import EtcdError, RevisionCompacted
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage.history import oldest_revision
from etcdmaint.storage.scan import covers, prefixes_of

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from etcdmaint.etcd.client import MemberClient
    from etcdmaint.etcd.cluster import ClusterClient
    from etcdmaint.etcd.snapshot.database_file import DatabaseFile
    from etcdmaint.etcd.types import KeyValue, RangeResult


@dataclass(frozen=True, slots=True)
class FileKeyReader:
    """Reads keys from a database file. Each call makes its own pass over the file."""

    file: DatabaseFile

    async def read(self, key: bytes, end: bytes = b"") -> KeyValue | None:
        """Return the key, or the first one before `end`; None if there is none."""
        return await asyncio.to_thread(self._read, key, end)

    def _read(self, key: bytes, end: bytes) -> KeyValue | None:
        return min(self._range(key, end or key + b"\0"), default=None)

    async def any_key(self, prefix: bytes) -> KeyValue | None:
        """Read the key with this prefix that is found first."""
        return await asyncio.to_thread(next, self._range(prefix, prefix_end(prefix)), None)

    async def count(self, prefix: bytes) -> int:
        """Count the keys with this prefix."""
        entries = self._range(prefix, prefix_end(prefix))
        return await asyncio.to_thread(lambda: sum(1 for _ in entries))

    async def first(self, prefix: bytes, number: int) -> AsyncIterator[KeyValue]:
        """Read the first `number` keys with this prefix."""
        entries = self._range(prefix, prefix_end(prefix))
        for entry in await asyncio.to_thread(heapq.nsmallest, number, entries):
            yield entry

    async def revisions(self, key: bytes) -> AsyncIterator[KeyValue | int]:
        """Yield the key's remaining revisions, the newest first. A deletion is yielded as its revision."""
        for current, old in self.file.revisions(key):
            entries = [entry for entry in (*current, *old) if entry.key == key]
            for entry in sorted(entries, key=lambda each: -each.mod_revision):
                # etcd stores a deletion as an entry with version 0.
                yield entry if entry.version else entry.mod_revision

    def _range(self, start: bytes, end: bytes) -> Iterator[KeyValue]:
        for current, _ in self.file.revisions(prefixes_of(((start, end),))):
            yield from (entry for entry in current if covers(((start, end),), entry.key))


@dataclass(frozen=True, slots=True)
class MemberKeyReader:
    """Reads keys from one member.

    `alone` says that no majority confirms what it has. `timeout` is the seconds for a read. `newest` is the
    revision at which the member was found.
    """

    client: MemberClient
    alone: bool
    timeout: float
    newest: int

    @classmethod
    async def find(cls, cluster: ClusterClient, key: bytes, timeout: float) -> Self:
        """Return a reader of the first voter that answers. Without a majority, warn and read from it alone.

        So a missing majority is waited for only once. Raises EtcdError if no member answers.
        """
        # Reading a file needs no gRPC, which is slow to import.
        from etcdmaint.etcd.cluster import ANSWERS, ask_any

        def ask(alone: bool) -> Callable[[MemberClient], Awaitable[RangeResult]]:
            return lambda client: client.range(
                key, keys_only=True, serializable=alone, timeout=timeout
            )

        try:
            client, response = await ask_any(cluster, ask(alone=False))
            return cls(client, False, timeout, response.header.revision)
        except ANSWERS:
            # etcd has refused the request itself, as for a wrong password. One member alone would too.
            raise
        except EtcdError as error:
            fault = error
        client, response = await ask_any(cluster, ask(alone=True))
        console.print_note(
            f"no majority confirms the read ({fault}); reading from {client.endpoint} alone, which may be "
            "behind"
        )
        return cls(client, True, timeout, response.header.revision)

    @property
    def _ranges(self) -> RangeReader:
        return RangeReader(self.client, serializable=self.alone, timeout=self.timeout)

    async def read(
        self, key: bytes, end: bytes = b"", *, revision: int = 0, keys_only: bool = False
    ) -> KeyValue | None:
        """Return the key, or the first one before `end`, now or at `revision`. Raises EtcdError."""
        response = await self.client.range(
            key,
            end,
            limit=1,
            revision=revision,
            keys_only=keys_only,
            serializable=self.alone,
            timeout=self.timeout,
        )
        return response.kvs[0] if response.kvs else None

    async def any_key(self, prefix: bytes) -> KeyValue | None:
        """Read the key with this prefix that is found first."""
        return await self.read(prefix, prefix_end(prefix))

    async def count(self, prefix: bytes) -> int:
        """Count the keys with this prefix."""
        return await self._ranges.count(prefix, prefix_end(prefix), self.newest)

    async def first(self, prefix: bytes, number: int) -> AsyncIterator[KeyValue]:
        """Read the first `number` keys with this prefix, all at one revision."""
        ranges = self._ranges.read(prefix, prefix_end(prefix), self.newest)
        async with aclosing(ranges) as chunks:
            async for chunk in chunks:
                for kv in chunk.entries[:number]:
                    yield kv
                number -= len(chunk.entries)
                if number <= 0:
                    return

    async def revisions(self, key: bytes) -> AsyncIterator[KeyValue | int]:
        """Yield the key's remaining revisions, the newest first. A deletion is yielded as its revision.

        The search may miss a short life of the key that was followed by a longer absence.
        """
        revision = self.newest
        oldest = await oldest_revision(self._ranges, key, revision)
        try:
            while revision >= oldest:
                if entry := await self.read(key, revision=revision):
                    yield entry
                    revision = entry.mod_revision - 1
                elif deleted := await self._deletion(key, revision, oldest):
                    yield deleted
                    revision = deleted - 1
                else:
                    return
        except RevisionCompacted:
            # A compaction has just removed the older revisions, so there are no more.
            return

    async def _deletion(self, key: bytes, gone: int, oldest: int) -> int:
        """Find the revision that deleted the key, which does not exist at `gone`; 0 if it is not found."""
        # Go back 1, 2, 4, ... revisions until the key exists, so that a recent deletion is found first.
        step = 1
        high = gone
        while not await self.read(key, revision=(low := max(gone - step, oldest)), keys_only=True):
            if low == oldest:
                return 0
            high = low
            step = 2 * step
        # Bisect: the key exists at `low`, and not at `high`.
        while high - low > 1:
            middle = (low + high) // 2
            if await self.read(key, revision=middle, keys_only=True):
                low = middle
            else:
                high = middle
        return high


KeyReader = FileKeyReader | MemberKeyReader
"""Reads single keys, and the first ones with a prefix."""
