"""How etcd databases grow: made series, and one that a real etcd 3.7 showed, as hourly samples."""

import random
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from etcdmaint.api.custom_resources.connection import SizeSample
from etcdmaint.health.room.size_trend import with_sample

START = datetime(2026, 3, 1, tzinfo=UTC)
MIB = 1 << 20
QUOTA = 2048 * MIB

Live = Callable[[float], float]
"""Hours since the beginning to MiB of data that no compaction drops."""


def grown(
    live: Live,
    hours: float,
    *,
    churn: float = 100.0,
    file: Live | None = None,
    revision: Callable[[float], int] = lambda hour: 1000 + int(600 * hour),
    start: datetime = START,
) -> tuple[tuple[SizeSample, ...], datetime]:
    """What is kept of measurements every ten minutes, and when the last one was made.

    `churn`: MiB of old revisions that gather between two compactions, seen at any point of the saw-tooth.
    """
    rng = random.Random(1)
    samples: tuple[SizeSample, ...] = ()
    now = start
    for step in range(int(hours * 6)):
        hour, now = step / 6, start + timedelta(minutes=10 * step)
        in_use = int((live(hour) + churn * rng.random()) * MIB)
        size = int((file or (lambda hour: live(hour) + churn))(hour) * MIB)
        samples = with_sample(samples, sample(now, in_use, size, revision(hour)))
    return samples, now


def sample(now: datetime, in_use: int, size: int, revision: int) -> SizeSample:
    """One measurement."""
    hour = now.replace(minute=0, second=0, microsecond=0)
    return SizeSample(
        hour=hour, db_size=size, in_use_low=in_use, in_use_high=in_use, revision=revision
    )


def hours_left(full_at: datetime | None, now: datetime) -> float | None:
    """From now."""
    return None if full_at is None else (full_at - now).total_seconds() / 3600


RECORDED = (
    (4517888, 2924544, 13),
    (6361088, 5308416, 24),
    (12161024, 4243456, 42),
    (12161024, 5296128, 60),
    (12161024, 9805824, 69),
    (17694720, 7401472, 85),
    (17694720, 8458240, 97),
    (18485248, 9515008, 117),
    (18485248, 10571776, 134),
    (19275776, 16666624, 153),
    (24285184, 12681216, 165),
    (24285184, 18235392, 182),
    (24285184, 14798848, 191),
    (24285184, 15847424, 201),
    (26394624, 16904192, 219),
    (26394624, 17960960, 240),
    (27447296, 19017728, 253),
    (27447296, 22982656, 273),
    (32194560, 28532736, 288),
    (39047168, 22183936, 303),
    (39047168, 23236608, 324),
    (39047168, 26148864, 335),
    (39047168, 25346048, 345),
    (39047168, 32227328, 361),
    (39047168, 33284096, 380),
    (32256000, 32247808, 399),
    (39124992, 29601792, 414),
    (39124992, 30654464, 429),
    (39124992, 31711232, 446),
    (41496576, 32763904, 464),
    (41496576, 33820672, 478),
    (41496576, 36470784, 487),
    (45449216, 35934208, 505),
    (45449216, 36986880, 516),
    (45449216, 41754624, 530),
    (50982912, 39096320, 548),
    (50982912, 40153088, 568),
    (50982912, 47300608, 587),
    (55726080, 42266624, 605),
    (55726080, 43319296, 615),
)
"""File, in use and revision of an etcd 3.7.3. Before each sample 1 MiB was added, and 1 to 4 MiB were written
over old values; before 7 of 10 it was compacted, and before the 26th defragmented."""


def recorded(count: int) -> tuple[tuple[SizeSample, ...], datetime]:
    """The first of them, as if there were an hour between two."""
    samples: tuple[SizeSample, ...] = ()
    now = START
    for hour, (size, in_use, revision) in enumerate(RECORDED[:count]):
        now = START + timedelta(hours=hour)
        samples = with_sample(samples, sample(now, in_use, size, revision))
    return samples, now
