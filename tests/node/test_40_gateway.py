"""docs/how-to/compress-with-a-gateway.md on three control planes."""

from __future__ import annotations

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
from tests.node.node import ROOT, Node

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]

GATEWAY_PAGE = ROOT / "docs" / "how-to" / "compress-with-a-gateway.md"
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
