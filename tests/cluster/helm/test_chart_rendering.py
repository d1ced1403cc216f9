"""What the chart renders: valid, restricted, and with no right that is not in use.

`ETCDMAINT_REWRITE=1` rewrites the whole renderings in renderings/.
"""

import copy
import functools
import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import click
import pytest
import yaml

from etcdmaint.cli.commands.finalizers import finalizers
from tests.cluster.chart import (
    CHART,
    ROOT,
    VALUES,
    Manifest,
    helm,
    lint,
    named,
    of_kind,
    template,
)
from tests.cluster.chart_renderings import (
    FOLDER,
    RENDERINGS,
    RULES_ARE_SERVED,
    alerts_of_an_operator,
    arguments_of,
    as_kept,
    fixed_lines,
    options_in,
)
from tests.cluster.chart_rights import rights

pytestmark = [pytest.mark.cluster, pytest.mark.core]

WATCH = {
    ("etcd-operator.cozystack.io", "etcddefrags"): {
        *("get", "list", "watch", "create", "patch", "delete")
    },
    ("etcd-operator.cozystack.io", "etcddefrags/status"): {"patch"},
    ("etcd-operator.cozystack.io", "etcddefragpolicies"): {"get", "list", "watch"},
    ("etcd-operator.cozystack.io", "etcddefragpolicies/status"): {"patch"},
    ("etcdmaint.io", "etcdconnections"): {"get", "list", "watch"},
    ("etcdmaint.io", "etcdconnections/status"): {"patch"},
    ("etcdmaint.io", "storagecompressionconfigurations"): {"get", "list", "watch"},
    ("etcdmaint.io", "storagecompressionconfigurations/status"): {"patch"},
    ("etcd-operator.cozystack.io", "etcdclusters"): {"get", "list", "watch"},
    ("etcd-operator.cozystack.io", "etcdmembers"): {"list"},
    ("etcd-operator.cozystack.io", "etcdsnapshots"): {"list"},
    ("", "pods"): {"get"},
    ("", "persistentvolumeclaims"): {"get"},
    ("", "events"): {"create"},
    ("coordination.k8s.io", "leases[aa20b3a9.etcd-operator.cozystack.io]"): {"list"},
}
SECRETS = {("", "secrets"): {"get"}}
COMPRESSION = {
    ("", "configmaps"): {"get", "create", "update"},
    # To find out whether API servers read through gateways.
    ("*", "*[etcdmaint-probe]"): {"get", "list"},
    ("", "/metrics"): {"get"},
    ("storagemigration.k8s.io", "storageversionmigrations"): {"list", "create", "delete"},
    ("admissionregistration.k8s.io", "mutatingwebhookconfigurations"): {"list"},
    ("admissionregistration.k8s.io", "mutatingadmissionpolicies"): {"list"},
    ("discovery.k8s.io", "endpointslices"): {"list"},
}
CONTROL_PLANE = {("", "pods"): {"list"}, ("", "namespaces[kube-system]"): {"get"}}
SCANNING = {("apiextensions.k8s.io", "customresourcedefinitions"): {"list"}}
ELECTION = {
    ("coordination.k8s.io", "leases[x-etcdmaint]"): {"get", "update"},
    ("coordination.k8s.io", "leases"): {"create"},
}
HOOK_OBJECTS = {
    ("etcd-operator.cozystack.io", "etcddefrags"): {"get", "list", "patch"},
    ("etcdmaint.io", "etcdconnections"): {"get", "list"},
    ("etcdmaint.io", "etcdconnections/status"): {"patch"},
}
HOOK_OWN = {
    ("batch", "jobs[x-etcdmaint-uninstall]"): {"get"},
    ("apps", "deployments[x-etcdmaint]"): {"get"},
    ("coordination.k8s.io", "leases[x-etcdmaint]"): {"get", "patch"},
    ("", "pods"): {"get"},
}
EVERYTHING = arguments_of("everything")

