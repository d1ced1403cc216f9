"""A printed purge in etcd does not depend on the kubeconfig or the context of the terminal that runs it."""

import json
from types import SimpleNamespace

import pytest

from etcdmaint.api.object_name import ObjectName
from etcdmaint.cli.diagnosis.identity import pinning_flags
from etcdmaint.cli.options import KubernetesOptions


@pytest.mark.parametrize(
    ("given", "is_way_to_etcd", "flags"),
    [
        ({}, True, ("--kubeconfig={}", "--context=prod")),
        ({"context": "prod"}, True, ("--kubeconfig={}",)),
        ({}, False, ()),
    ],
)
async def test_the_defaults_that_have_led_to_etcd_are_spelled_out(
    tmp_path, monkeypatch, given, is_way_to_etcd, flags
):
    config = {
        "current-context": "prod",
        "contexts": [{"name": "prod", "context": {"cluster": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": "https://api.invalid"}}],
    }
    (path := tmp_path / "config").write_text(json.dumps(config))
    monkeypatch.setenv("KUBECONFIG", str(path))
    name = ObjectName("ops", "main") if is_way_to_etcd else None
    connection = SimpleNamespace(pods=None, object_name=name, kubernetes=KubernetesOptions(**given))
    assert await pinning_flags(connection) == tuple(each.format(path) for each in flags)
