"""What an idle member's figures say of a Defragment that got no answer: did it run? (D33, D36).

Pure. The order prefers etcd's own count over an inference from the size of the file.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from enum import Enum, auto

from etcdmaint.defrag._locking.foreign import shrank_unasked as shrank_unasked
from etcdmaint.defrag._locking.lock import LockValue
from etcdmaint.defrag.record import MemberRow
from etcdmaint.defrag.rule import MemberSizes, Rule, still_due
from etcdmaint.errors import ClusterNotHealthy, ConnectionLost, EtcdError, RPCTimeout
from etcdmaint.etcd.metrics import MemberMetrics


class StillAtWork(ClusterNotHealthy):
    """The member in flight answers, and says that it is defragmenting."""


class Resolution(Enum):
    """What became of a member that may have been asked."""

    DEFRAGMENTED = auto()
    """By etcd's own count."""
    INFERRED = auto()
    """Defragmented, by its size."""
    NOT_DONE = auto()
    RESTARTED = auto()
    PRESUMED_RESTARTED = auto()
    """Without /metrics, a restart looks like a request that never arrived. Asking again could kill it again."""
    GONE = auto()
    """Removed from the cluster meanwhile (D39)."""


@dataclass(frozen=True, slots=True)
class Conclusion:
    """The resolution, why it is taken for that, and when the member restarted (Unix seconds)."""

    resolution: Resolution
    why: str = ""
    restarted_at: float = 0.0


def weigh(
    row: MemberRow,
    before: LockValue | None,
    metrics: MemberMetrics | None,
    sizes: MemberSizes,
    rule: Rule,
    *,
    marked: bool,
    failure: EtcdError | None = None,
) -> Conclusion:
    """What an idle member's figures say; `before` is what the lock had last, of whichever member.

    `marked`: the lock would name the member, had it been asked. `failure` is what this process got for an
    answer.
    """
    mark = before if before is not None and before.member == row.member_id else None
    ran = _counted(mark, metrics)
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
    started = _restarted_at(row, mark, metrics)
    blind = metrics is None or metrics.process_start is None
    cut_off = blind and isinstance(failure, ConnectionLost)
    by_size = (started is not None or cut_off) and row.db_size_before is not None
    due = not shrunk and (by_size or still_due(rule, sizes))
    if not due:
        return Conclusion(Resolution.INFERRED)
    if blind and (failure is None or isinstance(failure, ConnectionLost | RPCTimeout)):
        return Conclusion(Resolution.PRESUMED_RESTARTED)
    if started is None:
        return Conclusion(Resolution.NOT_DONE, "it is still due by the rule")
    return Conclusion(Resolution.RESTARTED, restarted_at=started)


def _counted(mark: LockValue | None, metrics: MemberMetrics | None) -> bool | None:
    """Whether etcd's own count proves that it ran (True) or did not (False); None: no proof (D36 a)."""
    if (
        mark is None
        or metrics is None
        or mark.defrag_count is None
        or metrics.defrag_count is None
        or mark.process_start is None
        or mark.process_start != metrics.process_start
    ):
        return None
    return metrics.defrag_count > mark.defrag_count


def _restarted_at(
    row: MemberRow, mark: LockValue | None, metrics: MemberMetrics | None
) -> float | None:
    """When the member's process started, if that was after its turn had begun; else None.

    By the process that the lock names, where it names one; else by the two clocks.
    """
    started = metrics.process_start if metrics else None
    if started is None:
        return None
    if mark is not None and mark.process_start is not None:
        return started if started != mark.process_start else None
    began = row.started_at.timestamp() if row.started_at else math.inf
    return started if started > began else None
