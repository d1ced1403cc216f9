"""What objects may ask for, and how the accounts of several replicas become one."""

from datetime import UTC, datetime, timedelta
from functools import partial, reduce
from itertools import permutations

import pytest

from etcdmaint.api.custom_resources.protection import (
    Incident,
    IncidentCause,
    parse_protection_annotation,
)
from etcdmaint.errors import InvalidInput
from etcdmaint.protection.incidents import describe_incident, with_incident

add_incident = partial(with_incident, now=datetime(2026, 1, 2, tzinfo=UTC))


def seen(kind, first, last, **more):
    first, last = (datetime(2026, 1, 1, tzinfo=UTC) + timedelta(seconds=s) for s in (first, last))
    return Incident(type=kind, first_seen_at=first, last_seen_at=last, **more)


def test_replicas_tell_one_story_in_whatever_order_they_write():
    cause = IncidentCause(resource="configmaps", namespace="shop", writer="syncer", percent=97)
    accounts = [
        seen("NoSpace", 0, 20, action="Not rescued: a member is down.", cause=cause),
        seen("NoSpace", 5, 21, action="Rescued: disarmed NOSPACE.", blocked_seconds=3.52),
        seen("NoSpace", 9, 20, blocked_seconds=1.2),
    ]
    for order in permutations(accounts):
        (story,) = reduce(add_incident, order * 2, ())
        assert describe_incident(story) == (
            "etcd refused writes (NOSPACE) for at least 21s. Rescued: disarmed NOSPACE. Members "
            "stalled for 3.5s in all. 97 % of the latest bytes were configmaps in namespace shop, "
            "written by syncer."
        )


def test_a_series_of_compactions_is_one_incident_and_the_last_five_stay():
    series = [
        seen("EarlyCompaction", at, at, history_kept_seconds=500 - at) for at in (0, 200, 400)
    ]
    (one,) = reduce(add_incident, series, ())
    assert (one.duration, one.history_kept_seconds) == ("6m40s", 100)
    outages = [seen("NoSpace", 500 + 10 * n, 505 + 10 * n) for n in range(6)]
    kept = reduce(add_incident, outages, (one,))
    assert [each.first_seen_at for each in kept] == [each.first_seen_at for each in outages[1:]]


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("", (False, False, 75, 10)),
        ("earlyCompaction, rescue,", (True, True, 75, 10)),
        ("earlyCompaction=true,rescue=false,minHistory=2m", (True, False, 120, 120)),
        ("minHistory=2m,minHistoryWhenCritical=30s", (False, False, 120, 30)),
        ("minHistoryWhenCritical=2m", (False, False, 120, 120)),
    ],
)
def test_an_annotation_says_what_the_spec_says(text, meant):
    spec = parse_protection_annotation({"etcdmaint.io/quota-protection": text})
    assert (
        spec.early_compaction,
        spec.rescue,
        spec.keep_seconds,
        spec.keep_seconds_when_critical,
    ) == meant


@pytest.mark.parametrize("text", ["true", "rescue=yes", "minHistory", "minHistory=0s", "=1"])
def test_an_annotation_that_cannot_be_read_is_refused(text):
    with pytest.raises(InvalidInput, match="quota-protection"):
        parse_protection_annotation({"etcdmaint.io/quota-protection": text})
