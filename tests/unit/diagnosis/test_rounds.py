"""Diagnoses hours in the life of a 2 GiB etcd, at every point of its rounds of compaction.

A model stands in for etcd, because these retentions are too long for real time.
tests/etcd/diagnosis/test_advice.py has
the same shapes with shorter ones.
"""

import math
import re
from itertools import accumulate

import pytest

from etcdmaint.diagnosis.facts import FindingLevel
from tests.unit.diagnosis.paces import seen

MINUTE, HOUR, ROOM = 60, 3600, 1548


def life(rate, retention, kubernetes, seconds):
    """Yield for each second what can be seen of it, until etcd is full. Rates are MiB a second.

    Each round compacts to the revision of the one before. The first round of an API server compacts nothing,
    and etcd's own compactor waits while that revision is compacted already.
    """
    written = [0, *accumulate(map(rate, range(seconds)))]
    dropped, last, rounds, count, file = -1, 0, 0, 0, 0
    for now in range(1, seconds):
        wanted = written[last if kubernetes else max(now - retention(now), 0)]
        if now - last >= retention(now) and (kubernetes or wanted > dropped):
            last, rounds = now, rounds + 1
            if rounds > kubernetes:
                dropped, count = wanted, count + 1
        old = written[now] - max(dropped, 0)
        if old >= ROOM:
            return
        file, free = max(file, old), max(math.ceil(file + 0.001 - old), 0)
        yield {
            "rate": rate(now), "old": round(old), "free": free, "uptime": now, "count": count,
            "every": count and now / count, "ago": now - last, "kubernetes": kubernetes, "put": written[now],
            "rounds": rounds * kubernetes,
        }  # fmt: skip


def then(before, after, at=3 * HOUR + 7):
    return lambda now: before if now < at else after


def always(value):
    return then(value, value)


