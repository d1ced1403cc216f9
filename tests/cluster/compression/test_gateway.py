"""Unmodified API servers behind a gateway: the way in, and the way back."""

import base64
import json
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pytest
import yaml

from etcdmaint.compression.encryption.chain import EncryptionChain
from etcdmaint.compression.frame import encode, is_framed
from etcdmaint.compression.gateway_policy import GatewayPolicy, policy_key
from tests.cluster.chart import rendered, wait_bound
from tests.cluster.objects import condition, connect, install_crds, path_of
from tests.cluster.operators import OperatorProcess, until
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.gateway import GatewayError, text
from tests.controlplane.kubeapi import ApiError
from tests.etcd.gateways import GatewayProcess, policy, publish
from tests.nameless import NAMELESS
from tests.sampling import soak
from tests.unit.compression.encryption.files import configured, document, entry, keyed

pytestmark = [pytest.mark.cluster, pytest.mark.etcd]

KIND = "StorageCompressionConfiguration"
TEXT = "all work and no play makes Jack a dull boy " * 60


class Behind:
    """An API server behind a gateway, with an operator."""

    def __init__(
        self,
        cluster: EtcdCluster,
        gateway: GatewayProcess,
        plane: ControlPlane,
        prefix: str = "/registry",
        operator: OperatorProcess | None = None,
    ) -> None:
        self.operator = operator
        self.prefix = prefix
        self.etcd = cluster
        self.gateway = gateway
        self.plane = plane

    def fill(self, names: range) -> None:
        """Create ConfigMaps."""
        for number in names:
            self.plane.api.request(
                "POST",
                "/api/v1/namespaces/default/configmaps",
                {"metadata": {"name": f"m{number}"}, "data": {"text": f"{TEXT}{number}"}},
            )

    def stored(self, number: int) -> bytes:
        """What etcd has of one."""
        key = f"{self.prefix}/configmaps/default/m{number}".encode()
        return self.etcd.leader().gateway.get_value(key) or b""

    def read(self, number: int) -> str:
        """What the API server says of one."""
        found = self.plane.api.request("GET", f"/api/v1/namespaces/default/configmaps/m{number}")
        return str(found["data"]["text"])

    def configuration(self) -> dict[str, Any]:
        """The switch."""
        return self.plane.api.request("GET", path_of(f"{KIND.lower()}s", "default", "gateway"))

    def wait(self, reason: str, told: str = "") -> None:
        """Wait until the switch says this of its convergence, and the gateway has the policy."""

        def said() -> bool:
            found = condition(self.configuration(), "Converged")
            return found.get("reason") == reason and told in found["message"]

        until(said, reason)
        self.gateway.follow(self.configuration()["status"]["gateways"]["policyRevision"])

    def flags(self) -> list[str]:
        return ["--connection=default/gateway", f"--kubeconfig={self.plane.kubeconfig()}"]

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run a command as an administrator would."""
        command = [*NAMELESS, "etcdmaint", *words, *self.flags()]
        return subprocess.run(command, capture_output=True, text=True, timeout=240)

    def etcdmaint(self, *words: str) -> str:
        """What a command says that succeeds."""
        done = self.run(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout


@contextmanager
def operated(
    cluster: EtcdCluster, tmp_path: Path, *, restarts: bool = False, **options: Any
) -> Iterator[Behind]:
    """One in front of this etcd, with the chart's rights; `options` are the `ControlPlane`'s.

    If the API server `restarts`, only that may cause a new check of the routes.
    """
    with (
        GatewayProcess(tmp_path, cluster) as gateway,
        ControlPlane(tmp_path / "plane", etcd=cluster, etcd_urls=gateway.urls, **options) as plane,
    ):
        install_crds(plane)
        connect(plane, "default", cluster, name="gateway", kubernetesStorage={})
        plane.api.create_namespace("sys")
        rights = ("--show-only=templates/rbac.yaml", "--set=features.storageCompression=true")
        manifests = rendered(tmp_path, *rights)
        plane.apply(yaml.safe_dump_all(manifests))
        wait_bound(plane, manifests, "x-etcdmaint")
        with OperatorProcess(
            tmp_path,
            plane,
            user="system:serviceaccount:sys:x-etcdmaint",
            lease_namespace="sys",
            lease_name="x-etcdmaint",
            control_plane_namespaces=["default"],
            compression_intervals={"interval": 1.0, "route_check": 3600.0 if restarts else 10.0},
        ) as operator:
            yield Behind(cluster, gateway, plane, operator=operator)
            # An API server refuses requests until it has read the roles.
            assert restarts or operator.forbidden() == []


@pytest.fixture(scope="module", params=["kube-apiserver", *soak("kube-apiserver-1.37")])
def standing(request: pytest.FixtureRequest, tmp_path_factory) -> Iterator[Behind]:
    """Everything that a person has once the static Pod runs and the API server's flag is set."""
    folder = tmp_path_factory.mktemp("behind")
    with (
        EtcdCluster(folder / "etcd", size=1) as cluster,
        operated(cluster, folder, program=request.param) as made,
    ):
        yield made


