"""The chart under a platform team's usual rules."""

import re
import shutil
import subprocess

import pytest
import yaml

from tests.cluster.chart import CHART, helm, named, of_kind, rendered, template
from tests.controlplane import build

pytestmark = pytest.mark.cluster

NAME, PART_OF = "app.kubernetes.io/name", "app.kubernetes.io/part-of"


def values(folder, **given):
    (folder / "values").write_text(yaml.safe_dump({"connect": {"profile": "kubeadm"}, **given}))
    return f"--values={folder}/values"


def pods(manifests):
    found = [
        each["spec"].get("jobTemplate", each)["spec"]["template"]
        for each in manifests
        if each["kind"] in ("Deployment", "Job", "CronJob")
    ]
    return {pod["metadata"]["labels"][NAME]: pod for pod in found}


@pytest.mark.parametrize("enabled", ["true", "false"])
def test_it_is_a_dependency_with_a_condition(tmp_path, enabled):
    shutil.copytree(CHART, tmp_path / "addons/charts/etcdmaint")
    needs = {"name": "etcdmaint", "version": "*", "condition": "etcdmaint.enabled"}
    parent = {"apiVersion": "v2", "name": "addons", "version": "1.0.0", "dependencies": [needs]}
    (tmp_path / "addons/Chart.yaml").write_text(yaml.safe_dump(parent))
    flags = ("--kube-version=1.37.2", f"--set=etcdmaint.enabled={enabled}")
    done = helm("template", f"{tmp_path}/addons", *flags, folder=tmp_path)
    assert ("kind: Deployment" in done.stdout) is (enabled == "true")


def test_an_alias_gives_valid_names_and_keeps_the_selector(tmp_path):
    shutil.copytree(CHART, tmp_path / "addons/charts/etcdmaint")
    needs = {"name": "etcdmaint", "version": "*", "alias": "my_etcdMaint"}
    parent = {"apiVersion": "v2", "name": "addons", "version": "1.0.0", "dependencies": [needs]}
    (tmp_path / "addons/Chart.yaml").write_text(yaml.safe_dump(parent))
    done = helm("template", "x", f"{tmp_path}/addons", "--kube-version=1.37.2", folder=tmp_path)
    manifests = list(filter(None, yaml.load_all(done.stdout, yaml.CSafeLoader)))
    spec = named(manifests, "Deployment", "x-my-etcdmaint")["spec"]
    assert spec["selector"]["matchLabels"][NAME] == "my_etcdMaint"


def test_a_section_with_nothing_below_it_renders_or_is_named(tmp_path):
    for key, default in yaml.safe_load((CHART / "values.yaml").read_bytes()).items():
        if default and isinstance(default, dict):
            given = {"features": {"storageCompression": True}, key: None}
            done = template(tmp_path, values(tmp_path, **given), check=False)
            assert not done.returncode or re.search(rf" {key}\S* is null", done.stderr), done.stderr


def test_an_unquoted_number_in_the_environment_is_refused_before_anything_is_applied(tmp_path):
    done = template(tmp_path, values(tmp_path, extraEnv=[{"name": "A", "value": 1}]), check=False)
    assert done.returncode
    assert "extraEnv" in done.stderr


@pytest.mark.parametrize(("size", "refused"), [(20, True), ("20", True), (20 << 30, False)])
def test_a_volume_size_that_lacks_its_unit_is_refused(tmp_path, size, refused):
    connect = {"profile": "kubeadm", "connection": {"volumeSize": size}}
    done = template(tmp_path, values(tmp_path, connect=connect), check=False)
    assert bool(done.returncode) is refused
    assert "volumeSize" in done.stderr if refused else ":21474836480}" in done.stdout


def test_kustomize_takes_labels_that_the_chart_sets_too(tmp_path):
    labels = {PART_OF: "platform", NAME: "mine"}
    monitoring = ("serviceMonitor", "prometheusRule", "grafanaDashboard")
    given = values(
        tmp_path,
        commonLabels=labels,
        podLabels=labels,
        podAnnotations={"kubectl.kubernetes.io/default-container": "proxy"},
        **{each: {"enabled": True, "labels": labels} for each in monitoring},
    )
    text = template(tmp_path, given, "-a=monitoring.coreos.com/v1/PrometheusRule").stdout
    (tmp_path / "all.yaml").write_text(text)
    (tmp_path / "kustomization.yaml").write_text("resources: [all.yaml]\n")
    built = subprocess.check_output([build.program("kubectl"), "kustomize", tmp_path])
    manifests = list(yaml.load_all(built, yaml.CSafeLoader))
    assert list(of_kind(manifests, "PrometheusRule"))
    spec = named(manifests, "Deployment", "x-etcdmaint")["spec"]
    wanted = spec["selector"]["matchLabels"] | {PART_OF: "platform"}
    assert wanted.items() <= spec["template"]["metadata"]["labels"].items()


def test_labels_annotations_and_environment_reach_every_pod(tmp_path):
    secret = {"name": "PROXY", "valueFrom": {"secretKeyRef": {"name": "proxy", "key": "url"}}}
    given = values(
        tmp_path,
        commonLabels={"team": "a"},
        podLabels={"owner": "b", "sidecar": "true"},
        podAnnotations={"note": "c"},
        jobs={"podLabels": {"sidecar": "false"}},
        priorityClassName="high",
        extraEnv=[{"name": "TZ", "value": "UTC"}, secret],
    )
    found = pods(rendered(tmp_path, given))
    assert len(found) == 4
    for name, pod in found.items():
        labels = {"team": "a", "owner": "b", "sidecar": str(name == "etcdmaint").lower()}
        assert labels.items() <= pod["metadata"]["labels"].items()
        assert pod["metadata"]["annotations"]["note"] == "c"
        assert pod["spec"]["priorityClassName"] == "high"
        *_, zone, proxy = pod["spec"]["containers"][0]["env"]
        assert zone == {"name": "TZ", "value": "UTC"}
        in_kube_system = name.endswith(("-connector", "-renew"))
        assert proxy["valueFrom"]["secretKeyRef"].get("optional", False) is in_kube_system


def test_an_annotation_that_names_a_container_reaches_only_the_pods_that_have_it(tmp_path):
    def profile(container):
        return {f"container.apparmor.security.beta.kubernetes.io/{container}": "runtime/default"}

    common = {"example.com/operator": "operator"}
    own = common | profile("operator") | {"kubectl.kubernetes.io/default-container": "operator"}
    given = values(tmp_path, podAnnotations=own, jobs={"podAnnotations": profile("connect")})
    found = pods(rendered(tmp_path, given))
    assert {name: pod["metadata"]["annotations"] for name, pod in found.items()} == {
        "etcdmaint": own,
        "x-etcdmaint-connector": common | profile("connect"),
        "x-etcdmaint-renew": common | profile("connect"),
        "x-etcdmaint-uninstall": common,
    }


def test_a_network_policy_selects_every_pod_that_has_its_own_network(tmp_path):
    manifests = rendered(tmp_path, values(tmp_path, networkPolicy={"enabled": True}))
    own = [name for name, pod in pods(manifests).items() if not pod["spec"].get("hostNetwork")]
    assert [each["spec"]["podSelector"] for each in of_kind(manifests, "NetworkPolicy")] == [
        {"matchLabels": {"app.kubernetes.io/instance": "x", NAME: name}} for name in own
    ]
