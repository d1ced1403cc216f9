"""Says how long a purge through the API server takes, and names a quicker way with its price. Pure."""

from __future__ import annotations

from typing import Final

from etcdmaint._purge.deletable import skipped_in_etcd
from etcdmaint._purge.duration import CompactionTime, HeldBack, compaction_time
from etcdmaint.api.protection import MIN_HISTORY_WHEN_CRITICAL
from etcdmaint.diagnosis._groups import group_bytes, plural_of, resource_of, selection_of
from etcdmaint.diagnosis.findings import Evidence, Facts
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room import QuotaUsage, ValueSizes

_PURGED_A_SECOND: Final = 100
_SLOW_SECONDS: Final = 300


def if_slow(facts: Facts, most: Evidence) -> str:
    """Return both sentences after a blank, or "" for a purge that is quick."""
    number = most.objects * (most.kin.percent if most.kin else 100) // 100
    deleting = number / _PURGED_A_SECOND
    compacting = _compacting(facts, most, number)
    if deleting + compacting.most <= _SLOW_SECONDS:
        return ""
    text = f" Deleting them takes {compacting.in_words(deleting)}."
    finished = selection_of(most).finished
    skipped = skipped_in_etcd(*resource_of(most), finished=finished, is_defined=True)
    # In these two states, the step would have --in-etcd if nothing spoke against it.
    is_ruled_out = AlarmKind.NOSPACE in facts.alarms or facts.api_servers_down
    if not (skipped or is_ruled_out or most.may_have_finalizers):
        return f"{text} --in-etcd is quicker, but skips authorization, audit and admission."
    if compacting.most > deleting:
        return f"{text} It is quicker after a raise of the quota, which restarts etcd."
    return f"{text} --rate=1000 is quicker, but loads the API server more."


def _compacting(facts: Facts, most: Evidence, number: int) -> CompactionTime:
    """Only live data counts: where history or free pages take much, the plan frees those first."""
    # Without `kin`, it may only be that no sample could be read.
    have_finalizers = most.may_have_finalizers and most.kin is not None
    are_written = have_finalizers or plural_of(most) == "pods"
    quota = facts.fullest.quota if facts.fullest else None
    size = group_bytes(most)
    if AlarmKind.NOSPACE in facts.alarms or not (are_written and number and size and facts.live):
        return CompactionTime()
    if quota is None or quota <= 0:
        return CompactionTime()
    # All other values count as being of the same size.
    each = max(1, size // number)
    values = ValueSizes.of([(each, facts.live / each)])
    usage = QuotaUsage(facts.live, quota, quota - facts.live, values)
    return compaction_time(usage, HeldBack(number, size, size), MIN_HISTORY_WHEN_CRITICAL)
