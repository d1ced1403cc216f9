"""The limits of a rewrite's portions and defragmentations, on an etcd whose measurements the test sets."""

import math
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.errors import ClusterNotHealthy
from etcdmaint.health.room.fit import (
    QuotaUsage,
    ValueSizes,
    allowed_file_growth,
    headroom,
    room_in_batch,
)
from etcdmaint.rollout.plan import PendingValue
from etcdmaint.rollout.rewrite.batches import BatchedRewrite, RoomMaker, UnwrittenValues
from etcdmaint.rollout.rewrite.worklist import Worklist
from etcdmaint.storage.scan import ALL_KEYS

MIB = 1 << 20
QUOTA = 2 << 30
# With the copies of its values, that is 1 % of the quota. So little is written however long the history is.
LITTLE = QUOTA // 200
LARGE = ValueSizes.from_size_counts([(MIB, 1000)])


def usage(in_use, file, **more):
    return QuotaUsage(int(in_use * QUOTA), QUOTA, int((1 - file) * QUOTA), **more)


def stored(revision, size):
    return SimpleNamespace(mod_revision=revision, key=b"", value=range(size))


def worklist(number, size, span=ALL_KEYS):
    """Values that lie side by side, and keep their size."""
    work = Worklist([span])
    work.record_scanned([stored(at, size) for at in range(number)])
    work.add(PendingValue(at, b"%d" % at, size) for at in range(number))
    return work


class Etcd:
    """Nothing that is done to it changes `usage`. `batches` has the bytes between compactions."""

    def __init__(self, usage):
        self.usage = usage
        self.portions = []
        self.batches = [0]
        self.compact = AsyncMock(side_effect=lambda: self.batches.append(0))
        self.defragment = AsyncMock(side_effect=[None] * 10)

    async def measure(self):
        return self.usage

    async def write(self, values):
        self.portions.append(sum(each.size for each in values))
        self.batches[-1] += self.portions[-1]

    async def rewrite(self, work, *, defragments=True, feed=None, history=0):
        maker = RoomMaker(self.compact, self.defragment if defragments else None, feed)
        await BatchedRewrite(work, self.measure, self.write, maker, history).run()


async def test_small_neighbors_are_read_before_a_compaction_is_asked_for():
    async def feed(_progress, take):
        take([stored(at, 100) for at in range(100, 200)])

    etcd = Etcd(usage(0.5, 0.94, values=LARGE))
    await etcd.rewrite(worklist(100, 1000, (b"a", b"b")), feed=feed)
    assert etcd.batches == [100_000]


async def test_a_portion_has_at_most_8_mib_however_much_room_there_is():
    etcd = Etcd(usage(0.1, 0.1))
    await etcd.rewrite(worklist(40, MIB))
    assert sum(etcd.portions) == 40 * MIB
    assert max(etcd.portions) <= 8 * MIB


async def test_what_was_written_counts_while_another_compaction_hides_it():
    etcd = Etcd(usage(0.5, 0.9))
    await etcd.rewrite(worklist(300, MIB), defragments=False)
    # The file has not grown, but a compaction beside a backup copies each new value once.
    assert max(etcd.batches) <= allowed_file_growth(etcd.usage)


async def test_a_defragmentation_that_has_made_no_room_is_not_repeated():
    etcd = Etcd(usage(0.5, 0.96))
    with pytest.raises(ClusterNotHealthy, match="no room"):
        await etcd.rewrite(worklist(10, MIB))
    assert (etcd.defragment.await_count, etcd.portions) == (1, [])


@pytest.mark.parametrize(("reason", "defragmentations"), [("MembersDiffer", 0), ("NoRoom", 1)])
async def test_a_refused_compaction_gets_a_defragmentation_only_for_room(reason, defragmentations):
    etcd = Etcd(usage(0.5, 0.96))
    etcd.compact.side_effect = ClusterNotHealthy(reason, "refused")
    with pytest.raises(ClusterNotHealthy, match="refused"):
        await etcd.rewrite(worklist(10, MIB))
    assert etcd.defragment.await_count == defragmentations


async def test_after_a_defragmentation_without_gain_the_batches_go_on_without_more():
    etcd = Etcd(usage(0.5, 0.93))
    await etcd.rewrite(worklist(200, MIB))
    assert len(etcd.batches) > 5
    assert etcd.defragment.await_count == 1


