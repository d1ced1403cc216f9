"""Which members a tenant's object may use. The test writes the keys that an API server would."""

import json
from contextlib import nullcontext
from dataclasses import replace

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.errors import NamespaceNotAllowed
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access, Login, Tls
from etcdmaint.kube.resources import ObjectRef
from etcdmaint.kube.targets.own_etcd import OwnEtcdCheck
from tests.controlplane.tls import ClusterTls

pytestmark = pytest.mark.etcd

REF = ObjectRef(ETCD_CONNECTIONS, "team-a", "etcd", "0f62e595")
ENCRYPTED = b"k8s:enc:aescbc:v1:key1:" + b"x" * 64


def plain(uid=REF.uid):
    return json.dumps({"apiVersion": "etcdmaint.io/v1alpha1", "metadata": {"uid": uid}}).encode()


def store(etcd, value, prefix="/registry"):
    """Write the object, and return its resourceVersion."""
    member = etcd.members[0]
    key = f"{prefix}/etcdmaint.io/etcdconnections/team-a/etcd".encode()
    member.gateway.put(key, value)
    return member.status().revision


async def connect(etcd, revision, access=None):
    access = access or Access()
    checked = replace(access, check_member=OwnEtcdCheck(REF, access, revision))
    seeds = [Endpoint.parse(url) for url in etcd.client_urls]
    async with await ClusterClient.connect(Target(seeds=tuple(seeds), access=checked)) as cluster:
        cluster.client(etcd.members[0].id)


@pytest.mark.parametrize(
    "prefix", ["/registry", "/registry/prod", "/kubernetes.io", "/clusters/prod"]
)
@pytest.mark.parametrize("value", [plain(), ENCRYPTED], ids=["plain", "encrypted"])
async def test_an_etcd_that_stores_the_object_is_refused_under_any_prefix(
    etcd_cluster_factory, prefix, value
):
    etcd = etcd_cluster_factory(size=1)
    await connect(etcd, 1)
    revision = store(etcd, value, prefix)
    store(etcd, value, prefix)  # its status is written
    with pytest.raises(NamespaceNotAllowed, match="namespace team-a"):
        await connect(etcd, revision)


async def test_a_prefix_inside_that_of_another_cluster_is_found(etcd_cluster_factory):
    etcd = etcd_cluster_factory(size=1)
    put = etcd.members[0].gateway.put
    for outer in ("/registry", "/registry/eu/dev", "/clusters/prod"):
        store(etcd, plain("another"), outer)
        put(f"{outer}/pods/team-a/web".encode(), ENCRYPTED)
    put(b"/registry/eu/README", b"not an object")
    await connect(etcd, store(etcd, plain("another")))
    for prefix in ("/registry/prod.example.com", "/registry/eu/prod", "/clusters/prod/blue"):
        with pytest.raises(NamespaceNotAllowed):
            await connect(etcd, store(etcd, plain(), prefix))
        store(etcd, plain("another"), prefix)


async def test_another_kubernetes_cluster_with_an_object_of_that_name_is_not_refused(
    etcd_cluster_factory,
):
    etcd = etcd_cluster_factory(size=1)
    await connect(etcd, store(etcd, plain("another")))
    await connect(etcd, store(etcd, ENCRYPTED) + 1)


@pytest.mark.parametrize("required", [True, False])
async def test_a_client_certificate_counts_only_where_etcd_requires_one(
    etcd_cluster_factory, tmp_path, required
):
    tls = ClusterTls(tmp_path, client_certificates=required)
    etcd = etcd_cluster_factory(size=1, tls=tls)
    access = Access(tls=Tls(tls.authority.certificate, tls.client.certificate, tls.client.key))
    with nullcontext() if required else pytest.raises(NamespaceNotAllowed):
        await connect(etcd, store(etcd, plain()), access)


async def test_a_password_that_etcd_requires_counts(etcd_cluster_factory):
    etcd = etcd_cluster_factory(size=1)
    revision = store(etcd, plain())
    etcd.enable_auth()
    await connect(
        etcd, revision, Access(login=Login("root", "root"), allow_plaintext_password=True)
    )