@pytest.fixture
def behind(standing: Behind) -> Iterator[Behind]:
    """The file's servers. A test leaves them without its objects, and without a policy."""
    yield standing
    for path in (path_of(f"{KIND.lower()}s", "default"), "/api/v1/namespaces/default/configmaps"):
        standing.plane.api.request("DELETE", path)
    # A policy outlasts its object while there are compressed values, such as those in kube-system.
    etcd = standing.etcd.leader().gateway

    def stays_removed() -> bool:
        stored = etcd.get_value(policy_key("/registry"))
        etcd.delete(policy_key("/registry"))
        return stored is None

    until(stays_removed, "the policy is removed")


def test_gateways_go_on_when_the_object_is_deleted_until_they_are_disabled(behind: Behind) -> None:
    behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
    behind.fill(range(1))
    assert is_framed(behind.stored(0))
    events = "/api/v1/namespaces/default/events?fieldSelector=reason=ConfigurationMissing"
    assert not behind.plane.api.request("GET", events)["items"], "this is the file's first test"
    behind.plane.kubectl("delete", KIND.lower(), "gateway", "--namespace=default")
    until(lambda: behind.plane.api.request("GET", events)["items"], "the operator warns")
    behind.fill(range(1, 2))
    assert is_framed(behind.stored(1))
    assert "stays in etcd, and compresses configmaps" in behind.run("gateway", "status").stdout
    stored = json.loads(behind.run("gateway", "status", "-o", "json").stdout)["stored"]
    assert stored["values"]["configmaps"] >= 1
    assert len(TEXT) / 2 < stored["growth"] < stored["uncompressed"] < stored["quota"] == 2 << 30
    said = behind.etcdmaint("gateway", "disable", "configmaps", "--yes", "--history=0.2s")
    assert "No value in etcd is compressed" in said
    assert behind.etcd.leader().gateway.get_value(policy_key("/registry")) is None
    assert [behind.read(number) for number in range(2)] == [f"{TEXT}0", f"{TEXT}1"]


