"""What `host_stories.py` has recorded is read whole, and keeps its effect. The Kubernetes API is a fake."""

import json
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ClusterRef
from etcdmaint.api.vocabulary import ClusterKind
from etcdmaint.chart import secrets
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.kube.targets import host_record
from etcdmaint.kube.targets.clusters import TargetFinder
from tests.compat import surface
from tests.compat.models import MODELS
from tests.unit.kube.fakes import FakeApi

pytestmark = [
    pytest.mark.core,
    pytest.mark.parametrize("release", surface.releases_with("secrets")),
]


def connections(release):
    return [each for each in surface.stored(release)["objects"] if each["kind"] == "EtcdConnection"]


def test_the_measured_sizes_lose_nothing_and_give_the_hosts_of_the_status(release):
    text = host_record.annotation_of(
        {"metadata": surface.stored(release)["secrets"]["kube-etcd-ca"]}
    )
    records = host_record.parse_record(text)
    again = host_record.format_record(records)
    assert surface.leaves(json.loads(text)) <= surface.leaves(json.loads(again))
    (connection,) = (each for each in connections(release) if each["metadata"]["name"] in records)
    (shown,) = connection["status"]["hosts"]
    host = records["kube-etcd"][shown["memberID"]].host
    assert host.memory.bytes == shown["memoryBytes"]
    assert host.volume.bytes == shown["volumeBytes"]
    assert host.snapshot_count == shown["snapshotCount"]


async def test_an_uninstall_deletes_the_secrets_that_the_job_of_a_release_has_made(release):
    stored, api = surface.stored(release)["secrets"], AsyncMock()
    api.get.side_effect = lambda _resource, _namespace, name: {"metadata": stored[name]}
    api.list.return_value = []
    await secrets.delete_secrets(api, Mock(), "kube-system", "x-etcdmaint")
    assert {call.args[0].name for call in api.delete.call_args_list} == {
        "kube-etcd-ca",
        "kube-etcd-client",
    }


async def test_the_fingerprint_and_the_accepted_id_say_which_etcd_is_meant(release):
    async def known(stored):
        api = FakeApi()
        api.put(ETCD_CONNECTIONS, stored)
        ref = ClusterRef(name="etcd", kind=ClusterKind.ETCD_CONNECTION)
        target = await TargetFinder(api, AddressMap()).find("default", ref)
        return target.access.memory.known_cluster

    *_, refused, accepted = connections(release)
    assert (await known(accepted)).accepted_id == int(accepted["status"]["clusterID"], 16)
    assert not (await known(refused)).accepted_id
    first = connections(release)[0]
    fingerprint, stored = (await known(first)).fingerprint, first["status"]["fingerprint"]
    assert fingerprint.peers == {(each["name"], each["url"]) for each in stored["peers"]}
    assert fingerprint.kube_system_digest == stored["kubeSystemDigest"]


@pytest.mark.parametrize(
    ("kind", "field"),
    [
        ("EtcdConnection", "absences.lostAt"),
        ("EtcdConnection", "absences.returnedAt"),
        ("EtcdConnection", "hosts.measuredAt"),
        ("EtcdConnection", "incidents.blockedSeconds"),
        ("EtcdDefrag", "blockedSeconds"),
        ("EtcdDefrag", "members.blockedSeconds"),
        ("EtcdDefrag", "summary"),
    ],
)
def test_absences_and_blocked_times_are_among_what_is_read(release, kind, field):
    statuses = [
        MODELS[kind][1].from_object(each).to_wire()
        for each in surface.stored(release)["objects"]
        if each["kind"] == kind
    ]
    paths = (path for path, _ in surface.leaves(statuses))
    assert field in {".".join(key for key in path if isinstance(key, str)) for path in paths}
