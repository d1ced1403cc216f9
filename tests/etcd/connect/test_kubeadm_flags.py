"""The etcd flags that we foretell are those that the real kubeadm writes."""

import pytest

from etcdmaint.host.api_server_manifest import ApiServerManifest
from etcdmaint.kube.api_servers.kubeadm_flags import ETCD_FLAGS, parse_kubeadm_settings
from tests.etcd.hosts import MANIFESTS, Host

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
def test_kubeadm_writes_the_etcd_flags_that_were_foretold(entries, etcd, tmp_path, monkeypatch):
    extra = [{"name": name, "value": value} for name, value in entries]
    cluster = {"etcd": etcd, "apiServer": {"extraArgs": extra}}
    with Host(tmp_path, monkeypatch) as host:
        host.kubeadm("control-plane apiserver", **cluster)
    written = ApiServerManifest.read(host.path(f"{MANIFESTS}/kube-apiserver.yaml")).flags
    foretold = {"--etcd-servers": DIRECT, **parse_kubeadm_settings(cluster).flags}
    for flag in ETCD_FLAGS:
        assert sorted(foretold.get(flag, "").split(",")) == sorted(written.get(flag, "").split(","))
