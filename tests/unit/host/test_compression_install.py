"""Manifests of kube-apiserver as people keep them, and what `compression install` makes of them."""

from __future__ import annotations

import json
import shutil
from datetime import UTC, datetime
from pathlib import Path

import pytest

from etcdmaint.errors import InvalidInput, LockHeld
from etcdmaint.host.api_server_manifest import ApiServerManifest, dump, flags_of
from etcdmaint.host.compression_install import Installation, exclusively, file_beside
from tests.node import kubeadm

GATEWAY = Path(__file__).parents[3] / "examples" / "gateway.yaml"
ETCD, THROUGH = "https://127.0.0.1:2379", "https://127.0.0.1:2389"


@pytest.fixture
def path(tmp_path):
    (tmp_path / "manifests").mkdir()
    return tmp_path / "manifests" / "kube-apiserver.yaml"


def manifest(path, *flags, save=dump):
    path.write_bytes(save(kubeadm.api_server(0, Path("/bin"), flags)).encode())
    return ApiServerManifest.read(path)


@pytest.mark.parametrize(
    "save",
    [
        dump,
        json.dumps,
        lambda pod: dump(pod).replace("=6443\n", "=6443\t# port\n"),
        lambda pod: "\ufeff" + dump(pod).replace("\n", "\r\n"),
        lambda pod: f"# ours\n---\n{dump(pod)}---\n",
    ],
)
def test_an_installation_is_repeatable_and_undone_byte_for_byte(path, save):
    old, file = manifest(path, save=save), file_beside(path)
    path.chmod(0o640)
    change = Installation.prepare(old, old.with_compression(file, "1.38"), b"x", datetime.now(UTC))
    change.apply()
    new = ApiServerManifest.read(path)
    added = {"--storage-compression-config": str(file), "--min-compatibility-version": "1.38"}
    assert new.flags == old.flags | added
    assert new.host_path("--storage-compression-config").read_bytes() == b"x"
    assert new.with_compression(file, "1.38") == new.pod
    assert new.with_compression(None)["spec"]["volumes"] == old.pod["spec"]["volumes"]
    change.restore()
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (old.data, 0o640)
    assert list(path.parent.iterdir()) == [path]


def test_a_flag_is_replaced_however_it_is_spelled(path):
    old = manifest(path, "--min_compatibility_version", "1.37", "--min-compatibility-version=1.36")
    (container,) = old.with_compression(file_beside(path), "1.38")["spec"]["containers"]
    assert [w for w in container["command"] if w[-4:-1] == "1.3" or "_version" in w] == [
        "--min-compatibility-version=1.38"
    ]


@pytest.mark.parametrize(
    ("servers", "overrides", "left"),
    [
        (THROUGH, f"/events#{ETCD},/pods#{ETCD}", None),
        (
            ETCD,
            f"/configmaps#{THROUGH},/events#https://a:1;https://b:1",
            "/events#https://a:1;https://b:1",
        ),
    ],
)
def test_an_api_server_that_compresses_is_connected_past_the_gateway(
    path, servers, overrides, left
):
    shutil.copy(GATEWAY, path.parent)
    old = manifest(path, f"--etcd-servers={servers}", f"--etcd-servers-overrides={overrides}")
    flags = flags_of(old.with_compression(file_beside(path)))
    assert (flags["--etcd-servers"], flags.get("--etcd-servers-overrides")) == (ETCD, left)


@pytest.mark.parametrize("text", ["y", "N", "1e3", "089", "0o17", "on", "1.38"])
def test_a_text_stays_a_text_for_the_kubelet(text):
    assert dump({"value": text}) == f"value: '{text}'\n"


def test_a_copy_that_the_kubelet_would_start_is_found(path):
    old = manifest(path)
    for name in ("kube-apiserver.yaml.bak", ".kube-apiserver.yaml.swp"):
        shutil.copy(path, path.with_name(name))
    assert [each.name for each in old.copies()] == ["kube-apiserver.yaml.bak"]


@pytest.mark.parametrize("data", [b"", b"\xff", b"[", b"- a", b"spec: {containers: [{}]}"])
def test_another_file_is_refused_by_name(path, data):
    path.write_bytes(data)
    with pytest.raises(
        InvalidInput, match=r"kube-apiserver\.yaml: is not (the manifest|valid YAML at line 2)"
    ):
        ApiServerManifest.read(path)


def test_one_installation_runs_on_a_host_at_a_time(path):
    with exclusively(path), pytest.raises(LockHeld), exclusively(path):
        pass
