"""What a user meets on a real node: `python -m tests.bench.bench_node`, as root.

Seconds from `helm install` to two ready replicas and to the end of the first run that the guide's policy makes,
what a replica holds in memory, and a run on the etcd behind the API server beside `etcdctl defrag --cluster` on
the same data.
"""

import shutil
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from scripts.distribution import image
from tests.controlplane.processes import wait_until
from tests.node import machine
from tests.node.machine import CGROUPS
from tests.node.node import Node
from tests.node.steps import install_imported

from .page import table

LIVE, DELETED = 100 << 20, 350 << 20
"""Bytes a member."""
RUN = """
apiVersion: etcd-operator.cozystack.io/v1alpha2
kind: EtcdDefrag
metadata: {name: bench, namespace: kube-system}
spec: {clusterRef: {kind: EtcdConnection, name: kube-etcd}}
"""


def seconds(work: Callable[[], object]) -> float:
    """How long it takes."""
    began = time.monotonic()
    work()
    return time.monotonic() - began


def memory(node: Node) -> list[float]:
    """MiB that each replica holds, as `kubectl top` counts: without file pages that nobody uses."""
    found = []
    selector = "--selector=app.kubernetes.io/name=etcdmaint"
    for pod in node.get("pods", "--namespace=etcdmaint", selector)["items"]:
        container = pod["status"]["containerStatuses"][0]["containerID"].partition("//")[2]
        (group,) = (CGROUPS / "memory").glob(f"etcdmaint-node-*/**/{container}")
        counted = dict(line.split() for line in (group / "memory.stat").read_text().splitlines())
        used = int((group / "memory.usage_in_bytes").read_text())
        found.append((used - int(counted["total_inactive_file"])) / (1 << 20))
    return sorted(found)


def defragment(node: Node) -> None:
    """One EtcdDefrag, from `kubectl apply` to its end."""
    node.run("kubectl", "apply", "--filename=-", stdin=RUN)
    done = "--for=condition=Complete"
    node.run(
        "kubectl", "wait", "--namespace=kube-system", done, "--timeout=5m", "edf/bench", timeout=400
    )


def succeeded(node: Node) -> bool:
    """Whether the policy has had a successful run."""
    policy = node.get("edfp", "--namespace=kube-system", "kube-etcd")
    return "lastSuccessfulTime" in policy.get("status", {})


def main() -> int:
    """Measure once and print the tables."""
    if reason := machine.missing():
        print(reason)
        return 0
    folder = Path(tempfile.mkdtemp(prefix="etcdmaint-bench-"))
    try:
        with Node(folder) as node:
            node.load_image(image.archive())
            # Over 80 % of the quota: what the policy of the guide waits for.
            node.set_quota(192 << 20)
            node.fill(live=40 << 20, deleted=125 << 20)
            began = time.monotonic()
            ready = seconds(lambda: install_imported(node))
            node.follow("Connect")
            wait_until(lambda: succeeded(node), "the policy's first run", 600.0, pause=0.2)
            first = time.monotonic() - began
            node.set_quota(2 << 30)
            idle = memory(node)
            node.fill(live=LIVE, deleted=DELETED)
            ours = seconds(lambda: defragment(node))
            after = memory(node)
            node.fill(live=LIVE, deleted=DELETED)
            theirs = seconds(
                lambda: node.etcdctl("--command-timeout=5m", "defrag", "--cluster", timeout=400)
            )
        told = [f"{low:.0f} and {high:.0f}" for low, high in (idle, after)]
        head = (
            "helm install to both Ready s",
            "… to the end of the policy's first run s",
            "MiB of the replicas at rest",
            "… after a run",
        )
        print(table(head, [(f"{ready:.1f}", f"{first:.1f}", *told)]))
        print()
        head = ("etcdmaint s", "etcdctl defrag --cluster s", "ratio")
        print(table(head, [(f"{ours:.1f}", f"{theirs:.1f}", f"{ours / theirs:.2f}")]))
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
