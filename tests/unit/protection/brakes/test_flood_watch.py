"""When the watch reads etcd, and when it tells of a flood. etcd is a fake."""

from unittest.mock import AsyncMock, MagicMock, Mock

import pytest

from etcdmaint.api.custom_resources.brake import BrakeScope
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.keyspace import Keyspace
from etcdmaint.protection.brakes.flood_watch import (
    FloodWatch,
    fullest_member_sizes,
)
from etcdmaint.protection.brakes.key_changes import changes_by_prefix, share_of_new_objects
from etcdmaint.protection.brakes.late_brake import read_flood_size
from etcdmaint.storage.footprint import ByteRange
from etcdmaint.storage.room import value_sizes
from tests.unit.clock import FakeClock
from tests.unit.handlers.protection.flooded import KEYS, Etcd, first_answer, key_of, value_of

QUOTA, REPORTS = 10_000_000, "reports.example.com"
VALUE = value_of("trivy", 110_000)


class Store:
    """Each object takes a little more than 1 % of the quota."""

    def __init__(self, objects=50):
        self.etcd, self.clock, self.keys, self.quota = Etcd(0), FakeClock(), KEYS, QUOTA
        self.watch, self.history, self.counts, self.count_seconds = FloodWatch(self.clock), 0, 0, 0
        self.reads = self.etcd.watch = Mock(wraps=self.etcd.watch)
        self.etcd.range = self._range
        for _ in range(objects):
            self.create("configmaps")

    async def _range(self, *span, **flags):
        if (
            flags.get("count_only")
            and span[0] == KEYS.prefix("example.com", "reports")
            and flags.get("revision")
        ):
            self.counts += 1
            self.clock.time += self.count_seconds
        return await Etcd.range(self.etcd, *span, **flags)

    def create(self, resource=REPORTS, namespace="shop"):
        self.etcd.put(0, key_of(resource, namespace, str(len(self.etcd.log))), VALUE)

    def restore_with_a_bump(self):
        for _ in range(100):
            self.etcd.put(0, b"bump", b"")
        self.etcd.restored_at = len(self.etcd.log) - 4

    async def step(self, seconds=1, **flags):
        self.clock.time += seconds
        used = self.etcd.in_use + self.history
        await self.watch.step(
            self.etcd, self.keys, {1: MemberSizes(used, used, self.quota)}, **flags
        )

    async def flood(self, objects=5, resources=(REPORTS,)):
        for _ in range(objects):
            for resource in resources:
                self.create(resource)
            await self.step()
        return self


@pytest.fixture(autouse=True)
def _one_member(monkeypatch):
    monkeypatch.setattr(value_sizes, "ask_any_voter", first_answer)


def test_the_member_nearest_to_its_own_quota_counts():
    sizes = [(900, 500, 1000), (85, 80, 100), (99, 10, 100), (2000, 2000, 0)]
    assert fullest_member_sizes(
        {number: MemberSizes(*each) for number, each in enumerate(sizes)}
    ) == (
        1,
        80,
        100,
    )


@pytest.mark.parametrize(
    ("objects", "history", "is_read", "is_told"),
    [
        (20, 0, False, False),
        (36, 0, True, False),
        (10, QUOTA // 2, True, False),
        (50, 0, True, True),
    ],
)
async def test_a_flood_is_told_once_live_data_takes_half_of_the_quota(
    objects, history, is_read, is_told
):
    store = Store(objects)
    store.history = history
    watch = (await store.flood()).watch
    is_growing = any(watch.is_growing(resource) for resource in watch.floods)
    assert (store.reads.called, bool(watch.condition), is_growing) == (
        is_read,
        is_told,
        is_told,
    )
    assert watch.is_growing(REPORTS) is is_told


async def test_a_flood_that_pauses_is_still_told_but_does_not_grow():
    store = await Store().flood()
    await store.step(20)
    assert store.watch.flood
    assert not store.watch.is_growing(store.watch.flood.source.resource)


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda store: setattr(store.etcd, "cluster_id", 2), id="another cluster"),
        pytest.param(lambda store: setattr(store, "keys", Keyspace(b"/b")), id="another prefix"),
        pytest.param(lambda store: setattr(store, "quota", QUOTA + 1), id="another quota"),
        pytest.param(lambda store: setattr(store, "quota", 0), id="no quota"),
        pytest.param(lambda store: setattr(store, "history", -QUOTA // 2), id="emptied"),
        pytest.param(lambda store: store.etcd.log.pop(), id="restored"),
        pytest.param(lambda store: store.restore_with_a_bump(), id="restored with a bump"),
    ],
)
async def test_the_proof_is_dropped_when_the_store_changes(change):
    store = await Store().flood()
    assert store.watch.flood
    change(store)
    await store.step(at_once=True)
    assert not store.watch.flood


async def test_a_brake_drops_the_proof_of_its_own_resource():
    watch = (await Store().flood(resources=(REPORTS, "secrets"))).watch
    watch.forget(REPORTS)
    assert list(watch.floods) == ["secrets"]


@pytest.mark.parametrize(
    ("seconds", "at_once", "is_read"), [(290, False, False), (310, False, True), (1, True, True)]
)
async def test_a_quiet_store_is_seldom_read(seconds, at_once, is_read):
    store = await Store().flood(1)
    store.reads.reset_mock()
    store.etcd.put(0, b"/small", b"x")
    await store.step(seconds, at_once=at_once)
    assert (store.reads.called, store.counts) == (is_read, 1)


