"""Two replicas leave a runaway writer to NOSPACE before its raft log fills the volumes of three old members."""

import contextlib
import re
import time

import pytest

from tests.cluster.objects import condition, connect, path_of
from tests.cluster.operators import until
from tests.etcd.aged_twins import AgedScene, is_alive, log_on_disk, renew
from tests.etcd.protecting import is_full

pytestmark = [pytest.mark.cluster, pytest.mark.timeout(600)]

# A busy machine must not cut short the search for the writer.
QUICK = {"connection_intervals": {"interval": 1.0, "retry": 1.0}, "cause_seconds": 30.0}
PROTECTION = {"rescue": True, "earlyCompaction": True, "minHistory": "2s"}


def test_the_members_live_a_person_is_paged_and_the_hold_ends_with_the_log(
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

        longest = log_on_disk(etcd.members[0])
        renew(etcd, scene.count)
        until(lambda: not is_full(etcd), "etcd is rescued", timeout=180)
        assert all(log_on_disk(member) < longest for member in etcd.members)
        until(lambda: not any(holding()), "the page ends")
