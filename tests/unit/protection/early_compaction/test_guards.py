"""What keeps protection from compacting early. The tests judge by the calls that reach a fake etcd."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.errors import PermissionDenied, RPCTimeout
from etcdmaint.etcd.local.disk import MeasuredDisk
from etcdmaint.health.backups import BackupState
from etcdmaint.health.consistency import MembersDiffer
from etcdmaint.health.room.fit import ValueSizes
from etcdmaint.protection.contents import ValueSizeCache
from etcdmaint.protection.early_compaction import prevention
from etcdmaint.protection.early_compaction.backend import BackendMetrics
from etcdmaint.protection.early_compaction.election import EarlyCompactor
from etcdmaint.protection.early_compaction.growth import Retention
from etcdmaint.protection.early_compaction.monitor import GrowthMonitor
from etcdmaint.protection.early_compaction.snapshots import SnapshotDetector
from etcdmaint.protection.raft_log_guard import RaftLogGuard
from etcdmaint.protection.readiness import AllowedActions
from tests.unit.defrag.pretended import MIB, QUOTA, Fault, now, timeless
from tests.unit.protection.protected import Protected

EARLY = AllowedActions(Retention(10, 5))


@pytest.fixture
def scene(monkeypatch):
    return Protected(monkeypatch)


def grow(scene, allowed=EARLY, pause=30):
    return timeless(scene.grow(allowed, pause))


def test_without_an_obstacle_it_compacts_once_the_last_compaction_has_ended(scene):
    scene.before("probe", lambda: setattr(scene, "compacts_until", now() + 1))
    assert grow(scene) == "Protected"
    assert scene.compactions == [scene.announced]


def test_it_does_not_compact_where_only_the_rescue_is_allowed(scene):
    assert grow(scene, AllowedActions(rescue=True)) == "Protected"
    assert scene.compactions == []


def test_a_paused_cluster_is_only_read(scene):
    scene.target = replace(scene.target, pause_message="by an annotation")
    assert grow(scene, replace(EARLY, rescue=True)) == "Paused"
    assert (scene.writes, scene.announced) == ([], None)


CHANGES = {
    "a stop": lambda scene: scene.ask_to_stop(),
    "NOSPACE": lambda scene: scene.world.set_nospace(True),
    "it is switched off": lambda scene: setattr(scene, "wanted", False),
    "members differ": lambda scene: setattr(scene.world.members[3], "lost_writes", 3),
    "there is room again": lambda scene: scene.use(0.1),
    "another client compacts": lambda scene: setattr(scene, "compacted", 500),
    "another client wins a round": lambda scene: scene.announce(scene.world.revision),
    # The second probe goes to m2.
    "the wait for the fullest member fails": lambda scene: scene.before(
        "probe", lambda: scene.world.strikes.update(probe=Fault.ANSWER_LOST)
    ),
}


@pytest.mark.parametrize("change", CHANGES)
def test_what_changes_after_the_decision_holds_the_compaction_back(scene, change):
    scene.before("probe", lambda: CHANGES[change](scene))
    grow(scene)
    assert (scene.writes, scene.compactions) == ([], [])


@pytest.mark.parametrize("member", [1, 3])
def test_history_stays_while_a_snapshot_keeps_the_pages_of_any_member(scene, member):
    scene.shown, scene.shown_by = {"snapshot_streams": 1}, (member,)
    grow(scene)
    assert scene.compactions == []


def test_it_compacts_without_metrics_too(scene):
    scene.world.tells = False
    assert grow(scene) == "Protected"
    assert scene.compactions == [scene.announced]


def test_metrics_that_could_miss_a_snapshot_make_a_smaller_step_and_no_wait(monkeypatch):
    def first_step(shown, tells=True):
        scene = Protected(monkeypatch)
        scene.shown, scene.world.tells = shown, tells
        scene.values = ValueSizes.from_size_counts([(MIB // 10, 14_000)])
        grow(scene)
        return scene.compactions[0]

    assert (
        first_step({}, tells=False) == first_step({"undercounts_grpc_calls": True}) < first_step({})
    )


def first_step(monkeypatch, values, **target):
    """Return the revisions of the first early compaction. The members' /metrics rule out a backup."""
    scene = Protected(monkeypatch)
    scene.values, scene.target = values, replace(scene.target, **target)
    grow(scene)
    return scene.compactions[0] - 1


