"""Why early compaction holds back. No etcd is asked."""

from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.etcd.host import Host, HostCapacity
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.backups import BackupState
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.protection.early_compaction.backend import BackendMetrics
from etcdmaint.protection.early_compaction.growth import Retention
from etcdmaint.protection.early_compaction.prevention import EarlyCompactionDriver
from etcdmaint.protection.early_compaction.room import disk_bytes_beyond_quota
from etcdmaint.protection.early_compaction.snapshots import CompactionStart
from etcdmaint.protection.raft_log_guard import RaftLogGuard
from etcdmaint.protection.sample import Sample
from etcdmaint.protection.sampler import ClusterSampler
from tests.unit.protection.early_compaction.planning import QUOTA, status
from tests.unit.protection.parts import TARGET


def prevention_of(deps, **sampled):
    sampler = ClusterSampler(deps.clock)
    sampler.latest = Sample(**sampled)
    return EarlyCompactionDriver(deps, sampler, RaftLogGuard(deps.clock, sampler))


def dependencies():
    return Mock(clock=Mock(monotonic=lambda: 0.0), timing=Mock(rpc_timeout=60))


async def test_a_reason_is_logged_once_until_the_quota_is_far_away_again():
    deps = Mock()
    prevention = prevention_of(deps)
    logged = []
    for at, share in enumerate((0.5, 0.85, 0.85, 0.85, 0.5, 0.85)):
        prevention.growth.add(at, status(7, share * QUOTA), QUOTA)
        assert await prevention.compact(Mock(), Mock(), Retention(75, 10), Mock()) is None
        logged.append(deps.recorder.event.call_count)
    assert logged == [0, 1, 1, 1, 1, 2]
    assert "older than what must be kept" in deps.recorder.event.call_args.args[2]


