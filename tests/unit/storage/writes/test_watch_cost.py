"""What our watches make a member load. The fake loads as etcd does: all since the start of a watch."""

import random
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest

from etcdmaint.compression.resources import Keyspace
from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.writes.activity import WriteActivity, follow
from etcdmaint.storage.writes.latest_changes import latest_changes
from tests.unit.storage.fake_etcd import FakeEtcd

MIB = 1 << 20
LARGE = bytes(3 * MIB // 2 - 1000)


class Member(FakeEtcd):
    def __init__(self):
        super().__init__()
        self.changes = []
        self.loads = []

    def write(self, key, value, lease=0):
        super().write(key, value, lease)
        self.changes.append(self.entries.get(key) or KeyValue(key, b"", 0, 0, self.revision))

    def beat(self, times, value=b"x"):
        for _ in range(times):
            self.write(b"/shop/heartbeat", value)

    def burst(self, values):
        for number in range(values):
            self.write(b"/shop/results/%d" % number, LARGE)
            self.write(b"/shop/results/%d" % number, None)

    @asynccontextmanager
    async def watch(self, *_, start_revision, **__):
        loaded = [each for each in self.changes if 0 < start_revision <= each.mod_revision]
        self.loads.append(sum(len(each.value) for each in loaded))
        yield self.batches(loaded)

    async def batches(self, loaded):
        yield batch(loaded[:1000])


def batch(changes):
    return SimpleNamespace(events=[SimpleNamespace(kv=each) for each in changes])


async def windows(member, **how):
    found = latest_changes(member, member.revision, len(member.changes), **how)
    return [len(window) async for window in found]


async def test_no_step_loads_more_than_48_mib_however_many_small_writes_follow_the_largest():
    for small in (0, 4, 300, 999, *random.sample(range(1000), 8)):
        member = Member()
        member.beat(100, LARGE)
        member.beat(small, bytes(random.randrange(8000)))
        assert (await windows(member, bounded=True))[-1] > small
        assert max(member.loads) <= 48 * MIB


async def test_protection_has_a_thousand_revisions_after_five_steps():
    member = Member()
    member.beat(1200)
    assert await windows(member) == [4, 16, 64, 256, 1000]
    assert (await windows(member, bounded=True))[-1] == 1000


async def test_what_is_written_between_the_steps_counts_too():
    member = Member()
    member.beat(1000)
    async for _ in latest_changes(member, member.revision, 1000, bounded=True):
        member.burst(2)
    assert max(member.loads) < 12 * MIB


@pytest.mark.parametrize(
    ("missed", "waits", "watches", "seen"),
    [(30, [60], 1, 33), (400, [60], 2, 3), (400, [6, 6], 1, 403), (400, [6, 6, 6, 6], 2, 6)],
)
async def test_top_skips_what_it_is_far_behind_for_long_and_says_so(missed, waits, watches, seen):
    member = Member()
    now = [0.0]

    async def batches(_):
        if len(member.loads) == 1:
            member.beat(1)
            yield batch(member.changes)
            member.beat(1)
            member.beat(missed, LARGE)
            for change, seconds in zip(member.changes[1:], waits, strict=False):
                now[0] += seconds
                yield batch([change])
            yield batch(member.changes[1 + len(waits) :])
        member.beat(1)
        yield batch(member.changes[-1:])

    async def sleep(_):
        pass

    async def reader():
        return SimpleNamespace(client=member)

    member.batches = batches
    clock = SimpleNamespace(monotonic=lambda: now[0], sleep=sleep)
    activity = WriteActivity(clock, ObjectReader(Keyspace()))
    await follow(
        SimpleNamespace(reader=reader), activity, last_revision=member.revision + missed + 3
    )
    assert member.loads == [0] * watches
    assert activity.share_seen == seen / (missed + 3)
