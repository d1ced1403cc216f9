"""When `etcdmaint compression install` writes a host's files, and when it puts the old ones back.

The files are real. The API servers, the kubelet, the Lease and etcd are fakes.
"""

import asyncio
import shutil
from pathlib import Path

import pytest

from etcdmaint.compression.frame import encode
from etcdmaint.compression.policy import file_hash
from etcdmaint.host.api_server_manifest import FILE_FLAG, VERSION_FLAG
from etcdmaint.host.compression_install import Installation, lock_out_other_installs
from etcdmaint.rollout.servers.fleet import ApiServerSet, LoadedPolicy, ObservedApiServer
from tests.unit.cli.fake_host import ADDRESS, COMMAND, MANIFEST, Host
from tests.unit.cli.fake_plane import key_of
from tests.unit.compression.objects import protobuf
from tests.unit.compression.policies import FILE, SPEC


@pytest.fixture
def host(etcdmaint, monkeypatch, tmp_path):
    return Host(etcdmaint, monkeypatch, tmp_path)


def test_the_files_are_saved_and_written_once(host, tmp_path):
    assert host.install("--yes").code == 0
    assert (host.file.read_bytes(), host.server.loaded_policy.hash) == (FILE, file_hash(FILE))
    assert [copy.read_text() for copy in tmp_path.glob("etcdmaint-backup/*/*")] == [MANIFEST]
    assert "has loaded this policy already" in host.install().out
    assert (host.questions, bool(host.holder)) == (0, False)


@pytest.mark.parametrize(
    "scene",
    [
        lambda host: host.file.unlink(),
        lambda host: host.path.write_text(MANIFEST),
        lambda host: host.change("server", loaded_policy=LoadedPolicy()),
    ],
)
def test_an_installation_that_is_partly_undone_is_made_again(host, scene):
    host.install()
    scene(host)
    assert "is ready with the policy" in host.install().out


def test_a_policy_that_compresses_nothing_rules_out_no_rollback(host):
    host.spec = {"resources": []}
    assert host.install().code == 0
    assert not any(flag in host.path.read_text() for flag in (FILE_FLAG, VERSION_FLAG))
    host.spec = SPEC
    assert "rules out a rollback" in host.install().out
    assert f"{VERSION_FLAG}=1.38" in host.path.read_text()


def test_whoever_is_asked_to_compress_reads_that_the_feature_is_alpha(host):
    host.agrees = False
    shown = host.install().out
    assert host.questions == 1
    assert "alpha feature in Kubernetes 1.38" in shown
    assert "https://kubernetes.io/docs/tasks/administer-cluster/compress-data/" in shown


def test_whoever_stops_compressing_is_not_warned_of_the_feature(host):
    host.install()
    host.spec = {"resources": []}
    shown = host.install().out
    assert "is ready with the policy" in shown
    assert "alpha feature" not in shown


@pytest.mark.parametrize("flags", [(), ("--dry-run", "--yes")])
def test_nothing_is_written_without_consent(host, flags):
    host.agrees = False
    assert host.install(*flags).code == 0
    assert host.is_untouched()


AT_ANY_TIME = {
    "an unknown release": lambda host: host.change("other", version={"gitVersion": "?"}),
    "is not ready": lambda host: host.change(
        "other", version={}, loaded_policy=None, fault="is not ready"
    ),
    "needs Kubernetes 1.38": lambda host: host.change("other", version={"gitVersion": "v1.37.0"}),
    "is not one of this cluster's": lambda host: host.change("server", address="192.0.2.3:6443"),
    "another API server's etcd": Host.become_another_cluster,
    "could not be acquired": Host.take_lease,
}
AT_FIRST = AT_ANY_TIME | {
    "describes the same Pod": lambda host: shutil.copy(host.path, f"{host.path}.bak"),
    "would rewrite objects": lambda host: host.migrations.append({"metadata": {"name": "m"}}),
    "cannot be used": lambda host: setattr(host, "spec", {"resources": SPEC["resources"] * 2}),
}
MEANWHILE = AT_ANY_TIME | {
    "the policy or": lambda host: setattr(host, "spec", {"resources": []}),
    "manifest has just changed": lambda host: host.path.write_text(MANIFEST + "# edited\n"),
    "cannot write": lambda host: Path(host.path.parents[1], "etcdmaint-backup").touch(),
}


@pytest.mark.parametrize("why", AT_FIRST)
def test_an_unsafe_restart_is_not_offered(host, why):
    AT_FIRST[why](host)
    assert why in host.install().err
    assert host.is_untouched()
    assert not host.questions


@pytest.mark.parametrize("why", MEANWHILE)
def test_the_checks_are_repeated_after_the_answer(host, why):
    host.while_asking = lambda: MEANWHILE[why](host)
    assert why in host.install().err
    assert host.is_untouched()


