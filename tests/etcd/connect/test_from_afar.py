"""--statefulset at 200 ms and 20 Mbit/s, on real members. The API server is a fake: a kubelet needs root."""

import json

import pytest

from etcdmaint.diagnosis.measuring import inventory
from tests.controlplane.gateway import text
from tests.controlplane.quota import fill_exactly
from tests.diagnosing import FULL
from tests.etcd.planting import plant
from tests.etcd.relay import from_afar
from tests.unit.cli.commandline import CommandLine
from tests.unit.compression import objects
from tests.unit.kube.hosting import FLAG, Hosting

KEYS, SIZE = 4000, 1800
ORCHARD = [(b"orchard/meta/crates/%09d" % n, bytes(SIZE)) for n in range(KEYS)]


@pytest.fixture
def etcdmaint(capsys, monkeypatch):
    """With the timeouts that users have."""
    return CommandLine(capsys, monkeypatch)


@pytest.fixture
def distant(tmp_path, monkeypatch, etcd_cluster_factory):
    """Starts etcd, and returns it with the relay."""
    copy = tmp_path / "afar.conf"
    with Hosting(tmp_path) as hosting, from_afar(hosting.kubeconfig, copy) as relay:
        monkeypatch.setenv("KUBECONFIG", str(copy))

        def start(size, **options):
            cluster = etcd_cluster_factory(size=size, version="3.5", **options)
            hosting.statefulset("--listen-client-urls=http://0.0.0.0:2379", replicas=size)
            hosting.ports |= {each.name: each.gateway.port for each in cluster.members}
            return cluster, relay

        yield start


def test_status_hears_every_member_and_its_metrics(distant, etcdmaint):
    distant(3)
    said = etcdmaint("status", FLAG, "-ojson")
    assert said.code == 0, said
    found = json.loads(said.out)
    # etcd 3.5 has its quota only in /metrics.
    assert [(each["error"], each["quota"]) for each in found["members"]] == [(None, 2 << 30)] * 3


@pytest.mark.parametrize("kubernetes", [False, True])
def test_diagnose_names_what_fills_etcd_and_does_not_call_it_slow(
    distant, diagnose, monkeypatch, kubernetes
):
    monkeypatch.setattr(inventory, "READ_WHOLE_BYTES", 0)
    cluster, _ = distant(1 if kubernetes else 3, quota_backend_bytes=8 << 20)
    folder, value = b"orchard/meta/crates/", bytes(SIZE)
    if kubernetes:
        folder, value = b"/registry/events/shop/", objects.event("e", "acme", SIZE)
        groups = (b"/registry/%c.example.com/things/a/b" % each for each in b"abcdefghijklmno")
        plant(cluster, ((key, objects.JSON) for key in groups))

    def write_hundred(number):
        keys = (b"%b%09d" % (folder, 100 * number + n) for n in range(100))
        puts = [{"request_put": {"key": text(key), "value": text(value)}} for key in keys]
        cluster.members[0].gateway.post("/v3/kv/txn", {"success": puts})

    keys = 100 * fill_exactly(cluster, write_hundred)
    # A short watch times too few reads at this distance.
    diagnosed = diagnose(FLAG, still=False)
    found, full = diagnosed.document, diagnosed.about(FULL)
    assert full["cause"].startswith("live data"), found
    named = ("events", "shop") if kubernetes else ("orchard/meta/crates/", "")
    evidence = full["evidence"][0]
    assert (evidence["resource"], evidence["namespace"], evidence["objects"]) == (*named, keys)
    assert not [
        each for each in found["unknown"] if "takes more than" in each or "too long" in each
    ]
    (reads,) = (each for each in found["checks"] if each["name"] == "ReadLatency")
    assert "may be the network" in reads["message"]


def test_defrag_takes_every_member_without_waiting_for_one(distant, etcdmaint):
    cluster, _ = distant(3)
    said = etcdmaint("defrag", "--all", FLAG)
    assert said.code == 0, said
    assert [each.defrag_count() for each in cluster.members] == [1, 1, 1]
    assert not any(word in said.everything for word in ("/metrics", "behind", "no answer")), said


def test_rescue_heals_etcd_and_reads_only_a_sample(distant, etcdmaint):
    cluster, relay = distant(1, quota_backend_bytes=24 << 20)
    plant(cluster, ORCHARD)
    fill_exactly(
        cluster, lambda _: cluster.members[0].gateway.put(b"fill/history", bytes(1_000_000))
    )
    said = etcdmaint("rescue", "--yes", FLAG)
    assert said.code == 0, said
    cluster.leader().gateway.put(b"after", b"x")
    assert f" {KEYS} " in said.out.split("estimated from a sample")[1]
    assert relay.received < KEYS * SIZE * 2 / 3
