"""How many keys a page asks for. The member is a fake, on a virtual clock."""

import asyncio
from bisect import bisect_left

import pytest

from etcdmaint.errors import RPCUnsupported
from etcdmaint.etcd.ranges import RangeReader
from etcdmaint.etcd.types import KeyValue, RangeResult
from tests.unit.defrag.pretended import now, timeless

KEYS = [b"/registry/events/shop/%05d" % number for number in range(9_000)]
SECONDS_PER_KEY = 20e-6


class Member:
    """An etcd before 3.7 with small values. `limits` has the keys that each request has asked for."""

    def __init__(self, round_trip):
        self.round_trip = round_trip
        self.limits = []

    async def range_stream(self, *_, **__):
        raise RPCUnsupported("no RangeStream")
        yield

    async def range(self, key, _end, *, limit, **_):
        self.limits.append(limit)
        left = KEYS[bisect_left(KEYS, key) :]
        entries = tuple(KeyValue(each, b"value", 1, 1, 1, 0) for each in left[:limit])
        await asyncio.sleep(self.round_trip + len(entries) * SECONDS_PER_KEY)
        return RangeResult(None, entries, len(left) > limit, len(left))


def seconds_to_read(member, **options):
    async def read():
        began = now()
        chunks = RangeReader(member, **options).read(b"\0", b"\0", 0)
        assert [each.key async for chunk in chunks for each in chunk.entries] == KEYS
        return now() - began

    return timeless(read())


@pytest.mark.parametrize("round_trip", [0.0003, 0.002])
def test_a_member_near_by_is_asked_for_250_keys_at_most(round_trip):
    """etcd loads a whole page, also if its values turn out to have 1 MB each."""
    member = Member(round_trip)
    seconds_to_read(member)
    assert max(member.limits) == 250


@pytest.mark.parametrize("round_trip", [0.0003, 0.002, 0.003, 0.005, 0.01, 0.03, 0.1, 0.3])
def test_no_distance_makes_a_read_half_again_as_slow_as_pages_of_1000_keys(round_trip):
    requests = len([8, 32, 128, 512]) + len(KEYS) // 1_000
    with_large_pages = requests * round_trip + len(KEYS) * SECONDS_PER_KEY
    member = Member(round_trip)
    assert seconds_to_read(member) < 1.5 * with_large_pages
    assert max(member.limits) <= 1_000


def test_a_reader_with_low_memory_keeps_small_pages_from_afar():
    member = Member(0.1)
    seconds_to_read(member, low_memory=True)
    assert max(member.limits) == 250
