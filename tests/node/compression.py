"""docs/how-to/compress.md on the node, with a terminal for each of its three control planes."""

import base64
import json
import time
from functools import partial

import yaml

from tests.cluster.compressing import PREFIXES, realistic
from tests.cluster.storing import WIDGETS
from tests.controlplane.processes import wait_until
from tests.node import kubeadm
from tests.node.guide import commands
from tests.node.node import ROOT
from tests.unit.compression.encryption.files import IDENTITY, document, entry, keyed

PAGE = (ROOT / "docs" / "how-to" / "compress.md").read_text()
ENCRYPTING = (
    "--etcd-servers=https://127.0.0.1:2379",
    f"--encryption-provider-config={kubeadm.PKI}/encryption.json",
)


def prepare(node):
    """Upgrade the control plane to 1.38 with encryption at rest, and store objects."""
    providers = [keyed("aescbc", "key"), IDENTITY]
    keys = document(entry(providers, "secrets", "configmaps", "widgets.example.com"))
    (node.configuration / "pki" / "encryption.json").write_bytes(keys)
    config = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "kubeadm-config", "namespace": "kube-system"},
        "data": {"ClusterConfiguration": "kind: ClusterConfiguration"},
    }
    node.apply(yaml.safe_load(WIDGETS), config)
    # The commands wait for the API servers' own compaction.
    node.connect_api_servers([*ENCRYPTING, "--etcd-compaction-interval=10s"], "1.38")
    node.apply(*(realistic(kind, number, 20_000) for kind in PREFIXES for number in range(100)))
    busy = {"metadata": {"name": "busy", "namespace": "kube-public"}}
    node.apply(*(realistic(kind, 0, 0) | busy for kind in PREFIXES))
    node.etcdctl("defrag", "--command-timeout=60s")


def follow(node, section):
    """Leave the first command of a section running, run the second on each host, and then the others."""
    first, install, *others = commands(section, PAGE)
    log, said = node.folder / "log" / "compression.log", ""
    with log.open("w") as output, node.begin(*_typed(0, first), output=output) as running:
        try:
            wait_until(lambda: install in log.read_text() or running.poll(), "the steps", 120.0)
            for index in range(len(kubeadm.ADDRESSES)):
                said += node.run(*_typed(index, install), timeout=700.0).stdout
                wanted = [each <= index for each in range(len(kubeadm.ADDRESSES))]
                wait_until(
                    partial(_reports, node, wanted), f"the status says {wanted}", 120.0, pause=1.0
                )
            wait_until(
                lambda: _write(node) or running.poll() is not None, "the end", 400.0, pause=2.0
            )
            assert running.returncode == 0
        except BaseException as error:
            running.kill()
            error.add_note(log.read_text())
            raise
    said = log.read_text() + said + "".join(node.run(*_typed(0, each)).stdout for each in others)
    print(said)
    return said


def _reports(node, wanted):
    """Whether the operator's Pod tells the API servers apart."""
    status = node.get("scconf", "--namespace=kube-system", "kube-etcd").get("status", {})
    # After a restart of the API servers, the operator reaches none until kube-proxy has caught up.
    return [each.get("current") for each in status.get("apiServers", ())] == wanted


def _write(node):
    """Without a write to its resource, a StorageVersionMigration waits a minute for a bookmark."""
    change = ("annotate", "--overwrite", "configmap/busy", "widget/busy", f"at={time.time()}")
    node.run("kubectl", "--namespace=kube-public", *change, check=False)


def _typed(index, command):
    """The three hosts share one folder of manifests here."""
    manifest = f"/etc/kubernetes/manifests/kube-apiserver-{index}.yaml".replace("-0", "")
    return "env", f"ETCDMAINT_APISERVER_MANIFEST={manifest}", "sh", "-c", f"echo y | {command}"


def contents(node):
    items = node.get("configmaps,widgets", "--namespace=default")["items"]
    return [each | {"metadata": each["metadata"] | {"resourceVersion": ""}} for each in items]


def stored_bytes(node):
    """The size in etcd of the objects of `prepare`, all of which must be encrypted."""
    values = []
    for prefix in ("/registry/configmaps/default/o", "/registry/example.com/widgets/default/o"):
        found = json.loads(node.etcdctl("get", prefix, "--prefix", "--write-out=json").stdout)
        values += [base64.b64decode(kv["value"]) for kv in found["kvs"]]
    assert all(value.startswith(b"k8s:enc:aescbc:") for value in values)
    return sum(map(len, values))


def file_bytes(node):
    members = json.loads(node.etcdctl("endpoint", "status", "--write-out=json").stdout)
    return max(each["Status"]["dbSize"] for each in members)
