"""The sample that `diagnose` takes: every key is counted, and etcd is not made to count any of them often."""

from types import SimpleNamespace
from typing import Any

import pytest

from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.etcd.planting import client_of, plant
from tests.resource_samples import sample

pytestmark = pytest.mark.etcd

REPORT = b'{"metadata":{"managedFields":[{"manager":"kyverno","time":"2026-01-01T00:00:00Z"}]}}'


async def test_many_reports_behind_many_other_resources_are_counted_a_few_times(
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """While etcd counts, it writes nothing: with a million keys that is half a second each time."""
    reports = b"/registry/wgpolicyk8s.io/policyreports/"
    planted = {
        b"/registry/g%02d.example.com/things/ns/%d" % (group, number): b"{}"
        for group in range(50)
        for number in range(3)
    }
    planted |= {b"%bteam-%d/%05d" % (reports, n % 9, n): REPORT for n in range(5_000)}
    planted |= dict.fromkeys((b"aaa", b"/zz/last", b"/registry/pods/a/b", b"\xff"), b"1")
    cluster = etcd_cluster_factory(size=1)
    plant(cluster, planted.items())
    counted = 0
    async with client_of(cluster) as client:

        async def counting(*arguments: Any, **keywords: Any) -> Any:
            nonlocal counted
            answer = await client.range(*arguments, **keywords)
            counted += answer.count
            return answer

        reader: Any = SimpleNamespace(range=counting)
        found = await sample(reader, ObjectReader(Keyspace()))
    assert sum(each.values for each in found) == len(planted)
    assert (found[0].group.resource, found[0].values) == ("policyreports.wgpolicyk8s.io", 5_000)
    assert found[0].group.by == "kyverno"
    assert counted < 8 * len(planted)
