"""When the operator tells of ended brakes.

tests/cluster/protection/test_brake.py counts them on a real API server.
"""

import asyncio

from prometheus_client import REGISTRY

from etcdmaint.errors import KubeError
from etcdmaint.handlers.protection import ended_brakes
from tests.unit.clock import FakeClock


async def test_it_warns_when_there_are_more_and_once_a_day(monkeypatch, caplog):
    clock, found = FakeClock(stepped=True), 0

    async def count_ended(_api):
        if found is None:
            raise KubeError("no answer")
        return found

    async def after(seconds):
        caplog.clear()
        await clock.advance(seconds)
        told = [each.getMessage().partition(".")[0] for each in caplog.records]
        return REGISTRY.get_sample_value("etcdmaint_ended_brakes"), told

    caplog.set_level("WARNING")
    monkeypatch.setattr(ended_brakes, "count_ended", count_ended)
    task = asyncio.create_task(ended_brakes.warn_of_ended_brakes(None, clock))
    assert await after(600) == (0, [])
    found = 1
    assert await after(3600) == (1, ["1 EtcdBrake has ended"])
    found = None
    assert await after(300) == (1, [])
    found = 3
    assert await after(300) == (3, ["3 EtcdBrakes have ended"])
    found = 2
    assert await after(86100) == (2, [])
    assert await after(300) == (2, ["2 EtcdBrakes have ended"])
    task.cancel()
    assert await after(0) == (0, [])