def test_a_second_command_on_the_host_is_refused(host):
    with lock_out_other_installs(host.path):
        assert "is running on this host" in host.install().err
    assert host.is_untouched()


@pytest.mark.parametrize(("used", "down"), [(0.89, ()), (0.1, {3})])
def test_values_that_may_not_fit_uncompressed_need_a_flag(host, used, down):
    host.etcd.write(key_of("jobs/shop/a"), encode(protobuf(size=300_000)))
    host.create("configmaps/shop/shrinks", size=5000)
    assert "the current objects fit" in host.install("--dry-run").out
    host.etcd.fill(used)
    host.etcd.down = down
    assert "--accept-growth goes on anyway" in host.install().err
    assert host.is_untouched()
    assert host.install("--accept-growth").code == 0


@pytest.mark.parametrize(
    ("resource", "loaded", "is_refused"),
    [("configmaps", FILE, False), ("configmaps", b"another", True), ("jobs.batch", FILE, True)],
    ids=["the same file", "another file", "not selected"],
)
def test_encrypted_frames_may_grow_unless_this_file_has_written_them(
    host, resource, loaded, is_refused
):
    for name in range(20):
        host.create(f"{resource.partition('.')[0]}/shop/{name}", size=500, encrypted=True)
    host.change(
        "other",
        loaded_policy=LoadedPolicy(
            file_hash(loaded), resources_seen_compressed=frozenset({resource})
        ),
    )
    host.etcd.fill(0.9)
    assert ("--accept-growth" in host.install().err, host.is_untouched()) == (is_refused,) * 2


@pytest.mark.parametrize("flag", ["--v=2", f"{COMMAND[1]}\n    - --secure-port=$(PORT)"])
def test_a_manifest_without_an_address_is_refused(host, flag):
    host.path.write_text(MANIFEST.replace(COMMAND[1], flag))
    assert "has no --advertise-address" in host.install().err


def test_the_manifest_of_another_program_is_refused(host):
    host.path.write_text(MANIFEST.replace(COMMAND[0], "etcd"))
    assert "whose command is kube-apiserver" in host.install().err


@pytest.mark.parametrize(
    "answer",
    [
        pytest.param(ObservedApiServer(ADDRESS, fault="is not ready"), id="stays down"),
        pytest.param(
            ObservedApiServer(ADDRESS, loaded_policy=LoadedPolicy("other", "1")), id="another file"
        ),
        pytest.param(
            ObservedApiServer(ADDRESS, loaded_policy=LoadedPolicy(file_hash(FILE), "0")),
            id="no restart",
        ),
    ],
)
def test_a_failed_restart_puts_the_old_files_back(host, tmp_path, answer):
    host.file.parent.mkdir()
    host.file.write_text("old")
    host.broken = answer
    said = host.install()
    assert said.code == 1
    assert "With the old manifest it is ready again" in said.err
    assert (host.path.read_text(), host.file.read_text()) == (MANIFEST, "old")
    assert {copy.read_text() for copy in tmp_path.glob("etcdmaint-backup/*/*")} == {MANIFEST, "old"}
    assert not host.holder


def test_an_interruption_puts_the_old_manifest_back(host):
    host.broken = ObservedApiServer(ADDRESS, fault="is not ready")
    host.while_asking = lambda: host.loop.call_later(2, asyncio.current_task().cancel)
    said = host.install()
    assert (said.code, "the old manifest is back" in said.err) == (130, True)
    assert (host.path.read_text(), bool(host.holder)) == (MANIFEST, False)


def test_a_failed_write_puts_the_old_manifest_back(host, monkeypatch):
    def apply(change, real=Installation.apply):
        real(change)
        raise OSError(5, "Input/output error")

    monkeypatch.setattr(Installation, "apply", apply)
    assert "Input/output error" in host.install().err
    assert (host.path.read_text(), host.file.read_bytes()) == (MANIFEST, FILE)


def test_the_lease_is_held_until_the_api_server_is_listed_again(host):
    holders = []

    def missing(name):
        host.fleet = ApiServerSet(incomplete_reason=name)
        holders.append(host.holder)

    def restart_slowly():
        host.broken = ObservedApiServer(ADDRESS, fault="is not ready")
        host.loop.call_later(0.5, missing, "a")
        host.loop.call_later(1.5, lambda: host.change("server", loaded_policy=ready, fault=""))
        host.loop.call_later(20, missing, "")

    ready, host.while_asking = LoadedPolicy(file_hash(FILE), "1"), restart_slowly
    assert host.install().code == 0
    assert [bool(each) for each in (*holders, host.holder)] == [True, True, False]
