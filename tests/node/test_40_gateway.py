"""docs/how-to/compress-with-a-gateway.md on three control planes."""

import base64
import json
import re
from typing import Any

import pytest
import yaml

from etcdmaint.compression.frame import is_framed
from tests.cluster.storing import WIDGETS
from tests.controlplane.processes import wait_until
from tests.node import kubeadm
from tests.node.guide import commands
from tests.node.node import ROOT, CommandFailed, Node, is_ready
from tests.node.steps import asked, wait_for_rollout

pytestmark = [pytest.mark.node, pytest.mark.timeout(1200)]

GATEWAY_PAGE = ROOT / "docs" / "how-to" / "compress-with-a-gateway.md"
EXAMPLE = ROOT / "examples" / "gateway.yaml"
IMAGE = yaml.safe_load(EXAMPLE.read_text())["spec"]["containers"][0]["image"]
WIDGET: dict[str, Any] = {
    "apiVersion": "example.com/v1",
    "kind": "Widget",
    "metadata": {"name": "large", "namespace": "default"},
}


def stored(node: Node) -> bytes:
    """What etcd has of the widget."""
    key = "/registry/example.com/widgets/default/large"
    found = json.loads(node.etcdctl("get", key, "--write-out=json").stdout)
    return base64.b64decode(found["kvs"][0]["value"])


def follow_on_host(node, index, section, tag=""):
    """Run a section for the second or third host, optionally with another tag of the image."""
    # Its metrics have another port: three hosts have one name here.
    own = kubeadm.on_host(index, EXAMPLE.read_text()).replace("2388", str(2388 - index))
    own = own.replace("name: etcd-gateway", f"name: etcd-gateway-{index}")
    (file := node.folder / f"gateway-{index}.yaml").write_text(own.replace(IMAGE, IMAGE + tag))
    node.follow(section, GATEWAY_PAGE.read_text().replace("examples/gateway.yaml", str(file)))


def pod_when(node, name, holds):
    def found():
        pod = asked(node, "pod", f"{name}-{kubeadm.NODE}")
        return pod if pod and holds(pod) else None

    return wait_until(found, f"a change of {name}", 180.0, pause=0.5)


def read_at(node, index):
    server = f"--server=https://{kubeadm.ADDRESSES[index]}:6443"
    path = "--raw=/apis/example.com/v1/namespaces/default/widgets/large"
    wait_until(
        lambda: (
            "all work and no play" in node.run("kubectl", server, "get", path, check=False).stdout
        ),
        f"API server {index} reads the widget",
        180.0,
        pause=0.5,
    )


def join_and_upgrade(node, flags):
    """The third host is left as `kubeadm join` leaves it, which is not run. The second gets a new gateway."""
    joined = kubeadm.api_server(2, node.programs, [kubeadm.on_host(2, flag) for flag in flags])
    joined["metadata"]["labels"]["joined"] = "true"
    (node.configuration / "manifests" / "gateway-2.yaml").unlink()
    kubeadm.write_manifest(node.configuration, joined)

    before = pod_when(node, "kube-apiserver-1", is_ready)["status"]["containerStatuses"][0]
    with pytest.raises(CommandFailed):
        follow_on_host(node, 1, "Upgrade the gateways", "-next")
    assert "-next" not in (node.configuration / "manifests" / "gateway-1.yaml").read_text()
    node.run("ctr", "--namespace=k8s.io", "images", "tag", IMAGE, f"{IMAGE}-next")
    follow_on_host(node, 1, "Upgrade the gateways", "-next")

    name = pod_when(node, "kube-apiserver-2", lambda pod: "joined" in pod["metadata"]["labels"])[
        "metadata"
    ]["name"]
    symptom = "dial tcp 127.0.0.1:2389: connect: connection refused"
    assert symptom in (ROOT / "docs" / "runbooks" / "Compression.md").read_text()
    log = ("kubectl", "logs", "--namespace=kube-system", name)
    wait_until(
        lambda: kubeadm.on_host(2, symptom) in node.run(*log, check=False).stdout,
        "the symptom",
        120.0,
        pause=0.5,
    )
    follow_on_host(node, 2, "Add a control-plane host")

    node.apply({**WIDGET, "spec": {"text": "all work and no play " * 600}})
    assert is_framed(stored(node))
    said = node.run("etcdmaint", "gateway", "status", check=False).stdout
    assert re.findall("^- (--.*)$", said, re.MULTILINE) == flags, said
    assert "1 of widgets.example.com" in said
    pod_when(node, "etcd-gateway-1", lambda pod: is_ready(pod) and "-next" in str(pod["spec"]))
    read_at(node, 1)
    after = pod_when(node, "kube-apiserver-1", is_ready)["status"]["containerStatuses"][0]
    assert after["containerID"] == before["containerID"]
    read_at(node, 2)


def test_gateways_compress_between_the_api_servers_and_their_etcd(installed: Node) -> None:
    """The page, word for word, on three control planes."""
    node = installed
    page, widget = GATEWAY_PAGE.read_text(), ("widget", "--namespace=default", "large")
    node.apply(yaml.safe_load(WIDGETS))
    wait_until(
        lambda: node.run("kubectl", "get", "widgets", check=False).returncode == 0, "widgets"
    )
    node.follow("1. Install the operator, and connect it", page)
    # Three gateways and four replicas request more than two cores have left: one would be evicted.
    wait_for_rollout(node)
    node.follow("2. Start a gateway on each control-plane host", page)
    manifests = node.configuration / "manifests"
    for index in (1, 2):
        follow_on_host(node, index, "2. Start a gateway on each control-plane host")

    (verify,) = commands("3. Connect the API servers to it, and verify", page)
    log = node.folder / "log" / "enable.log"
    with log.open("w") as output, node.begin("sh", "-c", verify, output=output) as enabling:
        wait_until(lambda: "\n3. set them" in log.read_text(), "the step after the flags", 120.0)
        flags = re.findall("^- (--.*)$", log.read_text(), re.MULTILINE)
        assert flags, log.read_text()
        node.connect_api_servers(flags)
        assert enabling.wait(300.0) == 0, log.read_text()
    node.apply({**WIDGET, "spec": {"text": "all work and no play " * 500}})
    assert not is_framed(stored(node))

    assert re.search("(value was|values were) compressed", node.follow("4. Compress", page))
    assert is_framed(stored(node))
    assert node.get(*widget)["spec"]["text"].startswith("all work and no play")
    join_and_upgrade(node, flags)

    (disable,) = list(commands("Stop compressing", page))[:1]
    done = node.run("sh", "-c", f"{disable} --history=1s", stdin="y\n", timeout=600.0)
    assert "No value in etcd is compressed" in done.stdout
    assert not is_framed(stored(node))
    node.connect_api_servers()
    for name in ("gateway.yaml", "gateway-1.yaml", "gateway-2.yaml"):
        (manifests / name).unlink()
    assert node.get(*widget)["spec"]["text"].startswith("all work and no play")
