"""A flood has stopped below the quota. Its objects lie between history, which the regular compactor deletes."""

import asyncio
import contextlib
import random
from unittest.mock import AsyncMock

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.compaction.election import wait_for_compaction
from etcdmaint.defrag.run import Timing
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.target import Target
from etcdmaint.protection.brakes.flood import Flood, FloodOrigin
from etcdmaint.protection.brakes.threshold import braking_threshold
from etcdmaint.protection.dependencies import rescue_dependencies
from etcdmaint.protection.early_compaction.backend import BackendMetrics
from etcdmaint.protection.early_compaction.growth import Retention
from etcdmaint.protection.protector import Protector
from etcdmaint.protection.readiness import AllowedActions
from etcdmaint.protection.rescue.progress import LoggedProgress
from etcdmaint.protection.sampler import ClusterSampler
from etcdmaint.storage.room import value_sizes
from tests.cluster.operators import until
from tests.controlplane import scale
from tests.controlplane.bulk import BulkWriter
from tests.controlplane.quota import fill_exactly
from tests.etcd.compacting import compacted_to, compactions, connect, started_rpcs
from tests.etcd.histories import expire_events_between_secrets
from tests.etcd.protecting import QUOTA
from tests.unit.protection.parts import ROOMY

pytestmark = pytest.mark.etcd

BEGUN = "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_count"
VALUE = b"x" * 50_000
OBJECT = 51_200
"""What a value takes in the file."""


class SkippingClock(SystemClock):
    skipped = 0.0

    def monotonic(self):
        return super().monotonic() + self.skipped


class Store:
    """One member and its protection, on a clock that skips the pauses."""

    def __init__(self, etcd, cluster, writer):
        (self.member,), self.cluster, self.writer = etcd.members, cluster, writer
        self.etcd = etcd
        self.clock, self.allowed, self.due = SkippingClock(), AllowedActions(Retention(75, 10)), 0.0
        deps = rescue_dependencies(None, LoggedProgress("a"), self.clock, asyncio.Event(), Timing())
        self.protector = Protector(deps, AsyncMock(return_value=None), ClusterClient.connect)

    async def wait(self, seconds):
        # etcd counts what was written when it commits, as it does for a hash.
        self.member.gateway.post("/v3/maintenance/hash", {})
        clock, end = self.clock, self.clock.monotonic() + seconds
        while self.due < end:
            clock.skipped += max(0, self.due - clock.monotonic())
            pause = await self.protector.step(self.cluster, Target(seeds=(), **ROOMY), self.allowed)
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

    async def renew(self, times):
        """Only a Lease is written, once between two samples."""
        for _ in range(times):
            self.writer.put([b"/registry/leases/node"], b"renewed")
            await self.wait(15)

    def compact_requests(self):
        return started_rpcs(self.member, "Compact")

    def compact_regularly(self, revision):
        """Return the share of the quota that the file takes afterwards."""
        if compacted_to(self.member) < revision:
            self.member.gateway.compact(revision)
        return self.member.status().db_size / QUOTA


@contextlib.asynccontextmanager
async def started(factory, flags=(), old=0.4):
    """The share `old` of the quota is live data from before."""
    etcd = factory(size=1, quota_backend_bytes=QUOTA, extra_arguments=flags)
    gateway = etcd.members[0].gateway
    if old:
        fill_exactly(etcd, lambda n: gateway.put(b"/registry/secrets/%d" % n, VALUE), old)
    gateway.compact(gateway.status().revision)
    async with await connect(etcd) as cluster:
        with BulkWriter(gateway) as writer:
            yield Store(etcd, cluster, writer)


@pytest.fixture
async def store(etcd_cluster_factory):
    async with started(etcd_cluster_factory) as found:
        yield found


@pytest.mark.parametrize("too_busy_for_a_sample", [False, True])
async def test_the_regular_compaction_has_room_also_if_the_objects_are_deleted_meanwhile(
    store, monkeypatch, too_busy_for_a_sample
):
    if too_busy_for_a_sample:
        monkeypatch.setattr(value_sizes, "sample_live", AsyncMock(side_effect=TimeoutError))
    head = await store.flood(0.33)
    await store.wait(50)
    for number in range(int(0.33 * QUOTA / OBJECT)):
        store.member.gateway.delete(b"/registry/reports/%d" % number)
    await store.wait(300)
    assert store.compact_regularly(head) < 0.95
    assert all(each.history_kept_seconds >= 75 for each in store.protector.incidents)


async def test_a_quota_that_really_is_small_ends_no_worse_than_its_twin(etcd_cluster_factory):
    """Without protection, the regular compaction fills it. With protection, nothing fills it before."""
    async with started(etcd_cluster_factory, scale.unscaled()) as twin:
        twin.allowed = AllowedActions()
        assert twin.compact_regularly(await twin.flood(0.4)) > 1
    async with started(etcd_cluster_factory, scale.unscaled()) as store:
        await store.flood(0.4)
        await store.wait(600)
        assert store.member.status().db_size < QUOTA


