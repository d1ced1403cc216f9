"""Which sizes `diagnose` tells a person to state, when it advises quota protection."""

import pytest

from etcdmaint.api.object_name import ObjectName
from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.cli.diagnosis.cluster_facts import _unknown_sizes
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.etcd.host import Host, HostCapacity
from etcdmaint.etcd.target import Target
from tests.unit.health.observations import observation

HERE = Host(memory=HostCapacity(1 << 30, SizeSource.MEASURED))


@pytest.mark.parametrize(
    ("name", "stated", "unknown"),
    [
        (None, None, ("volume",)),
        (None, 1 << 33, ()),
        (ObjectName("a", "b"), 1 << 33, ("memory",)),
    ],
)
def test_a_measurement_on_this_host_does_not_serve_the_operator(name, stated, unknown):
    target = Target(seeds=(), volume_size=stated, measure_host=lambda _: HERE)
    assert _unknown_sizes(ConnectionOptions(target, object_name=name), observation()) == unknown
