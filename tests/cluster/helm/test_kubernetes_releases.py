"""The chart and its operator on each Kubernetes release of the support matrix, with Helm 3 and Helm 4.

Both Helms install and upgrade the chart on every release. After one of them, the operator does all its jobs.
"""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.cluster.chart import CHART, ROOT, helm
from tests.cluster.objects import CRDS, ask, condition, connect, events_of, path_of, status_of
from tests.cluster.operators import until
from tests.cluster.policies import ask_overdue, policy
from tests.cluster.replicas import Replica, replica_of, sample
from tests.controlplane import build, conda
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.programs import named
from tests.etcd.protecting import QUOTA, fill, is_full

pytestmark = pytest.mark.cluster

RELEASES = ("1.30", "1.31", "1.32", "1.33", "1.34", "1.37", "1.38")
HELMS = ("helm-4", "helm-3")
SAMPLE = ("1.30", "helm-4")


def pairs(first_helm: int) -> list[Any]:
    """Every release, with the two Helms in turn. Only the sample is part of `make test-platforms`."""
    cases = [(release, HELMS[(first_helm + at) % 2]) for at, release in enumerate(RELEASES)]
    # The first case that needs a program fetches or builds it.
    soak = (pytest.mark.soak, pytest.mark.timeout(2400))
    return [pytest.param(*case, marks=() if case == SAMPLE else soak) for case in cases]


@contextmanager
def installed(folder: Path, release: str, helm_name: str) -> Iterator[ControlPlane]:
    """An API server of this release, on which this Helm has installed the chart and then upgraded it."""
    program = f"kube-apiserver-{release}"
    if not (named(program).module or build.find(program) or conda.client()):
        pytest.skip(f"{program} comes only from conda-forge, and needs micromamba or conda")
    with ControlPlane(folder / "plane", program=program) as plane:
        assert plane.api.request("GET", "/version")["gitVersion"].startswith(f"v{release}.")
        for action, flag in (
            ("install", "--create-namespace"),
            ("upgrade", "--set=features.storageCompression=true"),
        ):
            words = (action, "x", str(CHART), "--namespace=sys", flag)
            done = helm(*words, folder=folder, kubeconfig=plane.kubeconfig(), program=helm_name)
            # Helm prints here what the API server warns of, such as a field that it drops.
            assert done.stderr == ""
        for crd in CRDS:
            plane.wait_established(crd)
        yield plane


def connection(plane: ControlPlane, namespace: str = "default") -> dict[str, Any]:
    return plane.api.request("GET", path_of("etcdconnections", namespace, "etcd"))


def check_nothing_was_refused(replica: Replica) -> None:
    metrics = replica.get("/metrics")[1]
    requests = "etcdmaint_kubernetes_request_duration_seconds_count"
    assert sample(metrics, requests, 'result="success"')
    assert not sample(metrics, requests, 'result="forbidden"')
    log = replica.log_text()
    records = [json.loads(line) for line in log.split("\n")[:-1]]
    assert [record for record in records if record["level"] in ("error", "critical")] == []
    assert "forbidden" not in log.lower()


@pytest.mark.parametrize(("release", "helm_name"), pairs(first_helm=0))
def test_the_operator_follows_a_policy_carries_out_a_run_and_rescues(
    release: str, helm_name: str, tmp_path: Path, etcd_cluster_factory: EtcdClusterFactory
) -> None:
    """The running operator must see etcd fill, so the test writes until etcd refuses."""
    etcd = etcd_cluster_factory(size=1, quota_backend_bytes=QUOTA)
    (member,) = etcd.members
    with installed(tmp_path, release, helm_name) as plane:
        connect(plane, "default", etcd, quotaProtection={"rescue": True})
        ask_overdue(plane, "default", "often", rule={"all": True})
        with replica_of(plane, tmp_path, "x", "sys") as replica:
            until(
                lambda: "lastSuccessfulTime" in policy(plane, "default")["status"],
                "the policy's run is complete",
            )
            assert policy(plane, "default")["status"]["lastRun"]["cause"] == "Schedule"
            assert member.defrag_count() == 1

            etcd.fill(bytes_live=1_000_000, bytes_deleted=6_000_000)
            size_before = member.status().db_size
            ask(plane, "default")
            until(
                lambda: status_of(plane, "default").get("phase") in ("Complete", "Failed"),
                "the run has ended",
            )
            assert status_of(plane, "default")["phase"] == "Complete", status_of(plane, "default")
            assert member.defrag_count() == 2
            assert member.status().db_size < size_before - 4_000_000

            until(
                lambda: condition(connection(plane), "Protected").get("reason") == "Protected",
                "the rescue is prepared",
            )
            acknowledged = fill(etcd)
            until(
                lambda: "Rescued" in str(connection(plane)["status"].get("incidents")),
                "the rescue is recorded",
            )
            assert not is_full(etcd)
            assert member.defrag_count() == 3
            assert acknowledged
            for key, number in acknowledged.items():
                assert int((member.gateway.get_value(key) or b"")[:6]) >= number
            until(lambda: "NoSpace" in events_of(plane, "default", "etcd"), "the Event is posted")
            check_nothing_was_refused(replica)


@pytest.mark.parametrize(("release", "helm_name"), pairs(first_helm=1))
def test_the_other_helm_installs_an_operator_that_leads_and_reaches_etcd(
    release: str, helm_name: str, tmp_path: Path
) -> None:
    with installed(tmp_path, release, helm_name) as plane:
        connect(plane, "kube-system", plane.etcd)
        with replica_of(plane, tmp_path, "x", "sys") as replica:
            replica.wait_until(replica.leads, "leading", 120.0)
            until(
                lambda: (
                    condition(connection(plane, "kube-system"), "Reachable").get("status") == "True"
                ),
                "etcd is measured",
            )
            check_nothing_was_refused(replica)


def test_the_chart_and_the_docs_name_the_oldest_release_that_is_run() -> None:
    oldest = RELEASES[0]
    assert yaml.safe_load((CHART / "Chart.yaml").read_text())["kubeVersion"] == f">={oldest}.0-0"
    for page in ("docs/how-to/install.md", "docs/reference/custom-resources.md"):
        assert f"Kubernetes {oldest} or newer" in (ROOT / page).read_text(), page
    matrix = (ROOT / "docs/reference/support-matrix.md").read_text()
    rows = matrix.partition("## Kubernetes releases")[2]
    assert sorted(re.findall(r"^\| (1\.\d+) \| Run:", rows, re.MULTILINE)) == list(RELEASES)