@pytest.mark.core
def test_the_way_in_and_back_by_the_commands_of_the_guide(behind: Behind) -> None:
    """From the first proof to the last frame, also of what is stored already."""
    said = behind.etcdmaint("gateway", "enable", "cm", "--verify")
    assert "and store it uncompressed" in said
    behind.fill(range(10))
    assert not is_framed(behind.stored(7))
    intact = 'etcdmaint_gateway_verified_values_total{resource="configmaps",result="intact"}'
    assert behind.gateway.metric(intact) >= 10

    refused = behind.run("gateway", "enable", "gadgets.example.com", "--verify")
    assert "the API server serves no gadgets.example.com" in refused.stderr
    said = behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=1s")
    assert "values were compressed" in said
    assert re.search("^EtcdDefrag after-compression-.*: Complete$", said, re.MULTILINE)
    behind.fill(range(10, 20))
    assert is_framed(behind.stored(7))
    assert is_framed(behind.stored(12))
    listed = behind.plane.api.request("GET", "/api/v1/namespaces/default/configmaps")
    texts = {each["data"]["text"] for each in listed["items"] if "text" in each["data"]}
    assert texts == {f"{TEXT}{number}" for number in range(20)}
    said = behind.etcdmaint("gateway", "status")
    assert "Compressed when written: configmaps" in said
    assert "1 of 1 API server reads these resources through gateways" in said
    member = behind.etcd.leader().gateway
    with_frames = {"key": text(b"/any"), "revision": member.put(b"/any", b"")}
    said = behind.etcdmaint("gateway", "disable", "configmaps", "--yes", "--history=1s")
    with pytest.raises(GatewayError, match="has been compacted"):
        member.post("/v3/kv/range", with_frames)
    assert "No value in etcd is compressed" in said
    assert not is_framed(behind.stored(7))
    assert behind.read(7) == f"{TEXT}7"


def test_an_absent_api_server_is_reported_and_compression_goes_on(
    behind: Behind,
) -> None:
    """One whose identity Lease is there and that does not answer counts. `enable` resumes without it."""
    behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
    behind.fill(range(1))
    assert is_framed(behind.stored(0))
    leases = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
    labels = {"apiserver.kubernetes.io/identity": "kube-apiserver", "kubernetes.io/hostname": "b"}
    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    behind.plane.api.request(
        "POST", leases, {"metadata": {"name": "b", "labels": labels}, "spec": {"renewTime": now}}
    )
    behind.wait("NotThroughGateways", "(b, ")
    behind.fill(range(1, 2))
    assert is_framed(behind.stored(1))
    assert behind.read(0) == f"{TEXT}0"
    behind.plane.api.request("DELETE", path_of(f"{KIND.lower()}s", "default", "gateway"))
    assert "stays in etcd, and compresses configmaps" in behind.run("gateway", "status").stdout
    behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
    behind.fill(range(3, 4))
    assert is_framed(behind.stored(3))
    behind.plane.api.request("DELETE", f"{leases}/b")
    behind.wait("Converged")
    behind.fill(range(2, 3))
    assert is_framed(behind.stored(2))


def test_a_restored_snapshot_serves_an_api_server_without_gateways(
    behind: Behind, tmp_path: Path
) -> None:
    """After one command, and not before."""
    behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
    behind.fill(range(5))
    snapshot = tmp_path / "snapshot.db"
    behind.etcd.etcdctl("snapshot", "save", str(snapshot))
    with EtcdCluster(tmp_path / "alone", size=1) as alone:
        alone.restore(snapshot)
        (url,) = alone.client_urls
        command = ["storage", "rewrite", "--to=bare", "--yes", f"--endpoints={url}"]
        done = subprocess.run(
            [*NAMELESS, "etcdmaint", *command], capture_output=True, text=True, timeout=120
        )
        assert "values were written back uncompressed" in done.stdout
        # The snapshot had the policy too, and no operator looks after this etcd.
        assert alone.leader().gateway.get_value(policy_key("/registry")) is None
        with ControlPlane(tmp_path / "direct", etcd=alone) as plane:
            found = plane.api.request("GET", "/api/v1/namespaces/default/configmaps/m3")
            assert found["data"]["text"] == f"{TEXT}3"


