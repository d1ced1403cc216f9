"""The chart's Jobs on the host, its image, and its user. tests/node runs the Jobs."""

import re

import pytest
import yaml

from tests.cluster.chart import CHART, ROOT, helm, named, of_kind, pods, rendered, template
from tests.cluster.chart_rights import rights

pytestmark = pytest.mark.cluster

PROFILES = yaml.safe_load((CHART / "files/profiles.yaml").read_text())
KUBEADM = "--set=connect.profile=kubeadm"


def host_files(pod):
    """What a Pod's main container mounts of the host, which must be single files, read-only."""
    mounts = {each["name"]: each for each in pod["containers"][0]["volumeMounts"]}
    found = []
    for volume in pod["volumes"]:
        if (host := volume.get("hostPath")) and volume["name"] != "data":
            mount = mounts[volume["name"]]
            # The kubelet of Talos cannot see these, and would refuse any type.
            kind = None if host["path"] in PROFILES["talos"]["files"] else "File"
            assert (host.get("type"), mount["readOnly"]) == (kind, True)
            assert mount["mountPath"] == f"/host{host['path']}"
            found.append(host["path"])
    assert "data" not in mounts
    return found


@pytest.mark.parametrize("profile", PROFILES)
def test_only_the_two_jobs_touch_the_host_and_get_only_a_clients_key(
    control_plane, tmp_path, profile
):
    node = "cp1" * (profile == "kubespray")
    manifests = rendered(tmp_path, f"--set=connect.profile={profile},connect.nodeName={node}")
    job, cron = (each for each in pods(manifests) if host_files(each) or each.get("hostNetwork"))
    assert [each["containers"][0]["args"][-1] for each in (job, cron)] == ["--policy", "--renew"]
    assert host_files(job) == host_files(cron)
    (key,) = (each for each in host_files(job) if "key" in each)
    assert re.search(r"(client|admin|node-cp1)[-.]key", key)
    assert job["containers"][0]["securityContext"]["runAsUser"] == (60 if profile == "talos" else 0)
    for each in manifests:
        if each["kind"].endswith("Job") and each["metadata"]["namespace"] == "kube-system":
            path = f"/apis/batch/v1/namespaces/kube-system/{each['kind'].lower()}s"
            control_plane.api.request("POST", f"{path}?dryRun=All&fieldValidation=Strict", each)


@pytest.mark.parametrize("profile", PROFILES)
def test_only_a_user_who_cannot_read_etcds_data_has_its_folder(tmp_path, profile):
    given = "connect.nodeName=cp1,connect.securityContext.runAsUser=0,connect.securityContext.privileged=true"
    manifests = rendered(tmp_path, f"--set=connect.profile={profile},{given}")
    job, cron = (each for each in pods(manifests) if each.get("hostNetwork"))
    assert job.get("initContainers") == cron.get("initContainers")
    folders = [each["hostPath"] for each in job["volumes"] if each["name"] == "data"]
    if profile not in ("kubeadm", "minikube", "talos", "kubespray"):
        assert (job.get("initContainers"), folders) == (None, [])
        return
    (container,) = job["initContainers"]
    # A type would keep the Pod from starting where the folder is missing, and an older image knows no command.
    assert (folders, container["args"]) == ([{"path": PROFILES[profile]["dataDir"]}], ["--version"])
    assert {"name": "data", "mountPath": "/volume", "readOnly": True} in container["volumeMounts"]
    security = container["securityContext"]
    assert (security["runAsUser"], security["capabilities"]) == (65534, {"drop": ["ALL"]})
    assert "privileged" not in security


def test_without_measuring_no_folder_is_mounted(tmp_path):
    manifests = rendered(tmp_path, f"{KUBEADM},connect.measure.enabled=false")
    job, cron = (each for each in pods(manifests) if each.get("hostNetwork"))
    assert "/var/lib/etcd" not in str([job, cron])
    for pod in (job, cron):
        assert pod["containers"][0]["env"] == [{"name": "ETCDMAINT_MEASURE", "value": "off"}]


