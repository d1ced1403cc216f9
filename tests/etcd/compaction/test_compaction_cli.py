"""`etcdmaint compact` on real etcd servers, as a person runs it."""

import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from tests.controlplane import scale
from tests.controlplane.etcd import EtcdCluster
from tests.controlplane.fixtures import EtcdClusterFactory
from tests.controlplane.processes import wait_until
from tests.controlplane.quota import fill_exactly
from tests.etcd.commandline import patient
from tests.etcd.compact_command import PROGRAM, command, run
from tests.etcd.compacting import KEY, compacted_to, compactions, read_key

pytestmark = pytest.mark.etcd

# The real command, which waits a second for a backup instead of five minutes.
IMPATIENT = """
from etcdmaint.cli.start import main
from etcdmaint.compaction.steps import stepped

stepped._BACKUP_WAIT_SECONDS = 1.0
main()
"""


def status(cluster: EtcdCluster) -> dict[str, Any]:
    done = run(cluster, "status", "-o", "json")
    assert done.returncode == 0, done.stderr
    found = json.loads(done.stdout)
    return {**found["history"], "message": found["compaction"]}


@pytest.mark.parametrize("version", ["3.5", "3.6", "3.7"])
def test_status_tells_the_key_from_what_etcd_really_has(
    etcd_cluster_factory: EtcdClusterFactory, version: str
) -> None:
    """The key advertises; etcd's own word is read from etcd."""
    cluster = etcd_cluster_factory(size=1, version=version)
    (member,) = cluster.members
    fresh = status(cluster)
    assert (fresh["keyVersion"], fresh["compactedRevision"]) == (0, 0)
    assert "there is no key compact_rev_key" in fresh["message"]
    for number in range(40):
        member.gateway.put(b"k%d" % (number % 4), b"x" * 1000)
    member.gateway.put(KEY, b"30")
    assert "has not compacted: the key compact_rev_key says 30" in status(cluster)["message"]
    member.gateway.compact(30)
    kept = status(cluster)
    assert (kept["keyVersion"], kept["keyRevision"], kept["compactedRevision"]) == (1, 30, 30)
    assert kept["revision"] == read_key(member).head
    assert "compact_rev_key" not in kept["message"]
    member.gateway.compact(35)
    assert "without the election" in status(cluster)["message"]
    assert "History is compacted to revision 35, " in run(cluster, "status").stdout


