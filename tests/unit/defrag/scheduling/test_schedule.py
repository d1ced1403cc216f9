"""The ticks of schedules, held against what robfig/cron said (cron_robfig.json), and daylight saving."""

import json
from datetime import UTC, datetime, timedelta
from itertools import islice
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdmaint.defrag.scheduling.schedule import jitter, parse_schedule
from etcdmaint.errors import InvalidInput

GO = json.loads(Path(__file__).with_name("cron_robfig.json").read_text())["schedules"]
BERLIN, NEW_YORK = "Europe/Berlin", "America/New_York"


def ticks(cron: str, after: str, count: int, zone: str = "") -> list[str]:
    """The next ticks as the zone's clock shows them."""
    schedule = parse_schedule(cron, zone)
    found = islice(schedule.after(datetime.fromisoformat(after).replace(tzinfo=UTC)), count)
    return [tick.astimezone(schedule.zone).strftime("%d %H:%M %z") for tick in found]


def test_every_schedule_that_robfig_cron_takes_has_the_same_ticks() -> None:
    """And what it refuses is refused, but for 7, which is Sunday here."""
    differing = {}
    for cron, zone, after, wanted in GO:
        start = datetime.fromisoformat(after)
        try:
            schedule = parse_schedule(cron, "" if zone == "UTC" else zone)
            found = [tick.isoformat() for tick in islice(schedule.after(start), len(wanted) or 1)]
        except InvalidInput:
            found = []
        if found != [datetime.fromisoformat(tick).isoformat() for tick in wanted]:
            differing[cron, zone, after] = (found, wanted)
    assert differing == {}


def test_seven_is_sunday() -> None:
    sundays = ticks("0 0 * * 0", "2026-10-01", 3)
    assert ticks("0 0 * * 7", "2026-10-01", 3) == sundays
    assert ticks("0 0 * * 6-7", "2026-10-01", 4) == ticks("0 0 * * 0,6", "2026-10-01", 4)


@pytest.mark.parametrize(
    ("cron", "says"),
    [
        ("@every 5m", "none of @hourly"),
        ("0 0 L * *", "day of the month"),
        ("0 0 15W * *", "day of the month"),
        ("0 0 * * 5#2", "weekday"),
        ("0 0 30 2 *", "never comes"),
        ("0 0 31 4,6 *", "never comes"),
        ("0 0 0 * * *", "6 fields"),
        ("0 24 * * *", "from 0 to 23"),
        ("0 0 * * fri-mon", "range"),
    ],
)
def test_a_schedule_that_cannot_be_kept_is_refused(cron: str, says: str) -> None:
    with pytest.raises(InvalidInput, match=says) as caught:
        parse_schedule(cron, timezone="")
    assert caught.value.field == "cron"


@pytest.mark.parametrize("zone", ["Europe", "Europe/", "../etc/passwd", "Local", "europe/berlin"])
def test_an_unknown_zone_is_refused(zone: str) -> None:
    with pytest.raises(InvalidInput) as caught:
        parse_schedule("@daily", zone)
    assert caught.value.field == "timezone"


def test_the_zones_are_those_of_the_package(monkeypatch: pytest.MonkeyPatch) -> None:
    """Whatever the image has."""
    monkeypatch.setattr("zoneinfo.TZPATH", ())
    assert ticks("0 3 * * *", "2026-07-01", 1, "Asia/Tokyo") == ["02 03:00 +0900"]


def test_a_fixed_time_that_is_skipped_runs_after_the_gap_and_a_doubled_one_once() -> None:
    assert ticks("30 2 * * *", "2026-03-28T12:00", 2, BERLIN) == [
        "29 03:00 +0200",
        "30 02:30 +0200",
    ]
    assert ticks("30 2 * * *", "2026-10-24T12:00", 2, BERLIN) == [
        "25 02:30 +0200",
        "26 02:30 +0100",
    ]
    assert ticks("30 1 * * *", "2026-11-01T04:00", 2, NEW_YORK) == [
        "01 01:30 -0400",
        "02 01:30 -0500",
    ]


def test_where_minute_or_hour_begins_with_a_star_real_time_counts() -> None:
    assert ticks("30 * * * *", "2026-10-24T23:45", 3, BERLIN) == [
        "25 02:30 +0200",
        "25 02:30 +0100",
        "25 03:30 +0100",
    ]
    assert ticks("*/30 2 * * *", "2026-03-28T12:00", 1, BERLIN) == ["30 02:00 +0200"]


def test_no_tick_is_before_the_moment_that_was_asked_for() -> None:
    """In the second pass of a doubled hour the first pass is over."""
    assert ticks("50 2 * * *", "2026-10-25T01:10", 1, BERLIN) == ["26 02:50 +0100"]


@settings(max_examples=60, deadline=None)
@given(
    cron=st.sampled_from(
        (
            "* * * * *",
            "*/7 * * * *",
            "0 3 * * *",
            "30 2 * * *",
            "0 0 1 * *",
            "0 0 29 2 *",
            "5 4 * * 1",
        )
    ),
    zone=st.sampled_from(("", BERLIN, NEW_YORK, "Australia/Lord_Howe")),
    hours=st.integers(0, 24 * 400),
    seconds=st.integers(0, 3600),
)
def test_the_newest_tick_is_the_last_that_is_over(
    cron: str, zone: str, hours: int, seconds: int
) -> None:
    """However long ago it was asked last."""
    schedule = parse_schedule(cron, zone)
    since = next(schedule.after(datetime(2026, 1, 1, tzinfo=UTC)))
    until = since + timedelta(hours=hours, seconds=seconds)
    newest = schedule.newest(since, until)
    assert since <= newest <= until
    assert next(schedule.after(newest)) > until


def test_the_jitter_is_the_same_for_an_object_and_spread_over_many() -> None:
    assert jitter("a", 0) == timedelta()
    assert jitter("a", 3600) == jitter("a", 3600)
    spread = {jitter(f"uid-{number}", 9).total_seconds() for number in range(200)}
    assert spread == set(range(10))
