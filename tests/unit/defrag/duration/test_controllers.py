"""The controllers' deadline as a warning and as a limit, with a pretended etcd at 50 MB/s."""

import math
from dataclasses import replace

import pytest

from etcdmaint.api.vocabulary import LeaderTransfer
from etcdmaint.defrag.duration.turn_limit import PastTurn
from etcdmaint.defrag.member.stored_turns import TURNS_KEY, encode
from etcdmaint.etcd.target import ControllerDeadline
from etcdmaint.etcd.types import KeyValue
from etcdmaint.health.control_plane.probes import Probes
from tests.unit.compression import objects
from tests.unit.defrag.pretended import BEGINNING, Process, World, timeless

STACKED = Probes(liveness_probes=(), api_server=True)
K3S = ControllerDeadline(enforce=True)


def run(seconds, probes=STACKED, controllers=None, *, nospace=False, kept=(), keys=(), **request):
    world = World([1.0], nospace=nospace)
    world.members[1].in_use, world.members[1].db_size = seconds * 50_000_000, 2_000_000_000
    world.keys[TURNS_KEY] = KeyValue(TURNS_KEY, encode(kept), 1, 1, 1, 0)
    world.keys.update({key: KeyValue(key, objects.protobuf(), 1, 1, 1, 0) for key in keys})
    process = Process(world, "1", liveness=probes)
    process.target = replace(process.target, controllers=controllers)
    return timeless(process.sweep(**request).run()).state, process.events


@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize(
    ("seconds", "probes", "controllers", "warned"),
    [
        (9, STACKED, None, False),
        (10, STACKED, None, True),
        (10, Probes(), None, False),
        (10, Probes(), ControllerDeadline(), True),
        (20, STACKED, ControllerDeadline(30), False),
        (20, replace(STACKED, renew_deadline=math.inf), None, False),
    ],
)
def test_a_stacked_control_plane_is_warned_from_the_deadline_on(
    seconds, probes, controllers, warned, dry_run
):
    state, events = run(seconds, probes, controllers, dry_run=dry_run)
    assert state.reason == "Complete"
    assert ("leader election" in state.message) == (warned and dry_run)
    assert ("docs/how-to/keep-controllers-running.md" in state.message) == (warned and dry_run)
    assert ("ControllersMayRestart" in events) == (warned and not dry_run)


@pytest.mark.parametrize(
    ("keys", "warned"),
    [
        ([b"/registry/namespaces/default"], True),
        ([b"/registry/leases/kube-system/kube-scheduler"], True),
        ([b"/kubernetes.io/namespaces/default"], True),
        ([b"/tenant-a/events/shop/a", b"/tenant-b/namespaces/default"], True),
        ([b"/registry/events/shop/a"], False),
        ([b"/service/pg/leader"], False),
    ],
)
def test_an_external_etcd_of_kubernetes_is_warned_of_and_defragmented(keys, warned):
    state, events = run(30, Probes(), keys=keys)
    assert (state.defragmented, "ControllersMayRestart" in events) == (1, warned)
    assert "ControllersMayRestart" not in run(9, Probes(), keys=keys)[1]


def test_an_enforced_deadline_is_a_limit_unless_etcd_is_full_or_max_turn_is_set():
    assert run(6, controllers=K3S)[0].defragmented
    state, _ = run(7, controllers=K3S)
    assert (state.reason, state.defragmented) == ("TurnTooLong", 0)
    assert "spec.controlPlane.renewDeadline of the EtcdConnection allows 10s" in state.message
    for changes, warned in (({"nospace": True}, False), ({"max_turn": 60}, True)):
        state, events = run(20, controllers=K3S, **changes)
        assert (state.defragmented, "ControllersMayRestart" in events) == (1, warned)


@pytest.mark.parametrize(("nospace", "tried"), [(True, 1), (False, 0)])
def test_a_restart_at_the_deadline_does_not_block_a_rescue(nospace, tried):
    restart = PastTurn(member_id=1, size=10**9, seconds=12, finished_at=BEGINNING, restarted=True)
    assert run(20, Probes(), K3S, nospace=nospace, kept=[restart])[0].defragmented == tried


@pytest.mark.parametrize("tells", [True, False])
def test_a_leader_that_may_be_streaming_a_snapshot_hands_over(tells):
    process = Process(World([0.1, 0.1], tells=tells), "1")
    timeless(process.sweep(leader_transfer=LeaderTransfer.AUTO).run())
    assert ("LeadershipTransferred" in process.events) != tells


def test_a_dry_run_says_when_only_the_assumed_rate_keeps_the_deadline():
    def noted(seconds=3, probes=STACKED, dry_run=True, **more):
        return "disk is not measured" in run(seconds, probes, dry_run=dry_run, **more)[0].message

    state, _ = run(3, Probes(), keys=[b"/registry/namespaces/default"], dry_run=True)
    assert "below 15 MB/s" in state.message
    assert noted()
    assert not noted(1)
    assert not noted(dry_run=False)
    assert not noted(probes=Probes(), keys=[b"/service/pg/leader"])
    assert not noted(probes=replace(STACKED, renew_deadline=math.inf))
    assert not noted(kept=[PastTurn(member_id=1, size=10**9, seconds=12, finished_at=BEGINNING)])
