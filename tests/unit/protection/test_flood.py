"""What counts as a flood, and when and how narrowly it is braked."""

import random
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from etcdmaint.api.brake import BrakeScope
from etcdmaint.api.protection import BrakeRecord, BrakeState
from etcdmaint.etcd.metrics import MemberMetrics
from etcdmaint.kube.creators import creations_in
from etcdmaint.protection import braking
from etcdmaint.protection.flood import Creation, Flood, Inflow, Source, source_of
from etcdmaint.protection.late_brake import FloodSize, disarm_limit

QUOTA, SIZE, REPORTS = 2 << 30, 20_000, "reports.example.com"
NOW = datetime(2026, 1, 1, tzinfo=UTC)
NARROW = BrakeScope(REPORTS, "scanner", manager="trivy")


def watch(net_objects, *, seconds, sees_deletions=True, churn=0):
    """Look once a step at a tenth of the changes. Return the inflow, the time, and the number of counts."""
    inflow, objects, counts = Inflow(REPORTS, b"", QUOTA), 50_000, 0
    for step, net in enumerate(net_objects, start=1):
        created, deleted = churn + max(net, 0), churn + max(-net, 0)
        objects += net
        seen = [Creation("scanner", "trivy", SIZE)] * (created // 10)
        inflow.add(step * seconds, seen, deleted // 10 * sees_deletions, 10)
        if inflow.needs_count(step * seconds):
            inflow.count(step * seconds, objects)
            counts += 1
    return inflow, step * seconds, counts


@pytest.mark.parametrize("seconds", [1, 60, 1800])
def test_a_flood_is_proven_at_any_pace_with_few_counts_and_ends_when_it_stops(seconds):
    inflow, now, counts = watch([1100] * 35, seconds=seconds)
    assert inflow.rate(now) == pytest.approx(1100 * SIZE / seconds, rel=0.05)
    assert inflow.is_growing(now)
    assert counts <= 10
    assert not inflow.is_growing(now + 6 * seconds)
    assert not inflow.rate(now + 61 + 4 * seconds)


@pytest.mark.parametrize("seed", range(20))
@pytest.mark.parametrize("sees_deletions", [True, False])
def test_objects_that_only_replace_others_are_no_flood(seed, sees_deletions):
    chance = random.Random(seed)
    swings = [net for _ in range(50) for size in [chance.randrange(1000)] for net in (size, -size)]
    inflow, now, _ = watch(swings, seconds=10, churn=2000, sees_deletions=sees_deletions)
    assert not inflow.rate(now)


def test_growth_that_takes_a_week_is_left_to_the_forecast():
    inflow, now, _ = watch([1100] * 10, seconds=7 * 864)
    assert not inflow.rate(now)


@pytest.mark.parametrize(
    ("live", "hours_to_fill_the_quota", "due"),
    [(0.74, 0.01, False), (0.75, 1, True), (0.76, 48, False), (0.79, 48, True)],
)
def test_a_flood_is_braked_from_three_quarters_on_and_a_slow_one_later(
    live, hours_to_fill_the_quota, due
):
    rate = QUOTA / (3600 * hours_to_fill_the_quota)
    assert braking.is_due(Flood(Source(REPORTS), rate, int(live * QUOTA), QUOTA)) is due


def spread(writer, namespaces=("a", "b", "c")):
    return [Creation(namespace, writer, SIZE) for namespace in namespaces for _ in range(10)]


@pytest.mark.parametrize(
    ("resource", "creations", "scope", "needs_user"),
    [
        (
            REPORTS,
            spread("trivy", ["scanner"]) + [Creation("shop", "shop", 100)] * 99,
            NARROW,
            False,
        ),
        (REPORTS, spread("trivy"), BrakeScope(REPORTS, manager="trivy"), False),
        (REPORTS, spread("", ["a"]), BrakeScope(REPORTS, "a"), False),
        (REPORTS, spread(""), BrakeScope(REPORTS), True),
        (REPORTS, spread("one") + spread("other"), BrakeScope(REPORTS), True),
        (REPORTS, spread("kubectl-create"), BrakeScope(REPORTS), True),
        (REPORTS, spread("Go-http-client"), BrakeScope(REPORTS), True),
        ("secrets", spread("trivy", ["a"]), BrakeScope("secrets", "a"), True),
        ("events", spread("kyverno"), BrakeScope("events"), True),
    ],
)
def test_a_brake_is_as_narrow_as_the_evidence(resource, creations, scope, needs_user):
    assert braking.scope_of(source_of(resource, creations), []) == scope
    assert braking.needs_user(scope) is needs_user


def test_a_writer_that_moves_on_to_the_next_namespace_is_braked_in_all():
    moved = source_of(REPORTS, spread("trivy", ["next"]))
    assert braking.scope_of(moved, [NARROW]) == BrakeScope(REPORTS, manager="trivy")
    assert braking.scope_of(replace(moved, writer="another"), [NARROW]).namespace == "next"


def test_the_number_of_requests_names_no_user_if_a_few_objects_have_the_bytes():
    assert source_of("secrets", spread("")).even
    assert not source_of(
        "secrets", [Creation("a", "", 500)] * 90 + [Creation("a", "", 10**6)] * 10
    ).even


def record(state):
    return BrakeRecord.of(NARROW, state)


def brake(age):
    return braking.automatic_brake(NARROW, NOW - timedelta(seconds=age), 600)


IN_FORCE, LIFTED, WITHDRAWN = map(record, BrakeState)


@pytest.mark.parametrize(
    ("records", "ages", "given", "expected"),
    [
        pytest.param([IN_FORCE], [10], {}, ([IN_FORCE], [], []), id="young"),
        pytest.param([IN_FORCE], [301], {}, ([IN_FORCE], [301], []), id="renewed"),
        pytest.param([IN_FORCE], [301], {"needed": False}, ([IN_FORCE], [], []), id="not needed"),
        pytest.param(
            [IN_FORCE], [301], {"listed": []}, ([IN_FORCE], [], []), id="not listed any more"
        ),
        pytest.param([IN_FORCE], [601], {}, ([], [], [601]), id="ended while no operator ran"),
        pytest.param([], [10], {}, ([IN_FORCE], [], []), id="set by a replica that died"),
        pytest.param([IN_FORCE], [310, 5], {}, ([IN_FORCE], [], [310]), id="half renewed"),
        pytest.param([IN_FORCE], [], {}, ([LIFTED], [], []), id="lifted"),
        pytest.param([LIFTED], [], {}, ([LIFTED], [], []), id="stays lifted"),
        pytest.param([LIFTED], [], {"needed": False}, ([], [], []), id="purged"),
        pytest.param([LIFTED], [], {"calm": [REPORTS]}, ([], [], []), id="calm"),
        pytest.param([WITHDRAWN], [100], {}, ([WITHDRAWN], [], [100]), id="withdrawn"),
    ],
)
def test_the_life_of_an_automatic_brake(records, ages, given, expected):
    settings = {"seconds": 600, "listed": [REPORTS], "needed": True} | given
    review = braking.review(records, list(map(brake, ages)), NOW, **settings)
    stored, renewed, deleted = expected
    assert review == braking.Review(
        tuple(stored), tuple(map(brake, renewed)), tuple(map(brake, deleted))
    )
    assert bool(braking.given_up(review.records, REPORTS)) == (
        LIFTED in stored or WITHDRAWN in stored
    )


@pytest.mark.parametrize(
    ("others_a_second", "leases", "lowest", "highest"),
    [(1, 5, 0.98, 0.99), (50, 200, 0.96, 0.98), (1000, 200, 0.9, 0.9), (None, 5, 0.94, 0.95)],
)
def test_a_late_brake_needs_room_for_ten_minutes_of_the_other_writes(
    others_a_second, leases, lowest, highest
):
    flood, day = FloodSize(100_000, 16_000, leases), 86_400
    others = (others_a_second or 0) * day
    written = {"puts": flood.objects + others, "put_bytes": flood.objects * 16_000 + others * 700}
    metrics = others_a_second and MemberMetrics(process_start=1, **written)
    assert lowest <= float(disarm_limit(flood, metrics, QUOTA, 1 + day)) <= highest


def test_only_creations_in_the_scope_are_read_from_the_requests_of_an_api_server():
    header = (
        "ArriveTime, UserName, Verb, APIPath, Namespace, Name, APIVersion, Resource, SubResource"
    )
    rows = [
        "t1, old, create, /p, a, , v1, events, ",
        "t2, new, create, /p, a, , events.k8s.io/v1, events, ",
        "t3, reader, list, /p, a, , v1, events, ",
        "t4, elsewhere, create, /p, b, , v1, events, ",
        "t5, foreign, create, /p, a, , example.com/v1, events, ",
        "t6, CN=odd, O=name, create, /p, a, , v1, events, ",
    ]
    dump = "\n".join([header, *rows, ""])
    assert list(creations_in(dump, BrakeScope("events", "a"))) == [("old", "t1"), ("new", "t2")]
    assert list(creations_in("<html>\n", BrakeScope("events"))) == []
