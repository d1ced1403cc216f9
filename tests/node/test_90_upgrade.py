"""Uninstalling, and upgrading from the last release."""

import re

import pytest

from scripts.distribution import image
from tests.controlplane.processes import wait_until
from tests.node.guide import commands
from tests.node.node import ROOT, Node
from tests.node.steps import (
    NAMESPACE,
    WHERE,
    run,
)
from tests.release import registry

pytestmark = [pytest.mark.node, pytest.mark.timeout(600)]

BEFORE = ROOT / "tests" / "compat" / "charts" / "3008eea.tgz"


def test_uninstalling_takes_seconds_and_leaves_what_it_says(connected: Node) -> None:
    connected.wait_for_controllers()
    done = connected.run("helm", "uninstall", "etcdmaint", f"--namespace={NAMESPACE}", timeout=60.0)
    assert "uninstalled" in done.stdout
    kinds = "pod,deployment,job,cronjob,role,rolebinding,clusterrole,clusterrolebinding"
    release = "--selector=app.kubernetes.io/instance=etcdmaint"
    # The Pod of the connect Job goes by garbage collection.
    wait_until(
        lambda: not connected.get(kinds, "--all-namespaces", release)["items"], "all is gone"
    )
    left = {each["metadata"]["name"] for each in connected.get("secrets", WHERE)["items"]}
    assert not left & {"kube-etcd-ca", "kube-etcd-client"}
    # The CRDs and what people made of them stay.
    status = connected.get("etcdconnection", WHERE, "kube-etcd")["status"]
    assert status["members"]
    assert status["protected"] == "Unknown"
    assert "OperatorStopped" in {each["reason"] for each in status["conditions"]}
    lease = connected.get("lease", f"--namespace={NAMESPACE}", "etcdmaint")
    assert not lease["spec"]["holderIdentity"]


def test_an_install_without_its_image_can_be_undone(connected: Node) -> None:
    """The next story installs beside the hook's Pod, which still waits for that image."""
    where = f"--namespace={NAMESPACE}"
    connected.run("helm", "uninstall", "etcdmaint", where, "--ignore-not-found")
    connected.run(
        "helm", "install", "etcdmaint", "deploy/chart/etcdmaint", where, "--set=image.tag=mistyped"
    )
    done = connected.run("helm", "uninstall", "etcdmaint", where, "--timeout=5s", check=False)
    assert "uninstallation completed with 1 error" in done.stderr
    assert "not found" in connected.run("helm", "history", "etcdmaint", where, check=False).stderr


def test_make_deploy_upgrades_the_chart_before_from_a_private_registry(connected: Node) -> None:
    """With its objects: the CRDs change under them. The node has no image of that release."""
    where = f"--namespace={NAMESPACE}"
    connected.run("helm", "uninstall", "etcdmaint", where, "--ignore-not-found")
    connected.run("helm", "install", "etcdmaint", str(BEFORE), where, "--set=replicaCount=1")
    host = connected.start_registry(5001, private=True)
    login = (f"--username={registry.USER}", "--password-stdin")
    connected.run("crane", "auth", "login", host, *login, stdin=registry.PASSWORD)
    deploy = ("make", "deploy", f"REGISTRY={host}/team", "PROFILE=kubeadm", "MODE=protect", "YES=1")

    refused = connected.run(*deploy, check=False, timeout=400.0)
    assert f"node node1 cannot pull {host}/team/etcdmaint:" in refused.stderr, refused
    assert "add PULL_SECRET=NAME" in refused.stderr

    for namespace in (where, WHERE):
        connected.run(
            *("kubectl", "create", "secret", "docker-registry", namespace, "login"),
            f"--docker-server={host}",
            f"--docker-username={registry.USER}",
            f"--docker-password={registry.PASSWORD}",
        )
    upgraded = connected.run(*deploy, "PULL_SECRET=login", timeout=400.0)
    assert "kube-system/kube-etcd is Protected." in upgraded.stdout
    assert connected.get("deployment", where, "etcdmaint")["spec"]["replicas"] == 1
    status = run(connected, "upgraded", rule={"freeSpaceAbove": "20Mi"})
    assert status["phase"] == "Complete", status


def test_the_way_for_kind_needs_no_registry(connected, tmp_path):
    """The node stands for kind's, and gets the archive by the command that `kind load` runs there."""
    connected.run(
        "helm", "uninstall", "etcdmaint", f"--namespace={NAMESPACE}", "--ignore-not-found"
    )
    # As on a new cluster, the Job creates both.
    connected.run("kubectl", "delete", "edfp,ec", "--all", "--all-namespaces")
    connected.run("ctr", "--namespace=k8s.io", "images", "remove", image.name())
    stand_ins = {
        "kind create cluster": "true",
        "kind load image-archive": "ctr --namespace=k8s.io images import --all-platforms --digests - <",
        "build/": f"{tmp_path}/",
    }
    for command in commands("On kind or minikube"):
        here = re.sub("|".join(stand_ins), lambda found: stand_ins[found[0]], command)
        connected.run("sh", "-c", here, timeout=400.0)
    assert "etcd-2 " in connected.follow("Connect")
    pod = connected.get("deployment", f"--namespace={NAMESPACE}", "etcdmaint")["spec"]["template"]
    (container,) = pod["spec"]["containers"]
    assert (container["image"], container["imagePullPolicy"]) == (image.name(), "Never")
