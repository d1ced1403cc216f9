"""Starts what the demo works on: etcd, kube-apiserver, the chart's operator, and some objects."""

import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from http import HTTPStatus
from pathlib import Path
from typing import Any

from scripts.demo.story import MIB, mebibytes, say, step
from tests.bench.bench_compression_objects import Objects
from tests.cluster.chart import CHART, ROOT, helm_command, helm_environment
from tests.cluster.objects import condition, connect, path_of
from tests.cluster.replicas import Replica, replica_of
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.kubeapi import ApiError
from tests.etcd.gateways import GatewayProcess

RELEASES = ("1.34", "1.38")
QUOTA = 64 * MIB
CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
# Not a speed: only a demo that is stuck takes this long for one step.
STEP_LIMIT_SECONDS = 180.0

_OBJECTS, _OBJECT_BYTES = 300, 25_000
_RELEASE = "etcdmaint"
_BRAKE_CRD = "etcdbrakes.etcdmaint.io"
# On a real cluster, the chart's Job measures these. The demo has no node on which a Job could run.
_SIZES = {"volumeSize": "2Gi", "memorySize": "2Gi"}
# The examples' objects are in the namespace default. There is no kube-controller-manager that could carry
# out a StorageVersionMigration, so the command line rewrites the objects.
_VALUES = (
    "features.storageCompression=true,controlPlaneNamespaces={default},compression.migrationObject=,"
    "brake.runawayWriters=true,crds.etcdBrake.install=false"
)


@dataclass(frozen=True, slots=True)
class Cluster:
    """The running parts. `objects` has the data of the ConfigMaps as they were created, by name."""

    folder: Path
    etcd: EtcdCluster
    plane: ControlPlane
    operator: Replica
    has_gateway: bool
    objects: dict[str, Any]

    def get(self, plural: str) -> dict[str, Any]:
        """Read the object `demo` of one of etcdmaint's kinds."""
        return self.plane.api.request("GET", path_of(plural, "default", "demo"))

    def wait(self, is_done: Callable[[], Any], what: str) -> Any:
        """Wait for the operator, and return the first true result. Raises NotReady."""

        def ask() -> Any:
            # The object may not exist yet, and the API server may be restarting.
            with suppress(ApiError, OSError):
                return is_done()

        return self.operator.wait_until(ask, what, STEP_LIMIT_SECONDS)

    def file_size(self) -> int:
        """Ask etcd for the size of its largest file, in bytes."""
        return max(member.status().db_size for member in self.etcd.members)

    def objects_are_intact(self) -> bool:
        """Whether the API server lists every ConfigMap with the data that it was created with."""
        listed = self.wait(lambda: self.plane.api.request("GET", CONFIG_MAPS), "listing ConfigMaps")
        data = {item["metadata"]["name"]: item.get("data") for item in listed["items"]}
        return all(data.get(name) == created for name, created in self.objects.items())

    @contextmanager
    def etcdmaint(self, *words: str) -> Iterator[subprocess.Popen[str]]:
        """Run a command on the EtcdConnection, at most until the block ends."""
        where = ("--connection=default/demo", f"--kubeconfig={self.plane.kubeconfig()}")
        with subprocess.Popen(
            [sys.executable, "-m", "etcdmaint", *words, *where],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            # The user's own variables lead to the user's own etcd.
            env={
                n: v for n, v in os.environ.items() if not n.startswith(("ETCDCTL_", "ETCDMAINT_"))
            },
        ) as process:
            try:
                yield process
            finally:
                process.kill()


def output_of(process: subprocess.Popen[str]) -> str:
    """Wait for a command, and return its standard output. Raises SubprocessError."""
    output, errors = process.communicate(timeout=STEP_LIMIT_SECONDS)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, process.args, output, errors)
    return output


@contextmanager
def running_cluster(folder: Path, kubernetes: str) -> Iterator[Cluster]:
    """Start everything below `folder`, and end it after the block."""
    has_gateway = kubernetes != "1.38"
    step(f"Kubernetes {kubernetes} on an etcd of three members, and the operator")
    with ExitStack() as stack:
        etcd = stack.enter_context(EtcdCluster(folder / "etcd", quota_backend_bytes=QUOTA))
        say(f"etcd {etcd.members[0].status().version} runs with a quota of {QUOTA // MIB} MiB.")
        urls = stack.enter_context(GatewayProcess(folder, etcd)).urls if has_gateway else ()
        plane = stack.enter_context(
            ControlPlane(
                folder / "kubernetes",
                etcd=etcd,
                etcd_urls=urls,
                program=f"kube-apiserver-{kubernetes}",
            )
        )
        version = plane.api.request("GET", "/version")["gitVersion"]
        through = ", through etcdmaint's gateway" if has_gateway else ""
        say(f"kube-apiserver {version} stores its objects there{through}.")
        _install_chart(plane, folder)
        operator = stack.enter_context(replica_of(plane, folder, _RELEASE, _RELEASE))
        say("The operator runs as a process, with the arguments and rights of the chart's Pod.")
        connect(
            plane,
            "default",
            etcd,
            name="demo",
            kubernetesStorage={},
            quotaProtection={"rescue": True},
            **_SIZES,
        )
        cluster = Cluster(folder, etcd, plane, operator, has_gateway, _create_objects(plane))
        cluster.wait(
            lambda: condition(cluster.get("etcdconnections"), "Protected").get("status") == "True",
            "protecting etcd",
        )
        say(
            f"The EtcdConnection is Protected. etcd holds {len(cluster.objects)} ConfigMaps, in a file "
            f"of {mebibytes(cluster.file_size())}."
        )
        yield cluster


def _install_chart(plane: ControlPlane, folder: Path) -> None:
    # A policy that is installed together with its CRD denies nothing for up to half a minute.
    plane.apply(ROOT / "crds" / f"{_BRAKE_CRD}.yaml")
    plane.wait_established(_BRAKE_CRD)
    say(f"$ helm install {_RELEASE} deploy/chart/etcdmaint --set brake.runawayWriters=true ...")
    words = ("install", _RELEASE, str(CHART), f"--namespace={_RELEASE}", "--create-namespace")
    subprocess.run(
        helm_command(*words, f"--set={_VALUES}", kubeconfig=plane.kubeconfig()),
        check=True,
        capture_output=True,
        text=True,
        timeout=STEP_LIMIT_SECONDS,
        env=helm_environment(folder),
    )


def _create_objects(plane: ControlPlane) -> dict[str, Any]:
    """Create ConfigMaps whose names, digests and labels differ, so that they compress as real ones do."""
    objects = {}
    connection, headers = plane.api.connection()
    with closing(connection):
        for number in range(_OBJECTS):
            name = f"app-{number}"
            objects[name] = {"config.json": Objects(number).custom(_OBJECT_BYTES).decode()}
            body = {"metadata": {"name": name}, "data": objects[name]}
            connection.request("POST", CONFIG_MAPS, json.dumps(body).encode(), headers)
            answer = connection.getresponse()
            text = answer.read().decode()
            if answer.status != HTTPStatus.CREATED:
                raise ApiError(answer.status, text)
    return objects
