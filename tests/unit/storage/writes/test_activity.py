"""Counting writes: in bounded memory, fading, and honest about what was not seen."""

import pytest

from etcdmaint.etcd.types import KeyValue
from etcdmaint.keyspace import OTHERS_ROW_NAME, Keyspace
from etcdmaint.storage.groups import Group
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.writes import activity as module
from etcdmaint.storage.writes.activity import DELETED, WriteActivity, common_name
from tests.unit.clock import FakeClock
from tests.unit.compression import objects

POD = Group("pods", "a", "kubelet")
VALUE = objects.protobuf(more=objects.managed("kubelet"))


def batch(*revisions: int, key: bytes = b"/registry/pods/a/p", version: int = 2) -> list[KeyValue]:
    return [KeyValue(key, VALUE, version, 1, revision) for revision in revisions]


@pytest.fixture
def activity() -> WriteActivity:
    return WriteActivity(FakeClock(), ObjectReader(Keyspace()))


def test_revisions_that_are_missing_were_not_seen(activity: WriteActivity) -> None:
    assert activity.share_seen == 1
    activity.add(batch(10, 11, 12))
    assert activity.share_seen == 1
    activity.add(batch(19, 20))
    assert activity.share_seen == pytest.approx(5 / 11)


def test_a_writer_has_its_objects_and_a_deletion_has_no_writer(activity: WriteActivity) -> None:
    activity.add(batch(1, 2, 3))
    activity.add(batch(4, key=b"/registry/pods/a/q", version=1))
    activity.add([KeyValue(b"/registry/pods/a/q", b"", 0, 0, 5)])
    assert activity.groups[POD].writes == 4
    writes = {key: count.writes for key, count in activity.groups[POD].keys.items()}
    assert writes == {b"/registry/pods/a/p": 3, b"/registry/pods/a/q": 1}
    assert activity.groups[Group("pods", "a", DELETED)].writes == 1
    assert activity.net_new_bytes == pytest.approx(0, abs=1), "one came, and one went"


def test_what_was_long_ago_is_forgotten(activity: WriteActivity) -> None:
    activity.add(batch(*range(1, 101)))
    for _ in range(40):
        activity.fade(0.8)
    assert activity.groups == {}
    assert activity.share_seen == 1


def test_any_number_of_keys_and_groups_takes_no_more_memory(
    activity: WriteActivity, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "_MAX_GROUPS", 50)
    monkeypatch.setattr(module, "_MOST_KEYS", 100)
    for number in range(500):
        activity.add(batch(number + 1, key=b"/registry/pods/n%d/%d" % (number, number)))
    assert len(activity.groups) == 51
    assert sum(len(each.keys) for each in activity.groups.values()) == 100
    assert activity.groups[Group(OTHERS_ROW_NAME)].writes == 450


@pytest.mark.parametrize(
    ("names", "common"),
    [
        (["p"], "p"),
        (["heartbeat-01", "heartbeat-17"], "heartbeat-*"),
        (["a", "b"], "*"),
        (["web", "web-2"], "web*"),
        ([], ""),
    ],
)
def test_objects_are_called_by_what_their_names_have_in_common(
    names: list[str], common: str
) -> None:
    keys = [f"/registry/pods/a/{name}".encode() for name in names]
    assert common_name(keys, Keyspace()) == common
