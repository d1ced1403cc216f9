"""A silent member that a person accepts as down."""

import asyncio
from dataclasses import replace

import pytest

from etcdmaint.errors import MemberUnreachable
from etcdmaint.etcd.cluster import ClusterClient
from etcdmaint.etcd.endpoint import Endpoint
from etcdmaint.etcd.target import Target
from etcdmaint.etcd.transport import absences
from etcdmaint.etcd.transport.access import Access
from etcdmaint.health.observation import observe
from tests.etcd.dialling import freeze

pytestmark = pytest.mark.etcd


@pytest.mark.parametrize("awaited", [1.0, 0.0], ids=["answers at once", "answers late"])
async def test_it_is_waited_for_once_and_noticed_when_it_is_back(
    etcd_cluster_factory, monkeypatch, awaited
):
    etcd, access, codes = etcd_cluster_factory(size=3), Access(), []
    gone = etcd.members[0]
    gone_id = gone.status().member_id
    await freeze(gone)
    seeds = [Endpoint.parse(url) for url in etcd.client_urls[1:]]
    options = {"timeout": 2.0, "observer": lambda _, code, __: codes.append(code)}
    await (
        await ClusterClient.connect(Target(seeds=tuple(seeds), access=access), **options)
    ).close()
    access = replace(access, accept_down=frozenset({gone.name}))
    async with await ClusterClient.connect(
        Target(seeds=tuple(seeds), access=access), **options
    ) as cluster:

        async def down():
            return [
                m.id
                for m in (
                    await observe(cluster, timeout=5, accept_down=[gone.name], also_down=None)
                ).down
            ]

        assert await down() == [gone_id]
        assert codes.count("UNAVAILABLE") == 2, "the silence before it was accepted does not count"
        async with await ClusterClient.connect(
            Target(seeds=tuple(seeds), access=access), **options
        ) as second:
            with pytest.raises(
                MemberUnreachable, match="accepts a connection, but gives no answer"
            ):
                second.client(gone_id)
        assert codes.count("UNAVAILABLE") == 2

        monkeypatch.setattr(absences, "_RECENT", 1000)
        monkeypatch.setattr(absences, "_AWAITED", awaited)
        if not awaited:
            assert await down() == [gone_id]
        gone.resume()
        if not awaited:
            await asyncio.wait(cluster._absence_monitor._attempts)
        assert await down() == []
