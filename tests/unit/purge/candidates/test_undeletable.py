"""Which objects count as orphaned, so that `diagnose` offers to delete their keys. The etcd is a fake."""

import json

import pytest

from etcdmaint.keyspace import Keyspace
from etcdmaint.purge.candidates.picks import ValueSample
from etcdmaint.purge.candidates.undeletable import Undeletable, orphaned_keys
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.storage.fake_etcd import FakeEtcd

ORPHANED = Undeletable(orphaned=True, prefix="/registry/example.com/reports/")
LOCAL = {"metadata": {"labels": {"kube-aggregator.kubernetes.io/automanaged": "true"}}}
AGGREGATED = {"spec": {"service": {"namespace": "reporting", "name": "api"}}}
BUILT_IN = {"v1.apps": LOCAL}


async def verdict(services, definitions=()):
    """Judge the reports in an etcd that also has these APIServices and CRDs."""
    etcd = FakeEtcd()
    etcd.write(b"/registry/example.com/reports/shop/a", b'{"kind": "Report"}')
    picks = ValueSample(etcd.in_use, ObjectReader(Keyspace()))
    picks.add(etcd.entries.values())
    for name, service in services.items():
        key = f"/registry/apiregistration.k8s.io/apiservices/{name}"
        etcd.write(key.encode(), json.dumps(service).encode())
    for name in definitions:
        key = f"/registry/apiextensions.k8s.io/customresourcedefinitions/{name}"
        etcd.write(key.encode(), b"{}")
    return await orphaned_keys(picks, etcd, "reports.example.com")


@pytest.mark.parametrize(
    "services",
    [
        pytest.param({"v1.example.com": AGGREGATED}, id="its only version"),
        pytest.param({"v1.example.com": LOCAL, "v2.example.com": AGGREGATED}, id="one of two"),
    ],
)
async def test_what_an_aggregated_server_serves_is_not_orphaned(services):
    assert await verdict(BUILT_IN | services) is None


@pytest.mark.parametrize(
    "services",
    [
        pytest.param({}, id="the group is gone"),
        pytest.param({"v1.example.com": LOCAL}, id="the group has other definitions"),
        pytest.param({"v1beta1.metrics.k8s.io": AGGREGATED}, id="another group is aggregated"),
        pytest.param({"v1.my-example.com": AGGREGATED}, id="so is one that ends alike"),
    ],
)
async def test_objects_without_a_definition_or_a_server_are_orphaned(services):
    assert await verdict(BUILT_IN | services, ["invoices.example.com"]) == ORPHANED


async def test_objects_with_a_definition_are_not_orphaned():
    assert await verdict(BUILT_IN | {"v1.example.com": LOCAL}, ["reports.example.com"]) is None


async def test_nothing_is_orphaned_in_an_etcd_that_does_not_hold_the_definitions():
    assert await verdict({}) is None
