"""When a brake is replaced, set again, or taken to be in force. The API server is a fake."""

from dataclasses import replace
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.custom_resources.brake import (
    BRAKE_POLICY_NAME,
    Brake,
    BrakeOperation,
    BrakeScope,
)
from etcdmaint.api.custom_resources.protection import BrakeRecord, BrakeState
from etcdmaint.handlers.protection.brakes import AutomaticBrakes
from etcdmaint.kube.client import Conflict, Forbidden, Unavailable
from etcdmaint.protection.brakes.objects import (
    is_in_force,
    read_policy,
    set_after_rescue,
    set_brake,
)
from tests.unit.clock import START, FakeClock

BRAKE = Brake("shop-events", BrakeScope("events", "shop"), START)
AUTOMATIC = replace(BRAKE, automatic=True)
EXISTS, BUSY = Conflict("it exists"), Unavailable("busy")
DENIED = Forbidden(f"Policy '{BRAKE_POLICY_NAME}' denied it: {BRAKE.name}")
NO_RIGHT = Forbidden(f"the user may not create {BRAKE.name}")


def creating(answers):
    api = AsyncMock()
    api.create.side_effect = answers
    api.get.return_value = {"metadata": {"resourceVersion": "7", "labels": {"team": "shop"}}}
    return api


def test_only_a_brake_on_updates_stores_its_operation_and_has_it_in_its_name():
    """0.13.0 gives a brake on new objects this name, and a person's next brake must replace that one."""
    new = BrakeScope("configmaps", "shop", manager="sync")
    changes = replace(new, operation=BrakeOperation.UPDATE)
    assert changes.name != new.name == "configmaps-21b619"
    for scope, more in ((new, {}), (changes, {"operation": "Update"})):
        fields = {"resource": "configmaps", "namespace": "shop", "manager": "sync", **more}
        brake, record = Brake("a", scope, START), BrakeRecord.from_scope(scope, BrakeState.LIFTED)
        assert brake.to_wire()["spec"] == fields | {"until": brake.until_rfc3339}
        assert record.to_wire() == fields | {"state": "Lifted"}
        assert Brake.from_object(brake.to_wire()).scope == record.scope == scope


@pytest.mark.parametrize("answer", [EXISTS, DENIED])
async def test_a_person_replaces_the_version_that_was_read_except_in_a_dry_run(answer):
    await set_brake(api := creating(answer), BRAKE, dry_run=True)
    assert (api.create.await_args.kwargs["dry_run"], api.replace.await_count) == (True, 0)
    await set_brake(api, BRAKE)
    metadata = api.replace.await_args.args[2]["metadata"]
    assert (metadata["resourceVersion"], metadata["labels"]) == ("7", {"team": "shop"})


@pytest.mark.parametrize(("brake", "answer"), [(AUTOMATIC, EXISTS), (BRAKE, NO_RIGHT)])
async def test_neither_the_operator_nor_a_refused_person_replaces_a_brake(brake, answer):
    with pytest.raises(type(answer)):
        await set_brake(api := creating(answer), brake)
    api.replace.assert_not_awaited()


@pytest.mark.parametrize("last", [None, EXISTS], ids=["created", "an answer was lost"])
async def test_after_a_rescue_a_busy_api_server_is_asked_again(last):
    await set_after_rescue(api := creating([BUSY, BUSY, last]), AUTOMATIC, FakeClock())
    assert api.create.await_count == 3


async def test_after_a_rescue_an_api_server_that_stays_away_is_given_up():
    with pytest.raises(Unavailable):
        await set_after_rescue(creating([BUSY] * 1000), AUTOMATIC, FakeClock())


@pytest.mark.parametrize("answer", [DENIED, EXISTS, BUSY, NO_RIGHT, None])
async def test_only_a_denial_by_the_policy_proves_a_brake(answer):
    assert await is_in_force(creating(answer), BRAKE, FakeClock(), 1) is (answer is DENIED)


@pytest.mark.parametrize("action", ["Deny", "Warn"])
async def test_a_policy_counts_only_if_its_binding_denies(action):
    api = AsyncMock()
    api.get.side_effect = [{}, {"spec": {"validationActions": [action]}}]
    assert bool(await read_policy(api)) is (action == "Deny")


@pytest.mark.parametrize(
    ("answers", "enforced"),
    [((DENIED, DENIED), True), ((DENIED, EXISTS), False), ((BUSY, DENIED), False)],
)
async def test_a_brake_is_enforced_only_if_every_api_server_denies(answers, enforced):
    servers = {f"{host}:6443": creating(each) for host, each in zip("ab", answers, strict=True)}
    published = {"ports": [{"port": 6443}], "endpoints": [{"addresses": ["a", "b"]}]}
    api = Mock(get=AsyncMock(return_value=published), for_server=servers.get)
    brakes = AutomaticBrakes(Mock(api=api, clock=FakeClock()), Mock())
    assert await brakes.is_enforced(BRAKE) is enforced
