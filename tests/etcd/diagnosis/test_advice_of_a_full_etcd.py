"""The advice for a full etcd is carried out: beside a hung member, from a data directory, and without root."""

import re
from contextlib import ExitStack

import pytest

from tests.controlplane.ports import Ports
from tests.controlplane.processes import Server, wait_until
from tests.etcd.advised import history
from tests.etcd.advised import start as start
from tests.sampling import soak

pytestmark = [pytest.mark.etcd, pytest.mark.timeout(600)]


def filled(scene):
    scene.fill(history)
    return scene


def test_a_member_that_hangs_behind_a_backup_is_freed_and_rescued(start, monkeypatch):
    """With a password, it is the login that hangs. test_cli_defrag.py has such a member without one."""
    scene = start(quota=8, size=3, arguments=["--bcrypt-cost=4"])
    scene.cluster.enable_auth()
    scene.flags += ["--user=root:root", "--allow-plaintext-password"]
    filled(scene)
    hung, short = scene.cluster.followers()[0], "--command-timeout=3s --dial-timeout=6s"
    with scene.cluster.hold_snapshot(hung), monkeypatch.context() as patch:
        # Each refusal comes only after the rescue has waited for the member.
        patch.setattr("etcdmaint.cli.commands.rescue.PATIENCE", 1.0)
        scene.cluster.etcdctl(
            "--dial-timeout=20s", "--command-timeout=3s", "defrag", member=hung, check=False
        )
        wait_until(hung.defragmenting, "the other client's defragmentation", 30)
        scene.diagnose(*short.split())
        scene.refused(f"rescue --yes {short}", "A backup is reading.*end the backup")
        assert "--accept-down" not in scene.text + scene.followed[-1]
        scene.refused(f"rescue --yes {short} --accept-down={hung.name}", "is being defragmented")
        scene.step(f"stop the backup that reads from {hung.name}")
    wait_until(lambda: not hung.defragmenting(), "its end", 60)
    scene.run("rescue --yes")
    scene.assert_works()


def stopped(scene):
    for member in scene.cluster.members:
        member.stop()
    assert (
        scene.diagnose("--quota-backend-bytes=4Mi", at=[f"--file={scene.first.data_dir}"])
        == "READ-ONLY"
    )
    return scene


@pytest.mark.parametrize("version", ["3.7", *soak("3.4", "3.5", "3.6")])
def test_the_only_member_is_rescued_by_a_plain_etcd(start, version, tmp_path):
    # Without fsync, etcd 3.4.13 times out on its first requests after a restart.
    scene = stopped(filled(start(quota=4, version=version, unsafe_no_fsync=version != "3.4")))
    found = scene.step(r"etcd (--data-dir.*)")[1], scene.step(r"Add (\S+) to the next")[1]
    with ExitStack() as stack:
        ports, told = stack.enter_context(Ports()), " ".join(found)
        own = {
            ":23790": f":{ports.take()}",
            ":23800": f":{ports.take()}",
            "DIR": str(scene.first.data_dir),
        }
        *flags, endpoints = re.sub("|".join(own), lambda each: own[each[0]], told).split()
        plain = Server("plain", [scene.first.server.arguments[0], *flags], tmp_path / "log")
        stack.enter_context(plain)
        plain.wait_until(lambda: "ready to serve" in plain.log_text(), "serves", 60)
        scene.run("rescue --yes", at=[endpoints])
        scene.step("plain etcd, stop it")
    scene.first.start()
    assert scene.first.gateway.get_value(b"/mill/first") == b"is kept" * 9
    scene.first.gateway.put(b"/mill/probe", b"")
    assert f"{scene.first.name}, {scene.first.peer_url}" in scene.etcdctl("member list")


def test_several_members_are_started_with_their_own_settings(start):
    scene = stopped(filled(start(quota=4, size=2)))
    assert "--listen-client-urls" not in scene.text
    scene.step("on each member's host")
    for member in scene.cluster.members:
        member.server.start()
    scene.cluster.leader(60)
    scene.run("rescue --yes")
    scene.assert_works()


@pytest.mark.parametrize("version", ["3.7", *soak("3.4", "3.5", "3.6")])
def test_the_role_root_is_asked_for_before_the_run(start, version):
    scene = start(quota=4, version=version, arguments=["--bcrypt-cost=4"])
    scene.cluster.enable_auth(users={"shop": ("shop", ["shop"])})
    filled(scene).flags.append("--allow-plaintext-password")
    for user in ("shop", "root"):
        dry = scene.etcdmaint("defrag", "--all", "--dry-run", *scene.flags, f"--user={user}:{user}")
        assert (dry.code, "role root" in dry.out) == (0, user == "shop"), dry.everything
    scene.diagnose("--user=shop:shop")
    scene.step("another --user")
    scene.refused("rescue --yes --user=shop:shop", "Warning: The rescue would fail")
    scene.run("rescue --yes --user=root:root")
    scene.first.gateway.put(b"/mill/probe", b"")
