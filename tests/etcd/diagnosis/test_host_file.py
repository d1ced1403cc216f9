"""`diagnose` on a host whose member does not stay up. etcd is real, and k3s' files are imitated."""

import json
import shlex
import shutil
import subprocess
import threading

import pytest
import yaml

from etcdmaint.diagnosis.measuring.snapshot_file import facts_of_file, facts_of_member
from etcdmaint.errors import InvalidInput
from etcdmaint.host.known_places import read_host_profile
from etcdmaint.keyspace import Keyspace
from etcdmaint.quantities import format_size
from etcdmaint.storage.object_reader import ObjectReader
from tests.controlplane.processes import wait_until
from tests.controlplane.quota import fill_exactly
from tests.etcd import installations
from tests.etcd.full_members import fill_with_history
from tests.etcd.hosts import QUOTA, Host

pytestmark = pytest.mark.etcd

DIRECTORY = "/var/lib/rancher/k3s/server/db/etcd"
REWRITTEN = b"/registry/configmaps/a/b"


class Scene:
    def __init__(self, host, etcdmaint, diagnose, profile, directory):
        self.host, self.etcdmaint, self._diagnose = host, etcdmaint, diagnose
        self.flags = (f"--profile={profile}", f"--root={host.root}")
        self.cluster = host.clusters[0]
        self.member = self.cluster.members[0]
        host.path(directory).mkdir(parents=True, exist_ok=True)
        host.path(f"{directory}/member").symlink_to(self.member.data_dir / "member")
        self.database = host.path(f"{directory}/member/snap/db")

    def diagnose(self, *flags, **how):
        self.said = self._diagnose("-ojson", *(flags or self.flags), **how)
        self.commands = self.said.commands
        return self.said.state

    def command(self, words):
        return next(each for each in self.commands if words in each)

    def run(self, words):
        words = shlex.split(self.command(words))[1:]
        said = self.etcdmaint(*words, *["--yes"] * (words[0] != "compact"))
        assert said.code == 0, said.everything

    def fill_with_events(self):
        def write(number):
            event = {
                "apiVersion": "v1",
                "kind": "Event",
                "metadata": {"name": f"work-{number}", "namespace": "batch"},
                "source": {"component": "node-maker"},
                "message": "x" * 30_000,
            }
            key = b"/registry/events/batch/work-%d" % number
            self.member.gateway.put(key, json.dumps(event).encode())

        fill_exactly(self.cluster, write)

    def assert_takes_writes(self):
        self.member.gateway.put(b"/bootstrap/other", b"x" * 12_000)
        assert self.member.gateway.get_value(b"/bootstrap/0123456789ab") == b"sealed"


@pytest.fixture
def host(tmp_path, monkeypatch):
    with Host(tmp_path, monkeypatch, version="3.7") as made:
        yield made


@pytest.fixture
def k3s(host, etcdmaint, diagnose):
    installations.k3s(host)
    return Scene(host, etcdmaint, diagnose, "k3s", DIRECTORY)


def test_a_full_k3s_without_a_stored_alarm_gets_a_larger_quota(k3s):
    k3s.host.write("/etc/rancher/k3s/config.yaml", {"etcd-arg": "snapshot-count=7"})
    fill_with_history(k3s.cluster, REWRITTEN)
    k3s.cluster.etcdctl("alarm", "disarm")
    k3s.member.stop()
    before = k3s.database.stat().st_mtime_ns
    assert k3s.diagnose(code=1) == "READ-ONLY"
    assert f"no member answers: reading {k3s.database}" in k3s.said.errors
    assert k3s.database.stat().st_mtime_ns == before
    cause = k3s.said.about("takes no writes")["cause"]
    assert "old revisions of configmaps/a/b" in cause
    assert "never been compacted" in cause

    drop_in = k3s.command("etcd-arg+").replace("/etc/", f"{k3s.host.root}/etc/")
    subprocess.run(["sh", "-c", drop_in], check=True)
    quota = read_host_profile("k3s", k3s.host.root).cluster.installer.pending_quota
    assert quota == 2 * QUOTA
    k3s.member.server.arguments.append(f"--quota-backend-bytes={quota}")
    k3s.member.start()
    k3s.assert_takes_writes()
    k3s.run("rescue")


def test_a_full_k3s_keeps_its_quota_by_the_printed_purge(k3s):
    k3s.fill_with_events()
    k3s.member.stop()
    assert k3s.diagnose(f"--file={k3s.database}", *k3s.flags) == "READ-ONLY"
    assert k3s.command("--config-file") == f"etcd --config-file={DIRECTORY}/config"
    assert "You need etcd 3.7," in k3s.said.screen
    k3s.member.start()
    k3s.run("--in-etcd")
    k3s.run("rescue")
    k3s.assert_takes_writes()


def test_a_full_k3s_without_an_alarm_keeps_its_quota_too(k3s):
    fill_with_history(k3s.cluster, REWRITTEN)
    k3s.cluster.etcdctl("alarm", "disarm")
    k3s.member.stop()
    k3s.diagnose(code=1)
    assert "If it says that NOSPACE is not armed" in k3s.said.screen
    k3s.member.start()
    told = k3s.etcdmaint("rescue", "--yes", *k3s.flags).everything
    k3s.diagnose(*shlex.split(told.partition("`etcdmaint diagnose")[2].partition("`")[0]))
    # A file beyond its quota has no room for a compaction, so the plan has a rescue.
    assert k3s.said.commands[0].startswith("etcdmaint rescue --without-alarm")
    said = k3s.etcdmaint(*shlex.split(k3s.said.commands[0])[1:], "--yes")
    assert said.code == 0, said.everything
    k3s.assert_takes_writes()
    assert k3s.member.status().db_size < QUOTA / 2


