"""When the policy of the gateways, its lease and its markers are replaced or removed. etcd is a fake."""

from unittest.mock import Mock

import pytest

from etcdmaint.compression.gateway_policy import policy_key
from etcdmaint.errors import PermissionDenied, RPCTimeout
from etcdmaint.etcd.client import MemberClient
from etcdmaint.storage.frames.gateway_keys import (
    read_keys,
    replace_policy,
    stop_compressing,
    unmark,
)
from tests.unit.compression.policies import gateway_policy
from tests.unit.storage.fake_etcd import FakeEtcd

PREFIX = "/registry"


@pytest.fixture
async def etcd(monkeypatch):
    monkeypatch.setattr(MemberClient, "put", FakeEtcd.put)
    await publish(etcd := FakeEtcd(), "pods")
    return etcd


async def publish(etcd, *compress, **more):
    await replace_policy(etcd, await read_keys(etcd, PREFIX), gateway_policy(*compress, **more))
    return await read_keys(etcd, PREFIX)


@pytest.mark.parametrize("policy", [None, gateway_policy()])
async def test_a_newer_policy_and_its_lease_stay(etcd, policy):
    old, new = await read_keys(etcd, PREFIX), await publish(etcd, "configmaps")
    assert await replace_policy(etcd, old, policy) is None
    assert (await read_keys(etcd, PREFIX), etcd.leases) == (new, {new.stored.lease})


async def test_the_lease_of_a_value_that_is_no_policy_is_not_revoked(etcd):
    lease, _ = await etcd.lease_grant(60)
    for key in (policy_key(PREFIX), b"other"):
        etcd.write(key, b"x", lease)
    await publish(etcd)
    assert etcd.value(b"other") == b"x"


@pytest.mark.parametrize(("fault", "leases"), [(PermissionDenied, 1), (RPCTimeout, 2)])
async def test_a_policy_that_may_have_been_written_keeps_its_lease(etcd, fault, leases):
    etcd.before_txn = Mock(side_effect=fault("no"))
    with pytest.raises(fault):
        await publish(etcd, "configmaps")
    assert len(etcd.leases) == leases
    assert "configmaps" in (await read_keys(etcd, PREFIX)).marked_resources


async def test_a_marker_goes_only_if_nothing_was_compressed_since_the_scan_began(etcd):
    for keys in (await publish(etcd), await publish(etcd, "pods")):
        await unmark(etcd, keys, "pods")
        assert (await read_keys(etcd, PREFIX)).marked_resources == {"pods"}
    await unmark(etcd, await publish(etcd), "pods")
    assert not (await read_keys(etcd, PREFIX)).marked_resources


async def test_stopping_one_resource_keeps_the_policy_of_a_paused_one(etcd):
    before = await publish(etcd, "pods", paused=("configmaps",))
    await stop_compressing(etcd, PREFIX, lambda _: False)
    assert await read_keys(etcd, PREFIX) == before
    await stop_compressing(etcd, PREFIX, lambda prefix: b"pods" in prefix)
    assert (await read_keys(etcd, PREFIX)).policy == gateway_policy(paused=("configmaps",))
