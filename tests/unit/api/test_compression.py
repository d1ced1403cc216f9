"""The spec of a StorageCompressionConfiguration, by the table that the API server is asked about too."""

import json
from typing import Any

import pytest
from hypothesis import example, given, settings

from etcdmaint.api.custom_resources.compression import (
    StorageCompressionConfiguration,
    StorageCompressionStatus,
)
from etcdmaint.api.vocabulary import ClusterKind, CompressionStage
from etcdmaint.rollout.published_policy import read_policy
from tests.unit.api.cases import Case, by_field
from tests.unit.api.compression_cases import COMPRESSION_CASES, PODS, policy
from tests.unit.api.compression_status import FULL_COMPRESSION
from tests.unit.api.documents import METADATA, stored
from tests.unit.api.rubbish import ANYTHING


@pytest.mark.parametrize("cases", by_field(COMPRESSION_CASES))
def test_the_operator_says_what_the_crd_says_and_what_the_crd_cannot_see(cases: list[Case]) -> None:
    """By the same code as the file's."""
    for case in cases:
        valid = read_policy(stored(case.spec)).valid
        told = f"{case.name}: {valid.message}"
        if case.models_field is None:
            assert valid.status is True, told
            continue
        assert valid.status is False, told
        assert valid.reason == "InvalidSpec", told
        named = valid.message.split(": ")
        assert any(each.startswith(case.models_field) for each in (valid.message, *named)), told
        if case.models_field is None:
            assert case.says in valid.message, told
        assert valid.message.isascii(), told


def test_the_names_of_the_cases_are_unique() -> None:
    names = [case.name for case in COMPRESSION_CASES]
    assert len(names) == len(set(names))


def test_what_is_left_out_has_its_default_but_for_what_the_file_would_say() -> None:
    """A default is never written out, so none is filled in."""
    spec = StorageCompressionConfiguration.parse(stored(policy(PODS))).spec
    assert spec.stage is CompressionStage.ALPHA
    assert spec.cluster_ref is None
    assert spec.audit.interval == 24 * 3600
    assert spec.audit.bytes_per_second == 20 << 20
    (entry,) = spec.resources
    assert entry.min_size is None
    assert entry.rewrite is None
    given = StorageCompressionConfiguration.parse(
        stored({"clusterRef": {"name": "etcd"}})
    ).spec.cluster_ref
    assert given is not None
    assert given.kind is ClusterKind.ETCD_CLUSTER


@settings(max_examples=60)
@given(obj=ANYTHING, spec=ANYTHING)
@example(obj={}, spec={})
def test_any_json_is_refused_or_read(obj: Any, spec: Any) -> None:
    for each in (obj, {"metadata": METADATA, "spec": spec}):
        if not isinstance(each, dict):
            continue
        reading = read_policy(each)
        assert bool(reading.data) is bool(reading.valid.status)


@settings(max_examples=40)
@given(status=ANYTHING)
def test_no_status_stops_an_object_from_being_read(status: Any) -> None:
    """A status may be written by anybody."""
    once = StorageCompressionStatus.from_object({"status": status}).to_wire()
    json.dumps(once)
    assert StorageCompressionStatus.from_object({"status": once}).to_wire() == once


def test_a_full_status_is_read_back_as_it_was_written() -> None:
    assert (
        StorageCompressionStatus.from_object({"status": FULL_COMPRESSION.to_wire()})
        == FULL_COMPRESSION
    )
