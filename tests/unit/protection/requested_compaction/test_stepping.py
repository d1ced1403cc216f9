"""When a purge, a rewrite or a migration compacts. etcd and the compaction's steps are fakes."""

from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.cli.reporter import TERMINAL
from etcdmaint.errors import ClusterNotHealthy, MemberUnreachable
from etcdmaint.etcd.target import Target
from etcdmaint.protection.requested_compaction import stepping
from etcdmaint.storage.scan import MAX_FAILURES
from tests.unit.clock import FakeClock
from tests.unit.storage.fake_etcd import FakeEtcd

HISTORY = 75
DIFFER = ClusterNotHealthy("MembersDiffer", "the members differ")


class Steps:
    """Each attempt moves on by `gain` revisions, and raises the next of `faults`."""

    def __init__(self):
        self.clock, self.compare = FakeClock(), AsyncMock()
        self.compacted, self.gain, self.faults, self.attempts = 0, 0, [], []
        self.is_done = AsyncMock(return_value=False)
        self.is_full = AsyncMock(return_value=False)
        self.predict_slow_steps = AsyncMock(return_value=None)

    async def run(self):
        self.attempts.append(self.clock.time)
        self.compacted += self.gain
        if self.faults:
            raise self.faults.pop()


@pytest.fixture
def steps(monkeypatch):
    steps = Steps()
    monkeypatch.setattr(stepping, "SteppedCompaction", lambda *_: steps)
    monkeypatch.setattr(stepping, "SystemClock", lambda: steps.clock)
    monkeypatch.setattr(stepping, "require_same_data", steps.compare)
    return steps


async def compact():
    target = Target(seeds=())
    await stepping.compact_after(
        Mock(command_timeout=5, target=target, reporter=TERMINAL), FakeEtcd(), HISTORY, None
    )


async def test_a_fault_during_the_wait_does_not_shorten_the_history(steps):
    steps.is_done.side_effect = [MemberUnreachable("down"), *[False] * HISTORY]
    await compact()
    assert steps.attempts == [HISTORY]


@pytest.mark.parametrize("answers", [[DIFFER, None], [None, DIFFER, None]], ids=["before", "after"])
async def test_members_that_differ_before_or_after_the_wait_are_not_compacted(steps, answers):
    steps.compare.side_effect = answers
    with pytest.raises(ClusterNotHealthy):
        await compact()
    assert not steps.attempts


async def test_failed_steps_are_repeated_for_as_long_as_they_make_progress(steps):
    faults = [MemberUnreachable("down")] * 2 * MAX_FAILURES
    steps.faults, steps.gain = list(faults), 1
    await compact()
    assert not steps.faults
    steps.faults, steps.gain = list(faults), 0
    with pytest.raises(MemberUnreachable):
        await compact()
