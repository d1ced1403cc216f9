"""What a brake on a user proves. The flood adds 30 bytes a second."""

from dataclasses import replace

import pytest

from etcdmaint.api.custom_resources.brake import Brake, BrakeScope
from etcdmaint.protection.brakes.brake_testing import (
    TEST_BRAKE_REASON,
    BrakeTest,
    BrakeTestResult,
    is_test_brake,
)
from etcdmaint.protection.brakes.flood import Flood, FloodOrigin
from tests.unit.clock import START

RUNNING, WENT_ON, STOPPED, CAME_BACK = BrakeTestResult
HOLDS, LAPSED, ENDED = (True, True), (True, False), (False, False)
CASES = {
    "a short pause proves nothing": ([(9, 0, HOLDS)], RUNNING),
    "ten seconds do": ([(5, 0, HOLDS), (10, 0, HOLDS)], STOPPED),
    "but not without a brake": ([(10, 0, ENDED)], RUNNING),
    "growth under the brake": ([(5, 150, HOLDS), (10, 300, HOLDS)], WENT_ON),
    "growth before it held": ([(5, 150, LAPSED), (10, 300, HOLDS)], RUNNING),
    "growth during a lapse": ([(5, 150, HOLDS), (10, 300, LAPSED)], RUNNING),
    "a trickle of other clients": ([(10, 0, HOLDS), (70, 300, HOLDS)], STOPPED),
    "any growth after the brake": ([(10, 0, HOLDS), (70, 300, ENDED)], CAME_BACK),
    "a flood that never stopped": ([(30, 900, ENDED)], RUNNING),
}


@pytest.mark.parametrize("case", CASES)
def test_the_result(case):
    looks, result = CASES[case]
    trial = BrakeTest(Flood(FloodOrigin("secrets"), 30, 0, 10_000), 0, 0)
    for now, gained, (braked, enforced) in looks:
        trial.update(now, gained, braked=braked, enforced=enforced)
    assert trial.result is result


def test_only_the_operators_first_brake_is_a_trial():
    brake = Brake("a", BrakeScope("secrets"), START, TEST_BRAKE_REASON, automatic=True)
    assert is_test_brake(brake)
    assert not is_test_brake(replace(brake, automatic=False))
    assert not is_test_brake(replace(brake, reason=""))
