"""What keeps a compactor from a round. The tests judge by the writes that reach a fake etcd."""

from dataclasses import replace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.compaction.election import COMPACT_REV_KEY
from etcdmaint.etcd.types import MemberList, RangeResult
from tests.unit.clock import settle
from tests.unit.compaction.compactors import INTERVAL, running

from .stepped import WatchedStore


class Replica:
    """One member of a store, which may have lost writes."""

    def __init__(self, store):
        self.store, self.lost = store, 0

    def __getattr__(self, name):
        return getattr(self.store, name)

    async def range(self, key, *_, **__):
        if key == COMPACT_REV_KEY:
            return await self.store.range(key)
        return RangeResult(replace(self.header, revision=self.revision - self.lost), ())

    async def member_list(self, **_):
        return MemberList(self.header, ())


@pytest.mark.parametrize("obstacle", ["members differ", "has_room", "is_wanted"])
async def test_nothing_is_written_while_an_obstacle_lasts(obstacle):
    store = WatchedStore(revision=10)
    members = [Replica(store) for _ in range(3)]
    async with running() as world:
        participant = world.join(*members)
        await settle()
        for blocked in False, True, False:
            if obstacle == "members differ":
                members[2].lost = 3 * blocked
            else:
                setattr(participant, obstacle, AsyncMock(return_value=not blocked))
            store.txns.clear()
            store.compactions.clear()
            for _ in range(3):
                store.write(5)
                await world.clock.advance(INTERVAL)
            assert bool(store.txns) == bool(store.compactions) == (not blocked)


@pytest.mark.parametrize("unwilling", [0, 1])
async def test_one_of_two_participants_is_enough_to_leave_a_round_out(unwilling):
    store = WatchedStore(revision=10)
    async with running() as world:
        for number in (0, 1):
            world.join(store).is_wanted = AsyncMock(return_value=number != unwilling)
        store.write(5)
        await world.clock.advance(3 * INTERVAL)
    assert (store.txns, store.compactions) == ([], [])
