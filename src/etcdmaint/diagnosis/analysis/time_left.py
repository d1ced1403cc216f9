"""Estimates the time until etcd reaches its quota, for `Facts.seconds_until_full`.

There are two sources: the writes that `diagnose` has watched for some seconds, and the forecast that the
operator has made from hours of samples. Only a time below three days is given.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from etcdmaint.diagnosis.model.pace import (
    FORECAST_HORIZON_SECONDS,
    USUAL_COMPACTION_SECONDS,
    GrowthRates,
)
from etcdmaint.diagnosis.summary import ClusterSummary, MemberReport

if TYPE_CHECKING:
    from etcdmaint.api.connection import ForecastStatus

BASIS_OPERATOR_FORECAST = "as the operator has measured for hours"
SOON_SECONDS = 72 * 3600.0
USUAL_HISTORY_SECONDS = 2 * USUAL_COMPACTION_SECONDS
"""kube-apiservers keep between five and ten minutes of history."""


def time_left(
    report: ClusterSummary, pace: GrowthRates | None, watched: float
) -> tuple[float | None, str]:
    """Return the seconds until etcd is full, or None, and what they rest on, as the end of a sentence.

    The operator's forecast wins, unless the writes of the `watched` seconds fill etcd within ten minutes.
    """
    seconds = None
    source = ""
    if (
        pace
        and pace.bytes_until_full > 0
        and (full_in := pace.seconds_until_full(pace.retention.least)) < SOON_SECONDS
    ):
        condition = "nothing is deleted"
        if (
            pace.history_bytes_per_second > pace.live_bytes_per_second
            and pace.seconds_until_full(0) > 2 * full_in
        ):
            condition = (
                "it is compacted no sooner" if pace.retention.is_regular else "nothing compacts it"
            )
        if pace.seconds_until_full(pace.retention.most) > min(
            full_in / 1.5, FORECAST_HORIZON_SECONDS
        ):
            seconds = full_in
            watched = max(watched, 1)
            source = f"if as much is written as in these {watched:.0f} seconds, and {condition}"
    if report.forecast is not None and (seconds is None or seconds > USUAL_HISTORY_SECONDS):
        by_operator = _left_by_operator(report.forecast, report.members)
        if by_operator < SOON_SECONDS:
            return by_operator, BASIS_OPERATOR_FORECAST
    return seconds, source


def _left_by_operator(forecast: ForecastStatus, members: Sequence[MemberReport]) -> float:
    """Return the seconds until etcd is full by the operator's forecast, or infinity if that gives no time.

    A time that has passed counts only while a member is at its limit. Otherwise etcd was cured since, or
    the operator has stopped measuring.
    """
    limits = [(each, each.size_limit_bytes or math.inf) for each in members]
    in_use_is_full = any((each.db_size_in_use or 0) >= limit for each, limit in limits)
    file_is_full = any((each.db_size or 0) >= limit for each, limit in limits)
    now = datetime.now(UTC)
    seconds_left = math.inf
    for full_at, is_full in (
        (forecast.in_use_full_at, in_use_is_full),
        (forecast.file_full_at, file_is_full),
    ):
        if full_at and (full_at > now or is_full):
            seconds_left = min(seconds_left, max((full_at - now).total_seconds(), 0.0))
    return seconds_left
