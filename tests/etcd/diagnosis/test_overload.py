"""`diagnose` on a real etcd whose trouble is not space: leaked watches, a stall, and a lost majority."""

import json
import re
import socket
import subprocess
import sys
from contextlib import ExitStack
from urllib.parse import urlsplit

import pytest

from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target
from etcdmaint.health.checks.symptoms import SLOW_SECONDS
from etcdmaint.health.timed_reads import READ_INTERVAL_SECONDS, time_reads
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import endpoints
from tests.sampling import soak

pytestmark = pytest.mark.etcd


def accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@pytest.mark.parametrize("version", ["3.7", *soak("3.4", "3.5", "3.6")])
def test_leaked_watches_are_named(etcd_cluster_factory, diagnose, monkeypatch, version):
    """With few streams, and no allowance for the process."""
    monkeypatch.setattr("etcdmaint.health.checks.symptoms._BASE_BYTES", 0)
    monkeypatch.setattr("etcdmaint.health.checks.load._MANY_STREAMS", 500)
    cluster = etcd_cluster_factory(size=1, version=version)
    (member,), body = cluster.members, b'{"create_request": {"key": "YQ=="}}'
    request = b"POST /v3/watch HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n" % len(body)
    with ExitStack() as leaked:
        for _ in range(500):
            address = "127.0.0.1", urlsplit(member.client_url).port
            leaked.enter_context(socket.create_connection(address)).sendall(request + body)
        wait_until(
            lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 500, "watchers", 60
        )
        found = diagnose(endpoints(cluster), of_the_machine=True)
    finding = found.about("large in memory")
    assert finding["state"] == "AT RISK"
    assert re.search(r"50[01] watchers on 50[01] watch streams", finding["cause"])
    assert "not checked" not in {
        found.checks[name] for name in ("SlowRequests", "WatchLag", "OpenFiles")
    }


async def test_a_read_that_is_not_answered_counts_as_slow(etcd_cluster_factory):
    etcd = etcd_cluster_factory(size=1)
    seeds = [Endpoint.parse(etcd.client_urls[0])]
    async with await ClusterClient.connect(Target(seeds=tuple(seeds)), timeout=30) as cluster:
        etcd.members[0].pause()
        (timed,) = (await time_reads(cluster, 1.0, every=READ_INTERVAL_SECONDS)).values()
        etcd.members[0].resume()
    assert len(timed.seconds) == 2
    assert min(timed.seconds) > SLOW_SECONDS


@pytest.mark.parametrize("version", ["3.7", *soak("3.4", "3.5", "3.6")])
def test_a_survivor_that_restarted_without_a_majority(etcd_cluster_factory, diagnose, version):
    # Without fsync, a killed member of 3.4 loses its log.
    cluster = etcd_cluster_factory(version=version, metrics_urls=True, unsafe_no_fsync=False)
    survivor, *lost = cluster.members
    survivor.gateway.put(b"/orders/1", b"kept")
    # A member logs that a write is committed only with the next one.
    survivor.gateway.put(b"/orders/2", b"")
    for member in cluster.members:
        member.kill()
    survivor.server.start()
    port = urlsplit(survivor.metrics_url).port
    wait_until(lambda: accepts(port), "its metrics are served", 60)

    flags = ["-ojson", "--dial-timeout=3s"]
    # Only a process of its own shows what gRPC writes. No member answers, so nothing is watched or measured.
    done = subprocess.run(
        [sys.executable, "-m", "etcdmaint", "diagnose", *flags, endpoints(cluster)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert len(done.stderr.splitlines()) == 1, done.stderr
    (finding,) = json.loads(done.stdout)["findings"]
    assert finding["state"] == "NO MAJORITY"
    assert all(each.client_url in finding["summary"].partition("cannot")[0] for each in lost)

    alone = [*flags, f"--endpoints={survivor.client_url}", f"--metrics-port={port}"]
    finding = diagnose(*alone, code=1).about("has no leader")
    assert finding["state"] == "NO MAJORITY"
    # A member that is cut off from a healthy majority looks the same.
    assert "other members" in finding["steps"][0]["text"]

    survivor.kill()
    survivor.server.arguments.append(re.search(r"--force[\w-]+", str(finding["steps"]))[0])
    survivor.start()
    assert survivor.gateway.get_value(b"/orders/1") == b"kept"


def test_our_own_transfers_of_leadership_are_told_from_elections(etcd_cluster_factory, etcdmaint):
    cluster = etcd_cluster_factory(election_ms=5000)
    assert "only member" not in etcdmaint("defrag", "--all", endpoints(cluster)).everything
    checks = json.loads(etcdmaint("status", "-ojson", endpoints(cluster)).out)["checks"]
    (check,) = (each for each in checks if each["name"] == "LeaderChanges")
    assert check["message"].count("1 of them by a transfer for a defragmentation") == 3


def test_the_plan_for_one_member_says_that_every_client_stops(etcd_cluster_factory, etcdmaint):
    plan = etcdmaint("defrag", "--all", "--dry-run", endpoints(etcd_cluster_factory(size=1))).out
    assert re.search(r"Every client stops .* does not answer for about \d", " ".join(plan.split()))
