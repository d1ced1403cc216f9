"""A connection outlasts its certificates, so quota protection tries a new one."""

import pytest

from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access
from etcdmaint.protection.credentials import CredentialCheck
from etcdmaint.protection.rescue.dialler import RescueDialler
from tests.controlplane.tls import ClusterTls
from tests.etcd.dialling import tls_of
from tests.unit.clock import FakeClock

pytestmark = pytest.mark.etcd


async def test_a_members_expired_certificate_is_found_beside_an_open_connection(
    etcd_cluster_factory, tmp_path
):
    tls, clock = ClusterTls(tmp_path), FakeClock(stepped=True)
    etcd = etcd_cluster_factory(size=1, tls=tls)
    target = Target(seeds=(Endpoint.parse(etcd.client_urls[0]),), access=Access(tls_of(tls)))
    check = CredentialCheck(clock, RescueDialler(ClusterClient.connect), 20.0)
    async with await ClusterClient.connect(target, timeout=20.0) as cluster:
        (member,) = cluster.members
        for expired in (False, True, False):
            # etcd reads the files at each handshake.
            tls.authority.issue("", organizations=["etcd"], expired=expired).write(
                tmp_path, "server"
            )
            await clock.advance(700)
            found = await check.obstacle(cluster, target, [member.id], 60.0)
            assert (found and found.reason) == ("TLSFailed" if expired else None)
            assert await cluster.client(member.id).status()
