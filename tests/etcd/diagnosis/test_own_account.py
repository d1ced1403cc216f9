"""Root runs the advised commands on the data directory of an etcd that has an account of its own."""

import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest

from etcdmaint.etcd import offline_commands
from tests.controlplane import build
from tests.controlplane.processes import Server, wait_until
from tests.etcd.advised import filled_in, run_in_shell
from tests.etcd.advised import start as start

pytestmark = [
    pytest.mark.etcd,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can give files to another account"),
]

ACCOUNT = 65534


class OwnAccount:
    """A copy of a stopped member's directory that belongs to ACCOUNT, in a folder that it can enter."""

    def __init__(self, scene, folder):
        self.scene = scene
        self.folder = folder
        self.directory = folder / "data"
        self.program, *flags = scene.first.server.arguments
        self.flags = [each for each in flags if not each.startswith("--data-dir")]
        scene.first.stop()
        folder.chmod(0o755)
        shutil.copytree(scene.first.data_dir, self.directory)
        run_in_shell(f"chown -R {ACCOUNT}:{ACCOUNT} DIR", DIR=self.directory)

    def run(self, command, **words):
        run_in_shell(command, etcdutl=build.program("etcdutl"), DIR=self.directory, **words)

    def diagnose(self, directory=None):
        return self.scene.diagnose(at=[f"--file={directory or self.directory}"])

    def serves(self, directory=None):
        """Start etcd as ACCOUNT. Return whether it has its data, or False if it exits."""
        member = self.scene.first
        as_account = ["setpriv", f"--reuid={ACCOUNT}", f"--regid={ACCOUNT}", "--clear-groups"]
        words = [self.program, *self.flags, f"--data-dir={directory or self.directory}"]
        log = Path(tempfile.mkdtemp(dir=self.folder), "log")
        with Server("own", [*as_account, *words], log) as server:
            wait_until(
                lambda: not server.running or "ready to serve" in server.log_text(), "starts", 60
            )
            return server.running and member.gateway.get_value(b"/mill/first") == b"is kept" * 9


@pytest.fixture
def own(start):
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        yield OwnAccount(start(), Path(folder))


def test_a_file_that_root_has_left_is_named_and_given_back(own):
    own.run("etcdutl defrag --data-dir DIR")
    assert not own.serves()
    assert own.diagnose() == "AT RISK"
    assert "member/snap/db belongs to root" in own.scene.text
    run_in_shell(own.scene.step("(chown -R .*)")[1], chown="chown")
    assert own.diagnose() == "CHECKED"
    assert own.serves()


def test_the_advised_commands_keep_the_owner(own):
    def owners(directory):
        return {path.stat().st_uid for path in (directory, *directory.rglob("*"))}

    own.run(offline_commands.DEFRAGMENT)
    assert own.serves()
    copy = own.folder / "copy"
    copy.mkdir()
    own.run(offline_commands.COPY, COPY_DIR=copy)
    restored = own.folder / "restored"
    member = own.scene.first
    restore = offline_commands.RESTORE.replace("FILE", "DIR/member/snap/db --skip-hash-check")
    own.run(restore, NEW_DIR=restored, NAME=member.name, PEER_URL=member.peer_url)
    for directory in (own.directory, copy, restored):
        assert own.serves(directory)
        assert owners(directory) == {ACCOUNT}


def test_the_advised_etcd_gives_the_files_back_also_below_a_folder_that_only_root_can_enter(own):
    own.folder.chmod(0o700)
    command = filled_in(offline_commands.start_command('"$@"'), etcd=own.program, DIR=own.directory)
    with subprocess.Popen(
        ["sh", "-c", command, "sh", *own.flags, "--force-new-cluster"],
        stderr=subprocess.PIPE,
        start_new_session=True,
    ) as shell:
        try:
            assert any(b"ready to serve" in line for line in shell.stderr)
            own.scene.cluster.etcdctl("defrag")
            assert (own.directory / "member/snap/db").stat().st_uid == 0
        finally:
            os.killpg(shell.pid, signal.SIGINT)
            shell.stderr.read()
    own.folder.chmod(0o755)
    assert own.serves()


def test_roots_restore_into_etcds_directory_is_named_and_roots_copy_is_not(own):
    copy = own.folder / "copy"
    restored = own.folder / "restored"
    for directory in (copy, restored):
        directory.mkdir()
        os.chown(directory, ACCOUNT, ACCOUNT)
    own.run("cp -r DIR/member COPY_DIR", COPY_DIR=copy)
    assert own.diagnose(copy) == "CHECKED"
    own.run(
        "etcdutl snapshot restore DIR/member/snap/db --skip-hash-check --data-dir=NEW_DIR",
        NEW_DIR=restored,
    )
    assert own.diagnose(restored) == "AT RISK"
    assert f"chown -R {ACCOUNT}:{ACCOUNT} {restored}/member" in own.scene.text
    os.chown(restored, 0, 0)
    assert own.diagnose(restored) == "CHECKED"
    assert "has not run on it since its restore" in own.scene.text
