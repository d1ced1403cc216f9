"""A namespace is deleted from a real API server that encrypts and compresses, and comes back from an export."""

import copy
import json
import random
from pathlib import Path

import pytest
import yaml

from etcdmaint.compression.policy import convert
from etcdmaint.objects.yaml_form import to_yaml
from tests.cluster.draft_policy import DRAFT
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.processes import wait_until
from tests.unit.cli.commandline import CommandLine
from tests.unit.cli.decoding import CONFIG

pytestmark = [pytest.mark.cluster, pytest.mark.platform]

SHOP = (Path(__file__).parents[1] / "shop.yaml").read_text()
CONTROLLERS = "deployment,replicaset,endpoint,endpointslice,pvc-protection,root-ca-cert-publisher"
CART = """
apiVersion: example.com/v1
kind: Cart
metadata: {name: first}
spec: {owner: "n", total: 1.5}
status: {paid: false}
"""


def tricky_strings():
    chance = random.Random(1)
    words = [
        "y",
        "N",
        "on",
        "~",
        "null",
        "1e3",
        "089",
        "0o7",
        "0X1f",
        "0b-1",
        "1_0",
        "+.5",
        "1.",
        ".inf",
        ".NaN",
        "1:30",
        "2001-1-1",
        "<<",
        "=",
        "---",
        "é",
    ]
    words += ["", "a\n---\nb\n", " a\nb", "a\n\n", "a\r\n", "\ta\n", "\U0001f600 " * 80]
    for letters in ("0189+-._eExXob", "a \n\t#:-'\"\\\x85"):
        words += ["".join(chance.choices(letters, k=chance.randint(1, 5))) for _ in range(400)]
    return {str(number): word for number, word in enumerate(words)} | {"y": "a\n\n"}


@pytest.fixture
def plane(tmp_path):
    (keys := tmp_path / "keys.yaml").write_text(CONFIG)
    (policy := tmp_path / "policy.yaml").write_bytes(convert(DRAFT.encode()))
    plane = ControlPlane(
        tmp_path / "plane",
        program="kube-apiserver-1.38",
        controllers=True,
        encryption_config=keys,
        extra_arguments=[
            "--min-compatibility-version=1.38",
            f"--storage-compression-config={policy}",
        ],
    )
    plane._controllers.arguments.append(f"--controllers={CONTROLLERS}")
    with plane:
        yield plane


def as_stored(item):
    """The object without what the API server adds when it reads it."""
    item = copy.deepcopy(item)
    del item["metadata"]["resourceVersion"]
    for template in item.get("spec", {}).get("volumeClaimTemplates", ()):
        del template["apiVersion"], template["kind"]
    if item["kind"] == "PersistentVolumeClaim":
        del item["status"]["phase"]
    if item["kind"] == "Job":
        del item["metadata"]["labels"]
    return item


def comparable(item):
    """The object without what must differ once it is created again."""
    item = json.loads(json.dumps(item).replace(item["metadata"]["uid"], "UID"))
    meta = item["metadata"]
    for name in ("creationTimestamp", "resourceVersion", "managedFields", "generation"):
        meta.pop(name, None)
    meta.setdefault("annotations", {}).pop("kubectl.kubernetes.io/last-applied-configuration", None)
    if item["kind"] != "Cart":
        item.pop("status", None)
    if (item["kind"], meta["name"]) == ("Service", "web"):
        del (
            item["spec"]["clusterIP"],
            item["spec"]["clusterIPs"],
            item["spec"]["ports"][1]["nodePort"],
        )
    return item


def test_a_deleted_namespace_comes_back_as_it_was(plane, tmp_path, capsys, monkeypatch):
    etcdmaint = CommandLine(capsys, monkeypatch)
    live, snapshot = f"--endpoints={plane.etcd.client_urls[0]}", tmp_path / "snapshot.db"
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings"}}
    application = f"{SHOP}---{CART}{to_yaml(settings)}"

    def storage(*arguments):
        said = etcdmaint("storage", *arguments, f"--encryption-config={tmp_path}/keys.yaml")
        assert said.code == 0, said.err
        return said

    def kubectl(*arguments, stdin=None):
        done = plane.kubectl("-n", "shop", *arguments, stdin=stdin, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def settled():
        deployment = "/apis/apps/v1/namespaces/shop/deployments/web"
        wait_until(
            lambda: plane.api.request("GET", deployment)["status"].get("replicas") == 2,
            "two Pods",
            60,
        )
        listed = kubectl("get", "-f-", "-ojson", "--show-managed-fields", stdin=application)
        return json.loads(listed)["items"]

    def saved():
        items = settled()
        plane.etcd.etcdctl("snapshot", "save", str(snapshot))
        return settled() == items and items

    kubectl("apply", "-f-", stdin=SHOP)
    plane.wait_established("carts.example.com")
    kubectl("create", "-f-", stdin=CART)
    plane.api.request(
        "POST", "/api/v1/namespaces/shop/configmaps", settings | {"data": tricky_strings()}
    )
    before = wait_until(saved, "a snapshot during which no controller wrote", 120)
    file = f"--file={snapshot}"

    layers = storage("get", file, "-nshop", "cm/settings", "-otable").out.splitlines()[1:4]
    assert [line.split()[0] for line in layers] == ["encrypted", "frame", "protobuf"]
    for item in before:
        if item["kind"] not in ("Namespace", "CustomResourceDefinition", "Cart"):
            said = storage(
                "get", file, "-nshop", item["kind"], item["metadata"]["name"], "--show-secrets"
            )
            assert (yaml.safe_load(said.out), said.err) == (as_stored(item), "")

    kubectl("delete", "namespace/shop", "--timeout=120s")
    kubectl("delete", "crd", "--all")

    from_history = storage("export", live, "-nshop", "--before-deletion=namespace/shop")
    assert from_history.out == storage("export", file, "-nshop").out
    assert "the cluster must have crd/carts.example.com." in from_history.err
    assert "pods (2), replicasets.apps (1)" in from_history.err
    assert "kind: Secret" not in from_history.out
    assert from_history.out.count("nodePort:") == from_history.out.count("clusterIP:") == 1

    folder = tmp_path / "export"
    storage(
        "export", file, "-nshop", "--include=secrets", "--dependencies", f"--output-dir={folder}"
    )
    # Nothing of the controllers, and not the CRD that has no objects.
    assert len(list(folder.iterdir())) == len(before) - 1
    first = plane.kubectl("apply", f"-f{folder}", check=False)
    assert first.stdout.count(" created") >= len(before) - 2, first.stderr
    plane.wait_established("carts.example.com")
    kubectl("apply", f"-f{folder}")
    kubectl("apply", "-f-", stdin=storage("export", file, "crd/orders.example.com", "-ojson").out)
    assert list(map(comparable, settled())) == list(map(comparable, before))

    # Everything that a control plane stores can be exported, and the API server accepts it.
    kubectl("delete", "service/web")
    everything = storage("export", live, "-A", "--include=generated", "-ojson").out
    kinds = {item["kind"]: item for item in json.loads(everything)["items"]}
    assert {"APIService", "FlowSchema", "ClusterRole", "Lease"} <= kinds.keys()
    done = plane.kubectl(
        *("apply", "--server-side", "--force-conflicts", "--dry-run=server", "-f-"),
        stdin="".join(map(to_yaml, kinds.values())),
        check=False,
    )
    assert done.returncode == 0, done.stderr
    own = yaml.safe_load_all(storage("export", live, "-A").out)
    outside = {item["kind"] for item in own if item["metadata"].get("namespace") != "shop"}
    assert outside == {"Namespace", "CustomResourceDefinition"}
