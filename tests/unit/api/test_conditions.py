"""Conditions are edited by one pure function, so that equal findings write nothing."""

from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from etcdmaint.api.conditions import (
    MAX_MESSAGE,
    Condition,
    combine_into_ready,
    find_condition,
    set_conditions,
)

NOON = datetime(2026, 11, 29, 12, 0, 0, 999999, tzinfo=UTC)
LATER = NOON + timedelta(hours=1)


def healthy(
    before: Any = (), status: bool | None = True, reason: str = "Fine", at: datetime = NOON
) -> list[dict[str, Any]]:
    return set_conditions(before, {"Healthy": Condition(status, reason, "all is well")}, 3, at)


def test_a_new_condition_is_complete_and_the_same_again_changes_nothing() -> None:
    expected = {
        "type": "Healthy",
        "status": "True",
        "reason": "Fine",
        "message": "all is well",
        "observedGeneration": 3,
        "lastTransitionTime": "2026-11-29T12:00:00Z",
    }
    assert healthy() == healthy(healthy(), at=LATER) == [expected]


@pytest.mark.parametrize("before", [True, False, None])
@pytest.mark.parametrize("after", [True, False, None])
def test_the_transition_time_moves_when_the_status_flips_and_only_then(
    before: bool | None, after: bool | None
) -> None:
    (entry,) = healthy(healthy(status=before), after, "Other", LATER)
    assert entry["lastTransitionTime"][11:13] == ("12" if before is after else "13")
    assert entry["reason"] == "Other"


def test_other_conditions_stay_as_they_are_and_where_they_are() -> None:
    other = {"type": "Reachable", "status": "False", "lastTransitionTime": "x", "extra": 1}
    assert healthy([other])[0] == other
    both = set_conditions(healthy([other]), {"Reachable": Condition(True, "Yes", "")}, 1, NOON)
    assert [entry["type"] for entry in both] == ["Reachable", "Healthy"]


def test_a_long_message_is_cut() -> None:
    (entry,) = set_conditions((), {"Healthy": Condition(False, "Bad", "x" * 50_000)}, 1, NOON)
    assert len(entry["message"]) == MAX_MESSAGE


def test_ready_is_the_first_that_does_not_hold() -> None:
    well, bad = Condition(True, "Fine", "Well."), Condition(None, "Unsure", "?")
    assert combine_into_ready(well, bad) is bad
    assert combine_into_ready(well, well) == Condition(True, "Ready", "Well. Well.")


def test_a_condition_is_found() -> None:
    assert find_condition(healthy(), "Healthy") == healthy()[0]
    assert find_condition(healthy(), "Reachable") is None
