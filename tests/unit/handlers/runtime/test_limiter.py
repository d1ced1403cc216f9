"""No namespace takes every place."""

import asyncio

from etcdmaint.handlers.runtime.limiter import ConcurrencyLimiter
from tests.unit.clock import settle


async def test_a_namespace_whose_work_never_ends_leaves_the_spare_places_to_others() -> None:
    limiter, over = ConcurrencyLimiter(2, extra_in_total=1), asyncio.Event()
    working = []

    async def work(namespace: str) -> None:
        async with limiter.slot(namespace):
            working.append(namespace)
            await over.wait()

    async with asyncio.TaskGroup() as group:
        for namespace in "aaaabc":
            group.create_task(work(namespace))
        await settle()
        begun = list(working)
        over.set()
    assert begun == ["a", "a", "b"]
    assert len(working) == 6
