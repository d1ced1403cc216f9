"""Decides whether a defragmentation alone ends the finding on space, so that no history is lost. Pure.

The other planning modules ask before they advise a compaction, which drops the old revisions (the *history*).
Without one, the defragmentation also copies the history, so it needs more disk and more time.
"""

from __future__ import annotations

from dataclasses import replace

from etcdmaint.diagnosis.analysis import volume
from etcdmaint.diagnosis.analysis.block_time import blocked_seconds
from etcdmaint.diagnosis.analysis.space_analysis import SpaceAnalysis
from etcdmaint.diagnosis.model.pace import FORECAST_HORIZON_SECONDS
from etcdmaint.diagnosis.remedies.defrag_steps import leader_has_room
from etcdmaint.diagnosis.summary import MemberReport
from etcdmaint.etcd.target import RENEW_DEADLINE_SECONDS
from etcdmaint.health.room.fit import disk_need
from etcdmaint.health.room.quota import NEARLY_FULL_SHARE


def defragmentation_suffices(space: SpaceAnalysis) -> bool:
    """Return whether a defragmentation makes room in every nearly full file, for hours, and does no harm."""
    facts = space.facts
    if (
        space.nospace_armed
        or not space.is_nearly_full
        or (facts.unreachable_voters and not facts.accept_down_flags)
    ):
        return False
    full = (each for each in facts.members_with_sizes if each.usage > NEARLY_FULL_SHARE)
    return (
        all(SpaceAnalysis(facts, each).is_enough_to_free(each.reclaimable or 0) for each in full)
        and _room_lasts(space)
        and _is_harmless(space)
    )


def _room_lasts(space: SpaceAnalysis) -> bool:
    """Return whether only the file's size is wrong, and the writes leave it below 80 % for six hours."""
    facts = space.facts
    if (
        facts.revisions_if_never_compacted
        or facts.only_operator_sees_flood
        or space.seconds_left < FORECAST_HORIZON_SECONDS
    ):
        return False
    if facts.growth_rates is None:
        return True
    room = NEARLY_FULL_SHARE * space.member.size_limit_bytes if space.member.size_limit_bytes else 0
    after = replace(
        facts.growth_rates, bytes_until_full=float(room - (space.member.db_size_in_use or 0))
    )
    return after.seconds_until_full(after.retention.most) >= FORECAST_HORIZON_SECONDS


def _is_harmless(space: SpaceAnalysis) -> bool:
    """Return whether the larger copy fits the time and the disks, and the leader can be defragmented."""
    facts = space.facts
    if facts.copy_is_too_large or volume.nearly_full_volumes(facts) or _stalls_controllers(space):
        return False
    return all(map(_copy_fits, facts.members_with_sizes)) and leader_has_room(facts)


def _copy_fits(member: MemberReport) -> bool:
    """Return whether the member's disk has room for the copy. An unknown disk counts as large enough."""
    if (disk := member.disk) is None:
        return True
    need = disk_need(member.db_size or 0, member.db_size_in_use or 0, disk.size, disk.wal)
    return need.total <= disk.size


def _stalls_controllers(space: SpaceAnalysis) -> bool:
    """Return whether copying the history blocks a member for too long for Kubernetes' controllers.

    They exit after 10 seconds without an answer. History counts if it tips the time over that, or adds as much.
    """
    with_history = blocked_seconds(space.facts, space.member, space.member.db_size_in_use or 0)
    without_history = blocked_seconds(space.facts, space.member, space.unreclaimable_bytes)
    decides = without_history < RENEW_DEADLINE_SECONDS <= with_history
    return space.facts.is_kubernetes and (
        decides or with_history - without_history >= RENEW_DEADLINE_SECONDS
    )
