"""A size such as `200m` stays valid, and its object gets a Warning that suggests `200Mi`."""

import pytest
from pydantic import BaseModel
from pydantic.alias_generators import to_camel

from etcdmaint.api.connection import EtcdConnection
from etcdmaint.api.defrag import EtcdDefrag
from etcdmaint.api.fields import Size
from etcdmaint.api.policy import EtcdDefragPolicy
from etcdmaint.handlers import defrag as handler
from etcdmaint.handlers.runtime._size_warnings import SIZE_FIELDS
from tests.unit.clock import settle
from tests.unit.handlers.defrags import House, Sweep
from tests.unit.handlers.etcds import working
from tests.unit.handlers.policies import World

MISTAKE = "'200m' is less than a byte, because m means thousandths: write 200Mi or 200M"


async def events_of_run(monkeypatch, rule, phase="Pending"):
    monkeypatch.setattr(handler, "Sweep", Sweep)
    house = House()
    house.over.set()
    house.put("now", phase, spec={"clusterRef": {"name": "etcd"}, "rule": rule})
    async with house.running():
        await settle()
    return house.events, house.told


@pytest.mark.parametrize("field", ["freeSpaceAbove", "minReclaim"])
async def test_a_run_is_warned_and_carried_out(monkeypatch, field):
    events, steps = await events_of_run(monkeypatch, {"quotaUsageAbove": "80%", field: "200m"})
    step = "The spec of a run is immutable: to change it, create a new EtcdDefrag"
    assert events == [f"SizeTooSmall: spec.rule.{field}: {MISTAKE}. {step}"]
    assert steps == ["run now", "end now"]


@pytest.mark.parametrize("size", ["200Mi", "200M", 200, "1e9999", "soon"])
async def test_a_size_that_is_right_or_unreadable_gets_no_such_warning(monkeypatch, size):
    events, _ = await events_of_run(monkeypatch, {"freeSpaceAbove": size})
    assert not any(event.startswith("SizeTooSmall") for event in events)


async def test_a_finished_run_is_not_warned_again_after_a_restart(monkeypatch):
    assert await events_of_run(monkeypatch, {"freeSpaceAbove": "200m"}, "Complete") == ([], [])


async def test_a_policy_is_warned_once_for_each_mistake_and_makes_its_runs():
    world = World()
    world.put(rule={"freeSpaceAbove": "200m"})
    async with world.running():
        await world.clock.advance(3700)
        assert world.events == ["SizeTooSmall", "StampedRun"]
        for generation, size in enumerate(["200Mi", "200m"], start=2):
            world.policies.on_update(
                world.put(generation=generation, rule={"freeSpaceAbove": size})
            )
            await world.clock.advance(60)
        assert world.events.count("SizeTooSmall") == 2


@pytest.mark.parametrize("field", ["volumeSize", "quotaBackendBytes"])
async def test_a_connection_is_warned_once(field):
    async with working() as world:
        await world.connect(**{field: "200m"})
        await world.clock.advance(120)
        assert world.events == [("SizeTooSmall", f"spec.{field}: {MISTAKE}")]


def size_fields(model, prefix=""):
    """Yield the path of each field of the type Size, which may be optional."""
    for name, field in model.model_fields.items():
        path = prefix + to_camel(name)
        types = getattr(field.annotation, "__args__", (field.annotation,))
        if Size in types or Size.__metadata__[0] in field.metadata:
            yield path
        for each in types:
            if isinstance(each, type) and issubclass(each, BaseModel):
                yield from size_fields(each, f"{path}.")


def test_every_size_field_is_checked():
    kinds = (EtcdDefrag, EtcdDefragPolicy, EtcdConnection)
    assert {path for kind in kinds for path in size_fields(kind)} == set(SIZE_FIELDS)