async def test_a_slow_count_is_followed_by_a_rest():
    store = Store()
    store.count_seconds = 1
    assert (await store.flood()).counts == 1


async def test_a_flood_is_counted_and_sampled_again_before_a_brake():
    store = await Store().flood()
    assert store.watch.flood
    # These deletions are in none of the revisions that the watch has read.
    store.etcd.keys = [key for key in store.etcd.keys if b"reports" not in key][:10]
    store.clock.time += 4
    counts = store.counts
    await store.watch.confirm(store.etcd, KEYS, 1)
    assert store.counts == counts + 1
    assert not store.watch.flood
    assert store.watch.live.most < QUOTA / 4


@pytest.mark.parametrize(("is_close", "grew_at"), [(False, float("-inf")), (True, 2)])
async def test_a_close_watch_asks_for_the_size_of_the_file(is_close, grew_at):
    store = await Store().flood(1)
    store.watch.reads_fresh_sizes = is_close
    store.etcd.status = AsyncMock(return_value=MemberSizes(QUOTA, QUOTA // 2, QUOTA))
    await store.step()
    await store.step()
    assert store.watch.file_grew_at == grew_at


async def test_live_data_is_all_that_is_in_use_until_it_is_sampled():
    store = Store()
    store.history = QUOTA // 4
    assert (await store.flood(1)).watch.live.likely == store.etcd.in_use + store.history
    assert (await store.flood()).watch.live.likely == pytest.approx(store.etcd.in_use, rel=0.05)


@pytest.mark.parametrize(("objects", "new", "samples"), [(50, 1, 0), (36, 5, 0), (50, 9, 1)])
async def test_all_keys_are_sampled_only_for_a_flood_that_may_be_told(
    monkeypatch, objects, new, samples
):
    monkeypatch.setattr(value_sizes, "sample_live", AsyncMock(wraps=value_sizes.sample_live))
    await Store(objects).flood(new)
    assert value_sizes.sample_live.await_count == samples


async def test_history_during_a_flood_is_not_taken_for_live_data(monkeypatch):
    """Whatever a vague sample allows. But what was in use before the flood may be live."""
    size = ByteRange(0, QUOTA // 2, QUOTA)
    sample = MagicMock(size=size, below=lambda _: ByteRange(0, 0, 0))
    monkeypatch.setattr(value_sizes, "sample_live", AsyncMock(return_value=sample))
    store = await Store().flood(1)
    for store.history in (QUOTA // 10, QUOTA // 4):
        await store.flood()
    assert store.watch.live.most == pytest.approx(store.etcd.in_use + QUOTA // 10, rel=0.03)


async def test_the_objects_of_a_flood_count_as_they_were_seen_to_be_packed(monkeypatch):
    sample = MagicMock(
        size=ByteRange(0, QUOTA // 2, QUOTA), below=lambda _: ByteRange(0, 0, QUOTA // 2)
    )
    monkeypatch.setattr(value_sizes, "sample_live", AsyncMock(return_value=sample))
    watch = (await Store(60).flood(9)).watch
    assert watch.live.most - QUOTA // 2 == pytest.approx(9 * len(VALUE), rel=0.05)


async def test_a_flood_is_read_once_for_each_hundredth_of_the_quota():
    assert (await Store().flood()).watch.seconds_until_next_step == pytest.approx(
        QUOTA / 100 / len(VALUE), rel=0.1
    )


async def test_a_flood_stays_known_among_very_many_resources():
    store = await Store().flood()
    for number in range(600):
        store.etcd.put(0, key_of(f"r{number}.example.com", "shop", "a"), b"x")
    await store.step(at_once=True)
    assert list(store.watch.floods) == [REPORTS]
    assert not store.watch.bytes_gained_in(BrakeScope("r0.example.com"))


async def test_growth_is_known_by_resource_and_namespace():
    watch = (await Store().flood()).watch
    scopes = BrakeScope(REPORTS, "shop"), BrakeScope(REPORTS, "bank"), BrakeScope("secrets")
    assert [watch.bytes_gained_in(scope) // len(VALUE) for scope in scopes] == [5, 0, 0]


@pytest.mark.parametrize(("manager", "writer"), [("trivy", "trivy"), ("secrets/name", "")])
def test_a_change_has_its_size_in_the_file_and_no_name_of_an_object(manager, writer):
    etcd = Etcd(0)
    etcd.put(0, key_of(REPORTS, "shop", "a"), value := value_of(manager, 2000))
    (found,) = changes_by_prefix(etcd.log[2:], KEYS).values()
    assert found.changes[0].writer == writer
    assert found.changes[0].size > 1.2 * len(value)


def test_neither_updates_nor_deleted_objects_are_new():
    etcd = Store(4).etcd
    for key in etcd.keys:
        etcd.put(0, key, VALUE)
    assert share_of_new_objects(etcd.log[2:], KEYS) == pytest.approx(0.5, abs=0.05)
    etcd.delete(0, etcd.keys[0])
    assert share_of_new_objects(etcd.log[2:], KEYS) == pytest.approx(0.375, abs=0.05)


@pytest.mark.parametrize(("namespace", "objects"), [("shop", 1), ("", 2)])
async def test_a_scope_is_charged_only_with_its_own_objects(namespace, objects):
    store = Store(1)
    store.create(namespace="shop")
    store.create(namespace="shop-prod")
    size = await read_flood_size(store.etcd, 1, KEYS, BrakeScope(REPORTS, namespace))
    assert (size.objects, size.bytes) == (objects, size.live.likely)
    assert size.size == pytest.approx(len(VALUE), rel=0.05)
