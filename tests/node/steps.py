"""What several stories ask of the node and of the operator on it."""

import json
import subprocess
import sys
from typing import Any

from tests.controlplane.processes import wait_until
from tests.node.node import CommandFailed, Node, is_ready

NAMESPACE = "etcdmaint"
CONNECTION = {"kind": "EtcdConnection", "name": "kube-etcd"}
WHERE = "--namespace=kube-system"
MIB = 1 << 20
QUOTA = 192 * MIB


def install_imported(node: Node) -> None:
    """Install the chart with its default image, which the node has imported, and wait for both replicas."""
    where = f"--namespace={NAMESPACE}"
    chart = (
        "etcdmaint",
        "deploy/chart/etcdmaint",
        "--set=connect.profile=kubeadm,connect.mode=protect",
    )
    node.run("helm", "install", *chart, where, "--create-namespace")
    node.run("kubectl", "rollout", "status", where, "deployment/etcdmaint", timeout=600.0)


def replicas(node: Node) -> list[dict[str, Any]]:
    """The operator's Pods."""
    selector = "--selector=app.kubernetes.io/name=etcdmaint"
    return list(node.get("pods", f"--namespace={NAMESPACE}", selector)["items"])


def wait_for_rollout(node: Node) -> None:
    """Wait until both new replicas are ready, and the old ones are gone."""
    where = f"--namespace={NAMESPACE}"
    node.run("kubectl", "rollout", "status", where, "deployment/etcdmaint", timeout=400.0)
    wait_until(
        lambda: [is_ready(pod) for pod in replicas(node)] == [True, True],
        "only the new replicas are left",
        120.0,
        pause=1.0,
    )


def restarts(node: Node) -> list[int]:
    """How often each replica's container was restarted."""
    return [
        status["restartCount"]
        for pod in replicas(node)
        for status in pod["status"].get("containerStatuses", ())
    ]


def logs(node: Node) -> list[dict[str, Any]]:
    """Every line that the replicas have logged."""
    lines = []
    for pod in replicas(node):
        name = pod["metadata"]["name"]
        text = node.run("kubectl", "logs", f"--namespace={NAMESPACE}", name).stdout
        lines += [json.loads(line) for line in text.splitlines()]
    return lines


def run(node: Node, name: str, **spec: Any) -> dict[str, Any]:
    """Apply an EtcdDefrag, wait until it has ended, and give back its status."""
    node.apply(
        {
            "apiVersion": "etcd-operator.cozystack.io/v1alpha2",
            "kind": "EtcdDefrag",
            "metadata": {"name": name, "namespace": "kube-system"},
            "spec": {"clusterRef": CONNECTION, **spec},
        }
    )

    def ended() -> Any:
        status = (asked(node, "edf", name) or {}).get("status", {})
        return status if status.get("phase") in ("Complete", "Failed") else None

    status: dict[str, Any] = wait_until(ended, f"the end of {name}", 300.0, pause=1.0)
    return status


def asked(node: Node, kind: str, name: str) -> dict[str, Any] | None:
    """An object of namespace kube-system; None while it is not there, or its API server stands still."""
    try:
        return dict(node.get(kind, WHERE, name))
    except CommandFailed, subprocess.TimeoutExpired:
        return None


def rows(status: dict[str, Any]) -> dict[str, tuple[str, str]]:
    """Outcome and reason of each member."""
    return {
        row["name"]: (row["outcome"], row.get("reason", "")) for row in status.get("members", ())
    }


def lead(node: Node, name: str) -> None:
    """Move the leadership of etcd to a member."""
    listed = node.etcdctl("member", "list").stdout.splitlines()
    member = next(line.split(", ")[0] for line in listed if f", {name}, " in line)

    def leads() -> bool:
        # A member that has just started may refuse.
        return node.etcdctl("move-leader", member, check=False).returncode == 0

    wait_until(leads, f"{name} leads", 60.0)


def rewrite(node: Node, rate: float, seconds: float, *more: str) -> dict[str, Any]:
    """Run tests/node/writer.py, and return what it saw."""
    command = (sys.executable, "-m", "tests.node.writer", str(rate), str(seconds), *more)
    return dict(json.loads(node.run(*command, timeout=seconds + 120).stdout))


def protect(node: Node, *, early: bool, rescue: bool) -> None:
    """Set the connection's quota protection, and wait until the operator has seen it."""
    patch = json.dumps({"spec": {"quotaProtection": {"earlyCompaction": early, "rescue": rescue}}})
    node.run("kubectl", "patch", WHERE, "ec", "kube-etcd", "--type=merge", f"--patch={patch}")

    def seen() -> bool:
        found = asked(node, "ec", "kube-etcd")
        return bool(
            found and found["status"]["observedGeneration"] == found["metadata"]["generation"]
        )

    wait_until(seen, "the operator has seen the change", 120.0, pause=1.0)


def incidents(node: Node, kind: str) -> list[dict[str, Any]]:
    """The connection's incidents of one type in which something was done."""
    found = (asked(node, "ec", "kube-etcd") or {}).get("status", {}).get("incidents", ())
    return [each for each in found if each["type"] == kind and "action" in each]