Rendered = Callable[..., list[Manifest]]


@pytest.fixture(scope="module")
def text_of(tmp_path_factory: pytest.TempPathFactory) -> Callable[..., str]:
    """What helm renders with these arguments. It runs once for each."""
    folder = tmp_path_factory.mktemp("helm")
    return functools.cache(lambda *arguments: template(folder, *arguments).stdout)


@pytest.fixture(scope="module")
def rendered(text_of: Callable[..., str]) -> Rendered:
    """The same as manifests. The tests share them, so none may change them."""
    parsed = functools.cache(lambda document: yaml.load(document, yaml.CSafeLoader))
    return lambda *arguments: [*filter(None, map(parsed, text_of(*arguments).split("\n---\n")))]


def pods(manifests: list[Manifest]) -> Iterable[Manifest]:
    return (each["spec"]["template"]["spec"] for each in manifests if "template" in spec(each))


def spec(manifest: Manifest) -> Manifest:
    found: Manifest = manifest.get("spec", {})
    return found


@pytest.mark.parametrize("name", RENDERINGS)
def test_the_whole_rendering_is_the_one_that_was_reviewed(text_of, name):
    text, file = as_kept(text_of(*arguments_of(name))), FOLDER / f"{name}.yaml"
    if os.environ.get("ETCDMAINT_REWRITE"):
        file.write_text(text)
    assert text == file.read_text(), "run this with ETCDMAINT_REWRITE=1, and read the diff"


@pytest.mark.parametrize("name", RENDERINGS)
def test_the_large_files_are_embedded_word_for_word(text_of, name):
    text = as_kept(text_of(*arguments_of(name)))
    assert [each for each in ("openAPIV3Schema:", "- alert:", '"panels":') if each in text] == []


def test_each_switch_is_on_in_a_kept_rendering_and_each_other_option_is_changed_in_one():
    given = [options_in(path) for paths in RENDERINGS.values() for path in paths]
    left = {
        name
        for name, default in options_in(CHART / "values.yaml").items()
        if default is not True and all(each.get(name, default) == default for each in given)
    }
    # It has Helm rewrite all rules, so test_chart_monitoring.py compares them as data.
    left.remove("prometheusRule.excludeAlerts")
    assert left == {"defaultsVersion"}, "set the others in renderings/*-values.yaml"


def test_the_kept_renderings_have_every_template_and_each_of_its_fixed_lines(text_of):
    text = "".join(text_of(*arguments_of(name)) for name in RENDERINGS)
    lines = {line.strip() for line in text.splitlines()}
    templates = [*CHART.glob("templates/**/*.yaml")]
    unused = {
        each.name
        for each in templates
        if f"# Source: etcdmaint/{each.relative_to(CHART)}" not in lines
    }
    # It renders only what it looks up in a cluster.
    assert unused == {"connect-hook.yaml"}
    for each in (*templates, *CHART.glob("templates/*.tpl")):
        assert each.name in unused or fixed_lines(each) - lines == set(), each.name


def test_with_every_switch_off_only_the_operator_and_its_service_are_left(rendered):
    switches = [name for name, on in options_in(CHART / "values.yaml").items() if on is True]
    off = ",".join(f"{name}=false" for name in switches)
    manifests = rendered(RULES_ARE_SERVED, f"--set={off},serviceAccount.name=given")
    assert sorted(each["kind"] for each in manifests) == ["Deployment", "Service"]


@pytest.mark.parametrize("name", RENDERINGS)
def test_viewers_may_only_read_and_editors_may_not_brake(rendered, name):
    def added_to(role):
        label = f"rbac.authorization.k8s.io/aggregate-to-{role}"
        return {
            (resource, verb)
            for each in of_kind(rendered(*arguments_of(name)), "ClusterRole")
            if label in each["metadata"]["labels"]
            for (_, resource), verbs in rights(each).items()
            for verb in verbs
        }

    kinds = {path.name.partition(".")[0] for path in ROOT.glob("crds/*.yaml")} - {"etcdbrakes"}
    assert added_to("view") == {(kind, verb) for kind in kinds for verb in ("get", "list", "watch")}
    for role in ("edit", "admin"):
        assert {resource for resource, _ in added_to(role)} == kinds


