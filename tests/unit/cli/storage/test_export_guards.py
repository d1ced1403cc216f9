"""What `etcdmaint storage export` does not write. etcd is a fake, and has no history."""

import json

import pytest

from etcdmaint.storage.export_reading import ExportReader
from tests.unit.cli.fake_plane import FakePlane


@pytest.fixture
def plane(etcdmaint, monkeypatch):
    async def read(reader, _source):
        reader.export.take(plane.etcd.entries.values())
        return plane.etcd.revision

    monkeypatch.setattr(ExportReader, "read_cluster", read)
    plane = FakePlane(etcdmaint, monkeypatch)
    plane.create("configmaps/shop/a")
    return plane


def test_secrets_are_not_exported_to_standard_output(plane):
    said = plane.run("storage", "export", "cm", "--include=secrets")
    assert (said.code, said.out) == (2, "")
    assert "add --output-dir" in said.err


@pytest.mark.parametrize(("flags", "files"), [((), 0), (("--force",), 1)])
def test_an_incomplete_export_is_written_only_by_force(plane, tmp_path, flags, files):
    plane.create("configmaps/shop/b", encrypted=True)
    said = plane.run("storage", "export", "cm", f"--output-dir={tmp_path}", *flags)
    assert (said.code, len(list(tmp_path.iterdir()))) == (13, files)


def create_widget(plane):
    """Store a custom object in the namespace `shop`, which a controller owns, and its CRD."""
    plane.create("namespaces//shop", ownerReferences=[{"controller": True}])
    version = {"name": "v1", "served": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    for key, obj in {
        "example.com/widgets/shop/w": {"apiVersion": "example.com/v1", "kind": "Widget"},
        "apiextensions.k8s.io/customresourcedefinitions/widgets.example.com": {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "spec": {"group": "example.com", "versions": [version]},
        },
    }.items():
        named = obj | {"metadata": {"name": key.rpartition("/")[2]}}
        plane.etcd.write(f"/registry/{key}".encode(), json.dumps(named).encode())


@pytest.mark.parametrize(
    ("words", "exported", "required"),
    [
        ("widgets.example.com/w", "w", "namespace/shop, crd/widgets.example.com"),
        ("-nshop cm --no-dependencies", "a", "namespace/shop"),
        ("-nshop", "shop a w", "crd/widgets.example.com"),
        ("widgets.example.com/w --dependencies", "shop widgets.example.com w", ""),
        ("namespace/shop crd/widgets.example.com", "shop widgets.example.com", ""),
    ],
)
def test_a_namespace_or_crd_that_was_not_selected_is_only_named(plane, words, exported, required):
    create_widget(plane)
    said = plane.run("storage", "export", "-ojson", *words.split())
    names = [each["metadata"]["name"] for each in json.loads(said.out)["items"]]
    assert (said.code, names) == (0, exported.split())
    assert said.err.partition("the cluster must have ")[2].partition(". ")[0] == required
    assert ("resets a CRD" in said.err) is ("widgets.example.com" in names)
    assert ("resets a Namespace" in said.err) is ("shop" in names)
