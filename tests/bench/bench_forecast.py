"""Compares ways to tell an etcd's pace of growth: wrong alerts, missed ones, and the error of the time left.

`python -m tests.bench.bench_forecast --databases 12`: of each kind of growth so many databases with a quota of
2 GiB are measured every ten minutes for two weeks. An alert is told when 24 hours are left.

An alert is wrong if more than 72 hours are left. A warning counts if it comes at least three hours before
etcd is full. The error is the median over the steady databases.
"""

import argparse
import math
import random
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from itertools import combinations
from statistics import median

from etcdmaint.health.room.size_trend import (
    KEPT_SAMPLES,
    MIN_SAMPLES,
    growth_bytes_per_second,
    highest_recent_size,
)
from tests.bench.page import table

HOURS, QUOTA = 14 * 24, 2048.0
START = datetime(2026, 1, 1, tzinfo=UTC)
KINDS = ("steady", "flat", "daily", "daily and steady", "bursts", "leak", "saw-tooth of a day")
Pace = Callable[[Sequence[float]], float]


def grow(kind: str, rng: random.Random) -> list[float]:
    """MiB in use every ten minutes, seen at any point between two compactions."""
    level, churn = rng.uniform(0.1, 0.6) * QUOTA, rng.uniform(0.01, 0.12) * QUOTA
    noise, swing = rng.uniform(0.0005, 0.004) * QUOTA, rng.uniform(0.03, 0.12) * QUOTA
    room = QUOTA - level - churn
    full, leak_at, leak_for = rng.uniform(48, 300), rng.uniform(60, 250), rng.uniform(6, 48)
    jumps = [(rng.uniform(0, HOURS), rng.uniform(-0.05, 0.12) * QUOTA) for _ in range(6)]
    live: dict[str, Callable[[float], float]] = {
        "steady": lambda t: room * t / full,
        "flat": lambda _: 0.0,
        "daily": lambda t: swing * math.sin(2 * math.pi * t / 24),
        "daily and steady": lambda t: swing * math.sin(2 * math.pi * t / 24) + room * t / full,
        "bursts": lambda t: sum(size for at, size in jumps if at <= t),
        "leak": lambda t: room * max(0.0, t - leak_at) / leak_for,
        "saw-tooth of a day": lambda t: swing * (t % 24) / 24,
    }
    at = live[kind]
    return [
        max(50.0, level + at(step / 6)) + rng.gauss(0, noise) + churn * rng.random()
        for step in range(HOURS * 6)
    ]


def theil_sen(lows: Sequence[float]) -> float:
    """The median slope."""
    return median((b[1] - a[1]) / (b[0] - a[0]) for a, b in combinations(enumerate(lows), 2))


def least_squares(lows: Sequence[float]) -> float:
    """The usual line."""
    middle, mean = (len(lows) - 1) / 2, sum(lows) / len(lows)
    above = sum((hour - middle) * (low - mean) for hour, low in enumerate(lows))
    return above / sum((hour - middle) ** 2 for hour in range(len(lows)))


def chosen(lows: Sequence[float]) -> float:
    """What the operator does."""
    sizes = [(START + timedelta(hours=hour), round(low * 2**20)) for hour, low in enumerate(lows)]
    return growth_bytes_per_second(sizes) * 3600 / 2**20


WAYS: dict[str, Pace] = {
    "first and last of 48 h": lambda lows: (lows[-1] - lows[0]) / (len(lows) - 1),
    "least squares, 48 h": least_squares,
    "Theil-Sen, 48 h": theil_sen,
    "Theil-Sen, 6 h": lambda lows: theil_sen(lows[-MIN_SAMPLES:]),
    "Theil-Sen, the greater of 6 h and 48 h": lambda lows: max(
        theil_sen(lows), theil_sen(lows[-MIN_SAMPLES:])
    ),
    "chosen": chosen,
}


def judge(pace: Pace, databases: int) -> list[str]:
    """One row of the table."""
    wrong = hours = missed = filled = 0
    errors = []
    for kind in KINDS:
        for number in range(databases):
            sizes = grow(kind, random.Random(f"{kind}{number}"))
            full = next((step / 6 for step, size in enumerate(sizes) if size >= QUOTA), math.inf)
            lows = [min(sizes[step : step + 6]) for step in range(0, len(sizes), 6)]
            highs = [round(max(sizes[step : step + 6])) for step in range(0, len(sizes), 6)]
            warned = before = False
            for hour in range(MIN_SAMPLES, int(min(full, HOURS))):
                speed = pace(lows[max(0, hour - KEPT_SAMPLES) : hour])
                high = highest_recent_size(highs[:hour])
                left = (QUOTA - high) / speed if speed > 0 else math.inf
                alert, really = left < 24, full - hour
                hours += 1
                wrong += alert and really > 72
                # An alert of one hour is not told: the rule waits for half an hour.
                warned = warned or (alert and before and 3 <= really <= 72)
                before = alert
                if kind == "steady" and 6 <= really <= 72:
                    errors.append(abs(min(left, 1000.0) - really) / really)
            filled += full < HOURS
            missed += full < HOURS and not warned
    return [
        f"{100 * wrong / hours:.2f} %",
        f"{missed} of {filled}",
        f"{100 * median(errors):.0f} %",
    ]


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--databases", type=int, default=12)
    databases = parser.parse_args().databases
    head = ("pace", "hours with a wrong alert", "full without a warning", "error of the time left")
    print(table(head, [[name, *judge(pace, databases)] for name, pace in WAYS.items()]))


if __name__ == "__main__":
    main()
