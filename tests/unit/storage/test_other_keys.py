"""A first byte of zero makes a frame only of Kubernetes' values."""

import pytest

from etcdmaint.cli.storage.stored_object import ValueDecoder
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.statistics import StorageStatistics
from tests.unit.compression import objects

KEYSPACE = Keyspace(tenants=[b"/tenant/"])


@pytest.mark.parametrize(
    ("key", "value", "damaged"),
    [
        (b"\0model\xff", bytes(200), False),
        (b"/app/counter", b"\0", False),
        (b"/registry/app/counter", bytes(8), False),
        (b"/registry/pods/shop/a", bytes(200), True),
        (b"/tenant/pods/shop/a", bytes(200), True),
        (b"/registry/newthings/a", objects.DAMAGED_CHECKSUM, True),
    ],
    ids=range(6),
)
def test_scan_and_get_call_only_kubernetes_values_damaged(key, value, damaged):
    statistics = StorageStatistics(ObjectReader(KEYSPACE))
    statistics.add([objects.entry(key, value)])
    assert len(statistics.damaged) == sum(row.damaged for row in statistics) == damaged
    assert bool(ValueDecoder(KEYSPACE, None, False).decode(value, key).exit_code) == damaged
