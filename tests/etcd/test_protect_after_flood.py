"""A flood has stopped below the quota. Its objects lie between history, which the regular compactor deletes."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.defrag.run import Timing
from etcdmaint.protection.growth import Retention
from etcdmaint.protection.progress import LoggedProgress
from etcdmaint.protection.protector import Protection, Protector, rescue_dependencies
from etcdmaint.storage import value_sizes
from etcdmaint.target import Target
from tests.controlplane.bulk import BulkWriter
from tests.etcd.compacting import compacted_to, connect, read_key
from tests.etcd.protecting import QUOTA

pytestmark = pytest.mark.etcd

VALUE = b"x" * 50_000
OBJECT = 51_200
"""What a value takes in the file."""


class SkippingClock(SystemClock):
    skipped = 0.0

    def monotonic(self):
        return super().monotonic() + self.skipped


class Store:
    """One member and its protection, on a clock that skips the pauses. Two fifths of it are old live data."""

    def __init__(self, etcd, cluster, writer):
        (self.member,), self.cluster, self.writer = etcd.members, cluster, writer
        self.clock, self.allowed, self.due = SkippingClock(), Protection(Retention(75, 10)), 0.0
        deps = rescue_dependencies(None, LoggedProgress("a"), self.clock, asyncio.Event(), Timing())
        self.protector = Protector(deps, AsyncMock(return_value=None))

    async def wait(self, seconds):
        # etcd counts what was written when it commits, as it does for a hash.
        self.member.gateway.post("/v3/maintenance/hash", {})
        clock, end = self.clock, self.clock.monotonic() + seconds
        while self.due < end:
            clock.skipped += max(0, self.due - clock.monotonic())
            pause = await self.protector.step(self.cluster, Target(seeds=()), self.allowed)
            self.due = clock.monotonic() + pause
        clock.skipped += max(0, end - clock.monotonic())

    async def flood(self, share, names=None):
        """Write objects at 18 % of the quota a minute, between a Lease's renewals. Return the last revision."""
        for number in range(int(share * QUOTA / OBJECT)):
            if not number % 4:
                await self.wait(4 * OBJECT / (0.18 * QUOTA / 60))
            name = number % names if names else number
            self.writer.put([b"/registry/reports/%d" % name], VALUE)
            head = self.writer.put([b"/registry/leases/node"], b"renewed")
        return head

    def compact_regularly(self, revision):
        """Return the share of the quota that the file takes afterwards."""
        if compacted_to(self.member) < revision:
            self.member.gateway.compact(revision)
        return self.member.status().db_size / QUOTA


@pytest.fixture
async def store(etcd_cluster_factory):
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    async with await connect(etcd) as cluster:
        with BulkWriter(etcd.members[0].gateway) as writer:
            for number in range(QUOTA * 2 // 5 // OBJECT):
                head = writer.put([b"/registry/secrets/%d" % number], VALUE)
            etcd.members[0].gateway.compact(head)
            etcd.etcdctl("defrag", "--command-timeout=60s")
            yield Store(etcd, cluster, writer)


async def test_without_protection_the_regular_compaction_fills_etcd(store):
    store.allowed = Protection()
    assert store.compact_regularly(await store.flood(0.33)) > 1


@pytest.mark.parametrize("too_busy_for_a_sample", [False, True])
async def test_steps_go_ahead_of_it_also_if_the_objects_are_deleted_meanwhile(
    store, monkeypatch, too_busy_for_a_sample
):
    if too_busy_for_a_sample:
        monkeypatch.setattr(value_sizes, "sample_live", AsyncMock(side_effect=TimeoutError))
    head = await store.flood(0.33)
    await store.wait(50)
    for number in range(int(0.33 * QUOTA / OBJECT)):
        store.member.gateway.delete(b"/registry/reports/%d" % number)
    for _ in range(60):
        if compacted_to(store.member) < head - 10:
            await store.wait(10)
    assert store.compact_regularly(head) < 0.95
    assert min(each.history_kept_seconds for each in store.protector.incidents) >= 75
    assert 1 <= read_key(store.member).version <= 3, "most steps leave the election to others"


@pytest.mark.parametrize(("share", "names"), [(0.15, None), (0.28, 3)])
async def test_history_is_left_to_a_regular_compaction_that_has_room(store, share, names):
    before, head = compacted_to(store.member), await store.flood(share, names)
    await store.wait(180)
    assert compacted_to(store.member) == before
    assert store.compact_regularly(head) < 0.9