async def test_a_burst_that_its_twin_takes_is_not_refused_for_the_copies(etcd_cluster_factory):
    """Old revisions lie between large values, so one compaction copies half of the quota."""
    async with started(etcd_cluster_factory, scale.unscaled(), old=0) as store:

        def store_pair(number):
            store.writer.put([b"/registry/secrets/%d" % number], VALUE)
            store.writer.put([b"/registry/configmaps/state"], VALUE[:20_000])

        fill_exactly(store.etcd, store_pair, 0.79)
        before = compacted_to(store.member)
        # It adds 0.4 % of the quota a second, and ends at 92 %.
        for _ in range(32):
            await store.wait(1)
            store.writer.put([b"/registry/configmaps/hot"], bytes(QUOTA // 250))
        await store.wait(30)
        assert compacted_to(store.member) > before
        assert store.member.status().db_size < QUOTA


async def test_the_compaction_of_another_client_shows_from_its_start_to_its_end(
    etcd_cluster_factory,
):
    async with started(etcd_cluster_factory, scale.slow(5, keys=40), old=0) as store:
        member = store.member
        backends = BackendMetrics(store.clock, ClusterSampler(store.clock))

        async def is_copying():
            async with asyncio.timeout(60):
                while True:
                    store.clock.skipped += 15
                    await backends.read(store.cluster, [member.id])
                    if backends.has_readings:
                        return backends.is_or_was_just_compacting(member.id)

        head = max(member.gateway.put(b"a", b"") for _ in range(40))
        assert not await is_copying()
        begun = member.metric(BEGUN)
        member.gateway.compact(head, physical=False)
        until(lambda: member.metric(BEGUN) > begun, "the compaction has cleared the index")
        assert await is_copying()
        await wait_for_compaction([store.cluster.client(member.id)], 60)
        assert [await is_copying() for _ in range(3)][::2] == [True, False]


def test_large_objects_up_to_the_brakes_line_can_be_compacted_with_the_advised_batch_limit(
    etcd_cluster_factory,
):
    """It stands for objects of 1 MB at 2 GiB. bench_flood has etcd's default batch, at that size."""
    quota, flood = (
        64 << 20,
        Flood(FloodOrigin("reports"), 10**6, 0, 2 << 30, mean_object_bytes=10**6),
    )
    flags = ["--compaction-batch-limit=12", "--backend-batch-limit=1"]
    (member,) = etcd_cluster_factory(size=1, extra_arguments=flags).members
    pick, braked_at = (
        random.Random(1),
        braking_threshold(1e-5, 163, flood.bytes_copied_by_compaction / flood.quota),
    )
    with BulkWriter(member.gateway) as writer:
        while (status := member.status()).db_size < braked_at * quota:
            writer.put([b"/reports/%d" % status.revision], bytes(250_000))
            if status.db_size > 0.32 * quota and pick.random() < 1 / 3:
                writer.put([b"/lease"], b"")
    member.gateway.compact(status.revision)
    assert member.status().db_size < quota


@pytest.mark.parametrize("leases", [1, 60])
async def test_expired_events_go_in_steps_that_fit_and_only_those_are_probed(
    etcd_cluster_factory, leases
):
    async with started(etcd_cluster_factory, scale.unscaled(), old=0) as store:
        expire_events_between_secrets(store.etcd, 0.83, leases)
        before, store.allowed = len(compactions(store.member)), AllowedActions(Retention(1, 1, 5))
        await store.renew(1)
        asked = store.compact_requests()
        await store.renew(8)
        steps = len(compactions(store.member)) - before
        assert bool(steps) is (leases > 1)
        # A wait takes three requests. A step takes one, and perhaps another to check the rights.
        assert store.compact_requests() - asked <= 3 + 5 * steps
        assert store.member.status().db_size < 0.97 * QUOTA


async def test_history_does_not_pile_up_behind_a_bulk_deletion(etcd_cluster_factory):
    """No other compactor passes it. Its Events lie far from the Secrets, which a sample cannot show."""
    async with started(etcd_cluster_factory, scale.unscaled(), old=0.8) as store:
        gateway, store.allowed = store.member.gateway, AllowedActions(Retention(1, 1, 5))
        for number in range(200):
            store.writer.put([b"/registry/events/%d" % number], b"e")
        gateway.compact(store.member.status().revision)
        store.etcd.etcdctl("del", "--prefix", "/registry/events/")
        deletion = store.member.status().revision
        while compacted_to(store.member) < deletion:
            assert store.member.status().db_size_in_use < 0.87 * QUOTA
            store.writer.put([b"/registry/configmaps/state"], VALUE)
            await store.wait(15)


@pytest.mark.parametrize(("share", "names"), [(0.15, None), (0.28, 3)])
async def test_history_is_left_to_a_regular_compaction_that_has_room(store, share, names):
    before, head = compacted_to(store.member), await store.flood(share, names)
    await store.wait(180)
    assert compacted_to(store.member) == before
    assert store.compact_regularly(head) < 0.9
