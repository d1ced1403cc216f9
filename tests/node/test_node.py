"""etcdmaint as its users run it: the image, the chart, a kubelet, and the etcd of the API server itself.

One story on one node: installed, connected, a run, a slow disk, a member that its kubelet kills,
upgraded from the chart before, unprepared. The tests run in the order in which they stand here.
"""

from __future__ import annotations

import base64
import json
import re
import subprocess
import textwrap
from pathlib import Path
from typing import Any

import pytest
import yaml

from etcdmaint.compression.frame import is_framed
from tests.cluster.storing import WIDGETS
from tests.controlplane.processes import wait_until
from tests.node import compression, kubeadm
from tests.node.guide import commands
from tests.node.node import ROOT, CommandFailed, Node, is_ready, operator_image

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]

CHART = ROOT / "deploy" / "chart" / "etcdmaint"
BEFORE = Path(__file__).with_name("chart-before.tgz")
"""The chart that users upgrade from, packed by helm; a release replaces it."""
NAMESPACE = "etcdmaint"
CONNECTION = {"kind": "EtcdConnection", "name": "kube-etcd"}
WHERE = "--namespace=kube-system"
MIB = 1 << 20
DIAGNOSE_PAGE = ROOT / "docs" / "how-to" / "diagnose.md"
GATEWAY_PAGE = ROOT / "docs" / "how-to" / "compress-with-a-gateway.md"
WIDGET: dict[str, Any] = {
    "apiVersion": "example.com/v1",
    "kind": "Widget",
    "metadata": {"name": "large", "namespace": "default"},
}


@pytest.fixture(scope="module")
def prepared(node: Node) -> Node:
    """The node with the operator's image, and a namespace that takes only restricted Pods."""
    node.load_image(operator_image())
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    node.apply(
        {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE, "labels": labels}}
    )
    return node


def replicas(node: Node) -> list[dict[str, Any]]:
    """The operator's Pods."""
    selector = "--selector=app.kubernetes.io/name=etcdmaint"
    return list(node.get("pods", f"--namespace={NAMESPACE}", selector)["items"])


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

    status: dict[str, Any] = wait_until(ended, f"the end of {name}", 300.0)
    return status


def asked(node: Node, kind: str, name: str) -> dict[str, Any] | None:
    """An object of namespace kube-system; None while it is not there, or its API server stands still."""
    try:
        return dict(node.get(kind, WHERE, name))
    except (CommandFailed, subprocess.TimeoutExpired):
        return None


def rows(status: dict[str, Any]) -> dict[str, tuple[str, str]]:
    """Outcome and reason of each member."""
    return {
        row["name"]: (row["outcome"], row.get("reason", "")) for row in status.get("members", ())
    }


@pytest.fixture(scope="module")
def installed(prepared: Node) -> Node:
    """The node with the chart, as the guide installs it: with default values."""
    prepared.follow("Install")
    return prepared


@pytest.fixture(scope="module")
def connected(installed: Node) -> Node:
    """The operator knows the etcd behind the API server, and that etcd has something to give back."""
    said = installed.follow("Connect")
    assert all(f"etcd-{index} " in said for index in range(3))
    installed.fill(live=40 * MIB, deleted=100 * MIB)
    return installed


@pytest.fixture(scope="module")
def fragile(connected: Node) -> Node:
    """Member etcd-2 has a liveness probe that gives it up after seconds; it leads, and so comes last."""
    manifest = kubeadm.etcd(2, connected.programs, connected.data, kubeadm.FRAGILE)
    kubeadm.write_manifest(connected.configuration, manifest)

    def replaced() -> bool:
        pod = asked(connected, "pod", f"etcd-2-{kubeadm.NODE}")
        if pod is None:
            return False
        probe = pod["spec"]["containers"][0]["livenessProbe"]
        return probe["failureThreshold"] == kubeadm.FRAGILE.failure_threshold and is_ready(pod)

    wait_until(replaced, "etcd-2 has its new probe", 120.0)
    lead(connected, "etcd-2")
    return connected


def test_the_chart_works_with_default_values(installed: Node) -> None:
    """Both replicas are Ready and stay so, in a namespace with Pod Security `restricted`."""
    assert [is_ready(pod) for pod in replicas(installed)] == [True, True]
    assert restarts(installed) == [0, 0]


def test_connect_finds_the_etcd_of_a_control_plane_host(connected: Node) -> None:
    """No address and no file is named. What the guide's Job has made is found unchanged on the host."""
    status = connected.get("etcdconnection", WHERE, "kube-etcd")["status"]
    assert len(status["members"]) == 3
    assert status["clientCertificateExpires"]
    again = connected.run("etcdmaint", "connect", "--profile=kubeadm").stdout
    assert again.count("unchanged") == 3, again


def test_a_run_defragments_the_etcd_behind_the_api_server(connected: Node) -> None:
    """Each member's API server stands still in its turn, and the operator finishes all the same."""
    connected.follow("Defragment")
    status = connected.get("edf", WHERE, "first")["status"]
    assert set(rows(status).values()) == {("Defragmented", "")}
    assert status["reclaimedBytes"] > 200 * MIB
    assert restarts(connected) == [0, 0]


