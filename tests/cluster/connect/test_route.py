"""Whose cluster a kubeconfig leads to, asked of a real API server and of real etcds."""

import asyncio
import json
from dataclasses import replace
from unittest.mock import Mock

import pytest
import yaml

from etcdmaint.api.custom_resources.brake import BrakeScope
from etcdmaint.cli.diagnosis import identity as _identity
from etcdmaint.cli.diagnosis import report as conclusions
from etcdmaint.cli.diagnosis.advice_checks import with_obstacles
from etcdmaint.cli.options import KubernetesOptions
from etcdmaint.cli.protection.braking import BrakeRequest, prepare_late_brake
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.etcdctl_options import target_from
from etcdmaint.diagnosis.facts import DiagnosisFacts, ObjectGroup
from etcdmaint.errors import CommandFailed
from etcdmaint.health.identity import ClusterIdentity
from etcdmaint.keyspace import Keyspace
from tests.etcd.commandline import endpoints
from tests.unit.diagnosis.diagnosing import MIB, member
from tests.unit.kube.identity import protobuf

pytestmark = [pytest.mark.cluster, pytest.mark.core]

OWN, ANOTHER, UNKNOWN = ClusterIdentity
FLOODED = DiagnosisFacts(
    members=(member(size=1900, in_use=1900),),
    is_kubernetes=True,
    live_bytes=1850 * MIB,
    largest_groups=(ObjectGroup("gones.example.com", "shop", "", "acme", 9000, 1800 * MIB, 99),),
    has_brake_policy=True,
)


def reaching(etcd, kubeconfig=None):
    target = target_from(endpoints=(etcd.members[0].client_url,))
    return ConnectionOptions(target, 30, 30, KubernetesOptions(kubeconfig and str(kubeconfig)))


@pytest.fixture
def guest(etcd_cluster_factory, monkeypatch):
    """The etcd of another cluster."""
    for name in ("KUBECONFIG", "KUBERNETES_SERVICE_HOST"):
        monkeypatch.delenv(name, raising=False)
    etcd = etcd_cluster_factory(size=1)
    etcd.members[0].gateway.put(b"/registry/namespaces/kube-system", protobuf())
    return etcd


def test_only_a_differing_uid_means_another_cluster(control_plane, guest, diagnose, monkeypatch):
    kubeconfig, conclude = control_plane.kubeconfig(), Mock(wraps=conclusions.conclude)
    monkeypatch.setattr("etcdmaint.cli.commands.diagnose.conclude", conclude)

    def identity(etcd):
        diagnose(endpoints(etcd), f"--kubeconfig={kubeconfig}")
        facts, _ = conclude.call_args.args
        return facts.identity

    assert (identity(control_plane.etcd), identity(guest)) == (OWN, ANOTHER)
    guest.members[0].gateway.put(b"/registry/namespaces/kube-system", b"k8s:enc:aesgcm:v1:a:x")
    assert identity(guest) is UNKNOWN

    def refused(identity):
        asking = with_obstacles(reaching(guest, kubeconfig), replace(FLOODED, identity=identity))
        return "is not served" in str(asyncio.run(asking).obstacles)

    assert (refused(UNKNOWN), refused(ANOTHER)) == (True, False)


def test_the_default_kubeconfig_is_asked_if_the_plan_uses_it_and_no_login_starts(
    control_plane, guest, tmp_path, monkeypatch
):
    config, default = yaml.safe_load(control_plane.kubeconfig().read_text()), tmp_path / "config"
    monkeypatch.setattr(_identity, "DEFAULT_KUBECONFIG", str(default))

    def identity(etcd, facts=FLOODED):
        return asyncio.run(
            _identity.with_cluster_identity(reaching(etcd), Keyspace(), facts)
        ).identity

    assert identity(guest) is UNKNOWN
    default.write_text(json.dumps(config))
    assert (identity(control_plane.etcd), identity(guest)) == (OWN, ANOTHER)
    assert identity(guest, replace(FLOODED, quorum_read_succeeded=False)) is ANOTHER
    assert identity(guest, DiagnosisFacts(members=(member(),), is_kubernetes=True)) is UNKNOWN

    with monkeypatch.context() as in_a_pod:
        in_a_pod.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        assert identity(control_plane.etcd) is UNKNOWN

    login = {"command": "touch", "args": [str(tmp_path / "login")], "interactiveMode": "Never"}
    config["users"][0]["user"] = {"exec": login | {"apiVersion": "client.authentication.k8s.io/v1"}}
    default.write_text(json.dumps(config))
    assert (identity(guest), (tmp_path / "login").exists()) == (UNKNOWN, False)


def test_the_policy_for_brakes_is_advised_only_for_the_cluster_that_was_meant(
    etcdmaint, control_plane, guest
):
    kubeconfig = control_plane.kubeconfig()
    said = etcdmaint("brake", "secrets", "-ndefault", "--dry-run", f"--kubeconfig={kubeconfig}")
    assert f"brake.enabled=true --kubeconfig={kubeconfig}`" in said.err

    request = BrakeRequest(BrakeScope("secrets", "default"), 60)
    with pytest.raises(CommandFailed, match="Give the --kubeconfig of the cluster that this"):
        asyncio.run(prepare_late_brake(request, reaching(guest, kubeconfig), Keyspace()))
