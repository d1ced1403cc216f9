"""Manifests of kube-apiserver as people keep them, and what `compression install` makes of them."""

import json
import os
import shutil
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdmaint.errors import InvalidInput, LockHeld
from etcdmaint.host.api_server_manifest import ApiServerManifest, dump, flags_of
from etcdmaint.host.compression_install import (
    Installation,
    compression_file_path,
    lock_out_other_installs,
)
from tests.controlplane import haproxy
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
    old, file = manifest(path, save=save), compression_file_path(path)
    path.chmod(0o640)
    change = Installation.prepare(old, old.with_compression(file, "1.38"), b"x", datetime.now(UTC))
    change.apply()
    new = ApiServerManifest.read(path)
    added = {"--storage-compression-config": str(file), "--min-compatibility-version": "1.38"}
    assert new.flags == old.flags | added
    assert new.host_path("--storage-compression-config").read_bytes() == b"x"
    assert new.with_compression(file, "1.38") == new.pod
    assert new.with_compression(None, "")["spec"]["volumes"] == old.pod["spec"]["volumes"]
    change.restore()
    assert (path.read_bytes(), path.stat().st_mode & 0o777) == (old.data, 0o640)
    assert list(path.parent.iterdir()) == [path]


def test_a_flag_is_replaced_however_it_is_spelled(path):
    old = manifest(path, "--min_compatibility_version", "1.37", "--min-compatibility-version=1.36")
    (container,) = old.with_compression(compression_file_path(path), "1.38")["spec"]["containers"]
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
    flags = flags_of(old.with_compression(compression_file_path(path), ""))
    assert (flags["--etcd-servers"], flags.get("--etcd-servers-overrides")) == (ETCD, left)


@pytest.mark.parametrize("text", ["y", "N", "1e3", "089", "0o17", "on", "1.38"])
def test_a_text_stays_a_text_for_the_kubelet(text):
    assert dump({"value": text}) == f"value: '{text}'\n"


def test_a_copy_that_the_kubelet_would_start_is_found(path):
    old = manifest(path)
    for name in ("kube-apiserver.yaml.bak", ".kube-apiserver.yaml.swp"):
        shutil.copy(path, path.with_name(name))
    path.with_name("second.yaml").write_text(dump(old.pod | {"metadata": {"name": "second"}}))
    assert [each.name for each in old.copies()] == ["kube-apiserver.yaml.bak"]


@pytest.mark.parametrize("data", [b"", b"\xff", b"[", b"- a", b"spec: {containers: [{}]}"])
def test_another_file_is_refused_by_name(path, data):
    path.write_bytes(data)
    with pytest.raises(
        InvalidInput,
        match=r"kube-apiserver\.yaml: is not (the manifest|valid YAML at line 2|UTF-8 text)",
    ):
        ApiServerManifest.read(path)


@pytest.mark.parametrize("volume", [{}, "etc", {"name": "etc", "hostPath": {"type": "File"}}])
def test_a_malformed_volume_is_refused_by_name(path, volume):
    pod = manifest(path).pod
    pod["spec"]["volumes"] = [volume]
    pod["spec"]["containers"][0]["volumeMounts"] = [{"name": "etc", "mountPath": "/etc"}]
    path.write_text(dump(pod))
    with pytest.raises(InvalidInput, match=r"kube-apiserver\.yaml: is not the manifest"):
        ApiServerManifest.read(path)


def test_an_empty_sub_path_is_none(path):
    old = manifest(path, "--token-auth-file=/etc/tokens")
    old.pod["spec"]["volumes"] = [{"name": "etc", "hostPath": {"path": "/srv"}}]
    mount = {"name": "etc", "mountPath": "/etc", "subPath": None}
    old.pod["spec"]["containers"][0]["volumeMounts"] = [mount]
    assert old.host_path("--token-auth-file") == Path("/srv/tokens")


@pytest.mark.parametrize("text", ["spec: 1", "spec: {containers: [a]}", "spec: {containers: 1}"])
def test_a_malformed_pod_beside_it_changes_nothing(path, text):
    old = manifest(path)
    wanted = old.with_compression(Path("/etc/policy.yaml"), "")
    path.with_name("other.yaml").write_text(text)
    assert old.with_compression(Path("/etc/policy.yaml"), "") == wanted


