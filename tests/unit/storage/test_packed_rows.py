"""The order and the memory of the rows that a purge holds."""

import gc
import random
import tracemalloc

import pytest

from etcdmaint.storage.packed_rows import PackedList, PackedRows


def events(count):
    pick = random.Random(1)
    for _ in range(count):
        key = b"/registry/events/shop/worker-7d9f8c6b5d-x2k4q.%016x" % pick.getrandbits(48)
        yield pick.randrange(10**6), key, 150, False, pick.choice([None, False])


@pytest.mark.parametrize("count", [0, 3, 20_000, 41_234])
def test_every_row_comes_back_in_order(count):
    rows = PackedRows()
    rows.extend(events(count))
    assert list(rows) == sorted(events(count)) == list(rows.drain())
    assert not list(rows)


@pytest.mark.parametrize("count", [0, 3, 250, 3001])
def test_a_packed_list_is_cut_and_indexed_as_a_list(count):
    plain, packed = list(events(count)), PackedList(events(count), tuple)
    for part in (slice(None), slice(1, None), slice(248, 2900), slice(-3, 10**6)):
        plain, packed = plain[part], packed[part]
        assert (len(packed), list(packed)) == (len(plain), plain)
        with pytest.raises(IndexError):
            packed[len(plain)]


def test_two_million_events_would_take_less_than_50_mib():
    rows, found = PackedRows(), list(events(20_000))
    tracemalloc.start()
    try:
        rows.extend((revision, key + b"0", *rest) for revision, key, *rest in found)
        gc.collect()
        held, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert 100 * held < 50 << 20
