"""The etcd flags that we foretell are those that the real kubeadm writes."""

import subprocess

import pytest
import yaml

from etcdmaint.host.api_server_manifest import ApiServerManifest
from etcdmaint.kube._kubeadm_flags import ETCD_FLAGS, settings_of
from tests.controlplane import build

pytestmark = pytest.mark.etcd

DIRECT, GATEWAY, OTHER = (
    "https://127.0.0.1:2379",
    "https://127.0.0.1:2389",
    "https://127.0.0.2:2379",
)
EXTERNAL = {"external": {"endpoints": [OTHER, DIRECT]}}
ADVERTISED = {"local": {"extraArgs": [{"name": "advertise-client-urls", "value": OTHER}]}}


@pytest.mark.parametrize(
    ("entries", "etcd"),
    [
        ([], {}),
        ([], EXTERNAL),
        ([], ADVERTISED),
        ([("etcd-servers", GATEWAY)], EXTERNAL),
        ([("etcd-servers", DIRECT), ("etcd-servers", GATEWAY)], {}),
        ([("etcd_servers", GATEWAY)], {}),
        ([("etcd-servers-overrides", f"/pods#{url}") for url in (GATEWAY, DIRECT)], {}),
    ],
)
def test_kubeadm_writes_the_etcd_flags_that_were_foretold(entries, etcd, tmp_path):
    version = {"apiVersion": "kubeadm.k8s.io/v1beta4"}
    host = version | {
        "kind": "InitConfiguration",
        "localAPIEndpoint": {"advertiseAddress": "192.0.2.1"},
        "nodeRegistration": {"name": "a", "criSocket": f"unix://{tmp_path}/none"},
    }
    cluster = version | {
        "kind": "ClusterConfiguration",
        "kubernetesVersion": "v1.34.3",
        "etcd": etcd,
        "apiServer": {"extraArgs": [{"name": name, "value": value} for name, value in entries]},
    }
    (tmp_path / "config").write_text(yaml.safe_dump_all([host, cluster]))
    phase = (
        "init",
        "phase",
        "control-plane",
        "apiserver",
        "--dry-run",
        f"--config={tmp_path}/config",
    )
    environment = {"KUBEADM_INIT_DRYRUN_DIR": str(tmp_path)}
    subprocess.run([build.program("kubeadm"), *phase], env=environment, check=True, timeout=120)
    written = ApiServerManifest.read(next(tmp_path.rglob("kube-apiserver.yaml"))).flags
    foretold = {"--etcd-servers": DIRECT, **settings_of(cluster).flags}
    for flag in ETCD_FLAGS:
        assert sorted(foretold.get(flag, "").split(",")) == sorted(written.get(flag, "").split(","))
