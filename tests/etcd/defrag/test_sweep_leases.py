"""A defragmentation beside keys that expire, and beside leases that are kept alive."""

import shlex
from contextlib import closing

import pytest

from etcdmaint.api.vocabulary import RunPhase
from etcdmaint.clock import SystemClock
from etcdmaint.defrag.checks import transfer_rule
from etcdmaint.defrag.rule import DefragRule
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport.access import Access
from etcdmaint.health.leadership.lease_sample import TRANSFER_KEY, LeaseSampler
from etcdmaint.health.observation import observe
from tests.controlplane.processes import wait_until
from tests.controlplane.quota import fill_exactly
from tests.diagnosing import NEARLY_FULL
from tests.etcd import sweeping
from tests.etcd.advised import Load
from tests.etcd.commandline import endpoints
from tests.sampling import soak

pytestmark = pytest.mark.etcd

QUOTA, VALUE = 16 << 20, b"x" * 60_000
EVENTS = "/registry/events/shop"


@pytest.fixture(autouse=True)
def short_watch_of_the_file(monkeypatch):
    monkeypatch.setattr(transfer_rule, "_WATCH_FILE_SECONDS", 0.5)


@pytest.fixture
def cluster(etcd_cluster_factory):
    return etcd_cluster_factory(quota_backend_bytes=QUOTA)


def grant(cluster, ttl):
    return int(cluster.members[0].gateway.post("/v3/lease/grant", {"TTL": ttl})["ID"])


def leased(cluster, share, prefix=EVENTS, ttl=3600):
    """Put this share of the quota on four leases, and return them."""
    leases = [grant(cluster, ttl) for _ in range(4)]
    for n in range(int(share * QUOTA / len(VALUE))):
        cluster.members[0].gateway.put(f"{prefix}/{n}".encode(), VALUE, leases[n % 4])
    return leases


def kept_alive(cluster, leases):
    def renew(gateway, number):
        gateway.post("/v3/lease/keepalive", {"ID": leases[number % len(leases)]})

    return closing(Load(cluster.members[1].gateway, renew, 2 * len(leases)))


def fill_with_history(cluster, share):
    fill_exactly(cluster, lambda _: cluster.members[0].gateway.put(b"/peak", 3 * VALUE), share)


async def sampled(cluster):
    target = Target(seeds=sweeping.target(cluster).seeds)
    async with await ClusterClient.connect(target) as connected:
        seen = await observe(connected, timeout=10, also_down=None)
        leader = connected.client(seen.leader)
        return await LeaseSampler(SystemClock(), 30).sample(leader, seen, "/registry")


async def policys_run(cluster):
    world = sweeping.World(sweeping.target(cluster))
    result = await sweeping.run(
        world, sweeping.request(rule=DefragRule(all=True), created_by_policy=True)
    )
    assert result.state.phase is RunPhase.COMPLETE, result.state
    for row in result.state.rows:
        assert row.reason != "ExpiringKeys" or row.keys_expire_at > row.finished_at
    return {row.name: row.reason for row in result.state.rows if row.reason}


@pytest.mark.parametrize("version", ["3.7", "3.4", *soak("3.5", "3.6")])
async def test_a_few_long_leases_are_weighed_among_many_short_ones(etcd_cluster_factory, version):
    only = etcd_cluster_factory(size=1, version=version)
    leased(only, 0.5)
    for _ in range(300):
        grant(only, 600)
    only.members[0].gateway.post("/v3/maintenance/defragment", {})
    found = await sampled(only)
    assert (found.count, found.expiry_delay, found.seconds_to_see_renewals) == (304, 3600, 0)
    assert len(found.sample) < 100
    assert found.growth == pytest.approx(only.members[0].status().db_size, rel=0.05)


async def test_keys_that_have_moved_to_newer_leases_add_nothing(etcd_cluster_factory):
    only = etcd_cluster_factory(size=1)
    first = {"ID": leased(only, 0.05)[0]}
    assert (await sampled(only)).growth > 0.04 * QUOTA
    post = only.members[0].gateway.post
    wait_until(
        lambda: int(post("/v3/lease/timetolive", first)["TTL"]) < 3594, "the leases are older"
    )
    leased(only, 0.05)
    assert (await sampled(only)).growth == 0


async def test_a_lease_with_too_many_keys_to_list_still_counts(etcd_cluster_factory):
    only = etcd_cluster_factory(size=1)
    lease = grant(only, 3600)
    for n in range(40):
        only.members[0].gateway.put(b"/%d" % n + VALUE, b"", lease)
    only.members[0].gateway.post("/v3/maintenance/defragment", {})
    found = await sampled(only)
    assert found.growth == pytest.approx(40 * len(VALUE), rel=0.1)
    assert "too many keys to list" in found.describe_cost(QUOTA, QUOTA)
    async with MemberClient(sweeping.target(only).seeds[0], Access()) as client:
        _, _, keys = await client.lease_time_to_live(lease, keys=True)
    assert len(keys) == 40


