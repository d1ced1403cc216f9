"""The library's example that reads objects, on what the real etcdctl prints and saves."""

import json
from pathlib import Path

import pytest

from etcdmaint.compression import EncryptionChain, frame
from tests.etcd.planting import plant
from tests.unit.compression.encryption import files
from tests.unit.compression.objects import protobuf

pytestmark = pytest.mark.etcd

PAGE = Path(__file__).parents[3] / "docs/reference/compression-api.md"
SECRET = b"/registry/secrets/shop/hidden"


def test_the_example_reads_encrypted_frames_from_etcd_and_from_a_snapshot(
    etcd_cluster_factory, tmp_path
):
    section = PAGE.read_text().partition("## Read the objects")[2]
    example = {}
    exec(section.split("```")[1].removeprefix("python"), example)  # our own page
    provider = files.keyed("aesgcm", "a")
    keys = tmp_path / "keys"
    keys.write_bytes(files.document(files.entry([provider], "secrets")))
    cipher = EncryptionChain(files.configured(provider)).for_resource("", "secrets")
    widget = {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}}
    values = [
        (SECRET, cipher.to_storage(frame.encode(protobuf(name, kind="Secret")), SECRET))
        for name in ("replaced", "hidden")
    ]
    cluster = etcd_cluster_factory(size=1)
    plant(
        cluster, [values[0], (b"/registry/example.com/widgets/shop/w", json.dumps(widget).encode())]
    )
    plant(cluster, [values[1], (b"/registry/unknown", b"")])
    cluster.etcdctl("snapshot", "save", str(tmp_path / "backup.db"))
    printed = cluster.etcdctl("get", "--prefix", "/registry/", "--write-out", "json").stdout
    for entries in example["from_etcd"](printed), example["from_snapshot"](tmp_path / "backup.db"):
        names = [each["metadata"]["name"] for each in example["objects"](entries, keys)]
        assert sorted(names) == ["hidden", "w"]
