"""Decides when a leader that a policy's run has skipped may trigger another run.

A run skips the leader if moving leadership would delay the expiry of too many leased keys. Only a run reads the
leases. So the policy tries again when the keys that the run saw have expired, or when the leader's sizes have
changed much. Each further skip needs a larger change or twice the time, up to six hours.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final

from etcdmaint.api.connection import ConnectionMember
from etcdmaint.api.defrag import EtcdDefragStatus
from etcdmaint.api.defrag_policy import EtcdDefragPolicyStatus, SkippedLeader
from etcdmaint.api.vocabulary import MemberRole
from etcdmaint.defrag.checks.quota import EXPIRING_KEYS

_SHORTEST_WAIT: Final = timedelta(minutes=5)
_LONGEST_WAIT: Final = timedelta(hours=6)


def skipped_leader(
    run: EtcdDefragStatus, before: SkippedLeader | None, now: datetime
) -> SkippedLeader | None:
    """Return `status.skippedLeader` after a finished run, or None if the run has skipped no leader.

    `before` is the value after the previous run.
    """
    # `EXPIRING_KEYS` is the reason of such a skip.
    row = next((each for each in run.members if each.reason == EXPIRING_KEYS), None)
    if row is None or row.member_id is None:
        return None
    wait = max(_SHORTEST_WAIT, row.keys_expire_at - now) if row.keys_expire_at else _LONGEST_WAIT
    in_use = row.db_size_in_use_before or 0
    # The same leader was skipped again. Wait at least twice as long as last time: 10 minutes after 5.
    if before is not None and before.member_id == row.member_id:
        waited = abs(now - before.skipped_at)
        wait = max(wait, 2 * min(waited, _wait_of(before)))
        if waited < _wait_of(before):
            # The bytes in use also fall at each compaction. Keep the lowest, so that only a new low triggers.
            in_use = min(in_use, before.db_size_in_use or in_use)
    return SkippedLeader(
        member_id=row.member_id,
        skipped_at=now,
        db_size=row.db_size_before or 0,
        db_size_in_use=in_use or None,
        retry_at=now + min(wait, _LONGEST_WAIT),
    )


def with_lowest_in_use(
    skipped: SkippedLeader, members: Iterable[ConnectionMember]
) -> SkippedLeader:
    """Return `skipped` with the leader's measured bytes in use, if those are a new low.

    This is called when a run is created, because the leader may have more in use again when the run checks it.
    """
    sizes = [each.db_size_in_use for each in members if each.member_id == skipped.member_id]
    low = min(filter(None, (skipped.db_size_in_use, *sizes)), default=None)
    return skipped.model_copy(update={"db_size_in_use": low})


def skipped_until(
    status: EtcdDefragPolicyStatus, member: ConnectionMember, now: datetime
) -> datetime | None:
    """Return until when this member triggers no run because it was skipped as the leader, or None."""
    skipped = status.skipped_leader
    if skipped is None or (member.member_id, member.role) != (skipped.member_id, MemberRole.LEADER):
        return None
    quota = member.quota or 0
    in_use = skipped.db_size_in_use or 0
    # A change counts from a quarter of the distance to the quota: 256 MiB for 1 GiB of a quota of 2 GiB.
    has_grown = 4 * ((member.db_size or 0) - skipped.db_size) > quota - skipped.db_size > 0
    has_emptied = 4 * (in_use - (member.db_size_in_use or in_use)) > quota - in_use > 0
    if has_grown or has_emptied or abs(now - skipped.skipped_at) >= _wait_of(skipped):
        return None
    return skipped.skipped_at + _wait_of(skipped)


def _wait_of(skipped: SkippedLeader) -> timedelta:
    return skipped.retry_at - skipped.skipped_at if skipped.retry_at else _LONGEST_WAIT
