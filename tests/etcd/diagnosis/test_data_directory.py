"""`diagnose --file` on a member's data directory. etcd itself decides whether it can start on each."""

import math
import shutil
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcdmaint.errors import InvalidInput
from etcdmaint.etcd.snapshot.backups import open_backup
from etcdmaint.etcd.snapshot.wal import bytes_up_to
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.processes import wait_until
from tests.sampling import soak

pytestmark = pytest.mark.etcd


@pytest.fixture(scope="module", params=["3.7", *soak("3.5", "3.6")])
def stopped(request, tmp_path_factory):
    """A member with raft snapshots, a copy of its directory, and an earlier copy of its database."""
    folder = tmp_path_factory.mktemp("directory")
    with EtcdCluster(
        folder, size=1, version=request.param, extra_arguments=["--snapshot-count=20"]
    ) as cluster:
        (member,) = cluster.members
        member.gateway.put(b"/shop/first", b"")
        cluster.etcdctl("snapshot", "save", str(folder / "snapshot"))
        for n in range(50):
            member.gateway.put(b"/shop/orders/%d" % n, b"order %03d" % n * 200)
        wait_until(lambda: list(member.data_dir.glob("member/snap/*.snap")), "a raft snapshot", 30)
        own = member.id_hex.lstrip("0")
        member.stop()
        shutil.copytree(member.data_dir, folder / "kept")
        yield SimpleNamespace(member=member, own=own, kept=folder / "kept", old=folder / "snapshot")


@pytest.fixture
def directory(stopped):
    shutil.rmtree(stopped.member.data_dir)
    shutil.copytree(stopped.kept, stopped.member.data_dir)
    return stopped.member.data_dir / "member"


@pytest.fixture
def examine(diagnose):
    def run(path, code=0):
        diagnosis = diagnose(f"--file={path}", "-ojson", code=code)
        assert "WORKS" not in diagnosis.screen
        return diagnosis

    return run


def starts(member):
    """Whether etcd serves on its directory, or ends by itself."""
    server, ready = member.server, "ready to serve client requests"
    before = server.log_text().count(ready)
    with server:
        wait_until(
            lambda: not server.running or server.log_text().count(ready) > before, "etcd", 60
        )
        return server.running


def overwrite(directory, find, new):
    (segment,) = directory.glob("wal/*.wal")
    with segment.open("r+b") as file:
        file.seek(find(file.read(1 << 20)))
        file.write(new)


def old_database(directory, stopped):
    (directory / "snap/db").write_bytes(stopped.old.read_bytes()[:-32])


def sent_database(directory, stopped):
    index = max(directory.glob("snap/*.snap")).stem.partition("-")[2]
    (directory / "snap/db").rename(directory / f"snap/{index}.snap.db")
    old_database(directory, stopped)


def changed_entry(directory, _):
    overwrite(directory, lambda log: log.index(b"order 007"), b"X")


def torn_last_entry(directory, _):
    overwrite(directory, lambda log: log.index(b"order 049") + 100, bytes(8192))


def torn_entry_that_was_never_applied(directory, _):
    (segment,) = directory.glob("wal/*.wal")
    beginning = (8192).to_bytes(8, "little") + b"\x08\x02\x10\x05"
    overwrite(directory, lambda _: bytes_up_to(segment, math.inf), beginning)


def lost_first_segment(directory, _):
    (segment,) = directory.glob("wal/*.wal")
    segment.rename(segment.with_name(f"{1:016x}-{999:016x}.wal"))


@pytest.mark.parametrize(
    ("harm", "state", "words"),
    [
        (old_database, "DAMAGED", "older than the raft snapshot"),
        (changed_entry, "DAMAGED", "has a damaged record at byte"),
        (lost_first_segment, "DAMAGED", "is missing"),
        (sent_database, "CHECKED", "replaces this one at the next start"),
        (torn_last_entry, "AT RISK", "ends 1 entry before the database"),
        (torn_entry_that_was_never_applied, "CHECKED", "no fault was found"),
    ],
)
def test_it_is_called_damaged_only_if_etcd_does_not_start(
    stopped, directory, examine, harm, state, words
):
    harm(directory, stopped)
    diagnosis = examine(directory.parent, code=10 if state == "DAMAGED" else 0)
    assert (diagnosis.state, words in diagnosis.screen) == (state, True), diagnosis.screen
    assert starts(stopped.member) is (state != "DAMAGED")


def test_it_says_what_was_checked_and_lists_the_members(stopped, directory, examine):
    subjects = "no fault was found", "the database lists"
    checked, members = map(examine(directory.parent).about, subjects)
    assert (
        "the raft snapshot and the write-ahead log. The database is at revision 52"
        in checked["summary"]
    )
    assert members["summary"].startswith(
        f"the database lists 1 member: etcd-0 ({stopped.own}, http"
    )
    assert members["summary"].endswith(", this directory).")
    checked, members = map(examine(stopped.old).about, subjects)
    assert "its checksum" in checked["summary"]
    assert "write-ahead log" not in checked["summary"]
    assert "this directory" not in members["summary"]


def test_a_missing_log_is_no_all_clear(directory, examine):
    shutil.rmtree(directory / "wal")
    diagnosis = examine(directory / "snap/db")
    assert (diagnosis.state, "Unless --wal-dir" in diagnosis.screen) == ("AT RISK", True)


@pytest.mark.parametrize(
    "harm", [Path.unlink, lambda db: db.write_bytes(b"")], ids=["missing", "empty"]
)
def test_a_lost_database_leads_to_the_steps_in_the_manual(directory, harm):
    harm(directory / "snap/db")
    with pytest.raises(
        InvalidInput, match=r"missing or empty. See .*#a-member-that-has-lost-its-data"
    ):
        open_backup(directory.parent)


def test_a_database_behind_a_link_to_another_disk_is_not_called_missing(directory, tmp_path):
    (directory / "snap").symlink_to(shutil.move(directory / "snap", tmp_path / "other-disk"))
    with pytest.raises(InvalidInput, match="contains no database or snapshot"):
        open_backup(directory.parent)


def test_a_member_whose_log_is_elsewhere_is_not_sent_to_a_restore(
    etcd_cluster_factory, examine, tmp_path
):
    cluster = etcd_cluster_factory(size=1, extra_arguments=[f"--wal-dir={tmp_path / 'log'}"])
    (member,) = cluster.members
    member.gateway.put(b"/shop/first", b"kept")
    member.stop()
    plan = examine(member.data_dir).document["plan"]
    assert plan[0]["text"].endswith("start the member as usual.")
    member.start()
    assert member.gateway.get_value(b"/shop/first") == b"kept"


def test_a_removed_member_is_told_from_its_own_files(etcd_cluster_factory, examine):
    cluster = etcd_cluster_factory(size=2, extra_arguments=["--strict-reconfig-check=false"])
    gone = cluster.leader()
    own = gone.id_hex.lstrip("0")
    cluster.etcdctl("member", "remove", own, member=gone, check=False)
    wait_until(lambda: not gone.server.running, "the member stops by itself", 30)
    assert examine(gone.data_dir).about(f"member {own} was removed")
