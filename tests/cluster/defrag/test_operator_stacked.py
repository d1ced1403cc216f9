"""Stacked etcd, as kubeadm has it: an API server stands still while the member beside it is defragmented."""

from collections.abc import Iterator
from datetime import datetime, timedelta
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from tests.cluster.objects import ask, connect, defragmentations, install_crds, phase_of
from tests.cluster.operators import LEASE, OperatorProcess, grant_everywhere, until
from tests.cluster.peers import balancer
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server

pytestmark = pytest.mark.cluster

# Renewed often, so that many requests meet the one that stands still; with time for as many attempts.
LEASE_TIMING = {"lease_duration": 90.0, "renew_deadline": 60.0, "retry_period": 2.0}


@pytest.fixture
def plane(tmp_path: Path) -> Iterator[ControlPlane]:
    with ControlPlane(tmp_path / "plane") as plane:
        install_crds(plane)
        plane.api.create_namespace("work")
        grant_everywhere(plane, "operator", "default")
        yield plane


@pytest.fixture
def other(plane: ControlPlane, tmp_path: Path) -> Iterator[Server]:
    """A second API server. Each connection of a kubeconfig leads to one or the other."""
    with Ports() as taken:
        port = taken.take()
        shared = [a for a in plane.server.arguments if not a.startswith("--secure-port=")]
        arguments = [*shared, f"--secure-port={port}"]
        server = Server("other", arguments, tmp_path / "other.log", plane.server.env).start()
        try:
            server.wait_until(lambda: "Serving securely" in server.log_text(), "serving", 120)
            with balancer(lambda: [port, plane.port]) as address:
                plane.url = f"https://{urlsplit(address).netloc}"
                yield server
        finally:
            server.kill()


def test_the_lease_is_kept_and_a_run_finished_while_an_api_server_stands_still(
    plane: ControlPlane,
    other: Server,
    tmp_path: Path,
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """It takes connections and answers none; the operator goes on by the other one."""
    etcd = etcd_cluster_factory()
    connect(plane, "work", etcd)
    path = f"/apis/coordination.k8s.io/v1/namespaces/default/leases/{LEASE}"

    def renewed() -> datetime:
        return datetime.fromisoformat(plane.api.request("GET", path)["spec"]["renewTime"])

    # A kubeconfig that was made before leads to the first one.
    kubeconfig = plane.kubeconfig("operator")
    assert plane.url in kubeconfig.read_text()
    with OperatorProcess(tmp_path, plane, kubeconfig=kubeconfig, **LEASE_TIMING) as operator:
        operator.wait_leading()
        other.pause()
        since = renewed()
        ask(plane, "work")
        # kopf notices a watch that has gone silent after 70 s.
        until(lambda: phase_of(plane, "work") in ("Complete", "Failed"), "over", 240)
        assert phase_of(plane, "work") == "Complete"
        assert defragmentations(etcd) == [1, 1, 1]
        until(lambda: renewed() - since > timedelta(seconds=20), "renewed again and again")
        assert plane.api.request("GET", path)["spec"]["leaseTransitions"] == 0
        assert operator.probe("healthz") == 200
        assert operator.complaints() == []
