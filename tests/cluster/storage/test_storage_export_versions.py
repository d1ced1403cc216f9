"""An export of objects in old versions applies to a real API server."""

import pytest

from tests.cluster.databases import TEXT, Databases, version
from tests.etcd.commandline import endpoints

pytestmark = pytest.mark.cluster


def test_an_export_that_succeeds_applies_and_brings_back_nothing_that_was_being_deleted(
    control_plane, namespace, etcdmaint
):
    def export(*words):
        return etcdmaint(
            "storage", "export", endpoints(control_plane.etcd), "-n", namespace, *words
        )

    request = control_plane.api.request
    databases = Databases(control_plane, f"{namespace}.example.com", namespace)
    fields = {"text": TEXT, "bucket": TEXT}
    databases.define(version("v1alpha1", storage=True, **fields))
    databases.create("fits", "v1alpha1", text="t")
    databases.create("lossy", "v1alpha1", bucket="b")
    new = version("v1", storage=True, text=TEXT)
    databases.define(version("v1alpha1", served=False, **fields), new)
    config_maps = f"/api/v1/namespaces/{namespace}/configmaps"
    request("POST", config_maps, {"metadata": {"name": "leaving", "finalizers": ["a.io/hold"]}})
    request("DELETE", f"{config_maps}/leaving")

    refused, forced = export(), export("--force", "--include=terminating")
    assert (refused.code, refused.out, forced.code) == (11, "", 11)
    assert "lossy: the CRD does not serve v1alpha1, and v1 does not have spec.bucket" in refused.err
    assert "bucket: b" in forced.out
    assert "name: leaving" in forced.out

    request("DELETE", f"{databases.path('v1')}/lossy")
    said = export()
    assert said.code == 0, said.err
    assert "left out configmaps (1): they were being deleted" in said.err
    assert f"converted {databases.name} (1) to {databases.group}/v1," in said.err
    request("DELETE", f"{databases.path('v1')}/fits")
    request("PATCH", f"{config_maps}/leaving", {"metadata": {"finalizers": None}})
    control_plane.kubectl("apply", "-f-", stdin=said.out)
    assert databases.read("fits", "v1")["spec"] == {"text": "t"}
    assert "leaving" not in control_plane.kubectl("get", "configmaps", "-n", namespace).stdout
    databases.delete()
