"""The chart's alerts, with their real delays, through the life of an installation on a node of its own."""

import subprocess
import sys
import time

import pytest

from scripts.distribution import image
from tests.controlplane.processes import wait_until
from tests.node import machine
from tests.node.node import ROOT, Node
from tests.node.prometheus import Prometheus
from tests.node.steps import NAMESPACE, replicas, wait_for_rollout

pytestmark = [pytest.mark.node, pytest.mark.soak, pytest.mark.timeout(3600)]

RELEASES = {"0.10.0": "a8717abd", "0.9.0": "85a96469"}
WHERE = f"--namespace={NAMESPACE}"
# These checks time the machine that runs the tests, so they are right to fail on a busy one.
ALERTS = 'ALERTS{check!~"WalFsync|BackendCommit|SlowRequests"}'
LEADER = "leader_election_master_status == 1"
# What the alerts of etcd's mixin count as members.
TAKEN_FOR_ETCD = 'up{job=~".*etcd.*"}'


@pytest.fixture(autouse=True)
def _as_it_was_found():
    """This file does not use the shared node."""


@pytest.fixture(autouse=True)
def _present_image():
    if reason := machine.missing():
        (pytest.fail if machine.required() else pytest.skip)(reason)
    image.archive()


@pytest.fixture(params=RELEASES)
def released(tmp_path, request):
    """The chart and the image of a release, from Git's history."""
    source = tmp_path / "released"
    subprocess.run(["git", "clone", "-q", "--shared", "--no-checkout", ROOT, source], check=True)
    subprocess.run(["git", "checkout", "-q", RELEASES[request.param]], cwd=source, check=True)
    build = [sys.executable, "-m", "scripts.distribution.image", "--archive"]
    archive = subprocess.check_output(build, cwd=source, text=True).strip()
    return source / "deploy/chart/etcdmaint", archive


def settle(node, prometheus, step, *, is_protected=True):
    """Wait until the present Pods are scraped, one of them measures etcd, and no alert is even pending."""
    pods = {each["metadata"]["name"] for each in replicas(node)}

    def pods_of(query):
        return {each["pod"] for each in prometheus.ask(query)}

    def is_scraped():
        return (
            pods_of("etcdmaint_build_info") == pods
            and pods_of(f"etcdmaint_cluster_reachable == 1 and on (pod) {LEADER}") & pods
            and bool(pods_of('etcdmaint_quota_protection_ready{reason="Protected"}'))
            == is_protected
        )

    # The series of a scrape job that is removed stay for five minutes.
    wait_until(is_scraped, f"{step}: etcd is scraped", 480.0, pause=3.0)
    # All rules but those over days are evaluated within a minute, and must have seen this state.
    evaluated = f"vector(time()) > {time.time() + 65}"
    wait_until(
        lambda: prometheus.ask(evaluated) and not prometheus.ask(ALERTS),
        f"{step}: no alert is pending",
        180.0,
        pause=3.0,
    )
    assert not fired(prometheus), step
    print(time.strftime("%T"), step, "was pending so far:", sorted(ever(prometheus, "pending")))


def ever(prometheus, state):
    query = f'last_over_time({ALERTS[:-1]}, alertstate="{state}"}}[2h])'
    return {each["alertname"] for each in prometheus.ask(query)}


def fired(prometheus):
    return ever(prometheus, "firing")


def test_an_upgrade_renames_the_job_and_raises_no_alert(tmp_path, released):
    chart, archive = released
    with Node(tmp_path / "node", control_planes=1) as node, Prometheus(node) as prometheus:
        node.load_image(archive)
        values = "--set=connect.profile=kubeadm,connect.mode=protect,serviceMonitor.enabled=true"
        node.run("helm", "install", "etcdmaint", str(chart), WHERE, "--create-namespace", values)
        wait_for_rollout(node)
        settle(node, prometheus, "the release")
        assert prometheus.ask(TAKEN_FOR_ETCD)
        (before,) = prometheus.ask("count by (revision) (etcdmaint_build_info)")
        registry = f"REGISTRY={node.start_registry(5000)}"
        node.run("make", "deploy", registry, "YES=1", timeout=600.0)
        wait_for_rollout(node)
        settle(node, prometheus, "the upgrade")
        assert before not in prometheus.ask("count by (revision) (etcdmaint_build_info)")
        assert prometheus.ask("count by (job) (etcdmaint_build_info)") == [
            {"job": "Etcdmaint-metrics"}
        ]
        assert not prometheus.ask(TAKEN_FOR_ETCD)


def test_only_an_operator_that_is_scaled_to_zero_raises_an_alert(tmp_path):
    with Node(tmp_path / "node", control_planes=1) as node, Prometheus(node) as prometheus:
        assert "set serviceMonitor.labels.release" in node.follow("Install")
        settle(node, prometheus, "the guide's trial", is_protected=False)
        node.follow("End the trial")
        settle(node, prometheus, "the end of the trial")

        (leader,) = prometheus.ask(LEADER)
        node.run("kubectl", "delete", "pod", WHERE, leader["pod"])
        wait_for_rollout(node)
        settle(node, prometheus, "a failover")

        node.run("kubectl", "scale", WHERE, "deployment/etcdmaint", "--replicas=0")
        found = wait_until(lambda: fired(prometheus), "an alert fires", 480.0, pause=5.0)
        assert found == {"EtcdmaintAbsent"}
        print(node.run("kubectl", "get", "ec", "--all-namespaces").stdout)
