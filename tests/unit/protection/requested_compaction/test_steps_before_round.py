"""What happens between the steps of `compact`, on a fake.

tests/etcd/compaction/test_compact_in_steps.py has real etcd.
"""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.cli.compaction.compacting import compact_by_election, rehearse_round
from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.errors import ClusterNotHealthy, MemberUnreachable, PermissionDenied, RPCTimeout
from etcdmaint.etcd.local.disk import MeasuredDisk
from etcdmaint.health.consistency import MembersDiffer
from etcdmaint.protection.requested_compaction.meter import CompactionMeter
from etcdmaint.protection.requested_compaction.stepping import compact_until_now
from etcdmaint.storage.room.value_sizes import ValueSizeSampler
from tests.unit.compaction.situations import FILLS, INTERVAL, SMALL, STATES, Stage
from tests.unit.defrag.pretended import MIB, QUOTA, Fault, timeless


@pytest.fixture
def stage(monkeypatch):
    return Stage(monkeypatch, STATES["tight quota"])


@pytest.fixture
def said(capsys):
    return lambda: " ".join(capsys.readouterr().err.split())


def compact(stage):
    async def main():
        await stage.grow()
        return await compact_by_election(stage.connection, INTERVAL)

    return timeless(main())


def after_two_steps(stage, change):
    stage.before("probe", change, when=lambda: len(stage.compactions) == 2)


def disk_that_holds_the_quota(status):
    return MeasuredDisk(1024 * MIB) if status.header.member_id == 2 else None


def never_ends(monkeypatch, change):
    async def scan(*_):
        change()
        await asyncio.sleep(3600)
        raise AssertionError("the scan was waited for")

    monkeypatch.setattr(CompactionMeter, "read_neighbor_values", scan)


def test_where_the_whole_fits_nothing_but_the_round_is_sent_before_it(monkeypatch):
    stage = Stage(monkeypatch, STATES["room"])
    compact(stage)
    assert stage.writes[0] == "compact"
    assert "probe" not in stage.world.awaited[: stage.world.awaited.index("election")]


@pytest.mark.parametrize("command", [compact_by_election, rehearse_round])
@pytest.mark.parametrize("state", ["NOSPACE", "room"])
def test_on_a_full_etcd_it_names_the_rescue_first(monkeypatch, said, command, state):
    stage = Stage(monkeypatch, STATES[state])

    async def main():
        await stage.grow()
        return await command(stage.connection, INTERVAL)

    assert timeless(main()).exit_code == 0
    note = (
        "etcdmaint: etcd is full: NOSPACE is armed. A compaction alone does not let it take writes again. "
        "For that, run `etcdmaint rescue --profile=k3s`"
    )
    assert said().startswith(note) is (state == "NOSPACE")


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(lambda stage: stage.announce(0), id="an API server's first round"),
        pytest.param(lambda stage: stage.announce(stage.compacted), id="a later round"),
        pytest.param(lambda stage: stage.world.keys.pop(COMPACT_REV_KEY), id="a deleted key"),
    ],
)
def test_a_change_of_the_key_does_not_end_the_steps(stage, change):
    stage.announce(0)
    after_two_steps(stage, lambda: change(stage))
    result = compact(stage)
    assert (result.exit_code, result.reason) == (0, "lost")
    assert result.revision == stage.compacted == stage.goal


def test_a_round_during_the_scan_before_the_first_step_does_not_end_the_steps(stage, monkeypatch):
    async def scan(*_):
        stage.announce(0)
        return stage.values

    monkeypatch.setattr(CompactionMeter, "read_neighbor_values", scan)
    assert (compact(stage).reason, stage.compacted) == ("lost", stage.goal)


def test_the_last_step_does_not_take_the_key_back_behind_another_compactor(stage):
    def compact_further():
        stage.announce(stage.goal + 1)
        stage.compacted = stage.goal + 1

    after_two_steps(stage, compact_further)
    result = compact(stage)
    assert (result.exit_code, result.reason, result.revision) == (
        0,
        "already_compacted",
        stage.goal,
    )
    assert stage.compacted == stage.announced == stage.goal + 1