# The real command, which ends at once when it calls this function for the n-th time.
KILLED_COMMAND = """
import importlib, os, signal, sys
from etcdmaint.cli.app import main

module, path, calls = sys.argv.pop(1), sys.argv.pop(1), int(sys.argv.pop(1))
holder = importlib.import_module(module)
*owners, name = path.split(".")
for owner in owners:
    holder = getattr(holder, owner)
real = getattr(holder, name)

def fatal(*arguments, **options):
    global calls
    calls -= 1
    if not calls:
        os.kill(os.getpid(), signal.SIGKILL)
    return real(*arguments, **options)

setattr(holder, name, fatal)
main()
"""
STEPS = (
    ("etcdmaint.rollout.by_command.gateways.gateway_object", "GatewayObject.wait", 1),
    ("etcdmaint.cli.commands.gateway_disable", "ProposedRewrite.run", 1),
    ("etcdmaint.rollout.rewrite.in_etcd", "Rewriter._write", 10),
    ("etcdmaint.cli.commands.gateway_disable", "compact_until_now", 1),
)


@pytest.mark.timeout(900)
def test_disable_goes_on_wherever_it_was_killed(behind: Behind) -> None:
    """No frame is left, also in history, no value is lost, and the end is a proof."""
    names = range(15)
    behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
    behind.fill(names)
    assert all(is_framed(behind.stored(number)) for number in names)
    door = behind.etcd.leader().gateway
    framed_at = behind.etcd.leader().status().revision
    where = ["--connection=default/gateway", f"--kubeconfig={behind.plane.kubeconfig()}"]
    disable = ["gateway", "disable", "configmaps", "--yes", "--history=1s"]
    for module, path, calls in STEPS:
        command = [sys.executable, "-c", KILLED_COMMAND, module, path, str(calls)]
        done = subprocess.run(
            [*command, *disable, *where], capture_output=True, text=True, timeout=120
        )
        assert done.returncode == -signal.SIGKILL, (path, done.stderr)
        assert "No value" not in done.stdout
        assert all(behind.read(number) == f"{TEXT}{number}" for number in names)

    assert "No value in etcd is compressed" in behind.etcdmaint(*disable)
    assert not any(is_framed(behind.stored(number)) for number in names)
    assert all(behind.read(number) == f"{TEXT}{number}" for number in names)
    assert GatewayPolicy.parse(door.get_value(policy_key("/registry")) or b"").compress == ()
    with pytest.raises(GatewayError, match="compacted"):
        door.post("/v3/kv/range", {"key": text(b"a"), "revision": framed_at})


def test_another_etcd_does_not_answer_for_that_of_the_api_servers(
    behind: Behind, etcd_cluster_factory: EtcdClusterFactory
) -> None:
    """Nobody is told to remove flags because an etcd without compressed values was asked."""
    behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
    behind.fill(range(1))
    assert is_framed(behind.stored(0))
    (other,) = etcd_cluster_factory(size=1).client_urls
    where = [f"--endpoints={other}", f"--kubeconfig={behind.plane.kubeconfig()}"]
    command = [*NAMELESS, "etcdmaint", "gateway", "disable", "configmaps", "--yes", "--history=1s"]
    done = subprocess.run([*command, *where], capture_output=True, text=True, timeout=120)
    assert done.returncode == 1, done.stdout
    assert "it is not proven that the API servers store their objects in this etcd" in done.stderr
    assert "No value" not in done.stdout


