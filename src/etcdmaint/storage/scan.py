"""Reads a whole etcd, from the first key to the last, without slowing down its other clients.

A scan reads at one revision as long as etcd has it, and then at the newest, which `ScanProgress` tells. It
waits while another client holds the cluster's lock, keeps to a fixed rate, pauses while etcd's latency is
doubled, and goes to another member when the one that it reads from fails.
"""

from __future__ import annotations

import asyncio
import statistics
from collections.abc import AsyncGenerator, Callable, Iterable, Sequence
from contextlib import aclosing
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

from etcdmaint import errors
from etcdmaint.clock import Clock
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.snapshot.database_file import DatabaseFile
from etcdmaint.etcd.types import Chunk, KeyValue, common_prefix, prefix_end

if TYPE_CHECKING:
    from etcdmaint.storage.source import ClusterSource

Span = tuple[bytes, bytes]
"""Keys from the first on, up to but without the second (`b"\\0"`: no end)."""

EVERYTHING: Span = (b"\0", b"\0")

# Seconds between two looks at the lock, and at etcd's latency.
LOCK_SECONDS = 5.0
LATENCY_SECONDS = 1.0
# Below this, in seconds, an answer is not late, whatever it took before.
QUICK_SECONDS = 0.005
_SMALL_READS = 5
# An idle connection does not explain a read that takes longer than this.
_WAKING_SECONDS = 0.05
# An etcd that stays slow is read for one second in eleven, and the scan still ends.
_MOST_PAUSES = 10
# Reading is tried so often in a row, a second apart, before a scan gives up.
MOST_FAILURES = 30
PASSING = (
    errors.MemberUnreachable,
    errors.ConnectionLost,
    errors.RPCTimeout,
    errors.WrongMember,
    errors.TokenExpired,
    errors.FutureRevision,
    errors.NoLeader,
    errors.ProposalDropped,
    errors.TooManyRequests,
    errors.ClusterNotHealthy,
)
"""Errors after which another member, or a moment later, may do better."""


class LockObserver(Protocol):
    """Tells a reader whether another client works on the cluster: `ClusterLockObserver` of defrag/."""

    async def holder(self) -> str:
        """Who holds the cluster's lock, for people; "" when no client does."""


@dataclass(slots=True)
class ScanProgress:
    """How far a scan is. `revisions`: each that was read at, in order; more than one is no snapshot.

    `position` is the next key, `keys` and `bytes` what was read, `expected` how many keys there were
    at the start, None where only reading tells. `waiting` says for whom or what, while it waits.
    """

    spans: tuple[Span, ...] = (EVERYTHING,)
    position: bytes = b""
    revisions: list[int] = field(default_factory=list)
    keys: int = 0
    bytes: int = 0
    expected: int | None = 0
    finished: bool = False
    waiting: str = ""

    @property
    def consistent(self) -> bool:
        """Whether everything was read at one revision."""
        return self.finished and len(self.revisions) == 1

    @property
    def left(self) -> list[Span]:
        """What is still to be read."""
        return [
            (max(start, self.position), end)
            for start, end in self.spans
            if end == b"\0" or end > self.position
        ]


