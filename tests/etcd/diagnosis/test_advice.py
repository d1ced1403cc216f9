"""Advice is an action: followed word for word, it ends the problem or says what remains."""

import os
import re
import shlex
import subprocess
import sys
from contextlib import closing

import pytest

from tests.controlplane import build
from tests.controlplane.gateway import GatewayError, text
from tests.controlplane.ports import Ports
from tests.controlplane.processes import wait_until
from tests.etcd.advised import JOIN_BY_SNAPSHOT, MIB, history, orders
from tests.etcd.advised import start as start
from tests.etcd.commandline import endpoints
from tests.etcd.planting import plant
from tests.sampling import soak

pytestmark = [pytest.mark.etcd, pytest.mark.timeout(900)]


def rewrite(size, keys=20):
    return lambda gateway, n: gateway.put(b"/mill/state/%d" % (n % keys), b"x" * size)


def create(size):
    return lambda gateway, n: gateway.put(b"/mill/orders/%d" % n, b"x" * size)


def queue(gateway, n):
    gateway.put(b"/mill/jobs/%d" % n, b"x" * 20_000)
    gateway.delete(b"/mill/jobs/%d" % (n - 7))
    gateway.put(b"/mill/heartbeat", b"")


def leased(gateway, n):
    lease = gateway.post("/v3/lease/grant", {"TTL": 3})["ID"]
    gateway.put(b"/mill/sessions/%d" % n, b"x" * 10_000, int(lease))


def mixed(gateway, n):
    gateway.put(b"/mill/mixed/%d" % (n % 30), b"x" * (60_000 if n % 5 == 0 else 300))


def batches(gateway, n):
    value = text(b"x" * 900)
    puts = [{"request_put": {"key": text(b"/mill/b/%d" % k), "value": value}} for k in range(100)]
    gateway.post("/v3/kv/txn", {"success": puts})


def half_new(gateway, n):
    (create if n % 2 else rewrite)(40_000)(gateway, n)


def stock(scene, mebibytes):
    plant(scene.cluster, [(b"/mill/stock/%d" % n, b"x" * 65_000) for n in range(16 * mebibytes)])
    wait_until(lambda: scene.first.status().db_size_in_use > mebibytes * MIB * 0.99, "committed")


# The cluster, the MiB that it stores, and what is written how often a second.
HEALTHY = {
    "steady churn": ({"retention": "2s"}, 0, rewrite(20_000), 10),
    "heavy churn": ({"retention": "5s"}, 0, rewrite(100_000), 15),
    "churn beside much live data": ({"retention": "20s"}, 16, rewrite(30_000), 4),
    "three members": ({"retention": "3s", "size": 3}, 4, rewrite(20_000), 10),
    "etcd 3.5 at a minute": ({"retention": "1m", "version": "3.5"}, 2, rewrite(40_000, 1), 4),
    "a queue at a minute": ({"retention": "1m"}, 0, queue, 6),
    "keys with leases": ({"retention": "3s"}, 0, leased, 10),
    "mixed sizes": ({"retention": "3s"}, 8, mixed, 30),
    "batches": ({"retention": "3s"}, 0, batches, 3),
    "85 % that does not grow": ({"retention": "2s"}, 27, rewrite(100), 2),
}
FILLING = {
    "history": ({"quota": 32}, 0, rewrite(60_000), 9),
    "history of one large key": ({"quota": 64}, 0, rewrite(500_000, 1), 2),
    "history beside much live data": ({"quota": 64}, 34, rewrite(50_000), 9),
    "history on three members": ({"quota": 24, "size": 3}, 0, rewrite(60_000), 6),
    "a retention of an hour": ({"quota": 24, "retention": "1h", "version": "3.5"}, 0, mixed, 30),
    "a retention that is a little too long": ({"retention": "40s"}, 0, rewrite(50_000), 9),
    "a queue": ({"quota": 16}, 0, queue, 12),
    "batches": ({"quota": 24}, 0, batches, 3),
    "new keys": ({"quota": 24, "retention": "3s"}, 0, create(40_000), 10),
    "new keys and history": ({"quota": 24}, 0, half_new, 10),
}


@pytest.mark.parametrize("shape", [*list(HEALTHY)[:1], *soak(*list(HEALTHY)[1:])])
def test_a_healthy_cluster_gets_no_deadline_and_no_harm(start, shape):
    how, stored, write, per_second = HEALTHY[shape]
    scene = start(**how)
    stock(scene, stored)
    scene.write(write, per_second)
    if how["retention"] == "1m":
        scene.diagnose()
        scene.follow()
        assert (scene.deadline, scene.followed) == (None, []), "before its first compaction"
    scene.wait_for_compactions(3)
    state = scene.diagnose()
    assert scene.deadline is None
    assert not re.search("Stop |Find out|--auto-compaction", scene.text)
    if stored < 0.8 * 32:
        assert state in ("WORKS", "BUSY")
    else:
        # Even a steady load can add a few pages to the file, and then that is said instead.
        assert re.search(r"present writes do not fill it|file has grown by [\d.]+Ki", scene.text)
    scene.follow()
    scene.wait_for_compactions(1 if how["retention"] == "1m" else 2)
    assert scene.diagnose() in ("WORKS", "BUSY")
    assert (scene.deadline, scene.load.refused_at) == (None, None)


