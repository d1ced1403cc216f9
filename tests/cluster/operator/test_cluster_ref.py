"""A clusterRef without a kind, on an API server that does not have Cozystack's EtcdCluster."""

import shlex
from pathlib import Path

import pytest

from tests.cluster.objects import condition, connect, create, install_crds, path_of
from tests.cluster.operators import CONTROL_PLANE, OperatorProcess, bind, grant_in, until
from tests.controlplane.apiserver import ControlPlane
from tests.node.guide import commands

pytestmark = [pytest.mark.cluster, pytest.mark.etcd]

NAMESPACE = "default"
CHANGELOG = Path(__file__).parents[3] / "CHANGELOG.md"


def create_policy(plane, name, **spec):
    spec["resources"] = [{"resources": ["configmaps"], "algorithm": "None"}]
    create(plane, NAMESPACE, "StorageCompressionConfiguration", name, spec)


def wait_for_published(plane, name, reason):
    path = path_of("storagecompressionconfigurations", NAMESPACE, name)
    until(
        lambda: condition(plane.api.request("GET", path), "Published").get("reason") == reason,
        f"Published of {name} has the reason {reason}",
    )


def test_the_upgrade_steps_list_an_idle_object_and_it_displaces_no_other(tmp_path):
    with ControlPlane(tmp_path / "plane") as plane:
        install_crds(plane)
        grant_in(plane, "operator", NAMESPACE)
        bind(plane, "operator", CONTROL_PLANE, "operator-control-plane", "kube-system")
        connect(plane, NAMESPACE, plane.etcd)
        create_policy(plane, "idle", clusterRef={"name": "etcd"})
        create_policy(plane, "no-etcd")
        create_policy(plane, "working", clusterRef={"name": "etcd", "kind": "EtcdConnection"})
        command = next(commands("0.12.0", CHANGELOG.read_text()))
        assert plane.kubectl(*shlex.split(command)[1:]).stdout.split() == ["default/idle"]

        # Without the kinds for defragmentation, nothing serves the group of EtcdCluster.
        crds = (
            f"{plural}.etcd-operator.cozystack.io"
            for plural in ("etcddefrags", "etcddefragpolicies")
        )
        plane.kubectl("delete", "crd", *crds)
        options = {"namespaces": [NAMESPACE], "compression_intervals": {"interval": 0.5}}
        with OperatorProcess(tmp_path, plane, **options):
            wait_for_published(plane, "working", "Published")
            wait_for_published(plane, "idle", "Conflict")
            plane.kubectl("delete", "scconf", "working", "--namespace", NAMESPACE)
            wait_for_published(plane, "idle", "Published")