@pytest.mark.parametrize(
    ("setting", "count"),
    [
        ("connect.measure=null", 3),
        ("connect.measure.nodes=5", 5),
        ("connect.measure.enabled=false", 1),
        ("connect.nodeName=cp1", 1),
        ("connect.profile=kubeadm-external", 1),
    ],
)
def test_the_cron_job_spreads_over_the_nodes_and_needs_only_one_of_them(tmp_path, setting, count):
    (cron,) = of_kind(rendered(tmp_path, KUBEADM, f"--set={setting}"), "CronJob")
    job = cron["spec"]["jobTemplate"]["spec"]
    assert (job.get("parallelism", 1), "completions" in job) == (count, False)
    assert job["backoffLimit"] >= count - 1
    pod = job["template"]
    assert ("podAntiAffinity" in pod["spec"]["affinity"]) is (count > 1)
    if count > 1:
        assert pod["spec"]["activeDeadlineSeconds"] < job["activeDeadlineSeconds"]
        (apart,) = pod["spec"]["affinity"]["podAntiAffinity"].popitem()[1]
        assert apart["labelSelector"]["matchLabels"].items() <= pod["metadata"]["labels"].items()


def test_on_talos_the_folder_with_the_key_of_the_ca_cannot_be_mounted(tmp_path):
    found = rendered(tmp_path, "--set=connect.profile=talos,connect.files={/system/secrets/etcd}")
    (pod,) = pods(of_kind(found, "CronJob"))
    assert pod["volumes"][-1]["hostPath"] == {"path": "/system/secrets/etcd", "type": "File"}


def test_every_mode_has_the_same_roles_and_none_may_change_a_job(tmp_path):
    def roles(mode):
        found = rendered(tmp_path, f"{KUBEADM},connect.mode={mode}", "--no-hooks")
        return [each for each in found if "Role" in each["kind"]]

    unset = roles("")
    assert unset == roles("observe") == roles("protect") == roles("off")
    rules = [rule for role in unset for rule in role.get("rules", [])]
    assert [rule["verbs"] for rule in rules if "batch" in rule.get("apiGroups", [])] == [["list"]]


@pytest.mark.parametrize("roles", ["false", "true"])
def test_the_jobs_get_only_flags_and_fields_that_0_12_knows(tmp_path, roles):
    """A pinned image of that release refuses any other."""

    def arguments(chart):
        flags = (f"{KUBEADM},connect.mode=off,rbac.create={roles}", "-stemplates/connect.yaml")
        text = helm(
            "template", "x", str(chart), *flags, "--kube-version=1.34.0", folder=tmp_path
        ).stdout
        found = pods(yaml.safe_load_all(text))
        return [re.sub(r'"hash":"\w+"', "", " ".join(p["containers"][0]["args"])) for p in found]

    assert arguments(CHART) == arguments(ROOT / "tests/compat/charts/0b170741.tgz")


def test_the_cron_job_may_write_only_the_two_secrets(tmp_path):
    role = named(rendered(tmp_path, KUBEADM), "Role", "x-etcdmaint-renew")
    written = {name for (_, name), verbs in rights(role).items() if verbs - {"get", "list"}}
    assert written == {"secrets[kube-etcd-ca]", "secrets[kube-etcd-client]"}


@pytest.mark.parametrize(
    ("setting", "cause"),
    [
        ("connect.profile=k0s", "tunnel"),
        ("connect.profile=eks", "profile"),
        ("connect.profile=kubespray", "connect.nodeName"),
        ("connect.files={/tls/server-ca.key}", "key of a CA"),
        ("connect.files={/ssl/ca-key.pem}", "key of a CA"),
        ("watchNamespaces={a}", "watchNamespaces"),
    ],
)
def test_what_cannot_work_is_refused_with_its_cause(tmp_path, setting, cause):
    done = template(tmp_path, KUBEADM, f"--set={setting}", check=False)
    assert done.returncode
    assert cause in done.stderr


def test_the_network_policy_opens_the_ports_of_the_profile(tmp_path):
    manifests = rendered(tmp_path, "--set=connect.profile=kops,networkPolicy.enabled=true")
    policy = named(manifests, "NetworkPolicy", "x-etcdmaint")
    assert {"port": 4002} in policy["spec"]["egress"][1]["ports"]


def test_the_examples_never_pull_it_and_their_job_mounts_what_the_charts_does():
    found = {
        file.stem: pod
        for file in (ROOT / "examples").glob("*.yaml")
        for pod in pods(yaml.safe_load_all(file.read_text()))
    }
    del found["haproxy"]  # Its image is published.
    assert {each["containers"][0].get("imagePullPolicy") for each in found.values()} == {"Never"}
    for name in ("connect-job", "defrag-cronjob"):
        assert host_files(found[name]) == PROFILES["kubeadm"]["files"]


def test_on_openshift_no_pod_asks_for_an_id(tmp_path):
    found = [each["securityContext"] for each in pods(rendered(tmp_path, "--set=openshift=true"))]
    assert found == [{"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}] * 2