def test_compactions_by_hand_do_not_end_the_warning(start):
    scene = start(quota=64)
    scene.write(rewrite(50_000), 10)
    for _ in range(2):
        wait_until(lambda: scene.first.status().db_size_in_use > 3 * MIB, "history has grown", 60)
        scene.cluster.etcdctl("compact", "--physical", str(scene.first.status().revision))
        wait_until(lambda: scene.first.status().db_size_in_use < 2 * MIB, "it is dropped", 60)
    assert scene.diagnose() == "AT RISK"
    assert "its last compaction was" in scene.text


@pytest.mark.parametrize("shape", soak(*FILLING))
def test_a_filling_cluster_gets_its_deadline_and_a_cure(start, shape):
    """It is left to fill first, which shows the true time, and that the cure is needed.

    A young etcd shows its deadline once it has gone without a compaction for longer than it has left.
    """
    how, stored, write, per_second = FILLING[shape]
    scene = start(**how)
    stock(scene, stored)
    scene.write(write, per_second)
    assert scene.diagnose() == "AT RISK"
    early = [(scene.deadline, scene.at)] if scene.deadline else []
    half = (0.55 * how.get("quota", 32) + 0.45 * stored) * MIB
    wait_until(lambda: scene.first.status().db_size_in_use > half, "half full", 300, pause=0.5)
    assert scene.diagnose() == "AT RISK"
    full_at = wait_until(lambda: scene.load.refused_at, "etcd is full", 300)
    for told, at in (*early, (scene.deadline, scene.at)):
        left = full_at - at
        print(f"DEADLINE {shape}: told {told}, full after {left:.0f} s", file=sys.__stderr__)
        assert left / 2 <= told <= 2 * left

    assert scene.diagnose() == "READ-ONLY"
    scene.follow()
    if shape.startswith("new keys") and scene.diagnose() == "READ-ONLY":
        scene.follow()  # The writer has filled it again, between the rescue and the larger quota.
    scene.load.refused_at = None
    scene.diagnose()
    scene.follow()
    if shape.startswith("new keys"):
        assert re.search("While live data grows .* gains at most", scene.text)
        scene.first.gateway.put(b"probe", b"")
    else:
        scene.wait_for_compactions(3)
        assert scene.diagnose() in ("WORKS", "BUSY")
        assert (scene.deadline, scene.load.refused_at) == (None, None)


@pytest.mark.soak
def test_quota_protection_alone_keeps_etcd_writable(start):
    """Protection that has ended is advised again, although its tickets stay.

    etcd fills while it runs, which shows that protection was what kept it writable.
    """
    scene = start(quota=24, retention="30s")
    scene.write(rewrite(100), 2)
    scene.wait_for_compactions(2)
    scene.load.close()
    scene.write(rewrite(50_000), 10)
    # Two compactions before a burst may have been a person's.
    assert (scene.diagnose(), "not known whether another follows" in scene.text) == (
        "AT RISK",
        True,
    )
    scene.follow(skip="(?!Turn on quota protection)")
    scene.wait_for_compactions(4)
    scene.diagnose()
    assert "Turn on" not in scene.text
    assert (scene.deadline, scene.load.refused_at) == (None, None)

    scene.protection.stop()
    wait_until(lambda: scene.load.refused_at, "etcd is full", 300)
    assert scene.diagnose() == "READ-ONLY"
    scene.follow(skip="(?!Quota protection has run here before)")
    wait_until(lambda: not scene.cluster.etcdctl("alarm", "list").stdout, "rescued", 120, pause=1)


@pytest.mark.parametrize("full", [False, *soak(True)])
def test_a_learner_that_stays_one_is_shrunk_too(start, full):
    scene = start(quota=8, arguments=JOIN_BY_SNAPSHOT)
    scene.fill(history, 1.0 if full else 0.85)
    scene.cluster.add_member()
    if not full:
        scene.drop_history()
    scene.diagnose()
    assert "member promote" not in scene.text
    scene.follow(skip="Or, if|Turn on|Keep history")
    scene.first.gateway.put(b"probe", b"")
    assert max(member.status().db_size for member in scene.cluster.members) < MIB
    assert scene.diagnose() == "WORKS"


