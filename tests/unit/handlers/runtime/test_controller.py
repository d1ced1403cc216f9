"""What the loop does for every kind: when an object is reconciled, and what an error costs the others."""

import asyncio
import logging
from typing import Any

import kopf
import pytest

from etcdmaint.errors import InvalidInput
from etcdmaint.handlers.runtime.controller import watch_kind
from etcdmaint.kube.client import Unavailable
from etcdmaint.kube.resources import ETCD_CLUSTERS
from tests.unit.clock import settle
from tests.unit.handlers.runtime.house import House


async def test_an_object_is_reconciled_when_it_is_found_and_when_a_person_changes_it() -> None:
    """Not when only its status has changed, which is our own doing."""
    house = House()
    house.put()
    async with house.running():
        assert house.connections.reconciled == ["etcd"]
        found = house.put()
        house.connections.on_update({**found, "status": {"clusterID": "1"}})
        await house.clock.advance(3600)
        assert house.connections.reconciled == ["etcd"]
        house.connections.on_update(house.put(generation=2))
        await settle()
        house.connections.on_update(house.put(generation=2, annotations={"a": "b"}))
        await settle()
        assert house.connections.reconciled == ["etcd"] * 3
        house.connections.on_delete("uid-etcd")
        await settle()
        assert house.connections.released == ["etcd"]


async def test_it_is_reconciled_again_when_it_asked_for() -> None:
    house = House()
    house.connections.pause = 30.0
    house.put()
    async with house.running():
        await house.clock.advance(95)
        assert house.connections.reconciled == ["etcd"] * 4


async def test_what_watching_missed_a_list_corrects() -> None:
    """What is gone is missing twice: a list may be older than what was watched."""
    house = House()
    house.put("gone")
    async with house.running():
        del house.api.objects["etcdconnections", "ns", "gone"]
        house.put("new")
        await house.clock.advance(600)
        assert house.connections.reconciled == ["gone", "new"]
        assert house.connections.released == []
        await house.clock.advance(600)
        assert house.connections.released == ["gone"]


async def test_what_is_older_than_what_is_known_turns_nothing_back() -> None:
    house = House()
    older = house.put()
    async with house.running():
        newer = house.put(generation=2)
        house.connections.on_update(newer)
        house.connections.on_list([newer["metadata"]["uid"]])
        house.connections.on_update(older)
        await settle()
        assert house.connections.reconciled == ["etcd"] * 2
        assert [it.obj for it in house.connections] == [newer]


@pytest.mark.parametrize("read", ["get", "list"])
async def test_a_restore_turns_an_object_back(read):
    house = House()
    restored = house.put()
    async with house.running():
        it = house.connections.on_update(house.put(generation=2))
        await settle()
        house.api.objects["etcdconnections", "ns", "etcd"] = restored
        await (house.connections.refresh(it) if read == "get" else house.clock.advance(600))
        await settle()
        assert (it.obj, it.generation) == (restored, 1)
        assert house.connections.reconciled == ["etcd"] * 3


async def test_a_status_that_meets_a_restore_is_written_for_the_restored_spec():
    """A policy that finds another spec tries again at once, and would flood the API until the next list."""
    house = House()
    restored = house.put()
    async with house.running():
        it = house.connections.on_update(house.put(generation=2))
        await settle()
        house.api.objects["etcdconnections", "ns", "etcd"] = restored
        house.connections.status = {"clusterID": "1"}
        it.reconcile_requested.set()
        await settle()
        assert (it.generation, house.api.conflicts) == (1, 1)
        assert house.api.objects["etcdconnections", "ns", "etcd"]["status"]["clusterID"] == "1"


async def test_a_kind_that_may_not_be_listed_keeps_no_other_from_it(
    caplog: pytest.LogCaptureFixture,
) -> None:
    """The others are listed as seldom as ever, it is told once, and tried on."""
    house = House()
    house.put()
    house.api.forbidden = {"etcdclusters"}
    async with house.running():
        await house.clock.advance(599)
        assert house.connections.reconciled == ["etcd"]
        assert house.api.lists.count("etcdconnections") == 1
        assert house.api.lists.count("etcdclusters") < 30
        assert [r.message for r in caplog.records if r.levelname == "WARNING"] == ["cannot list"]
        house.api.forbidden = set()
        house.api.put(ETCD_CLUSTERS, {"metadata": {"name": "etcd"}})
        await house.clock.advance(30)
        assert house.clusters.reconciled == ["etcd"]


async def test_a_namespace_that_may_not_be_listed_hides_no_other() -> None:
    """It may be gone, and our rights there with it."""
    house = House(namespaces=("doomed", "ns"))
    house.put()
    house.api.forbidden = {"doomed"}
    async with house.running():
        assert house.connections.reconciled == ["etcd"]


async def test_what_may_not_be_listed_at_all_is_not_taken_for_gone() -> None:
    """A 401 in passing must not stop what was known."""
    house = House()
    house.put()
    async with house.running():
        house.api.forbidden = {""}
        await house.clock.advance(7200)
        assert house.connections.released == []


@pytest.mark.parametrize("error", [InvalidInput("spec", "is odd"), RuntimeError("a fault")])
async def test_an_error_stays_with_its_object_and_is_tried_less_and_less_often(
    error: Exception, caplog: pytest.LogCaptureFixture
) -> None:
    def work(name: str) -> None:
        if name == "bad":
            raise error

    house = House()
    house.connections.work = work
    house.connections.pause = 30.0
    house.put("bad")
    house.put("good")
    async with house.running():
        await house.clock.advance(20)
        assert 4 <= house.connections.reconciled.count("bad") <= 6
        await house.clock.advance(580)
        assert house.connections.reconciled.count("bad") < 27
        assert house.connections.reconciled.count("good") >= 20
    if isinstance(error, InvalidInput):
        assert [r.message for r in caplog.records if r.levelname == "WARNING"] == [
            "cannot reconcile"
        ]


