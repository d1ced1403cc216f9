"""Checks that no member runs out of memory in the defragmentation that follows a rescue's compaction.

Both rescues decide this once, before they drop history. Their runs do not ask again, because a refusal after
the compaction would leave etcd full and without its history.
"""

from collections.abc import Awaitable, Callable

from etcdmaint.etcd.target import Target
from etcdmaint.etcd.types import MemberStatus
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.batches import Batches
from etcdmaint.health.room.defrag_memory import MemberMemory
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE
from etcdmaint.protection.rescue.rescue import MIN_FREE_SHARE

MeasureLiveBytes = Callable[[], Awaitable[int]]
"""Returns the size of a file with only the live data, or 0 if it is not known."""
CountBatches = Callable[[], Awaitable[Batches]]
"""Reads every live value."""


async def why_memory_may_run_out(
    target: Target, observation: ClusterStatus, estimate: MeasureLiveBytes, count: CountBatches
) -> str:
    """Return which member lacks the memory to copy the live data, or "". Passes on the functions' errors.

    The bytes in use, the upper `estimate` of the live data and the `count` cost ever more of the outage. So
    each is asked only if the one before does not fit.
    """
    memories = [MemberMemory.of(target, observation, each.id) for each in observation.voters]

    def fits(total: int) -> bool:
        return not any(each.shortage(Batches.at_worst(total)) for each in memories)

    in_use = max((status.db_size_in_use for _, status in observation.voter_statuses()), default=0)
    if fits(in_use) or fits(live_bytes := min(in_use, await estimate() or in_use)):
        return ""
    if shortage := why_member_lacks_memory(target, observation, Batches.at_best(live_bytes)):
        return shortage
    return why_member_lacks_memory(target, observation, await count())


def why_member_lacks_memory(target: Target, observation: ClusterStatus, copy: Batches) -> str:
    """Return which member that a rescue would defragment lacks the memory for this copy, or ""."""
    for member in observation.voters:
        status = observation.status(member.id)
        shortage = MemberMemory.of(target, observation, member.id).shortage(copy)
        if shortage and status and _is_due(status, copy):
            return f"member {member}: {shortage}"
    return ""


def _is_due(status: MemberStatus, copy: Batches) -> bool:
    """Whether the rescue would defragment this member. An earlier attempt may have done that already."""
    is_small = status.db_size <= NEARLY_FULL_SHARE * (status.db_size_quota or 0)
    return not is_small or status.db_size - copy.total > MIN_FREE_SHARE * status.db_size
