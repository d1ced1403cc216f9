"""When a database is full: on series that grow, burst, swing and fall."""

import math
from datetime import timedelta

import pytest

from etcdmaint.health.room.size_trend import (
    KEPT_SAMPLES,
    forecast_file,
    forecast_in_use,
    with_sample,
)
from tests.unit.diagnosis.growth import MIB, QUOTA, grown, hours_left, recorded, sample


def in_use_forecast(samples, quota, now):
    """Forecast with the largest size in use that the newest sample allows."""
    return forecast_in_use(samples, quota, now, min(samples[-1].in_use_high, samples[-1].db_size))


def left(live: object, hours: float, **more: object) -> float | None:
    """The hours that are left of what is in use, None where none are told."""
    samples, now = grown(live, hours, **more)
    return hours_left(in_use_forecast(samples, QUOTA, now).full_at, now)


def test_what_grows_steadily_is_full_when_it_is() -> None:
    """At 20 MiB an hour from 500 MiB, with 100 MiB of old revisions, 2 GiB is reached after 72.4 hours."""
    for hours in (12, 24, 48, 66):
        assert left(lambda hour: 500 + 20 * hour, hours) == pytest.approx(
            72.4 - hours, rel=0.2, abs=2
        )


def test_the_saw_tooth_of_compaction_is_no_growth() -> None:
    assert left(lambda _: 1500, 48, churn=400) is None


def test_a_daily_rise_is_no_growth_once_it_was_seen() -> None:
    def day(hour: float) -> float:
        return 1200 + 200 * math.sin(2 * math.pi * hour / 24)

    told = [left(day, hours) for hours in range(36, 60)]
    assert all(hours is None or hours > 72 for hours in told)


def test_a_burst_of_two_hours_is_no_pace() -> None:
    told = [left(lambda hour: 800 + 150 * min(2, max(0, hour - 20)), at) for at in range(21, 48)]
    assert all(hours is None or hours > 24 for hours in told)


def test_a_leak_shows_within_six_hours_after_two_quiet_days() -> None:
    """At 100 MiB an hour from 600 MiB it is full 13.5 hours after it began: 7.5 are left."""
    told = left(lambda hour: 600 + 100 * max(0, hour - 48), 54)
    assert told is not None
    assert 7 < told < 12


def test_nothing_is_forecast_before_six_hours_were_measured() -> None:
    samples, now = grown(lambda hour: 500 + 100 * hour, 1 / 3)
    assert (
        in_use_forecast(samples, QUOTA, now).text
        == "not known yet: needs up to 5 h more of measurements"
    )
    samples, now = grown(lambda hour: 500 + 100 * hour, 5)
    assert in_use_forecast(samples, QUOTA, now).full_at is None
    samples, now = grown(lambda hour: 500 + 100 * hour, 6)
    assert in_use_forecast(samples, QUOTA, now).full_at is not None


def test_a_restored_etcd_is_measured_anew() -> None:
    """Sizes and revisions fall: what was before is another history."""

    def restored(hour: float) -> int:
        return 10_000 + int(600 * hour) if hour < 20 else int(600 * (hour - 20))

    samples, now = grown(lambda hour: 500 + 50 * (hour % 20), 22, revision=restored)
    assert (
        in_use_forecast(samples, QUOTA, now).text
        == "not known yet: needs up to 4 h more of measurements"
    )


def test_a_file_is_judged_since_its_last_defragmentation() -> None:
    """It falls from 1,900 MiB to 600 at hour 30, and grows by 50 an hour from there."""

    def file(hour: float) -> float:
        return 400 + 50 * hour if hour < 30 else 600 + 50 * (hour - 30)

    samples, now = grown(lambda _: 500, 32, churn=50, file=file)
    assert (
        forecast_file(samples, QUOTA, now).text
        == "not known yet: needs up to 4 h more of measurements"
    )
    samples, now = grown(lambda _: 500, 40, churn=50, file=file)
    assert hours_left(forecast_file(samples, QUOTA, now).full_at, now) == pytest.approx(19, abs=1)
    assert in_use_forecast(samples, QUOTA, now).full_at is None


