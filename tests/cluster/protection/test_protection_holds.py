"""Two replicas leave a runaway writer to NOSPACE before its raft log fills the volumes of three old members."""

import contextlib
import re
import subprocess
import sys
import time

import pytest

from etcdmaint.cli.connect.objects import POLICY
from tests.cluster.objects import ask, condition, connect, create, defragmentations, path_of, runs
from tests.cluster.operators import until
from tests.etcd.aged_twins import AgedScene, is_alive, renew
from tests.etcd.commandline import endpoints
from tests.etcd.protecting import is_full

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(600)]

# A busy machine must not cut short the search for the writer.
QUICK = {"connection_intervals": {"interval": 1.0, "retry": 1.0}, "cause_seconds": 30.0}
PROTECTION = {"rescue": True, "earlyCompaction": True, "minHistory": "2s"}


def test_the_members_live_and_only_a_persons_rescue_ends_the_hold(
    plane, namespace, start_operator, tmp_path
):
    def protected():
        found = plane.api.request("GET", path_of("etcdconnections", namespace, "etcd"))
        return condition(found, "Protected")

    def refusal():
        found = protected()
        return found.get("message", "").startswith("Not rescued: with further writes") and found

    def holding():
        series = r"(?m)^etcdmaint_quota_protection_holds\{.*\} 1"
        return [bool(re.search(series, each.metrics())) for each in replicas]

    def waiting():
        told = (condition(run, "Progressing") for run in runs(plane, namespace))
        return [each["message"] for each in told if each.get("reason") == "ProtectionHolds"]

    def command(*words):
        words = [sys.executable, "-m", "etcdmaint", *words, endpoints(etcd)]
        done = subprocess.run(words, capture_output=True, text=True, check=False)
        return done.returncode, " ".join((done.stdout + done.stderr).split())

    def is_over(refused):
        time.sleep(0.2)  # A client backs off.
        return refused and all(holding())

    scene = AgedScene(count=3000, members=3)
    with contextlib.ExitStack() as stack:
        etcd = scene.start(tmp_path / "aged", stack)
        connect(plane, namespace, etcd, volumeSize=scene.volume, quotaProtection=PROTECTION)
        replicas = [start_operator(**QUICK) for _ in range(2)]
        until(lambda: all('reason="Protected"} 1' in r.metrics() for r in replicas), "both protect")

        assert scene.run_away(etcd, is_over) > 2 * scene.quota
        assert is_alive(etcd)
        told = until(refusal, "the status tells")
        assert told["reason"] == "NoDiskSpace"
        assert "Stop the client that writes configmaps in namespace shop," in told["message"]
        assert is_full(etcd)

        # Now a run would heal etcd, and the log that caused the hold is released.
        before, door = defragmentations(etcd), etcd.leader().gateway
        door.compact(door.status().revision)
        renew(etcd, scene.count)
        policy = {**POLICY, "clusterRef": {"kind": "EtcdConnection", "name": "etcd"}}
        create(plane, namespace, "EtcdDefragPolicy", "default", policy)
        until(waiting, "the policy's run waits", timeout=120)
        for each in replicas:
            each.stop()
        replicas = [start_operator(**QUICK)]
        ask(plane, namespace)
        until(lambda: all(holding()) and len(waiting()) == 2, "a new process holds", timeout=180)
        assert all("and run `etcdmaint rescue`" in each for each in waiting())
        assert (is_full(etcd), defragmentations(etcd)) == (True, before)

        code, said = command("rescue", "--yes", "--keep=0s")
        assert (code, is_full(etcd), is_alive(etcd)) == (0, False, True), said
        assert "warning: stop the client that fills etcd first." in said
        until(lambda: not (any(holding()) or waiting()), "the page ends", timeout=120)
