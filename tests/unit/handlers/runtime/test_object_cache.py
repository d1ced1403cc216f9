"""What the controllers keep of the objects that they know."""

import json
import weakref

from etcdmaint.handlers.runtime.object_cache import shared_copy
from tests.unit.handlers.etcds import World
from tests.unit.handlers.runtime.house import House


def received(obj):
    return json.loads(json.dumps(obj))


def test_the_tasks_of_an_etcd_hold_one_copy_of_its_latest_version():
    house, controller = House(), World().connections
    first = house.put()
    etcd = controller.on_update(received(first))
    held = etcd.protection.obj
    assert controller.on_update(received(first)).contender.obj is held

    second = house.put(generation=2)
    assert controller.on_update(received(second)).protection.obj == second
    assert held == first


def test_objects_share_their_equal_keys_and_values():
    status = {"conditions": [{"reason": "BelowThreshold", "size": 1, "done": True, "end": None}]}
    runs = [shared_copy(received({"metadata": {"uid": uid}, "status": status})) for uid in "ab"]
    assert [run["status"] for run in runs] == [status, status]
    first, second = (run["status"]["conditions"][0] for run in runs)
    assert first["reason"] is second["reason"]
    assert next(iter(first)) is next(iter(second))


def test_an_object_that_no_controller_holds_is_freed():
    house = House()
    obj = house.put("held-by-no-other-test")
    held = weakref.ref(house.connections.on_update(obj))
    house.connections.on_delete(obj["metadata"]["uid"])
    assert held() is None


def test_an_object_may_nest_deeper_than_python_recurses():
    spec = {}
    for _ in range(5000):
        spec = {"inner": spec}
    assert shared_copy({"metadata": {"uid": "a"}, "spec": spec})["spec"].keys() == {"inner"}
