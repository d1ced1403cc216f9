"""A slow disk, and a member that its kubelet kills."""

from __future__ import annotations

import pytest

from tests.controlplane.processes import wait_until
from tests.node import kubeadm
from tests.node.node import Node, is_ready
from tests.node.steps import (
    asked,
    lead,
    rows,
    run,
)

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def fragile(connected: Node) -> Node:
    """Member etcd-2 has a liveness probe that gives it up after seconds; it leads, and so comes last."""
    manifest = kubeadm.etcd(2, connected.programs, connected.data, kubeadm.FRAGILE)
    kubeadm.write_manifest(connected.configuration, manifest)

    def replaced() -> bool:
        pod = asked(connected, "pod", f"etcd-2-{kubeadm.NODE}")
        if pod is None:
            return False
        probe = pod["spec"]["containers"][0]["livenessProbe"]
        return probe["failureThreshold"] == kubeadm.FRAGILE.failure_threshold and is_ready(pod)

    wait_until(replaced, "etcd-2 has its new probe", 120.0, pause=1.0)
    lead(connected, "etcd-2")
    return connected


def test_a_turn_that_would_outlast_a_probe_is_not_begun(fragile: Node) -> None:
    """D25, D26: a slow disk is measured on the first members, and the fragile one is left alone."""
    for index in range(3):
        fragile.throttle(index, 6_000_000)
    status = run(fragile, "slow", rule={"all": True}, leaderTransfer="Never")
    assert status["phase"] == "Failed"
    assert rows(status)["etcd-2"] == ("Skipped", "TurnTooLong"), status
    assert fragile.restarts(2) == 0


def test_a_member_that_its_kubelet_killed_is_not_asked_again(fragile: Node) -> None:
    """D25, D34: maxTurn overrules the probe, the kubelet kills the member, and that was the last time."""
    for index, limit in enumerate((0, 0, 2_000_000)):
        fragile.throttle(index, limit)
    status = run(fragile, "killed", rule={"all": True}, maxTurn="10m")
    assert status["phase"] == "Failed"
    assert rows(status)["etcd-2"] == ("Failed", "MemberRestarted"), status
    assert fragile.restarts(2) == 1
    again = run(fragile, "again", rule={"all": True}, maxTurn="10m")
    assert rows(again)["etcd-2"] == ("Skipped", "MemberRestarted"), again
    assert fragile.restarts(2) == 1