def test_one_installation_runs_on_a_host_at_a_time(path):
    with lock_out_other_installs(path), pytest.raises(LockHeld), lock_out_other_installs(path):
        pass


def installation(path):
    old = manifest(path)
    return Installation.prepare(
        old, old.with_compression(compression_file_path(path), ""), b"x", datetime.now(UTC)
    )


def test_the_kubelet_sees_no_file_before_it_is_whole_on_the_disk(path, monkeypatch):
    change, synced = installation(path), []

    def fsync(descriptor):
        assert (list(path.parent.glob("[!.]*")), path.read_bytes()) == (
            [path],
            change.manifest.data,
        )
        synced.append(os.fstat(descriptor).st_size)

    monkeypatch.setattr(os, "fsync", fsync)
    change.apply()
    assert synced == [change.file.stat().st_size, path.stat().st_size]


def test_a_full_disk_leaves_the_old_manifest(path, monkeypatch):
    change = installation(path)
    monkeypatch.setattr(os, "fsync", Mock(side_effect=[None, OSError("no space")]))
    with pytest.raises(OSError, match="no space"):
        change.apply()
    assert (list(path.parent.iterdir()), path.read_bytes()) == ([path], change.manifest.data)


@pytest.mark.parametrize("umask", [0o077, 0])
def test_any_user_can_read_the_policy_and_only_the_owner_the_copies(path, umask):
    change, before = installation(path), os.umask(umask)
    try:
        change.save()
        change.apply()
    finally:
        os.umask(before)
    paths = change.file.parent, change.file, change.backup, change.backup / path.name
    assert [each.stat().st_mode & 0o777 for each in paths] == [0o755, 0o644, 0o700, 0o600]


def test_a_manifest_that_is_a_link_stays_one(path, tmp_path):
    path.symlink_to(tmp_path / "kept-in-git.yaml")
    installation(path).apply()
    assert path.is_symlink()


def test_only_a_gateway_is_passed_and_only_by_an_api_server_that_compresses(path):
    old = manifest(path, f"--etcd-servers={THROUGH}", f"--etcd-servers-overrides=/events#{THROUGH}")
    proxy = {"command": ["proxy", f"--listen={THROUGH}", f"--endpoints={ETCD}"]}
    path.with_name("proxy.yaml").write_text(dump(old.pod | {"spec": {"containers": [proxy]}}))
    assert (
        flags_of(old.with_compression(compression_file_path(path), "")).items() > old.flags.items()
    )
    shutil.copy(GATEWAY, path.parent)
    assert old.with_compression(None, "") == old.pod


def test_an_api_server_stays_behind_its_proxy(path):
    path.with_name("haproxy.yaml").write_text(haproxy.manifest(["192.0.2.2", "192.0.2.3"]))
    old = manifest(path, f"--etcd-servers={haproxy.URL}")
    assert (
        flags_of(old.with_compression(compression_file_path(path), ""))["--etcd-servers"]
        == haproxy.URL
    )


def test_the_way_back_removes_the_file_flag_and_keeps_the_compatibility_version(path):
    old = manifest(path, "--min-compatibility-version=1.38", "--storage-compression-config=/a")
    assert old.flags.keys() - flags_of(old.with_compression(None, "")) == {
        "--storage-compression-config"
    }


def test_a_sidecar_stays_and_no_volume_is_added_twice(path):
    pod = manifest(path).with_compression(Path("/elsewhere/file"), "")
    sidecar = {"command": ["kms"]}
    pod["spec"]["containers"].insert(0, sidecar)
    for file in (compression_file_path(path), Path(kubeadm.PKI, "file")):
        spec = ApiServerManifest(path, b"", pod).with_compression(file, "")["spec"]
        mounts = [each["mountPath"] for each in spec["containers"][1]["volumeMounts"]]
        assert (spec["containers"][0], mounts.count(str(file.parent))) == (sidecar, 1)
        assert len(spec["volumes"]) == len(pod["spec"]["volumes"])