def test_watches_pages_and_leases_see_nothing_of_it(behind: Behind) -> None:
    """A WatchList, pages across a compaction, Events that expire, and the API server's own proof.

    It leaves a compressed Event, so it is the last to use the file's servers.
    """
    behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
    behind.etcdmaint("gateway", "enable", "events", "--yes", "--history=0.2s")
    behind.fill(range(40))
    api, path = behind.plane.api, "/api/v1/namespaces/default/configmaps"
    page = api.request("GET", f"{path}?limit=10")
    behind.fill(range(40, 60))
    behind.etcd.leader().gateway.compact(behind.etcd.leader().status().revision - 5)
    names = [each["metadata"]["name"] for each in page["items"]]
    while more := page["metadata"].get("continue"):
        try:
            page = api.request("GET", f"{path}?limit=10&continue={quote(more)}")
        except ApiError as error:
            if error.status != 410:
                raise
            # The revision is gone: a client lists anew.
            break
        names += [each["metadata"]["name"] for each in page["items"]]
    assert len(names) == len(set(names))
    watch = behind.plane.kubectl_command(
        "get",
        "--raw",
        f"{path}?watch=1&sendInitialEvents=true&allowWatchBookmarks=true"
        "&resourceVersionMatch=NotOlderThan&timeoutSeconds=60",
    )
    events = []
    with subprocess.Popen(watch, stdout=subprocess.PIPE, text=True) as kubectl:
        for line in kubectl.stdout:
            events.append(json.loads(line))
            if events[-1]["type"] == "BOOKMARK":  # It ends the initial events.
                break
        kubectl.kill()
    seen = {e["object"]["metadata"]["name"] for e in events if e["type"] == "ADDED"}
    assert {f"m{number}" for number in range(60)} <= seen
    assert any(e["type"] == "BOOKMARK" for e in events)
    reference = {"kind": "ConfigMap", "namespace": "default", "name": "m1"}
    event = {"metadata": {"name": "e"}, "involvedObject": reference, "message": TEXT}
    api.request("POST", "/api/v1/namespaces/default/events", event)
    stored = behind.etcd.leader().gateway.post(
        "/v3/kv/range", {"key": text(b"/registry/events/default/e")}
    )["kvs"][0]
    assert is_framed(base64.b64decode(stored["value"]))
    assert int(stored["lease"])