def test_it_compacts_to_what_it_saw_at_its_start(etcd_cluster_factory: EtcdClusterFactory) -> None:
    """Also if another client wins a round during the wait."""
    cluster = etcd_cluster_factory(size=1)
    (member,) = cluster.members
    member.gateway.put(b"/registry/pods/a/b", b"1")
    seen = read_key(member).head
    won = run(cluster, "compact", "--interval", "300ms")
    assert (won.returncode, won.stdout) == (0, f"Compacted to revision {seen}.\n")
    assert (read_key(member).version, compacted_to(member)) == (1, seen)

    seen = read_key(member).head
    begun = subprocess.Popen(
        command(cluster, "compact", "--interval", "5s"),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert begun.stderr is not None
    assert "waiting 5s" in begun.stderr.readline()
    member.gateway.put(KEY, b"2")
    out, _ = begun.communicate(timeout=60)
    assert (begun.returncode, out) == (0, f"Compacted to revision {seen}.\n")
    assert (read_key(member).version, compacted_to(member)) == (2, seen)


@pytest.mark.slow
@pytest.mark.parametrize("version", ["3.7", "3.5"])
def test_compact_returns_when_the_pages_are_free(etcd_cluster_factory, version):
    slow = scale.slow(3, keys=80, version=version)
    cluster = etcd_cluster_factory(size=1, version=version, extra_arguments=slow)
    (member,) = cluster.members
    for _ in range(80):
        member.gateway.put(b"a", bytes(50_000))
    assert "Compacted to revision" in run(cluster, "compact", "--interval", "10ms").stdout
    assert member.status().db_size_in_use < 400_000


@pytest.mark.slow
def test_compact_refuses_beside_a_long_snapshot_and_works_after_it(etcd_cluster_factory):
    cluster = etcd_cluster_factory(size=1, quota_backend_bytes=16 << 20)
    (member,) = cluster.members

    def write(number):
        member.gateway.put(b"%d" % number, bytes(50_000))
        member.gateway.put(b"lease", b"")

    fill_exactly(cluster, write, 0.65)
    with cluster.hold_snapshot(member):
        arguments = command(cluster, "compact", "--interval", "10ms")
        arguments[:1] = sys.executable, "-c", IMPATIENT
        done = subprocess.run(
            arguments, capture_output=True, text=True, timeout=60, check=False, env=patient()
        )
    said = done.stderr
    assert said.index("waiting until no snapshot") < said.index("may fill the quota")
    assert (done.returncode, compactions(member)) == (3, [])
    member.gateway.put(b"lease", b"")
    assert run(cluster, "compact", "--interval", "10ms").returncode == 0


def test_a_round_is_held_with_whoever_is_there_when_it_has_waited(
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    """The member that it looked at has gone meanwhile."""
    cluster = etcd_cluster_factory()
    begun = subprocess.Popen(
        command(cluster, "compact", "--interval", "4s", "--command-timeout", "10s"),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    assert begun.stderr is not None
    assert "waiting 4s" in begun.stderr.readline()
    # etcd lists its members by their IDs.
    first = min(cluster.members, key=lambda member: int(member.id_hex, 16))
    first.kill()
    out, err = begun.communicate(timeout=60)
    assert begun.returncode == 0, err
    assert "Compacted to revision" in out


def test_watch_shows_every_round_until_ctrl_c(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """One line each; and writes nothing."""
    cluster = etcd_cluster_factory(size=1)
    (member,) = cluster.members
    log = tmp_path / "watch.log"
    with log.open("w") as output:
        watching = subprocess.Popen(
            command(cluster, "compact", "--watch"),
            stdout=output,
            stderr=subprocess.STDOUT,
            env={**os.environ, "PYTHONUNBUFFERED": "1"},
        )
    try:
        wait_until(lambda: int(member.metric("etcd_debugging_mvcc_watcher_total")), "watches")
        head = read_key(member).head
        member.gateway.put(KEY, b"0")
        member.gateway.put(KEY, b"%d" % head)
        member.gateway.put(KEY, b"rubbish")
        member.gateway.delete(KEY)
        wait_until(lambda: "deleted" in log.read_text(), "all are shown")
        watching.send_signal(signal.SIGINT)
        assert watching.wait(60) == 130
    finally:
        watching.kill()
        watching.wait()
    lines = log.read_text().splitlines()
    assert "round 1: compacts nothing yet" in lines[0]
    assert f"round 2: compacts to revision {head}" in lines[1]
    assert "after the last round" in lines[1]
    assert "holds no revision" in lines[2]
    assert read_key(member).head == head + 4


def test_watch_goes_on_with_another_member(
    etcd_cluster_factory: EtcdClusterFactory, tmp_path: Path
) -> None:
    """What was written meanwhile is shown as well."""
    cluster = etcd_cluster_factory()
    log = tmp_path / "watch.log"
    with log.open("w") as output:
        watching = subprocess.Popen(
            command(cluster, "compact", "--watch", "--command-timeout", "2s"),
            stdout=output,
            stderr=subprocess.STDOUT,
            env={**os.environ, "PYTHONUNBUFFERED": "1"},
        )

    def watched(member: Any) -> bool:
        return bool(int(member.metric("etcd_debugging_mvcc_watcher_total")))

    try:
        wait_until(lambda: any(map(watched, cluster.members)), "watches")
        (gone,) = filter(watched, cluster.members)
        others = [member for member in cluster.members if member is not gone]
        others[0].gateway.put(KEY, b"1")
        wait_until(lambda: "round 1" in log.read_text(), "the first is shown")
        gone.kill()
        cluster.leader()
        others[0].gateway.put(KEY, b"2")
        wait_until(lambda: "round 2" in log.read_text(), "the second is shown")
        watching.send_signal(signal.SIGINT)
        assert watching.wait(60) == 130
    finally:
        watching.kill()
        watching.wait()
    assert "trying again every second" in log.read_text()


def test_status_imports_no_framework(
    etcd_cluster_factory: EtcdClusterFactory,
) -> None:
    cluster = etcd_cluster_factory(size=1)
    code = (
        "import sys; from etcdmaint.cli.app import run; run(sys.argv[1:]);"
        "print([m for m in ('kopf', 'kubernetes', 'pydantic', 'aiohttp') if m in sys.modules])"
    )
    arguments = [sys.executable, "-c", code, *command(cluster, "status")[1:]]
    done = subprocess.run(arguments, capture_output=True, text=True, timeout=30, check=True)
    assert done.stdout.splitlines()[-1] == "[]"


@pytest.mark.parametrize("bad", ["0s", "-5m", "5", "soon"])
def test_a_bad_interval_is_refused_by_name(bad: str) -> None:
    done = subprocess.run(
        [str(PROGRAM), "compact", "--interval", bad],
        capture_output=True,
        text=True,
        timeout=30,
        check=False,
    )
    assert done.returncode == 2
    assert "--interval" in done.stderr
