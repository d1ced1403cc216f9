"""The uninstall hook, with real Helm and a real kube-apiserver.

There is no kubelet, so no Pod starts, as with a wrong image. The tests run the hook's command with the hook's
account, and then write the Job's status, for which Helm waits.
"""

import json
import re
import subprocess
from contextlib import contextmanager

import pytest
import yaml

from tests.cluster import chart
from tests.cluster.objects import CRDS, condition, connect, create, path_of
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import wait_until
from tests.sampling import soak

pytestmark = pytest.mark.cluster

HOOK = "x-etcdmaint-uninstall"
USER = f"system:serviceaccount:sys:{HOOK}"
JOB = f"/apis/batch/v1/namespaces/sys/jobs/{HOOK}"
DEPLOYMENT = "/apis/apps/v1/namespaces/sys/deployments/x-etcdmaint"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/sys/leases"
KINDS = "job,serviceaccount,role,rolebinding,clusterrole,clusterrolebinding,networkpolicy"
OF_THE_RELEASE = (KINDS, "--all-namespaces", "--selector=app.kubernetes.io/instance=x")
FINALIZER = "etcdmaint.io/operator"
NOW = "2026-01-01T00:00:00Z"
STAYS = "Nothing was changed: Deployment sys/x-etcdmaint exists, and is not being deleted.\n"


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    """An API server of its own, because the chart's CRDs are the whole cluster's."""
    with ControlPlane(tmp_path_factory.mktemp("uninstall")) as plane:
        for name in ("sys", "team-a", "team-b"):
            plane.api.create_namespace(name)
        yield plane


