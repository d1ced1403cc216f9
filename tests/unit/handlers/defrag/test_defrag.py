"""When an EtcdDefrag is carried out, and when the object may go."""

from typing import Any

import pytest

from etcdmaint.api.names import FINALIZER
from etcdmaint.api.vocabulary import RunPhase
from etcdmaint.errors import KubeError
from etcdmaint.handlers.defrag import controller as handler
from etcdmaint.kube.client import Rejected
from etcdmaint.kube.resources import ObjectRef
from tests.unit.clock import settle
from tests.unit.handlers.defrags import House, Json, Runner

IN_FLIGHT = {"name": "m1", "memberID": "1", "outcome": "Pending", "reason": "InFlight"}


@pytest.fixture(autouse=True)
def _sweep(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(handler, "Runner", Runner)


async def test_a_run_has_the_finalizer_only_while_it_is_carried_out() -> None:
    """Another client's finalizer is left alone."""
    house = House()
    house.put("now", "Pending", finalizers=["example.com/other"])
    async with house.running():
        assert house.told == ["run now"]
        assert house.finalizers("now") == ["example.com/other", FINALIZER]
        house.over.set()
        await settle()
        assert house.told == ["run now", "end now"]
        assert house.finalizers("now") == ["example.com/other"]


@pytest.mark.parametrize("of_policy", [False, True])
async def test_every_run_is_unattended_and_only_that_of_a_policy_waits_for_room(
    monkeypatch: pytest.MonkeyPatch, of_policy: bool
) -> None:
    """An unattended run leaves the last tickets of a full etcd to a person."""
    requests = []

    def sweep(deps: Any, **_: object) -> Runner:
        requests.append(deps.request)
        return Runner(deps)

    monkeypatch.setattr(handler, "Runner", sweep)
    policy = {
        "apiVersion": "etcd-operator.cozystack.io/v1alpha2",
        "kind": "EtcdDefragPolicy",
        "name": "nightly",
        "uid": "uid-nightly",
        "controller": True,
    }
    house = House()
    house.put("now", "Pending", ownerReferences=[policy] if of_policy else [])
    house.over.set()
    async with house.running():
        await settle()
    assert [(each.unattended, each.created_by_policy) for each in requests] == [(True, of_policy)]


async def test_a_process_that_has_lost_its_lease_adds_no_finalizer() -> None:
    """The next leader may have finished the run, or may be uninstalled by now."""
    house = House(leads_until=0.0)
    house.put("now", "Pending")
    async with house.running():
        assert house.finalizers("now") == []
        assert house.told == []


async def test_a_finished_run_loses_the_finalizer_that_an_earlier_operator_left() -> None:
    house = House()
    house.put("old", "Failed", finalizers=[FINALIZER])
    async with house.running():
        assert house.finalizers("old") == []
        assert house.told == []


async def test_a_deleted_run_is_asked_to_stop_and_goes_at_once_where_no_member_is_at_stake() -> (
    None
):
    house = House()
    house.put("now", "Pending")
    async with house.running():
        await house.delete("now")
        await settle()
        assert house.told == ["run now", "end now"]
        assert house.names == set()


@pytest.mark.parametrize(
    ("row", "at_stake"),
    [
        (IN_FLIGHT, True),
        ({"name": "m1", "outcome": "Pending", "reason": ""}, False),
        ({"name": "m1", "outcome": "Defragmented", "reason": "All"}, False),
    ],
)
async def test_a_run_deleted_while_no_operator_ran_stays_only_while_a_member_is_at_stake(
    row: Json, at_stake: bool
) -> None:
    house = House()
    deleted = {"deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": [FINALIZER]}
    house.put("now", "Running", members=[row], **deleted)
    async with house.running():
        assert house.told == (["run now"] if at_stake else [])
        assert house.names == ({"now"} if at_stake else set())
        house.idle.set()
        await house.clock.advance(10)
        assert house.names == set()


async def test_a_deleted_run_that_a_process_leaves_behind_is_another_one_to_let_go() -> None:
    """This one ends, and a member may be in flight."""
    house = House()
    deleted = {"deletionTimestamp": "2026-01-01T00:00:00Z", "finalizers": [FINALIZER]}
    house.put("now", "Running", members=[IN_FLIGHT], **deleted)
    async with house.running():
        assert not await house.controller.drain(0.01)
        await house.clock.advance(3600)
        assert house.told == ["run now"]
        assert house.names == {"now"}
        house.idle.set()
        assert await house.controller.drain(60)


async def test_nothing_is_begun_once_the_process_ends() -> None:
    house = House()
    async with house.running():
        assert await house.controller.drain(0.0)
        house.controller.on_update(house.put("late", "Pending"))
        await house.clock.advance(60)
        assert house.told == []


async def test_a_run_that_meets_a_fault_of_ours_is_tried_again(
    caplog: pytest.LogCaptureFixture,
) -> None:
    house = House()
    house.errors = [ZeroDivisionError(), KubeError("away")]
    house.put("now", "Pending")
    async with house.running():
        await house.clock.advance(10)
        assert house.told == ["run now"] * 3
        assert "a fault" in caplog.text


async def test_a_spec_that_cannot_be_read_ends_the_run_and_names_the_field() -> None:
    house = House()
    house.put("now", "Pending", spec={"clusterRef": {"name": "etcd"}, "rule": 7})
    async with house.running():
        assert (house.phases, house.told) == ([RunPhase.FAILED], [])
        assert "InvalidSpec: spec.rule" in house.events[0]


async def test_a_run_whose_object_is_gone_by_force_is_not_cut_off() -> None:
    """A member may be in flight; the run is asked to stop, and ends after it."""
    house = House()
    house.put("now", "Running")
    async with house.running():
        house.api.objects.clear()
        house.controller.on_delete("uid-now")
        await settle()
        assert house.told == ["run now", "end now"]
        assert house.phases == []


async def test_a_finished_run_goes_when_its_time_to_live_is_over() -> None:
    """By what it says, not by having seen it finish. Nothing else ever goes."""
    house = House()
    house.put("now", "Complete", ttl=0)
    house.put("soon", "Failed", ttl=30)
    house.put("kept", "Complete")
    house.put("odd", "Complete", ttl="soon")
    house.put("negative", "Complete", ttl=-1)
    house.put("running", "Running", ttl=0)
    async with house.running():
        kept = {"kept", "odd", "negative", "running"}
        assert house.names == {"soon", *kept}
        await house.clock.advance(29)
        assert house.names == {"soon", *kept}
        await house.clock.advance(2)
        assert house.names == kept


async def test_one_run_that_may_not_be_deleted_keeps_no_other_from_it() -> None:
    house = House()
    for name in ("a", "b", "c"):
        house.put(name, "Complete", ttl=0)
    delete = house.api.delete

    async def guarded(ref: ObjectRef, **given: Any) -> None:
        if ref.name == "a":
            raise Rejected("an admission webhook says no")
        await delete(ref, **given)

    house.api.delete = guarded  # replaced for this test
    async with house.running():
        assert house.names == {"a"}


async def test_who_may_not_act_deletes_nothing() -> None:
    house = House(leads_until=0.0)
    house.put("old", "Complete", ttl=0)
    async with house.running():
        await house.clock.advance(60)
        assert house.names == {"old"}


async def test_a_stale_list_turns_no_finished_run_back() -> None:
    house = House()
    running = house.put("now", "Running")
    house.over.set()
    async with house.running():
        house.controller.on_update(running)
        await settle()
        assert house.phases == [RunPhase.COMPLETE]
        assert house.told == ["run now", "end now"]


THEIRS = [{"manager": "manager", "subresource": "status"}]


async def test_a_run_of_another_controller_gets_one_event_and_loses_our_finalizer() -> None:
    house = House()
    house.put("now", "Running", managedFields=THEIRS, finalizers=[FINALIZER])
    async with house.running():
        await house.clock.advance(7200)
    assert house.told == []
    assert [verb for verb, _, _ in house.api.writes] == ["merge"]
    assert house.finalizers("now") == []
    (event,) = house.events
    assert event.startswith("DefragDeferred: OtherController: ")


@pytest.mark.parametrize(
    ("spec", "words"),
    [
        ({"dryRun": True}, "ignores dryRun. Members are really defragmented."),
        ({"maxTurn": "5s", "leaderTransfer": "Never"}, "ignores leaderTransfer, maxTurn."),
        ({"clusterRef": {"name": "etcd", "kind": "EtcdConnection"}}, "fails the run"),
        ({"leaderTransfer": "Always", "dryRun": False}, None),
    ],
)
async def test_what_another_controller_gets_wrong_is_told_once(
    spec: Json, words: str | None
) -> None:
    house = House()
    spec = {"clusterRef": {"name": "etcd"}, **spec}
    async with house.running():
        for _ in range(2):
            house.controller.on_update(house.put("now", "Failed", spec=spec, managedFields=THEIRS))
            await settle()
    assert [words in event for event in house.events] == ([True] if words else [])