def test_the_log_of_a_healthy_operator_has_no_warning(connected: Node) -> None:
    """Nothing is said of kinds that are not installed, such as EtcdCluster."""
    # An API server that has just got a CRD asks for a second's patience.
    told = [
        line for line in logs(connected) if "storage is (re)initializing" not in line["message"]
    ]
    assert [line for line in told if line["level"] != "info"] == []


def test_the_page_about_diagnosis_works_on_a_control_plane_host(node: Node) -> None:
    """Word for word and without a flag: etcd, its certificates and the API server are found."""
    page = DIAGNOSE_PAGE.read_text()
    assert "# etcdmaint diagnose\n" in page
    said = node.run("etcdmaint", "diagnose").stdout
    assert re.match("WORKS|AT RISK|BUSY", said), said
    assert "leases.coordination.k8s.io" in node.follow("Who writes so much?", page)
    events = [
        {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": f"pod.{number}", "namespace": "default"},
            "involvedObject": {"kind": "Pod", "namespace": "default", "name": "pod"},
            "source": {"component": "acme-scaler"},
        }
        for number in range(3)
    ]
    node.apply(*events)
    assert "3 of 3 events were deleted." in node.follow("Delete a million objects", page)


@pytest.fixture(scope="module")
def small(connected: Node) -> Node:
    """Every member of etcd has a quota of 192 MiB, a quarter of it in use."""
    connected.set_quota(192 * MIB)
    return connected


def test_the_policy_of_the_guide_acts_before_etcd_is_full(small: Node) -> None:
    """P21, P22: nobody asks for this run; the file exceeds 80 % of the quota."""
    before = {each["metadata"]["name"] for each in small.get("edf", WHERE)["items"]}
    small.fill(live=0, deleted=120 * MIB)

    def last_run() -> Any:
        status = (asked(small, "edfp", "kube-etcd") or {}).get("status", {})
        last = status.get("lastRun", {})
        over = last.get("phase") in ("Complete", "Failed")
        return last if over and last["name"] not in before else None

    last = wait_until(last_run, "a run of the policy", 300.0, pause=1.0)
    assert (last["phase"], last["cause"]) == ("Complete", "QuotaUsage")
    made = small.get("edf", WHERE, last["name"])
    assert made["status"]["reclaimedBytes"] > 100 * MIB


def test_the_command_that_the_alert_names_rescues_a_full_etcd_behind_the_api_server(
    small: Node,
) -> None:
    """C8, D64: no operator can help there, since it cannot renew its Lease."""
    small.write_until_full()
    write = ("kubectl", "create", "configmap", "--namespace=default")
    refused = small.run(*write, "refused", check=False)
    assert "database space exceeded" in refused.stderr
    done = small.run("etcdmaint", "rescue", "--profile", "kubeadm", "--yes", timeout=300.0)
    assert small.etcdctl("alarm", "list").stdout == "", done.stdout + done.stderr
    small.run(*write, "taken")
    status = run(small, "after-the-rescue", rule={"all": True})
    assert status["phase"] == "Complete", status


def test_gateways_compress_between_the_api_servers_and_their_etcd(small: Node) -> None:
    """G4, G20, G21, G23, G26: the page, word for word, on three control planes."""
    page, widget = GATEWAY_PAGE.read_text(), ("widget", "--namespace=default", "large")
    small.apply(yaml.safe_load(WIDGETS))
    wait_until(
        lambda: small.run("kubectl", "get", "widgets", check=False).returncode == 0, "widgets"
    )
    small.follow("1. Install the operator, and connect it", page)
    small.follow("2. Start a gateway on each control-plane host", page)
    manifests = small.configuration / "manifests"
    example = (manifests / "gateway.yaml").read_text()
    for index in (1, 2):
        # Its metrics have another port: three hosts have one name here.
        own = kubeadm.on_host(index, example).replace("2388", str(2388 - index))
        own = own.replace("name: etcd-gateway", f"name: etcd-gateway-{index}")
        (manifests / f"gateway-{index}.yaml").write_text(own)

    (verify,) = commands("3. Connect the API servers to it, and verify", page)
    log = small.folder / "log" / "enable.log"
    with log.open("w") as output, small.begin("sh", "-c", verify, output=output) as enabling:
        printed = re.compile("^- (--.*)$", re.MULTILINE)
        flags = wait_until(lambda: printed.findall(log.read_text()), "the flags", 120.0)
        small.connect_api_servers(flags)
        assert enabling.wait(300.0) == 0, log.read_text()
    small.apply({**WIDGET, "spec": {"text": "all work and no play " * 500}})
    assert not is_framed(stored(small))

    assert "values were compressed" in small.follow("4. Compress", page)
    assert is_framed(stored(small))
    assert small.get(*widget)["spec"]["text"].startswith("all work and no play")

    (disable,) = list(commands("Stop compressing", page))[:1]
    done = small.run("sh", "-c", f"{disable} --history=1s", stdin="y\n", timeout=600.0)
    assert "No value in etcd is compressed" in done.stdout
    assert not is_framed(stored(small))
    small.connect_api_servers()
    for name in ("gateway.yaml", "gateway-1.yaml", "gateway-2.yaml"):
        (manifests / name).unlink()
    assert small.get(*widget)["spec"]["text"].startswith("all work and no play")


