"""The measurement and the protection of an object share a connection, and neither can harm the other."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from etcdmaint.api.custom_resources.connection import ETCD_CONNECTIONS
from etcdmaint.errors import MemberUnreachable, WrongMember
from etcdmaint.handlers.monitor.etcd_monitor import ConnectionIntervals, EtcdMonitor
from etcdmaint.kube.client import Unavailable
from etcdmaint.kube.resources import ObjectRef
from tests.unit.clock import settle
from tests.unit.handlers.etcds import World, working


async def monitors(*uids):
    world = World()
    await world.connect()
    refs = (ObjectRef(ETCD_CONNECTIONS, "ns", "etcd", uid) for uid in uids)
    dialers = {uid: world.dialer() for uid in uids}
    made = [EtcdMonitor(world.deps, ref, ConnectionIntervals(), dialers[ref.uid]) for ref in refs]
    await asyncio.gather(*(each.open(1) for each in made))
    return world, *made


async def test_a_connection_outlasts_the_lease_while_the_api_server_is_away():
    world, leader, protection = await monitors("a", "a")
    (connection,) = world.dialled
    world.lead_to = Unavailable("away")
    await leader.close()
    await world.clock.advance(600)
    assert await protection.open(1) is connection
    assert not connection.closed
    await protection.close()
    assert connection.closed


async def test_objects_with_the_same_endpoints_share_nothing():
    async with working() as world:
        await world.connect(compaction={"interval": "5m"})
        twin = world.api.objects["etcdconnections", "ns", "etcd"] | {
            "metadata": {"name": "twin", "creationTimestamp": "2026-01-01T00:00:00Z"}
        }
        world.connections.on_update(world.api.put(ETCD_CONNECTIONS, twin))
        await settle()
        one, other = world.connections
        assert one.contender.etcd.client is one.measuring.etcd.client
        assert other.contender.etcd.client is other.measuring.etcd.client
        assert one.contender.etcd.client is not other.contender.etcd.client


async def test_each_user_follows_a_changed_spec_in_its_own_time():
    world, leader, protection = await monitors("a", "a")
    await world.connect(2, endpoints=["two:2379"])
    await leader.open(2)
    old, new = world.dialled
    assert (leader.client is new, old.closed) == (True, False)
    assert await protection.open(2) is new
    assert old.closed


async def test_a_restored_cluster_is_dialled_while_the_other_user_holds_the_old_connection():
    world, leader, _ = await monitors("a", "a")
    leader.client.error, world.cluster_id = WrongMember("another cluster answered"), 0xBEEF
    leader.reread_everything()
    assert await leader.open(1) is None
    assert (await leader.open(1)).cluster_id == 0xBEEF


async def test_protection_does_not_wait_while_the_leader_dials_a_silent_member():
    _, leader, protection = await monitors("a", "a")
    answered = asyncio.Event()
    leader.client.refresh = answered.wait
    leader.reread_everything()
    tasks = [asyncio.create_task(leader.open(1))]
    await settle()
    tasks.append(asyncio.create_task(protection.open(1)))
    await settle()
    assert [task.done() for task in tasks] == [False, True]
    answered.set()
    await tasks[0]


async def test_each_cluster_is_scraped_once_in_five_minutes_and_not_all_at_once():
    world, *many = await monitors(*(f"uid-{number}" for number in range(40)))
    scraped = []
    for _ in range(11):
        for each in many:
            each.client.metrics_asked = 0
            await each.measure(1, compaction_gap=0.0)
        scraped.append(sum(bool(each.client.metrics_asked) for each in many))
        await world.clock.advance(30)
    assert (scraped[0], sum(scraped[1:])) == (40, 40)
    assert max(scraped[1:]) <= 10


async def test_protection_does_not_dial_a_silent_member_in_place_of_the_leader():
    _, leader, protection = await monitors("a", "a")
    leader.client.refresh = asyncio.Event().wait
    leader.reread_everything()
    opening = asyncio.create_task(protection.open(1))
    await settle()
    assert opening.done()


async def test_an_etcd_that_restarts_is_dialled_again_while_the_api_server_is_away():
    world, leader, protection = await monitors("a", "a")
    world.lead_to, leader.client.error = Unavailable("away"), MemberUnreachable("refused")
    leader.reread_everything()
    assert await leader.open(1) is await protection.open(1) is None
    assert await protection.open(1) is world.dialled[1]


async def test_near_the_quota_only_a_changed_spec_is_read_again():
    world, protection = await monitors("a")
    connection = protection.client
    connection.refresh = asyncio.Event().wait
    await world.clock.advance(600)
    opening = asyncio.create_task(protection.open(1, urgent=True))
    await settle()
    assert opening.result() is connection
    await world.connect(2, endpoints=["two:2379"])
    assert await protection.open(2, urgent=True) is world.dialled[1]


async def dials_at_a_silent_etcd(*users, one_after_the_other=False):
    """Each user is its address, and whether it dials by itself. Return the addresses that were dialled."""
    dialer, dialled = World().dialer(), []

    async def acquire(address, own_dial):
        async def dial():
            dialled.append(address)
            await settle()
            raise MemberUnreachable(address)

        with pytest.raises(MemberUnreachable, match=address) as raised:
            await dialer.acquire(address, dial, dials_alone=own_dial)
        return raised  # as a monitor keeps its error

    if one_after_the_other:
        [await acquire(*user) for user in users]
    else:
        await asyncio.gather(*(acquire(*user) for user in users))
    return dialled


async def test_users_that_wait_for_a_dial_share_its_failure():
    assert await dials_at_a_silent_etcd(*[("one", False)] * 3) == ["one"]


async def test_a_failure_is_not_shared_with_a_corrected_secret_or_the_protection_of_a_full_etcd():
    assert await dials_at_a_silent_etcd(("one", False), ("two", False)) == ["one", "two"]
    assert await dials_at_a_silent_etcd(("one", False), ("one", True)) == ["one", "one"]


async def test_the_protection_of_a_full_etcd_does_not_wait_for_a_dial_that_hangs():
    dialer, answers = World().dialer(), asyncio.Event()
    late, own = AsyncMock(), AsyncMock()

    async def hang():
        await answers.wait()
        return late

    other = asyncio.create_task(dialer.acquire("one", hang))
    await settle()
    alone = asyncio.create_task(
        dialer.acquire("one", AsyncMock(return_value=own), dials_alone=True)
    )
    await settle()
    assert (alone.done(), other.done()) == (True, False)
    answers.set()
    await dialer.release(await other)
    assert (late.close.await_count, own.close.await_count) == (1, 0)
    await dialer.release(alone.result())
    own.close.assert_awaited_once()


async def test_a_failure_from_before_a_user_came_is_not_its_answer():
    users = [("one", False)] * 2
    assert await dials_at_a_silent_etcd(*users, one_after_the_other=True) == ["one", "one"]


async def test_the_member_list_is_read_again_for_a_promoted_learner_and_not_for_a_lasting_one():
    _, leader = await monitors("a")
    client = leader.client
    assert any(each.is_learner for each in client.members)
    client.refresh = AsyncMock()
    for says_it_is_a_learner, reads in (True, 0), (False, 1):
        client.changed = {"is_learner": says_it_is_a_learner}
        for _ in range(2):
            await leader.measure(1, compaction_gap=0)
        assert client.refresh.await_count == reads
