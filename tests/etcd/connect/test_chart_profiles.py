"""With only the files that the chart mounts, `connect` reaches each installation's etcd."""

import json
import shutil

import pytest
import yaml

from tests.cluster.chart import CHART
from tests.etcd import installations
from tests.etcd.hosts import Host

pytestmark = pytest.mark.etcd

PROFILES = yaml.safe_load((CHART / "files/profiles.yaml").read_text())


def external(host):
    """With the file names of kubeadm's guide."""
    names = ("etcd/ca.crt", "apiserver-etcd-client.crt", "apiserver-etcd-client.key")
    installations._external(host, 2379, "/etc/kubernetes/pki", names, {})
    host.start(installations.member())


@pytest.mark.parametrize("name", PROFILES)
def test_the_mounted_files_give_the_objects_of_the_whole_host(
    name, etcdmaint, tmp_path, monkeypatch
):
    def specs(root):
        profile = PROFILES[name].get("flag", name)
        said = etcdmaint("connect", f"--profile={profile}", f"--root={root}", "--protect", "-ojson")
        assert said.code == 0, said.everything
        return [each["spec"] for each in json.loads(said.out)["items"] if "spec" in each]

    with Host(tmp_path, monkeypatch) as host:
        (external if name == "kubeadm-external" else getattr(installations, name))(host)
        for pattern in PROFILES[name]["files"]:
            file = pattern.replace("NODE", "cp1")
            mounted = tmp_path / f"pod{file}"
            mounted.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(host.path(file), mounted)
        found = specs(tmp_path / "pod")
        assert found == specs(host.root)
        assert "quotaProtection" in found[0]
