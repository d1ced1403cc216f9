"""The batches of a rewrite, on a model of etcd's file. tests/etcd and tests/bench compare with a real one."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.health.room.fit import QuotaUsage
from etcdmaint.keyspace import Keyspace
from etcdmaint.rollout.plan import PendingValue
from etcdmaint.rollout.rewrite import batches as _batches
from etcdmaint.rollout.rewrite.batch_plan import forecast_batches, is_worth_defragmenting
from etcdmaint.rollout.rewrite.batches import BatchedRewrite, RoomMaker, UnwrittenValues
from etcdmaint.rollout.rewrite.in_etcd import RewriteGoal, RewritePass, Rewriter
from etcdmaint.rollout.rewrite.worklist import Worklist
from etcdmaint.storage.scan import ALL_KEYS, Scanner, ScanProgress
from etcdmaint.storage.source import ReaderSource
from tests.unit.cli.compressed_pods import FRAME, KEY
from tests.unit.storage.fake_etcd import FakeEtcd
from tests.unit.storage.memory import Alone

QUOTA = 2 << 30
# The sizes of neighboring values, now and rewritten. None stays.
A_THIRD_LARGE = [*[(200_000, 33_000)] * 4, (440_000, None)]
BETWEEN = [(26_000, 4000), (440_000, None)]
NONE_LARGE = [(60_000, 6000), (60_000, None), (60_000, None)]
GROWING = [(100_000, 600_000), (440_000, None)]


class File:
    """As beside a backup: no page is used again. A compaction copies each value next to a replaced one."""

    def __init__(self, shape, fill):
        pairs = shape * int(fill * QUOTA / sum(old for old, _ in shape))
        self.sizes = {at: old for at, (old, _) in enumerate(pairs)}
        self.work = Worklist([ALL_KEYS])
        self.work.record_scanned(
            [
                SimpleNamespace(mod_revision=at, key=b"", value=range(old))
                for at, old in self.sizes.items()
            ]
        )
        self.work.add(PendingValue(at, b"%d" % at, new) for at, (_, new) in enumerate(pairs) if new)
        self.size = self.in_use = sum(self.sizes.values())
        self.replaced = {}
        self.batches = self.defragmentations = self.written = 0
        self.is_denied = lambda _: False

    async def measure(self):
        return QuotaUsage(self.in_use, QUOTA, QUOTA - self.size)

    async def write(self, values):
        self.batches += not self.replaced
        for value in values:
            if not self.is_denied(value):
                self.replaced[value.revision] = value.size
                self.size += value.size
                self.in_use += value.size
                self.written += 1
        assert self.in_use <= 0.9 * QUOTA
        return UnwrittenValues({value.key for value in values if self.is_denied(value)})

    async def compact(self):
        self.in_use -= sum(map(self.sizes.pop, self.replaced))
        beside = {at + side for at in self.replaced for side in (-1, 1)}
        self.size += sum(self.sizes.get(at, 0) for at in beside) + sum(self.replaced.values())
        self.replaced = {}
        assert self.size <= 0.95 * QUOTA

    async def defragment(self):
        self.size = self.in_use
        self.defragmentations += 1

    async def rewrite(self, *, defragments=True):
        maker = RoomMaker(self.compact, self.defragment if defragments else None)
        await BatchedRewrite(self.work, self.measure, self.write, maker, history=0).run()
        await self.compact()


@pytest.mark.parametrize(("fill", "most_batches"), [(0.7, 3), (0.8, 4), (0.85, 4)])
async def test_a_full_store_with_large_values_takes_few_batches_as_foretold(fill, most_batches):
    file = File(A_THIRD_LARGE, fill)
    forecast = forecast_batches(file.work, await file.measure(), defragments=True)
    await file.rewrite()
    assert file.written == len(file.work.values)
    assert file.batches <= most_batches
    assert file.defragmentations <= 2
    assert forecast.batches == pytest.approx(file.batches, abs=1)


@pytest.mark.parametrize(("shape", "fill"), [(BETWEEN, 0.85), (NONE_LARGE, 0.65), (GROWING, 0.46)])
async def test_a_backup_during_each_compaction_leaves_the_reserve(shape, fill):
    file = File(shape, fill)
    await file.rewrite()
    assert file.written == len(file.work.values)


@pytest.mark.parametrize(("shape", "fill"), [(A_THIRD_LARGE, 0.8), (GROWING, 0.46)])
@pytest.mark.parametrize(("per_value", "per_compaction"), [(0.1, 15), (0.001, 300)])
async def test_the_time_left_follows_the_measured_writes_and_compactions(
    monkeypatch, shape, fill, per_value, per_compaction
):
    file = File(shape, fill)
    clock = SimpleNamespace(now=0.0)
    monkeypatch.setattr(_batches, "_now", lambda: clock.now)
    ends = []

    async def write(values):
        clock.now += per_value * len(values)
        return await file.write(values)

    async def compact():
        clock.now += per_compaction
        await file.compact()

    def tell(_, seconds):
        assert file.written
        ends.append(clock.now + seconds)

    maker = RoomMaker(compact, file.defragment, report_time_left=tell)
    await BatchedRewrite(file.work, file.measure, write, maker, history=0).run()
    # The forecast may be one batch off.
    assert ends == pytest.approx([clock.now] * (file.batches - 1), abs=1.01 * per_compaction)
    assert ends


async def test_values_that_are_denied_count_as_neighbors():
    file = File([(26_000, 4000), (440_000, 5000)], 0.8)
    file.is_denied = lambda value: value.revision % 2
    await file.rewrite()
    assert file.written == len(file.work.values) / 2


async def test_without_defragmentations_it_writes_what_fits_and_names_the_command():
    file = File(A_THIRD_LARGE, 0.8)
    with pytest.raises(ClusterNotHealthy, match="Run `etcdmaint defrag --all`"):
        await file.rewrite(defragments=False)
    assert file.size > 0.945 * QUOTA


async def test_a_file_that_a_defragmentation_would_make_larger_gets_none():
    file = File(BETWEEN, 1.1)
    file.in_use = int(0.8 * QUOTA)
    file.size = int(0.9499 * QUOTA)
    with pytest.raises(ClusterNotHealthy, match="Delete objects"):
        await file.rewrite()
    assert file.defragmentations == 0


@pytest.mark.parametrize(
    ("size", "done", "is_worth"), [(0.84, 0, True), (0.81, 0, False), (0.84, 0.75, False)]
)
def test_a_defragmentation_must_double_the_room_for_more_than_two_batches(size, done, is_worth):
    work = File(BETWEEN, 0.7).work
    usage = QuotaUsage(int(0.7 * QUOTA), QUOTA, int((1 - size) * QUOTA))
    assert is_worth_defragmenting(work, usage, int(done * len(work.values))) is is_worth


async def test_only_the_keys_that_the_first_scan_has_left_out_are_read():
    read = []

    async def feed(progress, _take):
        read.extend(progress.spans)

    work = Worklist([(b"b", b"c"), (b"e", b"f")])
    for _ in range(2):
        await work.read_other_keys(feed)
    assert read == [(b"\0", b"b"), (b"c", b"e"), (b"f", b"\0")]


@pytest.mark.parametrize(("small", "fits"), [(0, False), (3, True)])
def test_large_values_right_before_a_long_run_are_copied_at_each_commit(small, fits):
    shape = [(10**6, None)] * 5 + [(500, None)] * small + [(650, 100)] * 10_000
    work = File(shape, 0.006).work
    assert work.fits_at_once(QuotaUsage(0, QUOTA, int(0.05 * QUOTA) + 30_000_000)) is fits


def test_values_of_two_sizes_are_expected_to_share_their_pages():
    work = File([(2100, 400), (1200, None)], 0.001).work
    assert work.db_size_after_defrag(0) == 4096 * len(work.values)


@pytest.mark.parametrize(("last_batch", "is_worth"), [(0, False), (100, True), (2000, False)])
def test_upper_bounds_of_sizes_cause_no_defragmentation_by_themselves(last_batch, is_worth):
    work = File(BETWEEN, 0.7).work
    work.has_exact_sizes = False
    usage = QuotaUsage(int(0.7 * QUOTA), QUOTA, int(0.1 * QUOTA))
    assert is_worth_defragmenting(work, usage, last_batch, last_batch) is is_worth


async def test_a_rewriter_that_has_found_no_room_writes_the_value_in_a_later_pass():
    etcd = FakeEtcd()
    etcd.write(KEY, FRAME)
    etcd.fill(0.1, file=0.96)
    scanner = Scanner(
        ReaderSource(etcd),
        clock=SystemClock(),
        lock=Alone(),
        bytes_per_second=None,
    )
    rewriter = Rewriter(etcd, scanner, SystemClock(), None, Keyspace(), None)
    maker = RoomMaker(AsyncMock(), feed=scanner.feed)
    with pytest.raises(ClusterNotHealthy):
        await rewriter.write(await RewritePass.scan(scanner, ScanProgress(), RewriteGoal()), maker)
    etcd.fill(0.1)
    found = await RewritePass.scan(scanner, ScanProgress(), RewriteGoal())
    await rewriter.write(found, maker)
    assert found.report.written == 1
