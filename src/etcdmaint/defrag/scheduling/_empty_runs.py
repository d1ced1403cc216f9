"""Recognizes an *empty* run: a policy's threshold triggered it, but it found no member to defragment."""

from __future__ import annotations

from typing import Final

from etcdmaint.api.defrag import EtcdDefragStatus
from etcdmaint.api.vocabulary import Cause, Phase, Role

THRESHOLD_CAUSES: Final = (Cause.QUOTA_USAGE, Cause.FRAGMENTATION)
NOTHING_TO_DO: Final = "NothingToDo"
"""The `lastRun.reason` of such a run. `failures` then counts these runs."""
RECHECKING: Final = "Rechecking"
"""The `lastRun.reason` of the run after an empty one, until it ends."""


def is_empty(run: EtcdDefragStatus) -> bool:
    """Whether a finished run has found every voter below its thresholds."""
    reasons = {row.reason for row in run.members if row.role is not Role.LEARNER}
    return run.phase is Phase.COMPLETE and reasons == {"BelowThreshold"}
