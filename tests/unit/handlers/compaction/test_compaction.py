"""Which objects have their cluster compacted, and what is told of it: one condition, one event at each turn."""

from functools import partial
from typing import Any

import pytest

from etcdmaint.compaction.progress import Progress
from etcdmaint.errors import (
    MemberUnreachable,
    NoDiskSpace,
    NoLeader,
    PermissionDenied,
    SpaceExceeded,
)
from etcdmaint.etcd.target import Target
from etcdmaint.handlers.compaction.conditions import compacting_condition
from tests.unit.clock import FakeClock, settle
from tests.unit.handlers.etcds import COMPACT, working

EVERY = {"compaction": {"interval": "5m"}}


async def test_a_cluster_is_compacted_from_when_its_object_asks_until_it_asks_no_more() -> None:
    """Changes take effect without a restart, and 0s is off."""
    async with working() as world:
        await world.connect()
        assert (list(world.compactors), world.condition()) == ([], {})
        await world.connect(2, **EVERY)
        (compactor,) = world.compactors
        assert world.condition()["reason"] == "Starting"
        await world.clock.advance(640)
        assert world.condition()["reason"] == "WonLast"
        written = world.api.objects["etcdconnections", "ns", "etcd"]["status"]["compaction"]
        assert written["revision"] > 0
        await world.connect(3, compaction={"interval": "10m"})
        assert compactor.progress.interval == 600
        await world.connect(4, compaction={"interval": "0s"})
        assert (list(world.compactors), world.condition()) == ([], {})
        assert "compaction" not in world.api.objects["etcdconnections", "ns", "etcd"]["status"]
        await world.connect(5, **EVERY)
        world.connections.on_delete("uid-etcd")
        await settle()
        assert list(world.compactors) == []
        assert all(each.closed for each in world.dialled)


