"""The guide, with the values file of the security page.

One API server behind a gateway and one operator serve all steps. The test stands in for the kubelet.
"""

import base64
import random

import pytest

from etcdmaint.compression.frame import is_framed
from tests.cluster.chart import named
from tests.cluster.chart_rights import least_rights
from tests.cluster.compressing import OBJECT, PATHS, PREFIXES
from tests.cluster.objects import condition, create, path_of
from tests.cluster.replicas import sample
from tests.cluster.team import CONNECTION, POLICY, Team, reachable_plane
from tests.cluster.uninstalling import Release
from tests.controlplane.kubeapi import ApiError
from tests.controlplane.processes import NotReady, wait_until
from tests.etcd.commandline import PatientCommandLine

pytestmark = [pytest.mark.cluster, pytest.mark.etcd, pytest.mark.timeout(600)]

MIB = 1 << 20
KIND = "StorageCompressionConfiguration"
ETCD = {"clusterRef": {"kind": "EtcdConnection", "name": "kube-etcd"}}
CONFIG_MAP = "/api/v1/namespaces/kube-system/configmaps/kube-etcd-storage-compression"
SECRETS = "/api/v1/namespaces/default/secrets"
REQUESTS = "etcdmaint_kubernetes_request_duration_seconds_count"


def wait_said(team, path, kind, status, words=""):
    def said():
        found = condition(team.get(path), kind)
        return found.get("status") == status and words in found["message"]

    try:
        wait_until(said, f"{kind} is {status} {words}", 120)
    except NotReady as error:
        pytest.fail(f"{error}: {team.get(path).get('status')}")


def renew_the_certificate(team):
    pki = team.folder / "host/etc/kubernetes/pki/etcd"
    team.plane.etcd.tls.authority.issue("root", names=(), days=400).write(pki, "healthcheck-client")
    cron = named(team.manifests, "CronJob", "x-etcdmaint-renew")
    said = team.run(cron | cron["spec"]["jobTemplate"])
    assert said.code == 0, said.everything
    stored = team.get("/api/v1/namespaces/kube-system/secrets/kube-etcd-client")["data"]["tls.crt"]
    assert base64.b64decode(stored) == (pki / "healthcheck-client.crt").read_bytes()


def defragment(team):
    create(team.plane, "kube-system", "EtcdDefrag", "first", ETCD | {"rule": {"all": True}})
    run = path_of("etcddefrags", "kube-system", "first")
    wait_until(lambda: team.get(run).get("status", {}).get("completedAt"), "the run ends", 120)
    assert team.plane.etcd.members[0].defrag_count() == 1, team.get(run)["status"]


def rescue(team):
    """The running operator must see etcd fill, so the test writes until etcd refuses."""

    def write(size):
        body = {"data": {"a": base64.b64encode(random.randbytes(size)).decode()}}
        try:
            return team.plane.api.request("PATCH", f"{SECRETS}/a", body)
        except ApiError as error:
            if "database space exceeded" not in str(error):
                raise
            return None

    team.plane.api.request("POST", SECRETS, {"metadata": {"name": "a"}})
    assert any(not write(700_000) for _ in range(1000))
    wait_until(lambda: write(1), "etcd takes writes again", 180)


def compress(team):
    # Before 1.38, only a policy without compression is published.
    create(team.plane, "kube-system", KIND, "kube-etcd", ETCD)
    wait_said(team, OBJECT, "Published", "True")
    data = team.get(CONFIG_MAP)["data"]
    team.plane.api.request("PATCH", CONFIG_MAP, {"data": None})

    body = {"metadata": {"name": "text"}, "data": {"text": "again and " * 1000}}
    team.plane.api.request("POST", PATHS["configmaps"], body)
    team.plane.api.request("PATCH", OBJECT, {"spec": {"audit": {"interval": "12h"}}})
    wait_until(lambda: team.get(CONFIG_MAP).get("data") == data, "the file is restored", 120)
    said = team.command("gateway", "enable", "configmaps", "--yes", "--history=0.2s")
    assert said.code == 0, said.everything
    assert is_framed(team.plane.etcd.leader().gateway.get_value(PREFIXES["configmaps"] + b"text"))


def ask_for_what_is_not_granted(team):
    names = ["configmaps", "serviceaccounts"]
    more = {"resources": [{"resources": names, "algorithm": "Deflate"}]}
    team.plane.api.request("PATCH", OBJECT, {"spec": more | {"gateway": {"compress": names}}})
    create(team.plane, "kube-system", KIND, "other", {})
    spec = team.get(CONNECTION)["spec"]
    tls = spec["tls"] | {"caSecretRef": {"name": "other"}}
    other = {"endpoints": spec["endpoints"], "tls": tls}
    create(team.plane, "kube-system", "EtcdConnection", "other", other)

    wait_said(
        team, OBJECT, "Converged", "False", "get and list serviceaccounts named etcdmaint-probe"
    )
    wait_said(team, OBJECT, "Ready", "False", "compression.probedResources")
    assert "compression.probedResources" in team.command("gateway", "status").everything
    assert team.get(OBJECT)["status"]["gateways"]["compressed"] == ["configmaps"]
    step = "kube-system/other-storage-compression to the chart's value compression.configMaps"
    wait_said(team, path_of(f"{KIND.lower()}s", "kube-system", "other"), "Published", "False", step)
    other = path_of("etcdconnections", "kube-system", "other")
    wait_said(team, other, "Reachable", "False", "secretNamespaces")


@pytest.mark.platform
def test_the_guide_needs_no_other_right_and_a_missing_one_is_named(tmp_path, capsys, monkeypatch):
    with reachable_plane(tmp_path, quota=32 * MIB, gateway=True) as plane:
        team = Team(plane, tmp_path, PatientCommandLine(capsys, monkeypatch))
        trial = "--set=connect.profile=kubeadm,connect.mode=observe"
        team.sync(f"--values={least_rights(tmp_path)}", trial)
        with team.operator() as operator:
            wait_said(team, POLICY, "Healthy", "True")
            renew_the_certificate(team)
            defragment(team)
            compress(team)
            # Early compaction would keep etcd from filling.
            late = "connect.connection.quotaProtection.minHistory=1h"
            sizes = "connect.connection.volumeSize=20Gi,connect.connection.memorySize=16Gi"
            team.sync("--reuse-values", f"--set=connect.mode=protect,{late},{sizes}")
            wait_said(team, CONNECTION, "Protected", "True")
            rescue(team)
            metrics = operator.get("/metrics")[1]
            assert sample(metrics, REQUESTS, 'result="success"')
            assert not sample(metrics, REQUESTS, 'result="forbidden"')
            assert "orbidden" not in operator.log_text()
            ask_for_what_is_not_granted(team)

        release = Release(plane, tmp_path, team.etcdmaint)
        release.hooks = team.helm("get", "hooks", "x")
        with release.uninstalling():
            release.run_hook(quiet=False)
        # The other connection names the client's Secret.
        secrets = plane.kubectl("get", "secrets", "--namespace=kube-system", "-oname").stdout
        assert "secret/kube-etcd-client" in secrets
        assert "secret/kube-etcd-ca" not in secrets
        assert condition(team.get(CONNECTION), "Protected")["reason"] == "OperatorStopped"
        kinds = "roles,rolebindings,clusterroles,clusterrolebindings"
        assert not plane.kubectl("get", kinds, "-A", "-lapp.kubernetes.io/instance=x").stdout