def test_it_is_told_in_hours_then_in_days_and_not_beyond_two_weeks() -> None:
    told = {growth: in_use_forecast(*_grown_by(growth)).text for growth in (40.0, 10.0, 0.01, 0.0)}
    assert told[40.0].endswith(" h at this pace")
    assert told[10.0].endswith(" days at this pace")
    assert told[0.01] == told[0.0] == "not full within two weeks at this pace"
    samples, now = grown(lambda _: 2100, 10)
    assert in_use_forecast(samples, QUOTA, now).text == "full"
    assert "quota" in in_use_forecast(samples, None, now).text


def _grown_by(mib_an_hour: float) -> tuple[object, int, object]:
    samples, now = grown(lambda hour: 300 + mib_an_hour * hour, 20, churn=0)
    return samples, QUOTA, now


def test_two_days_are_kept_one_sample_an_hour() -> None:
    samples, now = grown(lambda _: 500, 100)
    assert len(samples) == KEPT_SAMPLES
    later = with_sample(samples, sample(now + timedelta(days=3), 5 * MIB, 6 * MIB, 10**6))
    assert len(later) == 1


def test_what_a_real_etcd_showed_is_forecast_to_within_a_quarter() -> None:
    """It grew by 1 MiB of live data an hour, whatever compaction and a defragmentation did to the sizes."""
    for hours in (12, 20, 26, 30, 40):
        samples, now = recorded(hours)
        high = max(each.in_use_high for each in samples[-6:])
        quota = high + 100 * MIB
        told = hours_left(in_use_forecast(samples, quota, now).full_at, now)
        assert told == pytest.approx(100, rel=0.25), hours


def test_two_hours_after_a_clean_up_it_no_longer_says_that_etcd_is_nearly_full() -> None:
    """It grew by 30 MiB an hour to 2,000 MiB, and a rescue dropped it to 500."""

    def cleaned(hour: float) -> float:
        return 560 + 30 * hour if hour < 48.3 else 500 + 30 * (hour - 48.3)

    assert left(cleaned, 48) == pytest.approx(0, abs=2)
    assert left(cleaned, 50.2) == pytest.approx(48, rel=0.2)


def cured(samples, now, mib):
    """The forecast one minute later, when so many MiB are in use and the file is as large as before."""
    later = now + timedelta(minutes=1)
    new = sample(later, mib * MIB, samples[-1].db_size, samples[-1].revision + 1)
    return forecast_in_use(with_sample(samples, new), QUOTA, later, present=mib * MIB), later


def test_a_cure_ends_full_at_once_although_nothing_else_is_known():
    samples, now = grown(lambda _: 2050, 0.5, churn=0)
    assert in_use_forecast(samples, QUOTA, now).text == "full"
    forecast, _ = cured(samples, now, 635)
    assert forecast.full_at is None
    assert forecast.text.startswith("not known yet")


def test_a_burst_that_filled_etcd_is_forgotten_from_its_cure_on():
    def burst(hour):
        return 2050 if 20.1 < hour < 20.4 else 635

    for steps in range(124, 170):
        samples, now = grown(burst, steps / 6 + 0.01, churn=0)
        assert in_use_forecast(samples, QUOTA, now).full_at is None, steps


@pytest.mark.parametrize("peak", [2060, 1990], ids=["full", "only the file was full"])
def test_after_a_cure_a_leak_is_forecast_from_the_present_size(peak):
    samples, now = grown(lambda hour: peak - 30 * (40.3 - hour), 40.5, churn=0)
    assert hours_left(in_use_forecast(samples, QUOTA, now).full_at, now) < 3
    forecast, later = cured(samples, now, 608)
    assert hours_left(forecast.full_at, later) == pytest.approx((2048 - 608) / 30, rel=0.05)


@pytest.mark.parametrize("mib", [2050, 2000])
def test_full_stays_while_live_data_fills_etcd(mib):
    """A compaction that frees two percent is no cure."""
    samples, now = grown(lambda hour: 900 if hour < 10.1 else 2050, 10.5, churn=0)
    forecast, later = cured(samples, now, mib)
    assert (forecast.text, forecast.full_at) == ("full", later)


def test_the_low_point_of_a_compaction_is_no_cure():
    samples, now = grown(lambda hour: 1000 + 10 * hour, 30.5, churn=400)
    before = hours_left(in_use_forecast(samples, QUOTA, now).full_at, now)
    forecast, later = cured(samples, now, 1305)
    assert hours_left(forecast.full_at, later) == pytest.approx(before, rel=0.1)
