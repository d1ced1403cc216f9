"""A user installs the chart as the README does, applies a policy, and then does only what its status says.

`StaticPod` stands in for the kubelet, and the test for the API server's compactor, which takes five minutes.
"""

import re
import shlex
from contextlib import ExitStack, contextmanager, suppress

import pytest
import yaml

from etcdmaint.cli.compression import gateway_flags
from etcdmaint.quantities import parse_bytes
from tests.cluster.chart import CHART, helm, named, wait_bound
from tests.cluster.compressing import OBJECT, PATHS, Compressing, charts_operator
from tests.cluster.objects import CRDS, apply, condition, connect, create
from tests.cluster.operators import until
from tests.cluster.storing import WIDGETS
from tests.cluster.tables import only_row
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.gateway import UNANSWERED
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.static_pod import StaticPod
from tests.etcd.gateways import GatewayProcess
from tests.sampling import soak

pytestmark = [pytest.mark.cluster, pytest.mark.etcd, pytest.mark.timeout(900)]

FEATURE = "--reuse-values --set features.storageCompression=true"
POLICY = {
    "clusterRef": {"kind": "EtcdConnection", "name": "kube-etcd"},
    "resources": [{"resources": ["configmaps"], "algorithm": "Deflate"}],
}


class User(Compressing):
    """Carries out the first thing that the message of Ready has between backticks."""

    def __init__(self, stack, folder, plane, command_line):
        pod = stack.enter_context(StaticPod(plane, folder / "etc"))
        super().__init__(plane, pod, None, command_line)
        self.stack, self.folder, self.gateway = stack, folder, None
        self.deployment = stack.enter_context(ExitStack())

    def release(self, *flags):
        """Install or upgrade, and run the operator with the rights that this gives it."""
        where = {"folder": self.folder, "kubeconfig": self.plane.kubeconfig()}
        self.deployment.close()
        helm("upgrade", "--install", "x", str(CHART), "-nsys", *flags, **where)
        text = helm("get", "manifest", "x", "-nsys", **where).stdout
        manifests = list(filter(None, yaml.load_all(text, yaml.CSafeLoader)))
        for crd in CRDS:
            self.plane.wait_established(crd)
        wait_bound(self.plane, manifests, "x-etcdmaint")
        pod = named(manifests, "Deployment", "x-etcdmaint")["spec"]["template"]["spec"]
        arguments = dict(each.partition("=")[::2] for each in pod["containers"][0]["args"])
        operator = charts_operator(
            self.folder,
            self.plane,
            migration_object=arguments.get("--migration-object", ""),
            compression_intervals={"interval": 1.0},
        )
        self.operator = self.deployment.enter_context(operator)

    def follow(self, is_reached):
        """Take steps until Ready holds, asks for nothing, and shows the wanted saving. Return the steps."""
        steps, last = [], {}

        def news():
            with suppress(ApiError, *UNANSWERED):
                obj = self.request("GET", OBJECT)
                last.update(condition(obj, "Ready"))
                if last.get("observedGeneration") != obj["metadata"]["generation"]:
                    return None
                if last["reason"] == "WaitingForCompaction":
                    member = self.plane.etcd.leader()
                    member.gateway.compact(member.gateway.put(b"compactor", b""))
                # While the API server restarts, the operator may not have seen all of the last step.
                if steps and last["reason"] == "NotThroughGateways":
                    return None
                if step := re.search("`(.*?)`", last["message"]):
                    return step[1] not in steps and step[1]
                saved = obj["status"].get("lastAudit", {}).get("savedBytes")
                return last["status"] == "True" and is_reached(saved)

        try:
            while (step := until(news, "a new step, or the result", 300)) is not True:
                steps.append(step)
                self.take(step)
        except TimeoutError:
            pytest.fail(f"a dead end after {steps}: {last}")
        until(lambda: self.column("STATUS") == "Ready", "the table shows that it works")
        return steps

    def take(self, step):
        match shlex.split(step):
            case ["etcdmaint", "gateway", "enable", *words] if self.gateway is None:
                self.enable_gateways(words)
            case ["etcdmaint", "gateway", *words]:
                self.etcdmaint("gateway", *words, "--yes", "--history=1s")
            case ["etcdmaint", *words]:
                self.etcdmaint(*words, "--yes")
            case [field, value] if field.startswith("spec."):
                patch = yaml.safe_load(value)
                for name in reversed(field.rstrip(":").split(".")):
                    patch = {name: patch}
                self.request("PATCH", OBJECT, patch)
            case flags:
                self.release(*flags)

    def enable_gateways(self, words):
        """Start a gateway while the command waits, and set the flags that it prints on a real host."""
        said = self.etcdmaint("compression", "status", code=1)
        assert "gateway enable configmaps" in said
        assert "compression install" not in said
        with self.running("gateway", "enable", *words, "--yes", "--history=1s") as command:
            assert any("examples/gateway.yaml" in line for line in command.stdout)
            gateway = self.stack.enter_context(GatewayProcess(self.folder, self.plane.etcd))
            _, overrides = gateway_flags.policy_flags(words, gateway.urls[0], {})
            pod = yaml.safe_load(self.pod.manifest.read_text())
            pod["spec"]["containers"][0]["command"].append(overrides)
            (self.folder / "edited").write_text(yaml.safe_dump(pod))
            (self.folder / "edited").replace(self.pod.manifest)
        assert command.returncode == 0, command.said

    def column(self, title):
        return only_row(self.plane.kubectl("get", "scconf", "-nkube-system").stdout)[title]


