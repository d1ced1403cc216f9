"""A healthy survey, in which a test changes one thing. Unequal quotas or releases would be a finding."""

from dataclasses import replace

from etcdmaint.etcd.metrics import DurationHistogram, LoadMetrics, MemberMetrics
from etcdmaint.health.consistency import Comparison
from etcdmaint.health.survey import Scrape, Survey
from etcdmaint.health.timed_reads import TimedReads
from tests.unit.health.observations import MIB, observation, status

NOW, DAY = 1_800_000_000.0, 86400.0


def took(*milliseconds):
    """With etcd's buckets: from 1 ms, doubling."""
    buckets = tuple((2**n / 1000, sum(ms <= 2**n for ms in milliseconds)) for n in range(14))
    return DurationHistogram(len(milliseconds), sum(milliseconds) / 1000, buckets)


FAST, SLOW = [2] * 1000, [300] * 20
WELL = MemberMetrics(
    process_start_unix_time=NOW - DAY, compacted_revision=50, wal_fsync=took(*FAST), backend_commit=took(*FAST),
    peer_round_trip=took(*FAST), leader_changes=1, proposals_pending=0, proposals_failed=0, proposals_applied=9,
)  # fmt: skip


def survey(says=None, before=None, seconds=5, **metrics):
    """Member m2 `says` other things in its status, and has other metrics now and `before`."""
    statuses = {n: status(n, alike=True, db_size=100 * MIB) for n in (1, 2, 3)}
    statuses[2] = says if isinstance(says, Exception) else replace(statuses[2], **says or {})
    return Survey(
        cluster_id=1,
        observation=observation(statuses=statuses),
        latest_scrape=Scrape(NOW, {1: WELL, 2: replace(WELL, **metrics), 3: WELL}),
        earlier_scrape=Scrape(
            NOW - seconds, {} if before is None else {2: replace(WELL, **before)}
        ),
        data=Comparison(),
    )


def loaded(before=None, seconds=5, of_member=None, **load):
    """Member m2 has a database of 30 MiB and this load; its counters were 0 before."""
    calm = LoadMetrics(
        resident_bytes=60 * MIB, slow_requests=0, watchers=0, slow_watchers=0, pending_events=0
    )
    earlier = {"load": replace(calm, **before or {})}
    now = {"db_size": 30 * MIB, "load": replace(calm, **load), **(of_member or {})}
    surveyed = survey(before=earlier, seconds=seconds, **now)
    others = dict.fromkeys((1, 3), replace(WELL, db_size=30 * MIB, load=calm))
    return replace(
        surveyed, latest_scrape=Scrape(NOW, {**surveyed.latest_scrape.members, **others})
    )


def timed(*milliseconds, round_trip=1, usual_trip=0):
    seconds = tuple(each / 1000 for each in milliseconds)
    reads = TimedReads(seconds, round_trip / 1000, usual_trip / 1000)
    return replace(loaded(), reads={2: reads})