def test_what_the_api_server_encrypts_is_refused_and_passes_untouched(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """etcd has the ciphertext, and the API server finds it authentic."""
    file = tmp_path / "encryption.json"
    file.write_bytes(document(entry([keyed("secretbox", "box")], "configmaps")))
    cluster = etcd_cluster_factory(size=1)
    with operated(cluster, tmp_path, encryption_config=file) as behind:
        behind.fill(range(1))
        done = behind.run("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
        fault = "the API server encrypts configmaps, and encrypted values do not compress"
        assert (done.returncode, done.stderr.count(f"etcdmaint: {fault}")) == (1, 1), done.stderr
        assert behind.configuration()["spec"]["resources"] == []
        # Also by a gateway that has been told to compress them.
        behind.gateway.follow(publish(cluster, policy("configmaps")))
        behind.fill(range(1, 2))
        assert behind.stored(1).startswith(b"k8s:enc:secretbox:v1:box:")
        assert behind.read(1) == f"{TEXT}1"

        # As an API server of 1.38 would have stored it.
        key = b"/registry/configmaps/default/m1"
        chain = EncryptionChain(configured(keyed("secretbox", "box"))).for_resource("", "secrets")
        plain = chain.decrypt(behind.stored(1), key).plaintext
        cluster.leader().gateway.delete(policy_key("/registry"))
        cluster.leader().gateway.put(key, chain.to_storage(encode(plain), key))
        disable = ("gateway", "disable", "configmaps", "--yes", "--history=0.2s")
        said = behind.etcdmaint(*disable)
        assert "encrypted values were not checked" in said
        assert "No value in etcd is compressed by a gateway." in said
        said = behind.etcdmaint(*disable, f"--encryption-config={file}")
        assert "1 value of configmaps is compressed" in said
        assert "No value in etcd is compressed." in said
        assert chain.decrypt(behind.stored(1), key).plaintext == plain


@pytest.mark.soak
def test_two_clusters_with_two_prefixes_in_one_etcd_do_not_disturb_each_other(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """Each has a gateway and a policy of its own."""
    cluster = etcd_cluster_factory(size=1)
    with ExitStack() as ends:
        both = []
        for prefix in ("/registry", "/other"):
            folder, flag = tmp_path / str(len(both)), f"--storage-prefix={prefix}"
            gateway = ends.enter_context(GatewayProcess(folder, cluster, arguments=[flag]))
            given = [f"--etcd-prefix={prefix}"]
            plane = ControlPlane(
                folder, etcd=cluster, etcd_urls=gateway.urls, extra_arguments=given
            )
            both.append(Behind(cluster, gateway, ends.enter_context(plane), prefix))
        for turn, compressing in enumerate(both):
            for each in both:
                names = ("configmaps",) if each is compressing else ()
                each.gateway.follow(publish(cluster, policy(*names), each.prefix))
            for each in both:
                each.fill(range(turn, turn + 1))
                assert is_framed(each.stored(turn)) is (each is compressing)
        for each in both:
            assert [each.read(number) for number in range(2)] == [f"{TEXT}0", f"{TEXT}1"]


def test_a_bypass_is_reported_after_a_restart_although_kubeadm_config_is_a_frame(
    etcd_cluster_factory, tmp_path, diagnose
):
    """No kubelet runs here, so the test writes the API server's mirror Pod."""
    cluster, system = etcd_cluster_factory(size=1), "/api/v1/namespaces/kube-system"
    with operated(cluster, tmp_path, restarts=True) as behind:
        plane, through = behind.plane, ",".join(behind.gateway.urls)

        def mirror(servers):
            command = ["kube-apiserver", f"--etcd-servers={servers}"]
            container = {"name": "kube-apiserver", "image": "i", "command": command}
            metadata = {"name": "kube-apiserver-a", "labels": {"component": "kube-apiserver"}}
            plane.api.request("DELETE", f"{system}/pods")
            pod = {"metadata": metadata, "spec": {"containers": [container]}}
            plane.api.request("POST", f"{system}/pods", pod)

        plane.kubectl("create", "serviceaccount", "default", "--namespace=kube-system")
        mirror(through)
        settings = {"apiServer": {"extraArgs": {"etcd-servers": through}, "certSANs": [TEXT]}}
        data = {"ClusterConfiguration": yaml.safe_dump(settings)}
        config = {"metadata": {"name": "kubeadm-config"}, "data": data}
        plane.api.request("POST", f"{system}/configmaps", config)
        behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
        key = b"/registry/configmaps/kube-system/kubeadm-config"
        assert is_framed(cluster.leader().gateway.get_value(key))
        behind.wait("Converged")

        words, direct = plane.server.arguments, ",".join(cluster.client_urls)
        words[words.index(f"--etcd-servers={through}")] = f"--etcd-servers={direct}"
        plane.restart()
        mirror(direct)
        until(
            lambda: condition(behind.configuration(), "Ready")["reason"] == "FramesUnreadable",
            "the bypass is reported",
        )
        assert behind.configuration()["status"]["gateways"].get("compressed", []) == []
        assert "cannot read the compressed configmaps" in diagnose(*behind.flags()).screen


def test_without_the_crd_a_new_operator_pauses_for_a_bypass_and_resumes(
    etcd_cluster_factory, tmp_path
):
    cluster = etcd_cluster_factory(size=1)

    def in_etcd():
        return GatewayPolicy.parse(cluster.leader().gateway.get_value(policy_key("/registry")))

    with operated(cluster, tmp_path, restarts=True) as behind:
        plane = behind.plane
        behind.etcdmaint("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
        behind.fill(range(1))
        plane.kubectl("delete", "crd", f"{KIND.lower()}s.etcdmaint.io")
        behind.operator.terminate()

        words = plane.server.arguments
        through = f"--etcd-servers={','.join(behind.gateway.urls)}"
        flag = words.index(through)
        words[flag] = f"--etcd-servers={','.join(cluster.client_urls)}"
        plane.restart()
        behind.operator.start()
        until(lambda: in_etcd().paused == ("configmaps",), "the bypass pauses compression")
        assert "has bypassed the gateways" in behind.run("gateway", "status").stdout

        words[flag] = through
        plane.restart()
        until(lambda: in_etcd().compress == ("configmaps",), "compression resumes")
        behind.operator.terminate()
        said = behind.etcdmaint("gateway", "disable", "configmaps", "--yes", "--history=0.2s")
        assert "No value in etcd is compressed" in said
        assert behind.read(0) == f"{TEXT}0"
