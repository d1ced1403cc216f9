"""A slow disk, and a member that its kubelet kills."""

import json
from collections.abc import Iterator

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
def fragile(connected: Node) -> Iterator[Node]:
    """Member etcd-2 has a liveness probe that gives it up after seconds; it leads, and so comes last."""
    before = json.loads((connected.configuration / "manifests" / "etcd-2.yaml").read_text())
    etcd = kubeadm.etcd(
        2, connected.programs, connected.data, kubeadm.FRAGILE, connected.etcd_flags
    )
    replace_member(connected, etcd)
    lead(connected, "etcd-2")
    yield connected
    for index in range(3):
        connected.throttle(index, 0)
    replace_member(connected, before)


def replace_member(node: Node, manifest: kubeadm.Manifest) -> None:
    """Start etcd-2 with another liveness probe, and wait until it is ready."""
    kubeadm.write_manifest(node.configuration, manifest)

    def failures(pod: kubeadm.Manifest) -> int:
        return int(pod["spec"]["containers"][0]["livenessProbe"]["failureThreshold"])

    def replaced() -> bool:
        pod = asked(node, "pod", f"etcd-2-{kubeadm.NODE}")
        return pod is not None and failures(pod) == failures(manifest) and is_ready(pod)

    wait_until(replaced, "etcd-2 has its new probe", 120.0, pause=1.0)


def test_a_turn_that_would_outlast_a_probe_is_not_begun(fragile: Node) -> None:
    """A slow disk is measured on the first members, and the fragile one is left alone."""
    for index in range(3):
        fragile.throttle(index, 6_000_000)
    status = run(fragile, "slow", rule={"all": True}, leaderTransfer="Never")
    assert status["phase"] == "Failed"
    assert rows(status)["etcd-2"] == ("Skipped", "TurnTooLong"), status
    assert fragile.restarts(2) == 0


def test_a_member_that_its_kubelet_killed_is_not_asked_again(fragile: Node) -> None:
    """maxTurn overrules the probe, the kubelet kills the member, and that was the last time."""
    for index, limit in enumerate((0, 0, 2_000_000)):
        fragile.throttle(index, limit)
    status = run(fragile, "killed", rule={"all": True}, maxTurn="10m")
    assert status["phase"] == "Failed"
    assert rows(status)["etcd-2"] == ("Failed", "MemberRestarted"), status
    wait_until(lambda: fragile.restarts(2), "the kubelet reports the restart", 120.0, pause=1.0)
    assert fragile.restarts(2) == 1
    again = run(fragile, "again", rule={"all": True}, maxTurn="10m")
    assert rows(again)["etcd-2"] == ("Skipped", "MemberRestarted"), again
    assert fragile.restarts(2) == 1
