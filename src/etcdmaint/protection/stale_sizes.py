"""Tells the user that protection relies on sizes that were measured long ago.

The chart's CronJob is not scheduled to a node that is short of disk. Its Pods run on the other nodes, and the
Job succeeds. So the very node that has shrunk keeps its old record. That record stays in force: without it,
another member's size would stand in, which says even less about this node.
"""

from datetime import UTC, datetime, timedelta

from etcdmaint.api.vocabulary import SizeSource
from etcdmaint.etcd.target import Target
from etcdmaint.health.observation import ClusterStatus
from etcdmaint.health.room.hosts import hosts_of

# Eight runs of the CronJob on its default schedule, and two on a daily one.
_STALE_AFTER = timedelta(days=2)


def describe_stale_sizes(target: Target, observation: ClusterStatus, now: datetime) -> str:
    """Return sentences that name the members with a stale size in force, or "".

    They have dates and no ages, because each change of a condition's message costs a write.
    """
    stale = []
    for member_id, host in hosts_of(target, observation).items():
        recorded = (s for s in (host.memory, host.volume) if s and s.source is SizeSource.MEASURED)
        oldest = min((each.measured_at for each in recorded if each.measured_at), default=now)
        if now - oldest > _STALE_AFTER:
            day = oldest.astimezone(UTC).date()
            stale.append(f"member {observation.name(member_id)} (measured on {day})")
    if not stale:
        return ""
    return (
        f"The sizes of {' and '.join(sorted(stale))} are stale, but still count. "
        "A node that is short of disk is not measured, so check its free space."
    )
