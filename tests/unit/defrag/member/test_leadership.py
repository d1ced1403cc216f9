"""A transfer of leadership that meets a fault is tried again."""

from dataclasses import replace

import pytest

from etcdmaint.api.vocabulary import LeaderTransfer
from etcdmaint.defrag.cluster.write_load import WriteLoad
from etcdmaint.defrag.record import RunOutcome
from etcdmaint.errors import ConnectionLost, RPCTimeout
from etcdmaint.etcd.metrics import DurationHistogram
from etcdmaint.health.leadership.lease import Lease
from etcdmaint.health.leadership.lease_sample import LeaseSampler
from etcdmaint.health.leadership.leases import LeaseSample
from tests.unit.defrag.pretended import (
    PretendedClient,
    PretendedCluster,
    Process,
    World,
    now,
    timeless,
)
from tests.unit.health.observations import MIB, with_status

RESET, TIMEOUT, RETURNS = ConnectionLost("reset"), RPCTimeout("no answer"), None


class Scene:
    """Three members, of which m1 leads. Each of the `faults` meets one transfer."""

    def __init__(self):
        self.world = World([1.0, 1.0, 1.0])
        self.process = Process(self.world, "1")
        self.process.on_turn = self._on_turn
        self.faults, self.targets, self.in_place = [], [], False
        self.on_fault = lambda: None

    def _on_turn(self, turn):
        self.in_place |= turn.row.in_flight and turn.row.member_id == self.world.leader

    def run(self, *faults, **request):
        self.faults += faults
        return timeless(self.process.sweep(**request).run())


@pytest.fixture
def scene(monkeypatch):
    scene, move = Scene(), PretendedClient.move_leader

    async def move_leader(client, target, **how):
        scene.targets.append(target)
        if not scene.faults:
            await move(client, target, **how)
        elif fault := scene.faults.pop(0):
            scene.on_fault()
            raise fault
        else:
            scene.world.term += 2

    monkeypatch.setattr(PretendedClient, "move_leader", move_leader)
    return scene


@pytest.mark.parametrize(
    ("faults", "targets"),
    [([RESET], [2, 2]), ([RESET, RESET], [2, 2, 2]), ([TIMEOUT], [2, 3]), ([RETURNS], [2, 3])],
)
def test_two_faults_do_not_block_the_leader(scene, faults, targets):
    assert scene.run(*faults).state.defragmented == 3
    assert (scene.targets, scene.in_place) == (targets, False)
    assert [each for each in scene.process.events if "Leadership" in each] == [
        "LeadershipTransferred"
    ]


@pytest.mark.parametrize("fault", [RESET, TIMEOUT, RETURNS])
def test_after_three_the_leader_is_defragmented_in_place_with_one_warning(scene, fault):
    state = scene.run(*[fault] * 9).state
    assert (state.defragmented, len(scene.targets), scene.in_place) == (3, 3, True)
    assert scene.process.events.count("LeadershipTransferFailed") == 1
    assert "could not be moved" in state.row(1).message


def test_no_attempt_follows_while_a_member_is_down(scene):
    scene.on_fault = lambda: setattr(scene.world.members[3], "stopped", True)
    assert scene.run(RESET).ending is RunOutcome.FAILED
    assert (scene.targets, scene.world.members[1].asked) == ([2], 0)


def test_leadership_that_returns_while_the_intent_is_recorded_moves_again(scene):
    def returns(state):
        if state.in_flight and len(scene.targets) == 1:
            scene.world.leader, scene.world.term = 1, scene.world.term + 1
            scene.process.still_until = now() + 6

    record = scene.world.record
    scene.world.record = lambda state: (record(state), returns(state))
    assert scene.run().state.defragmented == 3
    assert (scene.targets, scene.in_place) == ([2, 3], False)


def test_a_policy_does_not_wait_for_the_keys_that_its_first_attempt_has_prolonged(
    scene, monkeypatch
):
    async def sample(*_):
        return LeaseSample(
            (Lease(ttl=3600, age=1, size=100),), seconds_since_transfer=1 if scene.targets else None
        )

    monkeypatch.setattr(LeaseSampler, "sample", sample)
    assert scene.run(RETURNS, created_by_policy=True).state.defragmented == 3
    assert (scene.targets, scene.in_place) == ([2, 3], False)
    assert [ttl for ttl, _ in scene.world.leases.values()].count(3603) == 1


