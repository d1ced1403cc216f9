"""Which of the operator's forecasts `diagnose` repeats."""

from datetime import UTC, datetime, timedelta

import pytest

from etcdmaint.api.custom_resources.connection import ForecastStatus
from etcdmaint.diagnosis.analysis.time_left import BASIS_OPERATOR_FORECAST, time_left
from etcdmaint.diagnosis.model.growth_rates import estimate_growth_rates
from etcdmaint.diagnosis.model.pace import GrowthSigns
from etcdmaint.diagnosis.summary import ClusterSummary
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from etcdmaint.storage.writes.activity import WriteActivity
from tests.unit.diagnosis.diagnosing import member
from tests.unit.diagnosis.paces import Stopwatch


def left(size, in_use, **hours):
    """The time left for an idle etcd with a quota of 2048 MiB, and a forecast in hours from now."""
    now = datetime.now(UTC)
    forecast = ForecastStatus(**{name: now + timedelta(hours=n) for name, n in hours.items()})
    report = ClusterSummary(
        cluster_id=1, members=(member(size=size, in_use=in_use),), alarms=(), lock=None, lock_error=None,
        read_error=None, history=None, compacted_at=None, compaction="", forecast=forecast,
    )  # fmt: skip
    idle = WriteActivity(Stopwatch(), ObjectReader(Keyspace()))
    return time_left(report, estimate_growth_rates(report, idle, GrowthSigns()), idle.seconds)


def test_a_time_that_has_passed_is_ignored_below_the_limit():
    assert left(635, 600, in_use_full_at=-0.01, file_full_at=-0.01) == (None, "")


def test_a_time_that_has_passed_does_not_hide_one_that_has_not():
    seconds, source = left(635, 600, in_use_full_at=-1, file_full_at=5)
    assert (seconds, source) == (pytest.approx(5 * 3600, rel=0.01), BASIS_OPERATOR_FORECAST)


def test_a_time_that_has_passed_counts_only_for_the_size_that_is_at_the_limit():
    assert left(2048, 2048, in_use_full_at=-1) == (0, BASIS_OPERATOR_FORECAST)
    assert left(2048, 600, file_full_at=-1) == (0, BASIS_OPERATOR_FORECAST)
    assert left(2048, 600, in_use_full_at=-1) == (None, "")
