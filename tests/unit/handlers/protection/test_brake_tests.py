"""What the operator concludes from a flood under its brake. The flood adds 30 bytes a second."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.api.custom_resources.brake import Brake, BrakeScope
from etcdmaint.handlers.protection.brake_tests import BrakeTests
from etcdmaint.protection.brakes.brake_testing import TEST_BRAKE_REASON, BrakeTestResult
from etcdmaint.protection.brakes.flood import Flood, FloodOrigin
from tests.unit.clock import START


@pytest.mark.parametrize(
    ("is_enforced", "result"), [(True, BrakeTestResult.WENT_ON), (False, BrakeTestResult.RUNNING)]
)
async def test_growth_counts_only_against_a_brake_that_is_enforced(is_enforced, result):
    scope = BrakeScope("secrets", user="ci")
    brakes = SimpleNamespace(
        in_force=[Brake("a", scope, START, TEST_BRAKE_REASON, automatic=True)],
        is_enforced=AsyncMock(return_value=is_enforced),
    )
    tests = BrakeTests()
    tests.begin(scope, Flood(FloodOrigin("secrets"), 30, 0, 10_000), 0, 0)
    for now in 5, 10:
        watch = SimpleNamespace(bytes_gained_in=Mock(return_value=30 * now))
        await tests.update(watch, brakes, {}, now)
    assert tests.results("secrets") == {scope: result}
