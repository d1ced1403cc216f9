"""`etcdmaint compact` on an etcd that one compaction would fill."""

import asyncio
import json
import os
import signal
import subprocess
import sys
import time

import pytest

from tests.controlplane import scale
from tests.controlplane.processes import wait_until
from tests.etcd.commandline import patient
from tests.etcd.compact_command import command, run
from tests.etcd.compacting import KEY, compacted_to, compactions, read_key
from tests.etcd.histories import QUOTA, committed_size, fill, settle
from tests.etcd.planting import client_of, plant

pytestmark = pytest.mark.etcd

# The real command with one hook. A signal from outside could come after the last step.
FREEZING = """
import signal, sys
from etcdmaint.cli.start import main
from etcdmaint.compaction.steps.stepped import SteppedCompaction

steps, take = int(sys.argv.pop(1)), SteppedCompaction._take_step

async def take_and_freeze(self, *arguments):
    await take(self, *arguments)
    if self.steps == steps:
        signal.raise_signal(signal.SIGSTOP)

SteppedCompaction._take_step = take_and_freeze
main()
"""


@pytest.fixture
def start(etcd_cluster_factory):
    def start(version="3.7", size=1):
        cluster = etcd_cluster_factory(
            size=size,
            election_ms=2500,
            quota_backend_bytes=QUOTA,
            extra_arguments=scale.unscaled(version),
            version=version,
        )
        asyncio.run(fill(cluster, 0.7))
        return cluster, cluster.members[0]

    return start


def begin(cluster, interval, frozen_after=0):
    arguments = command(cluster, "compact", "--interval", interval, "-o", "json")
    if frozen_after:
        arguments[:1] = sys.executable, "-c", FREEZING, str(frozen_after)
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    return subprocess.Popen(arguments, text=True, env=patient(), **pipes)


def wait_frozen(begun, member, goal):
    changes = os.WSTOPPED | os.WEXITED | os.WNOHANG | os.WNOWAIT
    found = wait_until(lambda: os.waitid(os.P_PID, begun.pid, changes), "the steps", 120)
    assert found.si_code == os.CLD_STOPPED, begun.communicate()
    wait_until(lambda: compacted_to(member) > 1, "a step", 60)
    assert compacted_to(member) < goal - 50, "the steps had almost ended"


@pytest.mark.parametrize("version", ["3.7", "3.5", "3.6.5"])
def test_steps_begin_after_the_interval_and_only_the_last_writes_the_key(start, version):
    cluster, member = start(version=version)
    goal, before = read_key(member).head, time.time()
    begun = begin(cluster, "3s")
    assert "waiting 3s" in begun.stderr.readline()
    member.gateway.put(b"/young", b"1")
    member.gateway.put(b"/young", b"2")
    # On 3.6.5 and a busy machine, each of about 50 steps can take over a second.
    out, err = begun.communicate(timeout=240)
    assert (begun.returncode, "warning" in err) == (0, False), err
    assert (json.loads(out)["reason"], json.loads(out)["revision"]) == ("won", goal)
    (_, first), *_, (last, _) = compactions(member)
    assert before + 3 <= first
    assert (last, read_key(member).version, read_key(member).head) == (goal, 1, goal + 3)
    assert committed_size(member) < 0.95 * QUOTA


async def test_large_values_that_are_spread_over_a_long_history_need_no_steps(etcd_cluster_factory):
    cluster = etcd_cluster_factory(
        size=1, quota_backend_bytes=QUOTA, extra_arguments=scale.unscaled()
    )
    (member,) = cluster.members
    async with client_of(cluster) as client:
        for n in range(40):
            await client.put(b"/registry/secrets/a/%d" % n, b"x" * 100_000)
            for _ in range(10):
                leases = (b"/registry/leases/a/%d" % k for k in range(50))
                await asyncio.gather(*(client.put(key, b"y" * 300) for key in leases))
    settle(cluster)
    before = committed_size(member)
    assert before + 40 * 100_000 > 0.95 * QUOTA, "a copy of all of them would fit"
    done = run(cluster, "compact", "--interval", "10ms")
    assert (done.returncode, "warning" in done.stderr) == (0, False), done.stderr
    assert "--interval shortens the wait" in done.stderr
    assert len(compactions(member)) == 1
    assert committed_size(member) < 0.95 * QUOTA


