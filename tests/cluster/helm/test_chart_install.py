"""The chart against a real kube-apiserver: applied, installed, and upgraded.

There is no kubelet here, so no Pod ever runs. test_chart_uninstall.py runs the uninstall hook.
"""

import re
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.cluster.chart import (
    CHART,
    ROOT,
    VALUES,
    copy_of_the_chart,
    helm,
    rendered,
    template,
)
from tests.cluster.objects import CRDS
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import wait_until

pytestmark = pytest.mark.cluster

DEFRAGS = "/apis/etcd-operator.cozystack.io/v1alpha2"
FINALIZER = "etcdmaint.io/operator"


@pytest.fixture(scope="module")
def plane(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ControlPlane]:
    """An API server of this module's own: the chart's CRDs are the whole cluster's."""
    with ControlPlane(tmp_path_factory.mktemp("chart"), controllers=True) as plane:
        for name in ("sys", "team-a", "team-b"):
            plane.api.create_namespace(name)
        yield plane


def account(plane: ControlPlane, name: str, namespace: str = "sys") -> Path:
    """A kubeconfig of a ServiceAccount, with the rights that are bound to it and no other."""
    groups = ["system:serviceaccounts", f"system:serviceaccounts:{namespace}"]
    return plane.kubeconfig(f"system:serviceaccount:{namespace}:{name}", groups)


def get(plane: ControlPlane, path: str) -> dict[str, Any] | None:
    try:
        return plane.api.request("GET", path)
    except ApiError as error:
        if error.status == 404:
            return None
        raise


@pytest.mark.parametrize("values", VALUES, ids=lambda path: path.stem)
def test_the_api_server_takes_every_manifest_as_it_is(
    plane: ControlPlane, tmp_path: Path, values: Path
) -> None:
    # The kind ServiceMonitor is not installed here.
    arguments = (f"--values={values}", "--set=serviceMonitor.enabled=false", "--no-hooks")
    manifests = template(tmp_path, *arguments).stdout
    apply = ("apply", "--server-side", "--dry-run=server", "--validate=strict", "--filename=-")
    done = plane.kubectl(*apply, stdin=manifests, check=False)
    assert done.returncode == 0, done.stderr
    assert "Warning" not in done.stderr
    hooks = template(tmp_path, f"--values={values}", "--show-only=templates/uninstall-hook.yaml")
    done = plane.kubectl(*apply, stdin=hooks.stdout, check=False)
    assert done.returncode == 0, done.stderr


@contextmanager
def installed(plane: ControlPlane, folder: Path) -> Iterator[None]:
    """The chart, installed as `x`; uninstalled at the end unless the test did."""
    admin = plane.kubeconfig()
    helm("install", "x", str(CHART), "--namespace=sys", folder=folder, kubeconfig=admin)
    for crd in CRDS:
        plane.wait_established(crd)
    yield
    gone = ("uninstall", "x", "--namespace=sys", "--no-hooks", "--ignore-not-found")
    helm(*gone, folder=folder, kubeconfig=admin)


@pytest.fixture
def release(plane: ControlPlane, tmp_path: Path) -> Iterator[str]:
    with installed(plane, tmp_path):
        yield "x"


@pytest.mark.parametrize(("settings", "refused"), [((), 0), (("--set=hostNetwork=true",), 1)])
def test_a_namespace_with_pod_security_restricted_takes_the_pods_of_the_defaults(
    plane: ControlPlane, tmp_path: Path, settings: tuple[str, ...], refused: int
) -> None:
    """Judged by the API server's own admission, which also says that it does judge: by hostNetwork."""
    enforced = {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}
    plane.api.request("PATCH", "/api/v1/namespaces/sys", {"metadata": enforced})
    faults = []
    for manifest in rendered(tmp_path, *settings):
        if manifest["kind"] not in ("Deployment", "Job"):
            continue
        pod = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": manifest["metadata"]["name"]},
            "spec": manifest["spec"]["template"]["spec"],
        }
        try:
            plane.api.request("POST", "/api/v1/namespaces/sys/pods?dryRun=All", pod)
        except ApiError as error:
            faults.append(str(error))
    assert len(faults) == refused, faults
    assert all("hostNetwork" in fault for fault in faults)


