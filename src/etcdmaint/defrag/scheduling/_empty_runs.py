"""What follows from a run that a share has triggered, and that found no member due (P25).

Its measurements were outdated, and the next ones are not. So one such run delays nothing. If it happens again,
the measurements and the runs disagree: the shares then wait ever longer, unless a file grows much.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final

from etcdmaint.api.connection import ConnectionMember
from etcdmaint.api.defrag import EtcdDefragStatus
from etcdmaint.api.policy import EmptyRuns
from etcdmaint.api.vocabulary import Cause, Phase, Role

SHARES: Final = (Cause.QUOTA_USAGE, Cause.FRAGMENTATION)

_SHORTEST: Final = timedelta(minutes=5)
_LONGEST: Final = timedelta(hours=6)


def is_empty(run: EtcdDefragStatus) -> bool:
    """Whether a finished run has found every voter below its thresholds."""
    reasons = {row.reason for row in run.members if row.role is not Role.LEARNER}
    return run.phase is Phase.COMPLETE and reasons == {"BelowThreshold"}


def one_more(
    before: EmptyRuns | None, members: Iterable[ConnectionMember], now: datetime
) -> EmptyRuns:
    """Count an empty run. `members` are those of the last measurement."""
    largest = max((each.db_size or 0 for each in members), default=0)
    return EmptyRuns(count=before.count + 1 if before else 1, ended_at=now, db_size=largest)


def doubted_until(
    empty: EmptyRuns | None, member: ConnectionMember, now: datetime
) -> datetime | None:
    """When the member's shares count again; None if they do."""
    if empty is None or empty.count < 2:
        return None
    pause = min(_LONGEST, _SHORTEST * int(2 ** min(empty.count - 2, 10)))
    room = (member.quota or 0) - empty.db_size
    has_grown = 4 * ((member.db_size or 0) - empty.db_size) > room > 0
    if has_grown or abs(now - empty.ended_at) >= pause:
        return None
    return empty.ended_at + pause