def looks(moments, number=40):
    """Some of the moments with writes at the last rate: the first ones, and some of all."""
    busy = [each for each in moments if each["rate"] == moments[-1]["rate"]][5:-5]
    return busy[:200:13] + busy[:: len(busy) // number + 1]


HEALTHY = {
    "five minutes": (always(1.7), always(5 * MINUTE), False, HOUR),
    "an API server": (always(1.7), always(5 * MINUTE), True, HOUR),
    "an API server at one minute": (always(9), always(MINUTE), True, HOUR),
    "heavy churn at one minute": (always(9), always(MINUTE), False, HOUR),
    "half an hour": (always(0.3), always(30 * MINUTE), False, 5 * HOUR),
    "an hour": (always(0.15), always(HOUR), False, 9 * HOUR),
    "idle for hours": (then(0, 9), always(MINUTE), False, 4 * HOUR),
    "idle between two shifts": (
        lambda now: 0 if HOUR < now < 4 * HOUR else 1.7, always(5 * MINUTE), False, 5 * HOUR,
    ),
    "an API server that got a shorter interval": (
        then(0.2, 10, 3 * HOUR + 40), then(5 * MINUTE, 30), True, 4 * HOUR,
    ),
    "more load than before": (then(0.5, 1.7), always(5 * MINUTE), True, 4 * HOUR),
}  # fmt: skip
FILLING = {
    "nothing compacts": (always(1), always(math.inf), False, HOUR),
    "nothing compacts an old etcd": (then(0.01, 5), always(math.inf), False, 4 * HOUR),
    "an hour is too long": (always(0.3), always(HOUR), False, 3 * HOUR),
    "five minutes are a little too long": (always(3), always(5 * MINUTE), False, HOUR),
    "a burst at an API server": (then(0.1, 5), always(5 * MINUTE), True, 4 * HOUR),
    "a burst beside etcd's compactor": (then(0.1, 3), always(5 * MINUTE), False, 4 * HOUR),
}


@pytest.mark.parametrize("shape", HEALTHY)
def test_history_that_fits_never_gets_a_deadline_and_no_advice_once_it_has_levelled_off(shape):
    moments = list(life(*HEALTHY[shape]))
    assert len(moments) == HEALTHY[shape][-1] - 1, "it does not fill"
    for moment in looks(moments):
        found, full_in, advice = seen(**moment)
        assert full_in is None, moment
        if moment["uptime"] > 0.85 * len(moments):
            assert (found.state, advice) == (FindingLevel.WORKS, ""), moment
        elif "Stop " in advice:
            assert "Skip these steps" in found.plan.steps[0].warnings[0], moment


@pytest.mark.parametrize("shape", FILLING)
def test_history_that_does_not_fit_is_at_risk_and_each_deadline_is_true(shape):
    moments, told = list(life(*FILLING[shape])), []
    for moment in looks(moments):
        found, full_in, _ = seen(**moment)
        left = len(moments) + 1 - moment["uptime"]
        assert found.state is FindingLevel.AT_RISK, moment
        if full_in is not None:
            assert left / 2 <= full_in <= 2 * left, moment
            told.append(left)
    assert max(told) > MINUTE


@pytest.mark.parametrize("shape", ["a burst at an API server", "nothing compacts an old etcd"])
def test_a_burst_gets_quota_protection_and_no_setting_that_outlasts_it(shape):
    for moment in looks(list(life(*FILLING[shape])), 5):
        found, _, advice = seen(**moment)
        assert "far more than usual" in found.findings[0].summary
        assert "Turn on quota protection" in advice
        assert found.plan.steps[0].text.startswith("Stop ")
        if moment["uptime"] > 3 * HOUR + 2 * MINUTE:
            assert "short burst" not in advice
        assert "--etcd-compaction-interval=" not in advice
        assert ("retention=5m. " in advice) is not moment["kubernetes"]


def rounds(rate, keep, first, every, seconds):
    """Like `life`, for a compactor that begins at `first`, and `every` so often leaves `keep` seconds."""
    written = [0, *accumulate(10 * rate(now) for now in range(0, seconds, 10))]
    dropped = count = last = file = 0
    for now in range(10, seconds, 10):
        if now >= first and not (now - first) % every:
            dropped, count, last = written[(now - keep) // 10], count + 1, now
        if (old := written[now // 10] - dropped) >= ROOM:
            return
        file = max(file, old)
        yield {
            "rate": rate(now), "old": round(old), "free": int(file - old) + 1, "uptime": now, "count": count,
            "every": count and now / count, "ago": now - last, "put": written[now // 10],
        }  # fmt: skip


def test_a_retention_of_hours_that_fits_gets_no_deadline_and_loses_no_history():
    for moment in looks(list(rounds(always(0.034), 8 * HOUR, 8 * HOUR, HOUR, 16 * HOUR))):
        _, full_in, advice = seen(**moment)
        assert full_in is None, moment
        if moment["count"]:
            assert "Drop all history" not in advice, moment
        elif advice:
            assert int(re.match(r"Skip these steps .*? is (\d+)h", advice)[1]) >= 8, moment


def test_a_retention_of_hours_is_at_risk_when_the_load_has_risen():
    moments = list(rounds(then(0.01, 0.12, 100 * HOUR), 8 * HOUR, 8 * HOUR, HOUR, 110 * HOUR))
    assert moments[-1]["uptime"] < 104 * HOUR
    assert {seen(**each)[0].state for each in looks(moments)} == {FindingLevel.AT_RISK}


def test_a_compactor_that_leaves_next_to_nothing_is_no_risk():
    for moment in looks(list(rounds(always(3.5), 10, 5 * MINUTE, 5 * MINUTE, 2 * HOUR))[90:]):
        assert seen(**moment)[0].state is FindingLevel.WORKS, moment


def test_an_hourly_job_that_drops_all_history_is_no_risk():
    for moment in looks(list(rounds(always(0.1), 0, HOUR, HOUR, 9 * HOUR))[1080:]):
        assert seen(**moment)[0].state is FindingLevel.WORKS, moment
