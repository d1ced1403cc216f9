"""A tenant's object of either kind is kept from this cluster's own etcd. API server and etcd are fakes."""

import contextlib
import json

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.api.custom_resources.defrag import ClusterRef
from etcdmaint.errors import AuthenticationRequired, NamespaceNotAllowed, TLSFailed
from etcdmaint.etcd.endpoint import AddressMap
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.types import Header, KeyValue, RangeResult
from etcdmaint.kube.resources import ETCD_CLUSTERS, ETCD_MEMBERS, ObjectRef
from etcdmaint.kube.targets import own_etcd
from etcdmaint.kube.targets.clusters import TargetFinder
from etcdmaint.kube.targets.credentials import make_login, make_tls
from tests.unit.kube.fakes import FakeApi
from tests.unit.kube.targets.objects import CA, PAIR, cluster, member, secret


class OwnEtcd:
    """A client of the etcd that stores the object with the UID "u"."""

    needs = ""

    def __init__(self, endpoint, access):
        self.endpoint, self.access = endpoint, access

    async def range(self, key, **_):
        if self.needs == "certificate" and not self.access.tls.certificate:
            raise TLSFailed("certificate required")
        if self.needs == "login" and not self.access.login:
            raise AuthenticationRequired("user name is empty")
        stored = json.dumps({"metadata": {"uid": "u"}}).encode()
        return RangeResult(Header(1, 1), (KeyValue(key, stored, 1, 1, 1),))

    async def close(self):
        pass


def refused(expected):
    return pytest.raises(NamespaceNotAllowed) if expected else contextlib.nullcontext()


@pytest.mark.parametrize("kind", ["EtcdCluster", "EtcdConnection"])
@pytest.mark.parametrize("allowed", ["n", "kube-system"])
async def test_only_an_allowed_namespace_may_use_it(kind, allowed):
    api = FakeApi()
    api.put(ETCD_CLUSTERS, cluster())
    for number in 1, 2, 3:
        api.put(ETCD_MEMBERS, member(f"c-{number}", number, metadata__namespace="n"))
    api.put(
        ETCD_CONNECTIONS,
        cluster(
            spec={"endpoints": ["http://etcd.invalid:2379"]},
            status={},
            metadata__creationTimestamp="2026-01-01T00:00:00Z",
        ),
    )
    clusters = TargetFinder(api, AddressMap(), frozenset({allowed}))
    target = await clusters.find("n", ClusterRef.model_validate({"kind": kind, "name": "c"}))
    with refused(allowed != "n"):
        if check := target.access.check_member:
            await check(OwnEtcd(target.seeds[0], target.access))


@pytest.mark.parametrize("needs", ["certificate", "login", ""])
async def test_credentials_count_only_if_etcd_needs_them(needs, monkeypatch):
    monkeypatch.setattr(own_etcd, "MemberClient", OwnEtcd)
    monkeypatch.setattr(OwnEtcd, "needs", needs)
    access = Access(
        tls=make_tls(CA, client_secret=secret(tls_crt=PAIR.certificate, tls_key=PAIR.key)),
        login=make_login(secret(password=b"pw"), user="root"),
    )
    check = own_etcd.OwnEtcdCheck(ObjectRef(ETCD_CONNECTIONS, "n", "c", "u"), access, 1)
    with refused(not needs):
        await check(OwnEtcd(None, access))