@pytest.mark.soak
def test_a_learner_is_promoted_where_that_gives_an_odd_number(start):
    scene = start(size=2)
    scene.diagnose()
    assert "promote" not in scene.text
    scene.cluster.add_member()
    scene.diagnose()
    scene.follow()
    assert (scene.diagnose(), "vote" in scene.text) == ("WORKS", False)


def test_what_was_not_counted_is_measured_first(start, monkeypatch):
    scene = start(quota=8)
    scene.fill(orders, 0.85)
    monkeypatch.setattr("etcdmaint.cli.commands.diagnose.COUNTING_SECONDS", 0)
    assert scene.diagnose() == "AT RISK"
    assert re.findall(r"etcdmaint (\w+)", scene.text) == ["storage"]
    scene.step("Count what etcd holds")


def test_without_all_the_defragmentation_takes_what_the_compaction_has_freed(start):
    """An idle etcd counts freed pages as in use until its next commit."""
    scene = start(quota=64)
    scene.fill(rewrite(500_000, 1), 0.83)
    assert (scene.diagnose(), "--all" in scene.text) == ("AT RISK", False)
    scene.follow(skip="(?!Drop|Give)")
    assert scene.first.status().db_size < 5 * MIB


@pytest.mark.parametrize("exported", [False, True])
def test_a_command_of_etcdctl_runs_as_it_is_printed(start, diagnose, exported):
    scene = start()
    with closing(Ports()) as ports:
        scene.etcdctl(f"member add new --learner --peer-urls=http://127.0.0.1:{ports.take()}")
        variables = {"ETCDCTL_ENDPOINTS": scene.first.client_url} if exported else {}
        flags = [] if exported else scene.flags
        screen = diagnose("-ojson", *flags, environment=variables).screen
        words = shlex.split(re.search("`([^`]*etcdctl member remove .*?)`", screen)[1])
        words[words.index("etcdctl")] = str(build.program("etcdctl"))
        subprocess.run(words, env=os.environ | variables, check=True)
    assert len(scene.etcdctl("member list").splitlines()) == 1


def test_what_was_given_is_told_as_it_is(start, diagnose, tmp_path):
    """An endpoint of no member, a missing kubeconfig, endpoints from the environment, a damaged file."""
    scene = start(quota=2)
    scene.fill(lambda gateway, _: gateway.put(b"/registry/configmaps/a/b", b"x" * 200_000))
    with closing(Ports()) as ports:
        stray, alias = (
            f"http://127.0.0.1:{ports.take()}",
            scene.first.client_url.replace("127.0.0.1", "localhost"),
        )
        environment = {"ETCDCTL_ENDPOINTS": f"{scene.first.client_url},{alias},{stray}"}
        found = diagnose("-ojson", f"--kubeconfig={tmp_path}/misspelt", environment=environment)
    assert f"answers at {stray}, and the member list" in found.about("no member of")["summary"]
    assert f"rescue {endpoints(scene.cluster)}," in found.screen
    assert "misspelt" in str(found.document["unknown"])
    assert "Where this etcd is" not in found.screen

    scene.cluster.etcdctl("snapshot", "save", str(snapshot := tmp_path / "db"))
    snapshot.write_bytes(snapshot.read_bytes()[:-32] + bytes(32))
    said = scene.etcdmaint("storage", "scan", f"--file={snapshot}")
    assert (said.code, "at revision " in said.out, "compacted during" in said.out) == (
        10,
        True,
        False,
    )


@pytest.mark.soak
def test_a_slow_login_gets_the_command_timeout(start):
    scene = start(arguments=["--bcrypt-cost=14"])
    scene.cluster.enable_auth()
    scene.flags += ["--user=root:root", "--allow-plaintext-password", "--dial-timeout=600ms"]
    assert scene.diagnose("--command-timeout=100ms") == "UNKNOWN"
    assert "a longer --command-timeout" in scene.text
    assert not re.search("serves nothing|force-new-cluster", scene.text)
    assert scene.diagnose("--command-timeout=120s") == "WORKS"


def test_a_member_that_has_missed_the_rescue_is_defragmented(start):
    """etcd fills while it runs, because `diagnose` gives other advice for members that have just started."""
    scene = start(quota=16, size=3)
    scene.write(rewrite(100_000, keys=2), 30)
    wait_until(lambda: scene.load.refused_at, "etcd is full", 120)
    scene.load.close()
    # The files differ in size, and only the largest is sure to be at the quota.
    down = max(scene.cluster.members, key=lambda member: member.status().db_size)
    down.stop()
    scene.cluster.leader()
    assert scene.diagnose() == "READ-ONLY"
    scene.step(f"rescue --accept-down={down.name}")
    down.start()
    with pytest.raises(GatewayError, match="space exceeded"):
        down.gateway.put(b"/mill/large", b"x" * MIB)
    scene.step("directly after its start")
    scene.assert_works()
