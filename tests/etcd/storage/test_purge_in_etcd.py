"""`etcdmaint storage purge --in-etcd` against etcd, without any API server."""

import base64
import json
import signal
import subprocess
import sys

import pytest

from etcdmaint.cli import console
from etcdmaint.compression.frame import encode
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints, patient
from tests.etcd.full_members import fill_with_history
from tests.etcd.planting import plant
from tests.unit.compression.objects import event, field, protobuf

EVENTS, MAPS = b"/registry/events/default/", b"/registry/configmaps/default/"


def purge(etcdmaint, cluster, *words):
    said = etcdmaint(
        "storage", "purge", "--in-etcd", "--yes", "-A", "-ojson", *words, endpoints(cluster)
    )
    return said.code, json.loads(said.out)


def count(member, folder):
    key, end = (base64.b64encode(each).decode() for each in (folder, folder[:-1] + b"0"))
    answer = member.gateway.post("/v3/kv/range", {"key": key, "range_end": end, "count_only": True})
    return int(answer.get("count", 0))


def restart(member, quota):
    member.stop()
    member.server.arguments += [f"--quota-backend-bytes={quota}"]
    member.start()


@pytest.mark.parametrize("version", ["3.7", "3.5"])
def test_events_go_in_batches_from_a_full_etcd_and_a_changed_one_stays(
    etcdmaint, etcd_cluster_factory, monkeypatch, version
):
    cluster = etcd_cluster_factory(size=1, version=version, extra_arguments=["--max-txn-ops=100"])
    (member,) = cluster.members
    plant(
        cluster, [(EVENTS + b"%d" % n, event("e", "acme" if n else "kubelet")) for n in range(501)]
    )

    def agree(_):
        member.gateway.put(EVENTS + b"7", event("e", "acme"))
        member.gateway.delete(EVENTS + b"8")
        alarm = {"action": "ACTIVATE", "memberID": str(member.id), "alarm": "NOSPACE"}
        member.gateway.post("/v3/maintenance/alarm", alarm)
        return True

    monkeypatch.setattr(console, "confirm", agree)
    before = member.status().revision
    said = etcdmaint("storage", "purge", "events", "--writer=acme", "--in-etcd", endpoints(cluster))
    assert said.code == 0, said.everything
    assert "499 of 500 events were deleted.\n1 was changed meanwhile" in said.out
    assert count(member, EVENTS) == 2
    assert member.gateway.get_value(EVENTS + b"7")
    assert member.status().revision == before + 2 + 5


def test_batches_shrink_to_the_limit_of_operations(etcdmaint, etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, extra_arguments=["--max-txn-ops=10"])
    for number in range(60):
        cluster.members[0].gateway.put(EVENTS + b"%d" % number, event("e", "acme"))
    code, result = purge(etcdmaint, cluster, "events")
    assert (code, result["deleted"], count(cluster.members[0], EVENTS)) == (0, 60, 0)


def test_compressed_values_are_read_and_each_goes_in_a_revision_of_its_own(
    etcdmaint, etcd_cluster_factory
):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=8 << 20)
    (member,) = cluster.members
    held = encode(protobuf(size=4000, more=field(14, b"example.com/hold")))
    plant(cluster, [(MAPS + b"%d" % n, encode(protobuf(size=4000))) for n in range(300)])
    plant(cluster, [(MAPS + b"held", held)])
    fill_with_history(cluster, b"history")
    before = member.status().revision
    code, result = purge(etcdmaint, cluster, "configmaps")
    assert (code, result["deleted"], result["withFinalizers"]) == (0, 300, 1)
    assert (member.gateway.get_value(MAPS + b"held"), count(member, MAPS)) == (held, 1)
    assert member.status().revision == before + 300


def test_it_outlasts_new_leaders_a_compaction_and_a_rescue_and_ends_with_true_counts(
    etcdmaint, etcd_cluster_factory
):
    cluster = etcd_cluster_factory(size=3, quota_backend_bytes=16 << 20)
    plant(cluster, [(MAPS + b"%d" % n, protobuf()) for n in range(6000)])
    fill_with_history(cluster, b"history")
    words = ["storage", "purge", "cm", "-A", "--in-etcd", "--yes", "--rate=30", endpoints(cluster)]

    def wait_for_deletions(member):
        assert command.poll() is None, command.communicate()
        before = count(member, MAPS)
        wait_until(lambda: count(member, MAPS) < before, "it deletes", 60.0)

    with subprocess.Popen(
        [sys.executable, "-m", "etcdmaint", *words],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        env=patient(),
    ) as command:
        try:
            first, (second, _) = cluster.leader(), cluster.followers()
            wait_for_deletions(first)
            first.gateway.compact(first.status().revision)
            first.stop()
            wait_for_deletions(second)
            first.start()
            cluster.wait_healthy()
            rescued = etcdmaint("rescue", "--yes", endpoints(cluster))
            assert rescued.code == 0, rescued.everything
            wait_for_deletions(second)
            command.send_signal(signal.SIGINT)
            told, _ = command.communicate(timeout=60)
        finally:
            command.kill()
    left = count(second, MAPS)
    assert command.returncode == 130, told
    assert f"{6000 - left} of 6000 configmaps were deleted." in told
    code, result = purge(etcdmaint, cluster, "cm")
    assert (code, result["deleted"], count(second, MAPS)) == (0, left, 0)


@pytest.mark.parametrize("version", ["3.4"])
def test_an_old_release_that_refuses_to_compare_loses_nothing(
    etcdmaint, etcd_cluster_factory, version
):
    cluster = etcd_cluster_factory(size=1, version=version, quota_backend_bytes=8 << 20)
    (member,) = cluster.members
    plant(cluster, [(MAPS + b"%d" % n, protobuf()) for n in range(100)])
    fill_with_history(cluster, b"history")
    restart(member, member.status().db_size // 2)
    code, result = purge(etcdmaint, cluster, "cm")
    ((reason, failed),) = result["failed"].items()
    assert (code, failed, count(member, MAPS)) == (1, 100, 100)
    assert "Raise --quota-backend-bytes" in reason
    restart(member, 16 << 20)
    assert purge(etcdmaint, cluster, "cm")[1]["deleted"] == 100
