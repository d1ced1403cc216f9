"""Reads single keys and their earlier revisions, from a file or from an etcd that may have no majority.

`storage get` and `storage export` use it.
"""

import asyncio
import heapq
from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Final, Self
lazy from collections.abc import Awaitable, Callable

from etcdmaint.errors import EtcdError, EtcdmaintError, RevisionCompacted
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import prefix_end
from etcdmaint.storage.history import oldest_revision
from etcdmaint.storage.scan import covers, prefixes_of

# Reading a file needs no gRPC, which is slow to import.
lazy from etcdmaint.etcd.cluster import ClusterClient, ask_any_voter
lazy from etcdmaint.etcd.discovery import DEFINITIVE_ERRORS
lazy from etcdmaint.etcd.types import KeyValue, RangeResult

if TYPE_CHECKING:
    from etcdmaint.etcd.client import MemberClient
    from etcdmaint.etcd.snapshot.database_file import DatabaseFile


MAX_READS: Final = 100_000
"""The most reads that one command spends on the past of keys: five minutes of history at 333 writes a second.

A mistyped name takes them all, while the next compaction comes closer.
"""
MAX_GAP: Final = 20_000
"""The most revisions before a key's creation that are searched for an earlier life. Most keys have had none."""
_READS_AT_ONCE: Final = 128


class SearchLimitReached(EtcdmaintError):
    """The search of a key's past has used up its reads, and etcd keeps older revisions."""

    def __init__(self, searched_to: int) -> None:
        super().__init__(
            f"The search of a running etcd stops at revision {searched_to}, to limit the load. To search the "
            "older revisions, run `etcdctl snapshot save now.db` before they are compacted, and add "
            "--file=now.db"
        )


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
    revision at which the member was found. `max_reads` limits each call of `revisions`.
    """

    client: MemberClient
    alone: bool
    timeout: float
    newest: int
    max_reads: int = MAX_READS

    @classmethod
    async def find(
        cls, cluster: ClusterClient, key: bytes, timeout: float, warn: Callable[[str], None]
    ) -> Self:
        """Return a reader of the first voter that answers. Without a majority, warn and read from it alone.

        So a missing majority is waited for only once. Raises EtcdError if no member answers.
        """

        def ask(alone: bool) -> Callable[[MemberClient], Awaitable[RangeResult]]:
            return lambda client: client.range(
                key, keys_only=True, serializable=alone, timeout=timeout
            )

        try:
            client, response = await ask_any_voter(cluster, ask(alone=False))
            return cls(client, False, timeout, response.header.revision)
        except DEFINITIVE_ERRORS:
            # etcd has refused the request itself, as for a wrong password. One member alone would too.
            raise
        except EtcdError as error:
            fault = error
        client, response = await ask_any_voter(cluster, ask(alone=True))
        warn(
            f"no majority confirms the read ({fault}); reading from {client.endpoint} alone, which may be "
            "behind"
        )
        return cls(client, True, timeout, response.header.revision)

    @property
    def _ranges(self) -> RangeReader:
        return RangeReader(self.client, serializable=self.alone, timeout=self.timeout)

    async def read(self, key: bytes, end: bytes = b"", *, revision: int = 0) -> KeyValue | None:
        """Return the key, or the first one before `end`, now or at `revision`. Raises EtcdError."""
        response = await self.client.range(
            key,
            end,
            limit=1,
            revision=revision,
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

        Raises SearchLimitReached after `max_reads` or MAX_GAP, and EtcdError.
        """
        revision = self.newest
        oldest = await oldest_revision(self._ranges, key, revision)
        reads_left = self.max_reads
        # The oldest revision so far at which the key is absent, or 0 if it existed at the last one read.
        absent_at = 0
        gap_limit = oldest
        try:
            while revision >= oldest:
                if reads_left <= 0 or revision < gap_limit:
                    raise SearchLimitReached(revision + 1)
                reads_left -= 1
                if entry := await self.read(key, revision=revision):
                    if absent_at:
                        yield absent_at
                    yield entry
                    absent_at = 0
                    revision = entry.mod_revision - 1
                    gap_limit = entry.mod_revision - MAX_GAP
                else:
                    absent_at = await self._absent_since(
                        key, revision, max(oldest, gap_limit, revision - reads_left)
                    )
                    reads_left -= revision - absent_at
                    revision = absent_at - 1
        except RevisionCompacted:
            # A compaction has just removed the older revisions, so there are no more.
            return

    async def _absent_since(self, key: bytes, absent_at: int, oldest: int) -> int:
        """Return the revision since which the key has been absent up to `absent_at`; at least `oldest`.

        A deleted key leaves no trace at later revisions, and may have existed for only one. So every revision
        is read. etcd answers a count from its index in memory. Two ways with fewer requests can do harm:

        - For a watch from an old revision, etcd loads every revision of every key at once, while writes wait.
        - Before etcd 3.4.20, and in 3.5.0 to 3.5.6, even a transaction of reads fails at the quota, and raises
          NOSPACE. Some releases also panic if such a transaction is cancelled.
        """
        # The member has already reached `newest`, so it needs no majority to answer for an older revision.
        count = partial(
            self.client.range, key, count_only=True, serializable=True, timeout=self.timeout
        )
        for batch_start in range(absent_at - 1, oldest - 1, -_READS_AT_ONCE):
            revisions = range(batch_start, oldest - 1, -1)[:_READS_AT_ONCE]
            answers = await asyncio.gather(
                *(count(revision=each) for each in revisions), return_exceptions=True
            )
            for revision, answer in zip(revisions, answers, strict=True):
                # An error counts only if no newer revision has the key.
                if isinstance(answer, BaseException):
                    raise answer
                if answer.count:
                    return revision + 1
        return oldest


KeyReader = FileKeyReader | MemberKeyReader
"""Reads single keys, and the first ones with a prefix."""
