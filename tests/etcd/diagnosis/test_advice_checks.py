"""`diagnose` names what holds a member's pages, and what would stop the commands that it prints."""

import asyncio
from contextlib import suppress
from dataclasses import replace

import pytest

from etcdmaint.api.vocabulary import LOCK_KEY
from etcdmaint.cli.diagnosis.advice_checks import with_obstacles
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.etcdctl_options import target_from
from etcdmaint.defrag.locking.lock import LockValue
from etcdmaint.diagnosis.facts import DiagnosisFacts
from tests.controlplane.gateway import GatewayError
from tests.controlplane.processes import wait_until
from tests.diagnosing import NEARLY_FULL
from tests.etcd.advised import MIB
from tests.etcd.advised import start as start
from tests.unit.diagnosis.diagnosing import FULL, member

pytestmark = [pytest.mark.etcd, pytest.mark.timeout(600)]


def test_a_backup_that_holds_pages_is_named_and_stopped(start):
    """etcd fills while it runs, because a restart would end the backup. Each compaction is a commit."""
    scene = start(quota=24, size=2)
    scene.cluster.fill(bytes_live=5 * MIB)
    gateway = scene.first.gateway

    def churn():
        with suppress(GatewayError):
            gateway.put(b"/mill/state", b"x" * 200_000)
            revision = gateway.post("/v3/kv/range", {"key": "AA=="})["header"]["revision"]
            gateway.post("/v3/kv/compaction", {"revision": revision, "physical": True})
            return scene.first.status().db_size_in_use

    with scene.cluster.hold_snapshot(scene.first):
        wait_until(lambda: churn() > 0.82 * 24 * MIB, "a nearly full member", 300)
        assert scene.diagnose() == "AT RISK"
        assert scene.found.about(NEARLY_FULL)["cause"].startswith(
            "a snapshot is being read from etcd-0"
        )
        assert "etcdmaint" not in scene.text
        wait_until(lambda: churn() is None, "NOSPACE", 300)
        assert scene.diagnose() == "READ-ONLY"
        scene.step("cannot begin now: member etcd-0 is streaming a snapshot")
        scene.refused("rescue --yes", "member etcd-0 is streaming a snapshot")
        scene.step("stop the backup")
    wait_until(
        lambda: scene.diagnose() and "snapshot" not in scene.text, "the end of the backup", 60
    )
    scene.step("etcdmaint rescue")
    scene.assert_works()


def test_the_checks_of_each_command_are_asked_and_change_nothing(start):
    scene = start()
    target = target_from(endpoints=(scene.first.client_url,))
    facts = DiagnosisFacts(
        members=(member(size=1800, in_use=1800),), live_bytes=MIB, history_bytes=1799 * MIB
    )

    def obstacles(facts, **changes):
        connection = ConnectionOptions(replace(target, **changes), 30, 30)
        found = asyncio.run(with_obstacles(connection, facts))
        return {call.verb: text for call, text in found.obstacles.items()}

    def revision():
        return scene.first.gateway.post("/v3/kv/range", {"key": "AA=="})["header"]["revision"]

    before, full = revision(), replace(facts, alarms=FULL)
    assert obstacles(facts) | obstacles(full) == {"compact": "", "defrag": "", "rescue": ""}
    paused = obstacles(facts, pause_message="it is paused") | obstacles(
        full, pause_message="it is paused"
    )
    assert ["cannot begin now: it is paused" in each for each in paused.values()] == [True] * 3
    assert "skips etcd-0" in obstacles(facts, volume_size=4096)["defrag"]
    assert "skips etcd-0" in obstacles(facts, max_turn=1e-9)["defrag"]
    assert (revision(), scene.first.defrag_count()) == (before, 0)
    scene.first.gateway.put(LOCK_KEY, LockValue(holder="nightly", epoch="1").encode())
    assert "held by nightly" in obstacles(facts)["defrag"]
