"""What a sample of leases says of a change of leader."""

import pytest

from etcdmaint.health.leadership.lease import Lease, LeasedKey
from etcdmaint.health.leadership.leases import LeaseSample
from etcdmaint.health.leadership.strata import strata


def flow(first, last, per_minute=100):
    return [Lease(ttl=3600, age=60 * n + 30, size=per_minute) for n in range(first, last)]


@pytest.mark.parametrize(
    ("sample", "growth"),
    [
        pytest.param(flow(0, 60), 6000, id="steady"),
        pytest.param(flow(0, 20), 6000, id="begun 20 minutes ago"),
        pytest.param(flow(0, 20, 300) + flow(20, 60), 18000, id="tripled"),
        pytest.param(flow(30, 60), 3000, id="paused"),
        pytest.param([Lease(ttl=3600, age=n % 3, size=100) for n in range(60)], 6000, id="elected"),
        pytest.param(flow(0, 5) + flow(5, 6, 6000), 6500, id="elected five minutes ago"),
        pytest.param(flow(0, 1) + flow(3, 4), 200, id="two leases are no flow"),
        pytest.param([Lease(ttl=3600, age=3000)], 0, id="no keys"),
    ],
)
def test_a_transfer_adds_one_ttl_of_the_flow_and_at_least_what_there_is(sample, growth):
    assert LeaseSample(tuple(sample)).growth == pytest.approx(growth, rel=0.05)


@pytest.mark.parametrize("minutes", [1.5, 2, 6, 30])
def test_a_flow_counts_in_full_soon_after_it_has_begun(minutes):
    """100 kB a second."""
    ages = range(0, int(60 * minutes), 5)
    sample = tuple(Lease(ttl=3600, age=age, size=500_000) for age in ages)
    assert LeaseSample(sample).growth == pytest.approx(360e6, rel=0.05)


@pytest.mark.parametrize("minutes", [3, 5, 10])
@pytest.mark.parametrize("stopped_for", [0, 10])
def test_a_flow_that_has_just_risen_counts_in_full_beside_the_older_keys(minutes, stopped_for):
    sample = flow(stopped_for, stopped_for + minutes, 1000) + flow(stopped_for + minutes, 60)
    leases = LeaseSample(tuple(sample), interrupted=bool(stopped_for))
    assert leases.growth == pytest.approx(60_000, rel=0.05)


def written(minutes_ago, *keys):
    """A lease whose keys have a size and an age in minutes. There is one revision a minute."""
    keys = tuple(LeasedKey(1000 - age, 1000 - minutes_ago, size) for size, age in keys)
    return Lease(ttl=3600, age=60 * minutes_ago + 30, size=sum(k.size for k in keys), keys=keys)


@pytest.mark.parametrize("new", [0, 100])
def test_events_that_are_repeated_add_nothing(new):
    sample = (written(n, (new, n), (9000 * (n < 5), 500)) for n in range(60))
    assert LeaseSample(tuple(sample)).growth == pytest.approx(60 * new)


def test_new_events_count_although_each_is_repeated_at_first():
    sample = [
        written(0, (100, 0), (100, 1), (100, 2)),
        *(written(n, (100, n + 2)) for n in range(1, 20)),
    ]
    assert LeaseSample(tuple(sample)).growth == pytest.approx(6000)


@pytest.mark.parametrize("ago", [5, 20, 40, 600])
@pytest.mark.parametrize("interrupted", [False, True])
def test_the_ends_that_a_new_leader_has_spread_are_no_flow(ago, interrupted):
    sample = tuple(Lease(ttl=3600, age=max(0, ago - n), size=100) for n in range(40))
    assert LeaseSample(sample, count=40 * 750, interrupted=interrupted).growth == 4000


@pytest.mark.parametrize("trickle", [0, 1])
def test_a_batch_that_has_ended_is_no_flow(trickle):
    batch = (Lease(ttl=3600, age=360 - 3 * n, size=100) for n in range(20))
    assert LeaseSample((*batch, *flow(0, 5, trickle))).growth == 2000 + 5 * trickle


def test_the_first_seconds_after_a_restart_do_not_stand_for_an_hour():
    burst = (Lease(ttl=3600, age=n, size=100) for n in range(3))
    assert LeaseSample((*burst, Lease(ttl=3600, age=15, size=6000))).growth == 6300


@pytest.mark.parametrize(("days", "of_kubernetes"), [(7, False), (7, True), (30, True)])
def test_events_with_a_long_ttl_are_waited_for(days, of_kubernetes):
    lease = Lease(ttl=days * 86400 + 60, age=86400, size=1, is_kubernetes=of_kubernetes)
    leases = LeaseSample((lease,), seconds_since_transfer=86400)
    assert leases.has_prolonged_keys
    assert leases.seconds_until_prolonged_expire >= lease.ttl


def test_a_flow_that_nospace_has_stopped_counts_as_going_on():
    assert LeaseSample(tuple(flow(30, 60)), interrupted=True).growth == pytest.approx(
        6000, rel=0.05
    )


def test_a_renewal_speaks_for_the_other_leases_of_its_ttl_unless_one_is_overdue():
    renewed = Lease(ttl=3600, age=1199, size=100, age_at_renewal=1200)
    assert LeaseSample((renewed, *flow(0, 20))).growth == 0
    assert LeaseSample((renewed, *flow(0, 60))).growth == pytest.approx(6000)


def test_only_keys_from_before_a_transfer_are_prolonged():
    assert LeaseSample(tuple(flow(0, 10)), seconds_since_transfer=571).has_prolonged_keys
    assert not LeaseSample(tuple(flow(0, 9)), seconds_since_transfer=571).has_prolonged_keys
    assert not LeaseSample(
        (Lease(ttl=10**9, age=571, size=1),), seconds_since_transfer=571
    ).has_prolonged_keys


def test_a_leader_whose_snapshots_cannot_be_seen_may_block_for_long():
    sample = (Lease(ttl=120, age=1),)
    assert LeaseSample(sample).all_outlast_block(1)
    assert not LeaseSample(sample, metrics_show_snapshots=False).all_outlast_block(1)


@pytest.mark.parametrize(("ttl", "named"), [(3600, True), (150, False)])
def test_checkpoints_are_named_where_they_shorten_the_delay(ttl, named):
    assert (
        "checkpoints" in LeaseSample((Lease(ttl=ttl, age=1, size=60),)).describe_cost(60, 100)
    ) == named


@pytest.mark.parametrize("count", [0, 1, 5, 24, 25, 61, 1000, 10**6])
def test_a_sample_stands_for_every_lease_once_and_is_bounded(count):
    parts = strata(count)
    assert [0, *(part.stop for part in parts)] == [*(part.start for part in parts), count]
    assert min(count, 24) <= len(parts) < 125
    assert all(len(part) == 1 for part in parts[:47] + parts[-6:])
