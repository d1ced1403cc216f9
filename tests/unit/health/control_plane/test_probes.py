"""Liveness probes as Pods and static manifests have them."""

import json
from pathlib import Path

import pytest

from etcdmaint.health.control_plane.probes import Probe, Probes, control_plane_probes, pod_probes
from etcdmaint.host.static_pods import read_probes
from tests.unit.kube.targets.objects import URL, pod


def test_the_probe_of_an_etcd_in_a_pod_of_its_own() -> None:
    """What is left out has Kubernetes' defaults."""
    found = pod_probes(pod("etcd", periodSeconds=5))
    assert found == Probes(
        liveness_probes=(Probe(owner="Pod kube-system/etcd-a", period=5, failures=3),)
    )
    without = pod("etcd")
    del without["spec"]["containers"][0]["livenessProbe"]
    assert pod_probes(without) == Probes(liveness_probes=())


def test_the_api_server_on_the_same_node_counts_as_well() -> None:
    """It stands still together with its etcd."""
    pods = [
        pod("kube-apiserver", "b", failureThreshold=1),
        pod("etcd", "b", "https://10.0.0.12:2379", failureThreshold=1),
        pod("etcd", "a", f"https://a:2379,{URL}", failureThreshold=8),
        pod("kube-apiserver", "a", failureThreshold=6),
    ]
    found = control_plane_probes(pods, [URL])
    assert [probe.owner for probe in found.liveness_probes or ()] == [
        "Pod kube-system/etcd-a",
        "Pod kube-system/kube-apiserver-a",
    ]
    assert found.api_server
    assert found.shortest is not None
    assert found.shortest.tolerated_seconds == 51


def test_a_member_that_kubeadm_does_not_run_is_unknown() -> None:
    assert control_plane_probes([pod("etcd")], ["https://10.0.0.99:2379"]) == Probes()
    assert control_plane_probes([], [URL]) == Probes()


def test_an_external_etcd_has_no_api_server_beside_it() -> None:
    found = control_plane_probes([pod("etcd", "a"), pod("kube-apiserver", "b")], [URL])
    assert not found.api_server


class TestStaticManifests:
    def test_they_are_read_as_the_pods_are(self, tmp_path: Path) -> None:
        """On a control-plane host, also while the API server is away."""
        for component in ("etcd", "kube-apiserver"):
            text = json.dumps(pod(component, None, failureThreshold=8))
            (tmp_path / f"{component}.yaml").write_text(text)
        (tmp_path / "torn.yaml").write_text("{")
        found = read_probes([URL], tmp_path)
        assert found.api_server
        assert found.shortest is not None
        assert found.shortest.tolerated_seconds == 71

    @pytest.mark.parametrize(
        "text", ["", "[]", "metadata: 1", "{metadata: {labels: {component: etcd}}, spec: 1}"]
    )
    def test_what_is_no_pod_tells_nothing(self, tmp_path: Path, text: str) -> None:
        (tmp_path / "etcd.yaml").write_text(text)
        assert read_probes([URL], tmp_path) == Probes()
        assert read_probes([URL], tmp_path / "missing") == Probes()

    def test_a_probe_that_no_kubelet_would_take_tells_nothing(self, tmp_path: Path) -> None:
        text = json.dumps(pod("etcd", None, periodSeconds="soon"))
        (tmp_path / "etcd.yaml").write_text(text)
        assert read_probes([URL], tmp_path) == Probes()


def test_pods_without_kubeadms_annotation_are_found_by_their_address() -> None:
    """RKE2 has both Pods; Talos and kubespray have only the API server's."""
    pods = [
        pod(name, urls="") | {"status": {"podIP": "10.0.0.11"}}
        for name in ("etcd", "kube-apiserver")
    ]
    assert len(control_plane_probes(pods, [URL]).liveness_probes) == 2
    assert control_plane_probes(pods[1:], [URL]).api_server
    assert control_plane_probes(pods, ["https://10.0.0.1:2379"]) == Probes()


def test_a_member_that_advertises_a_dns_name_is_found_by_its_flags() -> None:
    """kubeadm's annotation has the node's address even then."""
    etcd = pod("etcd") | {"status": {"podIP": "10.0.0.11"}}
    etcd["spec"]["containers"][0]["command"] = [
        "etcd",
        "--advertise-client-urls=https://x.example:2379",
    ]
    assert control_plane_probes([etcd], ["https://x.example:2379"]).liveness_probes
    assert control_plane_probes([etcd], ["https://10.0.0.11:2383"]) == Probes()
