"""What Protected and /metrics say of the room for more raft log. The etcd is a fake, with a quota of 100Mi."""

import math
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.conditions import Condition
from etcdmaint.defrag.locking.tickets import Tickets
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.raft_log import RaftLog, RaftLogCounters
from etcdmaint.observability import metrics
from etcdmaint.observability.protection import show_protection
from etcdmaint.protection import overload_finder, raft_log_guard
from etcdmaint.protection.entry_sizes.past_writes import PastWrites
from etcdmaint.protection.readiness import AllowedActions
from tests.unit.clock import FakeClock
from tests.unit.protection.parts import GIB, TARGET, cluster_of, rescuer, using

MIB = 1 << 20
ON = "Early compaction is off. The rescue is on."


class Host:
    """One member, which may use half of its 4Gi of memory. A byte of log takes 2.5 of those."""

    def __init__(self, monkeypatch, **sizes):
        self.clock = FakeClock(stepped=True)
        self.protector, _ = rescuer(monkeypatch, self.clock, live=MIB)
        self.target = replace(TARGET, **{"memory_size": 4 * GIB} | sizes)
        past = PastWrites(latest_bytes_per_revision=MIB, uncompacted_revisions=100)
        monkeypatch.setattr(overload_finder, "read_past_writes", AsyncMock(return_value=past))
        monkeypatch.setattr(raft_log_guard, "read_tickets", AsyncMock(return_value=Tickets()))
        monkeypatch.setattr(raft_log_guard, "_record_hold_if_still_full", AsyncMock())
        monkeypatch.setattr(raft_log_guard.LiveDataMeter, "estimate", AsyncMock(return_value=MIB))
        monkeypatch.setattr(raft_log_guard.LiveDataMeter, "measure", AsyncMock(return_value=MIB))

    async def step(self, heap, *, full=False, snapshots=1, started=1.0, after=60):
        """Return the condition after so many seconds. `heap` is in MiB, or None without /metrics."""
        await self.clock.advance(after)
        errors = ("memberID:1 alarm:NOSPACE ",) if full else ()
        member = using(100 if full else 10, errors=errors, version="3.6.5")
        cluster = cluster_of(replace(member, header=replace(member.header, revision=1000)))
        cluster.metrics.return_value = heap and MemberMetrics(
            keys=1,
            heap_goal_bytes=heap * MIB,
            raft_log=RaftLog(*3 * [heap * MIB // 2]),
            raft_log_counters=RaftLogCounters(snapshots=snapshots, process_start_unix_time=started),
        )
        await self.protector.step(cluster, self.target, AllowedActions(rescue=True))
        return self.protector.condition


@pytest.mark.parametrize(
    ("heap", "room", "said"),
    [
        (48, 800, ""),
        (1548, 200, ""),
        (1648, 160, "room for 128Mi more of raft log"),
        (2100, 0, "no room for more raft log"),
    ],
)
async def test_the_room_is_named_if_it_is_too_small_for_a_burst_and_its_rescue(
    monkeypatch, heap, room, said
):
    host = Host(monkeypatch)
    limit = f" The hosts have {said}, so a burst of large values can suspend protection."
    assert await host.step(heap) == Condition(True, "Protected", ON + (limit if said else ""))
    metrics.PROTECTION_LOG_ROOM.samples.clear()
    show_protection(host.protector, host.protector.condition, "a", "etcd", "EtcdConnection")
    assert [each.value for each in metrics.PROTECTION_LOG_ROOM.samples] == [room * MIB]


@pytest.mark.parametrize(
    ("heap", "sizes", "room"),
    [
        (48, {"memory_size": 64 * GIB}, math.inf),
        (48, {"memory_size": None}, None),
        (None, {}, None),
    ],
)
async def test_the_room_can_be_unlimited_or_unknown(monkeypatch, heap, sizes, room):
    host = Host(monkeypatch, **sizes)
    assert "raft log" not in (await host.step(heap)).message
    assert host.protector.log_room_bytes == room


async def test_the_room_follows_the_log_if_nothing_else_reads_the_metrics(monkeypatch):
    host = Host(monkeypatch)
    await host.step(48)
    monkeypatch.setattr("etcdmaint.protection.rescue.obstacles._CACHE_SECONDS", math.inf)
    await host.step(1648, after=301)
    assert host.protector.log_room_bytes == 160 * MIB


@pytest.mark.parametrize(
    ("later", "reason"),
    [
        ({"heap": 2000}, "LongRaftLog"),
        ({"heap": 2000, "started": 2.0, "snapshots": 0}, "LongRaftLog"),
        ({"heap": 2000, "started": 2.0, "snapshots": 1}, "Protected"),
        ({"heap": 2000, "snapshots": 2}, "Protected"),
        ({"heap": 48}, "Protected"),
    ],
)
async def test_after_a_hold_it_is_not_protected_until_the_log_has_shrunk(
    monkeypatch, later, reason
):
    host = Host(monkeypatch)
    await host.step(48)
    assert (await host.step(2000, full=True)).reason == "LogFillsMemory"
    rescued_by_hand = await host.step(2000, after=1)
    assert (rescued_by_hand.status, rescued_by_hand.reason) == (False, "LongRaftLog")
    assert "room for 16Mi more of raft log" in rescued_by_hand.message
    assert (await host.step(**later)).reason == reason
