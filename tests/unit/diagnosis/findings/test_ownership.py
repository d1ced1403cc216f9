"""Which files etcd's account cannot open, and that no advice leaves such a file."""

import errno
import os
import re
import shlex
import signal
import subprocess
from pathlib import Path

import pytest

from etcdmaint.diagnosis.findings import files as file_findings
from etcdmaint.diagnosis.findings import majority
from etcdmaint.errors import InvalidInput
from etcdmaint.etcd import offline_commands
from etcdmaint.etcd.snapshot.backups import open_backup
from etcdmaint.etcd.snapshot.data_directory import MemberFiles
from etcdmaint.etcd.snapshot.ownership import WrongOwner, find_wrong_owner, user_name
from tests.unit.diagnosis.diagnosing import diagnosed

ETCD = 1001
ROOT = Path(__file__).parents[4]
FILES = ("member/snap/db", "member/snap/1.snap", "member/snap/db.tmp.1", "member/wal/0.wal")


@pytest.fixture
def closed(tmp_path, monkeypatch):
    """Return the paths that are reported. Owners are faked, because only root can set them."""
    for name in FILES:
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    real_stat = Path.stat

    def closed(owners, usual=ETCD, mode=0o600, was_restored_by_root=False):
        def stat(path, **how):
            kind, *rest = real_stat(path, **how)
            user = owners.get(os.path.relpath(path, tmp_path), usual)
            return os.stat_result((kind & ~0o777 | mode, *rest[:3], user, user, *rest[5:]))

        with monkeypatch.context() as patch:
            patch.setattr(Path, "stat", stat)
            patch.setattr(Path, "lstat", stat)
            wrong = find_wrong_owner(tmp_path / "member", was_restored_by_root=was_restored_by_root)
        return [os.path.relpath(path, tmp_path) for path in wrong.paths] if wrong else []

    return closed


@pytest.mark.parametrize(
    "name", ["member/snap/db", "member/snap/1.snap", "member/wal", "member/wal/0.wal"]
)
def test_what_root_has_written_is_found_also_below_a_mount_point_of_root(closed, name):
    assert closed({".": 0, name: 0}) == [name]


def test_a_restore_by_root_into_etcds_directory_is_found(closed):
    assert closed({".": ETCD}, usual=0, was_restored_by_root=True) == ["member"]


@pytest.mark.parametrize(
    "scene",
    [
        pytest.param({"owners": {}}, id="one owner"),
        pytest.param({"owners": {".": ETCD}, "usual": 0}, id="root's copy in a user's folder"),
        pytest.param({"owners": {"member/snap/db": ETCD}, "usual": 0}, id="etcd runs as root"),
        pytest.param({"owners": {"member/snap/db": 0}, "mode": 0o660}, id="fsGroup"),
        pytest.param({"owners": {"member/snap/db.tmp.1": 0}}, id="a leftover"),
        pytest.param({"owners": {}, "usual": 0, "was_restored_by_root": True}, id="root's restore"),
    ],
)
def test_a_directory_that_etcd_can_open_is_not_reported(closed, scene):
    assert closed(**scene) == []


def test_the_finding_names_the_file_and_the_command_that_mends_it():
    folder = Path("/my etcd/member")
    wrong = WrongOwner(folder, ETCD, 7, (folder / "snap/db",), 0)
    files = MemberFiles(has_checksum=False, revision=9, in_directory=True, wrong_owner=wrong)
    (finding,) = (each for each in diagnosed(file=files).findings if "belongs" in each.summary)
    assert finding.summary.startswith(
        "member/snap/db belongs to root, so etcd cannot start as user 1001"
    )
    assert finding.steps[0].command == "chown -R 1001:7 '/my etcd/member'"


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGHUP, signal.SIGTERM], ids=str)
def test_the_files_are_given_back_however_the_advised_etcd_is_ended(tmp_path, ending):
    """The programs are stand-ins: tests/etcd/diagnosis/test_own_account.py needs root."""
    scripts = {"etcd": "echo serves; exec sleep 60", "stat": "echo 1:2", "chown": 'echo chown "$@"'}
    for name, script in scripts.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    command = offline_commands.start_command("FLAGS", has_wal_dir=True)
    with subprocess.Popen(
        ["sh", "-c", f"PATH={shlex.quote(str(tmp_path))}:$PATH; {command}"],
        stdout=subprocess.PIPE,
        start_new_session=True,
    ) as shell:
        assert shell.stdout.readline() == b"serves\n"
        os.killpg(shell.pid, ending)
        assert shell.stdout.read() == b"chown -R 1:2 DIR/member WAL_DIR\n"


def test_a_database_that_the_caller_cannot_read_is_named_with_its_owner(tmp_path, monkeypatch):
    def refuse(path, *_):
        raise PermissionError(errno.EACCES, "Permission denied", str(path))

    (tmp_path / "db").touch()
    owner = user_name(os.geteuid())
    with monkeypatch.context() as patch:
        patch.setattr("builtins.open", refuse)  # Root could read any file.
        with pytest.raises(InvalidInput, match=f"Permission denied. It belongs to {owner}"):
            open_backup(tmp_path / "db")


def test_roots_restore_is_mentioned_where_no_account_is_known():
    files = MemberFiles(
        has_checksum=False, revision=9, in_directory=True, was_restored_by_root=True
    )
    assert any("chown -R USER:GROUP" in each.summary for each in diagnosed(file=files).findings)


def test_each_advised_defragmentation_and_restore_keeps_the_owner():
    for path in (*ROOT.glob("docs/**/*.md"), *ROOT.glob("src/**/*.py")):
        if path.stem == "offline_commands":
            continue
        text = re.sub(r" \\\n +", " ", path.read_text())
        for command in (offline_commands.DEFRAGMENT, offline_commands.RESTORE):
            text = text.replace(command, "")
        assert not re.search(r"etcdutl (defrag|snapshot restore) (--|FILE)", text), path


def test_a_restored_member_is_not_started_on_its_old_log():
    steps = (*majority.LOST_MAJORITY_STEPS, file_findings._RESTORE)
    restores = [each.text for each in steps if each.command == offline_commands.RESTORE]
    assert ["without --wal-dir" in text for text in restores] == [True, True]