def test_the_steps_go_on_when_another_compactor_wins_a_round_meanwhile(start):
    cluster, member = start()
    goal, begun = read_key(member).head, begin(cluster, "10ms", frozen_after=1)
    try:
        wait_frozen(begun, member, goal)
        assert read_key(member).version == 0
        member.gateway.put(KEY, b"2")
    finally:
        begun.send_signal(signal.SIGCONT)
    out, _ = begun.communicate(timeout=240)
    assert (begun.returncode, json.loads(out)["reason"]) == (0, "lost")
    assert json.loads(out)["revision"] == compacted_to(member) == goal
    assert read_key(member).version == 1
    assert committed_size(member) < 0.95 * QUOTA


def test_an_interruption_leaves_the_key_alone_and_the_next_run_goes_on(start):
    cluster, member = start()
    goal, begun = read_key(member).head, begin(cluster, "10ms", frozen_after=2)
    try:
        wait_frozen(begun, member, goal)
        begun.terminate()
    finally:
        begun.send_signal(signal.SIGCONT)
    _, err = begun.communicate(timeout=60)
    assert (begun.returncode, read_key(member).version) == (130, 0)
    assert "compacted to revision" in err
    again = run(cluster, "compact", "--interval", "10ms")
    assert (again.returncode, again.stdout) == (0, f"Compacted to revision {goal}.\n")
    assert committed_size(member) < 0.95 * QUOTA


def test_the_steps_go_on_without_the_member_that_took_them(start):
    cluster, member = start(size=3)
    goal, begun = read_key(member).head, begin(cluster, "10ms", frozen_after=1)
    # etcd lists its members by their IDs.
    first, *others = sorted(cluster.members, key=lambda each: int(each.id_hex, 16))
    try:
        wait_frozen(begun, first, goal)
        first.kill()
    finally:
        begun.send_signal(signal.SIGCONT)
    out, err = begun.communicate(timeout=120)
    assert (begun.returncode, json.loads(out)["reason"]) == (0, "won"), err
    assert "this compaction" not in err
    assert all(committed_size(each) < 0.95 * QUOTA for each in others)


def test_beside_a_snapshot_it_waits_and_then_stays_within_the_quota(start):
    cluster, member = start()
    with cluster.hold_snapshot(member):
        begun = begin(cluster, "10ms")
        assert any("waiting until no snapshot" in line for line in begun.stderr)
        assert compactions(member) == []
    out, err = begun.communicate(timeout=120)
    assert (begun.returncode, json.loads(out)["reason"], "warning" in err) == (0, "won", False), err
    assert committed_size(member) < 0.95 * QUOTA


@pytest.mark.parametrize("version", ["3.6.5"])
def test_a_release_that_misses_backups_takes_one_step_once_its_open_reads_rule_one_out(
    etcd_cluster_factory, version
):
    """Live values lie between the history. Beside a backup, their copies would not fit."""
    cluster = etcd_cluster_factory(
        size=1,
        version=version,
        quota_backend_bytes=2 * QUOTA,
        unsafe_no_fsync=False,
        extra_env={"GOMAXPROCS": "2"},
    )
    (member,) = cluster.members
    plant(cluster, [(b"/app/%d" % (n if n % 2 else n % 100), b"x" * 700) for n in range(26_000)])
    assert 0.7 < committed_size(member) / (2 * QUOTA) < 0.9
    done = run(cluster, "compact", "--interval", "10ms")
    assert (done.returncode, "warning" in done.stderr, len(compactions(member))) == (0, False, 1)