def test_what_stays_goes_with_the_commands_of_the_page_that_the_notes_name(
    plane: ControlPlane, tmp_path: Path, release: str
) -> None:
    for name in ("kube-etcd-ca", "kube-etcd-client"):
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}}
        plane.api.request("POST", "/api/v1/namespaces/kube-system/secrets", secret)
    lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease"}
    leases = "/apis/coordination.k8s.io/v1/namespaces/sys/leases"
    plane.api.request("POST", leases, lease | {"metadata": {"name": "x-etcdmaint"}})
    admin = plane.kubeconfig()
    notes = helm("get", "notes", release, "--namespace=sys", folder=tmp_path, kubeconfig=admin)
    gone = ("uninstall", release, "--namespace=sys", "--no-hooks")
    helm(*gone, folder=tmp_path, kubeconfig=admin)
    page = re.search(r"Before you uninstall, read (\S+\.md)", notes.stdout)[1]
    stays = (CHART.parents[2] / page).read_text().partition("## The uninstall Job")[0]
    stays = stays.replace("\\\n", "").replace("-n etcdmaint etcdmaint", "-n sys x-etcdmaint")
    commands = re.findall(r"kubectl (delete [^#`\n]*)", stays)
    for command in commands:
        plane.kubectl(*command.split())
    left = "crd,secrets,leases"
    found = plane.kubectl("get", left, "--all-namespaces", "--output=name").stdout.split()
    assert len(commands) == 4
    assert "NO IMAGE IS PUBLISHED" in notes.stdout
    assert [each for each in found if "etcd" in each] == []


def may(
    plane: ControlPlane,
    verb: str,
    resource: str,
    namespace: str = "team-a",
    user: str = "x-etcdmaint",
) -> bool:
    """Whether the real authorizer lets a ServiceAccount of ours do that."""
    resource, _, name = resource.partition("@")
    resource, slash, subresource = resource.partition("/")
    plural, _, group = resource.partition(".")
    account = f"system:serviceaccount:sys:{user}"
    return plane.api.may(account, verb, group, plural + slash + subresource, namespace, name)


def wait_may(plane: ControlPlane, *asked: str) -> None:
    """Wait until it does: the authorizer learns a little later of what was just bound."""
    wait_until(lambda: may(plane, *asked), " ".join(asked), 60)


def unfinished_run(plane: ControlPlane, name: str) -> str:
    """An EtcdDefrag with our finalizer and somebody else's; its path."""
    body = {
        "apiVersion": "etcd-operator.cozystack.io/v1alpha2",
        "kind": "EtcdDefrag",
        "metadata": {"name": name, "finalizers": [FINALIZER, "example.com/other"]},
        "spec": {"clusterRef": {"name": "etcd"}},
    }
    plane.api.request("POST", f"{DEFRAGS}/namespaces/team-a/etcddefrags", body)
    return f"{DEFRAGS}/namespaces/team-a/etcddefrags/{name}"


