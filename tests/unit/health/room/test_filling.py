"""The rule for when etcd is full, against a store that is simulated second by second."""

import math
import random

import pytest

from etcdmaint.health.room.filling import seconds_that_fit, seconds_until_full


@pytest.mark.parametrize("seed", range(30))
def test_it_agrees_with_a_store_that_drops_what_is_older_than_it_keeps(seed):
    chance = random.Random(seed)
    live_rate, rate = chance.choice([0, 1, 7]), chance.choice([0, 3, 40])
    kept, room = chance.randrange(10, 200), chance.randrange(1, 5000)
    held = chance.randrange(kept)
    used = (live_rate * t + rate * (min(held + t, kept) - held) for t in range(6000))
    full = next((t for t, size in enumerate(used) if size >= room), math.inf)
    told = seconds_until_full(
        room, live_rate=live_rate, history_rate=rate, history=rate * held, kept=kept
    )
    assert told == pytest.approx(full, abs=1)


def test_history_that_fits_never_fills_etcd():
    kept = seconds_that_fit(1000, 8)
    assert seconds_until_full(1000, history_rate=8, kept=kept - 1) == math.inf
    assert seconds_until_full(1000, history_rate=8, kept=kept + 1) == 125
