"""Who is behind an object, by what it says of itself; and counts that stay bounded."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.keyspace import Keyspace, Location
from etcdmaint.storage.bounded_counts import BoundedCounts
from etcdmaint.storage.groups import Attribution, GroupBy, Grouper, attribution_of, metadata_of
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.compression import objects
from tests.unit.compression.objects import field

POD = Location("", "pods", "a", "p")
OWNED = field(13, field(1, b"Shop") + field(3, b"s")) + field(
    13, field(1, b"ReplicaSet") + field(3, b"web") + b"\x30\x01"
)
WIDGET = {
    "metadata": {
        "name": "w",
        "labels": {"a": "b"},
        "managedFields": [
            {"manager": "old", "time": "2026-01-01T00:00:00Z"},
            {"manager": "new", "time": "2026-02-01T00:00:00Z"},
            {"manager": "timeless"},
        ],
    }
}


@pytest.mark.parametrize(
    ("value", "at", "owner", "writer"),
    [
        (objects.protobuf(more=OWNED + objects.managed("kubelet")), POD, "ReplicaSet/web", "kubelet"),
        (objects.protobuf(), POD, "", ""),
        (objects.event("e", "scheduler"), Location("", "events", "a", "e"), "", "scheduler"),
        (json.dumps(WIDGET).encode(), Location("x.y", "widgets", "a", "w"), "", "new"),
        (json.dumps({"apiVersion": "x.y/v1", "kind": "Widget", **WIDGET}, separators=",:").encode(),
         Location("x.y", "widgets", "a", "w"), "", "new"),
        (objects.protobuf(more=objects.managed("new", 9) + objects.managed("old", 2)), POD, "", "new"),
        (b"k8s\0" + field(2, field(2, field(1, b"node-1_4f"))),
         Location("coordination.k8s.io", "leases", "a", "l"), "", "node-1"),
        (None, POD, "", ""),
        (None, Location("", "secrets", "a", "sh.helm.release.v1.my.vault.v12"),
         "Helm release my.vault", "helm"),
        (objects.protobuf(more=objects.managed("\x1b[31mred")), POD, "", "\\x1b[31mred"),
    ],
)  # fmt: skip
def test_an_object_tells_who_is_behind_it(
    value: bytes | None, at: Location, owner: str, writer: str
) -> None:
    assert attribution_of(value, at) == Attribution(owner, writer)
    entry = objects.entry(Keyspace().key(at), value or b"k8s:enc:aesgcm:v1:key:...")
    for by, expected in ((GroupBy.OWNER, owner or writer), (GroupBy.WRITER, writer or owner)):
        grouper = Grouper(ObjectReader(Keyspace()), by)
        assert [grouper.group(entry).by for _ in range(2)] == [expected] * 2


@pytest.mark.parametrize("by", GroupBy)
def test_the_group_of_a_key_does_not_depend_on_the_keys_before_it(by):
    names = b"pods/a/p pods/a/ pods/a pods/ pods x.y/z x.y/w x.y/z/n ranges/serviceips ranges/servicenodeports"
    entries = [objects.entry(b"/registry/" + name, objects.JSON) for name in names.split()] * 2
    used, *fresh = (Grouper(ObjectReader(Keyspace()), by) for _ in range(len(entries) + 1))
    assert list(map(used.group, entries)) == list(map(Grouper.group, fresh, entries, strict=True))


def test_metadata_are_read_in_every_form() -> None:
    label = field(11, field(1, b"a") + field(2, b"b"))
    assert (metadata_of(objects.protobuf(more=label)) or {})["labels"] == {"a": "b"}
    assert (metadata_of(json.dumps(WIDGET).encode()) or {})["labels"] == {"a": "b"}
    assert metadata_of(None) is None
    assert metadata_of(b"k8s\0 damaged") is None


@given(st.binary(max_size=60), st.sampled_from(["pods", "events", "leases"]), st.booleans())
def test_no_bytes_make_it_fail(value: bytes, resource: str, magic: bool) -> None:
    stored = b"k8s\0" + value if magic else value
    at = Location("", resource, "a", "n")
    assert all(isinstance(text, str) for text in attribution_of(stored, at))
    metadata_of(stored)


def test_the_heavier_names_are_kept_and_nothing_is_lost() -> None:
    counts = BoundedCounts[str](most=100)
    for number in range(1_000):
        counts.add(f"light-{number}", 1, 1)
        counts.add("heavy", 1, 50)
    assert len(counts.counts) <= 100
    assert max(counts.counts, key=lambda name: counts.counts[name].bytes) == "heavy"
    assert counts.counts["heavy"].values == 1_000
    assert (counts.total.values, counts.total.bytes) == (2_000, 51_000)
