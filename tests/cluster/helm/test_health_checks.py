"""What Helm, Flux's library kstatus, Argo CD's health checks and `kubectl get` make of our objects.

Argo CD itself is not run: its Lua interpreter is.
"""

import functools
import json
import subprocess
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from tests.cluster.chart import helm
from tests.cluster.objects import DEFRAG_API, ROOMY, ROOT, ask, condition, connect, create, path_of
from tests.cluster.operators import until
from tests.cluster.other_operator import OtherOperator
from tests.compat import surface
from tests.controlplane.gosource import go_program
from tests.controlplane.programs import MODULES

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(900), pytest.mark.platform]

PATCH = ROOT / "deploy/argocd/health-checks.yaml"
CHECKS = yaml.safe_load(PATCH.read_text())["data"]
RUN, POLICY, CONNECTION = "etcddefrags", "etcddefragpolicies", "etcdconnections"
COMPRESSION = "storagecompressionconfigurations"
READY, WAITING, FAILED = "Current Healthy", "InProgress Progressing", "Failed Degraded"
ETCD = {"kind": "EtcdConnection", "name": "etcd"}
YEARLY = {"cron": f"0 0 1 {(datetime.now(UTC) + timedelta(days=180)).month} *"}
"""Its tick is months away."""


@functools.cache
def judge(text):
    """Return the statuses by kstatus and by Argo CD's check, and then the message of each."""
    obj, module = json.loads(text), MODULES / "healthcheck"
    group = obj["apiVersion"].partition("/")[0]
    check = CHECKS[f"resource.customizations.health.{group}_{obj['kind']}"]
    program = go_program(module / "main.go", module)
    return subprocess.check_output([program, check], input=text, text=True).splitlines()


def health(obj):
    return judge(json.dumps(obj))[0]


class Watched:
    """An object on the API server."""

    def __init__(self, plane, plural, obj):
        self.api = plane.api
        self.path = path_of(plural, obj["metadata"]["namespace"], obj["metadata"]["name"])

    def get(self):
        return self.api.request("GET", self.path)

    def patch(self, **parts):
        return self.api.request("PATCH", self.path + "/status" * ("status" in parts), parts)

    def becomes(self, wanted, saying=""):
        def is_so():
            statuses, *messages = judge(json.dumps(self.get()))
            return statuses == wanted and all(saying in each for each in messages)

        until(is_so, f"{self.path} is {wanted} {saying}")

    def column(self, name, priority=0):
        accept = "application/json;as=Table;v=v1;g=meta.k8s.io"
        table = self.api.request("GET", self.path, accept=accept)
        columns = [(each["name"], each["priority"]) for each in table["columnDefinitions"]]
        return table["rows"][0]["cells"][columns.index((name, priority))]


def test_every_kind_is_ready_only_while_it_does_what_its_spec_says(
    plane, namespace, start_operator, etcd_cluster_factory
):
    etcd = etcd_cluster_factory(size=1)
    connection = Watched(plane, CONNECTION, connect(plane, namespace, etcd))
    real = Watched(plane, RUN, ask(plane, namespace))
    annotations = {"etcdmaint.io/dry-run": "yes"}
    dry = Watched(plane, RUN, ask(plane, namespace, name="dry", annotations=annotations))
    lost = Watched(plane, RUN, ask(plane, namespace, name="lost", cluster="typo"))
    spec = {"clusterRef": ETCD | {"name": "typo"}, "schedule": YEARLY, "dryRun": True}
    policy = Watched(plane, POLICY, create(plane, namespace, "EtcdDefragPolicy", "a", spec))
    entry = {"resources": ["configmaps"], "algorithm": "None"}
    twice = {"resources": [entry, entry]}
    made = create(plane, namespace, "StorageCompressionConfiguration", "a", twice)
    compression = Watched(plane, COMPRESSION, made)
    assert {health(each.get()) for each in (connection, real, policy, compression)} == {WAITING}

    operator = start_operator(connection_intervals={"interval": 1.0, "retry": 1.0})
    for each in (connection, real, dry):
        each.becomes(READY)
    lost.becomes(FAILED, "typo")
    policy.becomes("InProgress Degraded", "typo")
    assert [each.column("Summary").startswith("dry run") for each in (real, dry)] == [False, True]
    assert (policy.column("Dry-Run"), policy.column("Health")) == (True, "ClusterNotFound")
    assert (
        health(policy.patch(spec={"clusterRef": ETCD, "schedule": {"timezone": "No/Where"}}))
        == WAITING
    )
    policy.becomes(FAILED, "No/Where")
    policy.patch(spec={"schedule": {"timezone": None}, "dryRun": None})
    policy.becomes(READY)
    assert policy.column("Dry-Run") is False
    policy.patch(spec={"suspend": True})
    policy.becomes("Current Suspended")

    compression.becomes(FAILED, "configmaps")
    assert health(compression.patch(spec={"resources": [entry]})) == WAITING
    compression.becomes(READY)

    assert connection.column("Protected", 1) == "Off"
    assert health(connection.patch(spec={"quotaProtection": {"rescue": True}})) == WAITING
    until(lambda: connection.column("Protected", 1) == "False", "no size is known")
    connection.becomes(READY)
    assert "set spec.volumeSize" in judge(json.dumps(connection.get()))[-1]
    connection.patch(spec=ROOMY)
    connection.becomes(READY)
    assert connection.column("Protected", 1) == "True"
    connection.patch(metadata={"annotations": {"etcdmaint.io/paused": "true"}})
    connection.becomes("Current Suspended")
    assert connection.column("Protected", 1) == "False"
    connection.patch(spec={"quotaProtection": {"rescue": False}}, metadata={"annotations": None})
    connection.becomes(READY)
    assert connection.column("Protected", 1) == "Off"
    assert operator.complaints() == []
    etcd.stop()
    connection.becomes("InProgress Degraded")


