"""A clock that moves only when a test says so, and a cluster that fails when it says so."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.errors import EtcdError, EtcdmaintError, NoLeader, RevisionCompacted
from etcdmaint.etcd.types import Event, EventKind, KeyValue, Member, WatchBatch

from .kv import InMemoryStore


@dataclass
class WatchedStore(InMemoryStore):
    """The store in memory with a watch that the test feeds."""

    started_at: list[int] = field(default_factory=list)
    """From which revision each watch was started."""
    watches: int = 0
    refuse_watch: EtcdmaintError | None = None

    def __post_init__(self) -> None:
        self._feed: asyncio.Queue[WatchBatch | EtcdmaintError] = asyncio.Queue()

    @asynccontextmanager
    async def watch(
        self, key: bytes, *, start_revision: int = 0
    ) -> AsyncIterator[AsyncIterator[WatchBatch]]:
        assert key == COMPACT_REV_KEY
        if self.refuse_watch is not None:
            raise self.refuse_watch
        if 0 < start_revision < self.compacted:
            raise RevisionCompacted("compacted", compact_revision=self.compacted)
        self.started_at.append(start_revision)
        self._feed = asyncio.Queue()
        self.watches += 1
        try:
            yield self._batches(self._feed)
        finally:
            self.watches -= 1

    async def _batches(
        self, feed: asyncio.Queue[WatchBatch | EtcdmaintError]
    ) -> AsyncIterator[WatchBatch]:
        while True:
            found = await feed.get()
            if isinstance(found, EtcdmaintError):
                raise found
            yield found

    def tell(self, *values: bytes | None) -> None:
        """One message with an event for each value; None: the key was deleted."""
        events = []
        for value in values:
            if value is None:
                self.delete()
                gone = KeyValue(COMPACT_REV_KEY, b"", 0, 0, self.revision)
                events.append(Event(EventKind.DELETE, gone))
            else:
                self.put(value)
                assert self.kv is not None
                events.append(Event(EventKind.PUT, self.kv))
        self._feed.put_nowait(WatchBatch(self.header, tuple(events)))

    def told(self) -> None:
        """One message with the key as it is."""
        assert self.kv is not None
        self._feed.put_nowait(WatchBatch(self.header, (Event(EventKind.PUT, self.kv),)))

    def end_watch(self, error: EtcdmaintError | None = None) -> None:
        """The stream breaks."""
        self._feed.put_nowait(error or NoLeader("no leader"))


@dataclass
class FakeCluster:
    """Stands for a `ClusterClient`: each voter is one of the stores, and there is a learner."""

    stores: Sequence[WatchedStore]
    cluster_id: int = 0xC0FFEE
    error: EtcdError | None = None
    """Why no member can be asked."""

    @property
    def members(self) -> tuple[Member, ...]:
        voters = [Member(number, f"m{number}") for number in range(len(self.stores))]
        return (Member(99, "learner", is_learner=True), *voters)

    def clients_of_unmatched_seeds(self, skip: object) -> list[WatchedStore]:
        return []

    def client(self, member_id: int) -> WatchedStore:
        assert member_id != 99, "a learner was asked"
        if self.error is not None:
            raise self.error
        return self.stores[member_id]
