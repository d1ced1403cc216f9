from datetime import UTC, datetime, timedelta, timezone
from typing import Any

import pytest

from etcdmaint.api.custom_resources.connection import EtcdConnectionStatus
from etcdmaint.api.custom_resources.defrag import EtcdDefrag, EtcdDefragStatus, StatusRow
from etcdmaint.api.fields import format_time, parse_time
from etcdmaint.api.metadata import is_dry_run, is_paused
from etcdmaint.api.vocabulary import MemberOutcome, RunPhase
from etcdmaint.errors import InvalidInput
from tests.unit.api.cases import REF
from tests.unit.api.documents import FULL, FULL_CONNECTION, NOON, ROW, stored


def test_a_row_is_written_in_the_words_of_the_api() -> None:
    """The intent is in the row."""
    assert ROW.to_wire() == {
        "name": "etcd-0",
        "memberID": "8e9e05c52164694d",
        "role": "learner",
        "outcome": "Pending",
        "reason": "InFlight",
        "message": "120Mi reclaimable",
        "dbSizeBefore": 2,
        "dbSizeInUseBefore": 1,
        "quotaBytes": 2147483648,
        "dbSizeAfter": 3,
        "reclaimedBytes": -1,
        "startedAt": "2026-11-29T12:00:00Z",
        "finishedAt": "2026-11-29T12:00:00Z",
        "blockedSeconds": 0.25,
    }


def test_what_is_unknown_is_not_written() -> None:
    """An unknown size stays absent."""
    assert StatusRow(name="etcd-0").to_wire() == {"name": "etcd-0"}
    assert EtcdDefragStatus().to_wire() == {"members": [], "conditions": []}


def test_a_status_is_read_back_as_it_was_written() -> None:
    """A run goes on from its status."""
    assert EtcdDefragStatus.from_object(stored({"clusterRef": REF}, FULL.to_wire())) == FULL
    wire = FULL_CONNECTION.to_wire()
    assert EtcdConnectionStatus.model_validate(wire) == FULL_CONNECTION
    assert wire["clusterID"] == "cdf818194e3a8c32"
    assert wire["members"][0]["memberID"] == "0000000000000001"


@pytest.mark.parametrize(
    ("field", "value"),
    [
        *(("memberID", value) for value in ("", "xyz", "1" * 17, "0x1", True, None, "8E9E")),
        *(("role", value) for value in ("king", "", 5, None, [])),
        *(("outcome", value) for value in ("Done", "pending", 5, None)),
        *(("dbSizeBefore", value) for value in ("5", 5.5, True, 2**63, None)),
        *(("startedAt", value) for value in ("now", "", 5, "2026-11-29", "2026-11-29T12:00:00")),
        ("reason", 5),
        ("message", {}),
    ],
)
def test_a_field_that_cannot_be_understood_counts_as_not_there(field: str, value: Any) -> None:
    """A status is writable by anybody."""
    (row,) = EtcdDefragStatus.from_object(
        {"status": {"members": [{"name": "etcd-0", field: value}]}}
    ).members
    assert row == StatusRow(name="etcd-0")


def test_what_a_member_tells_and_no_status_can_hold_does_not_keep_the_rest_from_being_written() -> (
    None
):
    """Sizes come from etcd, and go into a status by their Python names."""
    row = StatusRow(name="etcd-0", db_size_before=2**63, db_size_after=1)
    assert row.to_wire() == {"name": "etcd-0", "dbSizeAfter": 1}


def test_a_row_without_a_name_is_none_and_of_two_with_one_name_the_first_counts() -> None:
    members = [None, 5, [], {}, {"name": 5}, {"name": ""}, {"outcome": "Failed"}]
    twice = [{"name": "a", "outcome": "Failed"}, {"name": "a"}, {"name": "b"}]
    rows = EtcdDefragStatus.from_object({"status": {"members": [*members, *twice]}}).members
    assert rows == (StatusRow(name="a", outcome=MemberOutcome.FAILED), StatusRow(name="b"))


@pytest.mark.parametrize("phase", ["", "Started", "complete", 5, None, [], True])
def test_a_phase_that_is_none_is_no_phase(phase: Any) -> None:
    assert not EtcdDefragStatus.from_object({"status": {"phase": phase}}).phase


