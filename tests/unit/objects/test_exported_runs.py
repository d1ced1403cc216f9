"""An exported run loses its status, and starts again when it is applied."""

import json

import pytest

from etcdmaint.cli.storage.export_output import report_gaps, report_written
from etcdmaint.etcd.types import KeyValue
from etcdmaint.keyspace import Keyspace
from etcdmaint.objects.restoring import Omission
from etcdmaint.storage.export.collector import Export
from etcdmaint.storage.export.selection import ExportSelection

DEFINITIONS = "/registry/apiextensions.k8s.io/customresourcedefinitions"
LEFT_OUT = "left out taskruns.tekton.dev (1): they have finished, and would run again"
WARNING = "run again when applied: ci/deploy"


@pytest.mark.parametrize(
    ("group", "succeeded", "subresources", "include", "told"),
    [
        ("tekton.dev", "True", {"status": {}}, (), LEFT_OUT),
        ("tekton.dev", "False", {"status": {}}, (Omission.FINISHED,), WARNING),
        ("tekton.dev", "Unknown", {"status": {}}, (), WARNING),
        ("tekton.dev", "True", {}, (), ""),
        ("example.com", "True", {"status": {}}, (), WARNING),
    ],
)
def test_no_run_starts_again_unannounced(capsys, group, succeeded, subresources, include, told):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "schema": schema, "subresources": subresources}
    objects = {
        f"/registry/{group}/taskruns/ci/deploy": {
            "apiVersion": f"{group}/v1",
            "kind": "TaskRun",
            "metadata": {"name": "deploy", "namespace": "ci"},
            "status": {
                "completionTime": "2027",
                "conditions": [{"type": "Succeeded", "status": succeeded}],
            },
        },
        f"{DEFINITIONS}/taskruns.{group}": {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": f"taskruns.{group}"},
            "spec": {"group": group, "versions": [version]},
        },
    }
    export = Export(ExportSelection(include=frozenset(include)), Keyspace(), lambda value, _: value)
    export.take(
        KeyValue(key.encode(), json.dumps(obj).encode(), 1, 1, 1, 0) for key, obj in objects.items()
    )
    export.finish()
    assert report_gaps(export) == 0
    report_written(export, 1)
    said = capsys.readouterr().err
    assert told in said
    assert ("run again" in said) is bool(told)
    assert any(at.name == "deploy" for at in export.locations) is (told != LEFT_OUT)
