"""Which version an exported object gets, when the stored one is no longer served."""

import json

import pytest

from etcdmaint.errors import SchemaUnknown
from etcdmaint.keyspace import Keyspace
from etcdmaint.objects import schema, served_version
from etcdmaint.objects.definition import CrdVersions
from etcdmaint.objects.served_version import served_api_version
from etcdmaint.storage.export.collector import Export
from etcdmaint.storage.export.selection import ExportSelection
from tests.cluster.databases import TEXT, version
from tests.unit.compression.objects import entry

SELECTOR = {"selector": {"matchLabels": {"app": "web"}}}


def fields_of(message, path=""):
    """The JSON paths of a message, with their protobuf types."""
    names = {field.attribute: field.name for field in schema.json_fields(message)}
    for field in message.fields:
        below = f"{path}.{names[field.name]}"
        yield below, field.type
        nested = field.message_type
        if nested and nested.file is message.file and not nested.containing_type:
            yield from fields_of(nested, below)


def test_a_successor_has_every_field_of_the_removed_version():
    for (removed, kind), successor in served_version._REMOVED.items():
        if successor:
            old, new = (
                schema.message_class(each, kind).DESCRIPTOR for each in (removed, successor)
            )
            assert set(fields_of(old)) <= set(fields_of(new)), (removed, kind)


@pytest.mark.parametrize(
    ("stored", "kind", "spec", "exported"),
    [
        ("batch/v1beta1", "CronJob", {}, "batch/v1"),
        ("autoscaling/v1", "HorizontalPodAutoscaler", {}, "autoscaling/v1"),
        ("policy/v1beta1", "PodDisruptionBudget", SELECTOR, "policy/v1"),
        ("policy/v1beta1", "PodDisruptionBudget", {"selector": {}}, None),
        ("networking.k8s.io/v1beta1", "Ingress", {}, None),
    ],
)
def test_a_built_in_object_is_converted_only_if_it_means_the_same(stored, kind, spec, exported):
    manifest = {"apiVersion": stored, "kind": kind, "spec": spec}
    if exported:
        assert served_api_version(manifest, None) == exported
    else:
        with pytest.raises(SchemaUnknown, match="manual conversion"):
            served_api_version(manifest, None)


@pytest.mark.parametrize(
    ("new", "strategy", "fault"),
    [
        (version("v1", bucket=TEXT), "Webhook", "a webhook converts it"),
        (version("v1"), "None", "v1 does not have spec.bucket"),
        (version("v1", bucket={"type": "integer"}), "None", "another value for spec.bucket"),
        (version("v1", bucket=TEXT | {"enum": ["a"]}), "None", "another value for spec.bucket"),
        (version("v1", bucket=TEXT, zone=TEXT, required=["zone"]), "None", "for spec.zone"),
        (version("v1", bucket=TEXT, served=False), "None", "no other version"),
        (version("v1beta1"), "None", "version v1beta1 does not have spec.bucket"),
    ],
)
def test_a_custom_object_that_fits_no_served_version_is_reported(new, strategy, fault):
    crd = {"spec": {"versions": [new], "conversion": {"strategy": strategy}}}
    manifest = {"apiVersion": "example.com/v1beta1", "kind": "Database", "spec": {"bucket": "b"}}
    with pytest.raises(SchemaUnknown, match=fault):
        served_api_version(manifest, CrdVersions.from_crd(crd))


def exported(path, api_version, kind, **fields):
    name = path.rpartition("/")[2]
    stored = {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}
    export = Export(ExportSelection(), Keyspace(), lambda value, _: value)
    export.take([entry(f"/registry/{path}".encode(), json.dumps(stored).encode())])
    export.finish()
    return export


def test_a_version_that_a_supported_release_serves_is_kept_and_its_successor_is_named():
    stored = "storage.k8s.io/v1beta1"
    export = exported("volumeattributesclasses/fast", stored, "VolumeAttributesClass")
    assert [export.manifest(at)["apiVersion"] for at in export.locations] == [stored]
    resource = "volumeattributesclasses.storage.k8s.io"
    assert export.superseded == {(resource, stored, "storage.k8s.io/v1"): 1}
    assert not served_version._SUPERSEDED.keys() & served_version._REMOVED.keys()


@pytest.mark.parametrize(
    ("preserve", "size", "fault"),
    [
        (False, {"type": "integer"}, None),
        (False, {"x-kubernetes-int-or-string": True}, None),
        (True, {"type": "integer"}, "preserveUnknownFields: true"),
        (False, None, "v1 has no schema"),
        (False, {"minimum": 1}, "no type for size."),
        (False, {"type": "array"}, "no type for size[*]."),
    ],
)
def test_a_v1beta1_crd_that_v1_refuses_is_reported(preserve, size, fault):
    spec = {"version": "v1", "preserveUnknownFields": preserve}
    if size:
        spec["validation"] = {"openAPIV3Schema": {"type": "object", "properties": {"size": size}}}
    path = "apiextensions.k8s.io/customresourcedefinitions/parts.old.io"
    export = exported(path, "apiextensions.k8s.io/v1beta1", "CustomResourceDefinition", spec=spec)
    assert [type(error) for error in export.failures.values()] == [SchemaUnknown] * bool(fault)
    assert all(fault in str(error) for error in export.failures.values())
