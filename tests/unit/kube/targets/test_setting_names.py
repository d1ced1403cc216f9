"""Where the advice on a connection's sizes sends a person."""

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ClusterRef
from etcdmaint.api.names import CHART_MANAGER, RECORD_ANNOTATION
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.kube.targets.clusters import TargetFinder
from etcdmaint.protection.unknown_sizes import UnknownSizes
from tests.unit.kube.fakes import FakeApi
from tests.unit.kube.targets.objects import cluster

BY_CHART = {RECORD_ANNOTATION: "{}"}


async def setting_names(name, annotations, **metadata):
    api = FakeApi()
    connection = cluster(spec={"endpoints": ["http://etcd.invalid:2379"]}, status={})
    connection["metadata"] |= metadata | {
        "name": name,
        "annotations": annotations,
        "creationTimestamp": "2026-01-01T00:00:00Z",
    }
    api.put(ETCD_CONNECTIONS, connection)
    ref = ClusterRef.model_validate({"kind": "EtcdConnection", "name": name})
    return (await TargetFinder(api, AddressMap()).find("n", ref)).setting_names


@pytest.mark.parametrize(
    ("name", "annotations", "below", "where"),
    [
        ("kube-etcd", BY_CHART, "connect.connection", "in Helm's values"),
        ("kube-etcd-events", BY_CHART, "connect.eventsConnection", "in Helm's values"),
        ("kube-etcd", {}, "spec", "of the EtcdConnection"),
        ("a-copy", BY_CHART, "spec", "of the EtcdConnection"),
    ],
)
async def test_the_advice_names_where_that_connection_is_set(name, annotations, below, where):
    unknown = UnknownSizes(await setting_names(name, annotations), volume=True, memory=True)
    assert str(unknown).endswith(f"set {below}.volumeSize and {below}.memorySize {where}")


async def test_a_field_that_a_person_has_patched_is_corrected_there():
    owners = [
        {"manager": "kubectl-patch", "fieldsV1": {"f:spec": {"f:volumeSize": {}}}},
        {"manager": CHART_MANAGER, "fieldsV1": {"f:spec": {"f:memorySize": {}}}},
    ]
    names = await setting_names("kube-etcd", BY_CHART, managedFields=owners)
    assert names.volume_size == "spec.volumeSize of the EtcdConnection"
    assert names.memory_size == "connect.connection.memorySize in Helm's values"