class Scanner:
    """Reads one etcd; scans that run side by side share its rate.

    `bytes_per_second` None: as fast as it goes, whatever etcd's latency. `patience`: for how many seconds
    of pauses a read that fails is tried again.
    """

    def __init__(
        self,
        source: ClusterSource,
        *,
        clock: Clock,
        lock: LockObserver,
        bytes_per_second: float | None = None,
        patience: float = MOST_FAILURES,
    ) -> None:
        self._patience = patience
        self.source = source
        self._clock = clock
        self._lock = lock
        self._rate = bytes_per_second
        self._paid_at = clock.monotonic()
        self._lock_due = self._latency_due = 0.0
        self._measured: object = None
        self._usual = 0.0
        self._timed: RangeReader | None = None

    async def feed(
        self,
        progress: ScanProgress,
        take: Callable[[Iterable[KeyValue]], object],
        *,
        exact: bool = False,
    ) -> None:
        """Hand all that is left to `take`, in a thread: it takes milliseconds, and a KMS plugin may block it.

        Raises what `chunks` and `take` raise.
        """
        async with aclosing(self.chunks(progress, exact=exact)) as chunks:
            async for chunk in chunks:
                await asyncio.to_thread(take, chunk.entries)
                # Not held while the next one is on its way.
                del chunk

    async def chunks(
        self, progress: ScanProgress, *, exact: bool = False
    ) -> AsyncGenerator[Chunk, None]:
        """All that is left of `progress.spans`, which must be sorted and apart. Close it (`aclosing`).

        `exact`: a revision that is compacted away ends the scan (RevisionCompacted). Otherwise it raises
        what has kept it from beginning, or again and again from going on: EtcdError or ClusterNotHealthy.
        """
        begun, failures, pinned = False, 0, bool(progress.revisions)
        while not progress.finished:
            try:
                await self.wait_for_lock(progress)
                reader = await self.source.reader()
                if not pinned:
                    progress.revisions.append(await reader.newest(progress.spans[0][0]))
                    pinned = True
                await self._begin(reader, progress)
                begun = True
                for start, end in progress.left:
                    async with aclosing(reader.read(start, end, progress.revisions[-1])) as chunks:
                        async for chunk in chunks:
                            await self.spend(chunk.size)
                            yield chunk
                            progress.position = chunk.entries[-1].key + b"\0"
                            progress.keys += len(chunk.entries)
                            progress.bytes += chunk.size
                            del chunk
                            failures = 0
                            await self.wait_for_lock(progress)
                            await self._wait_while_slow(reader, progress)
                progress.finished = True
            except errors.RevisionCompacted:
                if exact:
                    raise
                pinned = False
            except PASSING:
                failures += 1
                # A scan that cannot even begin says so at once.
                if not begun or failures > self._patience:
                    raise
                await self._clock.sleep(1.0)

    async def wait_for_lock(self, progress: ScanProgress) -> None:
        """Return when no other client holds the cluster's lock."""
        if self._clock.monotonic() < self._lock_due:
            return
        while holder := await self._lock.holder():
            progress.waiting = holder
            await self._clock.sleep(LOCK_SECONDS)
        progress.waiting = ""
        self._lock_due = self._clock.monotonic() + LOCK_SECONDS

    async def give_way(self, progress: ScanProgress) -> None:
        """Wait as between two chunks: while etcd is slow, and for the lock. For who writes what was read."""
        try:
            if self._rate is not None:
                self._timed = self._timed or await self.source.reader()
                await self._begin(self._timed, progress)
                await self._wait_while_slow(self._timed, progress)
        except PASSING:
            self._timed = None
        await self.wait_for_lock(progress)

    async def _begin(self, reader: RangeReader, progress: ScanProgress) -> None:
        if not progress.expected:
            counts = [await reader.count(start, end) for start, end in progress.left]
            progress.expected = progress.keys + sum(counts)
        if self._rate is not None and self._measured is not reader.client:
            # Not anew for the same member: it may be slow by now, which must not become what is usual.
            self._usual = await self._median_latency(reader, progress)
            self._measured = reader.client

    async def spend(self, size: int) -> None:
        """Return when what came before is paid for; these bytes are paid for by the next chunk.

        For who writes what was read: it takes its part of the rate.
        """
        if self._rate is None:
            return
        now = self._clock.monotonic()
        if self._paid_at > now:
            await self._clock.sleep(self._paid_at - now)
        # What was not used is not saved up.
        self._paid_at = max(self._paid_at, now) + size / self._rate

    async def _wait_while_slow(self, reader: RangeReader, progress: ScanProgress) -> None:
        """Pause while a small read takes twice as long as before the scan."""
        if self._rate is None or self._clock.monotonic() < self._latency_due:
            return
        limit = max(2 * self._usual, QUICK_SECONDS)
        for _ in range(_MOST_PAUSES):
            latency = await self._latency(reader, progress)
            # The first read after a pause is slower than reads in a row, which gave the usual time.
            if latency <= limit or (
                latency < _WAKING_SECONDS and await self._median_latency(reader, progress) <= limit
            ):
                break
            progress.waiting = "etcd, which answers slowly now"
            await self._clock.sleep(LATENCY_SECONDS)
        progress.waiting = ""
        self._latency_due = self._clock.monotonic() + LATENCY_SECONDS

    async def _median_latency(self, reader: RangeReader, progress: ScanProgress) -> float:
        return statistics.median(
            [await self._latency(reader, progress) for _ in range(_SMALL_READS)]
        )

    async def _latency(self, reader: RangeReader, progress: ScanProgress) -> float:
        """Seconds for a linearizable read of one key that is not there."""
        begun = self._clock.monotonic()
        await reader.client.range(progress.spans[0][0], keys_only=True)
        return self._clock.monotonic() - begun


def covers(spans: tuple[Span, ...], key: bytes) -> bool:
    """Whether a key is in one of these spans."""
    return spans == (EVERYTHING,) or any(
        start <= key and (end == b"\0" or key < end) for start, end in spans
    )


def prefixes_of(spans: tuple[Span, ...]) -> bytes | tuple[bytes, ...]:
    """Return prefixes of which each key in these spans has one."""
    if any(end == b"\0" for _, end in spans):
        return b""
    return tuple(
        start if end == prefix_end(start) else common_prefix(start, end) for start, end in spans
    )


def read_file(
    file: DatabaseFile, progress: ScanProgress, take: Callable[[Iterable[KeyValue]], object]
) -> None:
    """Hand what the keys in a file hold to `take`, the newest first.

    Raises InvalidInput, and what `take` raises.
    """
    progress.expected = None
    for entries, _ in file.revisions(prefixes_of(progress.spans)):
        progress.revisions = [file.newest]
        if progress.spans != (EVERYTHING,):
            entries = [entry for entry in entries if covers(progress.spans, entry.key)]
        take(entries)
        progress.keys += len(entries)
        progress.bytes += sum([len(entry[0]) + len(entry[1]) for entry in entries])
    progress.finished = True


def spans_of(spans: Sequence[Span]) -> tuple[Span, ...]:
    """The same keys in spans that are sorted and apart."""
    kept: list[Span] = []
    for start, end in sorted(spans):
        if kept and (kept[-1][1] == b"\0" or start <= kept[-1][1]):
            start, before = kept.pop()
            end = b"\0" if b"\0" in (before, end) else max(before, end)
        kept.append((start, end))
    return tuple(kept)
