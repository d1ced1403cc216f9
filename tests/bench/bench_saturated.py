"""A saturated node: `python -m tests.bench.bench_saturated [SCENE[:CORES] …]`, as root.

Busy Pods request all CPU that the control plane and the chart leave. An idle control plane does not use what it
requests, so the node is limited to CORES, by default one.
A scene ends at a restart.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from scripts.distribution import image
from tests.bench.page import table
from tests.controlplane.processes import wait_until
from tests.node import kubeadm, machine
from tests.node.image import write_archive
from tests.node.machine import CGROUPS, has_cgroup_v2
from tests.node.node import Node, is_ready
from tests.node.steps import MIB, NAMESPACE, WHERE, protect, replicas, restarts

_CHART = "deploy/chart/etcdmaint"
SCENES = {
    "defaults": [_CHART],
    "short-probes": ["tests/compat/charts/bff9b086.tgz", f"--set=image.tag={image.version()}"],
}
HEAD = (
    *("Scene", "Request", "Busy Pods' request", "Cores that the node got", "Load"),
    *("Ready s", "Connected s", "Rescue s", "Restarts", "Failed connect Pods"),
)
_BUSY = "localhost/busy:1"


def group(controller):
    return CGROUPS / ("" if has_cgroup_v2() else controller) / f"etcdmaint-node-{os.getpid()}"


def cpu_seconds():
    if has_cgroup_v2():
        return int((group("cpu") / "cpu.stat").read_text().split()[1]) / 1e6
    return int((group("cpuacct") / "cpuacct.usage").read_text()) / 1e9


def saturate(node, spare, allowed):
    """Leave so many millicores unrequested. Returns what the busy Pods request."""
    needed = re.findall(r"(/\S+) \(0x", subprocess.check_output(["ldd", "/bin/sh"], text=True))
    files = {each[1:]: Path(each) for each in ("/bin/sh", *needed)}
    loop = {"Entrypoint": ["/bin/sh", "-c", "while :; do :; done"]}
    write_archive(node.folder / "busy.tar", _BUSY, files, loop)
    node.load_image(node.folder / "busy.tar")
    cores = int(node.get("node", kubeadm.NODE)["status"]["allocatable"]["cpu"])
    manifests = (json.loads(each.read_text()) for each in node.configuration.glob("manifests/*"))
    requests = (each["spec"]["containers"][0]["resources"]["requests"] for each in manifests)
    rest = cores * 1000 - spare - sum(int(each["cpu"].removesuffix("m")) for each in requests)
    resources = {"requests": {"cpu": f"{rest // cores}m"}}
    spec = {"containers": [{"name": "busy", "image": _BUSY, "resources": resources}]}
    node.run("kubectl", "wait", "--for=create", "--timeout=100s", "serviceaccount/default")
    for number in range(cores):
        metadata = {"name": f"busy-{number}"}
        node.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
    node.run("kubectl", "wait", "--for=condition=Ready", "--timeout=100s", "pods", "--all")
    limit = group("cpu") / ("cpu.max" if has_cgroup_v2() else "cpu.cfs_quota_us")
    limit.write_text(str(round(allowed * 100_000)))  # microseconds in each tenth of a second
    return rest


def job(node):
    return node.get("jobs", WHERE)["items"][0]["status"]


def play(node):
    """Seconds until both replicas are ready, until the Job has ended, and from NOSPACE to a write."""

    def took(holds, what):
        wait_until(lambda: holds() or any(restarts(node)), what, 700.0, pause=3.0)
        return "" if any(restarts(node)) else f"{time.monotonic() - began:.0f}"

    began = time.monotonic()
    ready = took(lambda: sum(map(is_ready, replicas(node))) == 2, "two ready replicas")
    connected = took(lambda: job(node).get("succeeded"), "the end of the Job")
    if not connected:
        return ready, "", ""
    protect(node, early=False, rescue=True)
    node.write_until_full()
    began = time.monotonic()
    rescued = took(lambda: not node.etcdctl("put", "a", "b", check=False).returncode, "a rescue")
    return ready, connected, rescued


def measure(node, chart, allowed):
    release = (
        "etcdmaint",
        *chart,
        f"--namespace={NAMESPACE}",
        "--set=connect.profile=kubeadm,connect.mode=protect",
    )
    rendered = node.run("helm", "template", *release, "--kube-version=1.34.0").stdout
    request = int(re.search(r"cpu: (\d+)m", rendered)[1])
    busy = saturate(node, 3 * request, allowed)  # two replicas and the Job
    node.run("helm", "install", *release, "--create-namespace")
    began, used = time.monotonic(), cpu_seconds()
    times = play(node)
    cores = (cpu_seconds() - used) / (time.monotonic() - began)
    cpu = (f"{request}m", f"{busy}m", f"{cores:.2f}", f"{os.getloadavg()[0]:.0f}")
    return [*cpu, *times, str(sum(restarts(node))), str(job(node).get("failed", 0))]


def main():
    if reason := machine.missing():
        print(reason)
        return
    archive = image.archive()
    print(table(HEAD, []), flush=True)
    for scene in sys.argv[1:] or SCENES:
        name, _, allowed = scene.partition(":")
        with (
            tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder,
            Node(Path(folder), [f"--quota-backend-bytes={64 * MIB}"]) as node,
        ):
            node.run("ctr", "--namespace=k8s.io", "images", "import", str(archive), timeout=600.0)
            cells = measure(node, SCENES[name], float(allowed or 1))
            print("|", " | ".join([scene, *cells]), "|", flush=True)


if __name__ == "__main__":
    main()
