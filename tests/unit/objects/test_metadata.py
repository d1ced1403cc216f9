"""The metadata of protobuf objects of any kind, from real objects and from hostile bytes."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdmaint.compression.stored_value import identify
from etcdmaint.objects.json_form import metadata_from_protobuf
from tests.unit.compression import objects
from tests.unit.compression.objects import field
from tests.unit.compression.vectors import cases, octets

KNOWN = [
    case
    for case in cases("storage_values")
    if octets(case["value"]).startswith(b"k8s\0") and identify(octets(case["value"])).name
]


@pytest.mark.parametrize("case", KNOWN, ids=lambda case: case["name"])
def test_real_objects_are_read_with_no_field_left_over(case: dict) -> None:
    value = octets(case["value"])
    told = identify(value)
    found = metadata_from_protobuf(value[4:])
    assert found["name"] == told.name
    assert "fieldsNotKnown" not in repr(found)


def test_there_are_real_objects_among_the_vectors() -> None:
    assert KNOWN


def test_a_field_that_is_not_known_is_told_by_its_number() -> None:
    meta = field(1, b"x") + field(99, b"new") + field(99, b"again") + field(77, b"n")
    found = metadata_from_protobuf(field(2, field(1, meta)))
    assert found["fieldsNotKnown"] == [99, 77]


@given(st.binary(max_size=300))
def test_hostile_bytes_are_refused_with_a_value_error_or_read(rubbish: bytes) -> None:
    for raw in (rubbish, field(1, rubbish), field(2, rubbish), field(1, field(8, rubbish))):
        with contextlib.suppress(ValueError):
            metadata_from_protobuf(field(2, raw))


def test_moments_are_written_as_kubernetes_writes_them() -> None:
    def created(seconds: int, nanos: int) -> str | None:
        time = b"\x08" + objects.varint(seconds % (1 << 64)) + b"\x10" + objects.varint(nanos)
        return metadata_from_protobuf(field(2, field(1, field(8, time)))).get("creationTimestamp")

    # metav1.Time has whole seconds.
    assert created(1_700_000_000, 123_456_000) == "2023-11-14T22:13:20Z"
    assert created(-62_135_596_800, 0) is None
    with pytest.raises(ValueError, match="no valid metadata"):
        created(1 << 60, 0)
