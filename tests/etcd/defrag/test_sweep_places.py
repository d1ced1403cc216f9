"""The place of a real member that is paused in its turn. Its kernel still accepts connections."""

import asyncio
import socket
from dataclasses import replace

import pytest

from etcdmaint.defrag.rule import DefragRule
from etcdmaint.defrag.run_queue import RunQueue
from etcdmaint.etcd.client import MemberClient
from etcdmaint.etcd.endpoint import Endpoint
from tests.etcd.sweeping import IMPATIENT, World, request, sweep, target

pytestmark = pytest.mark.etcd

TIMING = replace(IMPATIENT, timeout_floor=3.0, dial_timeout=2.0, wait_message_interval=0.0)
ADVICE = "Read the member's log"


async def until(condition):
    async with asyncio.timeout(90):
        while not condition():  # noqa: ASYNC110 - the condition is etcd's, not this loop's
            await asyncio.sleep(0.02)


@pytest.fixture
def refusing_port():
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield bound.getsockname()[1]


@pytest.mark.parametrize(
    ("size", "has_metrics", "free", "free_after_restart"),
    # The lock, which tells a successor of the /metrics, cannot be read from an only member.
    [(3, False, 0, 0), (3, True, 1, 1), (1, True, 1, 0)],
)
async def test_a_paused_member_keeps_the_place_unless_it_is_known_to_have_had_metrics(
    etcd_cluster_factory, refusing_port, monkeypatch, size, has_metrics, free, free_after_restart
):
    cluster = etcd_cluster_factory(size=size)
    paused, tasks, send = [], [], MemberClient.send_on_verified_channel

    async def pause_and_send(client, rpc, *arguments, **options):
        if rpc.method == "Defragment":
            paused.extend(m for m in cluster.members if m.name == world.turns[-1].row.name)
            paused[0].pause()
        return await send(client, rpc, *arguments, **options)

    def start(epoch, state=None):
        seeds = tuple(map(Endpoint.parse, cluster.client_urls))
        port = None if has_metrics else refusing_port
        world = World(target(cluster, seeds=seeds, metrics_port=port), epoch=epoch)
        queue, asked = RunQueue(limit=1), request(rule=DefragRule(all=True), unattended=True)
        tasks.append(
            asyncio.create_task(sweep(world, asked, queue=queue, timing=TIMING).run(state))
        )
        return world, queue

    async def free_at_next_looks():
        seen = []
        world.on_look = lambda: seen.append(queue.free)
        await until(lambda: len(seen) > 3)
        return set(seen[2:])

    monkeypatch.setattr(MemberClient, "send_on_verified_channel", pause_and_send)
    try:
        world, queue = start("1")
        await until(lambda: world.states and ADVICE in world.states[-1].message)
        assert await free_at_next_looks() == {free}

        tasks[0].cancel()
        await asyncio.wait(tasks)
        world, queue = start("2", replace(world.states[-1], message=""))
        assert await free_at_next_looks() == {free_after_restart}
        assert ADVICE in world.states[-1].message

        paused.pop().kill()
        await until(lambda: queue.free == 1)
        assert not tasks[1].done()
    finally:
        for member in paused:
            member.resume()
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)
