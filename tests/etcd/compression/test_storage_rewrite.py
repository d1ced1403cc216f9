"""`etcdmaint storage rewrite` against real etcd, beside clients that go on writing."""

import json
from collections.abc import Callable
from functools import partial

import pytest

from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.frame import encode, is_framed
from etcdmaint.compression.gateway_policy import GatewayPolicy, policy_key
from etcdmaint.rollout.rewrite import in_etcd as rewrite
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.gateway import text
from tests.etcd.commandline import endpoints
from tests.etcd.gateways import policy, publish
from tests.etcd.planting import plant
from tests.unit.cli.commandline import CommandLine, Said
from tests.unit.compression.encryption import files

pytestmark = pytest.mark.etcd

QUOTA = 32 << 20


def key(number: int) -> bytes:
    return b"/registry/configmaps/default/%03d" % number


def value(number: int, size: int = 4000) -> bytes:
    return json.dumps({"kind": "ConfigMap", "n": number, "text": "x" * size}).encode()


def rewritten(etcdmaint: CommandLine, cluster: EtcdCluster, form: str, *more: str) -> Said:
    return etcdmaint(
        "storage", "rewrite", endpoints(cluster), f"--to={form}", "--history=100ms", "--yes", *more
    )


def interfering(
    monkeypatch: pytest.MonkeyPatch, name: str, interfere: Callable[[], object]
) -> None:
    """Have something happen once, after values were read and before the first of them is written."""
    real, pending = getattr(rewrite, name), [interfere]

    def changed(*arguments: object, **options: object) -> object:
        if pending:
            pending.pop()()
        return real(*arguments, **options)

    monkeypatch.setattr(rewrite, name, changed)


