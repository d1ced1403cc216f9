"""Says how long a purge through the API server takes, and names a quicker way with its price. Pure."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from etcdmaint._purge.deletable import skipped_in_etcd
from etcdmaint._purge.duration import CompactionTime, DeletionsNeedingRoom, compaction_time
from etcdmaint.api.protection import MIN_HISTORY_WHEN_CRITICAL
from etcdmaint.diagnosis._groups import group_bytes, plural_of, resource_of, selection_of
from etcdmaint.diagnosis.findings import Evidence, Facts
from etcdmaint.etcd.types import AlarmKind
from etcdmaint.health.room import QuotaUsage, ValueSizes

_PURGED_A_SECOND: Final = 100
_SLOW_SECONDS: Final = 300


def describe_slow_purge(facts: Facts, most: Evidence) -> str:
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
    """The plan may free history and free pages first. So the least is for a file of only live data."""
    # Without `kin`, it may only be that no sample could be read.
    have_finalizers = most.may_have_finalizers and most.kin is not None
    are_written = have_finalizers or plural_of(most) == "pods"
    member = facts.fullest
    size = group_bytes(most)
    if AlarmKind.NOSPACE in facts.alarms or not (are_written and number and size and facts.live):
        return CompactionTime()
    if member is None or member.quota is None or member.quota <= 0:
        return CompactionTime()
    # All other values count as being of the same size.
    each = max(1, size // number)
    values = ValueSizes.of([(each, facts.live / each)])
    held = DeletionsNeedingRoom(number, size, size)
    shrunk = QuotaUsage(facts.live, member.quota, member.quota - facts.live, values)
    time = compaction_time(shrunk, held, MIN_HISTORY_WHEN_CRITICAL)
    file = max(member.db_size or 0, facts.live)
    # A full file is made smaller first.
    if file >= member.quota or any(each.alarms for each in facts.members):
        return time
    present = replace(shrunk, spare=member.quota - file)
    longest = compaction_time(present, held, MIN_HISTORY_WHEN_CRITICAL).most
    return CompactionTime(time.least, max(time.most, longest))
