"""A group whose task fails leaves its caller as it found it. Python 3.13's own group is the model."""

import asyncio

import pytest

from etcdmaint.task_group import TaskGroup


async def fail():
    raise OSError("reset")


async def fail_during_the_block():
    async with TaskGroup() as group:
        group.create_task(fail())
        await asyncio.Event().wait()


async def fail_after_the_block():
    async with TaskGroup() as group:
        group.create_task(fail())


async def fail_beside_another_task():
    async with TaskGroup() as group:
        group.create_task(asyncio.Event().wait())
        group.create_task(fail())


async def fail_in_an_inner_group():
    async with TaskGroup() as group:
        group.create_task(asyncio.Event().wait())
        await fail_after_the_block()


FAILURES = pytest.mark.parametrize(
    "failing",
    [fail_during_the_block, fail_after_the_block, fail_beside_another_task, fail_in_an_inner_group],
)


@FAILURES
async def test_the_caller_does_not_count_as_cancelled(failing):
    with pytest.raises(ExceptionGroup):
        await failing()
    assert asyncio.current_task().cancelling() == 0


@FAILURES
async def test_the_next_timeout_of_the_caller_is_a_timeout(failing):
    with pytest.raises(ExceptionGroup):
        await failing()
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0):
            await asyncio.Event().wait()


@FAILURES
async def test_a_cancellation_by_another_task_still_counts(failing):
    async def clean_up():
        asyncio.current_task().cancel()
        with pytest.raises(asyncio.CancelledError):
            await asyncio.Event().wait()
        with pytest.raises(ExceptionGroup):
            await failing()
        counted.append(asyncio.current_task().cancelling())

    counted = []
    await asyncio.wait([asyncio.create_task(clean_up())])
    assert counted == [1]