@pytest.mark.parametrize(
    ("sizes", "ending"),
    [
        (
            {"memory_size": 64 << 30},
            (
                " If etcd gets full, it is not compacted, because the size of etcd's volume is not known: "
                "set --volume-size."
            ),
        ),
        (
            {"volume_size": 64 << 30},
            (
                " If etcd gets full, it is compacted only after writes of small values, because the size of "
                "etcd's memory is not known: set --memory-size."
            ),
        ),
        ({"volume_size": 64 << 30, "memory_size": 64 << 30}, ""),
    ],
)
async def test_it_says_beforehand_that_a_full_etcd_needs_its_sizes(
    sizes: dict[str, int], ending: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tests.unit.handlers.etcds.Target", partial(Target, **sizes))
    async with working() as world:
        await world.connect(**EVERY)
        assert world.condition()["message"].endswith(f"two intervals of 5m.{ending}")
        await world.clock.advance(640)
        assert world.condition()["status"] == "True"
        assert world.condition()["message"].endswith(f"It won the last interval.{ending}")


async def test_an_etcdcluster_asks_by_its_annotation() -> None:
    """A bad one is told by one event and a metric, and nothing is written to it."""
    async with working() as world:
        await world.annotate("5m")
        (compactor,) = world.compactors
        assert compactor.progress.interval == 300
        for bad in ("5 minutes", "9s", "25h", "-5m", "", "5"):
            await world.annotate(bad)
            await world.clock.advance(120)
        assert list(world.compactors) == []
        assert world.reasons == ["InvalidCompactionInterval"] * 6
        assert all(COMPACT in message for _, message in world.events)
        cluster = world.measured
        assert cluster.compaction_interval_error
        await world.annotate("10m")
        assert not cluster.compaction_interval_error
        assert len(list(world.compactors)) == 1
        assert world.api.writes == []


@pytest.mark.parametrize("kind", ["EtcdConnection", "EtcdCluster"])
async def test_beside_kubernetes_objects_an_interval_below_5_minutes_is_refused(kind: str) -> None:
    """The shortest interval holds, and API servers promise their watchers as much history."""
    async with working() as world:

        async def ask(interval: str, generation: int) -> None:
            if kind == "EtcdCluster":
                await world.annotate(interval)
            else:
                await world.connect(generation, compaction={"interval": interval})

        await ask("1m", 1)
        assert len(list(world.compactors)) == 1
        # An API server begins to use this etcd.
        world.etcd.kubernetes = True
        await world.clock.advance(120)
        assert (list(world.compactors), world.reasons) == ([], ["IntervalTooShort"])
        assert "at least 5m" in world.events[0][1]
        if kind == "EtcdConnection":
            assert world.condition()["reason"] == "IntervalTooShort"
        await ask("5m", 2)
        assert len(list(world.compactors)) == 1


async def test_the_annotation_that_pauses_stops_compaction_and_says_so() -> None:
    async with working() as world:
        await world.connect(**EVERY)
        await world.connect(**EVERY, annotations={"etcdmaint.io/paused": "true"})
        assert list(world.compactors) == []
        assert (world.condition()["status"], world.condition()["reason"]) == ("False", "Paused")
        await world.connect(**EVERY)
        assert world.condition()["reason"] == "Starting"


async def test_one_event_when_it_stalls_and_one_when_it_works_again() -> None:
    """A new leader does not tell it again: the status says it already."""
    async with working() as world:
        await world.connect(**EVERY)
        world.etcd.refuse = lambda rpc: NoLeader("no leader") if rpc == "txn" else None
        await world.clock.advance(1200)
        assert world.reasons == ["CompactionStalled"]
        # The runbook's table goes by the reason.
        assert ": NoLeader: no leader" in world.events[0][1]
        assert world.condition()["reason"] == "CompactionStalled"
    async with working(world.api) as successor:
        await successor.clock.advance(60)
        assert successor.condition()["reason"] == "Starting"
        await successor.clock.advance(900)
        assert successor.reasons == ["CompactionResumed"]


@pytest.mark.parametrize(
    ("error", "reason"), [(None, "NoSpaceAlarm"), (NoDiskSpace("etcd is full"), "NoDiskSpace")]
)
async def test_the_condition_follows_a_rescue_before_the_next_round(error, reason) -> None:
    async with working() as world:
        await world.connect(**EVERY)
        await world.clock.advance(640)
        (compactor,) = world.compactors
        compactor.progress.nospace, compactor.progress.error = True, error
        for errors, expected in ((("alarm:NOSPACE",), reason), ((), "WonLast")):
            for cluster in world.dialled:
                cluster.changed = {"leader": 1, "errors": errors}
            await world.clock.advance(90)
            assert world.condition()["reason"] == expected


async def test_a_cluster_that_was_never_reached_stalls_as_well() -> None:
    """Tried again and again, and told after two intervals."""
    async with working() as world:
        world.lead_to = MemberUnreachable("10.0.0.1:2379: refused")
        await world.connect(**EVERY)
        assert world.condition()["reason"] == "MemberUnreachable"
        await world.clock.advance(600)
        assert world.reasons == []
        await world.clock.advance(60)
        assert world.reasons == ["CompactionStalled"]
        assert ": MemberUnreachable: 10.0.0.1:2379: refused" in world.events[0][1]
        world.lead_to = None
        await world.clock.advance(900)
        assert world.reasons == ["CompactionStalled", "CompactionResumed"]


@pytest.mark.parametrize(
    ("known", "status", "reason", "told"),
    [
        ({"advanced_at": None}, None, "Starting", "two intervals of 1m"),
        ({"nospace": True, "error": SpaceExceeded("full")}, True, "NoSpaceAlarm", "without it"),
        ({}, True, "Compacting", "every 1m"),
        ({"key_version": 1}, True, "WonLast", "won"),
        ({"key_version": 1, "key_revision": 9}, True, "OtherWonLast", "Another compactor"),
        ({"error": PermissionDenied("no")}, False, "PermissionDenied", "The etcd user maint lacks"),
    ],
)
def test_the_condition_says_how_it_stands(
    known: dict[str, Any], status: bool | None, reason: str, told: str
) -> None:
    clock = FakeClock(stepped=True)
    progress = Progress(clock, 60.0, **{"advanced_at": clock.now(), **known})
    condition = compacting_condition(progress, "maint")
    assert (condition.status, condition.reason) == (status, reason)
    assert told in condition.message
