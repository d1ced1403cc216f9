"""The step of `diagnose` for an etcd that Helm's history fills (helm/helm#2081)."""

import json
import random

import pytest

from tests.cluster.chart import helm
from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.gateway import GatewayError
from tests.controlplane.processes import wait_until
from tests.etcd.advised import start as start

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(600)]


def test_helms_history_is_deleted_and_its_release_stays(start, tmp_path, monkeypatch):
    scene = start(quota=64)
    (chart := tmp_path / "till").mkdir()
    (chart / "Chart.yaml").write_text("{apiVersion: v2, name: till, version: 1.0.0}")
    (chart / "prices").write_bytes(random.randbytes(400_000))
    with ControlPlane(tmp_path / "plane", etcd=scene.cluster) as plane:
        monkeypatch.setenv("KUBECONFIG", str(plane.kubeconfig()))

        def run(*words, **how):
            return helm(*words, folder=tmp_path, kubeconfig=plane.kubeconfig(), **how).stdout

        for _ in range(8):
            run("upgrade", "--install", "till", str(chart), "--history-max=0")
        (chart / "prices").unlink()
        (chart / "templates").mkdir()
        invalid = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: NO_NAME}"
        (chart / "templates" / "map.yaml").write_text(invalid)
        for name in ("scales", "till"):
            run("upgrade", "--install", name, str(chart), "--history-max=0", check=False)
        scene.first.gateway.compact(scene.first.status().revision)
        scene.etcdctl("defrag")
        # The releases alone exceed this quota. The API server would arm NOSPACE at any moment.
        scene.restart(scene.first, "--quota-backend-bytes=4000000")
        with pytest.raises(GatewayError, match="space exceeded"):
            scene.first.gateway.put(b"/mill/probe", b"")
        wait_until(
            lambda: not plane.kubectl("get", "secrets", check=False).returncode, "served", 60
        )
        scene.diagnose()
        assert "--history-max" in scene.text
        scene.step("Delete Helm's superseded revisions")
        left = json.loads(run("history", "till", "--output=json"))
        assert {each["revision"]: each["status"] for each in left} == {8: "deployed", 9: "failed"}