@pytest.mark.parametrize("state", ["room", "tight quota"])
@pytest.mark.parametrize("ahead", [-50, 1], ids=["an API server's round", "a mirror's key"])
def test_it_compacts_to_its_revision_and_no_further_whoever_wins(monkeypatch, state, ahead):
    stage = Stage(monkeypatch, STATES[state])
    stage.before("election", lambda: stage.announce(stage.goal + ahead))
    result = compact(stage)
    assert (result.exit_code, result.reason) == (0, "lost")
    assert result.message == f"Compacted to revision {stage.goal}."
    assert result.revision == stage.compacted == stage.goal
    assert stage.announced == stage.goal + ahead


def test_a_restore_ends_the_steps(stage):
    after_two_steps(stage, lambda: setattr(stage.world, "revision", stage.goal - 100))
    result = compact(stage)
    assert (result.exit_code, result.reason, result.revision) == (1, "restored", 0)
    assert len(stage.compactions) == 2


def test_the_key_of_a_restored_etcd_is_left_as_it_is(stage):
    def restore():
        stage.world.revision = stage.goal - 100
        stage.announce(5)

    after_two_steps(stage, restore)
    assert (compact(stage).reason, stage.announced) == ("restored", 5)


def test_a_compaction_without_the_election_ends_the_steps(stage):
    after_two_steps(stage, lambda: setattr(stage, "compacted", stage.goal))
    result = compact(stage)
    assert (result.exit_code, result.reason) == (0, "already_compacted")


def test_under_nospace_the_rest_is_compacted_at_once(stage):
    after_two_steps(stage, lambda: stage.world.set_nospace(True))
    assert (compact(stage).reason, stage.compactions[2:]) == ("raw", [stage.goal])


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda stage: stage.turn_unhealthy(), "no page is freed while a snapshot is read"),
        (lambda stage: stage.use(0.87), "etcd fills too fast for steps"),
    ],
)
def test_the_rest_is_refused_once_its_room_is_taken(stage, change, reason):
    after_two_steps(stage, lambda: change(stage))
    result = compact(stage)
    assert result.exit_code
    assert (result.revision, len(stage.compactions)) == (stage.compacted, 2)
    assert f"nothing more was compacted: a compaction {FILLS}, because {reason}" in result.message


def test_an_alarm_between_the_steps_does_not_let_the_rest_fill_a_disk(stage):
    stage.target = replace(stage.target, measure_disk=disk_that_holds_the_quota)
    after_two_steps(stage, lambda: stage.world.set_nospace(True))
    assert (compact(stage).reason, len(stage.compactions)) == ("NoDiskSpace", 2)


def test_an_alarm_between_the_steps_of_a_purge_does_not_either(stage):
    stage.target = replace(stage.target, measure_disk=disk_that_holds_the_quota)
    after_two_steps(stage, lambda: stage.world.set_nospace(True))

    async def main():
        await stage.grow()
        await compact_until_now(stage.connection, INTERVAL)

    with pytest.raises(ClusterNotHealthy, match="A full disk stops the member"):
        timeless(main())
    assert len(stage.compactions) == 2


def test_large_values_that_lie_apart_from_the_history_need_no_room_on_the_disk(monkeypatch):
    stage = Stage(monkeypatch, STATES["tight disk"])
    monkeypatch.setattr(CompactionMeter, "read_neighbor_values", AsyncMock(return_value=SMALL))
    assert compact(stage).reason == "raw"


def with_free_disk(monkeypatch, situation, free):
    """The file takes 82 % of its quota, and the disk of one member fills before the rest."""
    stage = Stage(monkeypatch, STATES[situation])
    stage.target = replace(
        stage.target,
        measure_disk=lambda status: MeasuredDisk(free) if status.header.member_id == 2 else None,
    )
    return stage