@pytest.mark.parametrize(
    ("phase", "finished"),
    [("Pending", False), ("Running", False), ("Complete", True), ("Failed", True)],
)
def test_the_last_two_phases_are_the_end(phase: str, finished: bool) -> None:
    found = EtcdDefragStatus.from_object({"status": {"phase": phase}}).phase
    assert found is not None
    assert found.is_terminal is finished


def test_the_status_of_an_object_without_a_spec_is_read() -> None:
    assert EtcdDefragStatus.from_object({"status": {"phase": "Failed"}}).phase is RunPhase.FAILED
    assert (
        EtcdDefragStatus.from_object({})
        == EtcdDefragStatus.from_object({"status": 5})
        == EtcdDefragStatus()
    )


@pytest.mark.parametrize(
    ("text", "moment"),
    [
        ("2026-11-29T12:00:00Z", NOON),
        ("2026-11-29t12:00:00z", NOON),
        ("2026-11-29T14:00:00+02:00", NOON),
        ("2026-11-29T12:00:00.000000Z", NOON),
        ("2026-11-29T12:00:00.123456789Z", NOON.replace(microsecond=123456)),
    ],
)
def test_a_time_is_read_as_rfc_3339(text: str, moment: datetime) -> None:
    assert parse_time(text) == moment
    assert parse_time(text).tzinfo is UTC


@pytest.mark.parametrize(
    "text",
    [
        *(
            "",
            "now",
            "2026-11-29",
            "2026-11-29T12:00Z",
            "2026-11-29T12:00:00",
            "2026-11-31T12:00:00Z",
        ),
        *(
            "2026-11-29T25:00:00Z",
            "2026-11-29T12:00:00Z\n",
            " 2026-11-29T12:00:00Z",
            "20261129T120000Z",
        ),
        *("0001-01-01T00:00:00+23:59", "9999-12-31T23:59:59-23:59", "\u0662026-11-29T12:00:00Z"),
        *(5, None, True, []),
    ],
)
def test_what_is_no_time_is_refused(text: Any) -> None:
    with pytest.raises(InvalidInput):
        parse_time(text)


def test_a_time_is_written_in_utc_and_whole_seconds() -> None:
    east = timezone(timedelta(hours=2))
    assert (
        format_time(datetime(2026, 11, 29, 14, 0, 0, 999999, tzinfo=east)) == "2026-11-29T12:00:00Z"
    )


@pytest.mark.parametrize("switch", [is_paused, is_dry_run])
def test_a_switch_is_on_unless_it_says_false(switch: Any) -> None:
    """Whoever writes `yes` on the stop button means it."""
    name = "etcdmaint.io/paused" if switch is is_paused else "etcdmaint.io/dry-run"
    for value in ("true", "True", "yes", "1", "", "please"):
        assert switch({name: value})
    for value in ("false", "False", " false "):
        assert not switch({name: value})
    for nothing in ({}, None, 5, [], {"other": "true"}):
        assert not switch(nothing)


def test_a_dry_run_is_asked_for_by_the_spec_or_by_the_annotation() -> None:
    plain = {"clusterRef": REF}
    assert not EtcdDefrag.parse(stored(plain)).dry_run
    assert EtcdDefrag.parse(stored({**plain, "dryRun": True})).dry_run
    marked = stored(plain, annotations={"etcdmaint.io/dry-run": "true"})
    assert EtcdDefrag.parse(marked).dry_run


def test_the_other_annotations_are_read() -> None:
    annotations = {"etcdmaint.io/allow-unsafe-version": " 3.5.0 ", "etcdmaint.io/paused": "true"}
    parsed = EtcdDefrag.parse(stored({"clusterRef": REF}, annotations=annotations))
    assert parsed.allow_unsafe_version == "3.5.0"
    assert is_paused(parsed.metadata.annotations)


def test_the_metadata_is_read() -> None:
    parsed = EtcdDefrag.parse(stored({"clusterRef": REF}, deletionTimestamp="2026-11-29T12:00:00Z"))
    assert parsed.metadata.uid == "4b1f2a3c"
    assert parsed.created == datetime(2026, 11, 29, 10, 0, 0, tzinfo=UTC)
    assert parsed.metadata.deletion_timestamp
