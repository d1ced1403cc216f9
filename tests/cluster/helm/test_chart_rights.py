"""The values that narrow the operator's rights. No server is needed: test_least_rights.py uses these rights."""

import pytest

from tests.cluster.chart import of_kind, rendered, template
from tests.cluster.chart_rights import least_rights, rights

pytestmark = pytest.mark.cluster

KUBEADM = "--set=connect.profile=kubeadm"
OWN = {("kube-system", f"secrets[kube-etcd-{each}]"): {"get"} for each in ("ca", "client")}
KUBEADM_CONFIG = {("kube-system", "configmaps[kubeadm-config]"): {"get"}}


def granted(folder, *flags):
    """The operator's verbs by namespace and resource, with its group. "" is every namespace."""
    manifests, found = rendered(folder, "-stemplates/rbac.yaml", *flags), {}
    for kind in ("Role", "ClusterRole"):
        bound = {
            (each["metadata"].get("namespace", ""), each["roleRef"]["name"])
            for each in of_kind(manifests, f"{kind}Binding")
        }
        for role in of_kind(manifests, kind):
            namespace = role["metadata"].get("namespace", "")
            assert (namespace, role["metadata"]["name"]) in bound
            for (group, resource), verbs in rights(role).items():
                found.setdefault((namespace, f"{resource} {group}".strip()), set()).update(verbs)
    return found


def about(found, *words):
    return {key: verbs for key, verbs in found.items() if any(word in key[1] for word in words)}


def test_the_pages_file_leaves_no_wildcard_and_names_each_secret_and_config_map(tmp_path):
    found = granted(tmp_path, KUBEADM, f"--values={least_rights(tmp_path)}")
    assert about(found, "secrets", "configmaps", "*", "migration") == OWN | KUBEADM_CONFIG | {
        ("", "configmaps[etcdmaint-probe]"): {"get", "list"},
        ("kube-system", "configmaps[kube-etcd-storage-compression]"): {"get", "update"},
        ("kube-system", "configmaps"): {"create"},
    }


@pytest.mark.parametrize(
    ("setting", "secrets"),
    [
        ("connect.profile=kubeadm", {("kube-system", "secrets"): {"get"}}),
        ("connect.profile=kubeadm,secretNamespaces={a}", OWN | {("a", "secrets"): {"get"}}),
        ("connect.profile=kubeadm,secretNamespaces=null", OWN),
        ("secretNamespaces=null", {}),
    ],
)
def test_a_profile_adds_only_its_two_secrets(tmp_path, setting, secrets):
    assert about(granted(tmp_path, f"--set={setting}"), "secrets") == secrets


LISTS = (
    "--set=compression.probedResources={pods,reports.example.com}",
    "--set=compression.configMaps={a/x-storage-compression,a/y-storage-compression,no/z-storage-compression}",
)
LISTED = KUBEADM_CONFIG | {
    ("a", "configmaps[x-storage-compression]"): {"get", "update"},
    ("a", "configmaps[y-storage-compression]"): {"get", "update"},
    ("no", "configmaps[z-storage-compression]"): {"get", "update"},
    ("a", "configmaps"): {"create"},
    ("no", "configmaps"): {"create"},
}
PROBED = {
    ("", "pods[etcdmaint-probe]"): {"get", "list"},
    ("", "reports[etcdmaint-probe] example.com"): {"get", "list"},
}


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("features.storageCompression=true", LISTED | PROBED),
        ("features.storageCompression=true,watchNamespaces={a,no,b,kube-system}", LISTED),
        ("features.storageCompression=false", {}),
    ],
)
def test_compression_gets_what_is_listed_and_only_while_it_is_on(tmp_path, setting, expected):
    found = granted(tmp_path, f"--set={setting}", *LISTS)
    assert about(found, "configmaps", "probe") == expected


@pytest.mark.parametrize(
    "setting",
    [
        "probedResources={*.apps}",
        "probedResources={nodes/proxy}",
        "configMaps={kube-etcd-storage-compression}",
        "configMaps={kube-system/kube-etcd}",
    ],
)
def test_an_entry_that_the_operator_has_no_use_for_is_refused(tmp_path, setting):
    done = template(tmp_path, f"--set=compression.{setting}", check=False)
    assert done.returncode
    assert setting.partition("=")[0] in done.stderr
