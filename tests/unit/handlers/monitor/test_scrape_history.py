"""Which earlier scrape the checks get, and what it costs to keep them."""

import tracemalloc

from etcdmaint.etcd.metrics import DurationHistogram, MemberMetrics
from etcdmaint.handlers.monitor.scrape_history import ScrapeHistory
from etcdmaint.health.survey import Scrape


def scrape(at):
    def histogram(count):
        buckets = tuple((2**power / 1000, count + power) for power in range(14))
        return DurationHistogram(count + 14, 1.5, buckets)

    def member(count):
        return MemberMetrics(
            quota=count, wal_fsync=histogram(count), round_trips_by_peer={9: histogram(2 * count)}
        )

    return Scrape(at, {member_id: member(1000 * member_id + at) for member_id in (1, 2, 3)})


def test_the_earlier_scrape_is_the_newest_that_is_15_minutes_old_or_else_the_first():
    history = ScrapeHistory()
    assert history.add(scrape(0)) == (Scrape(), scrape(0))
    for at, earlier in ((300, 0), (900, 0), (1199, 0), (1200, 300), (5000, 1200)):
        assert history.add(scrape(at)) == (scrape(earlier), scrape(at))


def test_a_page_that_fails_keeps_its_quota_until_its_member_is_removed():
    history = ScrapeHistory()
    history.add(scrape(0))
    for at in (30, 60):
        _, latest = history.add(Scrape(at, {1: None, 4: None}))
        assert latest.members == {1: MemberMetrics(quota=1000), 4: None}


def test_a_scrape_that_waits_takes_a_fraction_of_its_memory():
    history = ScrapeHistory()
    tracemalloc.start()
    try:
        plain = [scrape(at) for at in range(0, 900, 30)]
        before, _ = tracemalloc.get_traced_memory()
        for each in plain:
            history.add(each)
        after, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert after - before < before / 3