class TestOneInstallation:
    """These share a release. Those that need its defaults come before the upgrades."""

    @pytest.fixture(scope="class", autouse=True)
    @staticmethod
    def shared(plane: ControlPlane, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
        with installed(plane, tmp_path_factory.mktemp("helm")):
            yield

    def test_the_authorizer_lets_the_operator_do_its_work_and_nothing_else(
        self,
        plane: ControlPlane,
    ) -> None:
        cozystack = "etcd-operator.cozystack.io"
        foreign = f"leases.coordination.k8s.io@aa20b3a9.{cozystack}"
        for verb, resource, namespace in (
            ("list", f"etcddefrags.{cozystack}", ""),
            ("watch", f"etcddefrags.{cozystack}", ""),
            ("patch", f"etcddefrags.{cozystack}@one", "team-a"),
            ("patch", f"etcddefrags.{cozystack}/status@one", "team-a"),
            ("delete", f"etcddefrags.{cozystack}@one", "team-a"),
            ("create", f"etcddefrags.{cozystack}", "team-a"),
            ("watch", "etcdconnections.etcdmaint.io", ""),
            ("patch", "etcdconnections.etcdmaint.io/status@one", "team-a"),
            ("watch", "storagecompressionconfigurations.etcdmaint.io", ""),
            ("patch", "storagecompressionconfigurations.etcdmaint.io/status@one", "team-a"),
            ("list", f"etcdmembers.{cozystack}", "team-a"),
            ("get", "secrets@tls", "kube-system"),
            ("get", "namespaces@kube-system", "kube-system"),
            ("get", "pods@etcd-0", "team-a"),
            ("create", "events", "team-a"),
            ("list", foreign, ""),
            ("get", "leases.coordination.k8s.io@x-etcdmaint", "sys"),
            ("update", "leases.coordination.k8s.io@x-etcdmaint", "sys"),
            ("create", "leases.coordination.k8s.io", "sys"),
        ):
            wait_may(plane, verb, resource, namespace)
        for verb, resource, namespace in (
            ("get", "secrets@tls", "team-a"),
            ("update", "configmaps@one-storage-compression", "team-a"),
            ("list", "secrets", "team-a"),
            ("watch", "secrets", ""),
            ("create", f"etcddefragpolicies.{cozystack}", "team-a"),
            ("patch", "etcdconnections.etcdmaint.io@one", "team-a"),
            ("patch", f"etcdclusters.{cozystack}@one", "team-a"),
            ("delete", "pods@one", "team-a"),
            ("list", "leases.coordination.k8s.io", ""),
            ("update", "leases.coordination.k8s.io@somebodys", "sys"),
            ("update", foreign, "sys"),
            ("delete", "leases.coordination.k8s.io@x-etcdmaint", "sys"),
            ("list", "pods", "team-a"),
            ("list", "namespaces", ""),
            ("get", "namespaces@default", "default"),
            ("list", "configmaps", "team-a"),
            ("delete", "configmaps@one", "team-a"),
            ("patch", "storagecompressionconfigurations.etcdmaint.io@one", "team-a"),
        ):
            assert not may(plane, verb, resource, namespace), f"{verb} {resource}"

    def test_the_other_controllers_lease_is_found_in_any_namespace_by_its_name(
        self,
        plane: ControlPlane,
    ) -> None:
        lease = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": "aa20b3a9.etcd-operator.cozystack.io"},
            "spec": {"holderIdentity": "other"},
        }
        plane.api.request("POST", "/apis/coordination.k8s.io/v1/namespaces/team-b/leases", lease)
        account(plane, "x-etcdmaint")
        wait_may(
            plane, "list", "leases.coordination.k8s.io@aa20b3a9.etcd-operator.cozystack.io", ""
        )
        listing = ("get", "leases", "--all-namespaces", "--output=name")
        by_name = ("--field-selector", "metadata.name=aa20b3a9.etcd-operator.cozystack.io")
        user = "system:serviceaccount:sys:x-etcdmaint"
        assert "aa20b3a9" in plane.kubectl(*listing, *by_name, user=user).stdout
        assert plane.kubectl(*listing, user=user, check=False).returncode != 0

    def test_the_runbooks_kubectl_line_frees_an_object(self, plane: ControlPlane) -> None:
        run = unfinished_run(plane, "by-hand")
        plane.api.request("DELETE", run)
        assert get(plane, run) is not None
        text = (ROOT / "docs" / "runbooks" / "Defragmentation.md").read_text()
        (line,) = re.findall(r"kubectl (patch [^`]*?)\n```", text.replace("\\\n", ""))
        words = shlex.split(line.replace("NAMESPACE", "team-a").replace(" NAME ", " by-hand "))
        plane.kubectl(*words)
        assert get(plane, run) is None

    def test_a_feature_brings_its_own_rights(self, plane: ControlPlane, tmp_path: Path) -> None:
        features = "--set=features.etcdClusters=true,features.storageCompression=true"
        upgrade = ("upgrade", "x", str(CHART), "--namespace=sys", features)
        helm(*upgrade, folder=tmp_path, kubeconfig=plane.kubeconfig())
        wait_may(plane, "get", "secrets@tls", "team-a")
        wait_may(plane, "update", "configmaps@one-storage-compression", "team-a")

    def test_the_connect_job_can_be_added_kept_and_replaced_by_upgrades(self, plane, tmp_path):
        def job_after(setting):
            upgrade = ("upgrade", "x", str(CHART), "--namespace=sys", "--reuse-values")
            said = helm(
                *upgrade, f"--set={setting}", folder=tmp_path, kubeconfig=plane.kubeconfig()
            )
            (job,) = get(plane, "/apis/batch/v1/namespaces/kube-system/jobs")["items"]
            assert f"job/{job['metadata']['name']}\n" in said.stdout
            return job["metadata"]["uid"]

        first = job_after("connect.profile=k3s")
        assert first == job_after("operator.logFormat=text")
        assert first != job_after("commonLabels.team=a") != job_after("image.tag=next")

    def test_an_upgrade_changes_the_crds_too(self, plane: ControlPlane, tmp_path: Path) -> None:
        chart = copy_of_the_chart(tmp_path)
        path = chart / "templates" / "crds" / "etcddefrags.etcd-operator.cozystack.io.yaml"
        text = path.read_text()
        path.write_text(text.replace("shortNames: [edf]", "shortNames: [edf, newer]"))
        assert path.read_text() != text
        upgrade = ("upgrade", "x", str(chart), "--namespace=sys", "--set=replicaCount=3")
        helm(*upgrade, folder=tmp_path, kubeconfig=plane.kubeconfig())
        crd = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/etcddefrags.etcd-operator"
        names = plane.api.request("GET", f"{crd}.cozystack.io")["spec"]["names"]
        assert names["shortNames"] == ["edf", "newer"]
        deployment = plane.api.request(
            "GET", "/apis/apps/v1/namespaces/sys/deployments/x-etcdmaint"
        )
        assert deployment["spec"]["replicas"] == 3
