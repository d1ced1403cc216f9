"""The dry run of an advised defragmentation decides whether history can stay. The etcd is a model."""

import asyncio
from dataclasses import replace

import pytest

from etcdmaint.cli.diagnosis.advice_checks import with_obstacles
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.etcdctl_options import target_from
from etcdmaint.diagnosis.conclusions import findings_of
from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.etcd.local.disk import MeasuredDisk
from tests.unit.cli.modelled_etcd import ModelledEtcd
from tests.unit.diagnosis.diagnosing import FULL, MIB, member


@pytest.mark.parametrize(
    ("changes", "verbs"),
    [
        ({}, ["defrag"]),
        ({"pause_message": "it is paused"}, ["defrag"]),
        ({"max_turn": 10.0}, ["compact", "defrag"]),
        ({"volume_size": 2500 * MIB}, ["compact", "defrag"]),
    ],
    ids=["no obstacle", "another obstacle", "no time", "no room"],
)
def test_history_is_dropped_first_only_if_there_is_no_time_or_room_to_copy_it(
    etcdmaint, monkeypatch, changes, verbs
):
    model = ModelledEtcd(etcdmaint, monkeypatch)
    model.fill(0.88)
    model.compact()
    model.loop.run_until_complete(asyncio.sleep(600))  # On the virtual clock, the compaction ends.
    model.fill(0.45)
    target = replace(target_from(endpoints=(model.members[0].url,)), **changes)
    facts = DiagnosisFacts(
        members=(member(size=1800, in_use=900),), live_bytes=MIB, history_bytes=899 * MIB
    )
    found = model.loop.run_until_complete(with_obstacles(ConnectionOptions(target, 30, 30), facts))
    calls = [step.call for step in findings_of(found)[0].steps if step.call]
    assert [call.verb for call in calls] == verbs
    assert set(calls) <= found.obstacles.keys()


@pytest.mark.parametrize(("spare", "refused"), [(1 << 30, False), (MIB, True)])
def test_the_rescues_own_check_tells_the_plan_whether_it_has_room(
    etcdmaint, monkeypatch, spare, refused
):
    model = ModelledEtcd(etcdmaint, monkeypatch)
    model.fill(1.1)
    target = replace(
        target_from(endpoints=(model.members[0].url,)),
        measure_disk=lambda _: MeasuredDisk(spare),
    )
    facts = DiagnosisFacts(members=(member(size=2048, in_use=2048),), alarms=FULL, live_bytes=MIB)
    found = model.loop.run_until_complete(with_obstacles(ConnectionOptions(target, 30, 30), facts))
    assert found.rescue_lacks_disk is refused
    assert [bool(each) for each in found.obstacles.values()] == [refused]


def test_nobody_is_told_to_break_a_lock_that_was_taken_during_the_diagnosis(etcdmaint, monkeypatch):
    model = ModelledEtcd(etcdmaint, monkeypatch)
    model.hold_lock()
    connection = ConnectionOptions(target_from(endpoints=(model.members[0].url,)), 30, 30)
    facts = DiagnosisFacts(members=(member(size=1800, in_use=300),), live_bytes=290 * MIB)
    (obstacle,) = model.loop.run_until_complete(
        with_obstacles(connection, facts)
    ).obstacles.values()
    assert "held by another" in obstacle
    assert "--break-lock" not in obstacle
