"""Whether a defragmentation alone ends the finding on space, so that history can stay. Pure.

Such a defragmentation also copies the history. It needs more room and more time than one after a compaction.
"""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.diagnosis._meaning import volume
from etcdmaint.diagnosis._meaning.block_time import blocked_seconds
from etcdmaint.diagnosis._meaning.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis._model.pace import FAR_SECONDS
from etcdmaint.diagnosis._remedies.defrag_steps import leader_has_room
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.health.quota import NEARLY_FULL
from etcdmaint.health.room import disk_need
from etcdmaint.target import RENEW_DEADLINE


def defragmentation_suffices(fill: SpaceAnalysis) -> bool:
    """Whether it makes enough room in every nearly full file, for hours, and restarts nothing."""
    facts = fill.facts
    if fill.armed or not fill.is_nearly_full or (facts.silent and not facts.accept_down):
        return False
    full = (each for each in facts.measured if each.usage > NEARLY_FULL)
    return (
        all(SpaceAnalysis(facts, each).is_enough(each.reclaimable or 0) for each in full)
        and _room_lasts(fill)
        and _is_harmless(fill)
    )


def _room_lasts(fill: SpaceAnalysis) -> bool:
    """Whether nothing but the size of the file is wrong, and the writes do not soon bring that back."""
    facts = fill.facts
    if facts.never_compacted or facts.flood_reported or fill.seconds_left < FAR_SECONDS:
        return False
    if facts.pace is None:
        return True
    room = NEARLY_FULL * fill.member.limit if fill.member.limit else 0
    after = replace(facts.pace, room=float(room - (fill.member.db_size_in_use or 0)))
    return after.full_in(after.kept.most) >= FAR_SECONDS


def _is_harmless(fill: SpaceAnalysis) -> bool:
    facts = fill.facts
    if facts.copy_is_too_large or volume.nearly_full(facts) or _stalls_controllers(fill):
        return False
    return all(map(_copy_fits, facts.measured)) and leader_has_room(facts)


def _copy_fits(member: MemberReport) -> bool:
    if (disk := member.disk) is None:
        return True
    need = disk_need(member.db_size or 0, member.db_size_in_use or 0, disk.size, disk.wal)
    return need.total <= disk.size


def _stalls_controllers(fill: SpaceAnalysis) -> bool:
    """Whether history makes a member block for longer than Kubernetes' controllers wait, or adds as much."""
    with_history = blocked_seconds(fill.facts, fill.member, fill.member.db_size_in_use or 0)
    without_history = blocked_seconds(fill.facts, fill.member, fill.unreclaimable_bytes)
    decides = without_history < RENEW_DEADLINE <= with_history
    return fill.facts.kubernetes and (decides or with_history - without_history >= RENEW_DEADLINE)
