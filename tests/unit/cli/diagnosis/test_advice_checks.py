"""The dry run of an advised defragmentation decides whether history can stay. The etcd is a model."""

import asyncio
from dataclasses import replace

import pytest

from etcdmaint.cli.diagnosis.advice_checks import with_obstacles
from etcdmaint.cli.source.connection import ConnectionOptions
from etcdmaint.cli.source.etcdctl_options import target_from
from etcdmaint.diagnosis.conclusions import findings_of
from etcdmaint.diagnosis.facts import DiagnosisFacts
from tests.unit.cli.modelled_etcd import ModelledEtcd
from tests.unit.diagnosis.diagnosing import MIB, member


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
