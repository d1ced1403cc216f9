"""Runs the command of the chart's Deployment as a process, since a local control plane has no node."""

import os
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import yaml

from tests.cluster.chart import ROOT, helm, of_kind, wait_bound
from tests.cluster.objects import CRDS
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server
from tests.nameless import NAMELESS


class Replica(Server):
    """The operator container of one Pod."""

    def __init__(
        self, pod: str, flags: list[str], folder: Path, kubeconfig: Path, namespace: str = "sys"
    ) -> None:
        self.ports = Ports()
        self.port = self.ports.take()
        local = [flag for flag in flags if not flag.startswith("--listen-address=")]
        command = [*NAMELESS, "etcdmaint", *local]
        environment = {
            **os.environ,
            "PYTHONPATH": str(ROOT),
            "KUBECONFIG": str(kubeconfig),
            "POD_NAME": pod,
            "POD_NAMESPACE": namespace,
        }
        arguments = [*command, f"--listen-address=127.0.0.1:{self.port}"]
        super().__init__(pod, arguments, folder / f"{pod}.log", environment)

    def get(self, path: str) -> tuple[int, str]:
        """Status and text of a GET; status 0 when nobody answers."""
        try:
            with urllib.request.urlopen(
                f"http://127.0.0.1:{self.port}{path}", timeout=30
            ) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()
        except OSError:
            return 0, ""

    def leads(self) -> bool:
        return sample(self.get("/metrics")[1], "leader_election_master_status") == 1

    def end(self) -> None:
        self.kill()
        self.ports.close()


def sample(text: str, name: str, *labels: str) -> float | None:
    """The sum of the samples of that name with these labels; None where there is none."""
    lines = [line for line in text.splitlines() if line.partition(" ")[0].partition("{")[0] == name]
    values = [
        float(line.rpartition(" ")[2]) for line in lines if all(each in line for each in labels)
    ]
    return sum(values) if values else None


@contextmanager
def replica_of(
    plane: ControlPlane, folder: Path, release: str, namespace: str
) -> Iterator[Replica]:
    """Start one replica of an installed release, with its arguments and account. It may not lead yet."""
    get = ("get", "manifest", release, f"--namespace={namespace}")
    installed = helm(*get, folder=folder, kubeconfig=plane.kubeconfig()).stdout
    manifests = list(filter(None, yaml.load_all(installed, yaml.CSafeLoader)))
    (deployment,) = of_kind(manifests, "Deployment")
    pod = deployment["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    account = pod["serviceAccountName"]
    for crd in CRDS:
        plane.wait_established(crd)
    wait_bound(plane, manifests, account)
    groups = ["system:serviceaccounts", f"system:serviceaccounts:{namespace}"]
    kubeconfig = plane.kubeconfig(f"system:serviceaccount:{namespace}:{account}", groups)
    replica = Replica("operator", container["args"], folder, kubeconfig, namespace)
    try:
        yield replica.start()
    finally:
        replica.end()