def test_a_step_must_fit_the_disks_during_a_backup_and_the_quota_if_none_is_known(monkeypatch):
    values = ValueSizes.from_size_counts([(MIB // 16, 20_000)])
    monkeypatch.setattr(RaftLogGuard, "check_before_compaction", AsyncMock(return_value=None))
    monkeypatch.setattr(prevention, "keys_per_revision", lambda *_: 100)

    def step_on(*quotas):
        def measure(status):
            size = quotas[status.header.member_id - 1]
            return size and MeasuredDisk(int(size * QUOTA) - status.db_size, wal_bytes=0)

        return first_step(monkeypatch, values, measure_disk=measure, volume_size=None)

    assert step_on(9, 9, 0.9) < step_on(None, None, None) < step_on(9, 9, 1.1) < step_on(9, 9, 9)


def test_values_that_no_sample_has_shown_count_as_the_largest(monkeypatch):
    largest = first_step(monkeypatch, ValueSizes.from_size_counts([(3 * MIB // 2, 1000)]))
    assert first_step(monkeypatch, ValueSizes()) == largest
    monkeypatch.setattr(ValueSizeCache, "is_sampled", True)
    assert first_step(monkeypatch, ValueSizes()) > largest


def test_the_values_are_sampled_before_a_burst_also_without_the_rescue(scene, monkeypatch):
    monkeypatch.setattr(ValueSizeCache, "live_bytes", sample := AsyncMock(return_value=0))
    timeless(scene.step(EARLY))
    sample.assert_awaited_once()


def test_pages_that_were_just_freed_do_not_rule_out_a_backup_that_is_seen(monkeypatch):
    monkeypatch.setattr(SnapshotDetector, "_has_just_freed_pages", lambda *_: True)
    monkeypatch.setattr(
        GrowthMonitor,
        "seconds_until_full_in_snapshot",
        AsyncMock(return_value=0),
    )
    monkeypatch.setattr(prevention, "keys_per_revision", lambda *_: 100)
    values, steps = ValueSizes.from_size_counts([(MIB // 16, 20_000)]), []
    for answer in BackupState.YES, BackupState.UNKNOWN:
        monkeypatch.setattr(BackendMetrics, "backup_among", lambda *_, answer=answer: answer)
        steps.append(first_step(monkeypatch, values))
    assert steps[0] < steps[1]


def test_a_step_ends_before_a_deletion_whose_copies_do_not_fit(scene):
    scene.compacted, scene.bulk_at = 2, 20
    scene.values = ValueSizes.from_size_counts([(MIB, 1400)])
    grow(scene, pause=300)
    assert 2 < scene.compacted < scene.bulk_at


@pytest.mark.parametrize(("size", "fits"), [(1000, True), (MIB, False)])
def test_a_regular_compaction_is_left_out_if_its_copies_do_not_fit(scene, size, fits):
    async def main():
        scene.use(0.9)
        scene.values = ValueSizes.from_size_counts([(size, 1800 * MIB // size)])
        await scene.step(AllowedActions())
        return await scene.protector.has_room_to_compact(await scene.connect(), scene.target)

    assert timeless(main()) is fits


@pytest.mark.parametrize("allowed", [EARLY, AllowedActions(rescue=True)])
def test_a_user_without_the_role_root_is_refused_ahead_of_time(scene, allowed):
    scene.root = False
    assert (timeless(scene.step(allowed)), scene.compactions) == ("PermissionDenied", [])
    assert not (allowed.rescue and scene.writes)


def hold_round(scene, revision, version=0):
    async def main():
        cluster, compactor = await scene.connect(), EarlyCompactor(scene, 5)
        return await compactor.start_compaction(cluster, cluster.client(1), revision, (), version)

    return timeless(main())


def test_a_round_needs_the_store_that_it_was_planned_for(scene):
    assert not hold_round(scene, scene.world.revision + 5)
    assert not hold_round(scene, 5, version=1)
    scene.world.members[3].lost_writes = 3
    with pytest.raises(MembersDiffer):
        hold_round(scene, 5)
    assert (scene.compactions, scene.announced) == ([], None)


def test_the_announced_revision_never_goes_back(scene):
    scene.announce(8)
    assert hold_round(scene, 5, version=1)
    assert (scene.compacted, scene.announced) == (5, 8)


def test_a_user_who_may_not_compact_does_not_win_the_round(scene):
    scene.root = False
    with pytest.raises(PermissionDenied):
        hold_round(scene, 5)
    assert scene.announced is None


def test_a_round_that_fails_is_not_taken_for_a_lost_one(scene):
    scene.world.strikes["election"] = Fault.REQUEST_LOST
    with pytest.raises(RPCTimeout):
        hold_round(scene, 5)
