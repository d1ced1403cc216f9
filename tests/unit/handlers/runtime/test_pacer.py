"""Routine work of many objects begins one at a time, so that the loop's passes stay short."""

import asyncio
from collections import Counter

import pytest

from etcdmaint.handlers.clusters.cluster import ClusterTask
from etcdmaint.handlers.clusters.connection import ConnectionTask
from etcdmaint.handlers.compaction.contenders import ContenderTask
from etcdmaint.handlers.defrag.controller import DefragController
from etcdmaint.handlers.defrag.policy_controller import PolicyController
from etcdmaint.handlers.protection.floods import FloodTask
from etcdmaint.handlers.protection.protectors import ProtectionTask
from tests.unit.handlers.runtime.house import House

OBJECTS = 50


async def begun_in_each_pass(paced, gone=()):
    """All are woken at once, and hang as at a silent member. Those that are `gone` are deleted meanwhile."""
    house = House()
    house.connections.may_be_throttled = lambda _: paced
    begun = Counter()
    passes = 0

    async def hang(_):
        begun[passes] += 1
        await asyncio.Event().wait()

    for number in range(OBJECTS):
        house.put(f"e{number}")
    async with house.running():
        assert len(house.connections.reconciled) == OBJECTS
        house.connections.reconcile = hang
        for it in house.connections:
            it.reconcile_requested.set()
        for passes in range(1, 4 * OBJECTS):
            await asyncio.sleep(0)
            if passes in gone:
                house.connections.on_delete(f"uid-e{OBJECTS - passes}")
    return begun


@pytest.mark.parametrize(("paced", "most"), [(True, 1), (False, OBJECTS)])
async def test_one_begins_in_a_pass_and_none_waits_for_another_to_end(paced, most):
    begun = await begun_in_each_pass(paced)
    assert (begun.total(), max(begun.values())) == (OBJECTS, most)


async def test_an_object_that_is_deleted_in_the_line_holds_up_no_other():
    begun = await begun_in_each_pass(True, gone=range(1, 11))
    assert begun.total() == OBJECTS - 10


def test_what_protects_an_etcd_or_works_on_it_never_stands_in_line():
    assert all(each.may_be_throttled for each in (ConnectionTask, ClusterTask, ContenderTask))
    assert not any(each.may_be_throttled for each in (ProtectionTask, FloodTask))
    deps = House().deps
    defrags = DefragController(deps)
    assert PolicyController(deps, defrags).may_be_throttled(None)
    assert not defrags.may_be_throttled(None)