async def test_a_policy_skips_the_leader_where_events_have_no_room_and_a_lease_is_short(cluster):
    leased(cluster, 0.55)
    leader = cluster.leader()
    with kept_alive(cluster, [grant(cluster, 9)]):
        assert await policys_run(cluster) == {leader.name: "ExpiringKeys"}
    assert (cluster.leader(), leader.defrag_count()) == (leader, 0)
    assert sum(sweeping.counts(cluster)) == 2


async def test_an_only_voter_is_not_skipped(etcd_cluster_factory):
    only = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    leased(only, 0.55)
    assert await policys_run(only) == {}


async def test_lease_checkpoints_make_room(etcd_cluster_factory):
    gates = ["--feature-gates=LeaseCheckpoint=true,LeaseCheckpointPersist=true"]
    cluster = etcd_cluster_factory(quota_backend_bytes=QUOTA, extra_arguments=gates)
    leased(cluster, 0.55)
    leader = cluster.leader()
    assert await policys_run(cluster) == {}
    assert cluster.leader() is not leader


async def test_leases_that_are_kept_alive_cost_nothing_however_often_leadership_moves(cluster):
    with kept_alive(cluster, leased(cluster, 0.55, "/services", ttl=60)):
        for _ in range(2):
            leader = cluster.leader()
            assert await policys_run(cluster) == {}
            assert cluster.leader() is not leader


async def test_a_policy_moves_leadership_again_only_once_the_prolonged_keys_are_gone(cluster):
    leases, gateway = leased(cluster, 0.05), cluster.members[0].gateway
    assert await policys_run(cluster) == {}
    assert gateway.get_value(TRANSFER_KEY) is not None
    leader = cluster.leader()
    assert await policys_run(cluster) == {}
    assert cluster.leader() is leader
    for lease in leases:
        gateway.post("/v3/lease/revoke", {"ID": lease})
    assert await policys_run(cluster) == {}
    assert cluster.leader() is not leader


def test_without_room_defrag_moves_leadership_only_if_it_is_told_to(cluster, etcdmaint):
    leased(cluster, 0.55)
    leader = cluster.leader()
    said = etcdmaint("defrag", endpoints(cluster), "--all")
    assert (said.code, cluster.leader()) == (0, leader), said.everything
    assert sweeping.counts(cluster) == [1, 1, 1]
    said = etcdmaint("defrag", endpoints(cluster), "--all", "--move-leader=always")
    assert said.code == 0, said.everything
    assert "warning: Keys may pile up" in said.err
    assert cluster.leader() is not leader


@pytest.mark.parametrize(
    ("short", "flags", "stays"),
    [(False, [], True), (True, [], False), (False, ["--move-leader=always"], False)],
)
def test_a_rescue_keeps_the_leader_unless_a_lease_is_short(cluster, etcdmaint, short, flags, stays):
    leased(cluster, 0.55)
    with kept_alive(cluster, [grant(cluster, 9 if short else 600)]):
        fill_with_history(cluster, 1.0)
        leader = cluster.leader()
        said = etcdmaint("rescue", endpoints(cluster), "--yes", *flags)
    assert said.code == 0, said.everything
    assert (cluster.leader() is leader, sweeping.counts(cluster)) == (stays, [1, 1, 1])


@pytest.mark.parametrize("short", [False, True])
def test_the_advice_of_diagnose_keeps_the_leader(cluster, etcdmaint, diagnose, short):
    leased(cluster, 0.55)
    fill_with_history(cluster, 0.83)
    leader, gateway = cluster.leader(), cluster.leader().gateway
    gateway.compact(gateway.put(b"/peak", b""))
    wait_until(
        lambda: gateway.put(b"/peak", b"") and leader.status().db_size_in_use < 0.65 * QUOTA,
        "the pages are free",
    )
    with kept_alive(cluster, [grant(cluster, 9 if short else 600)]):
        steps = diagnose(endpoints(cluster)).about(NEARLY_FULL)["steps"]
        (command,) = {each["command"] for each in steps if " defrag " in each["command"]}
        said = etcdmaint(*shlex.split(command)[1:])
    assert said.code == 0, said.everything
    assert any("skips the leader" in each["text"] for each in steps) == short
    assert (cluster.leader(), leader.defrag_count()) == (leader, 0 if short else 1)
    assert [each.defrag_count() for each in cluster.followers()] == [1, 1]
