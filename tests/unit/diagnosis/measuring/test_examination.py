"""Tests that the write rates of a diagnosis do not depend on how long the members take to answer."""

import asyncio
from typing import Any
from unittest.mock import Mock

import pytest

from etcdmaint.diagnosis.facts import DiagnosisFacts
from etcdmaint.diagnosis.measuring import counts
from etcdmaint.diagnosis.measuring.running import write_watch
from etcdmaint.diagnosis.measuring.running.write_watch import WriteWatcher
from etcdmaint.diagnosis.model.turnover import TurnoverActivity
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.survey import Scrape, Survey
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.defrag.pretended import now, timeless


async def test_a_slow_member_does_not_lower_the_write_rate(monkeypatch: pytest.MonkeyPatch) -> None:
    clock = Mock()
    clock.monotonic.return_value = 0.0
    object_reader = ObjectReader(Keyspace())

    async def scrape_for_four_seconds(*_: Any) -> Scrape:
        clock.monotonic.return_value += 4
        return Scrape(at=clock.monotonic())

    async def read_for_three_more_seconds(*_: Any) -> dict[int, Any]:
        await asyncio.sleep(0)
        clock.monotonic.return_value += 3
        return {}

    async def watch_100_writes_in_two_seconds(*_: Any) -> TurnoverActivity:
        activity = TurnoverActivity(clock, object_reader)
        activity.add(
            KeyValue(
                key=b"/app/key",
                value=b"value",
                create_revision=1,
                mod_revision=revision,
                version=revision,
                lease=0,
            )
            for revision in range(1, 101)
        )
        clock.monotonic.return_value += 2
        return activity

    monkeypatch.setattr(WriteWatcher, "_scrape", scrape_for_four_seconds)
    monkeypatch.setattr(WriteWatcher, "_watch_writes", watch_100_writes_in_two_seconds)
    monkeypatch.setattr(write_watch, "time_reads", read_for_three_more_seconds)
    watcher = WriteWatcher(
        cluster=Mock(),
        survey=Survey(cluster_id=1, observation=Mock()),
        report=Mock(),
        object_reader=object_reader,
        unknown=[],
        watching_seconds=2,
    )

    watch = await watcher._watch_between_scrapes(
        DiagnosisFacts(members=()), member_id=1, answering_ids=[1], read_interval=1
    )
    facts = counts.with_writers(DiagnosisFacts(members=()), watch.activity)

    # The growth and the time left are estimated from the activity later on.
    assert watch.activity.seconds == 2
    assert watch.activity.writes_per_second == 50
    assert facts.writes_per_second == 50


@pytest.mark.parametrize("fault", ["", "connection refused"])
def test_a_watch_that_is_confirmed_late_still_has_all_its_time(monkeypatch, fault):
    async def follow(_, activity, *, watching):
        await asyncio.sleep(4.9)
        activity.fade(0)
        watching()
        await asyncio.sleep(2)
        watching()  # As after a rest.
        if fault:
            activity.interrupt(fault)
        await asyncio.sleep(60)

    async def watched_seconds():
        return (await watcher._watch_writes(DiagnosisFacts(members=()), member_id=1)).seconds

    monkeypatch.setattr(write_watch, "follow", follow)
    monkeypatch.setattr(write_watch, "SystemClock", lambda: Mock(monotonic=now))
    watcher = WriteWatcher(
        cluster=Mock(),
        survey=Mock(),
        report=Mock(),
        object_reader=ObjectReader(Keyspace()),
        unknown=[],
        watching_seconds=5,
    )
    assert timeless(watched_seconds()) == pytest.approx(5)
    assert watcher.unknown == [f"Who writes: {fault}."] * bool(fault)
