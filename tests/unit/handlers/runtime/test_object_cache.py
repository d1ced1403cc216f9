"""What the controllers keep of the objects that they know."""

import json
import weakref

from etcdmaint.handlers.runtime.object_cache import shared_copy
from tests.unit.handlers.runtime.house import Connections, House


def received(obj):
    return json.loads(json.dumps(obj))


def test_controllers_hold_one_copy_of_a_version_and_each_keeps_its_own_version():
    house = House()
    other = Connections(house.deps)
    first = house.put()
    held = house.connections.on_update(received(first))
    assert other.on_update(received(first)).obj is held.obj

    second = house.put(generation=2)
    assert other.on_update(received(second)).obj == second
    assert held.obj == first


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
    held = weakref.ref(house.connections.on_update(obj).obj)
    house.connections.on_delete(obj["metadata"]["uid"])
    assert held() is None


def test_an_object_may_nest_deeper_than_python_recurses():
    spec = {}
    for _ in range(5000):
        spec = {"inner": spec}
    assert shared_copy({"metadata": {"uid": "a"}, "spec": spec})["spec"].keys() == {"inner"}
