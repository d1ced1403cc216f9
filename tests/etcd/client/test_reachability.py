"""Why a member does not answer, as a real connection shows it."""

import errno
import socket

import pytest

from etcdmaint.errors import EtcdError
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.reachability import UnreachableReason, why_unreachable
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access
from etcdmaint.etcd.transport.calls import MemberIdentity
from etcdmaint.etcd.transport.connect_failure import translate_connect_error
from tests.controlplane.certificates import CertificateAuthority
from tests.controlplane.tls import ClusterTls
from tests.etcd.dialling import at, freeze, seeds, tls_of

pytestmark = pytest.mark.etcd


async def why(endpoint, tls=None, **options):
    async with MemberClient(endpoint, Access(tls=tls), **{"timeout": 20, **options}) as client:
        with pytest.raises(EtcdError) as failed:
            await client.status()
    return why_unreachable(failed.value)


async def test_each_fault_of_tls_has_its_own_reason(etcd_cluster_factory, tmp_path):
    tls = ClusterTls(tmp_path)
    member = at(etcd_cluster_factory(size=1, tls=tls).members[0])
    other = CertificateAuthority("another CA").certificate
    for changes, reason in (
        ({"ca": other}, UnreachableReason.CERTIFICATE_UNTRUSTED),
        ({"server_name": "etcd.example"}, UnreachableReason.CERTIFICATE_NAME),
        ({"certificate": None, "key": None}, UnreachableReason.CLIENT_CERTIFICATE),
    ):
        assert await why(member, tls_of(tls, **changes)) is reason
        assert not reason.may_be_down
    assert await why(Endpoint(member.host, member.port)) is UnreachableReason.TLS_REQUIRED
    tls.authority.issue("", organizations=["etcd"], expired=True).write(tmp_path, "server")
    assert await why(member, tls_of(tls)) is UnreachableReason.CERTIFICATE_EXPIRED


async def test_a_member_that_hangs_is_told_from_a_stopped_one_and_from_another(
    etcd_cluster_factory,
):
    cluster = etcd_cluster_factory()
    running, hanging, stopped = cluster.members
    stopped.kill()
    await freeze(hanging)
    async with await ClusterClient.connect(Target(seeds=seeds(cluster)[:1]), timeout=3) as client:
        statuses = await client.statuses()
    assert why_unreachable(statuses[stopped.id]) is UnreachableReason.REFUSED
    assert why_unreachable(statuses[hanging.id]) is UnreachableReason.NOT_RESPONDING
    for identity, reason in (
        (MemberIdentity(client.cluster_id, stopped.id), UnreachableReason.OTHER_MEMBER),
        (MemberIdentity(1, running.id), UnreachableReason.OTHER_CLUSTER),
    ):
        assert await why(at(running), identity=identity) is reason


async def test_dropped_packets_are_a_connect_timeout():
    """Linux drops what comes to a listener whose queue is full, as a firewall does."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as server:
        address = server.getsockname()
        with socket.create_connection(address):
            assert await why(Endpoint(*address), timeout=0.5) is UnreachableReason.CONNECT_TIMEOUT


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (socket.gaierror(), UnreachableReason.NAME_NOT_RESOLVED),
        (OSError(errno.EHOSTUNREACH, ""), UnreachableReason.NO_ROUTE),
        (OSError(errno.EMFILE, ""), UnreachableReason.UNKNOWN),
    ],
)
def test_what_loopback_cannot_show_is_told_by_the_error_of_the_system(fault, reason):
    assert why_unreachable(translate_connect_error(fault, secure=False)) is reason


def test_every_reason_has_its_own_advice():
    assert len({reason.advice for reason in UnreachableReason}) == len(UnreachableReason)
