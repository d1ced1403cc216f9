"""docs/getting-started.md: install, connect, defragment."""

from __future__ import annotations

import pytest

from tests.node.node import Node, is_ready
from tests.node.steps import (
    MIB,
    WHERE,
    logs,
    replicas,
    restarts,
    rows,
)

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]


def test_the_chart_works_with_default_values(installed: Node) -> None:
    """Both replicas are Ready and stay so, in a namespace with Pod Security `restricted`."""
    assert [is_ready(pod) for pod in replicas(installed)] == [True, True]
    assert restarts(installed) == [0, 0]


def test_connect_finds_the_etcd_of_a_control_plane_host(connected: Node) -> None:
    """No address and no file is named. What the guide's Job has made is found unchanged on the host."""
    status = connected.get("etcdconnection", WHERE, "kube-etcd")["status"]
    assert len(status["members"]) == 3
    assert status["clientCertificateExpires"]
    again = connected.run("etcdmaint", "connect", "--profile=kubeadm").stdout
    assert again.count("unchanged") == 3, again


def test_a_run_defragments_the_etcd_behind_the_api_server(connected: Node) -> None:
    """Each member's API server stands still in its turn, and the operator finishes all the same."""
    connected.follow("Defragment")
    status = connected.get("edf", WHERE, "first")["status"]
    assert set(rows(status).values()) == {("Defragmented", "")}
    assert status["reclaimedBytes"] > 200 * MIB
    assert restarts(connected) == [0, 0]


def test_the_log_of_a_healthy_operator_has_no_warning(connected: Node) -> None:
    """Nothing is said of kinds that are not installed, such as EtcdCluster."""
    # An API server that has just got a CRD asks for a second's patience.
    told = [
        line for line in logs(connected) if "storage is (re)initializing" not in line["message"]
    ]
    assert [line for line in told if line["level"] != "info"] == []
