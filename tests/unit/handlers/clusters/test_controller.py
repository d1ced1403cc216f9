"""The tasks of one etcd, as the Lease comes and goes. Fakes stand in for etcd and the Kubernetes API."""

import asyncio
from dataclasses import replace
from functools import partial
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.handlers.compression.controller import CompressionController, CompressionIntervals
from etcdmaint.handlers.compression.frames import FrameTask
from etcdmaint.kube.client import Forbidden
from tests.unit.clock import settle
from tests.unit.handlers.etcds import World


class Standby(World):
    """It protects one etcd, with a protector that only counts its steps."""

    def __init__(self):
        super().__init__()
        self.tasks = []

    async def start(self, work):
        self.tasks.append(asyncio.create_task(work))
        await settle()
        return self.tasks[-1]

    async def lead(self):
        return await self.start(self.connections.lead(self.leader))

    async def steps_in_a_minute(self):
        self.protection.protector.step.reset_mock()
        await self.clock.advance(60)
        return self.protection.protector.step.await_count


@pytest.fixture
async def world():
    world = Standby()
    await world.connect(quotaProtection={"rescue": True})
    world.protection.protector.step = AsyncMock(return_value=1.0)
    await world.start(world.connections.run())
    yield world
    for each in world.tasks:
        each.cancel()
    await asyncio.wait(world.tasks)


async def test_only_the_leaders_tasks_begin_and_end_with_the_lease(world):
    (etcd,) = world.connections
    lasting = [each.task for each in etcd.tasks]
    assert [each.role for each in etcd.tasks] == ["protection", "contender"]
    for _ in range(2):
        term = await world.lead()
        of_term = [each.task for each in etcd.tasks if each.needs_lease]
        assert of_term
        assert not any(each.done() for each in of_term)
        term.cancel()
        await settle()
        assert all(each.cancelled() for each in of_term)
        assert [each.task for each in etcd.tasks] == lasting
    world.api.writes.clear()
    assert await world.steps_in_a_minute() >= 59
    assert world.api.writes == []


async def test_a_new_leader_starts_from_a_status_that_no_watch_has_shown(world):
    status = world.api.objects["etcdconnections", "ns", "etcd"]["status"]
    status["observedGeneration"] = 7
    world.api.outages = 2
    world.find = lambda *_: asyncio.Event().wait()  # so no measurement ends
    await world.lead()
    assert world.measured is None
    await world.clock.advance(3)
    assert world.measured.measured_generation == 7


async def test_protection_goes_on_while_the_write_of_the_status_hangs(world):
    world.api.patch_status = Mock(side_effect=lambda *_: asyncio.Event().wait())
    await world.lead()
    assert await world.steps_in_a_minute() >= 59
    world.api.patch_status.assert_called_once()


async def test_the_success_of_one_task_does_not_hide_the_failure_of_another(world):
    world.api.patch_status = AsyncMock(side_effect=Forbidden("no"))
    await world.lead()
    await world.clock.advance(20)
    failures = world.connections.failure_metrics.current_failures()
    assert list(failures) == [("reconcile", "Forbidden", "uid-etcd")]


async def test_the_policies_of_a_term_hear_of_each_etcd_and_none_after_it(world):
    heard = Mock()
    world.policies.follow_clusters = lambda controller: controller.listeners.append(heard)
    world.find = lambda *_: asyncio.Event().wait()  # so no status is written
    term = await world.lead()
    heard.assert_called_once_with(*world.connections, True)
    term.cancel()
    await settle()
    await world.connect(2)
    heard.assert_called_once()


async def test_a_configuration_with_gateways_wakes_the_check_of_its_etcd_until_that_is_gone(world):
    intervals = CompressionIntervals()
    configurations = CompressionController(world.deps, intervals, "", ())
    new_task = partial(FrameTask, intervals=intervals, configurations=configurations)
    world.leader = replace(world.leader, new_frame_task=new_task)
    await world.lead()
    (etcd,) = world.connections
    for name, is_woken in ("other", False), ("etcd", True):
        metadata = {"namespace": "ns", "name": name, "uid": name}
        spec = {"gateway": {}, "clusterRef": {"name": name}}
        configurations.on_update({"metadata": metadata, "spec": spec})
        assert etcd.frames.reconcile_requested.is_set() is is_woken
    world.connections.on_delete(etcd.ref.uid)
    await settle()
    assert configurations.listeners == []
