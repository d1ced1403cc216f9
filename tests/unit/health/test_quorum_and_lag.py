"""The edges of the two rules that keep a cluster available while one member blocks."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from etcdmaint.errors import ClusterNotHealthy, MemberUnreachable
from etcdmaint.health.observation import START_LAG_ENTRIES, observe, require_healthy

from .observations import member, status


async def objection(statuses, **options):
    """The reason for which a fake cluster with these answers is refused, or None."""
    cluster = SimpleNamespace(
        members=tuple(map(member, statuses)),
        refresh=AsyncMock(),
        statuses=AsyncMock(return_value=statuses),
    )
    try:
        require_healthy(await observe(cluster, timeout=5, also_down=None, **options))
    except ClusterNotHealthy as error:
        return error.reason
    return None


@pytest.mark.parametrize(("voters", "majority"), [(2, 2), (3, 2), (4, 3), (5, 3), (6, 4)])
async def test_a_majority_is_more_than_half_of_the_voters(voters, majority):
    ids = range(1, voters + 1)
    for answering, reason in (majority, None), (majority - 1, "NoQuorum"):
        statuses = {i: status(i) if i <= answering else MemberUnreachable("down") for i in ids}
        assert await objection(statuses, accept_down=[f"m{i}" for i in ids]) == reason


@pytest.mark.parametrize(
    ("behind", "reason"), [(START_LAG_ENTRIES, None), (START_LAG_ENTRIES + 1, "RaftLag")]
)
async def test_a_follower_that_receives_no_entries_lags(behind, reason):
    """It has applied all that it knows to be committed."""
    indexes = {1: 5000, 2: 5000, 3: 5000 - behind}
    statuses = {i: status(i, raft_index=n, raft_applied_index=n) for i, n in indexes.items()}
    assert await objection(statuses) == reason