def test_what_other_clients_do_meanwhile_is_never_undone(
    etcd_cluster_factory: EtcdClusterFactory,
    etcdmaint: CommandLine,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A value that was changed, one that was deleted, and one that went with its lease."""
    cluster = etcd_cluster_factory(size=1)
    door = cluster.leader().gateway
    door.post("/v3/lease/grant", {"ID": 7, "TTL": 600})
    door.post("/v3/lease/grant", {"ID": 8, "TTL": 600})
    for number in range(20):
        door.put(key(number), encode(value(number)), lease={3: 7, 4: 8}.get(number, 0))

    def interfere() -> None:
        door.put(key(1), b"newer")
        door.delete(key(2))
        door.post("/v3/lease/revoke", {"ID": 7})

    interfering(monkeypatch, "unframe", interfere)
    said = rewritten(etcdmaint, cluster, "bare")
    assert said.code == 0, said.everything
    assert said.out == "17 values were written back uncompressed.\n"
    expected = {number: value(number) for number in range(20)} | {1: b"newer", 2: None, 3: None}
    assert {number: door.get_value(key(number)) for number in range(20)} == expected
    (leased,) = door.post("/v3/kv/range", {"key": text(key(4))})["kvs"]
    assert leased["lease"] == "8"


def test_a_rewrite_goes_on_when_the_leader_goes(
    etcd_cluster_factory: EtcdClusterFactory,
    etcdmaint: CommandLine,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """It may take hours, and members are restarted."""
    cluster = etcd_cluster_factory(size=3)
    plant(cluster, [(key(number), encode(value(number))) for number in range(100)])
    leader = cluster.leader()
    interfering(monkeypatch, "PutOp", lambda: (leader.kill(), leader.server.start()))
    said = rewritten(etcdmaint, cluster, "bare")
    assert said.code == 0, said.everything
    door = cluster.leader().gateway
    assert all(door.get_value(key(number)) == value(number) for number in range(100))

    # What a silent member has left of its quota is not known.
    door.put(key(0), encode(value(0)))
    cluster.wait_healthy()
    interfering(monkeypatch, "unframe", cluster.followers()[0].kill)
    monkeypatch.setattr(rewrite, "_RESTART_SECONDS", 1.0)
    said = rewritten(etcdmaint, cluster, "bare")
    assert "does not answer, so its free space is not known" in said.err
    assert (said.code, door.get_value(key(0))) == (3, encode(value(0)))


def test_a_damaged_frame_is_named_and_left(
    etcd_cluster_factory: EtcdClusterFactory, etcdmaint: CommandLine
) -> None:
    """All others are written back, and the command does not call that done."""
    cluster = etcd_cluster_factory(size=1)
    door, damaged = cluster.leader().gateway, encode(value(5))[:-1]
    for number in range(10):
        door.put(key(number), damaged if number == 5 else encode(value(number)))
    said = rewritten(etcdmaint, cluster, "bare")
    assert said.code == 1
    assert f"{key(5).decode()} cannot be read: it stays as it is\n" in said.out
    for number in range(10):
        assert door.get_value(key(number)) == (damaged if number == 5 else value(number))


def test_a_wrong_key_of_the_right_name_changes_nothing_and_vouches_for_nothing(
    etcd_cluster_factory, etcdmaint, tmp_path
):
    """About 12 of these 3,000 values pass the padding check of aescbc under the wrong key."""
    cluster, file = etcd_cluster_factory(size=1), tmp_path / "keys.json"
    writer = EncryptionChain(files.configured(files.keyed("aescbc", "a"))).for_resource(
        "", "secrets"
    )
    plant(
        cluster, [(key(n), writer.to_storage(encode(value(n, 100)), key(n))) for n in range(3000)]
    )
    wrong = {"aescbc": {"keys": [files.key("b") | {"name": "a"}]}}
    file.write_bytes(files.document(files.entry([wrong], "configmaps")))
    said = rewritten(etcdmaint, cluster, "bare", f"--encryption-config={file}", "-o", "json")
    result = json.loads(said.out)
    assert (said.code, result["written"], result["complete"]) == (1, 0, False)
    assert result["unopened"] + result["damaged"] == 3000
    assert len(result["unopenedKeys"]) == 20


def test_frames_are_written_only_under_the_policy_that_asks_for_them(
    etcd_cluster_factory: EtcdClusterFactory,
    etcdmaint: CommandLine,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Refused without a policy, and stopped by one that changes meanwhile."""
    cluster = etcd_cluster_factory(size=1)
    door = cluster.leader().gateway
    for number in range(10):
        door.put(key(number), value(number))

    def refused() -> None:
        said = rewritten(etcdmaint, cluster, "framed")
        assert said.code == 2
        assert "--to framed: needs gateways that compress" in said.err
        assert {number: door.get_value(key(number)) for number in range(10)} == {
            number: value(number) for number in range(10)
        }

    refused()
    publish(cluster, policy("configmaps"))
    interfering(
        monkeypatch, "verified_frame", partial(publish, cluster, policy(verify=["configmaps"]))
    )
    refused()
    publish(cluster, policy("configmaps"))
    assert rewritten(etcdmaint, cluster, "framed").code == 0
    assert all(is_framed(door.get_value(key(number)) or b"") for number in range(10))


@pytest.mark.parametrize("live", [0.5, 1.5], ids=["fits", "does not fit"])
def test_a_rewrite_never_fills_etcd(
    etcd_cluster_factory: EtcdClusterFactory,
    etcdmaint: CommandLine,
    live: float,
) -> None:
    """It has old revisions compacted, or says that there is no room, before NOSPACE is armed."""
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    door, size = cluster.leader().gateway, 100_000
    numbers = range(int(live * QUOTA / size))
    # Old revisions, so that there is something to compact.
    plant(cluster, [(b"/registry/pods/a", b"x" * (1 << 20))] * 12)
    plant(cluster, [(key(number), encode(value(number, size))) for number in numbers])
    said = rewritten(etcdmaint, cluster, "bare")
    assert not door.post("/v3/maintenance/alarm", {"action": "GET"}).get("alarms")
    if live < 1:
        assert said.code == 0, said.everything
        assert "waiting 100ms, so that other clients can compact first" in said.err
        assert all(door.get_value(key(number)) == value(number, size) for number in numbers)
    else:
        assert said.code == 3
        assert "raise --quota-backend-bytes" in said.err


def test_a_file_without_space_for_what_a_compaction_copies_is_not_written_to(
    etcd_cluster_factory, etcdmaint, monkeypatch
):
    """2.5 MiB are left for 1 MiB of values, their copy, and a twentieth of the quota."""
    cluster = etcd_cluster_factory(size=1)
    plant(cluster, [(key(0), encode(value(0, 1 << 20)))])

    async def measured(*_):
        return rewrite.QuotaUsage(in_use=QUOTA // 4, quota=QUOTA, bytes_below_quota=5 << 19)

    monkeypatch.setattr(rewrite.ValueSizeSampler, "usage", measured)
    assert "`etcdmaint defrag --all`" in rewritten(etcdmaint, cluster, "bare").err
    assert is_framed(cluster.leader().gateway.get_value(key(0)))


def test_only_the_named_resources_leave_the_policy(etcd_cluster_factory, etcdmaint):
    cluster = etcd_cluster_factory(size=1)
    publish(cluster, policy("configmaps", "pods", "nodes"))
    named = ("--resource=nodes", "--resource=/registry/pods/default/")
    assert rewritten(etcdmaint, cluster, "bare", *named).code == 0
    stored = partial(cluster.leader().gateway.get_value, policy_key("/registry"))
    assert GatewayPolicy.parse(stored()).compress == ("configmaps",)
    assert rewritten(etcdmaint, cluster, "bare").code == 0
    assert stored() is None