@contextmanager
def installed(folder, etcd, command_line, **options):
    with ExitStack() as stack:
        plane = stack.enter_context(ControlPlane(folder / "plane", etcd=etcd, **options))
        plane.api.create_namespace("sys")
        user = User(stack, folder, plane, command_line)
        user.release()
        connect(plane, "kube-system", etcd, name="kube-etcd", kubernetesStorage={})
        yield user


def there_and_back(user, spec):
    """Return the steps to compressed ConfigMaps, and those after the policy was emptied."""
    user.fill("configmaps", range(10), size=60_000)
    contents, size = user.contents("configmaps"), user.size("configmaps")
    apply(user.plane, "kube-system", "StorageCompressionConfiguration", "kube-etcd", spec)
    there = user.follow(lambda saved: bool(saved and saved > size / 2))
    saved = size - user.size("configmaps")
    assert saved > size / 2
    assert parse_bytes(user.column("SAVED")) == pytest.approx(saved, abs=64 << 10)
    user.operator.wait_metric('form="deflate"')

    user.request("PATCH", OBJECT, {"spec": {"resources": [], "gateway": None}})
    back = user.follow(lambda saved: saved == 0)
    assert (user.contents("configmaps"), user.size("configmaps")) == (contents, size)
    assert user.column("SAVED") == "0B"
    return there, back


@pytest.mark.parametrize("migration", [True, *soak(False)])
@pytest.mark.platform
def test_on_1_34_the_status_leads_through_a_gateway(
    etcd_cluster_factory, tmp_path, etcdmaint, migration
):
    with installed(tmp_path, etcd_cluster_factory(size=1), etcdmaint) as user:
        there, back = there_and_back(user, POLICY | {"migration": {"enabled": migration}})
    assert there == [FEATURE, "etcdmaint gateway enable configmaps"]
    assert back == ["etcdmaint gateway disable configmaps"]


@pytest.mark.platform
def test_behind_a_working_gateway_the_status_asks_for_one_rewrite_of_each_resource(
    etcd_cluster_factory, tmp_path, etcdmaint
):
    """Values below minSize stay as they are, and are no reason to ask again."""
    etcd, names = etcd_cluster_factory(size=1), ["configmaps", "widgets.example.com"]
    with (
        GatewayProcess(tmp_path, etcd) as gateway,
        installed(tmp_path, etcd, etcdmaint, etcd_urls=gateway.urls) as user,
    ):
        user.gateway = gateway
        user.plane.apply(WIDGETS)
        user.plane.wait_established("widgets.example.com")
        user.request("POST", PATHS["configmaps"], {"metadata": {"name": "small"}})
        for resource in PATHS:
            user.fill(resource, range(2), size=60_000)
        spec = POLICY | {"gateway": {"compress": names}, "migration": {"enabled": True}}
        spec["resources"] = [{"resources": names, "algorithm": "Deflate"}]
        create(user.plane, "kube-system", "StorageCompressionConfiguration", "kube-etcd", spec)
        assert user.follow(bool) == [FEATURE, *(f"etcdmaint gateway enable {n}" for n in names)]


@pytest.mark.platform
def test_on_1_38_the_status_leads_through_the_api_server(etcd_cluster_factory, tmp_path, etcdmaint):
    options = {"program": "kube-apiserver-1.38", "controllers": True}
    with installed(tmp_path, etcd_cluster_factory(size=1), etcdmaint, **options) as user:
        user.plane.apply(WIDGETS)
        user.plane.wait_established("widgets.example.com")
        with user.writing():
            there, back = there_and_back(user, POLICY)
    assert there == [FEATURE, "etcdmaint compression install", "spec.migration.enabled: true"]
    assert back == ["etcdmaint compression install"]
