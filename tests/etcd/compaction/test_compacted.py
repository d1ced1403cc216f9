"""What a real etcd shows of its compaction, and what it counts when it is asked."""

import pytest

from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.measuring.compactor import with_roles
from etcdmaint.etcd.cluster import voter_clients
from etcdmaint.etcd.transport.access import Access, Login, Tls
from etcdmaint.health.compacted import CompactionObserver, compacted_revision_in
from tests.controlplane.tls import ClusterTls
from tests.etcd.compacting import KEY, connect, rpcs

pytestmark = pytest.mark.etcd
releases = pytest.mark.parametrize("version", ["3.7", "3.5"])


@releases
async def test_reads_see_a_compaction_by_one_refusal_and_metrics_keep_it_over_a_restart(
    etcd_cluster_factory, version
):
    cluster = etcd_cluster_factory(size=1, version=version)
    (member,) = cluster.members
    for _ in range(9):
        member.gateway.put(b"key", b"x")
    witness = CompactionObserver()
    async with await connect(cluster) as client:
        ((member_id, voter),) = voter_clients(client).items()
        assert compacted_revision_in([await client.metrics(member_id)]) == 0
        await witness.poll(voter, KEY, 10, 0.0)
        assert (witness.evidence.revision, rpcs(member, "Range", "OutOfRange")) == (0, 0)
        await voter.compact(7, physical=True)
        for now in (1.0, 2.0, 9000.0):
            await witness.poll(voter, KEY, 10, now)
        assert (witness.evidence.saw_compaction, witness.evidence.oldest_readable_revision) == (
            True,
            10,
        )
        assert rpcs(member, "Range", "OutOfRange") == 1
    member.stop()
    member.start()
    cluster.wait_healthy()
    async with await connect(cluster) as client:
        page = await client.metrics(member_id)
        assert (compacted_revision_in([page]), page.last_compaction_unix_time) == (7, None)


@releases
async def test_only_a_client_of_an_etcd_with_users_may_lack_the_role_root(
    etcd_cluster_factory, version, tmp_path
):
    tls = ClusterTls(tmp_path / "pki", client_certificates=False)
    cluster = etcd_cluster_factory(size=1, version=version, tls=tls)

    async def roles(login=None, *, metrics=True, kubernetes=True):
        access = Access(tls=Tls(ca=tls.ca_file.read_bytes()), login=login)
        async with await connect(cluster, access) as client:
            ((member_id, voter),) = voter_clients(client).items()
            page = await client.metrics(member_id) if metrics else None
            facts = DiagnosisFacts(members=(), quorum_read_succeeded=True, is_kubernetes=kubernetes)
            facts = await with_roles(facts, voter, page)
            return facts.compactor_may_lack_root, facts.our_user_lacks_root

    assert await roles() == (False, False)
    assert rpcs(cluster.members[0], "HashKV", "OutOfRange") == 0
    assert await roles(metrics=False) == (False, False)
    # A client with root's certificate sees no more than this.
    cluster.etcdctl("role", "add", "reader")
    assert await roles() == (True, False)
    cluster.enable_auth(users={"front": ("secret", ["writer"])})
    assert await roles(Login("root", "root"), metrics=False) == (True, False)
    assert await roles(Login("front", "secret")) == (True, True)
    assert await roles(Login("front", "secret"), kubernetes=False) == (False, True)
    assert rpcs(cluster.members[0], "AuthStatus", "OK") == 0