def test_a_copy_of_the_directory_tells_its_quota_and_no_hosts_commands(k3s, tmp_path):
    fill_with_history(k3s.cluster, REWRITTEN)
    k3s.cluster.etcdctl("alarm", "disarm")
    k3s.member.stop()
    copy = tmp_path / "copy"
    shutil.copytree(k3s.database.parent, copy / "member/snap")
    shutil.copytree(k3s.member.data_dir / "member/wal", copy / "member/wal")
    for config, state, is_known in (
        ({"data-dir": DIRECTORY, "quota-backend-bytes": QUOTA}, "READ-ONLY", True),
        ({"data-dir": DIRECTORY}, "CHECKED", True),
        (None, "CHECKED", False),
    ):
        (copy / "config").write_text(yaml.safe_dump(config) if config else "")
        assert k3s.diagnose(f"--file={copy}") == state
        assert ("No configuration of etcd could be read" not in k3s.said.screen) == is_known
        assert ("quota of 2Gi" in k3s.said.screen) == (config == {"data-dir": DIRECTORY})
        assert "systemctl" not in k3s.said.screen


@pytest.mark.parametrize("name", ["copy.db", "snapshot.db"])
def test_a_full_copy_gets_no_command_for_the_hosts_own_member(k3s, tmp_path, name):
    k3s.fill_with_events()
    k3s.cluster.etcdctl("snapshot", "save", str(tmp_path / "snapshot.db"))
    k3s.member.stop()
    shutil.copy(k3s.database, tmp_path / "copy.db")
    assert k3s.diagnose(f"--file={tmp_path / name}", *k3s.flags) == "READ-ONLY"
    assert f"quota of {format_size(QUOTA)}" in k3s.said.screen
    assert "--profile=k3s may reach another etcd" in k3s.said.errors
    for words in ("systemctl", "etcd-arg", "--profile"):
        assert words not in " ".join(k3s.commands)


def test_a_file_with_room_does_not_explain_the_outage(k3s):
    k3s.member.stop()
    assert k3s.diagnose(code=1) == "UNKNOWN"
    assert k3s.said.about("no fault was found")
    assert not k3s.commands


def test_a_member_that_exits_during_the_diagnosis_is_read_from_its_file(k3s):
    fill_with_history(k3s.cluster, REWRITTEN)

    def exit_when_watched():
        wait_until(lambda: k3s.member.metric("etcd_debugging_mvcc_watcher_total"), "a watch", 60)
        k3s.member.kill()

    exiting = threading.Thread(target=exit_when_watched)
    exiting.start()
    assert k3s.diagnose(still=False) == "READ-ONLY"
    exiting.join()
    assert "etcd-arg+" in k3s.commands[0]


def test_a_full_member_of_kubeadm_is_started_and_rescued(host, etcdmaint, diagnose):
    installations.kubeadm(host)
    scene = Scene(host, etcdmaint, diagnose, "kubeadm", "/var/lib/etcd")
    fill_with_history(scene.cluster, REWRITTEN)
    scene.member.stop()
    assert scene.diagnose(code=1) == "READ-ONLY"
    assert scene.said.document["plan"][0]["text"].startswith("Start the member")
    scene.member.start()
    scene.run("rescue")
    scene.member.gateway.put(b"/probe", b"")


class Meddler:
    """Acts in the first readings, when each has opened the file and has not read its keys yet."""

    def __init__(self, monkeypatch, act, times):
        self.act, self.times, self.readings = act, times, 0
        monkeypatch.setattr("etcdmaint.diagnosis.measuring.snapshot_file.facts_of_file", self)

    def __call__(self, *arguments, **options):
        self.readings += 1
        if self.readings <= self.times:
            self.act()
        return facts_of_file(*arguments, **options)


@pytest.fixture
def running(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1)
    rewrite(cluster)
    return cluster


def rewrite(cluster, size=100_000):
    """Free every page of the file, and use it again."""
    door = cluster.members[0].gateway
    for _ in range(3):
        for number in range(20):
            revision = door.put(b"/registry/configmaps/a/%d" % number, b"x" * size)
        cluster.etcdctl("compact", "--physical", str(revision))


def test_a_file_is_read_beside_its_etcd_and_again_if_that_has_rewritten_it(running, monkeypatch):
    monkeypatch.delattr("etcdmaint.etcd.snapshot.database_file.fcntl")  # It takes no lock.
    # The values no longer fit into the old pages. Otherwise those can form a whole tree again, by chance.
    meddler = Meddler(monkeypatch, lambda: rewrite(running, size=400_000), 1)
    facts = facts_of_member(running.members[0].db_file, ObjectReader(Keyspace()), None)
    assert (meddler.readings, facts.file_fault, facts.largest_groups[0].objects) == (2, "", 20)


def test_a_replaced_file_is_read_again_and_then_refused(running, monkeypatch):
    path = running.members[0].db_file
    meddler = Meddler(monkeypatch, lambda: running.etcdctl("defrag"), 1)
    facts = facts_of_member(path, ObjectReader(Keyspace()), None)
    assert (meddler.readings, facts.members[0].db_size < 2_500_000) == (2, True)
    meddler.times = 100
    with pytest.raises(InvalidInput, match="changed each time that it was read"):
        facts_of_member(path, ObjectReader(Keyspace()), None)