@pytest.mark.parametrize("name", ["everything", "alternatives"])
def test_a_scrape_keeps_the_namespace_that_a_series_has(rendered, name):
    """Otherwise each alert would name the operator's namespace instead of that of its etcd."""
    (monitor,) = of_kind(rendered(*arguments_of(name)), "ServiceMonitor")
    assert [each.get("honorLabels") for each in monitor["spec"]["endpoints"]] == [True]


@pytest.mark.parametrize("values", VALUES, ids=lambda path: path.stem)
def test_helm_lint_finds_nothing(tmp_path: Path, values: Path) -> None:
    done = lint(tmp_path, f"--values={values}")
    assert done.returncode == 0, done.stdout


def test_the_charts_crds_are_word_for_word_those_of_the_source(rendered: Rendered) -> None:
    crds = copy.deepcopy([*of_kind(rendered(*EVERYTHING), "CustomResourceDefinition")])
    source = [yaml.load(path.read_text(), yaml.CSafeLoader) for path in ROOT.glob("crds/*.yaml")]
    assert source
    for crd in crds:
        kept = crd["metadata"].pop("annotations", None) == {"helm.sh/resource-policy": "keep"}
        assert kept is (crd["spec"]["names"]["kind"] != "EtcdBrake")
    by_name = {crd["metadata"]["name"]: crd for crd in crds}
    assert by_name == {crd["metadata"]["name"]: crd for crd in source}


