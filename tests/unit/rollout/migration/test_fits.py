"""Whether etcd has room to store frames uncompressed. Sizes are in percent of the quota."""

from types import SimpleNamespace

import pytest

from etcdmaint.health.room.fit import QuotaUsage
from etcdmaint.rollout.migration.room import fits_condition


@pytest.mark.parametrize(
    ("in_use", "file", "known", "unknown", "status", "words"),
    [
        (50, 50, 10, 10, True, "has room"),
        (50, 97, 0, 0, True, "has room"),
        (97, 97, 0, 0, True, "has room"),
        (50, 97, 1, 0, False, "defragment it first"),
        (97, 97, 1, 1, False, "store pods uncompressed"),
        (50, 50, 10, 50, None, "size of secrets is not known"),
        (97, 97, 0, 1, None, "size of secrets is not known"),
    ],
)
def test_only_growth_needs_room(in_use, file, known, unknown, status, words):
    rows = [
        SimpleNamespace(name="pods", growth_bytes=known, growth_unknown=False),
        SimpleNamespace(name="secrets", growth_bytes=unknown, growth_unknown=True),
    ]
    condition = fits_condition(rows, QuotaUsage(in_use, 100, 100 - file))
    assert condition.status is status
    assert words in condition.message
