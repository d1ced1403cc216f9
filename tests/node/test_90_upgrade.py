"""Uninstalling, and upgrading from the last release."""

from __future__ import annotations

import pytest

from tests.controlplane.processes import wait_until
from tests.node.node import ROOT, Node
from tests.node.steps import (
    NAMESPACE,
    WHERE,
    run,
)

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]

CHART = ROOT / "deploy" / "chart" / "etcdmaint"
BEFORE = ROOT / "tests" / "compat" / "charts" / "3008eea.tgz"


def test_uninstalling_takes_seconds_and_leaves_what_it_says(connected: Node) -> None:
    connected.wait_for_controllers()
    done = connected.run("helm", "uninstall", "etcdmaint", f"--namespace={NAMESPACE}", timeout=60.0)
    assert "uninstalled" in done.stdout
    kinds = "pod,deployment,job,cronjob,role,rolebinding,clusterrole,clusterrolebinding"
    release = "--selector=app.kubernetes.io/instance=etcdmaint"
    # The Pod of the connect Job goes by garbage collection.
    wait_until(
        lambda: not connected.get(kinds, "--all-namespaces", release)["items"], "all is gone"
    )
    # The CRDs and what people made of them stay.
    assert connected.get("etcdconnection", WHERE, "kube-etcd")["status"]


def test_the_chart_before_can_be_upgraded(connected: Node) -> None:
    """With its objects: the CRDs change under them. The node has no image of that release."""
    where = f"--namespace={NAMESPACE}"
    connected.run("helm", "uninstall", "etcdmaint", where, "--ignore-not-found")
    connected.run("helm", "install", "etcdmaint", str(BEFORE), where)
    connected.run("helm", "upgrade", "etcdmaint", str(CHART), where, "--wait", "--timeout=3m")
    status = run(connected, "upgraded", rule={"freeSpaceAbove": "20Mi"})
    assert status["phase"] == "Complete", status