def test_the_script_that_copies_them_has_nothing_to_do() -> None:
    script = [sys.executable, "-m", "scripts.generate.chart_crds", "--check"]
    done = subprocess.run(script, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def test_each_crd_has_its_switch_and_keeping_them_too(rendered: Rendered) -> None:
    without = rendered("--set=crds.etcdDefrag.install=false", "--set=crds.keep=false")
    crds = list(of_kind(without, "CustomResourceDefinition"))
    kinds = [crd["spec"]["names"]["kind"] for crd in crds]
    assert sorted(kinds) == [
        *("EtcdConnection", "EtcdDefragPolicy", "StorageCompressionConfiguration")
    ]
    assert not any("annotations" in crd["metadata"] for crd in crds)


def test_cluster_wide_it_may_do_exactly_what_it_does(rendered: Rendered) -> None:
    manifests = rendered("--set=rbac.aggregateToDefaultRoles=false")
    found = {
        (each["kind"], each["metadata"]["name"], each["metadata"].get("namespace")): rights(each)
        for kind in ("ClusterRole", "Role")
        for each in of_kind(manifests, kind)
    }
    assert found == {
        ("ClusterRole", "x-etcdmaint", None): WATCH | SCANNING,
        ("Role", "x-etcdmaint-secrets", "kube-system"): SECRETS,
        ("Role", "x-etcdmaint-control-plane", "kube-system"): CONTROL_PLANE,
        ("Role", "x-etcdmaint-leader-election", "sys"): ELECTION,
        ("ClusterRole", "x-etcdmaint-uninstall", None): HOOK_OBJECTS,
        ("Role", "x-etcdmaint-uninstall", "sys"): HOOK_OWN,
    }


@pytest.mark.parametrize(
    ("setting", "everywhere", "in_namespaces"),
    [
        ("features.etcdClusters=true", SECRETS, {}),
        ("features.storageCompression=true", COMPRESSION, {"kube-system"}),
        ("secretNamespaces={a,b}", {}, {"a", "b"}),
    ],
)
def test_rights_follow_the_features_that_are_switched_on(
    rendered: Rendered, setting: str, everywhere: dict[Any, Any], in_namespaces: Any
) -> None:
    """By default no ConfigMap is written, and Secrets are read in one namespace."""
    manifests = rendered(f"--set={setting}")
    assert rights(named(manifests, "ClusterRole", "x-etcdmaint")) == WATCH | SCANNING | everywhere
    readable = [each for each in of_kind(manifests, "Role") if rights(each) == SECRETS]
    assert {each["metadata"]["namespace"] for each in readable} == set(in_namespaces)


def test_in_namespaces_it_may_do_nothing_outside_them(rendered: Rendered) -> None:
    manifests = rendered(f"--values={CHART / 'ci' / 'namespaced-values.yaml'}")
    assert list(of_kind(manifests, "ClusterRole")) == []
    assert list(of_kind(manifests, "ClusterRoleBinding")) == []
    found = {
        (each["metadata"]["name"], each["metadata"]["namespace"]): rights(each)
        for each in of_kind(manifests, "Role")
    }
    watched = {("x-etcdmaint", f"team-{each}"): WATCH | SECRETS for each in "ab"}
    freed = {("x-etcdmaint-uninstall-objects", f"team-{each}"): HOOK_OBJECTS for each in "ab"}
    own = {
        ("x-etcdmaint-leader-election", "sys"): ELECTION,
        ("x-etcdmaint-uninstall", "sys"): HOOK_OWN,
    }
    assert found == watched | freed | own


@pytest.mark.parametrize("values", VALUES, ids=lambda path: path.stem)
def test_every_binding_leads_from_an_account_that_is_there_to_a_role_that_is_there(
    rendered: Rendered, values: Path
) -> None:
    manifests = rendered(f"--values={values}")
    accounts = {each["metadata"]["name"] for each in of_kind(manifests, "ServiceAccount")}
    bound = 0
    for kind in ("RoleBinding", "ClusterRoleBinding"):
        for binding in of_kind(manifests, kind):
            reference = binding["roleRef"]
            role = named_in(manifests, reference["kind"], reference["name"], binding)
            assert role["rules"]
            if binding["metadata"]["name"].endswith("-brake-reader"):
                assert [rule["verbs"] for rule in role["rules"]] == [["list", "watch"]]
                continue
            assert all(s["name"] in accounts and s["namespace"] == "sys" for s in subjects(binding))
            bound += 1
    assert bound >= 4


def named_in(manifests: list[Manifest], kind: str, name: str, binding: Manifest) -> Manifest:
    where = binding["metadata"].get("namespace") if kind == "Role" else None
    same = [each for each in manifests if each["metadata"].get("namespace") == where]
    return named(same, kind, name)


def subjects(binding: Manifest) -> list[Manifest]:
    found: list[Manifest] = binding["subjects"]
    assert found
    return found


@pytest.mark.parametrize("values", VALUES, ids=lambda path: path.stem)
def test_no_rule_has_a_star_and_nobody_may_list_secrets(rendered: Rendered, values: Path) -> None:
    """Secrets are read by name."""
    manifests = rendered(f"--values={values}")
    for kind in ("ClusterRole", "Role"):
        for role in of_kind(manifests, kind):
            for (_, resource), verbs in rights(role).items():
                assert "*" not in {resource, *verbs}
                assert resource != "secrets" or verbs == {"get"}


@pytest.mark.parametrize("values", VALUES, ids=lambda path: path.stem)
def test_every_pod_keeps_to_the_restricted_standard(rendered: Rendered, values: Path) -> None:
    found = list(pods(rendered(f"--values={values}")))
    assert len(found) == 2
    for pod in found:
        assert pod["securityContext"]["runAsNonRoot"] is True
        assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
        assert not pod.get("hostNetwork")
        for container in pod["containers"]:
            assert container["securityContext"] == {
                "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True,
                "capabilities": {"drop": ["ALL"]},
            }
            assert container["resources"]["requests"]["memory"]
            assert container["resources"]["limits"]["memory"]
            assert {"name": "tmp", "mountPath": "/tmp"} in container["volumeMounts"]


def test_by_default_the_image_is_the_one_of_make_image_and_control_plane_nodes_will_do(
    rendered: Rendered,
) -> None:
    version = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
    for pod in pods(rendered()):
        (container,) = pod["containers"]
        assert container["image"] == f"ghcr.io/etcdmaint/etcdmaint:{version}"
        (toleration,) = pod["tolerations"]
        assert toleration["key"] == "node-role.kubernetes.io/control-plane"


def test_on_the_nodes_network_replicas_never_need_the_same_port_of_a_node(
    rendered: Rendered,
) -> None:
    """Where a firewall lets only control-plane nodes reach etcd."""
    deployment = named(rendered("--set=hostNetwork=true"), "Deployment", "x-etcdmaint")
    pod = deployment["spec"]["template"]["spec"]
    assert pod["hostNetwork"] is True
    assert pod["dnsPolicy"] == "ClusterFirstWithHostNet"
    assert deployment["spec"]["strategy"]["rollingUpdate"] == {"maxSurge": 0, "maxUnavailable": 1}


def last_upgrade_under(heading, page):
    """Return the values that the last `helm upgrade` of a section sets."""
    text = (ROOT / "docs/how-to" / page).read_text()
    section = text.partition(f"### {heading}\n")[2].partition("\n#")[0].replace("\\\n", "")
    return shlex.split(re.findall(r"helm upgrade .* --reuse-values (.*)", section)[-1])


def test_the_pages_values_fit_rke2s_servers_and_are_no_defaults(rendered):
    def operator_and_job(*values):
        manifests = rendered("--set=connect.profile=rke2", *values)
        (operator,) = pods(of_kind(manifests, "Deployment"))
        (job,) = (each for each in pods(manifests) if each["containers"][0]["name"] == "connect")
        return operator, job

    operator, job = operator_and_job(
        *last_upgrade_under("etcd behind a firewall", "install.md"),
        *last_upgrade_under("SELinux", "connect.md"),
    )
    assert {"key": "CriticalAddonsOnly", "operator": "Exists"} in operator["tolerations"]
    assert operator["nodeSelector"] == {"node-role.kubernetes.io/control-plane": "true"}
    assert job["containers"][0]["securityContext"]["seLinuxOptions"] == {"type": "rke2_service_t"}
    assert "seLinuxOptions" not in str(operator)
    operator, job = operator_and_job()
    assert "CriticalAddonsOnly" not in str(operator)
    assert "seLinuxOptions" not in str(job)


def test_two_replicas_are_there_and_a_budget_keeps_one(rendered: Rendered) -> None:
    manifests = rendered()
    deployment = named(manifests, "Deployment", "x-etcdmaint")
    assert deployment["spec"]["replicas"] == 2
    (budget,) = of_kind(manifests, "PodDisruptionBudget")
    assert budget["spec"]["maxUnavailable"] == 1
    labels = deployment["spec"]["template"]["metadata"]["labels"]
    for selector in (budget["spec"]["selector"], deployment["spec"]["selector"]):
        assert selector["matchLabels"].items() <= labels.items()
    (service,) = of_kind(manifests, "Service")
    assert service["spec"]["selector"].items() <= labels.items()
    alone = rendered("--set=replicaCount=1")
    assert list(of_kind(alone, "PodDisruptionBudget")) == []


def test_three_values_leave_no_role(rendered: Rendered) -> None:
    off = ("rbac.create", "rbac.aggregateToDefaultRoles", "uninstallHook.enabled")
    manifests = rendered(*(f"--set={name}=false" for name in off))
    assert [each["kind"] for each in manifests if "Role" in each["kind"]] == []


def test_the_uninstall_pod_is_none_of_the_operators(rendered: Rendered) -> None:
    manifests = rendered()
    (job,) = of_kind(manifests, "Job")
    selector = named(manifests, "Deployment", "x-etcdmaint")["spec"]["selector"]["matchLabels"]
    assert not selector.items() <= job["spec"]["template"]["metadata"]["labels"].items()


@pytest.mark.parametrize("values", VALUES, ids=lambda path: path.stem)
def test_the_operator_knows_every_flag_that_it_is_given(rendered: Rendered, values: Path) -> None:
    from etcdmaint.cli.commands.operator import operator

    deployment = named(rendered(f"--values={values}"), "Deployment", "x-etcdmaint")
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    command, *flags = container["args"]
    assert command == "operator"
    known = {flag for each in operator.params for flag in each.opts}
    assert {flag.partition("=")[0] for flag in flags} <= known


@pytest.mark.parametrize("values", VALUES, ids=lambda path: path.stem)
def test_the_uninstall_hook_is_a_command_that_parses(rendered: Rendered, values: Path) -> None:
    (job,) = of_kind(rendered(f"--values={values}"), "Job")
    (container,) = job["spec"]["template"]["spec"]["containers"]
    command, *flags = container["args"]
    assert command == "finalizers"
    assert isinstance(finalizers, click.Command)
    given = finalizers.make_context("finalizers", flags).params
    assert str(given["stop_deployment"]) == "sys/x-etcdmaint"
    assert given["wait"] == 90


@pytest.mark.parametrize(
    ("setting", "field"),
    [
        ("replicas=2", "replicas"),
        ("replicaCount=two", "replicaCount"),
        ("operator.drain=45", "drain"),
        ("operator.logFormat=xml", "logFormat"),
        ("operator.logLevel=loud", "logLevel"),
        ("operator.maxConcurrentRuns=0", "maxConcurrentRuns"),
        ("operator.unknown=1", "unknown"),
        ("watchNamespaces=team-a", "watchNamespaces"),
        ("watchNamespaces={Team_A}", "watchNamespaces"),
        ("watchNamespaces={a,a}", "watchNamespaces"),
        ("image.digest=latest", "digest"),
        ("crds.etcdDefrag=false", "etcdDefrag"),
        ("leaderElection.leaseDuration=never", "leaseDuration"),
        ("networkPolicy.etcdPorts={70000}", "etcdPorts"),
        ("hostNetwork=maybe", "hostNetwork"),
        ("dnsPolicy=Last", "dnsPolicy"),
    ],
)
def test_a_bad_value_is_refused_and_named(tmp_path: Path, setting: str, field: str) -> None:
    done = template(tmp_path, f"--set={setting}", check=False)
    assert done.returncode != 0
    assert field in done.stderr


@pytest.mark.parametrize(
    ("drain", "grace", "wait", "fault"),
    [
        ("45s", 69, "90s", "terminationGracePeriodSeconds"),
        ("45s", 70, "90s", ""),
        ("1m30s", 114, "10m", "terminationGracePeriodSeconds"),
        ("1.5m", 115, "0.5h", ""),
        ("1h", 3700, "1h", "uninstallHook.wait"),
        ("500ms", 26, "25s", "uninstallHook.wait"),
    ],
)
def test_who_is_to_end_has_the_time_that_it_may_need(
    tmp_path: Path, drain: str, grace: int, wait: str, fault: str
) -> None:
    """A member in flight is finished, and the hook waits for that."""
    settings = (f"operator.drain={drain}", f"uninstallHook.wait={wait}")
    flags = [f"--set={each}" for each in (*settings, f"terminationGracePeriodSeconds={grace}")]
    done = template(tmp_path, *flags, check=False)
    assert (done.returncode != 0) is bool(fault), done.stderr
    assert fault in done.stderr


def test_a_kubernetes_that_does_not_take_the_crds_is_refused(tmp_path: Path) -> None:
    done = template(tmp_path, check=False, version="--kube-version=1.29.15")
    assert done.returncode != 0
    assert "1.30" in done.stderr
    template(tmp_path, version="--kube-version=1.30.0")


def test_a_name_that_yaml_would_take_for_another_type_stays_text(tmp_path):
    # The CRDs have none of these names, and take longest to parse.
    crds = [name for name in options_in(CHART / "values.yaml") if name.endswith(".install")]

    def render(name):
        values = (
            *("nameOverride", "fullnameOverride", "priorityClassName", "serviceAccount.name"),
            *("leaderElection.leaseName", "secretNamespaces[1]"),
        )
        flags = [f"--set-string={each}={name}" for each in values]
        flags += [f"--set={each}=false" for each in crds]
        flags += ["--set=connect.profile=kubeadm,secretNamespaces[0]=kube-system"]
        flags += [f"--values={CHART / 'ci' / 'everything-values.yaml'}", f"--namespace={name}"]
        flags += ["--api-versions=monitoring.coreos.com/v1/PrometheusRule", "--kube-version=1.37.2"]
        watching = f"--set-string=watchNamespaces={{{name},kube-system}}"
        text = "".join(
            helm("template", name, str(CHART), *flags, *more, folder=tmp_path).stdout
            for more in (["--set=watchNamespaces=null"], [watching])
        )
        text = re.sub("|".join(re.findall(r"-connect-(\w{8})", text)), "HASH", text)
        return json.dumps(list(yaml.load_all(text, yaml.CSafeLoader)))

    plain = render("plainword")
    for word in ("no", "123"):
        assert render(word) == plain.replace("plainword", word), word


@pytest.mark.parametrize(
    ("version", "is_affected"),
    [
        *((each, True) for each in ("1.31.14", "1.32.10", "1.33.6+k3s1", "1.34.0-eks-1", "1.34.2")),
        *((each, False) for each in ("1.32.11", "1.33.7-gke.1", "1.34.3", "1.35.0")),
    ],
)
def test_brakes_come_with_a_warning_where_a_policy_can_refuse_objects_in_a_new_namespace(
    tmp_path, version, is_affected
):
    """The releases are those whose changelogs have kubernetes/kubernetes#135359 or its cherry picks."""
    done = template(tmp_path, "--set=brake.enabled=true", version=f"--kube-version={version}")
    assert ("404 Not Found" in done.stdout) is is_affected


@pytest.mark.parametrize("value", ["enabled", "updates", "runawayWriters"])
def test_each_value_for_brakes_installs_them_and_only_two_cover_updates(tmp_path, value):
    text = template(tmp_path, f"--set=brake.{value}=true", version="--kube-version=1.31.0").stdout
    assert "name: etcdbrakes.etcdmaint.io" in text
    assert "404 Not Found" in text
    covers_updates = value != "enabled"
    assert ("operations: [UPDATE]" in text) is covers_updates
    assert ("It can refuse an update" in text) is covers_updates
    assert ("name: etcdmaint-brake-limits" in text) is (value == "runawayWriters")


def test_brakes_can_use_a_crd_that_is_there(rendered):
    manifests = rendered("--set=brake.enabled=true,crds.etcdBrake.install=false")
    names = [each["metadata"]["name"] for each in manifests]
    assert "etcdmaint-brake" in names
    assert "etcdbrakes.etcdmaint.io" not in names


def test_the_page_hands_over_every_crd_or_leaves_it():
    section = (ROOT / "docs/how-to/install.md").read_text().partition("### Existing CRDs")[2]
    crds = {path.stem for path in (ROOT / "crds").glob("*.yaml")}
    assert set(re.findall(r"[\w.-]+\.io\b(?!/)", section)) == crds
    switches = yaml.safe_load((CHART / "values.yaml").read_text())["crds"].keys() - {"keep"}
    assert set(re.findall(r"crds\.(\w+)\.install=false", section)) == switches


def test_the_schema_has_every_value_and_no_other() -> None:
    schema = json.loads((CHART / "values.schema.json").read_text())
    values = yaml.safe_load((CHART / "values.yaml").read_text())

    def compare(values: Manifest, schema: Manifest, path: str) -> None:
        assert schema["additionalProperties"] is False, path
        # Values files of earlier releases can name connect.policy.
        only_accepted = {"": {"global"}, ".connect": {"policy"}}
        known = set(schema["properties"]) - only_accepted.get(path, set())
        assert set(values) == known, path
        for key, value in values.items():
            below = schema["properties"][key]
            if isinstance(value, dict) and "properties" in below:
                compare(value, below, f"{path}.{key}")

    compare(values, schema, "")


def test_what_the_dockerfile_copies_is_there() -> None:
    text = (ROOT / "deploy" / "Dockerfile").read_text()
    copied = re.findall(r"(?m)^COPY (?!--from)(\S+) ", text)
    assert len(copied) >= 4
    assert [each for each in copied if not (ROOT / each).exists()] == []


def test_alerts_are_made_where_their_kind_is_served_and_are_those_of_the_file(
    rendered: Rendered,
) -> None:
    assert not [*of_kind(rendered(), "PrometheusRule")]
    assert not [
        *of_kind(rendered(RULES_ARE_SERVED, "--set=prometheusRule.enabled=false"), "PrometheusRule")
    ]
    rule = named(rendered(*arguments_of("plain")), "PrometheusRule", "x-etcdmaint")
    source = alerts_of_an_operator()
    assert rule["spec"] == yaml.load(source, yaml.CSafeLoader)
    published = rendered(*EVERYTHING)
    groups = named(published, "PrometheusRule", "x-etcdmaint")["spec"]["groups"]
    urls = {each["annotations"]["runbook_url"] for group in groups for each in group["rules"]}
    assert "https://docs.example/runbooks/NoSpaceAlarm.md" in urls


def test_the_defaults_are_those_that_work_on_a_saturated_node(rendered: Rendered) -> None:
    """Run tests/bench/bench_saturated.py before you lower one of them."""
    found = pods(rendered("--set=connect.profile=kubeadm"))
    containers = {each["name"]: each for pod in found for each in pod["containers"]}
    operator, connect = containers["operator"], containers["connect"]
    for each in (operator, connect):
        assert each["resources"]["requests"]["cpu"] == "100m"
        assert "cpu" not in each["resources"]["limits"]
    startup = operator["startupProbe"]
    assert startup["periodSeconds"] * startup["failureThreshold"] >= 600
    for kind in ("startup", "liveness", "readiness"):
        assert operator[f"{kind}Probe"]["timeoutSeconds"] >= 15
    assert {"--dial-timeout=15s", "--command-timeout=15s"} <= set(connect["args"])


def test_the_log_level_is_info_unless_it_is_set(rendered: Rendered) -> None:
    def flags(*values: str) -> list[str]:
        pod = named(rendered(*values), "Deployment", "x-etcdmaint")["spec"]["template"]
        return [each for each in pod["spec"]["containers"][0]["args"] if "log-level" in each]

    assert flags() == flags("--set=operator.logLevel=null") == ["--log-level=info"]
    assert flags(*EVERYTHING) == ["--log-level=debug"]


def test_the_dashboard_is_a_config_map_that_grafanas_sidecar_finds(rendered: Rendered) -> None:
    assert not [*of_kind(rendered(), "ConfigMap")]
    found = named(
        rendered(f"--values={CHART / 'ci' / 'everything-values.yaml'}"),
        "ConfigMap",
        "x-etcdmaint-dashboard",
    )
    assert found["metadata"]["labels"]["grafana_dashboard"] == "1"
    source = (CHART / "files" / "dashboard.json").read_text()
    assert json.loads(found["data"]["etcdmaint.json"]) == json.loads(source)