class RefusingEtcd(Etcd):
    """Writes no value before the revision `accepts_from`. With `is_changed`, another client has done so."""

    def __init__(self, usage, accepts_from=math.inf, *, is_changed=False):
        super().__init__(usage)
        self.accepts_from = accepts_from
        self.is_changed = is_changed
        self.tried = 0

    async def write(self, values):
        self.tried += len(values)
        refused = {each.key for each in values if each.revision < self.accepts_from}
        await super().write([each for each in values if each.key not in refused])
        return UnwrittenValues(refused, changed=len(refused) if self.is_changed else 0)


async def test_batches_that_are_refused_whole_cause_no_compaction_and_no_defragmentation():
    etcd = RefusingEtcd(usage(0.87, 0.9))
    await etcd.rewrite(worklist(1700, MIB))
    # The one compaction comes before the first write, when no refusal is known.
    assert (etcd.tried, etcd.compact.await_count, etcd.defragment.await_count) == (1700, 1, 0)


async def test_the_batches_after_refused_ones_are_compacted_as_usual():
    etcd = RefusingEtcd(usage(0.5, 0.9), accepts_from=200)
    await etcd.rewrite(worklist(400, MIB), defragments=False)
    assert sum(etcd.batches) == 200 * MIB
    assert all(0 < each <= allowed_file_growth(etcd.usage) for each in etcd.batches[1:])


@pytest.mark.parametrize("is_changed", [True, False])
async def test_values_that_another_client_has_changed_count_as_earlier_history(is_changed):
    """A second command that writes the same values is such a client."""
    etcd = RefusingEtcd(usage(0.5, 0.9), accepts_from=200, is_changed=is_changed)
    await etcd.rewrite(worklist(400, MIB), defragments=False)
    assert (etcd.batches[1] <= LITTLE) is is_changed


async def test_earlier_history_keeps_its_room_after_a_refused_batch():
    """All fits at first. Then other clients grow the file, which leaves too little room for that history."""
    etcd = RefusingEtcd(usage(0.5, 0.5), accepts_from=60)
    etcd.measure = AsyncMock(side_effect=lambda: usage(0.5, 0.9 if etcd.tried else 0.5))
    await etcd.rewrite(worklist(200, MIB), defragments=False, history=50)
    assert etcd.batches[0] <= LITTLE
    assert sum(etcd.batches) == 140 * MIB


async def test_a_refused_batch_is_followed_by_a_compaction_if_other_clients_have_taken_the_room():
    etcd = RefusingEtcd(usage(0.1, 0.1))

    def measure():
        is_full = etcd.tried and not etcd.compact.called
        return usage(0.9, 0.9) if is_full else usage(0.1, 0.1)

    etcd.measure = AsyncMock(side_effect=measure)
    await etcd.rewrite(worklist(40, MIB), defragments=False)
    assert (etcd.tried, etcd.compact.await_count) == (40, 1)


def test_unread_neighbors_count_as_the_largest_values():
    work = worklist(100, 1000, (b"a", b"b"))
    assert work.fits_at_once(usage(0.5, 0.94))
    assert not work.fits_at_once(usage(0.5, 0.94, values=LARGE))


def test_a_value_that_stays_on_a_page_has_the_whole_page_copied():
    work = Worklist([ALL_KEYS])
    work.record_scanned([stored(at, 1800) for at in range(2000)])
    work.add(PendingValue(at, b"%d" % at, 0) for at in range(0, 2000, 2))
    empty = usage(0.1, 0.9)
    assert allowed_file_growth(empty) - work.writable_bytes(empty, 0, 1000, 0) >= 1000 * 4096


def test_a_batch_leaves_the_headroom_in_which_nospace_can_be_disarmed():
    nearly_full = usage(0.89, 0.89)
    assert (
        room_in_batch(nearly_full, 0, 1) == headroom(nearly_full) < allowed_file_growth(nearly_full)
    )


def test_a_batch_leaves_room_for_the_compaction_of_earlier_history():
    compacted = usage(0.5, 0.9, values=LARGE)
    assert room_in_batch(compacted, 30 * MIB, 10, 0, 0) >= 30 * MIB
    assert room_in_batch(replace(compacted, uncompacted_revisions=100), 30 * MIB, 10, 0, 0) < 0
