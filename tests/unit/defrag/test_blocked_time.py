"""The blocked time that is shown is the whole time, or is marked as a lower bound. Time is virtual."""

from unittest.mock import AsyncMock

import pytest

from etcdmaint.cli.defrag.run import format_blocked_time
from etcdmaint.defrag.rule import MemberSizes
from etcdmaint.errors import MemberUnreachable
from etcdmaint.handlers.runtime.run_columns import blocked_column
from tests.unit.defrag.pretended import QUOTA, Fault, PretendedClient, Process, World, timeless
from tests.unit.protection.healers import Healer, Replica, client, heal
from tests.unit.protection.healers import prepared as prepared


@pytest.mark.parametrize("tells", [True, False], ids=["with metrics", "without metrics"])
@pytest.mark.parametrize(
    ("takes", "strikes", "is_whole"),
    [(40.0, {}, True), (40.0, {"defragment": Fault.ANSWER_LOST}, False), (400.0, {}, False)],
    ids=["answered", "the connection breaks", "the call times out"],
)
def test_only_an_answered_call_gives_the_whole_time(takes, strikes, is_whole, tells):
    world = World([takes], strikes=dict(strikes), tells=tells)
    state = timeless(Process(world, "1").sweep().run()).state
    (row,) = state.rows
    assert state.defragmented == 1
    assert row.blocked_seconds < takes + 0.1
    for shown in (blocked_column(state), format_blocked_time(row)):
        assert shown == "40s" if is_whole else shown.startswith(">")


def test_a_rescue_that_ends_with_an_error_has_blocked_its_members_too(prepared, monkeypatch):
    """The last member stays full, and then no member lists the alarms."""

    async def record(process, state):
        process.own = state
        if state.defragmented == 1:
            leader = process.world.members[1]
            leader.in_use = leader.db_size
        if state.defragmented and state.phase.is_terminal:
            refused = AsyncMock(side_effect=MemberUnreachable("connection refused"))
            monkeypatch.setattr(PretendedClient, "alarms", refused)

    async def main():
        process = Replica(await prepared(), "a", holder="a")
        healer = Healer(process)
        with pytest.raises(MemberUnreachable):
            await heal(healer, client(process), MemberSizes(QUOTA, 0, QUOTA))
        return healer.outage.blocked_seconds

    monkeypatch.setattr(Replica, "record", record)
    assert timeless(main()) == pytest.approx(3 * 20.0, abs=0.1)
