"""How long a run waits for the compactions that it finds."""

from unittest.mock import Mock

import pytest

from etcdmaint.defrag.member.compactions import CompactionWaits
from etcdmaint.defrag.run import Timing
from etcdmaint.etcd.metrics import MemberMetrics
from tests.unit.clock import FakeClock

BEGINS = (0, False)


async def left_after(looks):
    """Look at a member every ten seconds, and return how much longer the last may be waited for."""
    clock = FakeClock(stepped=True)
    timing = Timing(settle_limit=300.0)
    compactions = CompactionWaits(Mock(clock=clock, timing=timing, is_rescue=False), view=None)
    for member_id, busy in looks:
        if (member_id, busy) == BEGINS:
            compactions.stop_waiting()
            await clock.advance(200)
            continue
        await clock.advance(10)
        metrics = {member_id: MemberMetrics(compactions_begun=1, compactions=0 if busy else 1)}
        left = await compactions.poll(Mock(metrics=metrics), member_id)
    return left


@pytest.mark.parametrize(
    ("looks", "waited"),
    [
        pytest.param([(1, True), (1, False), (2, False), (2, True), (2, True)], 20, id="in turn"),
        pytest.param([(1, True), (2, True), (1, False), (2, True)], 20, id="overlapping"),
        pytest.param([(1, True), (2, True), (2, False), (1, False), (3, True)], 20, id="nested"),
    ],
)
async def test_each_second_of_waiting_counts_once_whichever_member_is_next(looks, waited):
    assert await left_after(looks) == 300 - waited


async def test_the_turn_of_a_member_that_begins_while_it_compacts_is_no_waiting():
    assert await left_after([(1, True), (1, True), BEGINS, (2, True), (2, True)]) == 280
