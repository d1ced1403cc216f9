"""A watch that has seen little of what etcd took blames nobody, and says how much it saw."""

from dataclasses import replace

import pytest

from etcdmaint.cli.diagnosis.report import conclude
from etcdmaint.diagnosis.analysis.missed_writes import (
    MeasuredWrites,
    what_was_missed,
    without_minor_writers,
)
from etcdmaint.diagnosis.measuring.counts import with_writers
from etcdmaint.diagnosis.model.growth import MemberGrowth
from etcdmaint.diagnosis.model.pace import GrowthRates, RetentionEstimate
from etcdmaint.diagnosis.model.turnover import TurnoverActivity
from etcdmaint.etcd.types import KeyValue
from etcdmaint.keyspace import Keyspace
from etcdmaint.storage.object_reader import ObjectReader
from tests.unit.diagnosis.diagnosing import MIB, etcd
from tests.unit.diagnosis.paces import Stopwatch

SIZE = 1000
"""Of each watched key with its value."""


def watched(*, skipped, put, in_use, **facts):
    """Watch 1,000 writes of agents in five seconds. `put` and `in_use` are the measured MiB."""
    watch = TurnoverActivity(clock := Stopwatch(), ObjectReader(Keyspace()))
    keys = (b"/fleet/%d" % (n % 10) for n in range(1000))
    watch.add(KeyValue(key, bytes(SIZE - 8), 2, 1, n) for n, key in enumerate(keys, start=2))
    watch.skip_to(watch.last + skipped)
    clock.seconds = 5.0
    pace = GrowthRates(
        1900 * MIB,
        0,
        in_use * MIB / 5,
        0,
        RetentionEstimate(3600, 3600, "nothing has compacted it yet"),
    )
    seen = with_writers(etcd(148, 148, 100, 48, growth_rates=pace, **facts), watch)
    measured = MeasuredWrites(
        seconds=5.0, put_bytes=put and put * MIB, in_use_growth_bytes=in_use * MIB
    )
    found = without_minor_writers(seen, watch, measured)
    return replace(found, unknown=tuple(what_was_missed(found, watch)))


@pytest.mark.parametrize(
    ("skipped", "put", "in_use"),
    [(1000, 12, 12), (0, 12, 12), (1000, 12, 0), (1000, None, 6), (0, 1, 20)],
    ids=["rests", "falls behind", "beside a compaction", "no metrics", "leases"],
)
def test_writers_that_explain_little_are_not_blamed(skipped, put, in_use):
    facts = watched(skipped=skipped, put=put, in_use=in_use)
    assert facts.most_written_groups == ()
    assert facts.unknown[0].endswith("explain little of the growth.")


@pytest.mark.parametrize(
    ("skipped", "put", "in_use", "facts"),
    [
        (9000, 10, 12, {}),
        (0, 1, 6, {}),
        (0, None, 6, {}),
        (0, 1, 50, {"growth": {"etcd-0": MemberGrowth(is_sending_snapshot=True)}}),
        (0, 1, 50, {"compacting": frozenset({"etcd-0"})}),
    ],
    ids=["a fair sample", "copied pages", "all seen without metrics", "a backup", "a compaction"],
)
def test_a_writer_that_explains_the_growth_stays_named(skipped, put, in_use, facts):
    found = watched(skipped=skipped, put=put, in_use=in_use, **facts)
    assert [each.location for each in found.most_written_groups] == ["/fleet/*"]


def test_only_a_partial_watch_says_its_share():
    assert watched(skipped=0, put=1, in_use=1).unknown == ()
    assert watched(skipped=1, put=1, in_use=1).unknown == (
        "Who writes: 99% of the writes were seen, so the figures are estimates.",
    )


def test_the_plan_searches_for_the_writer_that_was_missed():
    facts = replace(
        watched(skipped=1000, put=20, in_use=20),
        seconds_until_full=475.0,
        forecast_basis="at this pace",
    )
    found = conclude(facts, 1.0)
    worst = found.findings[0]
    assert worst.cause == (
        "not known. etcd takes 4Mi a second, and the writes that were seen explain 390.6Ki."
    )
    assert "The size in use grows by 4Mi a second" in worst.summary
    assert "/fleet" not in f"{worst}{found.plan.steps}"
    assert "etcdmaint top --sort=bytes" in [each.command for each in found.plan.steps]
