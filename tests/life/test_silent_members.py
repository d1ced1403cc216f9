"""How long a silent member holds up the client of a cluster, on the virtual clock."""

import asyncio

import pytest

from etcdmaint.errors import EtcdError
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target
from tests.life.scenes import Scene
from tests.life.virtual.loop import VirtualLoop
from tests.life.virtual.stage import VirtualStage


@pytest.mark.parametrize("from_the_start", [True, False])
def test_connect_and_statuses_end_within_their_timeouts(from_the_start):
    """`connect` may take one and a half of its timeout."""
    stage = VirtualStage(Scene.draw(0), with_product=False)

    async def main():
        await stage.start()
        members = stage.etcd.members
        seeds, silent = [Endpoint.parse(each.url) for each in members], members[1]
        if from_the_start:
            silent.stop()
        begun = stage.now()
        async with await ClusterClient.connect(Target(seeds=tuple(seeds)), timeout=4.0) as client:
            assert stage.now() - begun < 6.1
            silent.stop()
            begun = stage.now()
            statuses = await client.statuses(2.0)
            assert stage.now() - begun < 2.1
        assert [each for each in statuses if isinstance(statuses[each], EtcdError)] == [silent.id]

    with stage.attached(), asyncio.Runner(loop_factory=VirtualLoop) as runner:
        runner.run(main())
