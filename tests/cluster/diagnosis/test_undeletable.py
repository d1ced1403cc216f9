"""The steps of `diagnose` for objects that a deletion through the API server would not remove."""

import json
import shlex

import pytest

from tests.controlplane.apiserver import ControlPlane
from tests.controlplane.processes import wait_until
from tests.diagnosing import NEARLY_FULL
from tests.etcd.advised import start as start

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(600)]

SACKS = "/apis/mill.example/v1/namespaces/default/sacks"
SCHEMA = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
DEFINITION = {
    "apiVersion": "apiextensions.k8s.io/v1",
    "kind": "CustomResourceDefinition",
    "metadata": {"name": "sacks.mill.example"},
    "spec": {
        "group": "mill.example",
        "scope": "Namespaced",
        "names": {"plural": "sacks", "kind": "Sack"},
        "versions": [{"name": "v1", "served": True, "storage": True, "schema": SCHEMA}],
    },
}


def define(plane):
    plane.apply(json.dumps(DEFINITION))
    plane.wait_established("sacks.mill.example")


def diagnosis(scene, plane):
    """Without the API server's own writes: one renewal of its Lease would pass for a steady rate."""
    plane.pause()
    try:
        return scene.diagnose()
    finally:
        plane.resume()


def assert_works(scene, plane):
    plane.server.kill()
    scene.assert_works()


def names(plane):
    return [each["metadata"]["name"] for each in plane.api.request("GET", SACKS)["items"]]


@pytest.fixture
def held(start, tmp_path):
    """Deleted objects that wait for a finalizer take over 80 % of the quota. One more is in use."""
    scene = start(quota=64)
    with ControlPlane(tmp_path / "plane", etcd=scene.cluster) as plane:
        define(plane)
        for name in ("used", *(f"held-{number}" for number in range(200))):
            metadata = {"name": name, "finalizers": ["mill.example/seal"]}
            sack = {"apiVersion": "mill.example/v1", "kind": "Sack", "spec": "x" * 31_000}
            plane.api.request("POST", f"{SACKS}?fieldManager=miller", sack | {"metadata": metadata})
            if name != "used":
                plane.api.request("DELETE", f"{SACKS}/{name}")
        scene.first.gateway.compact(scene.first.status().revision)
        scene.etcdctl("defrag")
        quota = int(scene.first.status().db_size / 0.86)
        scene.restart(scene.first, f"--quota-backend-bytes={quota}")
        wait_until(lambda: not plane.kubectl("get", "sacks", check=False).returncode, "served", 60)
        yield scene, plane


def test_objects_that_wait_for_a_finalizer_are_released(held):
    scene, plane = held
    assert (diagnosis(scene, plane), "purge" in scene.text) == ("AT RISK", False)
    assert "wait for the finalizer mill.example/seal" in scene.found.about(NEARLY_FULL)["cause"]
    patch = scene.step("`kubectl (patch .*)`")[1]
    plane.kubectl(*shlex.split(patch.replace("NAME", " ".join(set(names(plane)) - {"used"}))))
    scene.step("Drop all history")
    scene.step("Give free space back")
    assert names(plane) == ["used"]
    assert_works(scene, plane)


def test_objects_whose_definition_is_gone_are_deleted(held):
    scene, plane = held

    def force_away():
        plane.kubectl("delete", "crd", "sacks.mill.example", "--wait=false")
        plane.kubectl(
            "patch",
            "crd",
            "sacks.mill.example",
            "--type=merge",
            '--patch={"metadata":{"finalizers":null}}',
        )
        assert (diagnosis(scene, plane), "purge" in scene.text) == ("AT RISK", False)
        assert "Their CustomResourceDefinition is gone" in scene.found.about(NEARLY_FULL)["cause"]

    force_away()
    scene.step("Install the CustomResourceDefinition sacks.mill.example again")
    define(plane)
    diagnosis(scene, plane)
    assert (len(names(plane)), "Definition is gone" in scene.text) == (201, False)
    force_away()
    scene.etcdctl(scene.step("`etcdctl (del .*)`")[1])
    scene.step("Drop all history")
    scene.step("Give free space back")
    assert_works(scene, plane)