@pytest.mark.parametrize(
    ("seconds", "leases", "stays"),
    [
        (4.0, [], True),
        (7.0, [], False),
        (0.5, [Lease(ttl=2, age=1, size=100)], False),
        (4.0, [Lease(ttl=15, age=1, size=100)], False),
        (4.0, [Lease(ttl=15, age=1, size=100, is_kubernetes=True)], True),
        (4.0, [Lease(ttl=60, age=1, size=100)], True),
        (0.5, None, False),
    ],
)
def test_auto_stays_for_a_short_block_only_if_no_lease_is_at_risk(
    scene, monkeypatch, seconds, leases, stays
):
    async def sample(*_):
        if leases is None:
            raise TIMEOUT
        return LeaseSample(tuple(leases))

    monkeypatch.setattr(LeaseSampler, "sample", sample)
    monkeypatch.setattr(LeaseSampler, "check_renewals", sample)
    for member in scene.world.members.values():
        member.takes = seconds
    assert scene.run(leader_transfer=LeaderTransfer.AUTO).state.defragmented == 3
    assert (scene.in_place, len(scene.targets)) == (stays, 1 - stays)


@pytest.mark.parametrize(
    ("asked", "lock_ttl", "expected"),
    [
        ({}, 600, "stays"),
        ({}, 5, "skipped"),
        ({"leader_transfer": LeaderTransfer.AUTO}, 5, "skipped"),
        ({"created_by_policy": True}, 600, "stays"),
        ({"leader_transfer": LeaderTransfer.ALWAYS}, 600, "moves"),
        ({"leader_transfer": LeaderTransfer.ALWAYS}, 5, "moves"),
        ({"leader_transfer": LeaderTransfer.ALWAYS, "created_by_policy": True}, 5, "skipped"),
    ],
)
def test_without_room_for_events_only_a_persons_always_moves_leadership(
    scene, monkeypatch, asked, lock_ttl, expected
):
    async def sample(*_):
        events = Lease(ttl=3600, age=1800, size=8000 * MIB, is_kubernetes=True)
        return LeaseSample((events, Lease(ttl=lock_ttl, age=1)))

    monkeypatch.setattr(LeaseSampler, "sample", sample)
    monkeypatch.setattr(LeaseSampler, "check_renewals", sample)
    result = scene.run(wait_limit_seconds=0.0, **asked)
    assert result.ending is RunOutcome.DONE
    assert result.state.defragmented == (2 if expected == "skipped" else 3)
    assert (scene.in_place, bool(scene.targets)) == (expected == "stays", expected == "moves")
    assert ("Keys may pile up" in result.state.message) == (expected == "moves")


def test_a_disk_that_is_slow_only_of_late_gets_no_leadership(scene, monkeypatch):
    metrics = PretendedCluster.metrics

    async def with_fsyncs(cluster, member_id, timeout):
        old, new = 10**7, int(5 * now())
        slow = new * (member_id == 2)
        buckets = ((0.001, old + new - slow), (0.128, old + new - slow), (0.256, old + new))
        fsyncs = DurationHistogram(old + new, (old + new) / 2000 + slow / 5, buckets)
        return replace(await metrics(cluster, member_id, timeout), wal_fsync=fsyncs)

    monkeypatch.setattr(PretendedCluster, "metrics", with_fsyncs)
    scene.run()
    assert scene.targets == [3]


def test_pages_that_expired_keys_have_just_freed_are_room_for_the_leaders_file():
    async def full_in(expired):
        process = Process(World([1.0]), "1")
        load = WriteLoad(process.dependencies())
        for file, free in (1700, 40), (1710, 40), (1720, 40), (1720, 40 + expired):
            sizes = {"db_size": file * MIB, "db_size_in_use": (file - free) * MIB}
            load.add_observation(with_status(1, **sizes, db_size_quota=2048 * MIB))
            await process.sleep(20 / 3)
        return load.seconds_until_file_full(process.target, 1)

    assert [timeless(full_in(each)) for each in (0, 600)] == pytest.approx([328, 928], rel=0.01)
