"""Another client acts between a run's read of the lock and its write, on a fake etcd."""

from etcdmaint.defrag.lock import LOCK_KEY, LockValue
from etcdmaint.defrag.record import Ending

from .interference import Scene


def holder(scene):
    return LockValue.decode(scene.world.keys[LOCK_KEY].value).holder


def test_a_lock_that_another_client_has_just_taken_is_not_overwritten():
    """D61."""
    scene = Scene()
    scene.before("txn", scene.lose_lock)
    assert scene.run().ending is Ending.HELD
    assert "defragment" not in scene.writes
    assert holder(scene) == "ann@far"


def test_no_ticket_is_taken_beside_a_lock_that_another_client_has_just_taken():
    """D64."""
    scene = Scene()
    scene.fill()
    tickets = {*scene.world.keys}
    scene.before("txn", scene.lose_lock)
    assert scene.run().ending is Ending.HELD
    assert {*scene.world.keys} == {*tickets, LOCK_KEY}
