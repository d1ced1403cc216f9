"""Programs that start an early compaction as 302b06fa offered it get what they got from it."""

import importlib
from functools import partial
from unittest.mock import AsyncMock, Mock

import pytest

from etcdmaint.errors import PermissionDenied
from etcdmaint.protection._released import election
from tests.etcd.compacting import compacted_to, connect, read_key
from tests.unit.clock import FakeClock

pytestmark = pytest.mark.etcd


@pytest.mark.parametrize("announce", [True, False])
@pytest.mark.parametrize("name", ["compact_early", "EarlyCompactor"])
async def test_it_compacts_once_and_writes_the_key_unless_told_not_to(
    etcd_cluster_factory, name, announce
):
    offered = getattr(importlib.import_module("etcdmaint.protection.early_compaction"), name)
    is_class = isinstance(offered, type)
    start = offered(FakeClock(), 5).compact if is_class else partial(offered, timeout=5)
    etcd = etcd_cluster_factory(size=1)
    server = etcd.members[0]
    head = max(server.gateway.put(b"key", b"value") for _ in range(3))
    async with await connect(etcd, timeout=5) as cluster:
        member = cluster.client(cluster.members[0].id)
        compact = partial(start, cluster, member, silent=(), announce=announce)
        assert not await compact(head + 1)
        assert not await compact(head, key_version=1)
        assert [await compact(head), await compact(head)] == [True, False]
    assert compacted_to(server) == head
    assert read_key(server).value == (b"%d" % head if announce else b"")


@pytest.mark.parametrize("announce", [True, False])
async def test_a_refusal_is_repeated_without_asking_etcd(monkeypatch, announce):
    monkeypatch.setattr(election, "require_same_data", AsyncMock())
    offered = importlib.import_module("etcdmaint.protection.early_compaction")
    compactor, member = offered.EarlyCompactor(FakeClock(stepped=True), 5), AsyncMock()
    member.range.side_effect = PermissionDenied("no role")
    for _ in range(3):
        with pytest.raises(PermissionDenied):
            await compactor.compact(Mock(), member, 5, (), announce=announce)
    assert member.range.await_count == 1
