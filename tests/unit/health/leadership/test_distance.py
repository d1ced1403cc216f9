"""Distant members, by round trips in milliseconds. Member 1 leads."""

from dataclasses import replace

import pytest

from etcdmaint.compaction.manual import History
from etcdmaint.defrag.members import choose_transferee
from etcdmaint.diagnosis.conclusions import findings_of
from etcdmaint.diagnosis.measuring.counts import facts_from_summary
from etcdmaint.diagnosis.summary import summarize
from etcdmaint.etcd.metrics import DurationHistogram, MemberMetrics, parse_metrics
from etcdmaint.health.leadership.distance import distant_leader
from tests.unit.health.observations import observation
from tests.unit.health.surveys import SLOW, survey, timed, took

NAME = "etcd_network_peer_round_trip_time_seconds"


def page(trips):
    """With etcd's buckets: from 0.1 ms, doubling."""
    lines = ["etcd_server_has_leader 1"]
    for peer, times in trips.items():
        for n in range(16):
            count = sum(each <= 2**n / 10 for each in times)
            lines.append(f'{NAME}_bucket{{To="{peer:x}",le="{2**n / 10000}"}} {count}')
        lines.append(f'{NAME}_sum{{To="{peer:x}"}} {sum(times) / 1000}')
        lines.append(f'{NAME}_count{{To="{peer:x}"}} {len(times)}')
    return parse_metrics("\n".join(lines))


@pytest.mark.parametrize(
    ("trips", "failed", "successor"),
    [
        pytest.param({2: [60], 3: [1]}, [], 3, id="distant"),
        pytest.param({2: [60], 3: [0.05]}, [], 3, id="the other is very near"),
        pytest.param({2: [3], 3: [0.4]}, [], 2, id="both near"),
        pytest.param({2: [75], 3: [60]}, [], 2, id="both distant"),
        pytest.param({2: [1] * 50 + [3000] * 5, 3: [1]}, [], 2, id="once stalled"),
        pytest.param({2: [0] * 900 + [60] * 9, 3: [1]}, [], 3, id="distant, and started late"),
        pytest.param({2: [60], 3: [0]}, [], 2, id="the other is not measured"),
        pytest.param({2: [60], 3: [60], 0x23: [1]}, [], 2, id="a removed member was near"),
        pytest.param({}, [], 2, id="no measurements"),
        pytest.param({2: [60], 3: [1]}, [3], 3, id="the near one failed once"),
        pytest.param({2: [60], 3: [1]}, [3, 3], 2, id="the near one failed twice"),
    ],
)
def test_a_distant_successor_is_passed_over(trips, failed, successor):
    """Also where only the distant one is defragmented."""
    assert (
        choose_transferee(observation(metrics={1: page(trips)}), {2}, failed=failed, earlier=None)
        == successor
    )


def disk(times):
    buckets = tuple((2**n / 1000, sum(each <= 2**n for each in times)) for n in range(14))
    return MemberMetrics(wal_fsync=DurationHistogram(len(times), sum(times) / 1000, buckets))


@pytest.mark.parametrize(
    ("second", "third", "trip", "successor"),
    [
        pytest.param([200] * 9, [1] * 9, 1, 3, id="slow"),
        pytest.param([1] * 90 + [900] * 5, [1] * 9, 1, 3, id="it stalls"),
        pytest.param(
            [1] * 90 + [900] * 5, [1] * 9, 30, 2, id="it has stalled, the other is distant"
        ),
        pytest.param([3] * 9, [0.3] * 9, 1, 2, id="both quick"),
        pytest.param([200] * 9, [150] * 9, 1, 2, id="both slow"),
        pytest.param([200] * 9, [], 1, 2, id="the other is not measured"),
        pytest.param([200] * 9, [1] * 9, 30, 3, id="slower than the other is distant"),
        pytest.param([12] * 9, [1] * 9, 60, 2, id="the other is more distant than it is slow"),
    ],
)
def test_a_successor_with_a_slow_disk_is_passed_over(second, third, trip, successor):
    pages = {1: page({2: [1], 3: [trip]}), 2: disk(second), 3: disk(third)}
    assert choose_transferee(observation(metrics=pages), {2}, failed=(), earlier=None) == successor


def along_a_line(*places):
    at = dict(enumerate(places, 1))
    return {a: page({b: [1 + abs(at[a] - at[b])] for b in at if b != a}) for a in at}


@pytest.mark.parametrize(
    ("places", "nearest"),
    [
        ((60, 0, 0), 2),
        ((0, 60, 0), None),
        ((0, 60, 120), None),
        ((9, 0, 0), None),
        ((60, 60, 0, 0, 0), 3),
        ((60, 60, 60, 0, 0), None),
        ((60, 0), None),
        ((0,), None),
    ],
)
def test_a_leader_is_distant_if_a_majority_reaches_another_voter_much_sooner(places, nearest):
    pages = along_a_line(*places)
    found = distant_leader(pages, pages, 1, reads=())
    assert (found and found.nearest) == nearest


@pytest.mark.parametrize("slow_disk", [False, True])
def test_diagnose_names_it_and_advises_a_transfer_unless_something_is_urgent(slow_disk):
    surveyed = survey(wal_fsync=took(*SLOW)) if slow_disk else survey()
    facts = facts_from_summary(summarize(surveyed, {}, None, History(100, 50, 1, 50)))
    found = distant_leader(along_a_line(60, 0, 0), (1, 2, 3), 1, reads=())
    finding = findings_of(replace(facts, distant_leader=found))[-1]
    assert finding.state == "WORKS"
    assert "the leader m1 is distant" in finding.summary
    assert "61 ms to it, and 1 ms to m2" in finding.summary
    assert any("move-leader 2 --endpoints=" in step.text for step in finding.steps) != slow_disk


def test_it_is_the_probable_cause_of_slow_reads_without_a_load():
    facts = facts_from_summary(summarize(timed(*[130] * 10), {}, None, History(100, 50, 1, 50)))
    found = distant_leader(along_a_line(60, 0, 0), (1, 2, 3), 1, reads=())
    (finding,) = findings_of(replace(facts, distant_leader=found))
    assert finding.state == "AT RISK"
    assert finding.cause.startswith("probably that the leader m1 is distant")
    assert "move-leader 2 --endpoints=" in finding.steps[0].text


@pytest.mark.parametrize(("reads", "distant"), [((130, 3, 90), False), ((130, 62, 90), True)])
def test_one_quick_read_shows_that_the_leader_was_only_busy(reads, distant):
    found = distant_leader(along_a_line(60, 0, 0), (1, 2, 3), 1, timed(*reads).reads.values())
    assert bool(found) == distant


def test_no_leader_is_called_distant_without_the_metrics_of_its_peers():
    assert distant_leader(along_a_line(60, 0, 0) | {3: None}, (1, 2, 3), 1, reads=()) is None