@pytest.mark.parametrize("situation", ["tight quota", "unknown quota"])
def test_a_disk_without_room_for_one_compaction_gets_steps(monkeypatch, said, situation):
    stage = with_free_disk(monkeypatch, situation, 100 * MIB)
    assert (compact(stage).reason, stage.sent) == ("won", ("steps", 1))
    assert "to stay within the disk" in said()


def test_a_disk_without_room_for_a_step_is_not_sent_to_a_rescue(monkeypatch):
    stage = with_free_disk(monkeypatch, "tight quota", 2 * MIB)
    result = compact(stage)
    assert (result.exit_code, result.reason, stage.writes) == (1, "NoDiskSpace", [])
    assert ("enlarge the volume" in result.message, "rescue" in result.message) == (True, False)


def test_a_disk_is_not_trusted_to_a_sample_that_has_missed_the_large_values(monkeypatch):
    stage = with_free_disk(monkeypatch, "tight quota", 100 * MIB)
    monkeypatch.setattr(ValueSizeSampler, "read", AsyncMock(return_value=SMALL))
    assert (compact(stage).reason, stage.sent) == ("won", ("steps", 1))


def test_a_compaction_that_leaves_a_file_at_its_quota_is_no_success(monkeypatch):
    stage = Stage(monkeypatch, STATES["room"])
    stage.before("election", lambda: stage.shown.update(quota=QUOTA, db_size=QUOTA))
    result = compact(stage)
    assert (result.exit_code, result.reason, result.revision) == (1, "QuotaReached", stage.goal)
    assert "`etcdmaint defrag --all --profile=k3s`" in result.message


def test_a_refusal_comes_before_the_wait(monkeypatch, said):
    assert compact(Stage(monkeypatch, STATES["no step fits"])).reason == "NoRoom"
    assert "waiting" not in said()


def test_slow_writers_do_not_end_the_steps(stage, said):
    after_two_steps(stage, lambda: stage.use(0.85))
    assert compact(stage).reason == "won"
    assert "warning" not in said()


def test_a_scan_is_given_up_if_writers_fill_etcd(stage, monkeypatch):
    never_ends(monkeypatch, lambda: stage.use(0.87))
    assert "too fast for steps" in compact(stage).message
    assert not stage.compactions


def test_the_steps_do_not_wait_for_the_lock_of_a_defragmentation(stage, monkeypatch):
    never_ends(monkeypatch, stage.lose_lock)
    assert (compact(stage).reason, stage.sent) == ("won", ("steps", 1))


def test_the_steps_go_on_if_the_store_cannot_be_scanned(stage, said, monkeypatch):
    scan = AsyncMock(side_effect=MemberUnreachable("the seed is down"))
    monkeypatch.setattr(CompactionMeter, "read_neighbor_values", scan)
    assert (compact(stage).reason, stage.sent, scan.called) == ("won", ("steps", 1), True)
    assert "warning" not in said()


def test_a_lost_step_is_sent_again(stage, said):
    after_two_steps(stage, lambda: stage.world.strikes.update(compact=Fault.REQUEST_LOST))
    assert (compact(stage).reason, stage.sent) == ("won", ("steps", 1))
    assert "warning" not in said()


def test_members_that_differ_after_a_fault_are_not_compacted_further(stage):
    def change():
        stage.world.strikes["probe"] = Fault.ANSWER_LOST
        stage.world.members[3].lost_writes = 3

    after_two_steps(stage, change)
    with pytest.raises(MembersDiffer):
        compact(stage)
    assert (len(stage.compactions), stage.announced) == (2, None)


@pytest.mark.parametrize("error", [RPCTimeout("late"), PermissionDenied("no role")])
def test_values_that_cannot_be_sampled_are_not_taken_to_fit(stage, monkeypatch, error):
    async def sample(*_):
        raise error

    monkeypatch.setattr(ValueSizeSampler, "read", sample)
    result = compact(stage)
    assert (result.reason, stage.writes) == ("NoRoom", [])
    assert f"cannot be measured: {error}" in result.message
