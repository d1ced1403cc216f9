"""Works out from an idle member's metrics and sizes whether a Defragment without an answer ran.

Before the call, a run writes a *mark* into its lock: the member, its count of defragmentations, and its
process's start time. Comparing those is the best evidence, and the size of the file the second best. The
functions are pure. `defragment.investigate` gathers their inputs.

A *turn* is one member's defragmentation.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import Enum, auto

from etcdmaint.defrag.locking.lock import LockValue
from etcdmaint.defrag.record import MemberRow
from etcdmaint.defrag.rule import DefragRule, MemberSizes, still_due
from etcdmaint.errors import ClusterNotHealthy, ConnectionLost, EtcdError, RPCTimeout
from etcdmaint.etcd.metrics import MemberMetrics


class StillAtWork(ClusterNotHealthy):
    """The member answers, and its metrics show that it is still defragmenting."""


class Resolution(Enum):
    """What became of a member that may have been asked."""

    DEFRAGMENTED = auto()
    """Defragmented, by etcd's own count."""
    INFERRED = auto()
    """Defragmented, by its size."""
    NOT_DONE = auto()
    RESTARTED = auto()
    PRESUMED_RESTARTED = auto()
    """Without /metrics, a restart looks like a request that never arrived. Asking again could kill it again."""
    GONE = auto()
    """Removed from the cluster meanwhile."""


@dataclass(frozen=True, slots=True)
class Conclusion:
    """The resolution, and the reason for it."""

    resolution: Resolution
    why: str = ""


def infer_outcome(
    row: MemberRow,
    before: LockValue | None,
    metrics: MemberMetrics | None,
    sizes: MemberSizes,
    rule: DefragRule,
    *,
    marked: bool,
    failure: EtcdError | None,
) -> Conclusion:
    """Return what became of the Defragment for the member in `row`, which is now idle.

    `before` is the lock's last value, which may mark another member. `marked` says that the lock would mark
    this member if it had been asked. `failure` is the error that this process got for the call.
    """
    mark = before if before is not None and before.member == row.member_id else None
    ran = _ran_by_count(mark, metrics)
    if ran:
        return Conclusion(Resolution.DEFRAGMENTED)
    if ran is False:
        why = "the member counts no defragmentation since it was asked"
        return Conclusion(Resolution.NOT_DONE, why)
    # Nothing but a defragmentation makes a database file smaller.
    shrunk = row.db_size_before is not None and sizes.db_size < row.db_size_before
    if marked and not shrunk and before is not None and mark is None:
        why = "the earlier process stopped before it had asked the member"
        return Conclusion(Resolution.NOT_DONE, why)
    restart_time = _restarted_at(row, mark, metrics)
    lacks_metrics = metrics is None or metrics.process_start_unix_time is None
    maybe_restarted = lacks_metrics and isinstance(failure, ConnectionLost)
    # After a possible restart, only a smaller file shows success. Otherwise it is enough that the rule no
    # longer selects the member.
    only_size_counts = (
        restart_time is not None or maybe_restarted
    ) and row.db_size_before is not None
    looks_undone = not shrunk and (only_size_counts or still_due(rule, sizes))
    if not looks_undone:
        return Conclusion(Resolution.INFERRED)
    if lacks_metrics and (failure is None or isinstance(failure, ConnectionLost | RPCTimeout)):
        return Conclusion(Resolution.PRESUMED_RESTARTED)
    if restart_time is None:
        return Conclusion(Resolution.NOT_DONE, "it is still due by the rule")
    return Conclusion(Resolution.RESTARTED)


def _ran_by_count(mark: LockValue | None, metrics: MemberMetrics | None) -> bool | None:
    """Return whether etcd's count of defragmentations has risen since the mark.

    Return None if a count is missing, or the member has restarted and counts from zero.
    """
    if (
        mark is None
        or metrics is None
        or mark.defrag_count is None
        or metrics.defrag_count is None
        or mark.process_start is None
        or mark.process_start != metrics.process_start_unix_time
    ):
        return None
    return metrics.defrag_count > mark.defrag_count


def _restarted_at(
    row: MemberRow, mark: LockValue | None, metrics: MemberMetrics | None
) -> float | None:
    """Return when the member's process started, if that was after its turn had begun, else None.

    This compares with the start time in the mark. Without one, it compares the member's clock with the run's.
    """
    started = metrics.process_start_unix_time if metrics else None
    if started is None:
        return None
    if mark is not None and mark.process_start is not None:
        return started if started != mark.process_start else None
    began = row.started_at.timestamp() if row.started_at else math.inf
    return started if started > began else None
