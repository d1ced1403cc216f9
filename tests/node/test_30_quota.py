"""The etcd behind the API server reaches its quota."""

import os
import shutil
from typing import Any

import pytest

from tests.controlplane.processes import wait_until
from tests.node.node import Node
from tests.node.steps import (
    MIB,
    NAMESPACE,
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


@pytest.mark.usefixtures("protected_afterwards")
def test_an_install_with_only_a_profile_and_the_mode_is_measured_and_heals_a_full_etcd(small):
    """Nothing is left of the guide's installation, and no size is stated."""
    release = ("etcdmaint", f"--namespace={NAMESPACE}")
    small.run("helm", "uninstall", *release, "--wait", timeout=200.0)
    small.run("kubectl", "delete", WHERE, "ec/kube-etcd", "edfp/kube-etcd")
    assert not asked(small, "secret", "kube-etcd-ca")
    values = "--set=connect.profile=kubeadm,connect.mode=protect"
    install = ("helm", "install", *release, "deploy/chart/etcdmaint", values)
    small.run(*install, "--wait", "--wait-for-jobs", timeout=400.0)
    protected = ("--for=condition=Protected", "--timeout=100s", "ec/kube-etcd")
    small.run("kubectl", "wait", WHERE, *protected)

    connection = small.get("ec", WHERE, "kube-etcd")
    assert not connection["spec"].keys() & {"memorySize", "volumeSize", "snapshotCount"}
    hosts = {each["member"]: each for each in connection["status"]["hosts"]}
    assert {name: (h["memorySource"], h["volumeSource"]) for name, h in hosts.items()} == {
        "etcd-0": ("Measured", "Measured"),
        "etcd-1": ("OtherMember", "OtherMember"),
        "etcd-2": ("OtherMember", "OtherMember"),
    }
    measured = hosts["etcd-0"]
    assert measured["snapshotCount"] == 10000
    assert QUOTA < measured["memoryBytes"] < os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGESIZE")
    assert QUOTA < measured["volumeBytes"] < shutil.disk_usage(small.data).total

    # Early compaction would keep this writer from filling etcd.
    protect(small, early=False, rescue=True)
    assert len(rewrite(small, QUOTA / 20, 200, "--outages=1")["outages"]) == 1
    wait_until(lambda: incidents(small, "NoSpace"), "the rescue's incident", 120.0, pause=1.0)
    assert small.etcdctl("alarm", "list").stdout == ""
    small.run("kubectl", "create", "configmap", "--namespace=default", "taken")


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