class Release:
    program = "helm"

    def __init__(self, plane, folder, etcdmaint):
        self.plane, self.folder, self.etcdmaint = plane, folder, etcdmaint
        self.hooks = ""

    def helm(self, *words, check=True):
        how = {"kubeconfig": self.plane.kubeconfig(), "program": self.program, "check": check}
        return chart.helm(*words, "--namespace=sys", folder=self.folder, **how)

    def install(self, *settings):
        self.helm("upgrade", "--install", "x", str(chart.CHART), *(f"--set={s}" for s in settings))
        self.hooks = self.helm("get", "hooks", "x").stdout
        for crd in CRDS:
            self.plane.wait_established(crd)

    def get(self, path):
        try:
            return self.plane.api.request("GET", path)
        except ApiError as error:
            if error.status != 404:
                raise
            return None

    def unfinished_run(self, name, *finalizers):
        spec = {"clusterRef": {"name": "etcd"}}
        create(self.plane, "team-a", "EtcdDefrag", name, spec, finalizers=[FINALIZER, *finalizers])
        return path_of("etcddefrags", "team-a", name)

    @contextmanager
    def uninstalling(self, *, fails=False):
        """The body stands for the hook's Pod. Flux waits too, unless it is told not to."""
        words = ("uninstall", "x", "--namespace=sys", "--wait")
        with subprocess.Popen(
            chart.helm_command(*words, kubeconfig=self.plane.kubeconfig(), program=self.program),
            env=chart.helm_environment(self.folder),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as process:
            try:
                wait_until(lambda: self.get(JOB), "the hook's Job", 120.0)
                yield
                self._end_job(fails)
                output, _ = process.communicate(timeout=120)
            finally:
                process.kill()
        assert bool(process.returncode) is fails, output
        assert bool(re.search(f"(?i){HOOK} .*failed", output)) is fails, output

    def _end_job(self, fails):
        kinds = ("FailureTarget", "Failed") if fails else ("SuccessCriteriaMet", "Complete")
        conditions = [{"type": each, "status": "True", "lastTransitionTime": NOW} for each in kinds]
        status = {"startTime": NOW, "uncountedTerminatedPods": {}, "conditions": conditions}
        status |= {"failed": 1} if fails else {"completionTime": NOW, "succeeded": 1}
        self.plane.api.request("PATCH", f"{JOB}/status", {"status": status})

    def create_hooks(self, manager):
        """kubectl stands in for another tool, under the name of its controller."""
        how = ("--server-side", f"--field-manager={manager}")
        self.plane.kubectl("apply", *how, "--filename=-", stdin=self.hooks)

    def arguments(self):
        return self.get(JOB)["spec"]["template"]["spec"]["containers"][0]["args"]

    def run_hook(self):
        chart.wait_bound(self.plane, list(filter(None, yaml.safe_load_all(self.hooks))), HOOK)
        said = self.etcdmaint(*self.arguments(), f"--kubeconfig={self.plane.kubeconfig(USER)}")
        assert (said.code, said.err) == (0, ""), said.everything
        return said.out


@pytest.fixture
def release(plane, tmp_path, etcdmaint):
    release = Release(plane, tmp_path, etcdmaint)
    yield release
    release.helm("uninstall", "x", "--no-hooks", "--ignore-not-found", "--wait")
    plane.kubectl("delete", *OF_THE_RELEASE)


def protected_connection(plane, namespace):
    connect(plane, namespace, ["http://etcd.example:2379"])
    said = {"status": "True", "reason": "Protected", "message": "", "lastTransitionTime": NOW}
    conditions = [{"type": "Protected", **said}]
    status = {"observedGeneration": 1, "protected": "True", "conditions": conditions}
    status |= {"size": "1Gi", "quotaUsed": "50%", "message": "Member a leads."}
    path = path_of("etcdconnections", namespace, "etcd")
    return plane.api.request("PATCH", f"{path}/status", {"status": status})


def test_an_uninstall_leaves_no_finalizer_no_right_and_no_claim_to_protect(plane, release):
    release.install(
        "watchNamespaces={team-a}", "secretNamespaces={team-a}", "networkPolicy.enabled=true"
    )
    run = release.unfinished_run("stuck", "example.com/other")
    protected_connection(plane, "team-a")
    of_another_release = protected_connection(plane, "team-b")
    lease = {"metadata": {"name": "x-etcdmaint"}, "spec": {"holderIdentity": "gone"}}
    plane.api.request("POST", LEASES, lease)

    with release.uninstalling():
        assert release.get(DEPLOYMENT) is None
        (policy,) = release.get("/apis/networking.k8s.io/v1/networkpolicies")["items"]
        labels = release.get(JOB)["spec"]["template"]["metadata"]["labels"]
        assert policy["spec"]["podSelector"]["matchLabels"].items() <= labels.items()
        assert {"port": 6443, "protocol": "TCP"} in policy["spec"]["egress"][1]["ports"]
        assert "EtcdDefrag team-a/stuck" in release.run_hook()

    assert release.get(run)["metadata"]["finalizers"] == ["example.com/other"]
    plane.api.request("PATCH", run, {"metadata": {"finalizers": None}})
    assert plane.kubectl("get", "ec", "--namespace=team-a").stdout.split()[-1] == "Unknown"
    own = release.get(path_of("etcdconnections", "team-a", "etcd"))
    assert condition(own, "Protected")["reason"] == "OperatorStopped"
    assert own["status"]["message"] == condition(own, "Protected")["message"]
    assert not own["status"].keys() & {"size", "quotaUsed"}
    assert release.get(path_of("etcdconnections", "team-b", "etcd")) == of_another_release
    assert not release.get(f"{LEASES}/x-etcdmaint")["spec"]["holderIdentity"]
    assert plane.kubectl("get", *OF_THE_RELEASE, "--output=name").stdout == ""


@pytest.mark.parametrize("program", ["helm", *soak("helm-4")])
def test_a_wrong_image_can_be_corrected_and_its_late_hook_stops_nothing(plane, release, program):
    release.program = program
    release.install("image.tag=mistyped")
    late = release.hooks
    with release.uninstalling(fails=True):
        pass
    release.install()
    # Only recent releases of Helm delete the roles of a hook that has failed.
    release.hooks = late
    release.create_hooks("helm")
    assert release.run_hook() == STAYS

    # An image of 0.4.0 reads and scales what the flag names. It accepts NotFound, and no other error.
    flags = dict(each.split("=") for each in release.arguments()[1:])
    named = flags["--stop-deployment"].removeprefix("sys/")
    assert release.get(DEPLOYMENT.replace("x-etcdmaint", named)) is None
    assert plane.api.may(USER, "get", "apps", "deployments", "sys", named)
    assert plane.api.may(USER, "patch", "apps", "deployments/scale", "sys", named)
    assert not plane.api.may(USER, "patch", "apps", "deployments/scale", "sys", "x-etcdmaint")
    assert release.get(DEPLOYMENT)["spec"]["replicas"] == 2


@pytest.mark.parametrize("keep", ["true", "false"])
def test_under_argo_cd_the_hook_acts_only_once_the_deployment_is_deleted(plane, release, keep):
    release.install(f"crds.keep={keep}")
    run = release.unfinished_run(f"argo-{keep}")
    release.create_hooks("argocd-application-controller")
    assert release.run_hook() == STAYS
    assert release.get(DEPLOYMENT)["spec"]["replicas"] == 2
    assert release.get(run)["metadata"]["finalizers"] == [FINALIZER]

    plane.api.request("DELETE", DEPLOYMENT)
    for each in filter(None, yaml.safe_load_all(release.hooks)):
        phases, written = {"post-delete", "PostDelete"}, each["metadata"]["annotations"].values()
        assert phases & set(map(str.strip, written)), "Argo CD 3.4 would not run it"
        assert not phases & set(written), "Argo CD 3.2 would never finish the deletion"
    assert f"EtcdDefrag team-a/argo-{keep}" in release.run_hook()


@pytest.mark.parametrize(
    ("manager", "replicas"),
    [
        ("kubectl", 2),
        ("helm-controller", 0),
        pytest.param("kustomize-controller", 2, marks=pytest.mark.soak),
        pytest.param("fleetagent", 0, marks=pytest.mark.soak),
    ],
)
def test_a_pre_delete_hook_acts_only_for_a_tool_that_knows_hooks(release, manager, replicas):
    release.install("crds.keep=false")
    release.create_hooks(manager)
    assert ("is not the hook of a Helm release" in release.run_hook()) is bool(replicas)
    assert release.get(DEPLOYMENT)["spec"]["replicas"] == replicas


def test_an_unfinished_run_does_not_hold_the_crds_that_are_to_go(plane, release):
    release.install("crds.keep=false")
    release.unfinished_run("holding")
    with release.uninstalling():
        assert "EtcdDefrag team-a/holding" in release.run_hook()
        assert release.get(DEPLOYMENT)["spec"]["replicas"] == 0
    assert plane.kubectl("get", "crd", "--output=name").stdout == ""


def test_the_manual_leads_out_of_a_failed_pre_delete_hook(plane, release):
    release.install("crds.keep=false", "image.tag=mistyped")
    with release.uninstalling(fails=True):
        pass
    assert release.get(DEPLOYMENT)
    assert json.loads(release.helm("history", "x", "-ojson").stdout)[0]["status"] == "uninstalling"
    plane.kubectl("delete", "job", "--namespace=sys", HOOK)
    release.helm("uninstall", "x", "--no-hooks", "--wait")
    release.install()
    assert release.get(DEPLOYMENT)["spec"]["replicas"] == 2


def test_without_the_right_it_says_so_in_one_sentence(plane, etcdmaint):
    nothing = ("--stop-deployment=sys/none", "--lease=sys/none")
    said = etcdmaint("finalizers", *nothing, f"--kubeconfig={plane.kubeconfig('nobody')}")
    assert (said.code, said.out) == (1, "")
    (line,) = said.err.splitlines()
    assert 'User "nobody" cannot patch resource "deployments/scale"' in line
