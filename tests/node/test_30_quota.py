"""The etcd behind the API server reaches its quota."""

from __future__ import annotations

from typing import Any

import pytest

from tests.controlplane.processes import wait_until
from tests.node.node import Node
from tests.node.steps import (
    MIB,
    QUOTA,
    WHERE,
    asked,
    incidents,
    protect,
    restarts,
    rewrite,
    run,
)

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]


def test_the_policy_of_the_guide_acts_before_etcd_is_full(small: Node) -> None:
    """Nobody asks for this run; the file exceeds 80 % of the quota."""
    small.fill(live=0, deleted=120 * MIB)

    def last_run() -> Any:
        status = (asked(small, "edfp", "kube-etcd") or {}).get("status", {})
        last = status.get("lastRun", {})
        over = last.get("phase") in ("Complete", "Failed")
        return last if over and last["cause"] == "QuotaUsage" else None

    last = wait_until(last_run, "a run of the policy", 300.0, pause=1.0)
    assert last["phase"] == "Complete"
    made = small.get("edf", WHERE, last["name"])
    assert made["status"]["reclaimedBytes"] > 100 * MIB


def test_a_writer_that_would_fill_etcd_is_never_refused(small):
    """With the guide's installation. tests/bench/bench_protection.py writes for ten minutes."""
    seen = rewrite(small, QUOTA / 120, 110)
    assert (seen["refused"], seen["watchesEnded"], seen["watching"]) == (0, 0, True), seen
    for _ in range(10):
        if not incidents(small, "EarlyCompaction"):  # a regular compaction came first
            assert rewrite(small, QUOTA / 120, 20)["refused"] == 0
    assert incidents(small, "EarlyCompaction")[-1]["historyKeptSeconds"] >= 10


@pytest.fixture
def protected_afterwards(small):
    yield
    protect(small, early=True, rescue=True)


@pytest.mark.usefixtures("protected_afterwards")
def test_a_full_etcd_heals_with_no_person_acting(small):
    protect(small, early=False, rescue=True)
    before = restarts(small)
    assert len(rewrite(small, 50 * MIB, 300, "--outages=1")["outages"]) == 1

    def told():
        said = small.run("kubectl", "describe", WHERE, "ec", "kube-etcd", check=False).stdout
        return (
            said if "etcd refused writes" in said and "Rescued: dropped history" in said else None
        )

    assert "configmaps in namespace default, written by syncer" in wait_until(
        told, "the Event", 120, pause=1
    )
    assert restarts(small) == before


@pytest.mark.soak
@pytest.mark.usefixtures("protected_afterwards")
def test_the_command_that_the_alert_names_rescues_a_full_etcd_behind_the_api_server(
    small: Node,
) -> None:
    """Where quota protection is off. tests/release/test_bundle.py also runs this command."""
    protect(small, early=False, rescue=False)
    small.write_until_full()
    write = ("kubectl", "create", "configmap", "--namespace=default")
    refused = small.run(*write, "refused", check=False)
    assert "database space exceeded" in refused.stderr
    done = small.run("etcdmaint", "rescue", "--profile", "kubeadm", "--yes", timeout=300.0)
    assert small.etcdctl("alarm", "list").stdout == "", done.stdout + done.stderr
    small.run(*write, "taken")
    protect(small, early=True, rescue=True)
    status = run(small, "after-the-rescue", rule={"all": True})
    assert status["phase"] == "Complete", status
