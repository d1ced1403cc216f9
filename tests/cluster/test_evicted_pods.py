"""The steps of `diagnose` for the evicted Pods of one Deployment. No kubelet runs, so the test sets phases."""

import os
import re
import shlex
import subprocess

import pytest

from etcdmaint.cli.commands import diagnose
from etcdmaint.diagnosis import _purge_steps
from tests.controlplane import build
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.processes import wait_until
from tests.etcd.advised import start as start

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(600)]

PODS = "/api/v1/namespaces/default/pods"


def create(plane, app, name, phase):
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": f"{app}-6b8d7", "uid": app}
    metadata = {
        "name": f"{app}-6b8d7-{name}",
        "labels": {"app": app, "pod-template-hash": "6b8d7"},
        "ownerReferences": [owner | {"controller": True}],
    }
    spec = {"containers": [{"name": "main", "image": "none", "args": ["x" * 30_000]}]}
    path = f"{PODS}?fieldManager=kube-controller-manager"
    pod = plane.api.request("POST", path, {"metadata": metadata, "spec": spec})
    pod["status"]["phase"] = phase
    plane.api.request("PUT", f"{PODS}/{metadata['name']}/status?fieldManager=kubelet", pod)
    return metadata["name"]


def test_evicted_pods_are_deleted_and_their_running_siblings_stay(start, tmp_path, monkeypatch):
    monkeypatch.setattr(diagnose, "WATCHING_SECONDS", 0.3)
    scene = start(quota=64, arguments=["--compaction-batch-limit=6"])
    with ControlPlane(tmp_path / "plane", etcd=scene.cluster, compaction_interval="1s") as plane:
        needed = [
            create(plane, "thumbs", "runs", "Running"),
            create(plane, "thumbs", "waits", "Pending"),
            create(plane, "till", "other", "Failed"),
        ]
        for number in range(250):
            create(plane, "thumbs", f"n{number}", "Failed")
        scene.etcdctl(f"compact --physical {scene.first.status().revision}")
        scene.etcdctl("defrag")
        quota = int(scene.first.status().db_size / 0.86)
        scene.restart(scene.first, f"--quota-backend-bytes={quota}")
        wait_until(lambda: not plane.kubectl("get", "pods", check=False).returncode, "served", 60)

        # First one portion as it is printed for any other owner.
        with monkeypatch.context() as patch:
            patch.setattr(_purge_steps, "_REPLICATED", ())
            scene.diagnose(f"--kubeconfig={plane.kubeconfig()}")
        portion = scene.step("kubectl get pods .*")[0]
        (tmp_path / "kubectl").symlink_to(build.program("kubectl"))
        environment = {"PATH": f"{tmp_path}:{os.defpath}", "HOME": str(tmp_path)}
        subprocess.run(["/bin/sh", "-c", portion], env=environment, check=True, capture_output=True)
        deleted = 253 - len(plane.api.request("GET", PODS)["items"])
        assert deleted == int(re.search(r"head -n (\d+)", portion)[1]) > 1

        assert scene.diagnose(f"--kubeconfig={plane.kubeconfig()}") == "AT RISK"
        assert "failed pods of Deployment/thumbs" in scene.findings[0]["cause"]
        plane.kubectl(*shlex.split(scene.step("kubectl (label .* --kubeconfig=.*)")[1]))
        scene.step("storage purge pods")

        left = [each["metadata"]["name"] for each in plane.api.request("GET", PODS)["items"]]
        assert (left, scene.etcdctl("alarm list").strip()) == (needed, "")