async def test_a_status_is_written_only_where_it_differs() -> None:
    """A merge patch of the difference, on the very version that was read."""
    house = House()
    house.put()
    house.connections.pause = 10.0
    house.connections.status = {"clusterID": "1", "compaction": {"revision": 5, "clock": 1}}
    async with house.running():
        await house.clock.advance(60)
        assert len(house.api.writes) == 1
        house.connections.status = {"clusterID": "1", "compaction": {"revision": 6}}
        await house.clock.advance(10)
        assert house.api.writes[1:] == [
            ("patch", "etcd", {"compaction": {"revision": 6, "clock": None}})
        ]


async def test_a_write_that_met_another_is_made_again_on_what_stands_there_then() -> None:
    house = House()
    house.put()
    house.connections.status = {"clusterID": "1"}

    def interfere() -> None:
        house.api.disturb = lambda: None
        house.put()

    house.api.disturb = interfere
    async with house.running():
        assert [patch for _, _, patch in house.api.writes] == [{"clusterID": "1"}]
        assert house.api.conflicts == 1


async def test_what_was_found_of_another_spec_is_not_written() -> None:
    """The new one is reconciled at once."""
    house = House()
    house.put()

    def work(name: str) -> None:
        house.connections.status = {"clusterID": str(len(house.connections.reconciled))}
        if len(house.connections.reconciled) == 1:
            house.put(generation=2)

    house.connections.work = work
    async with house.running():
        assert [patch for _, _, patch in house.api.writes] == [{"clusterID": "2"}]


async def test_nothing_is_reconciled_before_it_is_known_what_there_is() -> None:
    """Of two objects for one thing the older counts, whichever is heard of first."""
    house = House()
    found = house.put()
    house.api.outages = 1
    async with house.running():
        house.connections.on_update(found)
        await settle()
        assert house.connections.reconciled == []
        await house.clock.advance(1)
        assert house.connections.reconciled == ["etcd"]


@pytest.mark.parametrize(
    ("error", "told"),
    [
        (Unavailable('failed calling webhook "deny.example.com"', status=500), 1),
        (Unavailable("the Kubernetes API did not answer"), 0),
    ],
)
async def test_a_status_that_a_webhook_refuses_is_told_once(
    error: Exception, told: int, caplog: pytest.LogCaptureFixture
) -> None:
    """With its words, at a level that is on. Of an API server that is away its probe tells."""

    def refuse() -> None:
        raise error

    house = House()
    house.put()
    house.connections.status = {"clusterID": "1"}
    house.api.disturb = refuse
    async with house.running():
        await house.clock.advance(300)
    warnings = [record for record in caplog.records if record.levelno >= logging.WARNING]
    assert len(warnings) == told
    assert all(str(error) in record.error for record in warnings)


async def test_kopf_only_watches_and_hands_over_what_it_saw() -> None:
    """No daemon and no timer: either would put a finalizer on the object, which may be another client's."""
    house, registry = House(), kopf.OperatorRegistry()
    for controller in (house.connections, house.clusters):
        watch_kind(registry, controller.resource, lambda only=controller: (only,))
    assert not registry._spawning.get_all_handlers()
    assert not registry._changing.get_all_handlers()
    notes: Any = registry._watching.get_all_handlers()
    body = kopf.Body(house.put())
    for note in notes:
        await note.fn(type=None, body=body, uid="uid-etcd")
    assert [it.ref.resource.kind for it in (*house.connections, *house.clusters)] == [
        "EtcdConnection",
        "EtcdCluster",
    ]
    for note in notes:
        await note.fn(type="DELETED", body=body, uid="uid-etcd")
    assert [*house.connections, *house.clusters] == []


async def test_objects_that_are_polled_wake_up_together_and_never_late() -> None:
    house, times = House(), {}
    house.connections.aligns_wakeups, house.connections.pause = True, 30.0
    house.connections.work = lambda name: times.setdefault(name, []).append(house.clock.monotonic())
    for number in range(40):
        house.put(f"etcd-{number}")
    async with house.running():
        await house.clock.advance(60)
    assert 1 < len({round(each[1], 3) for each in times.values()}) <= 7
    for first, second, third, *_ in times.values():
        assert second - first <= 30
        assert third - second == pytest.approx(30)


async def test_after_a_gap_in_the_watch_a_restore_is_followed_within_seconds():
    house = House()
    kept = house.put()
    house.put("later")
    house.put(generation=2)
    async with house.running():
        house.api.objects = {("etcdconnections", "ns", "etcd"): kept}
        house.connections.list_now()
        await house.clock.advance(10)
        assert [it.obj for it in house.connections] == [kept]
        assert house.connections.released == ["later"]


def test_an_object_is_found_by_its_name_also_beside_a_successor():
    controller = House().connections
    key = ("team", "main", controller.resource.kind)
    old, new = (
        controller.on_update({"metadata": {"namespace": "team", "name": "main", "uid": uid}})
        for uid in ("old", "new")
    )
    assert controller.find(key) is new
    controller.on_delete("new")
    assert controller.find(key) is old
    controller.on_delete("old")
    assert controller.find(key) is None


async def test_an_object_that_a_watch_shows_while_the_lease_is_lost_starts_no_task():
    house = House()
    released = asyncio.Event()
    house.connections.release = lambda it: released.wait()
    house.put()
    running = asyncio.create_task(house.connections.run())
    await settle()
    running.cancel()
    await settle()
    try:
        assert house.connections.on_update(house.put("late")).task is None
    finally:
        released.set()
        await asyncio.wait([running])
