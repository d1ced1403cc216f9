"""When a leader that a policy's run has skipped for expiring keys may trigger a run again.

Only a run reads the leases. So the policy asks again when the sizes have changed much, or when the keys that
the run saw have expired. Each further skip needs a larger change or twice the time.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final

from etcdmaint.api.connection import ConnectionMember
from etcdmaint.api.defrag import EtcdDefragStatus
from etcdmaint.api.policy import EtcdDefragPolicyStatus, SkippedLeader
from etcdmaint.api.vocabulary import Role
from etcdmaint.defrag._checks.quota import EXPIRING_KEYS

_SHORTEST: Final = timedelta(minutes=5)
_LONGEST: Final = timedelta(hours=6)


def skipped_leader(
    run: EtcdDefragStatus, before: SkippedLeader | None, now: datetime
) -> SkippedLeader | None:
    """Return the leader that a finished run has skipped. `before` is that of the run before it."""
    row = next((each for each in run.members if each.reason == EXPIRING_KEYS), None)
    if row is None or row.member_id is None:
        return None
    pause = max(_SHORTEST, row.keys_expire_at - now) if row.keys_expire_at else _LONGEST
    in_use = row.db_size_in_use_before or 0
    if before is not None and before.member_id == row.member_id:
        waited = abs(now - before.skipped_at)
        pause = max(pause, 2 * min(waited, _pause(before)))
        if waited < _pause(before):
            # What is in use also falls at each compaction. Only a new low is news.
            in_use = min(in_use, before.db_size_in_use or in_use)
    return SkippedLeader(
        member_id=row.member_id,
        skipped_at=now,
        db_size=row.db_size_before or 0,
        db_size_in_use=in_use or None,
        retry_at=now + min(pause, _LONGEST),
    )


def with_lowest_in_use(
    skipped: SkippedLeader, members: Iterable[ConnectionMember]
) -> SkippedLeader:
    """Note the measurement at which a run is created: the leader may have more in use again at its turn."""
    sizes = [each.db_size_in_use for each in members if each.member_id == skipped.member_id]
    low = min(filter(None, (skipped.db_size_in_use, *sizes)), default=None)
    return skipped.model_copy(update={"db_size_in_use": low})


def skipped_until(
    status: EtcdDefragPolicyStatus, member: ConnectionMember, now: datetime
) -> datetime | None:
    """When a leader that the last run has skipped is asked again; None if nothing keeps it waiting."""
    skipped = status.skipped_leader
    if skipped is None or (member.member_id, member.role) != (skipped.member_id, Role.LEADER):
        return None
    quota, in_use = member.quota or 0, skipped.db_size_in_use or 0
    has_grown = 4 * ((member.db_size or 0) - skipped.db_size) > quota - skipped.db_size > 0
    has_emptied = 4 * (in_use - (member.db_size_in_use or in_use)) > quota - in_use > 0
    if has_grown or has_emptied or abs(now - skipped.skipped_at) >= _pause(skipped):
        return None
    return skipped.skipped_at + _pause(skipped)


def _pause(skipped: SkippedLeader) -> timedelta:
    return skipped.retry_at - skipped.skipped_at if skipped.retry_at else _LONGEST
