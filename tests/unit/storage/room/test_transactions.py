"""A purge and its compaction agree on what is copied, also where a transaction has written many keys."""

import pytest

from etcdmaint.etcd.types import KeyValue
from etcdmaint.storage.room.adjacent_values import AdjacentValues
from etcdmaint.storage.room.neighbors import Neighbors
from etcdmaint.storage.usage import entry_file_bytes


@pytest.mark.parametrize("deleted", [1, 150, 1001, 2000])
def test_a_round_leaves_the_room_that_its_compaction_asks_for(deleted):
    store = [
        KeyValue(b"%04d" % n, bytes(700), 1, 2 + n // 110, 2 + n // 110, 0) for n in range(3300)
    ]
    objects = [each for place, each in enumerate(store) if place % 11]
    planned = Neighbors(each.mod_revision for each in objects)
    planned.take(store)
    asked = AdjacentValues(50, 50 + deleted)
    asked.add_compacted_keys(store)
    asked.take(set(store) - set(objects[:deleted]))
    between = deleted // 10 * entry_file_bytes(store[0])
    assert between < asked.sizes(deleted).total_bytes <= planned.copied(0, deleted)
    # One transaction, and the ends of two others.
    assert asked.sizes(deleted).total_bytes <= between + (110 + 2 * 32) * entry_file_bytes(store[0])