def test_helm_reports_a_failed_run_also_of_an_earlier_release(
    plane, namespace, start_operator, tmp_path
):
    old = Watched(plane, RUN, ask(plane, namespace))
    end = {
        "reason": "NoDiskSpace",
        "message": "no room",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }
    conditions = [
        end | {"type": "Progressing", "status": "False"},
        end | {"type": "Failed", "status": "True"},
    ]
    status = {"phase": "Failed", "conditions": conditions, "observedGeneration": None}
    assert health(old.patch(status=status)) == "Current Degraded"
    start_operator()
    old.becomes(FAILED, "no room")
    assert old.get()["status"]["conditions"][:2] == conditions

    chart = tmp_path / "chart"
    (chart / "templates").mkdir(parents=True)
    (chart / "Chart.yaml").write_text("{apiVersion: v2, name: run, version: 1.0.0}")
    run = {"apiVersion": DEFRAG_API, "kind": "EtcdDefrag", "metadata": {"name": "shipped"}}
    (chart / "templates/run.yaml").write_text(json.dumps(run | {"spec": {"clusterRef": ETCD}}))
    words = ("install", "run", str(chart), "--wait", f"--namespace={namespace}")
    done = helm(
        *words, folder=tmp_path, kubeconfig=plane.kubeconfig(), check=False, program="helm-4"
    )
    assert done.returncode == 1
    assert "status: Failed" in done.stderr


def test_the_default_status_does_not_hold_up_the_objects_of_another_operator(plane, namespace):
    other = OtherOperator(plane, namespace)
    create(plane, namespace, "EtcdDefragPolicy", "a", {"clusterRef": ETCD, "schedule": YEARLY})
    assert health(other.schedule("a")) == READY
    ask(plane, namespace)
    assert health(other.reconcile("now", ())).endswith("Degraded")


@pytest.mark.parametrize("release", ["3008eea", "e0de46e", "772e5193"])
def test_the_objects_of_earlier_releases_are_current_where_they_were_ready(release):
    for obj in surface.stored(release)["objects"]:
        ready = condition(obj, "Ready")["status"] == "True"
        flooded = condition(obj, "Protected").get("status") == "False"
        assert health(obj) == ("Current Degraded" if flooded else READY if ready else WAITING)


def test_the_patch_adds_a_check_for_every_kind_with_a_status(plane, namespace):
    target = ("configmap", "argocd-cm", f"--namespace={namespace}")
    plane.kubectl("create", *target, "--from-literal=url=kept")
    patched = plane.kubectl("patch", *target, f"--patch-file={PATCH}", "--output=json").stdout
    specs = [yaml.safe_load(each.read_text())["spec"] for each in (ROOT / "crds").glob("*.yaml")]
    assert json.loads(patched)["data"].keys() == {"url"} | {
        f"resource.customizations.health.{spec['group']}_{spec['names']['kind']}"
        for spec in specs
        if "status" in spec["versions"][0].get("subresources", ())
    }