@pytest.mark.timeout(1800)
def test_api_servers_of_1_38_compress_under_encryption_and_a_1_37_reads_all_afterwards(connected):
    """The page, word for word, on three control planes: in, smaller, out, and a downgrade."""
    node = connected
    compression.prepare(node)
    before, size = compression.contents(node), compression.stored_bytes(node)
    node.follow("1. Install the operator, and connect it", compression.PAGE)

    file = compression.file_bytes(node)
    said = compression.follow(node, "2. Compress")
    assert len(re.findall(r":6443 .* current", said)) == 3, said
    assert re.search(r"Complete +2/2", said), said
    assert "in portions" not in said
    assert compression.stored_bytes(node) < size / 2
    assert compression.file_bytes(node) < file - size / 2
    assert compression.contents(node) == before
    settings = re.search(r"```yaml\n(.*?)```", compression.PAGE, re.DOTALL)[1]
    assert textwrap.indent(settings, "   ") in said

    assert "no frame is left" in compression.follow(node, "Stop compressing")
    assert compression.stored_bytes(node) == size
    node.connect_api_servers(compression.ENCRYPTING)
    assert "v1.37" in node.run("kubectl", "get", "--raw=/version").stdout
    assert compression.contents(node) == before
    kinds = node.run("kubectl", "api-resources", "--verbs=list", "--output=name").stdout.split()
    node.run("kubectl", "get", ",".join(kinds), "--all-namespaces", "--output=name")


def stored(node: Node) -> bytes:
    """What etcd has of the widget."""
    key = "/registry/example.com/widgets/default/large"
    found = json.loads(node.etcdctl("get", key, "--write-out=json").stdout)
    return base64.b64decode(found["kvs"][0]["value"])


def test_a_turn_that_would_outlast_a_probe_is_not_begun(fragile: Node) -> None:
    """D25, D26: a slow disk is measured on the first members, and the fragile one is left alone."""
    for index in range(3):
        fragile.throttle(index, 6_000_000)
    status = run(fragile, "slow", rule={"all": True}, leaderTransfer="Never")
    assert status["phase"] == "Failed"
    assert rows(status)["etcd-2"] == ("Skipped", "TurnTooLong"), status
    assert fragile.restarts(2) == 0


def test_a_member_that_its_kubelet_killed_is_not_asked_again(fragile: Node) -> None:
    """D25, D34: maxTurn overrules the probe, the kubelet kills the member, and that was the last time."""
    for index, limit in enumerate((0, 0, 2_000_000)):
        fragile.throttle(index, limit)
    status = run(fragile, "killed", rule={"all": True}, maxTurn="10m")
    assert status["phase"] == "Failed"
    assert rows(status)["etcd-2"] == ("Failed", "MemberRestarted"), status
    assert fragile.restarts(2) == 1
    again = run(fragile, "again", rule={"all": True}, maxTurn="10m")
    assert rows(again)["etcd-2"] == ("Skipped", "MemberRestarted"), again
    assert fragile.restarts(2) == 1


def lead(node: Node, name: str) -> None:
    """Move the leadership of etcd to a member."""
    listed = node.etcdctl("member", "list").stdout.splitlines()
    member = next(line.split(", ")[0] for line in listed if f", {name}, " in line)

    def leads() -> bool:
        # A member that has just started may refuse.
        return node.etcdctl("move-leader", member, check=False).returncode == 0

    wait_until(leads, f"{name} leads", 60.0)


def test_uninstalling_takes_seconds_and_leaves_what_it_says(connected: Node) -> None:
    done = connected.run("helm", "uninstall", "etcdmaint", f"--namespace={NAMESPACE}", timeout=60.0)
    assert "uninstalled" in done.stdout
    kinds = "pod,deployment,role,rolebinding,clusterrole,clusterrolebinding"
    release = "--selector=app.kubernetes.io/instance=etcdmaint"
    assert connected.get(kinds, "--all-namespaces", release)["items"] == []
    # The CRDs and what people made of them stay.
    assert connected.get("etcdconnection", WHERE, "kube-etcd")["status"]


def test_the_chart_before_can_be_upgraded(connected: Node) -> None:
    """With its objects: the CRDs change under them."""
    image = ["--set=image.registry=ghcr.io", "--set=image.repository=etcdmaint/etcdmaint"]
    where = f"--namespace={NAMESPACE}"
    connected.run("helm", "uninstall", "etcdmaint", where, "--ignore-not-found")
    connected.run("helm", "install", "etcdmaint", str(BEFORE), where, *image)
    connected.run("helm", "upgrade", "etcdmaint", str(CHART), where, "--wait", "--timeout=3m")
    status = run(connected, "upgraded", rule={"freeSpaceAbove": "20Mi"})
    assert status["phase"] == "Complete", status