@pytest.mark.parametrize(
    ("history", "versions", "share", "little"),
    [(0.02, [1], 1, True), (0.3, [1], 1, False), (0.02, [5], 0, False), (0.02, [1, 2], 0.5, False)],
)
async def test_only_new_objects_beside_little_history_forbid_a_risk(
    monkeypatch, history, versions, share, little
):
    keys = [b"/registry/secrets/a/%d" % number for number in range(9)]
    written = [KeyValue(key, b"x" * 9000, version, 1, 1, 0) for key in keys for version in versions]
    monkeypatch.setattr(
        "etcdmaint.protection.early_compaction.new_objects.read_changes",
        AsyncMock(return_value=(written, 9)),
    )
    sizes = MemberSizes(QUOTA * 85 // 100, QUOTA * 85 // 100, QUOTA)
    prevention = prevention_of(dependencies(), sizes={0: sizes})
    prevention.monitor.history_bytes = history * QUOTA
    await prevention._new_objects.measure(Mock(), Mock(kubernetes_prefix="/registry"))
    assert prevention.growth.new_object_share == pytest.approx(share, abs=0.02)
    assert prevention._new_objects.is_mostly_new_objects is little


async def test_small_writes_after_a_flood_allow_no_risk_until_they_are_worth_it(monkeypatch):
    monkeypatch.setattr(
        "etcdmaint.protection.early_compaction.new_objects.read_changes",
        AsyncMock(side_effect=TimeoutError),
    )
    sizes = MemberSizes(QUOTA * 85 // 100, QUOTA * 85 // 100, QUOTA)
    prevention, little = prevention_of(dependencies(), sizes={0: sizes}), []
    prevention.monitor.history_bytes = 0.02 * QUOTA
    prevention.growth.add(0, status(1, 0.5 * QUOTA), QUOTA)
    for at, used, new_share in ((10, 0.85, 1.0), (11, 0.86, 0.0), (12, 0.93, 0.0)):
        prevention.growth.add(at, status(at, used * QUOTA), QUOTA)
        prevention.monitor.head_revision, prevention.growth.new_object_share = at, new_share
        await prevention._new_objects.measure(Mock(), Mock())
        little.append(prevention._new_objects.is_mostly_new_objects)
    assert little == [True, True, False]


@pytest.mark.parametrize(
    ("left", "age", "holds"), [(0.005, 60, False), (0.02, 60, True), (0.02, 700, False)]
)
def test_without_metrics_pages_that_a_compaction_has_not_freed_count_as_held(left, age, holds):
    in_use = int((0.5 + left) * QUOTA)
    prevention = prevention_of(dependencies(), sizes={1: MemberSizes(QUOTA, in_use, QUOTA)})
    prevention.monitor.snapshots.last_compaction = CompactionStart(-age, 0.5 * QUOTA)
    assert prevention.monitor.snapshots.pins_pages_of(prevention.monitor.sampler.latest, 1) is holds


@pytest.mark.parametrize(
    ("page", "left", "holds"),
    [
        (MemberMetrics(snapshot_streams=0), 0.02, False),
        (MemberMetrics(undercounts_grpc_calls=True), 0.005, False),
        (MemberMetrics(undercounts_grpc_calls=True), 0.02, True),
        (MemberMetrics(undercounts_grpc_calls=True, snapshot_streams=1), 0.0, True),
    ],
)
async def test_pages_that_were_not_freed_count_only_where_metrics_leave_a_snapshot_unknown(
    page, left, holds
):
    in_use = int((0.5 + left) * QUOTA)
    prevention = prevention_of(dependencies(), sizes={1: MemberSizes(QUOTA, in_use, QUOTA)})
    prevention.monitor.snapshots.last_compaction = CompactionStart(-60, 0.5 * QUOTA)
    await prevention.monitor.metrics.read(Mock(metrics=AsyncMock(return_value=page)), [1])
    assert prevention.monitor.snapshots.pins_pages_of(prevention.monitor.sampler.latest, 1) is holds


@pytest.mark.parametrize(
    ("other", "age", "has_freed"),
    [(0.48, 2, True), (0.495, 2, False), (0.501, 2, False), (0.48, 60, False)],
)
def test_a_compaction_rules_out_a_snapshot_if_it_has_just_freed_pages_of_every_member(
    other, age, has_freed
):
    sizes = {n: MemberSizes(QUOTA, int(s * QUOTA), QUOTA) for n, s in enumerate((0.48, other))}
    prevention = prevention_of(dependencies(), sizes=sizes)
    prevention.monitor.snapshots.last_compaction = CompactionStart(-age, 0.5 * QUOTA)
    assert prevention.monitor.snapshots._has_just_freed_pages(Sample(sizes=sizes)) is has_freed


@pytest.mark.parametrize(
    ("before", "now", "answer"),
    [([], [], BackupState.UNKNOWN), ([1], [1], BackupState.NO), ([1, 2], [1], BackupState.UNKNOWN)],
    ids=["no page", "only the host's own", "a lost page"],
)
async def test_only_members_that_have_shown_a_page_size_the_steps(before, now, answer):
    clock = Mock()
    backends = BackendMetrics(clock, ClusterSampler(clock))
    for at, shown in (0, before), (60, now):
        clock.monotonic.return_value = at
        pages = [MemberMetrics() if each in shown else None for each in (1, 2)]
        await backends.read(Mock(metrics=AsyncMock(side_effect=pages)), [1, 2])
    assert backends.backup_among([1, 2]) is answer


def test_the_disk_of_a_member_that_does_not_answer_limits_the_copies():
    def beyond_quota(*volumes):
        members = tuple(Mock(id=n) for n in range(1, len(volumes) + 1))
        hosts = {
            n: Host(volume=HostCapacity(v * QUOTA, SizeSource.POD))
            for n, v in enumerate(volumes, 1)
        }
        prevention = prevention_of(
            dependencies(),
            target=replace(TARGET, volume_size=None, hosts=hosts),
            sizes={1: MemberSizes(QUOTA // 2, QUOTA // 2, QUOTA)},
            observation=ClusterStatus(members=members, statuses={1: status(7, QUOTA // 2)}),
            fullest_id=1,
        )
        return disk_bytes_beyond_quota(prevention.monitor)

    assert beyond_quota(8, 2) == beyond_quota(2) < beyond_quota(8, 8) == beyond_quota(8)
