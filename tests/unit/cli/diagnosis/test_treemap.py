"""A treemap fills its picture, and each tile has the area of its bytes."""

from itertools import combinations

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdmaint.cli.diagnosis.treemap import treemap
from etcdmaint.diagnosis.facts import ObjectGroup

EPSILON = 1e-9


def assert_filled(tiles, total):
    assert sum(tile.bytes for tile in tiles) == total
    for tile in tiles:
        left, top, width, height = tile.place
        assert width * height == pytest.approx(10_000 * tile.bytes / total)
        assert max(left + width, top + height) < 100 + EPSILON
        if tile.parts:
            assert_filled(tile.parts, tile.bytes)
    for a, b in combinations((tile.place for tile in tiles), 2):
        across = min(a.left + a.width, b.left + b.width) - max(a.left, b.left)
        down = min(a.top + a.height, b.top + b.height) - max(a.top, b.top)
        assert min(across, down) < EPSILON


@settings(derandomize=True, max_examples=40, deadline=None)
@given(st.lists(st.integers(0, 1 << 36), min_size=30, max_size=60), st.integers(1, 30))
def test_tiles_cover_everything_once(sizes, resources):
    stored = [ObjectGroup(f"r{n % resources}", f"n{n}", bytes=size) for n, size in enumerate(sizes)]
    assert_filled(treemap(stored, 2), sum(sizes))


def test_eight_equal_resources_are_squares():
    tiles = treemap([ObjectGroup(f"r{n}", bytes=5) for n in range(8)], 2)
    assert [tile.place[2:] for tile in tiles] == [pytest.approx((25, 50))] * 8
