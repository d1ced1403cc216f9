"""Routine work waits for a rescue only while the event loop lags, and for a minute at most."""

import pytest

from etcdmaint.handlers.runtime.precedence import MAX_DELAY_SECONDS, RescuePriority
from tests.unit.clock import settle
from tests.unit.handlers.runtime.house import House

CLUSTER = ("ns", "etcd", "EtcdConnection")
PROMPT, THROTTLED = 0.001, 0.06


def beat(precedence, lags, *, rescuing=True):
    precedence.is_rescuing = lambda: rescuing
    for lag in lags:
        precedence.record_heartbeat(lag)


@pytest.mark.parametrize(
    ("lags", "rescuing", "waits"),
    [
        ([THROTTLED] * 3, True, True),
        ([THROTTLED, PROMPT, PROMPT] * 4, True, True),
        ([THROTTLED] * 10, False, False),
        ([PROMPT] * 10, True, False),
        ([PROMPT] * 8 + [3.0, 0.5], True, False),
        ([THROTTLED] * 10 + [PROMPT] * 8, True, False),
    ],
    ids=["quota", "half of it", "no rescue", "spare CPU", "a scrape", "has caught up"],
)
def test_work_waits_only_for_a_rescue_in_a_loop_that_keeps_lagging(lags, rescuing, waits):
    precedence = RescuePriority()
    beat(precedence, lags, rescuing=rescuing)
    assert precedence.should_delay(CLUSTER) is waits


def starved_house():
    """Its objects are reconciled every 30 s, beside a rescue that never ends."""
    house = House()
    house.connections.pause = 30.0
    house.connections.cluster_if_delayable = lambda it: it.ref.key
    house.times = []
    house.connections.work = lambda name: house.times.append(house.clock.time)
    house.put()
    beat(house.deps.rescue_priority, [THROTTLED] * 10)
    return house


async def test_the_first_attempt_never_waits_and_endless_rescues_starve_no_later_one():
    house = starved_house()
    async with house.running():
        await house.clock.advance(290)
    first, second, *later = house.times
    assert first == 0
    assert MAX_DELAY_SECONDS + 15 <= second <= MAX_DELAY_SECONDS + 30
    assert later == pytest.approx([second + 90, second + 180])


@pytest.mark.parametrize(
    "happens",
    [
        lambda house: beat(house.deps.rescue_priority, [THROTTLED], rescuing=False),
        lambda house: beat(house.deps.rescue_priority, [PROMPT] * 10),
        lambda house: setattr(house.deps.rescue_priority, "is_urgent", CLUSTER.__eq__),
        lambda house: setattr(house.connections, "cluster_if_delayable", lambda it: None),
        lambda house: house.connections.on_update(house.put(generation=2)),
        lambda house: house.connections.on_update(house.put(annotations={"paused": "true"})),
    ],
    ids=["rescued", "spare CPU", "full", "not routine", "edited", "annotated"],
)
async def test_a_job_goes_on_within_seconds_of_its_reason(happens):
    house = starved_house()
    async with house.running():
        await house.clock.advance(35)
        assert len(house.times) == 1
        happens(house)
        await house.clock.advance(5)
        assert len(house.times) == 2


async def test_an_edit_does_not_wait_at_all():
    house = starved_house()
    async with house.running():
        house.connections.on_update(house.put(generation=2))
        await settle()
        assert house.times == [0, 0]


async def test_with_spare_cpu_nothing_comes_later():
    house = starved_house()
    beat(house.deps.rescue_priority, [PROMPT] * 10)
    async with house.running():
        await house.clock.advance(90)
    _, second, *later = house.times
    assert second <= 30
    assert later == pytest.approx([second + 30, second + 60])


async def test_a_deleted_object_is_released_although_its_task_is_not_cancelled():
    house = starved_house()
    house.connections.stop = lambda it: it.reconcile_requested.set()  # as protection does
    async with house.running():
        await house.clock.advance(35)
        house.connections.on_delete("uid-etcd")
        await house.clock.advance(5)
        assert house.connections.released == ["etcd"]
