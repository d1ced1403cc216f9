"""Which announcements of another client count as carried out. No etcd is asked."""

import pytest

from etcdmaint.clock import SystemClock
from etcdmaint.compaction.announcements import AnnouncementTracker
from etcdmaint.health.compacted import CompactionObserver
from tests.unit.clock import START


@pytest.mark.parametrize(("compacted", "is_done"), [(199, False), (200, True)])
async def test_an_announcement_is_done_only_when_etcd_is_compacted_that_far(compacted, is_done):
    outcome = AnnouncementTracker(SystemClock())
    witness = CompactionObserver()
    witness.record(100, 300, 0.0)
    await outcome.confirm(witness, None, 300.0, 300)
    outcome.announce(200, START)
    witness.record(compacted, 300, 0.0)
    await outcome.confirm(witness, None, 300.0, 300)
    assert (outcome.is_current, outcome.at) == (is_done, START if is_done else None)
    assert outcome.revision == compacted


def test_of_many_announcements_the_oldest_and_the_newest_keep_waiting():
    """The oldest shows how long the wait has lasted. Without it, frequent ones would never be overdue."""
    outcome = AnnouncementTracker(SystemClock())
    for revision in range(1, 101):
        outcome.announce(revision, START)
    waiting = [each.revision for each in outcome.pending]
    assert (waiting[0], waiting[-1]) == (1, 100)
    assert len(waiting) < 100
